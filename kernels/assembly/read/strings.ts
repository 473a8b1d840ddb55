/** Reads strings into a leaf, as `readString` in `storage/values/json/json-text.ts` does. */
import { BACKSLASH, QUOTE, byteAt, copy, lanesWith } from '../bytes'
import { ASCII, DELETE, HTML, LETTER_U, PLAIN, byteOf, hexDigit, isMarkup, letterOf, markupLanes } from '../escapes'
import { characterLength, isOtherJson, isUtf8, skipString, skipValue } from '../syntax'
import { Leaf } from './leaf'
import { JSON, OR_JSON_SHIFT } from './proofs'
import { Mark, Token } from './trace'

const ALL_STYLES: u32 = PLAIN | ASCII | HTML
/** A step of the loop writes at most this many bytes. */
const STEP_BYTES: usize = 32

/** The styles that write the current string as it was written, and the positions after its last escape or character. */
let styles: u32 = 0
let written: usize = 0

/** Reads the string of a token, and returns its end or 0. The proof is 0 if no style writes the string so. */
export function readString(leaf: Leaf, entry: i32, token: Token): usize {
  const start = leaf.bytes + leaf.used
  const limit = leaf.bytes + leaf.bytesLength
  let at = token.start + 1
  let to = start
  let markup = 0
  styles = ALL_STYLES
  while (true) {
    if (to + STEP_BYTES > limit) return readWithMoreSpace(leaf, entry, token)
    const bytes = v128.load(at)
    v128.store(to, bytes)
    // After adding 1, control characters, DEL and all bytes above it are less than 0x21 as signed numbers.
    const unprintable = i8x16.lt_s(i8x16.add(bytes, i8x16.splat(1)), i8x16.splat(0x21))
    const found = i8x16.bitmask(v128.or(v128.or(lanesWith(bytes, QUOTE), lanesWith(bytes, BACKSLASH)), unprintable))
    markup |= i8x16.bitmask(markupLanes(bytes)) & ((found & -found) - 1)
    if (found == 0) {
      at += 16
      to += 16
      continue
    }
    at += ctz(found)
    to += ctz(found)
    if (byteAt(at) == QUOTE) break
    at = byteAt(at) == BACKSLASH ? readEscape(at, to) : readCharacters(at, to, limit)
    if (at == 0) return 0
    to = written
  }
  leaf.setString(entry, to)
  const proof = markup == 0 ? styles : styles & ~HTML
  return token.complete(Mark.Scalar, isOtherJson(start, to) ? proof : proof | (proof << OR_JSON_SHIFT), at + 1)
}

function readWithMoreSpace(leaf: Leaf, entry: i32, token: Token): usize {
  const end = skipString(token.start)
  return end != 0 && leaf.reserve(end - token.start + STEP_BYTES) ? readString(leaf, entry, token) : 0
}

/** Copies DEL, or characters beyond ASCII while there is space. Returns their end, or 0 for a control character or invalid UTF-8. */
function readCharacters(start: usize, to: usize, limit: usize): usize {
  let at = start
  styles &= ~ASCII
  written = to
  do {
    const word = load<u32>(at)
    const length = (word & 0xff) == DELETE ? 1 : characterLength(at)
    if (length == 0) return 0
    // U+2028 and U+2029.
    if ((word & 0xfeffff) == 0xa880e2) styles &= ~HTML
    store<u32>(written, word)
    written += length
    at += length
  } while (byteAt(at) >= 0x80 && written + STEP_BYTES <= limit)
  return at
}

/** Returns the end of the escape, or 0 if it is invalid. */
function readEscape(at: usize, to: usize): usize {
  const letter = byteAt(at + 1)
  if (letter == LETTER_U) return readUnits(at, to)
  // No style writes `\/`.
  const byte = letter == 0x2f ? letter : byteOf(letter)
  if (letter == 0x2f) styles = 0
  store<u8>(to, byte)
  written = to + 1
  return byte == 0 ? 0 : at + 2
}

/** Reads one escape with four digits, or two for a surrogate pair. Leaves lone surrogates and digits in upper case to the host. */
function readUnits(at: usize, to: usize): usize {
  let point = unitAt(at)
  const isPair = (point & ~0x3ff) == 0xd800 && (unitAt(at + 6) & ~0x3ff) == 0xdc00
  if (isPair) point = 0x10000 + ((point & 0x3ff) << 10) + (unitAt(at + 6) & 0x3ff)
  if (point < 0 || (point & ~0x7ff) == 0xd800) return 0
  styles &= stylesEscaping(point)
  const length = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4
  for (let i = length - 1; i > 0; i--, point >>= 6) store<u8>(to + i, 0x80 | (point & 63))
  store<u8>(to, length == 1 ? point : (0xff00 >> length) | point)
  written = to + length
  return at + (isPair ? 12 : 6)
}

/** The result is negative unless there is an escape with four digits. */
function unitAt(at: usize): i32 {
  if (byteAt(at) != BACKSLASH || byteAt(at + 1) != LETTER_U) return -1
  return (hexDigit(byteAt(at + 2)) << 12) | (hexDigit(byteAt(at + 3)) << 8) | (hexDigit(byteAt(at + 4)) << 4) | hexDigit(byteAt(at + 5))
}

/** The styles that write a character with four digits. */
function stylesEscaping(point: u32): u32 {
  if (point < 0x20) return letterOf(point) == 0 ? ALL_STYLES : 0
  if (point < DELETE) return isMarkup(point) ? HTML : 0
  return (point & ~1) == 0x2028 ? ASCII | HTML : ASCII
}

/** Stores the text of a value that is no string. Returns its end or 0. */
export function readJsonText(leaf: Leaf, entry: i32, token: Token): usize {
  const start = token.start
  const end = skipValue(start, 0)
  if (end == 0 || !isUtf8(start, end) || !leaf.reserve(end - start + STEP_BYTES)) return 0
  leaf.setString(entry, copy(leaf.bytes + leaf.used, start, end - start))
  return token.complete(Mark.Scalar, JSON | (ALL_STYLES << OR_JSON_SHIFT), end)
}
