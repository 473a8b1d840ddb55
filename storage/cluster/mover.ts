/** Moves bundles of this process to other brokers: at once if they must not stay, and from time to time for balance or cost. */
import type { LedBundles } from '../engine/led-bundles.ts'
import type { BundleId } from '../journal/cluster-changes.ts'
import { liveIncarnations } from '../journal/cluster-state.ts'
import { isInternalBundle } from '../journal/internal-bundles.ts'
import { storedTopicOfShard } from '../journal/soft-deleted-topics.ts'
import { Alarm } from '../tasks/alarm.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation, TopicId } from '../types.ts'
import { peersOf } from './context.ts'
import type { MemberContext, MoveReason } from './context.ts'
import { readPeerTraffic, totalOf } from './heartbeat-object.ts'
import type { Traffic } from './heartbeat-object.ts'
import { Loads, mayLeadMisplaced } from './loads.ts'
import { dependsOnTraffic, trafficMaxOf } from './packing.ts'
import { balancingMoves, busyFrom, gatheringMoves, requiredMoves } from './plans.ts'
import type { Move } from './plans.ts'

export interface MoverConfig extends MemberContext {
  readonly bundles: LedBundles
  readonly traffic: () => Traffic
  /** The brokers that must get no bundles. */
  readonly unfit: () => ReadonlySet<Incarnation>
}

/** A bundle that has arrived is not moved for balance during so many checks, unless a broker joins or the cluster loses its home. */
const RESTING_CHECKS = 10
/**
 * Bundles move to the cluster's home broker when the load has been light for so many checks, so that a pause of the traffic moves nothing.
 */
const LIGHT_CHECKS = 30
/** After a broker has joined, the others balance in so many turns, so that each sees the moves of those before it. */
const TURNS = 8
const NAMED_MAX = 10
/** Time for the requests of clients that were told of this coordinator just before it began to drain. */
const COORDINATOR_GRACE_MS = 250

const explanations: Readonly<Record<MoveReason, string>> = {
  drain: 'this broker drains',
  assignment: 'they are assigned to it',
  rack: 'it is in their rack',
  traffic: 'it has less traffic',
  partitions: 'it has fewer partitions',
  slots: 'it coordinates fewer groups',
  cost: 'one leader costs less, and the load is small',
}

export class Mover {
  readonly #deps: MoverConfig
  readonly #alarm: Alarm
  readonly #arrivedMs = new Map<BundleId, number>()
  #serving: readonly Incarnation[] = []
  #balanceAtMs = Infinity
  #reports: ReadonlyMap<Incarnation, Traffic> = new Map()
  /** The time since which all checks have found a light load on several brokers. */
  #lightSinceMs = Infinity
  /** False if the last check has found that the cluster has no home. */
  #mayHaveHome = true
  #balancedMs = -Infinity

  constructor(deps: MoverConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
  }

  /** The traffic that the last check of the balance has seen. */
  get reports(): ReadonlyMap<Incarnation, Traffic> {
    return this.#reports
  }

  /** To be called when a peer was reached for the first time. Only then does it count as joined. */
  peerReached(): void {
    this.#serving = []
    this.#alarm.ring()
  }

  /** Brings the next check of the balance forward if this broker alone has too much traffic for a cluster with a home. */
  checkLoad(): void {
    const { options, traffic } = this.#deps
    const soonestMs = this.#balancedMs + options.session.intervalMs
    if (!this.#mayHaveHome || this.#balanceAtMs <= soonestMs) return
    const own = traffic()
    if (totalOf(own) < trafficMaxOf([own])) return
    this.#balanceAtMs = soonestMs
    this.#alarm.ring()
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { env, journal, bundles, incarnation, options, unfit, observer, signal } = this.#deps
    journal.watch(() => this.#alarm.ring())
    bundles.watch((bundle, status) => {
      if (status === 'arriving') this.#arrivedMs.set(bundle, env.clock.monotonic())
      if (status === 'elsewhere') this.#arrivedMs.delete(bundle)
      if (status === 'serving') this.#alarm.ring()
    })
    while (!signal.aborted) {
      this.#noteJoins()
      let waitMs = Infinity
      try {
        if (this.#serving.some(other => other !== incarnation)) {
          await this.#step()
          // Check again periodically, because no journal entry says that an overdue broker is back.
          waitMs = Math.min(this.#balanceAtMs - env.clock.monotonic(), unfit().size > 0 ? options.session.intervalMs : Infinity)
        }
      } catch (err) {
        if (!signal.aborted) observer.warn('topics could not be moved to another broker yet', { err })
        waitMs = options.session.intervalMs
      }
      await this.#alarm.wait(waitMs)
    }
  }

  #noteJoins(): void {
    const { env, journal, incarnation, options } = this.#deps
    const before = new Set(this.#serving)
    this.#serving = liveIncarnations(journal.state).flatMap(broker => (broker.status === 'serving' ? [broker.incarnation] : []))
    if (options.balanceIntervalMs === undefined || this.#serving.every(broker => before.has(broker))) return
    this.#arrivedMs.clear()
    const turn = 1 + (this.#serving.indexOf(incarnation) % TURNS)
    this.#balanceAtMs = env.clock.monotonic() + (turn * options.session.intervalMs) / 2
  }

  /**
   * Plans and makes the moves that are due. Makes store requests only if the journal or this broker's traffic give a reason, so that their
   * number at rest does not grow with the cluster.
   */
  async #step(): Promise<void> {
    const { env, journal, incarnation, options, traffic, unfit } = this.#deps
    const balances = env.clock.monotonic() >= this.#balanceAtMs
    if (balances) {
      this.#balancedMs = env.clock.monotonic()
      this.#balanceAtMs = this.#balancedMs + options.balanceIntervalMs! * (0.75 + env.random() / 2)
    }
    const own = traffic()
    const isBusy = balances && totalOf(own) >= busyFrom(own)
    const reports = new Map([[incarnation, own]])
    const mayGather = balances && options.packs === true && dependsOnTraffic(new Loads(journal.state, reports, unfit()))
    if (!isBusy && !mayGather && this.#plan(reports, balances).length === 0) return balances ? this.#saw(reports) : undefined
    // All requests of a saturated broker are slow, until it has given bundles away.
    const patienceMs = isBusy && own.capacity !== undefined ? options.session.timeoutMs : options.session.intervalMs
    const isInformed = await within(env.clock, patienceMs, Promise.all([this.#readTraffic(reports), journal.poll()]))
    if (balances && isInformed !== undefined) this.#saw(reports)
    const moves = this.#plan(reports, balances && isInformed !== undefined)
    await Promise.all(
      Array.from(Map.groupBy(moves, ({ to, reason }) => `${to.incarnation} ${reason}`).values(), alike => this.#move(alike)),
    )
    // A plan has a limited size, so more may be left.
    if (balances && (moves.length > 0 || isInformed === undefined)) this.#balanceAtMs = env.clock.monotonic() + options.session.intervalMs
  }

  #saw(reports: ReadonlyMap<Incarnation, Traffic>): void {
    const { env, journal, options, unfit } = this.#deps
    if (options.packs !== true) return
    this.#reports = reports
    const { packing } = new Loads(journal.state, reports, unfit())
    if (this.#mayHaveHome && packing.kind === 'spread') this.#arrivedMs.clear()
    this.#mayHaveHome = 'home' in packing
    const isLight = packing.kind === 'gathering'
    this.#lightSinceMs = isLight ? Math.min(this.#lightSinceMs, env.clock.monotonic()) : Infinity
  }

  async #readTraffic(reports: Map<Incarnation, Traffic>): Promise<void> {
    const { store, journal, incarnation: own } = this.#deps
    await readPeerTraffic(store, peersOf(journal.state, own), reports)
  }

  #plan(reports: ReadonlyMap<Incarnation, Traffic>, balances: boolean): Move[] {
    const { env, journal, bundles, incarnation, options, unfit, signal } = this.#deps
    if (!balances && !mayLeadMisplaced(journal.state, incarnation)) return []
    const loads = new Loads(journal.state, reports, unfit())
    const own = loads.of(incarnation)
    if (own === undefined || signal.aborted) return []
    const served = loads.bundlesOf(incarnation).filter(({ id, isDeleted }) => isDeleted !== true && bundles.statusOf(id) === 'serving')
    const required = requiredMoves(loads, own, served)
    if (required.length > 0 || !balances) return required
    const restedMs = env.clock.monotonic() - RESTING_CHECKS * options.balanceIntervalMs!
    // A shard may have arrived to be joined with another one of its topic, which must not leave meanwhile.
    const topicOf = (id: BundleId): TopicId | BundleId => storedTopicOfShard(journal.state, id)?.id ?? id
    const resting = new Set(this.#arrivedMs.entries().flatMap(([id, arrivedMs]) => (arrivedMs > restedMs ? [topicOf(id)] : [])))
    const rested = served.filter(({ id }) => !resting.has(topicOf(id)))
    const hasBeenLight = env.clock.monotonic() - this.#lightSinceMs >= LIGHT_CHECKS * options.balanceIntervalMs!
    const gathering = loads.packing.kind === 'packed' || hasBeenLight ? gatheringMoves(loads, own, rested) : []
    return gathering.length > 0 ? gathering : balancingMoves(loads, own, rested)
  }

  /** All moves have the same target and reason. */
  async #move(moves: readonly Move[]): Promise<void> {
    const { env, journal, bundles, observer, signal } = this.#deps
    const { to, reason } = moves[0]!
    const ids = moves.map(({ bundle }) => bundle)
    const names = ids.slice(0, NAMED_MAX).map(id => storedTopicOfShard(journal.state, id)?.name ?? '(internal topics)')
    observer.info(`moving topics to broker ${to.brokerId}, because ${explanations[reason]}`, { count: ids.length, topics: names })
    if (reason === 'drain' && ids.some(isInternalBundle)) await env.clock.sleep(COORDINATOR_GRACE_MS, signal)
    await bundles.move(ids, to.incarnation)
    observer.moved?.(reason, ids.filter(id => journal.state.leaders.get(id)?.leader === to.incarnation).length)
  }
}
