/** Queries through two brokers: freshness, names, ACLs, and the tables of all writers. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import avsc from 'avsc'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { deletionVectorKey } from '../../storage/delta/deletion-vector.ts'
import { deltaCommitKey } from '../../storage/paths.ts'
import { apiAt, login, refused, startCluster, urlOf } from '../admin/support.ts'
import { deletionVectorFile, deletionVectorOf } from '../storage/delta/support.ts'
import { eventually } from '../support/broker.ts'
import { commitOf, parquetOf, patient, rowsOf } from './support.ts'

const cluster = await startCluster(2, {
  ...patient,
  '--table-flush-interval-ms': '60000',
  '--http-auth': 'basic',
  '--sasl-users': 'admin:admin-secret,alice:alice-secret',
  '--authorizer-class-name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  '--super-users': 'User:admin;User:ANONYMOUS',
  '--transaction-state-log-num-partitions': '1',
})
const { store } = cluster
const [leader, other] = [cluster.brokers[0]!, cluster.brokers[1]!]
const api = apiAt(urlOf(other), login('admin', 'admin-secret'))
const alice = apiAt(urlOf(other), login('alice', 'alice-secret'))
const json = { 'bayou.value.format': 'json' }
const forever = { 'retention.ms': '-1' }

async function topicWith(topic: string, values: readonly string[], configs = {}): Promise<string> {
  const id = await cluster.createTopic(topic, leader, 1, configs)
  if (values.length > 0) await api.call('POST /topics/:topic/records', { topic, records: values.map(value => ({ value })) })
  return id
}

async function allow(operation: 'READ' | 'DESCRIBE', resourceName: string): Promise<void> {
  await api.call('POST /acls', { acls: [{ principal: 'User:alice', operation, resourceType: 'TOPIC', resourceName }] })
  await cluster.sync()
}

const field = (name: string, type: unknown, physicalName = name, id = 0) => ({
  name,
  type,
  nullable: true,
  metadata: id === 0 ? {} : { 'delta.columnMapping.physicalName': physicalName, 'delta.columnMapping.id': id },
})
const struct = (...fields: object[]) => ({ type: 'struct', fields })
const features = ['columnMapping', 'deletionVectors']

function creation(schema: object, partitionColumns: string[] = [], mode = 'none'): object[] {
  const configuration = { 'delta.columnMapping.mode': mode }
  const format = { provider: 'parquet', options: {} }
  return [
    { protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: features, writerFeatures: features } },
    { metaData: { id: crypto.randomUUID(), format, schemaString: JSON.stringify(schema), partitionColumns, configuration } },
  ]
}

async function added(location: string, path: string, file: Buffer, more = {}): Promise<object> {
  await store.put(`${location}/${path}`, [file])
  return { add: { path, size: file.length, partitionValues: {}, modificationTime: 1, dataChange: true, ...more } }
}

async function attach(name: string, actions: readonly object[], options = {}): Promise<void> {
  await store.put(deltaCommitKey(`lake/${name}`, 0), commitOf(...actions))
  await api.call('POST /attachments', { table: `lake/${name}`, name, ...options })
}

describe('queries', { concurrency: 2 }, () => {
  test('a record is there right after its acknowledgement, through any broker, in the columns of a grown schema', async () => {
    await topicWith('orders', ['{"country":"fr","amount":3,"user":{"id":1}}'], json)
    const first = await api.call('POST /sql', { sql: 'SELECT country, sum(amount) AS sum FROM orders GROUP BY 1' })
    assert.partialDeepStrictEqual(first, {
      columns: [
        { name: 'country', type: 'VARCHAR' },
        { name: 'sum', type: 'HUGEINT' },
      ],
      rows: [['fr', 3]],
      truncated: false,
      tables: [{ name: 'orders', files: 1 }],
    })
    await api.call('POST /topics/:topic/records', { topic: 'orders', records: [{ value: '{"user":{"it\'s":"x"},"paid":true}' }] })
    const atLeader = apiAt(urlOf(leader), login('admin', 'admin-secret'))
    const all = await atLeader.call('POST /sql', { sql: 'FROM orders ORDER BY "offset"' })
    assert.deepEqual(
      all.rows.map(row => row.slice(7)),
      [
        ['fr', 3, { id: 1, "it's": null }, null],
        [null, null, { id: null, "it's": 'x' }, true],
      ],
    )
    const { columns } = await api.call('GET /sql/tables/:name', { name: 'topics.orders' })
    assert.deepEqual(
      columns.filter(({ name }) => !name.includes('.')),
      all.columns,
    )
    assert.partialDeepStrictEqual(columns, [{ name: 'user.id', type: 'BIGINT' }])
  })

  test('SHOW TABLES and information_schema have what the user may describe', async () => {
    await topicWith('listed', ['{"n":1}', '{"n":2}', '{"n":"none"}'])
    await topicWith('unlisted', ['{"secret":1}'])
    await rowsOf(api, 'FROM listed, unlisted')
    await allow('DESCRIBE', 'listed')
    const isListed = async (caller: typeof api) =>
      (await rowsOf(caller, 'SHOW TABLES')).flat().filter(name => String(name).endsWith('listed'))
    assert.deepEqual([await isListed(api), await isListed(alice)], [['listed', 'unlisted'], ['listed']])
    const columns = `SELECT table_name, column_name, data_type FROM information_schema.tables JOIN INFORMATION_SCHEMA.columns c USING (table_name)
      WHERE table_name LIKE '%listed' AND c.ordinal_position > 7`
    assert.deepEqual(await rowsOf(alice, columns), [['listed', 'n', 'BIGINT']])
  })

  test('parameters are values, and rows can be objects, also in an export', async () => {
    await topicWith('bound', ['{"id":1,"name":"it\'s"}', '{"id":2,"name":"b"}'])
    const byName = { sql: 'SELECT id FROM bound WHERE name = $name AND timestamp > $from', rowFormat: 'objects' } as const
    const ask = async (name: string) => (await api.call('POST /sql', { ...byName, params: { name, from: '2020-01-01' } })).rows
    assert.deepEqual([await ask("it's"), await ask("' OR true --")], [[{ id: 1 }], []])
    const events = api.stream('POST /sql/export', {
      sql: 'SELECT name FROM bound WHERE id IN ? LIMIT ?',
      params: [[2, 3], 5],
      rowFormat: 'objects',
    })
    assert.deepEqual(
      (await Array.fromAsync(events)).flatMap(({ rows }) => rows),
      [{ name: 'b' }],
    )
    await refused(
      api.call('POST /sql', { sql: 'SELECT id, id FROM bound', rowFormat: 'objects' }),
      400,
      'INVALID_SQL',
      /two columns named id/,
    )
    await refused(api.call('POST /sql', { sql: 'SELECT $a' }), 400, 'INVALID_SQL', /parameter/i)
  })

  test('fields of JSON in a topic of bytes can be named, also after the topic has got columns', async () => {
    const topic = 'plain'
    const values = ['{"country":"fr","amount":3.5,"user":{"id":1}}', '{"amount":1,"country":"fr","a/b":18446744073709551615}', 'text']
    await topicWith(topic, [...values, '{"country":"de","amount":2,"user":{"id":2,"tags":["x"]}}'], { 'bayou.value.format': 'bytes' })
    const sql = 'SELECT country, sum(amount) FROM plain GROUP BY 1 ORDER BY 1'
    const parsed = await api.call('POST /sql', { sql })
    assert.deepEqual(parsed.rows.flat(), ['de', 2, 'fr', 4.5, null, null])
    assert.match(parsed.warnings.join(), /^plain stores bytes, so "amount", "country" came from the JSON in value/)
    const nested = 'SELECT min(p.USER.id - 5), max("a/b"), max(p.user.tags[1]) FROM plain p'
    assert.deepEqual(await rowsOf(api, nested), [[-4, '18446744073709551615', 'x']])
    const correlated = "FROM (VALUES ('fr'), ('it')) AS asked(country) WHERE country IN (SELECT country FROM plain)"
    assert.deepEqual(await rowsOf(api, correlated), [['fr']])
    await refused(rowsOf(api, 'SELECT county FROM plain'), 400, 'INVALID_SQL', /"county" not found/)

    await api.call('PATCH /topics/:topic/configs', { topic, configs: json })
    await cluster.sync()
    await api.call('POST /topics/:topic/records', { topic, records: [{ value: '{"country":"it","amount":7,"new":1}' }] })
    assert.deepEqual(await rowsOf(api, 'SELECT sum("new"), count(country) FROM plain'), [[1, 4]])
    await assert.rejects(rowsOf(api, 'SELECT sum(amount) FROM plain'), {
      code: 'INCOMPLETE',
      message: /^amount of plain has a value that its column would round/,
    })
  })

  test('a result that is sent in pieces is whole', async () => {
    const { rows } = await api.call('POST /sql', { sql: `SELECT range, repeat('é"😀', 100) FROM range(5000)`, limit: 5000 })
    const expected = Array.from({ length: 5000 }, (_, n) => [n, 'é"😀'.repeat(100)])
    assert.deepEqual(rows, expected)
  })

  test('only committed records count', async t => {
    const id = await topicWith('payments', [])
    const kafka = new Kafka({ brokers: [leader.address], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
    const producer = kafka.producer({ transactionalId: 'payer', createPartitioner: Partitioners.DefaultPartitioner })
    t.after(() => producer.disconnect())
    await producer.connect()
    for (const value of ['abort', 'commit', 'open'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'payments', messages: [{ key: 'é', value }] })
      if (value !== 'open') await transaction[value]()
    }
    await eventually('the markers', () => leader.engine.partition(id, 0)!.lastStableOffset === 4)
    assert.deepEqual(await rowsOf(api, "SELECT key, value FROM payments WHERE decode(value) LIKE '%o%'"), [['é', 'commit']])
  })

  test('Avro fields are columns, also those of a later schema', async () => {
    await topicWith('avro', [], { 'bayou.value.format': 'schema' })
    const tags = { name: 'tags', type: { type: 'map', values: 'long' }, default: {} }
    for (const fields of [[], [tags]]) {
      const schema = { type: 'record', name: 'R', fields: [{ name: 'n', type: 'long' }, ...fields] }
      const answer = await fetch(`${urlOf(other)}/subjects/avro-value/versions`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', ...login('admin', 'admin-secret') },
        body: JSON.stringify({ schema: JSON.stringify(schema) }),
      })
      const { id } = (await answer.json()) as { id: number }
      const bytes = Buffer.concat([
        Buffer.of(0, 0, 0, 0, id),
        avsc.Type.forSchema(schema as avsc.Schema).toBuffer({ n: id, tags: { a: 7 } }),
      ])
      await api.call('POST /topics/:topic/records', { topic: 'avro', records: [{ value: { base64: bytes.toString('base64') } }] })
    }
    const sql = 'SELECT n, tags FROM avro ORDER BY n'
    await assert.rejects(rowsOf(api, sql), { code: 'INCOMPLETE', message: /"tags" of avro is NULL in rows that are older than the field/ })
    assert.deepEqual((await api.call('POST /sql', { sql, allowIncomplete: true })).rows, [
      [1, null],
      [2, { a: 7 }],
    ])
  })

  test('names with dots, dashes and capitals, and names that differ only in case, in one statement', async () => {
    for (const name of ['shop.eu.sales', 'page-views', 'Clicks', 'twin', 'Twin', 'system.log', 'topics.x', 'x'])
      await topicWith(name, [name])
    await topicWith('empty', [])
    const names = [
      'shop.eu.sales',
      '"shop.eu.sales"',
      'topics."page-views"',
      'CLICKS',
      'twin',
      '"Twin"',
      'system.log',
      '"topics.x"',
      'topics.x',
    ]
    const sql = `WITH x AS (SELECT 'é' AS value) SELECT ${names.map(name => `(SELECT value FROM ${name})`).join()}, (FROM x),
      (SELECT count(*) FROM empty), (SELECT twin.value || b.value FROM twin JOIN Twin b USING ("offset"))`
    assert.deepEqual(await rowsOf(api, sql), [
      ['shop.eu.sales', 'shop.eu.sales', 'page-views', 'Clicks', 'twin', 'Twin', 'system.log', 'topics.x', 'x', 'é', 0, 'twinTwin'],
    ])
    await refused(api.call('GET /sql/tables/:name', { name: 'TWIN' }), 400, 'INVALID_SQL', /twin and Twin/)
    await refused(rowsOf(api, 'FROM page-views'), 400, 'INVALID_SQL', /^Parser Error: syntax error.*double quotes/s)
  })

  test('since leaves out files and rows, and limit cuts the result', async () => {
    await topicWith('timed', [], forever)
    const produce = (...times: number[]) =>
      api.call('POST /topics/:topic/records', { topic: 'timed', records: times.map(timestamp => ({ value: '{"a":1}', timestamp })) })
    await produce(1000)
    const refusal = await api.call('POST /sql', { sql: "PIVOT (SELECT value->>'a' AS a, 'x' AS b FROM timed) ON b" }).catch(error => error)
    assert.match(refusal.message, /decode\(value\)/)
    assert.deepEqual((await api.call('POST /sql', { sql: refusal.suggestions[0].sql })).rows, [['1', 1]])
    await produce(2999, 3000, 3001, 3002)
    const result = await api.call('POST /sql', { sql: 'SELECT timestamp FROM timed ORDER BY 1', since: '1970-01-01T00:00:03Z', limit: 2 })
    assert.deepEqual(result.rows, [['1970-01-01T00:00:03Z'], ['1970-01-01T00:00:03.001Z']])
    assert.partialDeepStrictEqual(result, { truncated: true, tables: [{ files: 1 }] })
  })

  test('a query needs READ, and hidden topics do not seem to exist', async () => {
    for (const name of ['read', 'described', 'hidden', 'Read']) await topicWith(name, [name])
    await allow('READ', 'read')
    await allow('DESCRIBE', 'described')
    assert.deepEqual(await rowsOf(alice, 'SELECT value FROM "Read"'), [['read']])
    await refused(rowsOf(alice, 'FROM "read" WHERE EXISTS (FROM described)'), 403, 'TOPIC_AUTHORIZATION_FAILED', /requires READ/)
    await refused(rowsOf(alice, 'FROM hidden'), 404, 'UNKNOWN_TOPIC_OR_PARTITION', /^topic hidden: does not exist/)
    for (const name of ['hidden', 'missing', '__transaction_state'])
      await refused(alice.call('GET /sql/tables/:name', { name }), 404, 'UNKNOWN_TOPIC_OR_PARTITION', /: does not exist/)
    assert.equal((await alice.call('GET /sql/tables/:name', { name: 'described' })).columns.length, 7)
  })

  test('a topic that cannot be flushed is refused', async () => {
    const led = leader.engine.shard(await topicWith('stuck', []))!
    await led.ensureTable()
    const metaData = { ...led.table.snapshot.metadata, configuration: { 'delta.constraints.c': 'offset > 0' } }
    await store.put(deltaCommitKey(led.table.location, 1), commitOf({ metaData }))
    await api.call('POST /topics/:topic/records', { topic: 'stuck', records: [{ value: 'x' }] })
    await refused(rowsOf(api, 'FROM stuck'), 503, 'TABLE_NOT_READABLE', /flushing is suspended/)
  })

  test('an attached table with partitions, column mapping, a widened type and a deletion vector', async () => {
    const inner = struct(field('b"', 'string', 'p5', 5), field('new', 'long', 'p6', 6))
    const schema = struct(
      field('file_index', 'long', 'p1', 1),
      field('day', 'date', 'p2', 2),
      field("it's", 'string', 'p3', 3),
      field('list', { type: 'array', elementType: inner, containsNull: true }, 'p4', 4),
      field('map', { type: 'map', keyType: 'string', valueType: struct(field('v', 'long', 'p8', 8)), valueContainsNull: true }, 'p7', 7),
    )
    const vector = deletionVectorOf([0, 2])
    const deletionVector = {
      storageType: 'u',
      pathOrInlineDv: 'ab^-aqEH.-t@S}K{vb[*k^',
      offset: 1,
      sizeInBytes: vector.length,
      cardinality: 2,
    }
    await store.put(deletionVectorKey('lake/mapped', deletionVector)!, [deletionVectorFile(vector)])
    const old = await parquetOf("SELECT range::INTEGER AS p1, [{p5: 'b', dropped: 1}, NULL] AS p4 FROM range(3)")
    const recent = await parquetOf("SELECT 9::BIGINT AS p1, [{p6: 6}] AS p4, MAP {'k': {p8: 8}} AS p7")
    await attach('mapped', [
      ...creation(schema, ['day', "it's"], 'name'),
      await added('lake/mapped', 'p2=x/b.parquet', recent, { partitionValues: { p2: null, p3: '' } }),
      await added('lake/mapped', 'a.parquet', old, { partitionValues: { p2: '2026-01-02', p3: "'); --" }, deletionVector }),
    ])
    const { rows, warnings } = await api.call('POST /sql', { sql: 'FROM mapped ORDER BY 1', since: 5, allowIncomplete: true })
    assert.deepEqual(rows, [
      [1, '2026-01-02', "'); --", [{ 'b"': 'b', new: null }, null], null],
      [9, null, null, [{ 'b"': null, new: 6 }], { k: { v: 8 } }],
    ])
    assert.match(warnings.join(), /"since" does not apply to mapped/)
  })

  test('a file that has a column only under its id is refused, and not read as null', async () => {
    const file = await parquetOf('SELECT 1::BIGINT AS other', ', FIELD_IDS {other: 1}')
    await attach('by-id', [...creation(struct(field('n', 'long', 'p1', 1)), [], 'id'), await added('lake/by-id', 'a.parquet', file)])
    await refused(rowsOf(api, 'FROM "by-id"'), 400, 'TABLE_NOT_READABLE', /"n" under its id/)
  })

  test('an attached topic shows no more than its consumers see', async () => {
    const schema = struct(
      field('id', 'long'),
      field('secret', 'string'),
      field('user', struct(field('city', 'string'), field('pin', 'long'))),
    )
    const file = await parquetOf("SELECT 1::BIGINT AS id, 's' AS secret, {city: 'Oslo', pin: 2::BIGINT} AS user")
    await attach('part', [...creation(schema), await added('lake/part', 'a.parquet', file)], { key: 'id', value: 'column:user.city' })
    await api.call('POST /attachments', { table: 'lake/part', name: 'late', from: 'latest' })
    for (const name of ['part', 'late']) await allow('READ', name)
    assert.deepEqual(await rowsOf(alice, 'FROM part'), [[1, { city: 'Oslo' }]])
    const { columns } = await alice.call('GET /sql/tables/:name', { name: 'part' })
    assert.equal(columns.map(({ name }) => name).join(), 'id,user,user.city')
    await refused(rowsOf(alice, 'FROM current.part'), 400, 'TABLE_NOT_READABLE', /it is attached/)
    await refused(rowsOf(alice, 'FROM late'), 403, 'CLUSTER_AUTHORIZATION_FAILED', /bayou\.attach\.from/)
  })
})
