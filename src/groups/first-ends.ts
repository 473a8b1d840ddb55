/**
 * Where the partitions of a group ended when it first got them. No request says where a consumer without a commit has begun, so only the
 * records that arrive after that are known to be its lag.
 */
import type { TopicId } from '../../storage/types.ts'
import type { GroupEntry } from './group-entry.ts'
import type { TopicLogs } from './ports.ts'
import type { TopicProgress } from './progress.ts'

/** The partitions without a commit whose ends have to be noted; null if there is nothing to note. */
function missingOf({ topicId, use, members, partitions, firstEnds }: TopicProgress): number[] | null {
  const known = firstEnds.get(topicId)
  if (use === 'self-assigned' || use === 'not-subscribed' || (use === 'unknown' && members > 0)) return null
  // A group that has no members now may have had any partition before this coordinator knew it.
  const hadAll = known === undefined && members === 0
  const missing = partitions.filter(one => one.offset === null && (hadAll || one.member !== null) && known?.has(one.partition) !== true)
  return known === undefined || missing.length > 0 ? missing.map(({ partition }) => partition) : null
}

export const lacksFirstEnds = (progress: TopicProgress): boolean => missingOf(progress) !== null

/** Notes the ends that are missing. Those that a leader does not tell are left for the next call. */
export async function noteFirstEnds(topics: Iterable<TopicProgress>, logs: TopicLogs): Promise<void> {
  const missing = Array.from(topics).flatMap(progress => {
    const partitions = missingOf(progress)
    return partitions === null ? [] : [{ ...progress, partitions }]
  })
  const ends = await logs.endsOf(new Set(missing.flatMap(({ topicId, partitions }) => (partitions.length > 0 ? [topicId] : []))))
  for (const { topicId, firstEnds, partitions } of missing) {
    if (partitions.some(partition => ends.of(topicId, partition) === null)) continue
    const known = firstEnds.getOrInsert(topicId, new Map())
    for (const partition of partitions) known.getOrInsert(partition, ends.of(topicId, partition)!.highWatermark)
  }
}

/** The offset from which the lag counts without a commit; null if it is unknown. No member has read a partition that none ever got. */
export function firstEndOf(firstEnds: GroupEntry['firstEnds'], topicId: TopicId, partition: number): number | null {
  const known = firstEnds.get(topicId)
  return known === undefined ? null : (known.get(partition) ?? 0)
}
