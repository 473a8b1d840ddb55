/** Who is fenced and when, who is not, and what that costs. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requestClass, storePrices } from '../../../src/cost/prices.ts'
import { Door, keysOf } from '../engine/support.ts'
import type { Gate } from '../engine/support.ts'
import { Members, TestNode, away, clusterTest, lowCost, session } from './support.ts'

clusterTest(
  'the topics of a killed broker take records within the session timeout and 2 s, spread over the others',
  async cluster => {
    const [a, b, c] = await cluster.start(3)
    const topics = await a.createTopics(6)
    await cluster.produce(topics)
    // The worst moment is just after a heartbeat.
    b.gate = (operation, key) => (operation === 'put' && key.startsWith('meta/brokers/') ? b.kill() : undefined)
    await cluster.until(() => b.paused !== null)
    const ms = await cluster.produce(topics)
    assert.ok(ms > session.timeoutMs - session.intervalMs && ms <= session.timeoutMs + 2000, `${ms} ms`)
    assert.deepEqual([a.topicCount, c.topicCount], [3, 3])
    for (const id of topics) assert.equal(cluster.leaderOf(id)!.broker.log(id).highWatermark, 2)
  },
  8,
)

clusterTest('six of seven brokers die at once', async cluster => {
  const [a, ...others] = await cluster.start(7)
  const topics = await a.createTopics(7)
  await cluster.produce(topics)
  for (const node of others) node.kill()
  const ms = await cluster.produce(topics)
  assert.ok(ms <= session.timeoutMs + 2 * session.intervalMs + 2000, `${ms} ms`)
  assert.deepEqual(await cluster.liveIds(), [0])
})

clusterTest('a broker is not fenced during a slow start, but if it dies in it', async cluster => {
  await cluster.start(2)
  const slow = new TestNode()
  slow.gate = (_, key) => (key.startsWith('lanes/2/') ? new Door().pass() : undefined)
  void cluster.add(2, {}, slow)
  await cluster.pass(40_000)
  assert.equal([...(await cluster.state()).incarnations.values()].at(-1)!.status, 'starting')
  slow.kill()
  await cluster.pass(session.timeoutMs)
  assert.deepEqual(await cluster.liveIds(), [0, 1])
})

clusterTest('each broker is judged by its own session', async cluster => {
  await cluster.add(0, { session: lowCost })
  const fast = await cluster.add(1)
  await cluster.pass(100_000)
  assert.deepEqual(await cluster.liveIds(), [0, 1])
  fast.kill()
  await cluster.pass(session.timeoutMs)
  assert.deepEqual(await cluster.liveIds(), [0])
})

const outages: Readonly<Record<string, (cluster: Members) => Gate>> = {
  'fails all requests': () => away,
  'fails all writes': () => (operation, key) => (operation.startsWith('put') ? away(operation, key) : undefined),
  'lets requests time out': cluster => (operation, key) => cluster.pass(10_000).then(() => away(operation, key)),
}
for (const [name, gateOf] of Object.entries(outages)) {
  clusterTest(
    `nobody is fenced after a time in which the store ${name}`,
    async cluster => {
      const [a] = await cluster.start(2)
      await cluster.add(2, { session: lowCost })
      const topics = await a.createTopics(2)
      for (const ms of [2500, 4000, 6000, 8000, 13_000, 41_000]) {
        await cluster.pass(2000 * cluster.env.random())
        for (const node of cluster.nodes) node.gate = gateOf(cluster)
        const produced = cluster.produce(topics)
        await cluster.pass(ms)
        for (const node of cluster.nodes) node.gate = null
        await produced
        await cluster.pass(15_000)
        assert.deepEqual(await cluster.liveIds(), [0, 1, 2], `after ${ms} ms`)
        assert.ok(cluster.nodes.every(({ member }) => !member.isCutOff))
      }
    },
    2,
  )
}

clusterTest(
  'a watcher does not count the time in which it was paused itself',
  async cluster => {
    const nodes = await cluster.start(3)
    for (const [i, node] of nodes.entries()) node.paused = cluster.pass(60_000 + 2000 * i)
    await cluster.pass(90_000)
    assert.deepEqual(await cluster.liveIds(), [0, 1, 2])
  },
  3,
)

clusterTest('a paused broker learns that it was found silent and leaves no heartbeat; a replaced one learns that', async cluster => {
  const [a, b] = await cluster.start(3)
  b.paused = cluster.pass(60_000)
  await cluster.add(0)
  await cluster.pass(120_000)
  assert.deepEqual([a.broker.fenced.length, b.broker.fenced.length], [1, 1])
  assert.deepEqual([await a.member.wasFoundSilent(), await b.member.wasFoundSilent()], [false, true])
  assert.equal((await keysOf(cluster.store, 'meta/brokers/')).length, 2)
})

clusterTest('an outage of the store does not count as time in which a lane was stuck', async cluster => {
  const [a, b] = await cluster.start(2)
  const topics = await a.createTopics(2)
  await cluster.produce(topics)
  const door = new Door()
  b.gate = (_, key) => (key.startsWith('lanes/') ? door.pass() : undefined)
  const produced = cluster.produce(topics)
  await door.reached
  a.gate = b.gate = away
  await cluster.pass(30_000)
  a.gate = b.gate = null
  await cluster.pass(10_000)
  door.open()
  await produced
  assert.deepEqual(await cluster.liveIds(), [0, 1])
})

for (const prefix of ['lanes/', 'meta/journal/']) {
  clusterTest(`a broker whose requests to ${prefix} fail is replaced`, async cluster => {
    const [a, b] = await cluster.start(2)
    const topics = await a.createTopics(2)
    await cluster.produce(topics)
    b.gate = (operation, key) => (key.startsWith(prefix) ? away(operation, key) : undefined)
    void b.broker.produce(topics[1]!, ['record'])
    await cluster.until(() => a.topicCount === 2, 2 * session.timeoutMs + 4000)
  })
}

const isLaneWrite = (operation: string, key: string): boolean => operation.startsWith('put') && key.startsWith('lanes/')
const commonTroubles: Readonly<Record<string, (cluster: Members, leader: TestNode) => Gate>> = {
  'refuses all writes to lanes': () => (operation, key) => (isLaneWrite(operation, key) ? away(operation, key) : undefined),
  'refuses most writes to lanes': cluster => (operation, key) =>
    isLaneWrite(operation, key) && cluster.env.random() < 0.85 ? away(operation, key) : undefined,
  'refuses all writes to one lane':
    (_, { broker }) =>
    (operation, key) =>
      isLaneWrite(operation, key) && key.startsWith(`lanes/${broker.engine.lane.brokerId}/`) ? away(operation, key) : undefined,
  'takes 20 s for a write to a lane': cluster => (operation, key) => (isLaneWrite(operation, key) ? cluster.pass(20_000) : undefined),
  'refuses all requests for the journal': () => (operation, key) => (key.startsWith('meta/journal/') ? away(operation, key) : undefined),
}
for (const [name, gateOf] of Object.entries(commonTroubles)) {
  clusterTest(`an idle broker replaces no other one while the store ${name}`, async cluster => {
    const [a] = await cluster.start(3)
    const topic = await a.createTopic()
    await cluster.produce([topic])
    const leader = cluster.leaderOf(topic)!
    for (const node of cluster.nodes) node.gate = gateOf(cluster, leader)
    const produced = leader.broker.produce(topic, ['record'])
    await cluster.pass(60_000)
    for (const node of cluster.nodes) node.gate = null
    assert.equal(await produced, 'durable')
    await cluster.pass(25_000)
    assert.deepEqual(await cluster.liveIds(), [0, 1, 2])
    assert.ok(!(await keysOf(cluster.store, 'lanes/')).some(key => key.includes('trial')))
  })
}

for (const lineIs of ['shared', 'its own']) {
  clusterTest(`a broker whose line is narrow is replaced only if the line is not shared: ${lineIs}`, async cluster => {
    const [a, b] = await cluster.start(2)
    const topics = await a.createTopics(2)
    await cluster.produce(topics)
    for (const node of lineIs === 'shared' ? [a, b] : [b]) node.bytesPerSecond = 25
    const outcome = await b.broker.produce(topics[1]!, ['x'.repeat(800)])
    assert.equal(outcome === 'durable', lineIs === 'shared', outcome)
    assert.deepEqual(await cluster.liveIds(), lineIs === 'shared' ? [0, 1] : [0])
  })
}

for (const [requests, ms] of [
  ['put', 3500],
  ['put', 9000],
  ['', 3500],
] as const) {
  clusterTest(
    `while ${requests === '' ? 'all requests' : 'writes'} take ${ms} ms, a dead broker is replaced, and no other one`,
    async cluster => {
      const [, b] = await cluster.start(3)
      await cluster.pass(2000 * cluster.env.random())
      for (const node of cluster.nodes) node.gate = operation => (operation.startsWith(requests) ? cluster.pass(ms) : undefined)
      await cluster.pass(40_000)
      assert.deepEqual(await cluster.liveIds(), [0, 1, 2])
      b.kill()
      await cluster.until(async () => (await cluster.liveIds()).length < 3, 2 * session.timeoutMs + 7 * ms)
      await cluster.pass(20_000)
      assert.deepEqual(await cluster.liveIds(), [0, 2])
    },
    2,
  )
}

clusterTest('a broker that is cut off from the store serves no requests, unless it is alone', async cluster => {
  const [a, b] = await cluster.start(2)
  const admit = ({ member }: TestNode): unknown => member.admit(cluster.env.clock.monotonic())
  assert.equal(admit(b), null)
  b.gate = away
  await cluster.pass(session.timeoutMs)
  assert.equal(await admit(b), false)
  a.gate = away
  await cluster.pass(60_000)
  assert.notEqual(await admit(a), false)
})

clusterTest(
  'a lone broker writes no heartbeat, stops polling without requests, and reads the journal before the next one',
  async cluster => {
    const [a] = await cluster.start(1)
    await cluster.pass(60_000)
    a.requests = []
    await cluster.pass(1_200_000)
    assert.deepEqual(a.requests, [])
    assert.equal(await a.member.admit(cluster.env.clock.monotonic()), true)
    // After a long pause, it also asks whether the next entry may have been trimmed.
    assert.equal(a.requests.length, 2)
    assert.equal(a.member.admit(cluster.env.clock.monotonic()), null)
    await cluster.pass(11_000)
    assert.equal(a.requests.length, 7)
    assert.deepEqual(await keysOf(cluster.store, 'meta/brokers/'), [])
  },
)

clusterTest('a replacement and a newcomer wake an idle broker', async cluster => {
  const [a] = await cluster.start(1)
  await cluster.pass(60_000)
  await cluster.add(0)
  await cluster.until(() => a.broker.fenced.length > 0, 1000)
  await cluster.pass(60_000)
  await cluster.add(1)
  await cluster.pass(30_000)
  assert.deepEqual(await cluster.liveIds(), [0, 1])
})

test('at rest, each of 3 and of 10 brokers makes the same requests, for less than 10 $ a month on S3 Standard', async t => {
  const seconds = 100
  const prices = { ...storePrices[0], free: 0 }
  const measure = async (cluster: Members, count: number): Promise<StoreRequests[]> => {
    const nodes = await cluster.start(count)
    await nodes[0].createTopics(count + 1)
    await cluster.pass(30_000)
    for (const node of nodes) node.requests = []
    await cluster.pass(seconds * 1000)
    return nodes.map(({ requests }) => requests)
  }
  for (const count of [3, 10]) {
    const cluster = new Members(count)
    for (const [i, requests] of (await cluster.env.run(measure(cluster, count))).entries()) {
      const dollars = (requests.reduce((sum, operation) => sum + prices[requestClass[operation]], 0) / 1e6 / seconds) * 730 * 3600
      if (i === 0) t.diagnostic(`${count} brokers: ${requests.length} requests, ${dollars.toFixed(2)} $`)
      assert.ok(Math.abs(requests.length - 2.5 * seconds) <= 3 && dollars <= 10, `${requests.length} requests, ${dollars} $`)
    }
  }
})

type StoreRequests = TestNode['requests']
