/** Cluster members in virtual time, on a store with the latencies of S3 Standard. */
import { test } from 'node:test'
import type { MemberOptions } from '../../../storage/cluster/context.ts'
import { ClusterMember } from '../../../storage/cluster/member.ts'
import type { Env } from '../../../storage/env.ts'
import { liveIncarnations } from '../../../storage/journal/cluster-state.ts'
import { Journal } from '../../../storage/journal/journal.ts'
import { newLocation } from '../../../storage/journal/locations.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import type { LaneOptions } from '../../../storage/lane/types.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import { MeteredStore } from '../../../storage/objects/metered-store.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { StoreOperation } from '../../../storage/objects/object-store.ts'
import { VirtualNetwork } from '../../simulation/cluster/lifelines.ts'
import type { Host } from '../../simulation/cluster/lifelines.ts'
import { SimulatedEnv } from '../../support/env.ts'
import { TestBroker } from '../engine/support.ts'
import type { Gate } from '../engine/support.ts'

export const session = { intervalMs: 2000, timeoutMs: 9000 }
export const lowCost = { intervalMs: 10_000, timeoutMs: 45_000 }

export const away: Gate = () => {
  throw new StoreError('unavailable', 'the store is away')
}

export class TestNode {
  broker!: TestBroker
  member!: ClusterMember
  gate: Gate | null = null
  /** For conditional writes, such as those of segments. */
  bytesPerSecond = Infinity
  areThreadsBusy = false
  requests: StoreOperation[] = []
  /** The fields of the lines of level info. */
  readonly told: object[] = []
  /** While it is set, neither sleeps nor requests of the process end. */
  paused: Promise<void> | null = null

  hasClients = false
  earlierCuts = 0
  /** What its member has asked of the part that faces clients. */
  readonly asked: string[] = []

  readonly host: Host = {
    incarnation: () => this.broker?.engine.incarnation,
    member: () => this.member,
    routes: [],
    step: task => void Promise.resolve(this.paused).then(task),
  }

  /** As if its machine were lost: the connections stay open. */
  kill(): void {
    this.paused = new Promise(() => undefined)
  }

  async stop(): Promise<void> {
    await this.member.drain(12_000)
    await this.broker.engine.close(12_000)
    this.member.close()
  }

  async createTopic(partitions = 1, configs: Readonly<Record<string, string>> = {}): Promise<string> {
    const id = this.broker.engine.env.uuid()
    await this.broker.journal.append(state => {
      const topic = { id, name: `t${id}`, partitions, configs, location: newLocation(state, `t${id}`, id), createdMs: 0, internal: false }
      return [{ type: 'topic-created', topic, ...this.member.place(topic) }]
    })
    return id
  }

  createTopics(count: number): Promise<string[]> {
    return Promise.all(Array.from({ length: count }, () => this.createTopic()))
  }

  get topicCount(): number {
    return [...this.broker.engine.shards()].length
  }
}

export class Members {
  readonly env: SimulatedEnv
  readonly store: MemoryStore
  /** In the order of their starts. */
  readonly nodes: TestNode[] = []
  readonly network: VirtualNetwork
  moves = 0
  crashVerdicts = 0
  /** For the brokers that start from now on; see `EngineOptions`. */
  flushedKeptMs = 0
  lane: LaneOptions | undefined
  locksKeys: boolean
  backlogBytesMax: number | undefined

  /** With `isMinio`, the brokers know that the store locks keys, and its objects have virtual times. */
  constructor(seed: number, isMinio = false) {
    this.env = new SimulatedEnv(seed)
    this.store = new MemoryStore(isMinio ? { clock: this.env.clock } : undefined)
    this.locksKeys = isMinio
    this.network = new VirtualNetwork(this.env.clock)
  }

  /** The process ends, and its machine stays. */
  crash(node: TestNode): void {
    node.kill()
    this.network.remove(node.host)
  }

  async add(
    nodeId: number | 'auto',
    {
      rack,
      addressOf,
      hasLifelines = true,
      release,
      ...options
    }: Partial<MemberOptions> & { rack?: string; addressOf?: TestNode; hasLifelines?: boolean; release?: string } = {},
    node = new TestNode(),
  ): Promise<TestNode> {
    const { clock, random, uuid } = this.env
    const sleep: Env['clock']['sleep'] = (ms, signal) => clock.sleep(ms, signal).then(() => node.paused ?? undefined)
    const store = new MeteredStore(this.store, clock, ({ operation }) => node.requests.push(operation))
    const putIfAbsent = store.putIfAbsent.bind(store)
    store.putIfAbsent = async (key, body, signal) => {
      if (node.bytesPerSecond !== Infinity) await sleep((1000 * Buffer.concat(body).length) / node.bytesPerSecond)
      return await putIfAbsent(key, body, signal)
    }
    this.nodes.push(node)
    const registration = {
      endpoints: [{ name: 'test', host: 'test', port: this.nodes.indexOf(addressOf ?? node) }],
      ...(rack !== undefined && { rack }),
    }
    node.broker = await TestBroker.start({ clock: { ...clock, sleep }, random, uuid }, store, {
      options: {
        nodeId,
        journalPollMs: 2000,
        checkpointIntervalMs: 3000,
        flushedKeptMs: this.flushedKeptMs,
        ...(this.backlogBytesMax !== undefined && { backlogBytesMax: this.backlogBytesMax }),
        ...(this.lane && { lane: this.lane }),
      },
      flushIntervalMs: 60_000,
      locksKeys: () => this.locksKeys,
      gate: async (operation, key) => {
        await sleep((operation.startsWith('put') ? 90 : 55) + 20 * random())
        await node.gate?.(operation, key)
      },
      start: deps => {
        node.member = new ClusterMember({
          ...deps,
          options: { session, balanceIntervalMs: 30_000, idleAfterMs: 30_000, ...options },
          areThreadsBusy: () => node.areThreadsBusy,
          observer: {
            ...deps.observer,
            info: (_, fields) => void node.told.push(fields),
            moved: (_, bundles) => (this.moves += bundles),
            fencedCrashed: () => this.crashVerdicts++,
          },
          ...(hasLifelines && { network: this.network.add(node.host) }),
          wake: ({ endpoints }) => this.nodes[endpoints[0]!.port]!.member.connected(),
        })
        node.member.serves({
          idleMs: () => (node.hasClients ? 0 : Infinity),
          sendAway: () => void node.asked.push('send away'),
          rejoin: cuts => {
            node.asked.push('rejoin')
            node.earlierCuts = cuts
          },
          earlierCuts: node.earlierCuts,
        })
        return node.member.join({ ...deps, registration }, release === undefined ? {} : { release })
      },
    })
    return node
  }

  /** Starts brokers with the ids from 0 on, and waits until they know each other. */
  async start(count: number): Promise<[TestNode, TestNode, TestNode, ...TestNode[]]> {
    for (let id = 0; id < count; id++) await this.add(id)
    await this.pass(10_000)
    return [...this.nodes] as never
  }

  pass(ms: number): Promise<void> {
    return this.env.clock.sleep(ms)
  }

  /** Returns the milliseconds that it took. */
  async until(condition: () => boolean | Promise<boolean>, msMax = 60_000): Promise<number> {
    const startedMs = this.env.clock.monotonic()
    while (!(await condition())) {
      if (this.env.clock.monotonic() - startedMs > msMax) throw new Error(`not within ${msMax} ms: ${String(condition)}`)
      await this.pass(50)
    }
    return this.env.clock.monotonic() - startedMs
  }

  async state(): Promise<JournalState> {
    return (await Journal.open(this.store, this.env)).state
  }

  async liveIds(): Promise<number[]> {
    return liveIncarnations(await this.state()).map(({ brokerId }) => brokerId)
  }

  leaderOf(topicId: string): TestNode | undefined {
    return this.nodes.find(node => node.paused === null && node.broker.engine.bundles.statusOf(topicId) === 'serving')
  }

  /** Resolves to the milliseconds until each topic has acknowledged a record. */
  async produce(topicIds: readonly string[]): Promise<number> {
    const times = topicIds.map(id => this.until(async () => (await this.leaderOf(id)?.broker.produce(id, ['record'])) === 'durable'))
    return Math.max(...(await Promise.all(times)))
  }
}

/** A test that runs once for each seed. */
export function clusterTest(name: string, body: (cluster: Members) => Promise<void>, seeds = 1): void {
  test(name, async () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const cluster = new Members(seed)
      await cluster.env.run(body(cluster))
    }
  })
}
