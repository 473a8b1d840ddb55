/** Rows that delta-rs and DuckDB append to the table of a topic reach a waiting kafkajs consumer, and keep their columns. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Consumer, KafkaMessage } from 'kafkajs'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import { TopicClient, busy, flushed, topicState } from './support.ts'

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
const LARGE_ROWS = Number(process.env['APPENDED_ROWS'] ?? 20_000)
const ARRIVED_MS = Math.max(120_000, LARGE_ROWS / 2)

describe('appended rows', { skip: noDeltaReaders }, () => {
  let store = ''
  let broker: TestBroker
  let reader: DeltaReader
  const consumers: Consumer[] = []

  before(async () => {
    store = await freshStore()
    reader = new DeltaReader()
    broker = await startTestBroker({ store, args: [...busy, '--group-initial-rebalance-delay-ms', '0'] })
  })
  after(async () => {
    await Promise.all(consumers.map(consumer => consumer.disconnect()))
    await reader.close()
    await broker.kill()
    await removeStore(store)
  })

  async function scene(topic: string, configs: Readonly<Record<string, string>> = {}) {
    const client = await TopicClient.connect(broker)
    await client.create(topic, 2, { 'bayou.value.format': 'bytes', ...configs })
    client.close()
    const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })
    const messages: (KafkaMessage & { readonly partition: number })[] = []
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 500 })
    consumers.push(consumer)
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ partition, message }) => void messages.push({ ...message, partition }) })
    const produce = async (value: string): Promise<void> => {
      const producer = kafka.producer()
      await producer.connect()
      await producer.send({ topic, messages: [{ partition: 0, value, headers: { from: 'kafka' } }] })
      await producer.disconnect()
      await flushed(broker, topic)
    }
    /** Waits until the table is at rest, too. */
    const consumed = async (count: number): Promise<string[]> => {
      await eventually(`${count} messages of ${topic}`, () => messages.length >= count, ARRIVED_MS)
      await flushed(broker, topic)
      return messages.map(({ partition, offset, value }) => `${partition}/${offset} ${String(value)}`).sort()
    }
    await produce('{ "n": 0 }')
    return { table: (await topicState(broker, topic)).table.location, messages, produce, consumed }
  }

  test('of both engines lie between produced records, also after OPTIMIZE, RESTORE and an overwrite', async () => {
    const { table, produce, consumed } = await scene('plain')
    await reader.ask({ op: 'append', engine: 'deltalake', table, partition: 0, values: ['a', 'b'] })
    await consumed(3)
    await produce('c')
    const { version } = await reader.summary('deltalake', table)
    // DuckDB inserts on local file systems only.
    await reader.ask({ op: 'append', engine: store.startsWith('s3://') ? 'deltalake' : 'duckdb', table, partition: 1, values: ['d'] })
    const expected = ['0/0 { "n": 0 }', '0/1 a', '0/2 b', '0/3 c', '1/0 d']
    assert.deepEqual(await consumed(5), expected)
    await reader.ask({ op: 'optimize', table })
    await reader.ask({ op: 'restore', table, version: version! + 1 })
    await eventually(
      'the offsets are back',
      async () => (await reader.ask({ op: 'count', table, where: '"offset" is null' })) === 0,
      ARRIVED_MS,
    )
    for (const engine of engines) {
      const rows = await reader.rows(engine, table)
      assert.deepEqual(
        rows.map(({ partition, offset, value }) => `${partition}/${offset} ${atob(value!)}`),
        expected,
      )
    }
    await reader.ask({ op: 'insert-select', table, mode: 'overwrite', sql: `SELECT 1 AS "partition", 'e'::BLOB AS value` })
    assert.deepEqual(await consumed(6), [...expected, '1/1 e'])
  })

  test('without a value are JSON documents, and keep columns of every type', async () => {
    const { table, consumed } = await scene('columns')
    const columns = `i, 'u' || i AS name, i % 3 = 0 AS flag, (i + 0.25)::DECIMAL(10, 2) AS price, i::SMALLINT AS small,
      DATE '2026-01-01' + i::INT AS born, to_timestamp(i) AS seen, CASE WHEN i <> 2 THEN [i, NULL] END AS list,
      {'a': [{'b': 'x' || i}]} AS nested, MAP {'k': i} AS pairs`
    await reader.ask({ op: 'insert-select', table, sql: `SELECT (i % 2)::INT AS "partition", ${columns} FROM range(3000) t(i)` })
    assert.equal(
      (await consumed(3001)).find(message => message.startsWith('1/1 ')),
      '1/1 {"i":3,"name":"u3","flag":true,"price":3.25,"small":3,"born":"2026-01-04","seen":"1970-01-01T00:00:03.000Z",' +
        '"list":[3,null],"nested":{"a":[{"b":"x3"}]},"pairs":{"k":3}}',
    )
    const written = `SELECT i // 2 + 1 - i % 2, ${columns.replaceAll(/[{}]/g, '$&$&')} FROM range(3000) t(i)`
    const same = `SELECT count(*) FROM (SELECT "offset", i, name, flag, price, small, born, seen, list, nested, pairs FROM {} INTERSECT ${written})`
    assert.deepEqual(await reader.query('duckdb', table, same), [[3000]])
    const admin = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    await admin.fetchTopicOffsets('columns')
    await admin.deleteTopicRecords({ topic: 'columns', partitions: [{ partition: 1, offset: '1000' }] })
    await admin.disconnect()
    await eventually('the file is rewritten', async () => (await reader.ask({ op: 'count', table, where: 'i >= 0' })) === 2000, ARRIVED_MS)
    assert.deepEqual(await reader.query('duckdb', table, same), [[2000]])
    await reader.ask({ op: 'optimize', table })
    assert.deepEqual(await reader.query('duckdb', table, same), [[2000]])
  })

  test('are in the change data feed once', async () => {
    const { table, consumed } = await scene('feed')
    await reader.ask({ op: 'properties', table, properties: { 'delta.enableChangeDataFeed': 'true' } })
    const { version } = await reader.summary('deltalake', table)
    await reader.ask({ op: 'append', engine: 'deltalake', table, partition: 1, values: ['a'] })
    await consumed(2)
    assert.deepEqual(await reader.ask({ op: 'changes', table, since: version }), [[version! + 1, 'insert', 1, null]])
  })

  test(`of one large commit get ${LARGE_ROWS} different offsets; APPENDED_ROWS chooses the number of KiB`, async () => {
    const client = await TopicClient.connect(broker)
    await client.create('large', 4, {})
    client.close()
    const table = (await topicState(broker, 'large')).table.location
    const sql = `SELECT encode(i::TEXT) AS key, encode(repeat(md5(i::TEXT), 32)) AS value FROM range(${LARGE_ROWS}) t(i)`
    await reader.ask({ op: 'insert-select', table, sql })
    const admin = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    const records = async (): Promise<number> => (await admin.fetchTopicOffsets('large')).reduce((sum, { high }) => sum + Number(high), 0)
    await eventually('the end offsets', async () => (await records()) === LARGE_ROWS, ARRIVED_MS)
    await admin.disconnect()
    const counts = `SELECT count(DISTINCT "offset" * 4 + "partition"), count(DISTINCT key) FROM {} WHERE decode(value) = repeat(md5(key), 32)`
    assert.deepEqual(await reader.query('duckdb', table, counts), [[LARGE_ROWS, LARGE_ROWS]])
  })

  test('that are copies of records of a JSON topic are new records with the same bytes, headers and time', async () => {
    const { table, messages, consumed } = await scene('copied', { 'bayou.value.format': 'json' })
    await reader.ask({ op: 'insert-select', table, sql: `SELECT * FROM delta_scan('${table}')` })
    await reader.ask({ op: 'insert-select', table, sql: 'SELECT 0 AS "partition", 7::BIGINT AS n' })
    assert.deepEqual(await consumed(3), ['0/0 { "n": 0 }', '0/1 { "n": 0 }', '0/2 {"n":7}'])
    assert.deepEqual([messages[1]!.timestamp, messages[1]!.headers], [messages[0]!.timestamp, messages[0]!.headers])
  })
})
