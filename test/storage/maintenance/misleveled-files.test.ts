/** Files of earlier releases in which a nested field that a row lacks says that its whole struct is null. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { noticesOf } from '../../../storage/maintenance/notices.ts'
import { uncheckedFiles } from '../../../storage/maintenance/old-formats/misleveled-files.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { deltaCommitKey } from '../../../storage/paths.ts'
import type { LeafValues } from '../../../storage/values/leaf-column.ts'
import { TypedColumns } from '../../../storage/values/typed-columns.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { location } from '../delta/support.ts'
import { TestBroker } from '../engine/support.ts'
import { withWrongChecksum } from '../parquet/wrong-checksum.ts'
import { append, batchOf, offsetsOf, read } from '../partition/support.ts'
import { levelsIn } from '../values/support.ts'

const wrong = ['{"a":{"x":1}}', '{"a":null}', '{"a":{"x":2,"y":3}}']
const right = ['{"a":{"x":4,"y":5}}']

/** Makes the commits up to `version` look like those of an earlier release. */
async function markAsUnchecked(store: MemoryStore, version: number): Promise<void> {
  for (let at = 0; at <= version; at++) {
    const key = deltaCommitKey(location, at)
    const text = Buffer.from((await store.get(key))!).toString()
    await store.put(key, [Buffer.from(text.replace(/,?"bayou\.levels":"1"/g, ''))])
  }
}

for (const [layout, sharesFiles, partitions] of [
  ['files that partitions share', true, 2],
  ['files of one partition', true, 1],
  ['a partitioned table', false, 1],
] as const) {
  test(`${layout}: a wrong file is replaced, a right one stays, and each is read once`, () => {
    const env = new SimEnv(1)
    const store = new MemoryStore({ clock: env.clock })
    const parquet = new InlineParquet()
    const merges = [mock.method(parquet, 'mergeByOffset'), mock.method(parquet, 'mergeShared')]
    const mergeCount = (): number => merges.reduce((sum, { mock }) => sum + mock.callCount(), 0)
    const start = () => TestBroker.start(env, store, { options: { cacheBytes: 0, sharesFiles }, isJson: true, parquet })
    const run = async (): Promise<void> => {
      let broker = await start()
      const topic = await broker.createTopic('orders', partitions)
      const snapshot = () => broker.engine.shard(topic)!.table.snapshot
      const paths = (): string[] =>
        snapshot()
          .files(0)
          .map(({ path }) => path)
      const flush = async (documents: string[]): Promise<void> => {
        for (let partition = 0; partition < partitions; partition++) append(broker.log(topic, partition), batchOf(documents))
        await env.clock.sleep(5000)
      }

      const mistake = mock.method(TypedColumns.prototype, 'alignLevels', (rows: number) => ({
        of: ({ levels }: LeafValues) => ({ definition: levels.slice(0, rows), repetition: null }),
      }))
      await flush(wrong)
      mistake.mock.restore()
      await flush(right)
      const before = paths()
      const { version } = snapshot()
      await broker.engine.close(1000)
      await markAsUnchecked(store, version)
      const levelsOfFirst = async () => levelsIn((await store.get(`${location}/${before[0]}`))!)['a.y']!.slice(0, 3)
      assert.deepEqual(await levelsOfFirst(), [0, 0, 2])

      broker = await start()
      await flush(right)
      const [first, second] = paths()
      assert.deepEqual(levelsIn((await store.get(`${location}/${first}`))!)['a.y']!.slice(0, 3), [1, 0, 2])
      assert.equal(second, before[1])
      assert.equal(snapshot().file(first!)!.isShared, partitions > 1)
      assert.deepEqual(offsetsOf(await read(broker.log(topic), 0)).slice(0, 3), [0, 1, 2])
      assert.deepEqual([mergeCount(), broker.warnings], [2, []])
      await broker.engine.close(1000)

      broker = await start()
      for (let i = 0; i < 17; i++) await flush(right)
      assert.deepEqual([mergeCount(), broker.warnings], [2, []])
      await broker.engine.close(1000)
    }
    return env.run(run())
  })
}

test('a damaged file is checked once it is restored, and the other files are checked meanwhile, once', () => {
  const env = new SimEnv(1)
  const store = new MemoryStore({ clock: env.clock })
  const start = () => TestBroker.start(env, store, { options: { cacheBytes: 0 }, isJson: true })
  const run = async (): Promise<void> => {
    let broker = await start()
    const topic = await broker.createTopic('orders', 1)
    const shard = () => broker.engine.shard(topic)!
    const flush = async (): Promise<void> => {
      append(broker.log(topic), batchOf(right))
      await env.clock.sleep(5000)
    }
    await flush()
    await flush()
    const earlier = mock.method(TypedColumns.prototype, 'alignLevels', rows => ({
      of: ({ levels }) => ({ definition: levels.slice(0, rows), repetition: null }),
    }))
    append(broker.log(topic), batchOf(wrong))
    await env.clock.sleep(5000)
    earlier.mock.restore()
    await flush()
    const { snapshot } = shard().table
    const [, path, misleveled, last] = snapshot.files(0).map(file => file.path)
    await broker.engine.close(1000)
    await markAsUnchecked(store, snapshot.version)
    const intact = Uint8Array.from((await store.get(`${location}/${path}`))!)
    await store.put(`${location}/${path}`, [withWrongChecksum(intact)])

    broker = await start()
    await flush()
    await env.clock.sleep(15 * 60_000)
    assert.equal(shard().table.snapshot.hasFile(misleveled!), false)
    assert.deepEqual([uncheckedFiles(shard()).map(file => file.path), noticesOf(shard().table).length], [[path, last], 1])
    const reads = [mock.method(store, 'get'), mock.method(store, 'getRange')]
    await shard().maintenance.runPass()
    assert.ok(reads.every(({ mock: { calls } }) => calls.every(call => !call.arguments[0].endsWith(last!))))
    await store.put(`${location}/${path}`, [intact])
    await env.clock.sleep(15 * 60_000)
    assert.deepEqual([uncheckedFiles(shard()), noticesOf(shard().table)], [[], []])
    await broker.engine.close(1000)
  }
  return env.run(run())
})
