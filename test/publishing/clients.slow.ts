/** A broker publishes in moto's Glue, and in a mock that the client of Unity Catalog reads. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { CreateDatabaseCommand, CreateTableCommand, GetTablesCommand, GlueClient } from '@aws-sdk/client-glue'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { batchOf, createTopic, produceOk, quick } from '../api/support.ts'
import { record } from '../current/support.ts'
import { eventually, removeStore, startTestBroker } from '../support/broker.ts'
import { freePorts, startDaemon, whileRunning } from '../support/daemon.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { RawClient } from '../support/raw-client.ts'
import { UnityMock } from './unity-mock.ts'

const run = promisify(execFile)
const python = noDeltaReaders === false ? (await run(join(import.meta.dirname, 'catalog-python.sh'))).stdout.trim() : ''
const order = JSON.stringify({ price: 19.99, placedAt: '2026-01-02T03:04:05Z', user: { id: 1 }, tags: ['a'] })
const defaults = ['--topic-defaults', '* bayou.value.format=auto bayou.value.json.hints=price:decimal(10,2)']

const kept = { 'bayou.current.table': 'true' }

function changeOf(after: { id: number; [column: string]: unknown }): Buffer {
  return batchOf([record(`${after.id}`, { after, source: { connector: 'postgresql' }, op: 'c' })])
}

async function brokerWith(t: TestContext, url: string, env: Record<string, string> = {}) {
  const broker = await startTestBroker({ args: [...quick, ...defaults, '--catalog-url', url], env })
  const client = await RawClient.connect(broker.address)
  t.after(async () => {
    client.close()
    await broker.kill()
    await removeStore(broker.store)
  })
  return { broker, client }
}

test('Glue', { skip: noDeltaReaders }, async t => {
  const [port] = await freePorts(1)
  const moto = startDaemon([python, '-m', 'moto.server', '--host', '127.0.0.1', '--port', String(port)])
  t.after(() => moto.kill())
  await whileRunning(
    [moto],
    eventually('moto', () => moto.output().includes('Running on'), 120_000),
  )
  const [endpoint, region, credentials] = [`http://127.0.0.1:${port}`, 'eu-west-1', { accessKeyId: 'test', secretAccessKey: 'test' }]
  const glue = new GlueClient({ endpoint, region, credentials })
  t.after(() => glue.destroy())
  const tables = async () => (await glue.send(new GetTablesCommand({ DatabaseName: 'kafka' }))).TableList!
  const orders = async () => (await tables()).find(({ Name }) => Name === 'shop_orders')
  const { broker, client } = await brokerWith(t, 'glue://kafka', {
    AWS_ENDPOINT_URL_GLUE: endpoint,
    AWS_REGION: region,
    AWS_PROFILE: '',
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true',
  })
  const logged = (reason: RegExp) => eventually(reason.source, () => broker.log.some(line => reason.test(String(line['reason']))))
  await logged(/EntityNotFoundException/)
  await glue.send(new CreateDatabaseCommand({ DatabaseInput: { Name: 'kafka' } }))
  await glue.send(new CreateTableCommand({ DatabaseName: 'kafka', TableInput: { Name: 'taken' } }))
  await createTopic(client, { name: 'taken' })
  const topic = await createTopic(client, { name: 'shop.orders' })
  await eventually('the entry', orders)
  await logged(/not made by this cluster/)

  await produceOk(client, topic, batchOf([order]))
  const { StorageDescriptor, Parameters } = await eventually('the columns', async () => {
    const table = await orders()
    return table?.StorageDescriptor?.Columns?.some(({ Name }) => Name === 'price') === true ? table : null
  })
  const types = new Map(StorageDescriptor!.Columns!.map(({ Name, Type }) => [Name, Type]))
  assert.deepEqual(
    ['partition', 'headers', 'price', 'placedat', 'user', 'tags'].map(name => types.get(name)),
    ['int', 'array<struct<key:string,value:binary>>', 'decimal(10,2)', 'timestamp', 'struct<id:bigint>', 'array<string>'],
  )
  assert.deepEqual([Parameters!['table_type'], Parameters!['spark.sql.sources.provider']], ['DELTA', 'delta'])
  assert.equal(StorageDescriptor!.SerdeInfo!.Parameters!['path'], StorageDescriptor!.Location)
  const reader = new DeltaReader()
  t.after(() => reader.close())
  assert.equal((await reader.summary('deltalake', StorageDescriptor!.Location!)).count, 1)

  const stock = await createTopic(client, { name: 'stock', configs: kept })
  // The process that merges has the lowest priority, so it is slow beside other tests.
  const currentWith = (columns: string) =>
    eventually(columns, async () => {
      const found = (await tables()).find(({ Name }) => Name === 'stock__current')?.StorageDescriptor
      return found?.Columns?.map(({ Name, Type }) => `${Name} ${Type}`).join() === columns ? found : null
    })
  await produceOk(client, stock, changeOf({ id: 1, units: 1 }))
  await currentWith('id bigint,units bigint')
  await produceOk(client, stock, changeOf({ id: 1, units: 0.5, note: 'new' }))
  const { Location } = await currentWith('id bigint,units double,note string')
  assert.deepEqual(await reader.query('deltalake', Location!, 'SELECT * FROM {}'), [[1, 0.5, 'new']])

  await client.send(DeleteTopics, 5, { topicNames: ['taken', 'shop.orders', 'stock'], timeoutMs: 10_000 })
  await eventually('the entries have left', async () => (await tables()).length <= 1)
  assert.deepEqual(
    (await tables()).map(({ Name }) => Name),
    ['taken'],
  )
})

test('Unity Catalog', { skip: noDeltaReaders }, async t => {
  const mock = await UnityMock.start(t)
  const { client } = await brokerWith(t, mock.url)
  const stock = await createTopic(client, { name: 'stock', configs: kept })
  await produceOk(client, stock, changeOf({ id: 1 }))
  await eventually('the current-state table', () => mock.tables.has('stock__current'))
  await produceOk(client, stock, changeOf({ id: 2, note: 'new' }))
  await eventually('its new column', () => mock.tables.has('stock__current') && mock.columns('stock__current').length === 2)
  await produceOk(client, await createTopic(client, { name: 'orders' }), batchOf([order]))
  await eventually('the columns', () => mock.tables.size === 3 && mock.columns('orders').includes('price decimal(10,2)'))
  const script = join(import.meta.dirname, 'unity_client.py')
  const { stdout } = await run(python, [script, mock.origin, JSON.stringify(mock.tables.get('orders'))], { env: {} })
  const tables = JSON.parse(stdout) as Record<string, Record<string, string>>
  assert.deepEqual(Object.keys(tables), ['orders', 'stock', 'stock__current'])
  assert.deepEqual(tables['stock__current'], { id: 'LONG', note: 'STRING' })
  assert.deepEqual(
    ['partition', 'offset', 'value', 'price', 'placedAt', 'user', 'tags'].map(name => tables['orders']![name]),
    ['INT', 'LONG', 'BINARY', 'DECIMAL', 'TIMESTAMP', 'STRUCT', 'ARRAY'],
  )
})
