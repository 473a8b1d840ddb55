/** Topics with several shards on three brokers, as administrators and single requests see them. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { AlterConfigs } from '../../protocol/messages/33-alter-configs.ts'
import { DescribeLogDirs } from '../../protocol/messages/35-describe-log-dirs.ts'
import { CreatePartitions } from '../../protocol/messages/37-create-partitions.ts'
import { ElectLeaders } from '../../protocol/messages/43-elect-leaders.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../protocol/messages/46-list-partition-reassignments.ts'
import { DescribeTopicPartitions } from '../../protocol/messages/75-describe-topic-partitions.ts'
import { shardsError } from '../../src/topics/shards.ts'
import { ledCount } from '../../storage/cluster/drain.ts'
import type { ShardRequest } from '../../storage/shard/shard-network.ts'
import { attachedLocation } from '../../storage/journal/locations.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { JournalFold } from '../../storage/journal/state.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { batchOf, endOffset, fetchOne, fetchRequest, isError, metadata, produce, produceOk, recordsIn } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'

const cluster = await TestCluster.start(3, { flags: { '--broker-session-timeout-ms': '600000' } })
after(() => cluster.stop())
const clients = await Promise.all(cluster.brokers.map(broker => broker.connect()))
const client = clients[0]!
const { journal, topics } = cluster.brokers[0]!.services

/** `partitions` is their number, or the replicas of each. This and the next functions return the name of the error. */
async function create(name: string, width: number, partitions: number | number[][], validateOnly = false): Promise<string> {
  const isCount = typeof partitions === 'number'
  const assignments = isCount ? [] : partitions.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
  const configs = [{ name: shardConfig, value: String(width) }]
  const topic = { name, numPartitions: isCount ? partitions : -1, replicationFactor: -1, assignments, configs }
  return errorName((await client.send(CreateTopics, 7, { topics: [topic], timeoutMs: 0, validateOnly })).topics[0]!.errorCode)
}

async function alter(resourceName: string, width: number, validateOnly = false): Promise<string> {
  const resources = [{ resourceType: 2, resourceName, configs: [{ name: shardConfig, value: String(width) }] }]
  return errorName((await client.send(AlterConfigs, 2, { resources, validateOnly })).responses[0]!.errorCode)
}

async function grow(name: string, count: number, lists?: number[][]): Promise<string> {
  const asked = [{ name, count, assignments: lists?.map(brokerIds => ({ brokerIds })) ?? null }]
  return errorName((await client.send(CreatePartitions, 3, { topics: asked, timeoutMs: 0, validateOnly: false })).results[0]!.errorCode)
}

async function reassign(name: string, lists: Record<number, number[] | null>): Promise<string> {
  const partitions = Object.entries(lists).map(([partition, replicas]) => ({ partitionIndex: Number(partition), replicas }))
  const { responses } = await client.send(AlterPartitionReassignments, 0, { topics: [{ name, partitions }] })
  return [...new Set(responses[0]!.partitions.map(({ errorCode }) => errorName(errorCode)))].join()
}

async function partitionsOf(name: string) {
  return (await metadata(client, [{ name }])).topics[0]!.partitions
}

async function leadersOf(name: string): Promise<number[]> {
  return (await partitionsOf(name)).map(({ leaderId }) => leaderId)
}

/** A topic with two partitions on each of the brokers. */
async function splitOver(name: string, ...leaders: number[]): Promise<TestTopic & { readonly shards: readonly string[] }> {
  assert.equal(
    await create(
      name,
      2,
      leaders.flatMap(leader => [[leader], [leader]]),
    ),
    'NONE',
  )
  const record = topics.byName(name)!
  return { name, id: record.id, shards: shardIdsOf(record) }
}

test('invalid numbers of partitions per shard are refused', async () => {
  assert.equal(await create('first', 0, 4), 'NONE')
  assert.deepEqual([await create('large', 1, 65), await create('large', 1, 65, true)], ['INVALID_CONFIG', 'INVALID_CONFIG'])
  assert.deepEqual([await create('first', 1, 2), await create('__consumer_offsets', 9, 2)], ['TOPIC_ALREADY_EXISTS', 'INVALID_CONFIG'])
  assert.deepEqual([await alter('first', -1), await alter('first', 2, true)], ['INVALID_CONFIG', 'NONE'])
  assert.deepEqual([await create('tried', 1, 2, true), await alter('first', 4, true)], ['NONE', 'NONE'])
  const attached = { ...topics.byName('first')!, configs: { [shardConfig]: '9' }, location: attachedLocation('first', 'id') }
  assert.partialDeepStrictEqual(shardsError(journal.state, null, attached), { message: `An attached topic cannot have ${shardConfig}.` })
  assert.equal(await alter('first', 4), 'NONE')
})

test('new partitions fill the last shard and form new ones, where their lists say', async () => {
  assert.equal(await create('grown', 2, [[1]]), 'NONE')
  assert.equal(await grow('grown', 3, [[2], [2]]), 'INVALID_REPLICA_ASSIGNMENT')
  assert.equal(await grow('grown', 5, [[1], [1], [1], [0]]), 'NONE')
  assert.deepEqual(await leadersOf('grown'), [1, 1, 1, 1, 0])
  assert.equal((await partitionsOf('grown'))[2]!.leaderEpoch, cluster.brokers[1]!.incarnation, 'the shard has not moved')
  assert.equal(await grow('grown', 129), 'INVALID_PARTITIONS')
  assert.equal(await alter('grown', 2), 'NONE')
  assert.equal(await grow('grown', 7), 'NONE')
  assert.deepEqual(await leadersOf('grown'), [1, 1, 1, 1, 0, 0, 2])
})

test('each partition is shown with the leader and epoch of its shard, and a refusal names them', async () => {
  const topic = await splitOver('shown', 2, 2, 0)
  const shown = await partitionsOf('shown')
  const described = await client.send(DescribeTopicPartitions, 0, { topics: [{ name: 'shown' }], responsePartitionLimit: 9, cursor: null })
  const expected = [2, 2, 2, 2, 0, 0].map(leaderId => ({ leaderId, leaderEpoch: cluster.brokers[leaderId]!.incarnation }))
  for (const partitions of [shown, described.topics[0]!.partitions]) assert.partialDeepStrictEqual(partitions, expected)

  const topicData = [{ name: 'shown', partitionData: [0, 4].map(index => ({ index, records: [batchOf(['x'])] })) }]
  const produced = await clients[1]!.send(Produce, 12, { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData })
  assert.deepEqual(
    produced.responses[0]!.partitionResponses.map(({ currentLeader }) => currentLeader),
    [expected[0], expected[4]],
  )
  assert.deepEqual(
    produced.nodeEndpoints.map(({ nodeId }) => nodeId),
    [2, 0],
  )
  const fetched = await clients[2]!.send(Fetch, 16, fetchRequest(topic, 0, { partition: 5 }))
  assert.deepEqual(fetched.responses[0]!.partitions[0]!.currentLeader, expected[5])
})

test('a broker serves the partitions of its shards, and one that only reads serves all', async t => {
  const topic = await splitOver('served', 0, 1, 2, 1)
  const leader = clients[1]!
  for (const partition of [3, 6]) await produceOk(leader, topic, batchOf(['x', 'y']), { partition })
  isError((await produce(leader, topic, batchOf(['x']), { partition: 4 })).errorCode, 'NOT_LEADER_OR_FOLLOWER')
  assert.equal(await endOffset(leader, topic, 3), 2)
  assert.equal(recordsIn(await fetchOne(leader, topic, 0, { partition: 3 })).length, 2)
  assert.ok(cluster.brokers[1]!.engine.shardOf(topic.id, 3)!.bytesOut > 0)

  const { results } = await leader.send(DescribeLogDirs, 4, { topics: null })
  const sizes = results[0]!.topics.filter(({ name }) => name === 'served').map(({ partitions }) => partitions)
  assert.deepEqual(
    sizes.map(some => some.map(one => `${one.partitionIndex}:${Math.sign(one.partitionSize)}`)),
    [['2:0', '3:1', '6:1', '7:0']],
  )
  const asked = [{ name: 'served', partitions: [{ partitionIndex: 3, offset: 1 }] }]
  const deleted = await leader.send(DeleteRecords, 2, { topics: asked, timeoutMs: 0 })
  assert.partialDeepStrictEqual(deleted.topics[0]!.partitions, [{ errorCode: 0, lowWatermark: 1 }])

  const reader = await cluster.add(3, {}, { refusal: new StoreError('denied', 'no writes') })
  t.after(() => reader.stop())
  assert.equal(recordsIn(await fetchOne(await reader.connect(), topic, 0, { partition: 6 })).length, 2)
})

test('a request waits for the shard that arrives', async () => {
  await create('arriving', 1, 2)
  const record = topics.byName('arriving')!
  const [first, second] = await leadersOf('arriving')
  await cluster.leaderOf(shardIdsOf(record)[1]!)
  const from = cluster.brokers[second!]!
  from.engine.offers.send = () => undefined
  await from.engine.bundles.move([shardIdsOf(record)[1]!], cluster.brokers[first!]!.incarnation)
  await produceOk(clients[first!]!, record, batchOf(['x']), { partition: 1 })
})

test('lists that alternate between brokers do not put all shards on the first of them', async () => {
  assert.equal(await create('alternating', 2, [[0], [1], [0], [1]]), 'NONE')
  assert.deepEqual(await leadersOf('alternating'), [0, 0, 1, 1])
  assert.equal(await reassign('alternating', { 0: [2], 1: [1], 2: [2], 3: [1] }), 'NONE')
  const assigned = shardIdsOf(topics.byName('alternating')!).map(shard => journal.state.assignments.get(shard))
  assert.deepEqual(assigned, [2, 1])
  await eventually('the shard has moved', async () => (await leadersOf('alternating')).join() === '2,2,1,1')
})

test('a plan chooses the leader of each shard', async t => {
  await splitOver('planned', 0, 1, 2)
  assert.equal(await reassign('planned', { 0: [2], 1: [2], 2: [0] }), 'INVALID_REPLICA_ASSIGNMENT')
  const { bundles } = cluster.brokers[1]!.engine
  const move = bundles.move.bind(bundles)
  const allowed = Promise.withResolvers<void>()
  t.mock.method(bundles, 'move', (...args: Parameters<typeof move>) => allowed.promise.then(() => move(...args)))
  assert.equal(await reassign('planned', { 2: [0, 2], 3: [0, 1], 4: [1, 2] }), 'NONE')
  const listed = await client.send(ListPartitionReassignments, 0, { topics: null })
  const elected = client.send(ElectLeaders, 2, { electionType: 0, topicPartitions: null })
  const refresh = t.mock.method(cluster.brokers[0]!.services.leaders, 'refresh')
  await eventually('the election waits', () => refresh.mock.callCount() > 1)
  allowed.resolve()
  assert.deepEqual(
    listed.topics[0]!.partitions.map(({ partitionIndex }) => partitionIndex),
    [2, 3],
  )
  const results = (await elected).replicaElectionResults.flatMap(({ partitionResult }) => partitionResult)
  assert.deepEqual(
    results.map(({ partitionId, errorCode }) => [partitionId, errorCode]),
    [
      [2, 0],
      [3, 0],
    ],
  )
  const layout = (await partitionsOf('planned')).map(({ leaderId, replicaNodes }) => `${leaderId}:${replicaNodes.join()}`)
  assert.deepEqual(layout, ['0:0,1', '0:0,1', '0:0,2', '0:0,1', '2:1,2', '2:2,0'])
  assert.deepEqual(
    [await reassign('planned', { 5: null }), await reassign('planned', { 5: null })],
    ['NONE', 'NO_REASSIGNMENT_IN_PROGRESS'],
  )
  assert.equal(await reassign('planned', { 0: null }), 'NONE')
})

test('a deletion ends all shards, and a drain does not wait for them', async () => {
  const topic = await splitOver('deleted', 0, 1)
  await produceOk(clients[1]!, topic, batchOf(['x']), { partition: 2 })
  const { state } = journal
  const fold = new JournalFold(state)
  fold.change(state.version + 1, 0, { type: 'topic-deleted', id: topic.id })
  const { incarnation } = cluster.brokers[1]!
  assert.equal(ledCount(fold.state, incarnation), ledCount(state, incarnation) - 1)

  isError((await client.send(DeleteTopics, 5, { topicNames: ['deleted'], timeoutMs: 0 })).responses[0]!.errorCode, 'NONE')
  isError((await produce(clients[1]!, topic, batchOf(['x']), { partition: 2 })).errorCode, 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.equal(cluster.brokers[1]!.engine.shard(topic.shards[1]!), null)
  await eventually('the table is gone', async () => (await cluster.store.list('topics/deleted/')).length === 0)
})

test('a call between shards does not wait behind one of another name, and may be large', async t => {
  const [from, to] = cluster.brokers as [ClusterBroker, ClusterBroker]
  const answered = Promise.withResolvers<void>()
  t.mock.method(to.engine.shardNetwork, 'receive', async ({ name, args }: ShardRequest) => {
    if (name === 'round') await answered.promise
    return { result: args }
  })
  const call = (name: ShardRequest['name'], args: unknown) =>
    from.engine.shardNetwork.send(to.incarnation, { name, args, journalVersion: 0, shardId: '', leaderEpoch: 0 })
  const round = call('round', null)
  const large = 'x'.repeat(4_000_000)
  assert.deepEqual(await call('report', large), { result: large })
  answered.resolve()
  assert.deepEqual(await round, { result: null })
})
