/**
 * Consumers that are behind, against a broker in a child process that keeps nothing in memory and little of its write-ahead log: they read
 * from the log, then from the tables, and see the same records.
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Producer } from 'kafkajs'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'

process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'

/** On S3 the log keeps a segment for each 64 KiB. A value must also pay for the small ones of its transaction and of the consumers' commits. */
const VALUE_BYTES = 480_000
const RETAINED_BYTES = 12 * VALUE_BYTES
const args = [
  '--group-initial-rebalance-delay-ms',
  '0',
  '--table-flush-interval-ms',
  '50',
  '--lane-checkpoint-interval-ms',
  '100',
  '--cache-bytes',
  '0',
  '--cold-cache-bytes',
  `${6 * VALUE_BYTES}`,
  '--lane-retention-bytes',
  `${RETAINED_BYTES}`,
]

async function metric(broker: TestBroker, name: string): Promise<number> {
  const text = await (await fetch(`${broker.http}/metrics`)).text()
  const line = text.split('\n').find(candidate => candidate.startsWith(`${name} `))
  return Number(line?.slice(name.length + 1) ?? 0)
}

const readFrom = (broker: TestBroker, source: string): Promise<number> => metric(broker, `bayou_read_bytes_total{source="${source}"}`)

async function flushed(broker: TestBroker): Promise<void> {
  await eventually('everything is in the tables', async () => (await metric(broker, 'bayou_flush_lag_records')) === 0)
}

describe('consumers that are behind', () => {
  let store: string
  let broker: TestBroker
  let kafka: Kafka
  let producer: Producer

  const connect = async (): Promise<void> => {
    broker = await startTestBroker({ store, args })
    kafka = new Kafka({
      brokers: [broker.address],
      logLevel: logLevel.NOTHING,
      retry: { retries: 100, initialRetryTime: 50, maxRetryTime: 500 },
    })
    producer = kafka.producer()
    await producer.connect()
  }

  /** Values from the beginning up to the one that says `end`. `onValue` may wait. */
  const read = async (topic: string, readUncommitted: boolean, onValue?: (value: string) => Promise<void>): Promise<string[]> => {
    const consumer = kafka.consumer({
      groupId: `g-${Math.random()}`,
      maxWaitTimeInMs: 100,
      maxBytesPerPartition: 2 * VALUE_BYTES,
      readUncommitted,
    })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    const values: string[] = []
    await consumer.run({
      eachMessage: async ({ message }) => {
        const value = String(message.value)
        values.push(value)
        await onValue?.(value)
      },
    })
    await eventually(`the end of ${topic}`, () => values.at(-1) === 'end', 120_000)
    await consumer.disconnect()
    return values.slice(0, -1)
  }

  before(async () => {
    store = await freshStore()
    await connect()
    const admin = kafka.admin()
    await admin.connect()
    await admin.createTopics({ topics: ['transactions', 'plain'].map(topic => ({ topic, numPartitions: 1 })) })
    await admin.disconnect()
  })
  after(async () => {
    await producer.disconnect()
    assert.equal(await broker.stop(), 0)
    await removeStore(store)
  })

  const valueOf = (n: number): string => `${n}`.padEnd(VALUE_BYTES, '.')
  const numbersOf = (values: readonly string[]): number[] => values.map(value => Number.parseInt(value))
  const all = Array.from({ length: 9 }, (_, n) => n)
  const committed = all.filter(n => n % 3 !== 0)

  test('get what was committed, or everything, from the write-ahead log', async () => {
    const writer = kafka.producer({ transactionalId: 'writer', idempotent: true, maxInFlightRequests: 1 })
    await writer.connect()
    for (const n of all) {
      const transaction = await writer.transaction()
      await transaction.send({ topic: 'transactions', messages: [{ partition: 0, value: valueOf(n) }] })
      await (committed.includes(n) ? transaction.commit() : transaction.abort())
    }
    await writer.disconnect()
    await producer.send({ topic: 'transactions', messages: [{ partition: 0, value: 'end' }] })
    await flushed(broker)
    const before = await readFrom(broker, 'table')
    assert.deepEqual(numbersOf(await read('transactions', false)), committed)
    assert.deepEqual(numbersOf(await read('transactions', true)), all)
    assert.equal(await readFrom(broker, 'table'), before)
  })

  test('miss nothing when the segments before them are deleted while they read', async () => {
    const send = (n: number): Promise<unknown> => producer.send({ topic: 'plain', messages: [{ partition: 0, value: valueOf(n) }] })
    for (let n = 0; n < 10; n++) await send(n)
    await flushed(broker)
    const sources = { lane: await readFrom(broker, 'lane'), table: await readFrom(broker, 'table') }
    const values = await read('plain', false, async value => {
      if (value !== valueOf(0)) return
      for (let n = 10; n < 40; n++) await send(n)
      await producer.send({ topic: 'plain', messages: [{ partition: 0, value: 'end' }] })
      await flushed(broker)
      await eventually('the oldest segments are gone', async () => (await metric(broker, 'bayou_lane_retained_bytes')) <= RETAINED_BYTES)
    })
    assert.deepEqual(
      numbersOf(values),
      Array.from({ length: 40 }, (_, n) => n),
    )
    assert.ok((await readFrom(broker, 'lane')) > sources.lane && (await readFrom(broker, 'table')) > sources.table)
  })

  test('see the same after kill -9 and a new start', async () => {
    await broker.kill()
    await producer.disconnect()
    await connect()
    assert.deepEqual(numbersOf(await read('transactions', false)), committed)
    assert.equal((await read('plain', false)).length, 40)
  })
})
