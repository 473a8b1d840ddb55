/**
 * Slows a search down while it could delay producers: its broker writes, and the event loop runs timers late. That is so if the loop is
 * busy, and also if the threads that decode tables leave it no core.
 */
import type { Context } from '../../../calls/context.ts'

/** The delay is measured with a timer of `PROBE_MS`, whenever the search has read for `READ_MS`. */
const PROBE_MS = 1
const READ_MS = 10
/** The weight of a new measurement in the average. */
const WEIGHT = 0.25
/** A delay up to this is normal. For each further multiple of it, a search rests as long as it has read. */
const DELAY_MS = 1.5
/** A search keeps a seventh of the time, however busy the broker is. */
const REST_FACTOR_MAX = 6
/** The pace applies for this time after the broker was seen writing. */
const WRITING_MS = 1000
/** The longest pause. Progress is only reported between pauses. */
const REST_MS_MAX = 1000

export class SearchPace {
  readonly #context: Pick<Context, 'clock' | 'isWriting' | 'signal'>
  #delayMs = 0
  #restedMs: number
  #writtenMs = -Infinity

  constructor(context: Pick<Context, 'clock' | 'isWriting' | 'signal'>) {
    this.#context = context
    this.#restedMs = context.clock.monotonic()
  }

  /** Waits until the next read is due. */
  async rest(): Promise<void> {
    const { clock, signal } = this.#context
    const nowMs = clock.monotonic()
    if (this.#context.isWriting()) this.#writtenMs = nowMs
    if (nowMs - this.#restedMs < READ_MS) return
    if (nowMs - this.#writtenMs < WRITING_MS) {
      await clock.sleep(PROBE_MS, signal)
      this.#delayMs += WEIGHT * (clock.monotonic() - nowMs - PROBE_MS - this.#delayMs)
      const factor = Math.min(this.#delayMs / DELAY_MS - 1, REST_FACTOR_MAX)
      if (factor > 0) await clock.sleep(Math.min(factor * (nowMs - this.#restedMs), REST_MS_MAX), signal)
    }
    this.#restedMs = clock.monotonic()
  }
}
