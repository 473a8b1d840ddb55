/** What the HTTP ports of two brokers say about a split topic. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { TopicDetail, TopicElsewhere, TopicSummary, VersionOffsets } from '../../src/http/http-source.ts'
import { JointCommits } from '../../storage/flush/joint-commits.ts'
import { shardConfig, shardIdsOf } from '../../storage/journal/shards.ts'
import { apiAt, urlOf } from '../admin/support.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const cluster = await TestCluster.start(2, { flags: { '--http': '127.0.0.1:0', '--table-flush-interval-ms': '50' } })
after(() => cluster.stop())
const { brokers } = cluster
const topic = { name: 'orders', id: await cluster.createTopic('orders', brokers[0]!, 5, { [shardConfig]: '2' }) }
const shards = shardIdsOf(brokers[0]!.journal.state.topics.get(topic.id)!)

/** Assigns the three shards (partitions 0-1, 2-3 and 4) to these brokers. */
async function place(...leaders: number[]): Promise<void> {
  for (const [index, id] of leaders.entries()) await cluster.move(shards[index]!, brokers[id]!)
}

function request(id: number, path: string): Promise<Response> {
  return fetch(`http://127.0.0.1:${brokers[id]!.addresses.http!.port}${path}`)
}

async function get<T>(id: number, path = ''): Promise<T> {
  return (await (await request(id, `/v1/topics${path}`)).json()) as T
}

async function write(id: number, partition: number): Promise<void> {
  await produceOk(await brokers[id]!.connect(), topic, batchOf(['x']), { partition })
}

async function flushed(id: number): Promise<void> {
  await eventually('the flush', async () => (await get<TopicDetail>(id, '/orders')).table.unflushedRecords === 0)
}

await place(0, 1, 0)
for (const [partition, id] of [0, 0, 1, 1, 0].entries()) await write(id, partition)
await Promise.all([0, 1].map(flushed))

test('each leader lists the topic once, and names the leaders of the other partitions', async () => {
  const expected = [
    { firstPartition: 0, lastPartition: 1, leader: 0 },
    { firstPartition: 2, lastPartition: 3, leader: 1 },
    { firstPartition: 4, lastPartition: 4, leader: 0 },
  ]
  for (const [id, here, there] of [
    [0, [0, 1, 4], [2, 3]],
    [1, [2, 3], [0, 1, 4]],
  ] as const) {
    const { topics, elsewhere = [] } = await get<{ topics: TopicSummary[]; elsewhere?: TopicElsewhere[] }>(id)
    assert.deepEqual([topics.length, elsewhere.length], [1, 0])
    assert.partialDeepStrictEqual(topics[0], { ...topic, partitions: 5, shards: expected })
    const detail = await get<TopicDetail>(id, '/orders')
    assert.equal(detail.id, topic.id)
    assert.deepEqual(
      detail.partitions.map(({ partition, flushedOffset }) => [partition, flushedOffset]),
      here.map(partition => [partition, 1]),
    )
    assert.deepEqual(
      detail.elsewhere,
      there.map(partition => ({ partition, leader: 1 - id })),
    )
    assert.deepEqual((await get<VersionOffsets>(id, '/orders/versions/latest')).endOffsets, [1, 1, 1, 1, 1])
  }
})

test('the gauges of the brokers add up to one topic with its partitions and files', async () => {
  const gauges = (name: string): Promise<number[]> =>
    Promise.all(
      [0, 1].map(async id => Number(new RegExp(`^bayou_${name} (\\d+)$`, 'm').exec(await (await request(id, '/metrics')).text())![1])),
    )
  assert.deepEqual(await gauges('topics'), [1, 0])
  assert.deepEqual(await gauges('partitions'), [3, 2])
  const { table } = brokers[0]!.engine.shard(topic.id)!
  // A merge may come between two looks.
  await eventually('the sums of the table', async () => {
    const [files, bytes] = [await gauges('table_files'), await gauges('table_bytes')]
    await table.poll()
    return table.snapshot.fileCount === files[0]! + files[1]! && table.snapshot.bytes === bytes[0]! + bytes[1]!
  })
})

test('a broker without a shard names the leaders, and knows the versions', async () => {
  await place(0, 0, 0)
  assert.equal((await request(1, '/v1/topics/orders')).status, 421)
  const { elsewhere } = await get<{ elsewhere: TopicElsewhere[] }>(1)
  assert.deepEqual(
    elsewhere.map(each => each.shards?.map(({ leader }) => leader)),
    [[0, 0, 0]],
  )
  assert.deepEqual((await get<VersionOffsets>(1, '/orders/versions/latest')).endOffsets, [1, 1, 1, 1, 1])
})

test('a flush of one shard does not hide the trouble of another', async t => {
  await place(0, 0, 0)
  const { engine } = brokers[0]!
  t.mock.method(JointCommits.prototype, 'handIn', async () => 'alone')
  const commit = t.mock.method(engine.shard(shards[2]!)!.table, 'commit', () => Promise.resolve({ kind: 'suspended', reason: 'a test' }))
  const status = async (): Promise<TopicDetail['table']> => (await get<TopicDetail>(0, '/orders')).table
  await write(0, 4)
  await eventually('the trouble', async () => (await status()).trouble)
  await write(0, 0)
  await eventually('the flush of the first shard', async () => (await status()).unflushedRecords === 1)
  assert.partialDeepStrictEqual(await status(), { trouble: 'flushing is suspended: a test' })
  commit.mock.restore()
  await eventually('the end of the trouble', async () => (await status()).trouble === null)
})

test('a summary has the bytes of all shards, also among many long names', async () => {
  await place(0, 1, 0)
  await Promise.all([0, 1].map(flushed))
  const api = apiAt(urlOf(brokers[0]!))
  const others = Array.from({ length: 140 }, (_, n) => `${n}`.padEnd(249, 'x'))
  // The HTTP port allows 100 connections per client.
  for (const half of [others.slice(0, 70), others.slice(70)]) await Promise.all(half.map(name => api.call('POST /topics', { name })))
  const { topics } = await api.call('POST /topic-summaries', { topics: [...others, 'orders'] })
  assert.equal(topics.length, 141)
  assert.equal(topics.find(({ name }) => name === 'orders')!.bytes, (await api.call('GET /topics/:topic/table', { topic: 'orders' })).bytes)
})
