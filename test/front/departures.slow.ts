/** Transactions of kafkajs commit when a broker leaves for good. Each broker is a process with an address of its own. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { freshStore, removeStore, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { hostOf } from '../support/loopback.ts'
import { RawClient } from '../support/raw-client.ts'
import { createPartitioner } from './kafkajs-scene.ts'

const PRODUCERS = 24
/** Each try asks a random listed broker. With so many tries, only a client that knows no running broker fails. */
const retry = { retries: 60, initialRetryTime: 20, maxRetryTime: 500 }
const flags = { '--auto-leader-rebalance-enable': 'false', '--table-worker-threads': '1', '--transaction-state-log-num-partitions': '1' }

for (const [layout, leaders] of [
  ['a spread cluster', [0, 1, 2]],
  ['a packed cluster with one topic', [0]],
] as const)
  for (const end of ['kill', 'stop'] as const)
    test(`open and later transactions commit after the ${end} of a leader in ${layout}`, async t => {
      const store = await freshStore()
      const brokers: TestBroker[] = []
      const producers: kafkajs.Producer[] = []
      t.after(async () => {
        await Promise.all(producers.map(producer => producer.disconnect()))
        await Promise.all(brokers.map(broker => broker.kill()))
        await removeStore(store)
      })
      for (const id of [0, 1, 2])
        brokers.push(await startTestBroker({ store, host: hostOf(id), args: ['--node-id', `${id}`, ...Object.entries(flags).flat()] }))
      const topics = leaders.map(id => ({
        name: `ledger-${id}`,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: [{ partitionIndex: 0, brokerIds: [id] }],
      }))
      const admin = await RawClient.connect(brokers[2]!.address)
      const created = await admin.send(CreateTopics, 5, { topics, timeoutMs: 60_000 }).finally(() => admin.close())
      assert.ok(created.topics.every(({ errorCode }) => errorCode === 0))

      for (let n = 0; n < PRODUCERS; n++) {
        // What a producer is told depends on the broker of its first connection.
        const addresses = brokers.map((_, at) => brokers[(at + n) % brokers.length]!.address)
        const kafka = new kafkajs.Kafka({ brokers: addresses, clientId: `app-${n}`, logLevel: 0, connectionTimeout: 10_000, retry })
        producers.push(
          kafka.producer({ transactionalId: `app-${n}`, idempotent: n % 2 === 0, transactionTimeout: 600_000, createPartitioner }),
        )
      }
      const begin = async (producer: kafkajs.Producer, n: number): Promise<kafkajs.Transaction> => {
        const transaction = await producer.transaction()
        await transaction.send({ topic: topics[n % topics.length]!.name, messages: [{ value: 'x' }] })
        return transaction
      }
      await Promise.all(producers.map(producer => producer.connect()))
      const open = await Promise.all(producers.map(begin))
      // A stop waits for the open transactions of its clients, so half of the producers are between two transactions.
      await Promise.all(open.splice(0, PRODUCERS / 2).map(transaction => transaction.commit()))
      const ended = brokers[0]![end]()
      if (end === 'kill') await ended
      const failures = async (steps: Promise<unknown>[]): Promise<string[]> =>
        (await Promise.allSettled(steps)).flatMap(outcome => (outcome.status === 'rejected' ? String(outcome.reason) : []))
      assert.deepEqual(await failures(open.map(transaction => transaction.commit())), [])
      await ended
      assert.deepEqual(await failures(producers.map(async (producer, n) => await (await begin(producer, n)).commit())), [])
    })
