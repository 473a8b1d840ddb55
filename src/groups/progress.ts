/** How far a group has got in each topic that it reads, for its lag. */
import { ProtocolError } from '../../protocol/wire/protocol-error.ts'
import type { TopicId } from '../../storage/types.ts'
import { CONSUMER_PROTOCOL_TYPE, decodeAssignment } from './classic/consumer-protocol.ts'
import { heldPartitions } from './consumer/reconcile.ts'
import type { GroupEntry } from './group-entry.ts'
import type { AssignedPartitions } from './managed-group.ts'
import type { TopicIndex } from './ports.ts'

/** The partitions of one topic in which a group has committed, or that are assigned to a member. */
export interface TopicProgress {
  readonly groupId: string
  readonly topicId: TopicId
  /** By partition; null if nothing is committed. */
  readonly offsets: ReadonlyMap<number, number | null>
  /** By partition: the time of the last commit, in Unix milliseconds. */
  readonly committedMs: ReadonlyMap<number, number>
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
    const all = found.get(topic.id) ?? []
    for (const partition of partitions) if (partition >= 0 && partition < topic.partitions) all.push(partition)
    found.set(topic.id, all)
  }
  return found
}

function* assignments({ group, consumer, managed }: GroupEntry, topics: TopicIndex): Generator<AssignedPartitions> {
  yield* managed?.assigned?.() ?? []
  for (const { position } of consumer?.members.values() ?? [])
    for (const [id, partitions] of heldPartitions(position)) yield { topic: topics.byId(id)?.name ?? '', partitions }
  if (group.protocolType === CONSUMER_PROTOCOL_TYPE) for (const { assignment } of group.members.values()) yield* assignedIn(assignment)
}

/**
 * Decodes an assignment, or returns none. The bytes come from a client: they are empty during a rebalance, and need not follow the consumer
 * protocol.
 */
export function assignedIn(bytes: Uint8Array): readonly AssignedPartitions[] {
  try {
    return decodeAssignment(bytes).assignedPartitions
  } catch (error) {
    if (error instanceof ProtocolError) return []
    throw error
  }
}
