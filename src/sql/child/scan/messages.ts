/**
 * Prints the messages of typed rows for a statement, as a consumer gets them. DuckDB asks for them through a function, so only the rows
 * that reach an expression with `value` are printed.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import type { DuckDBDataChunk, DuckDBVector } from '@duckdb/node-api'
import { isValid } from '../../../../storage/parquet/arrow-views.ts'
import { footerLength, footerTailBytes, topicFooter } from '../../../../storage/parquet/format/footer.ts'
import type { ParquetFooter } from '../../../../storage/parquet/format/footer.ts'
import { restoredGroupOf } from '../../../../storage/parquet/row-group-reader.ts'
import type { RestoredGroup } from '../../../../storage/parquet/row-group-reader.ts'
import { bindings } from '../duckdb.ts'
import type { Vector } from '../duckdb.ts'

interface OpenGroup extends RestoredGroup {
  readonly path: string
  readonly footer: ParquetFooter
  readonly start: number
  readonly end: number
}

export class Messages {
  /** By the id of a table, the paths of the excerpts that its view reads. */
  readonly #paths = new Map<string, readonly string[]>()
  /** By the id of a table. A scan reads one row group after the other. */
  readonly #open = new Map<string, OpenGroup>()

  /** To be called whenever the excerpts of a table have been written anew. */
  show(id: string, paths: readonly string[]): void {
    this.#paths.set(id, paths)
    this.#open.delete(id)
  }

  /** The body of the SQL function `printedMessage`. */
  print(input: DuckDBDataChunk, output: DuckDBVector): void {
    const count = input.rowCount
    const id = input.getColumnVector(0).getItem(0) as string
    const [files, rows] = [1, 2].map(column => input.getColumnValues(column)) as [number[], number[]]
    // The package would keep each value until `flush`, but the printer reuses its buffer.
    const { vector } = output as unknown as { vector: Vector }
    for (let at = 0; at < count;) {
      const [file, row] = [files[at]!, rows[at]!]
      const { start, end, values } = this.#groupOf(id, this.#paths.get(id)![file]!, row)
      let run = 1
      while (row + run < end && files[at + run] === file && rows[at + run] === row + run) run++
      const { length, validity, offsets, bytes } = values.read(row - start, row - start + run)
      for (let index = 0; index < length; index++, at++) {
        if (!isValid(validity, index)) output.setItem(at, null)
        else bindings.vector_assign_string_element_len(vector, at, bytes.subarray(offsets[index], offsets[index + 1]))
      }
    }
    output.flush()
  }

  #groupOf(id: string, path: string, row: number): OpenGroup {
    const last = this.#open.get(id)
    if (last?.path === path && row >= last.start && row < last.end) return last
    this.#open.delete(id)
    last?.release()
    const fd = openSync(path, 'r')
    using _ = { [Symbol.dispose]: () => closeSync(fd) }
    const footer = last?.path === path ? last.footer : footerIn(fd)
    let end = 0
    const group = footer.rowGroups.find(({ rows }) => (end += rows) > row)!
    const restored = restoredGroupOf(footer, group, chunk => bytesIn(fd, chunk.start, chunk.end), last?.values)
    return this.#open.set(id, { path, footer, start: end - group.rows, end, ...restored }).get(id)!
  }
}

function footerIn(fd: number): ParquetFooter {
  const end = fstatSync(fd).size - footerTailBytes
  return topicFooter(bytesIn(fd, end - footerLength(bytesIn(fd, end, end + footerTailBytes)), end))
}

function bytesIn(fd: number, start: number, end: number): Uint8Array {
  const bytes = new Uint8Array(end - start)
  return bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, start))
}
