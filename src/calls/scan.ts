/** Reads the records of some partitions of a topic as a consumer would, in short time slices. */
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import * as header from '../../protocol/records/batch.ts'
import { DECOMPRESSED_BYTES_MAX_DEFAULT, decompress } from '../../protocol/records/compression.ts'
import { DecompressionError } from '../../protocol/records/errors.ts'
import { RecordCursor } from '../../protocol/records/record.ts'
import { RECORD_BYTES_PER_TURN } from '../../storage/partition/record-jobs.ts'
import { STEP_ITEMS, TimeSlice } from '../../storage/tasks/time-slices.ts'
import { TIMEOUT_MS, ask, check, failure } from './calls.ts'
import { batchesOf } from './fetched-batches.ts'
import type { FetchedBatch } from './fetched-batches.ts'
import type { Lease } from '../callers/holdings.ts'
import type { Context } from './context.ts'
import { EARLIEST, offsetsAt } from './partitions.ts'

/** Offsets of a partition. A scan advances `from`. Setting `to` to `from` ends the reading of the partition. */
export interface Range {
  readonly partition: number
  from: number
  /** Exclusive; Infinity to wait for new records. */
  to: number
  /** The timestamp of the last record that the scan has passed. */
  reachedMs?: number
}

export interface ScanOptions {
  readonly topic: string
  /** Whether to skip aborted transactions and to stop before open ones. */
  readonly isCommitted: boolean
  /** If it is set, the records of a batch are only visited if their bytes have a match. */
  readonly filter?: Filter
}

export interface Filter {
  /** The maximum length of a match. */
  readonly matchBytesMax: number
  hasMatch(bytes: Uint8Array): boolean
  /** Whether a record may match after decoding although its bytes do not. */
  readonly isEncoded?: ((record: RecordCursor) => boolean) | undefined
}

/** Returns false to pause the scan after this record. The cursor is only valid during the call. */
export type Visitor = (record: RecordCursor, range: Range) => boolean

interface Batch extends FetchedBatch {
  readonly range: Range
}

/** The time slices are short, because a produce request may wait for one in each event loop turn that it needs. */
const SLICE_MS = 0.25
const endlessSlice = { isOver: false, next: () => Promise.resolve() }
const FETCH_BYTES = 1024 * 1024
const PARTITION_BYTES = 256 * 1024
/** Bytes that are filtered at a time. Strings of this size are cheap to garbage-collect. */
const FILTER_BYTES = 32 * 1024
const WAIT_MS = 5000
/**
 * This many ranges with a finite `to` are read at a time, so that the data that was read for them from the table stays in the broker's
 * cache.
 */
export const RANGES_AT_ONCE = 16

export class Scan {
  readonly #context: Context
  readonly #options: ScanOptions
  readonly #timeSlice: Pick<TimeSlice, 'isOver' | 'next'>
  #cursor = new RecordCursor()
  #ranges: Range[]
  /** The fetched batches in reverse order: the next one to read is at the end. */
  #batches: Batch[] = []
  /** The batch in which the cursor is. */
  #opened: Batch | null = null
  /** Memory leases for the fetched batches, and for the decompressed records of the open batch. */
  #fetched: Lease | null = null
  #unpacked: Lease | null = null
  /** Since when fetches of bounded ranges have returned nothing. */
  #stalledSinceMs: number | null = null

  constructor(context: Context, options: ScanOptions, ranges: readonly Range[]) {
    this.#context = context
    this.#options = options
    this.#ranges = [...ranges]
    this.#timeSlice = context.isAlone === true ? endlessSlice : new TimeSlice(context.clock, SLICE_MS)
  }

  get isDone(): boolean {
    return !this.#ranges.some(isOpen)
  }

  add(range: Range): void {
    this.#ranges.push(range)
  }

  /** Visits the records of one fetch, or those left over from the previous one. Within a partition they come in order. */
  async read(visit: Visitor): Promise<void> {
    if (this.#batches.length === 0) await this.#fetch()
    for (let batch = this.#batches.at(-1); batch !== undefined; batch = this.#batches.at(-1)) {
      const { range } = batch
      const cursor = this.#cursor
      if (this.#timeSlice.isOver) await this.#timeSlice.next()
      if (isOpen(range) && (batch === this.#opened || (await this.#open(batch)))) {
        while (cursor.next() && cursor.offset < range.to) {
          if (cursor.offset < range.from) continue
          range.from = cursor.offset + 1
          range.reachedMs = cursor.timestamp
          if (!visit(cursor, range)) return
          if (this.#timeSlice.isOver) await this.#timeSlice.next()
        }
      }
      range.from = Math.max(range.from, Math.min(range.to, header.lastOffset(batch.bytes, 0) + 1))
      this.#batches.pop()
      this.#dropOpened()
    }
    this.#fetched?.shrink(0)
  }

  async readAll(visit: Visitor): Promise<void> {
    while (!this.isDone) await this.read(visit)
    this.#dropOpened()
    this.#fetched?.shrink(0)
  }

  /** Points the cursor at the records of the batch. Returns false if the batch is invisible to the reader or fails the filter. */
  async #open(batch: Batch): Promise<boolean> {
    if (!batch.isVisible) return false
    const codec = header.codecOf(header.attributes(batch.bytes, 0))
    const packed = batch.bytes.subarray(header.BATCH_HEADER_SIZE)
    const records = codec === header.CODEC_NONE ? packed : await this.#unpack(codec, packed)
    if (!(await this.#passesFilter(batch, records))) {
      batch.range.reachedMs = header.maxTimestamp(batch.bytes, 0)
      return false
    }
    this.#cursor.resetToRecords(batch.bytes, 0, records, 0, records.length)
    this.#opened = batch
    return true
  }

  /** The size of the records is unknown until they are decompressed, so the maximum is reserved first. */
  async #unpack(codec: number, packed: Uint8Array): Promise<Uint8Array> {
    const { hold, recordJobs } = this.#context
    let records: Uint8Array
    this.#unpacked = await hold.take(RECORD_BYTES_PER_TURN)
    try {
      records = decompress(codec, packed, { maxBytes: RECORD_BYTES_PER_TURN })
    } catch (error) {
      if (!(error instanceof DecompressionError) || error.reason !== 'too-large') throw error
      this.#unpacked.shrink(0)
      this.#unpacked = await hold.take(DECOMPRESSED_BYTES_MAX_DEFAULT)
      records = await recordJobs.run('decompress', codec, packed, { maxBytes: DECOMPRESSED_BYTES_MAX_DEFAULT })
    }
    this.#unpacked.shrink(records.length)
    return records
  }

  /** Releases the open batch: a stream may be idle for a long time, and must not hold its last batch meanwhile. */
  #dropOpened(): void {
    if (this.#opened !== null) this.#cursor = new RecordCursor()
    this.#opened = null
    this.#unpacked?.shrink(0)
  }

  async #passesFilter({ bytes }: Batch, records: Uint8Array): Promise<boolean> {
    const { filter } = this.#options
    if (filter === undefined) return true
    for (let at = 0; at < records.length; at += FILTER_BYTES) {
      if (this.#timeSlice.isOver) await this.#timeSlice.next()
      if (filter.hasMatch(records.subarray(at, at + FILTER_BYTES + filter.matchBytesMax))) return true
    }
    if (filter.isEncoded === undefined) return false
    const cursor = this.#cursor
    cursor.resetToRecords(bytes, 0, records, 0, records.length)
    for (let count = 1; cursor.next(); count++) {
      if (filter.isEncoded(cursor)) return true
      if (count % STEP_ITEMS === 0 && this.#timeSlice.isOver) await this.#timeSlice.next()
    }
    return false
  }

  async #fetch(): Promise<void> {
    const { topic, isCommitted } = this.#options
    const context = this.#context
    context.signal.throwIfAborted()
    this.#ranges = this.#ranges.filter(isOpen)
    if (this.#ranges.length === 0) return
    const isEndless = this.#ranges[0]!.to === Infinity
    const asked = new Map((isEndless ? this.#ranges : this.#ranges.slice(0, RANGES_AT_ONCE)).map(range => [range.partition, range]))
    const partitions = Array.from(asked.values(), ({ partition, from }) => ({
      partition,
      fetchOffset: from,
      partitionMaxBytes: context.isAlone === true ? FETCH_BYTES : PARTITION_BYTES,
    }))
    const request = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: FETCH_BYTES, isolationLevel: Number(isCommitted) }
    const response = await ask(context, Fetch, 12, { ...request, topics: [{ topic, partitions }] })
    check(response, `topic ${topic}`)
    const batches: Batch[] = []
    for (const fetched of response.responses.flatMap(answered => answered.partitions)) {
      const range = asked.get(fetched.partitionIndex)!
      if (fetched.errorCode === KafkaError.OFFSET_OUT_OF_RANGE) await this.#skipDeleted(range)
      else {
        check(fetched, `topic ${topic}`)
        for (const batch of batchesOf(fetched)) batches.push({ ...batch, range })
      }
    }
    this.#batches = batches.toReversed()
    this.#fetched = context.hold.count(batches.reduce((sum, { bytes }) => sum + bytes.length, 0))
    if (isEndless) {
      // Partitions that had records come last in the next fetch, so that none starves (KIP-74).
      const served = new Set(batches.map(({ range }) => range))
      this.#ranges = [...this.#ranges.filter(range => !served.has(range)), ...served]
    } else this.#noteProgress(batches.length > 0)
  }

  #noteProgress(hasRecords: boolean): void {
    const nowMs = this.#context.clock.monotonic()
    this.#stalledSinceMs = hasRecords ? null : (this.#stalledSinceMs ?? nowMs)
    if (nowMs - (this.#stalledSinceMs ?? nowMs) > TIMEOUT_MS)
      throw failure(KafkaError.REQUEST_TIMED_OUT, `topic ${this.#options.topic}`, 'timed out waiting for the leader to return records')
  }

  async #skipDeleted(range: Range): Promise<void> {
    const { topic } = this.#options
    const [start = 0] = await offsetsAt(this.#context, [{ topic, partition: range.partition }], EARLIEST)
    if (start <= range.from) throw failure(KafkaError.OFFSET_OUT_OF_RANGE, `topic ${topic}`, 'the topic was deleted and recreated')
    range.from = Math.min(start, range.to)
  }
}

function isOpen({ from, to }: Range): boolean {
  return from < to
}
