/** Under `auto`, the log warns of messages without columns only if they should have some. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { pino } from 'pino'
import { httpClient } from '../../src/contract/http-client.ts'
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
  assert.equal(await warns('bytes', [[[31, 139], [200, 1], [8, 1], [0], [123, 200]]]), false)
  assert.equal(await warns('like-an-id', [[unknownId], [unknownId, 'ping', 'ping']]), false)
})

test('the log says once of each such topic that it gets no columns, since a faulty producer of JSON looks the same', async () => {
  const values = { twice: JSON.stringify('{"a":1}'), object: '[object Object]', array: '[{"a":1}]', json: '{"a":1}' }
  for (const [topic, value] of Object.entries(values)) {
    await warns(topic, [[value], [value]])
    const told = lines.filter(line => line.topic === topic && line.msg.includes('no columns'))
    assert.equal(told.length, topic === 'json' ? 0 : 1, topic)
  }
})

test('a healthy cluster of mixed topics has no flaw, and its log has no key of a message', async () => {
  const many = (one: (n: number) => string | number[]) => Array.from({ length: 400 }, (_, n) => one(n))
  const topics = {
    counters: many(n => [0, 0, 0, 0, 0, 0, n >> 8, n & 255]),
    binary: many(n => Array.from({ length: 20 }, (_, i) => (n + i * 91) & 255)),
    scalars: ['1', 'true', '"a"', 'null', ''],
    addresses: many(n => `{"user${n}@example.com":{"count":1}}`),
    ids: many(n => `{"id":1,"user${n}":1,"scores":{"user${n}":1}}`),
  }
  for (const [topic, values] of Object.entries(topics)) {
    assert.equal(await warns(topic, [values, values.toReversed()]), false, topic)
    assert.deepEqual((await api.call('GET /topics/:topic/table', { topic })).columnFlaws, [], topic)
  }
  assert.equal(await warns('full', [['{"a":1}'], ['{"userx":1}']], { 'bayou.value.columns.max': '2' }), true)
  assert.doesNotMatch(JSON.stringify(lines), /user[\dx]/)
})

test('messages that should have columns bring one', async () => {
  assert.equal(await warns('stray', [['{"a":1}'], ['oops']]), true)
  assert.equal(await warns('python', [["{'a': 1}"]]), true)
  assert.equal(await warns('avro-after-json', [['{"a":1}'], [unknownId]]), true)
  assert.equal(await warns('python-and-text', [["{'a': 1}", 'ping', 'ping']]), true)
  assert.equal(await warns('without-id', [['text']], { 'bayou.value.format': 'schema' }), true)
  assert.equal(await warns('with-subject', [['text']], { 'bayou.value.subject': 'absent' }), true)
})
