/** Polls the journal: often in a cluster, less often alone, and not at all while a lone broker gets no requests. */
import { Alarm } from '../tasks/alarm.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { MemberContext } from './context.ts'

export interface JournalFollowerConfig extends MemberContext {
  /** The longest interval unless the broker is idle. */
  readonly pollMs: number
  /** The shortest heartbeat interval of the live brokers; null if this one is alone. */
  readonly clusterIntervalMs: () => number | null
}

/** The wait for a listing counts as time without a poll, so it is a small share of the session timeout. */
const LISTING_WAIT_SHARE = 1 / 9
const LISTING_WAIT_MS_MAX = 1000

export class JournalFollower {
  readonly #deps: JournalFollowerConfig
  readonly #alarm: Alarm
  #readMs: number
  #triedMs: number
  #requestMs: number
  /** The next poll must not be skipped: the last one failed, or a connection was accepted since it began. */
  #isWanted = false
  /** A poll was skipped since the last request. */
  #isIdle = false
  readonly #resuming = new SingleFlight<true>()

  constructor(deps: JournalFollowerConfig) {
    this.#deps = deps
    this.#alarm = new Alarm(deps.env.clock, deps.signal)
    this.#readMs = this.#triedMs = this.#requestMs = deps.env.clock.monotonic()
  }

  /** Monotonic time at which the newest successful poll began. */
  get readMs(): number {
    return this.#readMs
  }

  /** Leads to a poll within the usual interval, also if the broker is idle. */
  wake(): void {
    this.#isWanted = true
    if (this.#isIdle) this.#alarm.ring()
  }

  /** Notes a request. If the broker was idle, returns a promise that resolves when the journal was read, or the store has not answered. */
  requested(nowMs: number): Promise<true> | null {
    this.#requestMs = nowMs
    return this.#isIdle ? this.#resuming.run(this.#resume.bind(this)) : null
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { env, options, pollMs, clusterIntervalMs, signal } = this.#deps
    while (!signal.aborted) {
      const nowMs = env.clock.monotonic()
      const clusterMs = clusterIntervalMs()
      const isIdle = clusterMs === null && !this.#isWanted && nowMs - this.#requestMs > (options.idleAfterMs ?? Infinity)
      this.#isIdle ||= isIdle
      const usualMs = Math.min(pollMs, clusterMs === null ? options.session.intervalMs : clusterMs / 2)
      const leftMs = this.#triedMs + (isIdle ? Infinity : usualMs) - nowMs
      await (leftMs > 0 ? this.#alarm.wait(leftMs) : this.#poll())
    }
  }

  async #resume(): Promise<true> {
    const { env, pollMs } = this.#deps
    await within(env.clock, pollMs, this.#poll())
    this.#isIdle = false
    this.#alarm.ring()
    return true
  }

  async #poll(): Promise<void> {
    const { env, journal, options, observer, signal } = this.#deps
    const listingMs = Math.min(LISTING_WAIT_MS_MAX, LISTING_WAIT_SHARE * options.session.timeoutMs)
    const startedMs = (this.#triedMs = env.clock.monotonic())
    this.#isWanted = false
    try {
      // Requests wait for the first poll after an idle time.
      await (this.#isIdle ? journal.poll() : journal.pollPeriodically(listingMs))
      this.#readMs = Math.max(this.#readMs, startedMs)
    } catch (err) {
      this.#isWanted = true
      if (!signal.aborted) observer.warn('the journal could not be read; this is tried again', { err })
    }
  }
}
