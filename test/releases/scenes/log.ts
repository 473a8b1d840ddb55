/** Records, transactions and groups. */
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { ConsumerGroupHeartbeat } from '../../../protocol/messages/68-consumer-group-heartbeat.ts'
import { StreamsGroupHeartbeat } from '../../../protocol/messages/88-streams-group-heartbeat.ts'
import { StreamsGroupDescribe } from '../../../protocol/messages/89-streams-group-describe.ts'
import { batchOf, createTopic, produceOk } from '../../api/support.ts'
import type { TestTopic } from '../../api/support.ts'
import { create } from '../../derive/support.ts'
import { ShareConsumer } from '../../share/consumer.ts'
import { eventually } from '../../support/broker.ts'
import { RawClient } from '../../support/raw-client.ts'
import { isSince } from '../releases.ts'
import type { Release } from '../releases.ts'
import type { Scene, World } from '../scene.ts'
import type { Site } from '../site.ts'

const PARTITIONS = 4

function topicsOf(release: Release): Record<string, Record<string, string>> {
  return {
    plain: { 'retention.ms': '-1', 'max.message.bytes': '2000000' },
    compacted: { 'cleanup.policy': 'compact' },
    transactional: {},
    ...(isSince(release, 'f4b097e') && { json: { 'bayou.value.format': 'json' }, split: { 'bayou.shard.partitions': '2' } }),
  }
}

/** Each round has a nested field that the rounds before it lack. */
function messagesOf(round: string) {
  return Array.from({ length: 40 }, (_, n) => ({
    partition: n % PARTITIONS,
    key: `${round}-${n}`,
    value: JSON.stringify({ n, nested: { always: n, [round]: n } }),
    headers: { round },
  }))
}

/** Returns the transactional producer. */
async function produce({ main, release }: World, round: string): Promise<kafkajs.Producer> {
  const [producer, transactional] = [
    await main.side.producer({ idempotent: true }),
    await main.side.producer({ transactionalId: 'writer' }),
  ]
  for (const topic of Object.keys(topicsOf(release)).filter(name => name !== 'transactional')) {
    const compression = topic === 'plain' ? kafkajs.CompressionTypes.GZIP : kafkajs.CompressionTypes.None
    await producer.send({ topic, messages: messagesOf(round), compression })
  }
  for (const commits of [false, true]) {
    const transaction = await transactional.transaction()
    await transaction.send({ topic: 'transactional', messages: messagesOf(commits ? round : 'aborted') })
    await (commits ? transaction.commit() : transaction.abort())
  }
  return transactional
}

export const records: Scene<null> = {
  name: 'records',
  since: '79f5c30',
  async write(old) {
    const topics = Object.entries(topicsOf(old.release))
    for (const [topic, configs] of topics) await old.main.side.create(topic, PARTITIONS, configs)
    await produce(old, 'first')
    for (const [topic] of topics) await old.main.flushed(topic)
    await old.main.side.deleteBelow('plain', 3)
    await produce(old, 'second')
    return null
  },
  async writeLast(old) {
    const open = await (await produce(old, 'third')).transaction()
    await open.send({ topic: 'transactional', messages: messagesOf('open') })
  },
  async goOn(now) {
    await produce(now, 'fourth')
    const topics = Object.keys(topicsOf(now.release))
    for (const topic of topics) {
      await now.main.flushed(topic)
      await now.main.expectTable(`topics/${topic}`, 'SELECT count(*), count(DISTINCT key) FROM {} WHERE "partition" > 0', [[120, 120]])
      const rounds = (await now.main.side.read(topic, 1)).map(({ headers }) => headers[0]![1])
      assert.deepEqual(
        rounds,
        ['first', 'second', 'third', 'fourth'].flatMap(round => Array<string>(10).fill(round)),
      )
    }
    const counts = topics.map(topic => `SELECT count(DISTINCT key) FROM "${topic}" WHERE "partition" > 0`)
    if (topics.includes('json')) counts.push('SELECT count(nested.always) - count(nested.second) FROM json')
    assert.deepEqual(
      (await now.main.sql(counts.join(' UNION ALL '))).rows,
      counts.map(() => [120]),
    )
  },
}

export async function withClient<T>({ broker }: Site, use: (client: RawClient) => Promise<T>): Promise<T> {
  const client = await RawClient.connect(broker.address)
  return await use(client).finally(() => client.close())
}

export const groups: Scene<null> = {
  name: 'groups',
  since: '79f5c30',
  async write({ main }) {
    await main.side.commit('billing', 'plain', 7)
    await main.side.commit('modern', 'plain', 5)
    const join = { groupId: 'modern', memberId: 'member', memberEpoch: 0, rebalanceTimeoutMs: 1000, subscribedTopicNames: ['plain'] }
    await withClient(main, async client => {
      assert.equal((await client.send(ConsumerGroupHeartbeat, 1, { ...join, topicPartitions: [] })).errorCode, 0)
    })
    return null
  },
  async writeLast({ main }) {
    await main.side.commit('billing', 'plain', 9)
  },
  async check({ main }) {
    assert.deepEqual([await main.side.committed('billing', 'plain'), await main.side.committed('modern', 'plain')], [9, 5])
  },
}

export const shareGroups: Scene<TestTopic> = {
  name: 'share groups',
  since: 'f4b097e',
  write: ({ main }) =>
    withClient(main, async client => {
      const topic = await createTopic(client, { name: 'jobs', partitions: 1 })
      await produceOk(client, topic, batchOf(['a', 'b', 'c']))
      const consumer = new ShareConsumer(client, 'workers', topic)
      assert.equal(await consumer.configure({ 'auto.offset.reset': 'earliest' }), 'NONE')
      assert.equal(await (await consumer.join()).next(), 'a:1 b:1 c:1')
      // The second is released, and the others are accepted.
      assert.equal(await consumer.acknowledge([[0, 2, 1, 2, 1]]), 'NONE')
      await consumer.heartbeat(-1)
      return topic
    }),
  goOn: ({ main }, topic) =>
    withClient(main, async client => {
      const consumer = await new ShareConsumer(client, 'workers', topic).join()
      assert.equal(await consumer.next(), 'b:2')
      await eventually('the leave', async () => (await consumer.heartbeat(-1)) === 'NONE')
    }),
}

const subtopology = {
  subtopologyId: '0',
  sourceTopics: ['plain'],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
}

async function topologyOf(site: Site): Promise<unknown> {
  const request = { groupIds: ['counter'], includeAuthorizedOperations: false }
  const { groups } = await withClient(site, client => client.send(StreamsGroupDescribe, 0, request))
  return groups[0]!.topology?.subtopologies?.map(({ sourceTopics }) => sourceTopics) ?? null
}

export const streamsGroups: Scene = {
  name: 'streams groups',
  since: 'f4b097e',
  write: ({ main }) =>
    withClient(main, async client => {
      // Offsets keep the group when the session of its member has ended.
      await main.side.commit('counter', 'plain', 4)
      const member = { groupId: 'counter', memberId: 'member', memberEpoch: 0, rebalanceTimeoutMs: 1000, processId: 'process' }
      const tasks = { topology: { epoch: 0, subtopologies: [subtopology] }, activeTasks: [], standbyTasks: [], warmupTasks: [] }
      await eventually('the join', async () => (await client.send(StreamsGroupHeartbeat, 0, { ...member, ...tasks })).errorCode === 0)
      return await topologyOf(main)
    }),
  async check({ main }, topology) {
    assert.deepEqual([await main.side.committed('counter', 'plain'), await topologyOf(main)], [4, topology])
  },
}

export const changedTopics: Scene<null> = {
  name: 'a topic that has grown, and was split since 0.3.0',
  since: '79f5c30',
  async write({ main, release }) {
    await main.side.create('grown')
    await main.side.send('grown', 'a')
    await main.side.admin.createPartitions({ topicPartitions: [{ topic: 'grown', count: 2 }] })
    await eventually('the new partition', async () => (await main.side.bounds('grown')).length === 2)
    if (isSince(release, '0.3.0'))
      await main.api.call('PATCH /topics/:topic/configs', { topic: 'grown', configs: { 'bayou.shard.partitions': '1' } })
    return null
  },
  writeLast: async ({ main }) => void (await main.side.send('grown', { partition: 1, value: 'b' })),
  async goOn({ main }) {
    assert.deepEqual([await main.side.send('grown', 'c'), await main.side.send('grown', { partition: 1, value: 'd' })], [1, 1])
    await main.expectTable('topics/grown', 'SELECT count(*) FROM {}', [[4]])
  },
}

export const deletedTopics: Scene<null> = {
  name: 'deleted topics',
  since: '0.3.0',
  async write({ main: { api, side } }) {
    // A producer of kafkajs would ask for the topic for good.
    await create(api, 'gone', ['a', 'b'])
    await side.commit('billing', 'gone', 1)
    await side.admin.deleteTopics({ topics: ['gone'] })
    return null
  },
  async goOn({ main }) {
    await main.command('topics undelete gone')
    assert.deepEqual([await main.side.values('gone'), await main.side.committed('billing', 'gone')], [['a', 'b'], 1])
  },
}

export const laneStore: Scene<null> = {
  name: 'a store of its own for the write-ahead log',
  since: '0.2.0',
  async write({ second }) {
    await second.side.create('fast')
    await second.side.send('fast', 'a')
    return null
  },
  async writeLast({ second }) {
    for (const value of ['b', 'c']) await second.side.send('fast', value)
  },
  async goOn({ second }) {
    assert.equal(await second.side.send('fast', 'd'), 3)
    await second.expectTable('topics/fast', 'SELECT count(*) FROM {}', [[4]])
  },
}
