/**
 * The assignment of a consumer group: the topics that members subscribe to, the target assignment of their partitions, and the next step of
 * a member towards its target. The functions change the group and add the records that have to be written for it.
 */
import { createHash } from 'node:crypto'
import type { TopicId } from '../../../storage/types.ts'
import type { TopicIndex } from '../ports.ts'
import type { RecordBytes } from '../../internal-topics/record-codec.ts'
import { ASSIGNORS } from './assignors.ts'
import type { AssignableMember } from './assignors.ts'
import { assignorOf, ownerOf, setPosition } from './membership.ts'
import { NO_PARTITIONS, reconcile } from './reconcile.ts'
import { groupEpochRecord, positionRecord, regexRecord, targetEpochRecord, targetRecord } from './records.ts'
import type { ConsumerGroup, ConsumerMember, ConsumerWorld, HeartbeatRequest, Partitions, Position, Subscription } from './types.ts'

/** Computing the assignment of a group of this size takes milliseconds, so it is done at most once per interval. */
const LARGE_GROUP_MEMBERS = 200
const LARGE_GROUP_INTERVAL_MS = 1_000

/**
 * Updates the subscribed topics of the group. Raises the group epoch if the group is new, if the topics have changed, or if `changed` is
 * set, so that a new assignment is computed. `later` is a regular expression of a subscription: if it is new to the group, matching it
 * against the topics is left to the next heartbeat.
 */
export function refreshTopics(
  group: ConsumerGroup,
  { changed, later }: { readonly changed: boolean; readonly later: string | null },
  { topics, matchers, now }: ConsumerWorld,
  records: RecordBytes[],
): void {
  const all = topics.all()
  const names = new Set<string>()
  const regexes = new Set<string>()
  for (const { subscription } of group.members.values()) {
    for (const name of subscription.topicNames) names.add(name)
    if (subscription.topicRegex !== null) regexes.add(subscription.topicRegex)
  }
  for (const regex of group.regexes.keys()) {
    if (regexes.has(regex)) continue
    group.regexes.delete(regex)
    records.push(regexRecord(group.id, regex, null))
  }
  let current = later === null || group.regexes.has(later)
  for (const regex of regexes) {
    const known = group.regexes.get(regex)
    if (known === undefined && regex === later) continue
    const matches = matchers.matching(regex)
    if (!matches.current) current = false
    const found = matches.names === null ? known?.topics : (group.visibleTopics?.select(matches.names) ?? matches.names)
    if (found === undefined) continue
    if (known === undefined || known.topics.length !== found.length || known.topics.some((name, i) => name !== found[i])) {
      const resolved = { topics: found, version: (known?.version ?? 0) + 1, resolvedAtMs: now.wallMs }
      group.regexes.set(regex, resolved)
      records.push(regexRecord(group.id, regex, resolved))
    }
    for (const name of found) names.add(name)
  }
  const hash = metadataHash(names, topics)
  group.topicsSeen = current ? all : null
  // If members have left, the epoch has been raised for that, and the next assignment takes the topics as they are now.
  const same = group.metadataHash === null || hash === group.metadataHash
  group.metadataHash = hash
  if (same && !changed && group.epoch > 0) return
  raiseEpoch(group, records)
}

/** Raises the group epoch, so that a new target assignment is computed. */
export function raiseEpoch(group: ConsumerGroup, records: RecordBytes[]): void {
  group.epoch++
  records.push(groupEpochRecord(group))
}

/** Computes the target assignment if the group epoch has moved on. */
export function assign(group: ConsumerGroup, { topics, limits, now }: ConsumerWorld, records: RecordBytes[]): void {
  if (group.assignmentEpoch >= group.epoch) return
  if (group.members.size > LARGE_GROUP_MEMBERS && now.monotonicMs < group.assignedAtMs + LARGE_GROUP_INTERVAL_MS) return
  group.assignedAtMs = now.monotonicMs
  const partitions = new Map<TopicId, number>()
  const shared = new Map<string, ReadonlySet<TopicId>>()
  const members: AssignableMember[] = []
  for (const { id, subscription } of group.members.values()) {
    // Most members have the same subscription. They share one set, so that the assignor sees at once that it is the same.
    const key = `${subscription.topicNames.join(',')}~${subscription.topicRegex ?? ''}`
    const topicIds = shared.getOrInsertComputed(key, () => topicIdsOf(group, subscription, topics, partitions))
    members.push({ id, instanceId: subscription.instanceId, topicIds, current: group.target.get(id) ?? NO_PARTITIONS })
  }
  const assignor = ASSIGNORS.get(assignorOf(group, limits.assignors))
  if (assignor === undefined) throw new Error(`there is no assignor ${assignorOf(group, limits.assignors)}`)
  for (const [id, target] of assignor({ members, partitions })) {
    const was = group.target.get(id)
    if (was !== undefined && samePartitions(was, target)) continue
    group.target.set(id, target)
    records.push(targetRecord(group.id, id, target))
  }
  group.assignmentEpoch = group.epoch
  records.push(targetEpochRecord(group, now.wallMs))
}

/**
 * Moves a member as far towards its target assignment as possible. Returns its previous position: its epoch and the partitions that it
 * held.
 */
export function advance(
  group: ConsumerGroup,
  member: ConsumerMember,
  { owned, isNew, resubscribed }: { readonly owned: HeartbeatRequest['owned']; readonly isNew: boolean; readonly resubscribed: boolean },
  topics: TopicIndex,
  records: RecordBytes[],
): Position {
  const before = member.position
  const targetIsOlder = resubscribed || group.assignmentEpoch < group.epoch
  const position = reconcile({
    member,
    target: group.target.get(member.id) ?? NO_PARTITIONS,
    targetEpoch: group.assignmentEpoch,
    owned,
    heldByOther: (topicId, partition) => (ownerOf(group, topicId, partition) ?? member.id) !== member.id,
    resubscribed,
    subscribed: targetIsOlder ? topicIdsOf(group, member.subscription, topics) : null,
  })
  if (position === before && !isNew) return before
  setPosition(group, member, position)
  records.push(positionRecord(group.id, member.id, position))
  return before
}

/** The topics of a subscription that exist. Adds their numbers of partitions to `partitions`. */
function topicIdsOf(
  group: ConsumerGroup,
  { topicNames, topicRegex }: Subscription,
  topics: TopicIndex,
  partitions?: Map<TopicId, number>,
): Set<TopicId> {
  const ids = new Set<TopicId>()
  const matched = topicRegex === null ? [] : (group.regexes.get(topicRegex)?.topics ?? [])
  for (const name of [...topicNames, ...matched]) {
    const topic = topics.resolve(name)
    if (topic === undefined) continue
    ids.add(topic.id)
    partitions?.set(topic.id, topic.partitions)
  }
  return ids
}

/** A hash that changes when a subscribed topic is created, deleted, created again, or gets more partitions. */
export function metadataHash(names: ReadonlySet<string>, topics: TopicIndex): number {
  const hash = createHash('sha256')
  let any = false
  for (const name of [...names].sort()) {
    const topic = topics.resolve(name)
    if (topic === undefined) continue
    any = true
    hash.update(`${name} ${topic.id} ${topic.partitions}\n`)
  }
  return any ? hash.digest().readUIntBE(0, 6) : 0
}

function samePartitions(a: Partitions, b: Partitions): boolean {
  if (a.size !== b.size) return false
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId)
    if (others === undefined || others.length !== partitions.length || partitions.some((partition, i) => partition !== others[i]))
      return false
  }
  return true
}
