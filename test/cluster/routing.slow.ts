/** Three brokers as clients see them: who is named, who refuses, and what happens to requests while a topic moves. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { JoinGroup } from '../../protocol/messages/11-join-group.ts'
import { ListGroups } from '../../protocol/messages/16-list-groups.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import { DescribeQuorum } from '../../protocol/messages/55-describe-quorum.ts'
import { DescribeCluster } from '../../protocol/messages/60-describe-cluster.ts'
import { DescribeProducers } from '../../protocol/messages/61-describe-producers.ts'
import { ListTransactions } from '../../protocol/messages/66-list-transactions.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { deltaCommitKey, journalPrefix } from '../../storage/paths.ts'
import { registry } from '../../src/api/registry.ts'
import { routedApis } from '../../src/api/routing/routing-rules.ts'
import { alterTopic, batchOf, createTopic, fetchOne, fetchRequest, freshName, isError, metadata, onlyPartition } from '../api/support.ts'
import { produce, produceOk, produceRequest, readFrom, recordsIn } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { RowTable } from '../storage/attached/row-table.ts'
import { source } from '../storage/attached/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import type { RawClient } from '../support/raw-client.ts'

let cluster: TestCluster
let a: ClusterBroker, b: ClusterBroker, c: ClusterBroker
let atA: RawClient, atB: RawClient, atC: RawClient

before(async () => {
  cluster = await TestCluster.start(0, { flags: { '--offsets-topic-num-partitions': '2', '--table-flush-interval-ms': '100' } })
  a = await cluster.add(0)
  b = await cluster.add(1, { '--broker-rack': 'west' })
  c = await cluster.add(2, { '--http': '127.0.0.1:0' })
  ;[atA, atB, atC] = await Promise.all([a.connect(), b.connect(), c.connect()])
})
after(() => cluster.stop())

async function topicOn(leader: ClusterBroker, configs = {}): Promise<TestTopic> {
  const name = freshName()
  return { name, id: await cluster.createTopic(name, leader, 1, configs) }
}

function portOf({ addresses }: ClusterBroker): number {
  return addresses.endpoints[0]!.address.port
}

async function httpOfC(path: string): Promise<Record<string, unknown>> {
  const response = await fetch(`http://127.0.0.1:${c.addresses.http!.port}/v1/topics${path}`)
  return { status: response.status, ...((await response.json()) as object) }
}

test('every rule names an API', () => {
  assert.deepEqual(
    routedApis.filter(name => !registry.some(({ api }) => api.name === name)),
    [],
  )
})

test('every broker names all brokers, and a new leader at once', async () => {
  const topic = await topicOn(a)
  await a.engine.bundles.move([topic.id], b.incarnation)
  const { epoch } = a.journal.state.leaders.get(topic.id)!
  const expected = [a, b, c].map(broker => [broker.nodeId, portOf(broker), broker === b ? 'west' : null])
  for (const client of [atC, atB, atA]) {
    const { brokers, topics } = await metadata(client, [{ name: topic.name }])
    assert.deepEqual(
      brokers.map(({ nodeId, port, rack }) => [nodeId, port, rack]),
      expected,
    )
    assert.partialDeepStrictEqual(topics[0]!.partitions, [{ leaderId: 1, leaderEpoch: epoch, replicaNodes: [1] }])
    const described = await client.send(DescribeCluster, 1, { includeClusterAuthorizedOperations: false })
    assert.deepEqual(
      described.brokers.map(({ brokerId, port, rack }) => [brokerId, port, rack]),
      expected,
    )
  }
  assert.match((await atA.send(DescribeQuorum, 2, { topics: [] })).errorMessage ?? '', /no metadata quorum/)
})

test('a broker refuses the partitions of another one, and names it', async () => {
  const topic = await topicOn(b)
  const { name } = topic
  const produced = await atC.send(Produce, 12, produceRequest(topic, batchOf(['x'])))
  const fetched = await atC.send(Fetch, 16, fetchRequest(topic, 0))
  for (const { nodeEndpoints } of [produced, fetched])
    assert.deepEqual(nodeEndpoints, [{ nodeId: 1, host: '127.0.0.1', port: portOf(b), rack: 'west' }])
  for (const { errorCode, currentLeader } of [produced.responses[0]!.partitionResponses[0]!, onlyPartition(fetched)]) {
    isError(errorCode, 'NOT_LEADER_OR_FOLLOWER')
    assert.deepEqual(currentLeader, { leaderId: 1, leaderEpoch: b.engine.bundles.epochOf(topic.id) })
  }
  for (const [partitionIndex, error] of [
    [0, 'NOT_LEADER_OR_FOLLOWER'],
    [1, 'UNKNOWN_TOPIC_OR_PARTITION'],
  ] as const) {
    const responses = await Promise.all([
      atC.send(ListOffsets, 7, { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex, timestamp: -1 }] }] }),
      atC.send(DeleteRecords, 2, { timeoutMs: 0, topics: [{ name, partitions: [{ partitionIndex, offset: 0 }] }] }),
      atC.send(OffsetForLeaderEpoch, 4, { topics: [{ topic: name, partitions: [{ partition: partitionIndex, leaderEpoch: 0 }] }] }),
      atC.send(DescribeProducers, 0, { topics: [{ name, partitionIndexes: [partitionIndex] }] }),
    ])
    for (const { topics } of responses) isError(topics[0]!.partitions[0]!.errorCode, error)
  }
})

test('a producer waits for the end of a move, and the new leader takes its requests in order', async t => {
  const [moved, staying] = [await topicOn(a), await topicOn(b)]
  for (const { store } of [a, b]) store.rules = [{ prefix: 'lanes/', delayMs: [50, 50] }]
  t.after(() => (a.store.rules = b.store.rules = []))
  const leaving = new Promise(resolve => t.after(a.engine.bundles.watch(resolve)))
  void a.engine.bundles.move([moved.id], b.incarnation)
  await leaving
  assert.equal((await produce(atA, moved, batchOf(['refused']))).currentLeader.leaderId, 1)

  const first = produceRequest(moved, batchOf(['moved']))
  first.topicData.push(...produceRequest(staying, batchOf(['first'])).topicData)
  await Promise.all([atB.send(Produce, 12, first), produceOk(atB, staying, batchOf(['second']))])
  assert.deepEqual(
    [...(await readFrom(atB, moved)), ...(await readFrom(atB, staying))].map(({ value }) => value),
    ['moved', 'first', 'second'],
  )
})

test('a request that was waiting for room when the move began is sent to the new leader, too', async t => {
  const topic = await topicOn(a)
  a.store.rules = [{ prefix: 'lanes/', delayMs: [50, 50] }]
  t.after(() => (a.store.rules = []))
  t.mock.getter(a.engine.appends, 'isOpen', () => false)
  t.mock.method(a.engine.appends, 'wait', (_ms: number, _signal: AbortSignal, go: (hasRoom: boolean) => void) => {
    t.after(a.engine.bundles.watch((_, status) => status === 'leaving' && queueMicrotask(() => go(true))))
    void a.engine.bundles.move([topic.id], b.incarnation)
  })
  assert.equal((await produce(atA, topic, batchOf(['refused']))).currentLeader.leaderId, 1)
})

test('a fetch session is woken when its topic leaves, and goes on when it returns', async () => {
  const topic = await topicOn(a)
  const { sessionId } = await atA.send(Fetch, 16, fetchRequest(topic, 0, { sessionEpoch: 0 }))
  const next = async (sessionEpoch: number) =>
    onlyPartition(
      await atA.send(Fetch, 16, fetchRequest(topic, 0, { sessionId, sessionEpoch, topics: [], minBytes: 1, maxWaitMs: 60_000 })),
    )
  const waiting = next(1)
  await eventually('the fetch waits', () => a.services.fetchSessions.get(sessionId)?.busy)
  await cluster.move(topic.id, b)
  assert.equal((await waiting).currentLeader.leaderId, 1)
  await produceOk(atB, topic, batchOf(['away']))
  await cluster.move(topic.id, a)
  assert.equal(recordsIn(await next(2))[0]?.value, 'away')
  assert.ok(a.engine.shard(topic.id)!.bytesOut > 0, 'a fetch by id counts for the balance')
})

test('the coordinator moves with the internal topics, and forgets what it knew', async () => {
  const { name } = await topicOn(c)
  const commit = async (client: RawClient, committedOffset: number): Promise<number> => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    return (await client.send(OffsetCommit, 8, { groupId: 'g', memberId: '', topics })).topics[0]!.partitions[0]!.errorCode
  }
  const committed = (client: RawClient) => client.send(OffsetFetch, 7, { groupId: 'g', topics: [{ name, partitionIndexes: [0] }] })
  isError((await committed(atB)).errorCode, 'NOT_COORDINATOR')
  isError(await commit(atA, 1), 'NONE')
  const protocols = [{ name: 'p', metadata: new Uint8Array() }]
  const join = { groupId: 'j', sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000, memberId: '', protocolType: 't', protocols }
  await atA.send(JoinGroup, 3, join)
  const second = await a.connect()
  await second.send(ApiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2' })
  const waiting = second.send(JoinGroup, 3, join)
  await eventually('a rebalance', async () => (await atA.send(ListGroups, 4, { statesFilter: ['PreparingRebalance'] })).groups[0])

  await a.engine.bundles.move([internalBundle], b.incarnation)
  isError((await waiting).errorCode, 'NOT_COORDINATOR')
  assert.equal((await atC.send(FindCoordinator, 3, { key: 'g' })).port, portOf(b))
  isError(await commit(atB, 2), 'NONE')
  isError(await commit(atA, 3), 'NOT_COORDINATOR')
  assert.deepEqual(await atA.send(ListGroups, 4, {}), { throttleTimeMs: 0, errorCode: 0, groups: [] })
  isError((await atA.send(ListTransactions, 0, { stateFilters: [], producerIdFilters: [] })).errorCode, 'NONE')

  await cluster.move(internalBundle, a)
  assert.equal((await committed(atA)).topics[0]!.partitions[0]!.committedOffset, 2)
  await atB.send(DeleteTopics, 5, { topicNames: [name], timeoutMs: 0 })
  await createTopic(atB, { name })
  assert.equal((await committed(atA)).topics[0]!.partitions[0]!.committedOffset, -1)
})

test('a change through one broker is in force on the others when it is acknowledged', async t => {
  const topic = await topicOn(a)
  await alterTopic(atC, topic, 'max.message.bytes', '100')
  isError((await produce(atA, topic, batchOf(['x'.repeat(200)]))).errorCode, 'MESSAGE_TOO_LARGE')
  await atC.send(DeleteTopics, 5, { topicNames: [topic.name], timeoutMs: 0 })
  isError((await produce(atA, topic, batchOf(['x']))).errorCode, 'UNKNOWN_TOPIC_OR_PARTITION')
  for (const { store } of [a, b]) store.rules = [{ prefix: 'topics/', delayMs: [20, 20] }]
  t.after(() => (a.store.rules = b.store.rules = []))
  for (let isElsewhere = false; !isElsewhere;) {
    const { name, id } = await createTopic(atC)
    assert.notEqual(await cluster.store.head(deltaCommitKey(`topics/${name}`, 0)), null)
    isElsewhere = c.services.leaders.isElsewhere(id)
  }
})

test('an attached topic is followed by its leader alone', async () => {
  const rows = new RowTable(cluster.store)
  await rows.create()
  await rows.append('a1')
  const topic = await topicOn(a, { 'bayou.attach.table': source })
  const hasRow = async (client: RawClient, leader: ClusterBroker, offset: number): Promise<boolean> =>
    recordsIn(await fetchOne(client, topic, offset, { currentLeaderEpoch: leader.engine.bundles.epochOf(topic.id)! })).some(
      record => record.offset === offset,
    )
  await eventually('the first row', () => hasRow(atA, a, 0))
  const waiting = fetchOne(atA, topic, 1, { minBytes: 1, maxWaitMs: 60_000 })
  await cluster.move(topic.id, b)
  isError((await waiting).errorCode, 'NOT_LEADER_OR_FOLLOWER')
  await rows.append('b2')
  assert.deepEqual((await httpOfC(`/${topic.name}/versions/latest`))['endOffsets'], [2])
  await eventually('the second row', () => hasRow(atB, b, 1))
  await cluster.move(topic.id, a)
  await eventually('the second row after the return', () => hasRow(atA, a, 1))
})

test('HTTP names the leader of a topic, and finds versions on any broker', async () => {
  const topic = await topicOn(b)
  await produceOk(atB, topic, batchOf(['x', 'y']))
  assert.partialDeepStrictEqual(await httpOfC(`/${topic.name}`), { status: 421, leader: 1 })
  assert.partialDeepStrictEqual(await httpOfC(''), { elsewhere: [{ name: topic.name, leader: 1 }] })
  await eventually('a version', async () => JSON.stringify((await httpOfC(`/${topic.name}/versions/latest`))['endOffsets']) === '[2]')
})

test('a batch is not out of order if the one before it came too early for the new leader', async () => {
  const topic = await topicOn(a)
  const send = (client: RawClient, baseSequence: number) =>
    produce(client, topic, batchOf(['x'], { producerId: 4711, producerEpoch: 0, baseSequence }))
  isError((await send(atA, 0)).errorCode, 'NONE')
  isError((await send(atB, 1)).errorCode, 'NOT_LEADER_OR_FOLLOWER')
  await cluster.move(topic.id, b)
  isError((await send(atB, 2)).errorCode, 'NOT_LEADER_OR_FOLLOWER')
  assert.deepEqual([(await send(atB, 1)).baseOffset, (await send(atB, 2)).baseOffset], [1, 2])
  isError((await send(atB, 4)).errorCode, 'OUT_OF_ORDER_SEQUENCE_NUMBER')
})

test('a topic that cannot be recovered does not hold up the others', async t => {
  t.mock.method(b.engine.offers, 'take', () => null)
  const [stuck, other] = [await topicOn(a), await topicOn(b)]
  b.store.rules = [{ prefix: 'lanes/', operations: ['get', 'getRange'], failBefore: 1 }]
  t.after(() => (b.store.rules = []))
  await a.engine.bundles.move([stuck.id], b.incarnation)
  const [refused] = await Promise.all([produce(atB, stuck, batchOf(['x'])), produceOk(atB, other, batchOf(['x']))])
  isError(refused.errorCode, 'NOT_LEADER_OR_FOLLOWER')
  assert.equal(refused.currentLeader?.leaderId ?? -1, -1, 'a client would come back without a back-off')
})

test('a broker that serves nothing else holds requests during a long recovery, and keeps their order', async t => {
  const topic = await topicOn(a)
  const standby = await cluster.add(4)
  t.after(() => standby.stop())
  await standby.engine.bundles.move([...standby.engine.bundles.ids()], a.incarnation)
  await a.engine.confirmLeadership()
  t.mock.method(standby.engine.offers, 'take', () => null)
  standby.store.rules = [{ prefix: 'lanes/', operations: ['get', 'getRange'], failBefore: 1 }]
  await a.engine.bundles.move([topic.id], standby.incarnation)
  const client = await standby.connect()
  const responses = []
  for (let n = 0; n < 6; n++) {
    responses.push(produce(client, topic, batchOf(['x'])))
    await standby.engine.env.clock.sleep(500)
  }
  standby.store.rules = []
  assert.deepEqual(
    (await Promise.all(responses)).map(({ baseOffset }) => baseOffset),
    [0, 1, 2, 3, 4, 5],
  )
})

test('a broker that only reads serves the topics of all brokers', async t => {
  const topics = [await topicOn(a), await topicOn(b)] as const
  await produceOk(atA, topics[0], batchOf(['x']))
  await produceOk(atB, topics[1], batchOf(['x']))
  const reader = await cluster.add(3, {}, { refusal: new StoreError('denied', 'no writes') })
  t.after(() => reader.stop())
  const client = await reader.connect()
  for (const topic of topics) {
    const { leaderId, leaderEpoch } = (await metadata(client, [{ name: topic.name }])).topics[0]!.partitions[0]!
    assert.equal(leaderId, 3)
    assert.equal(recordsIn(await fetchOne(client, topic, 0, { currentLeaderEpoch: leaderEpoch })).length, 1)
  }
  await eventually('loaded offsets', async () => (await client.send(OffsetFetch, 7, { groupId: 'g', topics: null })).errorCode === 0)
})

test('Metadata is answered while the journal cannot be read', async t => {
  c.store.rules = [{ prefix: journalPrefix, failBefore: 1 }]
  t.after(() => (c.store.rules = []))
  assert.equal((await metadata(atC, [])).brokers.length, 3)
})

test('a lone broker reads the journal for Metadata only before it calls a topic unknown', async t => {
  const lone = await TestCluster.start(1)
  t.after(() => lone.stop())
  const client = await lone.brokers[0]!.connect()
  const topic = await createTopic(client)
  const reads = t.mock.method(lone.brokers[0]!.services.leaders, 'readBeforeRefusal')
  await metadata(client, [{ name: topic.name }])
  await produceOk(client, topic, batchOf(['x']))
  assert.equal(reads.mock.callCount(), 0)
  await metadata(client, [{ name: 'missing' }])
  assert.equal(reads.mock.callCount(), 1)
})

test('a new leader serves without a read of the journal or the transfer', async t => {
  const topic = await topicOn(a)
  await produceOk(atA, topic, batchOf(['before']))
  await cluster.sync()
  const get = b.store.get.bind(b.store)
  t.mock.method(b.store, 'get', (key: string) =>
    key.startsWith(journalPrefix) || key.includes('/transfers/') ? Promise.reject(new StoreError('unavailable', 'slow')) : get(key),
  )
  await a.engine.bundles.move([topic.id], b.incarnation)
  assert.equal((await eventually('the log', () => b.engine.partition(topic.id, 0))).highWatermark, 1)
})

test('a coordinator that drains is not named any more', async t => {
  const own = await TestCluster.start(2)
  t.after(() => own.stop())
  const { journal, incarnation } = own.brokers[0]!
  const client = await own.brokers[1]!.connect()
  await journal.append(() => [{ type: 'incarnation-draining', incarnation }])
  assert.equal((await client.send(FindCoordinator, 3, { key: 'orders', keyType: 1 })).nodeId, 1)
})
