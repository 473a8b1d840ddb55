/** Producing, paging, following and searching through the HTTP API. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { CODEC_GZIP, CODEC_ZSTD } from '../../protocol/records/batch.ts'
import type { Input } from '../../src/contract/routes.ts'
import { batchOf, produceOk } from '../api/support.ts'
import { bayou } from '../cli/support.ts'
import { eventually } from '../support/broker.ts'
import { apiAt, newTopic, produce, refused, startCluster, urlOf, valuesOf } from './support.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

const { Kafka, Partitioners, logLevel } = kafkajs
const broker = (await startCluster(1)).brokers[0]!
const api = apiAt(urlOf(broker))
const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })
const read = (input: Input<'GET /topics/:topic/records'>) => api.call('GET /topics/:topic/records', input)
const search = (input: Input<'GET /topics/:topic/records/search'>) =>
  Array.fromAsync(api.stream('GET /topics/:topic/records/search', input))

test('text, bytes, null and headers come back as they were sent, in a topic that is created for them', async () => {
  const topic = 'new-topic'
  const records = [
    {
      key: '\uFEFFk',
      value: '<b>grüße</b>\r\n',
      headers: [
        { key: 'h', value: null },
        { key: 'h', value: { base64: '/w==' } },
      ],
      timestamp: 5,
    },
    { key: null, value: { base64: 'AP/+' }, headers: [], timestamp: 6 },
    { key: '', value: null, headers: [], timestamp: 7 },
  ]
  const written = await api.call('POST /topics/:topic/records', { topic, records: records.map(record => ({ ...record, partition: 0 })) })
  assert.deepEqual(
    written.records,
    [0, 1, 2].map(offset => ({ partition: 0, offset })),
  )
  assert.deepEqual(
    (await read({ topic })).records.map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestamp })),
    records,
  )
  const [cut] = (await read({ topic, truncate: 6 })).records
  assert.deepEqual([cut?.value, cut?.isTruncated, cut?.valueBytes], ['<b>gr', true, 16])
})

test('keys go to the partitions that kafkajs chooses', async () => {
  const topic = await newTopic(api, 7)
  const keys = ['a', 'bb', 'order-17', 'ключ']
  const { records } = await api.call('POST /topics/:topic/records', { topic, records: keys.map(key => ({ key, value: 'x' })) })
  const partitionMetadata = Array.from({ length: 7 }, (_, partitionId) => ({
    partitionId,
    leader: 0,
    partitionErrorCode: 0,
    replicas: [],
    isr: [],
  }))
  const choose = Partitioners.DefaultPartitioner()
  assert.deepEqual(
    records.map(({ partition }) => partition),
    keys.map(key => choose({ topic, partitionMetadata, message: { key, value: '' } })),
  )
  await refused(produce(api, topic, ['x'], 7), 404, 'UNKNOWN_TOPIC_OR_PARTITION', /partition 7 does not exist/)
})

test('records are split into batches that the topic takes, and a refusal says how many were written', async () => {
  const topic = await newTopic(api, 1, { 'max.message.bytes': '1000' })
  const values = Array.from({ length: 12 }, (_, index) => String(index).padEnd(300))
  await produce(api, topic, values)
  assert.deepEqual(valuesOf(await read({ topic })), values)
  await refused(produce(api, topic, ['small', 'x'.repeat(2000)]), 413, 'MESSAGE_TOO_LARGE', /1 of the 2 records were written/)
})

test('a page starts at an offset, a time or the end', async () => {
  const topic = await newTopic(api, 3)
  const records = Array.from({ length: 30 }, (_, index) => ({ value: String(index), partition: index % 3, timestamp: 1000 * index }))
  await api.call('POST /topics/:topic/records', { topic, records })
  assert.deepEqual(valuesOf(await read({ topic, limit: 4 })), ['0', '1', '2', '3'])
  assert.deepEqual(valuesOf(await read({ topic, from: 'latest', limit: 4 })), ['26', '27', '28', '29'])
  assert.deepEqual(valuesOf(await read({ topic, partition: 1, offset: 8 })), ['25', '28'])
  assert.deepEqual(valuesOf(await read({ topic, time: 27_500 })), ['28', '29'])
  assert.deepEqual(valuesOf(await read({ topic, time: '1970-01-01T00:00:10Z', direction: 'backward', limit: 2 })), ['8', '9'])
  assert.deepEqual(valuesOf(await read({ topic, offset: 1000 })), [])
  await refused(read({ topic, offset: 1, time: 1 }), 400, 'INVALID_INPUT', /at most one/)
})

test('pages in either direction have every record once, whatever the timestamps are', async () => {
  const record = fc.record({ partition: fc.oneof(fc.nat(19), fc.nat(1)), timestamp: fc.nat(20) })
  const property = fc.property(
    fc.array(record, { minLength: 1, maxLength: 40, size: 'max' }),
    fc.integer({ min: 3, max: 12 }),
    async (shapes, limit) => {
      const topic = await newTopic(api, 20)
      await api.call('POST /topics/:topic/records', { topic, records: shapes.map((shape, index) => ({ ...shape, value: String(index) })) })
      const forward = [await read({ topic, limit })]
      while (forward.at(-1)!.hasNext) forward.push(await read({ topic, limit, cursor: forward.at(-1)!.next }))
      const backward = [await read({ topic, limit, from: 'latest' })]
      while (backward[0]!.hasPrevious) backward.unshift(await read({ topic, limit, cursor: backward[0]!.previous, direction: 'backward' }))
      const expected = shapes
        .map((shape, index) => ({ ...shape, index }))
        .toSorted((a, b) => a.partition - b.partition)
        .map(({ index }) => String(index))
      for (const pages of [forward, backward]) {
        assert.equal(pages.length, Math.ceil(shapes.length / limit))
        assert.deepEqual(valuesOf({ records: pages.flatMap(page => page.records).toSorted((a, b) => a.partition - b.partition) }), expected)
      }
    },
  )
  await fc.assert(property, { seed: firstSeed + 24, numRuns: 6 })
})

test('a page of large records ends early, and a batch that unpacks to megabytes is read', async () => {
  const topic = await newTopic(api)
  const client = await broker.connect()
  const values = ['a', 'b', 'c'].map(letter => letter.repeat(5_000_000))
  for (const value of values) await produceOk(client, { name: topic }, batchOf([value], { codec: CODEC_ZSTD }), { version: 9 })
  const [first, last] = [await read({ topic }), await read({ topic, from: 'latest' })]
  assert.ok(JSON.stringify(valuesOf(first, last)) === JSON.stringify([values[0], values[2]]))
  assert.deepEqual([first.next, first.hasNext, last.previous, last.hasPrevious], ['0:1', true, '0:2', true])
})

test('aborted and open transactions are only read on request', async () => {
  const topic = await newTopic(api)
  const producer = kafka.producer({ transactionalId: 'records', createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const transact = async (value: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value }] })
    return transaction
  }
  await (await transact('aborted')).abort()
  await (await transact('committed')).commit()
  const open = await transact('open')
  assert.deepEqual(valuesOf(await read({ topic })), ['committed'])
  assert.deepEqual(valuesOf(await read({ topic, from: 'latest', limit: 1 })), ['committed'])
  assert.deepEqual(valuesOf(await read({ topic, isolation: 'uncommitted' })), ['aborted', 'committed', 'open'])
  await open.abort()
  await producer.disconnect()
})

test('a reading to the end says what an open transaction holds back, and is silent otherwise', async () => {
  const topic = await newTopic(api)
  const producer = kafka.producer({ transactionalId: 'exporter', createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await produce(api, topic, ['before'])
  const open = await producer.transaction()
  await open.send({ topic, messages: [{ value: 'open' }] })
  await produce(api, topic, ['behind', 'behind'])
  const consume = (more = '') => bayou({ BAYOU_BROKER: broker.address }, `consume ${topic} --until-end${more}`)
  const warning = /An open transaction is blocking .* starting at offset 1 of partition 0\. Offsets omitted: 3\./
  const { code, out, error } = await consume()
  assert.deepEqual([code, out], [0, 'before\n'])
  assert.match(error, warning)
  assert.match((await search({ topic, text: 'behind' })).at(-1)!.warning ?? '', warning)
  for (const more of [' --uncommitted', ' --count 1']) assert.equal((await consume(more)).error, '')
  await open.commit()
  await producer.disconnect()
  await eventually('the marker', async () => (await consume()).out === 'before\nopen\nbehind\nbehind\n')
  assert.equal((await consume()).error, '')
})

test('following returns new records, continues at a cursor, and ends with its topic', async () => {
  const topic = await newTopic(api, 2)
  await produce(api, topic, ['old'])
  const events = api.stream('GET /topics/:topic/records/follow', { topic })[Symbol.asyncIterator]()
  const { cursor } = (await events.next()).value as { cursor: string }
  await produce(api, topic, ['new', 'newer'], 1)
  assert.deepEqual(valuesOf((await events.next()).value as never), ['new', 'newer'])
  const all = async (input: object) =>
    valuesOf(...(await Array.fromAsync(api.stream('GET /topics/:topic/records/follow', { topic, ...input }))))
  assert.deepEqual(await all({ cursor, limit: 1 }), ['new'])
  assert.deepEqual(await all({ untilEnd: true }), ['old', 'new', 'newer'])
  const ended = refused(events.next(), 502, 'UNKNOWN_TOPIC_OR_PARTITION')
  await api.call('DELETE /topics/:topic', { topic })
  await ended
  await refused(all({}), 404, 'UNKNOWN_TOPIC_OR_PARTITION')
})

test('a search finds text in keys, values and headers, and can be continued', async () => {
  const topic = await newTopic(api)
  const client = await broker.connect()
  const records = [
    { key: Buffer.from('Needle'), value: Buffer.from('0') },
    { value: Buffer.from('1 a NEEDLE (.*) ΟΔΟΣ 123') },
    { value: Buffer.from('2'), headers: [{ key: 'trace', value: Buffer.from('needle') }] },
    { key: Buffer.from('nee'), value: Buffer.from('dle') },
  ]
  await produceOk(client, { name: topic }, batchOf(['hay', 'hay']), { version: 9 })
  await produceOk(client, { name: topic }, batchOf(records, { codec: CODEC_GZIP }), { version: 9 })
  const offsets = async (input: { text: string } & Partial<Input<'GET /topics/:topic/records/search'>>) =>
    (await search({ topic, ...input })).flatMap(event => event.records.map(({ offset }) => offset))
  assert.deepEqual(await offsets({ text: 'needle' }), [2, 3, 4])
  assert.deepEqual(await offsets({ text: 'needle', matchCase: true }), [4])
  for (const [part, offset] of [
    ['key', 2],
    ['value', 3],
    ['headers', 4],
  ] as const)
    assert.deepEqual(await offsets({ text: 'needle', in: part }), [offset])
  for (const text of ['(.*)', 'οδος', '123']) assert.deepEqual(await offsets({ text }), [3])
  const stopped = (await search({ topic, text: 'needle', limit: 2 })).at(-1)!
  assert.deepEqual([stopped.end, stopped.hits, stopped.scanned, stopped.total], ['limit', 2, 4, 6])
  assert.deepEqual(await offsets({ text: 'needle', cursor: stopped.cursor }), [4])
  const none = (await search({ topic, text: 'thread' })).at(-1)!
  assert.deepEqual([none.end, none.hits, none.scanned], ['complete', 0, 6])
})

test('a search finds a text wherever it lies in a large batch', async () => {
  const topic = await newTopic(api)
  const client = await broker.connect()
  // Batches are filtered in parts of 32 KiB.
  const places = Array.from({ length: 8 }, (_, index) => 32 * 1024 - 4 * index)
  for (const at of places) await produceOk(client, { name: topic }, batchOf([`${'.'.repeat(at)}Straße 1234`]), { version: 9 })
  assert.equal((await search({ topic, text: 'straße 1234', truncate: 1 })).at(-1)?.hits, places.length)
})

test('a bad record is named, and none of its request is written', async () => {
  const topic = await newTopic(api)
  const records = [{ value: 'good' }, { value: 'bad', timestamp: -1 }, { value: 'bad', partition: -1 }]
  await refused(api.call('POST /topics/:topic/records', { topic, records }), 400, 'INVALID_INPUT', /^records\.1\.timestamp: [^;]*$/)
  await refused(
    produce(api, topic, Array.from({ length: 10_001 }, String)),
    400,
    'INVALID_INPUT',
    /records: must have at most 10,000 items/,
  )
  assert.deepEqual(valuesOf(await read({ topic })), [])
})

test('a stream that its client has closed frees its place', async () => {
  const topic = await newTopic(api)
  // More than the requests that may be open at a time.
  for (let round = 0; round < 27; round++) {
    const opened = Array.from({ length: 10 }, async () => {
      for await (const event of api.stream('GET /topics/:topic/records/follow', { topic })) return event.cursor
      return null
    })
    assert.deepEqual(new Set(await Promise.all(opened)), new Set(['0:0']))
  }
})
