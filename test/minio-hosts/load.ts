/** Brokers with their defaults, and a default kafkajs producer for each of three topics, which sends ten records a second. */
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { freePort } from '../../scripts/minio.ts'
import { bucket, variablesFor } from '../../scripts/s3-bucket.ts'
import { eventually, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { WAIT_MS } from './servers.ts'

const topics = ['a', 'b', 'c']
const GAP_MS = 100

export interface LoadOptions {
  readonly endpoint: string
  readonly brokers: number
  readonly recordBytes: number
  /** The bin/bayou.js of another release. */
  readonly program: string | undefined
}

export class Load {
  readonly brokers: TestBroker[] = []
  readonly acknowledged = new Set<string>()
  failedSends = 0
  readonly #options: LoadOptions
  readonly #consumed = new Set<string>()
  /** The times of the acknowledgements of each topic. */
  readonly #times: number[][] = topics.map(() => [])
  #producing: Promise<unknown> = Promise.resolve()
  #isOver = false

  private constructor(options: LoadOptions) {
    this.#options = options
  }

  static async start(options: LoadOptions): Promise<Load> {
    const load = new Load(options)
    for (let id = 0; id < options.brokers; id++) load.brokers.push(await load.#startBroker(id))
    const admin = clientOf(load.brokers).admin()
    for (const topic of topics) await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
    await admin.disconnect()
    load.#producing = Promise.all(topics.map((topic, i) => load.#produce(topic, load.#times[i]!)))
    await consume(load.brokers, 'readers', load.#consumed)
    await load.flows()
    return load
  }

  /** Resolves when each topic has acknowledged twenty further records. */
  async flows(): Promise<void> {
    const counts = this.#times.map(({ length }) => length)
    await eventually('all topics take records', () => this.#times.every(({ length }, i) => length >= counts[i]! + 20), WAIT_MS)
  }

  /** The longest time since `sinceMs` in which a topic got no acknowledgement. */
  pauseMs(sinceMs: number): number {
    const gapsOf = (times: number[]) => [...times, Date.now()].map((ms, i) => ms - (times[i - 1] ?? sinceMs))
    return Math.max(...this.#times.flatMap(times => gapsOf(times.filter(ms => ms > sinceMs))))
  }

  /** Resolves to the number of records that were acknowledged so far and do not reach the consumer. */
  missing(found = this.#consumed): Promise<number> {
    const expected = new Set(this.acknowledged)
    const count = () => expected.difference(found).size
    return eventually('all records', () => count() === 0, WAIT_MS).then(count, count)
  }

  /** Resolves to whether a change of the metadata, the creation of a topic, succeeds within `ms`. */
  async changesJournal(ms: number): Promise<boolean> {
    const admin = clientOf(this.brokers).admin()
    const created = admin.createTopics({ topics: [{ topic: `new-${Date.now()}`, numPartitions: 1 }], waitForLeaders: false, timeout: ms })
    return await Promise.race([created.catch(() => false), sleep(ms, false)]).finally(() => void admin.disconnect())
  }

  /** Kills all brokers. Resolves to the number of acknowledged records that a new one does not have. */
  async lostAfterCrash(): Promise<number> {
    this.#isOver = true
    await this.#producing
    await Promise.all(this.brokers.map(broker => broker.kill()))
    const found = new Set<string>()
    await consume([await this.#startBroker(0)], 'checkers', found)
    return await this.missing(found)
  }

  async #startBroker(id: number): Promise<TestBroker> {
    const { endpoint, program } = this.#options
    const env = { ...variablesFor(endpoint), AWS_EC2_METADATA_DISABLED: 'true' }
    const options = { store: `s3://${bucket}/cluster`, port: await freePort(), args: ['--node-id', String(id)], env, readyMs: WAIT_MS }
    return await startTestBroker({ ...options, ...(program && { program }) })
  }

  async #produce(topic: string, times: number[]): Promise<void> {
    const producer = clientOf(this.brokers).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await producer.connect()
    for (let n = 0; !this.#isOver; n++, await sleep(GAP_MS)) {
      try {
        await producer.send({ topic, messages: [{ key: `${topic}${n}`, value: Buffer.alloc(this.#options.recordBytes, 'x') }] })
        this.acknowledged.add(`${topic}${n}`)
        times.push(Date.now())
      } catch {
        this.failedSends++
      }
    }
  }
}

function clientOf(brokers: readonly TestBroker[]): kafkajs.Kafka {
  return new kafkajs.Kafka({ brokers: brokers.map(({ address }) => address), logLevel: kafkajs.logLevel.NOTHING })
}

async function consume(brokers: readonly TestBroker[], groupId: string, keys: Set<string>): Promise<void> {
  const consumer = clientOf(brokers).consumer({ groupId })
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void keys.add(String(message.key)) })
}
