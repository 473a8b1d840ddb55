/** kafkajs sends its records and fetches to no broker that leads nothing, and follows when the leaders are packed or spread. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumer, Kafka, KafkaConfig, Producer } from 'kafkajs'
import { leavingSilentBrokers } from '../../examples/kafkajs/silent-brokers.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { eventually } from '../support/broker.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { createPartitioner, scene } from './kafkajs-scene.ts'
import { startBalancer, topicAt } from './support.ts'

const WAIT_MS = 45_000
/** A transaction sends these to any listed broker. kafkajs has the former name of FindCoordinator. */
const QUESTIONS = new Set(['ApiVersions', 'GroupCoordinator', 'Metadata'])

type Open = <Client extends Producer | Consumer>(name: string, create: (kafka: Kafka) => Client) => Promise<Client>

/** Runs `copies` of each kind of client until `stop` is called. The calls of each producer overlap. */
async function startApplications(open: Open, topic: string, copies: number) {
  const [sent, errors, loops]: [string[], string[], Promise<void>[]] = [[], [], []]
  const clients: { steps: number; asked: Set<string> }[] = []
  const state = { isOver: false, values: 0 }
  const watch = (client: Producer, isTransactional = false): (typeof clients)[number] => {
    const seen = { steps: 0, asked: new Set<string>() }
    client.on(client.events.REQUEST, ({ payload }) => {
      if (!isTransactional || !QUESTIONS.has(payload.apiName)) seen.asked.add(payload.broker)
    })
    clients.push(seen)
    return seen
  }
  const write = async (producer: Producer, isTransactional: boolean): Promise<void> => {
    for (const seen = watch(producer, isTransactional); !state.isOver; seen.steps++, await sleep(300)) {
      const transaction = isTransactional ? await producer.transaction() : null
      const values = [0, 1, 2].map(() => `value-${state.values++}`)
      await Promise.all(values.map(value => (transaction ?? producer).send({ topic, messages: [{ value }] })))
      await transaction?.commit()
      sent.push(...values)
    }
  }
  for (let n = 0; n < copies; n++) {
    for (const [kind, config] of Object.entries({ plain: {}, idempotent: { idempotent: true }, txn: { transactionalId: `txn-${n}` } })) {
      const producer = await open(`${kind}-${n}`, kafka => kafka.producer({ ...config, createPartitioner }))
      loops.push(write(producer, kind === 'txn').catch((error: unknown) => void errors.push(`${kind}: ${String(error)}`)))
    }
    const consumer = await open(`reader-${n}`, kafka => kafka.consumer({ groupId: `group-${n}` }))
    const seen = watch(consumer as unknown as Producer)
    consumer.on('consumer.crash', ({ payload }) => void errors.push(`consumer: ${payload.error.message}`))
    await consumer.subscribe({ topic })
    await consumer.run({ eachBatch: async () => void seen.steps++ })
  }
  return {
    sent,
    /** Waits until each client has made a whole step, and returns for each the addresses that it has used meanwhile. */
    async step(): Promise<string[]> {
      const before = clients.map(({ steps }) => steps)
      for (const { asked } of clients) asked.clear()
      await eventually('progress', () => errors.length > 0 || clients.every(({ steps }, i) => steps >= before[i]! + 2), WAIT_MS)
      assert.deepEqual(errors, [])
      return clients.map(({ asked }) => [...asked].join())
    },
    async stop(): Promise<void> {
      state.isOver = true
      await Promise.all(loops)
      assert.deepEqual(errors, [])
    },
  }
}

for (const bootstrap of ['the brokers', 'a Service'])
  test(`kafkajs uses only the leader of a packed cluster, and follows when it is spread, packed and stopped; bootstrap: ${bootstrap}`, async t => {
    const { cluster, topics, kafka, connect, valuesOf } = await scene(t, false, 1)
    const [first, second, third] = [cluster.brokers[0]!, await cluster.add(1), await cluster.add(2)]
    const service = await startBalancer(() => cluster.brokers)
    t.after(() => service.close())
    const brokers = bootstrap === 'a Service' ? [service.address] : cluster.brokers.map(({ address }) => address)
    const topic = topics[0]!
    let turn = 0
    const rotated = (by: number): string[] => brokers.map((_, i) => brokers[(i + by) % brokers.length]!)
    const apps = await startApplications((name, create) => connect(create(kafka(name, { brokers: rotated(turn++) }))), topic.name, 4)
    const until = async (what: string, holds: (used: string[]) => boolean): Promise<void> => {
      for (const endMs = Date.now() + WAIT_MS; !holds(await apps.step());) assert.ok(Date.now() < endMs, what)
    }
    const allAt = (broker: ClusterBroker): Promise<void> => until('all use the leader', used => used.every(one => one === broker.address))
    try {
      await apps.step()
      assert.deepEqual(new Set(await apps.step()), new Set([first.address]))
      const other = await topicAt(cluster, third)
      await cluster.move(topic.id, second)
      await until('some leave, and each uses one broker', used => new Set(used).size > 1 && used.every(one => !one.includes(',')))
      for (const bundle of [other.id, internalBundle]) await cluster.move(bundle, second)
      await allAt(second)
      await third.stop()
      await second.stop()
      await allAt(first)
    } finally {
      await apps.stop()
    }
    assert.deepEqual((await valuesOf(topic)).filter(value => value.startsWith('value-')).toSorted(), apps.sent.toSorted())
  })

test('kafkajs gets no error while the brokers are spread, packed and stopped', async t => {
  const { cluster, topics, kafka, connect } = await scene(t, false, 1)
  const [second, third] = [await cluster.add(1), await cluster.add(2)]
  const brokers = cluster.brokers.map(({ address }) => address)
  const apps = await startApplications((name, create) => connect(create(kafka(name, { brokers }))), topics[0]!.name, 4)
  try {
    await apps.step()
    await cluster.move(topics[0]!.id, second)
    const other = await topicAt(cluster, third)
    await eventually('all have left', async () => (await apps.step()).every(used => !used.includes(brokers[0]!)), WAIT_MS)
    await cluster.move(other.id, second)
    await eventually('all reach the leader', async () => (await apps.step()).every(used => used.includes(second.address)), WAIT_MS)
    for (const broker of [third, second]) {
      await broker.stop()
      await apps.step()
    }
  } finally {
    await apps.stop()
  }
})

test('kafkajs does not use a broker that only coordinates', async t => {
  const { cluster, topics, kafka, connect } = await scene(t, false, 1)
  const leader = cluster.brokers[0]!
  await cluster.move(internalBundle, await cluster.add(1))
  const brokers = cluster.brokers.map(({ address }) => address)
  const apps = await startApplications((name, create) => connect(create(kafka(name, { brokers }))), topics[0]!.name, 2)
  try {
    await apps.step()
    assert.deepEqual(new Set(await apps.step()), new Set([leader.address]))
  } finally {
    await apps.stop()
  }
})

test('with the example of the manual, producers and a consumer leave a front that hangs', async t => {
  const { cluster, topics, connect } = await scene(t, false, 1)
  const [staying, topic] = [cluster.brokers[0]!, topics[0]!]
  const door = await startBalancer(() => cluster.brokers.slice(1))
  t.after(() => (door.close(), door.cut()))
  const hanging = await cluster.add(1, { '--advertise': door.address })
  for (const bundle of [topic.id, internalBundle]) await cluster.move(bundle, hanging)
  const config: KafkaConfig = { brokers: [door.address, staying.address], logLevel: 0, connectionTimeout: 5000, requestTimeout: 8000 }
  const producers = await Promise.all(
    [false, true].map(idempotent => connect(leavingSilentBrokers(config, kafka => kafka.producer({ idempotent, createPartitioner })))),
  )
  const consumer = await connect(leavingSilentBrokers(config, kafka => kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 200 })))
  const read = new Set<string>()
  await consumer.subscribe({ topic: topic.name, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.add(String(message.value)) })
  const pass = async (round: number): Promise<void> => {
    await Promise.all(producers.map((producer, i) => producer.send({ topic: topic.name, messages: [{ value: `${round} ${i}` }] })))
    await eventually('the records', () => read.size === round * producers.length, 2 * WAIT_MS)
  }
  await pass(1)
  door.freeze()
  for (const bundle of [topic.id, internalBundle]) await cluster.move(bundle, staying)
  await pass(2)
})
