/** A partitioned table beside its partitions, in Avro and in many upserts. source-tables.test.ts has JSON. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { envelopesOf } from '../../storage/current/envelopes.ts'
import { ChangeReader } from '../../storage/current/read-changes.ts'
import { sourceFlawsOf } from '../../storage/current/source-flaws.ts'
import { withNumbers } from '../../storage/current/table-format.ts'
import type { Facts } from '../../storage/current/table-format.ts'
import { rangeReaderOf } from '../../storage/parquet/byte-source.ts'
import { SchemaTable, avroOf, framed } from '../schemas/columns/support.ts'

const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
})
const after = record('Value', { id: 'long', price: 'double' })
const source = record('Source', { connector: 'string', name: 'string', schema: 'string', table: 'string', snapshot: 'string', lsn: 'long' })
const schemas = [
  record('Envelope', { after, source, op: 'string' }),
  record('Key', { id: 'long' }),
  record('Key', { id: 'long', table: 'string' }),
].map(schema => JSON.stringify(schema))

/** Each step reads some rows of a table. The keys of all tables but `all` have its name. */
async function warningsAfter(...steps: (readonly [table: string, ids: readonly number[], price: number])[]): Promise<string> {
  const topic = new SchemaTable({ format: 'auto' })
  const ids: number[] = []
  for (const [at, schema] of schemas.entries()) ids.push((await topic.register(`s${at}`, schema)).id)
  const encoded = (at: number, value: object) => framed(ids[at]!, avroOf(schemas[at]!, value))
  let facts: Facts = { isDatabase: true, keysHaveIds: true, truncates: [], tables: [] }
  for (const [table, keys, price] of steps) {
    const source = { connector: 'postgresql', name: 'shop', schema: 'app', table, snapshot: 'true', lsn: 5 }
    const read = (id: number) => ({
      key: encoded(table === 'all' ? 1 : 2, { id, table: `shop.app.${table}` }),
      value: encoded(0, { after: { id, price }, source, op: 'r' }),
    })
    await topic.write(keys.map(read))
    const envelopes = envelopesOf(topic.metadata)
    const reader = new ChangeReader({ facts, envelopes, ranges: [], isLast: true, lists: [], columns: [], upserted: [], nowMs: 0 })
    await reader.read(rangeReaderOf(topic.files.at(-1)!), 0, 0)
    facts = withNumbers(JSON.parse(JSON.stringify(reader.finish())) as Facts)
  }
  return sourceFlawsOf(facts, new Map(facts.tables!.map(({ id }) => [id, 1])))
    .map(({ text }) => text)
    .join()
}

test('a parent shows in later upserts, and a table with equal keys and other values is none', async () => {
  const parts = [
    ['eu', [1, 3], 1.5],
    ['us', [2, 4], 1.5],
  ] as const
  assert.match(await warningsAfter(['all', [1, 2], 1.5], ['all', [3, 4], 1.5], ...parts), /"shop.app.all" has rows only from a snapshot/)
  assert.equal(await warningsAfter(['all', [1, 2, 3, 4], 2.5], ...parts), '')
})
