/** Three brokers on a server, with a default kafkajs producer that counts up in three topics. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { lowAddress } from '../failover/brokers.ts'
import { eventually, patiently, startTestBroker } from '../support/broker.ts'
import type { TestBroker } from '../support/broker.ts'
import { DeltaReader, noDeltaReaders } from '../support/delta-reader.ts'
import type { StoreServer } from './servers.ts'

const WAIT_MS = 180_000
const topics = ['a', 'b', 'c']
const settings = [
  ['--table-flush-interval-ms', '1000', '--lane-checkpoint-interval-ms', '1000', '--lane-retention-bytes', '0', '--num-partitions', '1'],
  ['--offsets-topic-num-partitions', '2', '--group-initial-rebalance-delay-ms', '0'],
].flat()

export class LoadedCluster {
  readonly brokers: TestBroker[] = []
  readonly url: string
  /** The calls of `send` that have failed, and the longest time of one that has not. A test may reset them. */
  errors = 0
  longestMs = 0
  readonly #t: TestContext
  readonly #env: Readonly<Record<string, string>>
  readonly #addresses: readonly string[]
  readonly #kafka: kafkajs.Kafka
  readonly #acknowledged = topics.map(() => 0)
  #isOver = false
  #producing: Promise<unknown> = Promise.resolve()

  private constructor(t: TestContext, { url, env }: Pick<StoreServer, 'url' | 'env'>, addresses: string[]) {
    this.url = `${url}/cluster`
    this.#t = t
    this.#env = { ...env, AWS_EC2_METADATA_DISABLED: 'true', METADATA_SERVER_DETECTION: 'none' }
    this.#addresses = addresses
    this.#kafka = new kafkajs.Kafka({ brokers: addresses, logLevel: kafkajs.logLevel.NOTHING })
  }

  static async start(t: TestContext, server: Pick<StoreServer, 'url' | 'env'>): Promise<LoadedCluster> {
    const cluster = new LoadedCluster(t, server, [await lowAddress(), await lowAddress(), await lowAddress()])
    t.after(() => cluster.killAll())
    for (const id of cluster.#addresses.keys()) await cluster.startBroker(id)
    cluster.#producing = cluster.#produce()
    await cluster.progress('at first')
    return cluster
  }

  async startBroker(id: number): Promise<void> {
    const [port, args] = [Number(this.#addresses[id]!.split(':')[1]), ['--node-id', String(id), ...settings]]
    this.brokers[id] = await startTestBroker({ store: this.url, port, args, env: this.#env, readyMs: WAIT_MS })
  }

  async startAll(): Promise<void> {
    await Promise.all(this.#addresses.map((_, id) => this.startBroker(id)))
  }

  async killAll(): Promise<void> {
    await Promise.all(this.brokers.map(broker => broker.kill()))
  }

  async progress(when: string): Promise<void> {
    const before = [...this.#acknowledged]
    await eventually(`all topics take records ${when}`, () => this.#acknowledged.every((count, i) => count > before[i]! + 60), WAIT_MS)
  }

  /** Ends the load. Each acknowledged record must be in its topic and in its table, which delta-rs reads on S3 if it is installed. */
  async assertNothingLost(): Promise<void> {
    this.#isOver = true
    await this.#producing
    const values = await this.#consume()
    for (const [i, topic] of topics.entries()) {
      const read = Array.from(values.get(topic)!)
      assert.deepEqual(
        read.filter((value, at) => value !== read[at - 1]),
        Array.from({ length: this.#acknowledged[i]! }, (_, n) => n),
      )
      const rows = async (): Promise<unknown> =>
        ((await (await fetch(`${this.brokers[0]!.http}/api/v1/topics/${topic}/table`)).json()) as { rows?: number }).rows
      await patiently(`a row for each record of ${topic}`, async () => (await rows()) === read.length, WAIT_MS)
      if (this.url.startsWith('s3://') && noDeltaReaders === false) assert.deepEqual(await this.#valuesInTable(topic), read)
    }
    this.#t.diagnostic(`acknowledged: ${this.#acknowledged.join(', ')}`)
  }

  /** A record is sent until it is acknowledged, so it may be there several times in a row. */
  async #produce(): Promise<void> {
    const producer = this.#kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
    await producer.connect()
    const count = async (topic: string, i: number): Promise<void> => {
      for (let isDone = false; !this.#t.signal.aborted && !(isDone && this.#isOver); await sleep(isDone ? 10 : 200)) {
        const beganMs = performance.now()
        isDone = await producer.send({ topic, messages: [{ value: String(this.#acknowledged[i]) }] }).then(Boolean, () => false)
        if (!isDone) this.errors++
        else [this.#acknowledged[i], this.longestMs] = [this.#acknowledged[i]! + 1, Math.max(this.longestMs, performance.now() - beganMs)]
      }
    }
    await Promise.all(topics.map(count))
    await producer.disconnect()
  }

  async #consume(): Promise<Map<string, number[]>> {
    const values = new Map(topics.map(topic => [topic, [] as number[]]))
    const consumer = this.#kafka.consumer({ groupId: 'check' })
    await consumer.connect()
    await consumer.subscribe({ topics, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ topic, message }) => void (values.get(topic)![Number(message.offset)] = Number(message.value)),
    })
    const hasAll = (): boolean => topics.every((topic, i) => values.get(topic)!.at(-1) === this.#acknowledged[i]! - 1)
    await eventually('the last records', hasAll, WAIT_MS)
    await consumer.disconnect()
    return values
  }

  async #valuesInTable(topic: string): Promise<number[]> {
    const reader = new DeltaReader(undefined, this.#env)
    this.#t.after(() => reader.close())
    const rows = await reader.rows('deltalake', `${this.url}/topics/${topic}`)
    return rows.toSorted((a, b) => a.offset! - b.offset!).map(({ value }) => Number(atob(value!)))
  }
}
