/**
 * A broker process as a member of its cluster (docs/internals/CLUSTER.md, "Heartbeats and balance"): it shows that it works, fences brokers that do
 * not, and moves, splits and joins bundles. Without peers it only polls the journal. Before `join` it does nothing.
 */
import { StorageEngine } from '../engine/engine.ts'
import type { EngineDependencies } from '../engine/engine-dependencies.ts'
import { announceStop } from '../engine/membership.ts'
import { SupersededError } from '../recovery/recovery.ts'
import { isLive, liveIncarnations } from '../journal/cluster-state.ts'
import type { IncarnationRecord } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation } from '../types.ts'
import { peersOf } from './context.ts'
import type { Lifeline, MemberContext, MemberDependencies } from './context.ts'
import { CrashWatcher } from './crash-watcher.ts'
import { Cuts } from './cuts.ts'
import { drain, ledCount } from './drain.ts'
import { Heartbeat } from './heartbeat.ts'
import { totalOf } from './heartbeat-object.ts'
import type { Traffic } from './heartbeat-object.ts'
import { JournalFollower } from './journal-follower.ts'
import { LaneWitness } from './lane-witness.ts'
import { Loads } from './loads.ts'
import { Mover } from './mover.ts'
import { refuseOldPeers } from './old-peers.ts'
import { claimAddresses } from './own-address.ts'
import { packsMark } from './packing.ts'
import type { Packing } from './packing.ts'
import { Placement } from './placement.ts'
import type { Leaders } from './placement.ts'
import { Reach } from './reach.ts'
import { Resharder } from './resharder.ts'
import { confirmSameStore } from './same-store.ts'
import { SAMPLE_MS, Saturation } from './saturation.ts'
import { TrafficMeter } from './traffic-meter.ts'
import { Watcher } from './watcher.ts'
import { Withdrawal } from './withdrawal.ts'
import type { ClientSide } from './withdrawal.ts'

/** The components that exist once the process has an incarnation. */
interface Parts {
  readonly context: MemberContext & { readonly traffic: () => Traffic }
  readonly brokerId: number
  readonly follower: JournalFollower
  readonly heartbeat: Heartbeat
  readonly watcher: Watcher
  readonly crashes: CrashWatcher
  readonly reach: Reach
  readonly saturation: Saturation
  readonly cuts: Cuts
  readonly withdrawal: Withdrawal
}

/** Interval of checks that make no request. */
const CHECK_MS = 20
/** How long a process that ends waits for the journal. */
const LAST_POLL_MS = 2000

export class ClusterMember {
  readonly #deps: MemberDependencies
  readonly #stop = new AbortController()
  readonly #placement = new Placement()
  readonly #reconnecting = new SingleFlight<boolean>()
  readonly #witness: LaneWitness
  #parts: Parts | null = null
  #engine: StorageEngine | null = null
  #mover: Mover | null = null
  #clients: ClientSide | null = null
  #packing: { readonly state: object; readonly reports: object; readonly verdict: Packing } | null = null
  #peers: readonly IncarnationRecord[] = []

  constructor(deps: MemberDependencies) {
    this.#deps = deps
    this.#witness = new LaneWitness(deps)
  }

  /** Takes the place of `StorageEngine.start`, and throws like it, or AddressTakenError. The heartbeat begins before the recovery. */
  async join(deps: EngineDependencies, host: Readonly<Record<string, string>>, signal?: AbortSignal): Promise<StorageEngine> {
    const { journalPollMs = this.#deps.options.session.intervalMs, ...options } = deps.options
    const joining: EngineDependencies = {
      ...deps,
      options,
      registration: { endpoints: [], ...deps.registration, session: this.#deps.options.session },
      durableSeqOf: peer => this.#witness.durableSeqOf(peer),
      onRegistered: ({ incarnation, brokerId }) => {
        this.#begin(incarnation, brokerId, journalPollMs)
        return this.#checkPeers(signal)
      },
      onFenced: reason => {
        this.close()
        deps.onFenced(reason)
      },
    }
    try {
      this.#engine = await StorageEngine.start(joining, { ...host, ...(this.#deps.options.packs === true && packsMark) }, signal)
    } catch (error) {
      this.close()
      throw error
    }
    const { context } = this.#parts!
    // This broker never counts itself as unfit, so it keeps its bundles even if no peer has reached it.
    const unfit = (): Set<Incarnation> => new Set([...this.#unfit()].filter(one => one !== context.incarnation))
    const moving = { ...context, bundles: this.#engine.bundles, unfit }
    const resharder = new Resharder(moving)
    this.#engine.duties.include(() => resharder.heldUp())
    this.#mover = new Mover(moving)
    for (const loop of [this.#mover, resharder]) void loop.run()
    if (this.#deps.options.packs === true) void this.#watchLoad(this.#engine, this.#mover)
    return this.#engine
  }

  /** Whether this broker has peers and has been out of touch with the store for its session timeout, so that they may have replaced it. */
  get isCutOff(): boolean {
    if (this.#peers.length === 0 || this.#stop.signal.aborted) return false
    const { heartbeat, follower } = this.#parts!
    return this.#deps.env.clock.monotonic() - Math.min(heartbeat.renewedMs, follower.readMs) > this.#deps.options.session.timeoutMs
  }

  /**
   * To be called before each request of a client, with the monotonic time. Returns null if it can be served at once. Otherwise what this
   * broker knows may be old, and the promise says whether the request can be served after all.
   */
  admit(nowMs: number): Promise<boolean> | null {
    const resuming = this.#parts?.follower.requested(nowMs) ?? null
    return this.isCutOff ? this.#reconnecting.run(this.#reconnect.bind(this)) : resuming
  }

  /** To be called before the broker accepts connections. */
  serves(clients: ClientSide): void {
    this.#clients = clients
  }

  /** Whether this broker has given up its topics and clients, because the network does not connect it with the serving brokers. */
  get isWithdrawn(): boolean {
    return this.#parts?.withdrawal.isOn ?? false
  }

  /** To be called when the broker accepts connections. Resolves when `isAwaited` is false, or after a moment. */
  async listens(): Promise<void> {
    await this.#parts?.reach.begin()
  }

  /**
   * Whether this broker is waiting for the first peer to reach it at its advertised address. It stops waiting if it has failed to reach
   * every peer. Valid after `listens`.
   */
  get isAwaited(): boolean {
    return this.#parts?.reach.isAwaited ?? false
  }

  /**
   * Resolves when the lifelines with new peers are open, or after a moment. To be awaited before `place`, so that a broker which has just
   * joined gets its share.
   */
  async greeted(): Promise<void> {
    await this.#parts?.reach.greeted()
  }

  /** To be called for each new connection, which may come from a broker that has just started. */
  connected(): void {
    this.#parts?.follower.wake()
  }

  /** To be called for each lifeline that a peer has opened: an idle connection whose closing shows at once that a broker has crashed. */
  acceptLifeline(from: Incarnation, lifeline: Lifeline): void {
    this.#witness.met(from)
    if (this.#parts === null) lifeline.close(false)
    else this.#parts.crashes.lifelines.accept(from, lifeline)
  }

  /** The number of peers whose crash this broker would notice at once. */
  get lifelineCount(): number {
    return this.#parts?.crashes.lifelines.intactCount ?? 0
  }

  /** The time since a peer last seemed to crash; Infinity if none has. */
  get sinceLossMs(): number {
    return this.#deps.env.clock.monotonic() - (this.#parts?.crashes.lostAtMs ?? -Infinity)
  }

  /** The peers that seem to have crashed just now. Each promise resolves when its peer is fenced, or when that is no longer expected. */
  get expectedFences(): ReadonlyMap<Incarnation, Promise<void>> {
    return this.#parts?.crashes.expected ?? new Map()
  }

  /**
   * Whether the cluster's load is packed on one broker, the home, or spread. Computed from the journal and from the traffic at the last
   * balance check.
   */
  get packing(): Packing {
    const { state } = this.#deps.journal
    const reports = this.#mover?.reports ?? new Map<Incarnation, Traffic>()
    if (this.#packing?.state !== state || this.#packing.reports !== reports)
      this.#packing = { state, reports, verdict: new Loads(state, reports, new Set()).packing }
    return this.#packing.verdict
  }

  get wasSaturated(): boolean {
    return this.#parts?.saturation.capacity !== undefined
  }

  /** Chooses the leaders for `topic-created`, if there is a choice. To be called while the change is built. */
  place(topic: TopicRecord): Leaders {
    const { state } = this.#deps.journal
    if (this.#parts === null || topic.internal || liveIncarnations(state).length < 2) return {}
    return this.#placement.leadersOf(topic, state, this.#unfit(), this.#mover?.reports)
  }

  /**
   * Moves all bundles to other brokers, if there are any and as far as time allows. Returns whether any bundle was moved. Never rejects.
   */
  async drain(timeoutMs: number): Promise<boolean> {
    const { env, journal, observer } = this.#deps
    if (this.#peers.length === 0 || this.#stop.signal.aborted) return false
    const { incarnation, signal } = this.#parts!.context
    const before = ledCount(journal.state, incarnation)
    const over = new AbortController()
    const draining = journal
      .poll()
      .catch(() => 0)
      .then(() => drain(journal, incarnation, () => env.clock.sleep(CHECK_MS), over.signal))
    const isDone = await within(env.clock, timeoutMs, draining, signal)
    over.abort()
    const left = ledCount(journal.state, incarnation)
    if (isDone !== true && left > 0)
      observer.warn('not all topics were moved in time; other brokers take them over after the stop', {
        left,
        advice: 'Raise shutdown.timeout.ms.',
      })
    return left < before
  }

  /** For a process that was fenced: whether that was for its silence, and no other process has its node id. Never rejects. */
  async wasFoundSilent(): Promise<boolean> {
    const { env, journal } = this.#deps
    if (this.#parts === null) return false
    const { brokerId, context } = this.#parts
    if (isLive(journal.state, context.incarnation)) await within(env.clock, LAST_POLL_MS, journal.poll())
    if (isLive(journal.state, context.incarnation)) return this.#peers.length > 0
    return !journal.state.incarnations.values().some(other => other.brokerId === brokerId && other.incarnation > context.incarnation)
  }

  /** Ends all loops. To be called after `StorageEngine.close`, which needs the heartbeat. */
  close(): void {
    this.#stop.abort()
  }

  #begin(incarnation: Incarnation, brokerId: number, pollMs: number): void {
    const { env, journal, options, observer, wake } = this.#deps
    const meter = new TrafficMeter(env.clock, () => this.#engine?.shards() ?? [], options.packs === true)
    const saturation = new Saturation({
      ...this.#deps,
      latencyMs: () => heartbeat.latencyMs,
      renewedMs: () => heartbeat.renewedMs,
      rate: () => totalOf(meter.sample()),
    })
    const traffic = (): Traffic => ({ ...meter.sample(), capacity: saturation.capacity })
    const context = { ...this.#deps, incarnation, signal: this.#stop.signal, traffic }
    const clusterIntervalMs = (): number | null =>
      this.#peers.length === 0 ? null : Math.min(...[options, ...this.#peers].map(({ session }) => session?.intervalMs ?? Infinity))
    const follower = new JournalFollower({ ...context, pollMs, clusterIntervalMs })
    const stalledMs = (): number => Math.max(this.#engine?.oldestInflightMs ?? 0, env.clock.monotonic() - follower.readMs)
    const pendingBytes = (): number => this.#engine?.pendingBytes ?? 0
    const heartbeat: Heartbeat = new Heartbeat({
      ...context,
      stalledMs,
      pendingBytes,
      lost: () => crashes.lifelines.lost(),
      hearing: () => cuts.hearing,
      committedSeq: () => this.#engine?.committedSeq ?? 0,
    })
    const renew = (): Promise<boolean> => heartbeat.renew()
    const unfit = (): Set<Incarnation> => this.#unfit()
    const watcher = new Watcher({ ...context, renew, unfit, isStuck: () => heartbeat.isStuck, isOnSpare: () => heartbeat.isOnSpare })
    const crashes = new CrashWatcher({ ...context, renew, unfit, onReached: () => this.#mover?.peerReached() })
    const { lifelines } = crashes
    const clientsIdleMs = (): number => this.#clients?.idleMs() ?? Infinity
    const cuts: Cuts = new Cuts({ ...context, lifelines, renew, clientsIdleMs, onPulse: () => withdrawal.check() })
    const withdrawal = new Withdrawal({ ...context, lifelines, cuts, clients: () => this.#clients })
    this.#parts = {
      context,
      brokerId,
      follower,
      heartbeat,
      watcher,
      crashes,
      saturation,
      cuts,
      withdrawal,
      reach: new Reach(context, lifelines),
    }
    const unwatch = journal.watch(() => {
      if (isLive(journal.state, incarnation)) return this.#followPeers()
      unwatch()
      this.close()
      void heartbeat.remove()
    })
    this.#followPeers()
    for (const loop of [follower, heartbeat, watcher, cuts]) void loop.run()
    // Only a broker that was alone can be idle: the oldest peer, or the one that this process replaces.
    const replaced = [...journal.state.incarnations.values()].findLast(
      other => other.brokerId === brokerId && other.incarnation < incarnation,
    )
    const lone = this.#peers[0] ?? (replaced?.status === 'replaced' ? replaced : undefined)
    if (lone !== undefined) wake?.(lone)
    if (replaced?.status === 'replaced')
      observer.info(`this process replaces the last one with node.id ${brokerId}; an additional broker needs another id`, {
        replaced: replaced.host,
      })
  }

  /** Looks for overload between the checks of the balance. Makes no request. */
  async #watchLoad(engine: StorageEngine, mover: Mover): Promise<void> {
    const { context, saturation } = this.#parts!
    while (!context.signal.aborted) {
      if (this.#peers.length > 0) {
        saturation.sample(engine)
        mover.checkLoad()
      }
      await context.env.clock.sleep(SAMPLE_MS, context.signal)
    }
  }

  /** The brokers that must get no bundles. */
  #unfit(): Set<Incarnation> {
    const { watcher, reach } = this.#parts!
    const overdue = watcher.overdue()
    return new Set([...overdue, ...reach.unreached(overdue)])
  }

  /** A process that is refused leaves the cluster at once, so that the others need not wait for its session timeout. */
  async #checkPeers(giveUp?: AbortSignal): Promise<void> {
    const { env, journal } = this.#deps
    const { context } = this.#parts!
    try {
      const signal = AbortSignal.any([context.signal, giveUp ?? context.signal])
      await refuseOldPeers(context, signal)
      await confirmSameStore(context, signal)
      await claimAddresses(context, signal)
    } catch (error) {
      await within(env.clock, LAST_POLL_MS, announceStop(journal, context.incarnation, context.signal))
      throw error
    }
    giveUp?.throwIfAborted()
    if (!isLive(journal.state, context.incarnation)) throw new SupersededError(context.incarnation)
  }

  #followPeers(): void {
    const { journal, observer } = this.#deps
    const { context, follower, heartbeat, watcher, crashes, cuts } = this.#parts!
    crashes.lifelines.sync()
    cuts.sync()
    const before = this.#peers
    const peers = (this.#peers = peersOf(journal.state, context.incarnation))
    const known = new Set(before.map(({ incarnation }) => incarnation))
    const come = peers.filter(({ incarnation }) => !known.has(incarnation))
    const gone = before.filter(({ incarnation }) => !isLive(journal.state, incarnation))
    if (come.length + gone.length === 0) return
    const brokers = peers.length + 1
    for (const { brokerId, incarnation } of gone)
      observer.info(`broker ${brokerId} has left the cluster`, {
        incarnation,
        why: journal.state.incarnations.get(incarnation)?.status,
        brokers,
      })
    for (const { brokerId, incarnation, rack } of come)
      observer.info(`broker ${brokerId} is in the cluster`, { incarnation, rack, brokers })
    if (before.length === 0 || peers.length === 0) heartbeat.setActive(peers.length > 0)
    follower.wake()
    watcher.peersChanged()
  }

  /** Requests wait for a while, so that clients do not use up their retries while the store is down for all brokers. */
  async #reconnect(): Promise<boolean> {
    const { env, options, observer } = this.#deps
    const untilMs = env.clock.monotonic() + options.session.timeoutMs
    do await env.clock.sleep(CHECK_MS)
    while (this.isCutOff && env.clock.monotonic() < untilMs)
    if (this.isCutOff) observer.warn('this broker is cut off from the store and may have been replaced; it serves no clients', {})
    return !this.isCutOff
  }
}
