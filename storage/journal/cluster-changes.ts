/** The changes of the journal that say which brokers run and which of them leads a topic (docs/internals/FORMATS.md, "Journal"). */
import type { SeqRange } from '../lane/skips.ts'
import { NewerFormatError } from '../objects/object-store.ts'
import type { Incarnation, LogVersion, ShardId } from '../types.ts'
import type { JsonFields } from './json-fields.ts'

/** The highest level that this release understands. A new cluster has it, and an upgraded one gets it from its operator. */
export const clusterLevel = 8
/** The highest level of the previous release. A start raises the cluster to it, so only the fold needs the levels below. */
export const rollbackLevel = 7
/** The level from which bundles have leaders. At level 1 the newest incarnation leads everything. */
export const leadersLevel = 2
/** The level from which topics may have several shards. */
export const shardsLevel = 3
/** The level from which entries of the journal may be deleted. */
export const trimLevel = 4
/** The level from which topics may be soft-deleted. */
export const softDeleteLevel = 5
/** The level from which there may be links to other clusters. */
export const linksLevel = 5
/** The level from which partitions may change their shard. */
export const reshardingLevel = 5
/** The level from which the partitions of a mirror may change their shard. */
export const mirrorReshardingLevel = 6
/** The level from which lanes may have skips. */
export const skipsLevel = 7
/** The level from which tables may have the templates, columns and marks that release 0.11.0 would misread. */
export const columnsLevel = 8

/** Names partitions that always have the same leader: a shard of a user's topic (`shards.ts`), or an internal bundle. */
export type BundleId = ShardId | InternalBundleId
export type InternalBundleId = 'internal' | `internal-${number}`

/** The first bundle of the internal topics (`internal-bundles.ts`). Its leader also does the work that a cluster needs once. */
export const internalBundle = 'internal' satisfies BundleId

/** An advertised listener. */
export interface BrokerEndpoint {
  readonly name: string
  readonly host: string
  readonly port: number
}

/** Equal for endpoints that have the same address. */
export function addressOf({ host, port }: BrokerEndpoint): string {
  return `${host.toLowerCase()}:${port}`
}

/** How often a broker renews its heartbeat, and how long after the last heartbeat other brokers may take over. */
export interface Session {
  readonly intervalMs: number
  readonly timeoutMs: number
}

/** The address of a lane store. Absent fields come from the environment of the broker that opens it. */
export interface LaneStoreAddress {
  readonly address: string
  readonly endpoint?: string
  readonly region?: string
}

export interface LaneStoreRef extends LaneStoreAddress {
  /** The id with which the lane store is labelled. */
  readonly id: string
}

/** What clients and other brokers need to know of a broker process. */
export interface Registration {
  readonly endpoints: readonly BrokerEndpoint[]
  readonly rack?: string
  /** Set if the broker is a stand-in: it serves the clients of its rack for leaders in other racks. */
  readonly standsIn?: true
  /** The public key with which the process authenticates to other brokers. */
  readonly key?: string
  readonly session?: Session
  /** Absent if the lane is in the store of the journal. */
  readonly laneStore?: LaneStoreRef
}

/** Refers to a transfer: an object in a leader's lane with the state of the bundles that the leader has moved away. */
export interface TransferRef {
  readonly number: number
  /** The batches of these bundles are in segments below this number. */
  readonly endSeq: LogVersion
  /** Set after a split or join: the transfer may list partitions under the ids of shards to which they no longer belong. */
  readonly isResharded?: true
}

/**
 * A shard has the partitions from `first` up to the next shard. Its id is the topic's id with one character changed according to `variant`;
 * variant 0 is the topic's id itself.
 */
export interface ShardStart {
  readonly first: number
  readonly variant: number
}

/**
 * A split or a join. For internal bundles, `first` is not a partition but one of the 64 slots on which the partitions of each internal
 * topic lie evenly.
 */
export interface Resharding {
  /** Neighbouring shards of one topic, in the order of their partitions. */
  readonly bundles: readonly BundleId[]
  /** The shards that get these partitions, in the same order. */
  readonly into: readonly { readonly first: number; readonly leader: Incarnation }[]
}

/** `replaced`: a process with the same broker id has started. `silent`: its heartbeat has stopped. `stopped`: it has shut down cleanly. */
export type FenceReason = (typeof fenceReasons)[number]
export const fenceReasons = ['replaced', 'silent', 'stopped'] as const

export type ClusterChange =
  | { readonly type: 'level-raised'; readonly level: number }
  /**
   * A broker process started. The version of this entry is its incarnation. It replaces a process with the same broker id, and leads its
   * bundles and those without a leader. `host` is informational. `level` is the highest that its release understands; 1 if absent.
   */
  | ({
      readonly type: 'incarnation-started'
      readonly brokerId: number
      readonly host: Readonly<Record<string, string>>
      readonly level?: number
    } & Partial<Registration>)
  /** The first checkpoint of the incarnation's lane is durable. The incarnation has acknowledged nothing before this change. */
  | { readonly type: 'incarnation-serving'; readonly incarnation: Incarnation }
  /** The incarnation is about to stop, and accepts no more bundles. */
  | { readonly type: 'incarnation-draining'; readonly incarnation: Incarnation }
  /**
   * The incarnation is dead for good. Its bundles go round-robin to the brokers in `to`, or to the other brokers if none of these is
   * serving. Void if `by` is dead.
   */
  | {
      readonly type: 'incarnation-fenced'
      readonly incarnation: Incarnation
      readonly by: Incarnation
      readonly why: FenceReason
      readonly to: readonly Incarnation[]
    }
  /** No recovery will read the incarnation's lane again. Only fences and walls are left of it. */
  | { readonly type: 'incarnation-retired'; readonly incarnation: Incarnation }
  /** These numbers of the incarnation's lane do not count. It has acknowledged nothing from `fromSeq` on. Void if it is fenced. */
  | ({ readonly type: 'lane-skipped'; readonly incarnation: Incarnation } & SeqRange)
  /** A planned move: `from` has stopped to accept records of the bundles. `to` may be `from` itself. */
  | {
      readonly type: 'bundles-moved'
      readonly from: Incarnation
      readonly to: Incarnation
      readonly bundles: readonly BundleId[]
      readonly transfer: TransferRef
    }
  /** A planned move into other shards. A new shard whose leader is not serving stays with `from`. */
  | ({ readonly type: 'bundles-resharded'; readonly from: Incarnation; readonly transfer: TransferRef } & Resharding)
  /**
   * Pins the bundle to this broker whenever the broker is serving. Without `brokerId`, any broker may lead it. The current leader makes the
   * move.
   */
  | { readonly type: 'bundle-assigned'; readonly bundle: BundleId; readonly brokerId?: number }
  /** The leader's own lane now has everything that a recovery of these bundles needs. */
  | { readonly type: 'bundles-settled'; readonly incarnation: Incarnation; readonly bundles: readonly BundleId[] }

/** Returns null if `type` is not that of a cluster change. Throws StoreError 'invalid', or 'unsupported' for a level that is too high. */
export function decodeClusterChange(type: string, fields: JsonFields): ClusterChange | null {
  switch (type) {
    case 'level-raised':
      return { type, level: decodeLevel(fields) }
    case 'incarnation-started': {
      const started = { type, brokerId: fields.count('brokerId'), host: fields.strings('host') }
      return fields.has('level') ? { ...started, level: fields.count('level'), ...decodeRegistration(fields) } : started
    }
    case 'incarnation-serving':
    case 'incarnation-draining':
    case 'incarnation-retired':
      return { type, incarnation: fields.count('incarnation') }
    case 'incarnation-fenced': {
      const why = fields.oneOf('why', fenceReasons)
      return { type, incarnation: fields.count('incarnation'), by: fields.count('by'), why, to: fields.countList('to') }
    }
    case 'lane-skipped':
      return { type, incarnation: fields.count('incarnation'), ...decodeSeqRange(fields) }
    case 'bundles-moved': {
      const transfer = decodeTransferRef(fields.object('transfer'))
      return { type, from: fields.count('from'), to: fields.count('to'), bundles: bundlesIn(fields), transfer }
    }
    case 'bundles-resharded': {
      const transfer = decodeTransferRef(fields.object('transfer'))
      const into = fields.list('into', shard => ({ first: shard.count('first'), leader: shard.count('leader') }))
      return { type, from: fields.count('from'), bundles: bundlesIn(fields), into, transfer }
    }
    case 'bundle-assigned':
      return { type, bundle: bundleIn(fields), ...(fields.has('brokerId') && { brokerId: fields.count('brokerId') }) }
    case 'bundles-settled':
      return { type, incarnation: fields.count('incarnation'), bundles: bundlesIn(fields) }
    default:
      return null
  }
}

export function decodeLevel(fields: JsonFields): number {
  const level = fields.count('level')
  if (level <= clusterLevel) return level
  throw new NewerFormatError(`the cluster has level ${level}, this release understands level ${clusterLevel}`)
}

export function decodeRegistration(fields: JsonFields): Registration {
  const endpointOf = (item: JsonFields): BrokerEndpoint => ({
    name: item.string('name'),
    host: item.string('host'),
    port: item.count('port'),
  })
  return {
    endpoints: fields.has('endpoints') ? fields.list('endpoints', endpointOf) : [],
    ...(fields.has('rack') && { rack: fields.string('rack') }),
    ...(fields.has('standsIn') && { standsIn: true }),
    ...(fields.has('key') && { key: fields.string('key') }),
    ...(fields.has('session') && { session: decodeSession(fields.object('session')) }),
    ...(fields.has('laneStore') && { laneStore: decodeLaneStore(fields.object('laneStore')) }),
  }
}

function decodeLaneStore(fields: JsonFields): LaneStoreRef {
  return {
    id: fields.string('id'),
    address: fields.string('address'),
    ...(fields.has('endpoint') && { endpoint: fields.string('endpoint') }),
    ...(fields.has('region') && { region: fields.string('region') }),
  }
}

function decodeSession(fields: JsonFields): Session {
  return { intervalMs: fields.count('intervalMs'), timeoutMs: fields.count('timeoutMs') }
}

export function decodeSeqRange(fields: JsonFields): SeqRange {
  return { fromSeq: fields.count('fromSeq'), toSeq: fields.count('toSeq') }
}

export function decodeTransferRef(fields: JsonFields): TransferRef {
  return { number: fields.count('number'), endSeq: fields.count('endSeq'), ...(fields.has('isResharded') && { isResharded: true }) }
}

export function bundleIn(fields: JsonFields): BundleId {
  return fields.string('bundle') as BundleId
}

export function bundlesIn(fields: JsonFields): readonly BundleId[] {
  return fields.stringList('bundles') as readonly BundleId[]
}
