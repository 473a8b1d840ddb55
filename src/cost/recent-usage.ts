/** What a broker has used in the last minutes, for the bill of the console. */
import type { Usage } from './bill.ts'
import { usageBetween } from './metrics-usage.ts'
import type { TimedSample } from './metrics-usage.ts'

const BILL_SECONDS = 300

export class RecentUsage {
  #older: TimedSample | null = null
  #newer: TimedSample | null = null

  /**
   * Returns the usage up to `sample`: since a sample that is at least five minutes older if there is one, otherwise since the broker's
   * start.
   */
  upTo(sample: TimedSample): Usage {
    this.#newer ??= sample
    if (sample.atSeconds - this.#newer.atSeconds >= BILL_SECONDS) [this.#older, this.#newer] = [this.#newer, sample]
    return usageBetween(this.#older, sample, sample.atSeconds)
  }
}
