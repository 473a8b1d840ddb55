import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { SimEnv } from '../../simulation/sim-env.ts'
import { StandInParquet } from '../../simulation/stand-in-parquet.ts'
import { TestBroker } from '../engine/support.ts'
import type { Gate } from '../engine/support.ts'

const WRITE_MS = 100

for (const [topics, partitions] of [
  [1, 300],
  [100, 3],
] as const) {
  test(`${topics} × ${partitions} partitions expire within three writes in a row, and stay expired after a crash`, async () => {
    const env = new SimEnv(1)
    const store = new MemoryStore({ clock: env.clock })
    const gate: Gate = operation => (operation === 'putIfAbsent' ? env.clock.sleep(WRITE_MS) : undefined)
    const parquet = new StandInParquet()
    const run = async () => {
      const options = { retentionCheckIntervalMs: 60_000 }
      const broker = await TestBroker.start(env, store, { gate, parquet, options, retention: { ms: -1, bytes: 0 } })
      const ids = await Promise.all(Array.from({ length: topics }, (_, n) => broker.createTopic(`t${n}`, partitions)))
      const all = ids.flatMap(id => Array.from({ length: partitions }, (_, partition) => [id, partition] as const))
      await Promise.all(all.map(([id, partition]) => broker.produce(id, ['old'], partition)))
      const expiredAt = (leader: TestBroker) => all.filter(place => leader.log(...place).logStartOffset === 1).length
      for (let n = 0; n < 1000 && expiredAt(broker) === 0; n++) await env.clock.sleep(WRITE_MS)
      await env.clock.sleep(WRITE_MS)
      assert.equal(expiredAt(broker), 300)
      assert.deepEqual(broker.warnings, [])
      assert.equal(expiredAt(await TestBroker.start(env, store, { parquet })), 300)
    }
    await env.run(run())
  })
}
