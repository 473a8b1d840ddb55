/** A cheap counter for events of every request or batch. Labels are looked up once, and counts reach prom-client only at a scrape. */
import { Counter } from 'prom-client'
import type { Registry } from 'prom-client'

const endedCounts = new WeakMap<object, number>()

/** Returns what the removed series of a metric had counted. With it, the sum of a counter's series never falls. */
export function endedCountOf(registry: Registry, name: string): number {
  const metric = registry.getSingleMetric(name)
  return (metric && endedCounts.get(metric)) ?? 0
}

export class TalliedCounter {
  readonly #counter: Counter
  readonly #tallies = new Map<Tally, readonly string[]>()

  constructor(name: string, help: string, labelNames: readonly string[], registry: Registry, beforeScrape?: () => void) {
    this.#counter = new Counter({
      name,
      help,
      labelNames,
      registers: [registry],
      collect: () => {
        beforeScrape?.()
        for (const tally of this.#tallies.keys()) tally.settle()
      },
    })
  }

  /** Returns the tally of these labels, which the caller keeps. */
  labels(...values: string[]): Tally {
    const tally = new Tally(this.#counter.labels(...values))
    this.#tallies.set(tally, values)
    return tally
  }

  /** Ends the series of a tally. */
  remove(tally: Tally): void {
    this.#counter.remove(...this.#tallies.get(tally)!)
    this.#tallies.delete(tally)
    endedCounts.set(this.#counter, (endedCounts.get(this.#counter) ?? 0) + tally.total)
  }
}

export class Tally {
  readonly #counter: Counter.Internal
  #pending = 0
  #settled = 0

  constructor(counter: Counter.Internal) {
    this.#counter = counter
  }

  get total(): number {
    return this.#settled + this.#pending
  }

  add(count: number): void {
    this.#pending += count
  }

  settle(): void {
    // Also adds 0, so that the series exists before the first event.
    this.#counter.inc(this.#pending)
    this.#settled += this.#pending
    this.#pending = 0
  }
}
