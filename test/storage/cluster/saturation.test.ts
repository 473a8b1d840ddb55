/** When a broker counts as saturated, and for how long it remembers that. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SAMPLE_MS, Saturation } from '../../../storage/cluster/saturation.ts'
import { SimulatedEnv } from '../../support/env.ts'

const HOUR_MS = 3_600_000

function saturationOn(monotonic: () => number, areThreadsBusy: boolean, outageMs = Infinity): Saturation {
  const { clock, random, uuid } = new SimulatedEnv(1)
  return new Saturation({
    env: { clock: { ...clock, monotonic }, random, uuid },
    observer: { info: () => undefined, warn: () => undefined },
    areThreadsBusy: () => areThreadsBusy,
    latencyMs: () => 50,
    renewedMs: () => Math.min(monotonic(), outageMs),
    rate: () => 1_000_000,
  })
}

/** Keeps the threads busy after each pause, and returns the hours for which each verdict lasts. A pause begins when a verdict ends. */
function hoursKept(pausesInHours: readonly number[], busyMs = 8000, ageMs = 60_000): number[] {
  let nowMs = 0
  const saturation = saturationOn(() => nowMs, true)
  nowMs += ageMs
  return pausesInHours.map(pause => {
    nowMs += pause * HOUR_MS
    for (let ms = 0; ms < busyMs; ms += SAMPLE_MS) {
      nowMs += SAMPLE_MS
      saturation.sample({ appends: { waiting: 0 }, pendingBytes: 0, oldestInflightMs: 0, committedSeq: 0 })
    }
    let hours = 0
    for (; hours < 100 && saturation.capacity !== undefined; hours++) nowMs += HOUR_MS
    return hours
  })
}

test('a first verdict lasts an hour, however long the pressure was', () => {
  assert.deepEqual(hoursKept([0]), [1])
  assert.deepEqual(hoursKept([0], 600_000), [1])
})

test('the rush of clients at the start of a broker is no verdict, unless it lasts', () => {
  assert.deepEqual(hoursKept([0], 30_000, 0), [0])
  assert.deepEqual(hoursKept([0], 40_000, 0), [1])
})

test('each repeat lasts longer, up to a day, until one comes late', () => {
  assert.deepEqual(hoursKept([0, 0.3, 0.3, 0.3, 0.3, 25]), [1, 4, 16, 24, 24, 1])
})

test('a nightly job on the same machine costs an hour each time', () => {
  assert.deepEqual(hoursKept([0, 23, 23]), [1, 1, 1])
})

test('queued writes saturate a broker if its lane has advanced under the pressure, and the store is not out', () => {
  const capacityAfter = (advances: number, outageMs?: number): number | undefined => {
    let nowMs = 0
    const saturation = saturationOn(() => nowMs, false, outageMs)
    for (let n = 0; n < 20; n++) {
      nowMs += SAMPLE_MS
      saturation.sample({ appends: { waiting: 0 }, pendingBytes: 2 ** 22, oldestInflightMs: 3000, committedSeq: 7 + Math.min(n, advances) })
    }
    return saturation.capacity
  }
  assert.deepEqual([capacityAfter(4), capacityAfter(0), capacityAfter(4, 2400)], [800_000, undefined, undefined])
})
