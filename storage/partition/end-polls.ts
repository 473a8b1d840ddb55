/**
 * Polls a table for requests that refer to the end of a topic. That end includes every commit of another program that finished before the
 * request, so the poll must begin after the request. To limit the cost, requests share polls, and budgets limit the rate of polls.
 */
import type { Clock } from '../env.ts'

/** One request of a client. Its partitions share one poll of each table. */
export interface EndRequest {
  /** Charges one poll of a quiet table to the client's budget. Returns false if the budget is used up. */
  mayPoll(): boolean
}

/** A request waits at most this long for a table that another program writes. Then its client has to ask again. */
export const END_POLL_WAIT_MS = 10_000
/** Minimum time between the starts of two polls of a table. */
const PAUSE_MS = 20

/** Runs the polls of one table one at a time. Requests that arrive during a poll share the next one. */
export class SharedPolls {
  readonly #clock: Clock
  readonly #poll: () => Promise<void>
  readonly #pauseMs: number
  readonly #ofRequests = new WeakMap<EndRequest, Promise<void>>()
  #running: Promise<void> = Promise.resolve()
  #next: Promise<void> | null = null
  #startedAt = -Infinity

  /** `poll` must not reject. */
  constructor(clock: Clock, poll: () => Promise<void>, pauseMs = PAUSE_MS) {
    this.#clock = clock
    this.#poll = poll
    this.#pauseMs = pauseMs
  }

  /** Whether `after` would need no additional poll. */
  isPlanned(request: EndRequest): boolean {
    return this.#next !== null || this.#ofRequests.has(request)
  }

  /** Resolves at the end of a poll that began after the first call for this request. */
  after(request: EndRequest): Promise<void> {
    return this.#ofRequests.getOrInsertComputed(request, () => (this.#next ??= this.#runNext()))
  }

  async #runNext(): Promise<void> {
    await this.#running
    const pauseMs = this.#startedAt + this.#pauseMs - this.#clock.monotonic()
    if (pauseMs > 0) await this.#clock.sleep(pauseMs)
    this.#next = null
    this.#startedAt = this.#clock.monotonic()
    await (this.#running = this.#poll())
  }
}

/** A token bucket. */
export class PollBudget {
  readonly #clock: Clock
  readonly #burst: number
  readonly #perSecond: number
  #left: number
  #filledAt: number

  constructor(clock: Clock, burst: number, perSecond: number) {
    this.#clock = clock
    this.#burst = this.#left = burst
    this.#perSecond = perSecond
    this.#filledAt = clock.monotonic()
  }

  /** Takes the token for one poll. Returns false if none is left. */
  take(): boolean {
    const nowMs = this.#clock.monotonic()
    this.#left = Math.min(this.#burst, this.#left + ((nowMs - this.#filledAt) * this.#perSecond) / 1000)
    this.#filledAt = nowMs
    if (this.#left < 1) return false
    this.#left--
    return true
  }
}

/** For callers that have no budget of their own. */
export function newEndRequest(): EndRequest {
  return { mayPoll: () => true }
}
