/**
 * Renews the heartbeat of this process while it has peers, and says in it whether the process is *stuck*: unable to write its lane or read
 * the journal.
 *
 * A store that locks keys can block the heartbeat for minutes while all other writes succeed. So a renewal that is late there also writes
 * a *spare heartbeat*, a copy under another key, which counts as a sign of life (ADR 20). It does so only while other
 * writes are quick, because a broker whose writes are all slow or often lost must be replaced.
 */
import { isLive } from '../journal/cluster-state.ts'
import { writeTrial } from '../lane/trial-writes.ts'
import { heartbeatKey, spareHeartbeatKeys } from '../paths.ts'
import { Alarm } from '../tasks/alarm.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import type { MemberContext } from './context.ts'
import { writeHeartbeat } from './heartbeat-object.ts'
import type { Hearing, Traffic } from './heartbeat-object.ts'

export interface HeartbeatConfig extends MemberContext {
  /** For how long a write to the lane or a read of the journal has been overdue, milliseconds. */
  readonly stalledMs: () => number
  /** The bytes that wait for the lane. */
  readonly pendingBytes: () => number
  readonly committedSeq: () => LogVersion
  readonly traffic: () => Traffic
  readonly lost: () => readonly Incarnation[]
  readonly hearing: () => Hearing | null
}

/** A renewal does not wait for the one before it, because one request that hangs must not end a session. */
const INFLIGHT_MAX = 32
/** A renewal is late only if it takes this many times as long as the last one. */
const LATE_FACTOR = 1.25
/** Spare heartbeats cannot report that a process is stuck, so they end when it has stalled for so many session timeouts. */
const SPARE_TIMEOUTS_MAX = 2
/** A write is quick if it succeeds within this share of the session timeout. */
const QUICK_SHARE = 0.2
/** A late heartbeat is taken for a locked one only after so many quick writes in a row. */
const QUICK_WRITES_MIN = 4
const RETRIES_PER_INTERVAL = 4

export class Heartbeat {
  readonly #deps: HeartbeatConfig
  readonly #alarm: Alarm
  #count = 0
  #inflight = 0
  /** The keys of spare heartbeats whose write is in flight, and so may be locked. */
  readonly #busySpares = new Set<string>()
  #dueMs = Infinity
  #renewedMs = -Infinity
  /** As `#renewedMs`, without spare heartbeats. */
  #heartbeatMs = -Infinity
  #tookMs = 0
  /**
   * The quick writes since the last slow one. A heartbeat counts only if it succeeds, because a lock makes it fail. Heartbeats alone never
   * complete the count: they do not show how the store works once one of them is late.
   */
  #quickWrites = QUICK_WRITES_MIN - 1
  /** The time since which renewals have succeeded without a gap. */
  #steadySinceMs = 0
  /** The store accepts no write of the heartbeat object before this time. */
  #freeMs = -Infinity
  /** The write that waits for `#freeMs`. */
  #next: Promise<boolean> | null = null
  #isStuck = false
  #hasSpare = false

  constructor(deps: HeartbeatConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
  }

  /** Monotonic time at which the newest successful renewal began, or at which the first peer came. */
  get renewedMs(): number {
    return this.#renewedMs
  }

  /** The time that the last renewal took, or for which the next one is overdue if that is longer. */
  get latencyMs(): number {
    const { env, options } = this.#deps
    return Math.max(this.#tookMs, env.clock.monotonic() - this.#renewedMs - options.session.intervalMs)
  }

  /** Whether only spare heartbeats have succeeded for a session timeout. */
  get isOnSpare(): boolean {
    return this.#renewedMs > this.#heartbeatMs && this.#seemsLocked
  }

  get #seemsLocked(): boolean {
    return this.#deps.env.clock.monotonic() - this.#heartbeatMs >= this.#deps.options.session.timeoutMs
  }

  /** Whether the last heartbeat reported this process as stuck. */
  get isStuck(): boolean {
    return this.#isStuck
  }

  /** To be called when the first peer has come, and when the last one has gone. */
  setActive(isActive: boolean): void {
    this.#renewedMs = this.#heartbeatMs = this.#steadySinceMs = this.#deps.env.clock.monotonic()
    this.#dueMs = isActive ? this.#renewedMs : Infinity
    this.#alarm.ring()
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { env, options, signal } = this.#deps
    while (!signal.aborted) {
      if (env.clock.monotonic() >= this.#dueMs) {
        this.#dueMs = env.clock.monotonic() + options.session.intervalMs
        void this.renew()
      }
      await this.#alarm.wait(this.#dueMs - env.clock.monotonic())
    }
  }

  /** Returns whether a heartbeat was written that began after the call. Never rejects. */
  renew(): Promise<boolean> {
    if (this.#next === null && this.#deps.env.clock.monotonic() >= this.#freeMs) return this.#write()
    return (this.#next ??= this.#writeWhenFree())
  }

  /** Deletes the heartbeat of a fenced process, which may have written it after its lane was retired. Never rejects. */
  async remove(): Promise<void> {
    const { store, incarnation } = this.#deps
    const keys = [heartbeatKey(incarnation), ...(this.#hasSpare ? spareHeartbeatKeys(incarnation) : [])]
    if (this.#count > 0) await store.delete(keys).catch(() => undefined)
  }

  async #writeWhenFree(): Promise<boolean> {
    const { env, signal } = this.#deps
    do await env.clock.sleep(Math.max(1, this.#freeMs - env.clock.monotonic()), signal)
    while (env.clock.monotonic() < this.#freeMs && !signal.aborted)
    this.#next = null
    return await this.#write()
  }

  async #write(): Promise<boolean> {
    const { env, locksKeys, options, signal } = this.#deps
    const lastMs = this.#heartbeatMs
    const written = this.#writeHeartbeat()
    if (locksKeys?.() !== true) return await written
    const { intervalMs, timeoutMs } = options.session
    const lateMs = Math.max(intervalMs / 2, Math.min(LATE_FACTOR * this.#tookMs, timeoutMs / 3))
    if ((await within(env.clock, lateMs, written, signal)) === true) return true
    // If an earlier heartbeat has succeeded meanwhile, the key is not locked, and further writes would only add to the store's load.
    if (this.#heartbeatMs > lastMs || this.#steadilyStalledMs() > SPARE_TIMEOUTS_MAX * timeoutMs) return await written
    const spare = this.#confirmQuickWrites().then(areQuick => areQuick && this.#writeSpare())
    // Verdicts rest on the result. Unless the key seems locked, the store may be just as slow for the heartbeats of the peers.
    if (!this.#seemsLocked) return await written
    return await Promise.race([written.then(isWritten => isWritten || spare), spare.then(isWritten => isWritten || written)])
  }

  /** Makes trial writes until enough writes in a row were quick. Returns false at the first one that is not. */
  async #confirmQuickWrites(): Promise<boolean> {
    const { env, store, journal, incarnation, signal } = this.#deps
    while (this.#quickWrites < QUICK_WRITES_MIN) {
      const lane = journal.state.incarnations.get(incarnation)
      if (lane === undefined || signal.aborted) return false
      const over = new AbortController()
      const isQuick = await this.#isQuick(writeTrial(store, env, lane, 1, over.signal))
      over.abort()
      if (!isQuick) return false
    }
    return true
  }

  /** Times and counts a write of another key than the heartbeat's. Never rejects. */
  async #isQuick(write: Promise<boolean>): Promise<boolean> {
    const { env, options, signal } = this.#deps
    const isQuick = (await within(env.clock, QUICK_SHARE * options.session.timeoutMs, write, signal)) === true
    this.#quickWrites = isQuick ? this.#quickWrites + 1 : 0
    return isQuick
  }

  async #writeSpare(): Promise<boolean> {
    const { env, journal, incarnation, signal } = this.#deps
    const key = spareHeartbeatKeys(incarnation).find(one => !this.#busySpares.has(one))
    if (key === undefined || signal.aborted) return false
    const startedMs = env.clock.monotonic()
    this.#hasSpare = true
    this.#busySpares.add(key)
    try {
      const put = this.#put(key)
      void this.#isQuick(put.then(() => true))
      await put
    } catch {
      // If the heartbeat fails too, its error is logged.
      return false
    } finally {
      this.#busySpares.delete(key)
    }
    this.#noteRenewal(startedMs, this.#renewedMs)
    if (!isLive(journal.state, incarnation)) await this.remove()
    return true
  }

  #noteRenewal(startedMs: number, previousMs: number): void {
    const { env, options } = this.#deps
    const nowMs = env.clock.monotonic()
    if (nowMs - previousMs > 2 * options.session.intervalMs) this.#steadySinceMs = nowMs
    this.#renewedMs = Math.max(this.#renewedMs, startedMs)
  }

  async #writeHeartbeat(): Promise<boolean> {
    const { env, journal, incarnation, options, observer, signal } = this.#deps
    const { intervalMs } = options.session
    if (this.#inflight >= INFLIGHT_MAX || signal.aborted) return false
    const startedMs = env.clock.monotonic()
    const restMs = Math.min(options.overwriteMs ?? 0, intervalMs)
    this.#freeMs = startedMs + restMs
    if (this.#dueMs !== Infinity) this.#dueMs = startedMs + intervalMs
    this.#inflight++
    try {
      await this.#put(heartbeatKey(incarnation))
      this.#tookMs = env.clock.monotonic() - startedMs
      const isQuick = this.#tookMs <= QUICK_SHARE * options.session.timeoutMs
      this.#quickWrites = isQuick ? Math.min(this.#quickWrites + 1, QUICK_WRITES_MIN - 1) : 0
      // Spare heartbeats do not close a gap between heartbeats, which may have been only slow.
      this.#noteRenewal(startedMs, this.#heartbeatMs)
      this.#heartbeatMs = Math.max(this.#heartbeatMs, startedMs)
      if (!isLive(journal.state, incarnation)) await this.remove()
      return true
    } catch (err) {
      if (!signal.aborted) observer.warn('the heartbeat could not be written; other brokers take over if this lasts', { err })
      if (this.#dueMs !== Infinity) this.#dueMs = Math.min(this.#dueMs, env.clock.monotonic() + intervalMs / RETRIES_PER_INTERVAL)
      this.#alarm.ring()
      return false
    } finally {
      this.#inflight--
      // The write may have taken effect at any time until now.
      this.#freeMs = env.clock.monotonic() + restMs
    }
  }

  #put(key: string): Promise<void> {
    const { store, traffic, lost, hearing, committedSeq } = this.#deps
    return writeHeartbeat(store, key, ++this.#count, {
      traffic: traffic(),
      lost: lost(),
      hearing: hearing(),
      durable: committedSeq(),
      stuck: this.#stuckBytes(),
    })
  }

  /** Only time in which heartbeats were written counts as stalled, because after an outage of the store all brokers have old requests. */
  #steadilyStalledMs(): number {
    const { env, stalledMs } = this.#deps
    return this.#renewedMs - Math.max(this.#steadySinceMs, env.clock.monotonic() - stalledMs())
  }

  /** Returns the bytes that wait for the lane if this process is stuck, and otherwise null. */
  #stuckBytes(): number | null {
    const { options, pendingBytes, observer } = this.#deps
    const isStuck = this.#steadilyStalledMs() > options.session.timeoutMs / 2
    if (isStuck && !this.#isStuck)
      observer.warn('this broker cannot write its lane or read the journal; another one takes over if it can do better', {})
    this.#isStuck = isStuck
    return isStuck ? pendingBytes() : null
  }
}
