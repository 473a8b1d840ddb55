/** What the group coordinator needs from the rest of the broker; the composition root provides it. */
import type { Clock, Env } from '../../storage/env.ts'
import type { TopicId } from '../../storage/types.ts'
import type { InternalPartitions } from '../internal-topics/partitions.ts'
import type { SnapshotLimits, SnapshotStore } from '../internal-topics/snapshots.ts'

/** Settings by their names in the configuration; those of Kafka's that may be missing have Kafka's default. */
export interface GroupConfig {
  readonly 'group.initial.rebalance.delay.ms': number
  readonly 'group.min.session.timeout.ms': number
  readonly 'group.max.session.timeout.ms': number
  readonly 'group.max.size': number
  readonly 'group.consumer.session.timeout.ms'?: number
  readonly 'group.consumer.heartbeat.interval.ms'?: number
  readonly 'group.consumer.max.size'?: number
  readonly 'group.consumer.assignors'?: readonly string[]
  readonly 'group.consumer.migration.policy'?: 'bidirectional' | 'upgrade' | 'downgrade' | 'disabled'
  readonly 'group.share.max.size'?: number
  readonly 'group.streams.max.size'?: number
  readonly 'offsets.retention.minutes': number
  readonly 'offsets.retention.check.interval.ms'?: number
  readonly 'offset.metadata.max.bytes'?: number
  readonly 'offsets.commit.timeout.ms'?: number
  readonly 'offsets.load.buffer.size'?: number
  readonly 'group.state.bytes'?: number
}

export interface TopicIndex {
  resolve(name: string): { readonly id: TopicId; readonly partitions: number } | undefined
  byId(id: TopicId): { readonly name: string; readonly partitions: number } | undefined
  /** Whether the topic is deleted, and can be undeleted. */
  isSoftDeleted?(id: TopicId): boolean
  /** All topics by their ids. Returns the same object until a topic changes. */
  all(): ReadonlyMap<TopicId, { readonly name: string; readonly partitions: number }>
}

/** The part of pino that groups use. */
export interface GroupLogger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

/** Counters. All are optional. */
export interface GroupMetrics {
  rebalanceCompleted?(): void
  offsetsCommitted?(count: number): void
  offsetsExpired?(count: number): void
  partitionLoaded?(ms: number): void
}

/** Confirms, without a write, that no other broker has taken over. */
export interface LeadershipCheck {
  /**
   * Resolves with NONE if this broker, which serves the partition of `__consumer_offsets`, was still its leader at the time of the call, and
   * otherwise with a retriable error code. Returns null if that cannot be found out now.
   */
  confirm(partition: number): Promise<number> | null
}

export interface Place {
  readonly topicId: TopicId
  readonly partition: number
}

export interface LogEnds {
  of(topicId: TopicId, partition: number): { readonly logStartOffset: number; readonly highWatermark: number } | null
}

/** Asks the leaders of partitions about their logs. The results lack the partitions whose leader has not told. */
export interface TopicLogs {
  startsOf<P extends Place>(places: readonly P[]): Promise<ReadonlyMap<P, number>>
  /** The bounds that the leaders have in memory. */
  boundsOf(topicIds: ReadonlySet<TopicId>): Promise<LogEnds>
  /** Like `boundsOf`, but mirrors and attached topics have the ends that a consumer would be told. */
  endsOf(topicIds: ReadonlySet<TopicId>): Promise<LogEnds>
}

export interface GroupCoordinatorOptions {
  readonly env: Env
  /** The clock for the timeouts of sessions and rebalances. Defaults to `env.clock`. */
  readonly sessionClock?: Pick<Clock, 'monotonic' | 'schedule'>
  readonly log: GroupLogger
  readonly config: GroupConfig
  readonly offsetsPartitions: InternalPartitions
  /** If set, commits that change nothing are not written. */
  readonly leadership?: LeadershipCheck
  readonly topics: TopicIndex
  readonly logs: TopicLogs
  /** A group's own value of a config; null if it has none. */
  readonly ownConfig?: (groupId: string, name: 'consumer.session.timeout.ms' | 'consumer.heartbeat.interval.ms') => string | null
  /** Returns a config of a group, or its default. */
  readonly groupConfig: (groupId: string, name: string) => string
  /** Deletes the delivery state of a share group, and resolves with an error code. */
  readonly deleteShareState: (groupId: string) => Promise<number>
  readonly metrics?: GroupMetrics
  /** Without snapshots, a start reads the whole of `__consumer_offsets`. */
  readonly snapshots?: SnapshotStore
  readonly snapshotLimits?: SnapshotLimits
  /** Runs a task at the end of this turn of the event loop. Defaults to `setImmediate`. */
  readonly defer?: (task: () => void) => void
}
