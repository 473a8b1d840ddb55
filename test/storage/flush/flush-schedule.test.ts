/** When topics are flushed: soon if somebody may be waiting for the records, rarely if only a little keeps coming. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planFlush } from '../../../storage/flush/flush-plan.ts'
import { batchOf } from '../partition/support.ts'
import { MINUTE, scene } from './schedule-scene.ts'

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
