/** Writes follow the budget, in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig, presets } from '../../src/config/settings.ts'
import { monthlyBill } from '../../src/cost/bill.ts'
import { requestClass, storePrices } from '../../src/cost/prices.ts'
import { Pacer } from '../../storage/lane/pacer.ts'
import { MeteredRun } from '../simulation/metered-run.ts'

test('flushes and the lane share the budget, and use it', async () => {
  const settings = { 'cost.budget.dollars': 40, 'table.flush.interval.ms': 20_000, 'lane.retention.bytes': 0 }
  const run = await MeteredRun.start(defaultConfig({ ...presets.balanced, ...settings }))
  await run.produce('t', { topics: 5, partitions: 1, everyMs: 500, bytes: 10 })
  await run.pass(300)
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
  await run.pass(120)
  run.count()
  await run.pass(30)
  const { requests, seconds } = await run.usage()
  const segments = requests.filter(({ cause, operation }) => cause === 'lane' && operation === 'putIfAbsent')
  const rate = segments.reduce((sum, one) => sum + one.requests, 0) / seconds
  assert.ok(rate > 4 && rate < 6, `${rate} writes a second`)
})

/** A lane whose writes cost 100 ms each. `write` returns how long it had to wait. */
function lane() {
  const state = { nowMs: 0, overdrawn: 0, writeMs: 100, spentMs: 0 }
  const pacer = new Pacer({ budget: state, savedMsMax: 1000 }, () => state.overdrawn++)
  const write = (isFull = false): number => {
    const waitMs = isFull ? 0 : Math.max(0, pacer.dueMs - state.nowMs)
    pacer.started((state.nowMs += waitMs))
    state.spentMs += state.writeMs
    return waitMs
  }
  return { state, write, writes: (count: number) => Array.from({ length: count }, () => write()) }
}

test('writes after a pause do not wait, however much else was written, and a trickle is paced', () => {
  const { state, write, writes } = lane()
  assert.deepEqual(writes(13), [...Array.from({ length: 11 }, () => 0), 100, 100])
  state.spentMs += 500_000
  state.nowMs += 5000
  assert.equal(write(), 0)
})

test('a burst of other writes and of full segments is repaid in small parts', () => {
  const { state, write, writes } = lane()
  writes(20)
  const from = { ...state }
  state.spentMs += 10_000
  for (let i = 0; i < 50; i++) write(true)
  assert.ok(Math.max(...writes(2000)) < 180)
  assert.ok(Math.abs(state.spentMs - from.spentMs - (state.nowMs - from.nowMs)) < 2)
})

test('the lane keeps half of the budget, and an overload is reported and soon forgotten', () => {
  const { state, writes } = lane()
  writes(20)
  state.spentMs += 1e9
  assert.equal(Math.max(...writes(100)), 200)
  assert.equal(state.overdrawn, 1)
  state.nowMs += 600_000
  assert.equal(writes(20).at(-1), 100)
})
