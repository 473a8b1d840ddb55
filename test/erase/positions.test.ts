/** Sets of record positions. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { positionsOf, union } from '../../storage/parquet/positions.ts'
import type { Run } from '../../storage/parquet/positions.ts'
import { fc } from '../support/fast-check.ts'

test('a union is the set of all runs, in the order of partitions and offsets', async () => {
  const run = fc.tuple(fc.nat(2), fc.nat(40), fc.nat(5)).map(([partition, first, more]) => ({ partition, first, last: first + more }))
  const holds = (sets: Run[][]) => assert.deepEqual([...union(sets.map(positionsOf))], [...positionsOf(sets.flat())])
  await fc.assert(fc.property(fc.array(fc.array(run), { maxLength: 5 }), holds), { numRuns: 500 })
})
