/** The folder of a table, or a part of it, is deleted while the broker runs or while it is stopped: a new log is made from what is left. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordsOf } from '../../../protocol/records/record.ts'
import { InlineCheckpointEngine } from '../../support/inline-checkpoint-engine.ts'
import { DeltaTable } from '../../../storage/delta/table.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { batchesOfFile, dataFilesIn } from '../../support/table-rows.ts'
import { TestBroker, engineOptions, keysOf } from '../engine/support.ts'
import { textsOf } from '../partition/support.ts'

const parquet = new InlineParquet()
const settings = { flushIntervalMs: 1000, options: { checkpointIntervalMs: 3000, cacheBytes: 0 } }
/** The bytes of committed files stay in memory for ten minutes. */
const UNTIL_FILES_ARE_DROPPED_MS = 700_000

function simulated(name: string, body: (env: SimEnv, store: MemoryStore) => Promise<void>): void {
  test(name, () => {
    const env = new SimEnv(1)
    return env.run(body(env, new MemoryStore({ clock: env.clock })))
  })
}

/** Values in the table, as a new reader sees them. */
async function tableTexts(env: SimEnv, store: MemoryStore, sharesFiles = false): Promise<string[]> {
  const table = new DeltaTable(store, env, 'topics/orders', { checkpoints: new InlineCheckpointEngine() })
  await table.load()
  const texts: string[] = []
  for (const { path } of table.snapshot.filesFrom(0, 0)) {
    const file = (await store.get(`topics/orders/${path}`))!
    const batches = sharesFiles
      ? await batchesOfFile(parquet, file)
      : (await parquet.decode({ file, fromOffset: 0, maxBytes: 1 << 20 })).batches
    texts.push(...batches.flatMap(batch => recordsOf(batch)).map(({ value }) => Buffer.from(value!).toString()))
  }
  return texts
}

async function produceSlowly(env: SimEnv, broker: TestBroker, topic: string, texts: readonly string[]): Promise<void> {
  for (const text of texts) {
    assert.equal(await broker.produce(topic, [text]), 'durable')
    await env.clock.sleep(1000)
  }
}

simulated(
  'a folder that is removed under a running broker is a readable table again, and stays one after a restart',
  async (env, store) => {
    const first = await TestBroker.start(env, store, settings)
    const topic = await first.createTopic('orders')
    await produceSlowly(env, first, topic, ['a', 'b'])
    await env.clock.sleep(UNTIL_FILES_ARE_DROPPED_MS)
    await store.delete(await keysOf(store, 'topics/orders/'))
    await produceSlowly(env, first, topic, ['c', 'd', 'e'])
    await first.flushed(topic)
    assert.deepEqual(await tableTexts(env, store), ['c', 'd', 'e'])
    assert.ok(
      first.warnings.some(message => message.includes('the log of the table was removed')),
      first.warnings.join('\n'),
    )
    assert.deepEqual(await textsOf(first.log(topic), 0), ['c', 'd', 'e'], 'consumers get past what is gone')
    const second = await TestBroker.start(env, store, settings)
    await produceSlowly(env, second, topic, ['f'])
    await second.flushed(topic)
    assert.deepEqual(await tableTexts(env, store), ['c', 'd', 'e', 'f'])
    assert.deepEqual(await textsOf(second.log(topic), 0), ['c', 'd', 'e', 'f'])
  },
)

simulated('what was committed shortly before the folder was removed is written again from memory', async (env, store) => {
  const broker = await TestBroker.start(env, store, settings)
  const topic = await broker.createTopic('orders')
  await produceSlowly(env, broker, topic, ['a', 'b', 'c'])
  await store.delete(await keysOf(store, 'topics/orders/'))
  await produceSlowly(env, broker, topic, ['d'])
  await broker.flushed(topic)
  assert.deepEqual(await tableTexts(env, store), ['a', 'b', 'c', 'd'])
})

simulated('where only the log was removed, all files are in the new one', async (env, store) => {
  const broker = await TestBroker.start(env, store, settings)
  const topic = await broker.createTopic('orders')
  await produceSlowly(env, broker, topic, ['a', 'b', 'c'])
  await env.clock.sleep(UNTIL_FILES_ARE_DROPPED_MS)
  await store.delete(await keysOf(store, 'topics/orders/_delta_log/'))
  await produceSlowly(env, broker, topic, ['d', 'e'])
  await broker.flushed(topic)
  assert.deepEqual(await tableTexts(env, store), ['a', 'b', 'c', 'd', 'e'])
})

simulated(
  'a log without a beginning, as it was left by an earlier release, does not keep a topic from being flushed',
  async (env, store) => {
    const first = await TestBroker.start(env, store, settings)
    const topic = await first.createTopic('orders')
    await produceSlowly(env, first, topic, ['a', 'b', 'c'])
    await first.flushed(topic)
    await first.engine.close(10_000)
    const log = await keysOf(store, 'topics/orders/_delta_log/')
    await store.delete(log.slice(0, 2))
    const second = await TestBroker.start(env, store, settings)
    await produceSlowly(env, second, topic, ['d'])
    await second.flushed(topic)
    assert.deepEqual(await tableTexts(env, store), ['a', 'b', 'c', 'd'])
    assert.deepEqual(await textsOf(second.log(topic), 0), ['a', 'b', 'c', 'd'])
  },
)

for (const sharesFiles of [false, true]) {
  const layout = sharesFiles ? 'partitions share files' : 'each partition has its files'
  simulated(`a folder that is removed while no broker runs returns with what the lanes have (${layout})`, async (env, store) => {
    const keeping = { ...settings, options: { ...settings.options, sharesFiles, flushedKeptMs: 60_000 } }
    const first = await TestBroker.start(env, store, keeping)
    const topic = await first.createTopic('orders', 2)
    await produceSlowly(env, first, topic, ['a', 'b'])
    await env.clock.sleep(UNTIL_FILES_ARE_DROPPED_MS)
    await first.produce(topic, ['x'], 1)
    // The segments of the first records are collected.
    await produceSlowly(env, first, topic, ['c', 'd', 'e', 'f', 'g', 'h'])
    await first.engine.close(10_000)
    await store.delete(await keysOf(store, 'topics/orders/'))
    const second = await TestBroker.start(env, store, keeping)
    await env.clock.sleep(1000)
    assert.deepEqual((await tableTexts(env, store, sharesFiles)).join(''), sharesFiles ? 'cdefghx' : 'cdefgh', 'nobody had to ask for it')
    assert.equal((await textsOf(second.log(topic), 0)).join(''), 'cdefgh', 'consumers pass what is gone')
    assert.deepEqual(await textsOf(second.log(topic, 1), 0), ['x'])
    const message = 'the table of a topic was removed from the store and is made anew with what is left'
    assert.deepEqual(second.fields.get(message)?.['missing'], ['partition 0: 0 to 1'])
    await produceSlowly(env, second, topic, ['i'])
    await second.flushed(topic)
    assert.equal(second.log(topic).highWatermark, 9)
    const third = await TestBroker.start(env, store, keeping)
    assert.equal((await textsOf(third.log(topic), 0)).join(''), 'cdefghi')
    assert.equal(third.fields.get(message), undefined)
  })
}

simulated('the folder of a JSON topic that is removed while no broker runs returns with what the lanes have', async (env, store) => {
  const keeping = { ...settings, isJson: true, options: { ...settings.options, flushedKeptMs: 60_000 } }
  const texts = ['{"n":1}', '{"n":2,"more":{"a":true}}']
  const first = await TestBroker.start(env, store, keeping)
  const topic = await first.createTopic('orders')
  await produceSlowly(env, first, topic, texts)
  await first.engine.close(10_000)
  await store.delete(await keysOf(store, 'topics/orders/'))
  const second = await TestBroker.start(env, store, keeping)
  await env.clock.sleep(1000)
  assert.deepEqual(second.warnings, ['the table of a topic was removed from the store and is made anew with what is left'])
  assert.deepEqual(await textsOf(second.log(topic), 0), texts)
  await produceSlowly(env, second, topic, ['{"n":3}'])
  await second.flushed(topic)
  assert.deepEqual(await textsOf((await TestBroker.start(env, store, keeping)).log(topic), 0), [...texts, '{"n":3}'])
})

simulated(
  'a log that is removed while no broker runs is made anew with the files in the folder, without merged ones',
  async (env, store) => {
    const maintenance = { ...engineOptions.maintenance, mergesFiles: true }
    // A merge needs eight times the size of its largest file, which is about 1,000 bytes.
    const merging = { ...settings, segment: { bytes: 10_000, ms: Infinity }, options: { ...settings.options, maintenance } }
    const first = await TestBroker.start(env, store, merging)
    const topic = await first.createTopic('orders', 2)
    const texts = Array.from({ length: 40 }, (_, n) => `${n}`)
    await produceSlowly(env, first, topic, texts)
    await first.produce(topic, ['x'], 1)
    await first.flushed(topic, 1)
    const { table } = first.engine.shard(topic)!
    const [oldest] = table.snapshot.files(0)
    assert.ok(table.snapshot.fileCount < 41, 'some are merged')
    await first.engine.close(10_000)
    await store.delete(await keysOf(store, 'topics/orders/_delta_log/'))
    const second = await TestBroker.start(env, store, settings)
    assert.deepEqual(await textsOf(second.log(topic), 0), texts)
    assert.deepEqual(await textsOf(second.log(topic, 1), 0), ['x'])
    await produceSlowly(env, second, topic, ['last'])
    await second.flushed(topic)
    assert.deepEqual(await tableTexts(env, store), [...texts, 'last'])
    await second.engine.close(10_000)

    // What is gone for good is named, and consumers pass it.
    const gone: string[] = []
    for (const { key } of await dataFilesIn(store, 'topics/orders')) {
      const { slices } = await parquet.offsetRange({ file: (await store.get(key))!, withSlices: true })
      if (slices!.some(({ partition, firstOffset }) => partition === 0 && firstOffset <= oldest!.last)) gone.push(key)
    }
    await store.delete([...gone, ...(await keysOf(store, 'topics/orders/_delta_log/'))])
    const third = await TestBroker.start(env, store, settings)
    assert.deepEqual(await textsOf(third.log(topic), 0), [...texts.slice(oldest!.last + 1), 'last'])
    assert.deepEqual(third.fields.get('the table of a topic was removed from the store and is made anew with what is left'), {
      topic: 'orders',
      location: 'topics/orders',
      files: third.engine.shard(topic)!.table.snapshot.fileCount,
      missing: [`partition 0: 0 to ${oldest!.last}`],
      mayLack: 'rows that other programs have written, and one of two files whose offsets interleave',
      advice: 'See "Lost objects" in docs/DISASTER-RECOVERY.md.',
    })
    assert.match(third.engine.shard(topic)!.table.incidents[0]!.text, /^the table of a topic was removed .*missing: .*mayLack: rows/)
  },
)
