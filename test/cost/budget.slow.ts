/** Writes follow the budget, in virtual time. The lane repays other writes over minutes, so each test first waits for the balance. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig, presets } from '../../src/config/settings.ts'
import { monthlyBill } from '../../src/cost/bill.ts'
import { requestClass, storePrices } from '../../src/cost/prices.ts'
import { MeteredRun } from '../simulation/metered-run.ts'

test('flushes and the lane share the budget, and use it', async () => {
  const settings = { 'cost.budget.dollars': 40, 'table.flush.interval.ms': 20_000, 'lane.retention.bytes': 0 }
  const run = await MeteredRun.start(defaultConfig({ ...presets.balanced, ...settings }))
  await run.produce('t', { topics: 5, partitions: 1, everyMs: 500, bytes: 10 })
  await run.pass(1800)
  run.count()
  await run.pass(300)
  const usage = await run.usage()
  const requests = usage.requests.filter(({ operation }) => requestClass[operation] === 'writes')
  const { total, byCause } = monthlyBill({ ...usage, requests, storedBytes: 0 }, storePrices[0])
  assert.ok(total > 38 && total < 41, `$${total}`)
  assert.ok(byCause.get('tables')! > 5)
  assert.deepEqual(run.troubles, [])
})

test('six topics that are flushed each second leave the lane of balanced more than four writes a second', async () => {
  const run = await MeteredRun.start(defaultConfig({ ...presets.balanced, 'table.flush.interval.ms': 1000 }))
  await run.produce('t', { topics: 6, partitions: 1, everyMs: 100, bytes: 10 })
  await run.pass(900)
  run.count()
  await run.pass(30)
  const { requests, seconds } = await run.usage()
  const segments = requests.filter(({ cause, operation }) => cause === 'lane' && operation === 'putIfAbsent')
  const rate = segments.reduce((sum, one) => sum + one.requests, 0) / seconds
  assert.ok(rate > 4 && rate < 6, `${rate} writes a second`)
})
