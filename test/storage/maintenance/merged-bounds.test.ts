import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Snapshot } from '../../../storage/delta/snapshot.ts'
import type { TableFile } from '../../../storage/delta/snapshot.ts'
import { fileStats } from '../../../storage/flush/file-stats.ts'
import { assertMergedFrom } from '../../../storage/maintenance/merged-bounds.ts'
import { joinBody } from '../../../storage/objects/keys.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { InlineParquet } from '../../../storage/parquet/inline-parquet.ts'
import type { WrittenFile } from '../../../storage/parquet/topic-file-writer.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { TestBroker, engineOptions } from '../engine/support.ts'
import { plainBatches } from '../parquet/sample-records.ts'

const parquet = new InlineParquet()
const compression = 'none'

/** As the table knows a file after it was committed. */
function committed(written: WrittenFile, path: string): TableFile {
  const snapshot = new Snapshot()
  const add = { path, partitionValues: { partition: '0' }, size: 1, modificationTime: 0, dataChange: true, stats: fileStats(written) }
  snapshot.absorb({ adds: [add] }, 0)
  return snapshot.file(path)!
}

test('a merged file with other bounds than its inputs is not committed', async () => {
  const inputs = await Promise.all(
    [0, 30, 90].map(base => parquet.encode({ batches: plainBatches(3, 10, base), fromOffset: 0, endOffset: 1000, compression })),
  )
  const files = inputs.map((written, i) => committed(written, `${i}.parquet`))
  const bytes = inputs.map(written => joinBody(written.parquet!))
  const merged = await parquet.mergeByOffset({ files: bytes, compression })
  assertMergedFrom(files, merged, 0)
  const wrong: Partial<WrittenFile>[] = [
    { rows: 89 },
    { minOffset: 1 },
    { maxOffset: 118 },
    { minOffset: merged.minTimestampMicros!, maxOffset: merged.maxTimestampMicros! },
    { maxTimestampMicros: merged.maxTimestampMicros! + 1e6 },
  ]
  for (const change of wrong) assert.throws(() => assertMergedFrom(files, { ...merged, ...change }, 0), JSON.stringify(change))

  const rest = await parquet.mergeByOffset({ files: bytes, compression, fromOffset: 35 })
  assertMergedFrom(files, rest, null)
  assertMergedFrom(files, rest, 35)
  assert.throws(() => assertMergedFrom(files, rest, 0))
  assert.throws(() => assertMergedFrom(files, { ...rest, maxOffset: 1e15 }, null))
})

for (const extraRows of [-1, 0, 1]) {
  test(`a merge is committed only with the rows of its files: ${extraRows} more`, t => {
    const env = new SimEnv(1)
    const miscounting = new InlineParquet()
    const merge = t.mock.method(miscounting, 'mergeByOffset', async job => {
      const merged = await parquet.mergeByOffset(job)
      return { ...merged, rows: merged.rows + extraRows }
    })
    const story = async (): Promise<void> => {
      const options = { maintenance: { ...engineOptions.maintenance, mergesFiles: true } }
      const broker = await TestBroker.start(env, new MemoryStore({ clock: env.clock }), { options, parquet: miscounting })
      const topic = await broker.createTopic('orders')
      for (let n = 0; n < 5; n++) await broker.produce(topic, ['record']).then(() => broker.flushed(topic))
      await env.clock.sleep(600_000)
      assert.ok(merge.mock.callCount() > 0)
      const rows = broker.engine
        .shard(topic)!
        .table.snapshot.files(0)
        .map(file => file.records)
      assert.deepEqual([rows, broker.warnings.includes('compaction')], extraRows === 0 ? [[5], false] : [[1, 1, 1, 1, 1], true])
    }
    return env.run(story())
  })
}
