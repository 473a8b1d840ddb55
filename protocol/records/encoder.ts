/**
 * Encodes records into record batches v2. `BatchBuilder` is for hot loops: it takes ranges of the caller's buffers
 * and makes no object per record. `encodeBatch` is for tests and cold code.
 *
 * Format: Kafka protocol guide, "Record Batch" and "Record".
 */
import {
  BATCH_HEADER_SIZE,
  CODEC_NONE,
  CREATE_TIME,
  LOG_APPEND_TIME,
  NO_LEADER_EPOCH,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  makeAttributes,
  writeBatchHeader,
} from './batch.ts'
import type { TimestampType } from './batch.ts'
import { compress } from './compression.ts'
import { RangeCopier } from './copy.ts'
import { sizeOfVarint, sizeOfVarlong, writeVarint, writeVarlong } from './integers.ts'
import type { RecordHeader } from './record.ts'

/** Everything about a batch except its records. */
export interface BatchOptions {
  readonly baseOffset: number
  /** Default: -1 (unknown). */
  readonly leaderEpoch?: number
  /** Default: CREATE_TIME. With LOG_APPEND_TIME all records must have the same timestamp: the format keeps only one. */
  readonly timestampType?: TimestampType
  /** Codec number. Default: CODEC_NONE. */
  readonly codec?: number
  /** Level of gzip or zstd. Default: the library's. */
  readonly compressionLevel?: number
  /** Whether snappy has the framing of snappy-java. Default: one raw block. */
  readonly isFramed?: boolean
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly transactional?: boolean
  readonly control?: boolean
}

/** A record to encode. */
export interface RecordToEncode {
  /** Absolute. Default: the previous record's offset plus one; for the first record, the base offset. Gaps are allowed. */
  readonly offset?: number
  /** Milliseconds since the epoch, -1 for none. */
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers?: readonly RecordHeader[]
}

export interface BatchToEncode extends BatchOptions {
  readonly records: readonly RecordToEncode[]
  /** The offset delta that the batch covers, if compaction removed records at its end. Default: that of the last record. */
  readonly lastOffsetDelta?: number
}

/**
 * One batch of the given records, in a buffer of its own.
 *
 * @throws RangeError when offsets do not ascend within int32 of the base offset, a log-append batch has several timestamps,
 *   or the batch would exceed 2 GiB
 */
export function encodeBatch(batch: BatchToEncode): Uint8Array {
  const builder = new BatchBuilder(batch)
  let next = batch.baseOffset
  for (const record of batch.records) {
    const offset = record.offset ?? next
    builder.append(offset - batch.baseOffset, record.timestamp, record.key, record.value, record.headers)
    next = offset + 1
  }
  return builder.finish(batch.lastOffsetDelta)
}

/** Columns of records without headers. Value i is `valueBytes[valueOffsets[i], valueOffsets[i + 1])`. */
export interface RecordRun {
  /** Milliseconds since the epoch. They differ by less than an int32. */
  readonly timestamps: Float64Array
  /** Null if no record has a key; else all have one. */
  readonly keyOffsets: Int32Array | null
  readonly keyBytes: Uint8Array
  readonly valueOffsets: Int32Array
  readonly valueBytes: Uint8Array
}

/** First capacity; grows by doubling. */
const CAPACITY_MIN = 4096
/** Largest batch: its length field is an int32. */
const CAPACITY_MAX = 0x7fffffff
/** Up to this many bytes, a plain loop is faster than `Uint8Array.set` with a new view. */
const HEADER_COPY_MAX = 48
/** `handOver` lets a batch keep the builder's buffer only if the batch fills at least this share of it. */
const HANDED_OVER_PART = 0.9
/** The most bytes that a varint of 32 bits takes. */
const VARINT_MAX = 5
/** The average sizes of values for which `#stageValues` pays. */
const [STAGED_MIN, STAGED_MAX] = [100, 1500]

const encoder = new TextEncoder()
const EMPTY = new Uint8Array(0)

/**
 * Collects records in a buffer that grows, then makes a batch of them; `reset` makes it ready for the next one and keeps
 * the buffer.
 *
 * A record's headers are added before the record: `addHeader…` zero or more times, then `append…`.
 */
export class BatchBuilder {
  #options: BatchOptions
  readonly #capacity: number
  /** The batch, with space for the header in front. */
  #bytes: Uint8Array
  #view: DataView
  /** One for each part of a record, because each comes from another array. */
  readonly #keys = new RangeCopier()
  readonly #values = new RangeCopier()
  readonly #headerBytes = new RangeCopier()
  #length = BATCH_HEADER_SIZE
  /** Encoded headers of the record to come. */
  #headers: Uint8Array = EMPTY
  #headersLength = 0
  #headerCount = 0
  #count = 0
  #lastOffsetDelta = -1
  #baseTimestamp = NO_TIMESTAMP
  #maxTimestamp = NO_TIMESTAMP

  /** `capacity` is the expected size of a batch, in bytes. */
  constructor(options: BatchOptions, capacity = CAPACITY_MIN) {
    this.#options = options
    this.#capacity = capacity
    this.#bytes = new Uint8Array(capacity)
    this.#view = new DataView(this.#bytes.buffer)
  }

  /** Drops what was collected and starts the next batch. */
  reset(options: BatchOptions): void {
    this.#options = options
    this.#length = BATCH_HEADER_SIZE
    this.#headersLength = this.#headerCount = 0
    this.#count = 0
    this.#lastOffsetDelta = -1
    this.#baseTimestamp = this.#maxTimestamp = NO_TIMESTAMP
  }

  /** Lets go of the arrays from which the last key and value were copied. For a builder that outlives them. */
  forgetSources(): void {
    this.#keys.forget()
    this.#values.forget()
  }

  /** Bytes of the batch so far, before compression, header included. */
  get sizeSoFar(): number {
    return this.#length
  }

  /** Bytes of memory that it holds for a batch. */
  get capacity(): number {
    return this.#bytes.length + this.#headers.length
  }

  get recordCount(): number {
    return this.#count
  }

  /** Appends a record whose key and value are whole arrays. @throws RangeError as `encodeBatch` */
  append(
    offsetDelta: number,
    timestamp: number,
    key: Uint8Array | null,
    value: Uint8Array | null,
    headers?: readonly RecordHeader[],
  ): void {
    if (headers !== undefined) for (const header of headers) this.addHeader(header.key, header.value)
    const keyEnd = key === null ? 0 : key.length
    const valueEnd = value === null ? 0 : value.length
    this.appendRange(offsetDelta, timestamp, key, 0, keyEnd, value, 0, valueEnd)
  }

  /**
   * Appends a record whose key is `key[keyStart, keyEnd)` (null without `key`), and its value alike.
   *
   * @param offsetDelta offset relative to the base offset, above the previous record's
   * @param timestamp milliseconds since the epoch, -1 for none
   * @throws RangeError as `encodeBatch`
   */
  appendRange(
    offsetDelta: number,
    timestamp: number,
    key: Uint8Array | null,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array | null,
    valueStart: number,
    valueEnd: number,
  ): void {
    if (!(offsetDelta > this.#lastOffsetDelta) || offsetDelta > 0x7fffffff) {
      throw new RangeError(`offset delta ${offsetDelta} after ${this.#lastOffsetDelta}`)
    }
    if (this.#count === 0) {
      this.#baseTimestamp = this.#maxTimestamp = timestamp
    } else if (timestamp !== this.#maxTimestamp) {
      if (this.#options.timestampType === LOG_APPEND_TIME) throw new RangeError('the records of a log-append batch have one timestamp')
      if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp
    }
    const timestampDelta = timestamp - this.#baseTimestamp
    const keyLength = key === null ? -1 : keyEnd - keyStart
    const valueLength = value === null ? -1 : valueEnd - valueStart
    const bodyLength =
      1 +
      sizeOfVarlong(timestampDelta) +
      sizeOfVarint(offsetDelta) +
      sizeOfVarint(keyLength) +
      (keyLength > 0 ? keyLength : 0) +
      sizeOfVarint(valueLength) +
      (valueLength > 0 ? valueLength : 0) +
      sizeOfVarint(this.#headerCount) +
      this.#headersLength
    this.#reserve(bodyLength + VARINT_MAX)

    const bytes = this.#bytes
    let at = writeVarint(bytes, this.#length, bodyLength)
    bytes[at++] = 0
    at = writeVarlong(bytes, at, timestampDelta)
    at = writeVarint(bytes, at, offsetDelta)
    at = writeVarint(bytes, at, keyLength)
    if (key !== null) at = this.#copy(this.#keys, at, key, keyStart, keyEnd)
    at = writeVarint(bytes, at, valueLength)
    if (value !== null) at = this.#copy(this.#values, at, value, valueStart, valueEnd)
    at = writeVarint(bytes, at, this.#headerCount)
    if (this.#headersLength > 0) {
      at = this.#copy(this.#headerBytes, at, this.#headers, 0, this.#headersLength)
      this.#headersLength = this.#headerCount = 0
    }
    this.#length = at
    this.#count++
    this.#lastOffsetDelta = offsetDelta
  }

  /**
   * Appends rows [from, to) of `run`, or fewer: it stops before the batch gets larger than `bytesMax`, unless it has no record yet, and after it
   * has reached `bytesEnough`. Returns the first row that was not appended. The offset delta of row i is `firstOffsetDelta + i - from`. One call for many records costs a
   * third of `appendRange` for each.
   */
  appendRun(run: RecordRun, from: number, to: number, firstOffsetDelta: number, bytesMax: number, bytesEnough: number): number {
    const { timestamps, keyBytes, keyOffsets, valueBytes, valueOffsets } = run
    if (from >= to) return from
    if (firstOffsetDelta <= this.#lastOffsetDelta) throw new RangeError(`offset delta ${firstOffsetDelta} after ${this.#lastOffsetDelta}`)
    if (this.#count === 0) this.#baseTimestamp = this.#maxTimestamp = timestamps[from]!
    const baseTimestamp = this.#baseTimestamp
    let maxTimestamp = this.#maxTimestamp
    let row = from
    const staged = this.#stageValues(run, from, to)
    const shift = this.#length + runBytesMax(run, from, staged) - valueOffsets[staged]!
    for (; row < to && (row === from || this.#length < bytesEnough); row++) {
      const keyStart = keyOffsets === null ? 0 : keyOffsets[row]!
      const keyLength = keyOffsets === null ? -1 : keyOffsets[row + 1]! - keyStart
      const valueStart = valueOffsets[row]!
      const valueLength = valueOffsets[row + 1]! - valueStart
      const payload = valueLength + (keyLength > 0 ? keyLength : 0)
      if (this.#length + payload > bytesMax && (this.#count > 0 || row > from)) break
      const timestamp = timestamps[row]!
      const timestampDelta = timestamp - baseTimestamp
      if (timestampDelta !== (timestampDelta | 0)) throw new RangeError('timestamps of a run differ by more than an int32')
      if (timestamp > maxTimestamp) maxTimestamp = timestamp
      const offsetDelta = firstOffsetDelta + row - from
      const bodyLength =
        2 + sizeOfVarint(timestampDelta) + sizeOfVarint(offsetDelta) + sizeOfVarint(keyLength) + sizeOfVarint(valueLength) + payload
      this.#reserve(bodyLength + VARINT_MAX)
      const bytes = this.#bytes
      let at = writeVarint(bytes, this.#length, bodyLength)
      bytes[at++] = 0
      at = writeVarint(bytes, at, timestampDelta)
      at = writeVarint(bytes, at, offsetDelta)
      at = writeVarint(bytes, at, keyLength)
      if (keyLength > 0) at = this.#copy(this.#keys, at, keyBytes, keyStart, keyStart + keyLength)
      at = writeVarint(bytes, at, valueLength)
      if (row < staged) bytes.copyWithin(at, valueStart + shift, valueStart + shift + valueLength)
      else this.#copy(this.#values, at, valueBytes, valueStart, valueStart + valueLength)
      at += valueLength
      bytes[at++] = 0
      this.#length = at
    }
    this.#maxTimestamp = maxTimestamp
    this.#count += row - from
    this.#lastOffsetDelta = firstOffsetDelta + row - from - 1
    return row
  }

  /**
   * Copies the values of as many rows as fit to the end of the space that their records can take, and returns the next row. A move within an
   * array needs no call of native code, which costs more than a second copy if the values are of medium size.
   */
  #stageValues(run: RecordRun, from: number, to: number): number {
    const { valueBytes, valueOffsets } = run
    const average = (valueOffsets[to]! - valueOffsets[from]!) / (to - from)
    if (average < STAGED_MIN || average > STAGED_MAX) return from
    this.#reserve(1)
    let end = from
    while (end < to && this.#length + runBytesMax(run, from, end + 1) <= this.#bytes.length) end++
    const values = valueBytes.subarray(valueOffsets[from], valueOffsets[end])
    this.#bytes.set(values, this.#length + runBytesMax(run, from, end) - values.length)
    return end
  }

  /** Adds a header to the record that the next `append…` writes. */
  addHeader(key: string | Uint8Array, value: Uint8Array | null): void {
    const keyBytes = typeof key === 'string' ? utf8(key) : key
    this.addHeaderRange(keyBytes, 0, keyBytes.length, value, 0, value === null ? 0 : value.length)
  }

  /** As `addHeader`, with ranges: the key is `key[keyStart, keyEnd)`, the value alike or null. */
  addHeaderRange(key: Uint8Array, keyStart: number, keyEnd: number, value: Uint8Array | null, valueStart: number, valueEnd: number): void {
    const keyLength = keyEnd - keyStart
    const valueLength = value === null ? -1 : valueEnd - valueStart
    this.#headers = grown(this.#headers, this.#headersLength, keyLength + Math.max(0, valueLength) + 2 * VARINT_MAX)
    let at = writeVarint(this.#headers, this.#headersLength, keyLength)
    at = copy(this.#headers, at, key, keyStart, keyEnd)
    at = writeVarint(this.#headers, at, valueLength)
    if (value !== null) at = copy(this.#headers, at, value, valueStart, valueEnd)
    this.#headersLength = at
    this.#headerCount++
  }

  /**
   * The batch, in a buffer of exactly its size that the builder does not touch again. Call `reset` before the next append.
   *
   * Compaction may leave a batch without records, to keep a range of offsets (KIP-98); pass `lastOffsetDelta` then.
   *
   * @param lastOffsetDelta the offset delta that the batch covers, if more than its last record's
   */
  finish(lastOffsetDelta = this.#lastOffsetDelta): Uint8Array {
    return this.#finish(lastOffsetDelta, false)
  }

  /**
   * As `finish`, but without a copy if the batch is not compressed and fills most of its buffer: the batch then keeps the buffer, whose end
   * is unused, and the builder takes a new one.
   */
  handOver(): Uint8Array {
    const isFull = this.#length >= this.#bytes.length * HANDED_OVER_PART
    const batch = this.#finish(this.#lastOffsetDelta, isFull)
    if (batch.buffer === this.#bytes.buffer) this.#own(EMPTY)
    return batch
  }

  /** As `finish`, but without a copy if the batch is not compressed. The next append overwrites the batch. */
  finishInPlace(): Uint8Array {
    return this.#finish(this.#lastOffsetDelta, true)
  }

  #finish(lastOffsetDelta: number, isInPlace: boolean): Uint8Array {
    const options = this.#options
    const codec = options.codec ?? CODEC_NONE
    const timestampType = options.timestampType ?? CREATE_TIME
    if (lastOffsetDelta < this.#lastOffsetDelta) throw new RangeError(`last offset delta ${lastOffsetDelta} before the last record's`)
    let batch: Uint8Array
    if (codec === CODEC_NONE) {
      batch = isInPlace ? this.#bytes.subarray(0, this.#length) : this.#bytes.slice(0, this.#length)
    } else {
      const { compressionLevel: level, isFramed } = options
      const records = compress(codec, this.#bytes.subarray(BATCH_HEADER_SIZE, this.#length), { level, isFramed })
      batch = new Uint8Array(BATCH_HEADER_SIZE + records.length)
      batch.set(records, BATCH_HEADER_SIZE)
    }
    writeBatchHeader(batch, 0, batch.length, {
      baseOffset: options.baseOffset,
      partitionLeaderEpoch: options.leaderEpoch ?? NO_LEADER_EPOCH,
      attributes: makeAttributes(codec, timestampType, options.transactional === true, options.control === true),
      lastOffsetDelta,
      baseTimestamp: this.#baseTimestamp,
      maxTimestamp: this.#maxTimestamp,
      producerId: options.producerId ?? NO_PRODUCER_ID,
      producerEpoch: options.producerEpoch ?? NO_PRODUCER_EPOCH,
      baseSequence: options.baseSequence ?? NO_SEQUENCE,
      recordCount: this.#count,
    })
    return batch
  }

  #copy(copier: RangeCopier, at: number, source: Uint8Array, start: number, end: number): number {
    copier.copy(this.#bytes, this.#view, at, source, start, end - start)
    return at + end - start
  }

  #reserve(more: number): void {
    if (this.#length + more <= this.#bytes.length) return
    // Not initialised: all of it that is used is written.
    if (this.#bytes === EMPTY) this.#own(new Uint8Array(Buffer.allocUnsafeSlow(this.#capacity).buffer))
    this.#own(grown(this.#bytes, this.#length, more))
  }

  #own(bytes: Uint8Array): void {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }
}

/** The most bytes that the records [from, to) of a run take. Each has five varints, and a byte each for its attributes and its headers. */
function runBytesMax({ keyOffsets, valueOffsets }: RecordRun, from: number, to: number): number {
  const keys = keyOffsets === null ? 0 : keyOffsets[to]! - keyOffsets[from]!
  return keys + valueOffsets[to]! - valueOffsets[from]! + (to - from) * (5 * VARINT_MAX + 2)
}

/** UTF-8 of a header key. If it is short ASCII, as nearly all keys are, the next call may overwrite the result. */
function utf8(text: string): Uint8Array {
  const length = text.length
  const ascii = ASCII_KEYS[length]
  if (ascii === undefined) return encoder.encode(text)
  for (let index = 0; index < length; index++) {
    const code = text.charCodeAt(index)
    if (code > 0x7f) return encoder.encode(text)
    ascii[index] = code
  }
  return ascii
}
/** One buffer for each length up to 63. */
const ASCII_KEYS = Array.from({ length: 64 }, (_, length) => new Uint8Array(length))

/** Returns `bytes` if it has space for `more` bytes after the first `used` ones, else a larger copy of these. */
function grown(bytes: Uint8Array, used: number, more: number): Uint8Array {
  const needed = used + more
  if (needed <= bytes.length) return bytes
  if (needed > CAPACITY_MAX) throw new RangeError('a batch cannot exceed 2 GiB')
  const larger = new Uint8Array(Math.min(CAPACITY_MAX, Math.max(needed, bytes.length * 2, CAPACITY_MIN)))
  larger.set(bytes.subarray(0, used))
  return larger
}

/** Copies `source[start, end)` to `target[at, …)` and returns the position behind it. */
function copy(target: Uint8Array, at: number, source: Uint8Array, start: number, end: number): number {
  const length = end - start
  if (length <= HEADER_COPY_MAX) {
    for (let from = start; from < end; from++) target[at++] = source[from]!
    return at
  }
  target.set(start === 0 && end === source.length ? source : source.subarray(start, end), at)
  return at + length
}
