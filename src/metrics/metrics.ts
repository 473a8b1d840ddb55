/** The metrics of the broker, grouped by subject, with one typed function per event. Operators' alerts depend on names and labels. */
import { Gauge, Registry } from 'prom-client'
import type { ReadSource } from '../../storage/partition/types.ts'
import { ClientUsage } from './client-usage.ts'
import { ClusterMetrics } from './cluster-metrics.ts'
import { CoordinatorMetrics } from './coordinator-metrics.ts'
import { Instruments } from './instruments.ts'
import { collectProcessMetrics } from './process-metrics.ts'
import { PushedMetrics } from './pushed-metrics.ts'
import { gauges } from './sampled-gauges.ts'
import type { GaugeSource } from './sampled-gauges.ts'
import { ServerMetrics } from './server-metrics.ts'
import { SqlMetrics } from './sql-metrics.ts'
import { StoreMetrics } from './store-metrics.ts'
import { TableMetrics } from './table-metrics.ts'
import type { Tally } from './tallied-counter.ts'
import { TopicTraffic } from './topic-traffic.ts'
import { ZoneTraffic } from './zone-traffic.ts'

export class Metrics {
  readonly registry = new Registry()
  readonly #make = new Instruments(this.registry)
  readonly server = new ServerMetrics(this.#make)
  readonly pushed = new PushedMetrics(this.#make)
  readonly store = new StoreMetrics(this.#make)
  readonly tables = new TableMetrics(this.#make)
  readonly cluster = new ClusterMetrics(this.#make)
  readonly coordinators = new CoordinatorMetrics(this.#make)
  readonly sql = new SqlMetrics(this.#make)
  readonly clients = new ClientUsage()
  readonly topics = new TopicTraffic(this.registry)
  readonly zones = new ZoneTraffic(this.registry)
  readonly #reads = this.#make.tallied('bayou_reads_total', 'Record batch reads, by source: memory, lane (write-ahead log) or table', [
    'source',
  ])
  readonly #readBytes = this.#make.tallied(
    'bayou_read_bytes_total',
    'Bytes of record batches read, by source: memory, lane (write-ahead log) or table',
    ['source'],
  )
  readonly #readsBy: Readonly<Record<ReadSource, { readonly reads: Tally; readonly bytes: Tally }>> = {
    memory: { reads: this.#reads.labels('memory'), bytes: this.#readBytes.labels('memory') },
    lane: { reads: this.#reads.labels('lane'), bytes: this.#readBytes.labels('lane') },
    table: { reads: this.#reads.labels('table'), bytes: this.#readBytes.labels('table') },
  }

  /** `process: false` leaves out the metrics of the process (CPU, memory, event-loop lag), which cost a timer. */
  constructor(options: { readonly process?: boolean } = {}) {
    if (options.process !== false) collectProcessMetrics(this.registry)
  }

  /** A record batch that was taken from a producer. */
  produced(topic: string, bytes: number, records: number): void {
    const metrics = this.topics.of(topic, bytes)
    metrics.producedBytes.add(bytes)
    metrics.producedRecords.add(records)
  }

  /** Record batches that are sent to a consumer. */
  fetched(topic: string, bytes: number): void {
    this.topics.of(topic, bytes).fetchedBytes.add(bytes)
  }

  /** Counts one read of a partition, under the slowest source that it needed. */
  read(source: ReadSource, bytes: number): void {
    const metrics = this.#readsBy[source]
    metrics.reads.add(1)
    metrics.bytes.add(bytes)
  }

  /** Registers values that are sampled at each scrape. Each may be given once. */
  watch(source: Partial<GaugeSource>): void {
    for (const [key, sample] of Object.entries(source) as [keyof GaugeSource, () => number][]) {
      const [name, help] = gauges[key]
      const gauge: Gauge = new Gauge({
        name,
        help,
        registers: [this.registry],
        collect(): void {
          gauge.set(sample())
        },
      })
    }
  }
}
