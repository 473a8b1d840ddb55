import assert from 'node:assert/strict'
import { test } from 'node:test'
import { UnflushedSince } from '../../../storage/partition/unflushed-since.ts'
import { fc } from '../../support/fast-check.ts'

test('the time of the oldest unflushed batch is never too late, and too early by a small part of the backlog at most', async () => {
  const step = fc.record({ batches: fc.nat(200), gapMs: fc.nat(3000), flushed: fc.nat(200) })
  await fc.assert(
    fc.property(fc.array(step), steps => {
      const since = new UnflushedSince()
      /** By offset. */
      const durableMs: number[] = []
      let nowMs = 0
      let flushed = 0
      for (const next of steps) {
        for (let i = 0; i < next.batches; i++) since.durable(durableMs.push((nowMs += next.gapMs)) - 1, nowMs)
        flushed = Math.min(flushed + next.flushed, durableMs.length)
        since.flushed(flushed, flushed === durableMs.length)
        const exactMs = durableMs[flushed]
        if (exactMs === undefined) assert.equal(since.oldestMs, null)
        else assert.ok(since.oldestMs !== null && since.oldestMs <= exactMs && exactMs - since.oldestMs <= Math.max(1000, nowMs / 8))
      }
    }),
  )
})
