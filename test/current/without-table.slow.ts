/** The rows of `current.<topic>` for topics without a current-state table, which SQL upserts in memory or refuses. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { alterTopic } from '../api/support.ts'
import { TopicClient } from '../readers/support.ts'
import { patiently } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'
import { avroEncoder, avroType, compacted, envelope, record, withSchema } from './support.ts'

const cluster = await TestCluster.start(2, { flags: { '--http': '127.0.0.1:0', '--sql-timeout-ms': '150000' } })
const { brokers } = cluster
const client = await TopicClient.connect(brokers[0]!)
after(async () => {
  client.close()
  await cluster.stop()
})
const httpOf = (id: number): string => `http://127.0.0.1:${brokers[id]!.addresses.http!.port}`
const json = { 'bayou.value.format': 'json' }
const bytesFormat = { 'bayou.value.format': 'bytes' }
const kept = { 'retention.ms': '-1' }

type Fields = Record<string, unknown>

async function ask(sql: string, allowIncomplete = false) {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ sql, allowIncomplete }) }
  const response = await fetch(`${httpOf(1)}/api/v1/sql`, init)
  const body = (await response.json()) as { columns: { name: string }[]; rows: unknown[][]; warnings: string[]; error: string }
  return { status: response.status, ...body }
}

async function refusalOf(name: string): Promise<string> {
  const { status, error, warnings } = await ask(`FROM current."${name}"`)
  return status === 422 ? error : warnings.join('\n')
}

/** Returns `<partition>@<offset>` of each row. A row of a database has no offset, so its `id` and `total` name its last record. */
async function placesOf(name: string, partitions = 1): Promise<string[]> {
  const { status, columns, rows, error } = await ask(`FROM current."${name}"`, true)
  assert.equal(status, 200, error)
  const places = new Map<string, string>()
  const identityOf = ({ id, total }: Fields): string => JSON.stringify([id, total])
  const hasOffsets = columns.some(column => column.name === 'offset')
  for (let partition = 0; partition < (hasOffsets ? 0 : partitions); partition++)
    for (const { value, offset } of (await client.consumeCommitted(name, partition)).records) {
      if (value === null) continue
      const bytes = Buffer.from(value, 'base64')
      const message = (bytes[0] === 0 ? avroType.fromBuffer(bytes.subarray(5)) : JSON.parse(bytes.toString())) as Fields
      const payload = (message['payload'] ?? message) as Fields
      places.set(identityOf((payload['after'] ?? payload) as Fields), `${partition}@${offset}`)
    }
  const placeOf = (row: Fields): string =>
    hasOffsets
      ? [row['partition'], row['offset']].join('@')
      : places.get(
          identityOf(typeof row['document'] === 'string' ? (JSON.parse(row['document']) as Fields) : ((row['payload'] ?? row) as Fields)),
        )!
  return rows.map(row => placeOf(Object.fromEntries(columns.map((column, at) => [column.name, row[at]])))).sort()
}

/** The offsets that are current after these records. */
async function offsetsAfter(name: string, configs: Record<string, string>, records: readonly RecordToEncode[]): Promise<number[]> {
  await cluster.createTopic(name, brokers[0]!, 1, { ...kept, ...configs })
  await client.produce(name, 0, records)
  return (await placesOf(name)).map(place => Number(place.slice(2))).sort((a, b) => a - b)
}

test('a key in two partitions has one row, or none after its tombstone', async () => {
  await cluster.createTopic('moved', brokers[0]!, 2, compacted)
  const nowMs = Date.now()
  await client.produce('moved', 1, [record('a', 'x', nowMs), record('b', 'x', nowMs), record('c', 'x', nowMs)])
  await client.produce('moved', 0, [record('a', 'y', nowMs + 1), record('b', null, nowMs + 1)])
  assert.deepEqual([await placesOf('moved'), await refusalOf('moved')], [['0@0', '1@2'], ''])
})

test('a topic with more records than one upsert is refused until it has a table', async () => {
  await cluster.createTopic('large', brokers[0]!, 1, kept)
  const batch = Array.from({ length: 10_000 }, (_, n) => record(`${n % 10}`, 'x'))
  for (let sent = 0; sent < 130_000; sent += batch.length) await client.produce('large', 0, batch)
  const count = () => ask('SELECT count(*) FROM current.large')
  assert.partialDeepStrictEqual(await count(), { rows: [[10]], warnings: [] })
  await client.produce('large', 0, batch)
  const refused = await count()
  assert.equal(refused.status, 400)
  assert.match(refused.error, /without bayou\.current\.table=true, its topic may have at most 131072 records/)
  await alterTopic(client.raw, { name: 'large' }, 'bayou.current.table', 'true')
  await patiently('the table', async () => (await count()).status === 200, 120_000)
  assert.deepEqual((await count()).rows, [[10]])
})

test('a topic that has lost records is refused', async () => {
  const id = await cluster.createTopic('trimmed', brokers[0]!, 1, kept)
  await client.produce('trimmed', 0, [record('a', 'x')])
  assert.deepEqual(await placesOf('trimmed'), ['0@0'])
  await client.produce('trimmed', 0, [record('b', 'x')])
  await brokers[0]!.engine.deleteRecords(id, 0, 1)
  await patiently('the refusal', async () => (await ask('FROM current.trimmed')).status === 400)
  assert.match((await ask('FROM current.trimmed')).error, /DeleteRecords has removed records, and only bayou\.current\.table=true/)
})

test('a null key is no key, and an empty key or value is one', async () => {
  const records = [record(null, 'x'), record('', 'x'), record('a', ''), record('b', 'x'), record('b', null), record(null, null)]
  assert.deepEqual(await offsetsAfter('empty', {}, records), [1, 2])
})

test('records of an aborted or open transaction replace none', async t => {
  await cluster.createTopic('aborted', brokers[0]!, 1, compacted)
  await client.produce('aborted', 0, [record('a', 'x'), record('b', 'x')])
  const kafka = new Kafka({ brokers: [brokers[0]!.address], logLevel: logLevel.NOTHING, retry: { retries: 20 } })
  const producer = kafka.producer({ transactionalId: 'aborted', createPartitioner: Partitioners.DefaultPartitioner })
  t.after(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'aborted', messages: [{ key: 'a', value: null }] })
  assert.deepEqual(await placesOf('aborted'), ['0@0', '0@1'])
  await transaction.abort()
  const offset = await client.produce('aborted', 0, [record('b', 'y')])
  while ((await client.consumeCommitted('aborted', 0)).nextOffset <= offset);
  assert.deepEqual(await placesOf('aborted'), ['0@0', `0@${offset}`])
})

test("Debezium's deletes and truncates count in every format", async () => {
  const avro = await avroEncoder(httpOf(0))
  const schema = { 'bayou.value.format': 'schema' }
  const forms: [Record<string, string>, (value: object) => unknown][] = [
    [json, value => value],
    [json, withSchema],
    [json, value => ({ ...value, source: undefined })],
    [{ ...json, 'bayou.value.columns.max': '2' }, value => value],
    [bytesFormat, value => `\ufeff${JSON.stringify(withSchema(value), null, 2)}`],
    [schema, avro],
    [{ ...schema, 'bayou.value.columns.max': '7' }, avro],
  ]
  for (const [at, [configs, encode]] of forms.entries()) {
    const change = (op: string, id: number) =>
      record(op === 't' ? null : `${id}`, encode(envelope(op, op === 't' ? null : { id, total: op.charCodeAt(0) })))
    const records = [change('c', 1), change('t', 0), change('c', 2), change('c', 3), change('d', 2), change('u', 3), change('r', 4)]
    assert.deepEqual(await offsetsAfter(`changes-${at}`, configs, records), [5, 6], `form ${at}`)
    assert.deepEqual(await offsetsAfter(`deletes-${at}`, configs, [change('d', 1)]), [], `form ${at}`)
  }
})

test('a truncate removes the older records of other partitions', async () => {
  await cluster.createTopic('truncated', brokers[0]!, 2, { ...kept, ...json })
  const insert = (id: number, timestamp: number) => record(`${id}`, envelope('c', { id, total: 1 }), timestamp)
  await client.produce('truncated', 0, [insert(1, 10), insert(2, 30)])
  await client.produce('truncated', 1, [insert(3, 20), record(null, envelope('t', null), 20), insert(4, 20)])
  assert.deepEqual(await placesOf('truncated', 2), ['0@1', '1@2'])
})

const connectKey = (type: string, id: number) => `{"schema":{"type":"${type}","name":"t.Key"},"payload":{"id":${id}}}`
const change = (op: string, id: number | null, lsn: number, sourceMs = 1) => ({
  ...envelope(op, id === null ? null : { id, total: lsn }),
  source: { connector: 'postgresql', lsn, ts_ms: sourceMs },
})

for (const [format, configs] of Object.entries({ bytes: {}, json, auto: { 'bayou.value.format': 'auto' } })) {
  test(`${format}: a key of a database is its value, whatever its schema and partition`, async () => {
    const withId = (schema: number, id: number) => `\0\0\0\0${String.fromCharCode(schema, id)}`
    const forms = {
      connect: (isWide: boolean, id: number) => connectKey(isWide ? 'int64' : 'int32', id),
      id: (isWide: boolean, id: number) => withId(isWide ? 101 : 100, id),
    }
    for (const [form, key] of Object.entries(forms)) {
      const name = `widened-${format}-${form}`
      await cluster.createTopic(name, brokers[0]!, 2, { ...kept, ...configs })
      await client.produce(
        name,
        1,
        [1, 2, 3].map(id => record(key(false, id), change('r', id, 50), 10)),
      )
      // A transaction that was open during the snapshot has a lower position.
      const changes = [
        record(key(true, 1), change('u', 1, 40), 11),
        record(key(true, 2), change('d', 2, 60), 11),
        record(key(true, 2), null, 11),
      ]
      await client.produce(name, 0, changes)
      assert.deepEqual(await placesOf(name, 2), ['0@0', '1@2'])
    }
  })

  test(`${format}: the log of the database orders changes and truncates, also those that come again`, async () => {
    const name = `ordered-${format}`
    await cluster.createTopic(name, brokers[0]!, 2, { ...kept, ...configs })
    const at = (op: string, id: number | null, lsn: number, sourceMs = 1) =>
      record(id === null ? null : `${id}`, change(op, id, lsn, sourceMs), 10)
    await client.produce(name, 0, [at('c', 1, 10), at('c', 2, 30), at('u', 2, 50), at('c', 2, 30)])
    await client.produce(name, 1, [at('t', null, 20), at('c', 3, 40), at('t', null, 20)])
    assert.deepEqual(await placesOf(name, 2), ['0@2', '1@1'])
    // Another server begins with low positions.
    await client.produce(name, 1, [at('u', 3, 5, 2)])
    assert.deepEqual(await placesOf(name, 2), ['0@2', '1@3'])
  })

  test(`${format}: flattened deletes count`, async () => {
    for (const wrap of [(value: object) => value, withSchema]) {
      const rows = ['false', 'false', 'true'].map((flag, at) => record(`${at % 2}`, wrap({ id: at % 2, __deleted: flag })))
      assert.deepEqual(await offsetsAfter(`flat-${format}-${wrap === withSchema}`, configs, rows), [1])
    }
    const rows = [{ id: 1 }, { id: 2 }, null].map((payload, at) => record(connectKey('int32', at % 2), { schema: null, payload }))
    assert.deepEqual(await offsetsAfter(`flat-${format}`, configs, rows), [1])
  })

  test(`${format}: a left-out value and change events without a key are refused while they count`, async () => {
    const name = `flawed-${format}`
    const withBody = (op: string, id: number, total: number, body: string) => ({ ...change(op, id, total), after: { id, total, body } })
    assert.deepEqual(await offsetsAfter(name, configs, [record('1', withBody('u', 1, 1, '__debezium_unavailable_value'))]), [0])
    assert.match(await refusalOf(name), /placeholder in "body"/)
    await client.produce(name, 0, [record('1', withBody('u', 1, 2, 'other')), record(null, withBody('c', 2, 3, 'new'))])
    assert.match(await refusalOf(name), /change events without a key .*message\.key\.columns/)
    await client.produce(name, 0, [record('2', withBody('r', 2, 4, 'new'))])
    assert.deepEqual(await placesOf(name), ['0@1', '0@3'])
    assert.equal(await refusalOf(name), '')
  })
}

test('events from before the format of the topic have their fields', async () => {
  assert.deepEqual(await offsetsAfter('older', bytesFormat, [record('1', change('c', 1, 1))]), [0])
  await alterTopic(client.raw, { name: 'older' }, 'bayou.value.format', 'json')
  await client.produce('older', 0, [record('2', change('c', 2, 2))])
  assert.deepEqual([await placesOf('older'), await refusalOf('older')], [['0@0', '0@1'], ''])
})

test('numbers of eight bytes are no keys with the id of a schema', async () => {
  const records = [1, 2].map(high => ({ ...record('', change('c', high, high)), key: Buffer.from([0, 0, 0, 0, high, 0, 0, 7]) }))
  assert.deepEqual(await offsetsAfter('longs', json, records), [0, 1])
})

test("a user's own op, before and after remove nothing", async () => {
  const values = [
    { op: 'd' },
    { op: 'd', before: 5, after: null },
    { op: 'd', before: { n: 1 }, after: { n: 2 } },
    { op: 't', before: { n: 1 }, after: null, user: 'ann' },
    { op: 'd', source: 'web', payload: { op: 'd' } },
    { op: 'delete', before: { n: 1 }, after: null },
  ]
  for (const [at, value] of values.entries())
    for (const configs of [json, {}])
      assert.equal((await offsetsAfter(`own-${at}-${configs === json}`, configs, [record('a', value), record('b', value)])).length, 2)
})

test('a compacted topic whose keys have two schemas is warned of', async () => {
  const records = ['int32', 'int64'].map((type, at) => record(connectKey(type, 1), change('u', 1, at + 1)))
  await offsetsAfter('two-schemas', { ...json, ...compacted }, records.slice(0, 1))
  assert.equal(await refusalOf('two-schemas'), '')
  await client.produce('two-schemas', 0, records.slice(1))
  assert.match(await refusalOf('two-schemas'), /the schema of the keys has changed/)
})
