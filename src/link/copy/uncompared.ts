/**
 * After an interruption, a mirror compares its last record with the source to detect divergence. If the source no longer has that record,
 * the mirror continues, with a warning in the journal.
 */
import type { Offset } from '../../../storage/types.ts'
import { mirrorSet, mirrorsAmong } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { isBayouSource } from '../sync/mirror-configs.ts'
import type { MirrorPartition } from './mirror-partition.ts'

/**
 * Writes that warning, unless the source's log cannot have changed. Await it before the mirror continues. Throws SourceError and
 * StoreError.
 */
export async function noteUncompared({ journal, source, scope }: LinkContext, partition: MirrorPartition, offset: Offset): Promise<void> {
  const { log, shard, route, confirmed } = partition
  // If topic id and leader epoch are unchanged, the source has neither recreated the topic nor elected a leader. A Bayou source never
  // reuses an offset.
  const isSameLog = route?.topicId !== undefined && route.topicId === confirmed?.topicId && route.leaderEpoch === confirmed.leaderEpoch
  if ((isSameLog && route.leaderEpoch >= 0) || (await isBayouSource(source, shard.name))) return
  const reason =
    `partition ${log.partition}: after an interruption, the source no longer had the record at offset ${offset}, ` +
    'so the mirror could not be compared with it. They differ if the source has had an unclean election, or has made the topic again'
  await journal.append(
    state =>
      mirrorsAmong(state, [shard.topicId])
        .filter(({ mirror }) => mirror.state === 'copying' && mirror.reason === undefined)
        .map(one => mirrorSet(one, { state: 'copying', reason, cause: 'uncompared' })),
    { signal: scope.signal },
  )
}
