/** The current-state table against a model of the database, in SQL and in its files. test/debezium has the real database and other readers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { factsOf } from '../../storage/current/table-format.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import { loadTable } from '../../storage/delta/load.ts'
import { topicByName } from '../../storage/journal/state.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { alterTopic } from '../api/support.ts'
import { patiently } from '../support/broker.ts'
import { LEFT_OUT, change, client, clock, cluster, expectRows, expectRefusal, kept, leader, upserted, other } from './maintained-tables.ts'
import { produceAndUpsert, sql } from './maintained-tables.ts'
import { compacted, record } from './support.ts'

test('values are carried over, also to a key whose insert comes before or after its delete, and changes that come again do no harm', async () => {
  await cluster.createTopic('docs', leader!, 2, kept)
  const first = [1, 2, 3].map(id => change('c', id, id, { n: 0, body: `text ${id}` }))
  const update = change('u', 10, 1, { n: 1, body: LEFT_OUT })
  await client.produce('docs', 0, first)
  await sql('FROM docs')
  await upserted('docs')
  const moves = [change('d', 20, 2, null, 'newkey'), record('{"id":2}', null), change('c', 21, 2, { n: 2, body: 'another' })]
  await client.produce('docs', 0, [update, ...moves])
  await client.produce('docs', 1, [change('c', 30, 30, { n: 0, body: LEFT_OUT }, 'oldkey')])
  assert.match((await sql('FROM current.docs')).warnings[0]!, /placeholder in "body"/)
  const rowsInFiles = [...(await upserted('docs')).allFiles()].map(({ records }) => records)
  assert.deepEqual(rowsInFiles, [3], 'the row with the placeholder waits')
  assert.deepEqual(await sql('SELECT id FROM current.docs WHERE id = 30'), { rows: [[30]], warnings: [] }, 'but not in SQL')
  assert.match((await sql('SELECT body FROM current.docs')).warnings.join(), /placeholder in "body"/)
  await client.produce('docs', 0, [
    change('u', 25, 3, { n: 0, body: 'late' }),
    change('d', 30, 3, null, 'newkey'),
    ...first,
    ...moves.slice(0, 2),
  ])
  await client.produce('docs', 1, [change('c', 20, 20, { n: 0, body: LEFT_OUT }, 'oldkey')])
  const rows = [
    [1, 1, 'text 1'],
    [2, 2, 'another'],
    [20, 0, 'text 2'],
    [30, 0, 'late'],
  ]
  await expectRows('docs', '*', rows)
})

test('a key that has moved to another partition gets the values of late changes in the old one', async () => {
  await cluster.createTopic('moved', leader!, 2, kept)
  const update = (lsn: number, id: number, body: string) => change('u', lsn, id, { n: lsn, body })
  await produceAndUpsert('moved', [update(1, 1, 'old'), update(2, 2, 'old'), update(3, 3, 'old')])
  await produceAndUpsert('moved', [update(21, 1, LEFT_OUT), update(22, 2, LEFT_OUT), update(23, 3, LEFT_OUT)], 1)
  await client.produce('moved', 0, [update(11, 1, 'late'), update(12, 2, 'late'), update(13, 3, 'late'), update(14, 1, LEFT_OUT)])
  await client.produce('moved', 1, [update(32, 2, LEFT_OUT), update(33, 3, 'newest')])
  await expectRows('moved', '*', [
    [1, 21, 'late'],
    [2, 32, 'late'],
    [3, 33, 'newest'],
  ])
})

test('a truncate is exact, and stored rows get new and wider columns', async () => {
  await cluster.createTopic('stock', leader!, 2, kept)
  await client.produce('stock', 0, [change('c', 1, 1, { n: 1 }), change('c', 6, 2, { n: 2 })])
  await sql('FROM stock')
  await upserted('stock')
  await client.produce('stock', 1, [change('t', 5, null, null), change('c', 7, 3, { n: 0.5, note: 'new' })])
  await client.produce('stock', 0, [change('c', 4, 4, { n: 4 })])
  await expectRows('stock', '*', [
    [2, 2, null],
    [3, 0.5, 'new'],
  ])
})

test('a topic of bytes keeps its rows when its records are gone, and a change rewrites only the file of its key', async () => {
  await cluster.createTopic('plain', leader!, 1, { 'bayou.current.table': 'true' })
  for (let first = 0; first < 150_000; first += 10_000) {
    const records = Array.from({ length: 10_000 }, (_, n) => record(`${first + n}`, { n: 1 }))
    await client.produce('plain', 0, records)
  }
  await sql('SELECT count(*) FROM plain')
  const before = new Set(Array.from((await upserted('plain')).allFiles(), ({ path }) => path))
  await leader!.engine.deleteRecords(topicByName(leader!.journal.state, 'plain')!.id, 0, 150_000)
  await client.produce('plain', 0, [record('7', { n: 5 }), record('8', null), record(null, { n: 9 })])
  assert.deepEqual((await sql('SELECT count(*), sum(n)::INTEGER FROM current.plain')).rows, [[149_999, 150_003]])
  const files = [...(await upserted('plain')).allFiles()]
  assert.deepEqual([files.length > 1, files.filter(({ path }) => !before.has(path)).length], [true, 1])
  assert.equal(
    files.reduce((sum, { records }) => sum + records!, 0),
    149_999,
  )
})

test('older rows get their columns when the format becomes auto, in SQL before the upsert', async () => {
  const values = {
    changes: (id: number, n: number) => change('c', id, id, { n }),
    values: (id: number, n: number) => record(`${id}`, { id, n }),
  }
  for (const [name, recordOf] of Object.entries(values)) {
    await cluster.createTopic(name, leader!, 1, { 'bayou.current.table': 'true' })
    await client.produce(name, 0, [recordOf(1, 10), recordOf(2, 20)])
    await sql(`FROM ${name}`)
    await upserted(name)
    leader!.store.rules = [{ prefix: 'current/', operations: ['put'], failBefore: 1 }]
    await alterTopic(client.raw, { name }, 'bayou.value.format', 'auto')
    await client.produce(name, 0, [recordOf(3, 30)])
    const answer = await sql(`SELECT sum(n)::INTEGER FROM current.${name}`)
    leader!.store.rules = []
    assert.deepEqual(answer, { rows: [[60]], warnings: [] })
    await expectRows(name, 'sum(n)::INTEGER', [[60]])
  }
})

test('documents of MongoDB have their id, and a deleted table is built again', async () => {
  await cluster.createTopic('mongo', leader!, 1, kept)
  const event = (id: string, op: string, n?: number) =>
    record(`{"id":"${id}"}`, { after: n === undefined ? null : `{"_id":{"$oid":"${id}"},"n":${n}}`, source: { connector: 'mongodb' }, op })
  await client.produce('mongo', 0, [event('a', 'c', 1), event('b', 'c', 2), event('a', 'u', 3), event('b', 'd')])
  await expectRows('mongo', `_id, document ->> 'n'`, [['a', '3']])
  await cluster.store.delete((await cluster.store.list('current/mongo/')).map(({ key }) => key))
  await client.produce('mongo', 0, [event('c', 'c', 4)])
  await expectRows('mongo', `_id, document ->> 'n'`, [
    ['a', '3'],
    ['c', '4'],
  ])
})

test('rows that a second snapshot lacks are refused, with and without the table, until a truncate', async () => {
  const startMs = Date.now() - 60_000
  const read = (lsn: number, id: number) =>
    record(`${id}`, { after: { id }, source: { connector: 'postgresql', lsn, snapshot: 'true' }, op: 'r' }, startMs + lsn)
  const truncate = record(null, { op: 't', source: { connector: 'postgresql' } }, startMs + 6000)
  const findings = async (wanted = 'debezium.rows') => {
    const answer = await fetch(`http://127.0.0.1:${other!.addresses.http!.port}/api/v1/doctor`)
    const all = ((await answer.json()) as { findings: { id: string; subject: string; advice: string }[] }).findings
    return all.filter(({ id, subject }) => id === wanted && /again|positions/.test(subject))
  }
  for (const [name, configs] of Object.entries({ again: kept, positions: { 'bayou.value.format': 'auto', 'retention.ms': '-1' } })) {
    await cluster.createTopic(name, leader!, 2, configs)
    await client.produce(name, 0, [read(1, 1), read(1, 2), read(5000, 1)])
    assert.match((await sql(`FROM current.${name}`)).warnings[0]!, /older than the snapshot of/)
    if (configs === kept) {
      await upserted(name)
      assert.match((await patiently('the finding', async () => (await findings())[0])).advice, /send a truncate/)
    }
    await client.produce(name, 1, [truncate])
    await client.produce(name, 0, [read(7000, 1)])
    assert.deepEqual(await sql(`FROM current.${name}`), { rows: [[1]], warnings: [] })
  }
  await expectRows('again', 'id', [[1]])
  await patiently('no finding', async () => (await findings()).length === 0)
  await patiently('the sample of a topic among several on another broker', async () => (await findings('debezium.table'))[0])
})

test('a NUMERIC without a scale is refused while a row has it rounded', async () => {
  const struct = (field: string, fields: object[]) => ({ type: 'struct', field, fields, optional: true })
  const share = { ...struct('share', []), name: 'io.debezium.data.VariableScaleDecimal' }
  const [source, op] = [struct('source', [{ type: 'string', field: 'connector' }]), { type: 'string', field: 'op' }]
  const schema = { type: 'struct', fields: [struct('after', [{ type: 'int32', field: 'id' }, share]), source, op] }
  const row = (id: number, scale: number) =>
    record(`${id}`, { schema, payload: { after: { id, share: { scale, value: 'fw==' } }, source: { connector: 'postgresql' }, op: 'u' } })
  await cluster.createTopic('shares', leader!, 1, kept)
  await client.produce('shares', 0, [row(1, 2), row(2, 19)])
  const rounded = /share of shares has a value that its column would round/
  assert.match((await sql('SELECT sum(after.share) FROM shares')).warnings.join(), rounded)
  await upserted('shares')
  assert.match((await sql('SELECT sum(share) FROM current.shares')).warnings.join(), rounded)
  assert.deepEqual((await sql('SELECT sum(id) FROM current.shares')).warnings, [])
  await client.produce('shares', 0, [row(2, 18)])
  await expectRows('shares', 'sum(share)::VARCHAR', [['1.270000000000000127']])
})

test('a table that is begun after the start of its topic is gone warns until a whole snapshot', async () => {
  const startMs = Date.now() - 60_000
  const read = (lsn: number, id: number) =>
    record(`${id}`, { after: { id }, source: { connector: 'postgresql', lsn, snapshot: 'true' }, op: 'r' }, startMs + lsn + id)
  await cluster.createTopic('late', leader!, 1, { 'bayou.value.format': 'auto' })
  await client.produce('late', 0, [read(1, 1), read(1, 2)])
  await sql('FROM late')
  await leader!.engine.deleteRecords(topicByName(leader!.journal.state, 'late')!.id, 0, 1)
  await patiently('the deletion', async () => (await sql('FROM late')).rows.length === 1)
  await alterTopic(client.raw, { name: 'late' }, 'bayou.current.table', 'true')
  await upserted('late')
  await expectRefusal('late', /records were deleted from the topic before they were merged/)
  await client.produce('late', 0, [read(100, 1), read(100, 2)])
  await expectRows('late', 'id', [[1], [2]])
})

test('rows under an earlier key are refused, with and without the table, until a truncate', async () => {
  const startMs = Date.now() - 60_000
  const update = (lsn: number, key: object) =>
    record(JSON.stringify(key), { after: { n: lsn }, source: { connector: 'postgresql', lsn }, op: 'u' }, startMs + lsn)
  const keys = { renamed: { order_id: 1 }, longer: { id: 1, day: 5 }, text: { id: '1' }, unkept: { id: 1, day: 5 } }
  for (const [name, key] of Object.entries(keys)) {
    await cluster.createTopic(name, leader!, 1, name === 'unkept' ? { 'bayou.value.format': 'auto', 'retention.ms': '-1' } : kept)
    await client.produce(name, 0, [update(1, { id: 1 }), update(2, { id: -20 })])
    assert.deepEqual((await sql(`FROM current.${name}`)).warnings, [])
    await client.produce(name, 0, [update(3, key)])
    assert.match((await sql(`FROM current.${name}`)).warnings.join(), /the columns or types of the key changed/)
  }
  await expectRefusal('renamed', /the columns or types of the key changed/)
  await client.produce('renamed', 0, [record(null, { op: 't', source: { connector: 'postgresql' } }), update(4, keys.renamed)])
  await expectRows('renamed', 'n', [[4]])
})

test('flattened changes keep left-out values, also without a sign of Debezium and under the names of an envelope', async () => {
  for (const [name, sign] of Object.entries({ unsigned: {}, signed: { __deleted: 'false' } })) {
    await cluster.createTopic(name, leader!, 1, kept)
    const row = (n: number, text: string) => record('1', { n, body: text, before: text, payload: [text], ...sign })
    await produceAndUpsert(name, [row(1, 'text')])
    await client.produce(name, 0, [row(2, LEFT_OUT)])
    await expectRows(name, 'n, body, before, payload', [[2, 'text', 'text', ['text']]])
  }
  await client.produce('unsigned', 0, [record('2', { body: LEFT_OUT })])
  await expectRefusal('unsigned', /placeholder in "body"/)
})

test('what compaction drops while the table is off is made up for, or warned of', async () => {
  const configs = { ...kept, ...compacted, 'delete.retention.ms': '1' }
  const histories = {
    tombstones: [record('1', { n: 1 }), record('1', null), record('3', null), record('2', { n: 2 })],
    updates: [change('c', 1, 1, { body: 'old' }), change('u', 2, 1, { body: 'new' }), change('u', 3, 1, { body: LEFT_OUT })],
  }
  for (const [name, [first, ...later]] of Object.entries(histories)) {
    await cluster.createTopic(name, leader!, 1, { ...configs, ...(name === 'updates' && { 'delete.retention.ms': '86400000' }) })
    await produceAndUpsert(name, [first!])
    await alterTopic(client.raw, { name }, 'bayou.current.table', 'false')
    await client.produce(name, 0, later)
    await alterTopic(client.raw, { name }, 'min.compaction.lag.ms', '0')
  }
  for (const name of Object.keys(histories)) {
    for (const untilMs = Date.now() + 60_000; (await sql(`FROM ${name}`)).rows.length > 1; await clock.sleep(300))
      assert.ok(Date.now() < untilMs, `${name} was not compacted`)
    await alterTopic(client.raw, { name }, 'bayou.current.table', 'true')
    await upserted(name)
  }
  await expectRows('tombstones', 'n', [[2]])
  await expectRefusal('updates', /records were deleted from the topic before they were merged/)
})

test("a DELETE of another program in the topic's table is refused until the table is built again", async () => {
  await cluster.createTopic('edited', leader!, 1, kept)
  await produceAndUpsert('edited', [record('1', { n: 1 })])
  const { snapshot } = await loadTable(cluster.store, clock, 'topics/edited', new InlineCheckpointEngine())
  const removes = Array.from(snapshot.allFiles(), ({ path }) => ({ path, deletionTimestamp: Date.now(), dataChange: true }))
  const commit = encodeCommit({ commitInfo: { operation: 'DELETE', timestamp: Date.now() }, removes })
  await cluster.store.putIfAbsent(deltaCommitKey('topics/edited', snapshot.version + 1), [commit])
  await client.produce('edited', 0, [record('2', { n: 2 })])
  await expectRefusal('edited', /another program has deleted or changed rows/)
  assert.equal(factsOf((await upserted('edited')).metadata)!.isEdited, true)
  await cluster.store.delete((await cluster.store.list('current/edited/')).map(({ key }) => key))
  await produceAndUpsert('edited', [record('3', { n: 3 })])
  await expectRows('edited', 'n', [[2], [3]])
})
