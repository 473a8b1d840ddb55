/** Real serializers write to topics with validation. Other programs query the columns, and consumers get the producer's bytes from them. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import { iterateBatches } from '../../../protocol/records/batch.ts'
import { recordsOf } from '../../../protocol/records/record.ts'
import type { TableStatus } from '../../../src/http/http-source.ts'
import { bytesOf, createTopic, fetchOne } from '../../api/support.ts'
import type { TestTopic } from '../../api/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../../support/delta-reader.ts'
import { RawClient } from '../../support/raw-client.ts'
import { record } from '../support.ts'

type Sent = [key: string | null, value: string | null][]

const COUNT = 60
const configs = { 'bayou.value.format': 'schema', 'bayou.key.format': 'schema', 'bayou.value.validate': 'full' }
const args = ['--table-flush-interval-ms', '100', '--lane-retention-bytes', '0']
const hex = (bytes: Uint8Array | null) => (bytes === null ? null : Buffer.from(bytes).toString('hex'))

test('the serializers of Python and Node', { skip: noDeltaReaders }, async t => {
  const store = await freshStore()
  const reader = new DeltaReader()
  let broker = await startTestBroker({ store, args })
  let client = await RawClient.connect(broker.address)
  after(async () => {
    client.close()
    await Promise.all([reader.close(), broker.stop()])
    await removeStore(store)
  })
  const topics: TestTopic[] = []
  for (const name of ['avro', 'protobuf', 'json'].flatMap(format => [format, `node-${format}`]))
    topics.push(await createTopic(client, { name, partitions: 1, configs }))
  const program = ['-B', join(import.meta.dirname, 'produce.py'), broker.address, broker.http, String(COUNT)]
  const python = await promisify(execFile)(process.env['BAYOU_PYTHON']!, program)
  const sent: Record<string, Sent> = { ...JSON.parse(python.stdout), ...(await produceWithNode(broker.address, broker.http)) }
  await eventually('the flushes', async () => {
    const listed = (await (await fetch(`${broker.http}/v1/topics`)).json()) as { topics: { name: string; table: TableStatus }[] }
    return listed.topics.every(({ name, table }) => !(name in sent) || table.unflushedRecords === 0)
  })

  await t.test('no value is stored as bytes, and queries see values and keys', async () => {
    assert.deepEqual((await (await fetch(`${broker.http}/metrics`)).text()).match(/^bayou_values_whole_total.* [1-9].*/gm), null)
    const expected = Array.from({ length: COUNT + 1 }, (_, n) => (n < COUNT ? [n, n, `é${n}`, true] : [n, null, null, true]))
    const sql = `SELECT "keyFields"['id'], id, customer['name'], "valueBytes" IS NULL FROM {} ORDER BY "offset"`
    for (const { name } of topics)
      for (const engine of engines)
        assert.deepEqual(await reader.query(engine, `${store}/topics/${name}`, sql), expected, `${name} ${engine}`)
    for (const name of ['avro', 'protobuf', 'node-avro', 'node-protobuf'])
      assert.deepEqual(
        await reader.query('duckdb', `${store}/topics/${name}`, 'SELECT tags FROM {} WHERE id = 2'),
        [[['new', 'new']]],
        name,
      )
  })

  await t.test('a broker without the registry restores the bytes from the table', async () => {
    client.close()
    await broker.stop()
    await removeStore(`${store}/meta/schemas`)
    broker = await startTestBroker({ store, args })
    client = await RawClient.connect(broker.address)
    for (const topic of topics) {
      const got: Sent = []
      while (got.length <= COUNT) {
        const bytes = bytesOf(await fetchOne(client, topic, got.length))
        const records = [...iterateBatches(bytes)].flatMap(({ start, end }) => recordsOf(bytes.subarray(start, end)))
        assert.ok(records.length > 0, `${topic.name} has no offset ${got.length}`)
        for (const { offset, key, value } of records) got[offset] = [hex(key), hex(value)]
      }
      assert.deepEqual(got, sent[topic.name], topic.name)
    }
    const metrics = await (await fetch(`${broker.http}/metrics`)).text()
    assert.match(metrics, /^bayou_reads_total\{source="table"\} [1-9]/m)
  })
})

/** Sends the same orders as produce.py. */
async function produceWithNode(address: string, host: string): Promise<Record<string, Sent>> {
  const id = { name: 'id', type: 'long' }
  const customer = { name: 'customer', type: JSON.parse(record('Customer', { name: 'name', type: 'string' })) }
  const inShop = (schema: string) => JSON.stringify({ ...JSON.parse(schema), namespace: 'shop' })
  const proto = (message: string) => `syntax = "proto3"; package shop; message ${message}`
  const formats = {
    avro: [
      SchemaType.AVRO,
      inShop(record('Key', id)),
      inShop(record('Order', id, customer, { name: 'tags', type: { type: 'array', items: 'string' } })),
    ],
    protobuf: [
      SchemaType.PROTOBUF,
      proto('Key { int64 id = 1; }'),
      proto('Order { int64 id = 1; Customer customer = 2; repeated string tags = 3; } message Customer { string name = 1; }'),
    ],
    json: [SchemaType.JSON, '{"type":"object"}', '{"type":"object","required":["id"]}'],
  } as const
  const registry = new SchemaRegistry({ host })
  const producer = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING }).producer({
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  const sent: Record<string, Sent> = {}
  await producer.connect()
  try {
    for (const [format, [type, keySchema, valueSchema]] of Object.entries(formats)) {
      const topic = `node-${format}`
      const keys = await registry.register({ type, schema: keySchema }, { subject: `${topic}-key` })
      const values = await registry.register({ type, schema: valueSchema }, { subject: `${topic}-value` })
      const messages: { key: Buffer; value: Buffer | null }[] = []
      for (let n = 0; n <= COUNT; n++) {
        const order = { id: n, customer: { name: `é${n}` }, tags: Array.from({ length: n % 3 }, () => 'new') }
        messages.push({ key: await registry.encode(keys.id, { id: n }), value: n < COUNT ? await registry.encode(values.id, order) : null })
      }
      await producer.send({ topic, messages })
      await assert.rejects(producer.send({ topic, messages: [{ value: messages[2]!.value!.subarray(0, -1) }] }), { type: 'INVALID_RECORD' })
      sent[topic] = messages.map(({ key, value }) => [hex(key), hex(value)])
    }
  } finally {
    await producer.disconnect()
  }
  return sent
}
