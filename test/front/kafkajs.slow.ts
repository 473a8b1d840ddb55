/** kafkajs loses nothing and sees no error while topics and the coordinator move. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect as connectTo, createServer } from 'node:net'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { eventually } from '../support/broker.ts'
import { hostOf } from '../support/loopback.ts'
import { createPartitioner, scene } from './kafkajs-scene.ts'

test('a call for several leaders is stored once while a topic moves to a broker that has answered it', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false)
  const producers = await Promise.all(
    [false, true].map(idempotent => connect(kafka(`${idempotent}`).producer({ idempotent, createPartitioner }))),
  )
  const sent: string[] = []
  for (const to of [1, 2, 0]) {
    for (const producer of producers) {
      sent.push(`${sent.length}`)
      await producer.sendBatch({ topicMessages: topics.map(({ name }) => ({ topic: name, messages: [{ value: sent.at(-1)! }] })) })
    }
    await cluster.move(topics[0]!.id, cluster.brokers[to]!)
  }
  for (const topic of topics) assert.deepEqual(await valuesOf(topic), sent)
})

test('a group reads from all leaders and commits, while topics and the coordinator move', async t => {
  const { cluster, topics, kafka, connect } = await scene(t, false)
  const producer = await connect(kafka('writer').producer({ createPartitioner }))
  const consumer = await connect(kafka('reader').consumer({ groupId: 'g', maxWaitTimeInMs: 200 }))
  const read: string[] = []
  let joins = 0
  consumer.on(consumer.events.GROUP_JOIN, () => joins++)
  await consumer.subscribe({ topics: topics.map(({ name }) => name), fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
  for (const [round, bundle] of [topics[0]!.id, internalBundle, topics[2]!.id].entries()) {
    await cluster.move(bundle, cluster.brokers[1]!)
    await producer.sendBatch({ topicMessages: topics.map(({ name }) => ({ topic: name, messages: [{ value: `${round}` }] })) })
    await eventually('the records', () => read.length >= 3 * (round + 1))
  }
  assert.equal(read.join(''), '000111222')
  assert.equal(joins, 1)
  const admin = await connect(kafka('admin').admin())
  assert.deepEqual(
    (await admin.listGroups()).groups.map(({ groupId }) => groupId),
    ['g'],
  )
  await eventually('the commits', async () => {
    const offsets = await admin.fetchOffsets({ groupId: 'g' })
    return offsets.flatMap(({ partitions }) => partitions.map(({ offset }) => offset)).join('') === '333'
  })
})

test('transactions go on when a single broker gets a second one', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 1)
  const topic = topics[0]!
  const ids = ['a', 'b', 'c', 'd']
  const producers = await Promise.all(ids.map(id => connect(kafka(id).producer({ transactionalId: id, createPartitioner }))))
  const commit = (name: string): Promise<unknown> =>
    Promise.all(
      producers.map(async producer => {
        const transaction = await producer.transaction()
        await transaction.send({ topic: name, messages: [{ value: 'x' }] })
        await transaction.commit()
      }),
    )
  await commit(topic.name)
  await cluster.move(topic.id, await cluster.add(1))
  await commit(topic.name)
  // A new topic makes kafkajs ask for metadata.
  await commit('another')
  await commit(topic.name)
  assert.equal((await valuesOf(topic)).filter(value => value === 'x').length, 3 * ids.length)
})

for (const [what, ofClient, ofProducer, todo] of [
  ['an idempotent producer', 5, 5, false],
  ['a producer without retries', 5, 0, false],
  ['a client without retries', 0, 5, 'only a retry of the client tells a producer of the other brokers (ADR 16)'],
] as const) {
  // Later sends would overtake one that kafkajs repeats.
  test(`a healthy cluster refuses no send in the transactions of ${what}`, { todo }, async t => {
    const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false)
    const [topic, sent] = [topics[0]!, [] as string[]]
    // The first transaction of a cluster waits for the topic of the coordinators.
    await (await connect(kafka('first').producer({ transactionalId: 'first', createPartitioner }))).transaction()
    const run = async (n: number): Promise<void> => {
      const client = kafka(`app-${n}`, { brokers: [cluster.brokers[n % 3]!.address], retry: { retries: ofClient } })
      const options = { transactionalId: `app-${n}`, idempotent: ofProducer > 0, retry: { retries: ofProducer }, createPartitioner }
      const producer = await connect(client.producer(options))
      let tries = 0
      producer.on(producer.events.REQUEST, ({ payload }) => (tries += payload.apiName === 'AddPartitionsToTxn' ? 1 : 0))
      for (let round = 1; round <= 4; round++) {
        if (round === 3) {
          // kafkajs mistakes the end of an old socket for that of a new one, and has no event for it.
          await producer.disconnect()
          await sleep(400)
          await producer.connect()
        }
        const transaction = await producer.transaction()
        await transaction.send({ topic: topic.name, messages: [{ value: `${n}` }] })
        await transaction.commit()
        sent.push(`${n}`)
        if (round === 1) assert.equal(tries, 1)
      }
    }
    const results = await Promise.allSettled(Array.from({ length: 9 }, (_, n) => run(n)))
    for (const result of results) if (result.status === 'rejected') throw result.reason
    // The others are the markers of the commits.
    assert.deepEqual((await valuesOf(topic)).filter(value => /^\d+$/.test(value)).sort(), sent.sort())
  })
}

test('overlapping calls of transactions go on when brokers join, and the first connection is no longer that of the one node', async t => {
  const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 2)
  const topic = topics[0]!
  const later = ['later-1', 'later-2', 'later-3']
  for (const name of later) await cluster.createTopic(name, cluster.brokers[0]!)
  const producers = await Promise.all(
    Array.from({ length: 40 }, (_, i) => connect(kafka(`app-${i}`).producer({ transactionalId: `app-${i}`, createPartitioner }))),
  )
  const commit = (names: string[]): Promise<unknown> =>
    Promise.all(
      producers.map(async producer => {
        const transaction = await producer.transaction()
        await Promise.all(names.map(name => transaction.send({ topic: name, messages: [{ value: 'x' }] })))
        await transaction.commit()
      }),
    )
  for (let n = 0; n < 2; n++) await commit([topic.name])
  for (const id of [2, 3]) await cluster.createTopic(`at-${id}`, await cluster.add(id))
  // A new topic makes kafkajs ask for metadata.
  for (const name of later) await commit([topic.name, topic.name, topic.name, name])
  assert.equal((await valuesOf(topic)).filter(value => value === 'x').length, 11 * producers.length)
})

test('producers go to a leader that their fronts cannot reach', async t => {
  const { cluster, kafka, connect } = await scene(t, false, 1)
  let port = 0
  // Only brokers begin with a TLS handshake.
  const firewall = createServer(near =>
    near
      .on('error', () => {})
      .once('data', (first: Buffer) => {
        if (first[0] === 0x16) return void near.destroy()
        const far = connectTo(port, hostOf(1)).on('error', () => near.destroy())
        far.write(first)
        near.pipe(far).pipe(near)
      }),
  )
  await once(firewall.listen(0, '127.0.0.1'), 'listening')
  t.after(() => firewall.close())
  const leader = await cluster.add(1, {
    '--broker-session-timeout-ms': '12000',
    '--broker-heartbeat-interval-ms': '1000',
    '--advertise': `127.0.0.1:${(firewall.address() as { port: number }).port}`,
  })
  port = leader.addresses.endpoints[0]!.address.port
  await cluster.createTopic('apart', leader)
  await Promise.all(
    Array.from({ length: 10 }, async (_, i) => {
      const producer = await connect(kafka(`app-${i}`).producer({ createPartitioner }))
      await eventually('a record', () => producer.send({ topic: 'apart', messages: [{ value: 'x' }] }).catch(() => null))
    }),
  )
})
