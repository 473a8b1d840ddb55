/** Under `auto`, the log warns of messages without columns only if they should have some. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { pino } from 'pino'
import { httpClient } from '../../src/http/api/contract/http-client.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const lines: { topic?: string; level: number; msg: string }[] = []
const log = pino({ level: 'info' }, { write: line => void lines.push(JSON.parse(line)) })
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
  return lines.some(line => line.topic === topic && line.level >= log.levels.values['warn']!)
}

const unknownId = [0, 0, 0, 0, 7, 2]

test('text, CSV and bytes bring no warning', async () => {
  assert.equal(await warns('text', [['GET / 200'], ['[info] done']]), false)
  assert.equal(await warns('csv', [['1,hall,20.5', '2,roof,3']]), false)
  assert.equal(await warns('bytes', [[[31, 139], [200, 1], [8, 1], [0]]]), false)
})

test('the log says once of each such topic that it gets no columns, since a faulty producer of JSON looks the same', async () => {
  const values = { twice: JSON.stringify('{"a":1}'), object: '[object Object]', array: '[{"a":1}]', json: '{"a":1}' }
  for (const [topic, value] of Object.entries(values)) {
    await warns(topic, [[value], [value]])
    const told = lines.filter(line => line.topic === topic && line.msg.includes('no columns'))
    assert.equal(told.length, topic === 'json' ? 0 : 1, topic)
  }
})

test('messages that should have columns bring one', async () => {
  assert.equal(await warns('stray', [['{"a":1}'], ['oops']]), true)
  assert.equal(await warns('python', [["{'a': 1}"]]), true)
  assert.equal(await warns('avro', [[unknownId]]), true)
  assert.equal(await warns('avro-and-text', [[unknownId, 'ping', 'ping']]), true)
  assert.equal(await warns('python-and-text', [["{'a': 1}", 'ping', 'ping']]), true)
  assert.equal(await warns('without-id', [['text']], { 'bayou.value.format': 'schema' }), true)
  assert.equal(await warns('with-subject', [['text']], { 'bayou.value.subject': 'absent' }), true)
})
