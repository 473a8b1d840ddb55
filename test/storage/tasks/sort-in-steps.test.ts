import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runToEnd, sortInSteps } from '../../../storage/tasks/time-slices.ts'

test('a sort in steps is stable, and yields', () => {
  const items = Array.from({ length: 9001 }, (_, n) => n)
  for (const keyOf of [(n: number) => n, (n: number) => -n, (n: number) => (n * 7919) % 101]) {
    const compare = (a: number, b: number): number => keyOf(a) - keyOf(b)
    assert.deepEqual(runToEnd(sortInSteps(items, compare)), items.toSorted(compare))
    assert.ok([...sortInSteps(items, compare)].length >= 4)
  }
})
