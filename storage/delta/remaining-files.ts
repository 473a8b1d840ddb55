/**
 * Finds the data files of a table whose log is gone, by their names and footers. The folder also has files that are no longer in the table:
 * inputs of merges, and files that were never committed. So if files overlap in offsets, only the one that covers the most is taken.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { allLayouts } from '../old-formats/partitioned-tables.ts'
import { encodeSlices, slicesKey } from '../parquet/file-slices.ts'
import type { OffsetRange as FileRange } from '../parquet/offset-range.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import { isOwnDataFile } from '../paths.ts'
import type { TopicId } from '../types.ts'
import { statingNames } from '../record-names.ts'
import type { AddFile } from './actions.ts'
import { decodePath, encodePath } from './actions.ts'
import { flushAppId } from './app-ids.ts'
import { isLasting } from './locate-files.ts'
import type { RemainingFiles } from './lost-log.ts'
import { Spans, spansOf } from './spans.ts'
import type { Span } from './spans.ts'
import { encodeStats } from './stats.ts'

/** Limits on the footers that are compared with each other, and that are read concurrently. */
const FILES_AT_ONCE = 50_000
const READS_AT_ONCE = 64

interface FoundFile {
  readonly add: AddFile
  readonly spans: readonly Span[]
  readonly offsets: number
}

export interface RemainingFilesOptions {
  readonly parquet: Pick<ParquetCodec, 'offsetRange'>
  readonly topicId: TopicId
  /** The flushed offset of a partition. Files that begin there or later are not taken, because the lanes have their records. */
  readonly flushedOffset: (partition: number) => number
  /**
   * Whether an offset is reserved for a row that another program appended. A file with such a row does not show that the records before
   * that offset are flushed.
   */
  readonly isReserved: (partition: number, offset: number) => boolean
}

/**
 * Finds the files that are left. `taken` are files that are in the table anyway; `ignored` are paths, as in the store, that
 * are not. Throws StoreError, and ParquetWorkerError if the workers have crashed or are closed.
 */
export async function remainingFiles(
  store: ObjectStore,
  location: string,
  { parquet, topicId, flushedOffset, isReserved }: RemainingFilesOptions,
  taken: readonly AddFile[] = [],
  ignored: ReadonlySet<string> = new Set(),
): Promise<RemainingFiles> {
  const known = new Set(taken.map(({ path }) => decodePath(path)))
  const objects: ObjectMeta[] = []
  for (const { pathPrefix } of allLayouts) {
    for await (const page of listPages(store, `${location}/${pathPrefix}`)) {
      for (const object of page) {
        const path = object.key.slice(location.length + 1)
        if (isOwnDataFile(path) && !known.has(path) && !ignored.has(path)) objects.push(object)
      }
    }
  }
  // Merged files come first, so that the many small files that are kept for streaming readers are never in memory together.
  objects.sort((a, b) => b.bytes - a.bytes)
  async function* widestFirst(): AsyncGenerator<FoundFile> {
    while (objects.length > 0) {
      const found: FoundFile[] = []
      await atOnce(READS_AT_ONCE, objects.splice(0, FILES_AT_ONCE), async object => {
        const file = await readFile(store, object, object.key.slice(location.length + 1), parquet)
        if (file !== null && file.spans.some(({ partition, first }) => first < flushedOffset(partition) || isReserved(partition, first)))
          found.push(file)
      })
      yield* found.sort((a, b) => b.offsets - a.offsets || b.add.modificationTime - a.add.modificationTime)
    }
  }
  const spans = new Spans()
  for (const add of taken) for (const span of spansOf(add)) spans.add(span)
  const adds: AddFile[] = []
  const ends = new Map<number, number>()
  for await (const file of widestFirst()) {
    if (file.spans.some(span => spans.overlaps(span))) continue
    for (const span of file.spans) {
      spans.add(span)
      if (isReserved(span.partition, span.last)) continue
      ends.set(span.partition, Math.max(ends.get(span.partition) ?? flushedOffset(span.partition), span.last + 1))
    }
    adds.push(file.add)
  }
  return { adds, txns: Array.from(ends, ([partition, version]) => ({ appId: flushAppId(topicId, partition), version })) }
}

/** Returns null for a file that cannot be read or has no offsets. */
async function readFile(
  store: ObjectStore,
  { key, bytes, modifiedMs }: ObjectMeta,
  path: string,
  parquet: Pick<ParquetCodec, 'offsetRange'>,
): Promise<FoundFile | null> {
  const partition = /^partition=(\d+)\//.exec(path)?.[1]
  const read = async (start: number, end: number): Promise<Uint8Array> =>
    (await provingAbsence(store).getRange(key, start, end)) ?? new Uint8Array(0)
  let range: FileRange
  try {
    // A file with a wrong checksum stays in the table, where it is reported and can be restored. Otherwise the sweep would delete it.
    range = await parquet.offsetRange({ file: { size: bytes, read, skipsChecks: true }, withSlices: partition === undefined })
  } catch (error) {
    // Skip a damaged file, so that the others are still recovered.
    if (!isLasting(error)) throw error
    return null
  }
  const { rows, minOffset, maxOffset, minTimestampMs, maxTimestampMs, slices = [], names } = range
  const spans =
    partition === undefined
      ? slices.map(slice => ({ partition: slice.partition, first: slice.firstOffset, last: slice.lastOffset }))
      : [{ partition: Number(partition), first: minOffset, last: maxOffset }]
  if (minOffset < 0 || spans.length === 0) return null
  const tags = { ...(slices.length >= 2 && { [slicesKey]: encodeSlices(slices) }), ...statingNames(names) }
  const add: AddFile = {
    path: encodePath(path),
    partitionValues: partition === undefined ? {} : { partition },
    size: bytes,
    modificationTime: Math.floor(modifiedMs),
    dataChange: true,
    stats: encodeStats({
      names,
      numRecords: rows,
      minOffset,
      maxOffset,
      ...(slices.length === 0 ? {} : { partitions: { min: slices[0]!.partition, max: slices.at(-1)!.partition } }),
      ...(minTimestampMs === null || maxTimestampMs === null ? {} : { minTimestampMs, maxTimestampMs }),
    }),
    ...(Object.keys(tags).length > 0 && { tags }),
  }
  return { add, spans, offsets: spans.reduce((sum, { first, last }) => sum + last - first + 1, 0) }
}
