/**
 * Backfills the rows of a data file: each row is turned into the bytes that consumers get, and these are encoded as a flush would now. So
 * another program's update survives, also of a row that is stored as bytes (`updated-rows.ts`). Columns that only other programs fill are copied.
 * The result replaces the only copy of the messages, so each of them is printed back and compared.
 */
import { foreignMark } from '../values/auto/marks.ts'
import { ValueEncoder } from '../values/value-encoder.ts'
import type { TypedValues, ValueOptions } from '../values/value-encoder.ts'
import type { ColumnPath } from '../values/value-fields.ts'
import { localTimesIn } from '../values/local-times.ts'
import type { RangeReader } from './byte-source.ts'
import { NotMergeableError } from './errors.ts'
import { marksOf } from './file-marks.ts'
import type { ParquetFooter } from './format/footer.ts'
import { typedSchemaOf } from './format/typed-schema.ts'
import { RowGroupCache } from './row-group-cache.ts'
import type { FileWithCachedGroups } from './row-group-cache.ts'
import { finishMerged, layoutFor, mergedLayout, openMergeable, wholeFile } from './merge.ts'
import type { Pauses } from './merge.ts'
import { forEachOrdered } from './ordered-rows.ts'
import { OtherLeaves } from './other-leaves.ts'
import type { RowColumns } from './row-columns.ts'
import { copyRow, offsetAt } from './row-view.ts'
import { StoredRecord } from './stored-record.ts'
import { TopicFileWriter } from './topic-file-writer.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'
import { UpdatedRows, mayHaveUpdates } from './updated-rows.ts'
import type { Edits } from './updated-rows.ts'

/** A row of a file. `partition` is an index into `BackfillOptions.partitions`. */
export interface RowPlace {
  readonly partition: number
  readonly offset: number
}

export interface BackfillOptions {
  readonly values: ValueOptions
  /** The partitions in the file, ascending. `[null]` if the table is partitioned by `partition`. */
  readonly partitions: readonly (number | null)[]
  readonly from: RowPlace
  /** The result ends with the row group that reaches this size. */
  readonly bytesMax: number
  /**
   * The leaf columns to copy from the source, because other programs have written their values: `BackfilledFile.carried` of the last
   * attempt.
   */
  readonly carried: readonly ColumnPath[]
  /** Set if another program has ever updated or deleted rows of the table. */
  readonly edits?: Edits | undefined
}

export interface BackfilledFile extends WrittenFile {
  readonly values: TypedValues
  /** The first row that did not fit into this file. */
  readonly next: RowPlace | null
  /** The leaves whose values other programs have written. */
  readonly carried: readonly ColumnPath[]
  /** The top-level columns of the source that have values outside of the `carried` leaves. */
  readonly filled: readonly string[]
  /** Number of rows with a schema, whose defaults are filled in again. That undoes other programs' updates of such values. */
  readonly rederivedRows: number
}

/** Throws NotMergeableError, ParquetFormatError, UnsupportedColumnError, and whatever `reader` rejects with. */
export async function backfill(
  reader: RangeReader,
  wanted: FileLayout & BackfillOptions & Pauses,
  columns: RowColumns,
): Promise<BackfilledFile> {
  const file: FileWithCachedGroups = { ...(await openMergeable([reader]))[0]!, cachedGroups: new Map() }
  const layout = layoutFor([file], wanted)
  const { values: options, partitions, from, bytesMax } = layout
  const values = new ValueEncoder({ ...options, isBackfill: true, checksAll: true })
  const others = new OtherLeaves(values.columns, layout.carried, marksOf(file.footer).includes(foreignMark))
  const isPlain = options.format === 'bytes' && options.keyFormat === undefined && layout.carried.length === 0
  const writer = new TopicFileWriter(columns, { ...mergedLayout, ...layout }, isPlain ? null : values.columns, () => {
    values.cut()
    others.noteEncoded()
  })
  writer.codecs.addFile(file.footer)
  const record = new StoredRecord()
  const updates = layout.edits !== undefined && mayHaveUpdates(file.footer) ? new UpdatedRows(options, layout.edits) : null
  const groupCache = new RowGroupCache()
  const rest: { next: RowPlace | null } = { next: null }
  let rederivedRows = 0
  for (let index = from.partition; index < partitions.length && rest.next === null; index++) {
    const partition = partitions[index] ?? undefined
    if (partition !== undefined) {
      writer.startPartition(partition)
      groupCache.begin(file, partition)
    }
    const rows = { ...wholeFile(layout, writer), fromOffset: index === from.partition ? from.offset : 0, partitionColumn: partition }
    await forEachOrdered([file], rows, (view, order) => {
      const bare = { ...view, value: null, typed: null }
      record.open(view)
      others.open(view.typed)
      for (const row of order) {
        const offset = offsetAt(view, row)!
        if (writer.bytes >= bytesMax || values.columns.items.endsFile) rest.next = { partition: index, offset }
        if (rest.next !== null) return false
        record.read(row)
        if (updates?.has(view, row, record) === true) record.readFromColumns(row)
        if (record.schemaId !== undefined) rederivedRows++
        const isTyped = values.take(record, columns.rows, record.schemaId)
        others.copy(columns.rows, row)
        copyRow(bare, row, offset, columns, isTyped || record.valueStart < 0 ? undefined : { timestampMs: -1, value: record.value })
        writer.cutAtTemplateLimit()
        writer.cutIfFull()
      }
      return true
    })
    if (partition !== undefined) groupCache.end(file, partition)
  }
  for (const group of file.cachedGroups.values()) group.drop()
  writer.marks.add([...values.marks, ...(layout.carried.length > 0 ? [foreignMark] : [])])
  const { unsupported } = typedSchemaOf(file.footer)
  const own = unsupported.filter(name => isEncodedAnew(name, file.footer, values.columns.leaves))
  writer.cut()
  const result = values.result()
  const localTimes = localTimesIn([...options.table, ...result.added], layout.localTimes)
  const written = await finishMerged(writer, [file], { ...layout, localTimes }, own)
  const settled = others.settle(result)
  const filled = settled.filled.filter(name => own.includes(name) || !unsupported.includes(name))
  return { ...written, next: rest.next, ...settled, filled, rederivedRows }
}

/**
 * Whether the backfill encodes message fields into a column that merges would copy unchanged. A copy would keep the old types and meanings.
 * Throws NotMergeableError if the column also has fields that only a copy can preserve.
 */
function isEncodedAnew(name: string, footer: ParquetFooter, encoded: readonly { readonly path: ColumnPath }[]): boolean {
  if (!encoded.some(({ path }) => path[0] === name)) return false
  const known = typedSchemaOf(footer).leaves.filter(({ path }) => path[0] === name).length
  if (known === 0) return false
  if (footer.rowGroups.some(({ chunks }) => chunks.filter(({ column }) => column === name).length > known))
    throw new NotMergeableError(`another program has added a field to the column ${name} whose type Bayou cannot write`)
  return true
}
