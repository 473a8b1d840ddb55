/** `bayou produce` with schemas, with whole records, and with the JSON of other languages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesOf } from '../../src/display/record-json.ts'
import { apiAt, newTopic, startCluster, urlOf } from '../admin/support.ts'
import { avro, withId } from '../schemas/messages.ts'
import { RestClient, record } from '../schemas/support.ts'
import { writtenBy, writtenText } from '../support/json-writers.ts'
import { bayou, fails, output } from './support.ts'

const broker = (await startCluster(1)).brokers[0]!
const api = apiAt(urlOf(broker))
const registry = new RestClient(urlOf(broker))
const onlyKafka = { BAYOU_BROKER: broker.address }
const both = { ...onlyKafka, BAYOU_URL: urlOf(broker) }
const shipment = record('Shipment', { name: 'city', type: 'string' })
const nice = { input: '{"city":"Nice"}\n' }
const read = async (topic: string) => (await api.call('GET /topics/:topic/records', { topic, limit: 2000 })).records

test('plain text for a schema gets a warning, and --encode encodes keys and values', async () => {
  const topic = await newTopic(api, 1)
  assert.equal((await bayou(both, `produce ${await newTopic(api, 1)}`, nice)).error, '')
  await fails(bayou(both, `produce ${topic} --encode`, nice), 1, /no schema was found for/)
  const [key, value] = [await registry.register(`${topic}-key`, '"string"'), await registry.register(`${topic}-value`, shipment)]
  const input = `a|{"city":"Lyon"}\n${nice.input.repeat(1200)}b|{"city":1}\n${nice.input}`
  await fails(bayou(both, `produce ${topic} --encode -K |`, { input }), 1, /value of line 1202 does not match .*city must be string/)
  const stored = (await read(topic)).map(one => [bytesOf(one.key), bytesOf(one.value)])
  assert.deepEqual(stored.shift(), [withId(key.id, avro('a')), withId(value.id, avro('Lyon'))])
  assert.deepEqual(
    stored,
    Array.from({ length: 1200 }, () => [null, withId(value.id, avro('Nice'))]),
  )
  await fails(bayou(both, `produce ${topic} --encode`, { input: Buffer.from('{"city":"é"}', 'latin1') }), 1, /line 1 .* not UTF-8/)

  const copies = { input: await output(both, `consume ${topic} -e -n 2 --json --decode`) }
  assert.equal((await bayou(both, `produce ${topic} --records`, copies)).error, '')
  await fails(bayou(onlyKafka, `produce ${topic}`, nice), 0, /use schema \d+ \(as in a recent record\).*--encode/)
  await fails(bayou(both, `produce ${topic} -k a`, nice), 0, /keys of .*Avro[^]*values of .*Avro/)
  await fails(bayou(both, `produce ${topic}`, { isTerminal: true }), 0, /--encode[^]*Type one record per line/)
  assert.equal((await bayou(both, `produce ${topic} --no-encode`, nice)).error, '')

  const withoutSubject = await newTopic(api, 1)
  await output(both, `produce ${withoutSubject} --records`, copies)
  await output(both, `produce ${withoutSubject} --encode --csv`, { input: 'city\nMetz\n' })
  assert.deepEqual(bytesOf((await read(withoutSubject)).at(-1)!.value), withId(value.id, avro('Metz')))
})

test('the values of bayou.value.subject get no id', async () => {
  await registry.register('bare', shipment)
  const topic = await newTopic(api, 1, { 'bayou.value.subject': 'bare' })
  await output(both, `produce ${topic} --encode`, nice)
  assert.deepEqual(bytesOf((await read(topic))[0]!.value), avro('Nice'))
  await fails(bayou(both, `produce ${topic}`, nice), 0, /Avro, bare/)
})

test('--records reads what consume --json writes', async () => {
  const contents = [null, '', '\uFEFFa\r\n\0\u0085\u2028😀', { base64: '/wAK' }]
  const headers = contents.map(value => ({ key: 'same', value }))
  const records = contents.flatMap((key, k) =>
    contents.map((value, v) => ({ key, value, headers, partition: v % 3, timestamp: Date.now() - k })),
  )
  const [source, copy, narrow] = [await newTopic(api, 3), await newTopic(api, 3), await newTopic(api, 1)]
  await api.call('POST /topics/:topic/records', { topic: source, records })
  const input = await output(both, `consume ${source} -e --json`)
  await output(onlyKafka, `produce ${copy} --records --keep-partitions`, { input })
  assert.deepEqual(await read(copy), await read(source))
  await fails(
    bayou(both, `produce ${narrow} --records`, { input: `${input}\n{"key":"a"}\n${input}` }),
    1,
    /line 18 is not a valid record: value/,
  )
  assert.equal((await read(narrow)).length, 16)
  await fails(bayou(both, `produce ${narrow}`, { input }), 0, /use --records to send such lines/)
})

test('SQL reads the JSON of all libraries, and NaN does not decide the type of a column', async () => {
  const topic = await newTopic(api, 1, { 'bayou.value.format': 'auto' })
  const words = ['0.5', 'NaN', '-Infinity', '"NaN"', '"Infinity"']
  const lines = words.map((x, n) => `{"n": ${n}, "x": ${x}, "list": [${x}], "note": ${n === 2 ? '"a"' : 'NaN'}}`)
  const input = `${[...lines, ...Object.values(writtenBy)].join('\n')}\n`
  assert.equal((await bayou(both, `produce ${topic}`, { input })).error, '')
  const rowsOf = async (columns: string, condition: string) => {
    const { rows, warnings } = await api.call('POST /sql', { sql: `SELECT ${columns} FROM "${topic}" WHERE ${condition}` })
    assert.deepEqual(warnings, [])
    return rows
  }
  assert.deepEqual(await rowsOf('sum(n), count(*) FILTER (isnan(list[1])), max(note)', 'NOT isfinite(x)'), [[10, 2, 'a']])
  assert.deepEqual(await rowsOf('n', 'x < 0'), [[2]])
  assert.deepEqual(await rowsOf('DISTINCT text, large, small', 'n IS NULL'), [[writtenText, 1e25, 1e-7]])
})

test('validation and --encode refuse NaN and the infinities, which strict consumers cannot parse', async () => {
  const topic = await newTopic(api, 1, { 'bayou.value.validate': 'full' })
  const schema = JSON.stringify({ properties: { x: { type: 'number' }, name: { type: 'string' } } })
  const { id } = await registry.register(`${topic}-value`, schema, { schemaType: 'JSON' })
  await output(both, `produce ${topic} --encode`, { input: '{"x": 0.5, "name": "NaN"}' })
  for (const input of ['{"x": NaN}', '{"x": Infinity}', '{"other": [-Infinity]}']) {
    const records = [{ value: { base64: withId(id, Buffer.from(input)).toString('base64') } }]
    await assert.rejects(api.call('POST /topics/:topic/records', { topic, records }), /it is not JSON/)
    await fails(bayou(both, `produce ${topic} --encode`, { input }), 1, /line 1 does not match .*not valid JSON/)
  }
})
