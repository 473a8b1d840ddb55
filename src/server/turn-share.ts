/**
 * Limits how long one connection starts requests in a turn of the event loop. A producer can have thousands of small requests in its
 * socket. A heartbeat needs several turns, so a broker that is short of CPU would be fenced while it works through them.
 */
import type { Clock } from '../../storage/env.ts'

const SHARE_MS = 5
/** The time is checked once in so many requests, which a connection can therefore always start. */
const REQUESTS_PER_CHECK = 8

export class TurnShare {
  readonly #clock: Clock
  readonly #resume: () => void
  #requests = 0
  /** The time of the first check in this turn. */
  #sinceMs: number | null = null
  #isSpent = false

  /** `resume` is called at the end of a turn in which the share was spent. */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock
    this.#resume = resume
  }

  get isSpent(): boolean {
    return this.#isSpent
  }

  /** To be called for each request, with the monotonic time. */
  started(nowMs: number): void {
    if (++this.#requests < REQUESTS_PER_CHECK) return
    this.#requests = 0
    if (this.#sinceMs === null) this.#clock.schedule(0, () => this.#renew())
    this.#sinceMs ??= nowMs
    this.#isSpent = nowMs - this.#sinceMs >= SHARE_MS
  }

  #renew(): void {
    this.#sinceMs = null
    if (!this.#isSpent) return
    this.#isSpent = false
    this.#resume()
  }
}
