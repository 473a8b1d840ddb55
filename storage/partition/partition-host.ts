/** The interface between a partition log and the storage engine. */
import type { Env } from '../env.ts'
import type { LaneId } from '../lane/types.ts'
import type { LogVersion, ShardId } from '../types.ts'
import type { HotCache } from './hot-cache.ts'
import type { ReadHost } from './log-reads.ts'
import type { PendingBatch } from './pending-batch.ts'

/** What a partition log needs from the storage engine around it. */
export interface HostOf<Log> extends ReadHost {
  readonly env: Env
  readonly cache: HotCache
  /** The store takes no writes: appends are refused, and reads go on. */
  readonly isReadOnly: boolean
  /** The store is known to take no larger batch. */
  readonly batchBytesMax?: number
  /** Why clients cannot append now, for example because too many batches wait for the table; null if they can. */
  recordRefusal(shardId: ShardId): string | null
  /** Puts an accepted batch into the open segment of the lane. */
  submit(batch: PendingBatch): void
  /** A batch of this size has become durable in segment `seq` of the lane. */
  batchDurable(log: Log, bytes: number, lane: LaneId, seq: LogVersion, weight: number, rows: number): void
  /** The lane no longer has to keep a batch of this size: it is in the table, or its topic was deleted. */
  batchReleased(log: Log, bytes: number, lane: LaneId, seq: LogVersion): void
  /** A callback that waited for a partition threw: a bug of the caller, which must not harm the log. */
  callbackFailed(error: unknown): void
}
