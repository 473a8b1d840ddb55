/**
 * Rescues a table whose log was removed or has lost its beginning, because its folder or a part of it was deleted, by hand or by a
 * lifecycle rule of the store. No reader can read such a table. The files that are still in the store and the flushed offsets become
 * version 0 of a new log.
 */
import { provingAbsence } from '../objects/absence.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { allLayouts } from '../old-formats/partitioned-tables.ts'
import { encodeSlices, slicesKey } from '../parquet/file-slices.ts'
import type { FileSlice } from '../parquet/file-slices.ts'
import { deltaLogPrefix } from '../paths.ts'
import { statingNames } from '../record-names.ts'
import type { AddFile, Txn } from './actions.ts'
import { decodePath, fileKey, logFileBytesLimit, parseCommit } from './actions.ts'
import { DeltaError } from './errors.ts'
import { dataFileKey } from './snapshot.ts'
import type { Snapshot, TableFile } from './snapshot.ts'
import { encodeStats } from './stats.ts'
import { retainedTags } from './retained.ts'

/** What is missing from a new log beyond the files that are gone, for the warning. */
export const mayLack = 'rows that other programs have written, and one of two files whose offsets interleave'

/** What a new log begins with. */
export interface RemainingFiles {
  readonly adds: readonly AddFile[]
  readonly txns: readonly Txn[]
}

export interface Remains extends RemainingFiles {
  /** Number of files that the table had and that are gone from the store. */
  readonly lostFiles: number
  /** Paths, as in the store, of files that had left the table. */
  readonly removed: readonly string[]
  /** Keys of what is left of the old log, which must be deleted before a new one begins. */
  readonly logKeys: readonly string[]
}

/**
 * Finds what is left. `known` is the table as this process has it in memory, null after a restart. The commits that are left in the log are
 * applied to it. `restoreFile` writes a missing data file again, and returns false if its bytes are no longer in memory. Throws StoreError.
 */
export async function findRemains(
  store: ObjectStore,
  location: string,
  known: Snapshot | null,
  restoreFile: (path: string) => Promise<boolean>,
): Promise<Remains> {
  const files = new Map<string, AddFile>()
  for (const file of known?.allFiles() ?? []) if (file.deletionVector === null) files.set(file.key, addOf(file, known!.fileSlices(file)))
  const txns = new Map(known?.txns)
  const logKeys: string[] = []
  const removed = new Set<string>()
  const prefix = deltaLogPrefix(location)
  for await (const page of listPages(store, prefix)) logKeys.push(...page.map(({ key }) => key))
  for (const key of logKeys) {
    const commit = key.endsWith('.json') ? await readable(store, key) : null
    if (commit === null) continue
    for (const remove of commit.removes) {
      files.delete(fileKey(remove))
      removed.add(decodePath(remove.path))
    }
    for (const add of commit.adds) files.set(fileKey(add), add)
    for (const { appId, version } of commit.txns) txns.set(appId, Math.max(version, txns.get(appId) ?? -1))
  }
  const stored = new Set<string>()
  for (const { pathPrefix } of files.size === 0 ? [] : allLayouts)
    for await (const page of listPages(store, `${location}/${pathPrefix}`)) for (const { key } of page) stored.add(key)
  const adds: AddFile[] = []
  for (const add of files.values()) {
    const key = dataFileKey(location, add)
    if (key === null || stored.has(key) || (await restoreFile(decodePath(add.path)))) adds.push(add)
  }
  return {
    adds,
    txns: Array.from(txns, ([appId, version]) => ({ appId, version })),
    lostFiles: files.size - adds.length,
    removed: [...removed],
    logKeys,
  }
}

async function readable(store: ObjectStore, key: string) {
  const bytes = await provingAbsence(store).get(key, logFileBytesLimit)
  try {
    return bytes === null ? null : parseCommit(bytes, key)
  } catch (error) {
    if (error instanceof DeltaError) return null
    throw error
  }
}

/** The add action of a file that is or was in the table. */
export function addOf(file: TableFile, slices: readonly FileSlice[]): AddFile {
  const { records, range, minTimestampMs, maxTimestampMs, nullValues, deletionVector, names } = file
  const hasStats = records !== undefined && range.kind === 'known' && file.nullOffsets === 0
  const timestamps = minTimestampMs === undefined || maxTimestampMs === undefined ? {} : { minTimestampMs, maxTimestampMs }
  const tags = {
    ...retainedTags({ size: file.objectBytes, modificationTime: file.modifiedMs }, file),
    ...(slices.length >= 2 && { [slicesKey]: encodeSlices(slices) }),
    ...statingNames(names),
  }
  return {
    path: file.path,
    partitionValues: file.partitionValues,
    size: file.objectBytes,
    modificationTime: file.modifiedMs,
    dataChange: true,
    ...(deletionVector !== null && { deletionVector }),
    ...(!hasStats && records !== undefined && { stats: JSON.stringify({ numRecords: records }) }),
    ...(hasStats && {
      stats: encodeStats({
        names,
        numRecords: records,
        minOffset: range.first,
        maxOffset: range.last,
        ...(slices.length === 0 ? {} : { partitions: { min: slices[0]!.partition, max: slices.at(-1)!.partition } }),
        ...timestamps,
        ...(nullValues === undefined ? {} : { nullValues }),
        ...(deletionVector !== null && { tightBounds: false }),
      }),
    }),
    ...(Object.keys(tags).length > 0 && { tags }),
  }
}
