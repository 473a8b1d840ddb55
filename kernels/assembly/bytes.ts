/**
 * Ranges of bytes, given by their address and length. All functions read and write 16 bytes at a time, also past the end of a range, so
 * each area of the memory ends with unused bytes.
 */

export const QUOTE: u32 = 0x22
export const BACKSLASH: u32 = 0x5c
export const MINUS: u32 = 0x2d
export const POINT: u32 = 0x2e
export const ZERO: u32 = 0x30
export const COMMA: u32 = 0x2c
export const COLON: u32 = 0x3a
export const BRACE_OPEN: u32 = 0x7b
export const BRACE_CLOSE: u32 = 0x7d
export const BRACKET_OPEN: u32 = 0x5b
export const BRACKET_CLOSE: u32 = 0x5d

/** These words as little-endian numbers. */
export const NULL_WORD: u32 = 0x6c6c756e
export const TRUE_WORD: u32 = 0x65757274
export const FALSE_WORD: u64 = 0x65736c6166

export function byteAt(at: usize): u32 {
  return u32(load<u8>(at))
}

export function isDigit(byte: u32): bool {
  return byte - ZERO <= 9
}

export function isFalseAt(at: usize): bool {
  return (load<u64>(at) & 0xffffffffff) == FALSE_WORD
}

/** Returns the end of the copy. */
export function copy(to: usize, from: usize, length: usize): usize {
  v128.store(to, v128.load(from))
  for (let i: usize = 16; i < length; i += 16) v128.store(to + i, v128.load(from + i))
  return to + length
}

export function isSame(a: usize, b: usize, length: usize): bool {
  let i: usize = 0
  for (; i + 16 < length; i += 16) if (v128.any_true(v128.xor(v128.load(a + i), v128.load(b + i)))) return false
  return usize(ctz(~i8x16.bitmask(i8x16.eq(v128.load(a + i), v128.load(b + i))))) >= length - i
}

/** Whether the bytes at `at` begin with `text`, which has at most 16 ASCII characters. */
export function startsWith(at: usize, text: string): bool {
  const units = changetype<usize>(text)
  const bytes = i8x16.narrow_i16x8_u(v128.load(units), v128.load(units, 16))
  return ctz(~i8x16.bitmask(i8x16.eq(v128.load(at), bytes))) >= text.length
}

/** The first eight bytes of a range, filled up with zeros. */
export function headOf(at: usize, length: usize): u64 {
  return load<u64>(at) & select<u64>(u64.MAX_VALUE, (u64(1) << (u64(length) << 3)) - 1, length >= 8)
}

const MIXER: u64 = 0x9e3779b97f4a7c15

/** The upper bits are the best. */
export function hashOf(at: usize, length: usize, seed: u32): u32 {
  let hash = (headOf(at, length) ^ ((u64(seed) + u64(length)) * MIXER)) * MIXER
  for (let i: usize = 8; i < length; i += 8) hash = (rotl<u64>(hash, 29) ^ load<u64>(at + min(i, length - 8))) * MIXER
  return u32(hash >> 32)
}

/** Returns a lane of ones for each byte of `bytes` that equals `byte`. */
export function lanesWith(bytes: v128, byte: u32): v128 {
  return i8x16.eq(bytes, i8x16.splat(i8(byte)))
}

/** The lanes with a quote, a backslash or a control character, which no string of JSON has without an escape. */
export function escapedLanes(bytes: v128): v128 {
  const controls = i8x16.eq(i8x16.min_u(bytes, i8x16.splat(0x1f)), bytes)
  return v128.or(v128.or(lanesWith(bytes, QUOTE), lanesWith(bytes, BACKSLASH)), controls)
}
