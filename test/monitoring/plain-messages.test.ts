/** Under `auto`, the log warns of messages without columns only if they should have some. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { pino } from 'pino'
import { httpClient } from '../../src/http/api/contract/http-client.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const warned = new Set<string>()
const log = pino({ level: 'warn' }, { write: line => void warned.add(JSON.parse(line).topic) })
const cluster = await TestCluster.start(0)
after(() => cluster.stop())
const flags = { '--http': '127.0.0.1:0', '--table-value-format': 'auto', '--table-key-format': 'auto', '--table-flush-interval-ms': '50' }
const broker = await cluster.add(0, flags, { log })
const api = httpClient({ url: `http://127.0.0.1:${broker.addresses.http!.port}` })

/** Each list of values becomes a flush. */
async function warns(topic: string, flushes: (string | number[])[][], configs = {}): Promise<boolean> {
  await api.call('POST /topics', { name: topic, partitions: 1, configs })
  for (const values of flushes) {
    const records = values.map(value => ({ key: '{"id":1}', value: { base64: Buffer.from(value).toString('base64') } }))
    await api.call('POST /topics/:topic/records', { topic, records })
    await eventually('a flush', async () => (await api.call('GET /topics/:topic/table', { topic })).freshness.unflushedRecords === 0)
  }
  return warned.has(topic)
}

const unknownId = [0, 0, 0, 0, 7, 2]

test('text, CSV and bytes bring no warning', async () => {
  assert.equal(await warns('text', [['GET / 200'], ['[info] done']]), false)
  assert.equal(await warns('csv', [['1,hall,20.5', '2,roof,3']]), false)
  assert.equal(await warns('bytes', [[[31, 139], [200, 1], [8, 1], unknownId, [123, 255]]]), false)
})

test('messages that should have columns bring one', async () => {
  assert.equal(await warns('stray', [['{"a":1}'], ['oops']]), true)
  assert.equal(await warns('python', [["{'a': 1}"]]), true)
  assert.equal(await warns('avro', [[unknownId]]), true)
  assert.equal(await warns('without-id', [['text']], { 'bayou.value.format': 'schema' }), true)
  assert.equal(await warns('with-subject', [['text']], { 'bayou.value.subject': 'absent' }), true)
})
