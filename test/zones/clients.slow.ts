/** Real clients in three zones, while segments are lost or damaged, topics move and a stand-in is killed. */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import kafkajs from 'kafkajs'
import { laneSegmentKey } from '../../storage/paths.ts'
import { batchOf, createTopic, produceOk } from '../api/support.ts'
import { createPartitioner } from '../front/kafkajs-scene.ts'
import { metric, quiet, topicAt } from '../front/support.ts'
import { eventually, freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import type { ClusterBroker } from '../support/cluster.ts'
import { RawClient } from '../support/raw-client.ts'
import { unless } from '../support/tools.ts'
import { shownLeader, startZones } from './support.ts'

const skip = unless(spawnSync('kcat', ['-V']).status === 0, 'kcat is not installed')
const PADDING = '.'.repeat(30_000)
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** Resolves to the keys of the first records of a topic. */
async function kcat(t: TestContext, address: string, topic: string, count: number, setting: string): Promise<number[]> {
  const args = [
    '-C',
    '-q',
    '-E',
    '-b',
    address,
    '-t',
    topic,
    '-o',
    'beginning',
    '-c',
    `${count}`,
    '-f',
    '%k\n',
    '-X',
    'check.crcs=true',
    '-X',
    setting,
  ]
  const { stdout } = await promisify(execFile)('kcat', args, { signal: t.signal, timeout: 120_000 })
  return stdout.trim().split('\n').map(Number)
}

const kafkaOf = (address: string, zone: string): kafkajs.Kafka =>
  new kafkajs.Kafka({ brokers: [address], clientId: `app,zone=${zone}`, logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000 })

test('committed records arrive once and in order, through moves and bad segments', { skip }, async t => {
  const cluster = await startZones(['a', 'b', 'c'], { '--lane-retention-bytes': '1000000000' })
  const [a, b, c] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  const topic = await topicAt(cluster, a)
  const producer = kafkaOf(a.address, 'a').producer({ createPartitioner, transactionalId: 'zones', maxInFlightRequests: 1 })
  const consumer = kafkaOf(a.address, 'c').consumer({ groupId: 'zones', maxWaitTimeInMs: 200 })
  t.after(async () => {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
    await cluster.stop()
  })
  const prefix = laneSegmentKey(a.nodeId, a.incarnation, 0).replace(/[^/]*$/, '')
  for (const { store } of [b, c]) {
    const get = store.get.bind(store)
    let turn = 0
    t.mock.method(store, 'get', async (key: string, bytesMax?: number) => {
      const bytes = await get(key, bytesMax)
      // Only stand-ins read with a limit.
      if (!key.startsWith(prefix) || bytesMax === undefined || bytes === null) return bytes
      return [null, Uint8Array.from(bytes).fill(0, 20_000, 20_001), bytes][turn++ % 3]!
    })
  }
  const count = 24
  const kcats = Promise.all(['client.id=zone=b', 'client.rack=c'].map(setting => kcat(t, a.address, topic.name, count, setting)))
  const seen: number[] = []
  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: topic.name, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(Number(message.key)) })
  for (const i of numbers(count)) {
    for (const commits of i % 4 === 0 ? [false, true] : [true]) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: topic.name, messages: [{ key: `${commits ? i : -1}`, value: PADDING }] })
      await (commits ? transaction.commit() : transaction.abort())
    }
    if (i % 8 !== 7) continue
    await eventually('the records so far', () => seen.length > i)
    await cluster.move(topic.id, [b, c, a][(i - 7) / 8]!)
  }
  assert.deepEqual([seen, ...(await kcats)], [numbers(count), numbers(count), numbers(count)])
  assert.ok((await metric(c, 'bayou_zone_read_bytes_total')) > 0)
  assert.ok((await metric(c, 'bayou_zone_read_failures_total')) > 0)
})

test('consumers go on when their stand-in is killed', { skip }, async t => {
  const store = await freshStore()
  const brokers: TestBroker[] = []
  const clients: { disconnect(): Promise<void> }[] = []
  t.after(async () => {
    await Promise.all(clients.map(client => client.disconnect()))
    await Promise.all(brokers.map(broker => broker.kill()))
    await removeStore(store)
  })
  const start = async (rack: string): Promise<TestBroker> => {
    const flags = {
      ...quiet,
      '--node-id': `${brokers.length}`,
      '--broker-rack': rack,
      '--zone-routing': 'on',
      '--auto-leader-rebalance-enable': 'false',
    }
    brokers.push(await startTestBroker({ store, args: [...Object.entries(flags).flat(), '--group-initial-rebalance-delay-ms', '0'] }))
    return brokers.at(-1)!
  }
  const leader = await start('a')
  const admin = await RawClient.connect(leader.address)
  const { name } = await createTopic(admin)
  const standIn = await start('b')
  await eventually('the stand-in', async () => (await shownLeader(leader, 'zone=b', name)) === 1)
  const count = 20
  const seen: number[] = []
  const consumer = kafkaOf(leader.address, 'b').consumer({ groupId: 'zones', maxWaitTimeInMs: 200, sessionTimeout: 6000 })
  clients.push(consumer)
  await consumer.connect()
  await consumer.subscribe({ topic: name, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(Number(message.key)) })
  const read = kcat(t, leader.address, name, count, 'client.id=zone=b')
  for (const i of numbers(count)) {
    await produceOk(admin, { name }, batchOf([{ key: Buffer.from(`${i}`), value: Buffer.from(PADDING) }]))
    if (i !== count / 2) continue
    await eventually('the records so far', () => seen.length > i)
    assert.match(await (await fetch(`${standIn.http}/metrics`)).text(), /^bayou_zone_read_bytes_total [1-9]/m)
    await standIn.kill()
  }
  admin.close()
  await eventually('all records', () => seen.includes(count - 1))
  // A member that joins again repeats what it has not committed.
  assert.deepEqual([[...new Set(seen)], await read], [numbers(count), numbers(count)])
})
