/** The part of the journal's state that says which brokers run and what they lead, and its form in snapshots. */
import type { SeqRange } from '../lane/skips.ts'
import type { LaneId } from '../lane/types.ts'
import type { Incarnation, ShardId } from '../types.ts'
import { bundleIn, bundlesIn, decodeLevel, decodeRegistration, decodeSeqRange, decodeTransferRef, fenceReasons } from './cluster-changes.ts'
import type { BundleId, Registration, TransferRef } from './cluster-changes.ts'
import type { TopicRecord } from './entries.ts'
import { internalBundleAt } from './internal-bundles.ts'
import type { JsonFields } from './json-fields.ts'
import { shardIdOf, shardIdsOf, variantIn } from './shards.ts'

export interface ClusterState {
  /** The journal level, which says which stored formats the cluster may use. At level 1 the newest incarnation leads everything. */
  readonly level: number
  /** Broker processes whose lane has not been retired, the oldest first. */
  readonly incarnations: ReadonlyMap<Incarnation, IncarnationRecord>
  /** From level 2 on: the internal bundles, and all shards that are not purged. */
  readonly leaders: ReadonlyMap<BundleId, Leadership>
  /** The ids of the brokers to which bundles are assigned. */
  readonly assignments: ReadonlyMap<BundleId, number>
}

const liveStatuses = ['starting', 'serving', 'draining'] as const
const statuses = [...liveStatuses, ...fenceReasons] as const

export interface IncarnationRecord extends Registration {
  readonly incarnation: Incarnation
  readonly brokerId: number
  readonly host: Readonly<Record<string, string>>
  readonly startedMs: number
  readonly level: number
  /** One of three steps in the life of a process, or the reason for which it was fenced. */
  readonly status: (typeof statuses)[number]
  /** The numbers of its lane that do not count. They are final once it is fenced. */
  readonly skips?: readonly SeqRange[]
}

export interface Leadership {
  /** A live incarnation, or {@link noLeader} if there is none at all. */
  readonly leader: Incarnation
  /** The leader epoch: the version of the entry that gave the bundle to its leader, or the leader's incarnation for a new topic. */
  readonly epoch: number
  /** The earlier leaders of the bundle since it was last settled, the oldest first. */
  readonly hops: readonly Hop[]
}

export interface Hop {
  readonly incarnation: Incarnation
  readonly epoch: number
  /**
   * Where the state of the bundle is after a planned move. Absent if the incarnation was fenced: then the state is in the checkpoints and
   * segments of its lane.
   */
  readonly transfer?: TransferRef
}

export const noLeader: Incarnation = 0

export function bundleOf(topic: TopicRecord, partition: number): BundleId {
  return bundleOfShard(topic, shardIdOf(topic, partition))
}

/** The bundles of a topic, in the order of their partitions. */
export function bundlesOf(topic: TopicRecord): readonly BundleId[] {
  return topic.internal ? shardIdsOf(topic).map(id => bundleOfShard(topic, id)) : shardIdsOf(topic)
}

export function bundleOfShard({ id, internal }: TopicRecord, shardId: ShardId): BundleId {
  return internal ? internalBundleAt(variantIn(id, shardId)) : shardId
}

/** Whether an incarnation still leads a bundle at this epoch. One that has left and returned has a later epoch. */
export function leadsAt(leaders: ClusterState['leaders'], bundle: BundleId, incarnation: Incarnation, epoch: number): boolean {
  const leadership = leaders.get(bundle)
  return leadership?.leader === incarnation && leadership.epoch === epoch
}

/** Whether an incarnation has not been fenced. Its process may be dead all the same. */
export function isLive({ incarnations }: ClusterState, incarnation: Incarnation): boolean {
  const status = incarnations.get(incarnation)?.status
  return liveStatuses.some(live => live === status)
}

/** Returns the live incarnations, the oldest first. Their broker ids are distinct. */
export function liveIncarnations(state: ClusterState): IncarnationRecord[] {
  return [...state.incarnations.values()].filter(({ incarnation }) => isLive(state, incarnation))
}

/** The `host` of the broker that started last. A restore is no broker. */
export function lastHost({ incarnations }: ClusterState): IncarnationRecord['host'] | undefined {
  return [...incarnations.values()].findLast(({ host }) => host['backup'] === undefined)?.host
}

export function skipsOf({ incarnations }: ClusterState, lane: LaneId): readonly SeqRange[] {
  return incarnations.get(lane.incarnation)?.skips ?? []
}

const hopsByLeaders = new WeakMap<ClusterState['leaders'], readonly Hop[]>()

/** The hops of all bundles, one for each lane and transfer. Only for states that no longer change, because the result is cached. */
export function openHops({ leaders }: ClusterState): readonly Hop[] {
  let hops = hopsByLeaders.get(leaders)
  if (hops === undefined) {
    const distinct = new Map<string, Hop>()
    for (const leadership of new Set(leaders.values())) for (const hop of leadership.hops) distinct.set(sourceOf(hop), hop)
    hopsByLeaders.set(leaders, (hops = [...distinct.values()]))
  }
  return hops
}

/** Returns a key that is equal for hops whose state is in the same objects. */
export function sourceOf({ incarnation, transfer }: Hop): string {
  return transfer === undefined ? `${incarnation}` : `${incarnation}/${transfer.number}`
}

/** Bundles with equal leadership share an element of `leaders`. */
export function encodeCluster({ level, incarnations, leaders, assignments }: ClusterState): object {
  const alike = Map.groupBy(leaders, ([, leadership]) => JSON.stringify(leadership))
  return {
    level,
    incarnations: [...incarnations.values()],
    leaders: Array.from(alike.values(), group => ({ ...group[0]![1], bundles: group.map(([bundle]) => bundle) })),
    assignments: Array.from(assignments, ([bundle, brokerId]) => ({ bundle, brokerId })),
  }
}

/** Throws StoreError. */
export function decodeCluster(fields: JsonFields): ClusterState {
  const incarnations = new Map(fields.list('incarnations', decodeIncarnation).map(record => [record.incarnation, record]))
  const leaders = fields.list('leaders', item => {
    const leadership = { leader: item.count('leader'), epoch: item.count('epoch'), hops: item.list('hops', decodeHop) }
    return bundlesIn(item).map(bundle => [bundle, leadership] as const)
  })
  const assignments = fields.list('assignments', item => [bundleIn(item), item.count('brokerId')] as const)
  return { level: decodeLevel(fields), incarnations, leaders: new Map(leaders.flat()), assignments: new Map(assignments) }
}

function decodeIncarnation(fields: JsonFields): IncarnationRecord {
  return {
    incarnation: fields.count('incarnation'),
    brokerId: fields.count('brokerId'),
    host: fields.strings('host'),
    startedMs: fields.count('startedMs'),
    level: fields.count('level'),
    status: fields.oneOf('status', statuses),
    ...decodeRegistration(fields),
    ...(fields.has('skips') && { skips: fields.list('skips', decodeSeqRange) }),
  }
}

function decodeHop(fields: JsonFields): Hop {
  const hop = { incarnation: fields.count('incarnation'), epoch: fields.count('epoch') }
  return fields.has('transfer') ? { ...hop, transfer: decodeTransferRef(fields.object('transfer')) } : hop
}
