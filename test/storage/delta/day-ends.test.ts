/** Merges keep the days of `timestamp` apart, and leave a bounded number of files whatever the timestamps are. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planMerge } from '../../../storage/delta/merge-plan.ts'
import { creation } from '../../../storage/delta/schema.ts'
import { Snapshot } from '../../../storage/delta/snapshot.ts'
import { encodeStats } from '../../../storage/delta/stats.ts'
import { seededRandom } from '../../support/env.ts'
import { addOf, mergeChange, topicId } from './support.ts'

const DAY = 86_400_000
const START = 20_000 * DAY
const FLUSH_MS = DAY / 100

/** Flushes a hundred times a day and merges. Returns the first and last day of each file, counted from the start. */
function daysOfFiles(flushes: number, timesAt: (nowMs: number) => number[]): number[][] {
  const snapshot = new Snapshot()
  snapshot.apply(0, creation({ topicId }, 'created', 1))
  const fileOf = (first: number, last: number, times: number[], modificationTime: number) => {
    const bounds = { minOffset: first, maxOffset: last, minTimestampMs: Math.min(...times), maxTimestampMs: Math.max(...times) }
    const [size, stats] = [1000 * (last - first + 1), encodeStats({ numRecords: last - first + 1, ...bounds })]
    return { ...addOf(0, first, last, String(last).padStart(22, 'a')), size, modificationTime, stats }
  }
  for (let n = 0; n < flushes; n++) {
    const nowMs = START + (n + 1) * FLUSH_MS
    snapshot.absorb({ adds: [fileOf(n, n, timesAt(nowMs), nowMs)] }, 0)
    for (let plan; (plan = planMerge(snapshot, 0)) !== null;) {
      const times = plan.files.flatMap(file => [file.minTimestampMs!, file.maxTimestampMs! - 1])
      const { adds, removes } = mergeChange(plan, [fileOf(plan.first, plan.last, times, plan.files.at(-1)!.modifiedMs)], 'merge', nowMs)
      snapshot.absorb({ adds, removes }, 0)
    }
  }
  return snapshot.files(0).map(file => [file.minTimestampMs!, file.maxTimestampMs! - 1].map(ms => Math.floor((ms - START) / DAY)))
}

test('a day that is over becomes one file', () => {
  assert.equal(daysOfFiles(301, now => [now - FLUSH_MS, now - 1]).join(' '), '0,0 1,1 2,2 3,3')
})

test('a flush across midnight stays a file of its own', () => {
  assert.equal(daysOfFiles(201, now => [now - FLUSH_MS + 1, now]).join(' '), '0,0 0,1 1,1 1,2 2,2')
})

test('a backfill gets a file for each day of its records', () => {
  const days = daysOfFiles(91, now => [START - 1000 * DAY + (now - FLUSH_MS - START) * 10])
  assert.deepEqual(
    days,
    Array.from({ length: 10 }, (_, day) => [day - 1000, day - 1000]),
  )
})

test('wild timestamps do not stop merges', () => {
  const random = seededRandom(1)
  for (const timesAt of [() => [Math.floor(random() * 2 * START)], (now: number) => [0, now], (now: number) => [now + 5000 * DAY]])
    assert.ok(daysOfFiles(501, timesAt).length <= 16)
})
