/** Whole brokers in virtual time on a simulated S3, and a count of what they ask it. */
import type { BrokerParts, RunningBroker } from '../../src/broker.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { probeStore } from '../../storage/objects/probe.ts'
import { SimulatedS3 } from '../simulation/simulated-s3.ts'
import type { StoreRequest } from '../simulation/simulated-s3.ts'
import { S3Model } from '../support/s3-model.ts'
import { Cluster } from '../together/cluster.ts'
import { VirtualWorld } from '../together/virtual/world.ts'
import type { Flags, Process } from '../together/world.ts'

export interface BucketOptions {
  readonly profile?: string
  /** Without it, S3 has no chance. */
  readonly seed?: number
}

export class Bucket extends VirtualWorld {
  /** The clients. Its brokers are those of `startNode`, and none starts again by itself. */
  readonly cluster = new Cluster(this, 'bucket', {})
  readonly #flags: Flags
  readonly #model: S3Model
  readonly #requests: StoreRequest[] = []

  constructor({ profile = 'balanced', seed }: BucketOptions = {}) {
    super(seed ?? 1, null)
    this.#flags = { '--profile': profile, '--table-value-format': 'auto' }
    this.#model = new S3Model(seed === undefined ? {} : { random: () => this.env.random() })
  }

  async startNode(nodeId = 1, flags: Flags = {}): Promise<Process> {
    const broker = await this.start(this.cluster.store, nodeId, { ...this.#flags, ...flags })
    this.cluster.brokers.set(nodeId, broker)
    void broker.ended.then(() => this.cluster.brokers.delete(nodeId))
    return broker
  }

  /** Returns the requests that began and ended during the work. */
  async requestsOf(work: () => Promise<unknown>): Promise<StoreRequest[]> {
    const fromMs = this.env.nowMs
    this.#requests.length = 0
    await work()
    return this.#requests.filter(({ startMs }) => startMs >= fromMs)
  }

  protected override doorTo(store: ObjectStore): FaultyStore {
    return new FaultyStore(new SimulatedS3(store, this.env.clock, this.#model, request => this.#requests.push(request)), this.env)
  }

  /** As `launch` does. */
  protected override async startBroker(parts: BrokerParts): Promise<RunningBroker> {
    return await super.startBroker({ ...parts, probe: () => probeStore(parts.store, parts.env) })
  }
}

/** Returns a longest chain of requests of which each began after the one before had ended. */
export function longestChain(requests: readonly StoreRequest[]): StoreRequest[] {
  const chain: StoreRequest[] = []
  for (const request of requests.toSorted((a, b) => a.endMs - b.endMs))
    if (request.startMs >= (chain.at(-1)?.endMs ?? 0)) chain.push(request)
  return chain
}
