/**
 * Decides which broker should lead a bundle (docs/internals/CLUSTER.md, "Heartbeats and balance"). Each function applies its plan to
 * `loads`. *Targets* are the brokers that take bundles. The `slots` of an internal bundle measure its share of all groups and transactional
 * ids.
 */
import type { BundleId } from '../journal/cluster-changes.ts'
import { SLOTS } from '../journal/internal-bundles.ts'
import type { Incarnation } from '../types.ts'
import type { MoveReason } from './context.ts'
import type { BrokerLoad, BundleLoad, Loads, Measure } from './loads.ts'

export interface Move {
  readonly bundle: BundleId
  readonly to: BrokerLoad
  readonly reason: MoveReason
}

const BUSY_BROKER = 1024 * 1024
/** Bytes per second below which a bundle counts by its partitions alone. */
const BUSY_BUNDLE = 4 * 1024
/** Differences between two brokers below this share of the mean are left as they are. */
const TOLERANCE: Readonly<Record<Measure, number>> = { partitions: 0.2, traffic: 0.4, slots: 0.2 }
/** A bundle moves only if its load is at most this share of the difference, so that noise cannot make moving it back look better. */
const GAP_SHARE_MAX = 0.75
/** Bundles in one plan. It bounds the size of journal entries and transfers, and the time for which producers wait. */
const MOVES_MAX = 500
/** All brokers share the take-over of more bundles than this, also in a packed cluster, because clients wait for it. */
const HOME_TAKES_MAX = 16
/**
 * A bundle with this many hops stays until it is settled, unless its broker drains. Each hop keeps a transfer and segments, and each move
 * delays the settling. The limit for racks is lower, because any user who may configure a topic can change its rack; assignments come from
 * administrators.
 */
const HOPS_MAX = { rack: 8, assignment: 128 }

/** Bytes per second below which a broker gives nothing away because of traffic. */
export function busyFrom({ capacity = Infinity }: { readonly capacity?: number | undefined }): number {
  return Math.min(BUSY_BROKER, capacity)
}

/** Assigns a bundle to the home of a packed cluster if it belongs there, and otherwise like `spread`. */
export function place(loads: Loads, bundle: BundleLoad, from?: BrokerLoad): BrokerLoad | undefined {
  const home = loads.homeOf(bundle)
  if (home === undefined) return spread(loads, bundle, from)
  loads.shift(bundle, from, home)
  return home
}

/** Assigns a bundle to the least loaded broker that may lead it. Returns undefined if there is none. */
export function spread(loads: Loads, bundle: BundleLoad, from?: BrokerLoad): BrokerLoad | undefined {
  const to = least(loads.allowed(bundle), isOneOfCoordinators(bundle) ? 'slots' : bundle.traffic >= BUSY_BUNDLE ? 'traffic' : 'partitions')
  if (to !== undefined) loads.shift(bundle, from, to)
  return to
}

/** The field `to` of `incarnation-fenced`: a successor for each bundle, or all targets in turn if the bundles are many. */
export function successorsOf(loads: Loads, dead: Incarnation): Incarnation[] {
  const bundles = loads.bundlesOf(dead)
  // Racks and assignments are ignored here: a successor later moves on the bundles that must not stay with it.
  if (bundles.length > MOVES_MAX || loads.targets.length <= 1) return loads.targets.map(({ incarnation }) => incarnation)
  const choose = bundles.length > HOME_TAKES_MAX ? spread : place
  const successors = new Map(bundles.map(bundle => [bundle.id, choose(loads, bundle)!.incarnation]))
  return [...successors.keys()].sort().map(id => successors.get(id)!)
}

/** The moves of bundles that must not stay: all if `own` drains, else those that belong to another broker or rack. */
export function requiredMoves(loads: Loads, own: BrokerLoad, bundles: readonly BundleLoad[]): Move[] {
  const moves: Move[] = []
  for (const bundle of bundles) {
    const allowed = loads.allowed(bundle)
    if (allowed.length === 0 || allowed.includes(own)) continue
    const reason =
      own.status === 'draining' ? 'drain' : loads.state.assignments.get(bundle.id) === allowed[0]!.brokerId ? 'assignment' : 'rack'
    if (reason !== 'drain' && loads.state.leaders.get(bundle.id)!.hops.length >= HOPS_MAX[reason]) continue
    const to = place(loads, bundle, own)!
    if (moves.push({ bundle: bundle.id, to, reason }) === MOVES_MAX) break
  }
  return moves
}

/** The moves of bundles that belong to the home of the cluster. */
export function gatheringMoves(loads: Loads, own: BrokerLoad, bundles: readonly BundleLoad[]): Move[] {
  const away = bundles.filter(bundle => bundle.partitions + bundle.slots > 0 && (loads.homeOf(bundle) ?? own) !== own)
  return away.slice(0, MOVES_MAX).map(bundle => ({ bundle: bundle.id, to: place(loads, bundle, own)!, reason: 'cost' }))
}

/**
 * The moves that bring `own` down to the mean, first for traffic and then for partitions and slots. Balancing terminates, because each move
 * narrows the difference between two brokers, and no move for partitions or slots gives its target a reason to move for traffic. Internal
 * topics that are not spread stay, because their move interrupts all groups. Bundles that belong to the home of the cluster neither move
 * nor count.
 */
export function balancingMoves(loads: Loads, own: BrokerLoad, movable: readonly BundleLoad[]): Move[] {
  const isPacked = (bundle: BundleLoad): boolean => loads.homeOf(bundle) !== undefined
  for (const broker of 'home' in loads.packing ? loads.targets : [])
    for (const bundle of loads.bundlesOf(broker.incarnation).filter(isPacked)) loads.shift(bundle, broker, undefined)
  const bundles = movable.filter(bundle => !isPacked(bundle))
  const moves = new Map<BundleId, Move>()
  const shed = (measure: Measure, accepts: (to: BrokerLoad, bundle: BundleLoad) => boolean): void => {
    const mean = loads.mean(measure)
    if (loads.targets.every(to => own[measure] - to[measure] <= TOLERANCE[measure] * mean)) return
    for (const bundle of bundles.toSorted((a, b) => b[measure] - a[measure] || a.traffic - b.traffic)) {
      if (own[measure] <= mean || moves.size === MOVES_MAX) return
      if ((bundle.slots > 0 && !isOneOfCoordinators(bundle)) || bundle[measure] === 0 || moves.has(bundle.id)) continue
      const fits = (to: BrokerLoad): boolean => bundle[measure] <= GAP_SHARE_MAX * (own[measure] - to[measure]) && accepts(to, bundle)
      const to = least(loads.allowed(bundle).filter(fits), measure)
      if (to === undefined) continue
      loads.shift(bundle, own, to)
      moves.set(bundle.id, { bundle: bundle.id, to, reason: measure })
    }
  }
  if (own.traffic >= busyFrom(own)) shed('traffic', (_, { traffic }) => traffic >= BUSY_BUNDLE)
  const meanTraffic = loads.mean('traffic')
  const trafficMax = (to: BrokerLoad): number => Math.max(GAP_SHARE_MAX * busyFrom(to), meanTraffic)
  for (const measure of ['partitions', 'slots'] as const)
    shed(measure, (to, { traffic }) => traffic < BUSY_BUNDLE || to.traffic + traffic <= trafficMax(to))
  return [...moves.values()]
}

function isOneOfCoordinators({ slots }: BundleLoad): boolean {
  return slots > 0 && slots < SLOTS
}

/** The broker with the least `measure`. Ties go to the one with fewer partitions, and then to the oldest. */
function least(brokers: readonly BrokerLoad[], measure: Measure): BrokerLoad | undefined {
  let best = brokers[0]
  for (const broker of brokers) if ((broker[measure] - best![measure] || broker.partitions - best!.partitions) < 0) best = broker
  return best
}
