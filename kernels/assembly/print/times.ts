/**
 * Prints dates and times, as `storage/values/json-forms/times.ts` does. Each function returns the end of the text, or 0 to leave the value
 * to the host.
 */
import { POINT, ZERO, copy } from '../bytes'
import { DAY_SECONDS, EPOCH_DAYS, SECONDS_MAX, SECONDS_MIN, dateOf } from '../calendar'
import { ZEROS, eightDigits, powerOfTen, writeUnsigned } from '../digits'
import { Spelling } from './columns'

/** The text of the last date, since most times are on the same day as the one before. */
let lastDays: u32 = 0
let yearAndMonth: u64 = 0
let dayOfMonth: u32 = 0

/** `days` are counted from 0000-03-01. */
function writeDay(at: usize, days: u32): usize {
  if (days != lastDays) {
    const digits = eightDigits(dateOf(days)) + ZEROS
    lastDays = days
    yearAndMonth = (digits & 0xffffffff) | ((digits & 0xffff00000000) << 8) | 0x2d00002d00000000
    dayOfMonth = u32(digits >> 48)
  }
  store<u64>(at, yearAndMonth)
  store<u16>(at, dayOfMonth, 8)
  return at + 10
}

function isInRange(seconds: i64): bool {
  return seconds >= SECONDS_MIN && seconds <= SECONDS_MAX
}

export function writeDate(at: usize, days: i32): usize {
  return isInRange(i64(days) * DAY_SECONDS) ? writeDay(at, days + EPOCH_DAYS) : 0
}

/** `rest` is the nanoseconds below the microsecond. */
export function writeTime(start: usize, micros: i64, rest: u32, spelling: Spelling): usize {
  if (micros < SECONDS_MIN * 1000000 || micros > SECONDS_MAX * 1000000) return 0
  const sinceFirst = u64(micros + (i64(EPOCH_DAYS) * DAY_SECONDS + spelling.offset) * 1000000)
  const seconds = sinceFirst / 1000000
  if (!isInRange(i64(seconds) - i64(EPOCH_DAYS) * DAY_SECONDS)) return 0
  const days = seconds / DAY_SECONDS
  const ofDay = u32(seconds - days * DAY_SECONDS)
  const nanos = u32(sinceFirst - seconds * 1000000) * 1000 + rest
  const at = writeDay(start, u32(days))
  store<u8>(at, spelling.separator)
  // The digits HH0MM0SS, to whose zeros the constant adds colons.
  store<u64>(at, eightDigits((ofDay / 3600) * 1000000 + ((ofDay / 60) % 60) * 1000 + (ofDay % 60)) + 0x30303a30303a3030, 1)
  const firstEight = eightDigits(nanos / 10)
  store<u8>(at, POINT, 9)
  store<u64>(at, firstEight + ZEROS, 10)
  store<u8>(at, ZERO + (nanos % 10), 18)
  const needed = nanos % 10 != 0 ? 9 : 8 - i32(clz(firstEight) >> 3)
  let places = spelling.places
  if (spelling.step > 0) while (places < needed) places += spelling.step
  const length = places > 0 ? 10 + min(places, 9) : spelling.omitsSeconds && ofDay % 60 == 0 ? 6 : 9
  return copy(at + length, spelling.zone, spelling.zoneLength)
}

/** Writes a count since 1970, in the unit that has `places` decimal places of the second. */
export function writeEpoch(at: usize, micros: i64, rest: u32, places: i32): usize {
  if (micros < 0 || micros > i64.MAX_VALUE / 1000) return 0
  return writeUnsigned(at, places == 9 ? u64(micros) * 1000 + rest : u64(micros) / powerOfTen(6 - places))
}
