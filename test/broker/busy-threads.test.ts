/** How a broker tells that its threads have no time to spare. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { watchThreads } from '../../src/runtime/busy-threads.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import type { Env } from '../../storage/env.ts'
import { whenCalm } from '../../storage/tasks/calm.ts'
import { SimulatedEnv } from '../support/env.ts'

test('threads are busy while the event loop never waits, or large flushes compete', { timeout: 30_000 }, async () => {
  const workers = { doEncodesCompete: false }
  const areBusy = watchThreads(realEnv, workers)
  do await realEnv.clock.sleep(50)
  while (areBusy())
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  assert.equal(areBusy(), true)
  workers.doEncodesCompete = true
  await realEnv.clock.sleep(50)
  assert.equal(areBusy(), true)
})

for (const [name, busyMs, urgentMs, expectedMs] of [
  ['the end of a burst', 1500, Infinity, 1650],
  ['its limit', Infinity, Infinity, 3000],
  ['it is urgent', Infinity, 600, 600],
] as const) {
  test(`background work waits until ${name}`, async () => {
    const simulated = new SimulatedEnv(1)
    const startedMs = simulated.clock.monotonic()
    const passedMs = (): number => simulated.clock.monotonic() - startedMs
    const env: Env = { ...realEnv, clock: simulated.clock, idleMs: () => Math.max(0, passedMs() - busyMs) }
    await simulated.run(whenCalm(env, 3000, () => passedMs() >= urgentMs))
    assert.equal(passedMs(), expectedMs)
  })
}
