/** A broker gets topics, and is ready, only when a peer has reached it. */
import assert from 'node:assert/strict'
import { shardConfig, shardIdsOf } from '../../../storage/journal/shards.ts'
import { clusterTest } from './support.ts'
import type { Members, TestNode } from './support.ts'

/** Starts a broker whose name leads nowhere. */
async function addStale(cluster: Members, nodeId: number): Promise<TestNode> {
  const { version } = await cluster.state()
  cluster.network.cut((_, to) => to > version)
  const node = await cluster.add(nodeId)
  await node.member.listens()
  await cluster.pass(5000)
  return node
}

clusterTest(
  'a broker with a stale name gets no topics by a creation, a drain, a take-over or the balance, until it is reached',
  async cluster => {
    const [a, b, c] = await cluster.start(3)
    const topics = await a.createTopics(6)
    const stale = await addStale(cluster, 3)
    topics.push(...(await a.createTopics(3)), ...(await stale.createTopics(3)))
    await b.stop()
    c.kill()
    await cluster.produce(topics)
    await cluster.pass(20_000)
    assert.deepEqual([a.topicCount, stale.topicCount, stale.member.isAwaited], [12, 0, true])
    cluster.network.heal()
    await cluster.until(() => !stale.member.isAwaited, 6000)
    await cluster.until(() => stale.topicCount === 6, 10_000)
  },
)

clusterTest('it gets no shard of a new topic', async cluster => {
  const [a, b] = await cluster.start(2)
  await addStale(cluster, 2)
  const id = await a.createTopic(6, { [shardConfig]: '1' })
  const { leaders, topics } = a.broker.journal.state
  const shards = Map.groupBy(shardIdsOf(topics.get(id)!), shard => leaders.get(shard)!.leader)
  assert.deepEqual(
    [a, b].map(({ broker }) => shards.get(broker.engine.incarnation)?.length),
    [3, 3],
  )
})

clusterTest('it takes the topics of the last other broker', async cluster => {
  const [a] = await cluster.start(1)
  await a.createTopics(2)
  const stale = await addStale(cluster, 1)
  await a.stop()
  await cluster.until(() => stale.topicCount === 2 && !stale.member.isAwaited, 3000)
})

clusterTest('it is ready after a minute, because its name may resolve only then', async cluster => {
  await cluster.start(1)
  const stale = await addStale(cluster, 1)
  assert.ok((await cluster.until(() => !stale.member.isAwaited)) > 50_000)
})

clusterTest(
  'a first broker is ready and stays so, and brokers that all fail to reach each other are ready and share the topics',
  async cluster => {
    cluster.network.cut(() => true)
    for (let id = 0; id < 3; id++) {
      await (await cluster.add(id)).member.listens()
      assert.ok(cluster.nodes.every(({ member }) => !member.isAwaited))
    }
    await cluster.produce(await cluster.nodes[0]!.createTopics(6))
    assert.deepEqual(
      cluster.nodes.map(({ topicCount }) => topicCount),
      [2, 2, 2],
    )
  },
)
