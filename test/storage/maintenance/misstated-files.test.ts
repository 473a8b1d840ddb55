/** Files whose statistics have the bounds of their timestamps as those of their offsets, which earlier versions sometimes wrote. */
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { fileStats } from '../../../storage/flush/file-stats.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { partitionedLayout } from '../../../storage/old-formats/partitioned-tables.ts'
import { footerOf } from '../../../storage/parquet/format/footer.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import { RowColumns } from '../../../storage/parquet/row-columns.ts'
import type { WrittenFile } from '../../../storage/parquet/topic-file-writer.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { location, mergeChange } from '../delta/support.ts'
import { TestBroker } from '../engine/support.ts'
import { offsetsOf, read } from '../partition/support.ts'

/** The rows of a file, with the mistake in the footer as well as in what goes into the Delta log. */
async function misstated(file: Uint8Array): Promise<WrittenFile> {
  const mistake = mock.method(RowColumns.prototype, 'offsetRange', function (this: RowColumns) {
    return this.timestampRange()
  })
  try {
    return await new InlineParquet().mergeByOffset({ files: [file], compression: 'none' })
  } finally {
    mistake.mock.restore()
  }
}

test('consumers find the rows of such a file, and it is written again for other readers', () => {
  const env = new SimEnv(1)
  const run = async (): Promise<void> => {
    const store = new MemoryStore({ clock: env.clock })
    const options = { cacheBytes: 0, sharesFiles: false }
    let broker = await TestBroker.start(env, store, { options, flushIntervalMs: 10 })
    const topic = await broker.createTopic('orders')
    await broker.produce(topic, ['a', 'b', 'c'])
    await broker.flushed(topic)
    const { table } = broker.engine.shard(topic)!
    const file = table.snapshot.files(0)[0]!
    const wrong = await misstated((await store.get(`${location}/${file.path}`))!)
    assert.ok(wrong.minOffset > 1e15)
    const path = partitionedLayout.dataFilePath(0, 0, env.uuid())
    const parquet = joinBody(wrong.parquet!)
    await store.put(`${location}/${path}`, [parquet])
    const common = { path, partitionValues: { partition: '0' }, modificationTime: 1, dataChange: false }
    const plan = { files: [file], bytes: file.bytes }
    await table.commit(mergeChange(plan, [{ ...common, size: parquet.length, stats: fileStats(wrong) }], env.uuid(), 1))
    await broker.engine.close(1000)

    broker = await TestBroker.start(env, store, { options, flushIntervalMs: 10 })
    const log = broker.log(topic)
    assert.deepEqual(offsetsOf(await read(log, 0)), [0, 1, 2])

    // Maintenance looks at a table after some commits.
    for (let n = 0; n < 20; n++) {
      await broker.produce(topic, [`${n}`])
      await broker.flushed(topic)
    }
    await env.clock.sleep(1000)
    assert.deepEqual(broker.warnings, [])
    const repaired = broker.engine.shard(topic)!.table.snapshot.files(0)[0]!
    assert.deepEqual([repaired.isMisstated, repaired.records, repaired.first, repaired.last], [false, 3, 0, 2])
    assert.deepEqual(footerOf((await store.get(`${location}/${repaired.path}`))!).rowGroups[0]!.offsets, { min: 0, max: 2, nulls: 0 })
    assert.deepEqual(offsetsOf(await read(log, 0)), [0, 1, 2])
    await broker.engine.close(1000)
  }
  return env.run(run())
})
