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
import { jsonWriter } from './json-text.ts'
import type { DeltaField } from './json-text.ts'
import { partitionValue } from './partition-values.ts'
import type { PartitionValues } from './partition-values.ts'
import { partitionOfKey } from './partitioner.ts'
import { cellsOf, keyBytes, timesOf, valueBytes } from './selected-cells.ts'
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
  /** Only rows whose key belongs to partition `number` of `count`. Null for a topic of one partition. */
  readonly partition: { readonly number: number; readonly count: number } | null
  /** Stops once the batches hold this many bytes. */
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
const NO_KEY = null
/** Tombstones have no column `value`, so it is null. */
const TOMBSTONES: MessageShape = {
  fields: [{ name: 'key', physicalName: 'key', type: { kind: 'primitive', name: 'binary' } }],
  key: 'key',
  value: 'value',
  timestamp: null,
}
/** The greatest time of a JavaScript date, milliseconds. */
const TIME_MS_MAX = 8.64e15

interface Message {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly timestampMs: number
}

/** Returns whether more messages are wanted. */
type Take = (offset: number, message: Message) => boolean

/** Throws ParquetFormatError, and whatever a reader rejects with. */
export async function rowsAsRecords(readers: readonly RangeReader[], options: RowsAsRecordsOptions): Promise<RecordsOfRows> {
  const { places, fromOffset, endOffset, maxBytes } = options
  const footers = await Promise.all(readers.map(file => readFooter(file)))
  const selection = new RowSelection(fromOffset, endOffset, Math.min(ROWS_MAX, rowsFor(maxBytes, footers)))
  for (const [file, { rows }] of footers.entries()) {
    const { deletionVector } = readers[file]!
    selection.add(places[file]!, rows, deletionVector === undefined ? null : new DeletedRows(deletionVector, rows))
  }
  const batches = new MessageBatches(options)
  const unordered: (readonly [number, Message])[] = []
  let room = UNORDERED_BYTES_MAX
  const keep: Take = (offset, message) => {
    room -= (message.key?.length ?? 0) + (message.value?.length ?? 0)
    if (room < 0) throw new ParquetFormatError('the rows are far larger than their files say')
    return unordered.push([offset, message]) > 0
  }
  const take: Take = selection.isAscending ? (offset, message) => batches.add(offset, message) : keep
  const pages: RecordsOfRows['pages'][number][] = []
  for (const [index, selected] of selection.files.entries()) {
    const place = places[index]!
    const shape = place.isTombstones === true ? TOMBSTONES : options.shape
    assertIdentified(shape.fields, footers[index]!)
    const file = new TableFile(readers[index]!, footers[index]!, neededFields(shape), place.marks)
    const wantsMore = await readMessages(file, selected, place, shape, take)
    pages.push({ marks: file.spans.marks, bytes: file.spans.pageBytes })
    if (!wantsMore) break
  }
  for (const [offset, message] of unordered.sort((a, b) => a[0] - b[0])) if (!batches.add(offset, message)) break
  return { ...batches.finish(selection.end), pages }
}

/** Estimates how many rows produce `maxBytes` of records. */
function rowsFor(maxBytes: number, footers: readonly ParquetFooter[]): number {
  let bytes = 0
  let rows = 0
  for (const { rowGroups } of footers) {
    for (const group of rowGroups) {
      bytes += group.decodedBytes
      rows += group.rows
    }
  }
  return bytes === 0 ? ROWS_MAX : Math.max(1, Math.ceil((maxBytes * rows) / bytes))
}

/** Reads the rows, and passes their messages on. Returns false as soon as `take` does. */
async function readMessages(
  file: TableFile,
  { rows, offsets }: SelectedRows,
  place: FileOffsets,
  shape: MessageShape,
  take: Take,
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
      const messageAt = messageReader(vectors, place, shape)
      for (; at < rows.length && rows[at]! < first + count; at++)
        if (!take(offsets[at]!, messageAt(rows[at]! - first, offsets[at]!))) return false
    }
    groupStart = groupEnd
  }
  return true
}

function neededFields({ fields, key, value, timestamp }: MessageShape): readonly DeltaField[] {
  return value === null ? fields : columnsOf(fields, key, value, timestamp)
}

/** The function that returns the message of a row. Its value has the types that the table had when the row got its offset. */
function messageReader(
  vectors: ReadonlyMap<string, Vector>,
  place: FileOffsets,
  shape: MessageShape,
): (row: number, offset: number) => Message {
  const { fields, key, value, timestamp, widenedAt = [] } = shape
  const keyAt = key === null ? () => NO_KEY : keyBytes(key, fields, vectors, place)
  const timeAt = timestamp === null ? () => Number.NaN : timesOf(timestamp, fields, vectors, place)
  const valuesAt = (offset: number): ((row: number) => Uint8Array | null) => {
    const then = widenedAt.length === 0 ? fields : typesAt(fields, offset)
    return value === null ? documentBytes(then, vectors, place) : valueBytes(value, then, vectors, place)
  }
  const periods: ReturnType<typeof valuesAt>[] = []
  return (row, offset) => {
    let period = 0
    while (period < widenedAt.length && widenedAt[period]! <= offset) period++
    const valueAt = (periods[period] ??= valuesAt(offset))
    return { key: keyAt(row), value: valueAt(row), timestampMs: timestampOf(timeAt(row), place) }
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

/** `documentText` in UTF-8. */
export function documentBytes(...columns: Parameters<typeof documentText>): (row: number) => Uint8Array {
  const textAt = documentText(...columns)
  return row => Buffer.from(textAt(row))
}

/** All columns of a row as a JSON object without null fields. */
export function documentText(
  fields: readonly DeltaField[],
  vectors: ReadonlyMap<string, Vector>,
  place: Pick<FileOffsets, 'partitionValues'>,
): (row: number) => string {
  const parts = fields.flatMap(field => {
    const prefix = `${JSON.stringify(field.name)}:`
    const write = jsonWriter(field.type)
    const constant = write(partitionValue(field, place.partitionValues))
    if (constant !== null) return [{ textAt: () => constant, prefix }]
    const cellAt = cellsOf(field, vectors, place)
    return cellAt === null ? [] : [{ textAt: (row: number) => write(cellAt(row)), prefix }]
  })
  return row => {
    let document = '{'
    for (const { textAt, prefix } of parts) {
      const text = textAt(row)
      if (text !== null) document += (document.length > 1 ? ',' : '') + prefix + text
    }
    return `${document}}`
  }
}

/** Puts the messages of the partition into batches. */
class MessageBatches {
  readonly #options: RowsAsRecordsOptions
  readonly #batches: Uint8Array[] = []
  readonly #builder: BatchBuilder
  #baseOffset = 0
  #bytes = 0
  #refusedOffset: number | null = null

  constructor(options: RowsAsRecordsOptions) {
    this.#options = options
    this.#builder = new BatchBuilder({ baseOffset: 0 }, Math.min(BATCH_BYTES, options.maxBytes))
  }

  /** Offsets must ascend. Returns false if there is no space for this message or any later one. */
  add(offset: number, { key, value, timestampMs }: Message): boolean {
    const { partition, maxBytes } = this.#options
    const builder = this.#builder
    if (partition !== null && partitionOfKey(key, partition.count) !== partition.number) return true
    const isFull = builder.sizeSoFar + (value?.length ?? 0) + (key?.length ?? 0) > BATCH_BYTES
    const isEnded = builder.recordCount > 0 && (isFull || offset - this.#baseOffset > OFFSET_SPAN_MAX)
    if (isEnded) {
      this.#bytes += builder.sizeSoFar
      if (this.#bytes >= maxBytes) {
        this.#refusedOffset = offset
        return false
      }
      this.#batches.push(builder.finish())
    }
    if (isEnded || builder.recordCount === 0) {
      this.#baseOffset = offset
      builder.reset({ baseOffset: offset, codec: CODEC_NONE })
    }
    builder.append(offset - this.#baseOffset, timestampMs, key, value)
    return true
  }

  finish(endOffset: number): Omit<RecordsOfRows, 'pages'> {
    if (this.#builder.recordCount > 0) this.#batches.push(this.#builder.finish())
    return { batches: this.#batches, next: this.#refusedOffset ?? endOffset }
  }
}

const OFFSET_SPAN_MAX = 2 ** 31 - 1
