/** Transactions of real clients over three real brokers. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import kafkajs from 'kafkajs'
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { WriteTxnMarkers } from '../../protocol/messages/27-write-txn-markers.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { AdmitWrites, DeliverMarkers } from '../../src/transactions/peer-requests.ts'
import { isPrepared } from '../../src/transactions/transaction.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { eventually } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = { '--offsets-topic-num-partitions': '2', '--transaction-state-log-num-partitions': '2' }
const cluster = await TestCluster.start(3, { flags: { ...flags, '--broker-session-timeout-ms': '600000' } })
after(() => cluster.stop())
const kafka = new kafkajs.Kafka({
  brokers: cluster.brokers.map(({ address }) => address),
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 100 },
})

async function producerOf(transactionalId: string): Promise<kafkajs.Producer> {
  const producer = kafka.producer({ transactionalId, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  after(() => producer.disconnect())
  return producer
}

function offsets(consumerGroupId: string, topic: string, offset: number): kafkajs.Offsets & { consumerGroupId: string } {
  return { consumerGroupId, topics: [{ topic, partitions: [{ partition: 0, offset: String(offset) }] }] }
}

async function committedOffset(groupId: string, topic: string): Promise<number | undefined> {
  const { services } = await cluster.leaderOf(internalBundle)
  const { errorCode, topics } = await services.groups.offsets.fetch(groupId, null, false)
  if (errorCode === KafkaError.COORDINATOR_LOAD_IN_PROGRESS) return committedOffset(groupId, topic)
  assert.equal(errorCode, KafkaError.NONE)
  return topics.find(({ name }) => name === topic)?.partitions[0]?.committedOffset
}

/** Waits until the coordinator is loaded and has written all markers. */
async function quiet(): Promise<void> {
  await eventually('a quiet coordinator', async () => {
    const { errorCode, transactions } = await (await cluster.leaderOf(internalBundle)).services.transactions.list()
    return errorCode === KafkaError.NONE && !transactions.some(isPrepared)
  })
}

test('clients cannot send the requests of brokers', async () => {
  const producer = { journalVersion: 0, producerId: 1, producerEpoch: 0, topics: [] }
  const [first, second] = [await cluster.brokers[0]!.connect(), await cluster.brokers[0]!.connect()]
  await assert.rejects(first.send(AdmitWrites, 0, { ...producer, transactionalId: 'x', adds: true }))
  await assert.rejects(
    second.send(DeliverMarkers, 1, { ...producer, coordinatorEpoch: 1, decision: 1, decidedMs: 1, committed: true, bumpsEpoch: true }),
  )
})

test('later batches wait behind a first one, and an administrator can abort at a broker that does not coordinate', async () => {
  const leader = cluster.brokers[1]!
  const id = await cluster.createTopic('pipelined', leader, 2)
  const transactionalId = 'pipelined'
  const producer = await eventually('a producer id', async () => {
    const reply = await cluster.brokers[0]!.services.transactions.init({ transactionalId, timeoutMs: 600_000, expected: null })
    return reply.errorCode === KafkaError.NONE ? reply : null
  })
  const client = await leader.connect()
  const send = async (sequences: readonly number[]): Promise<number[]> => {
    const record = { timestamp: Date.now(), key: null, value: null }
    const partitionData = sequences.map((baseSequence, index) => ({
      index,
      records: [encodeBatch({ baseOffset: 0, ...producer, baseSequence, transactional: true, records: [record] })],
    }))
    const request = { transactionalId, acks: -1, timeoutMs: 30_000, topicData: [{ name: 'pipelined', topicId: id, partitionData }] }
    return (await client.send(Produce, 12, request)).responses[0]!.partitionResponses.map(({ baseOffset }) => baseOffset)
  }
  await send([0])
  // The second request needs no admission itself.
  assert.deepEqual(await Promise.all([send([1, 0]), send([2]), send([3, 1])]), [[1, 0], [2], [3, 1]])
  const marker = { ...producer, transactionResult: false, coordinatorEpoch: 0, topics: [{ name: 'pipelined', partitionIndexes: [0] }] }
  const { markers } = await client.send(WriteTxnMarkers, 1, { markers: [marker] })
  assert.equal(markers[0]!.topics[0]!.partitions[0]!.errorCode, KafkaError.NONE)
  assert.equal(leader.engine.partition(id, 0)!.lastStableOffset, 5)
})

test('kafkajs commits and aborts records and offsets while topics and the coordinator move', async t => {
  const topics = ['a', 'b', 'c']
  const bundles = [internalBundle]
  for (const [i, name] of topics.entries()) bundles.push(await cluster.createTopic(name, cluster.brokers[i]!, 2))
  let producer = await producerOf('moving')
  const expected: string[] = []
  await cluster.brokers[0]!.services.topics.autoCreate('__consumer_offsets')
  for (let n = 0; n < 20; n++) {
    const bundle = bundles[n % bundles.length]!
    const to = cluster.brokers[((await cluster.leaderOf(bundle)).nodeId + 1) % 3]!
    const transaction = await producer.transaction()
    const messages = [0, 1].map(partition => ({ partition, value: String(n) }))
    const commits = n % 3 !== 2
    const steps = [
      ...topics.map(topic => () => transaction.send({ topic, messages })),
      () => transaction.sendOffsets(offsets('movers', 'a', n)),
      () => (commits ? transaction.commit() : transaction.abort()),
    ]
    // Each bundle begins to move at each step once.
    let moved: Promise<void> | null = null
    try {
      for (const [i, step] of steps.entries()) {
        if (i === n % steps.length) moved = cluster.move(bundle, to)
        await step()
      }
      if (commits) expected.push(String(n))
    } catch (error) {
      // kafkajs does not repeat EndTxn and the requests for offsets at another coordinator. A new producer aborts the transaction.
      if (bundle !== internalBundle || !/coordinator/i.test(String(error))) throw error
      await moved
      producer = await producerOf('moving')
    }
    await moved
    await quiet()
    assert.equal((await committedOffset('movers', 'a'))?.toString(), expected.at(-1))
  }
  assert.ok(expected.length >= 10)
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 50 })
  t.after(() => consumer.disconnect())
  const seen = new Map(topics.flatMap(topic => [0, 1].map(partition => [`${topic}/${partition}`, [] as string[]])))
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, partition, message }) => void seen.get(`${topic}/${partition}`)!.push(String(message.value)),
  })
  await eventually('all records', () => [...seen.values()].every(values => values.at(-1) === expected.at(-1)))
  for (const values of seen.values()) assert.deepEqual(values, expected)
})

test('offsets of an open transaction stay pending when the coordinator is replaced', async () => {
  const old = await cluster.leaderOf(internalBundle)
  await cluster.createTopic('pending', cluster.brokers[(old.nodeId + 1) % 3]!)
  const transaction = await (await producerOf('pending')).transaction()
  await transaction.send({ topic: 'pending', messages: [{ value: 'x' }] })
  await transaction.sendOffsets(offsets('pending', 'pending', 7))
  await cluster.add(old.nodeId)
  assert.equal(await committedOffset('pending', 'pending'), undefined)
  const { transactions } = (await cluster.leaderOf(internalBundle)).services
  await quiet()
  const found = await transactions.describe('pending')
  assert.ok(found.kind === 'found')
  assert.equal((await transactions.end({ ...found.transaction, committed: true })).errorCode, KafkaError.NONE)
  assert.equal(await committedOffset('pending', 'pending'), 7)
})
