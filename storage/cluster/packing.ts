/**
 * Decides whether one broker, the home, leads all *free* bundles (docs/internals/CLUSTER.md, "Packing"): those that have a load, and no
 * assignment, rack or other shard of their topic. The cluster is then *packed*; otherwise it is *spread*. Each leader pays for the writes
 * of its own lane, so a small load is cheapest on one. No decision is stored: the leaders in the journal show the last one. The functions
 * are pure.
 */
import type { IncarnationRecord } from '../journal/cluster-state.ts'

/**
 * A cluster is spread once a sum over all brokers reaches its limit here. The limits are a small part of what one broker can serve, and can
 * take over in a second or two. A broker that was saturated by less traffic lowers that limit to its capacity.
 */
export const SPREAD_FROM = { traffic: 16 * 1024 * 1024, partitions: 8000 } as const
/** Below this share of both limits, a cluster is packed. In between it stays as it is. */
const LIGHT_SHARE = 0.5

/**
 * Marks a broker that takes part in packing, as an entry in the `host` of its incarnation. Earlier releases preserve that in their
 * snapshots of the journal, but would drop a separate field.
 */
export const packsMark = { packs: 'true' } as const

interface Member extends IncarnationRecord, Readonly<Record<'traffic' | 'partitions' | 'free' | 'capacity', number>> {}

/** `brokers`: all live brokers. `targets`: those that may be given bundles. */
interface Members<Broker> {
  readonly brokers: readonly Broker[]
  readonly targets: readonly Broker[]
}

export type Packing<Broker = Member> =
  /** The `refusing` brokers do not pack, and would take their share back. */
  | { readonly kind: 'off'; readonly refusing: readonly number[] }
  /** `trafficMax`: the present limit of the traffic. */
  | { readonly kind: 'spread'; readonly trafficMax: number }
  /** `gathering`: other brokers still lead bundles that belong to the home. */
  | { readonly kind: 'packed' | 'gathering'; readonly home: Broker }

export function packingOf<Broker extends Member>(loads: Members<Broker>): Packing<Broker> {
  const refusing = loads.brokers.filter(broker => !packs(broker)).map(({ brokerId }) => brokerId)
  if (refusing.length > 0) return { kind: 'off', refusing }
  const sumOf = (measure: keyof typeof SPREAD_FROM): number => loads.brokers.reduce((sum, broker) => sum + broker[measure], 0)
  const trafficMax = trafficMaxOf(loads.brokers)
  const share = Math.max(sumOf('traffic') / trafficMax, sumOf('partitions') / SPREAD_FROM.partitions)
  const isLight = share < LIGHT_SHARE
  const isPacked = !isScattered(loads)
  // Choosing the broker with the most bundles needs the fewest moves. Ties go to the newest one, which a rolling restart stops last.
  const [home] = loads.targets.toSorted((a, b) => b.free - a.free || b.partitions - a.partitions || b.incarnation - a.incarnation)
  if (home === undefined || !(isLight || (isPacked && share < 1))) return { kind: 'spread', trafficMax }
  return { kind: isPacked ? 'packed' : 'gathering', home }
}

/** The traffic from which a cluster with these brokers is spread. */
export function trafficMaxOf(brokers: readonly { readonly capacity?: number | undefined }[]): number {
  return Math.min(SPREAD_FROM.traffic, ...brokers.map(({ capacity = Infinity }) => capacity))
}

/** Whether the journal alone cannot tell that a cluster stays as it is: all brokers pack, and several lead free bundles. */
export function dependsOnTraffic(loads: Members<Member>): boolean {
  return loads.brokers.every(packs) && isScattered(loads)
}

function isScattered({ targets }: Members<Member>): boolean {
  return targets.filter(({ free }) => free > 0).length > 1
}

function packs({ host }: IncarnationRecord): boolean {
  return host['packs'] === packsMark.packs
}
