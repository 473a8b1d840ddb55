/** Brokers that reach the store, but not each other. */
import assert from 'node:assert/strict'
import { liveIncarnations } from '../../../storage/journal/cluster-state.ts'
import type { Route } from '../../simulation/cluster/lifelines.ts'
import { TestNode, away, clusterTest, lowCost } from './support.ts'
import type { Members } from './support.ts'

const idOf = ({ broker }: TestNode): number => broker.engine.incarnation
const around =
  (node: TestNode): Route =>
  (from, to) =>
    (from === idOf(node)) !== (to === idOf(node))
const routesOf = ({ nodes }: Members): string[] => nodes.flatMap(({ host }) => host.routes!)

async function servingIds(cluster: Members): Promise<number[]> {
  return liveIncarnations(await cluster.state()).flatMap(({ brokerId, status }) => (status === 'serving' ? [brokerId] : []))
}

/** Starts brokers that all have clients, and returns the ids of their topics. */
async function start(cluster: Members, count: number, options: Parameters<Members['add']>[1] = {}): Promise<string[]> {
  for (let id = 0; id < count; id++) (await cluster.add(id, options)).hasClients = true
  await cluster.pass(10_000)
  const topics = await cluster.nodes[0].createTopics(2 * count)
  await cluster.produce(topics)
  await cluster.pass(2000 * cluster.env.random())
  return topics
}

async function withdraws(cluster: Members, node: TestNode, msMax = 15_000): Promise<void> {
  await cluster.until(() => node.member.isWithdrawn && node.topicCount === 0, msMax)
  await cluster.pass(30_000)
  assert.deepEqual(
    cluster.nodes.map(({ asked }) => asked),
    cluster.nodes.map(one => (one === node ? ['send away'] : [])),
  )
}

const faults: Record<string, (cluster: Members, node: TestNode) => void> = {
  'its packets are dropped': ({ network }, node) => network.drop(around(node)),
  'the connections to it are dropped': ({ network }, node) => network.drop((_, to) => to === idOf(node)),
  'the connections from it are dropped': ({ network }, node) => network.drop(from => from === idOf(node)),
  'its connections are reset and refused': ({ network }, node) => network.cut(around(node), 'broken'),
}

for (const [fault, begin] of Object.entries(faults))
  for (const role of ['a broker of a spread cluster', 'a packed leader', 'a standby'])
    clusterTest(`${role} withdraws if ${fault}, and joins again afterwards`, async cluster => {
      const topics = await start(cluster, 3, { packs: !role.includes('spread') })
      const node = cluster.nodes.find(({ topicCount }) => (topicCount === 0) === (role === 'a standby'))!
      begin(cluster, node)
      await withdraws(cluster, node, 17_000)
      await cluster.produce(topics)
      for (const id of topics) assert.equal(cluster.leaderOf(id)!.broker.log(id).highWatermark, 2)
      assert.deepEqual(await cluster.liveIds(), [0, 1, 2])
      cluster.network.heal()
      assert.ok((await cluster.until(() => node.asked.includes('rejoin'), 25_000)) >= 14_000)
      assert.deepEqual(node.host.routes!.slice(-4), ['store', 'store', 'direct', 'direct'])
    })

clusterTest('of two brokers, the one that leads less withdraws, and takes over when the other is lost', async cluster => {
  const topics = await start(cluster, 2, { packs: true })
  const [standby, leader] = cluster.nodes.toSorted((a, b) => a.topicCount - b.topicCount)
  cluster.network.drop(() => true)
  await withdraws(cluster, standby)
  leader.kill()
  assert.ok((await cluster.produce(topics)) < 12_000)
  assert.deepEqual([standby.member.isWithdrawn, standby.asked], [false, ['send away']])
  await cluster.until(() => standby.asked.includes('rejoin'), 20_000)
})

clusterTest('of two brokers, one that has lost its clients withdraws, although it leads all', async cluster => {
  const leader = cluster.leaderOf((await start(cluster, 2, { packs: true }))[0])!
  leader.hasClients = false
  cluster.network.drop(() => true)
  await withdraws(cluster, leader)
})

clusterTest('a broker with clients stays until a client has reached another one', async cluster => {
  await start(cluster, 3)
  const [a, b, c] = cluster.nodes
  b.hasClients = c.hasClients = false
  cluster.network.drop(around(a))
  await cluster.pass(90_000)
  assert.deepEqual(await servingIds(cluster), [0, 1, 2])
  b.hasClients = true
  await withdraws(cluster, a)
})

clusterTest(
  'whichever connections are dropped, some brokers go on serving, and all of these reach each other',
  async cluster => {
    const { env, nodes, network } = cluster
    const topics = await start(cluster, 3 + Math.floor(3 * env.random()))
    const share = env.random()
    const dropped = new Set(nodes.flatMap(a => nodes.flatMap(b => (a !== b && env.random() < share ? `${idOf(a)} ${idOf(b)}` : []))))
    network.drop((from, to) => dropped.has(`${from} ${to}`))
    await cluster.pass(25_000)
    const serving = (await servingIds(cluster)).map(id => nodes[id])
    assert.ok(serving.length >= Math.max(1, nodes.length - dropped.size))
    for (const a of serving) for (const b of serving) assert.ok(!dropped.has(`${idOf(a)} ${idOf(b)}`))
    await cluster.produce(topics)
    for (const id of topics) assert.ok(serving.includes(cluster.leaderOf(id)))
  },
  12,
)

clusterTest('one of a broken pair withdraws, and if all are cut from all, one stays', async cluster => {
  const topics = await start(cluster, 3)
  const [, b, c] = cluster.nodes
  cluster.network.drop((from, to) => from !== idOf(c) && to !== idOf(c))
  await withdraws(cluster, b)
  cluster.network.drop(() => true)
  await cluster.until(() => cluster.nodes.some(({ topicCount }) => topicCount === topics.length), 17_000)
  await cluster.pass(90_000)
  assert.equal((await servingIds(cluster)).length, 1)
})

clusterTest('a broker does not join again while the network flaps', async cluster => {
  await start(cluster, 3)
  const [a] = cluster.nodes
  for (const downMs of [15_000, 5000, 20_000, 5000]) {
    cluster.network.drop(around(a))
    await cluster.pass(downMs)
    cluster.network.heal()
    await cluster.pass(10_000)
  }
  assert.deepEqual([a.asked, await servingIds(cluster)], [['send away'], [1, 2]])
})

clusterTest('it waits longer after each cut, until it has served for a while', async cluster => {
  await cluster.start(2)
  let earlierCuts = 0
  for (const [calmMs, waitMs] of [
    [10_000, 15_000],
    [10_000, 60_000],
    [900_000, 15_000],
  ]) {
    const node = await cluster.add(2, {}, Object.assign(new TestNode(), { earlierCuts }))
    await cluster.pass(calmMs)
    cluster.network.drop(around(node))
    await cluster.until(() => node.member.isWithdrawn)
    cluster.network.heal()
    assert.ok((await cluster.until(() => node.asked.includes('rejoin'), waitMs + 10_000)) >= waitMs - 1000)
    earlierCuts = node.earlierCuts
    await node.stop()
  }
})

clusterTest('a broker whose name resolves only while it is ready joins again after ten minutes', async cluster => {
  const [a] = await cluster.start(3)
  cluster.network.cut((_, to) => to === idOf(a))
  await withdraws(cluster, a)
  assert.ok((await cluster.until(() => a.asked.includes('rejoin'), 600_000)) > 500_000)
})

clusterTest('a broker that starts behind a cut withdraws', async cluster => {
  await start(cluster, 2)
  const { version } = await cluster.state()
  cluster.network.drop((from, to) => from > version !== to > version)
  await withdraws(cluster, await cluster.add(2), 20_000)
})

clusterTest('with long sessions, requests go through the store just as soon', async cluster => {
  await start(cluster, 3, { session: lowCost })
  cluster.network.drop(around(cluster.nodes[0]))
  await cluster.until(() => routesOf(cluster).filter(route => route === 'store').length === 4, 11_000)
  await withdraws(cluster, cluster.nodes[0], lowCost.timeoutMs)
})

clusterTest(
  'connections that a gateway has forgotten are only opened again',
  async cluster => {
    await start(cluster, 3)
    cluster.network.forget()
    await cluster.pass(20_000)
    assert.deepEqual(routesOf(cluster).sort(), [...Array(6).fill('direct'), ...Array(6).fill('reconnecting')])
    assert.deepEqual(await servingIds(cluster), [0, 1, 2])
  },
  3,
)

clusterTest(
  'after a short cut all lifelines work again, and all brokers serve',
  async cluster => {
    const [a] = await cluster.start(3)
    for (let ms = 2000; ms <= 6000; ms += 250) {
      cluster.network.drop(around(a))
      await cluster.pass(ms)
      cluster.network.heal()
      await cluster.pass(20_000)
      assert.deepEqual([await servingIds(cluster), a.member.lifelineCount], [[0, 1, 2], 2], `${ms} ms`)
    }
  },
  2,
)

clusterTest(
  'brokers that are starved or lost change no route',
  async cluster => {
    await start(cluster, 3, { session: { intervalMs: 2000, timeoutMs: 60_000 } })
    const starve = async (node: TestNode): Promise<void> => {
      for (let i = 0; i < 40; i++) {
        await (node.paused = cluster.pass(7000 * cluster.env.random()))
        await cluster.pass(7000 * cluster.env.random() ** 2)
      }
    }
    await Promise.all(cluster.nodes.map(starve))
    cluster.nodes[2].kill()
    await cluster.pass(70_000)
    assert.deepEqual([routesOf(cluster), await servingIds(cluster)], [[], [0, 1]])
  },
  4,
)

clusterTest(
  'a broker does not withdraw in favour of one that has lost the store too',
  async cluster => {
    const [a, b] = await cluster.start(2)
    cluster.network.drop(() => true)
    await cluster.until(() => routesOf(cluster).length > 0)
    a.gate = away
    await cluster.pass(30_000)
    assert.deepEqual([b.asked, await servingIds(cluster)], [[], [1]])
  },
  3,
)

for (const whose of ['one broker', 'all brokers'])
  clusterTest(`a wrong address of ${whose} changes no route, and costs no requests`, async cluster => {
    cluster.network.drop((_, to) => whose === 'all brokers' || to === idOf(cluster.nodes[0]))
    await cluster.start(3)
    await cluster.pass(60_000)
    const requests = async (): Promise<number> => {
      for (const node of cluster.nodes) node.requests = []
      await cluster.pass(60_000)
      return cluster.nodes.flatMap(node => node.requests).length
    }
    const wrong = await requests()
    cluster.network.heal()
    assert.ok(wrong <= 1.02 * (await requests()))
    assert.deepEqual([routesOf(cluster), await servingIds(cluster)], [[], [0, 1, 2]])
  })
