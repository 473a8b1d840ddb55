/** The rows of a database in SQL, with and without a current-state table, and in the files of that table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connectors } from '../../storage/current/debezium/connectors.ts'
import { flawsProperty } from '../../storage/current/flaws.ts'
import { seededRandom } from '../support/env.ts'
import { Database, PARTITIONS, kinds, layouts } from './databases.ts'
import type { Sent } from './databases.ts'
import {
  change as keyed,
  client,
  cluster,
  expectRows,
  expectRefusal,
  kept,
  leader,
  upserted,
  produceAndUpsert,
  sql,
} from './maintained-tables.ts'
import { record } from './support.ts'

const SEED = Number(process.env['SEED'] ?? 0)
const unkept = { 'bayou.value.format': 'auto', 'retention.ms': '-1' }
const startMs = Date.now() - 600_000

async function produce(topic: string, sent: readonly Sent[]): Promise<void> {
  for (const [partition, own] of Map.groupBy(sent, one => one.partition))
    await client.produce(
      topic,
      partition,
      own.map(one => one.record),
    )
}

test('each connector gives the rows of its database', async () => {
  // fold.test.ts has the other kinds.
  const databases = kinds
    .filter(kind => connectors.has(kind))
    .map((kind, at) => {
      const layout = layouts[(SEED + at + 1) % layouts.length]!
      return { name: `db${at}`, kind, layout, database: new Database(seededRandom(SEED * 10 + at), kind, layout, startMs) }
    })
  const expectEqual = async (suffix: string) => {
    const selects = databases.map(({ name, kind }, at) => {
      const columns = kind === 'mongodb' ? `(document ->> '_id')::BIGINT, (document ->> 'n')::BIGINT` : 'id, n'
      return `SELECT ${at}, ${columns} FROM current.${name}${suffix}`
    })
    const { rows, warnings } = await sql(`FROM (${selects.join(' UNION ALL ')}) ORDER BY ALL`)
    assert.deepEqual(warnings, [])
    for (const [at, { kind, layout, database }] of databases.entries())
      assert.deepEqual(
        { kind, layout, rows: rows.filter(row => row[0] === at).map(row => row.slice(1)) },
        { kind, layout, rows: database.rows },
      )
  }
  for (const { name } of databases) {
    await cluster.createTopic(name, leader!, PARTITIONS, kept)
    await cluster.createTopic(`${name}_unkept`, leader!, PARTITIONS, unkept)
  }
  for (let round = 0; round < 3; round++) {
    for (const { name, database } of databases) {
      const sent = database.run(50)
      await Promise.all([produce(name, sent), produce(`${name}_unkept`, sent)])
    }
    await expectEqual('')
    for (const { name, database } of databases) {
      const table = await upserted(name)
      const rows = table.allFiles().reduce((sum, { records }) => sum + records!, 0)
      assert.deepEqual([name, rows, table.metadata.configuration[flawsProperty]], [name, database.rows.length, undefined])
    }
  }
  await expectEqual('')
  await expectEqual('_unkept')
})

let sequence = 0

function change(connector: string, table: string, op: string, after: { id: number } & Record<string, unknown>) {
  const source = { connector, table, lsn: ++sequence, file: 'bin.1', pos: sequence }
  return record(`${after.id}`, { before: null, after, source, op }, startMs + sequence)
}

/** Sends each step to a topic with a table, where it is upserted, and all of them at once to one without. Returns the warnings of that. */
async function play(name: string, ...steps: ReturnType<typeof change>[][]): Promise<string> {
  await cluster.createTopic(name, leader!, 1, kept)
  await cluster.createTopic(`${name}_unkept`, leader!, 1, unkept)
  for (const records of steps.slice(0, -1)) await produceAndUpsert(name, records)
  await client.produce(name, 0, steps.at(-1)!)
  await client.produce(`${name}_unkept`, 0, steps.flat())
  return (await sql(`FROM current.${name}_unkept`)).warnings.join()
}

const inPostgres = (op: string, after: Parameters<typeof change>[3], table = 't') => change('postgresql', table, op, after)

test('a column that is dropped and added again is refused until its older rows are sent again', async () => {
  const warning = /"state" was dropped and added again/
  const first = [inPostgres('c', { id: 1, state: 'old' }), inPostgres('c', { id: 2 })]
  assert.match(await play('returned', first, [inPostgres('c', { id: 3, state: 'new' })]), warning)
  await expectRefusal('returned', warning)
  assert.match((await upserted('returned')).metadata.configuration[flawsProperty]!, warning)
  await client.produce(
    'returned',
    0,
    [1, 2].map(id => inPostgres('r', { id, state: null })),
  )
  await expectRows('returned', 'state', [['new'], [null], [null]])
})

test('the order of columns shows a drop in PostgreSQL, and hides no rename in MySQL', async () => {
  assert.match(await play('reordered', [inPostgres('c', { id: 1, a: 1, b: 1 }), inPostgres('c', { id: 2, b: 2, a: 2 })]), /"a" was dropped/)
  const rows = [
    { id: 1, name: 'a', n: 1 },
    { id: 2, n: 2, title: 'b' },
  ].map(row => change('mysql', 't', 'c', row))
  assert.match(await play('moved', rows), /"title" took the place of "name"/)
  await expectRefusal('moved', /"title" took the place of "name"/)
})

test('shards may be altered one after the other', async () => {
  const round = (id: number) => [inPostgres('c', { id, added: 1 }, 'a'), inPostgres('c', { id }, 'b')]
  assert.equal(await play('shards', [inPostgres('c', { id: 1 }, 'a'), ...round(2)], [...round(3), ...round(4)]), '')
  await expectRows('shards', 'count(*), count(added)', [[7, 3]])
})

test('a null in place of a large list keeps the list, with a warning until the next value', async () => {
  const warning = /NULL in "vector".*REPLICA IDENTITY FULL/
  const list = (length: number) => Array.from({ length }, (_, n) => n + 0.5)
  const first = [inPostgres('c', { id: 1, vector: list(400) }), inPostgres('c', { id: 2, vector: list(3) })]
  const nulls = () => [1, 2].map(id => inPostgres('u', { id, vector: null }))
  assert.match(await play('vectors', first, nulls(), nulls()), warning)
  await expectRefusal('vectors', warning)
  assert.deepEqual((await sql('SELECT len(vector) FROM current.vectors ORDER BY id')).rows, [[400], [null]])
  await client.produce('vectors', 0, [inPostgres('r', { id: 1, vector: null })])
  await expectRows('vectors', 'count(vector)', [[0]])
})

test('a large list follows its row to a new key, also if the insert is upserted before the delete', async () => {
  await cluster.createTopic('moved_vector', leader!, 2, kept)
  await produceAndUpsert('moved_vector', [keyed('c', 1, 1, { vector: Array.from({ length: 400 }, () => 0.5) })])
  await produceAndUpsert('moved_vector', [keyed('c', 5, 2, { vector: null }, 'oldkey')], 1)
  await produceAndUpsert('moved_vector', [keyed('d', 5, 1, null, 'newkey')])
  assert.deepEqual((await sql('SELECT id, len(vector) FROM current.moved_vector')).rows, [[2, 400]])
})

test("Oracle's placeholder counts in hex too", async () => {
  const blobs = ['cafe', Buffer.from('__debezium_unavailable_value').toString('hex')].map(blob =>
    change('oracle', 't', 'u', { id: 1, blob }),
  )
  assert.equal(await play('blobs', blobs), '')
  assert.deepEqual((await sql('SELECT blob FROM current.blobs_unkept')).rows, [['cafe']])
  await expectRows('blobs', 'blob', [['cafe']])
})
