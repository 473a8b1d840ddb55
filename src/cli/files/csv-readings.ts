/** The ways in which a cell of CSV can be a number, a date or a boolean. */
import { parseTime, readTime, timeText } from '../../../storage/values/json-forms/time-reader.ts'

export type ColumnType = 'number' | 'date' | 'boolean' | 'text'
export type DecimalMark = '.' | ','
export const dateOrders = ['dmy', 'mdy', 'ymd'] as const
export type DateOrder = (typeof dateOrders)[number]

export interface Reading {
  readonly type: ColumnType
  /** Returns the JSON of a trimmed cell, or null if it cannot be read in this way. */
  readonly jsonOf: (text: string) => string | null
}

/** What programs write for a missing value. */
const MISSING: ReadonlySet<string> = new Set(['NA', 'N/A', 'n/a', '#N/A', String.raw`\N`, 'NULL', 'null', 'NaN', 'nan'])
export const isMissing = (text: string): boolean => text.length <= 4 && MISSING.has(text)

/** Ids and phone numbers, which would lose a zero or a plus, or be rounded by readers of JSON. */
export const isId = (text: string): boolean =>
  /^([0+]\d+|\+[1-9]\d{0,2}\.\d{7,})$/.test(text) || (/^-?\d{16,}$/.test(text) && !Number.isSafeInteger(Number(text)))

const CURRENCY = String.raw`[A-Z]{0,2}\p{Sc}`
const WITH_UNIT = new RegExp(String.raw`^([-−+]?)(?:(${CURRENCY})\s*([-−]?[\d.,].*)|([\d.,].*?)\s?(${CURRENCY}|%))$`, 'u')

/** Splits a cell such as `-$4,000`, `($4,000)` or `93.5%` into its figure and its unit. The unit of any other cell is empty. */
export function withoutUnit(text: string): readonly [figure: string, unit: string] {
  if (text.length > 100 || !/[%\p{Sc}]/u.test(text)) return [text, '']
  const [, sign, before, figure, other, after] = WITH_UNIT.exec(text.replace(/^\((.*\p{Sc}.*)\)$/u, '-$1')) ?? []
  return sign === undefined ? [text, ''] : [sign.replace('+', '') + (figure ?? other!), before ?? after!]
}

export const numbers: Readonly<Record<DecimalMark, Reading>> = { '.': numberReading('.', ','), ',': numberReading(',', '.') }
export const dates: Readonly<Record<DateOrder, Reading>> = { dmy: dateReading('dmy'), mdy: dateReading('mdy'), ymd: dateReading('ymd') }
export const booleans: Reading = { type: 'boolean', jsonOf: text => (/^(true|false)$/i.test(text) ? text.toLowerCase() : null) }

/** Numbers keep their digits. */
function numberReading(mark: DecimalMark, thousands: DecimalMark): Reading {
  const asJson = mark === '.' ? /^-?(?:0|[1-9]\d{0,14})(?:\.\d+)?$/ : /^-?(?:0|[1-9]\d{0,14})$/
  const whole = String.raw`0|[1-9]\d*|[1-9]\d{0,2}(?:[${thousands}'’\u00a0\u202f]\d{3})+`
  const number = new RegExp(String.raw`^([-−+]?)(${whole})?(?:[${mark}](\d+))?(e[+-]?[0-2]?\d{1,2})?$`, 'i')
  const jsonOf = (text: string): string | null => {
    if (asJson.test(text)) return text
    const [, sign, digits, fraction, exponent = ''] = number.exec(text) ?? []
    // Both readings must accept `+1,234`, or it would seem to show the decimal mark.
    const isPhone = sign === '+' && !/^\+\d{1,3}[.,]\d{3}$/.test(text)
    // Programs write an exponent with a sign, after a fraction, or like `1e3`. `12E3` is a code.
    if (fraction === undefined && (digits === undefined || isPhone || /\d\de\d|E\d/.test(text))) return null
    const json = `${sign === '' || sign === '+' ? '' : '-'}${digits?.replaceAll(/\D/g, '') ?? 0}${fraction === undefined ? '' : `.${fraction}`}`
    return isId(text) || isId(json) ? null : json + exponent
  }
  return { type: 'number', jsonOf }
}

const MONTHS = 'january february march april may june july august september october november december'.split(' ')
const WEEKDAY = '(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day)?'
const DAY = String.raw`(?:${WEEKDAY}, )?(\d{1,4}|[a-z]{3,9})(\.? |[-/.])(\d{1,2}|[a-z]{3,9})(?:\2|[,.]? )(\d{4}|\d\d?)`
const CLOCK = String.raw`(?:T|,? )(\d\d?):(\d\d)(:\d\d(?:\.\d+)?)?(?:\s?([ap])m)?( ?(?:Z|UTC|[+-]\d\d(?::?\d\d)?))?`
const DATE = new RegExp(`^${DAY}(?:${CLOCK})?$`, 'i')
const parsed = { seconds: 0, nanos: 0 }

export const isIsoTime = (text: string): boolean => parseTime(text, parsed) !== null
export const isIsoTimeAt = (bytes: Uint8Array, start: number, end: number): boolean =>
  readTime(bytes, start, end, parsed) !== null && timeText.end === end

/** Whether a date has a year of two digits, which could also be its day. */
export const hasShortYear = (text: string): boolean => !/\d{4}/.test(text.replace(/\d:\d.*/, ''))

/**
 * `order` counts only where the cell leaves it open. A year of two digits lies from 1969 to 2068, as in POSIX.
 * Dates become ISO 8601, and those that are stay as they are.
 */
function dateReading(order: DateOrder): Reading {
  const jsonOf = (text: string): string | null => {
    if (isIsoTime(text)) return `"${text}"`
    const [, first, separator, second = '', third = '', hour, minute, seconds, half, zone = ''] = DATE.exec(text) ?? []
    // Versions look like 1.2.10 and 2024.1.5.
    if (first === undefined || (separator === '.' && third.length < 4 && Math.min(first.length, second.length, third.length) < 2))
      return null
    // `10:00-11:00` is more likely a range than a time with an offset.
    if (seconds === undefined && zone.startsWith('-')) return null
    const isYearFirst = /^\d{4}/.test(first) || (order === 'ymd' && third.length < 4)
    const actual = isYearFirst ? 'ymd' : /^\D/.test(first) ? 'mdy' : /^\D/.test(second) ? 'dmy' : order
    const partOf = (letter: string): string => [first, second, third][actual.indexOf(letter)]!
    const year = partOf('y').length === 2 ? (Number(partOf('y')) < 69 ? '20' : '19') + partOf('y') : partOf('y')
    const month = Number(partOf('m')) || MONTHS.findIndex(name => name.startsWith(partOf('m').toLowerCase())) + 1
    const hours = half === undefined || Number(hour) > 12 ? hour : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0)
    const clock = hours === undefined ? '' : ` ${padded(hours)}:${minute}${seconds ?? ':00'}${zone}`
    const iso = `${year}-${padded(month)}-${padded(partOf('d'))}${clock}`
    // Account codes look like 4000.10.01 and 10-20-5100. Dates such as 9999-01-01 and 4712-12-31 stand for an open end.
    if (/^\d/.test(partOf('m')) && !/^(1[6-9]|2[01]|\d999|0001|\d{4}-12-31)/.test(iso)) return null
    return isIsoTime(iso) ? `"${iso}"` : null
  }
  return { type: 'date', jsonOf }
}

function padded(part: string | number): string {
  return String(part).padStart(2, '0')
}
