/** When the check for messages in `value` needs a statement. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { asBytesLacks } from '../../src/sql/fields/values-as-bytes.ts'
import { packStats } from '../../storage/delta/column-stats.ts'

function fileWith(nullCount: object, more = {}) {
  const columnStats = packStats(JSON.stringify({ numRecords: 10, nullCount: { ...nullCount, amount: 0 } }))
  return { records: 10, nullValues: 0, columnStats, ...more }
}

async function statementsFor(...files: object[]): Promise<number> {
  let statements = 0
  const job = { select: async () => ({ rowCount: 0, statement: ++statements }) }
  assert.deepEqual(await asBytesLacks(job, { table: { files, fields: [], state: null }, rows: 't', filter: 'true' }, [], {}), {})
  return statements
}

test('no statement looks for messages stored as bytes if the statistics of all files rule them out', async () => {
  const typed = { value: 10, valueTemplate: 0 }
  assert.equal(await statementsFor(fileWith(typed), fileWith(typed)), 0)
  for (const other of [
    fileWith({ value: 9, valueTemplate: 1 }),
    fileWith({ value: 10 }),
    fileWith(typed, { columnStats: undefined }),
    fileWith(typed, { isMisstated: true }),
    fileWith(typed, { current: '' }),
  ])
    assert.equal(await statementsFor(fileWith(typed), other), 1)
})
