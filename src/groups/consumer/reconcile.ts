/**
 * Computes the next *position* of a member (its epoch, state and partitions) on its way to the target assignment (KIP-848,
 * "Reconciliation"). A member first gives up the partitions that are not in its target, then gets those that are free. So no partition ever
 * has two owners, and no member waits for the whole group.
 */
import { assertNever } from '../../../storage/types.ts'
import type { TopicId } from '../../../storage/types.ts'
import type { ConsumerMember, HeartbeatRequest, HeldPartitions, MemberState, Partitions, Position } from './types.ts'

/** The mutable form of `HeldPartitions`, used to build one. */
type Held = Map<TopicId, Map<number, number>>

export interface Reconciliation {
  readonly member: ConsumerMember
  readonly target: Partitions
  readonly targetEpoch: number
  readonly owned: HeartbeatRequest['owned']
  /** Whether another member holds the partition. */
  readonly heldByOther: (topicId: TopicId, partition: number) => boolean
  /** Whether this heartbeat changed the subscription of the member. */
  readonly resubscribed: boolean
  /** The topics that the member subscribes to. Null if the target was computed for this subscription. */
  readonly subscribed: ReadonlySet<TopicId> | null
}

export const NOTHING_HELD: HeldPartitions = new Map()
export const NO_PARTITIONS: Partitions = new Map()

/** The position after a heartbeat; the same object when nothing changes. */
export function reconcile(r: Reconciliation): Position {
  const { position } = r.member
  switch (position.state) {
    case 'stable':
      return position.epoch === r.targetEpoch ? withoutUnsubscribed(r) : next(r)
    case 'unrevoked':
      // The member confirms the revocation with a heartbeat that no longer lists these partitions.
      return ownsAny(r.owned, position.revoking) ? withoutUnsubscribed(r) : next(r)
    case 'unreleased':
      return next(r)
    default:
      return assertNever(position.state)
  }
}

/** Moves the member towards its target. It stays in its epoch as long as it has partitions to give up. */
function next(r: Reconciliation): Position {
  const { position } = r.member
  const assigned: Held = new Map()
  const revoking: Held = new Map()
  const wantedOf = (topicId: TopicId): readonly number[] => (r.subscribed?.has(topicId) === false ? [] : (r.target.get(topicId) ?? []))
  for (const [topicId, partitions] of position.assigned) {
    const wanted = new Set(wantedOf(topicId))
    for (const [partition, since] of partitions) hold(wanted.has(partition) ? assigned : revoking, topicId, partition, since)
  }
  if (revoking.size > 0 && ownsAny(r.owned, revoking)) return moved(position, position.epoch, 'unrevoked', assigned, revoking)
  let unreleased = false
  for (const topicId of r.target.keys()) {
    for (const partition of wantedOf(topicId)) {
      if (assigned.get(topicId)?.has(partition) === true) continue
      if (r.heldByOther(topicId, partition)) unreleased = true
      else hold(assigned, topicId, partition, r.targetEpoch)
    }
  }
  return moved(position, r.targetEpoch, unreleased ? 'unreleased' : 'stable', assigned, NOTHING_HELD)
}

/** A member that has ended a subscription gives up the partitions of the topic at once, even if it still has others to give up. */
function withoutUnsubscribed({ member: { position }, owned, resubscribed, subscribed }: Reconciliation): Position {
  if (!resubscribed || subscribed === null) return position
  const assigned: Held = new Map()
  const revoking: Held = new Map()
  for (const [topicId, partitions] of position.revoking) {
    for (const [partition, since] of partitions) hold(revoking, topicId, partition, since)
  }
  for (const [topicId, partitions] of position.assigned) {
    for (const [partition, since] of partitions) hold(subscribed.has(topicId) ? assigned : revoking, topicId, partition, since)
  }
  const revokes = ownsAny(owned, revoking)
  return moved(position, position.epoch, revokes ? 'unrevoked' : position.state, assigned, revokes ? revoking : position.revoking)
}

function moved(from: Position, epoch: number, state: MemberState, assigned: HeldPartitions, revoking: HeldPartitions): Position {
  const sameEpoch = epoch === from.epoch
  if (sameEpoch && state === from.state && sameHeld(assigned, from.assigned) && sameHeld(revoking, from.revoking)) return from
  return { epoch, previousEpoch: sameEpoch ? from.previousEpoch : from.epoch, state, assigned, revoking }
}

/** A member that does not list its partitions may still own all that it had. */
function ownsAny(owned: Reconciliation['owned'], held: HeldPartitions): boolean {
  if (owned === null) return true
  return owned.some(({ topicId, partitions }) => partitions.some(partition => held.get(topicId)?.has(partition) === true))
}

function hold(held: Held, topicId: TopicId, partition: number, since: number): void {
  held.getOrInsertComputed(topicId, () => new Map()).set(partition, since)
}

/** Whether both have the same partitions, regardless of the epochs in which they were assigned. */
export function sameHeld(a: HeldPartitions, b: HeldPartitions): boolean {
  if (a === b) return true
  if (a.size !== b.size) return false
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId)
    if (others === undefined || others.size !== partitions.size) return false
    for (const partition of partitions.keys()) if (!others.has(partition)) return false
  }
  return true
}

export function partitionsOf(held: HeldPartitions): Partitions {
  return new Map(Array.from(held, ([topicId, partitions]) => [topicId, [...partitions.keys()].sort((a, b) => a - b)]))
}

/** All partitions that a member holds, with those that it has to give up. */
export function heldPartitions({ assigned, revoking }: Position): Partitions {
  const topicIds = new Set([...assigned.keys(), ...revoking.keys()])
  const held = (topicId: TopicId): number[] => [...(assigned.get(topicId)?.keys() ?? []), ...(revoking.get(topicId)?.keys() ?? [])]
  return new Map(Array.from(topicIds, topicId => [topicId, held(topicId).sort((a, b) => a - b)]))
}

/** Whether a member holds all the partitions that it says it owns. */
export function ownsNoMore(owned: HeartbeatRequest['owned'], held: HeldPartitions): boolean {
  if (owned === null) return false
  return owned.every(({ topicId, partitions }) => partitions.every(partition => held.get(topicId)?.has(partition) === true))
}
