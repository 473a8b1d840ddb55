/**
 * The loops that make pages of a `Leaf`, with the same results as `dictionary.ts`, `bounds.ts` and `page-buffer.ts` in
 * `storage/parquet/format/`. Each takes the address of `count` ascending entries that have a value.
 */
import { hashOf, headOf, isSame } from '../bytes'
import { Leaf } from '../read/leaf'

function entryAt(entries: usize, index: i32): i32 {
  return load<i32>(entries + (index << 2))
}

function startOf(leaf: Leaf, entry: i32): usize {
  return leaf.bytes + load<u32>(leaf.starts + (entry << 2))
}

function lengthOf(leaf: Leaf, entry: i32): usize {
  return load<u32>(leaf.ends + (entry << 2)) - load<u32>(leaf.starts + (entry << 2))
}

const DISTINCT_MAX = 4096
const PLACES_BITS = 14
const PROBES_MAX = 32
/** A hash table with the number of each distinct value plus 1, and the address and length of these values. */
const PLACES = memory.data(2 << PLACES_BITS)
const KNOWN = memory.data(DISTINCT_MAX * 8)

/**
 * Writes the first entry of each distinct string to `distinct`, and the number of each entry's string to `indexes`. Returns the number of
 * distinct strings, or -1 if it is above `limit`, which is at most 4096, or their bytes are above `bytesMax`.
 */
export function findDistinct(leaf: Leaf, entries: usize, count: i32, limit: i32, bytesMax: usize, distinct: usize, indexes: usize): i32 {
  memory.fill(PLACES, 0, 2 << PLACES_BITS)
  let found = 0
  let bytes: usize = 0
  for (let i = 0; i < count; i++) {
    const entry = entryAt(entries, i)
    const at = startOf(leaf, entry)
    const length = lengthOf(leaf, entry)
    let place = hashOf(at, length, 0) >> (32 - PLACES_BITS)
    let index = i32(load<u16>(PLACES + place * 2)) - 1
    for (let probes = 0; index >= 0; probes++) {
      if (load<usize>(KNOWN + index * 8, 4) == length && isSame(load<usize>(KNOWN + index * 8), at, length)) break
      if (probes == PROBES_MAX) return -1
      place = (place + 1) & ((1 << PLACES_BITS) - 1)
      index = i32(load<u16>(PLACES + place * 2)) - 1
    }
    if (index < 0) {
      bytes += length
      if (found == limit || bytes > bytesMax) return -1
      index = found++
      store<i32>(distinct + index * 4, entry)
      store<u16>(PLACES + place * 2, found)
      store<usize>(KNOWN + index * 8, at)
      store<usize>(KNOWN + index * 8, length, 4)
    }
    store<i32>(indexes + i * 4, index)
  }
  return found
}

/** Strings that are equal in so many bytes have the same bounds. */
const COMPARED_BYTES: usize = 33

function precedes(leaf: Leaf, a: i32, b: i32): bool {
  const order = memory.compare(startOf(leaf, a), startOf(leaf, b), min(min(lengthOf(leaf, a), lengthOf(leaf, b)), COMPARED_BYTES))
  return order != 0 ? order < 0 : lengthOf(leaf, a) < lengthOf(leaf, b)
}

/** Writes the entries of the least and the greatest string to `out`. */
export function findStringBounds(leaf: Leaf, entries: usize, count: i32, out: usize): void {
  let least = entryAt(entries, 0)
  let greatest = least
  // The first eight bytes decide most comparisons.
  let leastHead = bswap<u64>(headOf(startOf(leaf, least), lengthOf(leaf, least)))
  let greatestHead = leastHead
  for (let i = 1; i < count; i++) {
    const entry = entryAt(entries, i)
    const head = bswap<u64>(headOf(startOf(leaf, entry), lengthOf(leaf, entry)))
    if (head >= greatestHead && precedes(leaf, greatest, entry)) {
      greatest = entry
      greatestHead = head
    } else if (head <= leastHead && precedes(leaf, entry, least)) {
      least = entry
      leastHead = head
    }
  }
  store<i32>(out, least)
  store<i32>(out, greatest, 4)
}

/** What `writeDeltas` writes of each entry. */
export enum Integers {
  Word,
  Words,
  Length,
}

function integerAt(leaf: Leaf, integers: Integers, entry: i32): i64 {
  if (integers == Integers.Words) return load<i64>(leaf.words + (entry << 3))
  return integers == Integers.Word ? i64(load<i32>(leaf.words + (entry << 2))) : i64(lengthOf(leaf, entry))
}

function writeVarint(start: usize, value: u64): usize {
  let at = start
  let rest = value
  for (; rest > 127; rest >>= 7) store<u8>(at++, u8(rest | 128))
  store<u8>(at, u8(rest))
  return at + 1
}

function writeZigzag(at: usize, value: i64): usize {
  return writeVarint(at, u64((value << 1) ^ (value >> 63)))
}

const BLOCK_VALUES = 128
const MINIBLOCK_VALUES = 32
const DIFFERENCES = memory.data(BLOCK_VALUES * 8)

/** Writes DELTA_BINARY_PACKED, and returns its end. That takes less than nine bytes for each entry, and 1 KiB more. */
export function writeDeltas(leaf: Leaf, integers: Integers, entries: usize, count: i32, out: usize): usize {
  let last = count == 0 ? 0 : integerAt(leaf, integers, entryAt(entries, 0))
  let at = writeZigzag(writeVarint(writeVarint(writeVarint(out, BLOCK_VALUES), BLOCK_VALUES / MINIBLOCK_VALUES), count), last)
  for (let first = 1; first < count; first += BLOCK_VALUES) {
    const values = min(BLOCK_VALUES, count - first)
    let least = i64.MAX_VALUE
    for (let i = 0; i < values; i++) {
      const next = integerAt(leaf, integers, entryAt(entries, first + i))
      // Differences wrap around in the width of the column.
      const difference = integers == Integers.Words ? next - last : i64(i32(next - last))
      store<i64>(DIFFERENCES + i * 8, difference)
      least = min(least, difference)
      last = next
    }
    for (let i = values; i < BLOCK_VALUES; i++) store<i64>(DIFFERENCES + i * 8, least)
    const widths = writeZigzag(at, least)
    at = widths + BLOCK_VALUES / MINIBLOCK_VALUES
    for (let i = 0; i < BLOCK_VALUES / MINIBLOCK_VALUES; i++)
      at = writeMiniblock(DIFFERENCES + i * MINIBLOCK_VALUES * 8, least, widths + i, at)
  }
  return at
}

function writeMiniblock(differences: usize, least: i64, widthAt: usize, start: usize): usize {
  const end = differences + MINIBLOCK_VALUES * 8
  let all: u64 = 0
  for (let next = differences; next < end; next += 8) all |= load<i64>(next) - least
  const width = 64 - clz(all)
  store<u8>(widthAt, u8(width))
  if (width == 0) return start
  let at = start
  let pending: u64 = 0
  let bits: u64 = 0
  for (let next = differences; next < end; next += 8) {
    const value = u64(load<i64>(next) - least)
    pending |= value << bits
    bits += width
    if (bits < 64) continue
    store<u64>(at, pending)
    at += 8
    bits -= 64
    // A shift by 64 would shift nothing.
    pending = (value >> 1) >> (width - bits - 1)
  }
  store<u64>(at, pending)
  return at + usize(bits >> 3)
}
