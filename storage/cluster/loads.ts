/**
 * The load of each broker: partitions according to the journal, and traffic according to heartbeats. Code that plans moves updates it with
 * each planned move (`shift`).
 */
import type { BundleId } from '../journal/cluster-changes.ts'
import { liveIncarnations } from '../journal/cluster-state.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { internalBundles, slotsOf } from '../journal/internal-bundles.ts'
import { partitionsOf, shardIdsOf } from '../journal/shards.ts'
import type { JournalState } from '../journal/state.ts'
import type { Incarnation } from '../types.ts'
import type { Traffic } from './heartbeat-object.ts'
import { packingOf } from './packing.ts'
import type { Packing } from './packing.ts'

/** The topic config that names the rack in which the leader should be. */
export const rackConfig = 'bayou.rack'

/**
 * `traffic` is in bytes per second. The partitions of internal topics lie on 64 slots, and an internal bundle is a range of them: `slots`
 * counts these, as a measure of the bundle's groups and transactional ids.
 */
export type Measure = 'partitions' | 'traffic' | 'slots'

export interface BundleLoad extends Readonly<Record<Measure, number>> {
  readonly id: BundleId
  readonly rack: string | undefined
  /** Set if its topic has several shards. */
  readonly isShard?: boolean
  /** Set if its topic is deleted and only waits to be purged. */
  readonly isDeleted?: true
}

export interface BrokerLoad extends IncarnationRecord, Record<Measure, number> {
  /**
   * How many of the bundles that it leads in the journal are free to move anywhere: they have partitions or slots, are not assigned to a
   * broker or a rack, and are not shards of a split topic.
   */
  free: number
  /** The traffic that saturates it; Infinity if that is unknown. */
  readonly capacity: number
}

export const weightless = { partitions: 0, traffic: 0, slots: 0, rack: undefined }

/**
 * Caches of `idleBundlesOf` and of the bundles with a rack. They outlast entries of the journal, because the loads of tens of thousands of
 * shards are summed up after each entry.
 */
const idleBundles = new WeakMap<TopicRecord, readonly BundleLoad[]>()
const rackedBundles = new WeakMap<JournalState['topics'], readonly BundleLoad[]>()

export class Loads {
  readonly state: JournalState
  /** All live brokers. */
  readonly brokers: readonly BrokerLoad[]
  /** The brokers that take bundles. */
  readonly targets: readonly BrokerLoad[]
  /** Whether the leaders are packed onto one home broker or spread over all. Computed before any planned move. */
  readonly packing: Packing<BrokerLoad>
  readonly #brokers: ReadonlyMap<Incarnation, BrokerLoad>
  readonly #leaders: JournalState['leaders']
  readonly #rates = new Map<BundleId, number>()
  readonly #led = new Map<Incarnation, { readonly broker: BrokerLoad | undefined; readonly bundles: BundleLoad[] }>()

  /** The `excluded` brokers are no targets. */
  constructor(state: JournalState, reports: ReadonlyMap<Incarnation, Traffic>, excluded: ReadonlySet<Incarnation>) {
    this.state = state
    this.#leaders = state.leaders
    const brokers = liveIncarnations(state).map(broker => ({
      ...broker,
      partitions: 0,
      slots: 0,
      free: 0,
      capacity: reports.get(broker.incarnation)?.capacity ?? Infinity,
      traffic: reports.get(broker.incarnation)?.rest ?? 0,
    }))
    this.brokers = brokers
    this.#brokers = new Map(brokers.map(broker => [broker.incarnation, broker]))
    this.targets = brokers.filter(({ status, incarnation }) => status === 'serving' && !excluded.has(incarnation))
    // After a move, the average traffic that the old leader reports for the bundle falls as that of the new one rises. Their sum is
    // right at all times.
    for (const { bundles } of reports.values()) for (const [id, rate] of bundles) this.#rates.set(id, (this.#rates.get(id) ?? 0) + rate)
    // The partitions of internal topics do not count: they are many, whether they are used or not.
    for (const id of internalBundles(this.#leaders)) {
      const { first, end } = slotsOf(this.#leaders, id)
      this.#add({ ...weightless, id, slots: end - first })
    }
    for (const topic of state.topics.values()) if (!topic.internal) for (const bundle of idleBundlesOf(topic)) this.#add(bundle)
    // Soft-deleted topics have no weight, but a drain moves them.
    for (const topic of state.softDeletedTopics.values()) for (const id of shardIdsOf(topic)) this.#add({ ...weightless, id })
    for (const topic of state.deletedTopics.values()) for (const id of shardIdsOf(topic)) this.#add({ ...weightless, id, isDeleted: true })
    this.packing = packingOf(this)
  }

  /** Undefined unless the incarnation is live. */
  of(incarnation: Incarnation): BrokerLoad | undefined {
    return this.#brokers.get(incarnation)
  }

  /** The bundles that an incarnation leads according to the journal, including deleted topics, heaviest first. */
  bundlesOf(incarnation: Incarnation): BundleLoad[] {
    return (this.#led.get(incarnation)?.bundles ?? []).toSorted((a, b) => b.traffic - a.traffic || b.partitions - a.partitions)
  }

  /** The targets that may lead a bundle: the broker to which it is assigned, else those in its rack, else all. */
  allowed({ id, rack }: BundleLoad): readonly BrokerLoad[] {
    const brokerId = this.state.assignments.get(id)
    const assigned = brokerId === undefined ? undefined : this.targets.find(target => target.brokerId === brokerId)
    return assigned === undefined ? this.allowedIn(rack) : [assigned]
  }

  /** The targets in a rack, or all targets if the rack has none. */
  allowedIn(rack: string | undefined): readonly BrokerLoad[] {
    const inRack = rack === undefined ? [] : this.targets.filter(target => target.rack === rack)
    return inRack.length > 0 ? inRack : this.targets
  }

  /** The home of the cluster, if it has one and the bundle belongs there. */
  homeOf(bundle: BundleLoad): BrokerLoad | undefined {
    const { packing } = this
    return 'home' in packing && bundle.isShard !== true && this.allowed(bundle).includes(packing.home) ? packing.home : undefined
  }

  /** The mean over the targets. */
  mean(measure: Measure): number {
    return this.targets.reduce((sum, target) => sum + target[measure], 0) / this.targets.length
  }

  /** Moves the load of a bundle from one broker's sums to another's. */
  shift(bundle: BundleLoad, from: BrokerLoad | undefined, to: BrokerLoad | undefined): void {
    if (from !== undefined) count(from, bundle, -1)
    if (to !== undefined) count(to, bundle, 1)
  }

  #add(idle: BundleLoad): void {
    const leader = this.#leaders.get(idle.id)?.leader
    if (leader === undefined) return
    const traffic = this.#rates.get(idle.id)
    const bundle = traffic === undefined ? idle : { ...idle, traffic }
    const led = this.#led.getOrInsertComputed(leader, () => ({ broker: this.of(leader), bundles: [] }))
    led.bundles.push(bundle)
    this.shift(bundle, undefined, led.broker)
    const isBound = bundle.isShard === true || bundle.rack !== undefined || this.state.assignments.has(bundle.id)
    if (led.broker !== undefined && !isBound && bundle.partitions + bundle.slots > 0) led.broker.free++
  }
}

/** False if all bundles that a broker leads may stay there. Far cheaper than `Loads`. Only for states that no longer change. */
export function mayLeadMisplaced({ incarnations, leaders, assignments, topics }: JournalState, own: Incarnation): boolean {
  const broker = incarnations.get(own)
  if (broker?.status !== 'serving') return true
  for (const [id, brokerId] of assignments) if (brokerId !== broker.brokerId && leaders.get(id)?.leader === own) return true
  const racked = rackedBundles.getOrInsertComputed(topics, () =>
    [...topics.values()].filter(({ configs }) => configs[rackConfig] !== undefined).flatMap(idleBundlesOf),
  )
  return racked.some(({ id, rack }) => rack !== broker.rack && leaders.get(id)?.leader === own)
}

function count(broker: BrokerLoad, { partitions, traffic, slots }: BundleLoad, sign: 1 | -1): void {
  broker.partitions += sign * partitions
  broker.traffic += sign * traffic
  broker.slots += sign * slots
}

/** The shards of a topic, without traffic. */
function idleBundlesOf(topic: TopicRecord): readonly BundleLoad[] {
  return idleBundles.getOrInsertComputed(topic, () =>
    shardIdsOf(topic).map((id, _, { length }) => {
      const { first, end } = partitionsOf(topic, id)
      return { ...weightless, id, partitions: end - first, rack: topic.configs[rackConfig], isShard: length > 1 }
    }),
  )
}
