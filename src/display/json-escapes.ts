/** Resolves the escapes that JSON does not require, as the console does (`console/messages/shown-text.ts`), but without making strings. */

export const BACKSLASH = 0x5c
/** The length of `\u00fc`. */
export const ESCAPE_BYTES = 6
const [QUOTE, SLASH, LETTER_U] = [0x22, 0x2f, 0x75]
const hexValues = Int8Array.from({ length: 256 }, (_, byte) => '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()))

/** Writes the result to `target`, which must be as long as `bytes`, and returns its length. Each resolved escape makes it shorter. */
export function resolveEscapes(bytes: Uint8Array, target: Uint8Array): number {
  let to = 0
  for (let at = 0; at < bytes.length;) {
    const byte = bytes[at]!
    const point = byte === BACKSLASH ? codePointAt(bytes, at) : -1
    if (point >= 0x20) {
      if (point === QUOTE || point === BACKSLASH) target[to++] = BACKSLASH
      to = putUtf8(point, target, to)
      at += point > 0xffff ? 2 * ESCAPE_BYTES : ESCAPE_BYTES
      continue
    }
    at++
    if (byte !== BACKSLASH || bytes[at] !== SLASH) target[to++] = byte
    if (byte === BACKSLASH && bytes[at] === BACKSLASH) target[to++] = bytes[at++]!
  }
  return to
}

/** Reads one `\u` escape, or the two of a surrogate pair. The result is negative if they stand for no character. */
function codePointAt(bytes: Uint8Array, at: number): number {
  const unit = unitAt(bytes, at)
  if (unit < 0xd800 || unit >= 0xe000) return unit
  const low = unitAt(bytes, at + ESCAPE_BYTES)
  return unit < 0xdc00 && low >= 0xdc00 && low < 0xe000 ? 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff) : -1
}

function unitAt(bytes: Uint8Array, at: number): number {
  if (at + ESCAPE_BYTES > bytes.length || bytes[at] !== BACKSLASH || bytes[at + 1] !== LETTER_U) return -1
  let unit = 0
  for (let i = 2; i < ESCAPE_BYTES; i++) unit = (unit << 4) | hexValues[bytes[at + i]!]!
  return unit
}

function putUtf8(point: number, target: Uint8Array, start: number): number {
  const more = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3
  target[start] = more === 0 ? point : (0xff80 >> more) | (point >> (6 * more))
  for (let i = 1; i <= more; i++) target[start + i] = 0x80 | ((point >> (6 * (more - i))) & 63)
  return start + more + 1
}
