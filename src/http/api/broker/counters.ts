/** The totals of this broker since its start, from its metrics. */
import type { Registry } from 'prom-client'
import { endedCountOf } from '../../../metrics/tallied-counter.ts'
import type { Counters, Histogram } from '../../../contract/cluster.ts'

export interface Series {
  readonly value: number
  readonly labels: Readonly<Record<string, string | number | undefined>>
  readonly metricName?: string
}

export async function countersOf(registry: Registry): Promise<Counters> {
  const requestSeconds = await seriesOf(registry, 'bayou_request_seconds')
  return {
    producedRecords: await sumOf(registry, 'bayou_produced_records_total'),
    producedBytes: await sumOf(registry, 'bayou_produced_bytes_total'),
    fetchedBytes: await sumOf(registry, 'bayou_fetched_bytes_total'),
    requests: await sumOf(registry, 'bayou_requests_total'),
    storeRequests: await sumOf(registry, 'bayou_store_operations_total'),
    flushedRecords: await sumOf(registry, 'bayou_flush_records_total'),
    produceSeconds: histogramOf(requestSeconds.filter(({ labels }) => labels['api'] === 'Produce')),
    storeSeconds: histogramOf(await seriesOf(registry, 'bayou_lane_put_seconds')),
  }
}

/** Sums a metric over all its labels. */
export async function sumOf(registry: Registry, name: string): Promise<number> {
  return (await seriesOf(registry, name)).reduce((total, { value }) => total + value, endedCountOf(registry, name))
}

export async function seriesOf(registry: Registry, name: string): Promise<readonly Series[]> {
  return (await registry.getSingleMetric(name)?.get())?.values ?? []
}

/** Before its first event a histogram has no series. */
function histogramOf(series: readonly Series[]): Histogram {
  const buckets = series.filter(({ labels }) => labels['le'] !== undefined)
  return {
    bounds: buckets.slice(0, -1).map(({ labels }) => Number(labels['le'])),
    counts: buckets.length === 0 ? [0] : buckets.map(({ value }) => value),
    sum: series.find(({ metricName }) => metricName?.endsWith('_sum') === true)?.value ?? 0,
  }
}
