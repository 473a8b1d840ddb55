/** A current-state table is continued whenever it can be, and every reader learns what it lacks. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { flawsProperty } from '../../storage/current/flaws.ts'
import { appIds } from '../../storage/current/table-format.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { DeltaTable } from '../../storage/delta/table.ts'
import { typingOf } from '../../storage/delta/typing.ts'
import { TableUpkeep } from '../../storage/delta/upkeep.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { alterTopic } from '../api/support.ts'
import { patiently } from '../support/broker.ts'
import { change, client, clock, cluster, expectRows, kept, leader, upserted, other, produceAndUpsert, sql } from './maintained-tables.ts'
import { record } from './support.ts'

/** The fields of all answers that these tests read. */
interface Answer {
  currentFlaws: string[]
  findings: { subject: string; message: string }[]
  warnings: string[]
  rows: unknown[][]
  tables: [{ files: number; bytes: number }]
}

async function textAt(path: string, method = 'GET', body?: object): Promise<string> {
  const init = { method, headers: { 'content-type': 'application/json' }, ...(body && { body: JSON.stringify(body) }) }
  const response = await fetch(`http://127.0.0.1:${leader!.addresses.http!.port}${path}`, init)
  const text = await response.text()
  assert.equal(response.status, 200, text)
  return text
}

const http = async (...request: Parameters<typeof textAt>) => JSON.parse(await textAt(...request)) as Answer
const load = async (location: string) => (await loadTable(cluster.store, clock, location, new InlineCheckpointEngine())).snapshot
const gauge = async (name: string) => Number(new RegExp(`^${name} (.*)$`, 'm').exec(await textAt('/metrics'))![1])
const propertyOf = async (name: string) => (await load(`current/${name}`)).metadata.configuration[flawsProperty] ?? ''

async function expectTold(name: string, flaw: RegExp, topics: number): Promise<void> {
  const refusal = await fetch(`http://127.0.0.1:${leader!.addresses.http!.port}/iceberg/v1/namespaces/current/tables/${name}`)
  assert.equal(refusal.status, 400)
  assert.match(await refusal.text(), flaw)
  assert.match((await http(`/api/v1/topics/${name}/table`)).currentFlaws.join(), flaw)
  await patiently('the gauge', async () => (await gauge('bayou_current_flawed_topics')) === topics)
  await patiently('the finding', async () => {
    const { findings } = await http('/api/v1/doctor')
    return findings.some(({ subject, message }) => subject === `topic ${name}` && flaw.test(message))
  })
}

async function rewriteAsOther(location: string, operation: string): Promise<void> {
  const snapshot = await load(location)
  const { path, objectBytes: size } = [...snapshot.allFiles()][0]!
  await cluster.store.put(`${location}/other.parquet`, [(await cluster.store.get(`${location}/${path}`))!])
  const isDelete = operation === 'DELETE'
  const adds = isDelete ? [] : [{ path: 'other.parquet', size, partitionValues: {}, modificationTime: Date.now(), dataChange: false }]
  const commit = { commitInfo: { operation, timestamp: Date.now() }, adds, removes: [{ path, dataChange: isDelete }] }
  await cluster.store.putIfAbsent(deltaCommitKey(location, snapshot.version + 1), [encodeCommit(commit)])
}

test('a deleted topic gets its last changes upserted, and its undelete tells of retention', async () => {
  await cluster.createTopic('stock', leader!, 1, { ...kept, 'retention.ms': '1', 'bayou.table.flush.interval.ms': '1000' })
  await produceAndUpsert('stock', [record('a', { n: 1 }), record('b', { n: 1 })])
  await client.produce('stock', 0, [record('a', { n: 2 }), record('b', null)])
  await http('/api/v1/topics/stock', 'DELETE')
  await patiently('the upsert', async () => [...(await load('current/stock')).allFiles()][0]!.records === 1)
  assert.match((await http('/api/v1/deleted-topics/stock/undelete', 'POST', {})).warnings.join(), /Retention still applied/)
  const { rows, tables } = await http('/api/v1/sql', 'POST', { sql: 'SELECT n FROM current.stock' })
  assert.deepEqual([rows, tables[0].files, tables[0].bytes > 0], [[[2]], 1, true])
})

test('records that are deleted before their flush and upsert reach the table', async () => {
  const id = await cluster.createTopic('trimmed', leader!, 1, kept)
  await produceAndUpsert('trimmed', [record('a', { n: 1 })])
  await client.produce('trimmed', 0, [record('a', { n: 2 }), record('b', { n: 3 })])
  await leader!.engine.deleteRecords(id, 0, 3)
  await expectRows('trimmed', 'n', [[2], [3]])
  assert.deepEqual([await propertyOf('trimmed'), await gauge('bayou_current_flawed_topics')], ['', 0])
})

test('records count as upserted, also if their upsert began during their flush', async t => {
  const id = await cluster.createTopic('overlapped', leader!, 1, { 'bayou.current.table': 'true', 'bayou.table.flush.interval.ms': '200' })
  const { engine, store } = leader!
  const putIfAbsent = store.putIfAbsent.bind(store)
  let upserting: Promise<void> | undefined
  t.mock.method(store, 'putIfAbsent', async (key: string, body: Uint8Array[]) => {
    if (key.startsWith('topics/overlapped/_delta_log/') && Buffer.concat(body).includes('"add"')) {
      upserting = engine.currentMaintainerOf(engine.shard(id)!)!.catchUp()
      await setImmediate()
    }
    return await putIfAbsent(key, body)
  })
  await client.produce('overlapped', 0, [record('a', 'one')])
  await patiently('the flush', async () => upserting !== undefined)
  await upserting
  await patiently('the upserted offset', async () => (await upserted('overlapped')).txn(appIds.partition(0)) === 1)
})

test('every reader is told of rows that were gone when their topic was typed, until they change', async () => {
  const id = await cluster.createTopic('typed', leader!, 1, { ...kept, 'bayou.value.format': 'bytes' })
  await produceAndUpsert('typed', [record('a', { n: 1 }, Date.now() - 5000)])
  await leader!.engine.deleteRecords(id, 0, 1)
  await patiently('the deletion', async () => (await load('topics/typed')).fileCount === 0)
  await alterTopic(client.raw, { name: 'typed' }, 'bayou.value.format', 'auto')
  await produceAndUpsert('typed', [record('b', { n: 2 })])
  await patiently('the property', async () => /have no columns/.test(await propertyOf('typed')))
  await expectTold('typed', /have no columns/, 1)
  await produceAndUpsert('typed', [record('a', { n: 3 })])
  assert.equal(await propertyOf('typed'), '')
})

test('a table is not replaced by a build from a topic whose rows another program has deleted', async () => {
  await cluster.createTopic('pruned', leader!, 1, kept)
  await produceAndUpsert('pruned', [record('a', { n: 1 })])
  await rewriteAsOther('topics/pruned', 'DELETE')
  await produceAndUpsert('pruned', [record('b', { n: 2 })])
  assert.match(await propertyOf('pruned'), /deleted or changed rows/)
  await expectTold('pruned', /deleted or changed rows/, 1)
  await upserted('pruned')
  await rewriteAsOther('current/pruned', 'OPTIMIZE')
  await client.produce('pruned', 0, [record('c', { n: 3 })])
  await sql('FROM pruned')
  await patiently('the property', async () => /gets no more changes/.test(await propertyOf('pruned')))
  assert.ok((await load('current/pruned')).hasFile('other.parquet'))
  assert.ok((await gauge('bayou_current_table_lag_seconds')) > 0)
})

// An empty table has no file to rewrite, so it keeps its columns. Then the new row lacks them, and not the old one.
for (const [name, records, warning, inSql] of [
  ['reshaped', 2, /earlier format/, /earlier format/],
  ['emptied', 1, /the format is bytes/, /^$/],
] as const)
  test(`rows of a database that stay when its ${name} topic becomes bytes are warned of`, async () => {
    const id = await cluster.createTopic(name, leader!, 1, kept)
    await produceAndUpsert(name, [change('c', 1, 1, { n: 1 }), change('c', 2, 2, { n: 2 })].slice(0, records))
    await leader!.engine.deleteRecords(id, 0, 1)
    const rowsOf = async () => (await load(`topics/${name}`)).allFiles().reduce((sum, file) => sum + file.records!, 0)
    await patiently('the deletion', async () => (await rowsOf()) === records - 1)
    await alterTopic(client.raw, { name }, 'bayou.value.format', 'bytes')
    await produceAndUpsert(name, [change('c', 3, 3, { n: 3 })])
    await patiently('the property', async () => warning.test(await propertyOf(name)))
    const { rows, warnings } = await sql(`SELECT n FROM current.${name} ORDER BY n`)
    assert.match(warnings.join(), inSql)
    if (warnings.length === 0) assert.deepEqual(rows, [[1], [3]])
  })

test('the fields of a topic that has become bytes have their values before the next upsert', async t => {
  await cluster.createTopic('untyped', leader!, 1, kept)
  await produceAndUpsert('untyped', [record('a', { n: 1 }), record('b', { n: 2 })])
  leader!.store.rules = [{ prefix: 'current/untyped/', operations: ['put'], failBefore: 1 }]
  t.after(() => (leader!.store.rules = []))
  await alterTopic(client.raw, { name: 'untyped' }, 'bayou.value.format', 'bytes')
  await patiently('the way back', async () => typingOf((await load('topics/untyped')).metadata) === null)
  assert.deepEqual((await sql('SELECT sum(n)::INTEGER FROM current.untyped')).rows, [[3]])
})

test('a DELETE of another program is noticed behind its checkpoint', async () => {
  const id = await cluster.createTopic('hidden', leader!, 1, kept)
  await produceAndUpsert('hidden', [record('a', { n: 1 })])
  await alterTopic(client.raw, { name: 'hidden' }, 'bayou.current.table', 'false')
  await rewriteAsOther('topics/hidden', 'DELETE')
  const [{ env }, checkpoints] = [leader!.engine, new InlineCheckpointEngine()]
  const table = new DeltaTable(cluster.store, env, 'topics/hidden', { checkpoints })
  await table.poll()
  await new TableUpkeep(cluster.store, env, table, checkpoints, {}).checkpoint()
  assert.equal((await load('topics/hidden')).foreign.editedAt, 0)
  await cluster.move(id, other!)
  await alterTopic(client.raw, { name: 'hidden' }, 'bayou.current.table', 'true')
  await patiently('the property', async () => /deleted or changed rows/.test(await propertyOf('hidden')))
})
