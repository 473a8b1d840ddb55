/**
 * The copy state of one mirror partition while this broker leads it. The fetch position is the end of its log, so none of this state has to
 * be stored.
 */
import { currentTableOf } from '../../../storage/current/location.ts'
import type { Env } from '../../../storage/env.ts'
import type { LastRecord } from '../../../storage/link/last-record.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import type { LedShard } from '../../../storage/shard/led-shard.ts'
import type { Offset, TopicId } from '../../../storage/types.ts'
import { Supervisor } from '../../../storage/tasks/supervisor.ts'
import type { Patience } from '../../../storage/tasks/supervisor.ts'
import { OtherWriters } from './other-writers.ts'

/** The leader of a partition at the source, and the id of its topic there. */
export interface Route {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly topicId: TopicId | undefined
}

/** A period in which a partition is fetched over one route without a failure. Responses for an earlier stretch are ignored. */
export interface Stretch {
  readonly partition: MirrorPartition
  readonly route: Route
  /** The source broker to fetch from: the leader, or the follower that the leader has named. */
  readonly brokerId: number
  /** The mirror's last record. It is fetched again and compared before anything more is copied, to detect a source that has diverged. */
  unconfirmed: LastRecord | null
}

/** A problem is reported only after three failures in a row, because fewer are normal when the source elects a leader. */
const patience: Patience = { pauseMs: [100, 5000], hasJitter: true, troubleAfter: { failures: 3 } }

export class MirrorPartition {
  readonly shard: LedShard
  readonly log: StoredPartitionLog
  readonly writers: OtherWriters
  readonly supervisor: Supervisor
  route: Route | null = null
  /** The last route over which the source has answered a fetch at the end of this log. */
  confirmed: Route | null = null
  stretch: Stretch | null = null
  /** True if the last fetch offset was out of range at the source, or if the first one would be. */
  isOutOfRange: boolean
  /** The result of the last search for this mirror's last record (see `Stretch.unconfirmed`), and the end of the log at that time. */
  searched: { readonly end: Offset; readonly last: LastRecord | null } | null = null
  sourceStart: Offset = 0
  sourceEnd: Offset | null = null
  sourceStable: Offset | null = null
  /** This leader has seen that the source has no committed record from this offset to the end of the log. */
  gapFrom: Offset
  /** Timestamp of the last record that was copied; null if none is known. */
  lastTimestamp: number | null = null
  /** The newest leader epoch that this leader has seen in the source's batches. */
  seenEpoch = -1
  /** When this leader last saw that the mirror had all stable records of the source. */
  caughtUpMs = -Infinity
  isMovingStart = false

  constructor(shard: LedShard, log: StoredPartitionLog, env: Env) {
    this.shard = shard
    this.log = log
    this.isOutOfRange = log.logEndOffset === 0 && this.skipBelow > 0
    this.gapFrom = log.logEndOffset
    this.writers = new OtherWriters(env.clock.now())
    this.supervisor = new Supervisor(env, patience)
  }

  /** Whether a table keeps rows that the source has deleted. */
  get keepsRows(): boolean {
    return this.log.config.tableRetentionMs !== undefined || currentTableOf(this.shard.record) !== null
  }

  /** Below this offset, the mirror may lack records of the source. */
  get skipBelow(): Offset {
    return this.shard.record.mirror?.skipBelow[this.log.partition] ?? 0
  }
}
