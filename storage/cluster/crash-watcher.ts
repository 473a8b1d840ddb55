/**
 * Fences a broker whose process has ended, without waiting for its session timeout (docs/internals/CLUSTER.md, "Crashes"). In any doubt it
 * leaves the broker to `watcher.ts`, which waits until heartbeats are overdue. A wrong verdict costs availability, never data.
 *
 * A *lifeline* is an idle connection with a peer, which the operating system closes when the peer's process ends. A peer whose lifelines
 * have closed is a *suspect*. The *witness* is the broker whose heartbeat must confirm that it has lost the suspect too.
 */
import { isLive } from '../journal/cluster-state.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation } from '../types.ts'
import type { MemberContext } from './context.ts'
import { fence } from './fence.ts'
import { lostIn, readHeartbeat, readPeerTraffic } from './heartbeat-object.ts'
import type { Traffic } from './heartbeat-object.ts'
import { Lifelines, listeningPeers } from './lifelines.ts'
import type { LifelinesConfig } from './lifelines.ts'
import { Loads } from './loads.ts'

export interface CrashWatcherConfig extends MemberContext, Pick<LifelinesConfig, 'onReached'> {
  /** Writes this broker's heartbeat, which names the peers that are `lost`. */
  readonly renew: () => Promise<boolean>
  readonly traffic: () => Traffic
  /** The brokers that must get no bundles. */
  readonly unfit: () => ReadonlySet<Incarnation>
}

/**
 * Minimum time for a suspect to answer with a heartbeat, beyond the pause that the store demands between two writes of one object
 * (`overwriteMs`). The suspect gets twice the time that the witness took, if that is more.
 */
const ANSWER_MS = 400
/** The answer is written again after this time, because the first write may hang, or be overtaken by an older heartbeat. */
const REPEAT_MS = 200
/** The first pause between two checks of a witness or a port. A process that ends closes its listener a moment after some connections. */
const CHECK_MS = 25
/** The longest time for which a peer stays in `CrashWatcher.expected`, that is, for which its fencing is awaited. */
const EXPECTED_MS = 1500

export class CrashWatcher {
  readonly lifelines: Lifelines
  /** Monotonic time at which a lifeline last ended unannounced. */
  lostAtMs = -Infinity
  readonly #deps: CrashWatcherConfig
  /** A token for each running `#judge` call, by suspect. A call whose token was removed ends without a verdict. */
  readonly #trials = new Map<Incarnation, symbol>()
  readonly #expected = new Map<Incarnation, Promise<void>>()
  #answered: readonly Incarnation[] = []

  constructor(deps: CrashWatcherConfig) {
    this.#deps = deps
    this.lifelines = new Lifelines({ ...deps, onLoss: peer => this.#onLoss(peer), onRestored: peer => this.#onRestored(peer) })
  }

  /** The peers that seem to have crashed just now. Each promise resolves when its peer is fenced, or when that is no longer expected. */
  get expected(): ReadonlyMap<Incarnation, Promise<void>> {
    return this.#expected
  }

  #onLoss(peer: Incarnation): void {
    const { env, journal, incarnation } = this.#deps
    this.lostAtMs = env.clock.monotonic()
    if (!this.#answered.includes(peer)) void this.#answer()
    const gone = listeningPeers(journal.state, incarnation).filter(one => this.lifelines.isGone(one.incarnation))
    for (const suspect of gone) {
      const other = suspect.incarnation
      if (other === peer && !this.#expected.has(other) && this.#witnessOf(other) !== null)
        this.#expected.set(
          other,
          this.#expect(suspect).finally(() => this.#expected.delete(other)),
        )
      if (this.#trials.has(other) || !this.#isJudgeOf(other)) continue
      const trial = Symbol()
      const isOpen = (): boolean => this.#trials.get(other) === trial
      this.#trials.set(other, trial)
      void this.#judge(suspect, () => isOpen() && this.#isJudgeOf(other)).finally(() => isOpen() && this.#trials.delete(other))
    }
  }

  #onRestored(peer: Incarnation): void {
    this.#trials.delete(peer)
    void this.#answer()
  }

  /**
   * Writes heartbeats that show the lost peers that this broker is alive, and tell the others which peers it has lost. Losses at the same
   * time share the writes.
   */
  async #answer(): Promise<void> {
    const { env, renew, signal } = this.#deps
    const answered = (this.#answered = this.lifelines.lost())
    void renew()
    await env.clock.sleep(REPEAT_MS, signal)
    if (this.#answered !== answered) return
    this.#answered = []
    await renew()
  }

  /**
   * The broker that must confirm the loss: the next peer whose lifelines are intact, or this broker in a cluster of two. Null if this
   * broker may be the one that is cut off.
   */
  #witnessOf(suspect: Incarnation): Incarnation | null {
    const { journal, incarnation } = this.#deps
    const others = listeningPeers(journal.state, incarnation).filter(peer => peer.incarnation !== suspect)
    return others.length === 0 ? incarnation : (others.find(peer => this.lifelines.isIntact(peer.incarnation))?.incarnation ?? null)
  }

  /** A suspect is judged by the nearest broker before it in the ring. */
  #isJudgeOf(suspect: Incarnation): boolean {
    const { journal, incarnation, signal } = this.#deps
    const ring = listeningPeers(journal.state, incarnation).map(peer => peer.incarnation)
    const first = ring.find(peer => peer === suspect || this.lifelines.isIntact(peer))
    return !signal.aborted && first === suspect && this.lifelines.isGone(suspect) && this.#witnessOf(suspect) !== null
  }

  async #expect(suspect: IncarnationRecord): Promise<void> {
    const { env, journal, signal } = this.#deps
    const { promise, resolve } = Promise.withResolvers<void>()
    const unwatch = journal.watch(() => isLive(journal.state, suspect.incarnation) || resolve())
    void env.clock.sleep(2 * CHECK_MS, signal).then(async () => (await this.#refuses(suspect)) || resolve())
    await within(env.clock, EXPECTED_MS, promise, signal)
    unwatch()
  }

  async #judge(suspect: IncarnationRecord, isJudge: () => boolean): Promise<void> {
    const { env, store, journal, incarnation: own, options, traffic, unfit, observer, signal } = this.#deps
    const { incarnation, brokerId } = suspect
    const startedMs = env.clock.monotonic()
    const passedMs = (): number => env.clock.monotonic() - startedMs
    const isDue = (): boolean => isJudge() && passedMs() < (suspect.session ?? options.session).timeoutMs
    const comesTrue = async (check: () => Promise<boolean>): Promise<boolean> => {
      for (let pauseMs = CHECK_MS; isDue(); pauseMs *= 1.5) {
        if (await check()) return true
        await env.clock.sleep(pauseMs, signal)
      }
      return false
    }
    // If this broker's own addresses refuse connections too, then proxies or the network refuse them for live brokers.
    const isRefusedToo = (): Promise<boolean> => this.#refuses(journal.state.incarnations.get(own)!)
    const isWitnessed = async (): Promise<boolean> =>
      lostIn((await this.#heartbeatOf(this.#witnessOf(incarnation)!)) ?? null).includes(incarnation)
    const [isOwnFault, hasWitness] = await Promise.all([isRefusedToo(), comesTrue(isWitnessed)])
    if (isOwnFault || !hasWitness) return

    const leftMs = Math.max(ANSWER_MS + (options.overwriteMs ?? 0) - passedMs(), passedMs())
    const reports = new Map([[own, traffic()]])
    const [before] = await Promise.all([
      this.#heartbeatOf(incarnation),
      within(env.clock, leftMs, readPeerTraffic(store, listeningPeers(journal.state, own), reports), signal),
      env.clock.sleep(leftMs, signal),
    ])
    if (before === undefined || lostIn(before).includes(own)) return
    if (!(await comesTrue(() => this.#refuses(suspect)))) return
    const [after, isRefusedNow] = await Promise.all([this.#heartbeatOf(incarnation), isRefusedToo()])
    if (after !== before || isRefusedNow) return

    const excluded = (): Set<Incarnation> => new Set([...unfit(), ...this.lifelines.lost().filter(peer => this.lifelines.isGone(peer))])
    try {
      if (!(await fence(this.#deps, incarnation, state => (isJudge() ? new Loads(state, reports, excluded()) : null)))) return
      observer.fencedCrashed?.(suspect)
      observer.warn(`broker ${brokerId} has crashed; the other brokers take over its topics`, {
        incarnation,
        millis: Math.round(passedMs()),
      })
    } catch (err) {
      observer.warn('a broker without a heartbeat could not be fenced yet', { nodeId: brokerId, err })
    }
  }

  async #refuses(broker: IncarnationRecord): Promise<boolean> {
    const { network, signal } = this.#deps
    return !signal.aborted && (await network?.refuses(broker)) === true
  }

  /** Returns undefined if the heartbeat could not be read. */
  #heartbeatOf(broker: Incarnation): Promise<string | null | undefined> {
    const { env, store, options, signal } = this.#deps
    return within(env.clock, options.session.timeoutMs, readHeartbeat(store, broker), signal)
  }
}
