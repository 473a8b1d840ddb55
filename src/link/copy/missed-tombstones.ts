/**
 * Detects that compaction at the source has overtaken a mirror. The source keeps a tombstone for `delete.retention.ms`; a mirror that is
 * further behind may never get it, and so keeps the deleted key. Such a loss cannot be proved, so the mirror continues, with a warning in
 * the journal.
 */
import { NO_PRODUCER_ID, producerId, recordCount } from '../../../protocol/records/batch.ts'
import { sourceBatches } from '../../../storage/link/source-batches.ts'
import type { Fetched } from '../../../storage/link/source-batches.ts'
import type { Offset } from '../../../storage/types.ts'
import { isOvertaken } from '../halted-mirrors.ts'
import { mirrorSet, mirrorsAmong } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import type { MirrorPartition } from './mirror-partition.ts'

/**
 * Writes the warning to the journal if `fetched` may lack tombstones, or returns null. Await it before `fetched` is copied. Throws
 * UnreadableError and StoreError.
 */
export function noteMissedTombstones(context: LinkContext, partition: MirrorPartition, fetched: Fetched): Promise<unknown> | null {
  const { journal, env, scope } = context
  const { log, shard, lastTimestamp } = partition
  const keptMs = log.config.compaction?.deleteRetentionMs
  // The risk begins at the later of two times: the mirror's creation, since keys deleted earlier were never copied, and the last copied
  // record, since any later tombstone is newer than it.
  if (keptMs === undefined || lastTimestamp === null || env.clock.now() - Math.max(lastTimestamp, shard.record.createdMs) <= keptMs)
    return null
  if ((shard.record.mirror !== undefined && isOvertaken(shard.record.mirror)) || !isCompacted(fetched, log.logEndOffset)) return null
  const reason =
    `partition ${log.partition}: the source has compacted records from offset ${log.logEndOffset} on while the mirror was behind ` +
    'for longer than delete.retention.ms, so the mirror may keep keys that were deleted'
  return journal.append(
    state =>
      mirrorsAmong(state, [shard.topicId])
        .filter(({ mirror }) => mirror.state === 'copying' && !isOvertaken(mirror))
        .map(one => mirrorSet(one, { state: 'copying', reason, cause: 'overtaken' })),
    { signal: scope.signal },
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
