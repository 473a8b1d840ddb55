/** The budget of the stream window, in days of steady traffic. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readCommit } from '../../../storage/delta/load.ts'
import { streamPauseOf } from '../../../storage/delta/stream-pause.ts'
import { readIndex } from '../../../storage/delta/window-index.ts'
import { windowRuleOf } from '../../../storage/delta/window-rule.ts'
import { keepingOf } from '../../../storage/maintenance/keeping.ts'
import { DAY, HOUR, Week } from '../../simulation/week/week.ts'

test('a large table stores at most 1.3 times its live data, and knows what it stores and for how long', async () => {
  const config = { retention: { ms: 2 * DAY, bytes: -1 } }
  const week = await Week.start({ partitions: 2, bytesPerSecond: 100e3, flushesPerCommit: 2, historyMs: 2 * DAY, config })
  const { table, maintenance, ...topic } = week.topics[0]!
  await week.pass(10 * HOUR)
  const ratios: number[] = []
  for (let quarter = 0; quarter < 24; quarter++) {
    const { storedBytes, liveBytes } = await week.pass(HOUR / 4)
    ratios.push(storedBytes / liveBytes)
    assert.ok(Math.abs((liveBytes + maintenance.upkeep.removedBytes) / storedBytes - 1) < 0.04)
  }
  assert.ok(Math.min(...ratios) > 1.15 && Math.max(...ratios) <= 1.3, ratios.join())
  const [{ snapshot }, nowMs] = [table, week.env.clock.now()]
  const index = (await readIndex(week.objects, table.location, snapshot))!
  // The history came in one commit, which began to expire at once.
  delete index.deletion
  const rule = windowRuleOf(snapshot.metadata, keepingOf(week.deps.options, topic.config))
  const { ms, limit } = streamPauseOf(rule, index, { bytes: snapshot.bytes, createdMs: 0 }, nowMs)
  assert.ok(limit === 'budget' && ms > 6 * HOUR, `${ms / HOUR} hours`)
  for (let { version } = snapshot; ; version--) {
    const { commitInfo, adds, removes } = (await readCommit(week.objects, table.location, version))!
    if (commitInfo!.timestamp! < nowMs - ms) break
    if (removes.length === 0)
      for (const { path } of adds) assert.ok(await week.objects.head(`${table.location}/${path}`), `version ${version}`)
  }
  assert.deepEqual(week.problems, [])
})
