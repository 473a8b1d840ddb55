/**
 * Reads of the journal on behalf of clients. Requests that wait share one read, the rate of reads is limited, and no request waits for a
 * store that does not answer.
 */
import type { Clock } from '../../storage/env.ts'
import type { Journal } from '../../storage/journal/journal.ts'

/** The mean time between two reads at least, and the reads that may follow each other without a pause. */
const INTERVAL_MS = 50
const BURST = 40
/** The same interval for the reads of look-ups. */
const LOOK_UP_INTERVAL_MS = 1000
/** A broker that runs polls more often, and a change that it was not told of is acknowledged after this time. */
const STALE_MS = 2000
/** After this time, requests are answered from the state that is known. */
const READ_WAIT_MS = 1000

export class JournalReads {
  readonly #journal: Pick<Journal, 'poll' | 'polledMs'>
  readonly #clock: Clock
  /** Resolved by the read that begins next; null if no request waits for one. */
  #next: PromiseWithResolvers<void> | null = null
  #isRunning = false
  /** Whether the last read has failed or is late. */
  #isAway = false
  /** Monotonic time before which no read begins. */
  #allowedMs = -Infinity
  #lookUpAllowedMs = -Infinity

  constructor(journal: Pick<Journal, 'poll' | 'polledMs'>, clock: Clock) {
    this.#journal = journal
    this.#clock = clock
  }

  /** Resolves when the state has all entries that were durable before the call, or when the store is away. Never rejects. */
  read(): Promise<void> {
    const { promise } = (this.#next ??= Promise.withResolvers())
    if (!this.#isRunning) void this.#run()
    return this.#isAway ? Promise.resolve() : promise
  }

  /** Returns whether a look-up should wait for a `read`, and charges it to the budget of look-ups if so. */
  grantLookUp(): boolean {
    const nowMs = this.#clock.monotonic()
    if (nowMs < this.#lookUpAllowedMs) return nowMs - this.#journal.polledMs > STALE_MS
    this.#lookUpAllowedMs = Math.max(this.#lookUpAllowedMs, nowMs - BURST * LOOK_UP_INTERVAL_MS) + LOOK_UP_INTERVAL_MS
    return true
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#next !== null) {
      const nowMs = this.#clock.monotonic()
      this.#allowedMs = Math.max(this.#allowedMs, nowMs - BURST * INTERVAL_MS) + INTERVAL_MS
      if (this.#allowedMs > nowMs) await this.#clock.sleep(this.#allowedMs - nowMs)
      const { resolve } = this.#next
      this.#next = null
      await this.#poll(resolve)
    }
    this.#isRunning = false
  }

  async #poll(done: () => void): Promise<void> {
    const giveUp = (): void => {
      this.#isAway = true
      done()
      if (this.#next === null) return
      this.#next.resolve()
      this.#next = Promise.withResolvers()
    }
    const timer = this.#clock.schedule(READ_WAIT_MS, giveUp)
    try {
      await this.#journal.poll()
      this.#isAway = false
      done()
    } catch {
      // The engine's own polls report the failure.
      giveUp()
    } finally {
      timer.cancel()
    }
  }
}
