/** What a new leader reads of the segments that have unflushed batches of many quiet topics. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffset } from '../../../protocol/records/batch.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import { laneCheckpointKey, laneSegmentKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { Door, TestBroker } from './support.ts'
import type { Gate } from './support.ts'

const TOPICS = 6
const SEGMENTS = 200
const READ_MS = 25
const ROOMY = 10_000_000
/** Its tables are never written, so its records stay in the lanes. */
const withoutFlushes = (gate: Gate = () => undefined): Gate => {
  return (operation, key) => (operation === 'put' && key.includes('/data/') ? new Promise(() => undefined) : gate(operation, key))
}

/** A broker that has written a batch of each topic into each segment, and a checkpoint after them. */
async function quietTopics(env: SimEnv, segments = SEGMENTS) {
  const store = new MemoryStore({ clock: env.clock })
  const first = await TestBroker.start(env, store, { gate: withoutFlushes() })
  const topics: string[] = []
  for (let n = 0; n < TOPICS; n++) topics.push(await first.createTopic(`t${n}`))
  for (let n = 0; n < segments; n++) await Promise.all(topics.map(id => first.produce(id, [`${id} ${n}`])))
  await first.engine.checkpoint()
  const keyOf = (seq: number): string => laneSegmentKey(first.engine.lane.brokerId, first.engine.incarnation, seq)
  const keys = new Set(Array.from({ length: segments }, (_, seq) => keyOf(seq)))
  const reads: string[] = []
  const slowly = (before: Gate = () => undefined): Gate => {
    return async (operation, key) => {
      if (operation !== 'getRange' || !keys.has(key)) return
      reads.push(key)
      await before(operation, key)
      await env.clock.sleep(READ_MS)
    }
  }
  return { store, first, topics, keyOf, reads, slowly }
}

async function assertWhole(broker: TestBroker, topic: string, count = SEGMENTS, fromOffset = 0): Promise<void> {
  const read = await broker.log(topic).read({ fromOffset, maxBytes: 1_000_000, atLeastOne: true, isolation: 'readUncommitted' })
  assert.ok(read.kind === 'records', read.kind)
  assert.equal(read.chunks.length, count - fromOffset)
  for (const [i, batch] of read.chunks.entries()) {
    assert.equal(baseOffset(batch, 0), fromOffset + i)
    assert.ok(Buffer.from(batch).includes(`${topic} ${fromOffset + i}`))
  }
}

function simulated(name: string, run: (env: SimEnv) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(run(env))
  })
}

simulated('consumers and flushes of all topics share one read of each segment, and the flushes free the cache', async env => {
  const { store, topics, reads, slowly } = await quietTopics(env)
  const flushes = new Door()
  const gate: Gate = (operation, key) => (operation === 'put' && key.includes('/data/') ? flushes.pass() : slowly()(operation, key))
  const next = await TestBroker.start(env, store, { gate, options: { cacheBytes: ROOMY } })
  const startedMs = env.nowMs
  await Promise.all(topics.map(topic => assertWhole(next, topic)))
  assert.ok(env.nowMs - startedMs <= 4 * READ_MS, `${env.nowMs - startedMs} ms`)
  assert.ok(next.engine.cache.bytes > 0)
  flushes.open()
  for (const topic of topics) await next.flushed(topic)
  assert.equal(reads.length, SEGMENTS)
  assert.equal(next.engine.cache.bytes, 0)
  assert.deepEqual(next.warnings, [])
})

simulated('producers and a consumer of the newest records do not wait for the older segments', async env => {
  const { store, topics, keyOf, slowly } = await quietTopics(env)
  const old = new Door()
  const gate = withoutFlushes(slowly((_, key) => (key === keyOf(SEGMENTS - 1) ? undefined : old.pass())))
  const next = await TestBroker.start(env, store, { gate, options: { cacheBytes: ROOMY } })
  await old.reached
  assert.equal(await next.produce(topics[0]!, ['new']), 'durable')
  await assertWhole(next, topics[1]!, SEGMENTS, SEGMENTS - 1)
})

simulated('a broker that takes over from a dead one reads its segments before anybody asks', async env => {
  const { store, first, topics, reads, slowly } = await quietTopics(env)
  const next = await TestBroker.start(env, store, { gate: withoutFlushes(slowly()), options: { nodeId: 2, cacheBytes: ROOMY } })
  const by = next.engine.incarnation
  await next.journal.append(() => [{ type: 'incarnation-fenced', incarnation: first.engine.incarnation, by, why: 'silent', to: [] }])
  await env.clock.sleep(5 * READ_MS)
  assert.equal(reads.length, SEGMENTS)
  for (const topic of topics) await assertWhole(next, topic)
  assert.equal(reads.length, SEGMENTS)
})

simulated('a broker that takes over in two steps reads the segments once for each step', async env => {
  const { store, first, topics, reads, slowly } = await quietTopics(env)
  const options = { nodeId: 2, cacheBytes: ROOMY }
  const next = await TestBroker.start(env, store, { gate: withoutFlushes(slowly()), options })
  await first.journal.poll()
  for (const some of [topics.slice(0, 3), topics.slice(3)]) {
    await first.engine.bundles.move(some, next.engine.incarnation)
    await next.journal.poll()
    while (next.engine.shard(some[0]!) === null) await env.clock.sleep(1)
    for (const topic of some) await assertWhole(next, topic)
  }
  for (const topic of topics) await assertWhole(next, topic)
  assert.equal(reads.length, 2 * SEGMENTS)
  for (const topic of topics) await next.deleteTopic(topic)
  assert.equal(next.engine.cache.bytes, 0)
})

simulated('what does not fit into the cache, or has left it, is read from the lane', async env => {
  const { store, topics, slowly } = await quietTopics(env)
  const cacheBytes = 200_000
  const next = await TestBroker.start(env, store, { gate: withoutFlushes(slowly()), options: { cacheBytes } })
  for (const topic of topics) await assertWhole(next, topic)
  assert.ok(next.engine.cache.bytes > cacheBytes / 4 && next.engine.cache.bytes <= cacheBytes / 2, `${next.engine.cache.bytes} bytes`)
  const busy = await next.createTopic('busy')
  for (let n = 0; n < 30; n++) await next.produce(busy, ['x'.repeat(n % 2 === 0 ? 20_000 : 10_000)])
  assert.ok(next.engine.cache.bytes <= cacheBytes)
  for (const topic of topics) await assertWhole(next, topic)
})

simulated('after a failure of the store, the segments are still read once for all topics', async env => {
  const { store, topics, reads, slowly } = await quietTopics(env)
  let isDown = true
  const fail = async (): Promise<void> => {
    if (isDown) throw new StoreError('unavailable', 'down')
  }
  const next = await TestBroker.start(env, store, { gate: withoutFlushes(slowly(fail)), options: { cacheBytes: ROOMY } })
  await env.clock.sleep(1)
  isDown = false
  reads.length = 0
  for (const topic of topics) await assertWhole(next, topic)
  assert.equal(reads.length, SEGMENTS)
})

simulated('a damaged batch does not keep the other topics from its segment', async env => {
  const { store, topics, keyOf } = await quietTopics(env, 5)
  const bytes = Buffer.from((await store.get(keyOf(2)))!)
  bytes[bytes.indexOf(`${topics[0]} 2`)]! ^= 1
  await store.put(keyOf(2), [bytes])
  const next = await TestBroker.start(env, store, { options: { cacheBytes: ROOMY } })
  for (const topic of topics.slice(1)) await assertWhole(next, topic, 5)
  for (const topic of topics) await next.flushed(topic)
  assert.deepEqual(next.quarantined, [2])
})

simulated('the large batches of a busy topic leave the read-ahead to the quiet ones', async env => {
  const { store, first, topics, reads, slowly } = await quietTopics(env, 20)
  for (let n = 0; n < 20; n++) await first.produce(topics[0]!, ['x'.repeat(9000)])
  const next = await TestBroker.start(env, store, { gate: withoutFlushes(slowly()), options: { cacheBytes: 200_000 } })
  for (const topic of topics.slice(1)) await assertWhole(next, topic, 20)
  assert.equal(reads.length, 20)
})

simulated('a stop whose flushes do not end in time still writes its checkpoint', async env => {
  const written: string[] = []
  const gate = withoutFlushes((operation, key) => void (operation === 'putIfAbsent' && written.push(key)))
  const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { gate })
  await broker.produce(await broker.createTopic('slow'), ['x'])
  const { lane, committedSeq } = broker.engine
  await broker.engine.close(10_000)
  assert.ok(written.includes(laneCheckpointKey(lane.brokerId, lane.incarnation, committedSeq)))
})
