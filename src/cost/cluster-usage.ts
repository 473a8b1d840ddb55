/** Adds up what the brokers of a cluster have used. */
import type { Usage } from './bill.ts'

/** Each broker counts at its own rate, since they have run for different times. The result covers the shortest of these. */
export function clusterUsage(usages: readonly Usage[]): Usage {
  const seconds = Math.min(...usages.map(usage => usage.seconds))
  const sum = (of: (usage: Usage) => number): number => usages.reduce((total, usage) => total + of(usage), 0)
  return {
    seconds,
    requests: usages.flatMap(usage => {
      const share = seconds / usage.seconds
      return usage.requests.map(count => ({ ...count, requests: count.requests * share, bytes: count.bytes * share }))
    }),
    storedBytes: sum(({ storedBytes }) => storedBytes ?? 0),
    zoneBytes: sum(usage => ((usage.zoneBytes ?? 0) * seconds) / usage.seconds),
  }
}
