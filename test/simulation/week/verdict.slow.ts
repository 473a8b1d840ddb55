/** A sampled run is flat only if maintenance keeps up. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { periodsOf } from './periods.ts'
import { verdictOf } from './verdict.ts'
import { HOUR, MINUTE, Week } from './week.ts'
import type { WeekOptions } from './week.ts'

const plan = { periods: 8, periodMs: 24 * HOUR, busyMs: 56 * MINUTE }
const load = { topics: 2, partitions: 1, bytesPerSecond: 200_000, config: { retention: { ms: 47 * HOUR, bytes: -1 } } }

async function verdictWith(options: Partial<WeekOptions>, plant?: (week: Week) => void, periods = plan.periods): Promise<string> {
  const week = await Week.start({ ...load, mergedBytesPerSecond: 400_000, flushesPerCommit: 4, onRequest: () => undefined, ...options })
  plant?.(week)
  const { kind, reasons } = verdictOf(week, plan, await Array.fromAsync(periodsOf(week, { ...plan, periods })))
  return [kind, ...reasons].join('; ')
}

test('merges that are twice as fast as producers keep up', async () => {
  assert.equal(await verdictWith({}), 'flat')
})

test('skips do not hide merges that are a tenth too slow', async () => {
  assert.match(await verdictWith({ mergedBytesPerSecond: 180_000 }), /^not flat; backlogBytes grows/)
})

test('a backlog that only retention bounds is not flat', async () => {
  assert.match(await verdictWith({ maintenance: { mergesFiles: false } }), /^not flat.*not merged/)
})

test('a missing clean-up and a leak of memory are found', async () => {
  const leaked: Uint8Array[] = []
  const verdict = await verdictWith({}, ({ topics, scope }) => {
    topics[0]!.maintenance.cleanUpAtMs = Infinity
    scope.spawn(async () => {
      while (await scope.sleep(MINUTE)) leaked.push(new Uint8Array(100_000))
    })
  })
  assert.match(verdict, /^not flat; storedBytes grows.*memoryBytes grows/)
})

test('a short run has no verdict', async () => {
  assert.match(await verdictWith({}, undefined, 1), /^none/)
})
