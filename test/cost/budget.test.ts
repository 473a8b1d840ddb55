/** The pacer keeps the lane within the budget. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Pacer } from '../../storage/lane/pacer.ts'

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
  assert.ok(Math.max(...writes(60_000)) < 103)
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
