/**
 * Lifelines tell a broker that the process of a peer has ended. They are two idle connections with each peer, one opened by each side. The
 * operating system closes them when a process ends, and keeps them open while it is only busy or paused (ADR 14).
 */
import { isLive } from '../journal/cluster-state.ts'
import type { ClusterState, IncarnationRecord } from '../journal/cluster-state.ts'
import type { Incarnation } from '../types.ts'
import { peersOf } from './context.ts'
import type { Lifeline, LifelineEnd, MemberContext, Pulse } from './context.ts'

export interface LifelinesConfig extends MemberContext {
  /** Called after a lifeline has ended, unless its peer has said that it leaves. */
  readonly onLoss: (peer: Incarnation) => void
  /** Called when a peer is no longer lost. */
  readonly onRestored: (peer: Incarnation) => void
  /** Called when this broker has reached a peer for the first time. */
  readonly onReached: () => void
}

/** By then a crashed peer is usually fenced, so its successor at the same address gets no handshake that is meant for another key. */
const RECONNECT_MS = 2000
const RECONNECT_MS_MAX = 5000
/**
 * Usual upper bound for opening both lifelines with a new peer. The peer may have to read the journal first, which it does once a second.
 */
const GREETING_MS = 2000

/** The lifelines with one peer. */
class Pair {
  outgoing: Lifeline | null = null
  incoming: Lifeline | null = null
  /** How the last incoming lifeline ended. */
  end: LifelineEnd | null = null
  /** A lifeline has ended, and the two have not both been open since. */
  isLost = false
  wasIntact = false
  /** The two have become open since the last `takePulse`, which proves as much as a pulse. */
  isFresh = false
  isConnecting = false
  /** Whether an outgoing lifeline was ever open. Null until the first attempt has ended. */
  hasReached: boolean | null = null
  readonly over = new AbortController()
  readonly sinceMs: number

  constructor(sinceMs: number) {
    this.sinceMs = sinceMs
  }

  get isIntact(): boolean {
    return this.outgoing !== null && this.incoming !== null
  }
}

/** Returns the peers that accept connections, in ring order: first the incarnations after `own`, then those before it. */
export function listeningPeers(state: ClusterState, own: Incarnation): IncarnationRecord[] {
  return peersOf(state, own).filter(({ status }) => status !== 'starting')
}

export class Lifelines {
  readonly #deps: LifelinesConfig
  readonly #pairs = new Map<Incarnation, Pair>()
  #wasReached = false

  constructor(deps: LifelinesConfig) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => this.#pairs.keys().forEach(peer => this.#forget(peer)), { once: true })
  }

  /** The number of peers with which both lifelines are open. */
  get intactCount(): number {
    return [...this.#pairs.values()].filter(pair => pair.isIntact).length
  }

  /** Whether any peer has ever opened a lifeline to this broker. */
  get wasReached(): boolean {
    return this.#wasReached
  }

  /** Whether the first lifelines with a peer are being opened just now. */
  get isGreeting(): boolean {
    const sinceMs = this.#deps.env.clock.monotonic() - GREETING_MS
    return this.#pairs.values().some(pair => pair.sinceMs > sinceMs && !pair.wasIntact && pair.hasReached !== false)
  }

  /** Whether this broker has ever opened a lifeline to the peer. Null until its first try has ended. */
  hasReached(peer: Incarnation): boolean | null {
    return this.#pairs.get(peer)?.hasReached ?? null
  }

  isIntact(peer: Incarnation): boolean {
    return this.#pairs.get(peer)?.isIntact === true
  }

  wasIntact(peer: Incarnation): boolean {
    return this.#pairs.get(peer)?.wasIntact === true
  }

  /** Whether no lifeline with the peer was ever open. */
  isStranger(peer: Incarnation): boolean {
    const pair = this.#pairs.get(peer)
    return pair?.hasReached !== true && pair?.incoming === null && pair.end === null
  }

  /** Whether this broker's lifeline to the peer is open. */
  reaches(peer: Incarnation): boolean {
    return (this.#pairs.get(peer)?.outgoing ?? null) !== null
  }

  sendPulse(peer: Incarnation, pulse: Pulse): void {
    this.#pairs.get(peer)?.outgoing?.sendPulse(pulse)
  }

  /** Returns the peer's pulse since the last call, if there was one and both lifelines are open. */
  takePulse(peer: Incarnation): Pulse | null {
    const pair = this.#pairs.get(peer)
    if (pair?.isIntact !== true) return null
    const [pulse, isFresh] = [pair.incoming!.takePulse(), pair.isFresh]
    pair.isFresh = false
    return isFresh ? 'hearing' : pulse
  }

  /** Closes the lifelines with a peer, which are then opened again. */
  reopen(peer: Incarnation): void {
    const pair = this.#pairs.get(peer)
    for (const lifeline of [pair?.incoming, pair?.outgoing]) lifeline?.close(false)
  }

  /**
   * Whether both lifelines have ended as those of a dead process do. A firewall would reset them instead, and a proxy affects only one
   * direction.
   */
  isGone(peer: Incarnation): boolean {
    const pair = this.#pairs.get(peer)
    return pair?.wasIntact === true && pair.end === 'closed' && pair.incoming === null && pair.outgoing === null
  }

  /** The peers with which a lifeline has ended, and is not open again. */
  lost(): Incarnation[] {
    return [...this.#pairs].flatMap(([peer, { isLost }]) => (isLost ? [peer] : []))
  }

  /** To be called when the journal has new entries. */
  sync(): void {
    const { journal, incarnation, signal } = this.#deps
    const { state } = journal
    for (const peer of this.#pairs.keys()) if (!isLive(state, peer)) this.#forget(peer)
    if (signal.aborted || state.incarnations.get(incarnation)?.status === 'starting') return
    for (const peer of listeningPeers(state, incarnation)) void this.#connect(peer)
  }

  /** Takes a lifeline that a peer has opened. That peer accepts connections, even if this broker's journal state does not say so yet. */
  accept(peer: Incarnation, lifeline: Lifeline): void {
    const { journal, signal } = this.#deps
    if (signal.aborted || !isLive(journal.state, peer)) return lifeline.close(false)
    this.#wasReached = true
    void this.#hold(peer, this.#pairWith(peer), 'incoming', lifeline)
    void this.#connect(journal.state.incarnations.get(peer)!)
  }

  #pairWith(peer: Incarnation): Pair {
    return this.#pairs.getOrInsertComputed(peer, () => new Pair(this.#deps.env.clock.monotonic()))
  }

  /** Keeps the outgoing lifeline open, unless an earlier call does. */
  async #connect(peer: IncarnationRecord): Promise<void> {
    const { env, network, onReached } = this.#deps
    const pair = this.#pairWith(peer.incarnation)
    const { signal } = pair.over
    if (pair.isConnecting) return
    pair.isConnecting = true
    if (network === undefined) pair.hasReached = false
    for (let pauseMs = RECONNECT_MS; !signal.aborted && network !== undefined; pauseMs = Math.min(2 * pauseMs, RECONNECT_MS_MAX)) {
      const lifeline = await network.connect(peer, signal)
      if (signal.aborted) return lifeline?.close(false)
      const isFirst = pair.hasReached !== true
      pair.hasReached ||= lifeline !== null
      if (lifeline !== null) {
        if (isFirst) onReached()
        await this.#hold(peer.incarnation, pair, 'outgoing', lifeline)
        pauseMs = RECONNECT_MS
      }
      await env.clock.sleep(pauseMs, signal)
    }
  }

  /** Resolves when the lifeline has ended. */
  async #hold(peer: Incarnation, pair: Pair, side: 'incoming' | 'outgoing', lifeline: Lifeline): Promise<void> {
    pair[side]?.close(false)
    const wasOpen = pair[side] !== null
    pair[side] = lifeline
    pair.isFresh ||= pair.isIntact && !wasOpen
    pair.wasIntact ||= pair.isIntact
    if (pair.isLost && pair.isIntact) {
      pair.isLost = false
      this.#deps.onRestored(peer)
    }
    const end = await lifeline.ended
    if (pair[side] !== lifeline) return
    pair[side] = null
    if (end === 'left') pair.over.abort()
    if (pair.over.signal.aborted) return
    if (side === 'incoming') pair.end = end
    pair.isLost = true
    this.#deps.onLoss(peer)
  }

  #forget(peer: Incarnation): void {
    const { journal, incarnation } = this.#deps
    const { over, incoming, outgoing } = this.#pairs.get(peer)!
    this.#pairs.delete(peer)
    over.abort()
    for (const lifeline of [incoming, outgoing]) lifeline?.close(!isLive(journal.state, incarnation))
  }
}
