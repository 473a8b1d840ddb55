/**
 * Writes the files of a large commit at a steady pace: one starts every `INTERVAL_MS`, and as many run at once as that takes. A store that
 * answers after 70 ms gets several at once. A store on the same machine that answers after 7 ms gets one at a time with pauses, because
 * requests of clients would have to wait behind the others (ADR 3).
 */
import type { Clock } from '../env.ts'
import { Slots } from '../tasks/slots.ts'

/** Least time between the starts of two files, milliseconds. */
const INTERVAL_MS = 15
/** The first files are written one at a time, to measure how long the store takes. */
const ALONE = 16

export class PacedPuts {
  readonly #clock: Clock
  readonly #max: number
  readonly #slots = new Slots(1)
  #nextMs = -Infinity
  #finished = 0
  #aloneMs = 0

  /** One instance per commit. `max`: files that are written at once. */
  constructor(clock: Clock, max: number) {
    this.#clock = clock
    this.#max = max
  }

  /** Runs `put` when its turn comes. Returns and throws what `put` does. */
  async run<T>(put: () => Promise<T>): Promise<T> {
    await this.#slots.enter()
    try {
      const nowMs = this.#clock.monotonic()
      const startMs = Math.max(nowMs, this.#nextMs)
      this.#nextMs = startMs + INTERVAL_MS
      if (startMs > nowMs) await this.#clock.sleep(startMs - nowMs)
      const begunMs = this.#clock.monotonic()
      try {
        return await put()
      } finally {
        this.#took(this.#clock.monotonic() - begunMs)
      }
    } finally {
      this.#slots.leave()
    }
  }

  #took(millis: number): void {
    if (this.#finished === ALONE) return
    this.#finished++
    this.#aloneMs += millis / ALONE
    if (this.#finished < ALONE) return
    const limit = Math.min(this.#max, Math.max(1, Math.ceil(this.#aloneMs / INTERVAL_MS)))
    for (let more = 1; more < limit; more++) this.#slots.leave()
  }
}
