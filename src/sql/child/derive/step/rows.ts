/** The rows that the query of a derived topic returns for one step, by column, so that no object is made for each row. */
import type { DuckDBDataChunk, DuckDBValue } from '@duckdb/node-api'
import type { Compiled } from '../../../derive/plan.ts'
import { ChunkStrings, StringColumn } from '../../string-column.ts'

/** Size limit for the output rows of a step, and thus also for those of one record. */
export const BYTES_MAX = 16 * 1024 * 1024
const ROW_BYTES = 100

/** The rows of one record follow each other. A part of the record that the query does not set has no values. */
export class Rows {
  /** For each row, the number of its source record. */
  readonly records: number[] = []
  readonly values = new StringColumn()
  readonly keys = new StringColumn()
  /** The text of the list element that each row stems from, if fields are copied from it. */
  readonly elements = new StringColumn()
  readonly timestamps: DuckDBValue[] = []
  readonly headers: DuckDBValue[] = []
  readonly #sets: Compiled['sets']

  constructor(sets: Compiled['sets']) {
    this.#sets = sets
  }

  get length(): number {
    return this.records.length
  }

  /**
   * Adds the rows of a chunk of the plan's statement, and returns null. If they pass `BYTES_MAX`, returns the record of the first row that
   * does not fit, and drops the rows of that record.
   */
  add(chunk: DuckDBDataChunk): number | null {
    const records = chunk.getColumnValues(0) as number[]
    const values = new ChunkStrings(chunk, 1)
    const keys = this.#sets.key ? new ChunkStrings(chunk, 2) : null
    const elements = chunk.columnCount > 5 ? new ChunkStrings(chunk, 5) : null
    let bytes = this.length * ROW_BYTES + this.values.size + this.keys.size + this.elements.size
    let count = 0
    for (; count < records.length; count++) {
      bytes += ROW_BYTES + Math.max(0, values.lengthAt(count)) + Math.max(0, keys?.lengthAt(count) ?? 0)
      bytes += Math.max(0, elements?.lengthAt(count) ?? 0)
      if (bytes > BYTES_MAX) break
      this.records.push(records[count]!)
    }
    this.values.add(values, count)
    if (keys !== null) this.keys.add(keys, count)
    if (elements !== null) this.elements.add(elements, count)
    if (this.#sets.timestamp) this.timestamps.push(...chunk.getColumnValues(3).slice(0, count))
    if (this.#sets.headers) this.headers.push(...chunk.getColumnValues(4).slice(0, count))
    if (count === records.length) return null
    this.truncate(this.records.findLastIndex(other => other !== records[count]) + 1)
    return records[count]!
  }

  truncate(length: number): void {
    for (const column of [this.records, this.timestamps, this.headers]) column.length = Math.min(column.length, length)
    this.values.truncate(length)
    this.keys.truncate(length)
    this.elements.truncate(length)
  }
}

/** The rows of each record of a step, which may come from several runs of the statement. */
export class RowsByRecord {
  /** By record: its first row in `rowsOf`, and the number of its rows. */
  readonly firsts: Int32Array
  readonly counts: Int32Array
  /** By record, an index into `#runs`. */
  readonly #runOf: Int32Array
  /** The first has no values, so that a row there sets no part of its record. */
  readonly #runs = [new Rows({ key: false, timestamp: false, headers: false })]

  constructor(records: number) {
    this.firsts = new Int32Array(records)
    this.counts = new Int32Array(records)
    this.#runOf = new Int32Array(records)
  }

  /** `numbers` has the step's number for each record of the run. */
  add(rows: Rows, numbers: readonly number[]): void {
    const run = this.#runs.push(rows) - 1
    for (let row = 0; row < rows.length; row++) {
      const record = numbers[rows.records[row]!]!
      if (this.counts[record]!++ > 0) continue
      this.#runOf[record] = run
      this.firsts[record] = row
    }
  }

  rowsOf(record: number): Rows {
    return this.#runs[this.#runOf[record]!]!
  }
}
