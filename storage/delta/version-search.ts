/**
 * Relates versions of a table to times, and those of a topic's own table to offsets. The answers come from the Delta log alone, so they reach
 * as far back as it does.
 */
import type { Clock } from '../env.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey, deltaLogPrefix } from '../paths.ts'
import type { Offset, TableVersion, TopicId } from '../types.ts'
import type { Commit } from './actions.ts'
import type { CheckpointEngine } from './checkpoint-engine.ts'
import { DeltaError } from './errors.ts'
import { completeEnd } from './gaps.ts'
import { loadTable, readCommit, withoutColumnStats } from './load.ts'
import { listLogFiles } from './log-files.ts'
import { flushAppId } from './app-ids.ts'

/** The versions of a topic's table at one moment. Methods throw StoreError and DeltaError. */
export interface TableVersions {
  /** The versions that can be asked for, inclusive. */
  readonly oldest: TableVersion
  readonly newest: TableVersion
  /** Time of the commit, Unix milliseconds. */
  timeOf(version: TableVersion): Promise<number>
  /** For each of the partitions, the offset below which every record had reached the table at this version. */
  endsOf(version: TableVersion, partitions: readonly number[]): Promise<readonly Offset[]>
}

export interface TopicTable {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly checkpoints: CheckpointEngine
  readonly location: string
  readonly topicId: TopicId
  readonly isSplit: boolean
}

/**
 * How many commits are searched for the last flush before a version. If none is found, the table's transactions at that version are used.
 */
const COMMITS_BACK_MAX = 1000
const READ_AT_ONCE_MAX = 32

/**
 * Binary search for the first version for which `isReached` holds; `newest + 1` if there is none. It must hold for all later versions too.
 */
export async function firstVersion(
  { oldest, newest }: TableVersions,
  isReached: (version: TableVersion) => Promise<boolean>,
): Promise<TableVersion> {
  let [low, high] = [oldest, newest + 1]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (await isReached(middle)) high = middle
    else low = middle + 1
  }
  return low
}

/** The first commit that the log still has. Throws DeltaError `missing`, StoreError. */
export async function oldestCommit(store: ObjectStore, location: string): Promise<TableVersion> {
  if ((await store.head(deltaCommitKey(location, 0))) !== null) return 0
  for await (const page of listLogFiles(store, location, 0)) for (const { kind, version } of page) if (kind === 'commit') return version
  throw new DeltaError('missing', `there is no commit in ${deltaLogPrefix(location)}`)
}

/** The time in the commit, or else that of its object; Unix milliseconds. Throws DeltaError `truncated` if it was cleaned up; StoreError. */
export async function commitTime(store: ObjectStore, location: string, version: TableVersion, clock: Clock): Promise<number> {
  const time = (await readCommit(provingAbsence(store), location, version, clock))?.commitInfo?.timestamp
  if (typeof time === 'number') return time
  const object = await store.head(deltaCommitKey(location, version))
  if (object === null) throw new DeltaError('truncated', `the log of ${location} no longer has version ${version}`)
  return Math.floor(object.modifiedMs)
}

/** The versions of a topic's own table up to `newest`. Throws as `oldestCommit`. */
export async function versionsOfTopic(table: TopicTable, newest: TableVersion): Promise<TableVersions> {
  const { store, clock, checkpoints, location, topicId, isSplit } = table
  const oldest = await oldestCommit(store, location)
  return {
    oldest,
    newest,
    timeOf: version => commitTime(store, location, version, clock),
    async endsOf(version, partitions) {
      const flush = await lastFlush(table, version, Math.max(oldest, version - COMMITS_BACK_MAX))
      const ends: unknown = flush?.commitInfo?.bayouEndOffsets
      const listed = Array.isArray(ends) && ends.every(Number.isSafeInteger) ? (ends as Offset[]) : undefined
      // The first shard lists its ends until it learns that the topic is split. Other shards may have flushed by then.
      if (listed !== undefined && !isSplit) return partitions.map(partition => listed[partition] ?? 0)
      const endsIn = (txns: ReadonlyMap<string, number>): (Offset | undefined)[] =>
        partitions.map(partition => listed?.[partition] ?? completeEnd(txns, flushAppId(topicId, partition)))
      const moved = endsIn(new Map(flush?.txns.map(txn => [txn.appId, txn.version])))
      if (moved.every(end => end !== undefined)) return moved
      return endsIn(
        (await loadTable(store, clock, location, checkpoints, { ...withoutColumnStats, toVersion: version })).snapshot.txns,
      ).map(end => end ?? 0)
    },
  }
}

/** The newest commit in [oldest, version] that moves the end of a partition, or null. */
async function lastFlush(
  { store, clock, location, topicId }: TopicTable,
  version: TableVersion,
  oldest: TableVersion,
): Promise<Commit | null> {
  const isFlushed = (appId: string): boolean => appId === flushAppId(topicId, Number(appId.slice(appId.lastIndexOf('/') + 1)))
  for (let at = version, count = 1; at >= oldest; at -= count, count = Math.min(2 * count, READ_AT_ONCE_MAX)) {
    const commits = await Promise.all(
      Array.from({ length: Math.min(count, at + 1 - oldest) }, (_, i) => readCommit(provingAbsence(store), location, at - i, clock)),
    )
    const flush = commits.find(commit => commit?.txns.some(({ appId }) => isFlushed(appId)) === true)
    if (flush !== undefined) return flush
  }
  return null
}
