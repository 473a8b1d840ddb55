/** Derives a broker's store usage from its metrics. */
import { z } from 'zod'
import type { RequestCount, Usage } from './bill.ts'
import { requestClass } from './prices.ts'
import { setupOf } from './setup.ts'
import type { Setup } from './setup.ts'
import { zoneBytesMetric } from './zones.ts'

/** Totals since the start of a broker. */
export interface MetricsSample {
  /** The broker's start time, in Unix seconds. */
  readonly startedSeconds: number
  readonly requests: ReadonlyMap<string, RequestCount>
  /** Bytes of the tables that the broker knows, with their removed files, and of its write-ahead log. */
  readonly storedBytes: number
  readonly zoneBytes: number
  readonly setup?: Setup
}

export type TimedSample = MetricsSample & { readonly atSeconds: number }

const storeLabels = z.object({
  cause: z.enum(['lane', 'tables', 'maintenance', 'reads', 'parcels', 'backups', 'metadata']),
  operation: z.enum(Object.keys(requestClass) as [keyof typeof requestClass]),
})

/** One value of a metric. */
export interface Series {
  readonly name: string
  readonly labels: Readonly<Record<string, unknown>>
  readonly value: number
}

const storedMetrics = ['bayou_table_bytes', 'bayou_table_removed_bytes', 'bayou_current_table_bytes', 'bayou_lane_retained_bytes']

/** The metrics from which a bill is computed. */
export const billedMetrics = ['bayou_store_operations_total', 'bayou_store_bytes_total', ...storedMetrics, zoneBytesMetric]

export function keyOfCount({ cause, operation }: Pick<RequestCount, 'cause' | 'operation'>): string {
  return `${cause} ${operation}`
}

/** Sums up the billed metrics. Both `bayou cost` and the console compute their bills from the result. */
export function sampleOfSeries(all: readonly Series[]): Pick<MetricsSample, 'requests' | 'storedBytes' | 'zoneBytes'> {
  const requests = new Map<string, RequestCount>()
  let storedBytes = 0
  let zoneBytes = 0
  for (const { name, labels, value } of all) {
    if (storedMetrics.includes(name)) storedBytes += value
    else if (name === zoneBytesMetric) zoneBytes += value
    else if (billedMetrics.includes(name)) {
      const parsed = storeLabels.safeParse(labels)
      if (!parsed.success) continue
      const { cause, operation } = parsed.data
      const key = keyOfCount(parsed.data)
      const before = requests.get(key) ?? { cause, operation, requests: 0, bytes: 0 }
      requests.set(
        key,
        name === 'bayou_store_bytes_total' ? { ...before, bytes: before.bytes + value } : { ...before, requests: before.requests + value },
      )
    }
  }
  return { requests, storedBytes, zoneBytes }
}

/** Parses the text of `/metrics`. Returns null if it is not that of a broker. */
export function sampleOf(text: string): MetricsSample | null {
  const all = Array.from(text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm), ([, name = '', labels = '', value]): Series => ({
    name,
    labels: Object.fromEntries(Array.from(labels.matchAll(/(\w+)="([^"]*)"/g), ([, key = '', of]) => [key, of])),
    value: Number(value),
  }))
  const startedSeconds = all.find(({ name }) => name === 'process_start_time_seconds')?.value
  const sample = sampleOfSeries(all)
  if (startedSeconds === undefined || sample.requests.size === 0) return null
  const setup = setupOf(text)
  return { startedSeconds, ...sample, ...(setup !== undefined && { setup }) }
}

/** What was used between two samples, or since the start of the broker if there is no first one or the broker was restarted in between. */
export function usageBetween(first: TimedSample | null, last: MetricsSample, atSeconds: number): Usage {
  const base = first?.startedSeconds === last.startedSeconds ? first : null
  const requests = Array.from(last.requests, ([key, count]) => ({
    ...count,
    requests: count.requests - (base?.requests.get(key)?.requests ?? 0),
    bytes: count.bytes - (base?.requests.get(key)?.bytes ?? 0),
  }))
  const zoneBytes = last.zoneBytes - (base?.zoneBytes ?? 0)
  return {
    seconds: Math.max(1, atSeconds - (base?.atSeconds ?? last.startedSeconds)),
    requests,
    storedBytes: last.storedBytes,
    ...(zoneBytes > 0 && { zoneBytes }),
  }
}
