/** How far a group has got in each topic that it reads, for its lag. */
import type { TopicId } from '../../storage/types.ts'
import type { Beginnings } from './beginnings.ts'
import { CONSUMER_PROTOCOL_TYPE, assignedIn } from './classic/consumer-protocol.ts'
import { subscribedTopicsOf } from './classic/subscription.ts'
import { subscribesTo } from './consumer/consumer-group.ts'
import { heldPartitions } from './consumer/reconcile.ts'
import { hasConsumers } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import type { AssignedPartitions } from './managed-group.ts'
import type { TopicIndex } from './ports.ts'

/**
 * What the members of a group have to do with a topic. `not-assigned`: one subscribes to it, but the leader has assigned none of it.
 * `self-assigned`: the group has never had a member, so its consumers choose their partitions themselves. `unknown`: the group has no
 * member, is in a rebalance, or its subscriptions cannot be read.
 */
export type TopicUse = 'assigned' | 'not-assigned' | 'not-subscribed' | 'self-assigned' | 'unknown'

/** The partitions of one topic in which a group has committed or that are assigned to a member; all of them if it is `not-assigned`. */
export interface TopicProgress {
  readonly groupId: string
  readonly topicId: TopicId
  readonly use: TopicUse
  /** By partition; null if nothing is committed. */
  readonly offsets: ReadonlyMap<number, number | null>
  /** By partition: the time of the last commit, in Unix milliseconds. */
  readonly committedMs: ReadonlyMap<number, number>
  readonly beginnings: Pick<Beginnings, 'of'> | null
}

/** The records of a log that a group with this committed offset has yet to read. */
export function recordsBehind(offset: number | null, log: { readonly logStartOffset: number; readonly highWatermark: number }): number {
  return Math.max(0, log.highWatermark - Math.max(offset ?? 0, log.logStartOffset))
}

/** Assigned partitions by the id of their topic. A classic group can name partitions that do not exist; those are left out. */
export function assignedPartitions(entry: GroupEntry, topics: TopicIndex): Map<TopicId, number[]> {
  const found = new Map<TopicId, number[]>()
  for (const { topic: name, partitions } of assignments(entry, topics)) {
    const topic = topics.resolve(name)
    if (topic === undefined) continue
    const all = found.getOrInsert(topic.id, [])
    for (const partition of partitions) if (partition >= 0 && partition < topic.partitions) all.push(partition)
  }
  return found
}

/** The topics that a member of a stable classic group subscribes to, and that its leader has left out. With all their partitions. */
export function unassignedPartitions(
  { group }: GroupEntry,
  topics: TopicIndex,
  assigned: ReadonlyMap<TopicId, readonly number[]>,
): Map<TopicId, number[]> {
  const found = new Map<TopicId, number[]>()
  for (const name of (group.phase === 'Stable' ? group.subscribedTopics : null) ?? []) {
    const topic = topics.resolve(name)
    if (topic !== undefined && !assigned.get(topic.id)?.length) found.set(topic.id, [...Array(topic.partitions).keys()])
  }
  return found
}

/** Returns a test for whether the group has members, and none of them subscribes to a topic. */
export function leftTopicsOf({ group, consumer, managed }: GroupEntry): (topic: string) => boolean {
  if (managed !== null) return topic => managed.memberCount > 0 && !managed.subscribesTo(topic)
  if (hasConsumers(consumer)) return topic => !subscribesTo(consumer, topic)
  if (group.members.size === 0) return () => false
  // The first rebalance has not chosen a protocol yet, and all protocols of a member name the same topics.
  const protocol = group.protocol ?? group.protocolVotes.keys().next().value ?? null
  const subscribed = group.phase === 'Stable' ? group.subscribedTopics : subscribedTopicsOf({ ...group, protocol })
  return topic => subscribed?.has(topic) === false
}

function* assignments({ group, consumer, managed }: GroupEntry, topics: TopicIndex): Generator<AssignedPartitions> {
  yield* managed?.assigned?.() ?? []
  for (const { position } of consumer?.members.values() ?? [])
    for (const [id, partitions] of heldPartitions(position)) yield { topic: topics.byId(id)?.name ?? '', partitions }
  if (group.protocolType === CONSUMER_PROTOCOL_TYPE) for (const { assignment } of group.members.values()) yield* assignedIn(assignment)
}
