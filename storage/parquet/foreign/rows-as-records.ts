/**
 * Converts rows of any Delta table to Kafka records. The offset of a row is not stored in the file: it follows from the row's position, or
 * is listed per row if another program has moved rows between files.
 */
import type { Vector } from 'apache-arrow'
import { CODEC_NONE } from '../../../protocol/records/batch.ts'
import { BatchBuilder } from '../../../protocol/records/encoder.ts'
import { readFooter } from '../byte-source.ts'
import type { RangeReader } from '../byte-source.ts'
import { assertIdentified } from './column-names.ts'
import { DeletedRows } from '../deleted-rows.ts'
import { ParquetFormatError } from '../errors.ts'
import type { ParquetFooter } from '../format/footer.ts'
import { RowSelection } from './row-selection.ts'
import type { SelectedRows } from './row-selection.ts'
import { rowBuffer } from './cell-printers.ts'
import type { CellPrinter } from './cell-printers.ts'
import type { DeltaField } from './json-text.ts'
import type { PartitionValues } from './partition-values.ts'
import { partitionOfKey } from './partitioner.ts'
import { documentPrinter, keyPrinter, timesOf, valuePrinter } from './selected-cells.ts'
import { columnsOf } from './selections.ts'
import type { Selection } from './selections.ts'
import type { PageMarks } from './span-reader.ts'
import { TableFile } from './table-file.ts'
import { typesAt } from './type-widening.ts'

/** How a row becomes a message. */
export interface MessageShape {
  /** The columns of the table, in their order. */
  readonly fields: readonly DeltaField[]
  /** Null for messages without a key. */
  readonly key: Selection | null
  /** Null for all columns as a JSON object. */
  readonly value: Selection | null
  /** Null for the time of the commit. */
  readonly timestamp: Selection | null
  /** The offsets at which types were widened, ascending. */
  readonly widenedAt?: readonly number[]
}

export interface FileOffsets {
  /** Offset of the first row. If `offsets` is null, the other rows are numbered consecutively from it. */
  readonly first: number
  /** Greatest offset. If the file has more rows than the Delta log states, the extra rows are not records. */
  readonly last: number
  /** The offset of each row, in the encoding of `encodeOffsets`; null if the rows are numbered from `first`. */
  readonly offsets: Uint8Array | null
  /** Values of the partition columns, which are not in the file. */
  readonly partitionValues: PartitionValues
  /** Time of rows without one, Unix milliseconds. */
  readonly timestampMs: number
  /** The file has the keys of tombstones (`deleted-keys.ts`) instead of rows of the table. */
  readonly isTombstones?: boolean
  /** The pages that earlier calls have found in this file (`RecordsOfRows.pages`), so that they are not searched for again. */
  readonly marks?: PageMarks | undefined
}

export interface RowsAsRecordsOptions {
  /** One for each file. */
  readonly places: readonly FileOffsets[]
  readonly shape: MessageShape
  readonly fromOffset: number
  readonly endOffset: number
  /**
   * Only rows whose key belongs to partition `number` of `count`, or to one of `others`, which then need not decode the same rows again. Null
   * for a topic of one partition.
   */
  readonly partition: { readonly number: number; readonly count: number; readonly others?: readonly number[] } | null
  /** Stops once the batches of all partitions hold this many bytes. */
  readonly maxBytes: number
}

type FileTimes = Pick<FileOffsets, 'partitionValues' | 'timestampMs'>

export interface NewestTimeOptions {
  /** The column with the time of a message. */
  readonly field: DeltaField
  /** The time within that column. By default the column itself. */
  readonly timestamp?: Selection
  readonly place: FileTimes
}

export interface RecordsOfRows {
  /** Each in a buffer of its own. */
  readonly batches: readonly Uint8Array[]
  /** The batches of each partition in `partition.others`. */
  readonly others: readonly (readonly Uint8Array[])[]
  /** All rows with offsets in [fromOffset, next) are in the batches. */
  readonly next: number
  /** For each file that was read: `marks` for the next call, and the bytes of the pages that had to be unpacked. */
  readonly pages: readonly { readonly marks: PageMarks; readonly bytes: number }[]
}

/** Most rows that one call looks at: it bounds the memory of their records. */
const ROWS_MAX = 200_000
/** Size limit for the messages that wait to be sorted. Long column names can make messages far larger than their rows. */
const UNORDERED_BYTES_MAX = 512 * 1024 * 1024
const BATCH_BYTES = 256 * 1024
/** A guess at what the JSON of a value adds to its decoded size: its name, punctuation and digits. */
const MEMBER_BYTES = 12
/** Tombstones have no column `value`, so it is null. */
const TOMBSTONES: MessageShape = {
  fields: [{ name: 'key', physicalName: 'key', type: { kind: 'primitive', name: 'binary' } }],
  key: 'key',
  value: 'value',
  timestamp: null,
}
/** The greatest time of a JavaScript date, milliseconds. */
const TIME_MS_MAX = 8.64e15

/** `bytes` begins with the key, and the value follows. A length of -1 stands for null. */
interface Message {
  bytes: Uint8Array
  keyLength: number
  valueLength: number
  timestampMs: number
  offset: number
  partition: number
}

/** Returns whether more messages are wanted. The message is valid only during the call. */
type Take = (message: Message) => boolean

/** Throws ParquetFormatError, and whatever a reader rejects with. */
export async function rowsAsRecords(readers: readonly RangeReader[], options: RowsAsRecordsOptions): Promise<RecordsOfRows> {
  const { places, fromOffset, endOffset, maxBytes } = options
  const footers = await Promise.all(readers.map(file => readFooter(file)))
  const selection = new RowSelection(fromOffset, endOffset, Math.min(ROWS_MAX, rowsFor(maxBytes, footers, options.shape)))
  for (const [file, { rows }] of footers.entries()) {
    const { deletionVector } = readers[file]!
    selection.add(places[file]!, rows, deletionVector === undefined ? null : new DeletedRows(deletionVector, rows))
  }
  const batches = new MessageBatches(options)
  const unordered: Message[] = []
  let room = UNORDERED_BYTES_MAX
  const keep: Take = message => {
    const length = sizeOf(message)
    if ((room -= length) < 0) throw new ParquetFormatError('the rows are far larger than their files say')
    return unordered.push({ ...message, bytes: Buffer.from(message.bytes.subarray(0, length)) }) > 0
  }
  const take: Take = selection.isAscending ? message => batches.add(message) : keep
  const pages: RecordsOfRows['pages'][number][] = []
  for (const [index, selected] of selection.files.entries()) {
    const place = places[index]!
    const shape = place.isTombstones === true ? TOMBSTONES : options.shape
    assertIdentified(shape.fields, footers[index]!)
    const file = new TableFile(readers[index]!, footers[index]!, neededFields(shape), place.marks)
    const wantsMore = await readMessages(file, selected, take, vectors => messageReader(vectors, place, shape, batches))
    pages.push({ marks: file.spans.marks, bytes: file.spans.pageBytes })
    if (!wantsMore) break
  }
  for (const message of unordered.sort((a, b) => a.offset - b.offset)) if (!batches.add(message)) break
  return { ...batches.finish(selection.end), pages }
}

function sizeOf({ keyLength, valueLength }: Message): number {
  return Math.max(0, keyLength) + Math.max(0, valueLength)
}

/** Estimates how many rows produce `maxBytes` of records. */
function rowsFor(maxBytes: number, footers: readonly ParquetFooter[], { value }: MessageShape): number {
  let bytes = 0
  let rows = 0
  for (const { rowGroups } of footers) {
    for (const group of rowGroups) {
      bytes += group.decodedBytes + (value === null ? group.rows * group.chunks.length * MEMBER_BYTES : 0)
      rows += group.rows
    }
  }
  return bytes === 0 ? ROWS_MAX : Math.max(1, Math.ceil((maxBytes * rows) / bytes))
}

/** Reads the rows, and passes their messages on. Returns false as soon as `take` does. */
async function readMessages(
  file: TableFile,
  { rows, offsets }: SelectedRows,
  take: Take,
  readerOf: (vectors: ReadonlyMap<string, Vector>) => ReturnType<typeof messageReader>,
): Promise<boolean> {
  let at = 0
  let groupStart = 0
  for (const group of file.rowGroups) {
    const groupEnd = groupStart + group.rows
    while (at < rows.length && rows[at]! < groupEnd) {
      const first = rows[at]!
      const end = Math.min(groupEnd, first + ROWS_MAX)
      let last = at
      while (last + 1 < rows.length && rows[last + 1]! < end) last++
      const { vectors, count } = await file.read(group, { start: first - groupStart, count: rows[last]! + 1 - first })
      const messageAt = readerOf(vectors)
      for (; at < rows.length && rows[at]! < first + count; at++) {
        const message = messageAt(rows[at]! - first, offsets[at]!)
        if (message !== null && !take(message)) return false
      }
    }
    groupStart = groupEnd
  }
  return true
}

function neededFields({ fields, key, value, timestamp }: MessageShape): readonly DeltaField[] {
  return value === null ? fields : columnsOf(fields, key, value, timestamp)
}

/**
 * The function that returns the message of a row, or null if its partition is not wanted. The value has the types that the table had when the
 * row got its offset.
 */
function messageReader(
  vectors: ReadonlyMap<string, Vector>,
  place: FileOffsets,
  shape: MessageShape,
  batches: MessageBatches,
): (row: number, offset: number) => Message | null {
  const { fields, key, value, timestamp, widenedAt = [] } = shape
  const printKey = key === null ? () => false : keyPrinter(key, fields, vectors, place)
  const timeAt = timestamp === null ? null : timesOf(timestamp, fields, vectors, place)
  const printerAt = (offset: number): CellPrinter => {
    const then = widenedAt.length === 0 ? fields : typesAt(fields, offset)
    return value === null ? documentPrinter(then, vectors, place) : valuePrinter(value, then, vectors, place)
  }
  const periods: CellPrinter[] = []
  const out = rowBuffer()
  const message: Message = { bytes: out.bytes, keyLength: -1, valueLength: -1, timestampMs: place.timestampMs, offset: 0, partition: 0 }
  return (row, offset) => {
    out.used = 0
    message.keyLength = printKey(out, row) ? out.used : -1
    message.partition = partitionOfKey(message.keyLength < 0 ? null : out.bytes, batches.partitions, out.used)
    if (!batches.wants(message.partition)) return null
    let period = 0
    while (period < widenedAt.length && widenedAt[period]! <= offset) period++
    const keyEnd = out.used
    message.valueLength = (periods[period] ??= printerAt(offset))(out, row) ? out.used - keyEnd : -1
    message.bytes = out.bytes
    message.offset = offset
    if (timeAt !== null) message.timestampMs = timestampOf(timeAt(row), place)
    return message
  }
}

/** Kafka has no times before 1970. */
function timestampOf(timeMs: number, place: FileTimes): number {
  return timeMs >= 0 && timeMs <= TIME_MS_MAX ? Math.floor(timeMs) : place.timestampMs
}

/**
 * Returns the greatest timestamp among the rows of a file, deleted ones included, or -1 if it has no rows. Reads one column. Throws the
 * same errors as `rowsAsRecords`.
 */
export async function newestTime(
  reader: RangeReader,
  { field, timestamp = field.name, place }: NewestTimeOptions,
  pause?: () => unknown,
): Promise<number> {
  const file = new TableFile(reader, await readFooter(reader), [field])
  let newestMs = -1
  for (const group of file.rowGroups) {
    const rows = group.chunks.some(({ column }) => column === field.physicalName) ? group.rows : Math.min(1, group.rows)
    for (let start = 0; start < rows;) {
      const { vectors, count } = await file.read(group, { start, count: Math.min(ROWS_MAX, rows - start) })
      const timeAt = timesOf(timestamp, [field], vectors, place)
      start += count
      for (let row = 0; row < count; row++) newestMs = Math.max(newestMs, timestampOf(timeAt(row), place))
      await pause?.()
    }
  }
  return newestMs
}

interface PartitionBatches {
  readonly full: Uint8Array[]
  readonly builder: BatchBuilder
  baseOffset: number
}

/** Puts the messages of each wanted partition into batches. */
class MessageBatches {
  readonly partitions: number
  readonly #wanted: readonly number[]
  readonly #byPartition: (PartitionBatches | undefined)[]
  #room: number
  #refusedOffset: number | null = null

  constructor({ partition, maxBytes }: RowsAsRecordsOptions) {
    this.partitions = partition?.count ?? 1
    this.#wanted = [partition?.number ?? 0, ...(partition?.others ?? [])]
    this.#room = Math.max(maxBytes, BATCH_BYTES)
    this.#byPartition = Array.from({ length: this.partitions })
    const capacity = Math.min(BATCH_BYTES, Math.ceil(maxBytes / this.partitions))
    for (const number of this.#wanted)
      this.#byPartition[number] = { full: [], builder: new BatchBuilder({ baseOffset: 0 }, capacity), baseOffset: 0 }
  }

  wants(partition: number): boolean {
    return this.#byPartition[partition] !== undefined
  }

  /** Offsets must ascend. Returns false if there is no space for this message or any later one. */
  add(message: Message): boolean {
    const { bytes, keyLength, valueLength, timestampMs, offset } = message
    if (this.#room <= 0) {
      this.#refusedOffset = offset
      return false
    }
    const batches = this.#byPartition[message.partition]!
    const { builder } = batches
    const end = sizeOf(message)
    const isEnded = builder.recordCount > 0 && (builder.sizeSoFar + end > BATCH_BYTES || offset - batches.baseOffset > OFFSET_SPAN_MAX)
    if (isEnded) batches.full.push(builder.finish())
    if (isEnded || builder.recordCount === 0) {
      batches.baseOffset = offset
      builder.reset({ baseOffset: offset, codec: CODEC_NONE })
    }
    const keyEnd = Math.max(0, keyLength)
    const before = builder.sizeSoFar
    builder.appendRange(
      offset - batches.baseOffset,
      timestampMs,
      keyLength < 0 ? null : bytes,
      0,
      keyEnd,
      valueLength < 0 ? null : bytes,
      keyEnd,
      end,
    )
    this.#room -= builder.sizeSoFar - before
    return true
  }

  finish(endOffset: number): Omit<RecordsOfRows, 'pages'> {
    const [batches, ...others] = this.#wanted.map(number => {
      const { full, builder } = this.#byPartition[number]!
      return builder.recordCount > 0 ? [...full, builder.finish()] : full
    })
    return { batches: batches!, others, next: this.#refusedOffset ?? endOffset }
  }
}

const OFFSET_SPAN_MAX = 2 ** 31 - 1
