/** Merging of small files: how many are left, and that consumers read the same records as before. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attributes, isControl, iterateBatches, lastOffset } from '../../../protocol/records/batch.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import { FaultyStore } from '../../support/faulty-store.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { StoredPartitionLog } from '../../../storage/partition/log.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { sharedFilesOf } from '../../support/snapshot-files.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'
import { batchOf, config } from '../partition/support.ts'

/** Values of committed records by offset, read from the table alone. */
async function consume(log: StoredPartitionLog): Promise<Map<number, string>> {
  const values = new Map<number, string>()
  for (let next = 0; next < log.highWatermark;) {
    const outcome = await log.read({ fromOffset: next, maxBytes: 3000, atLeastOne: true, isolation: 'readCommitted' })
    assert.ok(outcome.kind === 'records' && outcome.source === 'table' && outcome.bytes > 0, outcome.kind)
    for (const chunk of outcome.chunks) {
      for (const { start } of iterateBatches(chunk)) {
        for (const { offset, value } of isControl(attributes(chunk, start)) ? [] : recordsOf(chunk, start)) {
          assert.ok(offset >= next && !values.has(offset), `${offset} comes twice or too late`)
          values.set(offset, Buffer.from(value!).toString())
        }
        next = lastOffset(chunk, start) + 1
      }
    }
  }
  return values
}

test('files of transactions that overlap all the time are merged as those of a plain topic are', () => {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const run = async (): Promise<void> => {
    const options = { cacheBytes: 0, maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
    const broker = await TestBroker.start(env, store, { options, flushIntervalMs: 10 })
    const topic = await broker.createTopic('orders')
    const log = broker.log(topic)
    const written = new Map<number, string>()
    const durable = (offset: number): Promise<unknown> => new Promise(resolve => log.whenDurable(offset, resolve))
    const sequences = [0, 0, 0]
    const end = async (producerId: number): Promise<void> => {
      const marker = log.appendMarker({ producerId, producerEpoch: 0, coordinatorEpoch: 1, committed: true })
      assert.ok(marker.kind === 'appended')
      await durable(marker.lastOffset)
    }
    // Each transaction writes to three flushes, and two others are open when it ends.
    for (let n = 0; n < 200; n++) {
      for (const producerId of sequences.keys()) {
        const value = `${n} of ${producerId}`
        const batch = batchOf([value], { producerId, producerEpoch: 0, baseSequence: sequences[producerId]!++, transactional: true })
        const appended = log.append(batch, { origin: 'client' })
        assert.ok(appended.kind === 'appended')
        written.set(appended.baseOffset, value)
      }
      await end(n % 3)
      await env.clock.sleep(15)
    }
    for (const producerId of sequences.keys()) await end(producerId)
    await broker.flushed(topic)
    await env.clock.sleep(1000)
    const { snapshot } = broker.engine.shard(topic)!.table
    assert.ok(snapshot.fileCount < 50, `${snapshot.fileCount} files after ${snapshot.version} commits`)
    assert.deepEqual(await consume(log), written)
    await broker.engine.close(10_000)
  }
  return env.run(run())
})

for (const partitions of [1, 3]) {
  test(`a table of ${partitions} partitions that has gone quiet is merged, but its large file not for every few records`, () => {
    const env = new SimEnv(1)
    const run = async (): Promise<void> => {
      const options = { maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
      const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { options })
      const topic = await broker.createTopic('orders', partitions)
      const { table } = broker.engine.shard(topic)!
      const filesAfter = async (flushes: number, records: number): Promise<number[]> => {
        for (let n = 0; n < flushes; n++) {
          const values = Array.from({ length: records }, () => env.uuid())
          await Promise.all(Array.from({ length: partitions }, (_, partition) => broker.produce(topic, values, partition)))
          await env.clock.sleep(20_000)
        }
        const busy = table.snapshot.fileCount
        await env.clock.sleep(300_000)
        return [busy, table.snapshot.fileCount]
      }
      assert.deepEqual(await filesAfter(10, 200), [10, 1])
      assert.deepEqual(await filesAfter(4, 1), [5, 2])
      assert.equal(table.checkpoint.version, 11, 'the first merge has a checkpoint; the commits after it are too few for another')
    }
    return env.run(run())
  })
}

for (const [what, rule, files] of [
  ['merge', { prefix: 'topics/orders/data/', fromMs: 250_000 }, 10],
  ['checkpoint', { prefix: 'topics/orders/_delta_log/00000000000000000011.checkpoint' }, 1],
] as const) {
  test(`the ${what} of a quiet table is made up for after the store has failed for a while`, () => {
    const env = new SimEnv(1)
    const run = async (): Promise<void> => {
      const store = new FaultyStore(new MemoryStore({ clock: env.clock }), env, [{ ...rule, failBefore: 1, untilMs: 900_000 }])
      const options = { maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
      const broker = await TestBroker.start(env, store, { options })
      const topic = await broker.createTopic('orders')
      const { table } = broker.engine.shard(topic)!
      for (let n = 0; n < 10; n++) {
        await broker.produce(topic, [env.uuid()])
        await env.clock.sleep(20_000)
      }
      await env.clock.sleep(890_000 - env.nowMs)
      assert.equal(table.snapshot.fileCount, files)
      assert.ok(table.checkpoint.version < 11)
      await env.clock.sleep(300_000)
      assert.equal(table.snapshot.fileCount, 1)
      assert.ok(table.checkpoint.version >= 10)
    }
    return env.run(run())
  })
}

test('a quiet table does not get a merged file each minute while the store denies its commit', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const inner = new MemoryStore({ clock: env.clock })
    const denied = { prefix: 'topics/orders/_delta_log/', operations: ['putIfAbsent'], failBefore: 1, error: 'denied' } as const
    const options = { maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
    const broker = await TestBroker.start(env, new FaultyStore(inner, env, [{ ...denied, fromMs: 250_000 }]), { options })
    const topic = await broker.createTopic('orders')
    for (let n = 0; n < 10; n++) {
      await broker.produce(topic, [env.uuid()])
      await env.clock.sleep(20_000)
    }
    await env.clock.sleep(1_200_000)
    assert.equal((await inner.list('topics/orders/data/')).length, 11)
  }
  return env.run(run())
})

test('large merges give way while producers wait, and are made up for without further commits', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const options = { backlogBytesMax: 5000, maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
    const segment = { ...config.segment, bytes: 40_000 }
    const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { options, segment })
    const topic = await broker.createTopic('orders', 2)
    const { table } = broker.engine.shard(topic)!
    const sharedFiles = (): number => sharedFilesOf(table.snapshot).length
    for (let n = 0; n < 150; n++) {
      await Promise.all([0, 1].map(partition => broker.produce(topic, ['x'.repeat(4000)], partition)))
      await new Promise<void>(resolve => broker.engine.whenRoom(resolve))
    }
    assert.equal(sharedFiles(), 150)
    await env.clock.sleep(90_000)
    assert.ok(sharedFiles() <= 2, `${sharedFiles()} files are not arranged`)
  }
  return env.run(run())
})

test('large merges give way while a consumer catches up from the lane, but not for more than a minute', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const laneRetention = { bytesMax: 10_000_000, ageMaxMs: 3_600_000, requestBytesMin: 1, cacheBytes: 40_000 }
    const options = { cacheBytes: 0, laneRetention, maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
    const segment = { ...config.segment, bytes: 40_000 }
    const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { options, segment })
    const topic = await broker.createTopic('orders', 2)
    const { table } = broker.engine.shard(topic)!
    const sharedFiles = (): number => sharedFilesOf(table.snapshot).length
    let fromOffset = 0
    const readOn = () => broker.log(topic).read({ fromOffset: fromOffset++, maxBytes: 1, atLeastOne: true, isolation: 'readUncommitted' })
    for (let n = 0; n < 150; n++) {
      await Promise.all([0, 1].map(partition => broker.produce(topic, ['x'.repeat(4000)], partition)))
      await broker.flushed(topic)
      if (n >= 5 && n % 2 === 0) await readOn()
    }
    assert.equal(sharedFiles(), 150)
    for (let second = 0; second < 70; second++) await Promise.all([readOn(), env.clock.sleep(1000)])
    assert.ok(sharedFiles() < 150, 'no file was merged')
  }
  return env.run(run())
})

test('merges keep up with the flushes beside a consumer that stays behind', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const laneRetention = { bytesMax: 10_000_000, ageMaxMs: 3_600_000, requestBytesMin: 1, cacheBytes: 40_000 }
    const options = { cacheBytes: 0, laneRetention, maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
    const segment = { ...config.segment, bytes: 40_000 }
    const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { options, segment })
    const topic = await broker.createTopic('orders', 2)
    const read = fromOffset => broker.log(topic).read({ fromOffset, maxBytes: 1, atLeastOne: true, isolation: 'readUncommitted' })
    for (let n = 0; n < 200; n++) {
      await Promise.all([0, 1].map(partition => broker.produce(topic, ['x'.repeat(4000)], partition)))
      await Promise.all([broker.flushed(topic), env.clock.sleep(600)])
      if (n >= 5) assert.equal((await read(n - 5)).source, 'lane')
    }
    const { length } = sharedFilesOf(broker.engine.shard(topic)!.table.snapshot)
    assert.ok(length < 32, `${length} files are not merged`)
  }
  return env.run(run())
})
