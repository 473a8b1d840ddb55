/** Restores a backup. Its batches become the lane of a stopped broker, which the store's brokers then take over like any other lane. */
import { NO_LEADER_EPOCH, patchBatch } from '../../protocol/records/batch.ts'
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import { encodeChecked } from '../json/checked-json.ts'
import { encodeCommit } from '../delta/actions.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { loadTable, withoutColumnStats } from '../delta/load.ts'
import { guidOf, topicIdProperty } from '../delta/schema.ts'
import type { ErasureOrder } from '../erasure/documents.ts'
import { clusterLevel, rollbackLevel } from '../journal/cluster-changes.ts'
import { bundlesOf, liveIncarnations, noLeader } from '../journal/cluster-state.ts'
import { journalFormat } from '../journal/entries.ts'
import type { JournalChange, TopicRecord } from '../journal/entries.ts'
import type { RunningErasure } from '../journal/erasures.ts'
import { internalBundles } from '../journal/internal-bundles.ts'
import type { Journal } from '../journal/journal.ts'
import { storedTopics } from '../journal/soft-deleted-topics.ts'
import { lastSecurity, securityFields } from '../journal/last-security.ts'
import { oldBrokers, previousRelease, raisesTo } from '../journal/levels.ts'
import { isMirror } from '../journal/links.ts'
import type { LinkRecord } from '../journal/links.ts'
import { attachedLocation, isAttached, ownLocation } from '../journal/locations.ts'
import { newTopicId, shardIdsOf } from '../journal/shards.ts'
import { writeSnapshot } from '../journal/snapshots.ts'
import { collisionKey, emptyJournalState, encodeSnapshot, topicByName } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import { writeCheckpoint } from '../lane/checkpoint-store.ts'
import { encodeSegment } from '../lane/segment.ts'
import type { LaneId } from '../lane/types.ts'
import { putAnySize } from '../objects/multipart.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { PartitionCheckpoint, UnflushedBatch } from '../partition/partition-checkpoint.ts'
import {
  currentLocation,
  deltaCommitKey,
  deltaLogPrefix,
  erasuresPrefix,
  journalBaseKey,
  journalKey,
  lanePrefix,
  laneSegmentKey,
  restoreMarkKey,
} from '../paths.ts'
import { encodeCheckpoint, encodePartition } from '../recovery/checkpoint-codec.ts'
import { restoredState, retentionWarning } from './aging.ts'
import { findLaterErasures } from './erasures.ts'
import type { ErasureSources, LaterErasures } from './erasures.ts'
import { BackupError } from './errors.ts'
import { eachObject, listAll } from './objects.ts'
import type { OnProgress } from './objects.ts'
import { BackupReader, readSavedBackup } from './reader.ts'
import { bringSchemas } from './schemas.ts'
import type { AddedSchema } from './schemas.ts'
import type { Contents, ObjectCopy } from './target.ts'

/** The original cluster may have kept running after the backup, so a restored one skips the leader epochs and producer ids used since. */
const EPOCHS_SKIPPED = 1_000_000
const PRODUCER_IDS_SKIPPED = 2 ** 32
/** The id of the broker that a restored lane belongs to. */
const RESTORING_BROKER = 2 ** 31 - 1
/** The lane of a single restored topic gets one of this many broker ids below `RESTORING_BROKER`. */
const RESTORING_BROKERS = 2 ** 20
const APPENDS_MAX = 20

export interface Restore extends ErasureSources {
  readonly store: ObjectStore
  readonly checkpoints: CheckpointEngine
  /** The topics get no retention. */
  readonly keepsRecords: boolean
  readonly onProgress: OnProgress
}

/** Recognizes a lane by its broker id alone, because a restore writes its lane before the journal entry that names it. */
export function isRestoredLane({ brokerId }: LaneId): boolean {
  return brokerId >= RESTORING_BROKER - RESTORING_BROKERS
}

export interface RestoredErasures extends Pick<LaterErasures, 'knownUntilMs'> {
  /** The erasures that the restore has begun, and that the brokers will carry out. */
  readonly repeated: readonly ErasureOrder[]
}

/** Restores into an empty store, or resumes an interrupted restore of the same backup. Throws BackupError, StoreError. */
export async function restoreCluster(restore: Restore): Promise<RestoredErasures & { readonly clusterId: string }> {
  const { target, backup, store, env } = restore
  const reader = await readBackup(restore)
  const { contents, state: old, partitions } = reader.saved
  const version = old.version + EPOCHS_SKIPPED
  const mark = await store.get(restoreMarkKey)
  const begun = mark === null ? null : Buffer.from(mark).toString()
  if (begun !== null && begun !== backup.id)
    throw new BackupError(`${store.url} has a part of the backup ${begun}`, `Go on with --id ${begun}, or empty the store.`)
  const isResumed = begun !== null && (await provingAbsence(store).head(journalKey(version))) === null
  if (!isResumed && (await store.list('', { limit: 1 })).length > 0)
    throw new BackupError(
      `${store.url} is not empty`,
      'A cluster is restored into an empty folder or prefix. --topic restores one topic into a cluster.',
    )
  const later = await findLaterErasures(restore, reader, [...storedTopics(old)])
  warnOfRetention(restore, old.topics.values())
  for (const link of old.links.values()) restore.warn(linkWarning(link))
  // The object at `restoreMarkKey` marks a restore in progress. No broker starts on a store that has this object and no journal, so the
  // journal is written last.
  if (!isResumed && (await store.putIfAbsent(restoreMarkKey, [Buffer.from(backup.id)])).kind !== 'created')
    throw new BackupError(`another restore may have begun in ${store.url}`, 'If not, run this one again.')
  const lane = { brokerId: RESTORING_BROKER, incarnation: version }
  if (isResumed) await deleteAll(store, lanePrefix(lane.brokerId, version))
  await writeLane(restore, contents, lane, [...partitions.partitions()])
  const present = new Set(isResumed ? (await listAll(store, '')).map(({ key }) => key) : [])
  await copyBack(
    restore,
    contents.objects.filter(({ key }) => !present.has(key)),
  )

  const [clusterId, commitId, atMs] = [env.uuid(), env.uuid(), env.clock.now()]
  const repeated = await later.write(store, clusterId)
  const begins = { step: 'rows', stepVersion: version, stepMs: Math.floor(atMs), lanes: [] } as const
  const level = Math.max(old.level, rollbackLevel)
  const leadership = { leader: noLeader, epoch: version, hops: [{ incarnation: version, epoch: version }] }
  const state: JournalState = {
    ...old,
    version,
    commitId,
    clusterId,
    level,
    keptUpTo: 1,
    incarnations: new Map([
      [
        version,
        {
          ...lane,
          host: {
            backup: backup.id,
            backupMs: String(Math.ceil(backup.atMs)),
            from: target.store.url,
            ...securityFields(lastSecurity(old)),
          },
          startedMs: atMs,
          level,
          status: 'stopped',
          endpoints: [],
        },
      ],
    ]),
    leaders: new Map([...internalBundles(old.leaders), ...[...storedTopics(old)].flatMap(bundlesOf)].map(bundle => [bundle, leadership])),
    topics: new Map(Array.from(old.topics, ([id, topic]) => [id, withoutToldEnds(topic)])),
    assignments: new Map(),
    deletedTopics: new Map(),
    erasures: new Map(repeated.map(order => [order.id, { ...begunOf(order), ...begins }])),
    // A cluster that is restored for a test must neither put load on the original's link source nor write to it.
    links: new Map(Array.from(old.links, ([name, link]) => [name, { ...link, paused: true, forward: false }])),
    nextProducerId: old.nextProducerId + PRODUCER_IDS_SKIPPED,
  }
  const entry = (id: string, changes: JournalChange[]): Uint8Array[] => [encodeChecked({ v: journalFormat, commitId: id, atMs, changes })]
  await store.put(journalBaseKey(version, version), [encodeSnapshot(state)])
  await writeSnapshot(store, state)
  await store.put(journalKey(1), entry(env.uuid(), [{ type: 'cluster-created', clusterId }, ...raisesTo(emptyJournalState, level)]))
  await store.put(journalKey(version), entry(commitId, []))
  await store.delete([restoreMarkKey])
  return { clusterId, repeated, knownUntilMs: later.knownUntilMs }
}

export interface TopicChoice {
  /** The name of the topic in the backup, and its new one. */
  readonly from: string
  readonly name: string
  /** If set, the topic's schemas are neither compared nor copied. */
  readonly skipsSchemas?: boolean | undefined
}

/** Adds a topic of the backup, with a new id, to the cluster of `journal`, whose brokers may run. Throws BackupError and StoreError. */
export async function restoreTopic(
  restore: Restore,
  journal: Journal,
  { from, name, skipsSchemas = false }: TopicChoice,
): Promise<RestoredErasures & { readonly lane: LaneId; readonly original: TopicRecord; readonly schemas: readonly AddedSchema[] }> {
  const { backup, store, env } = restore
  const reader = await readBackup(restore)
  const { contents, state: old, partitions } = reader.saved
  const original = topicByName(old, from) ?? [...old.softDeletedTopics.values()].findLast(deleted => deleted.deletion.name === from)
  if (original === undefined || original.internal) throw new BackupError(`the backup ${backup.id} has no topic ${from}`)
  const refusalOf = (state: JournalState): string | null => {
    const taken = state.topicNamesByCollisionKey.get(collisionKey(name))
    // A declared topic that is purged is created again at once.
    if (taken !== undefined) return `the topic ${taken} exists; choose another name with --as, or delete that topic without --purge`
    if (old.level > Math.max(state.level, rollbackLevel))
      return `the backup has the journal level ${old.level}, and the cluster ${state.level}; run bayou cluster upgrade first`
    const [older] = oldBrokers(state)
    if (older === undefined) return null
    return `broker ${older.brokerId} is of a release before ${previousRelease}; stop it if it runs, and start a broker of this release first`
  }
  const refusal = refusalOf(journal.state)
  if (refusal !== null) throw new BackupError(refusal)
  const later = await findLaterErasures(restore, reader, [original])
  const schemas = skipsSchemas ? [] : await bringSchemas(restore, { reader, original, from, name, state: journal.state })
  warnOfRetention(restore, [{ ...original, name }])
  if (isMirror(original))
    restore.warn(
      `${from} was a mirror of the link ${original.mirror.link}. It is restored as an ordinary topic, which gets no records of the source.`,
    )

  const id = newTopicId(env)
  const location = (isAttached(original) ? attachedLocation : ownLocation)(name, id)
  const { deletion: _deletion, replicas: _replicas, mirror: _mirror, derivation: _derivation, ...kept } = original
  const topic: TopicRecord = { ...kept, id, name, location, createdMs: env.clock.now() }
  const newIds = new Map(shardIdsOf(original).map((shardId, i) => [shardId, shardIdsOf(topic)[i]!]))
  const renamed = Array.from(partitions.partitions(newIds.keys()), partition => {
    const shardId = newIds.get(partition.shardId)!
    // The epochs of another cluster may be ahead of this one's, and no client knows those of a new topic.
    return {
      ...partition,
      shardId,
      epochs: [],
      unflushed: Array.from(partition.unflushed, batch => ({ ...batch, shardId, leaderEpoch: NO_LEADER_EPOCH })),
    }
  })
  // The current-state table is copied too, because it has rows whose records the topic no longer has.
  const foldersOf = (at: string): string[] => [at, currentLocation(at)].flatMap(folder => (folder === null ? [] : [`${folder}/`]))
  const folders = foldersOf(location)
  const moved = foldersOf(original.location).flatMap((folder, i) =>
    contents.objects
      .filter(({ key }) => key.startsWith(folder))
      .map(object => ({ ...object, key: folders[i]! + object.key.slice(folder.length) })),
  )
  const giveUp = async (error: unknown): Promise<never> => {
    for (const folder of [...folders, `${erasuresPrefix}${id}/`]) await deleteAll(store, folder)
    throw error
  }
  await copyBack(restore, moved).catch(giveUp)
  if (moved.some(({ key }) => key.startsWith(deltaLogPrefix(location)))) await handOver(restore, original, topic)
  const repeated = await later.write(store, journal.state.clusterId!, () => topic).catch(giveUp)

  // The lane's incarnation is the version of the journal entry that creates the topic. So the lane is written again if another entry takes
  // that version first.
  for (let tries = 1; ; tries++) {
    await journal.poll()
    const incarnation = journal.state.version + 1
    const lane = { brokerId: RESTORING_BROKER - 1 - Math.floor(env.random() * RESTORING_BROKERS), incarnation }
    await writeLane(restore, contents, lane, renamed).catch(giveUp)
    const outcome = await journal.append<string | null>(state => {
      const reason = refusalOf(state)
      if (reason !== null || state.version + 1 !== incarnation) return { kind: 'refused', reason }
      const to = liveIncarnations(state).map(broker => broker.incarnation)
      return [
        ...raisesTo(state, rollbackLevel),
        {
          type: 'incarnation-started',
          brokerId: lane.brokerId,
          host: { backup: backup.id, backupMs: String(Math.ceil(backup.atMs)), topic: from },
          level: clusterLevel,
        },
        { type: 'incarnation-serving', incarnation },
        { type: 'topic-created', topic, leader: incarnation, shardLeaders: shardIdsOf(topic).map(() => incarnation) },
        ...repeated.map(order => ({ type: 'erasure-begun' as const, ...begunOf(order) })),
        { type: 'incarnation-fenced', incarnation, by: incarnation, why: 'stopped', to },
      ]
    })
    if (outcome.kind === 'appended') return { lane, original, schemas, repeated, knownUntilMs: later.knownUntilMs }
    if (outcome.kind !== 'refused') throw new BackupError(`it is not known whether the topic ${name} was created`)
    await deleteAll(store, lanePrefix(lane.brokerId, incarnation))
    if (outcome.reason !== null || tries === APPENDS_MAX)
      await giveUp(new BackupError(outcome.reason ?? 'the metadata of the cluster change too often'))
  }
}

function begunOf({ id, topicId, records, searches = [] }: ErasureOrder): Pick<RunningErasure, 'id' | 'topicId' | 'withholds'> {
  return { id, topicId, ...((records > 0 || searches.length > 0) && { withholds: true }) }
}

async function readBackup({ target, backup, env, keepsRecords, checkpoints }: Restore): Promise<BackupReader> {
  const saved = await readSavedBackup(target, backup)
  const state = restoredState(saved.state, env.clock.now() - backup.atMs, keepsRecords)
  return new BackupReader(target, { ...saved, state }, env.clock, checkpoints)
}

function linkWarning({ name, forward }: LinkRecord): string {
  const steps = `bayou link resume ${name}${forward ? `, and bayou link alter ${name} --forward` : ''}`
  return `The link ${name} is restored paused: its mirrors get no records, and refuse producers. If this cluster replaces the original: ${steps}`
}

/**
 * Clears a mirror's `told` offsets: ends that the source had, below which no end is reported while the link is cut off. Clients of a
 * restored cluster start anew, and would wait for records that never arrive.
 */
function withoutToldEnds(topic: TopicRecord): TopicRecord {
  return topic.mirror?.told === undefined ? topic : { ...topic, mirror: { ...topic.mirror, told: [] } }
}

function warnOfRetention({ backup, env, warn }: Restore, topics: Iterable<TopicRecord>): void {
  const warning = retentionWarning(topics, env.clock.now() - backup.atMs)
  if (warning !== null) warn(warning)
}

function copyBack({ target, store, onProgress }: Restore, objects: readonly ObjectCopy[]): Promise<void> {
  return eachObject(objects, 'Copying', onProgress, async object => await putAnySize(store, object.key, await target.read(object)))
}

async function writeLane(
  { target, store, env }: Restore,
  contents: Contents,
  lane: LaneId,
  partitions: readonly PartitionCheckpoint[],
): Promise<void> {
  const byChunk = Map.groupBy(
    partitions.flatMap(({ unflushed }) => [...unflushed]),
    batch => batch.ref.seq,
  )
  const places = new Map<UnflushedBatch, UnflushedBatch['ref']>()
  await atOnce(
    8,
    [...byChunk].map(([chunk, batches], seq) => ({ chunk, batches, seq })),
    async ({ chunk, batches, seq }) => {
      const body = Buffer.concat(await target.read(contents.batches[chunk]!))
      const entries = batches.map(batch => ({ ...batch, bytes: body.subarray(batch.ref.start, batch.ref.end) }))
      for (const entry of entries) patchBatch(entry.bytes, 0, entry)
      const { chunks, starts } = encodeSegment({
        lane,
        seq,
        commitId: env.uuid(),
        createdAtMs: env.clock.now(),
        durableSeq: 0,
        entries,
        controls: [],
      })
      await store.put(laneSegmentKey(lane.brokerId, lane.incarnation, seq), chunks)
      for (const [i, batch] of batches.entries())
        places.set(batch, { lane, seq, start: starts[i]!, end: starts[i]! + entries[i]!.bytes.length })
    },
  )
  const lines = partitions.flatMap(partition => [
    ...encodePartition({ ...partition, unflushed: Array.from(partition.unflushed, batch => ({ ...batch, ref: places.get(batch)! })) }),
  ])
  // The last argument, journal version 0, says that the checkpoint does not cover all bundles assigned to this lane. In a stopped cluster
  // the lane becomes a hop of all bundles, whose state is in their earlier hops.
  await writeCheckpoint(store, env, lane, byChunk.size, encodeCheckpoint(partitions.length, lines, [], 0))
}

/** Commits a table version that makes the copied table belong to the new topic. */
async function handOver({ store, env, backup, checkpoints }: Restore, from: TopicRecord, to: TopicRecord): Promise<void> {
  const { snapshot } = await loadTable(store, env.clock, to.location, checkpoints, withoutColumnStats)
  const { metadata, version } = snapshot
  const prefix = `bayou/${from.id}/`
  const body = encodeCommit({
    commitInfo: {
      timestamp: Math.floor(env.clock.now()),
      operation: 'SET TBLPROPERTIES',
      operationParameters: { backup: backup.id },
      isBlindAppend: false,
    },
    metadata: { ...metadata, id: guidOf(to.id), name: to.name, configuration: { ...metadata.configuration, [topicIdProperty]: to.id } },
    txns: [...snapshot.txns].flatMap(([appId, at]) =>
      appId.startsWith(prefix) ? [{ appId: `bayou/${to.id}/${appId.slice(prefix.length)}`, version: at }] : [],
    ),
  })
  await store.put(deltaCommitKey(to.location, version + 1), [body])
}

async function deleteAll(store: ObjectStore, prefix: string): Promise<void> {
  await store.delete((await listAll(store, prefix)).map(({ key }) => key))
}
