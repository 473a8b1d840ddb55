/** The log, the HTTP API, the doctor and a gauge tell of fields of JSON messages that queries do not find in a column. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, Partitioners, logLevel } from 'kafkajs'
import type { TableStatus } from '../../src/http/http-source.ts'
import { eventually, freshStore, removeStore } from '../support/broker.ts'
import { startEmbeddedBroker } from '../support/embedded-broker.ts'

test('a field without a column is logged once, counted, and a flaw of its table', async () => {
  const store = await freshStore()
  const args = [
    '--table-value-format',
    'json',
    '--table-value-columns-max',
    '2',
    '--table-flush-interval-ms',
    '50',
    '--num-partitions',
    '1',
  ]
  const broker = await startEmbeddedBroker({ store, args })
  const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const flush = async (value: string, notes = 0): Promise<TableStatus> => {
    await producer.send({ topic: 'orders', messages: [{ value }] })
    return await eventually('the flush', async () => {
      const { topics } = (await (await fetch(`${broker.http}/v1/topics`)).json()) as { topics: { name: string; table: TableStatus }[] }
      const table = topics.find(({ name }) => name === 'orders')?.table
      return table?.unflushedRecords === 0 && (table.fieldsWithoutColumn?.at(-1)?.values ?? 0) >= notes ? table : null
    })
  }
  try {
    await producer.connect()
    assert.equal((await flush('{"id":1,"amount":2}')).fieldsWithoutColumn, undefined)
    await flush('{"id":18446744073709551615,"note":"x"}', 1)
    const { fieldsWithoutColumn, trouble } = await flush('{"id":3,"note":"y"}', 2)
    const id = { field: 'id', reason: 'number', values: 1 }
    const note = { field: 'note', reason: 'limit', values: 1 }
    assert.deepEqual([fieldsWithoutColumn, trouble], [[id, { ...note, values: 2 }], null])
    const logged = () =>
      broker.log.filter(line => String(line['msg']).includes('have no column')).map(line => [line['fields'], line['reasons']])
    await eventually('the log', () => logged().length > 0)
    assert.deepEqual(logged(), [[2, ['number', 'limit']]])
    assert.doesNotMatch(JSON.stringify(broker.log), /"note"/)

    const get = async (path: string) => await (await fetch(`${broker.http}${path}`)).text()
    const flaw = /bayou\.value\.columns\.max.*id\\" do not fit the column type, and are missing or rounded/
    assert.match(JSON.stringify(JSON.parse(await get('/api/v1/topics/orders/table')).columnFlaws), flaw)
    assert.match(await get('/iceberg/v1/namespaces/topics/tables/orders'), flaw)
    assert.match(await get('/api/v1/doctor'), flaw)
    assert.match(await get('/metrics'), /^bayou_table_flawed_topics 1$/m)
  } finally {
    await producer.disconnect()
    await broker.stop()
    await removeStore(store)
  }
})
