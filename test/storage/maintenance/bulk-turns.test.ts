import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { BulkTurns } from '../../../storage/maintenance/bulk-turns.ts'

test('the earliest deadline gets the turn, and a table that no longer wants it passes it on', async () => {
  const [turns, passes] = [new BulkTurns(1), [] as string[]]
  const [busy, slow, gone] = ['busy', 'slow', 'gone'].map(name => ({ runPass: async () => void passes.push(name) }))
  assert.deepEqual([turns.take(busy, 1), turns.take(slow, 9), turns.take(gone, 5), turns.take(busy, 2)], [true, false, false, true])
  assert.deepEqual([turns.take(busy, 10), passes], [false, ['gone']])
  await setImmediate()
  assert.deepEqual([passes, turns.take(slow, 9)], [['gone', 'slow', 'busy'], true])
})
