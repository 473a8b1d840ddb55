/**
 * Log compaction (Kafka: `cleanup.policy=compact`) in three steps over the files of a partition: the last offsets of keys are collected,
 * files are searched for rows that they supersede, and those files are written again without them. Rows without a key, and rows
 * outside of `fromOffset` and `endOffset`, always stay.
 */
import type { RangeReader } from './byte-source.ts'
import { NotMergeableError } from './errors.ts'
import type { RowGroup } from './format/footer.ts'
import { KeyOffsets } from './key-offsets.ts'
import { finishMerged, layoutFor, mergedLayout, openMergeable, typedColumnsOf, wholeFile, writeRow } from './merge.ts'
import type { Pauses } from './merge.ts'
import { isCleared } from './needed-tombstones.ts'
import { forEachOrdered, openFile, rowsOf } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import type { RowSpan } from './parquet-library.ts'
import type { RowColumns } from './row-columns.ts'
import type { RowGroupReader } from './row-group-reader.ts'
import { isTombstone, keyAt, lengthAt, offsetAt } from './row-view.ts'
import type { RowView } from './row-view.ts'
import { rowGroupBytesDefault, rowGroupRowsDefault } from './row-group-sizes.ts'
import { TopicFileWriter } from './topic-file-writer.ts'
import type { FileLayout, WrittenFile } from './topic-file-writer.ts'
import type { TopicColumn } from './topic-schema.ts'

interface OfPartition {
  /** Only rows with this value in the column `partition`. Absent for tables that are partitioned by it. */
  readonly partitionColumn?: number | undefined
}

export interface CollectKeysOptions extends OfPartition {
  /** The shared memory of a `KeyOffsets`, the hash table from each key to its last offset, in which the keys are noted. */
  readonly keys: SharedArrayBuffer
  /** Only keys of rows with from ≤ offset < end are noted. */
  readonly fromOffset: number
  readonly endOffset: number
}

interface KeysInUse {
  /** Memory of a `KeyOffsets`. */
  readonly keys: SharedArrayBuffer
  /** Only rows with from ≤ offset < end are dropped. */
  readonly fromOffset?: number
  readonly endOffset: number
  /**
   * Memory of the `KeyOffsets` from a search for tombstones that must stay (`needed-tombstones.ts`). If set, a tombstone may be dropped
   * only if the search has looked for its key and found no older row.
   */
  readonly cleared?: SharedArrayBuffer | undefined
}

export interface SupersededOptions extends KeysInUse, OfPartition {
  /** Whether tombstones are counted, for which values must be read too. */
  readonly withTombstones: boolean
  /** Counting may stop once all counts have reached this. */
  readonly enough?: number
}

export interface KeyMergeOptions extends KeysInUse {
  /** Whether tombstones (null value) are dropped as well. Only safe when no row of their keys is left at lower offsets. */
  readonly dropTombstones: boolean
  /** Writes the rows that are dropped instead of those that stay. */
  readonly droppedOnly?: boolean
}

/** Numbers of rows below `endOffset`. */
export interface SupersededRows {
  /** Rows that have a later row with the same key. */
  readonly superseded: number
  /** Tombstones that may be dropped; null if they were not counted. */
  readonly tombstones: number | null
}

export interface KeyMergedFile extends WrittenFile {
  /** Number of rows that are dropped, also if the file contains them (`droppedOnly`). */
  readonly dropped: number
}

/**
 * Returns the offset up to which all keys are noted: `endOffset`, or less if the map is full.
 *
 * Throws ParquetFormatError, UnsupportedColumnError, and whatever a reader rejects with.
 */
export async function collectKeys(readers: readonly RangeReader[], options: CollectKeysOptions): Promise<number> {
  const { keys, fromOffset, endOffset, partitionColumn } = options
  const map = new KeyOffsets(keys)
  let end = endOffset
  const files = await Promise.all(readers.map(openFile))
  await forEachOrdered(files, { ...narrow, columns: keyColumns, partitionColumn, fromOffset, endOffset }, (view, order) => {
    const { key } = view
    for (let i = 0; i < order.length; i++) {
      const row = order[i]!
      const offset = offsetAt(view, row)!
      if (lengthAt(key, row) < 0 || map.put(key!.bytes, offset, key!.offsets[row], key!.offsets[row + 1])) continue
      end = offset
      return false
    }
    return true
  })
  return end
}

/** Counts the superseded rows of a file. Returns null if `mergeByKey` could not rewrite the file. Throws like `collectKeys`. */
export async function countSuperseded(
  reader: RangeReader,
  { keys, fromOffset = 0, endOffset, cleared, withTombstones, enough = Infinity, partitionColumn }: SupersededOptions,
): Promise<SupersededRows | null> {
  const map = new KeyOffsets(keys)
  const mayLeave = tombstoneTest(cleared)
  let superseded = 0
  let tombstones = 0
  let files: OpenFile[]
  try {
    files = await openMergeable([reader])
  } catch (error) {
    if (error instanceof NotMergeableError) return null
    throw error
  }
  const columns = withTombstones ? keyAndValueColumns : keyColumns
  await forEachOrdered(files, { ...narrow, columns, partitionColumn, fromOffset, endOffset }, (view, order) => {
    for (const row of order) {
      if (isSuperseded(view, row, map)) superseded++
      if (withTombstones && mayLeave(view, row)) tombstones++
      if (superseded >= enough && (!withTombstones || tombstones >= enough)) return false
    }
    return true
  })
  return { superseded, tombstones: withTombstones ? tombstones : null }
}

/** Merges files into one, without the superseded rows. Throws NotMergeableError, and otherwise like `collectKeys`. */
export async function mergeByKey(
  readers: readonly RangeReader[],
  wanted: FileLayout & KeyMergeOptions & Pauses,
  columns: RowColumns,
): Promise<KeyMergedFile> {
  const { keys, fromOffset = 0, endOffset, dropTombstones, droppedOnly = false } = wanted
  const mayLeave = tombstoneTest(wanted.cleared)
  const map = new KeyOffsets(keys)
  const files = await openMergeable(readers)
  const layout = layoutFor(files, wanted)
  const writer = new TopicFileWriter(columns, { ...mergedLayout, ...layout }, typedColumnsOf(files))
  for (const { footer } of files) writer.addSource(footer)
  let dropped = 0
  // The values of a row group are not decoded if all its rows are superseded.
  const takesWhole = async (file: OpenFile, group: RowGroup, reader: RowGroupReader): Promise<boolean> => {
    const rows = rowsOf(file, group, layout.partitionColumn)
    if (droppedOnly || file.deleted !== null || rows === null || rows === 'by column' || rows.count < group.rows) return false
    const isGone = await areSuperseded(reader, rows, map, { fromOffset, endOffset })
    if (isGone) dropped += group.rows
    return isGone
  }
  await forEachOrdered(files, { ...wholeFile(layout, writer), takesWhole }, (view, order) => {
    for (const row of order) {
      const offset = offsetAt(view, row)!
      const isDropped =
        offset >= fromOffset && offset < endOffset && (isSuperseded(view, row, map) || (dropTombstones && mayLeave(view, row)))
      if (isDropped) dropped++
      if (isDropped === droppedOnly) writeRow(view, row, writer)
    }
    return true
  })
  return { ...(await finishMerged(writer, files, layout)), dropped }
}

const keyColumns: ReadonlySet<TopicColumn> = new Set(['offset', 'key'])
const keyAndValueColumns: ReadonlySet<TopicColumn> = new Set(['offset', 'key', 'value'])
/** Chunk sizes for reads of only a few columns. */
const narrow = { chunkBytes: rowGroupBytesDefault, chunkRows: rowGroupRowsDefault, asStored: true }

async function areSuperseded(
  reader: RowGroupReader,
  rows: RowSpan,
  map: KeyOffsets,
  { fromOffset, endOffset }: Pick<CollectKeysOptions, 'fromOffset' | 'endOffset'>,
): Promise<boolean> {
  let next = fromOffset
  const isAll = await reader.readParts(keyColumns, rows, view => {
    for (let row = 0; row < view.rows; row++) {
      const offset = offsetAt(view, row)!
      // A row whose offset is repeated does not count as dropped.
      if (offset < next || offset >= endOffset || !isSuperseded(view, row, map)) return false
      next = offset + 1
    }
    return true
  })
  return isAll === true
}

function isSuperseded(view: RowView, row: number, map: KeyOffsets): boolean {
  const { key } = view
  return lengthAt(key, row) >= 0 && map.get(key!.bytes, key!.offsets[row], key!.offsets[row + 1]) > offsetAt(view, row)!
}

function tombstoneTest(cleared: SharedArrayBuffer | undefined): (view: RowView, row: number) => boolean {
  const map = cleared && new KeyOffsets(cleared)
  return (view, row) => {
    const key = isTombstone(view, row) ? keyAt(view, row) : null
    return key !== null && (map === undefined || isCleared(map, key))
  }
}
