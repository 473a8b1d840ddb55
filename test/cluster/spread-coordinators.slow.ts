/** Real brokers with their default balance, all of which come to coordinate. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { errorName } from '../../protocol/errors.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { DescribeGroups } from '../../protocol/messages/15-describe-groups.ts'
import { ListGroups } from '../../protocol/messages/16-list-groups.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { DeleteGroups } from '../../protocol/messages/42-delete-groups.ts'
import { ListTransactions } from '../../protocol/messages/66-list-transactions.ts'
import { bundleOfGroup } from '../../src/topics/coordinator-placement.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { Acknowledge } from '../../src/share/deliveries.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { internalBundles } from '../../storage/journal/internal-bundles.ts'
import { downRule } from '../support/faulty-store.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { behindOneAddress } from '../front/support.ts'
import { ShareConsumer } from '../share/consumer.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = {
  '--auto-leader-rebalance-enable': 'true',
  '--leader-imbalance-check-interval-seconds': '86400',
  '--share-coordinator-state-topic-num-partitions': '7',
}
const cluster = await TestCluster.start(3, { flags })
after(() => cluster.stop())
const [first] = cluster.brokers
const topic = { name: 't', id: await cluster.createTopic('t', first) }
const groups = Array.from({ length: 50 }, (_, i) => `g${String.fromCodePoint(65 + i)}`)

const coordinatorOf = groupId => cluster.leaderOf(bundleOfGroup(first.services, groupId))
const commit = async (client, groupId, committedOffset) => {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
  return errorName((await client.send(OffsetCommit, 8, { groupId, memberId: '', topics })).topics[0].partitions[0].errorCode)
}
const offsetsOf = async (client, ids) => {
  const fetched = await eventually('the load of the groups', async () => {
    const response = await client.send(OffsetFetch, 8, { groups: ids.map(groupId => ({ groupId, topics: null })), requireStable: true })
    return response.groups.every(({ errorCode }) => errorName(errorCode) !== 'COORDINATOR_LOAD_IN_PROGRESS') && response.groups
  })
  return fetched.map(({ groupId, topics }) => [groupId, topics[0]?.partitions[0].committedOffset])
}

test('groups spread by themselves with their offsets, and each broker answers for its own alone', async () => {
  const kafka = new Kafka({ brokers: [first.address], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'p', createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const transaction = await producer.transaction()
  for (const consumerGroupId of groups)
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic: 't', partitions: [{ partition: 0, offset: '5' }] }] })
  await eventually('the spread', () => internalBundles(first.journal.state.leaders).length === 4)
  await transaction.commit()
  await producer.disconnect()
  await cluster.sync()

  const { coordinators } = await (await first.connect()).send(FindCoordinator, 4, { keyType: 0, coordinatorKeys: groups })
  for (const [id, broker] of cluster.brokers.entries()) {
    const own = coordinators.flatMap(({ key, nodeId }) => (nodeId === id ? [key] : []))
    assert.ok(own.length >= 12 && own.length <= 26, `broker ${id} has ${own.length} groups`)
    const client = await broker.connect()
    assert.deepEqual(
      await offsetsOf(client, own),
      own.map(groupId => [groupId, 5]),
    )
    assert.deepEqual((await client.send(ListGroups, 4, { statesFilter: [] })).groups.map(({ groupId }) => groupId).sort(), own)
    assert.equal(
      await commit(
        client,
        groups.find(groupId => !own.includes(groupId)),
        6,
      ),
      'NOT_COORDINATOR',
    )
  }
  const slotsOf = async ({ services }) =>
    (await services.metrics.registry.getSingleMetric('bayou_cluster_coordinator_slots').get()).values[0].value
  assert.deepEqual(
    (await Promise.all(cluster.brokers.map(slotsOf))).sort((a, b) => a - b),
    [16, 16, 32],
  )
})

test('a share group keeps its state at the coordinator of its members, whatever the setting of its partitions', async () => {
  const leader = await cluster.leaderOf(topic.id)
  await produceOk(await leader.connect(), topic, batchOf(['a', 'b']))
  for (const groupId of ['sA', 'sN', 'sZ', 'sg']) {
    const member = new ShareConsumer(await (await coordinatorOf(groupId)).connect(), groupId, topic)
    await member.configure({ 'auto.offset.reset': 'earliest' })
    await member.join()
    const session = Object.assign(new ShareConsumer(await leader.connect(), groupId, topic), { partitions: member.partitions })
    assert.equal(await session.next(), 'a:1 b:1')
    assert.equal(await session.acknowledge([[0, 0, Acknowledge.ACCEPT]]), 'NONE')
    assert.deepEqual(await member.progress(), [[1, 1]])
  }
  const grown = await first.services.topics.addPartitions('__consumer_offsets', 60, null, {})
  assert.match(grown.message, /must have 50 partitions/)
})

test('a broker without the store holds up only its own groups, which the others then take over', async () => {
  const before = new Map(await Promise.all(groups.map(async groupId => [groupId, await coordinatorOf(groupId)])))
  const victim = cluster.brokers[1]
  victim.store.rules = [downRule(0, Infinity)]
  for (const [groupId, broker] of before) if (broker !== victim) assert.equal(await commit(await broker.connect(), groupId, 7), 'NONE')
  await eventually('the take-over', () => victim.engine.isFenced)
  victim.store.rules = []
  for (const [groupId, broker] of before) {
    const now = await coordinatorOf(groupId)
    assert.equal(now === broker, broker !== victim)
    assert.deepEqual(await offsetsOf(await now.connect(), [groupId]), [[groupId, broker === victim ? 5 : 7]])
  }
})

test('a front keeps the order of commits through a spread, and then asks all coordinators', async t => {
  const fronted = await TestCluster.start(3, { flags: behindOneAddress })
  t.after(() => fronted.stop())
  await fronted.createTopic('t', fronted.brokers[0])
  const client = await fronted.brokers[1].connect()
  const commits = []
  let offset = 0
  const commitAll = () => (offset++, commits.push(...groups.map(groupId => commit(client, groupId, offset))))
  commitAll()
  await Promise.all(commits)
  const unwatch = fronted.brokers.map(({ engine }) => engine.bundles.watch(commitAll))
  await fronted.spread()
  for (const end of unwatch) end()
  commitAll()
  assert.deepEqual(new Set(await Promise.all(commits)), new Set(['NONE']))
  assert.deepEqual(
    await offsetsOf(client, groups),
    groups.map(groupId => [groupId, offset]),
  )

  const listed = async () => (await client.send(ListGroups, 4, { statesFilter: [] })).groups.map(({ groupId }) => groupId).sort()
  assert.deepEqual(await listed(), groups)
  const described = await client.send(DescribeGroups, 5, { groups, includeAuthorizedOperations: false })
  assert.deepEqual(
    described.groups.map(one => `${one.groupId} ${one.groupState}`),
    groups.map(groupId => `${groupId} Empty`),
  )
  await client.send(DeleteGroups, 2, { groupsNames: groups.slice(1) })
  assert.deepEqual(await listed(), groups.slice(0, 1))
  for (const transactionalId of groups) await client.send(InitProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 })
  const { transactionStates } = await client.send(ListTransactions, 0, { stateFilters: [], producerIdFilters: [] })
  assert.deepEqual(transactionStates.map(({ transactionalId }) => transactionalId).sort(), groups)
})

test('shards compact the files from before their split, and a lone successor has all offsets', async t => {
  const own = await TestCluster.start(3, {
    flags: { '--table-flush-interval-ms': '100', '--log-cleaner-backoff-ms': '200', '--log-retention-check-interval-ms': '200' },
  })
  t.after(() => own.stop())
  const [{ services }] = own.brokers
  await own.createTopic('t', own.brokers[0])
  const configs = new Map(Object.entries({ 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0' }))
  const { topic: offsets } = await services.topics.create({ name: '__consumer_offsets', partitions: 7, replicationFactor: -1, configs })
  const commitAll = async (ids, offset) => {
    for (const [bundle, some] of Map.groupBy(ids, id => bundleOfGroup(services, id))) {
      const client = await (await own.leaderOf(bundle)).connect()
      // A new leader loads the groups first, and a commit waits only briefly for that.
      await offsetsOf(client, some)
      assert.deepEqual(new Set(await Promise.all(some.map(id => commit(client, id, offset)))), new Set(['NONE']))
    }
  }
  await commitAll(groups, 1)
  await own.spread()
  await commitAll(groups.slice(25), 2)
  await commitAll(groups.slice(25), 3)
  await eventually('the compaction', async () => {
    await commitAll(groups.slice(-7), 3)
    for (const broker of own.brokers) for (const led of broker.engine.shards()) await led.flushNow()
    const { snapshot } = await loadTable(own.store, realEnv.clock, offsets.location, new InlineCheckpointEngine())
    await realEnv.clock.sleep(1000)
    return [...snapshot.allFiles()].reduce((sum, file) => sum + file.records, 0) < 75
  })
  await own.stop()
  const client = await (await own.add(5)).connect()
  assert.deepEqual(
    await offsetsOf(client, groups),
    groups.map((id, i) => [id, i < 25 ? 1 : 3]),
  )
})
