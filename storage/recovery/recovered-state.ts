/** The state that a new leader reads from the lanes. */
import type { LaneEnd } from '../lane/fence.ts'
import type { SeqRange } from '../lane/skips.ts'
import type { LaneId, LaneRef, LaneRow } from '../lane/types.ts'
import type { PartitionCheckpoint } from '../partition/partition-checkpoint.ts'
import type { LogVersion, ShardId } from '../types.ts'
import type { LogStart, TopicCommit } from '../shard/control-rows.ts'

/** A lane and its end. `fenceSeq` is Infinity for a lane that was not fenced: it ends where no segment follows. */
export interface EndedLane extends LaneEnd {
  readonly lane: LaneId
  readonly skips: readonly SeqRange[]
}

export interface RecoveredBatch {
  readonly row: LaneRow
  readonly ref: LaneRef
}

export interface RecoveredState {
  readonly shardIds: ReadonlySet<ShardId>
  /** True if all of the state comes from a transfer, or from lanes whose ends their heartbeats confirm. */
  readonly isComplete: boolean
  /** True if the last leader has left a transfer. Otherwise it may have written segments after its last heartbeat. */
  readonly isPlanned: boolean
  /** True if a leader has ended without a transfer or an orderly stop, and no successor has settled the bundle since. */
  readonly followsCrash: boolean
  /** The state has all records that were durable before this time, by the wall clocks of their leaders. -Infinity if none is known. */
  readonly completeBeforeMs: number
  /** Decoded lazily; can be iterated only once. */
  readonly partitions: Iterable<PartitionCheckpoint>
  /** Batches after the checkpoint, in lane order. */
  readonly batches: readonly RecoveredBatch[]
  /**
   * New log starts after the checkpoint. They must be applied after the batches, because a log start may be at an offset that only these
   * reach.
   */
  readonly logStarts: readonly LogStart[]
  /** Commits that another writer may have replaced, or may still replace. */
  readonly commits: readonly TopicCommit[]
  /** Empty unless the lanes were damaged from outside. */
  readonly lost: readonly LostObject[]
  /** Nothing was lost after the batch with this index; Infinity if that is not known. */
  readonly intactFrom: number
}

/** An object of a lane that is missing or unreadable. */
export interface LostObject {
  /** Null if no lane has a checkpoint. */
  readonly lane: LaneId | null
  /** Null if the lost object is not a segment, but the checkpoints or a transfer. */
  readonly seq: LogVersion | null
  readonly reason: string
  /** Where the damaged object is kept; null if it is gone. */
  readonly quarantine: string | null
}
