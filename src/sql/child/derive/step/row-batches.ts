/** Makes the record batches of a derived topic from source records and the rows that its query has returned for them. */
import type { DuckDBBlobValue, DuckDBListValue, DuckDBStructValue, DuckDBValue } from '@duckdb/node-api'
import { BATCH_HEADER_SIZE, CODEC_NONE } from '../../../../../protocol/records/batch.ts'
import { codecNumber } from '../../../../../protocol/records/compression.ts'
import { BatchBuilder } from '../../../../../protocol/records/encoder.ts'
import type { RecordCursor, RecordHeader } from '../../../../../protocol/records/record.ts'
import { partitionOfKey } from '../../../../../storage/parquet/foreign/partitioner.ts'
import { PrintedBytes } from '../../../../../storage/values/printed-bytes.ts'
import { hasBytes, idHeaders } from '../../../../../storage/values/schema/schema-ids.ts'
import type { DerivationStep, StepResult } from '../../../derive/calls.ts'
import { originHeader, originPrefix } from '../../../derive/origin.ts'
import type { FailureKind } from '../../../derive/origin.ts'
import { deletesKeys, keepsPartitions, separator } from '../../../derive/plan.ts'
import type { FieldCopier } from '../json/field-copier.ts'
import { BYTES_MAX } from './rows.ts'
import type { Rows, RowsByRecord } from './rows.ts'
import type { StepMemory } from './step-memory.ts'
import type { StringColumn } from '../../string-column.ts'

/** A key or a value: the range of some bytes, or null. */
class Part {
  bytes: Uint8Array | null = null
  start = 0
  end = 0

  get length(): number {
    return this.end - this.start
  }

  get view(): Uint8Array | null {
    return this.bytes?.subarray(this.start, this.end) ?? null
  }

  set(bytes: Uint8Array | null, start = 0, end = 0): void {
    this.bytes = bytes
    this.start = start
    this.end = end
  }

  setFrom(column: StringColumn, row: number): void {
    if (column.isNull(row)) this.set(null)
    else this.set(column.bytes, column.startOf(row), column.endOf(row))
  }
}

/** A row as a record. The objects are used again for the rows of the next source record. */
class Derived {
  readonly key = new Part()
  readonly value = new Part()
  timestamp = NaN
  /** Null if the row keeps the headers of the source record. */
  headers: readonly RecordHeader[] | null = null
  /** An upper bound on its size in a batch. */
  bytes = 0
  /** Set if the row is so large that it has been encoded as a batch of its own. */
  batch: Uint8Array | null = null
}

const BATCH_BYTES = 1024 * 1024
/** Upper bound in bytes for the length fields of a record and its header `bayou.origin`, which names the source record. */
const RECORD_OVERHEAD = 110
const HEADER_OVERHEAD = 10
const NO_HEADERS: readonly RecordHeader[] = []
const ORIGIN = Buffer.from(originHeader)
/** Stands for the row of a record that has none, and becomes a tombstone. */
const NO_ROW = -1
/** Three letters in lower case, as one number. */
const [NAN, INF] = ['nan', 'inf'].map(word => Buffer.from(word).readUIntBE(0, 3))

export class RowBatches {
  readonly #step: DerivationStep
  readonly #copier: FieldCopier
  readonly #deletesKeys: boolean
  readonly #omitsHeaders: boolean
  /** A first guess of the size of a batch. */
  readonly #capacity: number
  readonly #open = new Map<number, BatchBuilder>()
  readonly #memory: StepMemory
  readonly #write: (batch: Uint8Array) => void
  readonly #written: [partition: number, bytes: number][] = []
  readonly #derived: Derived[] = []
  /** The values that the copier has made for the current record. */
  readonly #values = new PrintedBytes(1024)
  readonly #origin = Buffer.alloc(64)
  #originPartition = -1
  #originStart = 0
  /** Estimated bytes of all batches. */
  bytes = 0

  /**
   * `copier` builds values from the fields that the query only passes on. Before `add` is called for a record that has rows, the copier
   * must have read that record's JSON document. `write` gets each batch, which is valid only during that call.
   */
  constructor(step: DerivationStep, copier: FieldCopier, memory: StepMemory, write: (batch: Uint8Array) => void) {
    this.#memory = memory
    this.#write = write
    this.#step = step
    this.#copier = copier
    this.#deletesKeys = deletesKeys(step.plan, step.source, step.target.isCompacted)
    this.#omitsHeaders = step.plan.omits?.includes('headers') === true
    const bytes = step.parts.reduce((sum, part) => sum + part.bytes, BATCH_HEADER_SIZE * step.target.partitions)
    this.#capacity = Math.min(BATCH_BYTES, Math.ceil(bytes / step.target.partitions))
  }

  /** Adds all rows of a record, or else none and returns why. `number` is that of the record in the step. */
  add(record: RecordCursor, partition: number, all: RowsByRecord, number: number, rows = all.counts[number]!): FailureKind | null {
    const { plan, target } = this.#step
    // Compaction would keep only the last of these rows.
    if (rows > 1 && record.valueStart >= 0 && target.isCompacted && !plan.sets.key && plan.rules !== undefined) return 'key'
    // If the query returns no row for a record, its key must leave the derived topic: a tombstone is written.
    const leaves = rows === 0 && this.#keepsKeyOf(record)
    const count = leaves ? 1 : rows
    let bytes = 0
    this.#values.used = 0
    for (let at = 0; at < count; at++) {
      const derived = (this.#derived[at] ??= new Derived())
      const failure = this.#fill(derived, record, all.rowsOf(number), leaves ? NO_ROW : all.firsts[number]! + at)
      if (failure !== null) return failure
      if ((bytes += derived.bytes) > BYTES_MAX && (count > 1 || plan.passesValue)) return 'size'
      const isLarge = BATCH_HEADER_SIZE + derived.bytes > this.#step.target.batchBytesMax
      derived.batch = isLarge ? this.#alone(derived, record, partition) : null
      if (isLarge && derived.batch === null) return 'size'
    }
    for (let at = 0; at < count; at++) this.#append(this.#derived[at]!, record, partition)
    return null
  }

  /** Whether a record yields a tombstone whatever the query makes of it, so that no error of the query counts. */
  deletes(record: RecordCursor): boolean {
    return record.valueStart < 0 && this.#keepsKeyOf(record)
  }

  #keepsKeyOf(record: RecordCursor): boolean {
    return this.#deletesKeys && record.keyStart >= 0
  }

  /** Writes the last batches, and lists all that were written. Those of one partition are in order. */
  finish(): StepResult['batches'] {
    for (const [partition, builder] of this.#open) if (builder.recordCount > 0) this.#emit(partition, builder.finishInPlace())
    return this.#written
  }

  #emit(partition: number, batch: Uint8Array): void {
    this.#write(batch)
    this.#written.push([partition, batch.length])
  }

  #fill(derived: Derived, record: RecordCursor, rows: Rows, row: number): FailureKind | null {
    const { plan, target } = this.#step
    const { key, value } = derived
    if (record.valueStart < 0 || row === NO_ROW) value.set(null)
    else if (plan.passesValue) value.set(record.bytes, record.valueStart, record.valueEnd)
    else {
      value.setFrom(rows.values, row)
      if (rows.values.isText && isBadJson(value)) return 'json'
      this.#copier.readElement(rows.elements, row)
      if (this.#copier.copies) this.#copy(value)
    }
    if (plan.sets.key) key.setFrom(rows.keys, row)
    else if (record.keyStart < 0) key.set(null)
    else key.set(record.bytes, record.keyStart, record.keyEnd)
    if (rows.keys.isText && isBadJson(key)) return 'json'
    if (key.bytes === null && target.isCompacted) return 'key'
    const time = plan.sets.timestamp && row !== NO_ROW ? rows.timestamps[row]! : null
    const timestamp = (derived.timestamp = time === null ? record.timestamp : Number(time))
    const isAbsent = time === null && timestamp === -1
    if (!isAbsent && !(timestamp >= target.timestampsMs[0] && timestamp <= target.timestampsMs[1])) return 'timestamp'
    // The tombstone for a record that the query has filtered out does not get that record's headers.
    derived.headers = plan.sets.headers || (row === NO_ROW && record.valueStart >= 0) ? headersOf(rows.headers[row] ?? null) : null
    const ownBytes = derived.headers?.reduce((sum, one) => sum + HEADER_OVERHEAD + one.key.length + (one.value?.length ?? 0), 0) ?? 0
    const copiedBytes = derived.headers === null || this.#omitsHeaders ? record.recordEnd - record.headersStart : 0
    derived.bytes = RECORD_OVERHEAD + key.length + value.length + ownBytes + copiedBytes
    return null
  }

  /** Replaces the computed fields of a row with its whole value. */
  #copy(value: Part): void {
    const out = this.#values
    const start = out.used
    if (this.#copier.print(out, value.bytes, value.start, value.end)) value.set(out.bytes, start, out.used)
    else value.set(null)
  }

  /**
   * Encodes a large row as a batch of its own, compressed if need be, as its source record may have been. Returns null if it still does not
   * fit. gzip is tried before zstd because every client reads it.
   */
  #alone(derived: Derived, record: RecordCursor, sourcePartition: number): Uint8Array | null {
    for (const codec of [CODEC_NONE, codecNumber('gzip'), codecNumber('zstd')]) {
      const builder = new BatchBuilder({ baseOffset: 0, codec })
      this.#addTo(builder, derived, record, sourcePartition)
      const batch = builder.finish()
      if (batch.length <= this.#step.target.batchBytesMax) return batch
    }
    return null
  }

  #append(derived: Derived, record: RecordCursor, sourcePartition: number): void {
    const { plan, target } = this.#step
    const { key, bytes, batch } = derived
    const partition =
      key.bytes === null || keepsPartitions(plan) ? sourcePartition % target.partitions : partitionOfKey(key.view, target.partitions)
    let builder = this.#open.get(partition)
    if (builder === undefined) this.#open.set(partition, (builder = this.#memory.builder(this.#capacity)))
    else if (builder.recordCount > 0 && builder.sizeSoFar + bytes > Math.min(BATCH_BYTES, target.batchBytesMax)) {
      this.#emit(partition, builder.finishInPlace())
      builder.reset({ baseOffset: 0 })
    }
    if (batch === null) this.#addTo(builder, derived, record, sourcePartition)
    else this.#emit(partition, batch)
    this.bytes += bytes
  }

  #addTo(builder: BatchBuilder, derived: Derived, record: RecordCursor, sourcePartition: number): void {
    const { key, value, timestamp } = derived
    const { sourceId } = this.#step
    addHeaders(builder, derived, record, this.#omitsHeaders)
    if (sourcePartition !== this.#originPartition) this.#originStart = this.#origin.write(originPrefix(sourceId, sourcePartition), 'latin1')
    this.#originPartition = sourcePartition
    const originEnd = writeDigits(this.#origin, this.#originStart, record.offset)
    builder.addHeaderRange(ORIGIN, 0, ORIGIN.length, this.#origin, 0, originEnd)
    builder.appendRange(builder.recordCount, timestamp, key.bytes, key.start, key.end, value.bytes, value.start, value.end)
  }
}

/** Writes a number in decimal digits, and returns the position after them. */
function writeDigits(bytes: Uint8Array, start: number, number: number): number {
  let end = start + 1
  for (let bound = 10; bound <= number; bound *= 10) end++
  for (let at = end - 1, rest = number; at >= start; at--, rest = Math.floor(rest / 10)) bytes[at] = 0x30 + (rest % 10)
  return end
}

/**
 * Adds the headers of a row. A header with a schema id belongs to the key or value that it describes: it is kept only if that is
 * unchanged, and then also if the query omits the headers.
 */
function addHeaders(builder: BatchBuilder, { key, value, headers }: Derived, record: RecordCursor, areOmitted: boolean): void {
  for (const header of headers ?? NO_HEADERS) if (!ORIGIN.equals(header.key as Uint8Array)) builder.addHeader(header.key, header.value)
  if (record.headerCount === 0 || (headers !== null && !areOmitted)) return
  const { bytes } = record
  for (record.rewindHeaders(); record.nextHeader();) {
    const { headerKeyStart: start, headerKeyEnd: end, headerValueStart: valueStart } = record
    const isKept = hasBytes(bytes, start, end, idHeaders.value)
      ? value.bytes !== null && hasBytes(bytes, record.valueStart, record.valueEnd, value.view!)
      : hasBytes(bytes, start, end, idHeaders.key)
        ? key.bytes !== null && hasBytes(bytes, record.keyStart, record.keyEnd, key.view!)
        : !areOmitted && !hasBytes(bytes, start, end, ORIGIN)
    if (isKept) builder.addHeaderRange(bytes, start, end, valueStart < 0 ? null : bytes, valueStart, record.headerValueEnd)
  }
}

function bytesOf(part: DuckDBValue): Uint8Array | null {
  return part === null ? null : typeof part === 'string' ? Buffer.from(part) : (part as DuckDBBlobValue).bytes
}

function headersOf(list: DuckDBValue): readonly RecordHeader[] {
  if (list === null) return NO_HEADERS
  const pairs = (list as DuckDBListValue).items as readonly DuckDBStructValue[]
  return pairs.map(({ entries }) => ({ key: bytesOf(entries['key'] ?? '')!, value: bytesOf(entries['value'] ?? null) }))
}

/**
 * Whether DuckDB's text is invalid JSON because of NaN or an infinity. DuckDB prints these as bare words, and keeps their spelling in a
 * value of the type JSON.
 */
function isBadJson(part: Part): boolean {
  if (!hasNanOrInf(part)) return false
  try {
    for (const json of Buffer.from(part.view!).toString().split(separator)) JSON.parse(json)
    return false
  } catch {
    return true
  }
}

function hasNanOrInf({ bytes, start, end }: Part): boolean {
  for (let at = start, letters = 0; at < end; at++) {
    letters = ((letters << 8) | bytes![at]! | 0x20) & 0xffffff
    if (letters === NAN || letters === INF) return true
  }
  return false
}
