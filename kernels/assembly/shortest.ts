/**
 * The fewest decimal digits that identify a double, as JavaScript, Python, Go and Java print them. It works from `SHORTEST_MIN` up to
 * `SHORTEST_END`, where the powers of five are exact in 64 bits and no encoder of these writes a fraction with an exponent but Java.
 *
 * Source: Raffaello Giulietti, "The Schubfach way to render doubles".
 */

export const SHORTEST_MIN: f64 = 1e-4
export const SHORTEST_END: f64 = 1e15

const FIVES = memory.data<u64>([
  1, 5, 25, 125, 625, 3125, 15625, 78125, 390625, 1953125, 9765625, 48828125, 244140625, 1220703125, 6103515625, 30517578125, 152587890625,
  762939453125, 3814697265625, 19073486328125, 95367431640625, 476837158203125, 2384185791015625,
])

/** The upper half of a product, made odd if the lower half is not zero. */
function upperOdd(a: u64, b: u64): u64 {
  const middle = (a >> 32) * (b & 0xffffffff) + (((a & 0xffffffff) * (b & 0xffffffff)) >> 32)
  const other = (a & 0xffffffff) * (b >> 32) + (middle & 0xffffffff)
  return ((a >> 32) * (b >> 32) + (middle >> 32) + (other >> 32)) | u64(a * b != 0)
}

/** The number of decimal places in the last result of `shortestDigits`. */
export let shortestPlaces: i32 = 0

/** Takes the bits of a positive double. The result has no trailing zeros among its decimal places. */
export function shortestDigits(bits: u64): u64 {
  const fraction = bits & 0xfffffffffffff
  const significand = fraction | 0x10000000000000
  const exponent = i32(bits >> 52) - 1075
  // The factors are log10(2), log10(4/3) and log2(10) in fixed point. Below a power of two, the next double is only half as far away.
  const places = -((exponent * 1262611 - (fraction == 0 ? 524031 : 0)) >> 22)
  const shift = u64(exponent + ((places * 1741647) >> 19) + 1)
  const five = load<u64>(FIVES + (places << 3))
  const scale = five << clz(five)
  // The double and the ends of the interval that rounds to it, times 4 and the power of ten.
  const lower = upperOdd(scale, (4 * significand - 2 + u64(fraction == 0)) << shift) + (significand & 1)
  const upper = upperOdd(scale, (4 * significand + 2) << shift) - (significand & 1)
  const scaled = upperOdd(scale, (4 * significand) << shift)
  const digits = scaled >> 2
  let fewer = digits / 10
  const isTenAboveInside = 40 * fewer + 40 <= upper
  if (lower <= 40 * fewer != isTenAboveInside) {
    fewer += u64(isTenAboveInside)
    for (shortestPlaces = places - 1; shortestPlaces > 0 && fewer % 10 == 0; shortestPlaces--) fewer /= 10
    return fewer
  }
  shortestPlaces = places
  const isAboveInside = 4 * digits + 4 <= upper
  if (lower <= 4 * digits != isAboveInside) return digits + u64(isAboveInside)
  // Both neighbours are inside, so the nearer one wins, and in a tie the even one.
  return digits + u64(scaled > 4 * digits + 2 || (scaled == 4 * digits + 2 && (digits & 1) != 0))
}
