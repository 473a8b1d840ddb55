/** What clients do in the scenes, with the requests that Java's clients send. */
import assert from 'node:assert/strict'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { SyncGroup } from '../../protocol/messages/14-sync-group.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { iterateBatches, lastOffset } from '../../protocol/records/batch.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import type { Bucket } from './bucket.ts'

export const upTo = (count: number): number[] => [...Array(count).keys()]

export async function createTopics(bucket: Bucket, count: number, numPartitions = 1, prefix = 'topic'): Promise<string[]> {
  const { kafka } = bucket.cluster
  const names = upTo(count).map(n => `${prefix}-${n}`)
  await kafka.call(kafka.anyBroker, CreateTopics, 5, { topics: names.map(name => ({ name, numPartitions, replicationFactor: 1 })) })
  return names
}

/** JSON of about 140 bytes, which compresses to less than half. */
export function events({ env }: Bucket, count: number): RecordToEncode[] {
  return upTo(count).map(() => {
    const event = { id: env.uuid(), amount: env.below(1000), page: `/articles/${env.uuid()}`, country: 'fr', text: env.uuid() }
    return { timestamp: env.clock.now(), key: null, value: Buffer.from(JSON.stringify(event)) }
  })
}

/** Sends one request with a batch for each partition. All topics must have the same leader. */
export async function send(bucket: Bucket, topics: readonly string[], partitions = 1, records = 1): Promise<void> {
  const { kafka } = bucket.cluster
  const topicData = topics.map(name => ({
    name,
    partitionData: upTo(partitions).map(index => ({ index, records: [encodeBatch({ baseOffset: 0, records: events(bucket, records) })] })),
  }))
  await kafka.call(kafka.leaderOf({ topic: topics[0]!, partition: 0 }), Produce, 11, { acks: -1, timeoutMs: 30_000, topicData })
}

/** Fetches from the beginning until each partition has delivered this many records. */
export async function consume({ cluster: { kafka } }: Bucket, topic: string, partitions: number, records: number): Promise<void> {
  const next = upTo(partitions).map(() => 0)
  while (next.some(offset => offset < records)) {
    const wanted = next.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }))
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20, topics: [{ topic, partitions: wanted }] }
    const { responses } = await kafka.call(kafka.leaderOf({ topic, partition: 0 }), Fetch, 11, request)
    for (const { partitionIndex, records: batches } of responses[0]!.partitions) {
      const bytes = Buffer.concat([batches ?? []].flat())
      for (const { start } of iterateBatches(bytes)) next[partitionIndex] = lastOffset(bytes, start) + 1
    }
  }
}

export async function join({ cluster: { kafka } }: Bucket, groupId: string): Promise<void> {
  const coordinator = kafka.coordinatorOf(0, groupId)
  const protocols = [{ name: 'any', metadata: new Uint8Array() }]
  const joining = { groupId, memberId: '', sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 45_000, protocolType: 'any', protocols }
  const { memberId } = await kafka.call(coordinator, JoinGroup, 5, joining, 'MEMBER_ID_REQUIRED')
  const { generationId } = await kafka.call(coordinator, JoinGroup, 5, { ...joining, memberId })
  const assignments = [{ memberId, assignment: Uint8Array.of(1) }]
  const { assignment } = await kafka.call(coordinator, SyncGroup, 3, { groupId, memberId, generationId, assignments })
  assert.deepEqual([...assignment], [1])
}

export async function commit(bucket: Bucket, groupId: string, name: string, partitions: number, committedOffset: number): Promise<void> {
  const { kafka } = bucket.cluster
  const topics = [
    { name, partitions: upTo(partitions).map(partitionIndex => ({ partitionIndex, committedOffset, committedMetadata: '' })) },
  ]
  await kafka.call(kafka.coordinatorOf(0, groupId), OffsetCommit, 7, { groupId, topics })
}
