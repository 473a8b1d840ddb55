/** The counters of this broker over the last hour, for the charts of the console. They are in memory, and end with the process. */
import type { Registry } from 'prom-client'
import type { Clock, Timer } from '../../../../storage/env.ts'
import type { Rates } from '../../../contract/cluster.ts'
import { ratesOf } from '../../../contract/rates.ts'
import type { Pair, Sample } from '../../../contract/rates.ts'
import { countersOf } from './counters.ts'

/** All brokers sample at multiples of this time, so that their samples can be added up. */
const STEP_MS = 10_000
const SAMPLES_MAX = 3_600_000 / STEP_MS + 1

export class History {
  readonly #registry: Registry
  readonly #clock: Clock
  /** Oldest first. */
  #samples: readonly Sample[] = []
  #timer: Timer | null = null

  constructor(registry: Registry, clock: Clock, stopping: AbortSignal) {
    this.#registry = registry
    this.#clock = clock
    stopping.addEventListener('abort', () => this.#timer?.cancel())
    this.#tick()
  }

  /** Returns the stored samples, followed by a fresh sample of the current counters. */
  async samples(): Promise<readonly Sample[]> {
    return this.#with(await this.#sample())
  }

  #tick(): void {
    this.#timer = this.#clock.schedule(STEP_MS - (this.#clock.now() % STEP_MS), () => this.#tick())
    void this.#sample().then(sample => (this.#samples = this.#with(sample).slice(-SAMPLES_MAX)))
  }

  async #sample(): Promise<Sample> {
    return { sampledAt: this.#clock.now(), counters: await countersOf(this.#registry) }
  }

  /** Returns the samples with `sample` appended. If the clock was set back, later samples are dropped to keep the order. */
  #with(sample: Sample): Sample[] {
    return [...this.#samples.filter(({ sampledAt }) => sampledAt < sample.sampledAt), sample]
  }
}

/** Adds up the samples of several brokers, step by step. */
export function ratesOver(histories: readonly (readonly Sample[])[]): Rates[] {
  const steps = new Map<number, Pair[]>()
  for (const samples of histories) {
    const own = new Map<number, Pair>()
    for (const [index, after] of samples.slice(1).entries()) {
      const before = samples[index]!
      // A timer can fire a little early, so the midpoint of the two samples determines the step.
      const step = Math.floor((before.sampledAt + after.sampledAt) / 2 / STEP_MS)
      own.set(step, [own.get(step)?.[0] ?? before, after])
    }
    for (const [step, pair] of own) steps.set(step, [...(steps.get(step) ?? []), pair])
  }
  return Array.from(steps.values(), ratesOf).toSorted((a, b) => a.time - b.time)
}
