/** Prints the doubles that need no exponent. Each function returns the end of the text, or 0 to leave the value to the host. */
import { MINUS, POINT, ZERO } from '../bytes'
import { ZEROS, eightDigits, powerOfTen, writeUnsigned } from '../digits'
import { SHORTEST_END, SHORTEST_MIN, shortestDigits, shortestPlaces } from '../shortest'

/** Writes the fewest digits that identify the value. With `needsPoint`, a whole number ends with `.0`. */
export function writeDouble(start: usize, value: f64, needsPoint: bool): usize {
  const size = abs(value)
  if (size < SHORTEST_MIN && size >= 1e-6 && !needsPoint) return writeSmall(writeSign(start, value), size)
  if (!(size >= SHORTEST_MIN && size < SHORTEST_END) && reinterpret<u64>(value) != 0) return 0
  const at = writeSign(start, value)
  // Most numbers have few places. With at most 15 digits, no other text of that length stands for the same double.
  const millionths = nearest(size * 1e6)
  if (size < 1e9 && millionths / 1e6 == size) {
    const whole = u64(i64(millionths)) / 1000000
    const fraction = u32(u64(i64(millionths)) - whole * 1000000)
    const point = writeUnsigned(at, whole)
    if (fraction == 0 && !needsPoint) return point
    // The lowest of these seven digits is 0, and becomes the point. Trailing zeros are the highest bytes.
    const digits = eightDigits(fraction) >> 8
    store<u64>(point, digits + ZEROS - (ZERO - POINT))
    return point + 8 - usize(clz(digits | 0x100) >> 3)
  }
  const digits = shortestDigits(reinterpret<u64>(size))
  if (shortestPlaces == 0 && needsPoint) return writeScaled(at, u64(i64(size)), digits * 10, 1)
  return writeScaled(at, u64(i64(size)), digits, shortestPlaces)
}

/** JavaScript writes no exponent down to 1e-6. Such a number has at most 14 digits in 18 places, which identify it. */
function writeSmall(at: usize, size: f64): usize {
  const digits = nearest(size * 1e18)
  if (digits / 1e18 != size) return 0
  let end = writeScaled(at, 0, u64(i64(digits)), 18)
  while (load<u8>(end - 1) == ZERO) end--
  return end
}

/** Writes a number with exactly `places` decimal places, at most 15. */
export function writeFixed(start: usize, value: f64, places: i32): usize {
  const size = abs(value)
  const scale = f64(i64(powerOfTen(places)))
  const digits = nearest(size * scale)
  if (!(digits < SHORTEST_END) || digits / scale != size || reinterpret<u64>(value) == 0x8000000000000000) return 0
  return writeScaled(writeSign(start, value), u64(i64(size)), u64(i64(digits)), places)
}

function writeSign(at: usize, value: f64): usize {
  store<u8>(at, MINUS)
  return at + usize(value < 0)
}

/** Writes `digits` divided by 10 to the power of `places`. `whole` is the part before the point. */
function writeScaled(at: usize, whole: u64, digits: u64, places: i32): usize {
  const point = writeUnsigned(at, whole)
  if (places == 0) return point
  // A leading 1 keeps the zeros of the fraction, and is then replaced. With more than 18 places, the first ones are zeros.
  const zeros = max(0, places - 18)
  const scale = powerOfTen(places - zeros)
  const end = writeUnsigned(point + zeros, digits - whole * scale + scale)
  for (let i = 1; i <= zeros; i++) store<u8>(point + i, ZERO)
  store<u8>(point, POINT)
  return end
}
