/**
 * Strings and numbers of JSON documents, byte for byte as common encoders write them. Reading returns which of the styles would write the same
 * text again, so that the text need not be kept.
 *
 * Source: RFC 8259; ECMA-262, "JSON.stringify" and "Number::toString"; the encoders of Python's `json` and of Go's `encoding/json`.
 */
import { isUtf8 } from 'node:buffer'
import { nonFiniteNames } from '../../json/message-json.ts'
import type { LeafColumn, LeafValues } from '../leaf-column.ts'

/** Styles as bits. Strings have one of the first three, numbers one of the other two. */
export const style = {
  /** As JavaScript: escapes only what JSON demands. */
  plain: 1,
  /** As Python: also everything that is not printable ASCII. */
  ascii: 2,
  /** As Go: also `<`, `>`, `&`, U+2028 and U+2029. */
  html: 4,
  /** As JavaScript and Go: `1`, `1e-7`. */
  number: 8,
  /** As Python: `1.0`, `1e-07`. */
  float: 16,
} as const
export const stringStyles = style.plain | style.ascii | style.html
export const numberStyles = style.number | style.float
export const everyStyle = stringStyles | numberStyles

const quote = 0x22
const backslash = 0x5c
const letterU = 0x75
const minus = 0x2d
const zero = 0x30
const point = 0x2e
const shortBytes = 32

/** Classes of the bytes in a string, as bits. Ordinary bytes have the class 0. */
const ends = 1
const escapes = 2
const invalid = 4
const markup = 8
const nonAscii = 16
const deletion = 32
const classes = Uint8Array.from({ length: 256 }, (_, byte) => {
  if (byte < 0x20) return invalid
  if (byte === quote) return ends
  if (byte === backslash) return escapes
  if (byte === 0x3c || byte === 0x3e || byte === 0x26) return markup
  if (byte === 0x7f) return deletion
  return byte >= 0x80 ? nonAscii : 0
})

/** The letters of short escapes, by the byte that they stand for. */
const shortEscapes = new Uint8Array(256)
const unescaped = new Uint8Array(256)
for (const [letter, byte] of Object.entries({ '"': 0x22, '\\': 0x5c, b: 8, f: 12, n: 10, r: 13, t: 9 })) {
  shortEscapes[byte] = letter.charCodeAt(0)
  unescaped[letter.charCodeAt(0)] = byte
}

/** Where the last value that was read ends, or -1 if it is not valid JSON. */
export interface TextEnd {
  at: number
  /** Set to false by a value that is written in an unusual way: with escapes, other characters than ASCII, an exponent or many digits. */
  isPlain: boolean
}

/**
 * Reads the string whose opening quote is at `start` into row `row` of a column. Returns the styles that write it in the same way, 0 if none
 * does, and sets `next.at`.
 */
export function readString(bytes: Uint8Array, start: number, end: number, column: LeafColumn, row: number, next: TextEnd): number {
  let at = start + 1
  // Most strings are short and plain, and are copied while they are checked.
  let to = column.begin(row, shortBytes)
  const target = column.bytes
  for (const stop = Math.min(end, at + shortBytes); at < stop; at++) {
    const byte = bytes[at]!
    if (classes[byte] !== 0) break
    target[to++] = byte
  }
  if (at >= end || bytes[at] !== quote) return readRest(bytes, start, at, end, column, row, next)
  column.end(row, to)
  next.at = at + 1
  return stringStyles
}

/** The slow path of `readString`, for a string that is plain up to `at`. It is separate so that the compiler can inline `readString`. */
function readRest(bytes: Uint8Array, start: number, at: number, end: number, column: LeafColumn, row: number, next: TextEnd): number {
  let seen = 0
  for (; at < end; at++) {
    const kind = classes[bytes[at]!]!
    if (kind === 0) continue
    if ((kind & (ends | escapes | invalid)) !== 0) break
    seen |= kind
  }
  if (at >= end || bytes[at]! < 0x20) {
    next.at = -1
    return 0
  }
  if (bytes[at] === backslash) return readEscaped(bytes, start, end, column, row, next)
  next.at = at + 1
  if (seen !== 0) next.isPlain = false
  if ((seen & nonAscii) !== 0 && !isUtf8(bytes.subarray(start + 1, at))) {
    next.at = -1
    return 0
  }
  column.setBytes(row, bytes, start + 1, at)
  return seen === 0 ? stringStyles : stylesOf(seen, bytes, start + 1, at)
}

function stylesOf(seen: number, bytes: Uint8Array, start: number, end: number): number {
  let styles: number = stringStyles
  if ((seen & (nonAscii | deletion)) !== 0) styles &= ~style.ascii
  if ((seen & markup) !== 0 || ((seen & nonAscii) !== 0 && hasLineSeparator(bytes, start, end))) styles &= ~style.html
  return styles
}

/** U+2028 or U+2029. */
function hasLineSeparator(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end - 2; at++) {
    if (bytes[at] === 0xe2 && bytes[at + 1] === 0x80 && (bytes[at + 2]! & 0xfe) === 0xa8) return true
  }
  return false
}

function readEscaped(bytes: Uint8Array, start: number, end: number, column: LeafColumn, row: number, next: TextEnd): number {
  const close = closingQuote(bytes, start, end)
  next.isPlain = false
  next.at = close < 0 ? -1 : close + 1
  if (close < 0 || !isUtf8(bytes.subarray(start + 1, close))) {
    next.at = -1
    return 0
  }
  let to = column.begin(row, close - start)
  const target = column.bytes
  let styles: number = stringStyles
  let seen = 0
  for (let at = start + 1; at < close;) {
    const byte = bytes[at]!
    if (byte !== backslash) {
      seen |= classes[byte]!
      target[to++] = byte
      at++
      continue
    }
    const letter = bytes[at + 1]!
    if (letter !== letterU) {
      if (unescaped[letter] === 0) {
        // `\/` is valid, but no style writes it. Any other unknown escape is invalid JSON.
        if (letter !== 0x2f) {
          next.at = -1
          return 0
        }
        styles = 0
        target[to++] = letter
      } else target[to++] = unescaped[letter]!
      at += 2
      continue
    }
    let unit = hex4(bytes, at + 2, close)
    at += 6
    if (unit < 0) {
      next.at = -1
      return 0
    }
    if ((unit & upperCaseHex) !== 0) styles = 0
    unit &= 0xffff
    if (unit < 0x80) {
      if (unit < 0x20) styles &= shortEscapes[unit] === 0 ? stringStyles : 0
      else styles &= unit === 0x7f ? style.ascii : (classes[unit]! & markup) !== 0 ? style.html : 0
      target[to++] = unit
      continue
    }
    styles &= (unit & 0xfffe) === 0x2028 ? style.ascii | style.html : style.ascii
    if (unit >= 0xd800 && unit < 0xe000) {
      const low = unit < 0xdc00 && bytes[at] === backslash && bytes[at + 1] === letterU ? hex4(bytes, at + 2, close) : -1
      const isPair = low >= 0 && (low & 0xfc00) === 0xdc00
      if (isPair) {
        if ((low & upperCaseHex) !== 0) styles = 0
        at += 6
        const point = 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff)
        target[to++] = 0xf0 | (point >> 18)
        target[to++] = 0x80 | ((point >> 12) & 63)
        target[to++] = 0x80 | ((point >> 6) & 63)
        target[to++] = 0x80 | (point & 63)
        continue
      }
      // A lone surrogate is not a character. The column gets U+FFFD instead.
      styles = 0
      unit = 0xfffd
    }
    if (unit < 0x800) target[to++] = 0xc0 | (unit >> 6)
    else {
      target[to++] = 0xe0 | (unit >> 12)
      target[to++] = 0x80 | ((unit >> 6) & 63)
    }
    target[to++] = 0x80 | (unit & 63)
  }
  column.end(row, to)
  return seen === 0 ? styles : styles & stylesOf(seen, bytes, start + 1, close)
}

/** Returns the position of the quote that ends a string, or -1. */
export function closingQuote(bytes: Uint8Array, start: number, end: number): number {
  for (let at = start + 1; at < end; at++) {
    const byte = bytes[at]!
    if (byte === quote) return at
    if (byte < 0x20) return -1
    if (byte === backslash) at++
  }
  return -1
}

/** Set in the result of `hex4` if a digit is in upper case, which no style writes. */
const upperCaseHex = 0x10000

function hex4(bytes: Uint8Array, at: number, end: number): number {
  if (at + 4 > end) return -1
  let value = 0
  let flags = 0
  for (let i = 0; i < 4; i++) {
    const byte = bytes[at + i]!
    let digit = byte - zero
    if (digit < 0) return -1
    if (digit > 9) {
      digit = (byte | 0x20) - 0x57
      if (digit < 10 || digit > 15) return -1
      if (byte < 0x60) flags = upperCaseHex
    }
    value = value * 16 + digit
  }
  return value | flags
}

/** The number of decimal digits that a double always preserves. */
const exactDigits = 15
/** Below this, an integer can be accumulated digit by digit without rounding. That covers microseconds since 1970. */
const exactWholeMax = 9e15
const powersOfTen = Float64Array.from({ length: exactDigits + 8 }, (_, exponent) => Number(`1e${exponent}`))

/** The result of `readNumber`. `isWhole` is set for a number that a BIGINT can hold. */
export interface FoundNumber extends TextEnd {
  isWhole: boolean
  value: number
  /** Exact value of a whole number beyond 2^53, else null. */
  large: bigint | null
  /** A whole number beyond 64 bits. */
  isHuge: boolean
  /** `value` is not exact: it differs from the written integer, or from one of the written digits of another number. */
  isRounded: boolean
  /** Set by `NaN`, `Infinity` and `-Infinity`. Only the caller resets it, so it can cover a whole document. */
  hasNonFinite: boolean
}

export function foundNumber(): FoundNumber {
  return { at: 0, isPlain: true, isWhole: false, value: 0, large: null, isHuge: false, isRounded: false, hasNonFinite: false }
}

/** Returns the column type for this number and others like it. A STRING column holds the number's JSON text. */
export function numberType({ isWhole, isHuge, isRounded }: FoundNumber): 'long' | 'double' | 'string' {
  return isWhole ? 'long' : isHuge || isRounded ? 'string' : 'double'
}

/** Reads the number at `start`. Returns the styles of a double that write it in the same way, 0 if none does, and fills in `found`. */
export function readNumber(bytes: Uint8Array, start: number, end: number, found: FoundNumber): number {
  let at = start
  const isNegative = bytes[at] === minus
  if (isNegative) at++
  const first = at
  let digits = 0
  for (; at < end; at++) {
    const digit = bytes[at]! - zero
    if (digit < 0 || digit > 9) break
    digits = digits * 10 + digit
  }
  const wholeDigits = at - first
  found.large = null
  found.isHuge = found.isRounded = false
  if (wholeDigits === 0 || (wholeDigits > 1 && bytes[first] === zero)) return readNonFinite(bytes, start, end, found)
  const after = at < end ? bytes[at]! : 0
  if (after !== point && (after | 0x20) !== 0x65) {
    found.at = at
    found.value = isNegative ? -digits : digits
    found.isWhole = !(isNegative && digits === 0)
    if (digits < exactWholeMax) return found.isWhole ? style.number : 0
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
      // Both operands are exact, so the quotient is the double nearest to the text.
      const value = digits / powersOfTen[places]!
      found.value = isNegative ? -value : value
      if (bytes[at - 1] === zero) return places === 1 ? style.float : 0
      if (value >= 1e-4) return numberStyles
      return value >= 1e-6 ? style.number : 0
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
  if (found.isWhole) found.large = exact
  return String(found.value) === text ? style.number : 0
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
  const styles = (numberText(value) === text ? style.number : 0) | (floatText(value) === text ? style.float : 0)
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

/** Bytes that a string of `length` bytes needs at most, in any style, with its quotes. */
export function printedBytesMax(length: number): number {
  return length * 6 + 2
}

/** Writes the string of row `row` with its quotes to `target`, and returns its end. */
export function printString(
  { bytes, starts, ends: stops }: LeafValues,
  row: number,
  styleBit: number,
  target: Uint8Array,
  to: number,
): number {
  const end = stops[row]!
  target[to++] = quote
  for (let at = starts[row]!; at < end; at++) {
    const byte = bytes[at]!
    const kind = classes[byte]!
    if (kind === 0) {
      target[to++] = byte
      continue
    }
    if (shortEscapes[byte] !== 0) {
      target[to++] = backslash
      target[to++] = shortEscapes[byte]!
    } else if (kind === invalid || (kind === markup && styleBit === style.html) || (kind === deletion && styleBit === style.ascii)) {
      to = printUnit(byte, target, to)
    } else if (kind === nonAscii && styleBit !== style.plain) {
      const length = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
      // Other programs can write strings that are not valid UTF-8.
      if (at + length > end) {
        target[to++] = byte
        continue
      }
      let code = byte & (0xff >> (length + 1))
      for (let i = 1; i < length; i++) code = (code << 6) | (bytes[at + i]! & 63)
      if (styleBit === style.ascii || (code & ~1) === 0x2028) {
        if (code >= 0x10000) {
          to = printUnit(0xd800 + ((code - 0x10000) >> 10), target, to)
          to = printUnit(0xdc00 + ((code - 0x10000) & 0x3ff), target, to)
        } else to = printUnit(code, target, to)
      } else for (let i = 0; i < length; i++) target[to++] = bytes[at + i]!
      at += length - 1
    } else target[to++] = byte
  }
  target[to++] = quote
  return to
}

const hexDigits = Buffer.from('0123456789abcdef')

function printUnit(unit: number, target: Uint8Array, to: number): number {
  target[to++] = backslash
  target[to++] = letterU
  for (let shift = 12; shift >= 0; shift -= 4) target[to++] = hexDigits[(unit >> shift) & 15]!
  return to
}
