/**
 * Applies a shorter retention in a store that is full (docs/internals/adr/0011-what-stays.md). Such a store takes no journal
 * entry and no Delta commit, so the expired files are deleted first. Their leader then removes them from the table.
 */
import { isDeepStrictEqual } from 'node:util'
import type { CheckpointEngine } from '../../storage/delta/checkpoint-engine.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import { loadTable, readLogBytes, withoutColumnStats } from '../../storage/delta/load.ts'
import { isTableOf } from '../../storage/delta/schema.ts'
import type { TableFile } from '../../storage/delta/snapshot.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { isMirror } from '../../storage/journal/links.ts'
import { expiredFiles } from '../../storage/maintenance/expired-files.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { isOwnDataFile, lanesPrefix } from '../../storage/paths.ts'
import { lossBetween, retentionLimits } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import { atOnce } from '../../storage/tasks/at-once.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Config } from '../config/settings.ts'
import type { Logger } from '../logging/logging.ts'
import { inherits } from './inherited-configs.ts'
import { logConfigOfTopic } from './topic-log-config.ts'
import { topicError } from './topic-outcome.ts'
import type { TopicError } from './topic-outcome.ts'

export interface FullStoreParts {
  /** As it was opened, without the wrappers of the engine. */
  readonly store: ObjectStore
  readonly checkpoints: CheckpointEngine
  readonly config: Config
  readonly env: Env
  readonly log: Logger
  /** Whether the store has just refused a write of any broker for lack of space. Never rejects. */
  readonly isFull: () => Promise<boolean>
}

const DELETIONS_AT_ONCE = 16
/** How long a request waits for its journal entry once the files are deleted. */
const RECORD_WAIT_MS = 5000
/** How long it then waits for the leader to remove them from the table, and the interval between its reads of the table. */
const TABLE_WAIT_MS = 10_000
const TABLE_POLL_MS = 500

interface Files {
  /** The table still has these. A file of several partitions has a slice for each. */
  readonly expired: readonly TableFile[]
  /** The paths of files that merges and retention checks have removed. A vacuum would delete them only later. */
  readonly removed: readonly string[]
}

/** A repeated request changes nothing, and counts too. Tools that send all configs also name the retention when they change another one. */
export function shortens(altered: TopicRecord, before: TopicRecord, config: Config): boolean {
  const [next, last] = [logConfigOfTopic(altered, config), logConfigOfTopic(before, config)]
  const isRepeated = isDeepStrictEqual({ ...altered.configs }, { ...before.configs })
  return lossBetween(next, last) === null && (isRepeated || lossBetween(last, next) !== null)
}

/**
 * Deletes the files that have expired by the configs of `topic`. `record` writes these configs to the journal whenever there is space, and
 * tells whether it did. Returns null if the store is not full, or nothing has expired.
 *
 * If the retention `isShortened`, it also deletes the files that the table has removed, and old segments. Otherwise they stay,
 * because they may be the last copies of records that the user wants back. Pins are ignored: they could keep producers waiting for hours,
 * and a backup that misses a file takes a new cut.
 */
export async function expireInFullStore(
  topic: TopicRecord,
  isShortened: boolean,
  record: () => Promise<boolean>,
  parts: FullStoreParts,
): Promise<'recorded' | TopicError | null> {
  const { store, config, env, log } = parts
  const nowMs = env.clock.now()
  // A full store may have kept a changed setting from the record of the topic, so only the topic's own limits count.
  const rule = logConfigOfTopic({ ...topic, inherited: { ...topic.inherited, 'retention.ms': '-1', 'retention.bytes': '-1' } }, config)
  if (!inherits(topic) || isMirror(topic) || retentionLimits(rule, nowMs) === null || !(await parts.isFull())) return null
  const find = (): Promise<Files> => filesOf(topic, rule, nowMs, isShortened, parts)
  const incomplete = topicError(
    KafkaError.REQUEST_TIMED_OUT,
    `The object store is full. The expired files of ${topic.name} are deleted, but the change is not complete yet. Repeat it until it succeeds.`,
  )
  try {
    let files = await find()
    const paths = new Set([...files.expired.map(({ key }) => key), ...files.removed])
    if (paths.size === 0) return null
    log.warn({ topic: topic.name, files: paths.size }, 'the store is full, so expired files are deleted before their table is changed')
    const unrecorded = (err?: unknown): false => {
      log.error({ topic: topic.name, err }, 'the shorter retention of a topic was not recorded: set it again')
      return false
    }
    const recorded = record().then(isRecorded => isRecorded || unrecorded(), unrecorded)
    await deleteWithVersions(store, topic, paths)
    if (isShortened) await deleteOldSegments(store)
    if ((await withTimeout(env.clock, RECORD_WAIT_MS, recorded)) !== true) return incomplete
    // While the table has the files, a merge that has them in memory can write their records into the space that was freed.
    const lasts = new Map(files.expired.toSorted((a, b) => a.last - b.last).map(({ partition, last }) => [partition, last]))
    const isPending = (): boolean => isShortened && files.expired.some(({ partition, first }) => first <= (lasts.get(partition) ?? -1))
    for (const endMs = env.clock.monotonic() + TABLE_WAIT_MS; isPending() && env.clock.monotonic() < endMs; files = await find())
      await env.clock.sleep(TABLE_POLL_MS)
    await deleteWithVersions(store, topic, new Set(files.removed).difference(paths))
    return isPending() ? incomplete : 'recorded'
  } catch (error) {
    if (!(error instanceof StoreError || error instanceof DeltaError)) throw error
    if (error instanceof DeltaError && error.kind === 'missing') return null
    const message = `The object store is full, and the expired files of ${topic.name} could not all be deleted: ${error.message}`
    return topicError(KafkaError.KAFKA_STORAGE_ERROR, message)
  }
}

/** Lets the leader apply a shorter retention at once if the store is full, because `expireInFullStore` waits for that. */
export function watchRetentions(journal: Journal, engine: StorageEngine, { config, isFull }: FullStoreParts): void {
  let seen = journal.state.topics
  journal.watch(() => {
    const before = seen
    seen = journal.state.topics
    for (const topic of seen === before ? [] : seen.values()) {
      const old = before.get(topic.id) ?? topic
      if (old.configs !== topic.configs && shortens(topic, old, config)) engine.checkRetention(topic.id, isFull)
    }
  })
}

async function filesOf(
  { id, location }: TopicRecord,
  rule: RetentionRule,
  nowMs: number,
  withRemoved: boolean,
  { store, checkpoints, env }: FullStoreParts,
): Promise<Files> {
  const { snapshot, checkpointVersion } = await loadTable(store, env.clock, location, checkpoints, withoutColumnStats)
  if (!isTableOf(snapshot.metadata, id) || snapshot.misleadsReaders) return { expired: [], removed: [] }
  const expired = expiredFiles(snapshot, rule, nowMs).flatMap(file => (file.isShared ? snapshot.slicesOf(file) : [file]))
  if (!withRemoved) return { expired, removed: [] }
  const log = await readLogBytes(store, location, checkpointVersion, snapshot.version, checkpoints)
  const answer = await checkpoints.run({ kind: 'expired', log, removedBeforeMs: Infinity })
  const removed =
    answer.kind === 'expired' ? answer.paths.filter(path => isOwnDataFile(path) && snapshot.fileByKey(path) === undefined) : []
  return { expired, removed }
}

async function deleteWithVersions(store: ObjectStore, { location }: TopicRecord, paths: ReadonlySet<string>): Promise<void> {
  await atOnce(DELETIONS_AT_ONCE, [...paths], async path => {
    const key = `${location}/${path}`
    await bucketOf(store)?.deleteVersions(key)
    await store.delete([key])
  })
}

/** A versioned bucket keeps each record once more in a deleted segment, which may take more space than the tables. Throws StoreError. */
export async function deleteOldSegments(store: ObjectStore): Promise<void> {
  await bucketOf(store)?.deleteVersions(lanesPrefix, 'noncurrent')
}
