/** Topics that change their leader: by a planned move, by a take-over, and in a store of an earlier release. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { readCommit } from '../../../storage/delta/load.ts'
import { JointCommits } from '../../../storage/flush/joint-commits.ts'
import { LOST_OFFSETS_MAX } from '../../../storage/recovery/lost-offsets.ts'
import { OpenShards } from '../../../storage/shard/open-shards.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../storage/journal/state.ts'
import { newestCheckpoint, writeCheckpoint } from '../../../storage/lane/checkpoint-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import { TimeSlice } from '../../../storage/tasks/time-slices.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { offsetsOf, read } from '../partition/support.ts'
import { Door, TestBroker, engineOptions, keysOf, commitMergeWithoutFile } from './support.ts'
import type { Gate } from './support.ts'

type Start = (nodeId: number, gate?: Gate) => Promise<TestBroker>

function simulated(name: string, body: (start: Start, store: MemoryStore, env: SimEnv) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    const store = new MemoryStore({ clock: env.clock })
    return env.run(body((nodeId, gate) => TestBroker.start(env, store, { options: { nodeId }, ...(gate && { gate }) }), store, env))
  })
}

/** Lets no flush finish until the door opens, so that records are in lanes only. */
function withoutFlushes(door: Door): Gate {
  return (_operation, key) => (key.endsWith('.parquet') ? door.pass() : undefined)
}

async function served({ engine, journal }: TestBroker, topic: string): Promise<void> {
  await journal.poll()
  while (engine.bundles.statusOf(topic) !== 'serving') await engine.env.clock.sleep(1)
}

async function move(topic: string, from: TestBroker, to: TestBroker): Promise<void> {
  await from.engine.bundles.move([topic], to.engine.incarnation)
  await served(to, topic)
}

async function fence({ engine: { incarnation } }: TestBroker, by: TestBroker): Promise<void> {
  await by.journal.poll()
  await by.journal.append(() => [{ type: 'incarnation-fenced', incarnation, by: by.engine.incarnation, why: 'silent', to: [] }])
}

async function offsets(broker: TestBroker, topic: string): Promise<number[]> {
  const log = broker.log(topic)
  const all: number[] = []
  while (all.length < log.highWatermark) {
    const next = offsetsOf(await read(log, all.length))
    assert.ok(Array.isArray(next) && next.length > 0, String(next))
    all.push(...next)
  }
  return all
}

simulated('the old leader keeps what the new one needs until that has settled, and no longer', async (start, store, env) => {
  const door = new Door()
  const [a, b] = [await start(1, withoutFlushes(new Door())), await start(2, withoutFlushes(door))]
  const [topic, other] = [await a.createTopic('orders'), await a.createTopic('other')]
  assert.equal(await a.produce(topic, ['a', 'b']), 'durable')
  const [segment] = await keysOf(store, 'lanes/1/1/0')
  const old = a.log(topic)
  await move(topic, a, b)
  assert.deepEqual([old.state, a.engine.partition(topic, 0)], ['notLeader', null])
  assert.ok(b.log(topic).leaderEpoch > old.leaderEpoch)
  const tidy = async (): Promise<void> => {
    for (let round = 0; round < 3; round++) {
      await env.clock.sleep(10)
      await b.engine.checkpoint()
      await a.produce(other, ['x'])
      await a.journal.poll()
      await a.engine.checkpoint()
    }
  }
  await tidy()
  assert.equal(await b.produce(topic, ['c']), 'durable')
  assert.deepEqual(await offsets(b, topic), [0, 1, 2])
  assert.deepEqual(decodeSnapshot(encodeSnapshot(b.journal.state)), b.journal.state)
  door.open()
  await b.flushed(topic)
  await tidy()
  assert.deepEqual(a.journal.state.leaders.get(topic)?.hops, [])
  assert.deepEqual([await store.head(segment!), await keysOf(store, 'lanes/1/1/transfers/')], [null, []])
  assert.deepEqual(await offsets(await start(2), topic), [0, 1, 2])
})

simulated('a successor follows a topic over a move and a lane whose checkpoint is older than its arrival', async start => {
  const [a, b] = [await start(1, withoutFlushes(new Door())), await start(2, withoutFlushes(new Door()))]
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['a'])
  await move(topic, a, b)
  await b.produce(topic, ['b'])
  const next = await start(2)
  assert.deepEqual(await offsets(next, topic), [0, 1])
  assert.equal(await b.produce(topic, ['lost']), 'notLeader')
})

simulated('a topic whose target dies during the move returns with a later epoch', async start => {
  const door = new Door()
  const [a, b] = [await start(1, (_, key) => (key.includes('/transfers/') ? door.pass() : undefined)), await start(2)]
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['a'])
  const moving = a.engine.bundles.move([topic], b.engine.incarnation)
  await door.reached
  assert.equal(await a.produce(topic, ['refused']), 'notLeader')
  assert.deepEqual(await offsets(a, topic), [0], 'reads go on')
  await fence(b, a)
  door.open()
  await moving
  await served(a, topic)
  assert.ok(a.log(topic).leaderEpoch > a.engine.incarnation)
  await a.produce(topic, ['b'])
  assert.deepEqual(await offsets(a, topic), [0, 1])
})

simulated('the topics of a silent broker go to several others, and it cannot fence them in turn', async start => {
  const [a, b, c] = [await start(1, withoutFlushes(new Door())), await start(2), await start(3)]
  const topics = await Promise.all(['w', 'x', 'y', 'z'].map(name => a.createTopic(name)))
  for (const topic of topics) await a.produce(topic, ['a'])
  await fence(a, b)
  const leaders = topics.map(topic => (b.engine.bundles.statusOf(topic) === 'elsewhere' ? c : b))
  assert.equal(new Set(leaders).size, 2)
  for (const [i, topic] of topics.entries()) {
    await served(leaders[i]!, topic)
    assert.deepEqual(await offsets(leaders[i]!, topic), [0])
  }
  assert.equal(await a.produce(topics[0]!, ['lost']), 'notLeader')
  await assert.rejects(fence(b, a), /does not fit/)
})

simulated('after an orderly stop, a broker with another id serves at once', async start => {
  const a = await start(1)
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['a'])
  await a.engine.close(10_000)
  assert.deepEqual(await offsets(await start(2), topic), [0])
  assert.deepEqual(a.fenced, [])
})

simulated('if a transfer is lost, its offsets are not assigned again, also after a crash', async (start, store) => {
  const [a, b] = [await start(1), await start(2)]
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['a'])
  await a.engine.bundles.move([topic], b.engine.incarnation)
  await store.delete(await keysOf(store, 'lanes/1/1/transfers/'))
  await served(b, topic)
  assert.ok(b.warnings.some(warning => warning.includes('missing or damaged')))
  await b.produce(topic, ['b'])
  const next = await start(2)
  assert.equal(next.log(topic).highWatermark, LOST_OFFSETS_MAX + 2)
  assert.equal(offsetsOf(await read(next.log(topic), 0))[0], 0)
})

simulated('a store of level 1 opens, also if its last start has crashed', async (start, store, env) => {
  const a = await start(1, withoutFlushes(new Door()))
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['a'])
  await a.engine.checkpoint()
  await a.produce(topic, ['b'])
  const { seq, body } = (await newestCheckpoint(store, a.engine.lane))!
  await store.delete([...(await keysOf(store, 'meta/')), ...(await keysOf(store, 'lanes/1/1/checkpoints/'))])
  await writeCheckpoint(store, env, a.engine.lane, seq, [
    Buffer.from(
      Buffer.from(body)
        .toString()
        .replace(/,"asOf":\d+/, ''),
    ),
  ])
  const scratch = new MemoryStore({ clock: env.clock })
  const journal = await Journal.open(scratch, env)
  await journal.append(() => [{ type: 'incarnation-started', brokerId: 1, host: {} }])
  await journal.append(() => [{ type: 'topic-created', topic: a.journal.state.topics.get(topic)! }])
  await journal.append(() => [{ type: 'incarnation-started', brokerId: 5, host: {} }])
  for (const key of await keysOf(scratch, 'meta/')) await store.put(key, [(await scratch.get(key))!])

  assert.deepEqual(await offsets(await TestBroker.start(env, store, { isReadOnly: true }), topic), [0, 1])
  const next = await start(7)
  assert.deepEqual([await offsets(next, topic), next.warnings, next.journal.state.level], [[0, 1], [], 7])
})

simulated('a take-over opens its topics in slices, between which some may be deleted', async start => {
  const [a, b] = [await start(1), await start(2)]
  const topics = [await a.createTopic('a'), await a.createTopic('b'), await a.createTopic('c')] as const
  for (const topic of topics) await a.produce(topic, ['x'])
  const { mock: receive } = mock.method(OpenShards.prototype, 'receive')
  mock.getter(TimeSlice.prototype, 'isOver', () => receive.calls.at(-1)?.arguments[0] === topics[0])
  mock.method(TimeSlice.prototype, 'next', async () => {
    mock.reset()
    await Promise.all([b.deleteTopic(topics[0]), b.deleteTopic(topics[1])])
  })
  await fence(a, b)
  await served(b, topics[2])
  mock.reset()
  assert.deepEqual(
    Array.from(b.engine.shards(), ({ name }) => name),
    ['c'],
  )
  assert.deepEqual(await offsets(b, topics[2]), [0])
})

function startMerging(env: SimEnv, store: MemoryStore, nodeId: number, gate: Gate = () => undefined): Promise<TestBroker> {
  return TestBroker.start(env, store, { options: { nodeId, maintenance: { ...engineOptions.maintenance, mergesFiles: true } }, gate })
}

async function flushOne(broker: TestBroker, topic: string): Promise<void> {
  assert.equal(await broker.produce(topic, [broker.engine.env.uuid()]), 'durable')
  await broker.flushed(topic)
}

simulated('a table is merged although each of its leaders makes only a few commits', async (_start, store, env) => {
  const brokers = [await startMerging(env, store, 1), await startMerging(env, store, 2)]
  const topic = await brokers[0]!.createTopic('orders')
  for (let moves = 0; moves < 18; moves++) {
    const [from, to] = [brokers[moves % 2]!, brokers[1 - (moves % 2)]!]
    for (let flushes = 0; flushes < 5; flushes++) await flushOne(from, topic)
    const { fileCount } = from.engine.shard(topic)!.table.snapshot
    assert.ok(fileCount < 50, `${fileCount} files after ${moves} moves`)
    await move(topic, from, to)
  }
  await Promise.all(brokers.map(({ engine }) => engine.close(1000)))
})

for (const end of ['stays', 'is deleted']) {
  simulated(`a topic that comes back is served during a merge from its last stay, and ${end}`, async (start, store, env) => {
    const merge = new Door()
    const a = await start(1)
    const topic = await a.createTopic('orders')
    for (let flushes = 0; flushes < 40; flushes++) await flushOne(a, topic)
    let dataFiles = 0
    // The first data file is that of a flush.
    const b = await startMerging(env, store, 2, (operation, key) =>
      operation.startsWith('put') && key.endsWith('.parquet') && ++dataFiles === 2 ? merge.pass() : undefined,
    )
    await move(topic, a, b)
    await flushOne(b, topic)
    await merge.reached
    await move(topic, b, a)
    const isServed = move(topic, a, b).then(() => true)
    assert.equal(await withTimeout(env.clock, 1000, isServed), true)
    await flushOne(b, topic)
    if (end === 'is deleted') await b.deleteTopic(topic)
    await env.clock.sleep(1000)
    merge.open()
    await env.clock.sleep(60_000)
    if (end === 'is deleted') assert.deepEqual(await keysOf(store, 'topics/orders/'), [])
    else {
      await flushOne(b, topic)
      assert.ok(b.engine.shard(topic)!.table.snapshot.fileCount <= 3)
      assert.deepEqual(await offsets(b, topic), [...Array(43).keys()])
    }
    assert.deepEqual([a.warnings, b.warnings], [[], []])
    await Promise.all([a.engine.close(1000), b.engine.close(1000)])
  })
}

simulated('a topic that leaves while a deleted file is written again can come back', async (start, store, env) => {
  const refill = new Door()
  const [a, b] = [
    await start(1),
    await start(2, (operation, key) => (operation === 'put' ? withoutFlushes(refill)('put', key) : undefined)),
  ]
  const topic = await a.createTopic('orders')
  await flushOne(a, topic)
  await move(topic, a, b)
  await env.clock.sleep(1000)
  const { table } = b.engine.shard(topic)!
  await commitMergeWithoutFile(env, store, table, 2)
  await table.poll()
  await refill.reached
  await move(topic, b, a)
  refill.open()
  await env.clock.sleep(1000)
  await a.engine.bundles.move([topic], b.engine.incarnation)
  await b.journal.poll()
  await env.clock.sleep(1000)
  assert.equal(b.engine.shard(topic)?.phase, 'flushing')
  assert.deepEqual([await offsets(b, topic), b.warnings], [[0], []])
})

simulated('a topic that leaves while the cleaner reads its table is compacted when it is back', async (start, store, env) => {
  const load = new Door()
  const a = await start(1)
  const topic = await a.createTopic('orders')
  await a.produce(topic, ['same', 'same', 'same'])
  await env.clock.sleep(200_000)
  const b = await TestBroker.start(env, store, {
    compaction: { minDirtyRatio: 0, minLagMs: 0, maxLagMs: Infinity, deleteRetentionMs: 60_000 },
    segment: { bytes: 1, ms: 1 },
    options: { nodeId: 2, cleanerBackoffMs: 10_000, maintenance: { ...engineOptions.maintenance, keyBytesMax: 100_000 } },
    gate: (operation, key) => (operation === 'get' && key.includes('_delta_log/') ? load.pass() : undefined),
  })
  await move(topic, a, b)
  await load.reached
  await move(topic, b, a)
  load.open()
  await env.clock.sleep(1000)
  await move(topic, a, b)
  await env.clock.sleep(600_000)
  const rows = Array.from(b.engine.shard(topic)!.table.snapshot.allFiles(), ({ records }) => records)
  assert.deepEqual(rows, [1])
})

simulated('a broker that a topic has left does not begin an empty log in place of a deleted one', async (start, store, env) => {
  const load = new Door()
  const a = await start(1)
  const b = await start(2, (operation, key) => (operation === 'get' && key.includes('_delta_log/') ? load.pass() : undefined))
  const topic = await a.createTopic('orders')
  await flushOne(a, topic)
  await env.clock.sleep(200_000)
  await store.delete(await keysOf(store, 'topics/orders/_delta_log/'))
  await move(topic, a, b)
  await load.reached
  await b.engine.bundles.move([topic], a.engine.incarnation)
  load.open()
  await env.clock.sleep(1000)
  await served(a, topic)
  await env.clock.sleep(1000)
  await a.engine.shard(topic)!.ensureTable()
  assert.equal(a.engine.shard(topic)!.table.snapshot.fileCount, 1)
  assert.deepEqual(await offsets(a, topic), [0])
})

simulated('a flush that a shard commits alone, and that lands after it has left, is a commit of that shard', async (start, store, env) => {
  using _ = { [Symbol.dispose]: () => handIn.mock.restore() }
  const handIn = mock.method(JointCommits.prototype, 'handIn', async () => 'alone')
  const commit = new Door()
  let isSlow = false
  const a = await start(1, (operation, key) => (isSlow && operation === 'get' && key.includes('_delta_log/') ? commit.pass() : undefined))
  const topic = await a.createSplitTopic('orders', 2, 1)
  const b = await start(2)
  await a.produce(topic, ['a'], 1)
  await a.flushed(topic, 1)
  await env.clock.sleep(200_000)
  isSlow = true
  await a.produce(topic, ['b'], 1)
  await commit.reached
  await a.engine.bundles.move([a.engine.shardOf(topic, 1)!.id], b.engine.incarnation)
  commit.open()
  await env.clock.sleep(1000)
  assert.equal((await readCommit(store, 'topics/orders', 2))?.commitInfo?.bayouShard, 1)
})

simulated('a topic that comes back is served during a flush from its last stay, and so are others', async (start, _store, env) => {
  const flush = new Door()
  const [a, b] = [await start(1), await start(2, withoutFlushes(flush))]
  const [topic, other] = [await a.createTopic('orders'), await a.createTopic('other')]
  await move(topic, a, b)
  await b.produce(topic, ['a'])
  await flush.reached
  for (const text of ['b', 'c']) {
    await move(topic, b, a)
    const isServed = move(topic, a, b).then(() => true)
    assert.equal(await withTimeout(env.clock, 1500, isServed), true)
    assert.equal(await b.produce(topic, [text]), 'durable')
  }
  await move(other, a, b)
  assert.equal(b.engine.shard(topic)!.phase, 'flushing', 'it does not wait for its last term')
  flush.open()
  await b.flushed(topic)
  assert.deepEqual([await offsets(b, topic), a.warnings, b.warnings], [[0, 1, 2], [], []])
})
