/**
 * Compacted topics from outside: at any version and after any crash, consumers and other readers of the table find the newest record of
 * each key once, in order and at its offset, and in the end nothing else (P2, P4, P7).
 */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { clockBehind, eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, engines, noDeltaReaders } from '../support/delta-reader.ts'
import { seededRandom } from '../support/env.ts'
import { TopicClient, assertConsumersSeeTable, assertSameRecords, busy, flushed, plain, plainRow, topicState } from './support.ts'
import type { PlainRecord } from './support.ts'
import { firstSeed } from '../support/seeds.ts'

const PARTITIONS = 2
const eager = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' }

/** Writes values under few keys and knows the newest of each. */
class KeyedWorkload {
  readonly newest: Map<string, PlainRecord>[] = Array.from({ length: PARTITIONS }, () => new Map())
  readonly ends: number[] = Array.from({ length: PARTITIONS }, () => 0)
  readonly #random: () => number

  constructor(seed: number) {
    this.#random = seededRandom(seed)
  }

  /** One batch, acknowledged. */
  async produce(client: TopicClient, topic: string, keys: number): Promise<void> {
    const partition = Math.floor(this.#random() * PARTITIONS)
    const sent = Array.from({ length: 1 + Math.floor(this.#random() * 10) }, () => {
      const key = `key ${Math.floor(this.#random() * keys)}`
      const value = this.#random() < 0.1 ? null : Buffer.from(`${key} ${'x'.repeat(Math.floor(this.#random() * 300))}`)
      return { timestamp: Date.now(), key: Buffer.from(key), value, headers: [{ key: 'h', value: Buffer.from('1') }] }
    })
    const first = await client.produce(topic, partition, sent, { codec: Math.floor(this.#random() * 5) })
    for (const [i, record] of sent.entries()) this.newest[partition]!.set(record.key.toString(), plain(record, first + i))
    this.ends[partition] = first + sent.length
  }

  expected(partition: number): PlainRecord[] {
    return [...this.newest[partition]!.values()].toSorted((a, b) => a.offset - b.offset)
  }
}

/** Everything but the newest record of each key has left the table. */
async function assertCompacts(reader: DeltaReader, table: string, workload: KeyedWorkload): Promise<void> {
  const count = workload.newest.reduce((sum, keys) => sum + keys.size, 0)
  await eventually(
    'the table holds one row for each key',
    async () => (await reader.ask<number>({ op: 'count', engine: 'deltalake', table })) === count,
  )
  for (const engine of engines) {
    const rows = await reader.rows(engine, table)
    for (let partition = 0; partition < PARTITIONS; partition++) {
      assertSameRecords(
        rows.filter(row => row.partition === partition).map(plainRow),
        workload.expected(partition),
        `${engine}, partition ${partition}`,
      )
    }
  }
}

describe('compacted topics', { skip: noDeltaReaders }, () => {
  const args = [...busy, '--log-cleaner-backoff-ms', '100']
  let store = ''
  let broker: TestBroker
  let reader: DeltaReader

  before(async () => {
    store = await freshStore()
    reader = new DeltaReader()
    broker = await startTestBroker({ store, args })
  })
  after(async () => {
    await reader.close()
    await broker.kill()
    await removeStore(store)
  })

  test('consumers and both engines get the newest record of each key; at every version none is missing', async () => {
    const client = await TopicClient.connect(broker)
    await client.create('state', PARTITIONS, eager)
    const workload = new KeyedWorkload(1)
    for (let n = 0; n < 300; n++) await workload.produce(client, 'state', 40)
    const { table } = await flushed(broker, 'state')
    await assertCompacts(reader, table.location, workload)
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const { records, highWatermark } = await client.consume('state', partition)
      assertSameRecords(records, workload.expected(partition), `Kafka, partition ${partition}`)
      assert.equal(highWatermark, workload.ends[partition])
    }
    client.close()

    // A version holds one row for each key that an earlier one held, and no offset twice.
    const { version } = (await topicState(broker, 'state')).table
    let keysBefore = new Set<string>()
    for (let at = 1; at <= version!; at++) {
      const rows = await reader.rows('deltalake', table.location, at)
      assert.equal(new Set(rows.map(row => `${row.partition}/${row.offset}`)).size, rows.length, `version ${at}`)
      const keys = new Set(rows.map(row => `${row.partition}/${row.key}`))
      for (const key of keysBefore) assert.ok(keys.has(key), `version ${at}`)
      keysBefore = keys
    }
    const history = await reader.ask<{ version: number; operation: string }[]>({ op: 'history', table: table.location })
    assert.ok(history.filter(({ operation }) => operation === 'DELETE').length > 1)
  })

  test('a group of kafkajs gets them in order, from memory before and from the table after', async () => {
    const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.ERROR })
    const admin = kafka.admin()
    await admin.createTopics({
      topics: [{ topic: 'settings', numPartitions: 1, configEntries: Object.entries(eager).map(([name, value]) => ({ name, value })) }],
    })
    const producer = kafka.producer()
    await producer.connect()
    for (let n = 0; n < 50; n++) await producer.send({ topic: 'settings', messages: [{ key: `k${n % 5}`, value: `v${n}` }] })
    await producer.send({ topic: 'settings', messages: [{ key: 'k0', value: null }] })
    await producer.disconnect()
    const { table } = await flushed(broker, 'settings')
    await eventually(
      'one row for each key',
      async () => (await reader.ask<number>({ op: 'count', engine: 'duckdb', table: table.location })) === 5,
    )
    const consumer = kafka.consumer({ groupId: 'settings-readers' })
    await consumer.connect()
    await consumer.subscribe({ topic: 'settings', fromBeginning: true })
    const got: string[] = []
    await consumer.run({
      eachMessage: async ({ message }) =>
        void got.push(`${message.offset} ${message.key?.toString()}=${message.value?.toString() ?? 'null'}`),
    })
    await eventually('the consumer is at the end', () => got.length >= 5)
    await consumer.disconnect()
    assert.deepEqual(got, ['46 k1=v46', '47 k2=v47', '48 k3=v48', '49 k4=v49', '50 k0=null'])
    const offsets = await admin.fetchTopicOffsets('settings')
    assert.deepEqual(
      offsets.map(({ low, high }) => [low, high]),
      [['0', '51']],
    )
    await admin.disconnect()
  })

  test('consumers see every update of a key while it is in the active segment, and the last record even if it is a tombstone', async () => {
    const client = await TopicClient.connect(broker)
    await client.create('head', 1, { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' })
    await client.create('rolled', 1, { ...eager, 'delete.retention.ms': '0' })
    const updates = [...Array(10).keys()].map(n => ({
      timestamp: Date.now(),
      key: Buffer.from('k'),
      value: n < 9 ? Buffer.from(`v${n}`) : null,
    }))
    for (const topic of ['head', 'rolled']) {
      for (const update of updates) await client.produce(topic, 0, [update])
      await flushed(broker, topic)
    }
    const { table } = await flushed(broker, 'rolled')
    await eventually(
      'the cleaner has come by',
      async () => (await reader.ask<number>({ op: 'count', engine: 'deltalake', table: table.location })) === 1,
    )
    const offsets = async (topic: string) => (await client.consume(topic, 0)).records.map(({ offset }) => offset)
    assert.deepEqual(await offsets('head'), [...updates.keys()])
    assert.deepEqual(await offsets('rolled'), [9])
    client.close()
  })

  test('compact,delete deletes what is old as well', async () => {
    await broker.stop()
    broker = await startTestBroker({ store, args, env: clockBehind(7_200_000) })
    const client = await TopicClient.connect(broker)
    await client.create('both', 1, { ...eager, 'cleanup.policy': 'compact,delete', 'retention.ms': String(3_600_000) })
    const at = (timestamp: number, key: string) => ({ timestamp, key: Buffer.from(key), value: Buffer.from('v') })
    await client.produce('both', 0, [at(1_700_000_000_000, 'old'), at(1_700_000_000_000, 'older')])
    await flushed(broker, 'both')
    await broker.stop()
    broker = await startTestBroker({ store, args: [...args, '--log-retention-check-interval-ms', '100'] })
    const again = await TopicClient.connect(broker)
    await again.produce('both', 0, [at(Date.now(), 'a'), at(Date.now(), 'a')])
    const { table } = await flushed(broker, 'both')
    await eventually(
      'one row is left',
      async () => (await reader.ask<number>({ op: 'count', engine: 'deltalake', table: table.location })) === 1,
    )
    assert.deepEqual(
      (await again.consume('both', 0, 2)).records.map(({ offset }) => offset),
      [3],
    )
    for (const one of [client, again]) one.close()
  })

  test('delta-rs optimizes and deletes all the while: whoever loses begins again, and no newest record is lost', async () => {
    const client = await TopicClient.connect(broker)
    await client.create('shared', PARTITIONS, eager)
    const workload = new KeyedWorkload(3)
    await workload.produce(client, 'shared', 20)
    const { table } = await flushed(broker, 'shared')
    let optimized = 0
    // delta-rs loses where files of its were compacted under its hands: on a slow machine nearly always.
    const wins = async (op: 'optimize' | 'delete', where?: string): Promise<boolean> =>
      reader.ask({ op, table: table.location, where }).then(
        () => true,
        (error: unknown) => {
          assert.match(String(error), /conflict|concurrent|transaction/i)
          return false
        },
      )
    for (let round = 0; round < 12; round++) {
      for (let n = 0; n < 12; n++) await workload.produce(client, 'shared', 20)
      if (await wins('optimize')) optimized++
    }
    if (optimized === 0) await eventually('delta-rs optimizes once there are no new records', async () => wins('optimize'))
    await flushed(broker, 'shared')
    await assertCompacts(reader, table.location, workload)
    await eventually('delta-rs deletes', async () => wins('delete', 'partition = 0'))
    const left = await eventually('consumers see the deletion', async () =>
      (await client.consume('shared', 0)).records.length === 0 ? await client.consume('shared', 1) : null,
    )
    assertSameRecords(left.records, workload.expected(1), 'the other partition')
    client.close()
  })

  test('kill -9 in the middle of compacting, again and again: no newest record is lost or doubled', async () => {
    const random = seededRandom(firstSeed)
    const workload = new KeyedWorkload(2)
    const client = await TopicClient.connect(broker)
    await client.create('survivor', PARTITIONS, eager)
    client.close()
    for (let round = 0; round < 4; round++) {
      const producer = await TopicClient.connect(broker)
      for (let n = 0; n < 60; n++) await workload.produce(producer, 'survivor', 30 + round * 10)
      producer.close()
      await new Promise(done => setTimeout(done, random() * 300))
      await broker.kill()
      broker = await startTestBroker({ store, args })
      const consumer = await TopicClient.connect(broker)
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const { records } = await consumer.consume('survivor', partition)
        const offsets = records.map(({ offset }) => offset)
        assert.deepEqual(
          offsets,
          [...new Set(offsets)].toSorted((a, b) => a - b),
          `round ${round}`,
        )
        const byOffset = new Map(records.map(record => [record.offset, record]))
        for (const record of workload.expected(partition)) assert.deepEqual(byOffset.get(record.offset), record, `round ${round}`)
      }
      consumer.close()
    }
    const { table } = await flushed(broker, 'survivor')
    await assertCompacts(reader, table.location, workload)
    const offsets = await assertConsumersSeeTable(broker, reader, 'survivor')
    assert.deepEqual(
      offsets,
      workload.newest.map((_, partition) => workload.expected(partition).map(({ offset }) => offset)),
    )
  })
})
