/**
 * Detects that compaction at the source has overtaken a mirror. The source keeps a tombstone for `delete.retention.ms`; a mirror that is
 * further behind may never get it, and so keeps the deleted key. It stops then, until `bayou link restart --skip-lost` accepts that.
 */
import { NO_PRODUCER_ID, producerId, recordCount } from '../../../protocol/records/batch.ts'
import { sourceBatches } from '../../../storage/link/source-batches.ts'
import type { Fetched } from '../../../storage/link/source-batches.ts'
import type { Offset } from '../../../storage/types.ts'
import type { MirrorPartition } from './mirror-partition.ts'

/** Returns why the mirror must stop before it copies `fetched`, or null if that cannot lack tombstones. Throws UnreadableError. */
export function overtakenReason(partition: MirrorPartition, fetched: Fetched, nowMs: number): string | null {
  const { log, shard, lastTimestamp, caughtUpMs } = partition
  const keptMs = log.config.compaction?.deleteRetentionMs
  // The risk begins at the latest of three times: the mirror's creation, since keys deleted earlier were never copied; and the last copied
  // record and the last moment without lag, since any later tombstone is newer than both.
  if (keptMs === undefined || lastTimestamp === null || nowMs - Math.max(lastTimestamp, shard.record.createdMs, caughtUpMs) <= keptMs)
    return null
  if (!isCompacted(fetched, Math.max(log.logEndOffset, partition.skipBelow))) return null
  return (
    `the source has compacted records from offset ${log.logEndOffset} on while the mirror was behind ` +
    'for longer than delete.retention.ms, so the mirror may keep keys that were deleted'
  )
}

/**
 * Whether any offset from `from` on has neither a record nor a marker. A Bayou source fills such gaps with control batches that have no
 * producer id.
 */
function isCompacted(fetched: Fetched, from: Offset): boolean {
  let next = from
  for (const { bytes, baseOffset, endOffset, kind } of sourceBatches(fetched)) {
    if (endOffset <= next) continue
    const isThinned = kind === 'control' ? producerId(bytes, 0) === NO_PRODUCER_ID : recordCount(bytes, 0) < endOffset - baseOffset
    if (baseOffset > next || isThinned) return true
    next = endOffset
  }
  return false
}
