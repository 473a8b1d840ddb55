/**
 * Finds the offsets of a group that have expired (KIP-211). The retention time starts when the group becomes empty. For groups that only
 * store offsets, and for topics that a group with members no longer reads, it starts with the last commit. Offsets of deleted topics expire
 * too, unless the topics are soft-deleted. If an open transaction has an offset for a partition, its offset does not expire before the
 * transaction ends. Unlike in Kafka, an offset whose time is over can be kept (`kept-offsets.ts`).
 */
import type { TopicId } from '../../storage/types.ts'
import { belongsTo } from './offset-table.ts'
import { subscribesTo } from './consumer/consumer-group.ts'
import type { TopicIndex } from './ports.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { CommittedOffset, OffsetPlace } from './records.ts'
import { isFree } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import { topicOfDerivedId } from '../security/derived-clients.ts'

/**
 * Offsets of unknown topics are kept for this time after their commit: another broker may have created the topic, and the journal may not
 * have been read that far.
 */
const GONE_GRACE_MS = 10 * 60 * 1000

/** Decides about an offset of an existing topic whose retention time is over. */
export type IsKept = (topicId: TopicId, partition: number, offset: CommittedOffset) => boolean

export interface Expiry {
  readonly places: readonly OffsetPlace[]
  /** Whether nothing is left of the group afterwards, so that it is deleted too. */
  readonly group: boolean
}

/** `nowMs` is wall-clock time, as are the times in the records. */
export function expiredOf(
  entry: GroupEntry,
  pending: PendingOffsets,
  topics: TopicIndex,
  retentionMs: number,
  nowMs: number,
  isKept: IsKept,
): Expiry {
  // Share groups stay until they are deleted, as in Kafka.
  if (entry.managed?.type === 'share') return { places: [], group: false }
  const { offsets } = entry
  const { id } = entry.group
  // The offsets of a derived topic's group never expire: without them, the topic would produce its rows again.
  const derived = topicOfDerivedId(id)
  if (derived !== null && (topics.byId(derived) !== undefined || topics.isSoftDeleted?.(derived) === true))
    return { places: [], group: false }
  const places: OffsetPlace[] = []
  for (const [topic, partitions] of offsets.topics()) {
    const retained = !mayExpire(entry, topic)
    const topicId = topics.resolve(topic)?.id
    for (const [partition, offset] of partitions) {
      if (pending.has(id, topic, partition) || topics.isSoftDeleted?.(offset.topicId) === true) continue
      const isOver = !retained && isExpired(entry, offset, retentionMs, nowMs)
      // A client that has named a retention time gets exactly that.
      const mayStay = isOver && topicId !== undefined && belongsTo(offset, topicId) && offset.expireTimestampMs === -1
      if (mayStay ? !isKept(topicId, partition, offset) : isOver || topicIsGone(offset, topics, nowMs)) places.push({ topic, partition })
    }
  }
  return { places, group: isFree(entry) && entry.writes === 0 && places.length === offsets.size && !pending.hasGroup(id) }
}

function mayExpire({ group, consumer, managed }: GroupEntry, topic: string): boolean {
  if (managed !== null) return !managed.subscribesTo(topic)
  if (consumer !== null) return !subscribesTo(consumer, topic)
  if (group.phase === 'Empty') return true
  return group.phase === 'Stable' && group.subscribedTopics !== null && !group.subscribedTopics.has(topic)
}

function isExpired({ group }: GroupEntry, offset: CommittedOffset, retentionMs: number, nowMs: number): boolean {
  if (offset.expireTimestampMs !== -1) return nowMs >= offset.expireTimestampMs
  const emptySinceMs = group.phase === 'Empty' && group.protocolType !== null ? group.phaseChangedAtMs : -1
  return nowMs - (emptySinceMs === -1 ? offset.commitTimestampMs : emptySinceMs) >= retentionMs
}

/** Whether the offset's topic was deleted, or deleted and created anew, so that the offset means nothing any more. */
function topicIsGone(offset: CommittedOffset, topics: TopicIndex, nowMs: number): boolean {
  if (offset.topicId === ZERO_UUID || nowMs - offset.commitTimestampMs < GONE_GRACE_MS) return false
  return topics.byId(offset.topicId) === undefined
}
