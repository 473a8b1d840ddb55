/** Reads numbers without an exponent. Each function returns the end of the value, or 0 to leave it to the host. */
import { MINUS, POINT, QUOTE, ZERO, byteAt } from '../bytes'
import { digitsRead, powerOfTen, readDigits } from '../digits'
import { SHORTEST_MIN, shortestDigits, shortestPlaces } from '../shortest'
import { Leaf } from './leaf'
import { BARE, FIXED_PLACES_MAX, FIXED_SHIFT, FLOAT, JAVA, QUOTED } from './proofs'
import { Mark, Token } from './trace'

/** The result of `readWhole`. */
export let wholeRead: i64 = 0

/** Reads a whole number of 64 bits, with `mayBeQuoted` also from a string, and completes its token. */
export function readWhole(token: Token, mayBeQuoted: bool): usize {
  const isQuoted = mayBeQuoted && byteAt(token.start) == QUOTE
  const start = token.start + usize(isQuoted)
  const first = start + usize(byteAt(start) == MINUS)
  const end = readDigits(first, 0)
  // A zero is valid only alone, and `-0` is no whole number.
  if (end == first || end - first > 19 || i64(digitsRead) < 0 || (byteAt(first) == ZERO && end > start + 1)) return 0
  if (isQuoted ? byteAt(end) != QUOTE : byteAt(end) == POINT || isExponent(end)) return 0
  wholeRead = first == start ? digitsRead : 0 - digitsRead
  return token.complete(Mark.Scalar, isQuoted ? QUOTED : BARE, end + usize(isQuoted))
}

function isExponent(at: usize): bool {
  return (byteAt(at) | 0x20) == 0x65
}

/** Numbers with fewer digits than this are the only ones of their length that stand for their double. */
const EXACT_END: u64 = 1000000000000000

export function readDouble(leaf: Leaf, entry: i32, token: Token): usize {
  const first = token.start + usize(byteAt(token.start) == MINUS)
  const point = readDigits(first, 0)
  const wholeDigits = digitsRead == 0 ? 0 : i32(point - first)
  if (point == first || point - first > 15 || (byteAt(first) == ZERO && point > first + 1)) return 0
  const end = byteAt(point) == POINT ? readDigits(point + 1, digitsRead) : point
  const places = max(0, i32(end - point) - 1)
  const digits = digitsRead
  if (end == point + 1 || wholeDigits + places > 19 || isExponent(end) || digits >= EXACT_END * 100) return 0
  const size = f64(i64(digits)) / f64(powerOfTen(places))
  if (digits == 0 && first != token.start) return 0
  // With few digits both operands are exact, so the quotient is the nearest double.
  const bits = digits < EXACT_END ? reinterpret<u64>(size) : doubleWith(digits, places, size)
  if (bits == 0 && digits != 0) return 0
  leaf.setWords(entry, bits | (u64(first != token.start) << 63))
  return token.complete(Mark.Scalar, proofOf(size, places, byteAt(end - 1) == ZERO, digits < EXACT_END), end)
}

/** Returns the bits of the double whose shortest digits are these, or 0 if there is none. It is at most two steps from `near`. */
function doubleWith(digits: u64, places: i32, near: f64): u64 {
  if (near < SHORTEST_MIN * 1.1 || near > 9e14) return 0
  let bits = reinterpret<u64>(near)
  for (let tries = 0; tries < 3; tries++) {
    const found = shortestDigits(bits)
    const more = shortestPlaces - places
    if (found == digits && more == 0) return bits
    bits += (more > 0 ? found < digits * powerOfTen(more) : found * powerOfTen(-more) < digits) ? 1 : -1
  }
  return 0
}

function proofOf(size: f64, places: i32, endsWithZero: bool, isExact: bool): u32 {
  // JavaScript writes an exponent below 1e-6, and Python below 1e-4.
  const isShortest = places == 0 || (!endsWithZero && size >= 1e-6)
  // A spelling with too few places prints the shortest digits instead.
  const fewer: u32 = isShortest ? (1 << min(places, FIXED_PLACES_MAX + 1)) - 1 : 0
  const fixed = fewer | (isExact && places <= FIXED_PLACES_MAX ? 1 << places : 0)
  const isFloat = places == 1 || (places > 1 && isShortest && size >= 1e-4)
  const isJava = isFloat && (size == 0 || (size >= 1e-3 && size < 1e7))
  return (isShortest ? BARE : 0) | (isFloat ? FLOAT : 0) | (isJava ? JAVA : 0) | (fixed << FIXED_SHIFT)
}
