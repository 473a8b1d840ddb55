/**
 * Topics with `bayou.value.format=json`: others query the fields of messages as columns, and consumers get the bytes that were produced,
 * whatever happened to the table.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { debeziumChange, debeziumHints, otlpHints, otlpTraces } from '../storage/values/json-samples.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import { busy, flushed } from './support.ts'

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
/** Nothing is served from the lanes or from memory after a restart. */
const args = [...busy, '--lane-retention-bytes', '0']

const first: readonly (string | null)[] = [
  '{"country":"DE","amount":3.5,"customer":{"name":"Jürgen","vip":true},"tags":["a","b"]}',
  '{"country": "PL", "amount": 10.0, "customer": {"name": "Zofia", "vip": false}, "tags": []}',
  '{"country":"DE","amount":0.25,"customer":null,"tags":["\\u00e9"]}',
  'this is no JSON',
  null,
  '',
]
const later: readonly string[] = [
  '{"country":"PL","amount":"unknown"}',
  '{"country":"CZ","amount":1.5,"customer":{"name":"Eva","vip":true,"since":2019},"coupon":"SPRING"}',
  '{"amount":2.5,"country":"DE"}',
]

describe('topics of JSON messages', { skip: noDeltaReaders }, () => {
  let store = ''
  let broker: TestBroker
  let reader: DeltaReader
  let topic = ''
  let table = ''

  before(async () => {
    store = await freshStore()
    reader = new DeltaReader()
    broker = await startTestBroker({ store, args })
  })
  after(async () => {
    await reader.close()
    assert.equal(await broker.stop(), 0)
    await removeStore(store)
  })

  const connect = (): Kafka => new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })

  async function produce(values: readonly (string | null)[]): Promise<void> {
    const producer = connect().producer()
    await producer.connect()
    await producer.send({ topic, messages: values.map((value, i) => ({ partition: 0, key: `${i}`, value })) })
    await producer.disconnect()
    await flushed(broker, topic)
  }

  async function consumed(count: number, groupId: string, from = topic): Promise<(string | null)[]> {
    const consumer = connect().consumer({ groupId, maxWaitTimeInMs: 100 })
    await consumer.connect()
    await consumer.subscribe({ topic: from, fromBeginning: true })
    const seen: (string | null)[] = []
    await consumer.run({
      eachMessage: ({ message }) => {
        seen.push(message.value?.toString() ?? null)
        return Promise.resolve()
      },
    })
    await eventually(`${count} messages`, () => seen.length >= count)
    await consumer.disconnect()
    return seen
  }

  /** Creates the topic that the other functions use from now on. */
  async function create(name: string, hints = ''): Promise<void> {
    topic = name
    table = `${store}/topics/${name}`
    const admin = connect().admin()
    await admin.connect()
    const configEntries = [
      { name: 'bayou.value.format', value: 'json' },
      { name: 'bayou.value.json.hints', value: hints },
    ]
    try {
      await admin.createTopics({ topics: [{ topic, numPartitions: 1, configEntries }] })
    } finally {
      await admin.disconnect()
    }
  }

  test('fields are columns, and new fields become new columns', async () => {
    await create('orders')
    await produce(first)
    for (const engine of engines) {
      const sums = await reader.query(
        engine,
        table,
        'SELECT country, sum(amount) FROM {} WHERE country IS NOT NULL GROUP BY country ORDER BY 1',
      )
      assert.deepEqual(sums, [
        ['DE', 3.75],
        ['PL', 10],
      ])
    }
    await produce(later)
    for (const engine of engines) {
      const name = engine === 'duckdb' ? 'customer.name' : "customer['name']"
      const since = engine === 'duckdb' ? 'customer.since' : "customer['since']"
      assert.deepEqual(
        await reader.query(engine, table, `SELECT country, ${name}, ${since}, coupon FROM {} WHERE ${name} IS NOT NULL ORDER BY "offset"`),
        [
          ['DE', 'Jürgen', null, null],
          ['PL', 'Zofia', null, null],
          ['CZ', 'Eva', 2019, 'SPRING'],
        ],
      )
      // What does not fit is in `value`; the other fields are columns all the same.
      assert.deepEqual(await reader.query(engine, table, `SELECT country, amount FROM {} WHERE "offset" = 6`), [['PL', null]])
    }
  })

  test('consumers get equal bytes after kill -9 and after an OPTIMIZE of another program', async () => {
    const expected = [...first, ...later]
    await broker.kill()
    broker = await startTestBroker({ store, args })
    assert.deepEqual(await consumed(expected.length, 'after-kill'), expected)
    await reader.ask({ op: 'optimize', table })
    await broker.kill()
    broker = await startTestBroker({ store, args })
    assert.deepEqual(await consumed(expected.length, 'after-optimize'), expected)
    // The schema has columns that messages do not mention any more.
    await produce(['{"country":"AT","amount":1}'])
    assert.deepEqual(await consumed(expected.length + 1, 'later'), [...expected, '{"country":"AT","amount":1}'])
  })

  test('no message stops the flush or makes the table unreadable', async () => {
    await create('hostile')
    const names = [
      '\ud800',
      'a\udc00',
      '\u{1f600}',
      '__proto__',
      'a.b',
      '`',
      '"',
      "'",
      '\\',
      '*',
      '\u0085',
      'ΑΣ',
      'ασ',
      'filename',
      'file_row_number',
      'rowid',
      '_metadata',
      '__delta_rs_path',
      '__delta_rs_file_id__',
    ]
    const values = [...names.map(name => JSON.stringify({ [name]: 1, a: { b: 2, [name]: 3 } })), `{${'"e":{},'.repeat(140_000)}"b":1}`]
    await produce(values)
    for (const engine of engines)
      assert.equal((await reader.query(engine, table, 'SELECT * EXCLUDE (timestamp) FROM {}')).length, values.length)
    await broker.kill()
    broker = await startTestBroker({ store, args })
    assert.deepEqual(await consumed(values.length, 'hostile'), values)
  })

  test('a column of whole numbers becomes DOUBLE with the first fraction, unless that would round one', async () => {
    await create('fees')
    const whole = Array.from({ length: 20 }, (_, i) => `{"country":"S${i % 2}","fee":{"net":-${i + 1}},"serial":9007199254740993}`)
    const fractions = ['{"country":"S0","fee":{"net":0.5}}', '{"serial":0.5}']
    await produce(whole)
    for (const value of fractions) await produce([value])
    for (const engine of engines) {
      const sql = `SELECT sum(fee['net']), CAST(min(serial) AS VARCHAR), count("valueBytes") FROM {} WHERE country = 'S0'`
      assert.deepEqual(await reader.query(engine, table, sql), [[-99.5, '9007199254740993', 0]])
    }
    assert.partialDeepStrictEqual(broker.log, [{ topic: 'fees', columns: 1 }])
    await broker.kill()
    broker = await startTestBroker({ store, args })
    assert.deepEqual(await consumed(22, 'widened'), [...whole, ...fractions])
  })

  const hinted = new Map<string, string[]>()

  test('spans of OpenTelemetry are rows of a query', async () => {
    await create('traces', otlpHints)
    const values = Array.from({ length: 8 }, (_, n) => otlpTraces(n))
    // The second commit adds fields to the structs of lists.
    await produce(values.slice(0, 1))
    await produce(values.slice(1))
    const sql = `
      SELECT r.resource.attributes[1].value.stringValue, count(*), count(span.status.code), max(span.attributes[2].value.intValue),
        max(date_diff('microsecond', span.startTimeUnixNano, span.endTimeUnixNano)), count(valueBytes)
      FROM {}, unnest(resourceSpans) a(r), unnest(r.scopeSpans) b(s), unnest(s.spans) c(span) GROUP BY 1 ORDER BY 1`
    const expected = [
      ['cart', 8, 2, 500, 3000, 0],
      ['shop', 12, 2, 500, 4000, 0],
    ]
    assert.deepEqual(await reader.query('duckdb', table, sql), expected)
    await reader.ask({ op: 'optimize', table })
    assert.deepEqual(await reader.query('duckdb', table, sql), expected)
    hinted.set(topic, values)
  })

  test('changes of Debezium have decimals, times and dates', async () => {
    await assert.rejects(
      create('changes', 'total:money'),
      ({ errors }: { errors: { type: string }[] }) => errors[0]!.type === 'INVALID_CONFIG',
    )
    await create('changes', debeziumHints)
    const values = Array.from({ length: 6 }, (_, n) => debeziumChange(n))
    await produce(values)
    const sql = `
      SELECT sum(payload.after.total)::VARCHAR, min(payload.after.due)::VARCHAR, min(payload.after.placed)::VARCHAR,
        max(payload.after.paid_at)::VARCHAR, max(date_diff('millisecond', payload.source.ts_ms, payload.ts_ms)), count(valueBytes)
      FROM {} WHERE payload.op <> 'd'`
    const expected = ['9.00', '2026-03-01', '2026-03-01 10:00:00.000001+00', '2026-03-01 10:00:00.12+00', 5, 0]
    assert.deepEqual(await reader.query('duckdb', table, sql), [expected])
    hinted.set(topic, values)
  })

  test('a list of whole numbers becomes one of DOUBLE', async () => {
    await create('samples', 'none:text')
    const values = ['{"l":[{"n":[1,2]},{"n":[]}]}', '{"l":[{"n":[0.5]}]}']
    for (const value of values) await produce([value])
    assert.deepEqual(await reader.query('duckdb', table, 'SELECT sum(list_sum(l[1].n)), count("valueBytes") FROM {}'), [[3.5, 0]])
    hinted.set(topic, values)
  })

  test('consumers get the bytes of these topics from their tables', async () => {
    await broker.kill()
    broker = await startTestBroker({ store, args })
    const found = await Promise.all(Array.from(hinted, ([name, { length }]) => consumed(length, name, name)))
    assert.deepEqual(found, [...hinted.values()])
    assert.equal(found.length, 3)
  })
})
