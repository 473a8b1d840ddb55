/** Fetch sessions with enough partitions to park those without news. A client must not be able to tell them from small ones. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorName } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { DeleteTopics } from '../../protocol/messages/20-delete-topics.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { iterateBatches, lastOffset } from '../../protocol/records/batch.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { eventually } from '../support/broker.ts'
import { seededRandom } from '../support/env.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, bytesOf, createTopic, freshName, isError, onlyHere, produceOk, recordsIn, useBroker } from './support.ts'
import type { FetchedPartition, TestTopic } from './support.ts'

const subject = useBroker()
const PARTITIONS = 40
/** Longer than a test may take, so that a fetch that is not woken fails it. */
const waiting = { maxWaitMs: 600_000, minBytes: 1 }
const limited = { timeout: 60_000 }
const all = Array.from({ length: PARTITIONS }, (_, partition) => partition)

interface Options {
  readonly maxWaitMs?: number
  readonly minBytes?: number
  readonly maxBytes?: number
}

/** A consumer of one topic. It names only the partitions whose offsets have changed. */
class Consumer {
  readonly offsets = new Map(all.map(partition => [partition, 0]))
  isolationLevel = 0
  readonly #client: RawClient
  readonly #topic: TestTopic
  #sent = new Map<number, number>()
  #id = 0
  #epoch = 0

  private constructor(client: RawClient, topic: TestTopic) {
    this.#client = client
    this.#topic = topic
  }

  /** After the second fetch, the partitions are parked. */
  static async start(topic: TestTopic, isolationLevel = 0): Promise<Consumer> {
    const consumer = new Consumer(await subject.connect(), topic)
    consumer.isolationLevel = isolationLevel
    consumer.consume(await consumer.fetch())
    await consumer.fetch()
    return consumer
  }

  async fetch(options: Options = {}): Promise<FetchedPartition[]> {
    const changed = [...this.offsets].filter(([partition, offset]) => this.#sent.get(partition) !== offset)
    const gone = [...this.#sent.keys()].filter(partition => !this.offsets.has(partition))
    const forgottenTopicsData = gone.length === 0 ? [] : [{ topic: this.#topic.name, partitions: gone }]
    this.#sent = new Map(this.offsets)
    const response = await this.#send(changed, { ...options, sessionId: this.#id, sessionEpoch: this.#epoch++, forgottenTopicsData })
    assert.notEqual(response.sessionId, 0)
    this.#id = response.sessionId
    return response.responses.flatMap(({ partitions }) => partitions)
  }

  /** The same partitions and offsets without the session. */
  async fetchInFull(): Promise<FetchedPartition[]> {
    return (await this.#send([...this.offsets], { sessionEpoch: -1 })).responses.flatMap(({ partitions }) => partitions)
  }

  consume(partitions: readonly FetchedPartition[]): void {
    for (const partition of partitions) {
      const bytes = bytesOf(partition)
      for (const { start } of iterateBatches(bytes)) this.offsets.set(partition.partitionIndex, lastOffset(bytes, start) + 1)
    }
  }

  #send(offsets: readonly (readonly [number, number])[], fields: object) {
    const partitions = offsets.map(([partition, fetchOffset]) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }))
    const topics = partitions.length === 0 ? [] : [{ topic: this.#topic.name, partitions }]
    const { isolationLevel } = this
    return this.#client.send(Fetch, 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, isolationLevel, topics, ...fields })
  }
}

const newTopic = (name = freshName()): Promise<TestTopic> => createTopic(subject.client, { name, partitions: PARTITIONS })
const write = (topic: TestTopic, partition: number, value = 'x') => produceOk(subject.client, topic, batchOf([value]), { partition })
const valuesIn = (partitions: readonly FetchedPartition[]) => partitions.flatMap(recordsIn).map(({ value }) => value)

async function deleteRecords({ name }: TestTopic, partitionIndex: number): Promise<void> {
  const topics = [{ name, partitions: [{ partitionIndex, offset: -1 }] }]
  isError((await subject.client.send(DeleteRecords, 2, { topics, timeoutMs: 10_000 })).topics[0]!.partitions[0]!.errorCode, 'NONE')
}

async function transactionalProducer(topic: TestTopic) {
  const transactionalId = freshName('tx')
  let { producerId, producerEpoch } = await eventually('a producer id', async () => {
    const reply = await subject.client.send(InitProducerId, 5, { transactionalId, transactionTimeoutMs: 120_000 })
    return reply.errorCode === 0 ? reply : null
  })
  const sequences = new Map<number, number>()
  return {
    async write(partition: number): Promise<void> {
      const baseSequence = sequences.get(partition) ?? 0
      sequences.set(partition, baseSequence + 1)
      const batch = batchOf(['t'], { producerId, producerEpoch, baseSequence, transactional: true })
      await produceOk(subject.client, topic, batch, { partition, transactionalId })
    },
    async end(committed: boolean): Promise<void> {
      if (sequences.size === 0) return
      const reply = await subject.client.send(EndTxn, 5, { transactionalId, producerId, producerEpoch, committed })
      isError(reply.errorCode, 'NONE')
      ;({ producerId, producerEpoch } = reply)
      sequences.clear()
    },
  }
}

test('a fetch of so many partitions that it takes several turns misses no record that comes meanwhile', limited, async () => {
  const count = 9000
  const topic = await createTopic(subject.client, { partitions: count })
  const consumer = await Consumer.start(topic)
  for (let partition = PARTITIONS; partition < count; partition++) consumer.offsets.set(partition, 0)
  for (const partition of [count - 1, 0, 4500]) {
    const written = write(topic, partition, `${partition}`)
    const [news] = await Promise.all([consumer.fetch(waiting), written])
    assert.deepEqual(valuesIn(news), [`${partition}`])
    const full = await consumer.fetchInFull()
    assert.deepEqual([full.length, valuesIn(full)], [count, [`${partition}`]])
    consumer.consume(news)
  }
})

test('a record wakes a fetch, whether it comes before or during the wait', limited, async () => {
  const topic = await newTopic()
  const consumer = await Consumer.start(topic)
  for (const partition of all) {
    const written = write(topic, partition, `${partition}`)
    if (partition % 2 === 0) await written
    const [news] = await Promise.all([consumer.fetch(waiting), written])
    assert.deepEqual(valuesIn(news), [`${partition}`])
    consumer.consume(news)
  }
})

test('min_bytes counts the records of all partitions that wake', limited, async () => {
  const topic = await newTopic()
  const consumer = await Consumer.start(topic)
  const news = consumer.fetch({ ...waiting, minBytes: 2500 })
  for (const partition of [3, 17, 39]) await write(topic, partition, 'x'.repeat(1000))
  assert.equal(valuesIn(await news).length, 3)
})

test('partitions with a backlog take turns with one that wakes', async () => {
  const topic = await newTopic()
  const consumer = await Consumer.start(topic)
  for (let i = 0; i < 4; i++) for (const partition of [0, 1]) await write(topic, partition, `${partition}`)
  await write(topic, 39, '39')
  const values = []
  for (let i = 0; i < 3; i++) {
    const news = await consumer.fetch({ maxBytes: 1 })
    values.push(...valuesIn(news))
    consumer.consume(news)
  }
  assert.deepEqual(values, ['0', '1', '39'])
})

test('the next fetch tells a new log start', async () => {
  const topic = await newTopic()
  await write(topic, 7)
  const consumer = await Consumer.start(topic)
  await deleteRecords(topic, 7)
  assert.deepEqual(
    (await consumer.fetch()).map(({ partitionIndex, logStartOffset }) => [partitionIndex, logStartOffset]),
    [[7, 1]],
  )
})

test('a fetch that waits before an open transaction fails when the log start passes it', { ...limited, ...onlyHere }, async () => {
  const topic = await newTopic()
  await (await transactionalProducer(topic)).write(7)
  const consumer = await Consumer.start(topic, 1)
  const [news] = await Promise.all([consumer.fetch(waiting), deleteRecords(topic, 7)])
  isError(news[0]?.errorCode, 'OFFSET_OUT_OF_RANGE')
})

test('the deletion of a topic ends the wait, and its successor is read in the same session', { ...limited, ...onlyHere }, async () => {
  const { name } = await newTopic()
  const consumer = await Consumer.start({ name, id: ZERO_UUID })
  const deleted = subject.client.send(DeleteTopics, 6, { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 10_000 })
  const [news] = await Promise.all([consumer.fetch(waiting), deleted])
  assert.deepEqual(
    news.map(({ errorCode }) => errorName(errorCode)),
    all.map(() => 'UNKNOWN_TOPIC_OR_PARTITION'),
  )
  const successor = await newTopic(name)
  await consumer.fetch()
  const [records] = await Promise.all([consumer.fetch(waiting), write(successor, 5)])
  assert.deepEqual(valuesIn(records), ['x'])
})

for (const seed of [1, 2, 3]) {
  test(`after each of many random changes, a session knows what a full fetch tells (seed ${seed})`, onlyHere, async () => {
    const random = seededRandom(seed)
    const below = (count: number): number => Math.floor(random() * count)
    const topic = await newTopic()
    const producer = await transactionalProducer(topic)
    const consumer = await Consumer.start(topic)
    const stateOf = ({ errorCode, highWatermark, lastStableOffset, logStartOffset }: FetchedPartition) => ({
      error: errorName(errorCode),
      highWatermark,
      lastStableOffset,
      logStartOffset,
    })
    // Where a response ends depends on where the records are stored.
    const withRecords = (partitions: readonly FetchedPartition[]) =>
      new Set(partitions.filter(partition => bytesOf(partition).length > 0).map(({ partitionIndex }) => partitionIndex))
    const known = new Map((await consumer.fetchInFull()).map(partition => [partition.partitionIndex, stateOf(partition)]))
    const changes: readonly ((partition: number) => unknown)[] = [
      partition => write(topic, partition),
      partition => write(topic, partition),
      partition => producer.write(partition),
      partition => producer.write(partition),
      async () => {
        await producer.end(random() < 0.5)
        // The markers are durable when a later batch is.
        await write(topic, PARTITIONS - 1)
      },
      partition => deleteRecords(topic, partition),
      partition => (consumer.offsets.delete(partition) ? known.delete(partition) : consumer.offsets.set(partition, 0)),
      partition => consumer.offsets.set(partition, 0),
      () => (consumer.isolationLevel = below(2)),
    ]
    for (let step = 0; step < 120; step++) {
      for (let count = below(3); count > 0; count--) await changes[below(changes.length)]!(below(6))
      const news = await consumer.fetch(random() < 0.3 ? { maxWaitMs: 2, minBytes: 1 } : {})
      const full = await consumer.fetchInFull()
      for (const partition of news) known.set(partition.partitionIndex, stateOf(partition))
      assert.deepEqual(known, new Map(full.map(partition => [partition.partitionIndex, stateOf(partition)])), `step ${step}`)
      assert.deepEqual(withRecords(news), withRecords(full), `step ${step}`)
      if (random() < 0.8) consumer.consume(news)
      for (const { partitionIndex, errorCode, logStartOffset } of news) {
        if (errorCode !== 0) consumer.offsets.set(partitionIndex, logStartOffset)
      }
    }
  })
}
