/** The options, dependencies and context shared by the parts of a `ClusterMember`, which makes a broker one of several. */
import type { EngineObserver } from '../engine/engine-dependencies.ts'
import type { Env } from '../env.ts'
import type { Session } from '../journal/cluster-changes.ts'
import { liveIncarnations } from '../journal/cluster-state.ts'
import type { ClusterState, IncarnationRecord } from '../journal/cluster-state.ts'
import type { Journal } from '../journal/journal.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { Incarnation } from '../types.ts'

export interface MemberOptions {
  readonly session: Session
  /** Interval of the check whether this broker has more than its share of the load. Absent if load is no reason for a move. */
  readonly balanceIntervalMs?: number
  /** Set if each leader costs money, so that a single broker should lead a small load. Needs `balanceIntervalMs`. */
  readonly packs?: boolean
  /** A lone broker that has had no request for so long stops polling the journal. Absent if it never does. */
  readonly idleAfterMs?: number
  /** Minimum time between two writes of one object, if the store has such a limit. */
  readonly overwriteMs?: number
}

export type MoveReason = 'drain' | 'assignment' | 'rack' | 'traffic' | 'partitions' | 'slots' | 'cost'

export interface MemberObserver extends Pick<EngineObserver, 'info' | 'warn'> {
  /** This broker has given bundles to another one. */
  moved?(reason: MoveReason, bundles: number): void
  /** This broker has fenced a silent one. */
  fencedSilent?(broker: IncarnationRecord): void
  /** This broker has fenced one whose process has ended. */
  fencedCrashed?(broker: IncarnationRecord): void
}

/**
 * `closed`: an orderly close, as the peer's operating system does when the process ends. `broken`: reset, or timed out. `left`: the peer is
 * no longer live, and said so.
 */
export type LifelineEnd = 'closed' | 'broken' | 'left'

/** A sign of life on a lifeline. It says whether its sender gets the pulses of the receiver. */
export type Pulse = 'hearing' | 'deaf'

/** How requests reach a peer. `reconnecting`: over the network, but the present connections may be dead. */
export type PeerRoute = 'direct' | 'reconnecting' | 'store'

/** A connection with a peer that only shows whether its process exists, and whether the network reaches it. */
export interface Lifeline {
  readonly ended: Promise<LifelineEnd>
  /** Only for the end that has opened the lifeline. */
  sendPulse(pulse: Pulse): void
  /** Returns the pulse that has arrived since the last call, if any. Among several, `hearing` counts. */
  takePulse(): Pulse | null
  close(isLeaving: boolean): void
}

/** The methods never reject. */
export interface PeerNetwork {
  /** Resolves when the peer has passed the lifeline to its `ClusterMember.acceptLifeline`, or to null if that fails or the signal aborts. */
  connect(to: IncarnationRecord, signal: AbortSignal): Promise<Lifeline | null>
  /** Whether all addresses that peers use for a broker refuse a connection, or have a proxy that closes it before the handshake. */
  refuses(broker: IncarnationRecord): Promise<boolean>
  /** Called when the route to a peer changes. It is `direct` at first. */
  route(to: IncarnationRecord, route: PeerRoute): void
}

export interface MemberDependencies {
  readonly env: Env
  readonly store: ObjectStore
  /** As in `EngineDependencies`. */
  readonly locksKeys?: (() => boolean) | undefined
  readonly journal: Journal
  readonly options: MemberOptions
  readonly observer: MemberObserver
  /** Makes a possibly idle broker read the journal, by causing a call of its `ClusterMember.connected`. Must not throw. */
  readonly wake?: (broker: IncarnationRecord) => void
  /** Returns whether the threads of the process have had no time to spare since the last call. */
  readonly areThreadsBusy?: () => boolean
  /** Without it, a crash is noticed only as silence. */
  readonly network?: PeerNetwork
}

export interface MemberContext extends MemberDependencies {
  readonly incarnation: Incarnation
  /** Aborts when this process is fenced or has stopped. */
  readonly signal: AbortSignal
}

/** The other live incarnations as a ring: first those after `own`, then those before it. */
export function peersOf(state: ClusterState, own: Incarnation): IncarnationRecord[] {
  const live = liveIncarnations(state)
  return [...live.filter(({ incarnation }) => incarnation > own), ...live.filter(({ incarnation }) => incarnation < own)]
}
