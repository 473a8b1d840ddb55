/** Where requests are free, many small rows make a flush worthwhile, and busy topics take turns. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { loadConfig } from '../../../src/config/load.ts'
import { logConfigOf } from '../../../src/topics/topic-log-config.ts'
import { batchOf } from '../partition/support.ts'
import { MINUTE, scene } from './schedule-scene.ts'
import type { Scene } from './schedule-scene.ts'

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

test('a topic with a long interval of its own keeps its pace, however many rows it gets, and one with a short one does not', async () => {
  const { config } = loadConfig({ flags: {}, environment: {} })
  const isLong = (ms?: string) => logConfigOf(ms ? { 'bayou.table.flush.interval.ms': ms } : {}, config).hasLongFlushInterval === true
  assert.deepEqual([undefined, '15000', '60000', '60001', '600000'].map(isLong), [false, false, false, true, true])
  const [without, withRows] = [await scene(MINUTE), await scene(MINUTE, { worthwhileRows: 50, hasLongFlushInterval: true })]
  for (const one of [without, withRows]) await steady(one, [one.topic], 80, 1000, 3 * MINUTE)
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
