/**
 * The members of a share group (KIP-932). Each member is assigned all partitions of its topics (ADR 7), so assignments are neither
 * reconciled nor stored. `src/share/` delivers the topics' records to the members.
 *
 * Source of the formats in which the group is stored: the message definitions ShareGroupMetadataValue and ShareGroupMemberMetadataValue of
 * Kafka's group coordinator.
 */
import { isDeepStrictEqual } from 'node:util'
import { KafkaError } from '../../../protocol/errors.ts'
import type { ShareGroupHeartbeatRequest } from '../../../protocol/messages/76-share-group-heartbeat.ts'
import { array, int32, int64, nullableString, string, struct } from '../../../protocol/schema/field.ts'
import type { OutOf } from '../../../protocol/schema/field.ts'
import type { TopicId } from '../../../storage/types.ts'
import type { RecordBytes } from '../../internal-topics/record-codec.ts'
import { metadataHash } from '../consumer/targets.ts'
import { JOIN_EPOCH, LEAVE_EPOCH } from '../consumer/types.ts'
import { TOO_LARGE, refusal } from '../managed-group.ts'
import type { ManagedGroup, ManagedWorld, Refusal } from '../managed-group.ts'
import type { TopicIndex } from '../ports.ts'
import { RECORD_BYTES_MAX, groupKey, memberKey, recordKind, sizeOf } from '../record-kind.ts'

const subscriptionValue = struct({ rackId: nullableString, clientId: string, clientHost: string, subscribedTopicNames: array(string) })
const memberRecords = recordKind(10, memberKey, subscriptionValue)
const groupRecords = recordKind(11, groupKey, struct({ epoch: int32, metadataHash: int64.default(0) }))

type Subscription = OutOf<typeof subscriptionValue>

export type ShareHeartbeat = ShareGroupHeartbeatRequest & Pick<Subscription, 'clientId' | 'clientHost'>

export interface ShareAssignment {
  readonly topicPartitions: readonly { readonly topicId: TopicId; readonly topicName: string; readonly partitions: readonly number[] }[]
}

export interface ShareHeartbeatReply {
  readonly memberId: string
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
  /** Null if the member has it already. */
  readonly assignment: ShareAssignment | null
}

export interface DescribedShareGroup {
  readonly groupState: string
  readonly groupEpoch: number
  readonly assignmentEpoch: number
  readonly assignorName: string
  readonly members: readonly (Subscription & {
    readonly memberId: string
    readonly memberEpoch: number
    readonly assignment: ShareAssignment
  })[]
}

interface Member {
  readonly subscription: Subscription
  readonly epoch: number
  /** Hash of the topics in the assignment that was sent last; null after a restart. */
  readonly assigned: number | null
  /** Monotonic time at which the session ends. */
  readonly deadlineMs: number
}

export class ShareGroup implements ManagedGroup {
  static readonly type = 'share'
  readonly type = ShareGroup.type
  readonly bytes = 0
  readonly #id: string
  readonly #members = new Map<string, Member>()
  #epoch = 0
  #wakeAtMs = Infinity

  constructor(id: string) {
    this.#id = id
  }

  /** Restores a group. Returns null if the records are not those of a share group; throws a ProtocolError for damaged ones. */
  static from(id: string, records: readonly RecordBytes[], world: ManagedWorld): ShareGroup | null {
    const [stored] = groupRecords.among(records)
    if (stored === undefined) return null
    const group = new ShareGroup(id)
    group.#epoch = stored.value.epoch
    for (const { key, value } of memberRecords.among(records)) group.#keep(key.memberId, value, null, world)
    return group
  }

  get state(): string {
    return this.#members.size === 0 ? 'Empty' : 'Stable'
  }

  get memberCount(): number {
    return this.#members.size
  }

  get wakeAtMs(): number {
    return this.#wakeAtMs
  }

  /** Handles a heartbeat that is well-formed. A member with an old epoch has missed a response, and gets its assignment again. */
  heartbeat(request: ShareHeartbeat, membersMax: number, world: ManagedWorld): ShareHeartbeatReply | Refusal {
    const { memberId, memberEpoch } = request
    const known = this.#members.get(memberId)
    if (known === undefined && memberEpoch !== JOIN_EPOCH) return refusal(KafkaError.UNKNOWN_MEMBER_ID, 'The group has no such member.')
    if (known === undefined && this.#members.size >= membersMax) {
      return refusal(KafkaError.GROUP_MAX_SIZE_REACHED, `A share group can have at most ${membersMax} members.`)
    }
    if (memberEpoch === LEAVE_EPOCH) {
      this.#remove(memberId, 'share group: member left', world)
      return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
    }
    if (known !== undefined && memberEpoch > known.epoch)
      return refusal(KafkaError.FENCED_MEMBER_EPOCH, `The epoch of the member is ${known.epoch}.`)

    const subscription = subscriptionOf(request, known?.subscription)
    const isOther = !isDeepStrictEqual(subscription, known?.subscription)
    if (isOther) {
      const record = memberRecords.record({ group: this.#id, memberId }, subscription)
      if (sizeOf(record) > RECORD_BYTES_MAX || !world.admits(sizeOf(record))) return TOO_LARGE
      world.write(record)
    }
    if (known === undefined) world.note('share group: member joined', memberId)
    const assigned = metadataHash(new Set(subscription.subscribedTopicNames), world.topics)
    // A new assignment always comes with a new epoch of the member.
    if (isOther || (assigned !== known?.assigned && known?.epoch === this.#epoch)) this.#raiseEpoch(world)
    this.#keep(memberId, subscription, assigned, world)
    const isNews = memberEpoch !== known?.epoch || assigned !== known.assigned || request.subscribedTopicNames !== null
    return {
      memberId,
      memberEpoch: this.#epoch,
      heartbeatIntervalMs: Number(world.config('share.heartbeat.interval.ms')),
      assignment: isNews ? assignmentOf(subscription, world.topics, new Map()) : null,
    }
  }

  /** Returns a refusal if the group has members. Stores the group if it is new. */
  requireEmpty(world: ManagedWorld): Refusal | null {
    if (this.#members.size > 0) return refusal(KafkaError.NON_EMPTY_GROUP, 'The group has members.')
    if (this.#epoch > 0) return null
    if (!world.admits(this.#id.length)) return TOO_LARGE
    this.#raiseEpoch(world)
    return null
  }

  describe({ topics }: ManagedWorld): DescribedShareGroup {
    const numbers = new Map<number, number[]>()
    const members = Array.from(this.#members, ([memberId, { subscription, epoch }]) => ({
      ...subscription,
      memberId,
      memberEpoch: epoch,
      assignment: assignmentOf(subscription, topics, numbers),
    }))
    return { groupState: this.state, groupEpoch: this.#epoch, assignmentEpoch: this.#epoch, assignorName: 'simple', members }
  }

  expire(world: ManagedWorld): void {
    this.#wakeAtMs = Infinity
    for (const [memberId, { deadlineMs }] of this.#members) {
      if (deadlineMs <= world.now.monotonicMs) this.#remove(memberId, 'share group: session of a member expired', world)
      else this.#wakeAtMs = Math.min(this.#wakeAtMs, deadlineMs)
    }
  }

  /** Share groups have no committed offsets. */
  admitOffsets(): number {
    return KafkaError.GROUP_ID_NOT_FOUND
  }

  subscribesTo(): boolean {
    return false
  }

  tombstones(): RecordBytes[] {
    return [groupRecords.record({ group: this.#id }, null)]
  }

  #keep(memberId: string, subscription: Subscription, assigned: number | null, { now, config }: ManagedWorld): void {
    const deadlineMs = now.monotonicMs + Number(config('share.session.timeout.ms'))
    this.#members.set(memberId, { subscription, epoch: this.#epoch, assigned, deadlineMs })
    this.#wakeAtMs = Math.min(this.#wakeAtMs, deadlineMs)
  }

  #remove(memberId: string, why: string, world: ManagedWorld): void {
    this.#members.delete(memberId)
    world.write(memberRecords.record({ group: this.#id, memberId }, null))
    world.note(why, memberId)
    this.#raiseEpoch(world)
  }

  #raiseEpoch(world: ManagedWorld): void {
    world.write(groupRecords.record({ group: this.#id }, { epoch: ++this.#epoch }))
  }
}

function subscriptionOf(
  { rackId, clientId, clientHost, subscribedTopicNames: names }: ShareHeartbeat,
  before?: Subscription,
): Subscription {
  const subscribedTopicNames = names === null ? (before?.subscribedTopicNames ?? []) : [...new Set(names)].sort()
  return { rackId: rackId ?? before?.rackId ?? null, clientId, clientHost, subscribedTopicNames }
}

/** @param numbers the lists 0 … n - 1 by their length, which all members share */
function assignmentOf({ subscribedTopicNames }: Subscription, topics: TopicIndex, numbers: Map<number, number[]>): ShareAssignment {
  const topicPartitions = subscribedTopicNames.flatMap(topicName => {
    const topic = topics.resolve(topicName)
    if (topic === undefined) return []
    const partitions = numbers.getOrInsertComputed(topic.partitions, () => Array.from({ length: topic.partitions }, (_, index) => index))
    return [{ topicId: topic.id, topicName, partitions }]
  })
  return { topicPartitions }
}
