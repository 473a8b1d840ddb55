/** Brokers in virtual time, with the real engine, coordinators, Produce handler and requests between brokers, and a network that fails. */
import { pino } from 'pino'
import { peerHandlers } from '../../src/api/own/peer-handlers.ts'
import type { Broker } from '../../src/api/common/services.ts'
import type { Attachments } from '../../src/topics/attachments.ts'
import { Leaders } from '../../src/cluster/leaders.ts'
import { ProducerIds } from '../../src/metadata/producer-ids.ts'
import { ResourceConfigs } from '../../src/resource-configs/resource-configs.ts'
import { Topics } from '../../src/topics/topics.ts'
import { loadConfig } from '../../src/config/load.ts'
import type { Config } from '../../src/config/settings.ts'
import { noProviders } from '../../src/cost/providers.ts'
import { WaitingClients } from '../../src/cost/waiting-clients.ts'
import { ownSoftware } from '../../src/server/own-software.ts'
import { Coordinators } from '../../src/wiring/coordinators.ts'
import { Loggers } from '../../src/logging/loggers.ts'
import { Metrics } from '../../src/metrics/metrics.ts'
import { PeerError } from '../../src/peers/peer-connection.ts'
import type { Peers } from '../../src/peers/peers.ts'
import { callShard } from '../../src/peers/shard-calls.ts'
import type { RequestContext } from '../../src/server/handler.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import type { BundleId } from '../../storage/journal/cluster-changes.ts'
import { shardIdOf, shardIdsOf } from '../../storage/journal/shards.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import type { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { TurnAllowance } from '../../storage/tasks/time-slices.ts'
import { SimProcess } from '../simulation/sim-env.ts'
import type { SimEnv } from '../simulation/sim-env.ts'
import { StandInParquet } from '../simulation/stand-in-parquet.ts'
import { TestBroker } from '../storage/engine/support.ts'

export interface Node {
  readonly id: number
  readonly process: SimProcess
  readonly storage: TestBroker
  readonly services: Broker
  /** Each PUT of a segment waits for its result. */
  beforeSegment: () => Promise<void> | void
}

/** Carries a request between brokers. `arrive` hands it to the receiver and gives the response; it may be called late, twice or never. */
export type Link = (api: string, arrive: () => Promise<unknown>) => Promise<unknown>

export const reliable: Link = (_api, arrive) => arrive()
export const never = (): Promise<never> => new Promise(() => {})
export const PARTITIONS = 3

const flags = {
  '--auto-leader-rebalance-enable': 'false',
  '--offsets-topic-num-partitions': '4',
  '--transaction-state-log-num-partitions': '2',
  '--transaction-abort-timed-out-transaction-cleanup-interval-ms': '1000',
}
const log = pino({ level: 'silent' })
const shared = { log, loggers: new Loggers(log), metrics: new Metrics() }
const PEER_TIMEOUT_MS = 300

export class SimCluster {
  readonly env: SimEnv
  readonly store: MemoryStore
  /** The newest process of each node id. */
  readonly nodes: Node[] = []
  /** Ids by name. */
  readonly topics = new Map<string, string>()
  link = reliable
  /** By name. */
  readonly #splitTopics = new Map<string, TopicRecord>()
  readonly #started: Node[] = []
  readonly #segmentBytesMax: number
  readonly #config: Config

  private constructor(env: SimEnv, segmentBytesMax: number, more: Readonly<Record<string, string>>) {
    this.#config = loadConfig({ flags: { ...flags, ...more }, environment: {} }).config
    this.env = env
    this.store = new MemoryStore({ clock: env.clock })
    this.#segmentBytesMax = segmentBytesMax
  }

  /** Three brokers, which lead the topics `a`, `b` and `c`. The first one coordinates. */
  static async start(env: SimEnv, segmentBytesMax = 10_000, moreFlags = {}): Promise<SimCluster> {
    const cluster = new SimCluster(env, segmentBytesMax, moreFlags)
    for (const [id, name] of ['a', 'b', 'c'].entries()) await cluster.createTopic(name, await cluster.add(id))
    return cluster
  }

  /** Starts a process, which replaces one with the same id. `skewMs`: how far its clock is ahead. */
  async add(id: number, skewMs = 0): Promise<Node> {
    const { env } = this
    const process = new SimProcess(env, skewMs)
    let node: Node | null = null
    const storage = await TestBroker.start(process, process.store(this.store), {
      parquet: new StandInParquet() as unknown as InlineParquet,
      flushIntervalMs: 150,
      options: {
        nodeId: id,
        journalPollMs: 2000,
        checkpointIntervalMs: 700,
        lane: { lingerMs: 1, inflightMax: 2, segmentBytesMax: this.#segmentBytesMax, bufferBytesMax: 100_000 },
      },
      async gate(operation, key) {
        if (operation !== 'putIfAbsent') return
        if (/^lanes\/\d+\/\d+\/\d/.test(key)) await node?.beforeSegment()
        await process.clock.sleep(1 + env.below(10))
      },
    })
    node = { id, process, storage, services: this.#services(id, process, storage), beforeSegment: () => {} }
    this.#started.push(node)
    return (this.nodes[id] = node)
  }

  async createTopic(name: string, leader: Node): Promise<void> {
    const id = await leader.storage.createTopic(name, PARTITIONS)
    this.topics.set(name, id)
    await this.move(id, leader)
  }

  /** Its shards have the partitions 0 and 1, and 2. */
  async createSplitTopic(name: string, first: Node, second: Node): Promise<void> {
    await first.storage.journal.poll()
    const id = await first.storage.createSplitTopic(name, PARTITIONS, 2)
    this.topics.set(name, id)
    this.#splitTopics.set(name, first.storage.journal.state.topics.get(id)!)
    await this.move(this.bundleOf(name, 0), first)
    await this.move(this.bundleOf(name, 2), second)
  }

  bundleOf(topic: string, partition: number): BundleId {
    const record = this.#splitTopics.get(topic)
    return record === undefined ? this.topics.get(topic)! : shardIdOf(record, partition)
  }

  /** Those of all topics but the internal ones. */
  get bundles(): BundleId[] {
    return [...new Set([...this.topics.values(), ...this.#splitTopics.values().flatMap(record => shardIdsOf(record))])]
  }

  /** The processes that believe that they serve a bundle. */
  serving(bundle: BundleId): Node[] {
    return this.#started.filter(({ process, storage }) => process.alive && storage.engine.bundles.epochOf(bundle) !== null)
  }

  /** Waits until a running process serves the bundle. */
  async leaderOf(bundle: BundleId = internalBundle): Promise<Node> {
    for (;;) {
      const running = this.nodes.filter(({ process }) => process.alive && !process.paused)
      for (const { storage } of running) await storage.journal.poll()
      const leader = this.serving(bundle).find(node => running.includes(node))
      if (leader !== undefined) return leader
      await this.env.clock.sleep(5)
    }
  }

  async move(bundle: BundleId, to: Node): Promise<void> {
    const from = await this.leaderOf(bundle)
    if (from !== to) await from.storage.engine.bundles.move([bundle], to.storage.engine.incarnation)
    await this.leaderOf(bundle)
  }

  /** The next broker finds this one silent, and takes its bundles. */
  async fence({ id, storage }: Node): Promise<void> {
    const { journal, engine } = this.nodes[(id + 1) % this.nodes.length]!.storage
    const { incarnation } = storage.engine
    await journal.poll()
    await journal.append(() => [
      { type: 'incarnation-fenced', incarnation, by: engine.incarnation, why: 'silent', to: [engine.incarnation] },
    ])
  }

  async crash(node: Node): Promise<void> {
    node.process.kill()
    await this.fence(node)
  }

  /** Runs the task in a process. Nothing comes back while that is paused or dead. */
  call<T>({ process, services }: Node, task: (services: Broker) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) =>
      process.step(() => void task(services).then(value => process.step(() => resolve(value)), reject)),
    )
  }

  #services(brokerId: number, env: SimProcess, { engine, journal }: TestBroker): Broker {
    const self = { brokerId, incarnation: engine.incarnation, endpoints: [] }
    const config = this.#config
    const services = {
      ...shared,
      config,
      env,
      engine,
      journal,
      topics: new Topics({ journal, engine, config, env, log, attached: {} as Attachments }),
      leaders: new Leaders({ journal, bundles: engine.bundles, clock: env.clock, self, isReadOnly: false }),
      resourceConfigs: new ResourceConfigs({ journal, clock: env.clock, config, origins: {} }),
      producerIds: new ProducerIds(journal, engine.incarnation),
      decompression: new TurnAllowance(env.clock),
      waitingClients: new WaitingClients({
        config,
        providers: noProviders,
        budget: undefined,
        clock: env.clock,
        lane: engine,
        log,
        ownSoftware,
      }),
      peers: this.#peers(env),
      wasSaturated: () => false,
    } as unknown as Broker
    engine.shardNetwork.send = (to, request) => callShard(services.peers, to, request)
    const coordinators = new Coordinators({
      watched: { silentMs: 0 },
      member: { isCutOff: false, connected: () => undefined },
      ...services,
      store: env.store(this.store),
    })
    return Object.assign(services, { transactions: coordinators.transactions, groups: coordinators.groups })
  }

  #peers(from: SimProcess): Pick<Peers, 'send'> {
    return {
      send: (to, api, version, request) =>
        new Promise((resolve, reject) => {
          const bytes = Buffer.concat(api.encodeRequest(version, request))
          const handler = peerHandlers.find(known => known.api.key === api.key)!
          const arrive = (): Promise<unknown> => {
            const node = this.#started.find(({ storage }) => storage.engine.incarnation === to)
            if (node === undefined) return never()
            return this.call(node, async services => handler.handle(api.decodeRequest(version, bytes), services, {} as RequestContext))
          }
          const timer = from.clock.schedule(PEER_TIMEOUT_MS, () => reject(new PeerError('no response')))
          const answered = (response: unknown): void => {
            timer.cancel()
            resolve(response as never)
          }
          from.step(() => void this.link(api.name, arrive).then(response => from.step(() => answered(response))))
        }),
    }
  }
}
