/**
 * Asks two brokers what only one of them can answer. The same code runs against Apache Kafka (`record-kafka.ts`) and Bayou
 * (`two-brokers.test.ts`). Broker 1 leads and coordinates at first.
 */
import { errorName } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import { WriteTxnMarkers } from '../../protocol/messages/27-write-txn-markers.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/44-incremental-alter-configs.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { batchOf, fetchRequest, metadata, produce } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { existing, gridRequests } from '../security/grid-requests.ts'
import { leaves } from '../security/request-grid.ts'
import { eventually } from '../support/broker.ts'
import type { RawClient } from '../support/raw-client.ts'

export const recordedFile = new URL('kafka-responses.txt', import.meta.url)

/** Returns a line for each request: its title and its outcome. */
export async function askTwoBrokers(one: RawClient, two: RawClient): Promise<string[]> {
  for (const name of ['__consumer_offsets', '__transaction_state', '__share_group_state']) await createOnOne(two, name)
  await eventually('the coordinators', async () => {
    await createOnOne(two, existing.topic)
    const topics = [{ name: existing.topic, partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }] }]
    const committed = await one.send(OffsetCommit, 8, { groupId: existing.group, memberId: '', topics })
    const initialized = await one.send(InitProducerId, 4, { transactionalId: existing.transaction, transactionTimeoutMs: 60_000 })
    return committed.topics[0]!.partitions[0]!.errorCode === 0 && initialized.errorCode === 0
  })
  const lines: string[] = []
  for (const part of [askTheWrongOne(two), askAfterMoves(one, two)]) for await (const found of part) lines.push(found)
  return lines
}

async function* askTheWrongOne(two: RawClient): AsyncGenerator<string> {
  const { id, name } = await createOnOne(two, existing.topic)
  const ids = { topic: id, hidden: id, doomed: (await createOnOne(two, 'doomed')).id }
  for (const { title, api, version, request } of gridRequests('user', ids)) yield line(title, await two.send(api, version, request))
  const marker = { producerId: 5, producerEpoch: 0, coordinatorEpoch: 0, transactionResult: false }
  const markers = [{ ...marker, topics: [{ name, partitionIndexes: [0] }] }]
  yield line('WriteTxnMarkers, existing', await two.send(WriteTxnMarkers, 1, { markers }))
  for (const resourceType of [4, 8]) {
    for (const resourceName of ['1', '2', '7']) {
      const resources = [{ resourceType, resourceName, configurationKeys: ['node.id'], configs: [] }]
      const title = `of type ${resourceType} and node ${resourceName}`
      const details = { includeSynonyms: false, includeDocumentation: false }
      yield line(`DescribeConfigs ${title}`, await two.send(DescribeConfigs, 4, { resources, ...details }))
      yield line(`IncrementalAlterConfigs ${title}`, await two.send(IncrementalAlterConfigs, 1, { resources, validateOnly: true }))
    }
  }
  for (const replicas of [[], [7], [-1], [1, 1]]) yield line(`reassignment to [${replicas.join()}]`, await reassign(two, name, replicas))
}

/** The topic has a record of broker 1, one of broker 2, and is back on broker 1. */
async function* askAfterMoves(one: RawClient, two: RawClient): AsyncGenerator<string> {
  const topic = await createOnOne(two, 'moved')
  const ledBy = (client: RawClient, id: number) =>
    eventually('the move', async () => {
      const [partition] = (await metadata(client, [{ name: topic.name }])).topics[0]!.partitions
      return partition?.leaderId === id && partition.replicaNodes.length === 1 ? partition : undefined
    })
  const epochs: number[] = []
  for (const [i, client] of [one, two].entries()) {
    epochs.push((await ledBy(client, i + 1)).leaderEpoch)
    await eventually('a record', async () => (await produce(client, topic, batchOf(['x']))).errorCode === 0)
    await reassign(two, topic.name, [2 - i])
  }
  await ledBy(one, 1)
  const present = (await ledBy(two, 1)).leaderEpoch
  const named = Object.entries({ first: epochs[0]!, second: epochs[1]!, present, future: present + 1, none: -1 })
  const nameOf = (epoch: number): string => named.find(([, value]) => value === epoch)?.[0] ?? 'other'
  const endOf = (client: RawClient, leaderEpoch: number, currentLeaderEpoch = -1) =>
    client.send(OffsetForLeaderEpoch, 4, {
      topics: [{ topic: topic.name, partitions: [{ partition: 0, leaderEpoch, currentLeaderEpoch }] }],
    })
  const list = (client: RawClient, timestamp: number, currentLeaderEpoch = -1) => {
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp, currentLeaderEpoch }] }]
    return client.send(ListOffsets, 7, { replicaId: -1, topics })
  }
  const fetch = (client: RawClient, offset: number, fields: object) => {
    const request = fetchRequest(topic, offset)
    Object.assign(request.topics[0]!.partitions[0]!, fields)
    return client.send(Fetch, 16, request)
  }
  await eventually('the leader', async () => (await list(one, -1)).topics[0]!.partitions[0]!.offset === 2)
  for (const [name, epoch] of named) {
    for (const [role, client] of Object.entries({ leader: one, 'former leader': two })) {
      const title = `at the ${role} in epoch ${name}`
      yield line(`Fetch ${title}`, await fetch(client, 0, { currentLeaderEpoch: epoch }), nameOf)
      yield line(`ListOffsets ${title}`, await list(client, -1, epoch), nameOf)
      yield line(`OffsetForLeaderEpoch ${title}`, await endOf(client, present, epoch), nameOf)
    }
    yield line(`end of epoch ${name}`, await endOf(one, epoch), nameOf)
    for (const offset of [1, 2, 3])
      yield line(`Fetch of ${offset} after epoch ${name}`, await fetch(one, offset, { lastFetchedEpoch: epoch }), nameOf)
  }
  for (const timestamp of [-2, 0]) yield line(`ListOffsets of ${timestamp}`, await list(one, timestamp), nameOf)
}

async function createOnOne(client: RawClient, name: string): Promise<TestTopic> {
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [1] }], configs: [] }]
  return await eventually(name, async () => {
    await client.send(CreateTopics, 7, { topics, timeoutMs: 30_000 })
    const { errorCode, topicId } = (await metadata(client, [{ name }])).topics[0]!
    return errorCode === 0 ? { name, id: topicId } : undefined
  })
}

function reassign(client: RawClient, name: string, replicas: number[]): Promise<unknown> {
  return client.send(AlterPartitionReassignments, 0, { topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }] })
}

/** The errors of a response and the brokers that it names; with `nameOf` also its epochs and offsets. */
function line(title: string, response: unknown, nameOf?: (epoch: number) => string): string {
  const facts = leaves(response).flatMap(([field, value]) => {
    if (typeof value !== 'number') return []
    if (/errorCode$/i.test(field)) return errorName(value)
    if (value < 0) return []
    if (field === 'nodeId' || (field === 'leaderId' && !title.endsWith(' all'))) return `${field} ${value}`
    if (nameOf === undefined) return []
    if (/epoch$/i.test(field)) return `${field} ${nameOf(value)}`
    return field === 'offset' || field === 'endOffset' ? `${field} ${value}` : []
  })
  return `${title}: ${[...new Set(facts)].toSorted().join(', ') || 'empty'}`
}
