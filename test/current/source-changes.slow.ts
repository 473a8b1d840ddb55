/** What happens to a source without a message that says so. The current state must stay right, or SQL must refuse. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import avsc from 'avsc'
import { factsOf, withFacts } from '../../storage/current/table-format.ts'
import { encodeCommit } from '../../storage/delta/actions.ts'
import { shardIdsOf } from '../../storage/journal/shards.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { alterTopic } from '../api/support.ts'
import { withId } from '../schemas/messages.ts'
import { RestClient } from '../schemas/support.ts'
import { patiently } from '../support/broker.ts'
import { LEFT_OUT, change, client, cluster, expectRows, expectRefusal, kept, leader, upserted, other } from './maintained-tables.ts'
import { post, produceAndUpsert, refusalOf, sql } from './maintained-tables.ts'
import { record } from './support.ts'

const unkept = { 'bayou.value.format': 'auto', 'retention.ms': '-1' }
const registry = new RestClient(`http://127.0.0.1:${leader!.addresses.http!.port}`)
const startMs = Date.now() - 600_000

type Row = Record<string, number | string | null>

const at = (op: string, lsn: number, id: number | null, row: Row | null) => ({ ...change(op, lsn, id, row), timestamp: startMs + lsn })
const warningsOf = async (name: string) => (await sql(`FROM current.${name}`)).warnings.join('\n')

async function inAvro(namespace: string, name: string, fields: object[], value: object): Promise<Buffer> {
  const schema = JSON.stringify({ type: 'record', name, namespace, fields })
  const { id } = await registry.register(`${namespace}.${name}.${crc32(schema)}`, schema)
  return withId(id, avsc.Type.forSchema(JSON.parse(schema) as avsc.Schema).toBuffer(value))
}

/** `key`: the types of its columns. */
async function avroChange(
  table: string,
  op: string,
  lsn: number,
  row: Row,
  key: Record<string, string> = { id: 'int' },
  as = [table, 'Envelope'],
) {
  const columns = Object.entries(row).map(([name, value]) => ({
    name,
    type: ['null', typeof value === 'number' ? 'long' : 'string'],
    default: null,
  }))
  const source = [
    { name: 'connector', type: 'string' },
    { name: 'lsn', type: 'long' },
  ]
  const fields = [
    { name: 'after', type: ['null', { type: 'record', name: 'Value', fields: columns }] },
    { name: 'source', type: { type: 'record', name: 'Source', fields: source } },
    { name: 'op', type: 'string' },
  ]
  const keyFields = Object.entries(key).map(([name, type]) => ({ name, type }))
  return {
    timestamp: startMs + lsn,
    key: await inAvro(table, 'Key', keyFields, row),
    value: await inAvro(as[0]!, as[1]!, fields, { after: row, source: { connector: 'postgresql', lsn }, op }),
  }
}

test('a renamed column is refused until no row has a value under its old name', async () => {
  const envelope = (lsn: number, after: Row) => ({ after, source: { connector: 'postgresql', lsn }, op: 'u' })
  const formats = {
    json: async (lsn: number, row: Row) => record(`${row['id']}`, envelope(lsn, row), startMs + lsn),
    flat: async (lsn: number, row: Row) => record(`${row['id']}`, { ...row, __deleted: 'false' }, startMs + lsn),
    avro: (lsn: number, row: Row) => avroChange('renamed', 'u', lsn, row),
  }
  const warning = /"title" took the place of "name".*adding another looks the same.*signal\.data\.collection/
  for (const [format, recordOf] of Object.entries(formats)) {
    const name = `renamed_${format}`
    await cluster.createTopic(name, leader!, 2, kept)
    const before = [await recordOf(1, { id: 1, name: 'a', n: 1 }), await recordOf(2, { id: 2, name: null, n: 2 })]
    await (format === 'json' ? client.produce(name, 0, before) : produceAndUpsert(name, before))
    await client.produce(name, 1, [await recordOf(3, { id: 3, title: 'c', n: 3 })])
    await expectRefusal(name, warning)
    await client.produce(name, 0, [await recordOf(4, { id: 1, title: 'a', n: 1 })])
    await expectRows(name, 'title', [['a'], ['c'], [null]])
  }
  await cluster.createTopic('renamed_unkept', leader!, 1, unkept)
  await client.produce('renamed_unkept', 0, [at('u', 1, 1, { name: 'a' }), at('u', 2, 2, { title: 'b' })])
  assert.match(await warningsOf('renamed_unkept'), warning)
  await client.produce('renamed_unkept', 0, [at('u', 3, 1, { title: 'a' })])
  assert.equal(await warningsOf('renamed_unkept'), '')
})

test('a column that gets another type is refused until its older rows are sent again', async () => {
  const warning = /"state" got another type.*USING/
  const changes = [
    await avroChange('converted', 'c', 1, { id: 1, state: 7 }),
    await avroChange('converted', 'c', 2, { id: 2, state: 'new' }),
  ]
  await cluster.createTopic('converted', leader!, 1, kept)
  await produceAndUpsert('converted', [changes[0]!])
  await client.produce('converted', 0, [changes[1]!])
  await expectRefusal('converted', warning)
  await cluster.createTopic('converted_unkept', leader!, 1, unkept)
  await client.produce('converted_unkept', 0, changes)
  assert.match(await warningsOf('converted_unkept'), warning)
  await client.produce('converted', 0, [await avroChange('converted', 'u', 3, { id: 1, state: 'paid' })])
  await expectRows('converted', 'state, state_string', [
    [null, 'new'],
    [null, 'paid'],
  ])
})

test('a large value that is left out after its column was renamed stays under the old name', async () => {
  await cluster.createTopic('large', leader!, 1, kept)
  await produceAndUpsert('large', [at('c', 1, 1, { body: 'large' })])
  await client.produce('large', 0, [at('u', 2, 1, { body: LEFT_OUT }), at('u', 3, 1, { text: LEFT_OUT })])
  await expectRefusal('large', /"text" took the place of "body"/)
  await client.produce('large', 0, [at('u', 4, 1, { text: LEFT_OUT })])
  await expectRefusal('large', /"text" took the place of "body"/)
  assert.deepEqual((await sql('SELECT body, text FROM current.large')).rows, [['large', null]])
  await client.produce('large', 0, [at('r', 5, 1, { text: 'large' })])
  await expectRows('large', 'body, text', [[null, 'large']])
})

test('columns that are dropped and added are no rename, also if old changes come again', async () => {
  await cluster.createTopic('altered', leader!, 1, kept)
  const rows = [
    { a: 1, b: 1, c: 1 },
    { b: 2, c: 2, d: 2 },
    { b: 3, c: 3 },
    { b: 4, c: 4, e: 4 },
  ] as Row[]
  const changes = rows.map((row, n) => at('c', n + 1, n + 1, row))
  await produceAndUpsert('altered', changes)
  await client.produce('altered', 0, changes.slice(0, 2))
  await expectRows('altered', 'b', [[1], [2], [3], [4]])
})

test('a dropped column is gone, and a column with a default is a flaw of older rows', async () => {
  const fieldsOf = (row: Row) => Object.keys(row).map(field => ({ field, type: 'int64', optional: field !== 'rank' }))
  const source = { field: 'source', type: 'struct', fields: [{ field: 'connector', type: 'string' }] }
  const update = (lsn: number, after: Row) => {
    const schema = {
      type: 'struct',
      fields: [{ field: 'after', type: 'struct', fields: fieldsOf(after) }, source, { field: 'op', type: 'string' }],
    }
    return record(`${after['id']}`, { schema, payload: { after, source: { connector: 'postgresql' }, op: 'u' } }, startMs + lsn)
  }
  for (const [name, configs] of Object.entries({ migrated: kept, migrated_unkept: unkept })) {
    await cluster.createTopic(name, leader!, 1, configs)
    await client.produce(name, 0, [update(1, { id: 1, old: 1, n: 1 }), update(2, { id: 2, n: 2, rank: 0 })])
    assert.equal((await post('/sql', { sql: `SELECT sum(OLD) FROM current.${name}` })).status, 400)
    assert.match(await refusalOf(`SELECT sum(rank) FROM current.${name}`), /"rank" was added with a default or NOT NULL/)
    assert.deepEqual(await sql(`SELECT * EXCLUDE (rank) FROM current.${name} WHERE id = 1`), { rows: [[1, 1]], warnings: [] })
  }
  await expectRefusal('migrated', /"rank" was added with a default/)
  await client.produce('migrated', 0, [update(3, { id: 1, n: 1, rank: 0 })])
  await expectRows('migrated', 'rank', [[0], [0]])
})

test('a repeated change brings back no row whose delete is forgotten, or the table is refused until that is repeated too', async () => {
  // With one timestamp, the large batches have the same size however long a busy machine takes to make them.
  const nowMs = Date.now()
  const sent = (op: string, lsn: number, id: number, ms = 10_000 * lsn) =>
    record(`${id}`, { after: op === 'd' ? null : { id }, source: { connector: 'postgresql', lsn, ts_ms: ms }, op }, nowMs)
  await cluster.createTopic('forgetful', leader!, 1, kept)
  const [inserts, deletion] = [[sent('c', 1, 1), sent('c', 2, 2)], sent('d', 3, 1)]
  await client.produce('forgetful', 0, [...inserts, deletion])
  for (const first of [10, 10_010])
    await client.produce(
      'forgetful',
      0,
      Array.from({ length: 10_000 }, (_, n) => sent('d', first + n, first + n)),
    )
  await produceAndUpsert('forgetful', [sent('c', 30_000, 3)])
  await client.produce('forgetful', 0, inserts)
  await expectRows('forgetful', 'id', [[2], [3]])
  // A transaction that commits just after the delete looks the same.
  await client.produce('forgetful', 0, [sent('c', 2, 1, 29_500)])
  await expectRefusal('forgetful', /rows that were deleted may be back/)
  await client.produce('forgetful', 0, [deletion])
  await expectRows('forgetful', 'id', [[2], [3]])
})

test('a dropped column leaves the table and its files, and does not come back with a repeated change', async () => {
  await cluster.createTopic('dropped', leader!, 1, kept)
  const inserts = [at('c', 1, 1, { secret: 'a', n: 1 }), at('c', 2, 2, { secret: 'b', n: 2 })]
  await produceAndUpsert('dropped', inserts)
  await client.produce('dropped', 0, [at('c', 3, 3, { n: 3 })])
  const rows = [1, 2, 3].map(id => [id, id])
  await expectRows('dropped', '*', rows)
  await client.produce('dropped', 0, inserts)
  await expectRows('dropped', '*', rows)
  const table = await upserted('dropped')
  assert.doesNotMatch(table.metadata.schemaString, /secret/)
  for (const { path } of table.allFiles()) assert.ok(!Buffer.from((await cluster.store.get(`current/dropped/${path}`))!).includes('secret'))
})

test('a message that is stored as bytes does not make a dropped column count as missing', async () => {
  await cluster.createTopic('dropped_bytes', leader!, 1, kept)
  const repeating = '{"after":{"id":1,"old":1,"n":1,"n":1},"source":{"connector":"postgresql","lsn":1},"op":"c"}'
  await produceAndUpsert('dropped_bytes', [record('{"id":1}', repeating, startMs)])
  await client.produce('dropped_bytes', 0, [at('c', 2, 2, { n: 2 })])
  assert.doesNotMatch((await sql('FROM current.dropped_bytes')).warnings.join(), /old/)
})

test('a flaw refuses the statements that read it and the catalog, until it is accepted, and a later one does so again', async () => {
  const catalog = () => fetch(`http://127.0.0.1:${other!.addresses.http!.port}/iceberg/v1/namespaces/current/tables/alarm`)
  await cluster.createTopic('alarm', leader!, 1, kept)
  await produceAndUpsert('alarm', [at('c', 1, 1, { n: 1, a: 'x' })])
  await client.produce('alarm', 0, [at('c', 2, 2, { n: 2, b: 'y' })])
  for (const list of ['B', 'a', 'alarm', 'COLUMNS(*)'])
    assert.match(await refusalOf(`SELECT ${list} FROM current.alarm`), /"b" took the place of "a"[^]*bayou table accept alarm/)
  assert.deepEqual(await sql('SELECT count(*), max(n) FROM current.alarm'), { rows: [[2, 2]], warnings: [] })
  assert.match(await (await catalog()).text(), /"error".*took the place of.*bayou table accept alarm/)
  assert.match((await post<{ accepted: string[] }>('/topics/alarm/table/accept', {})).accepted.join(), /^"b" took the place of "a"/)
  await client.produce('alarm', 0, [at('c', 3, 3, { n: 3, b: 'z' })])
  await expectRows('alarm', 'b', [['y'], ['z'], [null]])
  assert.equal((await catalog()).status, 200)
  await client.produce('alarm', 0, [at('c', 4, 4, { m: 4, b: 'z' })])
  await expectRefusal('alarm', /"m" took the place of/)
})

async function keyed(subject: string, doc: string, id: number, n: number | null) {
  const schema = JSON.stringify({ type: 'record', name: 'Key', fields: [{ name: 'id', type: 'int', doc }] })
  return {
    ...record(null, n === null ? null : { n }),
    key: withId((await registry.register(`${subject}-key`, schema)).id, Buffer.of(2 * id)),
  }
}

test("one key with two schema ids is one row, if both are of the topic's key subject", async () => {
  for (const [name, configs] of Object.entries({ two_ids: kept, two_ids_unkept: unkept })) {
    await cluster.createTopic(name, leader!, 1, configs)
    await client.produce(name, 0, [await keyed(name, 'old', 1, 1), await keyed(name, 'old', 2, 2)])
    if (configs === kept) await expectRows(name, 'n', [[1], [2]])
    await client.produce(name, 0, [await keyed(name, 'new', 1, 3), await keyed(name, 'new', 2, null), await keyed('another', '', 1, 4)])
    assert.deepEqual(await sql(`SELECT n FROM current.${name} ORDER BY n`), { rows: [[3], [4]], warnings: [] })
  }
  await expectRows('two_ids', 'n', [[3], [4]])
  const keys = [{ base64: (await keyed('two_ids', 'new', 1, 0)).key.toString('base64') }]
  assert.equal((await post<{ records: number }>('/topics/two_ids/erasures/preview', { keys })).records, 2)
})

test('a table that an earlier release began is refused once its keys have two schema ids', async () => {
  await cluster.createTopic('old_ids', leader!, 1, kept)
  await produceAndUpsert('old_ids', [await keyed('old_ids', 'old', 1, 1)])
  const { metadata, version } = await upserted('old_ids')
  const commit = encodeCommit({ adds: [], removes: [], metadata: withFacts(metadata, { ...factsOf(metadata)!, keyIds: undefined }) })
  await cluster.store.putIfAbsent(deltaCommitKey('current/old_ids', version + 1), [commit])
  await client.produce('old_ids', 0, [await keyed('old_ids', 'new', 1, 2)])
  await expectRefusal('old_ids', /several schema ids.*delete its folder/)
})

test('an insert of a key that has a row shows a skipped truncate', async () => {
  await cluster.createTopic('reloaded', leader!, 2, kept)
  const insert = (lsn: number, id: number) => at('c', lsn, id, { n: lsn })
  await produceAndUpsert('reloaded', [insert(1, 1), insert(2, 2), insert(3, 3)])
  await client.produce('reloaded', 0, [insert(2, 2), at('d', 4, 1, null), insert(5, 1)])
  await expectRows('reloaded', 'n', [[2], [3], [5]])
  await client.produce('reloaded', 0, [insert(10, 1), insert(11, 2)])
  await expectRefusal('reloaded', /TRUNCATE or DELETE was skipped.*skipped\.operations=none/)
  // It was only late.
  await client.produce('reloaded', 1, [at('t', 9, null, null)])
  await expectRows('reloaded', 'n', [[10], [11]])
})

test('keys in Avro need no format: a wider one is the same, and another one is refused', async () => {
  // With its id, such a key has the eight bytes of a number.
  const id = 10_000
  for (const [name, configs] of Object.entries({ avro_keys: kept, avro_keys_unkept: unkept })) {
    await cluster.createTopic(name, leader!, 1, configs)
    const update = (lsn: number, key: Record<string, string>) => avroChange(name, 'u', lsn, { id, number: 20_000, n: lsn }, key)
    await client.produce(name, 0, [await update(1, { id: 'int' })])
    if (configs === kept) await expectRows(name, 'n', [[1]])
    await client.produce(name, 0, [await update(2, { id: 'long' })])
    assert.deepEqual(await sql(`SELECT n FROM current.${name}`), { rows: [[2]], warnings: [] })
    await client.produce(name, 0, [await update(3, { number: 'long' })])
    assert.match(await warningsOf(name), /the columns or types of the key changed/)
  }
  await expectRefusal('avro_keys', /the columns or types of the key changed/)
})

test('another key in Avro is refused also if the schema of the values was renamed', async () => {
  await cluster.createTopic('avro_renamed', leader!, 1, unkept)
  const update = (lsn: number, key: Record<string, string>) => avroChange('t', 'u', lsn, { id: 1, n: lsn }, key, ['com.acme', 'Customer'])
  await client.produce('avro_renamed', 0, [await update(1, { id: 'int' }), await update(2, { id: 'int', n: 'int' })])
  assert.match(await warningsOf('avro_renamed'), /the columns or types of the key changed/)
})

test('a key that has moved to another partition has one row, with and without a table', async () => {
  const set = (key: string, n: number) => record(key, { n }, startMs + n)
  for (const [name, configs] of Object.entries({ grown: kept, grown_unkept: unkept })) {
    await cluster.createTopic(name, leader!, 2, configs)
    await client.produce(name, 0, [set('a', 1), set('b', 2)])
    assert.equal(await warningsOf(name), '')
    await client.produce(name, 1, [set('a', 5), record('b', null, startMs + 6), record('c', null, startMs + 7)])
  }
  assert.deepEqual(await sql('SELECT n FROM current.grown_unkept'), { rows: [[5]], warnings: [] })
  await expectRows('grown', 'n', [[5]])
  await client.produce('grown', 0, [set('a', 3), set('c', 4)])
  await expectRows('grown', 'n', [[5]])
})

test('records that another shard has deleted before their upsert are refused', async () => {
  const id = await cluster.createTopic('split', leader!, 2, { ...unkept, 'bayou.shard.partitions': '1' })
  const second = shardIdsOf(leader!.services.topics.byId(id)!)[1]!
  await cluster.move(second, leader!)
  await client.produce('split', 1, [record('a', { n: 1 }), record('b', { n: 2 })])
  await sql('FROM split')
  await cluster.move(second, other!)
  await other!.engine.deleteRecords(second, 1, 1)
  await patiently('the deletion', async () => (await sql('FROM split')).rows.length === 1)
  await alterTopic(client.raw, { name: 'split' }, 'bayou.current.table', 'true')
  await upserted('split')
  await expectRefusal('split', /records were deleted from the topic before they were merged/)
})
