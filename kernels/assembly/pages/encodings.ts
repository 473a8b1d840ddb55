/**
 * Reads the RLE/bit-packing hybrid and DELTA_BINARY_PACKED from a page, as `storage/parquet/format/encodings.ts` does. No function uses a
 * byte after the page's end. Each may write 32 bytes past its output.
 */
import { byteAt } from '../bytes'

/** The position in the page. */
export let input: usize = 0
export let inputEnd: usize = 0
/** Set by a number that is cut off or too long. */
let isDamaged = false

export function beginInput(start: usize, end: usize): void {
  input = start
  inputEnd = end
  isDamaged = false
}

export function hasBytes(count: u64): bool {
  return !isDamaged && count <= u64(inputEnd - input)
}

export function skipBytes(count: u64): bool {
  const isThere = hasBytes(count)
  if (isThere) input += usize(count)
  return isThere
}

/** Reads a varint of at most `bytesMax` bytes. */
function readVarint(bytesMax: u64): u64 {
  let value: u64 = 0
  for (let shift: u64 = 0; shift < bytesMax * 7 && input < inputEnd; shift += 7) {
    const byte = u64(byteAt(input++))
    value |= (byte & 127) << shift
    if (byte < 128) return value
  }
  isDamaged = true
  return 0
}

function readCount(): u32 {
  return u32(readVarint(4))
}

function readZigzag(): u64 {
  const value = readVarint(10)
  return (value >> 1) ^ (0 - (value & 1))
}

/** Reads `count` levels after their length into bytes. Returns how many are `levelMax`, or -1. */
export function readLevels(levelMax: u32, count: i32, out: usize): i32 {
  const length = load<u32>(input)
  if (!skipBytes(4) || !hasBytes(length)) return -1
  const pageEnd = inputEnd
  const width = 32 - clz(levelMax)
  inputEnd = input + length
  for (let at = out, end = out + count; at < end;) {
    const head = readCount()
    const from = input
    if (head < 2 || !skipBytes(head & 1 ? u64(head >> 1) * width : 1)) return -1
    const stop = at + min(end - at, head & 1 ? (head >> 1) * 8 : head >> 1)
    if (head & 1) for (let next = from; at < stop; at += 8, next += width) store<u64>(at, unpackEight(load<u64>(next), width))
    else memory.fill(at, load<u8>(from), stop - at)
    at = stop
  }
  beginInput(inputEnd, pageEnd)
  return countLevels(out, count, levelMax)
}

/** Spreads eight values of `width` bits, at most 7, over the bytes of a word. Each step halves the lanes. */
function unpackEight(packed: u64, width: u64): u64 {
  const four = (u64(1) << (4 * width)) - 1
  const two = ((u64(1) << (2 * width)) - 1) * 0x100000001
  const one = ((u64(1) << width) - 1) * 0x1000100010001
  const fours = (packed & four) | (((packed >> (4 * width)) & four) << 32)
  const pairs = (fours & two) | (((fours >> (2 * width)) & two) << 16)
  return (pairs & one) | (((pairs >> width) & one) << 8)
}

/** Returns -1 if a level is above `levelMax`, which is not 0. */
function countLevels(start: usize, count: i32, levelMax: u32): i32 {
  const greatest = i8x16.splat(i8(levelMax))
  let seen = greatest
  let found = 0
  v128.store(start + count, i8x16.splat(0))
  for (let at = start; at < start + count; at += 16) {
    const levels = v128.load(at)
    seen = i8x16.max_u(seen, levels)
    found += popcnt(i8x16.bitmask(i8x16.eq(levels, greatest)))
  }
  return v128.any_true(v128.xor(seen, greatest)) ? -1 : found
}

/** Reads the width and `count` indexes into words. */
export function readIndexes(count: i32, out: usize): bool {
  const width = byteAt(input)
  if (!skipBytes(1) || width > 24) return false
  const mask: u32 = (1 << width) - 1
  for (let at = out, end = out + count * 4; at < end;) {
    const head = readCount()
    const from = input
    if (head < 2 || !skipBytes(head & 1 ? u64(head >> 1) * width : (width + 7) >> 3)) return false
    const stop = at + 4 * min((end - at) / 4, head & 1 ? (head >> 1) * 8 : head >> 1)
    if (head & 1)
      for (let bit: u32 = 0; at < stop; at += 4, bit += width) store<u32>(at, (load<u32>(from + (bit >> 3)) >> (bit & 7)) & mask)
    else for (const index = load<u32>(from) & ((1 << ((width + 7) & ~7)) - 1); at < stop; at += 4) store<u32>(at, index)
  }
  return true
}

const BLOCK_VALUES: u32 = 128
const MINIBLOCKS: u32 = 4
const MINIBLOCK_VALUES: u32 = 32

/** Reads `count` integers of the type `T`, whose differences wrap around. */
export function readDeltas<T>(count: i32, out: usize): bool {
  if (readCount() != BLOCK_VALUES || readCount() != MINIBLOCKS || readCount() != u32(count)) return false
  let value = readZigzag()
  if (count > 0) store<T>(out, value as T)
  for (let at = out + sizeof<T>(), end = out + count * sizeof<T>(); at < end;) {
    const least = readZigzag()
    const widths = input
    if (!skipBytes(MINIBLOCKS)) return false
    for (let i: u32 = 0; i < MINIBLOCKS && at < end; i++) {
      const width = byteAt(widths + i)
      const from = input
      if (width > sizeof<T>() * 8 || !skipBytes((width * MINIBLOCK_VALUES) / 8)) return false
      const mask = width == 64 ? u64.MAX_VALUE : (u64(1) << width) - 1
      const stop = min(end, at + MINIBLOCK_VALUES * sizeof<T>())
      for (let bit: u32 = 0; at < stop; at += sizeof<T>(), bit += width) {
        let bits = load<u64>(from + (bit >> 3)) >> (bit & 7)
        if (width > 56) bits |= (u64(byteAt(from + (bit >> 3) + 8)) << 1) << (63 - (bit & 7))
        value += least + (bits & mask)
        store<T>(at, value as T)
      }
    }
  }
  return !isDamaged
}
