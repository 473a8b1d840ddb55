/**
 * Reads, writes and commits data files, for the rewriter (`rewriter/`) and for the repairs after other writers' commits. Jobs use only the
 * functions that read.
 */
import { decodePath, encodePath } from '../delta/actions.ts'
import type { AddFile, ChangeDataFile, RemoveFile } from '../delta/actions.ts'
import type { CommitOutcome, TableChange } from '../delta/change.ts'
import { readDeletionVector } from '../delta/deletion-vector.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { Env } from '../env.ts'
import type { CommittedFiles } from '../flush/committed-files.ts'
import { addOfFile } from '../flush/file-stats.ts'
import { assertLed } from '../flush/table-position.ts'
import { provingAbsence } from '../objects/absence.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { rangeReaderOf } from '../parquet/byte-source.ts'
import type { ParquetInput, RangeReader } from '../parquet/byte-source.ts'
import { NotMergeableError } from '../parquet/errors.ts'
import type { WrittenFile } from '../parquet/topic-file-writer.ts'
import { FileGoneError } from '../partition/fetch-ahead.ts'
import type { Scope } from '../tasks/scope.ts'
import type { Offset, PartitionRange, TopicId } from '../types.ts'

export interface RewritingDependencies {
  readonly env: Env
  readonly store: ObjectStore
  /** Runs a task once the memory budget of maintenance has this many bytes free. Absent unless the maintenance scheduler runs the work. */
  readonly withBytes?: <T>(bytes: number, task: () => Promise<T>) => Promise<T>
}

/** A topic, or a shard of a split topic, as the code that rewrites its files sees it. */
export interface RewrittenShard {
  readonly topicId: TopicId
  readonly name: string
  readonly table: DeltaTable
  /** No rewrite begins after the scope is closed. A rewrite that has written its files may still commit, as another broker's could. */
  readonly scope: Scope
  readonly committedFiles: CommittedFiles
  openPartition?(partition: number): { readonly flushedOffset: Offset } | null
  /** Whether other shards write to the same table. */
  readonly isSplit: boolean
  readonly partitions: PartitionRange
  readonly shardIndex: number
  /** The first partition of the next shard, whether or not that exists yet; Infinity if added partitions would belong to this shard. */
  readonly shardEnd: number
  /** Each aligned block of this many partitions lies within one shard; Infinity if all partitions do. */
  readonly shardWidth: number
}

/** A file in the store that no commit refers to yet. */
export interface NewFile {
  readonly add: AddFile
  readonly parquet: readonly Uint8Array[]
}

/** A file of the change data feed in the store that no commit refers to yet. */
export interface NewChangeFile {
  readonly cdc: ChangeDataFile
  readonly parquet: readonly Uint8Array[]
}

/** Total size of the files of a job that are fetched whole. They stay in memory until the job ends. */
const WHOLE_FILES_BYTES_MAX = 8 * 1024 * 1024

/** Returns a range of a file from memory, or null if it has to be fetched. */
type CachedRanges = (file: TableFile, start: number, end: number) => Uint8Array | null

/**
 * Like `inputsOf`, but leaves out rows hidden by deletion vectors, and reads recently committed files from memory. Throws a StoreError if
 * the topic is closed.
 */
export async function openFiles(shard: RewrittenShard, files: readonly TableFile[], deps: RewritingDependencies): Promise<ParquetInput[]> {
  assertLed(shard)
  const { table, committedFiles } = shard
  const inputs = await inputsOf(table, files, deps.store, ({ key }, start, end) => committedFiles.read(key, start, end))
  if (files.every(file => file.deletionVector === null)) return inputs
  return await Promise.all(inputs.map((input, i) => withDeletionVector(deps.store, table.location, files[i]!, input)))
}

/** Throws StoreError and FileGoneError. */
export async function withDeletionVector(
  store: ObjectStore,
  location: string,
  file: TableFile,
  input: ParquetInput,
): Promise<ParquetInput> {
  if (file.deletionVector === null) return input
  const vector = found(`the deletion vector of ${file.path}`, await readDeletionVector(store, location, file.deletionVector))
  return { ...rangeReaderOf(input), deletionVector: Uint8Array.from(vector) }
}

/** Opens files: small ones are fetched whole, large ones in ranges as they are read. Rejects with FileGoneError if a file is gone. */
export function inputsOf(
  table: DeltaTable,
  files: readonly TableFile[],
  store: ObjectStore,
  cached?: CachedRanges,
): Promise<ParquetInput[]> {
  const wholeBytesMax = WHOLE_FILES_BYTES_MAX / files.length
  return Promise.all(
    files.map(async file => {
      if (file.objectBytes > wholeBytesMax) return rangesOf(table, file, store, cached)
      const key = keyOf(table, file)
      return cached?.(file, 0, file.objectBytes) ?? found(key, await provingAbsence(store).get(key, Math.floor(wholeBytesMax)))
    }),
  )
}

/** Opens a file whose ranges are fetched as they are read. Its reader rejects with FileGoneError if the file is gone. */
export function rangesOf(table: DeltaTable, file: TableFile, store: ObjectStore, cached?: CachedRanges): RangeReader {
  const key = keyOf(table, file)
  return {
    size: file.objectBytes,
    read: async (start, end) => cached?.(file, start, end) ?? found(key, await provingAbsence(store).getRange(key, start, end)),
  }
}

/**
 * Writes a data file. `partition` is that of its first row. Returns null if it has no rows. `modifiedMs` is the modification time for the
 * Delta log, from which the retention of tombstones counts. `arrivedMs` is when its last record arrived. Throws StoreError.
 */
export async function writeFile(
  table: DeltaTable,
  partition: number,
  written: WrittenFile,
  modifiedMs: number,
  { env, store }: RewritingDependencies,
  arrivedMs = modifiedMs,
): Promise<NewFile | null> {
  const { parquet } = written
  if (parquet === null) return null
  const { layout } = table.snapshot
  const path = layout.dataFilePath(partition, written.minOffset, env.uuid())
  await store.put(`${table.location}/${path}`, parquet)
  return { add: addOfFile(path, layout.partitionValues(partition), bodyBytes(parquet), modifiedMs, written, arrivedMs), parquet }
}

/**
 * Writes the rows that a change deletes or updates as a file of the table's change data feed. Readers of the feed would otherwise see all
 * rows of the replaced files deleted, and those that stay inserted again. `changed` must have been encoded with the option `changeType`,
 * which records the kind of change in each row. Throws StoreError.
 */
export async function writeChangedRows(
  table: DeltaTable,
  partition: number,
  changed: WrittenFile,
  { env, store }: RewritingDependencies,
): Promise<NewChangeFile[]> {
  const { parquet } = changed
  if (parquet === null) return []
  const { layout } = table.snapshot
  const path = layout.changeDataPath(partition, env.uuid())
  await store.put(`${table.location}/${path}`, parquet)
  return [{ cdc: { path: encodePath(path), partitionValues: layout.partitionValues(partition), size: bodyBytes(parquet) }, parquet }]
}

/**
 * Commits a change and makes sure that its files are there. If it is not committed, the files are deleted, because nothing refers to them.
 * Throws StoreError.
 */
export async function commitFiles(
  shard: RewrittenShard,
  change: TableChange,
  files: readonly NewFile[],
  changeFiles: readonly NewChangeFile[],
  deps: RewritingDependencies,
): Promise<CommitOutcome> {
  const { store } = deps
  const outcome = await shard.table.commit(change)
  if (isApplied(outcome)) {
    await settleChangeFiles(shard.table, changeFiles, deps)
    await settleFiles(shard, files)
    return outcome
  }
  const keys = files.flatMap(({ add }) => dataFileKey(shard.table.location, add) ?? [])
  keys.push(...changeFiles.map(file => changeFileKey(shard.table, file)))
  if (keys.length > 0) await store.delete(keys)
  return outcome
}

/** To be called after a commit: checks that its new files are in the store, and writes missing ones again. Throws StoreError. */
export function settleFiles({ committedFiles }: RewrittenShard, files: readonly NewFile[]): Promise<void> {
  return committedFiles.settle(files.map(({ add, parquet }) => ({ path: decodePath(add.path), parquet })))
}

/** Like `settleFiles`, for change data files: writes them again if a VACUUM without retention deleted them before the commit. */
export async function settleChangeFiles(
  table: DeltaTable,
  files: readonly NewChangeFile[],
  { store }: RewritingDependencies,
): Promise<void> {
  for (const file of files)
    if ((await store.head(changeFileKey(table, file))) === null) await store.put(changeFileKey(table, file), file.parquet)
}

export function changeFileKey({ location }: DeltaTable, { cdc }: NewChangeFile): string {
  return `${location}/${decodePath(cdc.path)}`
}

export function isApplied({ kind }: CommitOutcome): boolean {
  return kind === 'committed' || kind === 'already-applied'
}

/** Whether the table has the file, with the same deletion vector. */
export function isLive({ snapshot }: DeltaTable, file: TableFile): boolean {
  const live = snapshot.fileByKey(file.key)
  return live !== undefined && sourceIdOf(live) === sourceIdOf(file)
}

/** Identifies a file together with its deletion vector, so that the id changes when another program deletes rows from the file. */
export function sourceIdOf({ key, deletionVector }: TableFile): string {
  return deletionVector === null ? key : `${key} ${deletionVector.pathOrInlineDv} ${deletionVector.offset ?? 0}`
}

export function removalOf(file: TableFile, dataChange: boolean, nowMs: number): RemoveFile {
  return {
    path: file.path,
    dataChange,
    deletionTimestamp: nowMs,
    extendedFileMetadata: true,
    partitionValues: file.partitionValues,
    size: file.objectBytes,
    ...(file.deletionVector === null ? {} : { deletionVector: file.deletionVector }),
  }
}

/** Modification time of the youngest file, Unix milliseconds. */
export function newestModifiedMs(files: readonly TableFile[]): number {
  return files.reduce((newest, file) => Math.max(newest, file.modifiedMs), 0)
}

/** Throws NotMergeableError for a file outside of the table's folder, as shallow clones have them. */
function keyOf(table: DeltaTable, file: TableFile): string {
  const key = dataFileKey(table.location, file)
  if (key === null) throw new NotMergeableError(`${file.path} lies outside of its table`)
  return key
}

function found(key: string, bytes: Uint8Array | null): Uint8Array {
  if (bytes === null) throw new FileGoneError(`${key} is gone`)
  return bytes
}
