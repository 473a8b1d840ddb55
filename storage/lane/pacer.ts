/**
 * Decides how soon the next segment that is not full may be written, because each write costs money. Money is counted as time: the
 * milliseconds in which a budget earns it.
 *
 * Each write pays an interval, and time that a pause has saved pays for later ones. With a budget, all other writes of the process become a
 * debt, as do writes that could not wait. Each write to the lane repays a small part of it, so that a burst of flushes lengthens the
 * intervals of the next minutes a little, and no producer notices it.
 *
 * What a longer pause leaves of the budget is the *reserve*. It pays only for *awaited* writes, whose producer sends nothing more until it
 * has the answer. A process begins without a reserve, so that restarts add nothing to the bill (ADR 12).
 */
import type { LaneOptions } from './types.ts'

/** The lane keeps this share of the budget, however much the other writes cost (ADR 12). */
export const laneShareMin = 1 / 2
/** At this debt the lane is down to that share. A larger one is dropped: producers should not pay for hours after an overload. */
const DEBT_MS_MAX = 600_000
const RESERVE_MS_MAX = 86_400_000

export class Pacer {
  readonly #options: Pick<LaneOptions, 'intervalMs' | 'savedMsMax' | 'budget'>
  readonly #onOverdrawn: () => void
  #dueMs = -Infinity
  /** Negative while writes that have paid are in flight. */
  #debtMs = 0
  #spentMs = 0
  #reserveMs = 0
  #startedMs = -Infinity

  /** `onOverdrawn` is called for each write at which debt is dropped. */
  constructor(options: Pick<LaneOptions, 'intervalMs' | 'savedMsMax' | 'budget'>, onOverdrawn: () => void) {
    this.#options = options
    this.#onOverdrawn = onOverdrawn
  }

  /** Monotonic time from which the next write may begin. */
  get dueMs(): number {
    return this.#dueMs
  }

  /** Like `dueMs`, for an awaited write. The reserve does not shorten `intervalMs`. */
  get awaitedDueMs(): number {
    return Math.min(this.#dueMs, Math.max(this.#dueMs - this.#reserveMs, this.#startedMs + (this.#options.intervalMs ?? 0)))
  }

  /** To be called when a write begins, also one that has not waited for `dueMs`. */
  started(nowMs: number, isAwaited = false): void {
    const { intervalMs = 0, savedMsMax = 0 } = this.#options
    if (isAwaited && nowMs < this.#dueMs) {
      const drawnMs = Math.min(this.#reserveMs, this.#dueMs - nowMs)
      this.#reserveMs -= drawnMs
      this.#dueMs -= drawnMs
    }
    this.#startedMs = nowMs
    const pauseMs = nowMs - this.#dueMs
    const savedMs = Math.min(savedMsMax, Math.max(0, pauseMs))
    this.#dueMs = nowMs - savedMs + Math.max(intervalMs, this.#shareMs(pauseMs - savedMs))
  }

  /** Returns what this write pays. `spareMs` is time that cannot be saved; it is negative if the write is early. */
  #shareMs(spareMs: number): number {
    const { budget, intervalMs = 0 } = this.#options
    if (budget === undefined) return 0
    const { writeMs, spentMs } = budget
    let debtMs = this.#debtMs + spentMs - this.#spentMs
    this.#spentMs = spentMs
    const usedMs = Math.min(spareMs, Math.max(0, debtMs))
    debtMs -= usedMs
    // Before the first write `spareMs` is infinite, and must not fill the reserve.
    if (spareMs < Infinity) this.#reserveMs = Math.min(RESERVE_MS_MAX, this.#reserveMs + spareMs - usedMs)
    if (debtMs > DEBT_MS_MAX) {
      this.#reserveMs = Math.max(0, this.#reserveMs - (debtMs - DEBT_MS_MAX))
      debtMs = DEBT_MS_MAX
      this.#onOverdrawn()
    }
    const repaidMsMax = writeMs / laneShareMin - writeMs
    const repaidMs = Math.min(Math.max((repaidMsMax * debtMs) / DEBT_MS_MAX, intervalMs - writeMs), repaidMsMax, Math.max(0, debtMs))
    this.#debtMs = debtMs - repaidMs - writeMs
    return writeMs + repaidMs
  }
}
