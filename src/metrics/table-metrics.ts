/** The metrics of tables: flushes, appended rows and maintenance. */
import type { Counter, Histogram } from 'prom-client'
import { asBytesReasons } from '../../storage/values/as-bytes-reasons.ts'
import type { AsBytesCounts } from '../../storage/values/as-bytes-reasons.ts'
import { flushSeconds } from './instruments.ts'
import type { Instruments } from './instruments.ts'

export class TableMetrics {
  readonly #flushes: Counter
  readonly #flushRows: Counter
  readonly #flushBytes: Counter
  readonly #flushSeconds: Histogram
  readonly #valuesAsBytes: Counter
  readonly #appendedRows: Counter
  readonly #appendedHeld: Counter
  readonly #appendedRefused: Counter
  readonly #flushTrouble: Counter
  readonly #quarantined: Counter
  readonly #maintenance: Counter

  constructor(make: Instruments) {
    this.#flushes = make.counter('bayou_flushes_total', 'Commits of records to tables')
    this.#flushRows = make.counter('bayou_flush_records_total', 'Records committed to tables')
    this.#flushBytes = make.counter('bayou_flush_bytes_total', 'Bytes of data files committed to tables')
    this.#flushSeconds = make.histogram('bayou_flush_seconds', 'Time of one flush of a topic', flushSeconds)
    this.#valuesAsBytes = make.counter('bayou_values_whole_total', 'Messages of topics with typed columns that are in `value` as a whole', [
      'reason',
    ])
    this.#appendedRows = make.counter('bayou_appended_rows_total', 'Rows of other programs that have become records')
    this.#appendedHeld = make.counter('bayou_appended_held_seconds_total', 'Time for which consumers waited for such rows to get offsets')
    this.#appendedRefused = make.counter('bayou_appended_files_refused_total', 'Files of other programs whose rows cannot become records')
    this.#flushTrouble = make.counter('bayou_flush_failures_total', 'Flushes that failed and are tried again')
    this.#quarantined = make.counter('bayou_quarantined_batches_total', 'Batches that are damaged and not in their table')
    this.#maintenance = make.counter('bayou_table_maintenance_total', 'Jobs that changed a table or its files, or failed', [
      'job',
      'outcome',
    ])
    for (const reason of asBytesReasons) this.#valuesAsBytes.inc({ reason }, 0)
  }

  flushed(rows: number, bytes: number, millis: number, asBytes: AsBytesCounts): void {
    for (const [reason, count] of Object.entries(asBytes)) this.#valuesAsBytes.inc({ reason }, count)
    this.#flushes.inc()
    this.#flushRows.inc(rows)
    this.#flushBytes.inc(bytes)
    this.#flushSeconds.observe(millis / 1000)
  }

  flushFailed(): void {
    this.#flushTrouble.inc()
  }

  rowsAppended(rows: number, heldMs: number): void {
    this.#appendedRows.inc(rows)
    this.#appendedHeld.inc(heldMs / 1000)
  }

  appendedFileRefused(): void {
    this.#appendedRefused.inc()
  }

  maintained(job: string, outcome: 'done' | 'failed'): void {
    this.#maintenance.inc({ job, outcome })
  }

  batchQuarantined(): void {
    this.#quarantined.inc()
  }
}
