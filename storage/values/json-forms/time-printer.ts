/** Prints times, as texts of RFC 3339 and as counts since 1970. */
import { decimalText } from '../decimals.ts'
import { digitsBytesMax, fourDigits as digitWords, writeWhole } from '../json/digits.ts'
import { KnownText } from '../known-text.ts'
import type { PrintedBytes } from '../printed-bytes.ts'
import { daySeconds, epochPlaces, isInRange, timeLayoutOf } from './times.ts'
import type { Time } from './times.ts'

// V8 inlines the constants of a module, but loads imported ones each time.
const fourDigits = digitWords
const powersOfTen = Int32Array.from({ length: 10 }, (_, exponent) => 10 ** exponent)
const two32 = 4_294_967_296

/** Formats a time as a count of `unit` since 1970, with decimal places down to the nanosecond. */
export function exactEpochText({ seconds, nanos }: Time, unit: string): string {
  return decimalText(BigInt(seconds) * 1_000_000_000n + BigInt(nanos), 9 - (epochPlaces.get(unit) ?? 0))
}

/** Appends a time as a count of `unit` since 1970, rounded down to a whole number. */
export function printEpoch(out: PrintedBytes, { seconds, nanos }: Time, unit: string): void {
  const places = epochPlaces.get(unit) ?? 0
  const scale = powersOfTen[places]!
  const whole = unit === 'days' ? Math.floor(seconds / daySeconds) : seconds
  const fraction = Math.floor(nanos / powersOfTen[9 - places]!)
  const near = whole * scale + fraction
  if (Math.abs(near) > 9e18) return out.ascii(String(BigInt(whole) * BigInt(scale) + BigInt(fraction)))
  const low = (Math.imul(whole | 0, scale) + fraction) | 0
  out.reserve(digitsBytesMax)
  out.used = writeWhole(out.view, out.used, low, Math.round((near - (low >>> 0)) / two32) | 0)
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
