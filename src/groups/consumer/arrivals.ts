/**
 * How members of either protocol join, change their subscription, and leave or expire. The functions change the group and add the records
 * that have to be written for it.
 */
import type { RecordBytes } from '../../internal-topics/record-codec.ts'
import { sameProtocols } from '../classic/membership.ts'
import { removeMember, setPosition, setSubscription } from './membership.ts'
import { NOTHING_HELD } from './reconcile.ts'
import { memberRecord, positionRecord, regexRecord, targetRecord } from './records.ts'
import { raiseEpoch } from './targets.ts'
import { STATIC_LEAVE_EPOCH } from './types.ts'
import type { ConsumerGroup, ConsumerLimits, ConsumerMember, Position, Subscription } from './types.ts'

const NOWHERE: Position = { epoch: 0, previousEpoch: 0, state: 'stable', assigned: NOTHING_HELD, revoking: NOTHING_HELD }

/** Finds a member by its instance id, or else by its member id. */
export function knownMember(group: ConsumerGroup, memberId: string, instanceId: string | null): ConsumerMember | undefined {
  const namesake = instanceId === null ? undefined : staticMember(group, instanceId)
  return namesake ?? group.members.get(memberId)
}

export function staticMember(group: ConsumerGroup, instanceId: string): ConsumerMember | undefined {
  const memberId = group.staticMembers.get(instanceId)
  return memberId === undefined ? undefined : group.members.get(memberId)
}

/** Returns the member of a request that was admitted. It may be known, new, or a static member that returns under another id. */
export function takeMember(
  group: ConsumerGroup,
  { memberId, instanceId, joins }: { readonly memberId: string; readonly instanceId: string | null; readonly joins: boolean },
  records: RecordBytes[],
): { readonly member: ConsumerMember; readonly isNew: boolean } {
  const known = knownMember(group, memberId, instanceId)
  if (known === undefined) {
    const member = newMember(memberId, instanceId)
    group.members.set(memberId, member)
    return { member, isNew: true }
  }
  if (known.id === memberId) {
    if (joins && known.position.epoch === STATIC_LEAVE_EPOCH) setPosition(group, known, { ...known.position, epoch: 0, previousEpoch: 0 })
    return { member: known, isNew: false }
  }
  // The new id takes over the place of the predecessor, with its assignment.
  const target = group.target.get(known.id)
  records.push(...forget(group, known))
  const member: ConsumerMember = { ...newMember(memberId, instanceId), position: NOWHERE }
  group.members.set(memberId, member)
  setSubscription(group, member, known.subscription)
  setPosition(group, member, { ...known.position, epoch: 0, previousEpoch: 0 })
  records.push(memberRecord(group.id, memberId, member.subscription))
  if (target !== undefined) {
    group.target.set(memberId, target)
    records.push(targetRecord(group.id, memberId, target))
  }
  records.push(positionRecord(group.id, memberId, member.position))
  return { member, isNew: false }
}

/** Updates the subscription of a member. Returns true if it subscribes to other topics than before. */
export function subscribe(
  group: ConsumerGroup,
  member: ConsumerMember,
  next: Subscription,
  isNew: boolean,
  records: RecordBytes[],
): boolean {
  const was = member.subscription
  if (isNew || !sameSubscription(was, next)) {
    setSubscription(group, member, next)
    records.push(memberRecord(group.id, member.id, next))
  }
  return !sameNames(was.topicNames, next.topicNames) || next.topicRegex !== was.topicRegex
}

/**
 * Removes members. Other members get their partitions with their next heartbeats. Returns true if no member of the consumer protocol is
 * left, so that the group becomes a classic one (KIP-848, "Online downgrade"); its epoch is then the generation of the other members.
 */
export function dismiss(group: ConsumerGroup, members: readonly ConsumerMember[], limits: ConsumerLimits, records: RecordBytes[]): boolean {
  for (const member of members) records.push(...forget(group, member))
  const used = new Set(Array.from(group.members.values(), ({ subscription }) => subscription.topicRegex))
  for (const regex of group.regexes.keys()) {
    if (used.has(regex)) continue
    group.regexes.delete(regex)
    records.push(regexRecord(group.id, regex, null))
  }
  if (members.some(({ subscription }) => subscription.classic === null) && mayBecomeClassic(group, limits)) return true
  group.metadataHash = null
  group.topicsSeen = null
  raiseEpoch(group, records)
  return false
}

function mayBecomeClassic({ members }: ConsumerGroup, { downgrade, classicMaxSize }: ConsumerLimits): boolean {
  if (!downgrade || members.size === 0 || members.size > classicMaxSize) return false
  return members.values().every(({ subscription }) => subscription.classic !== null)
}

/** Removes a member and returns its tombstones. */
function forget(group: ConsumerGroup, member: ConsumerMember): RecordBytes[] {
  removeMember(group, member)
  return [positionRecord(group.id, member.id, null), targetRecord(group.id, member.id, null), memberRecord(group.id, member.id, null)]
}

function newMember(id: string, instanceId: string | null): ConsumerMember {
  return {
    id,
    subscription: {
      instanceId,
      rackId: null,
      clientId: '',
      clientHost: '',
      topicNames: [],
      topicRegex: null,
      rebalanceTimeoutMs: -1,
      assignor: null,
      classic: null,
    },
    position: NOWHERE,
    sessionDeadlineMs: Infinity,
    revocationDeadlineMs: Infinity,
    joinDeadlineMs: Infinity,
    syncDeadlineMs: Infinity,
  }
}

function sameSubscription(a: Subscription, b: Subscription): boolean {
  if (a.instanceId !== b.instanceId || a.rackId !== b.rackId || a.clientId !== b.clientId || a.clientHost !== b.clientHost) return false
  if (a.topicRegex !== b.topicRegex || a.rebalanceTimeoutMs !== b.rebalanceTimeoutMs || a.assignor !== b.assignor) return false
  if (!sameNames(a.topicNames, b.topicNames)) return false
  if (a.classic === null || b.classic === null) return a.classic === b.classic
  return (
    a.classic.sessionTimeoutMs === b.classic.sessionTimeoutMs && sameProtocols(a.classic.supportedProtocols, b.classic.supportedProtocols)
  )
}

/** Names are sorted, without repetition. */
function sameNames(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((name, i) => name === b[i]))
}

export function namesOf(topics: readonly string[]): string[] {
  return [...new Set(topics)].sort()
}
