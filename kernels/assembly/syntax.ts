/**
 * Finds where JSON values end, as `storage/values/json/json-syntax.ts` does, but without NaN and the infinities. The text must be followed
 * by two zero bytes, which end every loop. A function that returns an address returns 0 for a text that is no JSON.
 */
import { BACKSLASH, BRACE_OPEN, BRACKET_OPEN, COLON, COMMA, MINUS, NULL_WORD, POINT, QUOTE, TRUE_WORD, ZERO } from './bytes'
import { byteAt, escapedLanes, isDigit, isFalseAt, lanesWith } from './bytes'

const NESTING_MAX = 100

export function skipSpace(start: usize): usize {
  let at = start
  while (true) {
    const byte = byteAt(at)
    if (byte > 0x20 || (byte != 0x20 && byte != 0x0a && byte != 0x0d && byte != 0x09)) return at
    at++
  }
}

/** `start` is the opening quote. Escapes are not checked. */
export function skipString(start: usize): usize {
  let at = start + 1
  while (true) {
    const found = i8x16.bitmask(escapedLanes(v128.load(at)))
    if (found == 0) {
      at += 16
      continue
    }
    at += ctz(found)
    const byte = byteAt(at)
    if (byte != BACKSLASH) return byte == QUOTE ? at + 1 : 0
    at += 2
  }
}

/** There must be at least one digit. */
function skipDigits(start: usize): usize {
  let at = start
  while (isDigit(byteAt(at))) at++
  return at == start ? 0 : at
}

function skipNumber(start: usize): usize {
  const first = start + usize(byteAt(start) == MINUS)
  let at = skipDigits(first)
  if (at == 0 || (byteAt(first) == ZERO && at > first + 1)) return 0
  if (byteAt(at) == POINT) at = skipDigits(at + 1)
  if (at == 0 || (byteAt(at) | 0x20) != 0x65) return at
  const sign = byteAt(at + 1)
  return skipDigits(at + 1 + usize(sign == MINUS || sign == 0x2b))
}

export function skipValue(at: usize, nesting: i32): usize {
  const byte = byteAt(at)
  if (byte == QUOTE) return skipString(at)
  if (byte == BRACE_OPEN || byte == BRACKET_OPEN) return nesting == NESTING_MAX ? 0 : skipItems(at, nesting + 1)
  const word = load<u32>(at)
  if (word == NULL_WORD || word == TRUE_WORD) return at + 4
  return isFalseAt(at) ? at + 5 : skipNumber(at)
}

function skipItems(start: usize, nesting: i32): usize {
  const open = byteAt(start)
  // In ASCII, each closing bracket is two after the opening one.
  const close = open + 2
  let at = skipSpace(start + 1)
  if (byteAt(at) == close) return at + 1
  while (true) {
    if (open == BRACE_OPEN) at = skipKey(at)
    if (at != 0) at = byteAt(at) == QUOTE ? skipString(at) : skipValue(at, nesting)
    if (at == 0) return 0
    at = skipSpace(at)
    if (byteAt(at) != COMMA) return byteAt(at) == close ? at + 1 : 0
    at = skipSpace(at + 1)
  }
}

/** Returns where the value of the member at `start` begins. */
export function skipKey(start: usize): usize {
  const end = byteAt(start) == QUOTE ? skipString(start) : 0
  return end == 0 ? 0 : skipColon(end)
}

export function skipColon(start: usize): usize {
  const at = skipSpace(start)
  return byteAt(at) == COLON ? skipSpace(at + 1) : 0
}

/** Whether the text is JSON other than a string or null. Writes the two zero bytes at `end`. */
export function isOtherJson(start: usize, end: usize): bool {
  const length = end - start
  const first = byteAt(start)
  if (first > 0x39 && (first | 0x20) != BRACE_OPEN) return length == 4 ? load<u32>(start) == TRUE_WORD : length == 5 && isFalseAt(start)
  // Most texts that begin with a digit are ids or times, which soon have a character that no number has.
  if (length == 0 || first == QUOTE || (isDigit(first) && usize(ctz(~i8x16.bitmask(numberLanes(v128.load(start))))) < min(length, 16)))
    return false
  store<u16>(end, 0)
  return skipValue(start, 0) == end
}

/** The lanes from `+` to `9`, and those with `e` or `E`. */
function numberLanes(bytes: v128): v128 {
  const upToNine = i8x16.lt_s(i8x16.add(bytes, i8x16.splat(i8(0x80 - 0x2b))), i8x16.splat(i8(15 - 0x80)))
  return v128.or(upToNine, lanesWith(v128.or(bytes, i8x16.splat(0x20)), 0x65))
}

/** Returns the length of the character that begins with a byte above 0x7f, or 0 if it is not valid UTF-8 (RFC 3629, section 4). */
export function characterLength(at: usize): usize {
  const word = load<u32>(at)
  const first = word & 0xff
  const second = (word >> 8) & 0xff
  if ((word & 0xc0e0) == 0x80c0) return first >= 0xc2 ? 2 : 0
  if ((word & 0xc0c0f0) == 0x8080e0) return (first == 0xe0 && second < 0xa0) || (first == 0xed && second > 0x9f) ? 0 : 3
  if ((word & 0xc0c0c0f8) != 0x808080f0) return 0
  return first > 0xf4 || (first == 0xf0 && second < 0x90) || (first == 0xf4 && second > 0x8f) ? 0 : 4
}

/** The byte at `end` must be ASCII. */
export function isUtf8(start: usize, end: usize): bool {
  for (let at = start; at < end;) {
    const found = i8x16.bitmask(v128.load(at))
    at += ctz(found | 0x10000)
    while (at < end && byteAt(at) >= 0x80) {
      const length = characterLength(at)
      if (length == 0) return false
      at += length
    }
  }
  return true
}
