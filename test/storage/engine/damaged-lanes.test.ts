/** Starts after objects under lanes/ were deleted or damaged: what is left is served, and no offset is assigned a second time (P2). */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { logStartAppId } from '../../../storage/delta/app-ids.ts'
import { readCommit } from '../../../storage/delta/load.ts'
import { LOST_OFFSETS_MAX } from '../../../storage/recovery/lost-offsets.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { laneCheckpointPrefix, laneSegmentKey } from '../../../storage/paths.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { foreign } from '../delta/support.ts'
import { batchOf, offsetsOf, read } from '../partition/support.ts'
import { TestBroker, keysOf } from './support.ts'

const never = { flushIntervalMs: 1_000_000 }
const simulated = (name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void => {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

/** Writes each text into a segment of its own. */
async function segments(broker: TestBroker, topic: string, texts: readonly string[], partition = 0): Promise<void> {
  for (const text of texts) assert.equal(await broker.produce(topic, [text], partition), 'durable')
}

/** A broker whose process can be killed: its store calls have no effect any more, and no end. */
async function mortal(env: SimEnv, store: MemoryStore, settings: Parameters<typeof TestBroker.start>[2] = never) {
  let isDead = false
  const gate = (): Promise<void> | undefined => (isDead ? new Promise(() => undefined) : undefined)
  const broker = await TestBroker.start(env, store, { ...settings, gate })
  return { broker, kill: () => (isDead = true) }
}

const key = (broker: TestBroker, seq: number): string => laneSegmentKey(1, broker.engine.incarnation, seq)
const isLoss = (warning: string): boolean => /\blost\b|missing/.test(warning)

simulated('a segment that is missing costs its records alone', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store)
  const topic = await first.createTopic('orders', 3)
  await segments(first, topic, ['a', 'b', 'c', 'd', 'e'])
  await segments(first, topic, ['x'], 1)
  kill()
  await store.delete([key(first, 2)])

  const second = await TestBroker.start(env, store, never)
  assert.ok(second.warnings.some(isLoss))
  assert.deepEqual(offsetsOf(await read(second.log(topic), 0)), [0, 1, 3, 4])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 2)), [3, 4])
  await segments(second, topic, ['f'])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 5)), [5], 'its end is known from later segments')
  assert.equal(second.log(topic, 2).highWatermark, LOST_OFFSETS_MAX, 'the first records may have been in the missing segment')

  await second.flushed(topic)
  await second.engine.checkpoint()
  const third = await TestBroker.start(env, store, never)
  assert.equal(third.warnings.some(isLoss), false, 'a loss is reported once')
  assert.deepEqual(offsetsOf(await read(third.log(topic), 0)), [0, 1, 3, 4, 5])
  assert.equal(third.log(topic, 2).highWatermark, LOST_OFFSETS_MAX)
})

simulated('a segment with a damaged index is kept, and the partition goes on behind what it may have held', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store)
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a', 'b', 'c'])
  kill()
  const bytes = (await store.get(key(first, 2)))!
  await store.put(key(first, 2), [bytes.subarray(0, 120)])

  const second = await TestBroker.start(env, store, never)
  assert.deepEqual(await keysOf(store, 'quarantine/'), [`quarantine/${key(first, 2)}`])
  const log = second.log(topic)
  assert.deepEqual(offsetsOf(await read(log, 0)), [0, 1])
  assert.equal(log.highWatermark, 2 + LOST_OFFSETS_MAX)
  const gap = await read(log, 2)
  assert.ok(gap.kind === 'records' && gap.bytes > 0, 'a consumer gets past the gap')
  await segments(second, topic, ['d'])
  assert.deepEqual(offsetsOf(await read(log, 2)), [2 + LOST_OFFSETS_MAX])
  await second.flushed(topic)
  assert.deepEqual(offsetsOf(await read(log, 0)), [0, 1, 2 + LOST_OFFSETS_MAX])
})

simulated('a segment that was cut off behind its index loses the bytes, not the offsets', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store)
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a', 'b', 'c'])
  kill()
  const bytes = (await store.get(key(first, 1)))!
  await store.put(key(first, 1), [bytes.subarray(0, -3)])
  const second = await TestBroker.start(env, store, { flushIntervalMs: 100 })
  await segments(second, topic, ['d'])
  await second.flushed(topic)
  assert.deepEqual(second.quarantined, [1])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 2)), [2, 3])
})

simulated('an idempotent producer goes on although its last batch is lost', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store)
  const topic = await first.createTopic('orders')
  const append = async (broker: TestBroker, baseSequence: number): Promise<string> => {
    const log = broker.log(topic)
    const outcome = log.append(batchOf(['x'], { producerId: 7, producerEpoch: 0, baseSequence }), { origin: 'client' })
    if (outcome.kind !== 'appended') return outcome.kind
    return await new Promise(resolve => log.whenDurable(outcome.lastOffset, resolve))
  }
  for (const sequence of [0, 1, 2]) assert.equal(await append(first, sequence), 'durable')
  kill()
  await store.put(key(first, 2), [Buffer.from('garbage')])
  const second = await TestBroker.start(env, store, never)
  assert.equal(await append(second, 3), 'durable')
})

simulated('without the checkpoints of its last lane, a broker starts from what is left', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store)
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a'])
  kill()
  const { broker: second, kill: killSecond } = await mortal(env, store)
  await segments(second, topic, ['b', 'c'])
  killSecond()
  await store.delete(await keysOf(store, laneCheckpointPrefix(1, second.engine.incarnation)))
  const third = await TestBroker.start(env, store, never)
  assert.ok(third.warnings.some(isLoss))
  assert.deepEqual(offsetsOf(await read(third.log(topic), 0)), [0, 1, 2])
  assert.ok(third.log(topic).highWatermark >= LOST_OFFSETS_MAX)
})

simulated('without any lane, everything that is in tables is served, and offsets go on behind it', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store, { flushIntervalMs: 50 })
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a', 'b'])
  await first.flushed(topic)
  kill()
  await store.delete(await keysOf(store, 'lanes/'))
  const second = await TestBroker.start(env, store, { flushIntervalMs: 50 })
  assert.ok(second.warnings.some(isLoss))
  assert.deepEqual(offsetsOf(await read(second.log(topic), 0)), [0, 1])
  await segments(second, topic, ['c'])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 2 + LOST_OFFSETS_MAX)), [2 + LOST_OFFSETS_MAX])
})

simulated('without any lane, a partition begins where its table has noted the last deletion', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store, { flushIntervalMs: 50 })
  const topic = await first.createTopic('orders', 2)
  for (const partition of [0, 1]) await segments(first, topic, ['a', 'b', 'c'], partition)
  await first.flushed(topic, 1)
  assert.equal((await first.engine.deleteRecords(topic, 0, 2)).kind, 'deleted')
  await env.clock.sleep(60_000)
  kill()
  await store.delete(await keysOf(store, 'lanes/'))
  const second = await TestBroker.start(env, store, never)
  assert.deepEqual([second.log(topic).logStartOffset, second.log(topic, 1).logStartOffset], [2, 0])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 2)), [2])
})

simulated('a noted deletion hides no rows whose offsets were assigned again after an unnoticed loss', async (env, store) => {
  const often = { flushIntervalMs: 20 }
  const first = await mortal(env, store, often)
  const topic = await first.broker.createTopic('orders')
  await segments(first.broker, topic, ['a', 'b', 'c'])
  await env.clock.sleep(60_000)
  first.kill()

  const second = await mortal(env, store)
  await env.clock.sleep(60_000)
  const old = new Map<string, Uint8Array>()
  for (const at of await keysOf(store, 'lanes/')) old.set(at, (await store.get(at))!)
  // The open transaction keeps the later records out of the table.
  second.broker
    .log(topic)
    .append(batchOf(['t'], { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }), { origin: 'client' })
  await segments(second.broker, topic, ['e', 'f', 'g', 'h'])
  assert.equal((await second.broker.engine.deleteRecords(topic, 0, 8)).kind, 'deleted')
  await env.clock.sleep(3000)
  second.kill()
  await store.delete(await keysOf(store, 'lanes/'))
  for (const [at, bytes] of old) await store.put(at, [bytes])

  const third = await mortal(env, store, often)
  await segments(third.broker, topic, ['x', 'y'])
  await env.clock.sleep(60_000)
  third.kill()
  await store.delete(await keysOf(store, 'lanes/'))
  const fourth = await TestBroker.start(env, store, never)
  assert.deepEqual(offsetsOf(await read(fourth.log(topic), 3)), [3, 4])
})

simulated("a broker starts although the noted deletion and another program's rows lie beyond the flushed offsets", async (env, store) => {
  const { broker: first, kill } = await mortal(env, store, { flushIntervalMs: 50 })
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a'])
  await env.clock.sleep(60_000)
  kill()
  const { location, snapshot } = first.engine.shard(topic)!.table
  const [add] = (await readCommit(store, location, snapshot.version))!.adds
  const stats = add!.stats!.replaceAll(/(?<="m(in|ax)Values":[^}]*"offset":)0/g, '1000')
  await store.put(`${location}/other.parquet`, [(await store.get(`${location}/${add!.path}`))!])
  const change = {
    removes: [{ path: add!.path, dataChange: false }],
    adds: [{ ...add!, path: 'other.parquet', stats, tags: undefined, dataChange: false }],
    txns: [{ appId: logStartAppId(topic, 0), version: LOST_OFFSETS_MAX }],
  }
  await foreign(store, snapshot.version + 1, change, 'OPTIMIZE')
  await store.delete(await keysOf(store, 'lanes/'))
  assert.equal((await TestBroker.start(env, store, never)).log(topic).logStartOffset, 1)
})

simulated('with an older copy of the lanes, everything that is in tables is served, and offsets go on behind it', async (env, store) => {
  const { broker: first, kill } = await mortal(env, store, { flushIntervalMs: 20 })
  const topic = await first.createTopic('orders')
  await segments(first, topic, ['a'])
  const old = new Map<string, Uint8Array>()
  for (const at of await keysOf(store, 'lanes/')) old.set(at, (await store.get(at))!)
  await segments(first, topic, ['b', 'c'])
  await first.flushed(topic)
  kill()
  await store.delete(await keysOf(store, 'lanes/'))
  for (const [at, bytes] of old) await store.put(at, [bytes])
  const second = await TestBroker.start(env, store, never)
  assert.ok(second.warnings.some(isLoss))
  assert.deepEqual(offsetsOf(await read(second.log(topic), 0)), [0, 1, 2])
  await segments(second, topic, ['d'])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 3 + LOST_OFFSETS_MAX)), [3 + LOST_OFFSETS_MAX])
})
