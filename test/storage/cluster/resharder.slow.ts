/** Brokers split and join topics by their traffic and their config. */
import assert from 'node:assert/strict'
import { shardConfig, shardIdsOf, shardsOf } from '../../../storage/journal/shards.ts'
import { connectShards } from '../engine/support.ts'
import { clusterTest } from './support.ts'
import type { Members, TestNode } from './support.ts'

const MINUTE = 60

async function start(cluster: Members, count: number): Promise<TestNode> {
  const nodes = await cluster.start(count)
  for (const { broker } of nodes) connectShards(broker, () => nodes.map(node => node.broker))
  return nodes[0]
}

/** Each partition of the topics has so many MB/s. */
async function load(cluster: Members, topics: readonly string[], megabytes: number, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 2) {
    for (const shard of cluster.nodes.flatMap(({ broker }) => [...broker.engine.shards()]))
      if (topics.includes(shard.topicId)) shard.bytesIn += 2e6 * megabytes * (shard.partitions.end - shard.partitions.first)
    await cluster.pass(2000)
  }
}

const startsOf = ({ broker }: TestNode, id: string): number[] => shardsOf(broker.journal.state.topics.get(id)!).map(({ first }) => first)

async function pin({ broker }: TestNode, id: string, width: number): Promise<void> {
  await broker.journal.append(() => [{ type: 'topic-configs-set', id, configs: { [shardConfig]: String(width) } }])
}

clusterTest('a busy topic spreads over all brokers, stays so at a lower rate, and is joined when it has been quiet', async cluster => {
  const node = await start(cluster, 4)
  const id = await node.createTopic(16)
  await load(cluster, [id], 12, 50)
  assert.deepEqual(startsOf(node, id), [0], 'a burst is no reason')
  await load(cluster, [id], 12, 6 * MINUTE)
  assert.deepEqual([startsOf(node, id), cluster.nodes.map(one => one.topicCount), cluster.moves], [[0, 4, 8, 12], [1, 1, 1, 1], 0])
  await load(cluster, [id], 1.5, 35 * MINUTE)
  assert.deepEqual(startsOf(node, id), [0, 4, 8, 12])
  await load(cluster, [id], 0.1, 4 * MINUTE)
  assert.deepEqual(startsOf(node, id), [0])
  assert.deepEqual(
    cluster.nodes.flatMap(({ broker }) => broker.warnings),
    [],
  )
})

clusterTest('topics stay whole if they are light, or pinned, or as busy as those of the other brokers', async cluster => {
  const node = await start(cluster, 2)
  const topics = [await node.createTopic(4), await node.createTopic(4)]
  await load(cluster, topics.slice(0, 1), 7, 3 * MINUTE)
  await load(cluster, topics, 20, 3 * MINUTE)
  await pin(node, topics[0]!, 4)
  await load(cluster, topics.slice(0, 1), 40, 3 * MINUTE)
  assert.deepEqual(
    topics.map(id => startsOf(node, id)),
    [[0], [0]],
  )
})

clusterTest('shards follow the config, through any widths up to 64 shards', async cluster => {
  const node = await start(cluster, 3)
  const id = await node.createTopic(128)
  for (const width of [50, 2, 3, 128]) {
    await pin(node, id, width)
    const starts = Array.from({ length: Math.ceil(128 / width) }, (_, i) => i * width)
    await cluster.until(() => startsOf(node, id).join() === starts.join(), 180_000)
    await cluster.pass(3000)
    if (width === 50)
      assert.deepEqual(
        cluster.nodes.map(one => one.topicCount),
        [1, 1, 1],
      )
  }
})

clusterTest('a step that has to wait says once for what', async cluster => {
  const node = await start(cluster, 2)
  const id = await node.createTopic(64)
  for (const width of [1, 64, 32]) {
    await pin(node, id, width)
    await cluster.until(() => startsOf(node, id).length === 64 / width, 180_000)
  }
  assert.deepEqual(
    cluster.nodes.flatMap(({ told }) => told.flatMap(fields => ('waitsFor' in fields ? [fields.waitsFor] : []))),
    ['the settling of earlier moves'],
  )
})

clusterTest('shards keep their assignments, and a join of different ones warns', async cluster => {
  const node = await start(cluster, 3)
  const { journal } = node.broker
  const [a, b] = cluster.nodes.map(({ broker }) => broker.engine.lane.brokerId).slice(1)
  const id = await node.createTopic(4)
  const shards = () => shardIdsOf(journal.state.topics.get(id)!)
  const assign = (...ids: (number | undefined)[]) =>
    journal.append(() =>
      ids.map((brokerId, i) => ({ type: 'bundle-assigned', bundle: shards()[i]!, ...(brokerId !== undefined && { brokerId }) })),
    )
  const reshard = async (width: number) => {
    await cluster.pass(10_000)
    await pin(node, id, width)
    await cluster.until(() => shards().length === 4 / width, 180_000)
    await cluster.pass(10_000)
    const { assignments, leaders, incarnations } = journal.state
    return shards().map(shard => [assignments.get(shard), incarnations.get(leaders.get(shard)!.leader)!.brokerId].join())
  }
  const losses = () => cluster.nodes.flatMap(({ broker }) => broker.warnings).filter(line => line.includes('lose their assignment'))
  await assign(a)
  assert.deepEqual(await reshard(1), Array(4).fill(`${a},${a}`))
  await assign(a, a, undefined, b)
  assert.deepEqual([await reshard(2), losses().length], [[`${a},${a}`, `${b},${b}`], 0])
  assert.deepEqual([await reshard(4), losses().length], [[`${a},${a}`], 1])
})

clusterTest('a split that waits is listed with its reason, and asks ever more seldom', async cluster => {
  const node = await start(cluster, 1)
  const { journal, engine } = node.broker
  const id = await node.createTopic(4)
  await pin(node, id, 4)
  await journal.append(() => [{ type: 'erasure-begun', id: 'first', topicId: id }])
  let attempts = 0
  const reshard = engine.bundles.reshard.bind(engine.bundles)
  engine.bundles.reshard = plan => (attempts++, reshard(plan))
  const splits = () =>
    engine.duties.list().flatMap(({ kind, subject, state, reason }) => (kind === 'split' ? [[subject, state, reason]] : []))
  await pin(node, id, 2)
  await cluster.pass(300_000)
  assert.deepEqual(splits(), [[`t${id} 0-3`, 'waiting', 'an erasure']])
  assert.ok(attempts < 30, `${attempts} attempts`)
  await journal.append(({ erasures }) => [{ type: 'erasure-ended', id: 'first', stepVersion: erasures.get('first')!.stepVersion }])
  await cluster.until(() => startsOf(node, id).length === 2, 60_000)
  await cluster.pass(1000)
  assert.deepEqual(splits(), [])
})
