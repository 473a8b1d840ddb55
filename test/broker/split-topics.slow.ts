/** kafkajs and topics whose shards are on different brokers. One broker is a process of its own, which can be killed. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import kafkajs from 'kafkajs'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { shardConfig } from '../../storage/journal/shards.ts'
import { openStore } from '../../storage/objects/open-store.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import { TestCluster } from '../support/cluster.ts'

const flags = {
  '--offsets-topic-num-partitions': '1',
  '--transaction-state-log-num-partitions': '1',
  '--broker-session-timeout-ms': '600000',
  '--auto-leader-rebalance-enable': 'false',
  '--table-flush-interval-ms': '50',
  '--table-worker-threads': '1',
}
const location = await freshStore()
const cluster = await TestCluster.start(2, { flags, store: await openStore(location, realEnv) })
const third = await startTestBroker({ store: location, args: ['--node-id', '2', ...Object.entries(flags).flat()] })
const kafka = new kafkajs.Kafka({
  brokers: [cluster.brokers[0]!.address],
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { initialRetryTime: 20, maxRetryTime: 200, retries: 200 },
})
const admin = kafka.admin()
await admin.connect()
after(async () => {
  await admin.disconnect()
  await Promise.all([cluster.stop(), third.kill()])
  await removeStore(location)
})

/** The records of a transaction by partition. Parts of fewer than ten transactions cannot add up to a multiple of `ROWS`. */
const RECORDS = [1, 10, 100]
const ROWS = 111

async function producerOf(config: kafkajs.ProducerConfig): Promise<kafkajs.Producer> {
  const producer = kafka.producer({ ...config, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  after(() => producer.disconnect())
  return producer
}

async function create(topic: string, leaders: readonly number[], configs: Record<string, string>): Promise<void> {
  const replicaAssignment = leaders.map((leader, partition) => ({ partition, replicas: [leader] }))
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
  await admin.createTopics({ topics: [{ topic, replicaAssignment, configEntries }] })
}

/** kafkajs is told of one node. */
async function leadersOf(name: string): Promise<number[]> {
  const { topics } = await (await cluster.brokers[0]!.connect()).send(Metadata, 12, { topics: [{ name }] })
  return topics[0]!.partitions.map(({ leaderId }) => leaderId)
}

async function begin(producer: kafkajs.Producer, topic: string, value: number): Promise<kafkajs.Transaction> {
  const transaction = await producer.transaction()
  const messages = RECORDS.flatMap((length, partition) => Array.from({ length }, () => ({ partition, value: String(value) })))
  await transaction.send({ topic, messages })
  return transaction
}

/** The rows that the versions of a table add. */
async function addedRows(topic: string): Promise<number[]> {
  const commits = (await cluster.store.list(`topics/${topic}/_delta_log/`)).filter(({ key }) => /\d{20}\.json$/.test(key))
  const added = commits.map(async ({ key }) => {
    let rows = 0
    for (const line of new TextDecoder()
      .decode(await cluster.store.get(key))
      .trim()
      .split('\n')) {
      const { add } = JSON.parse(line) as { add?: { dataChange: boolean; stats: string } }
      if (add?.dataChange === true) rows += (JSON.parse(add.stats) as { numRecords: number }).numRecords
    }
    return rows
  })
  return (await Promise.all(added)).filter(rows => rows > 0)
}

/** Waits until the table has `total` rows, and returns `addedRows`. */
function flushed(topic: string, total: number): Promise<number[]> {
  return eventually(`${total} rows`, async () => {
    const added = await addedRows(topic)
    return added.reduce((sum, rows) => sum + rows, 0) === total ? added : null
  })
}

/** The values of each of three partitions, once there are `total`. */
async function consume(topic: string, total: number): Promise<number[][]> {
  const values: number[][] = [[], [], []]
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => void values[batch.partition]!.push(...batch.messages.map(({ value }) => Number(String(value)))),
  })
  await eventually(`${total} records`, () => values.flat().length >= total)
  await consumer.disconnect()
  return values
}

test('new partitions split a topic while it is written', async () => {
  await create('growing', [0], {})
  const producer = await producerOf({ idempotent: true })
  const sent: number[][] = [[], [], []]
  let partitions = 1
  const writing = (async () => {
    for (let value = 0; sent[2]!.length < 5; value++) {
      const partition = value % partitions
      await producer.send({ topic: 'growing', messages: [{ partition, value: String(value) }] })
      sent[partition]!.push(value)
    }
  })()
  await eventually('a first flush', async () => (await addedRows('growing')).length > 0)
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: 'growing', configEntries: [{ name: shardConfig, value: '1' }] }]
  await admin.alterConfigs({ validateOnly: false, resources })
  await admin.createPartitions({ topicPartitions: [{ topic: 'growing', count: 3 }] })
  assert.deepEqual(await leadersOf('growing'), [0, 1, 2])
  // A producer of kafkajs drops records for partitions that it does not know. A new topic makes it ask again.
  await producer.send({ topic: 'other', messages: [{ value: '' }] })
  partitions = 3
  await writing
  assert.deepEqual(await consume('growing', sent.flat().length), sent)
  await flushed('growing', sent.flat().length)
})

test('a transaction over three brokers is one version of the table, also if the leader of a shard is killed', async () => {
  await create('ledger', [1, 0, 2], { [shardConfig]: '1' })
  assert.deepEqual(await leadersOf('ledger'), [1, 0, 2])
  const producer = await producerOf({ transactionalId: 'ledger' })
  const committed: number[] = []
  for (let value = 0; value < 12; value++) {
    const transaction = await begin(producer, 'ledger', value)
    if (value === 4) await flushed('ledger', committed.length * ROWS)
    if (value === 6) await third.kill()
    const commits = value % 4 !== 1
    await Promise.all([commits ? transaction.commit() : transaction.abort(), value === 6 && cluster.add(2, { '--listen': third.address })])
    if (commits) committed.push(value)
  }
  const expected = RECORDS.map(length => committed.flatMap(value => Array.from({ length }, () => value)))
  assert.deepEqual(await consume('ledger', committed.length * ROWS), expected)
  for (const rows of await flushed('ledger', committed.length * ROWS)) assert.equal(rows % ROWS, 0)
})

test('brokers that stop together flush the last transaction', async () => {
  await create('last', [0, 1, 1], { [shardConfig]: '1', 'bayou.table.flush.interval.ms': '600000' })
  // The first records after a pause are flushed soon, whatever the interval is. So calls between shards wait for the stop.
  const stopping = Promise.withResolvers<void>()
  for (const { engine } of cluster.brokers) {
    const { send } = engine.shardNetwork
    engine.shardNetwork.send = (...call) => stopping.promise.then(() => send(...call))
  }
  await (await begin(await producerOf({ transactionalId: 'last' }), 'last', 0)).commit()
  // Otherwise one broker might get all shards first.
  for (const { engine, journal, incarnation } of cluster.brokers) {
    engine.bundles.move = () => new Promise(() => {})
    await journal.append(() => [{ type: 'incarnation-draining', incarnation }])
  }
  await cluster.sync()
  assert.deepEqual(await addedRows('last'), [])
  const stops = cluster.brokers.map(broker => broker.stop())
  stopping.resolve()
  await Promise.all(stops)
  assert.deepEqual(await addedRows('last'), [ROWS])
})
