/** Merges several files of one partition into one and keeps every row as it is; `merge-by-key.ts` leaves rows out. */
import { atOnce } from '../tasks/at-once.ts'
import { pathName } from '../values/schema-growth.ts'
import type { ColumnPath } from '../values/schema-growth.ts'
import { TypedColumns } from '../values/typed-columns.ts'
import type { RangeReader } from './byte-source.ts'
import { NotMergeableError } from './errors.ts'
import { columnChunk, columnMeta } from './format/footer.ts'
import type { RowGroup } from './format/footer.ts'
import { codecNumberOf } from './format/page-codec.ts'
import { numberField, structField } from './format/thrift-compact.ts'
import { hasTemplates, typedSchemaOf } from './format/typed-reader.ts'
import { KeptGroups } from './kept-groups.ts'
import { missingLeaves } from './map-leaves.ts'
import type { MapLeaf, MapLeavesOptions } from './map-leaves.ts'
import { forEachOrdered, groupsInOrder, openFile, rowGroupOffsets } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import { hasPosition } from './positions.ts'
import type { Positions } from './positions.ts'
import { ReadAhead, readsAtOnce } from './read-ahead.ts'
import type { RowColumns } from './row-columns.ts'
import { copyRow, offsetAt } from './row-view.ts'
import type { RowView } from './row-view.ts'
import { rowGroupBytesDefault, rowGroupRowsDefault } from './row-group-sizes.ts'
import { TopicFileWriter } from './topic-file-writer.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'

export interface OffsetMergeOptions extends MapLeavesOptions {
  /** The result has only rows with fromOffset ≤ offset < endOffset. By default it has all rows. */
  readonly fromOffset?: number
  readonly endOffset?: number
  /** Rows at these positions are left out. `partition` is the partition of the files. */
  readonly without?: { readonly positions: Positions; readonly partition: number }
}

/** Merges take seconds, so they pause for other jobs. */
export interface Pauses {
  /** Lets other jobs use the thread. Called after every quarter of a row group. */
  readonly pause?: (() => Promise<void>) | undefined
}

/** Throws NotMergeableError, ParquetFormatError, UnsupportedColumnError, and whatever a reader rejects with. */
export async function mergeByOffset(
  readers: readonly RangeReader[],
  wanted: FileLayout & OffsetMergeOptions & Pauses,
  columns: RowColumns,
): Promise<WrittenFile> {
  const ahead = new ReadAhead()
  const files = await openMergeable(readers.map(reader => ahead.reader(reader)))
  const layout = layoutFor(files, wanted)
  const writer = new TopicFileWriter(columns, { ...mergedLayout, ...layout }, typedColumnsOf(files, [], layout.mapLeaves))
  for (const { footer } of files) writer.addSource(footer)
  const { fromOffset = 0, endOffset = Number.MAX_SAFE_INTEGER, without } = layout
  ahead.expect(groupsInOrder(files, { fromOffset, endOffset, partitionColumn: layout.partitionColumn }))
  const kept = without === undefined ? new KeptGroups(files, writer, { ...mergedLayout, ...layout }) : undefined
  await forEachOrdered(files, { ...wholeFile(layout, writer, kept), fromOffset, endOffset }, (view, order) => {
    for (const row of order)
      if (without === undefined || !hasPosition(without.positions, without.partition, offsetAt(view, row)!)) writeRow(view, row, writer)
    return true
  })
  return await finishMerged(writer, files, layout)
}

/**
 * Copies a row to the result, and ends an overfull row group: the chunks in which rows are read are planned by stored sizes, but decoded
 * rows may be far larger.
 */
export function writeRow(view: RowView, row: number, writer: TopicFileWriter): void {
  copyRow(view, row, offsetAt(view, row)!, writer.columns)
  writer.cutAtTemplateLimit()
  if (writer.isOverfull) writer.cutIfFull()
}

/** Merged files are kept for long, so a better ratio is worth some time. They are large, so their pages are packed. */
export const mergedLayout = { compressionLevel: 3, packed: true } as const

/** Limit on the uncompressed size of the pages that a merge may rewrite with a weaker codec. */
const EXPANDED_BYTES_MAX = 64 * 1024 * 1024

/**
 * Returns `wanted`, with the stronger codec of the inputs if the result could otherwise be far larger than they are. Merges are planned by
 * the sizes of the input files, and the result is built in memory.
 */
export function layoutFor<T extends FileLayout>(files: readonly OpenFile[], wanted: T): T {
  if (wanted.compression === 'zstd') return wanted
  const plainBytes = { snappy: 0, stronger: 0 }
  for (const { struct } of files
    .flatMap(({ footer }) => footer.rowGroups)
    .values()
    .flatMap(({ chunks }) => chunks)) {
    const meta = structField(struct, columnChunk.metaData)!
    const codec = numberField(meta, columnMeta.codec)
    if (codec !== codecNumberOf('none'))
      plainBytes[codec === codecNumberOf('snappy') ? 'snappy' : 'stronger'] += numberField(meta, columnMeta.uncompressedBytes) ?? 0
  }
  if (plainBytes.stronger > EXPANDED_BYTES_MAX) return { ...wanted, compression: 'zstd' }
  return plainBytes.snappy > EXPANDED_BYTES_MAX ? { ...wanted, compression: 'snappy' } : wanted
}

/**
 * Returns the options for `forEachOrdered` to read all rows in chunks of a quarter of a row group. Between chunks, `writer` may end a row
 * group and other jobs may use the thread. The row groups that `kept` takes are not read in chunks.
 */
export function wholeFile(layout: FileLayout & Pauses, writer: TopicFileWriter, kept?: KeptGroups) {
  const { rowGroupBytes = rowGroupBytesDefault, rowGroupRows = rowGroupRowsDefault } = layout
  const chunkRows = Math.max(1, Math.floor(rowGroupRows / 4))
  const betweenChunks = async (): Promise<boolean> => {
    writer.cutIfFull()
    await layout.pause?.()
    return true
  }
  const { partitionColumn } = layout
  const rows = { fromOffset: 0, endOffset: Number.MAX_SAFE_INTEGER, partitionColumn, asStored: true }
  const takesWhole = kept && ((file: OpenFile, group: RowGroup) => kept.keep(file, group, partitionColumn))
  return { ...rows, chunkBytes: rowGroupBytes / 4, chunkRows, betweenChunks, takesWhole }
}

/**
 * Opens files to rewrite them. Throws NotMergeableError if that would lose something; also ParquetFormatError, UnsupportedColumnError, and
 * whatever a reader rejects with.
 */
export async function openMergeable(readers: readonly RangeReader[]): Promise<OpenFile[]> {
  const files: OpenFile[] = []
  await atOnce(readsAtOnce, [...readers.entries()], async ([at, reader]) => void (files[at] = await openFile(reader)))
  for (const file of files) {
    const withoutOffset = (await rowGroupOffsets(file)).reduce((sum, group) => sum + group.rowsWithoutOffset, 0)
    if (withoutOffset > 0) throw new NotMergeableError(`${withoutOffset} rows without an offset would be lost`)
  }
  return files
}

/**
 * Finishes the result of a merge, and copies in the columns of `inputs` that the writer cannot write, except those named in `own`. Throws
 * NotMergeableError, ParquetFormatError, UnsupportedColumnError, and whatever a reader rejects with.
 */
export async function finishMerged(
  writer: TopicFileWriter,
  inputs: readonly OpenFile[],
  layout: FileLayout & Pauses,
  own: readonly string[] = [],
): Promise<WrittenFile> {
  const written = writer.finish(layout)
  const names = new Set(inputs.flatMap(({ footer }) => (footer.rows === 0 ? [] : typedSchemaOf(footer).unsupported)))
  for (const name of own) names.delete(name)
  if (names.size === 0 || written.parquet === null) return written
  const { carryColumns } = await import('./foreign/other-columns.ts')
  const columnStats = written.columnStats?.filter(({ path }) => !names.has(path[0]!)) ?? []
  return { ...written, columnStats, parquet: [await carryColumns(written.parquet, inputs, names, layout)] }
}

/** Creates buffers for the typed columns of all files, or returns null if there are none. Throws NotMergeableError on a type conflict. */
export function typedColumnsOf(
  files: readonly OpenFile[],
  doubles: readonly ColumnPath[] = [],
  mapLeaves: readonly MapLeaf[] = [],
): TypedColumns | null {
  const columns = new TypedColumns(files.some(({ footer }) => hasTemplates(footer)))
  try {
    const carried = new Set(doubles.length === 0 ? [] : files.flatMap(({ footer }) => typedSchemaOf(footer).unsupported))
    if (doubles.some(path => carried.has(path[0]!))) throw new NotMergeableError('a column with fields of other programs keeps its types')
    const widened = new Set(doubles.map(pathName))
    for (const { type, path } of files.flatMap(({ footer }) => typedSchemaOf(footer).leaves))
      columns.leaf(widened.has(pathName(path)) ? 'double' : type, path)
    for (const { type, path } of files.flatMap(({ footer }) => missingLeaves(footer, mapLeaves))) columns.leaf(type, path)
  } catch (error) {
    if (error instanceof RangeError) throw new NotMergeableError(error.message)
    throw error
  }
  return columns.leaves.length > 0 || columns.hasTemplates ? columns : null
}
