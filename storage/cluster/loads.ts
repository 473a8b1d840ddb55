/** What each broker carries: partitions according to the journal, and traffic according to heartbeats. Plans change it as they grow. */
import type { BundleId } from '../journal/cluster-changes.ts'
import { liveIncarnations } from '../journal/cluster-state.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { partitionsOf, shardConfig, shardIdsOf } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import type { Incarnation } from '../types.ts'
import type { Traffic } from './heartbeat-object.ts'

/** The topic config that names the rack in which the leader should be. */
export const rackConfig = 'bayou.rack'

/** `traffic` is in bytes per second. */
export type Measure = 'partitions' | 'traffic'

export interface BundleLoad extends Readonly<Record<Measure, number>> {
  readonly id: BundleId
  readonly rack: string | undefined
}

export interface BrokerLoad extends IncarnationRecord, Record<Measure, number> {}

export class Loads {
  readonly state: JournalState
  /** The brokers that take bundles. */
  readonly targets: readonly BrokerLoad[]
  readonly #brokers: ReadonlyMap<Incarnation, BrokerLoad>
  readonly #rates = new Map<BundleId, number>()
  /** The split topics by shard. `topicOfShard` would be too slow for tens of thousands after each entry. */
  readonly #split = new Map<BundleId, TopicRecord>()

  /** The `excluded` brokers are no targets. */
  constructor(state: JournalState, reports: ReadonlyMap<Incarnation, Traffic>, excluded: ReadonlySet<Incarnation>) {
    this.state = state
    const brokers = liveIncarnations(state).map(broker => ({
      ...broker,
      partitions: 0,
      traffic: reports.get(broker.incarnation)?.rest ?? 0,
    }))
    this.#brokers = new Map(brokers.map(broker => [broker.incarnation, broker]))
    this.targets = brokers.filter(({ status, incarnation }) => status === 'serving' && !excluded.has(incarnation))
    // After a move, the average of the old leader falls as that of the new one rises. Their sum is right at all times.
    for (const { bundles } of reports.values()) for (const [id, rate] of bundles) this.#rates.set(id, (this.#rates.get(id) ?? 0) + rate)
    for (const topic of state.topics.values())
      if (topic.configs[shardConfig] !== undefined) for (const id of shardIdsOf(topic)) this.#split.set(id, topic)
    for (const [id, { leader }] of state.leaders) this.shift(this.#bundle(id), undefined, this.of(leader))
  }

  /** Undefined unless the incarnation is live. */
  of(incarnation: Incarnation): BrokerLoad | undefined {
    return this.#brokers.get(incarnation)
  }

  /** Undefined for the internal bundle and for a deleted topic. */
  topicOf(id: BundleId): TopicRecord | undefined {
    return this.state.topics.get(id) ?? this.#split.get(id)
  }

  /** What an incarnation leads according to the journal, deleted topics included. The heaviest bundle is the first. */
  bundlesOf(incarnation: Incarnation): BundleLoad[] {
    const bundles: BundleLoad[] = []
    for (const [id, { leader }] of this.state.leaders) if (leader === incarnation) bundles.push(this.#bundle(id))
    return bundles.sort((a, b) => b.traffic - a.traffic || b.partitions - a.partitions)
  }

  /** The targets that may lead a bundle: the broker to which it is assigned, else those in its rack, else all. */
  allowed({ id, rack }: BundleLoad): readonly BrokerLoad[] {
    const brokerId = this.state.assignments.get(id)
    const assigned = brokerId === undefined ? undefined : this.targets.find(target => target.brokerId === brokerId)
    if (assigned !== undefined) return [assigned]
    const inRack = rack === undefined ? [] : this.targets.filter(target => target.rack === rack)
    return inRack.length > 0 ? inRack : this.targets
  }

  /** The mean over the targets. */
  mean(measure: Measure): number {
    return this.targets.reduce((sum, target) => sum + target[measure], 0) / this.targets.length
  }

  /** Counts a bundle for another broker. */
  shift(bundle: BundleLoad, from: BrokerLoad | undefined, to: BrokerLoad | undefined): void {
    for (const measure of ['partitions', 'traffic'] as const) {
      if (from !== undefined) from[measure] -= bundle[measure]
      if (to !== undefined) to[measure] += bundle[measure]
    }
  }

  /** The partitions of internal topics do not count: they are many, whether they are used or not. */
  #bundle(id: BundleId): BundleLoad {
    const topic = this.topicOf(id)
    const { first, end } = topic === undefined ? { first: 0, end: 0 } : partitionsOf(topic, id)
    return { id, partitions: end - first, traffic: this.#rates.get(id) ?? 0, rack: topic?.configs[rackConfig] }
  }
}
