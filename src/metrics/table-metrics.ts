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
    this.#flushes = make.counter('bayou_flushes_total', 'Table flushes (commits of records to a table)')
    this.#flushRows = make.counter('bayou_flush_records_total', 'Records committed to tables')
    this.#flushBytes = make.counter('bayou_flush_bytes_total', 'Bytes of data files committed to tables')
    this.#flushSeconds = make.histogram('bayou_flush_seconds', 'Time to flush a topic to its table', flushSeconds)
    this.#valuesAsBytes = make.counter(
      'bayou_values_whole_total',
      'Messages in topics with typed columns that were stored as raw bytes, by reason',
      ['reason'],
    )
    this.#appendedRows = make.counter('bayou_appended_rows_total', 'Rows appended to tables by external writers that became records')
    this.#appendedHeld = make.counter(
      'bayou_appended_held_seconds_total',
      'Time that consumers waited for offsets to be assigned to rows appended by external writers',
    )
    this.#appendedRefused = make.counter(
      'bayou_appended_files_refused_total',
      'Files appended by external writers whose rows cannot be converted to records',
    )
    this.#flushTrouble = make.counter('bayou_flush_failures_total', 'Failed table flushes, which are retried')
    this.#quarantined = make.counter('bayou_quarantined_batches_total', 'Corrupt record batches that were left out of their table')
    this.#maintenance = make.counter(
      'bayou_table_maintenance_total',
      'Table maintenance jobs that changed a table or its files, or that failed',
      ['job', 'outcome'],
    )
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
