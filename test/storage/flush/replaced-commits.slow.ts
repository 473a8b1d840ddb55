/**
 * Another writer replaces the commit of a flush some time after we wrote and read it, as Spark on S3 does with its default log store. In
 * the end every record is in the table exactly once (P4), whichever process stops in between.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { encodeStats } from '../../../storage/delta/stats.ts'
import { removalOf } from '../../../storage/maintenance/rewriting.ts'
import { bodyBytes } from '../../../storage/objects/keys.ts'
import { REPLACEABLE_MS } from '../../../storage/delta/recent-commits.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { SparkWriter } from '../../support/spark-writer.ts'
import { TestBroker, engineOptions, keysOf } from '../engine/support.ts'
import { offsetsOf, read } from '../partition/support.ts'

const parquet = new InlineParquet()
const strayStats = '{"numRecords":1,"nullCount":{"offset":1}}'
/** Rows without an offset, as others append them. */
const stray = (name: string) => ({
  adds: [
    {
      path: `${name}.parquet`,
      partitionValues: {},
      size: 1,
      modificationTime: 1,
      dataChange: true,
      stats: strayStats,
    },
  ],
})

function simulated(name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

/** Offsets of partition 0 in the table, as a new reader sees them. */
async function offsetsInTable(env: SimEnv, store: MemoryStore, location: string): Promise<number[]> {
  const table = new DeltaTable(store, env, location, { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  const offsets: number[] = []
  // Files without statistics count, too: readers look into them.
  for (const file of table.snapshot.files(0)) {
    const { batches } = await parquet.decode({ file: (await store.get(`${location}/${file.path}`))!, fromOffset: 0, maxBytes: 1 << 20 })
    offsets.push(...batches.flatMap(batch => recordsOf(batch)).map(({ offset }) => offset))
  }
  return offsets.sort((a, b) => a - b)
}

simulated('a flush that is replaced after it was read back is in the table all the same', async (env, store) => {
  const broker = await TestBroker.start(env, store, { flushIntervalMs: 1000, options: { checkpointIntervalMs: 500 } })
  const topic = await broker.createTopic('orders')
  await broker.produce(topic, ['a'])
  await broker.flushed(topic)
  const spark = new SparkWriter(store, env.clock, 'topics/orders')
  const writing = spark.commit(stray('theirs'), 3000)
  for (const text of ['b', 'c', 'd', 'e', 'f', 'g']) {
    await broker.produce(topic, [text])
    await env.clock.sleep(1000)
  }
  await writing
  assert.equal(spark.replaced.length, 1)
  await env.clock.sleep(120_000)
  assert.deepEqual(await offsetsInTable(env, store, 'topics/orders'), [0, 1, 2, 3, 4, 5, 6])
  assert.deepEqual(offsetsOf(await read(broker.log(topic), 0)), [0, 1, 2, 3, 4, 5, 6])
})

simulated('what was replaced while no broker ran is found by the next one, also in a topic that is at rest', async (env, store) => {
  let killed = false
  const gate = (): Promise<void> | void => (killed ? new Promise(() => undefined) : undefined)
  const options = { checkpointIntervalMs: 500 }
  const first = await TestBroker.start(env, store, { flushIntervalMs: 100, options, gate })
  const topic = await first.createTopic('orders')
  await first.produce(topic, ['a'])
  await first.flushed(topic)
  const spark = new SparkWriter(store, env.clock, 'topics/orders')
  const writing = spark.commit(stray('theirs'), 5000)
  await env.clock.sleep(10)
  for (const text of ['b', 'c', 'd']) {
    await first.produce(topic, [text])
    await first.flushed(topic)
  }
  await env.clock.sleep(2000)
  killed = true
  await writing
  assert.equal(spark.replaced.length, 1)
  const second = await TestBroker.start(env, store, { flushIntervalMs: 100, options })
  assert.deepEqual(offsetsOf(await read(second.log(topic), 0)), [0, 1, 2, 3])
  assert.deepEqual(await offsetsInTable(env, store, 'topics/orders'), [0, 1, 2, 3])
})

simulated('a broker that only reads has the records of a replaced commit, and writes nothing', async (env, store) => {
  let killed = false
  const gate = (): Promise<void> | void => (killed ? new Promise(() => undefined) : undefined)
  const first = await TestBroker.start(env, store, { flushIntervalMs: 100, gate })
  const topic = await first.createTopic('orders')
  for (const text of ['a', 'b', 'c']) {
    await first.produce(topic, [text])
    await first.flushed(topic)
  }
  await first.engine.checkpoint()
  killed = true
  await store.put('topics/orders/_delta_log/00000000000000000002.json', [Buffer.from('{"commitInfo":{"engineInfo":"Spark"}}\n')])
  const writes: string[] = []
  const reader = await TestBroker.start(env, store, {
    isReadOnly: true,
    gate: (operation, key) => {
      if (operation === 'put' || operation === 'putIfAbsent' || operation === 'delete') writes.push(`${operation} ${key}`)
    },
  })
  assert.deepEqual(offsetsOf(await read(reader.log(topic), 0)), [0, 1, 2])
  await env.clock.sleep(2 * REPLACEABLE_MS)
  assert.deepEqual(offsetsOf(await read(reader.log(topic), 0)), [0, 1, 2])
  assert.deepEqual(writes, [])
})

simulated('two flushes between two checkpoints of the lane, of which one is replaced after a crash', async (env, store) => {
  let killed = false
  const gate = (): Promise<void> | void => (killed ? new Promise(() => undefined) : undefined)
  const first = await TestBroker.start(env, store, { flushIntervalMs: 100, gate })
  const topic = await first.createTopic('orders')
  for (const text of ['a', 'b', 'c']) {
    await first.produce(topic, [text])
    await first.flushed(topic)
  }
  killed = true
  await store.put('topics/orders/_delta_log/00000000000000000002.json', [Buffer.from('{"commitInfo":{"engineInfo":"Spark"}}\n')])
  const second = await TestBroker.start(env, store, { flushIntervalMs: 100 })
  await second.flushed(topic)
  assert.deepEqual(await offsetsInTable(env, store, 'topics/orders'), [0, 1, 2])
  assert.deepEqual(offsetsOf(await read(second.log(topic), 0)), [0, 1, 2])
})

simulated('a flush costs one small read more than without such writers, and a table at rest nothing', async (env, store) => {
  const requests = new Map<string, number>()
  const gate = (operation: string, key: string): void => {
    const place = key.startsWith('lanes/')
      ? key.includes('checkpoints')
        ? 'checkpoint'
        : 'segment'
      : key.startsWith('topics/')
        ? 'table'
        : 'other'
    requests.set(`${operation} ${place}`, (requests.get(`${operation} ${place}`) ?? 0) + 1)
  }
  const broker = await TestBroker.start(env, store, { flushIntervalMs: 1000, gate, options: { checkpointIntervalMs: 3000 } })
  const topic = await broker.createTopic('orders')
  const produce = async (seconds: number): Promise<void> => {
    for (let n = 0; n < seconds; n++) {
      await broker.produce(topic, ['a'])
      await env.clock.sleep(1000)
    }
  }
  await produce(65)
  requests.clear()
  const before = broker.engine.shard(topic)!.table.snapshot.version
  await produce(30)
  const flushes = broker.engine.shard(topic)!.table.snapshot.version - before
  const perFlush = (what: string): number => Math.round(((requests.get(what) ?? 0) / flushes) * 10) / 10
  // Data file and commit are written, the file is looked for; the commit is read back twice, a few hundred bytes each time.
  assert.deepEqual([perFlush('put table'), perFlush('putIfAbsent table'), perFlush('head table')], [1, 1, 1])
  assert.deepEqual([perFlush('getRange table'), perFlush('get table')], [2, 0])
  assert.ok(perFlush('putIfAbsent segment') <= 1.1, `${perFlush('putIfAbsent segment')} segments for each record`)
  await env.clock.sleep(3 * REPLACEABLE_MS)
  requests.clear()
  await env.clock.sleep(3 * REPLACEABLE_MS)
  assert.deepEqual([...requests], [])
})

test('brokers that are killed beside a writer that replaces commits leave every record in the table once', async () => {
  const firstSeed = Number(process.env['FUZZ_SEED'] ?? 1)
  const seeds = Number(process.env['SPARK_SEEDS'] ?? 20)
  const seen = { replaced: 0, merges: 0 }
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const env = new SimEnv(seed)
    try {
      const { replaced, merges } = await env.run(lives(env), 3_600_000)
      seen.replaced += replaced
      seen.merges += merges
    } catch (error) {
      throw new Error(`FUZZ_SEED=${seed} SPARK_SEEDS=1 node --test test/storage/flush/replaced-commits.slow.ts`, { cause: error })
    }
  }
  assert.ok(seeds < 20 || (seen.replaced > seeds && seen.merges > 0), JSON.stringify(seen))
})

/** Merges some files of the table as Spark's OPTIMIZE does, and gives up if they are gone when it looks for the last time. */
async function optimize(env: SimEnv, store: MemoryStore, spark: SparkWriter, name: string): Promise<void> {
  const table = new DeltaTable(store, env, 'topics/orders', { checkpoints: new InlineCheckpointEngine() })
  const files = [...(await table.load()).filesFrom(0, 0)]
  const inputs = files.slice(env.below(files.length)).slice(0, 2 + env.below(3))
  if (inputs.length < 2) return
  const {
    parquet: body,
    minOffset,
    maxOffset,
    rows,
  } = await parquet.mergeByOffset({
    files: await Promise.all(inputs.map(async ({ path }) => (await store.get(`topics/orders/${path}`))!)),
    partitionColumn: 0,
    compression: 'none',
  })
  const path = `${name}.parquet`
  await store.put(`topics/orders/${path}`, body!)
  const stats = encodeStats({ numRecords: rows, minOffset, maxOffset, partitions: { min: 0, max: 0 } })
  const add = { path, partitionValues: {}, size: bodyBytes(body!), modificationTime: 1, dataChange: false, stats }
  const isRight = async (): Promise<boolean> => {
    await table.poll()
    return inputs.every(input => table.snapshot.hasFile(input.path))
  }
  await spark.commit({ removes: inputs.map(input => removalOf(input, false, 1)), adds: [add] }, env.below(3000), undefined, isRight)
  // It does not merge rows that are there twice until a broker has noticed that.
  await env.clock.sleep(10_000)
}

/** Brokers one after the other, and a writer beside them. Resolves to the number of commits that it replaced, and of merges in the log. */
async function lives(env: SimEnv): Promise<{ replaced: number; merges: number }> {
  const store = new MemoryStore({ clock: env.clock })
  const maintenance = { ...engineOptions.maintenance, mergesFiles: env.oneIn(2) }
  const options = { checkpointIntervalMs: 200 + env.below(3000), cacheBytes: env.below(2000), maintenance }
  // Files are merged by threes.
  const segment = { bytes: 8000, ms: Infinity }
  const flushIntervalMs = 50 + env.below(env.oneIn(2) ? 100 : 1000)
  const acked = new Set<number>()
  let topic = ''
  let isOver = false
  const spark = new SparkWriter(store, env.clock, 'topics/orders')
  const writer = (async () => {
    for (let n = 0; !isOver; n++) {
      await env.clock.sleep(env.below(3000))
      if ((await store.head('topics/orders/_delta_log/00000000000000000000.json')) === null) continue
      if (env.oneIn(3)) await optimize(env, store, spark, `part-${n}`)
      else await spark.commit(stray(`theirs${n}`), env.below(env.oneIn(4) ? 20_000 : 1500))
    }
  })()
  const count = 2 + env.below(4)
  for (let life = 0; life < count; life++) {
    let killed = false
    let stepsLeft = life === count - 1 ? Infinity : 50 + env.below(400)
    const gate = async (): Promise<void> => {
      killed ||= --stepsLeft < 0
      await (killed ? new Promise(() => undefined) : env.clock.sleep(1 + env.below(20)))
    }
    const starting = TestBroker.start(env, store, { flushIntervalMs, segment, options, gate })
    const broker = await Promise.race([starting, env.clock.sleep(20_000)])
    if (broker === undefined) continue
    if (topic === '') topic = await broker.createTopic('orders')
    const endMs = env.nowMs + 3000 + env.below(20_000)
    while (!killed && env.nowMs < endMs) {
      const offset = broker.log(topic).logEndOffset
      const produced = await Promise.race([broker.produce(topic, [`${offset}`]), env.clock.sleep(2000)])
      if (produced === 'durable') acked.add(offset)
      await env.clock.sleep(env.below(env.oneIn(10) ? 5000 : 300))
    }
    if (life < count - 1) continue
    isOver = true
    await writer
    await env.clock.sleep(2 * REPLACEABLE_MS)
    const all = Array.from({ length: broker.log(topic).highWatermark }, (_, offset) => offset)
    assert.ok([...acked].every(offset => offset < all.length))
    assert.deepEqual(await offsetsInTable(env, store, 'topics/orders'), all)
    const seen: number[] = []
    while (seen.length < all.length) seen.push(...(offsetsOf(await read(broker.log(topic), seen.length)) as number[]))
    assert.deepEqual(seen, all)
  }
  let merges = 0
  for (const key of await keysOf(store, 'topics/orders/_delta_log/'))
    if (Buffer.from((await store.get(key))!).includes('"operation":"OPTIMIZE"')) merges++
  return { replaced: spark.replaced.length, merges }
}
