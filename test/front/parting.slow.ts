/** kafkajs loses nothing and sees no error while its fronts stop. */
import assert from 'node:assert/strict'
import { createConnection } from 'node:net'
import type { Socket } from 'node:net'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import type { ISocketFactory, LogEntry } from 'kafkajs'
import { metadata } from '../api/support.ts'
import type { TestTopic } from '../api/support.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { RawClient } from '../support/raw-client.ts'
import { createPartitioner, scene } from './kafkajs-scene.ts'
import { metric, startBalancer, topicAt } from './support.ts'

for (const isBalanced of [false, true]) {
  test(`transactions and acks=0 go on while two of three brokers stop; one.address: ${isBalanced}`, async t => {
    const { cluster, ready, topics, kafka, connect, valuesOf } = await scene(t, isBalanced)
    const unacknowledged = await topicAt(cluster, cluster.brokers[0]!)
    const committed: string[] = []
    const posted: string[] = []
    const state = { isOver: false }
    const loops = ['a', 'b', 'c'].flatMap(id => [
      (async () => {
        const producer = await connect(kafka(id).producer({ transactionalId: id, createPartitioner }))
        for (let n = 0; !state.isOver; n++) {
          const transaction = await producer.transaction()
          await transaction.sendBatch({ topicMessages: topics.map(({ name }) => ({ topic: name, messages: [{ value: `${id}${n}` }] })) })
          const offsets = [{ topic: topics[0]!.name, partitions: [{ partition: 0, offset: `${n}` }] }]
          await transaction.sendOffsets({ consumerGroupId: id, topics: offsets })
          await transaction.commit()
          committed.push(`${id}${n}`)
          await new Promise(resolve => setTimeout(resolve, 50))
        }
      })(),
      (async () => {
        const producer = await connect(kafka(id).producer({ createPartitioner }))
        for (let n = 0; !state.isOver; n++) {
          await producer.send({ topic: unacknowledged.name, acks: 0, messages: [{ value: `${id}${n}` }] })
          posted.push(`${id}${n}`)
          await new Promise(resolve => setTimeout(resolve, 25))
        }
      })(),
    ])
    const faults = (async () => {
      for (const broker of [...cluster.brokers.slice(0, 2), null]) {
        const count = committed.length
        await eventually('more transactions', () => committed.length >= count + 6, 120_000)
        ready.delete(broker!)
        await broker?.stop()
      }
    })()
    await Promise.all([...loops, faults.finally(() => (state.isOver = true))]).finally(() => (state.isOver = true))
    const records = async (topic: TestTopic): Promise<string[]> =>
      (await valuesOf(topic)).filter(value => /^[abc]\d+$/.test(value)).toSorted()
    for (const topic of topics) assert.deepEqual(await records(topic), committed.toSorted())
    await eventually('the last records', async () => (await records(unacknowledged)).length >= posted.length)
    assert.deepEqual(await records(unacknowledged), posted.toSorted())
  })
}

test('behind one address, a call succeeds that begins while kafkajs connects to its next front', async t => {
  const { cluster, ready, topics, kafka, connect, valuesOf } = await scene(t, true, 2)
  const [first, second] = cluster.brokers
  const topic = topics[1]!
  const sent: string[] = []
  ready.delete(second!)
  const producers = await Promise.all(
    [false, true].map(async idempotent => {
      const calls: Promise<unknown>[] = []
      const send = () => {
        const value = `value-${sent.length}`
        sent.push(value)
        return producer.send({ topic: topic.name, messages: [{ value }] })
      }
      const socketFactory: ISocketFactory = ({ host, port, onConnect }) =>
        createConnection({ host, port, noDelay: true }, () => {
          onConnect()
          if (ready.has(second!)) calls.push(new Promise(resolve => setImmediate(resolve)).then(send))
        })
      const producer = await connect(kafka('app', { socketFactory }).producer({ idempotent, createPartitioner }))
      await send()
      return { send, calls }
    }),
  )
  ready.add(second!).delete(first!)
  await Promise.all([
    first!.stop(),
    ...producers.map(async ({ send, calls }) => {
      while (calls.length === 0) await Promise.all([send(), send(), send()])
      await Promise.all(calls)
    }),
  ])
  assert.deepEqual((await valuesOf(topic)).filter(value => value.startsWith('value-')).toSorted(), sent.toSorted())
})

test('a consumer goes on when the broker of its first connection becomes its one node', async t => {
  const { cluster, topics, kafka, connect } = await scene(t, false, 2)
  const [staying, leaving] = cluster.brokers
  const clientId = await idSentTo(leaving!, staying!)
  const topic = topics[0]!.name
  const consumer = await connect(
    kafka(clientId, { brokers: [staying!.address], socketFactory: writingLate }).consumer({ groupId: 'g', maxWaitTimeInMs: 100 }),
  )
  const crashes: string[] = []
  const received: string[] = []
  consumer.on('consumer.crash', ({ payload }) => void crashes.push(payload.error.message))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  await leaving!.stop()
  const producer = await connect(kafka('producer', { brokers: [staying!.address] }).producer({ createPartitioner }))
  await producer.send({ topic, messages: [{ value: 'after' }] })
  await eventually('the record or a crash', () => received.includes('after') || crashes.length > 0, 60_000)
  assert.deepEqual(crashes, [])
})

for (const end of ['stops', 'crashes'])
  test(`a group keeps its members and its generation when their front ${end}`, async t => {
    const { cluster, kafka, connect } = await scene(t, false, 1, { '--group-initial-rebalance-delay-ms': '1000' })
    const staying = cluster.brokers[0]!
    const { name: topic } = await topicAt(cluster, staying, 2)
    const targets: ClusterBroker[] = []
    const door = await startBalancer(() => targets)
    t.after(() => door.close())
    targets.push(await cluster.add(1, { '--advertise': door.address }))
    await topicAt(cluster, targets[0]!)
    const [upsets, read, nodes]: [string[], string[], Set<string>] = [[], [], new Set()]
    // One that has no partition notices only a stop.
    const consumers = await Promise.all(
      Array.from({ length: end === 'stops' ? 3 : 2 }, async () => {
        const consumer = await connect(kafka('app', { brokers: [staying.address] }).consumer({ groupId: 'g' }))
        const state = { consumer, joins: 0, heartbeats: 0 }
        consumer.on('consumer.crash', ({ payload }) => void upsets.push(payload.error.message))
        consumer.on('consumer.group_join', () => void state.joins++)
        consumer.on('consumer.heartbeat', () => void state.heartbeats++)
        consumer.on('consumer.fetch_start', ({ payload }) => void nodes.add(String((payload as { nodeId: unknown }).nodeId)))
        await consumer.subscribe({ topic, fromBeginning: true })
        return state
      }),
    )
    await Promise.all(
      consumers.map(({ consumer }) => consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })),
    )
    const rebalances = (): Promise<number> => metric(staying, 'bayou_group_rebalances_total')
    const before = await rebalances()
    await eventually('heartbeats', () => consumers.every(({ heartbeats }) => heartbeats > 0), 60_000)
    for (const one of consumers) one.joins = 0
    if (end === 'stops') await targets[0]!.stop()
    door.close()
    door.cut()
    await eventually('the joins', () => consumers.every(({ joins }) => joins > 0) || upsets.length > 0, 60_000)
    const producer = await connect(kafka('producer', { brokers: [staying.address] }).producer({ createPartitioner }))
    await producer.send({ topic, messages: [0, 1].map(partition => ({ partition, value: 'after' })) })
    await eventually('the records', () => read.length === 2 || upsets.length > 0, 60_000)
    assert.deepEqual([upsets, [...nodes], await rebalances()], [[], ['1000'], before])
  })

test('a transaction commits through another broker when its front has crashed', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 1)
  const [staying, topic] = [cluster.brokers[0]!, topics[0]!]
  const door = await startBalancer(() => cluster.brokers.slice(1))
  t.after(() => door.close())
  const front = await cluster.add(1, { '--advertise': door.address })
  await topicAt(cluster, front)
  // Each try asks one of the two brokers at random.
  const config = { brokers: [door.address], retry: { retries: 40, initialRetryTime: 20, maxRetryTime: 100 } }
  const clientId = await idSentTo({ ...front, address: door.address }, staying)
  const producer = await connect(kafka(clientId, config).producer({ transactionalId: 'app', createPartitioner }))
  const transaction = await producer.transaction()
  await transaction.send({ topic: topic.name, messages: [{ value: 'value-0' }] })
  door.close()
  door.cut()
  await transaction.commit()
  assert.ok((await valuesOf(topic)).includes('value-0'))
})

test('a transaction goes on when a broker that has returned becomes the one node again', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 3)
  const [first, second, away] = cluster.brokers
  const topic = topics[0]!
  const clientId = await idSentTo(away!, first!)
  await away!.stop()
  await cluster.sync()
  const [standIn, beside] = (await isSentTo(first!, second!, clientId)) ? [first!, second!] : [second!, first!]
  const newest = new Map<string, Socket>()
  const socketFactory: ISocketFactory = options => {
    const socket = writingLate(options)
    newest.set(`${options.host}:${options.port}`, socket)
    return socket
  }
  const errors: string[] = []
  const logCreator = () => (entry: LogEntry) => void errors.push(entry.log.message)
  // With this metadataMaxAge, calls ask for metadata while others are on their way.
  const producer = await connect(
    kafka(clientId, { brokers: [beside.address], socketFactory, logCreator, logLevel: kafkajs.logLevel.ERROR }).producer({
      transactionalId: 'app',
      idempotent: true,
      metadataMaxAge: 1,
      transactionTimeout: 600_000,
      createPartitioner,
    }),
  )
  const transaction = await producer.transaction()
  const sent: string[] = []
  const send = () => transaction.send({ topic: topic.name, messages: [{ value: `value-${sent.push(`value-${sent.length}`) - 1}` }] })
  await send()
  await transaction.sendOffsets({ consumerGroupId: 'g', topics: [{ topic: topic.name, partitions: [{ partition: 0, offset: '0' }] }] })
  errors.length = 0
  await topicAt(cluster, await cluster.add(2, { '--listen': away!.address }))
  await eventually('the returned broker serves', () => isSentTo(away!, beside, clientId))
  const toStandIn = newest.get(standIn.address)!
  const keepSending = async (): Promise<void> => {
    for (let calls = 0; !toStandIn.writableEnded; calls++) {
      assert.ok(calls < 100, 'the one node has not moved')
      await send()
    }
  }
  await Promise.all(Array.from({ length: 5 }, keepSending))
  await transaction.commit()
  assert.deepEqual(errors, [])
  assert.deepEqual((await valuesOf(topic)).filter(value => value.startsWith('value-')).toSorted(), sent.toSorted())
})

test('a transaction commits after a long pause in which its front stops', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 2, { '--shutdown-timeout-ms': '120000' })
  const [staying, leaving] = cluster.brokers
  const topic = topics[0]!
  const producer = await connect(kafka('app', { brokers: [staying!.address] }).producer({ transactionalId: 'app', createPartitioner }))
  // It begins with topics, so it is told of the other broker alone.
  await producer.send({ topic: topic.name, messages: [{ value: 'value-0' }] })
  const transaction = await producer.transaction()
  await transaction.send({ topic: topic.name, messages: [{ value: 'value-1' }] })
  const stopped = leaving!.stop()
  await Promise.race([stopped, new Promise(resolve => setTimeout(resolve, 8000))])
  await transaction.commit()
  await stopped
  assert.deepEqual(
    (await valuesOf(topic)).filter(value => value.startsWith('value-')),
    ['value-0', 'value-1'],
  )
})

/** So the end of a connection overtakes the first response on the next one. */
function writingLate({ host, port, onConnect }: Parameters<ISocketFactory>[0]): Socket {
  const socket = createConnection({ host, port, noDelay: true }, onConnect)
  const write = socket.write.bind(socket)
  socket.write = bytes => (setTimeout(() => write(bytes), 50), true)
  return socket
}

async function isSentTo(broker: ClusterBroker, asked: ClusterBroker, clientId: string): Promise<boolean> {
  const client = await RawClient.connect(asked.address, { clientId })
  const [{ host, port }] = (await metadata(client, [], { version: 6 }).finally(() => client.close())).brokers
  return `${host}:${port}` === broker.address
}

async function idSentTo(broker: ClusterBroker, asked: ClusterBroker): Promise<string> {
  let clientId = 'app'
  while (!(await isSentTo(broker, asked, clientId))) clientId += '+'
  return clientId
}
