/** When topics are flushed: soon if somebody may be waiting for the records, rarely if only a little keeps coming. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planFlush } from '../../../storage/flush/flush-plan.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'
import { batchOf } from '../partition/support.ts'

const MINUTE = 60_000

interface Scene {
  readonly env: SimEnv
  readonly broker: TestBroker
  readonly topic: string
  /** The times of the commits to all tables. */
  readonly commits: number[]
  /** Sends a batch at these intervals for some time; returns the time from one commit to the next, in whole seconds. */
  readonly trickle: (everyMs: number, forMs: number, text?: string) => Promise<number[]>
}

async function scene(flushIntervalMs: number, { flushBytes = 1e9, partitions = 1, worthwhileRows = Infinity } = {}): Promise<Scene> {
  const env = new SimEnv(1)
  const commits: number[] = []
  const flush = { ...engineOptions.flush, intervalMinMs: 1000, worthwhileRows }
  const lane = { ...engineOptions.lane, segmentBytesMax: 1e7, bufferBytesMax: 1e8 }
  const broker = await env.run(
    TestBroker.start(env, new MemoryStore({ clock: env.clock }), {
      flushIntervalMs,
      flushBytes,
      options: { cacheBytes: 1e8, flush, lane },
      gate: (operation, key) => {
        if (operation === 'putIfAbsent' && /_delta_log\/\d+\.json$/.test(key)) commits.push(env.nowMs)
      },
    }),
  )
  const topic = await env.run(broker.createTopic('t', partitions))
  await env.pass(1000)
  const trickle = async (everyMs: number, forMs: number, text = 'x'): Promise<number[]> => {
    commits.length = 0
    for (const endMs = env.nowMs + forMs; env.nowMs < endMs;) {
      await env.run(broker.produce(topic, [text]))
      await env.pass(everyMs)
    }
    return commits.slice(1).map((ms, i) => Math.round((ms - commits[i]!) / 1000))
  }
  return { env, broker, topic, commits, trickle }
}

test('a trickle is in the table at once at first, and then within a time that doubles up to the interval', async () => {
  const { trickle, env, broker, topic } = await scene(MINUTE)
  const waits = await trickle(500, 10 * MINUTE)
  assert.deepEqual(waits.slice(0, 5), [1, 2, 4, 7, 13])
  assert.ok(
    waits.slice(6).every(seconds => seconds > 30 && seconds <= 60),
    String(waits),
  )
  const [logs] = broker.engine.shards()
  assert.ok(broker.engine.flushIntervalMs(logs!) > MINUTE / 2)
  // After a pause the next records are there at once again.
  await env.pass(10 * MINUTE)
  assert.equal(broker.engine.flushIntervalMs(logs!), 1000)
  await env.run(broker.produce(topic, ['again']))
  await env.pass(200)
  assert.equal(broker.log(topic).flushedOffset, broker.log(topic).highWatermark)
})

test('somebody who writes a few records and queries them, again and again, finds them at once', async () => {
  const { env, broker, topic } = await scene(MINUTE)
  for (let round = 0; round < 6; round++) {
    await env.run(broker.produce(topic, ['one', 'two', 'three']))
    await env.pass(1500)
    assert.equal(broker.log(topic).flushedOffset, 3 * (round + 1), `round ${round}`)
    await env.pass(20_000)
  }
})

test('records are in the table within the interval of the topic, however short it is', async () => {
  const { trickle } = await scene(200)
  assert.ok((await trickle(50, 5000)).every(seconds => seconds === 0))
})

test('a busy topic is committed as soon as a commit is worth its requests', async () => {
  const { trickle } = await scene(MINUTE)
  // A megabyte a second.
  const waits = await trickle(9, 30_000, 'x'.repeat(4500))
  assert.ok(
    waits.every(seconds => seconds <= 5),
    String(waits),
  )
})

/** Sends one batch of `rows` to each topic every `everyMs`. Returns the longest time for which the first topic's table stood still. */
async function steady({ env, broker, commits }: Scene, topics: string[], rows: number, everyMs: number, forMs: number): Promise<number> {
  const [batch, log] = [batchOf(Array.from({ length: rows }, () => 'x')), broker.log(topics[0]!)]
  let [flushed, sinceMs, longestMs] = [log.flushedOffset, env.nowMs, 0]
  commits.length = 0
  for (const endMs = env.nowMs + forMs; env.nowMs < endMs; await env.pass(everyMs)) {
    for (const topic of topics) broker.log(topic).append(new Uint8Array(batch), { origin: 'client' })
    longestMs = Math.max(longestMs, env.nowMs - sinceMs)
    if (log.flushedOffset > flushed) [flushed, sinceMs] = [log.flushedOffset, env.nowMs]
  }
  return longestMs
}

async function topicsOf({ env, broker, topic }: Scene, count: number): Promise<string[]> {
  return [topic, ...(await env.run(Promise.all(Array.from({ length: count - 1 }, (_, n) => broker.createTopic(`t${n}`)))))]
}

test('many small rows are committed every second, also after a long trickle and in four topics, and are prompt after a pause', async () => {
  const busy = await scene(MINUTE, { worthwhileRows: 50 })
  const { env, broker, topic, commits } = busy
  const topics = await topicsOf(busy, 4)
  await steady(busy, topics, 1, 5000, 5 * MINUTE)
  await steady(busy, topics, 10, 100, 3000)
  assert.ok((await steady(busy, topics, 10, 100, MINUTE)) <= 1100)
  assert.ok(commits.length <= 4 * 61, `${commits.length} commits`)
  await env.pass(10 * MINUTE)
  await env.run(broker.produce(topic, ['again']))
  await env.pass(200)
  assert.equal(broker.log(topic).flushedOffset, broker.log(topic).highWatermark)
})

test('a topic that has no worthwhile rows in its interval keeps its pace', async () => {
  const [without, withRows] = [await scene(MINUTE), await scene(MINUTE, { worthwhileRows: 5000 })]
  for (const one of [without, withRows]) await steady(one, [one.topic], 80, 1000, 10 * MINUTE)
  assert.deepEqual(withRows.commits, without.commits)
})

test('fifty topics with many rows take turns, and one that stays busy is soon committed every second', async t => {
  const busy = await scene(MINUTE, { worthwhileRows: 5 })
  const topics = await topicsOf(busy, 50)
  await steady(busy, topics, 5, 500, MINUTE)
  const longestMs = await steady(busy, topics, 5, 500, 2 * MINUTE)
  t.diagnostic(`${busy.commits.length / 120} commits a second, ${longestMs} ms`)
  assert.ok(busy.commits.length <= 5 * 120 && longestMs <= 14_000)
  await steady(busy, [busy.topic], 5, 500, 15_000)
  assert.ok((await steady(busy, [busy.topic], 5, 500, 10_000)) <= 1500)
})

test('the rest of a backlog is in the table soon, however many commits the backlog took', async () => {
  const { env, broker, topic } = await scene(MINUTE, { flushBytes: 100_000 })
  const log = broker.log(topic)
  for (let i = 0; i < 205; i++) log.append(batchOf(['x'.repeat(4950)]), { origin: 'client' })
  await env.pass(3000)
  assert.equal(log.flushedOffset, 205)
})

test('the end of a bulk load is in the table without a wait for the interval, and a load that goes on keeps its interval', async () => {
  const { env, broker, topic, trickle } = await scene(MINUTE, { flushBytes: 100_000 })
  const log = broker.log(topic)
  const load = async () => {
    const end = log.highWatermark + 8
    for (let i = 0; i < 8; i++) log.append(batchOf(['x'.repeat(4500)]), { origin: 'client' })
    for (let ms = 0; ms < 1000 && log.flushedOffset < end; ms += 10) await env.pass(10)
    assert.equal(log.flushedOffset, end)
  }
  await load()
  await env.run(broker.produce(topic, ['last']))
  await env.pass(200)
  assert.equal(log.flushedOffset, 9)
  await env.pass(10 * MINUTE)
  await load()
  const { flushedOffset } = log
  await trickle(20, 500)
  assert.equal(log.flushedOffset, flushedOffset)
})

test('a busy partition gets the part of a commit that quiet ones do not need', async () => {
  const { env, broker, topic } = await scene(MINUTE, { partitions: 50 })
  const logs = Array.from({ length: 50 }, (_, partition) => broker.log(topic, partition))
  for (const log of logs) log.append(batchOf(['x']), { origin: 'client' })
  for (let i = 0; i < 100; i++) logs[0]!.append(batchOf(['x'.repeat(1000)]), { origin: 'client' })
  await env.run(broker.produce(topic, ['last']))
  const plan = planFlush(logs, 100_000)
  assert.ok(plan.bytes > 95_000 && plan.bytes < 105_000, `${plan.bytes} bytes`)
  assert.deepEqual(
    plan.runs.map(({ log }) => log.partition),
    logs.map(log => log.partition),
  )
})
