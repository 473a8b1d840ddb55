/**
 * Finds brokers whose heartbeat has stopped, and fences them in the journal. A broker watches the next one in the ring. While that one is
 * overdue it watches the others, too, because they may have died together with their watchers.
 *
 * Silence is measured on the watcher's monotonic clock, against the session of the watched broker. Only time in which the watcher ran and
 * could read and write the store counts, and on a slow store it counts more slowly. A wrong verdict costs availability, never data.
 *
 * A broker is *stuck* if it still writes heartbeats, but cannot write its lane or read the journal. Its heartbeat says so, and it is fenced
 * only by a watcher whose *trials*, test requests to the store, show that it can do better (`trial.ts`).
 */
import type { Session } from '../journal/cluster-changes.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import { Alarm } from '../tasks/alarm.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation } from '../types.ts'
import { peersOf } from './context.ts'
import type { MemberContext } from './context.ts'
import { fence } from './fence.ts'
import { readHeartbeat, spareHeartbeatMs, stuckIn, trafficOf } from './heartbeat-object.ts'
import type { Traffic } from './heartbeat-object.ts'
import { Loads } from './loads.ts'
import { outperforms } from './trial.ts'

export interface WatcherConfig extends MemberContext {
  /** Writes this broker's heartbeat; returns whether that has succeeded. */
  readonly renew: () => Promise<boolean>
  readonly isStuck: () => boolean
  readonly isOnSpare: () => boolean
  /** The brokers that must get no bundles. */
  readonly unfit: () => ReadonlySet<Incarnation>
  readonly traffic: () => Traffic
}

const WATCHED_MAX = 64
const CHECKS_PER_INTERVAL = 2
/** A heartbeat is overdue after so many intervals. */
const OVERDUE_INTERVALS = 1.4

/** What a watcher knows of one broker. */
class Watch {
  readonly broker: IncarnationRecord
  readonly session: Session
  heartbeat: string | null = null
  silentMs = 0
  /** Whether a renewal was seen since the watch began. */
  hasRenewed = false
  /** Whether the last listing of the spare heartbeats has succeeded. */
  isListed = false
  /** When the last spare heartbeat that was seen was written. */
  #spareMs = -Infinity
  /** Whether the last sign of life was a spare heartbeat, so that `heartbeat` is outdated. */
  #isOutdated = false
  #seenMs = -Infinity
  #hasMissed = false
  #checkedMs: number | null = null
  /** The longest time between two checks since the last sign of life, whether they succeeded or not. */
  #slowestMs = 0

  constructor(broker: IncarnationRecord, session: Session) {
    this.broker = broker
    this.session = session
  }

  /** The last interval of the session is left for noticing the last heartbeat, and for the successors to read the journal. */
  get leftMs(): number {
    return this.session.timeoutMs - this.session.intervalMs - this.silentMs
  }
  /** How long a request may take. It grows with the latency of the store, and doubles after a timeout. */
  get patienceMs(): number {
    return Math.max(this.#stepMsMax, 2 * this.#slowestMs)
  }
  /** The most that one check adds to the silence, so that a verdict takes several writes, however slow they are. */
  get #stepMsMax(): number {
    return Math.max(1.5 * this.session.intervalMs, this.session.timeoutMs / 3)
  }
  get isOverdue(): boolean {
    return this.silentMs > OVERDUE_INTERVALS * this.session.intervalMs
  }
  get isSilent(): boolean {
    return this.leftMs <= 0 && !this.#hasMissed
  }
  /** The bytes that wait for the broker's lane, if a recent heartbeat says that it is stuck; otherwise null. */
  get stuckBytes(): number | null {
    return this.isOverdue || this.#hasMissed || this.#isOutdated ? null : stuckIn(this.heartbeat)
  }

  get mayHaveSpare(): boolean {
    return this.isOverdue || this.#isOutdated
  }

  /** Records the time of the newest spare heartbeat. */
  sawSpare(spareMs: number): void {
    if (spareMs <= this.#spareMs) return
    this.#spareMs = spareMs
    this.#isOutdated = this.hasRenewed = true
    this.silentMs = 0
  }

  /** Records a check. `heartbeat` is undefined if the read failed. `counts` is false if the watcher could not write. */
  saw(heartbeat: string | null | undefined, counts: boolean, nowMs: number): void {
    const isNew = typeof heartbeat === 'string' && heartbeat !== this.heartbeat
    const isGood = heartbeat !== undefined && counts
    if (isNew) {
      this.heartbeat = heartbeat
      this.hasRenewed = this.#seenMs !== -Infinity
      this.#isOutdated = false
    }
    // After an outage, a pause or a sudden slowdown, the count starts again.
    const gapMs = nowMs - this.#seenMs
    if (isNew || (isGood && gapMs > (this.#hasMissed ? this.#stepMsMax : this.patienceMs))) this.silentMs = 0
    else if (isGood && !this.#hasMissed) this.silentMs += Math.min(gapMs, this.#stepMsMax)
    this.#slowestMs = Math.max(isNew ? 0 : this.#slowestMs, nowMs - (this.#checkedMs ?? nowMs))
    this.#checkedMs = nowMs
    if (isGood) this.#seenMs = nowMs
    this.#hasMissed = !isGood
  }
}

export class Watcher {
  readonly #deps: WatcherConfig
  readonly #alarm: Alarm
  readonly #relieving = new SingleFlight()
  #watches = new Map<Incarnation, Watch>()

  constructor(deps: WatcherConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
  }

  /** The brokers that are known to have missed a heartbeat. */
  overdue(): ReadonlySet<Incarnation> {
    return new Set([...this.#watches].flatMap(([incarnation, watch]) => (watch.isOverdue ? [incarnation] : [])))
  }

  /** To be called when a broker has come or gone. */
  peersChanged(): void {
    this.#alarm.ring()
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { env, signal } = this.#deps
    while (!signal.aborted) {
      const startedMs = env.clock.monotonic()
      const watches = this.#choose()
      await this.#check(watches)
      const silent = watches.filter(watch => watch.isSilent)
      await Promise.all(silent.map(watch => this.#fenceSilent(watch)))
      const stuck = watches.find(watch => watch.stuckBytes !== null)
      if (stuck !== undefined) void this.#relieving.run(() => this.#relieve(stuck))
      const next = this.#choose()
      if (next.some(watch => !watches.includes(watch))) continue
      const tookMs = env.clock.monotonic() - startedMs
      await this.#alarm.wait(Math.min(...next.map(({ session }) => session.intervalMs / CHECKS_PER_INTERVAL)) - tookMs)
    }
  }

  /** A watch ends only when its broker has shown a sign of life, so that a change of the ring does not delay a verdict. */
  #choose(): Watch[] {
    const { journal, incarnation, options } = this.#deps
    const peers = peersOf(journal.state, incarnation).slice(0, WATCHED_MAX)
    const known = (peer: IncarnationRecord): Watch | undefined => this.#watches.get(peer.incarnation)
    const isAlert = peers.some(peer => known(peer)?.isOverdue === true)
    const watches = peers
      .filter((peer, i) => i === 0 || isAlert || known(peer)?.hasRenewed === false)
      .map(peer => known(peer) ?? new Watch(peer, peer.session ?? options.session))
    this.#watches = new Map(watches.map(watch => [watch.broker.incarnation, watch]))
    return watches
  }

  async #check(watches: readonly Watch[]): Promise<void> {
    const { env, store, locksKeys, renew, isOnSpare, wake, signal } = this.#deps
    if (locksKeys?.() === true) for (const watch of watches) if (watch.mayHaveSpare) void this.#checkSpares(watch)
    const patiences = watches.filter(watch => watch.isOverdue).map(watch => watch.patienceMs)
    // A store that accepts no writes silences all brokers. Test that now, because this broker's heartbeat interval may be too long to
    // notice.
    const counts = patiences.length === 0 || (await within(env.clock, Math.min(...patiences), renew(), signal)) === true
    const check = async (watch: Watch): Promise<void> => {
      const heartbeat = await within(env.clock, watch.patienceMs, readHeartbeat(store, watch.broker.incarnation), signal)
      const mayMissSpare = isOnSpare() && watch.isOverdue && !watch.isListed
      watch.saw(heartbeat, counts && !mayMissSpare, env.clock.monotonic())
      if (watch.isOverdue && !watch.hasRenewed && !signal.aborted) wake?.(watch.broker)
    }
    if (!signal.aborted) await Promise.all(watches.map(check))
  }

  /** Returns whether the listing has succeeded. A listing that is slow or fails delays a verdict only if this broker needs spares. */
  async #checkSpares(watch: Watch): Promise<boolean> {
    const { env, store, signal } = this.#deps
    const { broker, session } = watch
    const spareMs = await within(env.clock, watch.patienceMs, spareHeartbeatMs(store, broker.incarnation, session.intervalMs), signal)
    if (typeof spareMs === 'number') watch.sawSpare(spareMs)
    watch.isListed = spareMs !== undefined
    return watch.isListed
  }

  async #fenceSilent(watch: Watch): Promise<void> {
    // If this broker needs spare heartbeats, the silent one may write only those too.
    if (this.#deps.isOnSpare() && !((await this.#checkSpares(watch)) && watch.isSilent)) return
    const { broker, silentMs } = watch
    const { incarnation, brokerId } = broker
    if (!(await this.#fence(broker, this.#deps.unfit))) return
    this.#deps.observer.warn(`broker ${brokerId} has no heartbeat; the other brokers take over its topics`, {
      incarnation,
      silentMs: Math.round(silentMs),
      advice: 'Read its log. If it was only slow, raise its broker.session.timeout.ms.',
    })
  }

  /** Replaces a stuck broker if this one passes the trials. It takes all bundles, because the other brokers have passed no trial. */
  async #relieve(watch: Watch): Promise<void> {
    const { journal, incarnation: own, isStuck, observer } = this.#deps
    const { broker, session } = watch
    const { incarnation, brokerId } = broker
    const mayRelieve = (): boolean =>
      this.#watches.get(incarnation) === watch && !isStuck() && journal.state.incarnations.get(own)?.status === 'serving'
    const bytes = (): number | null => (mayRelieve() ? watch.stuckBytes : null)
    const others = (): Set<Incarnation> => new Set(peersOf(journal.state, own).map(peer => peer.incarnation))
    if ((await outperforms(this.#deps, { broker, session, bytes })) && (await this.#fence(broker, others)))
      observer.warn(`broker ${brokerId} is stuck, and this broker is not; it takes over its topics`, { incarnation })
  }

  /** Returns whether this call has fenced the broker. The `excluded` brokers get none of its bundles. */
  async #fence(broker: IncarnationRecord, excluded: () => ReadonlySet<Incarnation>): Promise<boolean> {
    const { incarnation: by, traffic, observer } = this.#deps
    const reports = new Map(Array.from(this.#watches, ([peer, { heartbeat }]) => [peer, trafficOf(heartbeat)])).set(by, traffic())
    try {
      if (!(await fence(this.#deps, broker.incarnation, state => new Loads(state, reports, excluded())))) return false
      observer.fencedSilent?.(broker)
      return true
    } catch (err) {
      observer.warn('a broker without a heartbeat could not be fenced yet', { nodeId: broker.brokerId, err })
      return false
    }
  }
}
