/**
 * After an interruption, a mirror compares its last record with the source to detect divergence. If the source no longer has that record,
 * and its leader epochs do not show that its log is the same, the mirror stops, until `bayou link restart --skip-lost` accepts that.
 */
import type { Offset } from '../../../storage/types.ts'
import type { LinkContext } from '../parts.ts'
import { isBayouSource } from '../sync/mirror-configs.ts'
import type { MirrorPartition } from './mirror-partition.ts'
import { isInItsEpoch } from './source-epochs.ts'

/** Returns why the mirror must stop, or null if the source's log cannot have changed. `offset`: of that record. Throws SourceError. */
export async function uncomparedReason(context: LinkContext, partition: MirrorPartition, offset: Offset): Promise<string | null> {
  const { shard, route, confirmed } = partition
  if (offset < partition.skipBelow) return null
  // If topic id and leader epoch are unchanged, the source has neither recreated the topic nor elected a leader. A Bayou source never
  // reuses an offset.
  const isSameLog = route?.topicId !== undefined && route.topicId === confirmed?.topicId && route.leaderEpoch === confirmed.leaderEpoch
  if ((isSameLog && route.leaderEpoch >= 0) || (await isBayouSource(context.source, shard.name))) return null
  if (await isInItsEpoch(context, partition, offset)) return null
  return (
    `after an interruption, the source no longer had the record at offset ${offset}, ` +
    'so the mirror could not be compared with it. They differ if the source has had an unclean election, or has made the topic again'
  )
}
