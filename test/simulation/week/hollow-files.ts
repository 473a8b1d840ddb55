/**
 * Data files that have sizes and statistics, but no rows. The object of such a file holds only the text of its slices, so a terabyte takes
 * a few megabytes. `HollowParquet` merges them, in the virtual time that a thread would need.
 */
import type { Clock } from '../../../storage/env.ts'
import { bodyBytes } from '../../../storage/objects/keys.ts'
import type { MultipartStep } from '../../../storage/objects/object-store.ts'
import { RetryingStore } from '../../../storage/objects/retrying-store.ts'
import { rangeReaderOf } from '../../../storage/parquet/byte-source.ts'
import type { ParquetInput } from '../../../storage/parquet/byte-source.ts'
import { decodeSlices, encodeSlices } from '../../../storage/parquet/file-slices.ts'
import type { FileSlice } from '../../../storage/parquet/file-slices.ts'
import type { BulkMergeOptions, FilePart } from '../../../storage/parquet/merge-bulk.ts'
import type { SharedMergeOptions } from '../../../storage/parquet/merge-shared.ts'
import type { OffsetMergeOptions } from '../../../storage/parquet/merge.ts'
import type { WrittenFile } from '../../../storage/parquet/topic-file-writer.ts'

export const RECORD_BYTES = 1000

export interface FileShape {
  /** Bytes of records for each byte of a file. */
  readonly compression: number
  /** Typed columns, each of which has statistics in the Delta log. */
  readonly columns: number
}

export function hollowFile(slices: readonly FileSlice[], { compression, columns }: FileShape): WrittenFile {
  let [rows, minOffset, maxOffset, minMs, maxMs] = [0, Infinity, -1, Infinity, 0]
  for (const slice of slices) {
    rows += slice.rows
    minOffset = Math.min(minOffset, slice.firstOffset)
    maxOffset = Math.max(maxOffset, slice.lastOffset)
    minMs = Math.min(minMs, slice.timestamps!.minMs)
    maxMs = Math.max(maxMs, slice.timestamps!.maxMs)
  }
  const text = Buffer.from(encodeSlices(slices))
  const bounds = { min: String(minMs).padStart(32, 'a'), max: String(maxMs).padStart(32, 'z') }
  return {
    parquet: rows === 0 ? null : [Object.defineProperty(text, 'byteLength', { value: Math.ceil((rows * RECORD_BYTES) / compression) })],
    rows,
    unpackedBytes: rows * RECORD_BYTES,
    minOffset,
    maxOffset,
    minTimestampMicros: minMs * 1000,
    maxTimestampMicros: maxMs * 1000,
    nullCounts: { offset: 0, timestamp: 0, timestampType: 0, key: rows, value: 0, headers: rows },
    columnStats: Array.from({ length: columns }, (_, n) => ({ path: [`field_${n}`], type: 'string', nulls: 0, bounds })),
    slices,
  }
}

/** The offsets [from, end) of a partition. */
export function sliceOf(partition: number, from: number, end: number, minMs: number, maxMs: number): FileSlice {
  const [rows, timestamps] = [end - from, { minMs, maxMs }]
  return { partition, rows, firstOffset: from, lastOffset: end - 1, payloadBytes: rows * RECORD_BYTES, nullValues: 0, timestamps }
}

/** Counts the sizes that data files claim, and stores their texts. */
export class HollowStore extends RetryingStore {
  writtenBytes = 0
  storedBytes = 0
  readonly #sizes = new Map<string, number>()

  override async put(key: string, body: readonly Uint8Array[]): Promise<void> {
    await super.put(key, /\/data\/.*parquet$/.test(key) ? this.#counted(key, body) : body)
  }

  override async multipart(key: string, step: MultipartStep): Promise<string> {
    return await super.multipart(key, step.kind === 'part' ? { ...step, body: this.#counted(key, step.body) } : step)
  }

  #counted(key: string, body: readonly Uint8Array[]): Uint8Array[] {
    const bytes = bodyBytes(body)
    this.writtenBytes += bytes
    this.countAsStored(key, bytes)
    return [body[0]!.subarray()]
  }

  /** The bytes count until the key is deleted, whether it has an object or not. */
  countAsStored(key: string, bytes: number): void {
    this.storedBytes += bytes - (this.#sizes.get(key) ?? 0)
    this.#sizes.set(key, bytes)
  }

  override async delete(keys: readonly string[]): Promise<void> {
    await super.delete(keys)
    for (const key of keys) {
      this.storedBytes -= this.#sizes.get(key) ?? 0
      this.#sizes.delete(key)
    }
  }
}

interface Files {
  readonly files: readonly ParquetInput[]
}

export class HollowParquet {
  /** Bytes of files that all merges together read in a second. */
  bytesPerSecond: number
  readonly #clock: Clock
  readonly #shape: FileShape
  #freeAtMs = 0

  constructor(clock: Clock, shape: FileShape, bytesPerSecond: number) {
    this.#clock = clock
    this.#shape = shape
    this.bytesPerSecond = bytesPerSecond
  }

  async mergeByOffset({ files, fromOffset = 0, endOffset = Infinity }: Files & OffsetMergeOptions): Promise<WrittenFile> {
    return await this.#write((await joined(files)).flatMap(slice => within(slice, fromOffset, endOffset)))
  }

  async mergeShared({ files, blockPartitions, fromOffsets, only }: Files & SharedMergeOptions): Promise<WrittenFile[]> {
    const slices = (await joined(files)).flatMap(slice => {
      const [from, end] = only === undefined ? [0, Infinity] : (only.get(slice.partition) ?? [0, 0])
      return within(slice, Math.max(from, fromOffsets?.get(slice.partition) ?? 0), end)
    })
    const blocks = Map.groupBy(slices, ({ partition }) => Math.floor(partition / blockPartitions))
    return await Promise.all(Array.from(blocks.values(), block => this.#write(block)))
  }

  /** Each file is one part. */
  async mergeBulk({ files, outputs, write }: Files & BulkMergeOptions & { write: (part: FilePart) => Promise<void> }): Promise<void> {
    const slices = new Map((await joined(files)).map(slice => [slice.partition, slice]))
    for (const output of outputs) {
      const file = await this.#write(output.flatMap(rows => within(slices.get(rows.partition)!, rows.fromOffset, rows.endOffset)))
      await write({ bytes: file.parquet![0] as Uint8Array<ArrayBuffer>, ends: file })
    }
  }

  async #write(slices: readonly FileSlice[]): Promise<WrittenFile> {
    const [file, nowMs] = [hollowFile(slices, this.#shape), this.#clock.monotonic()]
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (1000 * bodyBytes(file.parquet ?? [])) / this.bytesPerSecond
    await this.#clock.sleep(this.#freeAtMs - nowMs)
    return file
  }
}

/** One slice for each partition of the files. */
async function joined(files: readonly ParquetInput[]): Promise<FileSlice[]> {
  const texts = await Promise.all(files.map(file => rangeReaderOf(file).read(0, 1 << 20)))
  const all: FileSlice[][] = []
  for (const text of texts) for (const slice of decodeSlices(Buffer.from(text).toString())!) (all[slice.partition] ??= []).push(slice)
  return all.flatMap((slices, partition) => {
    slices.sort((a, b) => a.firstOffset - b.firstOffset)
    const [first, last, rows] = [slices[0]!, slices.at(-1)!, slices.reduce((sum, slice) => sum + slice.rows, 0)]
    const whole = sliceOf(partition, first.firstOffset, last.lastOffset + 1, first.timestamps!.minMs, last.timestamps!.maxMs)
    return { ...whole, rows, payloadBytes: rows * RECORD_BYTES }
  })
}

/** The part of a slice with the offsets [from, end), if its rows and times are spread evenly. */
function within(slice: FileSlice, fromOffset: number, endOffset: number): FileSlice[] {
  const { partition, firstOffset, lastOffset, timestamps } = slice
  const [from, end] = [Math.max(fromOffset, firstOffset), Math.min(endOffset, lastOffset + 1)]
  const upTo = (offset: number, all: number): number => Math.round((all * (offset - firstOffset)) / (lastOffset + 1 - firstOffset))
  const msAt = (offset: number): number => timestamps!.minMs + upTo(offset, timestamps!.maxMs - timestamps!.minMs)
  const rows = upTo(end, slice.rows) - upTo(from, slice.rows)
  return rows <= 0 ? [] : [{ ...sliceOf(partition, from, end, msAt(from), msAt(end)), rows, payloadBytes: rows * RECORD_BYTES }]
}
