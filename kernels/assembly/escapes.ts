/** What the readers and the printer of strings know about escapes. The styles are those of `storage/values/json/json-text.ts`. */
import { BACKSLASH, QUOTE, lanesWith } from './bytes'

/** As JavaScript: escapes only what JSON demands. */
export const PLAIN: u32 = 1
/** As Python: also everything that is not printable ASCII. */
export const ASCII: u32 = 2
/** As Go: also `<`, `>`, `&`, U+2028 and U+2029. */
export const HTML: u32 = 4

export const LETTER_U: u32 = 0x75
export const DELETE: u32 = 0x7f

/** Returns the letter of the short escape of a byte, or 0 if it has none. */
export function letterOf(byte: u32): u32 {
  if (byte == QUOTE || byte == BACKSLASH) return byte
  return byte == 10 ? 0x6e : byte == 9 ? 0x74 : byte == 13 ? 0x72 : byte == 8 ? 0x62 : byte == 12 ? 0x66 : 0
}

/** The inverse of `letterOf`. */
export function byteOf(letter: u32): u32 {
  if (letter == QUOTE || letter == BACKSLASH) return letter
  return letter == 0x6e ? 10 : letter == 0x74 ? 9 : letter == 0x72 ? 13 : letter == 0x62 ? 8 : letter == 0x66 ? 12 : 0
}

export function isMarkup(byte: u32): bool {
  return (byte | 2) == 0x3e || byte == 0x26
}

export function markupLanes(bytes: v128): v128 {
  return v128.or(lanesWith(v128.or(bytes, i8x16.splat(2)), 0x3e), lanesWith(bytes, 0x26))
}

/** Returns the value of a hexadecimal digit in lower case, or -1. */
export function hexDigit(byte: u32): i32 {
  return byte - 0x30 <= 9 ? byte - 0x30 : byte - 0x61 <= 5 ? byte - 0x57 : -1
}
