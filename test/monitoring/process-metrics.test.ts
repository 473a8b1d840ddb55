import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { Registry } from 'prom-client'
import { collectProcessMetrics } from '../../src/metrics/process-metrics.ts'

test('the load of the main thread counts the time in which it worked, once', async () => {
  const registry = new Registry()
  collectProcessMetrics(registry)
  const busy = async () => (await registry.getSingleMetric('bayou_main_thread_busy_seconds_total')!.get()).values[0]!.value
  await setImmediate()
  const startMs = performance.now()
  const before = await busy()
  for (const untilMs = performance.now() + 50; performance.now() < untilMs;);
  const grown = (await busy()) - before
  assert.ok(grown >= 0.05 && grown <= (performance.now() - startMs) / 1000, String(grown))
})

test('only counters end in _total', async () => {
  const registry = new Registry()
  collectProcessMetrics(registry)
  assert.deepEqual((await registry.metrics()).match(/^# TYPE \w+_total (?!counter).*/gm), null)
})
