/** Several real brokers on one store, in the process of the test, so that it can reach their engines. */
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../src/topics/topic-names.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { SLOTS, internalBundleAt } from '../../storage/journal/internal-bundles.ts'
import { FaultyStore } from './faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import type { Broker } from '../../src/api/common/services.ts'
import { startBroker } from '../../src/broker.ts'
import type { BrokerParts, RunningBroker } from '../../src/broker.ts'
import { loadConfig } from '../../src/config/load.ts'
import { createLogger } from '../../src/logging/logging.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { realEnv } from '../../src/runtime/real-env.ts'
import { eventually } from './broker.ts'
import { RawClient } from './raw-client.ts'
import { reusedWorkers } from './reused-workers.ts'

type Flags = Readonly<Record<string, string>>

export interface ClusterBroker extends RunningBroker, Pick<Broker, 'engine' | 'journal'> {
  /** `host:port` for Kafka clients. */
  readonly address: string
  /** The store as this broker alone sees it. */
  readonly store: FaultyStore
  /** Opens a connection, which is closed with the cluster. */
  connect(): Promise<RawClient>
}

export interface TestClusterOptions {
  /** For all brokers, such as `{ '--log-level': 'info' }`. */
  readonly flags?: Flags
  /** Default: a store in memory. */
  readonly store?: ObjectStore
  /** Returns the address on which a broker listens. Default: 127.0.0.1 for all. */
  readonly hostOf?: (nodeId: number) => string
}

const defaults: Flags = {
  '--http': 'off',
  '--store': 'memory:',
  '--log-level': 'silent',
  '--log-format': 'json',
  '--table-worker-threads': '1',
  '--group-initial-rebalance-delay-ms': '0',
  '--auto-leader-rebalance-enable': 'false',
}

export class TestCluster {
  readonly store: ObjectStore
  /** By node id. */
  readonly brokers: ClusterBroker[] = []
  readonly #flags: Flags
  readonly #hostOf: (nodeId: number) => string
  readonly #started: ClusterBroker[] = []
  readonly #clients: RawClient[] = []

  private constructor({ flags = {}, store = new MemoryStore(), hostOf = () => '127.0.0.1' }: TestClusterOptions) {
    this.store = store
    this.#flags = flags
    this.#hostOf = hostOf
  }

  /** Starts brokers with the ids 0, 1, …, of which the first coordinates. */
  static async start(count: number, options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = new TestCluster(options)
    for (let id = 0; id < count; id++) await cluster.add(id)
    return cluster
  }

  /** Starts a broker, which replaces one with the same id. All brokers know of it when this resolves. */
  async add(nodeId: number, flags: Flags = {}, parts: Partial<Pick<BrokerParts, 'refusal' | 'log'>> = {}): Promise<ClusterBroker> {
    const host = this.#hostOf(nodeId)
    const common = { ...defaults, '--listen': `${host}:0` }
    const { config, origins } = loadConfig({ flags: { ...common, ...this.#flags, '--node-id': `${nodeId}`, ...flags }, environment: {} })
    const store = new FaultyStore(this.store, realEnv)
    const log = createLogger(config).child({ nodeId })
    const running = await startBroker({
      config,
      origins,
      env: realEnv,
      log,
      store,
      metrics: new Metrics(),
      openWorkers: reusedWorkers,
      ...parts,
    })
    const { engine, journal } = running.services
    const address = `${host}:${running.addresses.endpoints[0]!.address.port}`
    const connect = async (): Promise<RawClient> => {
      const client = await RawClient.connect(address)
      this.#clients.push(client)
      return client
    }
    let stopped: Promise<void> | null = null
    const broker = { ...running, engine, journal, address, store, connect, stop: () => (stopped ??= running.stop()) }
    this.brokers[nodeId] = broker
    this.#started.push(broker)
    await this.sync()
    return broker
  }

  /** Lets all brokers read the journal. */
  async sync(): Promise<void> {
    await Promise.allSettled(this.#started.map(({ journal }) => journal.poll()))
  }

  /** Waits until a broker serves the bundle, and returns that broker. */
  async leaderOf(bundle: BundleId): Promise<ClusterBroker> {
    await this.sync()
    return await eventually(`a leader of ${bundle}`, () => this.#started.find(({ engine }) => engine.bundles.epochOf(bundle) !== null))
  }

  /** Moves a bundle, and waits until it is served. */
  async move(bundle: BundleId, to: ClusterBroker): Promise<void> {
    const from = await this.leaderOf(bundle)
    if (from !== to) await from.engine.bundles.move([bundle], to.incarnation)
    await this.leaderOf(bundle)
  }

  /** Gives each broker an equal part of the groups and transactional ids, which one has so far. */
  async spread(): Promise<void> {
    const { engine, services } = await this.leaderOf(internalBundle)
    for (const name of [OFFSETS_TOPIC, TRANSACTIONS_TOPIC]) await services.topics.autoCreate(name)
    const into = this.brokers.map(({ incarnation }, i) => ({ first: Math.floor((i * SLOTS) / this.brokers.length), leader: incarnation }))
    await engine.bundles.reshard({ bundles: [internalBundle], into })
    for (const { first } of into) await this.leaderOf(internalBundleAt(first))
  }

  /** Creates a topic that `leader` serves, and returns its id. */
  async createTopic(name: string, leader: ClusterBroker, partitions = 1, configs: Flags = {}): Promise<string> {
    const spec = { name, partitions, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
    const outcome = await leader.services.topics.create(spec)
    if (outcome.kind === 'error') throw new Error(outcome.message)
    await this.move(outcome.topic.id, leader)
    return outcome.topic.id
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all(this.#started.map(broker => broker.stop()))
  }
}
