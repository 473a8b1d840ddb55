/**
 * Parses and prints times, as texts of RFC 3339 and as counts since 1970, for the years 1 to 9999. A TIMESTAMP column has microseconds; the
 * remaining nanoseconds are stored separately.
 */
import { decimalText } from '../decimals.ts'
import { KnownText } from '../known-text.ts'
import type { LeafColumn, LeafValues } from '../leaf-column.ts'
import type { PrintedBytes } from '../printed-bytes.ts'

export interface Time {
  /** Since 1970, rounded down. */
  seconds: number
  /** Nanoseconds within the second. */
  nanos: number
}

const daySeconds = 86_400
export const [secondsMin, secondsMax] = [-62_135_596_800, 253_402_300_799]
const two32 = 4_294_967_296
const clock = String.raw`([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d|60)(?:\.(\d{1,9}))?)?`
/** Besides RFC 3339: `+01` of PostgreSQL, ` UTC` of BigQuery, ` +0100 CET` of Go, and `+01:00[Europe/Paris]` of Java. */
const zoneText = String.raw`(?:[Zz]| UTC| ?[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?(?: [A-Z]{3,5})?)(?:\[[\w/+:-]{1,40}\])?`
const timePattern = new RegExp(String.raw`^(\d{4})-(\d\d)-(\d\d)(?:([Tt ])${clock}(${zoneText})?)?$`)
const spellingPattern = new RegExp(String.raw`^([Tt ])([\dsmuj])(${zoneText}|)$`)

/**
 * Parses the text into `time`, and returns its kind. A `local` time has no zone, and is taken as UTC. A leap second becomes the following
 * second.
 */
export function parseTime(text: string, time: Time): 'date' | 'timestamp' | 'local' | null {
  if (!timePattern.test(text)) return null
  const [year, month, day] = [pairAt(text, 0) * 100 + pairAt(text, 2), pairAt(text, 5), pairAt(text, 8)]
  const days = daysBefore(year, month) + day - 1
  if (month < 1 || month > 12 || day < 1 || days >= daysBefore(year, month + 1)) return null
  time.seconds = days * daySeconds
  time.nanos = 0
  if (text.length === 10) return isInRange(time) ? 'date' : null
  const hasSeconds = text[16] === ':'
  let at = hasSeconds ? 19 : 16
  if (text[at] === '.') for (let unit = 1e8; isDigit(text.charCodeAt(++at)); unit /= 10) time.nanos += (text.charCodeAt(at) - 0x30) * unit
  const zone = text.slice(at)
  // `2026-03-01 10:00-11:00` is more likely a time range than a time with an offset.
  if (text[10] === ' ' && !hasSeconds && zone.includes('-')) return null
  time.seconds += pairAt(text, 11) * 3600 + pairAt(text, 14) * 60 + (hasSeconds ? pairAt(text, 17) : 0) - offsetOf(zone)
  return !isInRange(time) ? null : zone === '' ? 'local' : 'timestamp'
}

const dateLength = 10
const secondsLength = 19
/** Caches the last month, because most times are in the same month as the one before. */
const lastMonth = { id: 0, daysBefore: 0 }

/** As `parseTime`, for the bytes of `2026-03-01` and of `2026-03-01T10:00:00Z` with up to nine places. Returns their end, or -1. */
export function parseUsualTime(bytes: Uint8Array, start: number, end: number, time: Time): number {
  if (start + dateLength >= end || bytes[start + 4] !== 0x2d || bytes[start + 7] !== 0x2d) return -1
  const year = bytePair(bytes, start) * 100 + bytePair(bytes, start + 2)
  const month = bytePair(bytes, start + 5)
  const day = bytePair(bytes, start + 8)
  if (year < 1 || year > 9999 || month < 1 || month > 12 || day < 1 || day > 31) return -1
  if (year * 16 + month !== lastMonth.id) {
    lastMonth.id = year * 16 + month
    lastMonth.daysBefore = daysBefore(year, month) | 0
  }
  const days = lastMonth.daysBefore + day - 1
  if (day > 28 && days >= daysBefore(year, month + 1)) return -1
  time.seconds = days * daySeconds
  time.nanos = 0
  if (bytes[start + dateLength] !== 0x54) return start + dateLength
  let at = start + secondsLength
  if (at >= end || bytes[start + 13] !== 0x3a || bytes[start + 16] !== 0x3a) return -1
  const hour = bytePair(bytes, start + 11)
  const minute = bytePair(bytes, start + 14)
  const second = bytePair(bytes, start + 17)
  if (hour > 23 || minute > 59 || second > 59) return -1
  time.seconds += hour * 3600 + minute * 60 + second
  if (bytes[at] === 0x2e) {
    let digits = 0
    const first = ++at
    for (; at < end && at < first + 9 && isDigit(bytes[at]!); at++) digits = digits * 10 + bytes[at]! - 0x30
    if (at === first) return -1
    time.nanos = digits * powersOfTen[first + 9 - at]!
  }
  return at < end && bytes[at] === 0x5a ? at + 1 : -1
}

const powersOfTen = Int32Array.from({ length: 10 }, (_, exponent) => 10 ** exponent)

/** Parses two digits. If they are not digits, returns a number too large for any field of a time. */
function bytePair(bytes: Uint8Array, at: number): number {
  const tens = bytes[at]! - 0x30
  const ones = bytes[at + 1]! - 0x30
  return tens >= 0 && tens <= 9 && ones >= 0 && ones <= 9 ? tens * 10 + ones : 10_000
}

/** Two digits. */
function pairAt(text: string, at: number): number {
  return (text.charCodeAt(at) - 0x30) * 10 + text.charCodeAt(at + 1) - 0x30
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

/** Returns the zone's offset in seconds. `zone` is empty or matches `zoneText`. */
function offsetOf(zone: string): number {
  const at = zone[0] === ' ' ? 1 : 0
  if (zone[at] !== '+' && zone[at] !== '-') return 0
  const minutesAt = zone[at + 3] === ':' ? at + 4 : at + 3
  const minutes = minutesAt < zone.length && isDigit(zone.charCodeAt(minutesAt)) ? pairAt(zone, minutesAt) : 0
  return (zone[at] === '-' ? -60 : 60) * (pairAt(zone, at + 1) * 60 + minutes)
}

export function isInRange({ seconds }: Time): boolean {
  return seconds >= secondsMin && seconds <= secondsMax
}

/** Decimal places of the second in each unit. */
export const epochPlaces: ReadonlyMap<string | undefined, number> = new Map([
  ['seconds', 0],
  ['millis', 3],
  ['micros', 6],
  ['nanos', 9],
])

/**
 * Parses a count of `unit` since 1970. Returns false if the text is not a number, is finer than a nanosecond, or is out of range. Days must
 * be whole.
 */
export function parseEpoch(text: string, unit: string, time: Time): boolean {
  if (!/^-?\d{1,21}(?:\.\d{1,9})?$/.test(text)) return false
  const point = text.indexOf('.')
  const places = (epochPlaces.get(unit) ?? 0) + (point < 0 ? 0 : text.length - point - 1)
  if (places > (unit === 'days' ? 0 : 9)) return false
  const isNegative = text.startsWith('-')
  const digits = (point < 0 ? text : text.replace('.', '')).slice(isNegative ? 1 : 0)
  const cut = Math.max(0, digits.length - places)
  const [seconds, nanos] = [
    Number(digits.slice(0, cut)) * (unit === 'days' ? daySeconds : 1),
    Number(digits.slice(cut)) * 10 ** (9 - places),
  ]
  time.seconds = isNegative ? -seconds - Math.sign(nanos) : seconds
  time.nanos = isNegative && nanos > 0 ? 1e9 - nanos : nanos
  return isInRange(time)
}

/** Formats a time as a count of `unit` since 1970, with decimal places down to the nanosecond. */
export function exactEpochText({ seconds, nanos }: Time, unit: string): string {
  return decimalText(BigInt(seconds) * 1_000_000_000n + BigInt(nanos), 9 - (epochPlaces.get(unit) ?? 0))
}

/** Formats a time as a count of `unit` since 1970, rounded down to a whole number. */
export function epochText({ seconds, nanos }: Time, unit: string): string {
  const places = epochPlaces.get(unit) ?? 0
  if (places === 0) return String(unit === 'days' ? Math.floor(seconds / daySeconds) : seconds)
  const fraction = Math.floor(nanos / 10 ** (9 - places))
  if (seconds > 0) return `${seconds}${String(fraction).padStart(places, '0')}`
  return String(BigInt(seconds) * 10n ** BigInt(places) + BigInt(fraction))
}

/**
 * Returns the ways in which an encoder may have written this time, as `<separator><places><zone>`. `<places>` is a digit for a fixed number
 * of decimal places, or a letter for the fewest that are needed:
 * - `s`: any number, as in Go.
 * - `m`: a multiple of three, as in Java and Protobuf.
 * - `u`: a multiple of six, as in Python.
 * - `j`: like `m`, but seconds that are zero are omitted, as in Java's times with an offset.
 */
export function timeSpellings(text: string): string[] {
  const [, , , , separator = 'T', , , , fraction = '', zone = ''] = timePattern.exec(text) ?? []
  return [fraction.length, 'm', 'u', 's', 'j'].map(places => `${separator}${places}${zone}`)
}

/** One of the `timeSpellings`, taken apart. */
export interface TimeLayout {
  readonly separator: string
  /** A time has `places` decimal places. If `step` is not 0, it has as many times `step` more as it needs. */
  readonly places: number
  readonly step: number
  readonly omitsSeconds: boolean
  readonly zone: string
  /** The offset of the zone in seconds. */
  readonly offset: number
}

const steps: Readonly<Record<string, number>> = { s: 1, m: 3, j: 3, u: 6 }

export function timeLayoutOf(spelling: string): TimeLayout | null {
  const [, separator, places = '', zone = ''] = spellingPattern.exec(spelling) ?? []
  if (separator === undefined) return null
  const step = steps[places] ?? 0
  return { separator, places: step === 0 ? Number(places) : 0, step, omitsSeconds: places === 'j', zone, offset: offsetOf(zone) }
}

/**
 * Returns a function that appends a time in one of the `timeSpellings`, with `quote` (one byte, or empty) before and after it. The function
 * returns false for a time outside the years 1 to 9999.
 */
export function timePrinter(spelling: string, quote = ''): (out: PrintedBytes, time: Time) => boolean {
  const { separator, places: fewest, step, omitsSeconds, zone, offset } = timeLayoutOf(spelling) ?? timeLayoutOf('TmZ')!
  const end = new KnownText(Buffer.from(zone + quote))
  const quoteByte = quote.charCodeAt(0) | 0
  const separatorByte = separator.charCodeAt(0)
  return (out, time) => {
    if (!isInRange(time)) return false
    const days = Math.floor((time.seconds + offset) / daySeconds) | 0
    const ofDay = (time.seconds + offset - days * daySeconds) | 0
    const nanos = time.nanos | 0
    let length = fewest
    if (step > 0) while (length < 9 && nanos % powersOfTen[9 - length]! !== 0) length += step
    const date = dayOf(days).bytes
    out.reserve(quote.length + date.length + 1 + clockBytesMax + end.length)
    const { view } = out
    // If there is no quote, the date overwrites this byte.
    view.setUint8(out.used, quoteByte)
    date.writeTo(view, out.used + quote.length)
    const used = out.used + quote.length + date.length + 1
    view.setUint8(used - 1, separatorByte)
    const minutes = (ofDay / 60) | 0
    const second = ofDay - minutes * 60
    view.setInt32(used, twoDigits((minutes / 60) | 0) | 0x3a0000, true)
    view.setInt32(used + 3, twoDigits(minutes % 60) | 0x3a0000, true)
    view.setInt32(used + 6, twoDigits(second) | 0x2e0000, true)
    if (length > 0) {
      const upper = (nanos / 100_000) | 0
      const lower = nanos - upper * 100_000
      view.setInt32(used + 9, fourDigits[upper]!, true)
      view.setInt32(used + 13, fourDigits[(lower / 10) | 0]!, true)
      view.setUint8(used + 17, 0x30 + (lower % 10))
    }
    const clockEnd = used + (length > 0 ? 9 + Math.min(9, length) : omitsSeconds && second === 0 ? 5 : 8)
    end.writeTo(view, clockEnd)
    out.used = clockEnd + end.length
    return true
  }
}

/** The length of `10:00:00.000000000`. */
const clockBytesMax = 18

/** The four digits of 0 to 9999, as a little-endian word. */
const fourDigits = new Int32Array(10_000)
for (let n = 0; n < fourDigits.length; n++)
  fourDigits[n] = 0x30303030 | (n / 1000) | (((n / 100) % 10) << 8) | (((n / 10) % 10) << 16) | ((n % 10) << 24)

function twoDigits(value: number): number {
  return fourDigits[value]! >> 16
}

export function dateText(time: Time): string | null {
  return isInRange(time) ? dayOf(Math.floor(time.seconds / daySeconds)).text : null
}

interface Day {
  /** Since 1970. */
  readonly days: number
  readonly text: string
  readonly bytes: KnownText
}

/** A cache of formatted days. The rows of a file usually span few days, and most have the same day as the row before. */
const knownDays = new Map<number, Day>()
const knownDaysMax = 8192
let lastDay = newDay(0)

function dayOf(days: number): Day {
  return days === lastDay.days ? lastDay : (lastDay = knownDays.get(days) ?? newDay(days))
}

function newDay(days: number): Day {
  const text = new Date(days * daySeconds * 1000).toISOString().slice(0, -14)
  const day = { days: days | 0, text, bytes: new KnownText(Buffer.from(text)) }
  if (knownDays.size >= knownDaysMax) knownDays.clear()
  knownDays.set(days, day)
  return day
}

/** Stores a time in a DATE or TIMESTAMP column, without the nanoseconds below a microsecond. */
export function setTime(column: LeafColumn, entry: number, { seconds, nanos }: Time): void {
  if (column.type === 'date') return column.setWord(entry, seconds / daySeconds)
  const fraction = Math.floor(nanos / 1000)
  if (Math.abs(seconds) < 9e9) {
    const micros = seconds * 1e6 + fraction
    return column.setWords(entry, micros | 0, Math.floor(micros / two32))
  }
  const micros = BigInt(seconds) * 1_000_000n + BigInt(fraction)
  column.setWords(entry, Number(BigInt.asIntN(32, micros)), Number(micros >> 32n))
}

/** The counterpart of `setTime`. `rest`: the nanoseconds that it has left out. */
export function readTimeAt({ type, words }: LeafValues, entry: number, rest: number, time: Time): Time {
  if (type === 'date') {
    time.seconds = words[entry]! * daySeconds
    time.nanos = 0
    return time
  }
  // A long division in two steps, each of which is exact in doubles.
  const high = words[entry * 2 + 1]!
  const upper = Math.floor(high / 1e6)
  const lower = (high - upper * 1e6) * two32 + (words[entry * 2]! >>> 0)
  const seconds = Math.floor(lower / 1e6)
  time.seconds = upper * two32 + seconds
  time.nanos = (lower - seconds * 1e6) * 1000 + rest
  return time
}
