/** The state that the coordinator keeps for one group of any type. */
import type { Timer } from '../../storage/env.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Owner } from '../quotas/shares.ts'
import type { ConsumerGroup } from './consumer/types.ts'
import type { RecordBytes } from '../internal-topics/record-codec.ts'
import type { ManagedGroup } from './managed-group.ts'
import { groupRecord, offsetRecord } from './records.ts'
import type { OffsetTable } from './offset-table.ts'
import { ConsumerRecords } from './consumer-records.ts'
import type { Group, GroupMetadata } from './classic/types.ts'

/** Estimated bytes of the objects and maps of a group. */
export const GROUP_OVERHEAD = 1_500
const PENDING_MEMBER_BYTES = 300
/** Memory of a consumer group in relation to its records: it keeps the records, and its state takes about twice as much again. */
export const CONSUMER_STATE_FACTOR = 3

export interface GroupEntry {
  /** The classic group; an empty one while `consumer` or `managed` is set. */
  group: Group
  /** Set for a group of the consumer protocol. */
  consumer: ConsumerGroup | null
  /** Set for a share group or a streams group. */
  managed: ManagedGroup | null
  /** The durable records of `consumer` or `managed`. Memory is ahead of them by the writes that are under way. */
  readonly consumerRecords: ConsumerRecords
  /**
   * Memory may differ from the records: a write of a consumer group failed, or an exception left the group half changed. Requests are
   * refused until the group is restored from its records, which happens as soon as no write of it is under way.
   */
  lost: boolean
  readonly offsets: OffsetTable
  /** By topic and partition (`first-ends.ts`). They are in memory only, so a new coordinator starts with the ends that it finds. */
  readonly firstEnds: Map<TopicId, Map<number, number>>
  /** When this coordinator last wrote a change of the members, in Unix milliseconds; 0 if it never has. */
  changedMs: number
  /** Whether a look at the assignment is due, for `firstEnds`. */
  isReassigned: boolean
  /**
   * Offsets are stored by topic name, and are moved to another name when their topic is deleted or undeleted (`offset-moves.ts`). This is
   * the list of topics (`topics.all()`) for which `offsets` last needed no move; null to check again.
   */
  offsetsPlacedFor: object | null
  /** Resolves with an error code when the offsets that are being moved have arrived. */
  movingOffsets: Promise<number> | null
  /** Whether the log holds a record of the classic group, or soon will, that a deletion must cancel. */
  persisted: boolean
  /** The newest record of the classic group that is durable. */
  durable: GroupMetadata | null
  /** The number of unfinished writes of this group. The group must not be dropped while there are any. */
  writes: number
  /** Those of the writes that have records, except the forward commits of a group whose commits are buffered. */
  changes: number
  /** The last write of `consumer` or `managed` has timed out, so memory may still be ahead of the log. */
  unconfirmed: boolean
  timer: Timer | null
  timerAtMs: number
  /** The last result of `groupSize`. */
  size: number
  /** The principal that has last made the group grow. */
  owner: Owner
}

export function newEntry(group: Group, offsets: OffsetTable): GroupEntry {
  return {
    group,
    consumer: null,
    managed: null,
    consumerRecords: new ConsumerRecords(),
    lost: false,
    offsets,
    firstEnds: new Map(),
    changedMs: 0,
    isReassigned: false,
    offsetsPlacedFor: null,
    movingOffsets: null,
    persisted: false,
    durable: null,
    writes: 0,
    changes: 0,
    unconfirmed: false,
    timer: null,
    timerAtMs: Infinity,
    size: 0,
    owner: undefined,
  }
}

/** The memory that a group takes, estimated in bytes. */
export function groupSize({ group, offsets, consumerRecords, managed }: GroupEntry): number {
  const members = group.memberBytes + group.pendingMembers.size * PENDING_MEMBER_BYTES
  return GROUP_OVERHEAD + group.id.length + members + offsets.bytes + CONSUMER_STATE_FACTOR * consumerRecords.bytes + (managed?.bytes ?? 0)
}

/** Whether the group has no members, and no member ids that were given out and not used yet. */
export function isFree({ group, consumer, managed }: GroupEntry): boolean {
  return group.phase === 'Empty' && group.pendingMembers.size === 0 && !hasConsumers(consumer) && (managed?.memberCount ?? 0) === 0
}

export function memberCountOf({ group, consumer, managed }: GroupEntry): number {
  return managed?.memberCount ?? (consumer ?? group).members.size
}

/** Whether there is a consumer group with members. */
export function hasConsumers(consumer: ConsumerGroup | null): consumer is ConsumerGroup {
  return consumer !== null && consumer.members.size > 0
}

/** Returns how many records `stateRecords` would return. */
export function liveRecords(groups: ReadonlyMap<string, GroupEntry>): number {
  let live = 0
  for (const { offsets, durable, consumerRecords } of groups.values()) {
    live += offsets.size + consumerRecords.size + (durable === null ? 0 : 1)
  }
  return live
}

/** Returns encoders of the records that restore the durable state. */
export function stateRecords(groups: ReadonlyMap<string, GroupEntry>): (() => RecordBytes)[] {
  const records: (() => RecordBytes)[] = []
  for (const [groupId, { offsets, durable, consumerRecords }] of groups) {
    if (durable !== null) records.push(() => groupRecord(groupId, durable))
    for (const record of consumerRecords.values()) records.push(() => record)
    for (const [topic, partitions] of offsets.topics()) {
      for (const [partition, value] of partitions) records.push(() => offsetRecord(groupId, topic, partition, value))
    }
  }
  return records
}
