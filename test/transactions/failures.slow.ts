/** A transaction over three brokers, with one failure at a chosen moment (the table in docs/internals/CLUSTER.md, "Transactions"). */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { attributes, isControl, maxTimestamp } from '../../protocol/records/batch.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { SimEnv } from '../simulation/sim-env.ts'
import { SimProducer, checkTransactions } from './sim-clients.ts'
import { SimCluster, never, reliable } from './sim-cluster.ts'
import type { Node } from './sim-cluster.ts'

interface Scene {
  readonly cluster: SimCluster
  readonly producer: SimProducer
  /** They lead `a`, `b` and `c`. */
  readonly coordinator: Node
  readonly leader: Node
  readonly third: Node
  readonly sleep: (ms: number) => Promise<void>
}

/** Runs `body` for both versions, in a transaction that has written to all partitions of `a` and `b`, and checks the outcome. */
function scenario(name: string, body: (scene: Scene) => Promise<void>, segmentBytesMax?: number): void {
  const run = async (env: SimEnv, version: 1 | 2): Promise<void> => {
    const cluster = await SimCluster.start(env, segmentBytesMax)
    const producer = new SimProducer(cluster, 'tx', version)
    await succeeds(producer.init())
    for (const topic of ['a', 'b']) await succeeds(producer.write(topic))
    const [coordinator, leader, third] = cluster.nodes as [Node, Node, Node]
    await body({ cluster, producer, coordinator, leader, third, sleep: ms => env.clock.sleep(ms) })
    cluster.link = reliable
    await checkTransactions(cluster, [producer])
  }
  for (const version of [1, 2] as const) {
    const env = new SimEnv(version)
    test(`${name} (version ${version})`, () => env.run(run(env, version), 120_000))
  }
}

async function succeeds(request: Promise<string>): Promise<void> {
  assert.equal(await request, 'NONE')
}

/** Loses the next request between brokers, and resolves with a function that lets it arrive after all. */
function intercept(cluster: SimCluster): Promise<() => Promise<unknown>> {
  return new Promise(resolve => {
    cluster.link = (_api, arrive) => {
      cluster.link = reliable
      resolve(arrive)
      return never()
    }
  })
}

/** The partitions of a topic in which a transaction is open. */
async function openIn(cluster: SimCluster, topic: string): Promise<number> {
  const id = cluster.topics.get(topic)!
  const { logs } = (await cluster.leaderOf(id)).storage.engine.shard(id)!
  return logs.filter(log => log.lastStableOffset < log.highWatermark).length
}

scenario('the end takes two PUTs in a row, and one without other leaders', async ({ cluster, producer, sleep }) => {
  for (const node of cluster.nodes) node.beforeSegment = () => sleep(100)
  const putsOfEnd = async (): Promise<number> => {
    await sleep(1000)
    const startedMs = cluster.env.nowMs
    await succeeds(producer.end(true))
    return Math.floor((cluster.env.nowMs - startedMs) / 100)
  }
  assert.equal(await putsOfEnd(), 2)
  cluster.link = never
  await succeeds(producer.write('a'))
  assert.equal(await putsOfEnd(), 1)
})

scenario('the coordinator dies before its decision is durable', async ({ cluster, producer, coordinator, sleep }) => {
  coordinator.beforeSegment = never
  const ended = producer.end(true)
  await sleep(100)
  await cluster.crash(coordinator)
  assert.deepEqual([await openIn(cluster, 'a'), await openIn(cluster, 'b')], [3, 3])
  await succeeds(ended)
})

scenario('the coordinator dies after its decision', async ({ cluster, producer, coordinator }) => {
  await succeeds(producer.write('c'))
  const ended = producer.end(true)
  await intercept(cluster)
  await cluster.crash(coordinator)
  await succeeds(ended)
})

scenario('the coordinator dies after its response, before the completion is durable', async ({ cluster, producer, coordinator }) => {
  await succeeds(producer.end(true))
  await cluster.crash(coordinator)
  await succeeds(producer.write('b'))
  await succeeds(producer.end(false))
})

scenario('a coordinator that was replaced while it slept sends no marker', async ({ cluster, producer, coordinator, sleep }) => {
  await succeeds(producer.write('c'))
  const { transactions } = coordinator.services
  const [open] = (await transactions.list()).transactions
  coordinator.process.pause()
  await cluster.fence(coordinator)
  await cluster.leaderOf()
  coordinator.process.resume()
  assert.notEqual((await transactions.end({ ...open!, committed: true })).errorCode, 0)
  await sleep(100)
  assert.equal(await openIn(cluster, 'c'), 3)
})

scenario('a coordinator that was replaced admits no batch behind the marker', async ({ cluster, producer, coordinator, leader, third }) => {
  await succeeds(producer.add('c', [0]))
  const sent = intercept(cluster)
  const stray = producer.sendOnce(third, 'c', 0)
  await (
    await sent
  )()
  cluster.link = never
  await stray
  cluster.link = reliable
  coordinator.process.pause()
  coordinator.storage.journal.poll = never
  await cluster.fence(coordinator)
  while (leader.storage.engine.bundles.epochOf(internalBundle) === null) await cluster.env.clock.sleep(5)
  const [open] = (await leader.services.transactions.list()).transactions
  assert.equal((await leader.services.transactions.end({ ...open!, committed: false })).errorCode, 0)
  coordinator.process.resume()
  assert.notEqual(await producer.sendOnce(third, 'c', 0), 'NONE')
  coordinator.process.kill()
})

scenario('a leader dies before its markers are durable', async ({ cluster, producer, leader, sleep }) => {
  leader.beforeSegment = never
  const ended = producer.end(true)
  // The request is repeated meanwhile, and must not be confirmed.
  await sleep(1000)
  await cluster.crash(leader)
  await succeeds(ended)
})

scenario('a leader dies after its markers are durable, before its response', async ({ cluster, producer, leader }) => {
  const ended = producer.end(true)
  await (
    await intercept(cluster)
  )()
  await cluster.crash(leader)
  await succeeds(ended)
})

scenario(
  'a crash divides the markers of a topic',
  async ({ cluster, producer, leader, sleep }) => {
    leader.beforeSegment = () => void (leader.beforeSegment = never)
    const ended = producer.end(true)
    await sleep(100)
    cluster.link = never
    await cluster.crash(leader)
    await sleep(2000)
    assert.ok([1, 2].includes(await openIn(cluster, 'b')))
    cluster.link = reliable
    await succeeds(ended)
  },
  100,
)

const meanwhile: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  'nothing has changed': async () => {},
  'the coordinator has moved to the leader': ({ cluster, leader }) => cluster.move(internalBundle, leader),
  'the topic has left and come back': async ({ cluster, leader, third }) => {
    for (const to of [third, leader]) await cluster.move(cluster.topics.get('b')!, to)
  },
}

for (const [change, make] of Object.entries(meanwhile)) {
  scenario(`a marker arrives during the next transaction, when ${change}`, async scene => {
    const { cluster, producer } = scene
    const late = intercept(cluster)
    await succeeds(producer.end(true))
    await make(scene)
    await succeeds(producer.write('b'))
    await (
      await late
    )()
    await succeeds(producer.end(false))
  })
}

scenario('a leader dies between the admission and the batch', async ({ cluster, producer, third }) => {
  await succeeds(producer.add('c', [0]))
  const sent = intercept(cluster)
  void producer.sendOnce(third, 'c', 0)
  await (
    await sent
  )()
  await cluster.crash(third)
  await succeeds(producer.end(true))
})

scenario('the marker arrives between the admission and the batch', async ({ cluster, producer, third }) => {
  await succeeds(producer.add('c', [0]))
  cluster.link = async (_api, arrive) => {
    cluster.link = reliable
    const admitted = await arrive()
    await succeeds(producer.end(false))
    return admitted
  }
  assert.notEqual(await producer.sendOnce(third, 'c', 0), 'NONE')
})

scenario('no batch is admitted before the record that adds its partition is durable', async ({ producer, coordinator, third, cluster }) => {
  coordinator.beforeSegment = never
  void producer.add('c', [0])
  await cluster.env.clock.sleep(10)
  assert.equal(await producer.sendOnce(third, 'c', 0), 'NOT_ENOUGH_REPLICAS')
  await cluster.crash(coordinator)
})

scenario('no batch overtakes one that could not reach the coordinator', async ({ cluster, producer, third }) => {
  await succeeds(producer.add('c', [0]))
  cluster.link = never
  assert.equal(await producer.sendOnce(third, 'c', 0), 'NOT_ENOUGH_REPLICAS')
  cluster.link = reliable
  assert.equal(await producer.sendOnce(third, 'c', 0, 1), 'NOT_ENOUGH_REPLICAS')
  await succeeds(producer.write('c'))
})

scenario('a coordinator that moves after its decision confirms it', async ({ cluster, producer, coordinator, third }) => {
  const { transactions } = coordinator.services
  const [open] = (await transactions.list()).transactions
  cluster.link = never
  const ended = transactions.end({ ...open!, committed: true })
  await cluster.move(internalBundle, third)
  assert.equal((await ended).errorCode, 0)
  cluster.link = reliable
  await succeeds(producer.end(true))
})

scenario('a topic is leaving the broker of the coordinator', async ({ cluster, producer, coordinator, third, sleep }) => {
  const id = cluster.topics.get('a')!
  const { transactions, engine } = coordinator.services
  const [open] = (await transactions.list()).transactions
  void engine.bundles.move([id], third.storage.engine.incarnation)
  while (engine.bundles.statusOf(id) !== 'leaving') await sleep(0.5)
  assert.equal((await transactions.end({ ...open!, committed: true })).errorCode, 0)
  await succeeds(producer.end(true))
})

scenario('a topic is deleted before its markers arrive', async ({ cluster, producer, leader }) => {
  await leader.storage.deleteTopic(cluster.topics.get('b')!)
  cluster.topics.delete('b')
  await succeeds(producer.end(false))
})

scenario('the coordinator has not read that a topic was created again elsewhere', async ({ cluster, producer, leader }) => {
  await succeeds(producer.end(false))
  await succeeds(producer.init())
  const { journal, engine } = leader.storage
  const old = journal.state.topics.get(cluster.topics.get('a')!)!
  const topic = { ...old, id: cluster.env.uuid(), location: `${old.location}-again` }
  await leader.storage.deleteTopic(old.id)
  await journal.append(() => [{ type: 'topic-created', topic, leader: engine.incarnation }])
  cluster.topics.set('a', topic.id)
  await succeeds(producer.write('a'))
  await succeeds(producer.end(true))
})

/** The timestamps of the markers in a partition. */
async function markerTimes(cluster: SimCluster, topic: string, partition: number): Promise<number[]> {
  const log = (await cluster.leaderOf(cluster.bundleOf(topic, partition))).storage.log(cluster.topics.get(topic)!, partition)
  const times: number[] = []
  for (let fromOffset = 0; fromOffset < log.highWatermark; fromOffset++) {
    const read = await log.read({ fromOffset, maxBytes: 1, atLeastOne: true, isolation: 'readUncommitted' })
    assert.ok(read.kind === 'records')
    const batch = Buffer.concat(read.chunks)
    if (isControl(attributes(batch, 0))) times.push(maxTimestamp(batch, 0))
  }
  return times
}

scenario('markers have the time of the decision, which grows also under a coordinator whose clock is behind', async scene => {
  const { cluster, producer, coordinator, leader, sleep } = scene
  await cluster.createSplitTopic('split', coordinator, leader)
  // Tables have no markers.
  const stopRounds = ({ storage }: Node) =>
    mock.method(storage.engine.shardNetwork, 'send', () => Promise.reject(new Error('no connection')))
  for (const node of cluster.nodes) stopRounds(node)
  await succeeds(producer.write('split'))
  const lost = intercept(cluster)
  const ended = producer.end(true)
  await lost
  coordinator.process.kill()
  stopRounds(await cluster.add(coordinator.id, -3_600_000))
  await succeeds(ended)
  for (const isRestarted of [false, true]) {
    if (isRestarted) await succeeds(producer.init())
    await succeeds(producer.write('split'))
    await succeeds(producer.end(true))
  }
  await sleep(100)
  const [local, remote] = [await markerTimes(cluster, 'split', 0), await markerTimes(cluster, 'split', 2)]
  const [first = 0] = local
  assert.deepEqual(
    [[...new Set(local)], remote],
    [0, 1].map(() => [first, first + 1, first + 2]),
  )
  mock.restoreAll()
})
