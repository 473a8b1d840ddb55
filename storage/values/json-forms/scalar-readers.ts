/**
 * Puts a JSON value into a leaf column. `scalar-printers.ts` is the counterpart, which prints it in a *spelling*, such as `1` or `1.0`. A
 * *hint* is a type for a field that comes from `bayou.value.json.hints` or from a schema in the message. `auto` is the value format of that
 * name.
 */
import { nonFiniteNames } from '../../json/message-json.ts'
import { isDecimal, precisionMax } from '../decimal-type.ts'
import { setRoundedBytes, setScaled, setScaledBytes } from '../decimals.ts'
import { parseInfinity } from '../declared/infinities.ts'
import { setWhole } from '../json/document-reader.ts'
import { isText, isWord, kind, kinds, letterT, parsedString, quote, skipValue } from '../json/json-syntax.ts'
import { closingQuote, foundNumber, numberType, readNumber, readString } from '../json/json-text.ts'
import type { FoundNumber } from '../json/json-text.ts'
import type { LeafColumn, LeafType } from '../leaf-column.ts'
import { writtenScale } from './hints.ts'
import type { Hint } from './hints.ts'
import { parseEpoch, parseTime, setTime } from './times.ts'
import type { Time } from './times.ts'

/** The result of reading a value. `found.at` is its end, or -1 if it is not valid JSON. */
export interface Scan {
  readonly found: FoundNumber
  readonly time: Time
  /**
   * Set if the original cannot be printed from the column. That holds a substitute, such as the latest time for `infinity`, or a string
   * whose escapes no style has.
   */
  hasStandIn: boolean
  /** Set by a decimal that has more places than its column. */
  isRounded: boolean
}

export function newScan(): Scan {
  return { found: foundNumber(), time: { seconds: 0, nanos: 0 }, hasStandIn: false, isRounded: false }
}

/** Stores the value at `at`, which is not null. Returns false, and stores nothing, if the column cannot hold it. */
export type ScalarReader = (column: LeafColumn, entry: number, bytes: Buffer, at: number, end: number, scan: Scan) => boolean

/** Longer than the text of any valid time or decimal. */
const shortLengthMax = 100

/**
 * Returns the reader for a column type. `hint` has the same type, or under `auto` a narrower one. Numbers in strings and times without a
 * zone are accepted only with a hint.
 */
export function scalarReader(type: LeafType, hint: Hint | undefined, isAuto = false): ScalarReader {
  if (isDecimal(type)) return decimalReader(hint)
  if (hint?.isDeclared === true && (hint.type === 'float' || hint.type === 'double')) return floatReader(hint.type === 'float')
  switch (type) {
    case 'string':
      return readText
    case 'boolean':
      return readBoolean
    case 'long':
    case 'integer':
      return hint === undefined ? readPlainNumber : readQuotedNumber
    case 'double':
      return hint !== undefined ? readQuotedNumber : isAuto ? readDouble : readPlainNumber
    case 'timestamp':
    case 'date':
      return timeReader(type, hint, isAuto)
    case 'binary':
      return readBase64
    case 'float':
      return () => false
    default:
      return type satisfies never
  }
}

/** Under `auto`, the type for whole numbers that BIGINT or DOUBLE cannot hold. */
const wholeDecimal: LeafType = 'decimal(38,0)'

/** The type of a new column for the value at `at`, which is not null. Objects and arrays are text. */
export function scalarType(bytes: Buffer, at: number, end: number, scan: Scan, isAuto: boolean): LeafType {
  const found = kinds[bytes[at]!]
  if (found === kind.boolean) return 'boolean'
  if (found === kind.number) {
    readNumber(bytes, at, end, scan.found)
    const digits = scan.found.at - at - Number(bytes[at] === 0x2d)
    return isAuto && scan.found.isHuge && digits <= precisionMax ? wholeDecimal : numberType(scan.found)
  }
  const time = found === kind.string ? parseTime(shortText(bytes, at, end, scan), scan.time) : null
  return time === 'date' || time === 'timestamp' ? time : 'string'
}

/** As `scalarType`, for a value that a column of the type `column` cannot hold. */
export function neededType(column: LeafType, bytes: Buffer, at: number, end: number, scan: Scan, isAuto: boolean): LeafType {
  const type = scalarType(bytes, at, end, scan, isAuto)
  // A DOUBLE would round a large whole number.
  return type === 'long' && column === 'double' ? (isAuto ? wholeDecimal : 'string') : type
}

/** Returns the text of a number or of an ASCII string. Returns an empty string for other values, and for those longer than `lengthMax`. */
export function shortText(bytes: Buffer, at: number, end: number, { found }: Scan, lengthMax = shortLengthMax): string {
  const margin = bytes[at] === quote ? 1 : 0
  if (margin === 0 && kinds[bytes[at]!] !== kind.number) return ''
  found.at = skipValue(bytes, at, end, found, 0)
  if (found.at < 0 || found.at - at - 2 * margin > lengthMax) return ''
  const text = bytes.toString('latin1', at + margin, found.at - margin)
  // PHP escapes `/`, and .NET escapes `+`.
  return text.includes('\\') ? (parsedString(bytes, at, found.at) ?? '') : text
}

const readText: ScalarReader = (column, entry, bytes, at, end, scan) => {
  const { found } = scan
  if (bytes[at] === quote) {
    if (readString(bytes, at, end, column, entry, found) === 0) scan.hasStandIn = true
  } else {
    const to = skipValue(bytes, at, end, found, 0)
    found.at = to >= 0 && isText(bytes, at, to) ? to : -1
    if (found.at >= 0) column.setBytes(entry, bytes, at, to)
  }
  return true
}

const readBoolean: ScalarReader = (column, entry, bytes, at, end, scan) => {
  const word = bytes[at] === letterT ? 'true' : 'false'
  if (!isWord(bytes, at, end, word)) return false
  scan.found.at = at + word.length
  column.setWord(entry, word === 'true' ? 1 : 0)
  return true
}

const readPlainNumber: ScalarReader = (column, entry, bytes, at, end, scan) => {
  const { found } = scan
  readNumber(bytes, at, end, found)
  if (found.at < 0) return false
  if (column.type === 'double') {
    if (!found.isRounded) column.setDouble(entry, found.value)
    return !found.isRounded
  }
  const fits = found.isWhole && (column.type === 'long' || found.value === (found.value | 0))
  if (fits) setWhole(column, entry, found)
  return fits
}

const readQuotedNumber: ScalarReader = (column, entry, bytes, at, end, scan) => {
  if (bytes[at] !== quote) return readPlainNumber(column, entry, bytes, at, end, scan)
  const close = closingQuote(bytes, at, end)
  if (close < 0) return false
  readNumber(bytes, at + 1, close, scan.found)
  if (scan.found.at !== close || !readPlainNumber(column, entry, bytes, at + 1, close, scan)) return false
  scan.found.at = close + 1
  return true
}

/** Also reads `"NaN"`, `"Infinity"` and `"-Infinity"`, which is how Jackson and Json.NET write these doubles. */
const readDouble: ScalarReader = (column, entry, bytes, at, end, scan) => {
  if (bytes[at] !== quote) return readPlainNumber(column, entry, bytes, at, end, scan)
  const text = shortText(bytes, at, end, scan)
  if (!nonFiniteNames.includes(text)) return false
  column.setDouble(entry, Number(text))
  return true
}

/** Reads a field that is declared as FLOAT or DOUBLE. Rounding is acceptable, because consumers round it too. */
function floatReader(isSingle: boolean): ScalarReader {
  return (column, entry, bytes, at, end, scan) => {
    const { found } = scan
    if (bytes[at] === quote) {
      const text = shortText(bytes, at, end, scan)
      if (!nonFiniteNames.includes(text)) return false
      found.value = Number(text)
    } else readNumber(bytes, at, end, found)
    if (found.at < 0) return false
    single[0] = found.value
    if (column.type === 'float') column.setWord(entry, singleWord[0]!)
    else column.setDouble(entry, isSingle ? single[0] : found.value)
    return true
  }
}

const single = new Float32Array(1)
const singleWord = new Int32Array(single.buffer)

/** Parses the value at `at` into `scan.time`. Returns its kind, or null if it is not a time. */
export function scanTime(hint: Hint | undefined, bytes: Buffer, at: number, end: number, scan: Scan): ReturnType<typeof parseTime> {
  const meant = hint?.type === 'date' ? 'date' : 'timestamp'
  const text = shortText(bytes, at, end, scan)
  if (hint?.isDeclared === true && parseInfinity(text, meant === 'date', scan.time)) {
    scan.hasStandIn = true
    return meant
  }
  if (hint?.encoding !== undefined) return parseEpoch(text, hint.encoding, scan.time) ? meant : null
  return parseTime(meant === 'date' && text.endsWith('Z') ? text.slice(0, -1) : text, scan.time)
}

function timeReader(type: 'timestamp' | 'date', hint: Hint | undefined, isAuto: boolean): ScalarReader {
  const takesDates = isAuto || hint !== undefined
  const takesLocal = type === 'timestamp' && hint !== undefined
  return (column, entry, bytes, at, end, scan) => {
    const found = scanTime(hint, bytes, at, end, scan)
    const fits = found === type || (found === 'date' && takesDates) || (found === 'local' && takesLocal)
    if (fits) setTime(column, entry, scan.time)
    return fits
  }
}

function decimalReader(hint: Hint | undefined): ScalarReader {
  if (hint?.encoding === 'scaled') return readScaled
  if (hint?.encoding !== 'base64') return numberReader(hint?.encoding === 'unscaled' ? writtenScale(hint) : 0)
  const scale = writtenScale(hint)
  const readNumeric = numberReader(0)
  return (column, entry, bytes, at, end, scan) => {
    // With `decimal.format=NUMERIC`, the JSON converter of Kafka Connect writes a number under the same schema.
    if (hint.isDeclared === true && bytes[at] !== quote) return readNumeric(column, entry, bytes, at, end, scan)
    const decoded = base64At(bytes, at, end, scan)
    return decoded !== null && setScaledBytes(column, entry, decoded, 0, decoded.length, scale)
  }
}

/** Reads numbers that are written as their value times 10^`scale`. */
function numberReader(scale: number): ScalarReader {
  return (column, entry, bytes, at, end, scan) => {
    const [, whole, fraction = '', exponent = 0] = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d\d?))?$/i.exec(shortText(bytes, at, end, scan)) ?? []
    return whole !== undefined && setScaled(column, entry, BigInt(whole + fraction), scale + fraction.length - Number(exponent))
  }
}

const scaledPattern = /^\{\s*"scale"\s*:\s*(-?\d\d?)\s*,\s*"value"\s*:\s*"([\d+/A-Za-z]+=*)"\s*\}$/

const readScaled: ScalarReader = (column, entry, bytes, at, end, scan) => {
  const { found } = scan
  found.at = skipValue(bytes, at, end, found, 0)
  const [, scale, value] = scaledPattern.exec(bytes.toString('latin1', at, Math.min(found.at, at + 2 * shortLengthMax))) ?? []
  if (value === undefined) return false
  const decoded = Buffer.from(value, 'base64')
  const stored = setRoundedBytes(column, entry, decoded, 0, decoded.length, Number(scale))
  scan.isRounded = stored === 'rounded'
  return stored !== null
}

/** Returns null unless the value is a string in base64 with its padding. */
function base64At(bytes: Buffer, at: number, end: number, scan: Scan): Buffer | null {
  if (bytes[at] !== quote) return null
  const text = shortText(bytes, at, end, scan, Infinity)
  const decoded = Buffer.from(text, 'base64')
  return scan.found.at >= 0 && decoded.toString('base64') === text ? decoded : null
}

const readBase64: ScalarReader = (column, entry, bytes, at, end, scan) => {
  const decoded = base64At(bytes, at, end, scan)
  if (decoded !== null) column.setBytes(entry, decoded, 0, decoded.length)
  return decoded !== null
}
