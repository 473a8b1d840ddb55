/** Where each leader costs money, one broker leads a small load. */
import assert from 'node:assert/strict'
import { WARM_UP_MS } from '../../../storage/cluster/saturation.ts'
import { internalBundle } from '../../../storage/journal/cluster-changes.ts'
import { shardIdsOf } from '../../../storage/journal/shards.ts'
import { away, clusterTest } from './support.ts'
import type { Members, TestNode } from './support.ts'

/** Topics go home after 150 s. */
const options = { packs: true, balanceIntervalMs: 5000 }
const defaults = { packs: true, balanceIntervalMs: 30_000 }
const MiB = 1024 * 1024

const countsOf = (nodes: readonly TestNode[]): number[] => nodes.map(node => node.topicCount)
const kindsOf = (nodes: readonly TestNode[]): string[] => [...new Set(nodes.map(node => node.member.packing.kind))]

/** Three brokers, and twelve topics that all of them have created. */
async function packed(cluster: Members, settings = options): Promise<{ nodes: TestNode[]; topics: string[] }> {
  cluster.lane = { lingerMs: 10, inflightMax: 4, segmentBytesMax: 8 * MiB, bufferBytesMax: 64 * MiB }
  for (const id of [0, 1, 2]) await cluster.add(id, { ...settings, rack: `rack-${id}` })
  await cluster.pass(5000)
  const nodes = [...cluster.nodes]
  const topics = (await Promise.all(nodes.map(node => node.createTopics(4)))).flat()
  await cluster.produce(topics)
  return { nodes, topics }
}

/** All topics together have `rate` a second. */
async function load(cluster: Members, topics: readonly string[], rate: number, seconds: number, field = 'bytesIn'): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    for (const id of topics) {
      const topic = cluster.leaderOf(id)?.broker.engine.shard(id)
      if (topic) topic[field] += rate / topics.length
    }
    await cluster.pass(1000)
  }
}

/** Produces 300 kB a second, without waiting for acknowledgements. */
async function write(cluster: Members, topics: readonly string[], seconds: number): Promise<void> {
  for (let n = 0; n < seconds; n++) {
    const id = topics[n % topics.length]!
    const outcome = cluster.leaderOf(id)?.broker.produce(id, Array<string>(350).fill('x'.repeat(800)))
    void outcome?.then(kind => assert.equal(kind, 'durable'))
    await cluster.pass(1000)
  }
}

clusterTest('one broker leads all, and those that join, stop or stand by cause no move and read no traffic', async cluster => {
  const { nodes } = await packed(cluster)
  await nodes[2].stop()
  const again = await cluster.add(2, options)
  await cluster.pass(20_000)
  nodes[1].requests = []
  await cluster.pass(200_000)
  const all = [nodes[0], nodes[1], again]
  assert.deepEqual([countsOf(all), cluster.moves, kindsOf(all)], [[12, 0, 0], 0, ['packed']])
  // For each of the 100 heartbeats, one write and four reads.
  assert.ok(nodes[1].requests.length <= 510, `${nodes[1].requests.length} requests`)
})

for (const end of ['stop', 'crash', 'silence']) {
  clusterTest(`after a ${end} of the leader one broker gets all, and keeps it when the other is back`, async cluster => {
    const { nodes, topics } = await packed(cluster)
    if (end === 'stop') await nodes[0].stop()
    else if (end === 'crash') cluster.crash(nodes[0])
    else nodes[0].kill()
    await cluster.produce(topics)
    const again = await cluster.add(0, options)
    await cluster.pass(200_000)
    assert.deepEqual([countsOf([again, nodes[1], nodes[2]]), cluster.moves], [[0, 0, 12], end === 'stop' ? 13 : 0])
    assert.equal(cluster.leaderOf(internalBundle), nodes[2])
  })
}

clusterTest('all standbys share the take-over of many topics, and pack them again later', async cluster => {
  const { nodes, topics } = await packed(cluster)
  topics.push(...(await nodes[0].createTopics(12)))
  cluster.crash(nodes[0])
  await cluster.produce(topics)
  assert.deepEqual(countsOf(nodes.slice(1)), [12, 12])
  await cluster.until(() => countsOf(nodes.slice(1)).includes(24), 200_000)
})

clusterTest('topics spread as the load grows, and go home only after it has been small for long', async cluster => {
  const { nodes, topics } = await packed(cluster)
  await load(cluster, topics, 14 * MiB, 150)
  assert.equal(cluster.moves, 0)
  await load(cluster, topics, 30 * MiB, 60)
  assert.deepEqual([countsOf(nodes), kindsOf(nodes)], [[4, 4, 4], ['spread']])
  await load(cluster, topics, 10 * MiB, 250)
  await load(cluster, topics, 0, 100)
  assert.deepEqual(kindsOf(nodes), ['gathering'])
  await load(cluster, topics, 12 * MiB, 100)
  assert.equal(cluster.moves, 8)
  await load(cluster, topics, 2 * MiB, 220)
  assert.deepEqual([countsOf(nodes), cluster.moves, kindsOf(nodes)], [[12, 0, 0], 16, ['packed']])
  await cluster.produce(topics)
})

clusterTest('a leader with busy threads gives its active topics away, and gets them back only after the load has fallen', async cluster => {
  const { nodes, topics } = await packed(cluster, defaults)
  const active = topics.slice(0, 3)
  await load(cluster, active, MiB / 2, 60)
  nodes[0].areThreadsBusy = true
  await load(cluster, active, MiB / 2, 15)
  nodes[0].areThreadsBusy = false
  assert.equal(new Set(active.map(id => cluster.leaderOf(id))).size, 3)
  const { moves } = cluster
  await load(cluster, active, MiB / 2, 1200)
  assert.deepEqual([cluster.moves, kindsOf(nodes)], [moves, ['spread']])
  await load(cluster, active, MiB / 10, 1100)
  assert.deepEqual(kindsOf(nodes), ['packed'])
})

clusterTest('a leader that is too busy to read heartbeats within their interval still gives topics away', async cluster => {
  const { nodes, topics } = await packed(cluster, defaults)
  await cluster.pass(WARM_UP_MS)
  nodes[0].areThreadsBusy = true
  nodes[0].gate = (operation, key) => (operation === 'get' && key.startsWith('meta/brokers/') ? cluster.pass(2500) : undefined)
  await load(cluster, topics, MiB, 20)
  assert.deepEqual(countsOf(nodes), [4, 4, 4])
})

clusterTest('a leader with a narrow line to the store gives topics away', async cluster => {
  const { nodes, topics } = await packed(cluster, defaults)
  nodes[0].bytesPerSecond = 150_000
  await write(cluster, topics, 25)
  assert.ok(Math.min(...countsOf(nodes)) > 0, String(countsOf(nodes)))
})

for (const cause of ['traffic', 'threads']) {
  clusterTest(`topics that have just been taken over spread at once because of ${cause}`, async cluster => {
    const { nodes, topics } = await packed(cluster, defaults)
    await cluster.pass(WARM_UP_MS)
    cluster.crash(nodes[0])
    await cluster.produce(topics)
    nodes[2].areThreadsBusy = cause === 'threads'
    await load(cluster, topics, cause === 'threads' ? MiB : 48 * MiB, 18)
    assert.deepEqual(countsOf(nodes.slice(1)), [6, 6])
  })
}

for (const fault of ['slow', 'away']) {
  clusterTest(`a store that is ${fault} for all brokers moves nothing`, async cluster => {
    const { nodes, topics } = await packed(cluster, defaults)
    await write(cluster, topics, 5)
    for (const node of nodes) node.gate = fault === 'away' ? away : () => cluster.pass(1500)
    await write(cluster, topics, 30)
    for (const node of nodes) node.gate = null
    await write(cluster, topics, 15)
    await cluster.pass(40_000)
    assert.deepEqual([cluster.moves, kindsOf(nodes)], [0, ['packed']])
  })
}

clusterTest('neither do threads that are busy without clients, or now and then', async cluster => {
  const { nodes, topics } = await packed(cluster, defaults)
  nodes[0].areThreadsBusy = true
  await cluster.pass(60_000)
  for (let turn = 0; turn < 20; turn++) {
    nodes[0].areThreadsBusy = turn % 2 === 1
    await load(cluster, topics, MiB, 5)
  }
  assert.deepEqual([cluster.moves, kindsOf(nodes)], [0, ['packed']])
})

clusterTest('the topics of a busy broker that dies are dealt out', async cluster => {
  const { nodes, topics } = await packed(cluster)
  await load(cluster, topics, 60 * MiB, 90)
  cluster.crash(nodes[0])
  await cluster.produce(topics)
  assert.deepEqual(countsOf(nodes.slice(1)), [6, 6])
})

clusterTest('many small batches are a load', async cluster => {
  const { nodes, topics } = await packed(cluster)
  await load(cluster, topics, 15_000, 60, 'batchesIn')
  assert.deepEqual(countsOf(nodes), [4, 4, 4])
})

clusterTest('and so are many partitions', async cluster => {
  const { nodes } = await packed(cluster)
  await Promise.all(Array.from({ length: 9 }, () => nodes[0].createTopic(900)))
  await cluster.until(() => nodes.every(node => node.topicCount >= 3), 20_000)
})

clusterTest('pins, racks and shards win, and the rest stays packed', async cluster => {
  const { nodes, topics } = await packed(cluster)
  const { journal } = nodes[0].broker
  await journal.append(() => [{ type: 'bundle-assigned', bundle: topics[0], brokerId: 1 }])
  const racked = await nodes[0].createTopic(1, { 'bayou.rack': 'rack-2' })
  const split = await nodes[0].broker.createSplitTopic('split', 3, 1)
  const shardLeaders = (): Set<unknown> => new Set(shardIdsOf(journal.state.topics.get(split)!).map(id => cluster.leaderOf(id)))
  await cluster.pass(200_000)
  assert.deepEqual(
    [topics[0], racked].map(id => nodes.indexOf(cluster.leaderOf(id)!)),
    [1, 2],
  )
  assert.deepEqual([shardLeaders().size, cluster.moves, kindsOf(nodes)], [3, 1, ['packed']])
  await nodes[1].stop()
  // The stop may end before the home leads the topic.
  await cluster.until(() => cluster.leaderOf(topics[0]) === nodes[0], 3000)
  const again = await cluster.add(1, options)
  await cluster.until(() => cluster.leaderOf(topics[0]) === again)
  await journal.append(() => [{ type: 'bundle-assigned', bundle: topics[0] }])
  await cluster.until(() => topics.every(id => cluster.leaderOf(id) === nodes[0]) && shardLeaders().has(again), 200_000)
})

clusterTest('while one broker does not pack, all balance as it does; when it has gone, they pack', async cluster => {
  const old = await cluster.add(0, { ...options, packs: false })
  const nodes = [old, await cluster.add(1, options), await cluster.add(2, options)]
  await cluster.pass(5000)
  await cluster.produce(await nodes[1].createTopics(12))
  await cluster.pass(200_000)
  assert.deepEqual([countsOf(nodes), cluster.moves, nodes[1].member.packing], [[4, 4, 4], 0, { kind: 'off', refusing: [0] }])
  await old.stop()
  nodes[0] = await cluster.add(0, options)
  await cluster.until(() => countsOf(nodes).includes(12), 200_000)
  const { moves } = cluster
  await cluster.pass(200_000)
  assert.equal(cluster.moves, moves)
})
