/** Which clients are told of one node, and what they are told. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { DescribeConfigs } from '../../protocol/messages/32-describe-configs.ts'
import { DescribeLogDirs } from '../../protocol/messages/35-describe-log-dirs.ts'
import { DescribeCluster } from '../../protocol/messages/60-describe-cluster.ts'
import { DescribeTopicPartitions } from '../../protocol/messages/75-describe-topic-partitions.ts'
import { PeerIdentity } from '../../src/peers/identity.ts'
import { announceServing, announceStop } from '../../storage/engine/membership.ts'
import { clusterLevel } from '../../storage/journal/cluster-changes.ts'
import { batchOf, isError, metadata, produce } from '../api/support.ts'
import { TestCluster } from '../support/cluster.ts'
import { RawClient } from '../support/raw-client.ts'
import { quiet, startBalancer, topicAt } from './support.ts'

const cluster = await TestCluster.start(3, {
  flags: {
    ...quiet,
    '--listeners': 'INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.1:0,OTHER://127.0.0.1:0',
    '--listener-security-protocol-map': 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,OTHER:PLAINTEXT',
    '--inter-broker-listener-name': 'INSIDE',
    '--one-address': 'kafka.example.com:9092',
    '--listener-name': '{"other.one.address": "other.example.com:9093"}',
  },
})
after(() => cluster.stop())
const { brokers } = cluster
const topic = await topicAt(cluster, brokers[1]!, 2)
// Only a broker that leads a topic becomes the node of kafkajs.
for (const id of [0, 2]) await topicAt(cluster, brokers[id]!)
const portOf = (id: number, listener = 0): number => brokers[id]!.addresses.endpoints[listener]!.address.port

async function at(t: test.TestContext, id: number, listener: number, clientId = 'raw'): Promise<RawClient> {
  const client = await RawClient.connect(`127.0.0.1:${portOf(id, listener)}`, { clientId })
  t.after(() => client.close())
  return client
}

test('with one.address every response names one node there, with the real epochs', async t => {
  const client = await at(t, 2, 1)
  const node = { host: 'kafka.example.com', port: 9092 }
  const leaderEpoch = brokers[1]!.engine.bundles.epochOf(topic.id)
  const shown = await metadata(client, [{ name: topic.name }])
  assert.deepEqual(shown.brokers, [{ nodeId: 1000, ...node, rack: null }])
  assert.equal(shown.controllerId, 1000)
  const described = await client.send(DescribeTopicPartitions, 0, { topics: [{ name: topic.name }] })
  for (const { partitions } of [shown.topics[0]!, described.topics[0]!]) {
    assert.equal(partitions.length, 2)
    for (const one of partitions)
      assert.partialDeepStrictEqual(one, { leaderId: 1000, leaderEpoch, replicaNodes: [1000], isrNodes: [1000] })
  }
  assert.partialDeepStrictEqual(await client.send(FindCoordinator, 3, { key: 'g' }), { nodeId: 1000, ...node })
  assert.partialDeepStrictEqual((await client.send(FindCoordinator, 6, { coordinatorKeys: ['g'] })).coordinators, [
    { nodeId: 1000, ...node },
  ])
  const { brokers: listed } = await client.send(DescribeCluster, 1, { includeClusterAuthorizedOperations: false })
  assert.deepEqual(listed, [{ brokerId: 1000, ...node, rack: null, isFenced: false }])
  assert.equal((await metadata(await at(t, 0, 2), [])).brokers[0]!.host, 'other.example.com')
})

test('tools can ask node 1000 for its configs and its partitions', async t => {
  const client = await at(t, 2, 1)
  const software = { clientSoftwareName: 'java', clientSoftwareVersion: '4' }
  isError((await client.send(ApiVersions, 5, { ...software, clusterId: brokers[0]!.services.clusterId, nodeId: 1000 })).errorCode, 'NONE')
  const resources = [{ resourceType: 4, resourceName: '1000', configurationKeys: ['node.id'] }]
  const { results } = await client.send(DescribeConfigs, 4, { resources })
  assert.partialDeepStrictEqual(results, [{ errorCode: 0, resourceName: '1000', configs: [{ value: '2' }] }])
  const { results: directories } = await client.send(DescribeLogDirs, 4, { topics: null })
  assert.equal(directories[0]!.topics.find(({ name }) => name === topic.name)?.partitions.length, 2)
})

test('the listener between brokers shows the real leaders, and its clients go there', async t => {
  const client = await at(t, 0, 0)
  assert.equal((await metadata(client, [{ name: topic.name }])).topics[0]!.partitions[0]!.leaderId, 1)
  isError((await produce(client, topic, batchOf(['a']), { version: 7 })).errorCode, 'NOT_LEADER_OR_FOLLOWER')
})

test('kafkajs is told the same broker by all, each address once, and clients are spread', async t => {
  const homes = new Set<number>()
  for (let n = 0; homes.size < 3; n++) {
    assert.ok(n < 100)
    const clients = await Promise.all([0, 1, 2].map(id => at(t, id, 0, `app-${n}`)))
    const { port } = await (await at(t, 0, 0, `app-${n}`)).send(FindCoordinator, 2, { key: 'g' })
    for (const client of clients) {
      await client.send(ApiVersions, 2, {})
      const shown = await metadata(client, [], { version: 6 })
      assert.equal(shown.brokers.find(({ nodeId }) => nodeId === 1000)?.port, port)
      assert.deepEqual(
        shown.brokers.map(one => one.port).toSorted((a, b) => a - b),
        [0, 1, 2].map(id => portOf(id)).toSorted((a, b) => a - b),
      )
      assert.deepEqual(
        (await metadata(client, [{ name: topic.name }], { version: 6 })).topics[0]!.partitions.map(({ leaderId }) => leaderId),
        [1000, 1000],
      )
    }
    homes.add(port)
  }
})

test('kafkajs that begins with topics is told of one node, which is not at its first connection, and which agrees', async t => {
  const homes = new Set<number>()
  for (let n = 0; n < 12; n++) {
    const first = await at(t, 0, 0, `app-${n}`)
    await first.send(ApiVersions, 2, {})
    const { brokers: shown } = await metadata(first, [{ name: topic.name }], { version: 6 })
    assert.equal(shown.length, 1)
    const home = [0, 1, 2].find(id => portOf(id) === shown[0]!.port)!
    assert.deepEqual((await metadata(await at(t, home, 0, `app-${n}`), [{ name: topic.name }], { version: 6 })).brokers, shown)
    homes.add(home)
  }
  assert.ok(!homes.has(0))
})

test('a later connection of kafkajs stays half open if its first answer makes this broker the one node', async t => {
  const later = await at(t, 0, 0)
  assert.equal((await metadata(later, [{ name: topic.name }], { version: 6 })).brokers[0]!.port, portOf(0))
  assert.ok(await staysHalfOpen(t, later, 0))
})

test('other brokers are listed to a producer at its one node, and to a client that names no topic', async t => {
  const client = await at(t, 0, 0, 'busy')
  const { port } = await client.send(FindCoordinator, 2, { key: 'g' })
  const home = [0, 1, 2].find(id => portOf(id) === port)!
  const beside = await at(t, (home + 1) % 3, 0, 'busy')
  await beside.send(FindCoordinator, 2, { key: 'g' })
  const ids = async (asked: RawClient, topics: { name: string }[]): Promise<number[]> =>
    (await metadata(asked, topics, { version: 6 })).brokers.map(({ nodeId }) => nodeId).toSorted((a, b) => a - b)
  const all = [...[0, 1, 2].filter(id => id !== home), 1000]
  assert.deepEqual(await ids(beside, [{ name: topic.name }]), [1000])
  assert.deepEqual(await ids(beside, []), all)
  const calling = await at(t, home, 0, 'busy')
  await produce(calling, topic, batchOf(['a']), { version: 7 })
  assert.deepEqual(await ids(calling, [{ name: topic.name }]), all)
})

/** A client id whose one node is broker 0. */
async function idAtHome(t: test.TestContext, prefix: string): Promise<string> {
  for (let n = 0; ; n++) {
    const { port } = await (await at(t, 0, 0, `${prefix}-${n}`)).send(FindCoordinator, 2, { key: 'g' })
    if (port === portOf(0)) return `${prefix}-${n}`
  }
}

const nodesOf = async (client: RawClient): Promise<number[][]> =>
  (await metadata(client, [{ name: topic.name }], { version: 6 })).brokers.map(({ nodeId, port }) => [nodeId, port])

async function staysHalfOpen(t: test.TestContext, client: RawClient, id: number): Promise<boolean> {
  client.end()
  // The end of a connection that is closed later arrives later.
  const other = await at(t, id, 0)
  await other.send(ApiVersions, 2, {})
  other.end()
  await other.closed()
  return client.isOpen
}

test('a broker that a transaction has asked for its coordinator stays listed beside the one node', async t => {
  const beside = await at(t, 1, 0, await idAtHome(t, 'asking'))
  await beside.send(FindCoordinator, 2, { key: 'x', keyType: 1 })
  assert.deepEqual(await nodesOf(beside), [
    [1000, portOf(0)],
    [1, portOf(1)],
  ])
})

test('a broker that has served a transaction names the same node as the others, and stays half open', async t => {
  const late = await at(t, 1, 0, await idAtHome(t, 'late'))
  await late.send(EndTxn, 1, { transactionalId: 'x', producerId: 0, producerEpoch: 0, committed: false })
  await produce(late, topic, batchOf(['a']), { version: 7, transactionalId: 'x' })
  assert.deepEqual(await nodesOf(late), [
    [1000, portOf(0)],
    [2, portOf(2)],
  ])
  assert.ok(await staysHalfOpen(t, late, 1))
})

test('at a one node that does not rank first, the connection of a transaction stays half open once it knows other brokers', async t => {
  const client = await at(t, 1, 0, await idAtHome(t, 'biased'))
  await produce(client, topic, batchOf(['a']), { version: 7 })
  assert.deepEqual((await nodesOf(client))[0], [1000, portOf(1)])
  await produce(client, topic, batchOf(['a']), { version: 7, transactionalId: 'x' })
  assert.ok(await staysHalfOpen(t, client, 1))
})

test('a first connection stays half open if a call arrives on it after its broker has become the one node', async t => {
  const first = await at(t, 0, 0, await idAtHome(t, 'moved'))
  await first.send(ApiVersions, 2, {})
  assert.notDeepEqual((await nodesOf(first))[0], [1000, portOf(0)])
  await produce(first, topic, batchOf(['a']), { version: 7 })
  assert.ok(await staysHalfOpen(t, first, 0))
})

test('clients that name their software, or ask in other versions, are not taken for kafkajs', async t => {
  const [named, other] = [await at(t, 2, 0), await at(t, 2, 0)]
  await named.send(ApiVersions, 3, { clientSoftwareName: 'sarama', clientSoftwareVersion: '1' })
  await other.send(ApiVersions, 0, {})
  for (const client of [named, other]) {
    assert.equal((await metadata(client, [{ name: topic.name }], { version: 6 })).topics[0]!.partitions[0]!.leaderId, 1)
    assert.equal((await client.send(FindCoordinator, 2, { key: 'g' })).nodeId, 0)
  }
})

test('a single broker shows itself to kafkajs, and keeps its role for each connection when others come and go', async t => {
  const own = await TestCluster.start(1)
  t.after(() => own.stop())
  const first = own.brokers[0]!
  const nodes = async (client: RawClient): Promise<string[]> =>
    (await metadata(client, [], { version: 6 })).brokers.map(({ nodeId, host, port }) => `${nodeId} at ${host}:${port}`)
  const [early, idle] = [await first.connect(), await first.connect()]
  for (const client of [early, idle]) assert.deepEqual(await nodes(client), [`0 at ${first.address}`])
  const second = await own.add(1)
  assert.deepEqual(await nodes(early), [`0 at ${first.address}`])
  await topicAt(own, second)
  assert.equal((await early.send(FindCoordinator, 2, { key: 'g' })).nodeId, 0)
  assert.deepEqual(await nodes(early), [`1000 at ${second.address}`, `0 at ${first.address}`])
  early.close()
  await second.stop()
  await own.sync()
  assert.deepEqual(await nodes(idle), [`0 at ${first.address}`])
  const late = await first.connect()
  assert.deepEqual(await nodes(late), [`1000 at ${first.address}`])
  for (const id of [1, 2]) await own.add(id)
  assert.equal((await nodes(late))[0], `1000 at ${first.address}`)
})

test('kafkajs is not sent to a broker that has crashed', async t => {
  const own = await TestCluster.start(1, { flags: quiet })
  t.after(() => own.stop())
  const { journal, address } = own.brokers[0]!
  const gone = await startBalancer(() => [])
  gone.close()
  const endpoints = [{ name: 'PLAINTEXT', host: '127.0.0.1', port: Number(gone.address.split(':')[1]) }]
  const { key } = new PeerIdentity()
  await journal.append(() => [{ type: 'incarnation-started', brokerId: 1, host: {}, level: clusterLevel, endpoints, key }])
  const { signal } = new AbortController()
  const crashed = journal.state.version
  await announceServing(journal, crashed, signal)
  // A broker that leads a topic is preferred as a front.
  const topic = {
    id: 'dGVzdC10b3BpYy1pZC0wMA',
    name: 'led',
    partitions: 1,
    configs: {},
    location: 'topics/led',
    createdMs: 0,
    internal: false,
  }
  await journal.append(() => [{ type: 'topic-created', topic, leader: crashed }])
  let listed = 2
  for (let n = 0; listed === 2; n++) {
    assert.ok(n < 100)
    const client = await RawClient.connect(address, { clientId: `app-${n}` })
    const shown = await metadata(client, [], { version: 6 }).finally(() => client.close())
    listed = shown.brokers.length
    if (listed === 1) assert.partialDeepStrictEqual(shown.brokers, [{ nodeId: 1000, port: Number(address.split(':')[1]) }])
  }
  await announceStop(journal, crashed, signal)
})

test('while another broker drains, a connection that a transaction has asked for its coordinator stays half open', async t => {
  const clientId = await idAtHome(t, 'draining')
  const asked = async (): Promise<RawClient> => {
    const client = await at(t, 1, 0, clientId)
    await client.send(FindCoordinator, 2, { key: 'x', keyType: 1 })
    return client
  }
  const [early, late] = [await asked(), await asked()]
  assert.equal(await staysHalfOpen(t, early, 1), false)
  // Broker 2 may name broker 1 as the one node, if it has not yet read that broker 0 leads.
  await brokers[1]!.journal.append(() => [{ type: 'incarnation-draining', incarnation: brokers[2]!.engine.incarnation }])
  assert.ok(await staysHalfOpen(t, late, 1))
})
