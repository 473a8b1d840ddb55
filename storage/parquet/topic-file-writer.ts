/**
 * Writes a Parquet file of a topic's table one row group at a time, so that the columns under construction never hold more than one row
 * group, and keeps the statistics for the Delta log.
 */
import { typingKey } from '../values/auto/marks.ts'
import { templatesMax } from '../values/typed-columns.ts'
import type { TypedColumns } from '../values/typed-columns.ts'
import type { RecordNames } from '../record-names.ts'
import { pathName } from '../values/value-fields.ts'
import { FileMarks } from './file-marks.ts'
import { encodeSlices, slicesKey } from './file-slices.ts'
import type { FileSlice } from './file-slices.ts'
import { checksumOf, notesKey, printNote } from './group-notes.ts'
import { ProducerCodecs } from './producer-codec.ts'
import type { Leaf, PageCodec } from './format/column-chunk.ts'
import { statsOfChunks } from './format/column-stats.ts'
import type { ColumnStats } from './format/column-stats.ts'
import type { ParquetFooter } from './format/footer.ts'
import { ColumnLevels } from './format/page-level.ts'
import { PageBuffer } from './format/page-buffer.ts'
import type { PageCompression } from './format/page-codec.ts'
import type { NullCounts, Range, RowColumns } from './row-columns.ts'
import { packed, writeRowGroup, writeTopicFile } from './format/row-group-writer.ts'
import type { ChangeType, RowBounds, WrittenRowGroup } from './format/row-group-writer.ts'
import { borderShare, isWorthKeeping, rowBytes, rowGroupBytesDefault, rowGroupRowsDefault } from './row-group-sizes.ts'
import { isWorthNewTemplates } from './template-limit.ts'
import { topicColumns } from './topic-schema.ts'
import type { TopicColumn } from './topic-schema.ts'

/** How a file is written. A row group ends when it reaches `rowGroupRows` or `rowGroupBytes`, whichever comes first. */
export interface FileLayout {
  readonly compression: PageCompression
  /** Level of zstd, from 1 (fast) to 19. Default 1; merged files, which are kept for long, have 3. */
  readonly compressionLevel?: number
  /** Overrides `compressionLevel`, so that the files of one job share the levels already chosen for each column. */
  readonly levels?: ColumnLevels
  readonly rowGroupRows?: number
  /** Bytes of keys, values and headers, uncompressed. */
  readonly rowGroupBytes?: number
  /**
   * Copies the pages of each finished row group into one buffer. Otherwise a page may take more memory than its size until the file is
   * finished, which is too much for large files.
   */
  readonly packed?: boolean
  /**
   * Value of the column `partition`, for tables that are not partitioned by it; other files lack the column. Merges only read rows with this
   * value. Files that several partitions share have `startPartition` instead.
   */
  readonly partitionColumn?: number | undefined
  /** Whether the columns get field ids. Default: true, as all files of a table need them. */
  readonly fieldIds?: boolean
  /** The names of the file's table. Default: the internal ones. */
  readonly names?: RecordNames | undefined
  /** The `pathName` of each leaf whose timestamps are stored without a zone. */
  readonly localTimes?: readonly string[] | undefined
  /** If set, the file belongs to the table's change data feed, and all its rows record this change. */
  readonly changeType?: ChangeType
}

export type StoredForm = Pick<FileLayout, 'names' | 'localTimes'>

/** A Parquet file with its statistics for the Delta log. */
export interface WrittenFile {
  /** The file, in several pieces if it is large; null if there are no rows. The pieces share no memory with anything else. */
  readonly parquet: readonly Uint8Array[] | null
  /** Absent if it has the internal names. */
  readonly names?: RecordNames
  readonly rows: number
  /** Memory that all rows take when they are decoded, roughly. */
  readonly unpackedBytes: number
  /** -1 without rows. */
  readonly minOffset: number
  readonly maxOffset: number
  /** Microseconds since the epoch, null when no row has a timestamp; beyond 2^53 rounded outwards, so that they stay bounds. */
  readonly minTimestampMicros: number | null
  readonly maxTimestampMicros: number | null
  readonly nullCounts: NullCounts
  /** Rows without a template; absent if the file has no typed columns. */
  readonly nullTemplates?: number
  /** Statistics for some of the typed columns; absent if the file has none. */
  readonly columnStats?: readonly ColumnStats[]
  /**
   * Says how the rows were typed, so that the Delta log shows which files need a backfill (`values/auto/marks.ts`). Absent if no row was
   * typed with `auto`.
   */
  readonly marks?: string
  /**
   * Set if the leaves of a struct disagreed about the rows in which it is null. After a merge of a single file, this means that the input
   * was inconsistent.
   */
  readonly hasRaisedLevels?: true
  /** One for each partition, in their order; empty if the file has no column for the partition. */
  readonly slices: readonly FileSlice[]
}

/** What a row group adds to the statistics of its file. */
export interface GroupFacts extends Omit<RowBounds, 'partitions'> {
  readonly slices: readonly FileSlice[]
  readonly nulls: NullCounts
  readonly payloadBytes: number
  /** Rows with a template. */
  readonly templates: number
}

/** Each chunk takes memory until its file ends, and a hundred bytes of the footer, whose size readers limit. */
const extraChunksMax = 30_000

export class TopicFileWriter {
  /** The caller adds rows here. The constructor clears it. */
  readonly columns: RowColumns
  /** Codecs in which producers sent the rows, for the footer. */
  readonly codecs = new ProducerCodecs()
  readonly marks = new FileMarks()
  readonly #layout: Required<Omit<FileLayout, 'changeType' | 'partitionColumn' | keyof StoredForm>> & PageCodec
  readonly #form: StoredForm
  readonly #changeType: ChangeType | undefined
  readonly #beforeCut: (() => void) | undefined
  readonly #page = new PageBuffer()
  readonly #rowGroups: WrittenRowGroup[] = []
  readonly #slices: FileSlice[] = []
  /** By row group; empty for one that no merge would keep. */
  readonly #notes: string[] = []
  #rows = 0
  #bytes = 0
  #unpackedBytes = 0
  #templates = 0
  /** The row group has reached the limit of templates, and goes on all the same. */
  #outgrowsTemplates = false
  #offsets: Range | null = null
  #micros: Range | null = null
  readonly #nulls: Record<TopicColumn, number> = { offset: 0, timestamp: 0, timestampType: 0, key: 0, value: 0, headers: 0 }

  /**
   * `typed`: columns of JSON values, without rows. All leaves must be known before the first row group ends. `beforeCut` is called before each
   * row group ends.
   */
  constructor(columns: RowColumns, layout: FileLayout, typed: TypedColumns | null = null, beforeCut?: () => void) {
    this.#beforeCut = beforeCut
    columns.typed = typed
    columns.startPartition(layout.partitionColumn ?? -1)
    columns.clear()
    this.columns = columns
    this.#layout = {
      compression: layout.compression,
      compressionLevel: layout.compressionLevel ?? 1,
      levels: layout.levels ?? new ColumnLevels(layout.compressionLevel ?? 1),
      rowGroupRows: layout.rowGroupRows ?? rowGroupRowsDefault,
      rowGroupBytes: layout.rowGroupBytes ?? rowGroupBytesDefault,
      packed: layout.packed ?? false,
      fieldIds: layout.fieldIds ?? true,
    }
    this.#changeType = layout.changeType
    this.#form = { names: layout.names, localTimes: layout.localTimes }
  }

  /** Notes a file whose rows are copied as they are. */
  addSource(footer: ParquetFooter): void {
    this.codecs.addFile(footer)
    this.marks.addSource(footer)
  }

  /** The rows that follow belong to this partition. Partitions must ascend. */
  startPartition(partition: number): void {
    if (this.columns.payloadBytes >= this.#layout.rowGroupBytes * borderShare) this.cut()
    this.columns.startPartition(partition)
  }

  /** Whether large row groups get notes, so that merges can keep them. */
  get writesNotes(): boolean {
    return this.#layout.compression === 'zstd' && this.#changeType === undefined
  }

  /** The leaves of each row group, in their order. Call it before the first row, once it is known whether rows have a partition. */
  leaves(): Leaf[] {
    const bounds = { partitions: null, offsets: null, micros: null }
    const codec = { compression: 'none', levels: new ColumnLevels(1) } as const
    return writeRowGroup(this.columns, bounds, codec, this.#page, this.#changeType).chunks.map(({ leaf }) => leaf)
  }

  /** Appends a row group of another file after the rows so far. It must have the `leaves` of this file, in zstd of this level. */
  addKept(group: WrittenRowGroup, facts: GroupFacts, level: number): void {
    this.cut()
    this.#add(group, facts, level)
  }

  /** Ends the row group if it is full. Call it between rows. It invalidates earlier results of `RowColumns.mark`. */
  cutIfFull(): void {
    const { rowGroupRows, rowGroupBytes } = this.#layout
    if (this.columns.rows >= rowGroupRows || this.columns.payloadBytes >= rowGroupBytes) this.cut()
  }

  /**
   * Ends the row group if it has no space for another template, unless rows that are stored as bytes are cheaper. For rewrites, after
   * each row. It invalidates earlier results of `RowColumns.mark`.
   */
  cutAtTemplateLimit(): void {
    const { typed, rows } = this.columns
    if (typed === null || typed.templates.length < templatesMax || this.#outgrowsTemplates) return
    if (this.takesSmallGroups && isWorthNewTemplates(typed, rows)) this.cut()
    else this.#outgrowsTemplates = true
  }

  /** Whether the row group is so large that it has to end after this row, even if that is in the middle of a batch or chunk. */
  get isOverfull(): boolean {
    const { rowGroupRows, rowGroupBytes } = this.#layout
    const { rows, payloadBytes } = this.columns
    return rows >= 2 * Math.max(rowGroupRows, rowGroupRowsDefault) || payloadBytes >= 2 * Math.max(rowGroupBytes, rowGroupBytesDefault)
  }

  /** Bytes of the finished row groups in the file. */
  get bytes(): number {
    return this.#bytes
  }

  /** Number of row groups that are finished. */
  get rowGroups(): number {
    return this.#rowGroups.length
  }

  /** False once the file has far more column chunks than it would have in full row groups. */
  get takesSmallGroups(): boolean {
    const extraGroups = this.#rowGroups.length - this.#unpackedBytes / this.#layout.rowGroupBytes
    return extraGroups * (this.#rowGroups[0]?.chunks.length ?? 0) <= extraChunksMax
  }

  /** Returns the pages of the row groups that were finished since the last call. `finish` then leaves them out of the file. */
  takePages(): Uint8Array[] {
    return this.#rowGroups.flatMap((group, at) => {
      if (group.pages.length > 0) this.#rowGroups[at] = { ...group, pages: [] }
      return group.pages
    })
  }

  /** The argument replaces the layout's, for a file whose rows have decided on its columns. */
  finish({ names = this.#form.names ?? '', localTimes = this.#form.localTimes }: StoredForm = {}): WrittenFile {
    this.cut()
    const local = new Set(localTimes)
    const withZone = (stats: ColumnStats): ColumnStats =>
      local.size > 0 && local.has(pathName(stats.path)) ? { ...stats, isLocal: true } : stats
    const keyValues = new Map(this.codecs.keyValues)
    const marks = this.marks.textFor(this.#rows)
    if (marks !== undefined) keyValues.set(typingKey, marks)
    if (this.#notes.some(note => note !== '')) keyValues.set(notesKey, this.#notes.join(' '))
    if (this.#slices.length > 1) keyValues.set(slicesKey, encodeSlices(this.#slices))
    return {
      parquet:
        this.#rows === 0 ? null : writeTopicFile(this.#rowGroups, this.#layout.compression, keyValues, this.#layout.fieldIds, names, local),
      ...(names !== '' && { names }),
      rows: this.#rows,
      unpackedBytes: this.#unpackedBytes,
      minOffset: this.#offsets?.min ?? -1,
      maxOffset: this.#offsets?.max ?? -1,
      minTimestampMicros: this.#micros === null ? null : outwards(this.#micros.min, -1),
      maxTimestampMicros: this.#micros === null ? null : outwards(this.#micros.max, 1),
      nullCounts: this.#nulls,
      ...(this.columns.typed?.hasTemplates !== true ? {} : { nullTemplates: this.#rows - this.#templates }),
      ...(this.columns.typed?.hasRaisedLevels === true && { hasRaisedLevels: true }),
      ...(this.columns.typed !== null && { columnStats: statsOfChunks(this.#rowGroups).map(withZone) }),
      ...(marks !== undefined && { marks }),
      slices: this.#slices,
    }
  }

  #addSlice(slice: FileSlice): void {
    const last = this.#slices.at(-1)
    if (last === undefined || last.partition < slice.partition) this.#slices.push(slice)
    else if (last.partition === slice.partition && last.lastOffset < slice.firstOffset)
      this.#slices[this.#slices.length - 1] = joined(last, slice)
    else throw new RangeError(`offset ${slice.firstOffset} of partition ${slice.partition} follows ${last.lastOffset} of ${last.partition}`)
  }

  /** Ends the row group, if it has rows. */
  cut(): void {
    const { columns } = this
    if (columns.rows === 0) return
    this.#beforeCut?.()
    // Footer and Delta statistics come from the same figures, so that a check of one covers the other.
    const bounds = { partitions: columns.partitionRange(), offsets: columns.offsetRange(), micros: columns.timestampRange() }
    const templates = columns.typed?.templatesIn(0, columns.rows) ?? 0
    const facts = { ...bounds, slices: columns.slices(), nulls: columns.nullCounts(), payloadBytes: columns.payloadBytes, templates }
    const group = writeRowGroup(columns, bounds, this.#layout, this.#page, this.#changeType)
    this.#add(this.#layout.packed ? packed(group) : group, facts, this.#layout.compressionLevel)
    columns.clear()
    this.#outgrowsTemplates = false
  }

  #add(group: WrittenRowGroup, { offsets, micros, slices, nulls, payloadBytes, templates }: GroupFacts, level: number): void {
    for (const slice of slices) this.#addSlice(slice)
    this.#offsets = union(this.#offsets, offsets)
    this.#micros = union(this.#micros, micros)
    this.#rows += group.rows
    this.#unpackedBytes += payloadBytes + group.rows * rowBytes
    this.#templates += templates
    for (const column of topicColumns) this.#nulls[column] += nulls[column]
    for (const { bytes } of group.chunks) this.#bytes += bytes
    this.#rowGroups.push(group)
    const note = { level, payloadBytes, sliceBytes: slices[0]?.payloadBytes ?? 0, nullHeaders: nulls.headers }
    const isNoted = this.writesNotes && slices.length <= 1 && isWorthKeeping(group.rows, payloadBytes, this.#layout)
    this.#notes.push(isNoted ? printNote({ ...note, pagesChecksum: checksumOf(group.pages) }, group) : '')
  }
}

/** The slice of a partition from one row group followed by that from the next one. */
function joined(a: FileSlice, b: FileSlice): FileSlice {
  const [one, other] = [a.timestamps, b.timestamps]
  return {
    partition: a.partition,
    rows: a.rows + b.rows,
    firstOffset: a.firstOffset,
    lastOffset: b.lastOffset,
    payloadBytes: a.payloadBytes + b.payloadBytes,
    nullValues: a.nullValues + b.nullValues,
    timestamps:
      one === null || other === null
        ? (one ?? other)
        : { minMs: Math.min(one.minMs, other.minMs), maxMs: Math.max(one.maxMs, other.maxMs) },
  }
}

function union(a: Range | null, b: Range | null): Range | null {
  if (a === null || b === null) return a ?? b
  return { min: Math.min(a.min, b.min), max: Math.max(a.max, b.max) }
}

/** Moves an inexact bound outwards, so that it stays a bound. In the range of an int64, doubles are at most 1024 apart. */
function outwards(value: number, direction: 1 | -1): number {
  return Number.isSafeInteger(value) ? value : value + direction * 1024
}
