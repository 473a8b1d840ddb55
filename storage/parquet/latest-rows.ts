/**
 * Finds the rows of a table that are the current state: the last one of each key in each partition, unless it removes the key. Keys and
 * tombstones are those of compaction (`merge-by-key.ts`). Files and rows may be in any order.
 */
import { crc32 } from 'node:zlib'
import { rangeReaderOf, readExactly, readFooter } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import { ChangeEvents } from './change-events.ts'
import type { EnvelopePath } from './change-events.ts'
import { DeletedRows } from './deleted-rows.ts'
import { ParquetFormatError } from './errors.ts'
import { KeyOffsets } from './key-offsets.ts'
import { RowGroupReader } from './row-group-reader.ts'
import { isTombstone, lengthAt, offsetAt, partitionAt, timestampMsAt } from './row-view.ts'
import type { RowView } from './row-view.ts'

export interface LatestRowsOptions {
  /** By file: the number of its first row among all rows, which is divisible by 8. One more follows the last file. */
  readonly starts: Uint32Array
  /** By file: its partition if the table is partitioned, else -1. */
  readonly partitions: Int32Array
  readonly envelopes: readonly EnvelopePath[]
  readonly keyBytesMax: number
  /** If the keys do not fit into memory, they are divided among up to so many passes over the files. */
  readonly passesMax: number
}

type Pause = (() => Promise<void>) | undefined

const COLUMNS: ReadonlySet<string> = new Set(['partition', 'offset', 'timestamp', 'key', 'value'])
/** Small files are fetched whole and ahead of their turn, so that a table of many does not wait for the store each time. */
const WHOLE_BYTES_MAX = 2 * 1024 * 1024
const FILES_AHEAD = 16
/** Limits on the rows between two pauses. */
const SPAN_ROWS = 32_768
const SPAN_BYTES = 32 * 1024 * 1024
const PARTITION_BYTES = 4

/**
 * Returns a bit for each row, which is set if the row is current; or null if there are too many keys. Throws ParquetFormatError,
 * UnsupportedColumnError, and whatever a reader rejects with.
 */
export async function latestRows(files: readonly RangeReader[], options: LatestRowsOptions, pause: Pause): Promise<Uint8Array | null> {
  const scan = new Scan(files, options, pause)
  for (let passes = 1; passes <= options.passesMax; passes *= 2) {
    if (!(await scan.run(passes))) continue
    // A truncate also removes rows that were read before it.
    if (scan.hasTruncates) await scan.run(passes)
    return scan.current
  }
  return null
}

class Scan {
  readonly current: Uint8Array
  readonly #files: readonly RangeReader[]
  readonly #options: LatestRowsOptions
  readonly #pause: Pause
  readonly #keys: KeyOffsets
  /** By place in `#keys`: the number of the last row of the key, plus 1. */
  readonly #rows: Uint32Array
  /** The offset of the last truncate of each partition, and the newest of all. */
  readonly #truncatedAt = new Map<number, number>()
  #newestTruncate = { partition: -1, timestampMs: -1 }
  /** A partition and a key. */
  #key = Buffer.alloc(1024)
  #pass = 0
  #passes = 1

  constructor(files: readonly RangeReader[], options: LatestRowsOptions, pause: Pause) {
    const rows = options.starts[files.length]!
    this.#files = files
    this.#options = options
    this.#pause = pause
    this.#keys = KeyOffsets.create(rows, options.keyBytesMax)
    this.#rows = new Uint32Array(this.#keys.places)
    this.current = new Uint8Array(rows / 8)
  }

  get hasTruncates(): boolean {
    return this.#truncatedAt.size > 0
  }

  /** Returns false if the keys of a pass do not fit. */
  async run(passes: number): Promise<boolean> {
    this.current.fill(0)
    this.#passes = passes
    for (this.#pass = 0; this.#pass < passes; this.#pass++) {
      this.#keys.clear()
      this.#rows.fill(0)
      const ahead = this.#files.slice(0, FILES_AHEAD).map(prefetched)
      for (let index = 0; ahead.length > 0; index++) {
        const next = this.#files[index + FILES_AHEAD]
        if (next !== undefined) ahead.push(prefetched(next))
        if (!(await this.#readFile(await ahead.shift()!, index))) return false
      }
    }
    return true
  }

  async #readFile(file: RangeReader, index: number): Promise<boolean> {
    const { starts, partitions } = this.#options
    const footer = await readFooter(file)
    const rows = footer.rowGroups.reduce((sum, group) => sum + group.rows, 0)
    if (Math.ceil(rows / 8) * 8 !== starts[index + 1]! - starts[index]!)
      throw new ParquetFormatError(`a file has ${rows} rows, and the log of the table states another number`)
    const deleted = file.deletionVector === undefined ? null : new DeletedRows(file.deletionVector, rows)
    const source = { start: starts[index]!, partition: partitions[index]!, deleted }
    let [groupStart, fits] = [0, true]
    for (const group of footer.rowGroups) {
      const reader = new RowGroupReader(file, footer, group, { isNarrow: false, asStored: true })
      const step = Math.max(1, Math.min(SPAN_ROWS, Math.floor((group.rows * SPAN_BYTES) / Math.max(1, group.uncompressedBytes))))
      for (let start = 0; start < group.rows && fits; start += step) {
        await reader.read(COLUMNS, { start, count: Math.min(step, group.rows - start) }, true, (view, first) => {
          fits &&= this.#note(view, groupStart + first, source)
        })
        await this.#pause?.()
      }
      reader.drop()
      groupStart += group.rows
    }
    return fits
  }

  /** `first`: the position of the view in its file. */
  #note(view: RowView, first: number, file: { start: number; partition: number; deleted: DeletedRows | null }): boolean {
    const { current } = this
    const events = new ChangeEvents(view, this.#options.envelopes)
    for (let row = 0; row < view.rows; row++) {
      const offset = offsetAt(view, row) ?? -1
      const partition = file.partition >= 0 ? file.partition : (partitionAt(view, row) ?? -1)
      // Rows of other programs are no records until they have an offset.
      if (offset < 0 || partition < 0 || file.deleted?.has(first + row) === true) continue
      const removal = events.removalAt(row)
      if (removal === 'truncate') this.#noteTruncate(partition, offset, timestampMsAt(view, row))
      const key = this.#keyOf(view, row, partition)
      if (key === null || (this.#passes > 1 && crc32(key) % this.#passes !== this.#pass)) continue
      const place = this.#keys.advance(key, offset)
      if (place === 'full') return false
      if (place === 'superseded') continue
      const [before, number] = [this.#rows[place]! - 1, file.start + first + row]
      this.#rows[place] = number + 1
      if (before >= 0) current[before >>> 3]! &= ~(1 << (before & 7))
      if (removal !== undefined || isTombstone(view, row)) continue
      if (!this.hasTruncates || !this.#isTruncated(partition, offset, timestampMsAt(view, row))) current[number >>> 3]! |= 1 << (number & 7)
    }
    return true
  }

  /** Valid until the next call. */
  #keyOf({ key }: RowView, row: number, partition: number): Uint8Array | null {
    const length = lengthAt(key, row)
    if (length < 0) return null
    if (this.#key.length < PARTITION_BYTES + length) this.#key = Buffer.alloc(2 * (PARTITION_BYTES + length))
    const [to, { bytes, offsets }] = [this.#key, key!]
    to.writeInt32LE(partition)
    for (let at = 0, from = offsets[row]!; at < length; at++) to[PARTITION_BYTES + at] = bytes[from + at]!
    return new Uint8Array(to.buffer, to.byteOffset, PARTITION_BYTES + length)
  }

  #noteTruncate(partition: number, offset: number, timestampMs: number): void {
    this.#truncatedAt.set(partition, Math.max(offset, this.#truncatedAt.get(partition) ?? 0))
    if (timestampMs > this.#newestTruncate.timestampMs) this.#newestTruncate = { partition, timestampMs }
  }

  /** Debezium sends a truncate to one partition. Only timestamps tell which records of the others came before it. */
  #isTruncated(partition: number, offset: number, timestampMs: number): boolean {
    const newest = this.#newestTruncate
    return offset < (this.#truncatedAt.get(partition) ?? 0) || (partition !== newest.partition && timestampMs < newest.timestampMs)
  }
}

function prefetched(file: RangeReader): Promise<RangeReader> {
  if (file.size > WHOLE_BYTES_MAX) return Promise.resolve(file)
  const whole = readExactly(file, 0, file.size).then(bytes => ({ ...rangeReaderOf(bytes), deletionVector: file.deletionVector }))
  // A failure counts when the file has its turn. The scan may have ended by then.
  whole.catch(() => undefined)
  return whole
}
