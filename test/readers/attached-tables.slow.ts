/**
 * Tables that another program writes are topics: kafkajs gets each row once, with the same offset after every start, while delta-rs goes on
 * appending.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Consumer } from 'kafkajs'
import { attachTable } from '../../src/cli/attach.ts'
import type { AttachOptions } from '../../src/cli/attach.ts'
import { Acknowledge } from '../../src/share/deliveries.ts'
import { partitionOfKey } from '../../storage/parquet/foreign/partitioner.ts'
import { createTopic } from '../api/support.ts'
import { ShareConsumer } from '../share/consumer.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import { RawClient } from '../support/raw-client.ts'

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
/** Type of a resource with configs. */
const TOPIC = 2
const args = ['--group-initial-rebalance-delay-ms', '0']
/** A busy machine takes long to load the libraries that the first rows need. */
const ARRIVED_MS = 120_000

interface Message {
  readonly partition: number
  readonly offset: number
  readonly key: string | null
  readonly value: Readonly<Record<string, unknown>>
}

function client(broker: TestBroker): Kafka {
  return new Kafka({
    brokers: [broker.address],
    logLevel: logLevel.NOTHING,
    retry: { retries: 100, initialRetryTime: 50, maxRetryTime: 500 },
  })
}

async function attach(broker: TestBroker, topic: string, configs: Readonly<Record<string, string>>, numPartitions = -1): Promise<void> {
  const admin = client(broker).admin()
  await admin.connect()
  try {
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name: `bayou.attach.${name}`, value }))
    await admin.createTopics({ topics: [{ topic, numPartitions, configEntries }] })
  } finally {
    await admin.disconnect()
  }
}

/** A consumer that goes on reading. Messages are added to the list. */
async function consumer(broker: TestBroker, topic: string): Promise<{ readonly messages: Message[]; readonly consumer: Consumer }> {
  const messages: Message[] = []
  const running = client(broker).consumer({ groupId: `g-${Math.random()}`, maxWaitTimeInMs: 500 })
  await running.connect()
  await running.subscribe({ topic, fromBeginning: true })
  await running.run({
    eachMessage: async ({ partition, message: { offset, key, value } }) => {
      messages.push({
        partition,
        offset: Number(offset),
        key: key?.toString() ?? null,
        value: JSON.parse(value!.toString()) as Message['value'],
      })
    },
  })
  return { messages, consumer: running }
}

async function all(broker: TestBroker, topic: string, count: number): Promise<Message[]> {
  const { messages, consumer: running } = await consumer(broker, topic)
  await eventually(`${count} messages of ${topic}`, () => messages.length >= count, ARRIVED_MS)
  await running.disconnect()
  return messages
}

describe('attached tables', { skip: noDeltaReaders }, () => {
  let store = ''
  let broker: TestBroker
  let delta: DeltaReader
  const table = (name: string): string => `${store}/lake/${name}`
  const insert = (name: string, rows: readonly object[], more: object = {}): Promise<number> =>
    delta.ask({ op: 'insert', table: table(name), rows, ...more })

  before(async () => {
    store = await freshStore()
    delta = new DeltaReader()
    broker = await startTestBroker({ store, args, readyMs: ARRIVED_MS })
  })
  after(async () => {
    await delta.close()
    await broker.kill()
    await removeStore(store)
  })

  test('a share group gets each new row once, although the partitions have gaps', async t => {
    const ids = Array.from({ length: 200 }, (_, i) => i)
    await insert('share-jobs', [{ id: -1 }])
    const raw = await RawClient.connect(broker.address)
    t.after(() => raw.close())
    const topic = await createTopic(raw, { partitions: 3, configs: { 'bayou.attach.table': 'lake/share-jobs', 'bayou.attach.key': 'id' } })
    const member = await new ShareConsumer(raw, 'workers', topic).join()
    const seen: number[] = []
    const reaches = (end: number) => async (): Promise<boolean> => {
      await member.heartbeat()
      const { deliveries } = await member.fetch({ maxRecords: 30, minBytes: 500 })
      seen.push(...deliveries.map(({ value }) => (JSON.parse(value!) as { id: number }).id))
      const acks = member.partitions.map(number =>
        deliveries.filter(({ partition }) => partition === number).map(({ offset }) => [offset, offset, Acknowledge.ACCEPT] as const),
      )
      assert.equal(await member.acknowledge(...acks), 'NONE')
      // The row at an offset has the id that is one less. Each partition ends behind its last row.
      const ends = [0, 0, 0]
      for (let offset = 0; offset < end; offset++) ends[partitionOfKey(Buffer.from(String(offset - 1)), 3)] = offset + 1
      return (await member.progress()).filter(([start], partition) => start === ends[partition]).length === 3
    }
    await eventually('start offsets', reaches(1), ARRIVED_MS)
    await insert(
      'share-jobs',
      ids.map(id => ({ id })),
    )
    await eventually('the end', reaches(201), ARRIVED_MS)
    assert.deepEqual(
      seen.filter(id => id >= 0).toSorted((a, b) => a - b),
      ids,
    )
  })

  test('rows that delta-rs appends reach a consumer that waits, and have the same offsets after a kill -9', async () => {
    const rows = (from: number, count: number): object[] =>
      Array.from({ length: count }, (_, i) => ({ user_id: `u${(from + i) % 3}`, id: from + i, amount: (from + i) / 2 }))
    await insert('clicks', rows(0, 3))
    await attach(broker, 'clicks', { table: 'lake/clicks', key: 'user_id' })
    const { messages, consumer: running } = await consumer(broker, 'clicks')
    await eventually('the rows from before', () => messages.length === 3, ARRIVED_MS)
    for (let n = 0; n < 5; n++) await insert('clicks', rows(3 + 2 * n, 2))
    await eventually('the rows that came since', () => messages.length >= 13, ARRIVED_MS)
    await running.disconnect()
    const expected = rows(0, 13).map((value, offset) => ({ partition: 0, offset, key: `u${offset % 3}`, value }))
    assert.deepEqual(messages, expected)

    await broker.kill()
    await insert('clicks', rows(13, 2))
    broker = await startTestBroker({ store, args, readyMs: ARRIVED_MS })
    const again = await all(broker, 'clicks', 15)
    assert.deepEqual(again.slice(0, 13), expected)
    assert.deepEqual(
      again.slice(13).map(({ offset, value }) => [offset, value['id']]),
      [
        [13, 13],
        [14, 14],
      ],
    )
  })

  test('a consumer reads on while delta-rs rewrites the table: no row comes twice, none is lost', async () => {
    const rows = (from: number, count: number): object[] =>
      Array.from({ length: count }, (_, i) => ({ id: from + i, part: (from + i) % 3, text: `t${from + i}` }))
    const change = (op: string, more: object = {}): Promise<unknown> => delta.ask({ op, table: table('stock'), ...more })
    await insert('stock', rows(0, 20))
    await attach(broker, 'stock', { table: 'lake/stock' })
    const { messages, consumer: running } = await consumer(broker, 'stock')
    const arrived = (count: number): Promise<unknown> => eventually(`${count} messages`, () => messages.length >= count, ARRIVED_MS)
    await arrived(20)
    await insert('stock', rows(20, 20))
    await change('optimize')
    await insert('stock', rows(40, 20))
    await change('zorder', { columns: ['part'] })
    await arrived(60)
    await change('delete', { where: 'id = 7' })
    await change('update', { set: { text: "'new'" }, where: 'id = 30' })
    await arrived(61)
    await change('optimize')
    await insert('stock', rows(60, 5))
    await arrived(66)
    await change('vacuum')
    await running.disconnect()
    assert.deepEqual(
      messages.map(({ offset, value }) => [offset, value['id'], value['text']]),
      Array.from({ length: 66 }, (_, offset) =>
        offset === 60 ? [60, 30, 'new'] : [offset, offset - (offset > 60 ? 1 : 0), `t${offset - (offset > 60 ? 1 : 0)}`],
      ),
    )
    // Whoever reads later gets what is in the table, at the same offsets.
    const later = await all(broker, 'stock', 64)
    const expected = messages.filter(({ offset }) => offset !== 7 && offset !== 30)
    assert.deepEqual(later, expected)
  })

  test('a topic can have partitions, one column as its value, and only new rows', async () => {
    const row = (id: number): object => ({ id, day: id % 2 === 0 ? 'even' : 'odd', text: `{"n":${id}}` })
    await insert('notes', [row(0), row(1)], { partition_by: ['day'] })
    await attach(broker, 'notes', { table: table('notes'), key: 'id', value: 'column:text', from: 'latest' }, 3)
    await insert('notes', [2, 3, 4, 5, 6, 7, 8, 9].map(row), { partition_by: ['day'] })
    const messages = await all(broker, 'notes', 8)
    assert.deepEqual(
      new Set(messages.map(({ key, value }) => `${key} ${String(value['n'])}`)),
      new Set([2, 3, 4, 5, 6, 7, 8, 9].map(n => `${n} ${n}`)),
    )
    assert.deepEqual(
      messages.map(({ offset }) => offset).toSorted((a, b) => a - b),
      [0, 1, 2, 3, 4, 5, 6, 7],
    )
    assert.ok(new Set(messages.map(({ partition }) => partition)).size > 1)
  })

  test('kafkajs commits the end of every partition, also after appends, updates and deletions', async t => {
    const users = (from: number, count: number): object[] => Array.from({ length: count }, (_, i) => ({ id: from + i, text: 'a' }))
    await insert('users', users(0, 40))
    await attach(broker, 'users', { table: 'lake/users', key: 'id' }, 4)
    const [admin, running] = [client(broker).admin(), client(broker).consumer({ groupId: 'defaults', maxWaitTimeInMs: 500 })]
    t.after(() => Promise.all([admin.disconnect(), running.disconnect()]))
    let count = 0
    await running.subscribe({ topic: 'users', fromBeginning: true })
    await running.run({ eachMessage: async () => void count++ })
    const hasNoLag = (records: number) => async (): Promise<boolean> => {
      const [ends, [committed]] = [
        await admin.fetchTopicOffsets('users'),
        await admin.fetchOffsets({ groupId: 'defaults', topics: ['users'] }),
      ]
      const offsets = new Map(committed!.partitions.map(({ partition, offset }) => [partition, offset]))
      return count === records && ends.every(({ partition, high }) => offsets.get(partition) === high)
    }
    await eventually('the first rows', hasNoLag(40), ARRIVED_MS)
    await insert('users', users(40, 1))
    await eventually('a row in one partition', hasNoLag(41), ARRIVED_MS)
    await delta.ask({ op: 'update', table: table('users'), set: { text: "'b'" }, where: 'id = 7' })
    await delta.ask({ op: 'delete', table: table('users'), where: 'id = 39' })
    await eventually('an update and a tombstone', hasNoLag(43), ARRIVED_MS)
  })

  test('wrong input is answered with what to do', async () => {
    await insert('words', [{ word: 'a' }])
    const refused = async (address: string, options: Partial<AttachOptions>, reason: RegExp): Promise<void> => {
      let said = ''
      const host = { out: () => assert.fail('it was attached'), error: (text: string) => void (said += text) }
      assert.equal(await attachTable(address, { broker: broker.address, partitions: 1, topic: 'refused', ...options }, host), 1)
      assert.match(said, reason)
    }
    await refused('lake/none', {}, /there is no Delta table at lake\/none/)
    await refused('s3://another-bucket/table', {}, /may not read s3:\/\/another-bucket\/table.*attach\.allow/)
    await refused('lake/words', { key: 'wrod' }, /no column "wrod"; it has word/)
    await refused('lake/words', { timestamp: 'word' }, /"word" has no time/)
    await refused('lake/words', { from: 'version:7' }, /no version 7 yet; its newest one is 0/)
    await refused('lake/words', { value: 'xml' }, /must be json or column:NAME/)
    await refused('lake/words', { topic: '__transaction_state' }, /is an internal topic/)

    await attach(broker, 'words', { table: 'lake/words' })
    const producer = client(broker).producer({ retry: { retries: 0 } })
    await producer.connect()
    await assert.rejects(producer.send({ topic: 'words', messages: [{ value: 'x' }] }), /polic/i)
    await producer.disconnect()
    const admin = client(broker).admin()
    await admin.connect()
    const resources = [{ type: TOPIC, name: 'words', configEntries: [{ name: 'bayou.attach.table', value: 'lake/clicks' }] }]
    await assert.rejects(admin.alterConfigs({ validateOnly: false, resources }), /Configuration is invalid/)
    await assert.rejects(admin.createPartitions({ topicPartitions: [{ topic: 'words', count: 2 }] }), /polic/i)
    await admin.deleteTopics({ topics: ['words'] })
    await admin.disconnect()
    assert.equal(await delta.ask({ op: 'count', engine: 'deltalake', table: table('words') }), 1)
  })

  test('attach.tables makes a topic of every table in a folder, and HTTP shows its table and versions', async () => {
    for (const name of ['a', 'a', 'a-b', 'no topic']) await insert(`all/${name}`, [{ id: 1 }, { id: 2 }])
    await broker.kill()
    broker = await startTestBroker({ store, args: [...args, '--attach-tables', `${table('all')}/*`], readyMs: ARRIVED_MS })
    const refusal = await eventually('the refusal', () => broker.log.find(({ address }) => address === table('all/no topic')), ARRIVED_MS)
    assert.match(String(refusal['reason']), /Topic name is invalid/)
    assert.equal((await all(broker, 'a-b', 2)).length, 2)
    const get = async (path: string): Promise<unknown> => (await fetch(`${broker.http}/v1/topics/a${path}`)).json()
    assert.partialDeepStrictEqual(await get('/versions/0'), { version: 0, endOffsets: [2] })
    assert.deepEqual(await get('/partitions/0/offsets/2'), { offset: 2, version: 1 })
    assert.partialDeepStrictEqual(await get(''), { partitions: [{ highWatermark: 4 }], table: { location: table('all/a'), version: 1 } })
  })

  test('bayou attach makes a topic with the name of the folder', async () => {
    await insert('visits', [{ page: '/' }])
    const result = { out: '', error: '' }
    const host = { out: (text: string) => void (result.out += text), error: (text: string) => void (result.error += text) }
    const options = { broker: broker.address, partitions: 1, key: 'page' }
    assert.equal(await attachTable(table('visits'), options, host), 0, result.error)
    assert.match(result.out, /as the topic visits/)
    assert.deepEqual(await all(broker, 'visits', 1), [{ partition: 0, offset: 0, key: '/', value: { page: '/' } }])
    assert.equal(await attachTable(table('visits'), options, host), 1)
    assert.match(result.error, /Topic 'visits' already exists/)
  })
})
