/** Finds the distinct values of a column. Readers filter and group much faster by dictionary indexes than by strings. */

/** Value `row` is `bytes[starts[row], ends[row])`. */
interface ByteRanges {
  readonly bytes: Uint8Array
  readonly starts: Int32Array
  readonly ends: Int32Array
}

export interface Dictionary {
  /** For each distinct value the first row that has it. */
  readonly entries: readonly number[]
  /** The entry of each of the rows. */
  readonly indexes: Int32Array
}

const entriesMax = 4096
const dictionaryBytesMax = 256 * 1024
/** A dictionary is used only if each entry covers at least this many rows on average. */
const rowsPerEntryMin = 4
const slotBits = 14
/** Bounds the work for values that were made to collide. */
const probesMax = 32
/** Hash table. Each slot holds an entry's index plus 1, or 0 if it is empty. */
const slots = new Uint16Array(1 << slotBits)
/** Four numbers per entry: its length, its first and its last word (together all of a short value), and its start position. */
const known = new Int32Array(entriesMax * 4)

/** Returns null if the rows have too many different values. */
export function dictionaryOf(values: ByteRanges, rows: Int32Array): Dictionary | null {
  const { bytes, starts, ends } = values
  const limit = Math.min(entriesMax, Math.floor(rows.length / rowsPerEntryMin))
  if (limit === 0) return null
  if (isConstant(values, rows)) return { entries: [rows[0]!], indexes: new Int32Array(rows.length) }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const entries: number[] = []
  const indexes = new Int32Array(rows.length)
  let size = 0
  slots.fill(0)
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i]!
    const start = starts[row]!
    const length = ends[row]! - start
    const first = length < 4 ? shortWord(view, start, length) : view.getInt32(start, true)
    const last = length <= 4 ? 0 : view.getInt32(start + length - 4, true)
    let hash = mixed(length, first)
    for (let at = 4; at < length - 4; at += 4) hash = mixed(hash, view.getInt32(start + at, true))
    let slot = mixed(mixed(hash, last), 0) >>> (32 - slotBits)
    let index = slots[slot]! - 1
    for (let probes = 0; index >= 0; probes++) {
      const at = index * 4
      const isAlike = known[at] === length && known[at + 1] === first && known[at + 2] === last
      if (isAlike && (length <= 8 || hasSameMiddle(view, known[at + 3]!, start, length))) break
      if (probes === probesMax) return null
      slot = (slot + 1) & (slots.length - 1)
      index = slots[slot]! - 1
    }
    if (index < 0) {
      size += length
      if (entries.length === limit || size > dictionaryBytesMax) return null
      index = entries.length
      slots[slot] = entries.push(row)
      known[index * 4] = length
      known[index * 4 + 1] = first
      known[index * 4 + 2] = last
      known[index * 4 + 3] = start
    }
    indexes[i] = index
  }
  return { entries, indexes }
}

/**
 * Whether all values are the same short string, such as a schema name. Detects only adjacent values, whose bytes then repeat periodically.
 */
function isConstant({ bytes, starts, ends }: ByteRanges, rows: Int32Array): boolean {
  const start = starts[rows[0]!]!
  const length = ends[rows[0]!]! - start
  const end = start + length * rows.length
  if (length > dictionaryBytesMax || ends[rows.at(-1)!] !== end) return false
  if (Buffer.compare(bytes.subarray(start, end - length), bytes.subarray(start + length, end)) !== 0) return false
  for (let i = 1; i < rows.length; i++)
    if (starts[rows[i]!] !== start + i * length || ends[rows[i]!] !== start + (i + 1) * length) return false
  return true
}

/** Packs a value of up to three bytes into one word. */
function shortWord(view: DataView, start: number, length: number): number {
  if (length === 0) return 0
  return view.getUint8(start) | (view.getUint8(start + (length >> 1)) << 8) | (view.getUint8(start + length - 1) << 16)
}

/** A product carries bits only upwards, so the high ones are moved down first. */
function mixed(hash: number, word: number): number {
  return Math.imul(hash ^ (hash >>> 15) ^ word, 0x9e3779b1)
}

/** Compares two values without their first and last word. */
function hasSameMiddle(view: DataView, a: number, b: number, length: number): boolean {
  for (let at = 4; at < length - 4; at += 4) if (view.getInt32(a + at, true) !== view.getInt32(b + at, true)) return false
  return true
}
