/** Turns the counters of brokers into rates and latencies: for `GET /history`, and in the console between two overviews. */
import type { BrokerStatus, Counters, Histogram, Overview, Rates } from './cluster.ts'

export type Sample = Pick<BrokerStatus, 'sampledAt' | 'counters'>
export type Pair = readonly [before: Sample, after: Sample]

/**
 * Returns the rates between two overviews. A broker that restarted in between or did not answer is left out. Returns null if no broker is
 * left.
 */
export function ratesBetween(before: Overview, after: Overview): Rates | null {
  const pairs = after.brokers.flatMap(({ id, status }): Pair[] => {
    const earlier = before.brokers.find(broker => broker.id === id)?.status
    return status && earlier?.startedAt === status.startedAt && earlier.sampledAt < status.sampledAt ? [[earlier, status]] : []
  })
  return pairs.length === 0 ? null : ratesOf(pairs)
}

/** Sums the rates of several brokers, given one pair of samples for each. */
export function ratesOf(pairs: readonly Pair[]): Rates {
  const rate = (name: Exclude<keyof Counters, `${string}Seconds`>): number =>
    pairs.reduce((total, [a, b]) => total + (1000 * Math.max(0, b.counters[name] - a.counters[name])) / (b.sampledAt - a.sampledAt), 0)
  const latency = (name: 'produceSeconds' | 'storeSeconds', share: number): number | null => {
    // A histogram without events has no buckets.
    const { bounds, counts } = pairs.map(([, { counters }]) => counters[name]).reduce((a, b) => (a.bounds.length > 0 ? a : b))
    const added = counts.map((_, at) =>
      pairs.reduce((total, [a, b]) => total + (b.counters[name].counts[at] ?? 0) - (a.counters[name].counts[at] ?? 0), 0),
    )
    return quantileMs({ bounds, counts: added }, share)
  }
  return {
    time: Math.max(...pairs.map(([, { sampledAt }]) => sampledAt)),
    producedRecords: rate('producedRecords'),
    flushedRecords: rate('flushedRecords'),
    producedBytes: rate('producedBytes'),
    fetchedBytes: rate('fetchedBytes'),
    produceP50: latency('produceSeconds', 0.5),
    produceP99: latency('produceSeconds', 0.99),
    storeP50: latency('storeSeconds', 0.5),
    storeP99: latency('storeSeconds', 0.99),
  }
}

/** Interpolates within a bucket, as Prometheus does. */
export function quantileMs({ bounds, counts }: Omit<Histogram, 'sum'>, share: number): number | null {
  const rank = share * (counts.at(-1) ?? 0)
  if (rank <= 0) return null
  const at = counts.findIndex(events => events >= rank)
  const [lower, upper, below] = [bounds[at - 1] ?? 0, bounds[at], counts[at - 1] ?? 0]
  return 1000 * (upper === undefined ? lower : lower + ((upper - lower) * (rank - below)) / (counts[at]! - below))
}
