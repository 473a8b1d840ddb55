/** The rules of a current-state table, in many small upserts whose partitions lag. The table is a map here; databases.slow.ts has the real one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../support/env.ts'
import { Database, PARTITIONS, kinds, layouts } from './databases.ts'
import type { Sent } from './databases.ts'
import { Table } from './folded-table.ts'
import { record } from './support.ts'

const SEEDS = Number(process.env['SEEDS'] ?? 2)

for (const kind of kinds)
  test(`${kind}: the rows are those of the database, wherever an upsert ends`, async () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const layout = layouts[(2 * kinds.indexOf(kind) + seed) % layouts.length]!
      const random = seededRandom(seed * 100 + kinds.indexOf(kind))
      const [database, table] = [new Database(random, kind, layout, 1000), new Table()]
      for (let sent = database.run(70); sent.length > 0;) {
        const ends = Array.from({ length: PARTITIONS }, () => random() * 25)
        const isDue = ({ partition }: Sent, index: number) => index < ends[partition]!
        await table.upsert(sent.filter(isDue))
        sent = sent.filter((one, index) => !isDue(one, index))
      }
      assert.deepEqual(table.state, { rows: database.rows, warnings: [] }, `${layout}, seed ${seed}`)
    }
  })

test('a tombstone that removes the stored rows of two tables is a flaw until their next snapshot', async () => {
  const table = new Table()
  const reads = (lsn: number) =>
    ['a', 'b'].map((name, n) => {
      const source = { connector: 'postgresql', table: name, lsn, snapshot: 'true' }
      return { partition: 0, record: record('1', { after: { id: 1, n }, source, op: 'r' }, lsn) }
    })
  await table.upsert(reads(10))
  await table.upsert([{ partition: 0, record: record('1', null, 20) }])
  assert.deepEqual(table.state.rows, [])
  assert.match(table.state.warnings.join(), /a tombstone without a delete has removed its key from "a", "b"/)
  await table.upsert(reads(30))
  assert.deepEqual([table.state.rows.length, table.state.warnings], [2, []])
})
