/** The metrics of SQL queries. */
import type { Counter } from 'prom-client'
import type { Instruments } from './instruments.ts'

export class SqlMetrics {
  readonly #sqlJobs: Counter
  readonly #sqlSeconds: Counter
  readonly #sqlScanBytes: Counter

  constructor(make: Instruments) {
    this.#sqlJobs = make.counter('bayou_sql_queries_total', 'SQL queries, by outcome', ['outcome'])
    this.#sqlSeconds = make.counter('bayou_sql_seconds_total', 'Total execution time of SQL queries')
    this.#sqlScanBytes = make.counter('bayou_sql_scan_bytes_total', 'Bytes of data files that were copied for SQL queries')
  }

  ended(outcome: string): void {
    this.#sqlJobs.labels(outcome).inc()
  }

  ran(ms: number, scanBytes: number): void {
    this.#sqlSeconds.inc(ms / 1000)
    this.#sqlScanBytes.inc(scanBytes)
  }
}
