/** Members of groups, with both protocols. They run until the world drains, and throw if their place or a commit is lost. */
import { OffsetCommit } from '../../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../../protocol/messages/09-offset-fetch.ts'
import { JoinGroup } from '../../../protocol/messages/11-join-group.ts'
import { Heartbeat } from '../../../protocol/messages/12-heartbeat.ts'
import { LeaveGroup } from '../../../protocol/messages/13-leave-group.ts'
import { SyncGroup } from '../../../protocol/messages/14-sync-group.ts'
import { ConsumerGroupHeartbeat } from '../../../protocol/messages/68-consumer-group-heartbeat.ts'
import type { PartitionLedger } from '../ledger.ts'
import type { Client, Route } from './client.ts'
import type { WideWorld } from './world.ts'

/** The second is also the answer of a coordinator that still loads the group. */
const JOIN_AGAIN = ['UNKNOWN_MEMBER_ID', 'REBALANCE_IN_PROGRESS']

/** The offset of a group in one partition. It is checked once more at the end of the run. */
export class CommittedOffset {
  readonly coordinator: Route
  acknowledged = -1
  readonly #client: Client
  readonly #groupId: string
  readonly #ledger: PartitionLedger

  constructor(world: WideWorld, client: Client, groupId: string, ledger: PartitionLedger) {
    this.coordinator = client.coordinatorOf('group', groupId)
    this.#client = client
    this.#groupId = groupId
    this.#ledger = ledger
    world.lastChecks.push(() => this.check().finally(() => client.close()))
  }

  /** Returns the field `topics` of a commit. */
  topicsWith(committedOffset: number) {
    const { topic, partition } = this.#ledger
    return [{ name: topic.record.name, partitions: [{ partitionIndex: partition, committedOffset, committedMetadata: '' }] }]
  }

  async check(): Promise<void> {
    const topics = [{ name: this.#ledger.topic.record.name, partitionIndexes: [this.#ledger.partition] }]
    const response = await this.#client.call(this.coordinator, OffsetFetch, 7, { groupId: this.#groupId, topics, requireStable: true })
    const { committedOffset } = response.topics[0]!.partitions[0]!
    if (committedOffset !== this.acknowledged)
      throw new Error(`P1: ${this.#groupId} has the offset ${committedOffset}, and ${this.acknowledged} was acknowledged`)
  }
}

export interface Member {
  readonly memberId: string
  /** Returns the generation or epoch. */
  heartbeat(): Promise<number>
  leave(): Promise<unknown>
}

export async function consume(
  world: WideWorld,
  client: Client,
  groupId: string,
  ledger: PartitionLedger,
  pause: () => Promise<void>,
): Promise<void> {
  const offset = new CommittedOffset(world, client, groupId, ledger)
  const { coordinator } = offset
  const member = await (world.env.oneIn(2) ? joinClassic(client, coordinator, groupId) : joinConsumer(client, coordinator, groupId, ledger))
  world.count('groups joined')
  do {
    const ids = { groupId, memberId: member.memberId, generationIdOrMemberEpoch: await member.heartbeat() }
    await client.call(coordinator, OffsetCommit, 9, { ...ids, topics: offset.topicsWith(offset.acknowledged + 1) })
    offset.acknowledged++
    world.count('offsets committed')
    await pause()
    await offset.check()
  } while (!world.draining)
  await member.leave()
}

/** A static member, so that a join whose response is lost leaves no second member behind. */
export async function joinClassic(client: Client, coordinator: Route, groupId: string): Promise<Member> {
  const names = { groupId, groupInstanceId: 'only' }
  const protocols = [{ name: 'any', metadata: new Uint8Array() }]
  const joining = { ...names, memberId: '', sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 45_000, protocolType: 'simulated', protocols }
  for (;;) {
    const { memberId, generationId } = await client.call(coordinator, JoinGroup, 5, joining)
    const ids = { ...names, memberId, generationId }
    const assignments = [{ memberId, assignment: Uint8Array.of(1) }]
    // A generation is durable only with its assignment.
    if ((await client.call(coordinator, SyncGroup, 3, { ...ids, assignments }, ...JOIN_AGAIN)).errorCode !== 0) continue
    return {
      memberId,
      heartbeat: () => client.call(coordinator, Heartbeat, 3, ids).then(() => generationId),
      leave: () => client.call(coordinator, LeaveGroup, 3, { groupId, members: [ids] }, 'UNKNOWN_MEMBER_ID'),
    }
  }
}

export async function joinConsumer(client: Client, coordinator: Route, groupId: string, { topic }: PartitionLedger): Promise<Member> {
  const ids = { groupId, memberId: 'only' }
  const joining = { ...ids, memberEpoch: 0, rebalanceTimeoutMs: 45_000, subscribedTopicNames: [topic.record.name], topicPartitions: [] }
  let { memberEpoch } = await client.call(coordinator, ConsumerGroupHeartbeat, 1, joining)
  return {
    memberId: ids.memberId,
    heartbeat: async () =>
      ({ memberEpoch } = await client.call(coordinator, ConsumerGroupHeartbeat, 1, { ...ids, memberEpoch })).memberEpoch,
    leave: () => client.call(coordinator, ConsumerGroupHeartbeat, 1, { ...ids, memberEpoch: -1 }, 'UNKNOWN_MEMBER_ID'),
  }
}
