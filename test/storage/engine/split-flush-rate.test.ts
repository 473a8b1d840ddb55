/** How often the shards of a split topic ask for rounds. */
import assert from 'node:assert/strict'
import { simulated } from './split-scene.ts'

simulated(
  'records that wait for a transaction in another shard are no bulk load',
  async scene => {
    const callsOfTrickle = async (): Promise<number> => {
      await scene.pass()
      scene.calls.length = 0
      for (let i = 0; i < 40; i++) await Promise.all([scene.plain(1, 'x'), scene.env.clock.sleep(250)])
      return scene.calls.length
    }
    for (const partition of [0, 2]) await scene.write(7, partition, 'v')
    await scene.commit(7, 1000, 0)
    const usual = await callsOfTrickle()
    for (let i = 0; i < 12; i++) await scene.plain(0, 'x'.repeat(500))
    const calls = await callsOfTrickle()
    assert.ok(calls < usual * 1.5, `${calls} calls instead of ${usual}`)
  },
  { flushBytes: 10_000, flushIntervalMs: 2000 },
)
