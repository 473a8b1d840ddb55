/** A member of a share group that sends exactly what a test says. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { KafkaError, errorName } from '../../protocol/errors.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { ShareGroupHeartbeat } from '../../protocol/messages/76-share-group-heartbeat.ts'
import { ShareFetch } from '../../protocol/messages/78-share-fetch.ts'
import type { ShareFetchRequest } from '../../protocol/messages/78-share-fetch.ts'
import { ShareAcknowledge } from '../../protocol/messages/79-share-acknowledge.ts'
import { DescribeShareGroupOffsets } from '../../protocol/messages/90-describe-share-group-offsets.ts'
import { computeCrc, crc, iterateBatches } from '../../protocol/records/batch.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import { Acknowledge } from '../../src/share/deliveries.ts'
import type { TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import type { RawClient } from '../support/raw-client.ts'

export type Acks = readonly (readonly [first: number, last: number, ...types: number[]])[]

export interface Delivery {
  readonly partition: number
  readonly offset: number
  readonly count: number
  /** Undefined if the response has no record of this offset. */
  readonly value: string | undefined
}

export class ShareConsumer {
  readonly memberId = randomBytes(16).toString('base64url')
  readonly groupId: string
  readonly topic: TestTopic
  client: RawClient
  partitions: readonly number[] = []
  memberEpoch = 0
  sessionEpoch = 0

  constructor(client: RawClient, groupId: string, topic: TestTopic) {
    this.client = client
    this.groupId = groupId
    this.topic = topic
  }

  async heartbeat(memberEpoch = this.memberEpoch): Promise<string> {
    const { groupId, memberId, topic } = this
    const reply = await this.client.send(ShareGroupHeartbeat, 1, {
      groupId,
      memberId,
      memberEpoch,
      subscribedTopicNames: memberEpoch === 0 ? [topic.name] : null,
    })
    if (reply.errorCode === KafkaError.NONE) this.memberEpoch = reply.memberEpoch
    this.partitions = reply.assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? this.partitions
    return errorName(reply.errorCode)
  }

  async join(): Promise<this> {
    // Kafka creates its topic for groups only on this request.
    await this.client.send(FindCoordinator, 0, { key: this.groupId })
    await eventually('an assignment', async () => (await this.heartbeat()) === 'NONE' && this.partitions.length > 0)
    return this
  }

  /** `acks` has the acknowledgements of each partition. `errors` has all that are in the response. */
  async fetch(request: Partial<ShareFetchRequest> = {}, acks: readonly Acks[] = []) {
    const limits = { maxWaitMs: 100, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
    const { errorCode, responses } = await this.client.send(ShareFetch, 2, { ...this.#request(acks), ...limits, ...request })
    const deliveries: Delivery[] = []
    const codes = [errorCode]
    let bytes = 0
    for (const { partitionIndex: partition, records, acquiredRecords, ...result } of responses.flatMap(({ partitions }) => partitions)) {
      const all = Buffer.concat(records ?? [])
      const values = new Map<number, string>()
      for (const { start } of iterateBatches(all)) {
        assert.equal(crc(all, start), computeCrc(all, start))
        for (const { offset, value } of recordsOf(all, start)) values.set(offset, Buffer.from(value!).toString())
      }
      for (const { firstOffset, lastOffset, deliveryCount: count } of acquiredRecords) {
        for (let offset = firstOffset; offset <= lastOffset; offset++)
          deliveries.push({ partition, offset, count, value: values.get(offset) })
      }
      codes.push(result.errorCode, result.acknowledgeErrorCode)
      bytes += all.length
    }
    return { deliveries, bytes, errors: codes.filter(code => code !== KafkaError.NONE).map(errorName) }
  }

  /** Fetches until records come, and returns `value:delivery count` of each. */
  async next(request: Partial<ShareFetchRequest> = {}): Promise<string> {
    return await eventually(
      'records',
      async () => (await this.fetch(request)).deliveries.map(({ value, count }) => `${value}:${count}`).join(' ') || null,
    )
  }

  /** Returns the name of the first error, or NONE. */
  async acknowledge(...acks: readonly Acks[]): Promise<string> {
    const isRenewAck = acks.flat().some(([, , ...types]) => types.includes(Acknowledge.RENEW))
    const { errorCode, responses } = await this.client.send(ShareAcknowledge, 2, { ...this.#request(acks), isRenewAck })
    return errorName(
      responses.flatMap(({ partitions }) => partitions).find(each => each.errorCode !== KafkaError.NONE)?.errorCode ?? errorCode,
    )
  }

  /** Returns start offset and lag of these partitions, or of all that have state. */
  async progress(asked?: readonly number[]): Promise<number[][]> {
    const topics = asked === undefined ? null : [{ topicName: this.topic.name, partitions: asked }]
    const { groups } = await this.client.send(DescribeShareGroupOffsets, 1, { groups: [{ groupId: this.groupId, topics }] })
    return groups[0]!.topics.flatMap(({ partitions }) => partitions.map(({ startOffset, lag }) => [startOffset, lag]))
  }

  /** Sets configs of the group, whose names begin with `prefix`. Returns the name of the error. */
  async configure(values: Readonly<Record<string, string>>, prefix = 'share.'): Promise<string> {
    const configs = Object.entries(values).map(([name, value]) => ({ name: prefix + name, value, configOperation: 0 }))
    const resources = [{ resourceType: 32, resourceName: this.groupId, configs }]
    return errorName((await this.client.send(IncrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]!.errorCode)
  }

  #request(acks: readonly Acks[]) {
    const partitions = this.partitions
      .map(partitionIndex => ({
        partitionIndex,
        acknowledgementBatches: (acks[partitionIndex] ?? []).map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
          firstOffset,
          lastOffset,
          acknowledgeTypes,
        })),
      }))
      .filter(({ acknowledgementBatches }) => this.sessionEpoch === 0 || acknowledgementBatches.length > 0)
    return {
      groupId: this.groupId,
      memberId: this.memberId,
      shareSessionEpoch: this.sessionEpoch++,
      topics: [{ topicId: this.topic.id, partitions }],
    }
  }
}
