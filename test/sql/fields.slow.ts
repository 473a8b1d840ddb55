/** An answer about the fields of messages is right, or it is refused with what it lacks; and it says nothing if it lacks nothing. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, test } from 'node:test'
import { apiAt, refused, startCluster, urlOf } from '../admin/support.ts'
import { avro, base64, protobuf, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { patient } from './support.ts'

const cluster = await startCluster(1, { ...patient, '--table-flush-interval-ms': '60000' })
const api = apiAt(urlOf(cluster.brokers[0]!))
const registry = new RestClient(urlOf(cluster.brokers[0]!))

type Message = string | Buffer | null | { value: Buffer; headers: { key: string; value: { base64: string } }[] }

async function create(name: string, format: string, configs = {}): Promise<void> {
  await api.call('POST /topics', { name, partitions: 1, configs: { 'bayou.value.format': format, ...configs } })
}

async function send(topic: string, ...messages: Message[]): Promise<void> {
  const records = messages.map((one, at) => {
    const key = String(at)
    if (one === null || typeof one === 'string') return { key, value: one }
    return Buffer.isBuffer(one) ? { key, value: base64(one) } : { key, value: base64(one.value), headers: one.headers }
  })
  await api.call('POST /topics/:topic/records', { topic, records })
}

/** Each group of messages gets a file. */
async function flushed(topic: string, ...messages: Message[]): Promise<void> {
  await send(topic, ...messages)
  await api.call('POST /sql', { sql: `SELECT count(*) FROM ${topic}` })
}

async function setFormat(topic: string, format: string): Promise<void> {
  await api.call('PATCH /topics/:topic/configs', { topic, configs: { 'bayou.value.format': format } })
  await cluster.sync()
}

async function idOf(subject: string, name: string, ...fields: object[]): Promise<number> {
  return (await registry.register(subject, record(name, ...fields))).id
}

async function protoId(subject: string, text: string): Promise<number> {
  return (await registry.register(subject, `syntax = "proto3"; ${text}`, { schemaType: 'PROTOBUF' })).id
}

const advice = /stores bytes, so|are no JSON objects|only value shows|the bytes of numbers|types of events/

/** There must be one warning for each pattern, and no other. Unless all are advice, the query is refused by default. */
async function expect(sql: string, rows: unknown[][] | null, ...patterns: RegExp[]): Promise<void> {
  const answer = await api.call('POST /sql', { sql, allowIncomplete: true })
  const lacks = answer.warnings.filter(warning => !advice.test(warning))
  if (lacks.length === 0) await api.call('POST /sql', { sql })
  else await refused(api.call('POST /sql', { sql }), 422, 'INCOMPLETE', new RegExp(RegExp.escape(lacks[0]!)))
  if (rows !== null) assert.deepEqual(answer.rows, rows, sql)
  assert.equal(answer.warnings.length, patterns.length, `${sql}: ${answer.warnings.join('\n')}`)
  for (const pattern of patterns)
    assert.ok(
      answer.warnings.some(warning => pattern.test(warning)),
      `${sql}: ${pattern} in ${answer.warnings.join('\n')}`,
    )
}

const long = (name: string, more = {}) => ({ name, type: 'long', ...more })
const optional = (name: string, type: unknown) => ({ name, type: ['null', type], default: null })
const first = Buffer.of(0)
const repeats = (name: string) => new RegExp(`repeats a field: ${RegExp.escape(JSON.stringify(name))} at partition 0`)
const fromJson = /stores bytes, so .* came from the JSON in value.*bayou.value.format=auto/
const decoded = /stores bytes, so .* came from decoding each value.*bayou.value.format=auto/

describe('fields of messages', { concurrency: 2 }, () => {
  test('rows from before the format get their columns in the query', async () => {
    const id = await idOf('late-value', 'Order', long('amount'), optional('note', 'string'))
    await create('late', 'bytes')
    await flushed('late', withId(id, avro(100, 0)), withId(id, avro(100, 0)), null)
    await setFormat('late', 'schema')
    await send('late', withId(id, avro(100, 1, 'x')))
    await expect('SELECT sum(amount) FROM late', [[300]])
    await expect('SELECT count(amount) FROM (FROM late)', [[3]])
    await expect('SELECT count(note) FROM (FROM late)', [[1]])
    await expect('SELECT sum(l.amount) FROM late l WHERE l."offset" > 2 AND timestamp < now() + INTERVAL 1 DAY', [[100]])
    await expect("SELECT count(decode(value, 'replace')) FROM late", [[3]])
  })

  test('a struct in another column is counted even if it has no values', async () => {
    const version = (...fields: object[]) => {
      const list = { type: 'array', items: 'Extra' }
      return idOf('emptied-value', 'Order', { name: 'one', type: JSON.parse(record('Extra', ...fields)) }, { name: 'all', type: list })
    }
    await create('emptied', 'auto')
    await flushed('emptied', withId(await version(optional('note', 'string')), avro(0, 0)))
    await flushed('emptied', withId(await version(), avro(0)))
    const sql = 'SELECT count(one), count("all") FROM emptied'
    await eventually(
      'the backfill',
      async () => !/backfill/.test((await api.call('POST /sql', { sql, allowIncomplete: true })).warnings.join().replace(/coalesce.*/, '')),
    )
    await expect(sql, [[2, 2]])
    await expect('SELECT count(one), count(one_struct) FROM emptied', [[1, 1]])
  })

  test('a star has the fields of a table with auto that has no columns yet', async () => {
    await create('waiting', 'bytes', { 'bayou.table.retype.bytes.max': '0' })
    await flushed('waiting', '{"amount":1}', '{"amount":2}')
    await expect('FROM waiting', null)
    await setFormat('waiting', 'auto')
    await expect('SELECT * EXCLUDE (partition, "offset", timestamp, timestampType, key, value, headers) FROM waiting', [[1], [2]], decoded)
    await expect('SELECT count(*) FROM waiting', [[2]])
  })

  test('a condition on a field with the name of a column of the record leaves no row undecoded', async () => {
    const id = await idOf('paged-value', 'View', long('amount'), { name: 'page', type: JSON.parse(record('Page', long('offset'))) })
    await create('paged', 'bytes')
    await send('paged', withId(id, avro(1, 50)), withId(id, avro(2, 60)))
    await expect('SELECT sum(amount.abs()) FROM paged WHERE page.offset > 0', [[3]], decoded)
    const twice = 'SELECT amount FROM paged WHERE "offset" = 0 UNION ALL SELECT Paged.amount FROM Paged WHERE "offset" = 1'
    await expect(twice, [[1], [2]], decoded)
  })

  test('a field whose name no column can have can be named so', async () => {
    await create('typed_sheet', 'auto')
    await send('typed_sheet', '{"Order ID":1}')
    await expect('SELECT "order id", Order_ID FROM typed_sheet', [[1, 1]])
    await create('sheet', 'json')
    await send('sheet', '{"Order ID":1}')
    await expect('SELECT "order id" FROM sheet', [[1]])
  })

  test('a NULL in a message that is stored as bytes causes no warning', async () => {
    const time = { type: 'long', 'connect.name': 'io.debezium.time.MicroTimestamp' }
    const id = await idOf('endless-value', 'Term', { name: 'until', type: time }, { name: 'paid', type: ['null', time] })
    await create('endless', 'auto')
    await flushed('endless', withId(id, avro(2n ** 63n - 1n, 0)))
    await expect('SELECT year(until), paid FROM endless', [[9999, null]])
  })

  test('the search for repeated fields changes no statement, and knows each way to name one', async () => {
    await create('guarded', 'bytes')
    await flushed('guarded', '{"a":"x"}', '', null, '{"a":"x"}')
    await expect("SELECT count(*) FROM guarded WHERE (decode(value) ->> 'a') = 'x' AND value <> ''", [[2]])
    await create('spelled', 'bytes')
    await flushed(
      'spelled',
      `{"a":1,"a":2,"it's":1,"it's":2,"x/y":1,"x/y":2,"@":1,"@":2}`,
      String.raw`{"_a__b":1,"_\u0061__b":2}`,
      '{"c_d":1,"c_d":2}',
    )
    for (const name of ['_a__b', 'c_d']) await expect(`SELECT min(decode(value) ->> '${name}') AS a FROM spelled`, [['1']], repeats(name))
    await expect("SELECT max(from_json(decode(value), {a: 'INT'}::JSON).a) FROM spelled", [[1]], repeats('a'))
    await expect("SELECT unnest(from_json(decode(value), {a: 'INT'}::JSON)) FROM spelled LIMIT 1", [[1]], repeats('a'))
    const paths = { "E'it\\'s'": repeats("it's"), "'/x~1y'": repeats('x/y'), "'@'": repeats('@') }
    for (const [path, warning] of Object.entries(paths))
      await expect(`SELECT max(decode(value) ->> ${path}) FROM spelled`, [['1']], warning)
  })

  test('a key or value counts as bytes by its type, wherever it comes from', async () => {
    await create('namesakes', 'bytes')
    await flushed('namesakes', '{"a":{"b":1}}')
    const [each, asJson, asText] = ['json_each(decode(t.value)) AS e', /JSON functions take the bytes/, /A cast of value/]
    const cases = {
      [`SELECT t.key::VARCHAR, e.value::VARCHAR, e.value ->> 'b', 1e999 FROM namesakes t, ${each}`]: [],
      [`WITH m AS (SELECT e.* FROM namesakes t, ${each}) SELECT value::VARCHAR, key::TEXT FROM m`]: [],
      "SELECT value::VARCHAR, value ->> 'a' FROM (SELECT decode(value) AS value FROM namesakes)": [],
      "SELECT m.value::VARCHAR FROM (SELECT {'value': decode(value)} AS m FROM namesakes)": [],
      [`SELECT t.value::VARCHAR, 1e999 FROM namesakes t, ${each}`]: [asText],
      "SELECT m.value ->> 'a' FROM (SELECT arg_max(t, 1) AS m FROM namesakes t)": [asJson],
      "SELECT m.value::VARCHAR FROM (SELECT {'value': value} AS m FROM namesakes)": [asText],
      'SELECT value::VARCHAR FROM (SELECT payload AS value FROM (SELECT value AS payload FROM namesakes))': [asText],
      'SELECT value::VARCHAR FROM (SELECT key, value FROM namesakes) AS t(key, value)': [asText],
      'SELECT (SELECT max(t.value::VARCHAR) FROM range(1)) FROM namesakes t': [asText],
      [`SELECT value::VARCHAR, value ->> 'a' FROM (SELECT t.* FROM namesakes t, ${each})`]: [asJson],
      'SELECT (SELECT max(value::VARCHAR) FROM json_tree(decode(t.value))) FROM namesakes t': [],
      [`SELECT 1 FROM namesakes t JOIN ${each} ON e.value::VARCHAR = (e.value ->> 'a')`]: [],
      'SELECT u.value::VARCHAR, decode(t.value) FROM namesakes t, unnest([1]) AS u(value)': [],
      'SELECT value::VARCHAR FROM (SELECT arg_max(value, 1) AS value FROM namesakes)': [asText],
      "SELECT (SELECT max(value::VARCHAR) FROM namesakes) FROM json_each('[1]')": [asText],
      "SELECT 'x' UNION ALL SELECT value::VARCHAR FROM namesakes": [asText],
      'SELECT value::VARCHAR FROM (SELECT list(value) AS value FROM namesakes)': [asText],
      "SELECT value ->> '$[0].a' FROM (SELECT list(value) AS value FROM namesakes)": [asJson],
      "SELECT t.bytes AS value FROM (SELECT value AS bytes FROM namesakes) t WHERE (value ->> 'a') = '1'": [asJson],
      "SELECT value::VARCHAR FROM (SELECT {'v': value} AS value FROM namesakes)": [asText],
      "SELECT value ->> '$.1.a' FROM (SELECT map([1], [value]) AS value FROM namesakes)": [asJson],
      [`SELECT t.key "value" FROM (SELECT key FROM namesakes) t WHERE (value ->> 'a') = '1'`]: [],
      [`SELECT t.key::VARCHAR, e.value ->> 'b', 'as value' FROM namesakes t, ${each}`]: [],
      'SELECT json_array(value) FROM namesakes': [asJson],
      'SELECT e.key FROM namesakes t, json_each(t.value) AS e': [asJson],
      'SELECT json_group_array(value) FROM namesakes': [asJson],
      'PIVOT (SELECT value::VARCHAR AS text FROM namesakes) ON text': [asText],
    }
    for (const [sql, expected] of Object.entries(cases)) {
      const { warnings } = await api.call('POST /sql', { sql, allowIncomplete: true })
      assert.deepEqual(
        warnings.map((warning, at) => expected[at]?.test(warning) || warning),
        expected.map(() => true),
        sql,
      )
    }
  })

  test('a field that an object has twice has its last value', async () => {
    for (const format of ['auto', 'json', 'bytes']) {
      const [topic, usual] = [`twice_${format}`, format === 'bytes' ? [fromJson] : []]
      await create(topic, format)
      await flushed(topic, '{"a":1,"a":2,"b":5,"o":{"n":1,"n":2}}', '{"a":10,"b":5}')
      await expect(`SELECT sum(a), sum(o.n), sum(b) FROM ${topic}`, [[12, 2, 10]], ...usual)
      await expect(`SELECT count(*) FROM ${topic} WHERE a = 2`, [[1]], ...usual)
    }
    await expect("SELECT count(*) FROM twice_bytes WHERE (decode(value) ->> 'a') = '2'", [[0]], repeats('a'))
    await expect("SELECT count(*) FROM twice_bytes WHERE (decode(value) ->> 'b') = '5'", [[2]])
    const [path, repeatsN] = ["decode(value) ->> '$.o.n'", repeats('n')]
    await expect(`SELECT min(${path}) FROM twice_bytes WHERE key IN ('0', 'c')`, [['1']], repeatsN)
    await expect(`SELECT min(${path}), sum(b) FROM twice_bytes`, [['1', 10]], fromJson, repeatsN)
    await expect(
      `SELECT min(${path}), '$${Array.from({ length: 300 }, (_, at) => `.name${at}`).join('')}' = '' FROM twice_bytes`,
      [['1', false]],
      repeatsN,
    )
    await expect(`SELECT min((decode(value) -> 'o').n::INT) /* it's JSON */ FROM twice_bytes WHERE 'b' IN ('c', 'b')`, [[1]], repeatsN)
    await expect(`SELECT min(${path}) FROM twice_json`, [['1']], repeatsN)
    await flushed('twice_bytes', '{"o":{"n":3},"n":4,"user-id":1,"user-id":2}')
    await expect(`SELECT min(${path}) FROM twice_bytes WHERE "offset" > 0`, [['3']])
    await expect("SELECT min(decode(value) ->> '/user-id') FROM twice_bytes", [['1']], repeats('user-id'))
  })

  test('a cast of a key to text causes a warning if it escapes bytes', async () => {
    await create('places', 'bytes')
    await api.call('POST /topics/:topic/records', { topic: 'places', records: ['Oslo', 'Köln'].map(key => ({ key, value: 'x' })) })
    await expect('SELECT key::VARCHAR FROM places WHERE "offset" = 0', [['Oslo']])
    await expect("SELECT count(*) FROM places WHERE CAST(key AS VARCHAR) = 'Köln'", [[0]], /decode\(key\) is the text/)
  })

  test('the check of messages in value finds what deep lists lack', async () => {
    const nested = (depth: number, leaf: object): object =>
      depth === 0 ? leaf : { kind: 'block', children: [nested(depth - 1, leaf), {}] }
    await create('pages', 'json', { 'bayou.value.json.types': 'full' })
    await flushed('pages', JSON.stringify({ id: 1, body: nested(9, { n: 1 }) }))
    await flushed('pages', JSON.stringify({ id: 2, body: nested(9, { n: 2 }) }).replace('"id":2', '"id":2,"other":NaN'))
    await expect('SELECT count(body) FROM pages', [[2]])
    await flushed('pages', JSON.stringify({ id: 3, body: nested(9, { n: 'x' }) }))
    await expect('SELECT count(body) FROM pages', [[3]], /body of pages has a value of another type/)
  })

  test('values that cannot be read or do not fit are counted, and tombstones are not', async () => {
    const id = await idOf('bad-value', 'Order', long('n'), { name: 'until', type: { type: 'long', logicalType: 'timestamp-millis' } })
    await create('bad', 'schema')
    await flushed('bad', withId(id, avro(1, 5)), null, withId(id, avro(2, 2n ** 63n - 1n)))
    await expect('SELECT sum(n) FROM bad', [[3]])
    await expect('SELECT count(until) FROM bad', [[1]], /until of bad has a value that its column would round, as at partition 0, offset 2/)
    await send('bad', withId(99_999, avro(1)), withId(id), 'text')
    await expect('SELECT sum(n) FROM bad', [[3]], /^A message of bad cannot be read, because it has another format, its schema is unknown/)
  })

  test('JSON values without a place in their column are counted, also in structs and lists', async () => {
    await create('misfits', 'json', { 'bayou.value.json.types': 'full' })
    await flushed('misfits', '{"n":1,"user":{"id":1,"name":"a"},"items":[{"price":1}]}')
    await send('misfits', '{"user":{"id":"x","name":"b"},"items":[{"price":2},{"price":"free"}]}', '{"n":2}')
    await expect('SELECT sum(n), count(user.name) FROM misfits', [[3, 2]])
    await expect(
      'SELECT sum(user.id), sum(items[2].price) FROM misfits',
      [[1, null]],
      /user.id of misfits has a value of another type/,
      /items of misfits has a value of another type/,
    )
  })

  test('a field that went on in a second column', async () => {
    const [single, double] = [Buffer.from(Float32Array.of(1.5).buffer), Buffer.from(Float64Array.of(100).buffer)]
    const reading = (type: string) => ({
      name: 'all',
      type: { type: 'array', items: JSON.parse(record('Item', { name: 'watts', type })) as object },
    })
    await create('wider', 'schema')
    await flushed('wider', withId(await idOf('wider-value', 'R', reading('float')), avro(1, single, 0)))
    await send('wider', withId(await idOf('wider-value', 'R', reading('double')), avro(1, double, 0)))
    await expect('SELECT sum("all"[1].watts) FROM wider', [[101.5]])

    await create('cased', 'json')
    await flushed('cased', '{"t":1,"T":2,"Amount":3}', '{"t":1,"T":2,"amount":4}')
    await expect('SELECT sum(t), sum(coalesce(Amount, amount_2)) FROM cased', [[2, 7]])
    await expect('SELECT sum("T"), sum(Amount) FROM cased', [[2, 7]], /The field "T" is in "T_2"/)
  })

  test('renames, defaults and units of Avro, with the id in a prefix, in a header or nowhere', async () => {
    const time = (name: string) => ({ name: 'seen', type: { type: 'long', 'connect.name': `io.debezium.time.${name}` } })
    const older = await idOf('evolved-value', 'Payment', long('amt'), time('Timestamp'))
    await create('evolved', 'schema')
    await create('bare', 'schema', { 'bayou.value.subject': 'evolved-value' })
    await flushed('bare', avro(10, 1))
    const currency = { name: 'currency', type: 'string', default: 'EUR' }
    const fields = [long('amount', { aliases: ['amt'] }), time('MicroTimestamp'), currency, optional('note', 'string')]
    const newer = await idOf('evolved-value', 'Payment', ...fields)
    const inHeader = { value: avro(10, 1), headers: [{ key: '__value_schema_id', value: base64(withId(older)) }] }
    await send('evolved', withId(older, avro(10, 1)), inHeader, withId(newer, avro(5, 1000, 'EUR', 0)))
    await send('bare', avro(5, 1000, 'EUR', 0))
    await expect(
      "SELECT sum(amount), max(seen) FROM evolved WHERE currency = 'EUR'",
      [[5, 1000]],
      /"currency" of evolved is NULL in rows that are older than the field/,
      /"seen" of evolved has numbers in several units \(.*time.Timestamp/,
      /"amount" of evolved is in "amt"/,
    )
    await expect('SELECT sum(amt), count(note) FROM evolved', [[20, 0]], /"amt" of evolved is in "amount"/)
    await expect('SELECT sum(amount), min(currency) FROM bare', [[5, 'EUR']], /"currency" of bare is NULL/, /"amount" of bare is in "amt"/)
  })

  test('numbers of Protobuf fields and symbols with new names, and new fields without presence', async () => {
    const older = await protoId('proto-value', 'message M { int64 amt = 1; S s = 2; } enum S { NONE = 0; ON = 1; }')
    const newer = await protoId(
      'proto-value',
      'message M { int64 amount = 1; S s = 2; bool gift = 3; optional int32 o = 4; } enum S { NONE = 0; ACTIVE = 1; }',
    )
    await create('proto', 'schema')
    await send('proto', withId(older, first, protobuf([1, 10], [2, 1])), withId(newer, first, protobuf([1, 5], [2, 1])))
    await expect(
      "SELECT sum(amount), count(o), count(*) FILTER (NOT gift AND s = 'ACTIVE') FROM proto",
      [[5, 0, 1]],
      /"gift" of proto is NULL in rows that are older/,
      /"s" of proto has the old name of a symbol \(ON, now ACTIVE\)/,
      /"amount" of proto is in "amt"/,
    )
  })

  test('decimals that stay bytes, and types of events that look alike', async () => {
    const price = { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 64, scale: 2 } }
    await create('events', 'schema')
    for (const name of ['Paid', 'Refunded']) await send('events', withId(await idOf(`events-${name}`, name, price), avro(1, Buffer.of(5))))
    await expect('SELECT min(price) FROM events', null, /"price" of events has the bytes of numbers/, /\(Paid, Refunded\)/)
  })

  test('the columns of the current state of a database are checked in its envelopes', async () => {
    const source = '"source":{"connector":"postgresql"}'
    await create('changes', 'json', { 'cleanup.policy': 'compact' })
    await flushed('changes', `{"before":null,"after":{"n":1},${source},"op":"c"}`)
    await send('changes', null, `{"before":null,"after":{"n":"many"},${source},"op":"c"}`)
    await expect('SELECT count(*), sum(n) FROM current.changes', [[1, null]], /n of changes has a value of another type/)
  })

  test('Avro and Protobuf on a topic of bytes have the columns that auto gives', async () => {
    const older = await idOf('blob-value', 'Order', long('amt'), long('timestamp'))
    const newer = await idOf('blob-value', 'Order', long('amount', { aliases: ['amt'] }), long('timestamp'), long('tax', { default: 7 }))
    const message = await protoId('blob-M', 'message M { int64 amount = 1; }')
    await create('blob', 'bytes')
    await flushed('blob', withId(older, avro(10, 1)), null, withId(newer, avro(5, 2, 1)))
    await send('blob', withId(message, first, protobuf([1, 100])), '{"amount":1000}')
    await expect('SELECT count(*), sum(amount), sum(tax), sum(value_timestamp) FROM blob', [[5, 1115, 8, 3]], decoded)
    await expect(
      "SELECT count(*) FROM blob WHERE timestamp < '2020-01-01'",
      [[0]],
      /The field "timestamp" of the messages is "value_timestamp"/,
    )
    await refused(api.call('POST /sql', { sql: 'SELECT amont FROM blob' }), 400, 'INVALID_SQL', /have the fields .*"amount"/s)
  })

  test('with auto, a query warns while older rows wait, and then has the whole answer without a word', async () => {
    const older = await idOf('typed-value', 'Payment', long('amt'))
    await create('typed', 'schema', { 'bayou.table.retype.bytes.max': '0' })
    await flushed('typed', withId(older, avro(10)), '{"amount":100,"currency":"EUR"}', null)
    const newer = await idOf('typed-value', 'Payment', long('amount', { aliases: ['amt'] }), {
      name: 'currency',
      type: 'string',
      default: 'EUR',
    })
    await setFormat('typed', 'auto')
    await send('typed', withId(newer, avro(5, 'EUR')))
    const sql = "SELECT sum(amount) FROM typed WHERE currency = 'EUR'"
    await expect(
      sql,
      [[105]],
      /"currency" of typed is NULL in rows that are older/,
      /"amount" of typed is in "amt"/,
      /"amount" of typed may be missing in rows with the columns of an earlier format/,
      /"currency" of typed may be missing/,
    )
    await api.call('PATCH /topics/:topic/configs', { topic: 'typed', configs: { 'bayou.table.retype.bytes.max': null } })
    await eventually('the job', async () => (await api.call('GET /topics/:topic/table', { topic: 'typed' })).typing?.files === 0, 120_000)
    await expect(sql, [[115]])
    await expect('FROM typed', null)
  })

  test('a column whose change of type has stopped has the values of both types', async () => {
    await create('stopped', 'auto', { 'bayou.table.retype.bytes.max': '0' })
    await flushed('stopped', withId(await idOf('stopped-value', 'Reading', long('watts')), avro(1)))
    const wider = await idOf('stopped-value', 'Reading', { name: 'watts', type: 'double' })
    await expect('SELECT sum(watts) FROM stopped', [[1]])
    await send('stopped', withId(wider, Buffer.from(Float64Array.of(1.5).buffer)))
    await expect('SELECT sum(watts) FROM stopped', [[2.5]])
  })

  test('a column of the record says that it hides a field, unless the field has got its name', async () => {
    for (const format of ['bytes', 'json']) {
      await create(`hidden_${format}`, format)
      await send(`hidden_${format}`, '{"offset":7,"key":"k","valueTemplate":1,"__delta_bayou_file":2,"document":3}')
      const hiding = `SELECT "offset", decode(key) FROM hidden_${format}`
      if (format === 'bytes') await expect(hiding, [[0, '0']], /"offset" of the messages is "value_offset"/)
      else await expect(hiding, [[7, '0']])
      const sql = `SELECT value_offset, value_key, value_valueTemplate, value___delta_bayou_file, document FROM hidden_${format}`
      await expect(sql, [[7, 'k', 1, 2, 3]], ...(format === 'bytes' ? [fromJson] : []))
    }
  })

  test('a column of the record says that it hides a field of older messages', async () => {
    const [older, newer] = [await idOf('old-A', 'A', long('n'), long('timestamp')), await idOf('old-B', 'B', long('n'))]
    const topics = { old_json: ['{"n":1,"timestamp":2}', '{"n":1}'], old_avro: [withId(older, avro(1, 2)), withId(newer, avro(1))] }
    for (const [topic, [oldest, later]] of Object.entries(topics)) {
      await create(topic, 'bytes')
      await flushed(topic, oldest)
      for (const _ of [1, 2]) await send(topic, ...Array.from({ length: 600 }, () => later))
      await expect(
        `SELECT count(*) FROM ${topic} WHERE timestamp < '2020-01-01'`,
        [[0]],
        /"timestamp" of the messages is "value_timestamp"/,
      )
      await expect(`SELECT max("offset") FROM ${topic}`, [[1200]])
    }
  })

  test('in a large table, a hidden field is looked for in the rows that the statement reads', async () => {
    await create('old_large', 'bytes')
    await flushed('old_large', withId(await idOf('old-C', 'C', long('timestamp')), avro(2)), '{"partition":1}')
    const large = () => JSON.stringify({ noise: randomBytes(18_000).toString('base64') })
    for (let sent = 0; sent < 1050; sent += 35) await send('old_large', ...Array.from({ length: 35 }, large))
    await expect('SELECT timestamp, partition FROM old_large WHERE "offset" < 2', null, /"value_partition"/, /"value_timestamp"/)
    await expect('SELECT max(timestamp) > now() - INTERVAL 1 DAY FROM old_large WHERE "offset" > 1040', [[true]])
  })

  test('a statement that reads the text of the messages finds a hidden field in any of its rows', async () => {
    await create('middle', 'bytes')
    const fill = (count: number) => send('middle', ...Array.from({ length: count }, () => '{"n":1}'))
    for (let sent = 0; sent < 250_000; sent += 10_000) await fill(10_000)
    await flushed('middle', '{"n":1}')
    await flushed('middle', '{"n":1,"timestamp":2}')
    await fill(1100)
    const count = `SELECT count(decode(value) ->> 'n') FROM middle WHERE`
    await expect(`${count} year(timestamp) > 1970`, [[251_102]], /"timestamp" of the messages is "value_timestamp"/)
    await expect(`${count} "offset" >= 0`, [[251_102]])
  })

  test('a field with the name of its topic is not the whole row', async () => {
    await create('price', 'bytes')
    await send('price', '{"price":2}')
    await expect('SELECT price FROM price', [[2]], fromJson)
  })

  test('no key breaks a query on JSON, and no whole number is rounded', async () => {
    const [id, huge] = ['100000000000000000001', `1${'0'.repeat(44)}1`]
    await create('odd', 'bytes')
    await send(
      'odd',
      `{"r":{"":1,"a\\u0000":2,"status":200,"h":{"Accept":"a"}},"id":${id},"l":[{"*":9007199254740993},{"*":0.25}],"huge":${huge}}`,
      '\uFEFF{"r":{"status":500,"h":{"accept":"b"}},"id":-1,"__proto__":{"x":1}}',
    )
    await expect(
      `SELECT sum(r.status), max(id), max(l[1]['*']), sum(__proto__.x) FROM odd`,
      [[700, id, '9007199254740993.000000000000000000', 1]],
      /stores bytes/,
    )
    await expect('SELECT any_value(huge) FROM odd', [[huge]], decoded)
    await expect('SELECT r.h.accept FROM odd', [['a'], ['b']], decoded)
    await expect('SELECT r.h FROM odd', [[{ Accept: 'a' }], [{ Accept: 'b' }]], decoded)
  })

  test('a text is sorted as text, unless the statement takes it for a number', async () => {
    for (const format of ['bytes', 'json']) {
      const [topic, added] = [`texts_${format}`, format === 'bytes' ? [fromJson] : []]
      await create(topic, format)
      await send(topic, '{"s":"9","zip":"01067","w":"b"}', '{"s":"10","zip":"80331","w":"a"}')
      await expect(`SELECT min(zip), max(w), max(s::INTEGER) FROM ${topic} WHERE s <> '1'`, [['01067', 'b', 10]], ...added)
      await expect(`SELECT max(s), sum(s) FROM ${topic} WHERE s > 1 AND zip <> 10115`, [[10, 19]], ...added)
    }
  })
})

test('a field beyond the limit of columns is read from the JSON', async () => {
  await create('crowded', 'auto', { 'bayou.value.columns.max': '3', 'cleanup.policy': 'compact' })
  await flushed('crowded', '{"id":1,"user":{"id":2},"big":{"a":3,"b":4,"c":5}}')
  await send('crowded', '{"id":1,"user":{"id":2,"e mail":6},"late":7}', '{"user":{"e mail":1}}')
  for (const table of ['crowded', 'current.crowded']) {
    await expect(`SELECT max(late) FROM ${table}`, [[7]])
    await expect(`SELECT sum(user."e mail"), max(user.id) FROM ${table}`, [[7, 2]])
  }
  await expect('SELECT max(big.b) FROM crowded', [[4]])
})

test('with the format json, a nested field beyond that limit is read too', async () => {
  await create('packed', 'json', { 'bayou.value.columns.max': '3' })
  await flushed('packed', '{"id":1,"user":{"id":2},"big":{"a":3,"b":4,"c":5}}')
  await send('packed', '{"id":1,"user":{"id":2,"e mail":6},"late":7}')
  await expect('SELECT max(user."e mail"), max(big.b) FROM packed', [[6, 4]])
})

test('a field that was always null or empty can be named, although it has no column', async () => {
  await create('blank', 'auto', { 'cleanup.policy': 'compact' })
  await create('owners', 'auto')
  await send('owners', '{"coupon":"a"}')
  const message = (id: number) => JSON.stringify({ id, coupon: null, user: null, meta: {}, tags: [], to: { zip: id, floor: null } })
  await send('blank', message(1), message(2))
  for (const table of ['blank', 'current.blank']) {
    await expect(`SELECT count(*), count(coupon) FROM ${table} WHERE coupon IS NULL`, [[2, 0]])
    await expect(`SELECT id FROM ${table} WHERE coupon = 'a' OR coupon > 5`, [])
    await expect(`SELECT "to".zip, "to".floor, len(tags), count(meta) FROM ${table} WHERE id = 2 GROUP BY ALL`, [[2, null, 0, 1]])
    // Without the fields, these names would mean DuckDB's function and the outer query's column.
    await expect(`SELECT DISTINCT user FROM ${table}`, [[null]])
    await expect(`SELECT count(*) FROM owners WHERE coupon IN (SELECT coupon FROM ${table})`, [[0]])
    for (const name of ['coupons', 'floor', '"to".coupon'])
      await assert.rejects(api.call('POST /sql', { sql: `SELECT ${name} FROM ${table}` }), /Binder Error/)
  }
})

test('rows in `value` are decoded if their columns need a second attempt', async () => {
  await create('retried', 'auto', { 'bayou.value.columns.max': '4', 'bayou.table.retype.bytes.max': '0' })
  await flushed('retried', '{"id":1}')
  await setFormat('retried', 'bytes')
  await flushed('retried', '{"id":2,"big":{"a":1,"b":2,"c":3,"d":4}}')
  await setFormat('retried', 'auto')
  const sql = 'WITH t AS (SELECT *, row_number() OVER (ORDER BY "offset") AS n FROM retried) SELECT * FROM t'
  const { columns, rows } = await api.call('POST /sql', { sql })
  const [id, big] = ['id', 'big'].map(wanted => columns.findIndex(({ name }) => name === wanted))
  assert.deepEqual(
    rows.map(row => [row[id], row[big]]).sort(([a], [b]) => a - b),
    [
      [1, null],
      [2, { a: 1, b: 2, c: 3, d: 4 }],
    ],
  )
})
