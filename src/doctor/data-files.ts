/**
 * Finds the data files of a table that are missing or damaged, reports what was lost with them, and on repair removes them from the table.
 */
import { isDeepStrictEqual } from 'node:util'
import { provingAbsence } from '../../storage/objects/absence.ts'
import { atOnce } from '../../storage/tasks/at-once.ts'
import { decodePath, encodeCommit, isAbsolutePath } from '../../storage/delta/actions.ts'
import { deletionVectorKey, readDeletionVector } from '../../storage/delta/deletion-vector.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { SnapshotView, TableFile } from '../../storage/delta/snapshot.ts'
import type { Env } from '../../storage/env.ts'
import { bundlesOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { createOnce } from '../../storage/log/create-once.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { RangeReader } from '../../storage/parquet/byte-source.ts'
import type { ParquetCodec } from '../../storage/parquet/parquet-codec.ts'
import { ParquetWorkerError } from '../../storage/parquet/threads/parquet-workers.ts'
import type { Verified, VerifyOptions } from '../../storage/parquet/verify.ts'
import { deltaCommitKey, isOwnDataFile } from '../../storage/paths.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../topics/topic-names.ts'
import type { Finding } from './finding.ts'
import { groupsOf } from './lost-groups.ts'
import type { OffsetsTable } from './lost-groups.ts'

const FILES_AT_ONCE = 4
const REPAIR_ATTEMPTS_MAX = 20
const RANGES_NAMED_MAX = 20
/** For this long after writing a file, a broker can write it again from memory. */
const RESTORABLE_MS = 10 * 60_000
const PARQUET_MAGIC = Buffer.from('PAR1')

const costs: Readonly<Record<string, string>> = {
  [SHARE_STATE_TOPIC]: ' If they held the latest state of a share group, that group redelivers records.',
  [TRANSACTIONS_TOPIC]: ' If they held the latest state of a transactional producer, that producer must be restarted.',
}

export interface FileCheck {
  readonly store: ObjectStore
  readonly env: Env
  readonly state: JournalState
  readonly parquet: Pick<ParquetCodec, 'verify' | 'decode'>
  readonly withRepair: boolean
  /** Loads the current snapshot of a table; null if it cannot be read. */
  readonly load: (location: string) => Promise<SnapshotView | null>
}

interface LostFile {
  readonly file: TableFile
  readonly how: string
}

type Verdict = 'intact' | 'unchecked' | { readonly how: string } | Exclude<Verified, boolean>

interface CheckedTable {
  readonly subject: string
  readonly location: string
  /** False if none of the table's files was written by Bayou's own Parquet writer. */
  readonly hasOwnFiles: boolean
}

/**
 * Returns the files that are missing or damaged, or whose deletion vectors are, oldest first. The returned `snapshot` lists all of them.
 * Throws StoreError.
 */
export async function findLostFiles(
  check: FileCheck,
  table: CheckedTable,
  first: SnapshotView,
): Promise<{ readonly lost: LostFile[]; readonly unchecked: Finding[]; readonly snapshot: SnapshotView }> {
  const { subject, location } = table
  const defects: LostFile[] = []
  const unchecked: Finding[] = []
  await atOnce(FILES_AT_ONCE, [...first.allFiles()], async file => {
    const verdict = await verdictOf(check, table, file)
    if (isLost(verdict)) defects.push({ file, ...verdict })
    else if (typeof verdict === 'object') {
      const message = `Consumers cannot read ${keyOf(table, file)}: ${verdict.refusal}.`
      const advice =
        'If the file has changed, restore it from a backup or an older object version. Otherwise rewrite or delete its rows with another Delta program. --repair does not remove it.'
      unchecked.push({ id: 'table.file', severity: 'error', subject, message, advice })
    }
    const message = `${file.path} could not be fully verified, because it has an absolute path, an unsupported compression codec or a row group that is too large.`
    if (verdict === 'unchecked') unchecked.push({ id: 'table.unchecked', severity: 'warning', subject, message, advice: null })
  })
  // Reloads the table, because a file that seems lost may just have been removed and deleted while the others were read.
  const snapshot = (defects.length === 0 ? null : await check.load(location)) ?? first
  return { lost: stillIn(snapshot, defects).toSorted((a, b) => a.file.modifiedMs - b.file.modifiedMs), unchecked, snapshot }
}

/**
 * Checks a Parquet file that is not a table's data file. Returns its defect as the end of a sentence ("is missing"), or null. Throws
 * StoreError.
 */
export async function defectOf(check: FileCheck, key: string, bytes?: number): Promise<string | null> {
  const size = bytes ?? (await provingAbsence(check.store).head(key))?.bytes
  const verdict = size === undefined ? { how: 'is missing' } : await verdictOfObject(check, key, size, { isOwn: false })
  return isLost(verdict) ? verdict.how : null
}

/** One finding for each lost file of the table of a topic. Throws StoreError. */
export async function checkDataFiles(check: FileCheck, topic: TopicRecord, first: SnapshotView): Promise<Finding[]> {
  const subject = `topic ${topic.name}`
  const { lost, unchecked, snapshot } = await findLostFiles(check, { subject, location: topic.location, hasOwnFiles: true }, first)
  const messages: string[] = []
  for (const { file, how } of lost)
    messages.push(
      `${keyOf(topic, file)} ${how}. The file contained ${rowsOf(file, snapshot)}.${await costOf(check, topic, snapshot, file, lost)}`,
    )
  const beyondHope = lost.filter(({ file }) => !mayBeRestored(check, topic, file))
  const isRemoved = check.withRepair && beyondHope.length > 0 && (await repair(check, topic, beyondHope))
  const findingOf = (one: LostFile, at: number): Finding => {
    const finding = { id: 'table.file', severity: 'error', subject, message: messages[at]! } as const
    if (!beyondHope.includes(one))
      return {
        ...finding,
        advice: 'A broker may still be able to rewrite the file. Keep a broker running for ten minutes, then run --verify again.',
      }
    if (isRemoved)
      return {
        ...finding,
        severity: 'warning',
        advice: 'The file was removed from the table. Its records are lost, and consumers skip their offsets.',
      }
    if (check.withRepair)
      return {
        ...finding,
        advice: 'The repair changed nothing, because it kept conflicting with other commits to the table. Run it again.',
      }
    return {
      ...finding,
      advice:
        'Restore the file from a backup or an older object version. Otherwise add --repair to remove it from the table, which loses its records permanently.',
    }
  }
  return [...unchecked, ...lost.map(findingOf)]
}

function isLost(verdict: Verdict): verdict is { readonly how: string } {
  return typeof verdict === 'object' && 'how' in verdict
}

function stillIn(snapshot: SnapshotView, files: readonly LostFile[]): LostFile[] {
  return files.flatMap(({ file, how }) => {
    const present = snapshot.file(file.path)
    return present !== undefined && isDeepStrictEqual(present.deletionVector, file.deletionVector) ? [{ file: present, how }] : []
  })
}

function keyOf({ location }: { readonly location: string }, { path }: TableFile): string {
  return `${location}/${decodePath(path)}`
}

function readerOf(store: ObjectStore, key: string, size: number): RangeReader {
  // A file that is deleted during the check appears to be truncated.
  return { size, read: async (start, end) => (await provingAbsence(store).getRange(key, start, end)) ?? new Uint8Array() }
}

async function verdictOf(check: FileCheck, table: CheckedTable, file: TableFile): Promise<Verdict> {
  const { path, objectBytes, deletionVector } = file
  if (isAbsolutePath(path)) return 'unchecked'
  // With `isOwn`, the Parquet library decodes the values too. That is skipped for a file of an earlier release, which may have wrong Parquet levels:
  // consumers can read them, but the Parquet library may not.
  const isOwn = table.hasOwnFiles && isOwnDataFile(path) && file.hasUncheckedLevels !== true
  const verdict = await verdictOfObject(check, keyOf(table, file), objectBytes, { isOwn, hasRecords: table.hasOwnFiles })
  if (isLost(verdict) || deletionVector === null) return verdict
  try {
    if ((await readDeletionVector(check.store, table.location, deletionVector)) !== null) return verdict
    return { how: `has lost its deletion vector, ${deletionVectorKey(table.location, deletionVector)}` }
  } catch (error) {
    if (!(error instanceof DeltaError)) throw error
    return error.kind === 'corrupt' ? { how: `has lost its deletion vector: ${error.message}` } : 'unchecked'
  }
}

async function verdictOfObject(check: FileCheck, key: string, bytes: number, options: VerifyOptions): Promise<Verdict> {
  const { store, parquet } = check
  const end = await provingAbsence(store).getRange(key, Math.max(0, bytes - PARQUET_MAGIC.length), bytes + 1)
  if (end === null) return { how: 'is missing' }
  if (!PARQUET_MAGIC.equals(end)) return { how: `is not a Parquet file of the expected size (${bytes} bytes)` }
  try {
    const verified = await parquet.verify({ file: readerOf(store, key, bytes), ...options })
    return verified === true ? 'intact' : verified === false ? 'unchecked' : verified
  } catch (error) {
    if (!(error instanceof ParquetWorkerError) || error.kind === 'closed') throw error
    if (error.kind === 'format') return { how: `is damaged: ${(error.cause as Error).message}` }
    // Another file has ended the thread.
    if (error.cause instanceof ParquetWorkerError) return await verdictOfObject(check, key, bytes, options)
    if (options.hasRecords === true && !options.isOwn) return { refusal: error.message }
    throw error
  }
}

async function costOf(
  check: FileCheck,
  topic: TopicRecord,
  snapshot: SnapshotView,
  file: TableFile,
  all: readonly LostFile[],
): Promise<string> {
  if (topic.name !== OFFSETS_TOPIC) return costs[topic.name] ?? ''
  const lost = new Set(all.map(one => one.file.path))
  const groups = await groupsOf(offsetsTableOf(check, topic, snapshot, lost), slicesOf(file, snapshot))
  const named =
    groups.length === 0
      ? 'Every known consumer group has committed newer offsets since.'
      : `These consumer groups may fall back to an earlier committed offset: ${groups.join(', ')}.`
  return ` ${named} A group whose only commits were in this file may not be detected, and then has no committed offsets.`
}

export function offsetsTableOf(
  { store, parquet }: FileCheck,
  topic: TopicRecord,
  snapshot: SnapshotView,
  lost: ReadonlySet<string>,
): OffsetsTable {
  return { store, parquet, topic, snapshot, lost, open: file => readerOf(store, keyOf(topic, file), file.objectBytes) }
}

function slicesOf(file: TableFile, snapshot: SnapshotView): TableFile[] {
  return (file.isShared ? snapshot.slicesOf(file) : [file]).filter(({ partition, first }) => partition !== null && first >= 0)
}

/**
 * Whether a broker may still write the file again: the leader has recent files in memory, and a bundle with hops (earlier leaders) may have
 * the records in a lane.
 */
function mayBeRestored({ env, state }: FileCheck, topic: TopicRecord, { modifiedMs }: TableFile): boolean {
  return env.clock.now() - modifiedMs < RESTORABLE_MS || bundlesOf(topic).some(id => state.leaders.get(id)?.hops.length !== 0)
}

function rowsOf(file: TableFile, snapshot: SnapshotView): string {
  const slices = slicesOf(file, snapshot)
  const ranges = slices
    .slice(0, RANGES_NAMED_MAX)
    .map(({ partition, first, last }) => `offsets ${first} to ${last} of partition ${partition}`)
  if (slices.length > ranges.length) ranges.push(`and offsets of ${slices.length - ranges.length} more partitions`)
  return `${file.records ?? 'an unknown number of'} record${file.records === 1 ? '' : 's'}${ranges.length === 0 ? '' : `: ${ranges.join(', ')}`}`
}

/** Removes the lost files from the table, retrying on conflicts. Returns whether they are gone from it. */
async function repair(check: FileCheck, topic: TopicRecord, files: readonly LostFile[]): Promise<boolean> {
  for (let attempt = 0; attempt < REPAIR_ATTEMPTS_MAX; attempt++) {
    const snapshot = await check.load(topic.location)
    if (snapshot === null) return false
    const lost = stillIn(snapshot, files)
    if (lost.length === 0 || (await remove(check, topic, snapshot, lost))) return true
  }
  return false
}

/**
 * Commits the removal like another program's DELETE, so it is safe while brokers run. Returns false if the table has changed since the
 * snapshot.
 */
async function remove({ store, env }: FileCheck, topic: TopicRecord, snapshot: SnapshotView, lost: readonly LostFile[]): Promise<boolean> {
  const timestamp = Math.floor(env.clock.now())
  const body = encodeCommit({
    commitInfo: { timestamp, operation: 'FSCK', engineInfo: 'doctor', isBlindAppend: false, operationParameters: { id: env.uuid() } },
    removes: lost.map(({ file: { path, partitionValues, objectBytes: size, deletionVector } }) => ({
      path,
      deletionTimestamp: timestamp,
      dataChange: true,
      extendedFileMetadata: true,
      partitionValues,
      size,
      ...(deletionVector !== null && { deletionVector }),
    })),
  })
  const key = deltaCommitKey(topic.location, snapshot.version + 1)
  return (await createOnce(store, env, key, [body], found => Buffer.from(body).equals(found))).kind === 'created'
}
