/** What is tested on each server: the contract, and three brokers that are killed under load. */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { probeStore } from '../../storage/objects/probe.ts'
import { lowAddress } from '../failover/brokers.ts'
import { describeObjectStore } from '../storage/objects/contract.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { testEnv } from '../support/env.ts'
import { openOn } from './servers.ts'
import type { ServerKind, StoreServer } from './servers.ts'

const WAIT_MS = 180_000
const topics = ['a', 'b', 'c']
const settings = [
  ['--table-flush-interval-ms', '1000', '--lane-checkpoint-interval-ms', '1000', '--lane-retention-bytes', '0', '--num-partitions', '1'],
  ['--offsets-topic-num-partitions', '2', '--group-initial-rebalance-delay-ms', '0'],
].flat()

async function start(kind: ServerKind): Promise<StoreServer> {
  const dir = await mkdtemp(join(tmpdir(), 'bayou-store-'))
  const server = await kind.start(dir)
  const stop = async (): Promise<void> => {
    await server.stop()
    await rm(dir, { recursive: true, force: true })
  }
  return { ...server, stop }
}

export function describeContract(name: string, kind: ServerKind): void {
  const open = async () => {
    const server = await start(kind)
    const [store, other] = await Promise.all([openOn(server, 'a folder'), openOn(server, 'a folder/')])
    await probeStore(store, testEnv())
    return { store, other, close: async () => void (await Promise.all([store.close(), other.close(), server.stop()])) }
  }
  describeObjectStore(name, open, { hasOwnOrder: kind.hasOwnOrder === true, hasMultipart: kind.lacksMultipart !== true })
}

export function testKilledBrokers(name: string, kind: ServerKind): void {
  test(`${name}: three brokers lose no acknowledged record when one is killed, and when all are`, async t => {
    const server = await start(kind)
    await killBrokers(t, server).finally(() => server.stop())
  })
}

async function killBrokers(t: TestContext, server: StoreServer): Promise<void> {
  const addresses = [await lowAddress(), await lowAddress(), await lowAddress()]
  const env = { ...server.env, AWS_EC2_METADATA_DISABLED: 'true', METADATA_SERVER_DETECTION: 'none' }
  const brokers: TestBroker[] = []
  const startBroker = async (id: number): Promise<void> => {
    const [port, args] = [Number(addresses[id]!.split(':')[1]), ['--node-id', String(id), ...settings]]
    brokers[id] = await startTestBroker({ store: `${server.url}/cluster`, port, args, env, readyMs: WAIT_MS })
  }
  const killAll = (): Promise<unknown> => Promise.all(brokers.map(broker => broker.kill()))
  t.after(killAll)
  for (const id of addresses.keys()) await startBroker(id)
  const kafka = new kafkajs.Kafka({ brokers: addresses, logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 2 } })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()

  // A record is sent until it is acknowledged, so it may be there several times in a row.
  const acknowledged = topics.map(() => 0)
  const over = new AbortController()
  t.after(() => over.abort())
  const producing = topics.map(async (topic, i) => {
    for (let isDone = false; !t.signal.aborted && !(isDone && over.signal.aborted); await sleep(isDone ? 10 : 200)) {
      isDone = await producer.send({ topic, messages: [{ value: String(acknowledged[i]) }] }).then(Boolean, () => false)
      if (isDone) acknowledged[i]!++
    }
  })
  const progress = async (when: string): Promise<void> => {
    const before = [...acknowledged]
    await eventually(`all topics take records ${when}`, () => acknowledged.every((count, i) => count > before[i]! + 60), WAIT_MS)
  }
  await progress('at first')
  await brokers[0]!.kill()
  await progress('without the first broker')
  await startBroker(0)
  await progress('with three brokers again')
  await killAll()
  await Promise.all(addresses.map((_, id) => startBroker(id)))
  await progress('after all were killed')
  over.abort()
  await Promise.all(producing)
  await producer.disconnect()

  const values = new Map(topics.map(topic => [topic, [] as number[]]))
  const consumer = kafka.consumer({ groupId: 'check', maxWaitTimeInMs: 100, retry: { retries: 20 } })
  await consumer.connect()
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, message }) => void (values.get(topic)![Number(message.offset)] = Number(message.value)),
  })
  const hasAll = (): boolean => topics.every((topic, i) => values.get(topic)!.at(-1) === acknowledged[i]! - 1)
  await eventually('the last records', hasAll, WAIT_MS)
  await consumer.disconnect()
  for (const [i, topic] of topics.entries()) {
    const read = Array.from(values.get(topic)!)
    assert.deepEqual(
      read.filter((value, at) => value !== read[at - 1]),
      Array.from({ length: acknowledged[i]! }, (_, n) => n),
    )
    const rows = async (): Promise<unknown> =>
      ((await (await fetch(`${brokers[0]!.http}/api/v1/topics/${topic}/table`)).json()) as { rows?: number }).rows
    await eventually(`a row for each record of ${topic}`, async () => (await rows()) === read.length, WAIT_MS)
  }
  t.diagnostic(`acknowledged: ${acknowledged.join(', ')}`)
}
