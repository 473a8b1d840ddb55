/** Members of a consumer group and the partitions that they hold. `consumer-group.ts` decides what follows from a change. */
import type { TopicId } from '../../../storage/types.ts'
import type { ConsumerGroup, ConsumerGroupState, ConsumerMember, Position, Subscription } from './types.ts'

/** Creates a group without members. */
export function newConsumerGroup(id: string): ConsumerGroup {
  return {
    id,
    epoch: 0,
    metadataHash: 0,
    assignmentEpoch: 0,
    assignedAtMs: -Infinity,
    members: new Map(),
    staticMembers: new Map(),
    target: new Map(),
    owners: new Map(),
    regexes: new Map(),
    topicsSeen: null,
    wakeAtMs: Infinity,
  }
}

export function setSubscription(group: ConsumerGroup, member: ConsumerMember, subscription: Subscription): void {
  member.subscription = subscription
  if (subscription.instanceId !== null) group.staticMembers.set(subscription.instanceId, member.id)
}

export function setPosition(group: ConsumerGroup, member: ConsumerMember, position: Position): void {
  disown(group, member.id, member.position)
  member.position = position
  own(group, member.id, position)
}

/** Removes a member with its target and the partitions that it holds. */
export function removeMember(group: ConsumerGroup, member: ConsumerMember): void {
  const { instanceId } = member.subscription
  disown(group, member.id, member.position)
  group.members.delete(member.id)
  group.target.delete(member.id)
  if (instanceId !== null && group.staticMembers.get(instanceId) === member.id) group.staticMembers.delete(instanceId)
}

/** Records a member as the owner of the partitions that it holds: those assigned to it, and those that it has yet to give up. */
export function own(group: ConsumerGroup, memberId: string, { assigned, revoking }: Position): void {
  for (const held of [assigned, revoking]) {
    for (const [topicId, partitions] of held) {
      const owners = group.owners.getOrInsertComputed(topicId, () => new Map())
      for (const partition of partitions.keys()) owners.set(partition, memberId)
    }
  }
}

function disown(group: ConsumerGroup, memberId: string, { assigned, revoking }: Position): void {
  for (const held of [assigned, revoking]) {
    for (const [topicId, partitions] of held) {
      const owners = group.owners.get(topicId)
      if (owners === undefined) continue
      for (const partition of partitions.keys()) if (owners.get(partition) === memberId) owners.delete(partition)
      if (owners.size === 0) group.owners.delete(topicId)
    }
  }
}

export function ownerOf(group: ConsumerGroup, topicId: TopicId, partition: number): string | undefined {
  return group.owners.get(topicId)?.get(partition)
}

/** The earliest of a member's deadlines. */
export function deadlineOf({ sessionDeadlineMs, revocationDeadlineMs, joinDeadlineMs, syncDeadlineMs }: ConsumerMember): number {
  return Math.min(sessionDeadlineMs, revocationDeadlineMs, joinDeadlineMs, syncDeadlineMs)
}

/** Makes sure that a tick comes at the earliest deadline of the member or before. */
export function watch(group: ConsumerGroup, member: ConsumerMember): void {
  group.wakeAtMs = Math.min(group.wakeAtMs, deadlineOf(member))
}

export function stateOfGroup(group: ConsumerGroup): ConsumerGroupState {
  if (group.members.size === 0) return 'Empty'
  if (group.epoch > group.assignmentEpoch) return 'Assigning'
  for (const { position } of group.members.values()) {
    if (position.state !== 'stable' || position.epoch !== group.assignmentEpoch) return 'Reconciling'
  }
  return 'Stable'
}

/** Returns the assignor with the most votes, or the default if there are no votes. */
export function assignorOf(group: ConsumerGroup, assignors: readonly string[]): string {
  const votes = new Map<string, number>()
  for (const { subscription } of group.members.values()) {
    if (subscription.assignor !== null) votes.set(subscription.assignor, (votes.get(subscription.assignor) ?? 0) + 1)
  }
  let winner = assignors[0] as string
  for (const [name, count] of votes) if (assignors.includes(name) && count > (votes.get(winner) ?? 0)) winner = name
  return winner
}
