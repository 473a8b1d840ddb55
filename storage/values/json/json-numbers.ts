/**
 * Reads the numbers of JSON documents. Reading returns which of the styles would write the same text again, so that the text need not be
 * kept.
 *
 * Source: RFC 8259; ECMA-262, "Number::toString"; the encoder of Python's `json`.
 */
import { nonFiniteNames } from '../../json/message-json.ts'
import { decimalText } from '../decimals.ts'
import { CachedView } from '../short-ranges.ts'
import { readShortest } from './digits.ts'
import type { TextEnd } from './json-strings.ts'

/** Styles of doubles, as bits. */
export const numberStyle = {
  /** As JavaScript and Go: `1`, `1e-7`. */
  plain: 8,
  /** As Python: `1.0`, `1e-07`. */
  float: 16,
} as const
const { plain: PLAIN, float: FLOAT } = numberStyle
const [minus, zero, point] = [0x2d, 0x30, 0x2e]

/** The number of decimal digits that a double always preserves. */
const exactDigits = 15
/** Below this, an integer can be accumulated digit by digit without rounding. That covers microseconds since 1970. */
const exactWholeMax = 9e15
const powersOfTen = Float64Array.from({ length: exactDigits + 8 }, (_, exponent) => Number(`1e${exponent}`))

/** The result of `readNumber`. `isWhole` is set for a number that a BIGINT can hold. */
export interface FoundNumber extends TextEnd {
  isWhole: boolean
  value: number
  /** A whole number beyond 64 bits. */
  isHuge: boolean
  /** `value` is not exact: it differs from the written integer, or from one of the written digits of another number. */
  isRounded: boolean
  /** Set by `NaN`, `Infinity` and `-Infinity`. Only the caller resets it, so it can cover a whole document. */
  hasNonFinite: boolean
  /** The decimal places of a number that has no exponent and at most 15 digits, else -1. */
  places: number
}

export function foundNumber(): FoundNumber {
  const source = new CachedView()
  return {
    at: 0,
    isPlain: true,
    source,
    isWhole: false,
    value: 0.5,
    isHuge: false,
    isRounded: false,
    hasNonFinite: false,
    places: 0,
  }
}

/** Returns the column type for this number and others like it. A STRING column holds the number's JSON text. */
export function numberType(found: FoundNumber): 'long' | 'double' | 'string' {
  return found.isWhole ? 'long' : found.isHuge || !fitsDouble(found) ? 'string' : 'double'
}

/** A fraction may lose digits, as in any JSON parser. A whole number may not, since it can be an id. */
export function fitsDouble({ isRounded, isWhole, isHuge, value }: FoundNumber): boolean {
  return !isRounded || (!isWhole && !isHuge && Number.isFinite(value))
}

/** Returns a number without its exponent and without zeros at the end of its fraction: `1520` for `1.520E3`. Other texts stay. */
export function plainDigits(text: string): string {
  const [, sign, whole, fraction = '', exponent = 0] = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:e([+-]?\d\d?))?$/i.exec(text) ?? []
  if (whole === undefined) return text
  const places = fraction.length - Number(exponent)
  const plain = decimalText(BigInt(sign + whole + fraction) * 10n ** BigInt(Math.max(0, -places)), Math.max(0, places))
  return places > 0 ? plain.replace(/\.?0*$/, '') : plain
}

/** Reads the number at `start`. Returns the styles of a double that write it in the same way, 0 if none does, and fills in `found`. */
export function readNumber(bytes: Uint8Array, start: number, end: number, found: FoundNumber): number {
  let at = start
  const isNegative = bytes[at] === minus
  if (isNegative) at++
  const first = at
  let digits = -0
  for (; at < end; at++) {
    const digit = bytes[at]! - zero
    if (digit < 0 || digit > 9) break
    digits = digits * 10 + digit
  }
  const wholeDigits = at - first
  found.places = -1
  found.isHuge = found.isRounded = false
  if (wholeDigits === 0 || (wholeDigits > 1 && bytes[first] === zero)) return readNonFinite(bytes, start, end, found)
  const after = at < end ? bytes[at]! : 0
  if (after !== point && (after | 0x20) !== 0x65) {
    found.at = at
    found.value = isNegative ? -digits : digits
    found.isWhole = !(isNegative && digits === 0)
    if (wholeDigits <= exactDigits) found.places = 0
    if (digits < exactWholeMax) return found.isWhole ? PLAIN : 0
    return readLarge(bytes, start, at, found)
  }
  found.isWhole = false
  if (after === point) {
    const from = ++at
    let last = 0
    for (; at < end; at++) {
      last = bytes[at]! - zero
      if (last < 0 || last > 9) break
      digits = digits * 10 + last
    }
    const places = at - from
    if (places === 0) {
      found.at = -1
      return 0
    }
    const hasExponent = at < end && (bytes[at]! | 0x20) === 0x65
    if (!hasExponent && wholeDigits + places <= exactDigits) {
      found.at = at
      found.places = places
      // Both operands are exact, so the quotient is the double nearest to the text.
      const value = digits / powersOfTen[places]!
      found.value = isNegative ? -value : value
      if (bytes[at - 1] === zero) return places === 1 ? FLOAT : 0
      if (value >= 1e-4) return PLAIN | FLOAT
      return value >= 1e-6 ? PLAIN : 0
    }
    if (!hasExponent && readShortest(bytes, first, at, places, found)) {
      found.at = at
      found.isPlain = false
      if (isNegative) found.value = -found.value
      return PLAIN | FLOAT
    }
  }
  return readOther(bytes, start, at, end, found)
}

const latin = (bytes: Uint8Array, start: number, end: number): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')

export function isWord(bytes: Uint8Array, at: number, end: number, word: string): boolean {
  if (at + word.length > end) return false
  for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word.charCodeAt(i)) return false
  return true
}

/** The slow path for text that is no number of RFC 8259. No style prints NaN or an infinity, so their documents are stored as bytes. */
function readNonFinite(bytes: Uint8Array, start: number, end: number, found: FoundNumber): number {
  found.at = -1
  for (const name of nonFiniteNames) {
    if (!isWord(bytes, start, end, name)) continue
    found.at = start + name.length
    found.value = Number(name)
    found.isWhole = found.isPlain = false
    found.hasNonFinite = true
  }
  return 0
}

function readLarge(bytes: Uint8Array, start: number, end: number, found: FoundNumber): number {
  found.isPlain = false
  const text = latin(bytes, start, end)
  found.value = Number(text)
  // A finite double has at most 309 digits, which limits the work of BigInt.
  const exact = Number.isFinite(found.value) ? BigInt(text) : null
  found.isWhole = exact !== null && BigInt.asIntN(64, exact) === exact
  found.isHuge = !found.isWhole
  found.isRounded = exact === null || BigInt(found.value) !== exact
  return String(found.value) === text ? PLAIN : 0
}

/** The slow path for numbers with an exponent or with many digits. `from` is the position after the digits read so far. */
function readOther(bytes: Uint8Array, start: number, from: number, end: number, found: FoundNumber): number {
  let at = from
  found.isPlain = false
  if (at < end && (bytes[at]! | 0x20) === 0x65) {
    at++
    if (bytes[at] === minus || bytes[at] === 0x2b) at++
    const first = at
    while (at < end && bytes[at]! >= zero && bytes[at]! <= 0x39) at++
    if (at === first) {
      found.at = -1
      return 0
    }
  }
  found.at = at
  const text = latin(bytes, start, at)
  found.value = Number(text)
  const { value } = found
  const styles = (numberText(value) === text ? PLAIN : 0) | (floatText(value) === text ? FLOAT : 0)
  found.isRounded = styles === 0 && !hasDigitsOf(value, text)
  return styles
}

/** Whether a double preserves all digits of `text`: in its shortest form, or when printed with as many digits, as C's `%.17g` does. */
function hasDigitsOf(value: number, text: string): boolean {
  if (!Number.isFinite(value)) return false
  const digits = significantDigits(text)
  if (digits === significantDigits(value.toExponential())) return true
  return digits.length <= 100 && digits === significantDigits(value.toExponential(digits.length - 1))
}

function significantDigits(text: string): string {
  const digits = text.split(/e/i, 1)[0]!.replace('.', '')
  const first = digits.search(/[1-9]/)
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return first < 0 ? '' : digits.slice(first, end)
}

/** A double as JavaScript and Go write it. */
export function numberText(value: number): string {
  return String(value)
}

/** A double as Python writes it: whole numbers with `.0`, exponents from 1e16 on and below 1e-4, with two digits. */
export function floatText(value: number): string {
  if (Object.is(value, -0)) return '-0.0'
  const size = Math.abs(value)
  if (size !== 0 && (size >= 1e16 || size < 1e-4)) {
    const [digits, exponent = ''] = value.toExponential().split('e')
    return `${digits}e${exponent[0]}${exponent.slice(1).padStart(2, '0')}`
  }
  const text = String(value)
  return text.includes('.') ? text : `${text}.0`
}
