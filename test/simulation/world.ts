/** Everything that a run consists of: the disk, the brokers, the clients, and the errors found so far. */
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { EngineDependencies } from '../../storage/engine/engine-dependencies.ts'
import type { JournalTrimOptions } from '../../storage/journal/trimmer.ts'
import type { FaultRule } from '../support/faulty-store.ts'
import { newLocation } from '../../storage/journal/locations.ts'
import { InlineParquet } from '../../storage/parquet/inline-parquet.ts'
import { Disk } from './disk.ts'
import type { LanePlaces } from './lane-places.ts'
import { TopicLedger } from './ledger.ts'
import type { PartitionLedger } from './ledger.ts'
import { SimBroker } from './sim-broker.ts'
import type { BrokerSettings } from './sim-broker.ts'
import { SimEnv } from './sim-env.ts'
import { StandInParquet } from './stand-in-parquet.ts'

export type SimulatedParquet = EngineDependencies['workers']

/** One for all runs: their working memory is large, and they keep nothing between two calls. */
const realParquet = new InlineParquet()
const standIn = new StandInParquet()

export class World {
  readonly env: SimEnv
  readonly disk: Disk
  readonly brokers: SimBroker[] = []
  readonly topics: TopicLedger[] = []
  readonly violations: string[] = []
  readonly counts: Record<string, number> = {}
  /** Clients make nothing new and end when everything is settled. */
  draining = false
  /** Another program deletes objects of the lanes: acknowledged records may be lost, and logs may have gaps. */
  isDamaged = false
  /** If set, each broker has its lane in one of several stores. */
  lanePlaces: LanePlaces | null = null
  /** If set, the brokers trim the journal. */
  journalTrim: (JournalTrimOptions & { readonly trustMs: number }) | null = null
  readonly tracing: boolean
  readonly #onTrace: ((line: string) => void) | undefined
  #hash = 0
  #producerIds = 0

  /** Saves time on what does not bear on the order of events: no real Parquet, no compression, no hash, fewer empty fetches. */
  readonly isLight: boolean
  readonly parquet: SimulatedParquet
  /** In the other runs, topics have tables as earlier versions created them. */
  readonly sharesFiles: boolean

  constructor(seed: number, onTrace?: (line: string) => void, isLight = false) {
    this.isLight = isLight
    this.env = new SimEnv(seed)
    this.parquet = seed % 3 === 0 && !isLight ? realParquet : standIn
    this.sharesFiles = seed % 4 !== 0
    this.#onTrace = onTrace
    this.tracing = onTrace !== undefined
    this.disk = new Disk(
      this.env.clock,
      what => {
        // The disk expects that the objects that it saw are there.
        if (!this.isDamaged || !what.startsWith('P5')) this.fail(what)
      },
      line => this.note(line),
      what => this.count(what),
    )
  }

  /** Equal for two runs that did the same in the same order at the same virtual time. */
  get hash(): number {
    return this.#hash
  }

  fail(what: string): void {
    this.note(`VIOLATION ${what}`)
    if (this.violations.length < 20) this.violations.push(`at ${Math.round(this.env.nowMs)} ms: ${what}`)
  }

  /** Part of the run's hash. */
  note(line: string): void {
    if (!this.isLight) this.#hash = crc32c(Buffer.from(`${this.env.nowMs} ${line}\n`), this.#hash)
    this.trace(line)
  }

  trace(line: string): void {
    this.#onTrace?.(`${this.env.nowMs.toFixed(2).padStart(10)} ${line}`)
  }

  count(what: string, n = 1): void {
    this.counts[what] = (this.counts[what] ?? 0) + n
  }

  startBroker(settings: BrokerSettings, rules: readonly FaultRule[]): SimBroker {
    const broker = new SimBroker(this, `broker${this.brokers.length + 1}`, settings, rules)
    this.brokers.push(broker)
    this.count('brokers')
    return broker
  }

  /** The newest broker that serves. */
  leader(_partition?: PartitionLedger): SimBroker | null {
    return this.brokers.findLast(broker => broker.serving) ?? null
  }

  /** The broker that a client connects to: the newest one, or sometimes one that has not noticed its end. */
  contact(_partition: PartitionLedger): SimBroker | null {
    const open = this.brokers.filter(broker => broker.serving)
    return open[this.env.oneIn(6) ? this.env.below(open.length) : open.length - 1] ?? null
  }

  /** The time between two requests of a producer. */
  pause(ms: number): Promise<void> {
    return this.env.clock.sleep(ms)
  }

  nextProducerId(): number {
    return this.#producerIds++
  }

  /** Creates a topic with patience; its ledger is there before a client can use it. */
  async createTopic(name: string, partitions: number, configs: Readonly<Record<string, string>>): Promise<TopicLedger> {
    const id = this.env.uuid()
    const internal = name.startsWith('__')
    while (!this.disk.topics.has(id)) {
      const leader = this.leader()
      const change = leader?.change(state => {
        if (state.topics.has(id) || this.disk.topics.has(id) || state.topicIdsByName.has(name)) return { kind: 'refused', reason: 'there' }
        const topic = {
          id,
          name,
          partitions,
          configs,
          location: newLocation(state, name, id),
          createdMs: this.env.clock.now(),
          internal,
        }
        return [{ type: 'topic-created', topic, leader: leader.engine!.incarnation }]
      })
      await Promise.race([change, this.env.clock.sleep(200)])
      await this.env.clock.sleep(5)
    }
    const { location } = this.disk.topics.get(id)!
    const record = { id, name, partitions, configs, location, createdMs: this.env.clock.now(), internal }
    const ledger = new TopicLedger(record, what => this.fail(what))
    this.topics.push(ledger)
    return ledger
  }

  /** Returns the new partitions; none if the topic is deleted first. */
  async addPartitions(topic: TopicLedger, count: number): Promise<PartitionLedger[]> {
    const { id } = topic.record
    const partitions = topic.partitions.length + count
    while (this.disk.journal.topics.get(id)?.partitions !== partitions) {
      if (topic.deleteRequested) return []
      const change = this.leader()?.change(state =>
        (state.topics.get(id)?.partitions ?? Infinity) < partitions ? [{ type: 'partitions-created', id, partitions }] : [],
      )
      await Promise.race([change, this.env.clock.sleep(200)])
      await this.env.clock.sleep(5)
    }
    this.count('topics with added partitions')
    return topic.growTo(partitions)
  }

  async deleteTopic(topic: TopicLedger): Promise<void> {
    const { id } = topic.record
    topic.deleteRequested = true
    this.count('topics deleted')
    while (this.disk.topics.get(id)?.deleted !== true) {
      const change = this.leader()?.change(state =>
        state.topics.has(id) ? [{ type: 'topic-deleted', id }] : { kind: 'refused', reason: 'gone' },
      )
      await Promise.race([change, this.env.clock.sleep(200)])
      await this.env.clock.sleep(5)
    }
  }

  /** Waits until `test` says true; a violation after `limitMs`. */
  async until(what: string, limitMs: number, test: () => boolean): Promise<boolean> {
    const endMs = this.env.nowMs + limitMs
    while (!test()) {
      if (this.env.nowMs > endMs) {
        this.fail(`liveness: ${what} took more than ${limitMs} ms`)
        return false
      }
      await this.env.clock.sleep(20)
    }
    return true
  }
}
