/** A query gives the answer that the messages have, or the error INCOMPLETE with advice that works. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, refused, startCluster, urlOf } from '../admin/support.ts'
import { avro, base64, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { patient, rowsOf } from './support.ts'

const cluster = await startCluster(1, { ...patient, '--table-flush-interval-ms': '60000' })
const api = apiAt(urlOf(cluster.brokers[0]!))
const registry = new RestClient(urlOf(cluster.brokers[0]!))

type Message = string | Buffer | null

async function send(topic: string, ...messages: Message[]): Promise<void> {
  const records = messages.map((one, at) => ({ key: String(at), value: Buffer.isBuffer(one) ? base64(one) : one }))
  await api.call('POST /topics/:topic/records', { topic, records })
}

async function create(name: string, messages: Message[], configs = {}): Promise<void> {
  await api.call('POST /topics', { name, partitions: 1, configs: { 'bayou.value.format': 'auto', ...configs } })
  await send(name, ...messages)
}

async function expect(sql: string, ...rows: unknown[][]): Promise<void> {
  assert.deepEqual(await rowsOf(api, sql), rows, sql)
}

test('value is the message, also in typed rows', async () => {
  const { id } = await registry.register('whole-value', record('Order', { name: 'n', type: 'long' }))
  const messages = ['{"n":1,"user":{"name":"Zoë"},"tags":["a"]}', '{ "n": 2.50 }', null, 'text', '', '{}', withId(id, avro(7))]
  await create('whole', messages)
  const hex = messages.map(one => [one === null ? null : Buffer.from(one).toString('hex')])
  await expect('SELECT lower(hex(value)) FROM whole ORDER BY "offset"', ...hex)
  await expect('SELECT count(value), count(*) FILTER (value IS NULL) FROM whole', [6, 1])
  await expect(`SELECT n FROM whole WHERE decode(value, 'replace') LIKE '%Zoë%'`, [1])
  await expect('SELECT a.value FROM whole a JOIN whole b ON a.value = b.value WHERE b.n = 2.5', [messages[1]])
  assert.ok((await rowsOf(api, 'FROM whole LIMIT 1'))[0]!.includes(messages[0]))
  await refused(api.call('POST /sql', { sql: "SELECT __bayou_printed_message('bayou table 0', 0, 0)" }), 400, 'INVALID_SQL', /not allowed/)
})

test('value is the message in the current state and for an erasure', async () => {
  await create('people', ['{"name":"Ann"}', '{"name":"Bob"}'], { 'cleanup.policy': 'compact' })
  await send('people', '{"name":"Cy"}')
  await expect('SELECT decode(value) FROM current.people ORDER BY key', ['{"name":"Cy"}'], ['{"name":"Bob"}'])
  const preview = await api.call('POST /topics/:topic/erasures/preview', { topic: 'people', where: "decode(value) LIKE '%Bob%'" })
  assert.equal(preview.records, 1)
})

test('only the files that a statement covers are read for value', async () => {
  await create('parts', ['{"n":0}'])
  for (let n = 1; n < 4; n++) await rowsOf(api, 'SELECT count(*) FROM parts').then(() => send('parts', `{"n":${n}}`))
  for (const [rest, n] of Object.entries({ 'LIMIT 1': 0, 'WHERE "offset" = 2': 2, 'ORDER BY "offset" DESC LIMIT 1': 3 })) {
    const { rows, tables } = await api.call('POST /sql', { sql: `SELECT decode(value) FROM parts ${rest}` })
    assert.deepEqual([rows, tables[0]!.files], [[[`{"n":${n}}`]], 1], rest)
  }
})
