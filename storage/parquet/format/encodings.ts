/**
 * Decodes values of Parquet pages straight into typed arrays, from the encodings that the columns of a topic's table usually have. No
 * number is boxed and no value becomes an object. 64-bit integers are pairs of 32-bit words, low and high, as in an Arrow column (little
 * endian).
 *
 * Every function throws RangeError on damaged bytes.
 *
 * Source: Parquet format, "Encodings" (RLE/bit-packing hybrid, DELTA_BINARY_PACKED).
 */

/** Decodes `count` values of `width` bits each (0 to 31) from the hybrid in `bytes[at, end)` to `out[to, to + count)`. */
export function readHybrid(
  bytes: Uint8Array,
  at: number,
  end: number,
  width: number,
  count: number,
  out: Uint8Array | Int32Array,
  to: number,
): void {
  if (width > 31) throw new RangeError(`a hybrid of ${width} bits`)
  const cursor = new Cursor(bytes, at, end)
  const valueBytes = (width + 7) >> 3
  let left = count
  while (left > 0) {
    const head = cursor.count()
    const run = Math.floor(head / 2)
    if (run === 0) throw new RangeError('an empty run')
    if (head % 2 === 1) {
      const values = Math.min(left, run * 8)
      const from = cursor.skip(run * width, Math.ceil((values * width) / 8))
      unpack(cursor, from, width, values, out, to)
      to += values
      left -= values
    } else {
      const values = Math.min(left, run)
      const from = cursor.skip(valueBytes, valueBytes)
      let value = 0
      for (let i = 0; i < valueBytes; i++) value |= bytes[from + i]! << (8 * i)
      out.fill(value, to, to + values)
      to += values
      left -= values
    }
  }
}

/** Whether the hybrid in `bytes[at, end)` begins with one run of at least `count` times `value`, as the levels of most pages do. */
export function isHybridRun(bytes: Uint8Array, at: number, end: number, width: number, count: number, value: number): boolean {
  const cursor = new Cursor(bytes, at, end)
  const head = cursor.count()
  if (head % 2 === 1 || head / 2 < count || width > 8) return false
  return bytes[cursor.skip(1, 1)] === value
}

/**
 * Decodes `count` integers in DELTA_BINARY_PACKED from `bytes[at, end)` to `words`, from value number `to` on: one word each, or two if
 * `wide`. Returns where they end.
 */
export function readDeltas(
  bytes: Uint8Array,
  at: number,
  end: number,
  count: number,
  wide: boolean,
  words: Int32Array,
  to: number,
): number {
  const cursor = new Cursor(bytes, at, end)
  const blockValues = cursor.count()
  const miniblocks = cursor.count()
  const total = cursor.count()
  const perMiniblock = blockValues / miniblocks
  if (total !== count) throw new RangeError(`${total} values where there should be ${count}`)
  if (!(perMiniblock >= 8) || perMiniblock % 8 !== 0 || miniblocks > 4096) throw new RangeError('damaged block sizes')
  cursor.zigzag()
  if (count === 0) return cursor.at
  const step = wide ? 2 : 1
  let target = to * step
  words[target] = cursor.low
  if (wide) words[target + 1] = cursor.high
  target += step
  let left = count - 1
  while (left > 0) {
    cursor.zigzag()
    const widthsAt = cursor.skip(miniblocks, miniblocks)
    for (let m = 0; m < miniblocks && left > 0; m++) {
      const width = bytes[widthsAt + m]!
      if (width > 64) throw new RangeError(`deltas of ${width} bits`)
      const values = Math.min(left, perMiniblock)
      // The last miniblock may end right after its last value.
      const from = cursor.skip((perMiniblock * width) / 8, Math.ceil((values * width) / 8))
      if (wide) addWideDeltas(cursor, from, width, values, words, target)
      else addDeltas(cursor, from, width, values, words, target)
      target += values * step
      left -= values
    }
  }
  return cursor.at
}

/**
 * Returns `bytes` with miniblocks of 32 values in the DELTA_BINARY_PACKED that begins at `at`. The packed bits stay as they are: a large
 * miniblock is several small ones of its width.
 */
export function splitMiniblocks(bytes: Uint8Array, at: number): Uint8Array {
  if (at === bytes.length) return bytes
  const cursor = new Cursor(bytes, at, bytes.length)
  const blockValues = cursor.count()
  const parts = [bytes.subarray(0, cursor.at)]
  const miniblocks = cursor.count()
  const [count, pieces] = [blockValues / 32, blockValues / 32 / miniblocks]
  if (!Number.isInteger(pieces) || pieces < 1 || count >= 128 * 128) throw new RangeError('damaged block sizes')
  parts.push(count < 128 ? Uint8Array.of(count) : Uint8Array.of(count | 128, count >> 7))
  let copied = cursor.at
  let left = cursor.count() - 1
  for (cursor.zigzag(); left > 0; left -= blockValues) {
    cursor.zigzag()
    const widthsAt = cursor.skip(miniblocks, miniblocks)
    const widths = new Uint8Array(count).map((_, piece) => bytes[widthsAt + Math.floor(piece / pieces)]!)
    parts.push(bytes.subarray(copied, widthsAt), widths)
    copied = cursor.at
    cursor.skip(4 * widths.reduce((sum, width) => sum + width, 0), 0)
  }
  return Buffer.concat([...parts, bytes.subarray(copied)])
}

/** Decodes a miniblock to `words[to…]`; `words[to - 1]` must hold the preceding value. The cursor holds the block's minimum delta. */
function addDeltas(cursor: Cursor, from: number, width: number, count: number, words: Int32Array, to: number): void {
  const { bytes, view, low: min } = cursor
  const isQuick = cursor.hasWords(from, width, count)
  const mask = (1 << width) - 1
  let value = words[to - 1]!
  // All values are equal, as are the lengths of ids and other fixed-size strings.
  if (width === 0 && min === 0) return void words.fill(value, to, to + count)
  for (let i = 0, bit = 0; i < count; i++, bit += width) {
    const bits = isQuick ? wordAt(view, from, bit) & mask : bitsAt(bytes, from, bit, Math.min(width, 32))
    words[to + i] = value = (value + min + bits) | 0
  }
}

/** As `addDeltas`, for values of two words. */
function addWideDeltas(cursor: Cursor, from: number, width: number, count: number, words: Int32Array, to: number): void {
  const { bytes, view, low: minLow, high: minHigh } = cursor
  const isQuick = cursor.hasWords(from, width, count)
  const mask = (1 << width) - 1
  let low = words[to - 2]!
  let high = words[to - 1]!
  // Most steps are so small that they cannot change the high word.
  const lowest = (low >>> 0) + Math.min(0, minLow) * count
  const highest = (low >>> 0) + (Math.max(0, minLow) + mask) * count
  if (isQuick && minHigh === minLow >> 31 && lowest >= 0 && highest < 2 ** 32) {
    for (let bit = 0, end = to + count * 2; to < end; to += 2, bit += width) {
      words[to] = low = (low + minLow + (wordAt(view, from, bit) & mask)) | 0
      words[to + 1] = high
    }
    return
  }
  for (let bit = 0, end = to + count * 2; to < end; to += 2, bit += width) {
    const bits = isQuick ? wordAt(view, from, bit) & mask : bitsAt(bytes, from, bit, Math.min(width, 32))
    const above = width > 32 ? bitsAt(bytes, from, bit + 32, width - 32) : 0
    const least = (low + minLow) | 0
    const sum = (least + bits) | 0
    words[to + 1] = high = (high + minHigh + above + carryOf(low, minLow, least) + carryOf(least, bits, sum)) | 0
    words[to] = low = sum
  }
}

/** Returns the carry bit of the unsigned addition of two words. */
function carryOf(a: number, b: number, sum: number): number {
  return ((a & b) | ((a | b) & ~sum)) >>> 31
}

function unpack(cursor: Cursor, from: number, width: number, count: number, out: Uint8Array | Int32Array, to: number): void {
  const { bytes, view } = cursor
  const mask = (1 << width) - 1
  if (!cursor.hasWords(from, width, count)) {
    for (let i = 0, bit = 0; i < count; i++, bit += width) out[to + i] = bitsAt(bytes, from, bit, width)
    return
  }
  let i = 0
  // Fast path for levels and the indexes of small dictionaries: one read yields four values.
  for (; 4 * width <= wordBits && i + 4 <= count; i += 4) {
    const word = wordAt(view, from, i * width)
    out[to + i] = word & mask
    out[to + i + 1] = (word >> width) & mask
    out[to + i + 2] = (word >> (2 * width)) & mask
    out[to + i + 3] = (word >> (3 * width)) & mask
  }
  for (; i < count; i++) out[to + i] = wordAt(view, from, i * width) & mask
}

/** Bits that `wordAt` returns at least. */
const wordBits = 25

/** Like `bitsAt`, but with a single read. The caller must mask off the bits above the wanted ones. */
function wordAt(view: DataView, from: number, bit: number): number {
  return view.getInt32(from + (bit >>> 3), true) >> (bit & 7)
}

/**
 * Returns `width` bits (0 to 32) that begin `bit` bits after the start of byte `from`, least significant first. Bytes beyond the end are
 * zeros.
 */
function bitsAt(bytes: Uint8Array, from: number, bit: number, width: number): number {
  if (width === 0) return 0
  const at = from + (bit >>> 3)
  const shift = bit & 7
  const end = shift + width
  let value = bytes[at]! >> shift
  if (end > 8) value |= bytes[at + 1]! << (8 - shift)
  if (end > 16) value |= bytes[at + 2]! << (16 - shift)
  if (end > 24) value |= bytes[at + 3]! << (24 - shift)
  if (end > 32) value |= bytes[at + 4]! << (32 - shift)
  return value & (-1 >>> (32 - width))
}

/** A position in the bytes of values. */
class Cursor {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly #end: number
  at: number
  /** Result of the last `zigzag`. */
  low = 0
  high = 0

  constructor(bytes: Uint8Array, at: number, end: number) {
    this.bytes = bytes
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#end = Math.min(end, bytes.length)
    this.at = at
  }

  /** Whether `wordAt` can read each of `count` values that begin at `from`. */
  hasWords(from: number, width: number, count: number): boolean {
    return width <= wordBits && from + (width * count) / 8 + 4 <= this.bytes.length
  }

  /** Reads an unsigned varint of at most five bytes. */
  count(): number {
    let value = 0
    for (let scale = 1; scale <= 2 ** 28; scale *= 128) {
      const byte = this.#byte()
      value += (byte & 127) * scale
      if (byte < 128) return value
    }
    throw new RangeError('a count is too long')
  }

  /** Reads a signed varint of 64 bits into `low` and `high`. */
  zigzag(): void {
    let low = 0
    let high = 0
    for (let shift = 0; ; shift += 7) {
      if (shift > 63) throw new RangeError('an integer is too long')
      const byte = this.#byte()
      const bits = byte & 127
      if (shift < 32) low |= bits << shift
      if (shift === 28) high |= bits >> 4
      else if (shift > 28) high |= bits << (shift - 32)
      if (byte < 128) break
    }
    const sign = -(low & 1)
    this.low = ((low >>> 1) | (high << 31)) ^ sign
    this.high = (high >>> 1) ^ sign
  }

  /** Moves over `length` bytes, of which `needed` must be there; returns where they begin. */
  skip(length: number, needed: number): number {
    const from = this.at
    if (needed > this.#end - from) throw new RangeError('values are cut off')
    this.at = Math.min(this.#end, from + length)
    return from
  }

  #byte(): number {
    if (this.at >= this.#end) throw new RangeError('values are cut off')
    return this.bytes[this.at++]!
  }
}
