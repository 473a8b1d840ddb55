/** Share groups over three real brokers, through moves and take-overs of leaders and of the coordinator. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { KafkaError, errorName } from '../../protocol/errors.ts'
import { DeleteGroups } from '../../protocol/messages/42-delete-groups.ts'
import { ShareFetch } from '../../protocol/messages/78-share-fetch.ts'
import { AlterShareGroupOffsets } from '../../protocol/messages/91-alter-share-group-offsets.ts'
import { DeleteShareGroupOffsets } from '../../protocol/messages/92-delete-share-group-offsets.ts'
import { PeerError } from '../../src/peers/peer-connection.ts'
import { Acknowledge, available } from '../../src/share/deliveries.ts'
import { ClaimShareState, StoreShareState } from '../../src/share/peer-requests.ts'
import { stateRecord } from '../../src/share/records.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { downRule } from '../support/faulty-store.ts'
import { batchOf, fetchOne, freshName, produceOk, readFrom, recordsIn } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { ShareConsumer } from './consumer.ts'

const { ACCEPT, RELEASE, REJECT } = Acknowledge
const flags = {
  '--offsets-topic-num-partitions': '1',
  '--share-coordinator-state-topic-num-partitions': '1',
  '--broker-session-timeout-ms': '600000',
}
const cluster = await TestCluster.start(3, { flags })
after(() => cluster.stop())
const broker = (id: number): ClusterBroker => cluster.brokers[id]!
const DOWN = [downRule(0, Infinity)]

/** A new group at broker 0, and a topic with the records a to d at broker 1. `member` talks to the coordinator. */
async function scene(partitions = 1) {
  await cluster.move(internalBundle, broker(0))
  const [name, groupId] = [freshName(), freshName('group')]
  const topic = { name, id: await cluster.createTopic(name, broker(1), partitions) }
  await produceOk(await broker(1).connect(), topic, batchOf(['a', 'b', 'c', 'd']), { partition: partitions - 1 })
  const member = new ShareConsumer(await broker(0).connect(), groupId, topic)
  await member.configure({ 'auto.offset.reset': 'earliest' })
  await member.join()
  await cluster.sync()
  const sessionAt = async (id: number): Promise<ShareConsumer> =>
    Object.assign(new ShareConsumer(await broker(id).connect(), groupId, topic), { partitions: member.partitions })
  return { topic, groupId, member, sessionAt, session: await sessionAt(1) }
}

test('the state follows a topic to another leader, to the coordinator and away again', async () => {
  const { topic, member, session, sessionAt } = await scene()
  assert.equal(await session.next(), 'a:1 b:1 c:1 d:1')
  assert.equal(await session.acknowledge([[1, 2, ACCEPT, RELEASE]]), 'NONE')
  assert.deepEqual(await member.progress(), [[0, 3]])
  let last = session
  for (const [id, expected, offset] of [
    [2, 'a:1 c:2 d:1', 0],
    [0, 'c:2 d:1', 3],
    [1, 'c:2', 2],
  ] as const) {
    await cluster.move(topic.id, broker(id))
    assert.equal(await last.acknowledge([[offset, offset, ACCEPT]]), 'NOT_LEADER_OR_FOLLOWER')
    last.sessionEpoch = -1
    await last.acknowledge()
    last = await sessionAt(id)
    assert.equal(await last.next(), expected)
    assert.equal(await last.acknowledge([[offset, offset, ACCEPT]]), 'NONE')
  }
  assert.deepEqual(await member.progress(), [[4, 0]])
})

test('a fetch that waits ends with a move, and names the new leader', async () => {
  const { topic, groupId, session } = await scene()
  await session.next()
  const limits = { maxWaitMs: 600_000, minBytes: 1, maxRecords: 1, batchSize: 1 }
  const request = { groupId, memberId: session.memberId, shareSessionEpoch: session.sessionEpoch, topics: [], forgottenTopicsData: [] }
  const waiting = session.client.send(ShareFetch, 2, { ...request, ...limits })
  const { listeners } = broker(1).services.shareLeader.finderOf(groupId)({ topicId: topic.id, partition: 0 })!
  await eventually('the fetch to wait', () => listeners.size > 0)
  await cluster.move(topic.id, broker(2))
  assert.equal(listeners.size, 0)
  const { responses, nodeEndpoints } = await waiting
  const { errorCode, currentLeader } = responses[0]!.partitions[0]!
  assert.equal(errorCode, KafkaError.NOT_LEADER_OR_FOLLOWER)
  assert.deepEqual(currentLeader, { leaderId: 2, leaderEpoch: broker(2).engine.bundles.epochOf(topic.id) })
  assert.deepEqual(
    nodeEndpoints.map(({ host, port }) => `${host}:${port}`),
    [broker(2).address],
  )
})

test('a session outlives moves of the coordinator, also to its own broker and away', async () => {
  const { session } = await scene()
  for (const [offset, id] of [0, 2, 1, 0].entries()) {
    await cluster.move(internalBundle, broker(id))
    assert.equal(await session.next(), 'a:1 b:1 c:1 d:1'.slice(4 * offset))
    assert.equal(await session.acknowledge([[offset, offset, ACCEPT]]), 'NONE')
  }
})

test('members that begin together get each record once, and the end of a session releases it', async () => {
  const { sessionAt } = await scene()
  const sessions = await Promise.all([1, 1, 1, 1].map(sessionAt))
  const got = await Promise.all(sessions.map(session => session.next({ maxRecords: 1, shareAcquireMode: 1 })))
  assert.deepEqual(got.toSorted(), ['a:1', 'b:1', 'c:1', 'd:1'])
  sessions[0]!.client.close()
  assert.equal(await sessions[1]!.next(), got[0]!.replace('1', '2'))
})

test('a topic can have more partitions than one claim', async () => {
  const { member, session } = await scene(1100)
  assert.equal(await session.next(), 'a:1 b:1 c:1 d:1')
  assert.deepEqual((await member.progress()).slice(1098), [
    [0, 0],
    [0, 4],
  ])
})

test('a group that has joined and never fetched can delete its offsets of a topic that exists', async () => {
  const { topic, groupId, member } = await scene()
  await member.heartbeat(-1)
  const topics = [topic.name, 'missing'].map(topicName => ({ topicName }))
  const { responses } = await member.client.send(DeleteShareGroupOffsets, 0, { groupId, topics })
  assert.deepEqual(
    responses.map(({ errorCode }) => errorName(errorCode)),
    ['NONE', 'UNKNOWN_TOPIC_OR_PARTITION'],
  )
})

test('a leader neither undoes nor overlooks a reset or a deletion', async () => {
  const { topic, groupId, member, session } = await scene()
  const topics = [{ topicName: topic.name, partitions: [{ partitionIndex: 0, startOffset: 2 }] }]
  const { client } = member
  await session.next()
  for (const [change, expected] of [
    [() => client.send(AlterShareGroupOffsets, 0, { groupId, topics }), 'c:1 d:1'],
    [() => client.send(DeleteShareGroupOffsets, 0, { groupId, topics }), 'a:1 b:1 c:1 d:1'],
    [() => client.send(DeleteGroups, 2, { groupsNames: [groupId] }), 'a:1 b:1 c:1 d:1'],
  ] as const) {
    for (const acknowledgesLate of [true, false]) {
      await member.heartbeat(-1)
      await change()
      if (acknowledgesLate) assert.equal(await session.acknowledge([[3, 3, ACCEPT]]), 'NOT_LEADER_OR_FOLLOWER')
      assert.deepEqual((await session.fetch({ maxWaitMs: 0 })).deliveries, [])
      assert.equal(await member.heartbeat(0), 'NONE')
      assert.equal(await session.next(), expected)
    }
  }
})

test('the coordinator refuses the late writes of an earlier copy and of an earlier leader', async () => {
  const { topic, groupId, member } = await scene()
  const { peers, engine, journal } = broker(1).services
  const led = { groupId, bundle: topic.id, leaderEpoch: engine.bundles.epochOf(topic.id)! }
  const claimFor = async (copyId: string) => {
    const bundles = [{ ...led, copyId, partitions: [{ partition: 0, startOffset: 0 }] }]
    const request = { journalVersion: journal.state.version, groupId, bundles }
    return await eventually('a claim', async () => (await peers.send(broker(0).incarnation, ClaimShareState, 0, request)).bundles[0])
  }
  const store = async ({ claim }: { claim: string }, first: number): Promise<string> => {
    const states = [stateRecord({ groupId, topicId: topic.id, partition: 0 }, [available({ first, end: Infinity }, 0)], 0)]
    return errorName((await peers.send(broker(0).incarnation, StoreShareState, 0, { ...led, claim, states })).errorCode)
  }
  const [earlier, later] = [await claimFor('earlier'), await claimFor('later')]
  assert.equal(await store(later, 3), 'NONE')
  assert.equal(await store(earlier, 1), 'FENCED_STATE_EPOCH')
  await cluster.move(topic.id, broker(0))
  assert.equal(await store(later, 2), 'FENCED_LEADER_EPOCH')
  assert.equal((await claimFor('deposed')).errorCode, KafkaError.FENCED_LEADER_EPOCH)
  assert.deepEqual(await member.progress(), [[3, 1]])
  await assert.rejects(member.client.send(StoreShareState, 0, { ...led, claim: later.claim, states: [] }))
})

test('dead letters go to a topic at a third broker, once', async () => {
  const { member, session } = await scene()
  const name = freshName('dlq.')
  const id = await cluster.createTopic(name, broker(2), 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await member.configure({ 'topic.name': name, 'copy.record.enable': 'true' }, 'errors.deadletterqueue.')
  await cluster.sync()
  await session.next()
  assert.equal(await session.acknowledge([[0, 3, ACCEPT, REJECT, ACCEPT, REJECT]]), 'NONE')
  await eventually('no lag', async () => (await member.progress())[0]![1] === 0)
  assert.deepEqual(
    (await readFrom(await broker(2).connect(), { name, id })).map(({ value }) => value),
    ['b', 'd'],
  )
})

for (const moved of ['topic', 'coordinator']) {
  test(`dead letters of a group without members are written after a move of its ${moved}`, async t => {
    const { topic, member, session } = await scene()
    const name = freshName('dlq.')
    const id = await cluster.createTopic(name, broker(2), 1, { 'errors.deadletterqueue.group.enable': 'true' })
    await member.configure({ 'topic.name': name, 'copy.record.enable': 'true' }, 'errors.deadletterqueue.')
    await cluster.sync()
    await session.next()
    const { peers } = broker(1).services
    const send = peers.send.bind(peers)
    const { mock } = t.mock.method(peers, 'send', (...args: Parameters<typeof send>) =>
      args[1].name === 'Produce' ? Promise.reject(new PeerError('no connection')) : send(...args),
    )
    assert.equal(await session.acknowledge([[0, 3, ACCEPT, REJECT, ACCEPT, REJECT]]), 'NONE')
    assert.equal(await member.heartbeat(-1), 'NONE')
    await eventually('a failed write', () => mock.calls.some(call => call.arguments[1].name === 'Produce'))
    await cluster.move(moved === 'topic' ? topic.id : internalBundle, broker(2))
    await cluster.sync()
    // Broker 1 has to write the letters if it still leads the topic.
    if (moved === 'coordinator') mock.restore()
    const reader = await broker(2).connect()
    const observer = moved === 'topic' ? member : new ShareConsumer(reader, member.groupId, topic)
    await eventually('no lag', async () => (await observer.progress([0]))[0]?.[1] === 0)
    const letters = (await readFrom(reader, { name, id })).map(({ value }) => value).join('')
    // A leader that has missed the move of the coordinator writes them, cannot store that, and writes them again.
    assert.match(letters, moved === 'topic' ? /^bd$/ : /^(bd){1,2}$/)
  })
}

/** A topic with one partition in each shard, at these brokers. Partition 0 has the records a0 and b0, and so on. */
async function splitTopic(name: string, leaders: readonly number[], configs = {}) {
  const id = await cluster.createTopic(name, broker(leaders[0]!), leaders.length, { ...configs, [shardConfig]: '1' })
  const shards = shardIdsOf(broker(leaders[0]!).journal.state.topics.get(id)!)
  for (const [partition, leader] of leaders.entries()) {
    await cluster.move(shards[partition]!, broker(leader))
    await produceOk(await broker(leader).connect(), { name, id }, batchOf([`a${partition}`, `b${partition}`]), { partition })
  }
  return { name, id, shards }
}

/** A new group at broker 0, which leads shard 3 of its topic. Broker 1 leads the shards 0 and 2, and broker 2 leads shard 1. */
async function splitScene() {
  await cluster.move(internalBundle, broker(0))
  const [topic, groupId] = [await splitTopic(freshName(), [1, 2, 1, 0]), freshName('group')]
  const member = new ShareConsumer(await broker(0).connect(), groupId, topic)
  await member.configure({ 'auto.offset.reset': 'earliest' })
  await member.join()
  await cluster.sync()
  const sessionAt = async (id: number, ...partitions: number[]): Promise<ShareConsumer> =>
    Object.assign(new ShareConsumer(await broker(id).connect(), groupId, topic), { partitions })
  const progress = async (): Promise<string> => (await member.progress([0, 1, 2, 3])).join(' ')
  return { topic, groupId, member, sessionAt, progress }
}

/** Fetches until so many records have come, and returns them as `next` does, but sorted. */
async function take(session: ShareConsumer, count: number): Promise<string> {
  const records: string[] = []
  while (records.length < count) records.push(...(await session.next()).split(' '))
  return records.toSorted().join(' ')
}

test('the leaders of a split topic deliver side by side, and a move of one shard leaves the locks of the others', async () => {
  const { topic, groupId, sessionAt, progress } = await splitScene()
  const [several, single, local] = [await sessionAt(1, 0, 2), await sessionAt(2, 1), await sessionAt(0, 3)]
  assert.equal(await take(several, 4), 'a0:1 a2:1 b0:1 b2:1')
  assert.equal(await single.next(), 'a1:1 b1:1')
  assert.equal(await local.next(), 'a3:1 b3:1')
  assert.deepEqual((await (await sessionAt(1, 1)).fetch()).errors, ['NOT_LEADER_OR_FOLLOWER'])
  assert.equal(await several.acknowledge([], [], [[0, 0, ACCEPT]]), 'NONE')
  assert.equal(await single.acknowledge([], [[0, 1, ACCEPT]]), 'NONE')
  assert.equal(await progress(), '0,2 2,0 1,1 0,2')

  const waiting = several.fetch({ maxWaitMs: 600_000 })
  const { listeners } = broker(1).services.shareLeader.finderOf(groupId)({ topicId: topic.id, partition: 2 })!
  await eventually('the fetch to wait', () => listeners.size > 0)
  await cluster.move(topic.shards[2]!, broker(2))
  assert.equal(listeners.size, 0)
  assert.deepEqual((await waiting).errors, ['NOT_LEADER_OR_FOLLOWER'])
  const successor = await sessionAt(2, 2)
  assert.equal(await successor.next(), 'b2:1')
  assert.equal(await successor.acknowledge([], [], [[1, 1, ACCEPT]]), 'NONE')
  assert.equal(await several.acknowledge([[0, 1, ACCEPT]]), 'NONE')
  assert.equal(await progress(), '2,0 2,0 2,0 0,2')

  local.client.close()
  assert.equal(await (await sessionAt(0, 3)).next(), 'a3:2 b3:2')
})

test('a reset and a deletion reach all shards of a split topic', async () => {
  const { topic, groupId, member, sessionAt } = await splitScene()
  const topics = [{ topicName: topic.name, partitions: [1, 2].map(partitionIndex => ({ partitionIndex, startOffset: 1 })) }]
  const [one, two] = [await sessionAt(2, 1), await sessionAt(1, 2)]
  await Promise.all([one.next(), two.next()])
  for (const [change, expected] of [
    [() => member.client.send(AlterShareGroupOffsets, 0, { groupId, topics }), ['b1:1', 'b2:1']],
    [() => member.client.send(DeleteShareGroupOffsets, 0, { groupId, topics }), ['a1:1 b1:1', 'a2:1 b2:1']],
  ] as const) {
    await member.heartbeat(-1)
    await change()
    assert.equal(await one.acknowledge([], [[1, 1, ACCEPT]]), 'NOT_LEADER_OR_FOLLOWER')
    assert.equal(await member.heartbeat(0), 'NONE')
    assert.deepEqual([await one.next(), await two.next()], expected)
  }
})

test('the claim on a shard gives no right to the partitions of another one', async () => {
  const { topic, groupId, sessionAt } = await splitScene()
  await (await sessionAt(1, 0)).next()
  const { peers, engine, journal } = broker(2).services
  const led = { groupId, bundle: topic.shards[1]!, leaderEpoch: engine.bundles.epochOf(topic.shards[1]!)! }
  const claimOf = async (partition: number) => {
    const bundles = [{ ...led, copyId: 'copy', partitions: [{ partition, startOffset: 0 }] }]
    const request = { journalVersion: journal.state.version, groupId, bundles }
    return (await peers.send(broker(0).incarnation, ClaimShareState, 0, request)).bundles[0]!
  }
  assert.equal((await claimOf(0)).errorCode, KafkaError.INVALID_REQUEST)
  const { claim } = await claimOf(1)
  const states = [stateRecord({ groupId, topicId: topic.id, partition: 0 }, [available({ first: 2, end: Infinity }, 0)], 0)]
  assert.equal(
    (await peers.send(broker(0).incarnation, StoreShareState, 0, { ...led, claim, states })).errorCode,
    KafkaError.INVALID_REQUEST,
  )
})

test('dead letters go from the shards of one topic to those of another', async () => {
  const { member, sessionAt, progress } = await splitScene()
  const leaders = [2, 0, 1, 1]
  const letters = await splitTopic(freshName('dlq.'), leaders, { 'errors.deadletterqueue.group.enable': 'true' })
  await member.configure({ 'topic.name': letters.name, 'copy.record.enable': 'true' }, 'errors.deadletterqueue.')
  await cluster.sync()
  for (const [partition, id] of [1, 2, 1, 0].entries()) {
    const session = await sessionAt(id, partition)
    await session.next()
    assert.equal(await session.acknowledge(...leaders.map(() => [[0, 1, ACCEPT, REJECT]] as const)), 'NONE')
  }
  await eventually('no lag', async () => (await progress()) === '2,0 2,0 2,0 2,0')
  for (const [partition, id] of leaders.entries()) {
    const fetched = await fetchOne(await broker(id).connect(), letters, 2, { partition })
    assert.deepEqual(
      recordsIn(fetched).map(({ value }) => value),
      [`b${partition}`],
    )
  }
})

test('a leader that does not know of its successor confirms nothing', async () => {
  const { topic, session, sessionAt } = await scene()
  await session.next()
  assert.equal(await session.acknowledge([[0, 0, ACCEPT]]), 'NONE')
  const { store } = broker(1)
  store.rules = DOWN
  await cluster.add(1)
  const next = await sessionAt(
    (await eventually('a leader', () => cluster.brokers.find(({ engine }) => engine.bundles.epochOf(topic.id) !== null))).nodeId,
  )
  assert.equal(await next.next(), 'b:1 c:1 d:1')
  assert.equal(await session.acknowledge([[1, 1, ACCEPT]]), 'NOT_LEADER_OR_FOLLOWER')
  store.rules = []
})

test('an acknowledgement that the coordinator could not store before it was replaced is not confirmed', async () => {
  const { groupId, session } = await scene()
  await session.next()
  assert.equal(await session.acknowledge([[0, 0, ACCEPT]]), 'NONE')
  const { store, services } = broker(0)
  store.rules = DOWN
  const pending = session.acknowledge([[1, 1, ACCEPT]])
  const [partition] = services.shares.loadedPartitionOf(groupId)!.of(groupId).values()
  await eventually('the write to arrive', () => partition!.deliveries.startOffset === 2)
  await cluster.add(0)
  store.rules = []
  assert.equal(await pending, 'NOT_LEADER_OR_FOLLOWER')
  assert.equal(await session.next(), 'b:1 c:1 d:1')
})
