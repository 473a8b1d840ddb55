/**
 * Markers for topics and shards that the coordinator's broker does not serve: both ends of DeliverMarkers. A request can arrive late, twice,
 * or from a coordinator that was replaced, and must never end a later transaction. So it counts only in the leader epoch that its sender
 * saw, and within that epoch a log remembers the last decision of each producer (docs/internals/CLUSTER.md, "Transactions").
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema/api.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { formerlyNamed, storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { obstacleInRecord } from '../../storage/journal/obstacles.ts'
import type { MarkerAppend, PartitionLog, TransactionMarker } from '../../storage/partition/types.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import { bundleOfTransaction } from '../topics/coordinator-placement.ts'
import { OFFSETS_TOPIC } from '../topics/topic-names.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { isTransient } from './markers.ts'
import { DeliverMarkers, beforeRetry, catchUp } from './peer-requests.ts'
import type { ClusterAccess } from './peer-requests.ts'
import type { Delivered, MarkerTargets } from './ports.ts'
import type { Partitions } from './transaction.ts'

type Request = RequestOf<typeof DeliverMarkers>
type Response = ResponseOf<typeof DeliverMarkers>
/** Partitions of one shard. */
type AddressedTopic = Request['topics'][number]

interface MarkerAccess extends ClusterAccess {
  readonly groups: { readonly offsets: { readonly endTransaction: MarkerTargets['endInOffsets'] } }
}

/** Partitions that lack their marker. */
interface Owed {
  readonly topic: TopicRecord
  readonly ids: readonly number[]
}

const NOT_WRITABLE: ReadonlySet<MarkerAppend['kind']> = new Set(['notLeader', 'readOnly', 'deleted'])
/** The most by which the clocks of two brokers may differ. A generous value is safe: a needless marker only uses up an offset. */
const CLOCK_SKEW_MS = 60_000

/** The partitions of all topics, wherever they are led. */
export function clusterTargets(cluster: MarkerAccess): MarkerTargets {
  return {
    partitionLog(name, partition) {
      const topic = writable(cluster, name)
      return topic === null ? null : cluster.topics.partition(topic.id, partition)
    },
    exists: (name, partition) => partition >= 0 && partition < (writable(cluster, name)?.partitions ?? 0),
    wasRenamed: (name, sinceMs) => renamed(cluster, name, sinceMs).length > 0,
    deliver: (partitions, marker, isWanted, of) => deliver(cluster, partitions, marker, isWanted, of),
    endInOffsets: (partition, marker) => cluster.groups.offsets.endTransaction(partition, marker),
  }
}

/** Handles DeliverMarkers. Resolves when the markers are durable. */
export async function receiveMarkers(cluster: MarkerAccess, { journalVersion, topics, ...marker }: Request): Promise<Response> {
  // Read the journal up to the sender's version first. After that, this broker no longer asks an earlier coordinator, for which the
  // transaction may still be open.
  if (!(await catchUp(cluster, journalVersion))) return { topics: topics.map(() => ({ errorCode: KafkaError.NOT_LEADER_OR_FOLLOWER })) }
  const bundles = topics.flatMap(({ topicId, partitions: [first = 0] }) => {
    const topic = storedTopic(cluster.journal.state, topicId)
    return topic === undefined ? [] : [bundleOf(topic, first)]
  })
  await cluster.leaders.whenSteady(bundles, 'broker')
  const timeSlice = new TimeSlice(cluster.env.clock)
  const ended: Promise<boolean>[] = []
  for (const topic of topics) {
    if (timeSlice.isOver) await timeSlice.next()
    ended.push(endInTopic(cluster, topic, marker))
  }
  return {
    topics: (await Promise.all(ended)).map(isEnded => ({ errorCode: isEnded ? KafkaError.NONE : KafkaError.NOT_LEADER_OR_FOLLOWER })),
  }
}

/** Appends all markers in one turn of the event loop, so that no batch of the producer comes between them (P4). */
async function endInTopic(
  cluster: MarkerAccess,
  { topicId, leaderEpoch, partitions }: AddressedTopic,
  marker: TransactionMarker,
): Promise<boolean> {
  const isOffsets = cluster.topics.byName(OFFSETS_TOPIC)?.id === topicId
  const logs: PartitionLog[] = []
  const ofGroups: Promise<number>[] = []
  for (const partition of partitions) {
    const log = cluster.topics.partition(topicId, partition, true)
    if (log?.leaderEpoch !== leaderEpoch) return false
    logs.push(log)
    if (isOffsets) ofGroups.push(cluster.groups.offsets.endTransaction(partition, marker).done)
    else if (NOT_WRITABLE.has(log.appendMarker(marker).kind)) return false
  }
  if (isOffsets && (await Promise.all(ofGroups)).some(isTransient)) return false
  // A marker that is refused as stale has nothing left to end, once the reason for that is durable.
  const outcomes = await Promise.all(logs.map(log => new Promise(resolve => log.whenDurable(log.logEndOffset - 1, resolve))))
  return outcomes.every(outcome => outcome === 'durable')
}

async function deliver(
  cluster: MarkerAccess,
  partitions: Partitions,
  marker: Required<TransactionMarker>,
  isWanted: () => boolean,
  { transactionalId, startMs }: Delivered,
): Promise<boolean> {
  /** The partitions that have their marker, by topic id. */
  const ended = new Map<TopicId, Set<number>>()
  // A partition was in the coordinator's journal before it was added to the transaction. So a partition that the journal lacks now was
  // deleted.
  const left = (): Owed[] =>
    Array.from(partitions).flatMap(([name, ids]) =>
      [writable(cluster, name) ?? [], renamed(cluster, name, startMs)].flat().flatMap(topic => {
        const owed = existing(topic, ids).filter(id => ended.get(topic.id)?.has(id) !== true)
        return owed.length === 0 ? [] : [{ topic, ids: owed }]
      }),
    )
  const presentEpoch = (): number | undefined => cluster.leaders.of(bundleOfTransaction(cluster, transactionalId))?.epoch
  // A coordinator must not address a leader epoch that began after its own has ended: that log may not know the decision.
  for (let attempt = 1; isWanted() && presentEpoch() === marker.coordinatorEpoch; attempt++) {
    const sent = Array.from(byLeader(cluster, left()), async ([leader, topics]) => {
      const response = await send(cluster, leader, { ...marker, journalVersion: cluster.journal.state.version, topics })
      for (const [i, { topicId, partitions: ids }] of topics.entries())
        if (response?.topics[i]?.errorCode === KafkaError.NONE) ended.set(topicId, new Set([...(ended.get(topicId) ?? []), ...ids]))
    })
    await Promise.all(sent)
    if (left().length === 0) return true
    await beforeRetry(cluster, attempt)
  }
  return false
}

function byLeader(cluster: ClusterAccess, all: readonly Owed[]): Map<Incarnation, AddressedTopic[]> {
  const found = new Map<Incarnation, AddressedTopic[]>()
  for (const { topic, ids } of all) {
    for (const [bundle, partitions] of Map.groupBy(ids, id => bundleOf(topic, id))) {
      const leader = cluster.leaders.of(bundle)
      if (leader === null) continue
      found.getOrInsert(leader.broker.incarnation, []).push({ topicId: topic.id, leaderEpoch: leader.epoch, partitions })
    }
  }
  return found
}

/**
 * Returns the topics that were deleted under this name since `sinceMs`. A transaction knows its topics by name. A topic that was deleted
 * during the transaction still needs the markers, because it may be undeleted.
 */
function renamed({ journal }: ClusterAccess, name: string, sinceMs: number): TopicRecord[] {
  return formerlyNamed(journal.state, name).filter(topic => !isAttached(topic) && topic.deletion!.atMs >= sinceMs - CLOCK_SKEW_MS)
}

/** The topic may have been created again, with fewer partitions. */
function existing(topic: TopicRecord, partitions: ReadonlySet<number>): number[] {
  return [...partitions].filter(id => id < topic.partitions)
}

function send(cluster: MarkerAccess, to: Incarnation, request: Request): Promise<Response | null> {
  if (to === cluster.engine.incarnation) return receiveMarkers(cluster, request)
  return cluster.peers.send(to, DeliverMarkers, 1, request).catch(unanswered)
}

function writable({ topics }: ClusterAccess, name: string): TopicRecord | null {
  const topic = topics.byName(name)
  return topic === null || obstacleInRecord('transact', topic) !== null ? null : topic
}
