/**
 * Reads the write-ahead logs as a recovery would, reports the unflushed records that it would not find, and compares the end offsets of the
 * logs with those of the tables.
 */
import { missingOffsets, tableEndOf } from '../../storage/backup/tails.ts'
import { flushAppId } from '../../storage/delta/app-ids.ts'
import type { SnapshotView } from '../../storage/delta/snapshot.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { storedTopicOfShard } from '../../storage/journal/soft-deleted-topics.ts'
import { shardIdOf, shardIdsOf } from '../../storage/journal/shards.ts'
import { skipsOf } from '../../storage/journal/cluster-state.ts'
import { endOfSkips } from '../../storage/lane/skips.ts'
import { findLaneEnd } from '../../storage/lane/fence.ts'
import type { LaneEnd } from '../../storage/lane/fence.ts'
import { readDamagedBatches } from '../../storage/lane/read-batches.ts'
import type { DamagedBatch } from '../../storage/lane/read-batches.ts'
import type { LaneId } from '../../storage/lane/types.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { UnflushedBatch } from '../../storage/partition/partition-checkpoint.ts'
import { laneSegmentKey, lanePrefix } from '../../storage/paths.ts'
import { MoveOffers } from '../../storage/recovery/move-offers.ts'
import type { LostObject, RecoveredState } from '../../storage/recovery/recovered-state.ts'
import { recover } from '../../storage/recovery/recovery.ts'
import type { ShardId, TopicId } from '../../storage/types.ts'
import { ok, orFine, sentence } from './finding.ts'
import type { Finding } from './finding.ts'

const id = 'lane.object'
const BYTES_AT_ONCE = 32 * 1024 * 1024
const advice =
  'Restore the object from a backup or an older object version. Otherwise these records, and no others, are lost when the next leader takes over. A leader that is still running may yet flush them to the table.'

export interface Lanes {
  /** A view of the store that routes the keys of lanes to their lane stores. */
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
}

export interface LaneCheck extends Lanes {
  /** Loads the current snapshot of a table; null if it cannot be read. */
  readonly load: (location: string) => Promise<SnapshotView | null>
  /** The end offsets of the tables, by topic and partition, read before the lanes. A table that cannot be read is left out. */
  readonly tableEnds: ReadonlyMap<TopicId, readonly number[]>
}

/** The offsets and unflushed batches of a partition, according to the lanes. */
interface Unflushed {
  readonly shardId: ShardId
  readonly partition: number
  logStart: number
  flushed: number
  end: number
  readonly batches: UnflushedBatch[]
}

interface Loss {
  readonly first: number
  readonly last: number
  readonly cause: string
}

/**
 * The next offset, by shard and partition. A shard that has lost a lane object is left out, because its offsets will continue after a gap.
 */
export type LaneEnds = Map<ShardId, Map<number, number>>

async function recovered({ store, env, journal }: Lanes, topics: readonly TopicRecord[]): Promise<readonly RecoveredState[]> {
  const endOf = (lane: LaneId): Promise<number> => findLaneEnd(store, lane, endOfSkips(skipsOf(journal.state, lane)))
  const fence = async (lane: LaneId): Promise<LaneEnd> => ({ fenceSeq: await endOf(lane) })
  const reader = { store, env, journal, incarnation: 0, offers: new MoveOffers(journal, 0), isReadOnly: true, fence, endOf }
  await journal.poll()
  return await recover(reader, topics.flatMap(shardIdsOf))
}

/** The intact batches of a topic that are not flushed. Throws StoreError. */
export async function* unflushedBatches(check: LaneCheck, topic: TopicRecord): AsyncGenerator<Uint8Array, void> {
  const batches = (await recovered(check, [topic])).flatMap(partitionsOf).flatMap(partition => partition.batches)
  for await (const [, read] of readAll(check.store, batches)) if (!('reason' in read)) yield read
}

/**
 * Returns as `trimmed` the topics whose log start has moved, according to the write-ahead log. A table records the move only when it deletes
 * rows. `losses` has a finding for each lost object of that log; if there is one, `trimmed` may be incomplete. Throws StoreError.
 */
export async function trimmedTopics(lanes: Lanes, topics: readonly TopicRecord[]): Promise<{ trimmed: TopicRecord[]; losses: Finding[] }> {
  const states = await recovered(lanes, topics)
  const shards = new Set(states.flatMap(partitionsOf).flatMap(({ shardId, logStart }) => (logStart > 0 ? shardId : [])))
  return {
    trimmed: topics.filter(topic => shardIdsOf(topic).some(shardId => shards.has(shardId))),
    losses: states.flatMap(({ lost }) => lost.map(findingOf)),
  }
}

/** Throws StoreError. */
export async function checkLanes(check: LaneCheck, topics: readonly TopicRecord[]): Promise<{ findings: Finding[]; ends: LaneEnds }> {
  const { store, journal } = check
  const findings: Finding[] = []
  const ends: LaneEnds = new Map()
  for (const state of await recovered(check, topics)) {
    for (const lost of state.lost) findings.push(findingOf(lost))
    const partitions = partitionsOf(state)
    if (state.lost.length === 0) for (const shardId of state.shardIds) ends.set(shardId, new Map())
    for (const { shardId, partition, end } of partitions) ends.get(shardId)?.set(partition, end)
    const damage = await damageOf(store, partitions)
    const tables = new Map<TopicId, SnapshotView | null>()
    // A table is read after the lanes, so that it has the records that were flushed and removed from the lanes meanwhile.
    const tableOf = async ({ id: topicId, location }: TopicRecord): Promise<SnapshotView | null> =>
      tables.has(topicId) ? tables.get(topicId)! : tables.set(topicId, await check.load(location)).get(topicId)!
    findings.push(...(await compareEnds(check, state, partitions, tableOf)))
    for (const unflushed of partitions) {
      const losses = [...(state.lost.length > 0 ? gapsOf(unflushed) : []), ...unflushed.batches.flatMap(batch => damage.get(batch) ?? [])]
      const topic = storedTopicOfShard(journal.state, unflushed.shardId)
      if (losses.length === 0 || topic === undefined) continue
      const from = Math.max(
        unflushed.logStart,
        unflushed.flushed,
        (await tableOf(topic))?.txn(flushAppId(topic.id, unflushed.partition)) ?? 0,
      )
      for (const { first, last, cause } of losses.filter(loss => loss.last >= from)) {
        const message = `Offsets ${Math.max(from, first)} to ${last} of partition ${unflushed.partition} are not in the table, and ${cause}.`
        findings.push({ id, severity: 'error', subject: `topic ${topic.name}`, message, advice })
      }
    }
  }
  return { findings: orFine(findings, ok(id, 'write-ahead log', 'All objects that a new leader needs for recovery are intact.')), ends }
}

/**
 * Compares the end offsets of tables and lanes. Losing the newest commits of a table, or the newest segments of a lane, leaves no gap, but
 * it puts one behind the other.
 */
async function compareEnds(
  { journal, tableEnds }: LaneCheck,
  { shardIds, lost, commits }: RecoveredState,
  partitions: readonly Unflushed[],
  tableOf: (topic: TopicRecord) => Promise<SnapshotView | null>,
): Promise<Finding[]> {
  const findings: Finding[] = []
  const byShard = Map.groupBy(partitions, ({ shardId }) => shardId)
  for (const shardId of shardIds) {
    const topic = storedTopicOfShard(journal.state, shardId)
    if (topic === undefined) continue
    const about = { id: 'table.end', severity: 'error', subject: `topic ${topic.name}` } as const
    const inLanes = new Map(byShard.get(shardId)?.map(one => [one.partition, one]))
    for (const [partition, before] of tableEnds.get(topic.id)?.entries() ?? []) {
      if (shardIdOf(topic, partition) !== shardId) continue
      const { logStart = 0, flushed = 0, end = 0 } = inLanes.get(partition) ?? {}
      if (before > end && lost.length === 0) {
        const message = `The end offset of partition ${partition} is ${before} in the table, but only ${end} in the write-ahead log. The newest log segments are missing, along with any of their records that had not been flushed to a table.`
        findings.push({
          ...about,
          message,
          advice: 'Restore lanes/ (the write-ahead log) from a backup. Otherwise the next leader continues after a gap in the offsets.',
        })
      }
      if (Math.max(before, logStart) >= flushed) continue
      const tableEnd = tableEndOf((await tableOf(topic)) ?? undefined, topic.id, partition)
      const [first, last] = missingOffsets({ logStartOffset: logStart, flushedOffset: flushed }, tableEnd) ?? []
      if (first === undefined) continue
      const version = (await tableOf(topic))?.version ?? Infinity
      const hasCopies = commits.some(commit => commit.shardId === shardId && commit.version === version + 1)
      const copies = hasCopies
        ? ' The write-ahead log has copies of the newest commits, which the next leader reapplies if their data files still exist.'
        : ''
      const message = `Offsets ${first} to ${last} of partition ${partition} were flushed, but the commits that added them to ${topic.location} are missing.${copies}`
      findings.push({ ...about, message, advice: remakeAdvice(topic.location) })
    }
  }
  return findings
}

export function remakeAdvice(location: string): string {
  return `Restore the Delta log from a backup or from older object versions. Otherwise stop the brokers and delete ${location}/_delta_log/. At the next start, the table is rebuilt from the remaining data files.`
}

function findingOf({ lane, seq, reason }: LostObject): Finding {
  const key =
    lane === null ? '' : seq === null ? lanePrefix(lane.brokerId, lane.incarnation) : laneSegmentKey(lane.brokerId, lane.incarnation, seq)
  const message = `${sentence(reason)} This object may also have contained the newest records of a partition. That loss leaves no offset gap, so it cannot be detected.`
  return { id, severity: 'error', subject: `write-ahead log ${key}`.trim(), message, advice }
}

function partitionsOf({ partitions, batches, logStarts }: RecoveredState): Unflushed[] {
  const all = new Map<string, Unflushed>()
  const of = ({ shardId, partition }: Pick<Unflushed, 'shardId' | 'partition'>): Unflushed => {
    const key = `${shardId} ${partition}`
    return all.getOrInsert(key, { shardId, partition, logStart: 0, flushed: 0, end: 0, batches: [] })
  }
  for (const state of partitions) {
    Object.assign(of(state), { logStart: state.logStartOffset, flushed: state.flushedOffset, end: state.nextOffset })
    for (const batch of state.unflushed) of(state).batches.push(batch)
  }
  for (const { row, ref } of batches) {
    of(row).batches.push({ ...row, ref })
    of(row).end = Math.max(of(row).end, row.lastOffset + 1)
  }
  for (const start of logStarts) of(start).logStart = Math.max(of(start).logStart, start.offset)
  return [...all.values()]
}

function gapsOf({ logStart, flushed, batches }: Unflushed): Loss[] {
  return batches.flatMap(({ baseOffset }, at) => {
    const first = at === 0 ? Math.max(logStart, flushed) : batches[at - 1]!.lastOffset + 1
    return first < baseOffset ? [{ first, last: baseOffset - 1, cause: 'their write-ahead log segment is lost' }] : []
  })
}

async function damageOf(store: ObjectStore, partitions: readonly Unflushed[]): Promise<Map<UnflushedBatch, Loss>> {
  const all = partitions.flatMap(({ batches }) => batches)
  const damage = new Map<UnflushedBatch, Loss>()
  for await (const [batch, read] of readAll(store, all))
    if ('reason' in read) damage.set(batch, { first: batch.baseOffset, last: batch.lastOffset, cause: read.reason })
  return damage
}

/** Reads in the order of the lanes, so that neighbours share a request. */
async function* readAll(
  store: ObjectStore,
  batches: readonly UnflushedBatch[],
): AsyncGenerator<[UnflushedBatch, Uint8Array | DamagedBatch], void> {
  const all = batches.toSorted(({ ref: a }, { ref: b }) => a.lane.incarnation - b.lane.incarnation || a.seq - b.seq || a.start - b.start)
  for (let end = 0; end < all.length;) {
    const start = end
    for (let bytes = 0; end < all.length && bytes < BYTES_AT_ONCE; end++) bytes += all[end]!.ref.end - all[end]!.ref.start
    const some = all.slice(start, end)
    const refs = some.map(({ ref, baseOffset }) => ({ ...ref, baseOffset }))
    for (const [at, read] of (await readDamagedBatches(store, refs)).entries()) yield [some[at]!, read]
  }
}
