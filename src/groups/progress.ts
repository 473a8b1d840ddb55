/** How far a group has got in each topic that it reads, for its lag. */
import type { TopicId } from '../../storage/types.ts'
import { CONSUMER_PROTOCOL_TYPE, assignedIn } from './classic/consumer-protocol.ts'
import { subscribedTopicsOf } from './classic/subscription.ts'
import { subscribesTo } from './consumer/consumer-group.ts'
import { heldPartitions } from './consumer/reconcile.ts'
import { hasConsumers, memberCountOf } from './group-entry.ts'
import type { GroupEntry } from './group-entry.ts'
import type { AssignedPartitions } from './managed-group.ts'
import { belongsTo } from './offset-table.ts'
import type { TopicIndex } from './ports.ts'

/**
 * What the members of a group have to do with a topic. `not-assigned`: one subscribes to it, but the leader has assigned none of it.
 * `self-assigned`: the group has never had a member, so its consumers choose their partitions themselves. `unknown`: the group has no
 * member, is in a rebalance, or its subscriptions cannot be read.
 */
export type TopicUse = 'assigned' | 'not-assigned' | 'not-subscribed' | 'self-assigned' | 'unknown'

export interface PartitionProgress {
  readonly partition: number
  /** Null if nothing is committed. */
  offset: number | null
  /** The time of the last commit, in Unix milliseconds. */
  committedMs: number | null
  /** The member to which it is assigned. All members of a streams group have the same, empty name. */
  member: string | null
}

export interface TopicProgress extends Pick<GroupEntry, 'firstEnds' | 'changedMs'> {
  readonly groupId: string
  readonly topicId: TopicId
  readonly use: TopicUse
  readonly members: number
  /** All partitions of the topic. */
  readonly partitions: readonly PartitionProgress[]
}

/** The records of a log that a group at this offset has yet to read. */
export function recordsBehind(offset: number, log: { readonly logStartOffset: number; readonly highWatermark: number }): number {
  return Math.max(0, log.highWatermark - Math.max(offset, log.logStartOffset))
}

/** The topics in which a group has committed or has an assignment, and those that the leader of a classic group has left out. */
export function* progressOf(entry: GroupEntry, topics: TopicIndex): Generator<TopicProgress, void> {
  const { group, consumer, managed, firstEnds, changedMs } = entry
  const found = new Map<TopicId, { name: string; use: TopicUse | null; partitions: PartitionProgress[] }>()
  const topicOf = (name: string, { id, partitions: length }: { id: TopicId; partitions: number }) =>
    found.getOrInsertComputed(id, () => {
      const partitions = Array.from({ length }, (_, partition) => ({ partition, offset: null, committedMs: null, member: null }))
      return { name, use: null, partitions }
    })
  for (const { topic: name, partitions, member = '' } of assignments(entry, topics)) {
    const topic = topics.resolve(name)
    // A classic group can name partitions that do not exist.
    for (const partition of partitions) {
      if (topic === undefined || !(partition >= 0 && partition < topic.partitions)) continue
      topicOf(name, topic).use = 'assigned'
      topicOf(name, topic).partitions[partition]!.member = member
    }
  }
  for (const name of (group.phase === 'Stable' ? group.subscribedTopics : null) ?? []) {
    const topic = topics.resolve(name)
    if (topic !== undefined) topicOf(name, topic).use ??= 'not-assigned'
  }
  for (const [name, offsets] of entry.offsets.topics()) {
    const topic = topics.resolve(name)
    for (const [partition, value] of offsets) {
      // A negative offset stands for none.
      if (topic === undefined || !belongsTo(value, topic.id) || value.offset < 0 || partition >= topic.partitions) continue
      Object.assign(topicOf(name, topic).partitions[partition]!, { offset: value.offset, committedMs: value.commitTimestampMs })
    }
  }
  for (const topicId of firstEnds.keys()) if (topics.byId(topicId) === undefined) firstEnds.delete(topicId)
  const hasLeft = leftTopicsOf(entry)
  const isSelfAssigned = group.protocolType === null && consumer === null && managed === null
  const members = memberCountOf(entry)
  for (const [topicId, { name, use, partitions }] of found) {
    const otherwise = isSelfAssigned ? 'self-assigned' : hasLeft(name) ? 'not-subscribed' : 'unknown'
    yield { groupId: group.id, topicId, use: use ?? otherwise, members, partitions, firstEnds, changedMs }
  }
}

/** Returns a test for whether the group has members, and none of them subscribes to a topic. */
function leftTopicsOf({ group, consumer, managed }: GroupEntry): (topic: string) => boolean {
  if (managed !== null) return topic => managed.memberCount > 0 && !managed.subscribesTo(topic)
  if (hasConsumers(consumer)) return topic => !subscribesTo(consumer, topic)
  if (group.members.size === 0) return () => false
  // The first rebalance has not chosen a protocol yet, and all protocols of a member name the same topics.
  const protocol = group.protocol ?? group.protocolVotes.keys().next().value ?? null
  const subscribed = group.phase === 'Stable' ? group.subscribedTopics : subscribedTopicsOf({ ...group, protocol })
  return topic => subscribed?.has(topic) === false
}

function* assignments({ group, consumer, managed }: GroupEntry, topics: TopicIndex): Generator<AssignedPartitions & { member?: string }> {
  yield* managed?.assigned?.() ?? []
  for (const [member, { position }] of consumer?.members ?? [])
    for (const [id, partitions] of heldPartitions(position)) yield { topic: topics.byId(id)?.name ?? '', partitions, member }
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE) return
  for (const [member, { assignment }] of group.members) for (const one of assignedIn(assignment)) yield { ...one, member }
}
