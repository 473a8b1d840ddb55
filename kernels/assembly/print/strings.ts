/** Prints strings, as `printString` in `storage/values/json/json-text.ts` does. */
import { BACKSLASH, QUOTE, byteAt, copy, escapedLanes } from '../bytes'
import { ASCII, DELETE, HTML, LETTER_U, PLAIN, letterOf, markupLanes } from '../escapes'

/** Writes a string with its quotes, and returns its end. That takes up to six times its length. */
export function writeString(start: usize, source: usize, length: usize, style: u32): usize {
  const end = source + length
  let from = source
  let at = start + 1
  store<u8>(start, QUOTE)
  while (true) {
    const bytes = v128.load(from)
    v128.store(at, bytes)
    let special = escapedLanes(bytes)
    if (style != PLAIN) {
      special = v128.or(special, i8x16.eq(i8x16.max_u(bytes, i8x16.splat(i8(DELETE))), bytes))
      if (style == HTML) special = v128.or(special, markupLanes(bytes))
    }
    const plain = usize(ctz(i8x16.bitmask(special) | 0x10000))
    if (end - from <= plain) break
    at += plain
    from += plain
    if (plain == 16) continue
    const byte = byteAt(from)
    const size: usize = byte < 0x80 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
    // Other programs can write strings that are not valid UTF-8.
    if (size > end - from) store<u8>(at++, byteAt(from++))
    else {
      at = size == 1 ? writeByte(at, byte, style) : writeCharacter(at, from, size, style)
      from += size
    }
  }
  at += end - from
  store<u8>(at, QUOTE)
  return at + 1
}

function writeByte(at: usize, byte: u32, style: u32): usize {
  const letter = letterOf(byte)
  if (letter != 0) {
    store<u16>(at, BACKSLASH | (letter << 8))
    return at + 2
  }
  if (byte != DELETE || style == ASCII) return writeUnit(at, byte)
  store<u8>(at, byte)
  return at + 1
}

function writeCharacter(at: usize, from: usize, size: usize, style: u32): usize {
  let point = byteAt(from) & (0xff >> u32(size + 1))
  for (let i: usize = 1; i < size; i++) point = (point << 6) | (byteAt(from + i) & 63)
  if (style != ASCII && (point & ~1) != 0x2028) return copy(at, from, size)
  if (point < 0x10000) return writeUnit(at, point)
  return writeUnit(writeUnit(at, 0xd800 + ((point - 0x10000) >> 10)), 0xdc00 + (point & 0x3ff))
}

function writeUnit(at: usize, unit: u32): usize {
  store<u16>(at, BACKSLASH | (LETTER_U << 8))
  for (let i: u32 = 0; i < 4; i++) {
    const digit = (unit >> (12 - 4 * i)) & 15
    store<u8>(at + i, digit + (digit < 10 ? 0x30 : 0x57), 2)
  }
  return at + 6
}
