/**
 * Reads and prints the strings of JSON documents, byte for byte as common encoders write them. Reading returns which of the styles would
 * write the same text again, so that the text need not be kept.
 *
 * Source: RFC 8259; ECMA-262, "JSON.stringify"; the encoders that `style` names, with their default options.
 */
import type { LeafColumn } from '../leaf-column.ts'
import type { CachedView } from '../short-ranges.ts'

/** Styles as bits. */
export const style = {
  /** As JavaScript: escapes only what JSON demands. */
  plain: 1,
  /** As Python: also everything that is not printable ASCII. */
  ascii: 2,
  /** As Go: also `<`, `>`, `&`, U+2028 and U+2029. */
  html: 4,
  /** As PHP: also everything beyond ASCII, and `/` as `\/`. */
  php: 8,
  /** As System.Text.Json: as `ascii`, also the characters of HTML, in upper case. */
  dotnet: 16,
  /** As Gson: as `html`, also `'` and `=`. */
  gson: 32,
  /** As Jackson when it writes bytes: also the characters beyond U+FFFF, in upper case. */
  jackson: 64,
} as const
export type StyleName = keyof typeof style
export const allStyles: number = Object.values(style).reduce((all, bit) => all | bit, 0)
/**
 * The styles that `readString` proves, and the only ones below journal level 8. The others escape common characters, such as `/`. To look
 * for these would slow down all strings, so their bits only say that the string may have the style.
 */
export const provenStyles: number = style.plain | style.ascii | style.html
const upperCaseStyles = style.dotnet | style.jackson

const quote = 0x22
const backslash = 0x5c
const slash = 0x2f
const letterU = 0x75
const zero = 0x30
/** One step of `readString` writes at most this many bytes. */
const stepBytes = 8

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

/** The classes of two bytes together. The bits 6 and 7 say whether the first and the second one has any. */
const pairClasses = new Uint8Array(65_536)
for (let pair = 0; pair < pairClasses.length; pair++) {
  const [first, second] = [classes[pair & 255]!, classes[pair >> 8]!]
  pairClasses[pair] = first | second | (first === 0 ? 0 : 64) | (second === 0 ? 0 : 128)
}

/** The letters of short escapes, by the byte that they stand for. */
const shortEscapes = new Uint8Array(256)
const unescaped = new Uint8Array(256)
for (const [letter, byte] of Object.entries({ '"': 0x22, '\\': 0x5c, b: 8, f: 12, n: 10, r: 13, t: 9 })) {
  shortEscapes[byte] = letter.charCodeAt(0)
  unescaped[letter.charCodeAt(0)] = byte
}

/** By ASCII character: the styles that write it with four digits. */
const asciiEscaping = Uint8Array.from({ length: 128 }, (_, byte) => (byte < 0x20 && shortEscapes[byte] === 0 ? allStyles : 0))
for (const [name, characters] of Object.entries({ ascii: '\x7f', html: '<>&', dotnet: '"<>&\'+`\x7f', gson: "<>&'=" }))
  for (const byte of Buffer.from(characters)) asciiEscaping[byte]! |= style[name as StyleName]

/** The same for other characters. */
function wideEscaping(point: number): number {
  const more = point >= 0x10000 ? style.jackson : (point & ~1) === 0x2028 ? style.html | style.gson : 0
  return style.ascii | style.php | style.dotnet | more
}

/** Where the last value that was read ends, or -1 if it is not valid JSON. */
export interface TextEnd {
  at: number
  /** Set to false by a value that is written in an unusual way: with escapes, other characters than ASCII, an exponent or many digits. */
  isPlain: boolean
  /** For the bytes that were read last. */
  readonly source: CachedView
}

/**
 * Reads the string whose opening quote is at `start` into row `row` of a column. Returns the styles that write it in the same way, 0 if none
 * does, and sets `next.at`.
 */
export function readString(bytes: Uint8Array, start: number, end: number, column: LeafColumn, row: number, next: TextEnd): number {
  const source = next.source.of(bytes)
  const wordsEnd = Math.min(end, bytes.length - 3)
  let at = start + 1
  let to = column.begin(row, stepBytes)
  let styles = allStyles
  for (;;) {
    // Ordinary bytes are copied while they are checked, four at a time.
    const target = column.view
    for (const stop = Math.min(wordsEnd, at + column.bytes.length - to - 3); at < stop; at += 4, to += 4) {
      const word = source.getInt32(at, true)
      target.setInt32(to, word, true)
      const found = classedIn(word)
      if (found === 0) continue
      const ordinary = 31 - Math.clz32(found & -found)
      at += ordinary
      to += ordinary
      break
    }
    if (at < end && bytes[at] === quote) break
    if (to + stepBytes > column.bytes.length) column.extend(to, stepBytes)
    at = at < end ? readCharacter(bytes, at, end, column.bytes, to, next) : -1
    if (at < 0) {
      next.at = -1
      return 0
    }
    to = character.end
    styles &= character.styles
  }
  column.end(row, to)
  next.at = at + 1
  return styles
}

/** The results of `readCharacter`: the end of what it has written, and the styles that write it as it was written. */
const character = { end: 0, styles: 0 }

/** Copies one character or escape. Returns its end, or -1 if it is invalid. */
function readCharacter(bytes: Uint8Array, at: number, end: number, target: Uint8Array, to: number, next: TextEnd): number {
  const byte = bytes[at]!
  const kind = classes[byte]!
  if (kind !== 0) next.isPlain = false
  if (kind === invalid) return -1
  if (kind === escapes) return readEscape(bytes, at, end, target, to)
  const length = byte < 0x80 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
  let point = byte & (0xff >> (length + 1))
  target[to] = byte
  character.end = to + length
  if (length === 1) {
    character.styles = allStyles & ~asciiEscaping[byte]!
    return at + 1
  }
  if (byte < 0xc2 || byte > 0xf4 || at + length > end) return -1
  for (let i = 1; i < length; i++) {
    const more = (target[to + i] = bytes[at + i]!)
    if ((more & 0xc0) !== 0x80) return -1
    point = (point << 6) | (more & 63)
  }
  character.styles = allStyles & ~wideEscaping(point)
  const isValid = length === 2 || (length === 3 ? point >= 0x800 && point >> 11 !== 0x1b : point >= 0x10000 && point <= 0x10ffff)
  return isValid ? at + length : -1
}

function readEscape(bytes: Uint8Array, at: number, end: number, target: Uint8Array, to: number): number {
  const letter = at + 1 < end ? bytes[at + 1]! : 0
  if (letter !== letterU) {
    character.styles = letter === slash ? style.php : letter === quote ? allStyles & ~style.dotnet : allStyles
    character.end = to + 1
    return (target[to] = letter === slash ? letter : unescaped[letter]!) === 0 ? -1 : at + 2
  }
  const unit = hex4(bytes, at + 2, end)
  if (unit < 0) return -1
  const low = (unit & 0xfc00) === 0xd800 && bytes[at + 6] === backslash && bytes[at + 7] === letterU ? hex4(bytes, at + 8, end) : -1
  const isPair = low >= 0 && (low & 0xfc00) === 0xdc00
  // A lone surrogate is not a character. The column gets U+FFFD instead.
  const isLone = !isPair && (unit & 0xf800) === 0xd800
  let point = isPair ? 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff) : isLone ? 0xfffd : unit & 0xffff
  const cases = isPair ? unit | low : unit
  const inCase =
    ((cases & upperCaseHex) === 0 ? allStyles : upperCaseStyles) & ((cases & lowerCaseHex) === 0 ? allStyles : ~upperCaseStyles)
  character.styles = isLone ? 0 : inCase & (point < 0x80 ? asciiEscaping[point]! : wideEscaping(point))
  const length = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4
  for (let i = length - 1; i > 0; i--, point >>= 6) target[to + i] = 0x80 | (point & 63)
  target[to] = length === 1 ? point : (0xff00 >> length) | point
  character.end = to + length
  return at + (isPair ? 12 : 6)
}

/** Returns the position of the quote that ends a string, or -1. */
export function closingQuote(bytes: Uint8Array, start: number, end: number, view: DataView | null = null): number {
  const wordsEnd = view === null ? 0 : Math.min(end, bytes.length - 3)
  for (let at = start + 1; ; at++) {
    for (; at < wordsEnd; at += 4) {
      const found = classedIn(view!.getInt32(at, true))
      if (found === 0) continue
      at += 31 - Math.clz32(found & -found)
      break
    }
    if (at >= end) return -1
    const byte = bytes[at]!
    if (byte === quote) return at
    if (byte < 0x20) return -1
    if (byte === backslash) at++
  }
}

/** Returns a bit for each byte of the word that has a class. */
function classedIn(word: number): number {
  return (pairClasses[word & 0xffff]! >> 6) | ((pairClasses[word >>> 16]! >> 6) << 2)
}

/** Set in the result of `hex4` if a digit is a letter in upper or lower case. */
const [upperCaseHex, lowerCaseHex] = [0x10000, 0x20000]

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
      flags |= byte < 0x60 ? upperCaseHex : lowerCaseHex
    }
    value = value * 16 + digit
  }
  return value | flags
}

/** Bytes that a string of `length` bytes needs at most, in any style, with its quotes and the rest of its last word. */
export function printedBytesMax(length: number): number {
  return length * 6 + 10
}

/** By proven style: the classes that it may escape. */
const escapedClasses = Uint8Array.from({ length: 8 }, (_, bit) => {
  const more = bit === style.ascii ? nonAscii | deletion : bit === style.html ? nonAscii | markup : 0
  return ends | escapes | invalid | more
})

/** Writes the string `bytes[start, end)` with its quotes to `target`, and returns its end. `source` is a view of `bytes`. */
export function printString(
  bytes: Uint8Array,
  source: DataView,
  start: number,
  end: number,
  styleBit: number,
  target: DataView,
  to: number,
): number {
  if (styleBit > provenStyles) return printEach(bytes, start, end, styleBit, target, to)
  const escaped = escapedClasses[styleBit]!
  const wordsEnd = Math.min(end, bytes.length - 7)
  target.setUint8(to++, quote)
  for (let at = start; ;) {
    // Ordinary bytes are copied while they are checked, eight at a time. The last word may have bytes of the next string.
    for (; at < wordsEnd; at = (at + 8) | 0, to = (to + 8) | 0) {
      const first = source.getInt32(at, true)
      const second = source.getInt32((at + 4) | 0, true)
      target.setInt32(to, first, true)
      target.setInt32((to + 4) | 0, second, true)
      const found = pairClasses[first & 0xffff]! | pairClasses[first >>> 16]! | pairClasses[second & 0xffff]! | pairClasses[second >>> 16]!
      if ((found & escaped) === 0) continue
      const classed = classedIn(first) | (classedIn(second) << 4)
      const ordinary = 31 - Math.clz32(classed & -classed)
      at += ordinary
      to += ordinary
      break
    }
    if (at >= end) {
      to -= at - end
      break
    }
    const byte = bytes[at]!
    if ((classes[byte]! & escaped) === 0) {
      target.setUint8(to++, byte)
      at++
    } else {
      at = printCharacter(bytes, at, end, styleBit, target, to)
      to = character.end
    }
  }
  target.setUint8(to, quote)
  return to + 1
}

/** As `printString`, for a style that escapes bytes without a class. */
function printEach(bytes: Uint8Array, start: number, end: number, styleBit: number, target: DataView, to: number): number {
  target.setUint8(to++, quote)
  for (let at = start; at < end; to = character.end) at = printCharacter(bytes, at, end, styleBit, target, to)
  target.setUint8(to, quote)
  return to + 1
}

/** Prints a character that the style may escape. Returns its end in `bytes`, and sets `character.end`. */
function printCharacter(bytes: Uint8Array, at: number, end: number, styleBit: number, target: DataView, to: number): number {
  const byte = bytes[at]!
  if (byte < 0x80) {
    const letter = byte === slash && styleBit === style.php ? slash : shortEscapes[byte]!
    target.setUint16(to, letter === 0 ? byte : backslash | (letter << 8), true)
    character.end = (asciiEscaping[byte]! & styleBit) !== 0 ? printUnit(byte, styleBit, target, to) : to + (letter === 0 ? 1 : 2)
    return at + 1
  }
  const wanted = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
  // Other programs can write strings that are not valid UTF-8.
  const length = at + wanted > end ? 1 : wanted
  let code = byte & (0xff >> (length + 1))
  for (let i = 1; i < length; i++) code = (code << 6) | (bytes[at + i]! & 63)
  if (length === 1 || (wideEscaping(code) & styleBit) === 0) for (let i = 0; i < length; i++) target.setUint8(to++, bytes[at + i]!)
  else if (code < 0x10000) to = printUnit(code, styleBit, target, to)
  else {
    to = printUnit(0xd800 + ((code - 0x10000) >> 10), styleBit, target, to)
    to = printUnit(0xdc00 + ((code - 0x10000) & 0x3ff), styleBit, target, to)
  }
  character.end = to
  return at + length
}

const [lowerDigits, upperDigits] = [Buffer.from('0123456789abcdef'), Buffer.from('0123456789ABCDEF')]

function printUnit(unit: number, styleBit: number, target: DataView, to: number): number {
  const hexDigits = (styleBit & upperCaseStyles) === 0 ? lowerDigits : upperDigits
  target.setUint16(to, backslash | (letterU << 8), true)
  for (let i = 0; i < 4; i++) target.setUint8(to + 2 + i, hexDigits[(unit >> (12 - i * 4)) & 15]!)
  return to + 6
}
