/**
 * Hours of a broker within seconds: the real storage engine with the settings of a broker, in virtual time, on a store that is as slow as a
 * cloud store and counts its requests. Producers send records one by one, as many small services do.
 */
import { CREATE_TIME } from '../../protocol/records/batch.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import { ClusterMember } from '../../storage/cluster/member.ts'
import { InlineCheckpointEngine } from '../support/inline-checkpoint-engine.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import { Journal } from '../../storage/journal/journal.ts'
import { FaultyStore } from '../support/faulty-store.ts'
import { MemoryStore } from '../../storage/objects/memory-store.ts'
import { MeteredStore } from '../../storage/objects/metered-store.ts'
import type { StoreObservation } from '../../storage/objects/metered-store.ts'
import { inlineRecordJobs } from '../../storage/partition/record-jobs.ts'
import { TableReads } from '../../storage/partition/table-reads.ts'
import { engineOptions } from '../../src/broker.ts'
import { logConfigOf } from '../../src/topics/topic-log-config.ts'
import type { Config } from '../../src/config/settings.ts'
import type { RequestCount, Usage } from '../../src/cost/bill.ts'
import { writeBudget } from '../../src/cost/budget.ts'
import { noProviders } from '../../src/cost/providers.ts'
import { memberOptions } from '../../src/wiring/open-member.ts'
import { SimEnv } from './sim-env.ts'
import { StandInParquet } from './stand-in-parquet.ts'

/** Topics that are all alike. */
export interface Load {
  readonly topics: number
  readonly partitions: number
  /** Time between two batches of a partition, milliseconds. */
  readonly everyMs: number
  /** Bytes of the one record in each batch. */
  readonly bytes: number
}

/** Time from a request to the answer of a cloud store, milliseconds. */
const STORE_MS = [15, 30] as const

export class MeteredRun {
  readonly env: SimEnv
  readonly memory: MemoryStore
  readonly engine: StorageEngine
  readonly troubles: string[]
  /** Time from each append until the batch was durable, milliseconds. */
  readonly produceMs: number[] = []
  readonly journal: Journal
  readonly member: ClusterMember
  readonly #counts: Map<string, RequestCount>
  #countedFromMs = 0
  #isProducing = true

  private constructor(
    env: SimEnv,
    memory: MemoryStore,
    engine: StorageEngine,
    journal: Journal,
    member: ClusterMember,
    counts: Map<string, RequestCount>,
    troubles: string[],
  ) {
    this.env = env
    this.memory = memory
    this.engine = engine
    this.journal = journal
    this.member = member
    this.#counts = counts
    this.troubles = troubles
  }

  /** `sharesFiles`: see `EngineOptions`. */
  static async start(config: Config, sharesFiles?: boolean): Promise<MeteredRun> {
    const env = new SimEnv(1)
    const memory = new MemoryStore({ clock: env.clock })
    const counts = new Map<string, RequestCount>()
    const budget = writeBudget(config, noProviders)
    const observe = ({ cause, operation, bytes }: StoreObservation): void => {
      budget?.count({ cause, operation })
      const key = `${cause} ${operation}`
      const before = counts.get(key)
      counts.set(key, { cause, operation, requests: (before?.requests ?? 0) + 1, bytes: (before?.bytes ?? 0) + bytes })
    }
    const slow = new FaultyStore(memory, env, [{ delayMs: STORE_MS }])
    const store = new MeteredStore(slow, env.clock, observe)
    const parquet = new StandInParquet()
    const troubles: string[] = []
    const start = async (): Promise<MeteredRun> => {
      const journal = await Journal.open(store, env)
      const observer = { info: () => undefined, warn: (message: string) => void troubles.push(message) }
      const member = new ClusterMember({ env, store, journal, observer, options: memberOptions(config) })
      const engine = await member.join(
        {
          env,
          store,
          maintenanceStore: new MeteredStore(slow, env.clock, observe, 'maintenance'),
          journal,
          workers: parquet,
          checkpoints: new InlineCheckpointEngine(),
          recordJobs: inlineRecordJobs,
          coldReads: tableOf =>
            new TableReads({
              store: new MeteredStore(slow, env.clock, observe, 'reads'),
              parquet,
              tableOf,
              options: { cacheBytes: 0, compressionOf: () => 'none' },
            }),
          // The stand-in for Parquet has no columns.
          configOf: topic => logConfigOf({ 'bayou.value.format': 'bytes', ...topic.configs }, config),
          options: { ...engineOptions(config, budget), ...(sharesFiles !== undefined && { sharesFiles }) },
          observer: {
            lane: { segmentWritten: () => undefined, segmentRetried: () => undefined },
            flush: {
              flushed: () => undefined,
              trouble: ({ name }, message) => void troubles.push(`${name}: ${message}`),
              quarantined: topic => void troubles.push(`${topic}: quarantined`),
            },
            maintenance: {
              done: () => undefined,
              failed: (topic, job, cause) => void troubles.push(`${topic}: ${job}: ${String(cause)}`),
              warn: (topic, message) => void troubles.push(`${topic}: ${message}`),
            },
            ...observer,
          },
          onFenced: reason => void troubles.push(reason),
        },
        {},
      )
      return new MeteredRun(env, memory, engine, journal, member, counts, troubles)
    }
    return await env.run(start())
  }

  /** Creates topics with these producers, which go on until `stopProducing`. */
  async produce(name: string, { topics, partitions, everyMs, bytes }: Load): Promise<void> {
    const ids = Array.from({ length: topics }, () => this.env.uuid())
    await this.env.run(
      this.journal.append(() =>
        ids.map((id, n) => ({
          type: 'topic-created',
          topic: { id, name: `${name}-${n}`, partitions, configs: {}, location: `topics/${name}-${n}`, createdMs: 0, internal: false },
        })),
      ),
    )
    this.engine.syncTopics()
    const value = Buffer.alloc(bytes, 'x')
    for (const id of ids) {
      for (let partition = 0; partition < partitions; partition++) {
        const log = this.engine.partition(id, partition)!
        const send = (): void => {
          if (!this.#isProducing) return
          this.env.clock.schedule(everyMs * (0.5 + this.env.random()), send)
          void this.member.admit(this.env.clock.monotonic())
          const sentMs = this.env.nowMs
          const outcome = log.append(this.#batch(value), { origin: 'client' })
          if (outcome.kind !== 'appended') return void this.troubles.push(`append: ${outcome.kind}`)
          log.whenDurable(outcome.lastOffset, () => this.produceMs.push(this.env.nowMs - sentMs))
        }
        this.env.clock.schedule(everyMs * this.env.random(), send)
      }
    }
  }

  #batch(value: Uint8Array): Uint8Array {
    return encodeBatch({ baseOffset: 0, timestampType: CREATE_TIME, records: [{ timestamp: this.env.clock.now(), key: null, value }] })
  }

  stopProducing(): void {
    this.#isProducing = false
  }

  async pass(seconds: number): Promise<void> {
    await this.env.pass(seconds * 1000)
  }

  /** Forgets the requests so far. */
  count(): void {
    this.#counts.clear()
    this.produceMs.length = 0
    this.#countedFromMs = this.env.nowMs
  }

  /** What was used since `count`. */
  async usage(): Promise<Usage> {
    let storedBytes = 0
    for (const { bytes } of await this.objects()) storedBytes += bytes
    return { seconds: (this.env.nowMs - this.#countedFromMs) / 1000, requests: [...this.#counts.values()], storedBytes }
  }

  objects(prefix = '') {
    return this.memory.list(prefix, { limit: Infinity })
  }
}
