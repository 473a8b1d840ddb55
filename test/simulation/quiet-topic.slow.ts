/** What a broker costs: requests and objects of hours, counted in virtual time. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultConfig } from '../../src/config/settings.ts'
import { MeteredRun } from './metered-run.ts'

test('a quiet topic has few objects at any time, and hardly any once it gets no more records and its stream window has passed', async () => {
  const run = await MeteredRun.start(defaultConfig())
  await run.produce('quiet', { topics: 1, partitions: 4, everyMs: 10_000, bytes: 100 })
  for (let minutes = 0; minutes < 240; minutes += 30) {
    await run.pass(1800)
    const { length } = await run.objects()
    assert.ok(length < 800, `${length} objects after ${minutes} minutes`)
  }
  run.stopProducing()
  await run.pass(3 * 3600)
  run.count()
  await run.pass(3600)
  const { requests } = await run.usage()
  assert.ok(requests.reduce((sum, one) => sum + one.requests, 0) <= 2, 'a topic at rest costs one look for deletions of other programs')
  // For streaming readers, appended files stay for a week and commits for two (ADR 10).
  for (let day = 0; day < 15; day++) await run.pass(24 * 3600)
  const { length } = await run.objects('topics/')
  assert.ok(length < 20, `${length} objects are left`)
  run.count()
  await run.pass(3 * 3600)
  assert.deepEqual((await run.usage()).requests, [], 'without kept files, it costs nothing')
  assert.deepEqual(run.troubles, [])
})
