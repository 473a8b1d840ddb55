/** Parses times, as texts of RFC 3339 and as counts since 1970. */
import { hasBytes } from '../schema/schema-ids.ts'
import { timeProof } from './proofs.ts'
import { zoneOf } from './time-zones.ts'
import type { Zone } from './time-zones.ts'
import { daySeconds, epochPlaces, isInRange } from './times.ts'
import type { Time } from './times.ts'

export type TimeKind = 'date' | 'timestamp' | 'local' | null

/** Longer than any time with its zone. */
const textBytes = new Uint8Array(128)

/**
 * Parses the text into `time`, and returns its kind. A `local` time has no zone, and is taken as UTC. A leap second becomes the following
 * second.
 */
export function parseTime(text: string, time: Time): TimeKind {
  if (text.length > textBytes.length) return null
  for (let at = 0; at < text.length; at++) textBytes[at] = Math.min(text.charCodeAt(at), 0xff)
  const found = readTime(textBytes, 0, text.length, time)
  return timeText.end === text.length ? found : null
}

/** How the last time was written: where its text ends, and its proof (`proofs.ts`). */
export const timeText = { end: 0, proof: 0 }
const quoteByte = 0x22
/** Caches the last month, because most times are in the same month as the one before. */
const lastMonth = { id: -1, daysBefore: 0, days: 0 }

/** As `parseTime`, for the bytes up to a quote or `end`. */
export function readTime(bytes: Uint8Array, start: number, end: number, time: Time): TimeKind {
  if (start + 10 > end || bytes[start + 4] !== 0x2d || bytes[start + 7] !== 0x2d) return null
  const year = bytePair(bytes, start) * 100 + bytePair(bytes, start + 2)
  const month = bytePair(bytes, start + 5)
  const day = bytePair(bytes, start + 8)
  if (year > 9999 || month < 1 || month > 12) return null
  if (year * 16 + month !== lastMonth.id) {
    lastMonth.id = year * 16 + month
    lastMonth.daysBefore = daysBefore(year, month) | 0
    lastMonth.days = (daysBefore(year, month + 1) - lastMonth.daysBefore) | 0
  }
  if (day < 1 || day > lastMonth.days) return null
  const midnight = (lastMonth.daysBefore + day - 1) * daySeconds
  let at = start + 10
  if (at === end || bytes[at] === quoteByte) {
    time.seconds = midnight
    time.nanos = timeText.proof = 0
    timeText.end = at
    return isInRange(time) ? 'date' : null
  }
  const separator = bytes[at]!
  if (at + 6 > end || ((separator | 0x20) !== 0x74 && separator !== 0x20) || bytes[at + 3] !== 0x3a) return null
  const hour = bytePair(bytes, at + 1)
  const minute = bytePair(bytes, at + 4)
  const hasSeconds = at + 9 <= end && bytes[at + 6] === 0x3a
  const second = hasSeconds ? bytePair(bytes, at + 7) : 0
  if (hour > 23 || minute > 59 || second > 60) return null
  at += hasSeconds ? 9 : 6
  let places = 0
  let digits = 0
  if (hasSeconds && at < end && bytes[at] === 0x2e) {
    for (at++; at < end && places < 9 && isDigit(bytes[at]!); places++) digits = digits * 10 + bytes[at++]! - 0x30
    if (places === 0) return null
  }
  let to = at
  while (to < end && bytes[to] !== quoteByte) to++
  const zone = hasBytes(bytes, at, to, lastZone.bytes) ? lastZone : zoneIn(bytes, at, to)
  // `2026-03-01 10:00-11:00` is more likely a time range than a time with an offset.
  if (zone === null || (separator === 0x20 && !hasSeconds && zone.bytes.includes(0x2d))) return null
  time.seconds = midnight + (hour * 3600 + minute * 60 + second - zone.offset)
  time.nanos = digits * powersOfTen[9 - places]!
  const isUsual = hasSeconds && second < 60 && separator !== 0x74 && zone.id !== 0
  timeText.proof = isUsual ? timeProof(separator === 0x20, second, places, digits, zone.id) : 0
  timeText.end = to
  return !isInRange(time) ? null : to === at ? 'local' : 'timestamp'
}

let lastZone = zoneOf('Z')!

function zoneIn(bytes: Uint8Array, start: number, end: number): Zone | null {
  const zone = end - start > 64 ? null : zoneOf(String.fromCharCode(...bytes.subarray(start, end)))
  return zone && (lastZone = zone)
}

const powersOfTen = Int32Array.from({ length: 10 }, (_, exponent) => 10 ** exponent)

/** Parses two digits. If they are not digits, returns a number too large for any field of a time. */
function bytePair(bytes: Uint8Array, at: number): number {
  const tens = bytes[at]! - 0x30
  const ones = bytes[at + 1]! - 0x30
  return tens >= 0 && tens <= 9 && ones >= 0 && ones <= 9 ? tens * 10 + ones : 10_000
}

function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39
}

/**
 * Returns the days from 1970 to the first of a month; `month` may be 13. Years are counted from March, so that a leap day is their last
 * day.
 */
function daysBefore(year: number, month: number): number {
  const years = month <= 2 ? year - 1 : year
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400)
  return years * 365 + leapDays + Math.floor((153 * (month <= 2 ? month + 9 : month - 3) + 2) / 5) - 719_468
}

/**
 * Parses a count of `unit` since 1970, and returns its end. Returns -1 if it is not a number, is finer than a nanosecond, or is out of
 * range. Days must be whole.
 */
export function readEpoch(bytes: Uint8Array, start: number, end: number, unit: string, time: Time): number {
  const first = bytes[start] === 0x2d ? start + 1 : start
  const point = afterDigits(bytes, first, end)
  const to = point < end && bytes[point] === 0x2e ? afterDigits(bytes, point + 1, end) : point
  const unitPlaces = epochPlaces.get(unit) ?? 0
  const places = unitPlaces + Math.max(0, to - point - 1)
  if (point === first || point - first > 21 || to === point + 1 || places > (unit === 'days' ? 0 : 9)) return -1
  let seconds = 0
  let nanos = 0
  let at = first
  for (; at < point - unitPlaces; at++) seconds = seconds * 10 + bytes[at]! - 0x30
  for (; at < to; at++) if (at !== point) nanos = nanos * 10 + bytes[at]! - 0x30
  if (unit === 'days') seconds *= daySeconds
  nanos *= powersOfTen[9 - places]!
  time.seconds = first > start ? -seconds - Math.sign(nanos) : seconds
  time.nanos = first > start && nanos > 0 ? 1e9 - nanos : nanos
  // Only a whole number without a sign or a leading zero is sure to be printed as it was written.
  timeText.proof = Number(first === start && to === point && bytes[first] !== 0x30)
  return isInRange(time) ? to : -1
}

function afterDigits(bytes: Uint8Array, at: number, end: number): number {
  while (at < end && isDigit(bytes[at]!)) at++
  return at
}
