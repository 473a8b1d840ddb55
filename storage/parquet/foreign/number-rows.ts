/**
 * Rewrites rows that another program has appended to a topic's table, giving them partitions and offsets and keeping all their columns. The
 * columns of the topic schema go through our writer. All others go through the Parquet library, which knows every type, and are put beside
 * ours.
 */
import type { Vector } from 'apache-arrow'
import type { RangeReader } from '../byte-source.ts'
import { foreignMark, unmarkedMark, untypedMark } from '../../values/auto/marks.ts'
import type { ValueField } from '../../values/value-fields.ts'
import { withNamesOf } from './column-names.ts'
import { withTypesOf } from './column-types.ts'
import { NotMergeableError } from '../errors.ts'
import { statsOfFooter } from '../format/column-stats.ts'
import { concatenate, footerOf, sideBySide, topicFooter } from '../format/footer.ts'
import type { RowGroup } from '../format/footer.ts'
import type { PageCompression } from '../format/page-codec.ts'
import { templateColumn } from '../format/typed-chunks.ts'
import type { DeltaField } from './json-text.ts'
import { rowsThatPrint, templateOf } from './messages/message-templates.ts'
import { RowMessages, structsOf, withKeys } from './messages/row-messages.ts'
import type { KeyFields, MessageSchema } from './messages/row-messages.ts'
import type { Pauses } from '../merge.ts'
import { fileWith } from '../ordered-rows.ts'
import type { OpenFile } from '../ordered-rows.ts'
import { arraysOf, piecesOf, writeColumns } from './other-columns.ts'
import type { RowSpan } from '../parquet-library.ts'
import { partitionOfKey } from './partitioner.ts'
import type { RowColumns } from '../row-columns.ts'
import { addTemplates } from './row-templates.ts'
import type { SchemaRows } from './row-templates.ts'
import { copyRow, lengthAt, offsetAt, partitionAt } from '../row-view.ts'
import type { RowView } from '../row-view.ts'
import { bytesOf } from './cell-printers.ts'
import { documentPrinter } from './selected-cells.ts'
import { SpanReader } from './span-reader.ts'
import { TopicFileWriter } from '../topic-file-writer.ts'
import type { WrittenFile } from '../topic-file-writer.ts'
import { topicColumns } from '../topic-schema.ts'
import type { RecordNames } from '../../record-names.ts'
import { readFooter } from '../byte-source.ts'

/** Which rows of a file are new, and to which partitions they belong. */
export interface RowPlacement {
  /** Those of the table. Default: the internal ones. */
  readonly names?: RecordNames
  /** For each partition of the topic: rows with an offset below this keep it. All zero if every row of the file is new. */
  readonly keptBelow: Float64Array
  /** The partition that the Delta log names for the file; null if it names none. */
  readonly filePartition: number | null
  /** The partition of rows with neither a partition nor a key. */
  readonly defaultPartition: number
  readonly keyFields?: KeyFields | undefined
}

export interface CountOptions extends RowPlacement {
  /** The rows of a file with more `decodedBytes` are not counted. */
  readonly decodedBytesMax?: number
}

export interface NewRows {
  /** Number of new rows by partition. */
  readonly counts: ReadonlyMap<number, number>
  readonly withoutKey: number
  readonly rowGroups: number
  /** Size of all rows of the file, roughly, once they are decoded. Tiny row groups count as larger, because each becomes a file. */
  readonly decodedBytes: number
}

export interface NumberRowsOptions extends RowPlacement {
  /** Index of the row group to write. */
  readonly rowGroup: number
  /** Offset of the next new row, by partition. */
  readonly nextOffsets: ReadonlyMap<number, number>
  /** Columns that make up the value of a new row that has none. */
  readonly fields: readonly DeltaField[]
  /** A further column with the values of new rows. It is not copied. */
  readonly addedValueColumn?: string | undefined
  /** Whether the table has the column of templates. */
  readonly hasTemplates?: boolean
  /** The schema for serializing these values, and the typed columns of the table. Without a schema the values are JSON. */
  readonly schema?: (MessageSchema & { readonly columns: readonly ValueField[] }) | undefined
  /** Time of new rows without one, Unix milliseconds. */
  readonly timestampMs: number
  /** False if the table is partitioned by `partition`. */
  readonly sharesFiles: boolean
  /** Partitions per shard. Only partitions of one shard share a file; by default all do. */
  readonly shardWidth?: number
  readonly compression: PageCompression
}

export interface NumberedFile extends WrittenFile {
  /** The partition of the file's first row. */
  readonly partition: number
}

export interface NumberedRows {
  readonly files: readonly NumberedFile[]
  readonly nextOffsets: ReadonlyMap<number, number>
}

/** Estimated bytes of a decoded row besides its values. */
const ROW_BYTES = 32
/** Half of the offsets that one batch can span. */
const FILE_ROWS_MAX = 2 ** 30
/** The new files of a row group are in memory together, compressed. */
const GROUP_DECODED_BYTES_MAX = 4 * 1024 ** 3
const GROUP_STORED_BYTES_MAX = 256 * 1024 * 1024
const GROUP_BYTES_MIN = 64 * 1024
/** Maximum number of slices (the rows of one partition in one `Piece`) of a file. The commit lists each, and must stay readable. */
const SLICES_MAX = 250_000
const EMPTY_DOCUMENT_BYTES = '{}'.length
const placingColumns: ReadonlySet<string> = new Set(['partition', 'offset', 'key'])
const valueColumns: ReadonlySet<string> = new Set(['partition', 'offset', 'value'])
const nothingBySchema: SchemaRows = { values: new Map(), templates: new Map(), prefix: new Uint8Array(0) }
const ownColumns: ReadonlySet<string> = new Set(['partition', ...topicColumns])

/** Rows that are decoded together. */
interface Piece {
  readonly view: RowView
  /** The same rows as `view`, with the keys that new rows get. */
  readonly keyed: RowView
  /** The columns that the topic schema does not have. */
  readonly vectors: ReadonlyMap<string, Vector>
  readonly bySchema: SchemaRows
}

/** Rows of one partition in a piece. */
interface PartitionRows {
  /** Rows by the offset that they keep. */
  readonly kept: Map<number, number>
  readonly added: number[]
  /** Set by `keptApart`. */
  readonly isEdited?: boolean
}

type Placed = readonly [partition: number, rows: PartitionRows]

/** Counts the rows that need an offset. Throws ParquetFormatError, UnsupportedColumnError, NotMergeableError, and what the reader throws. */
export async function countNewRows(reader: RangeReader, placement: CountOptions & Pauses): Promise<NewRows> {
  const keyFields = placement.keyFields === undefined ? [] : [placement.keyFields.field]
  const file = await openAppended(reader, keyFields, placement)
  const spans = new SpanReader(reader, file.footer)
  const { rowGroups } = file.footer
  const rows = rowGroups.reduce((sum, group) => sum + group.rows, 0)
  if (rows > FILE_ROWS_MAX) throw new NotMergeableError(`the file has ${rows} rows`)
  const sizes = rowGroups.map(group => Math.max(GROUP_BYTES_MIN, group.decodedBytes + group.rows * ROW_BYTES))
  if (sizes.some(bytes => bytes > GROUP_DECODED_BYTES_MAX))
    throw new NotMergeableError(`a row group has more than ${GROUP_DECODED_BYTES_MAX} bytes when it is decoded`)
  const counts = new Map<number, number>()
  const decodedBytes = sizes.reduce((sum, bytes) => sum + bytes, 0)
  let withoutKey = 0
  let slices = 0
  for (const group of decodedBytes > (placement.decodedBytesMax ?? Infinity) ? [] : rowGroups) {
    if (group.end - group.start > GROUP_STORED_BYTES_MAX)
      throw new NotMergeableError(`a row group has more than ${GROUP_STORED_BYTES_MAX} bytes`)
    for (const span of piecesOf(group)) {
      const keys = withTypesOf(keyFields, await spans.vectors(group, name => name === keyFields[0]?.physicalName, span))
      await spans.withView(
        group,
        name => placingColumns.has(name),
        span,
        stored => {
          const view = withKeys(stored, placement.keyFields, keys)
          for (const [partition, { added }] of place(view, deletedIn(file, group, span), placement)) {
            slices++
            if (added.length > 0) counts.set(partition, (counts.get(partition) ?? 0) + added.length)
            for (const row of added) if (lengthAt(view.key, row) < 0) withoutKey++
          }
        },
      )
      if (slices > SLICES_MAX) throw new NotMergeableError('the file has too many rows for so many partitions: append smaller files')
      await placement.pause?.()
    }
  }
  return { counts, withoutKey, rowGroups: rowGroups.length, decodedBytes }
}

/** Writes one row group as one file for each piece and shard, sorted by partition and offset. `columns` is working memory. Throws as `countNewRows`. */
export async function numberRows(reader: RangeReader, options: NumberRowsOptions & Pauses, columns: RowColumns): Promise<NumberedRows> {
  const fields = options.keyFields === undefined ? options.fields : [...options.fields, options.keyFields.field]
  const file = await openAppended(reader, fields, options)
  const spans = new SpanReader(reader, file.footer)
  const group = file.footer.rowGroups[options.rowGroup]!
  const nextOffsets = new Map(options.nextOffsets)
  const files: NumberedFile[] = []
  for (const span of piecesOf(group)) {
    const others = await spans.vectors(group, name => !ownColumns.has(name), span)
    // Writers fill columns that they do not know with nulls, and a missing column means the same.
    const vectors = new Map([...withTypesOf(fields, others)].filter(([, vector]) => vector.nullCount < vector.length))
    const messages = vectors.get(options.addedValueColumn ?? '')
    vectors.delete(options.addedValueColumn ?? '')
    const withoutValue = (view: RowView): number[] =>
      [...place(view, deletedIn(file, group, span), options).values()].flatMap(({ added }) =>
        added.filter(row => lengthAt(view.value, row) < 0),
      )
    const ofColumns =
      options.schema === undefined
        ? nothingBySchema
        : serialized(await spans.withView(group, name => valueColumns.has(name), span, withoutValue), vectors, options)
    const bySchema = messages === undefined ? ofColumns : withValuesOf(messages, ofColumns)
    const halves = await spans.withView(
      group,
      name => ownColumns.has(name),
      span,
      view => {
        if (options.hasTemplates === true) addTemplates(vectors, view, options.fields, bySchema)
        const keyed = withKeys(view, options.keyFields, vectors)
        const partitions = [...place(keyed, deletedIn(file, group, span), options)].sort(([a], [b]) => a - b)
        const width = options.sharesFiles ? (options.shardWidth ?? Infinity) : 1
        const parts = [...Map.groupBy(partitions, ([partition]) => Math.floor(partition / width)).values()]
        return parts
          .flatMap(part => (options.hasTemplates === true ? keptApart(part, view, vectors) : [part]))
          .map(part => writeOwnColumns({ view, keyed, vectors, bySchema }, part, nextOffsets, options, columns))
      },
    )
    for (const { written, order } of halves) files.push(withOtherColumns(written, vectors, order, options))
    await options.pause?.()
  }
  return { files, nextOffsets }
}

/**
 * Serializes the values of new rows as Avro or Protobuf. With a JSON Schema, values are built like other JSON, and only the prefix is
 * returned.
 */
function serialized(rows: readonly number[], vectors: ReadonlyMap<string, Vector>, options: NumberRowsOptions): SchemaRows {
  const { schema, prefix, columns } = options.schema!
  if (schema === 'json') return { ...nothingBySchema, prefix }
  const messages = new RowMessages({ schema, prefix })
  const structAt = structsOf(options.fields, vectors)
  const values = new Map<number, Uint8Array>()
  for (const row of rows) {
    const struct = vectors.get(templateColumn)?.isValid(row) === true ? null : structAt(row)
    if (struct !== null) values.set(row, messages.of(struct))
  }
  const [first] = values.values()
  const template =
    first === undefined || schema === 'none' || options.hasTemplates !== true ? null : templateOf(schema, columns, first, prefix.length)
  const printed = template === null ? [] : rowsThatPrint(template, values, vectors)
  for (const row of printed) values.delete(row)
  return { ...nothingBySchema, values, templates: new Map(printed.map(row => [row, template!])) }
}

function withValuesOf(column: Vector, rows: SchemaRows): SchemaRows {
  const values = new Map(rows.values)
  for (let row = 0; row < column.length; row++) if (column.isValid(row)) values.set(row, column.get(row) as Uint8Array)
  return { ...rows, values, templates: new Map(rows.templates.entries().filter(([row]) => !column.isValid(row))) }
}

/** Opens a file whose columns may be spelled in another case than those of the topic schema and `fields`. */
async function openAppended(reader: RangeReader, fields: readonly DeltaField[], { names = '' }: RowPlacement): Promise<OpenFile> {
  const file = fileWith(reader, await readFooter(reader, bytes => topicFooter(bytes, names)))
  const own = [...ownColumns, templateColumn].map(physicalName => ({ physicalName }))
  return { ...file, footer: withNamesOf([...own, ...fields], withNamesOf(own, file.footer)) }
}

/** Returns the rows by partition. Of two rows with the same offset, the second one is new. */
function place(view: RowView, isDeleted: (row: number) => boolean, placement: RowPlacement): Map<number, PartitionRows> {
  const { keptBelow, filePartition, defaultPartition } = placement
  const { key } = view
  const byKey = (row: number): number =>
    key === null || lengthAt(key, row) < 0
      ? defaultPartition
      : partitionOfKey(key.bytes.subarray(key.offsets[row], key.offsets[row + 1]), keptBelow.length)
  const partitions = new Map<number, PartitionRows>()
  for (let row = 0; row < view.rows; row++) {
    if (isDeleted(row)) continue
    const named = filePartition ?? partitionAt(view, row) ?? -1
    const exists = named >= 0 && named < keptBelow.length
    const partition = exists ? named : byKey(row)
    let rows = partitions.get(partition)
    if (rows === undefined) partitions.set(partition, (rows = { kept: new Map(), added: [] }))
    const offset = offsetAt(view, row) ?? -1
    if (exists && offset >= 0 && offset < keptBelow[partition]! && !rows.kept.has(offset)) rows.kept.set(offset, row)
    else rows.added.push(row)
  }
  return partitions
}

/** If rows that were records before may have been updated, they get a file of their own, in which a backfill looks for updates. */
function keptApart(partitions: readonly Placed[], view: RowView, vectors: ReadonlyMap<string, Vector>): (readonly Placed[])[] {
  const hasBytes = partitions.some(([, { kept }]) => kept.values().some(row => lengthAt(view.value, row) >= 0))
  if (!hasBytes || vectors.size === 0) return [partitions]
  const old = partitions.flatMap(([at, { kept }]): Placed[] => (kept.size === 0 ? [] : [[at, { kept, added: [], isEdited: true }]]))
  const fresh = partitions.flatMap(([at, { added }]): Placed[] => (added.length === 0 ? [] : [[at, { kept: new Map(), added }]]))
  return fresh.length === 0 ? [old] : [old, fresh]
}

/** Advances `nextOffsets`. `order` has the row of the piece for each row of the file. */
function writeOwnColumns(
  { view, keyed, vectors, bySchema }: Piece,
  partitions: readonly Placed[],
  nextOffsets: Map<number, number>,
  { fields, timestampMs, sharesFiles, compression, names }: NumberRowsOptions,
  columns: RowColumns,
): { readonly written: NumberedFile; readonly order: Int32Array } {
  const writer = new TopicFileWriter(columns, { compression, names, rowGroupBytes: Infinity })
  if (partitions[0]![1].isEdited === true) writer.marks.add([untypedMark, foreignMark, unmarkedMark])
  const documentAt = bytesOf(documentPrinter(fields, vectors, { partitionValues: {} }))
  const templates = vectors.get(templateColumn)
  const valueOf = (row: number): Uint8Array | null => {
    if (lengthAt(view.value, row) >= 0 || templates?.isValid(row) === true) return null
    if (bySchema.values.has(row)) return bySchema.values.get(row)!
    const document = documentAt(row)!
    if (document.length <= EMPTY_DOCUMENT_BYTES) return null
    return bySchema.prefix.length === 0 ? document : Buffer.concat([bySchema.prefix, document])
  }
  const order: number[] = []
  for (const [partition, { kept, added }] of partitions) {
    if (sharesFiles) writer.startPartition(partition)
    for (const offset of Float64Array.from(kept.keys()).sort()) {
      order.push(kept.get(offset)!)
      copyRow(view, kept.get(offset)!, offset, columns)
    }
    if (added.length === 0) continue
    let offset = nextOffsets.get(partition)!
    for (const row of added) {
      order.push(row)
      copyRow(keyed, row, offset++, columns, { timestampMs, value: valueOf(row) })
    }
    nextOffsets.set(partition, offset)
  }
  return { written: { ...writer.finish(), partition: partitions[0]![0] }, order: Int32Array.from(order) }
}

function withOtherColumns(
  written: NumberedFile,
  vectors: ReadonlyMap<string, Vector>,
  order: Int32Array,
  options: NumberRowsOptions,
): NumberedFile {
  if (vectors.size === 0) return written
  const others = writeColumns([arraysOf(vectors)], { from: new Int32Array(order.length), rows: order }, options)
  const columnStats = statsOfFooter(footerOf(others, bytes => topicFooter(bytes, options.names ?? '')))
  const whole = { ...written, columnStats, parquet: [sideBySide(concatenate(written.parquet!), [others])] }
  const templates = vectors.get(templateColumn)
  if (templates === undefined) return whole
  // A row with a template is no tombstone.
  const templatesIn = (rows: Int32Array): number => rows.reduce((count, row) => count + Number(templates.isValid(row)), 0)
  let at = 0
  const slices = written.slices.map(slice => ({
    ...slice,
    nullValues: Math.max(0, slice.nullValues - templatesIn(order.subarray(at, (at += slice.rows)))),
  }))
  return { ...whole, slices, nullTemplates: order.length - templatesIn(order) }
}

function deletedIn({ deleted, footer }: OpenFile, group: RowGroup, span: RowSpan): (row: number) => boolean {
  const first = footer.rowGroups.slice(0, group.index).reduce((sum, { rows }) => sum + rows, span.start)
  return row => deleted?.has(first + row) === true
}
