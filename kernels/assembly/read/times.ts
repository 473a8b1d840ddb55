/**
 * Reads the usual dates and times of RFC 3339, and counts since 1970. Each function completes the token, and returns the end of the value, or
 * 0 to leave it to the host.
 */
import { COLON, MINUS, POINT, QUOTE, ZERO, byteAt } from '../bytes'
import { DAY_SECONDS, SECONDS_MAX, SECONDS_MIN, daysBefore } from '../calendar'
import { digitsRead, powerOfTen, readDigits } from '../digits'
import { skipString } from '../syntax'
import { readWhole, wholeRead } from './numbers'
import { FEWEST_PLACES, FEWEST_SIXES, FEWEST_THREES, LAYOUT_SHIFT, MAY_OMIT_SECONDS, QUOTED } from './proofs'
import { Mark, Token } from './trace'
import { zoneCode } from './zones'

/** The result: days for a date, and microseconds for a time, whose further nanoseconds are in the token. */
export let timeRead: i64 = 0

/** The text of the last valid date, since most times are on the same day as the one before. At first it is 1970-01-01. */
let yearAndMonth: u64 = 0x2d31302d30373931
let dayOfMonth: u32 = 0x3130
let days: i32 = 0

/** Parses two digits. If they are not digits, returns a number too large for any field of a time. */
function pairAt(at: usize): u32 {
  const tens = byteAt(at) ^ ZERO
  const ones = byteAt(at + 1) ^ ZERO
  return tens <= 9 && ones <= 9 ? tens * 10 + ones : 10000
}

/** Reads `2026-03-01` into `days`. */
function readDay(at: usize): bool {
  if (load<u64>(at) == yearAndMonth && u32(load<u16>(at, 8)) == dayOfMonth) return true
  const year = pairAt(at) * 100 + pairAt(at + 2)
  const month = pairAt(at + 5)
  const day = pairAt(at + 8)
  if (byteAt(at + 4) != MINUS || byteAt(at + 7) != MINUS || year < 1 || year > 9999 || month < 1 || month > 12 || day < 1) return false
  const found = daysBefore(year, month) + day - 1
  if (found >= daysBefore(year, month + 1)) return false
  yearAndMonth = load<u64>(at)
  dayOfMonth = load<u16>(at, 8)
  days = found
  return true
}

export function readDate(token: Token): usize {
  const start = token.start
  if (byteAt(start) != QUOTE || !readDay(start + 1) || byteAt(start + 11) != QUOTE) return 0
  timeRead = days
  return token.complete(Mark.Scalar, QUOTED, start + 12)
}

/** The lowest bits of a zone's code are its offset in minutes, plus a day. */
const OFFSET_BITS: u32 = 12

export function readTime(token: Token, mayBeLocal: bool): usize {
  const start = token.start + 1
  const separator = byteAt(start + 10)
  if (byteAt(token.start) != QUOTE || !readDay(start) || (separator != 0x54 && separator != 0x20)) return 0
  const hour = pairAt(start + 11)
  const minute = pairAt(start + 14)
  const second = pairAt(start + 17)
  if (byteAt(start + 13) != COLON || byteAt(start + 16) != COLON || hour > 23 || minute > 59 || second > 59) return 0
  const point = start + 19
  const zoneAt = byteAt(point) == POINT ? readDigits(point + 1, 0) : point
  const places = max(0, i32(zoneAt - point) - 1)
  if (zoneAt == point + 1 || places > 9) return 0
  const nanos = places == 0 ? 0 : u32(digitsRead * powerOfTen(9 - places))

  const end = skipString(zoneAt - 1)
  const zone = end == 0 || (end == zoneAt + 1 && !mayBeLocal) ? 0 : zoneCode(zoneAt, end - 1 - zoneAt)
  const offset = i64(zone & ((1 << OFFSET_BITS) - 1)) * 60 - DAY_SECONDS
  const seconds = i64(days) * DAY_SECONDS + (hour * 3600 + minute * 60 + second) - offset
  if (zone == 0 || seconds < SECONDS_MIN || seconds > SECONDS_MAX) return 0
  timeRead = seconds * 1000000 + nanos / 1000
  token.nanos = nanos % 1000
  const layout = u32(separator == 0x20) | ((zone >> OFFSET_BITS) << 1)
  return token.complete(Mark.Scalar, placesProof(places, nanos, second) | (layout << LAYOUT_SHIFT), end)
}

function placesProof(places: i32, nanos: u32, second: u32): u32 {
  if (places == 0) return 1 | FEWEST_PLACES | FEWEST_THREES | FEWEST_SIXES | (second == 0 ? 0 : MAY_OMIT_SECONDS)
  let proof: u32 = 1 << places
  if (nanos % u32(powerOfTen(10 - places)) != 0) proof |= FEWEST_PLACES
  if (places % 3 == 0 && nanos % u32(powerOfTen(12 - places)) != 0) proof |= FEWEST_THREES | MAY_OMIT_SECONDS
  return (places == 6 && nanos != 0) || (places == 9 && nanos % 1000 != 0) ? proof | FEWEST_SIXES : proof
}

/** Reads a count in the unit that has `places` decimal places of the second. */
export function readEpoch(token: Token, places: i32): usize {
  const end = readWhole(token, true)
  if (end == 0 || wholeRead < 0 || (places < 9 && wholeRead > SECONDS_MAX * i64(powerOfTen(places)))) return 0
  timeRead = places == 9 ? wholeRead / 1000 : wholeRead * i64(powerOfTen(6 - places))
  if (places == 9) token.nanos = u32(wholeRead % 1000)
  return end
}

export function readDays(token: Token): usize {
  const end = readWhole(token, true)
  timeRead = wholeRead
  return wholeRead >= 0 && wholeRead <= SECONDS_MAX / DAY_SECONDS ? end : 0
}
