/** Three broker processes on one MinIO, and what their clients are told about them. */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { CreateTopics } from '../../protocol/messages/19-create-topics.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { freePort } from '../../scripts/minio.ts'
import type { RunningMinio } from '../../scripts/minio.ts'
import { RawClient } from '../support/raw-client.ts'
import type { AskedApi } from '../support/raw-client.ts'
import { PARTITIONS } from './history.ts'
import { StoreLink } from './store-link.ts'
import { SupervisedBroker } from './supervised-broker.ts'
import { until } from './until.ts'

const BROKERS = 3
/** So that faults meet flushes and checkpoints. All other settings are the defaults. */
const settings = ['--table-flush-interval-ms', '5000', '--lane-checkpoint-interval-ms', '5000']

export class Cluster {
  readonly brokers: SupervisedBroker[] = []
  readonly store: string
  readonly #assigned = new Map<string, number>()

  private constructor(store: string) {
    this.store = store
  }

  /** Starts all brokers at once on an empty store. Their logs go to `folder`. */
  static async start(minio: RunningMinio, folder: string): Promise<Cluster> {
    const cluster = new Cluster(`s3://${minio.bucket}/failover`)
    const args = ['--store', cluster.store, ...settings]
    for (let id = 0; id < BROKERS; id++) {
      const link = new StoreLink()
      const env = { ...minio.env, AWS_ENDPOINT_URL: await link.listen(minio.endpoint) }
      const address = `127.0.0.1:${await lowPort()}`
      cluster.brokers.push(new SupervisedBroker({ id, address, link, args, env, logFile: join(folder, `broker-${id}.log`) }))
    }
    for (const broker of cluster.brokers) broker.start()
    await cluster.whole()
    return cluster
  }

  get bootstrap(): string {
    return this.brokers.map(({ address }) => address).join(',')
  }

  get fenced(): number {
    return this.brokers.reduce((sum, { fenced }) => sum + fenced, 0)
  }

  async create(names: readonly string[]): Promise<void> {
    const wanted = names.map(name => ({ name, numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs: [] }))
    const { topics } = await ask(this.brokers[0]!, CreateTopics, 7, { topics: wanted, timeoutMs: 30_000 })
    for (const { errorCode, errorMessage } of topics) assert.equal(errorCode, 0, String(errorMessage))
  }

  /** Assigns a topic to the next broker in turn, to which it goes back after each fault. */
  async assign(name: string): Promise<void> {
    const id = this.#assigned.size % BROKERS
    this.#assigned.set(name, id)
    const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({ partitionIndex, replicas: [id] }))
    await ask(this.brokers[0]!, AlterPartitionReassignments, 0, { topics: [{ name, partitions }], timeoutMs: 30_000 })
  }

  /** Waits until each broker serves, knows the others, and sees the assigned topics at their brokers. */
  async whole(): Promise<void> {
    for (const broker of this.brokers) {
      await until(`broker ${broker.id} sees the whole cluster`, async () => {
        const view = broker.isReady ? await viewOf(broker).catch(() => null) : null
        return view?.brokers === BROKERS && this.#assigned.entries().every(([topic, id]) => view.leaders.get(topic) === id)
      })
    }
  }

  async coordinator(): Promise<SupervisedBroker> {
    const { leaders } = await Promise.any(this.brokers.map(viewOf))
    return this.brokers[leaders.get('__consumer_offsets')!]!
  }

  /** A broker that is not the coordinator. */
  async other(): Promise<SupervisedBroker> {
    return this.brokers[((await this.coordinator()).id + randomInt(1, BROKERS)) % BROKERS]!
  }
}

async function viewOf(broker: SupervisedBroker) {
  const { brokers, topics } = await ask(broker, Metadata, 12, { topics: null })
  return { brokers: brokers.length, leaders: new Map(topics.map(({ name, partitions }) => [name, partitions[0]?.leaderId])) }
}

async function ask<Input, Response>(broker: SupervisedBroker, api: AskedApi<Input, Response>, version: number, request: Input) {
  const client = await RawClient.connect(broker.address)
  return await client.send(api, version, request).finally(() => client.close())
}

/** A free port below those that the system hands out, so that nobody gets it while its broker is down. */
function lowPort(): Promise<number> {
  return freePort(randomInt(20_000, 32_000)).catch(lowPort)
}
