/** The API, `bayou table` and the doctor see what the messages of a topic of bytes are, and advise the format `auto`. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apiAt, startCluster, urlOf } from '../admin/support.ts'
import { avro, base64, protobuf, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { eventually } from '../support/broker.ts'
import { bayou, output } from './support.ts'

const url = urlOf((await startCluster(1)).brokers[0]!)
const api = apiAt(url)
const env = { BAYOU_URL: url, NO_COLOR: '1' }
const registry = new RestClient(url)
const order = await registry.register('avro-value', record('Order', { name: 'amount', type: 'long' }))
const click = await registry.register('proto-value', 'syntax = "proto3"; message Click { string page = 1; }', { schemaType: 'PROTOBUF' })
const topics = {
  avro: [
    { key: '{"id":1}', value: base64(withId(order.id, avro(5))) },
    { key: '{"id":2}', value: null },
  ],
  proto: [{ key: 'k', value: base64(withId(click.id, Buffer.of(0), protobuf([1, '/']))) }],
  json: [{ value: '{"at":"2026-01-01T00:00:00Z"}' }, { value: 'text' }],
  text: [{ value: '{no' }, { value: base64(withId(9999, avro(1))) }, { value: '{"a":1}' }],
}
const configs = { 'bayou.value.format': 'bytes' }
for (const [topic, records] of Object.entries(topics)) {
  await api.call('POST /topics', { name: topic, partitions: 2, configs })
  await api.call('POST /topics/:topic/records', { topic, records })
}
await api.call('POST /topics', { name: 'empty', configs })

test('the preview has the format and the columns, and advice for keys only if they have fields', async () => {
  const preview = (topic: string) => api.call('GET /topics/:topic/table/preview', { topic })
  const forValues = { 'bayou.value.format': 'auto' }
  assert.partialDeepStrictEqual(await preview('avro'), {
    formats: ['Avro'],
    columns: [{ name: 'amount', type: 'long' }, { name: 'keyFields.id' }],
    configs: { ...forValues, 'bayou.key.format': 'auto' },
  })
  const proto = await preview('proto')
  assert.deepEqual([proto.formats, proto.configs], [['Protobuf'], forValues])
  assert.deepEqual((await preview('json')).columns, [{ name: 'at', type: 'timestamp' }])
  for (const topic of ['text', 'empty']) assert.deepEqual((await preview(topic)).configs, {})
})

test('the command that bayou table and the doctor advise types the history, and ends the advice', async () => {
  const advised = async (): Promise<string[]> =>
    (await bayou(env, 'doctor')).out.match(/topic \w+: The messages are \w+/g)?.toSorted() ?? []
  const others = ['topic json: The messages are JSON', 'topic proto: The messages are Protobuf']
  assert.deepEqual(await advised(), ['topic avro: The messages are Avro', ...others])
  await eventually('the rows', async () => (await api.call('GET /topics/:topic/table', { topic: 'avro' })).rows === 2)
  const before = await output(env, 'table avro')
  assert.match(before, /COLUMN WITH AUTO.*amount\s+long.*The messages are Avro/s)
  await output(env, /^bayou (topics alter .*)$/m.exec(before)![1]!)
  await eventually('the job', async () => /all rows have their columns/.test(await output(env, 'table avro')), 120_000)
  const after = await output(env, 'table avro')
  assert.match(after, /amount\s+long/)
  assert.doesNotMatch(after, /AUTO/)
  assert.deepEqual(await advised(), others)
})
