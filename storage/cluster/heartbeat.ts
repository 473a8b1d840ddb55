/**
 * Renews the heartbeat of this process while it has peers, and says in it whether the process is *stuck*: unable to write its lane or read
 * the journal.
 *
 * A store that locks keys can block the heartbeat for minutes while all other writes succeed. So a renewal that is late there also writes
 * a *spare heartbeat*, an empty object under another key, which counts as a sign of life (ADR 210).
 */
import { isLive } from '../journal/cluster-state.ts'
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
/** Where keys are locked, further writes would only compete for the lock, and load the store. */
const LOCKING_INFLIGHT_MAX = 4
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
  #tookMs = 0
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

  /** Whether the last heartbeat reported this process as stuck. */
  get isStuck(): boolean {
    return this.#isStuck
  }

  /** To be called when the first peer has come, and when the last one has gone. */
  setActive(isActive: boolean): void {
    this.#renewedMs = this.#steadySinceMs = this.#deps.env.clock.monotonic()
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
    const written = this.#writeHeartbeat()
    if (locksKeys?.() !== true) return await written
    if ((await within(env.clock, options.session.intervalMs / 2, written, signal)) === true) return true
    const spare = this.#writeSpare()
    return await Promise.race([written.then(isWritten => isWritten || spare), spare.then(isWritten => isWritten || written)])
  }

  async #writeSpare(): Promise<boolean> {
    const { env, store, journal, incarnation, signal } = this.#deps
    const key = spareHeartbeatKeys(incarnation).find(one => !this.#busySpares.has(one))
    if (key === undefined || signal.aborted) return false
    const startedMs = env.clock.monotonic()
    this.#hasSpare = true
    this.#busySpares.add(key)
    try {
      await store.put(key, [])
    } catch {
      // If the heartbeat fails too, its error is logged.
      return false
    } finally {
      this.#busySpares.delete(key)
    }
    this.#noteRenewal(startedMs)
    if (!isLive(journal.state, incarnation)) await this.remove()
    return true
  }

  #noteRenewal(startedMs: number): void {
    const { env, options } = this.#deps
    const nowMs = env.clock.monotonic()
    if (nowMs - this.#renewedMs > 2 * options.session.intervalMs) this.#steadySinceMs = nowMs
    this.#renewedMs = Math.max(this.#renewedMs, startedMs)
  }

  async #writeHeartbeat(): Promise<boolean> {
    const { env, store, journal, incarnation, options, traffic, lost, hearing, observer, signal } = this.#deps
    const { intervalMs } = options.session
    const inflightMax = this.#deps.locksKeys?.() === true ? LOCKING_INFLIGHT_MAX : INFLIGHT_MAX
    if (this.#inflight >= inflightMax || signal.aborted) return false
    const startedMs = env.clock.monotonic()
    const restMs = Math.min(options.overwriteMs ?? 0, intervalMs)
    this.#freeMs = startedMs + restMs
    if (this.#dueMs !== Infinity) this.#dueMs = startedMs + intervalMs
    this.#inflight++
    try {
      await writeHeartbeat(store, incarnation, ++this.#count, {
        traffic: traffic(),
        lost: lost(),
        hearing: hearing(),
        durable: this.#deps.committedSeq(),
        stuck: this.#stuckBytes(),
      })
      this.#tookMs = env.clock.monotonic() - startedMs
      this.#noteRenewal(startedMs)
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

  /**
   * Returns the bytes that wait for the lane if this process is stuck, and otherwise null. Only time in which heartbeats were written
   * counts as stalled, because after an outage of the store all brokers have old requests.
   */
  #stuckBytes(): number | null {
    const { env, options, stalledMs, pendingBytes, observer } = this.#deps
    const sinceMs = Math.max(this.#steadySinceMs, env.clock.monotonic() - stalledMs())
    const isStuck = this.#renewedMs - sinceMs > options.session.timeoutMs / 2
    if (isStuck && !this.#isStuck)
      observer.warn('this broker cannot write its lane or read the journal; another one takes over if it can do better', {})
    this.#isStuck = isStuck
    return isStuck ? pendingBytes() : null
  }
}
