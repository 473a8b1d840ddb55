/** Each broker answers for the whole cluster: records, groups of all kinds, tables, the overview and settings. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/68-consumer-group-heartbeat.ts'
import { ShareGroupHeartbeat } from '../../protocol/messages/76-share-group-heartbeat.ts'
import { StreamsGroupHeartbeat } from '../../protocol/messages/88-streams-group-heartbeat.ts'
import type { Input } from '../../src/contract/routes.ts'
import { kafkaApi, operationOf } from '../../src/cli/client/kafka-api.ts'
import { kafkaOperations } from '../../src/http/api/kafka/api.ts'
import { ownSoftware } from '../../src/server/own-software.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { output } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { apiAt, newTopic, produce, refused, startCluster, urlOf, valuesOf } from './support.ts'

const { Kafka, logLevel } = kafkajs
const cluster = await startCluster(2, { '--auto-leader-rebalance-enable': 'false', '--sasl-users': 'admin:admin-secret' })
const coordinator = await cluster.leaderOf(internalBundle)
const other = cluster.brokers.find(broker => broker !== coordinator)!
const api = apiAt(urlOf(other))
const reset = (input: Input<'POST /groups/:group/reset'>) => api.call('POST /groups/:group/reset', input)

test('records and the table of a split topic are the same on both brokers, and following survives a move', async () => {
  const topic = 'split'
  const id = await cluster.createTopic(topic, other, 2, { [shardConfig]: '1' })
  const shards = shardIdsOf(other.journal.state.topics.get(id)!)
  for (const [index, shard] of shards.entries()) await cluster.move(shard, cluster.brokers[index]!)
  const records = [0, 1].map(partition => ({ partition, value: `in ${partition}`, timestamp: partition }))
  await api.call('POST /topics/:topic/records', { topic, records })
  for (const each of cluster.brokers.map(broker => apiAt(urlOf(broker)))) {
    assert.deepEqual(valuesOf(await each.call('GET /topics/:topic/records', { topic })), ['in 0', 'in 1'])
    assert.deepEqual(
      (await each.call('GET /topics/:topic', { topic })).partitions.map(({ leader, endOffset }) => [leader, endOffset]),
      [
        [0, 1],
        [1, 1],
      ],
    )
    await eventually('both flushes', async () => (await each.call('GET /topics/:topic/table', { topic })).rows === 2)
    assert.equal((await each.call('GET /topics/:topic/table', { topic })).freshness.trouble, null)
  }
  const events = api.stream('GET /topics/:topic/records/follow', { topic, limit: 1 })[Symbol.asyncIterator]()
  await events.next()
  await cluster.move(shards[0]!, cluster.brokers[1]!)
  await produce(api, topic, ['moved'])
  assert.deepEqual(valuesOf((await events.next()).value as never), ['moved'])
  assert.equal((await events.next()).done, true)
})

test('bayou cost has the bill of all brokers, and bayou table the pause of a stream, at a broker that does not lead the topic', async () => {
  await cluster.createTopic('billed', coordinator)
  await produce(api, 'billed', ['a'.repeat(1000)])
  const run = (line: string): Promise<string> => output({ BAYOU_URL: urlOf(other) }, line)
  await eventually('the record is in the table', async () => (await api.call('GET /topics/:topic/table', { topic: 'billed' })).rows === 1)
  assert.match(
    await run('table billed'),
    /readStream.*skipChangeCommits.*billed"\)\nStream may pause +for 60 min, as the settings of the broker, the topic or the table allow/,
  )
  assert.match(await run('cost'), /^From .* of requests by 2 brokers\.[^]*^Broker \d, the most expensive, has the profile/m)
  const stored = async (flags: string): Promise<number> => JSON.parse(await run(`cost --json${flags}`)).storedBytes
  await eventually('the bill is the sum of both shares', async () => {
    const shares = await Promise.all(cluster.brokers.map(broker => stored(` --metrics ${urlOf(broker)}/metrics`)))
    return shares[coordinator.nodeId]! > 0 && (await stored('')) === shares[0]! + shares[1]!
  })
})

test('the overview has the counters of every broker and a bill, and settings have no secrets', async () => {
  const produced = async () => (await api.call('GET /overview', {})).brokers.map(({ status }) => status!.counters.producedRecords)
  await cluster.createTopic('counted', coordinator)
  const before = await produced()
  await produce(apiAt(urlOf(coordinator)), 'counted', ['a', 'b'])
  assert.equal((await produced())[coordinator.nodeId], before[coordinator.nodeId]! + 2)
  const { health, bill, brokers } = await api.call('GET /overview', {})
  assert.deepEqual(health, { status: 'ok', reasons: [] })
  assert.ok(bill.stores.every(({ total }) => total > 0))
  const { bounds, counts } = brokers[coordinator.nodeId]!.status!.counters.produceSeconds
  assert.ok(counts.length === bounds.length + 1 && counts.at(-1)! >= 1)
  const addresses = (await api.call('GET /brokers', {})).brokers.map(({ host, port }) => `${host}:${port}`)
  assert.deepEqual(
    addresses,
    cluster.brokers.map(({ address }) => address),
  )
  assert.equal((await api.call('GET /session', {})).listeners[0]?.address, other.address)
  const { settings } = await api.call('GET /settings', { broker: coordinator.nodeId })
  assert.equal(settings.find(({ name }) => name === 'node.id')?.value, String(coordinator.nodeId))
  assert.equal(settings.find(({ name }) => name === 'node.id')?.section, 'The process')
  assert.ok(!JSON.stringify(settings).includes('admin-secret'))
  await refused(api.call('GET /settings', { broker: 9 }), 404, 'BROKER_ID_NOT_REGISTERED')
})

test('offsets are previewed, reset and deleted, also of groups with names that a URL cannot have', async () => {
  const topic = await newTopic(api, 2)
  const oldest = Date.now() - 3_600_000
  const records = [0, 1, 2, 3].map(index => ({ partition: 0, value: 'x', timestamp: oldest + index * 600_000 }))
  await api.call('POST /topics/:topic/records', { topic, records })
  for (const group of ['..', 'a/b ?%#é']) {
    assert.equal((await reset({ group, topic, to: 'earliest', preview: true })).isApplied, false)
    await refused(api.call('GET /groups/:group', { group }), 404, 'GROUP_ID_NOT_FOUND')
    await reset({ group, topic, to: { offset: 1 } })
    const { lag, lagSeconds, partitions } = await api.call('GET /groups/:group', { group })
    assert.deepEqual(
      [lag, partitions.map(row => [row.offset, row.lag])],
      [
        3,
        [
          [1, 3],
          [0, 0],
        ],
      ],
    )
    assert.ok(lagSeconds! >= 3000 && lagSeconds! < 3600, String(lagSeconds))
    const targets = [
      ['latest', 4],
      [{ shift: -5 }, 0],
      [{ time: oldest + 700_000 }, 2],
      [{ time: '2999-01-01' }, 4],
    ] as const
    for (const [to, offset] of targets)
      assert.deepEqual((await reset({ group, to, preview: true })).partitions[0], {
        topic,
        partition: 0,
        from: 1,
        to: offset,
        lag: 4 - offset,
      })
    assert.deepEqual(
      (await api.call('GET /groups', { topic })).groups.map(found => [found.id, found.lag]),
      [[group, 3]],
    )
    if (group === '..') await api.call('DELETE /groups/:group/topics/:topic', { group, topic })
    else await api.call('DELETE /groups/:group', { group })
    assert.deepEqual((await api.call('GET /groups', { topic })).groups, [])
  }
})

test('groups of all four kinds show their members and assignments, and are not reset while they have members', async t => {
  const topic = await newTopic(api)
  await produce(api, topic, ['a', 'b'])
  const consumer = new Kafka({ brokers: [coordinator.address], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'classic',
    maxWaitTimeInMs: 50,
  })
  t.after(() => consumer.disconnect())
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async () => undefined })
  const client = await coordinator.connect()
  const joining = { memberId: 'member', rebalanceTimeoutMs: 60_000 }
  const subscribing = { ...joining, subscribedTopicNames: [topic] }
  const subtopologies = [
    {
      subtopologyId: '0',
      sourceTopics: [topic],
      sourceTopicRegex: [],
      stateChangelogTopics: [],
      repartitionSinkTopics: [],
      repartitionSourceTopics: [],
      copartitionGroups: [],
    },
  ]
  const streaming = {
    ...joining,
    processId: 'process',
    topology: { epoch: 0, subtopologies },
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
  }
  const heartbeats = {
    classic: async () => ({ memberEpoch: 0 }),
    consumer: (memberEpoch: number) =>
      client.send(ConsumerGroupHeartbeat, 1, { groupId: 'consumer', memberEpoch, ...subscribing, topicPartitions: [] }),
    share: (memberEpoch: number) => client.send(ShareGroupHeartbeat, 1, { groupId: 'share', memberEpoch, ...subscribing }),
    streams: (memberEpoch: number) =>
      client.send(StreamsGroupHeartbeat, 0, {
        groupId: 'streams',
        memberEpoch,
        ...(memberEpoch === 0 ? streaming : { memberId: 'member' }),
      }),
  }
  for (const [group, heartbeat] of Object.entries(heartbeats)) {
    let epoch = 0
    const found = await eventually(`the assignment of ${group}`, async () => {
      epoch = (await heartbeat(epoch)).memberEpoch
      const described = await api.call('GET /groups/:group', { group })
      return described.members[0]?.assignment.length === 1 ? described : null
    })
    assert.deepEqual([found.type, found.members[0]?.assignment, found.members[0]?.host], [group, [{ topic, partitions: [0] }], '127.0.0.1'])
    assert.deepEqual(
      found.partitions.map(({ member, endOffset }) => [member, endOffset]),
      [[found.members[0]?.id, 2]],
    )
    await refused(reset({ group, topic, to: 'earliest' }), 409, 'NON_EMPTY_GROUP', /Stop the members/)
    await refused(api.call('DELETE /groups/:group', { group }), 409, 'NON_EMPTY_GROUP')
  }
  for (const group of ['consumer', 'share', 'streams'] as const) {
    await heartbeats[group](-1)
    await reset({ group, topic, to: { offset: 1 } })
    const { type, lag } = await api.call('GET /groups/:group', { group })
    assert.deepEqual([type, lag], [group, 1])
  }
})

test('the same operations work over a Kafka connection to any broker', async () => {
  for (const [key, operation] of Object.entries(kafkaOperations)) assert.equal(await operationOf(key as never), operation, key)
  const client = await other.connect()
  await client.send(ApiVersions, 3, { clientSoftwareName: ownSoftware, clientSoftwareVersion: '1' })
  const overKafka = kafkaApi(client)
  const topic = 'over-kafka'
  await cluster.createTopic(topic, coordinator)
  await produce(overKafka, topic, ['a'])
  assert.deepEqual(valuesOf(...(await Array.fromAsync(overKafka.stream('GET /topics/:topic/records/follow', { topic, untilEnd: true })))), [
    'a',
  ])
  assert.deepEqual(await overKafka.call('GET /topics/:topic', { topic }), await api.call('GET /topics/:topic', { topic }))
  await refused(overKafka.call('GET /overview', {}), 501, 'NEEDS_HTTP')
})
