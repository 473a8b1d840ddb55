/** A table of a database with more columns than `bayou.value.columns.max`, and than DuckDB takes from a struct one by one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NARROW_FIELDS_MAX } from '../../src/sql/wide-structs.ts'
import { columnFlawsProperty, flawsIn } from '../../storage/delta/flaws.ts'
import { change, client, cluster, expectRows, kept, leader, upserted, produceAndUpsert, sql } from './maintained-tables.ts'

/** The names are so long that the messages have no template, and are in `value` too. */
const names = Array.from({ length: NARROW_FIELDS_MAX + 10 }, (_, n) => `it's "column" ${n}`.replaceAll(' ', '_').padEnd(120, 'x'))
const rowOf = (version: number) => Object.fromEntries(names.map((name, n) => [name, [version + n, `v${version}`, { in: version }][n % 3]]))
const changes = [change('c', 1, 1, rowOf(1)), change('c', 2, 2, rowOf(1)), change('u', 3, 1, rowOf(2)), change('d', 4, 2, null)]
const rows = [[1, ...Object.values(rowOf(2))]]

test('the current rows of a wide table have all columns, with and without a table of their own', async () => {
  await cluster.createTopic('wide', leader!, 1, kept)
  await client.produce('wide', 0, changes)
  await expectRows('wide', '*', rows)

  await cluster.createTopic('wide_view', leader!, 1, { 'bayou.value.format': 'auto', 'retention.ms': '-1' })
  await client.produce('wide_view', 0, changes)
  assert.deepEqual(await sql('FROM current.wide_view'), { rows, warnings: [] })
})

test('a wide table with a malformed message answers a statement with all its columns', async () => {
  await client.produce('wide_view', 0, [{ ...changes[0]!, value: Buffer.from('no JSON') }])
  assert.match((await sql('FROM wide_view')).warnings.join(), /^Some messages of wide_view are no JSON objects/)
})

test('a current-state table says what the columns of its topic lack', async () => {
  const flawsOf = async () => flawsIn((await upserted('narrow')).metadata, columnFlawsProperty).join()
  await cluster.createTopic('narrow', leader!, 1, kept)
  await produceAndUpsert('narrow', [change('c', 1, 1, { total: 1, '': 2 })])
  assert.match(await flawsOf(), /their name is empty/)
  await produceAndUpsert('narrow', [change('u', 2, 1, { total: 2 })])
  assert.match(await flawsOf(), /their name is empty/, 'the topic still has the first change')
})
