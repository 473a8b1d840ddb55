/** Fills a DuckDB table in chunks, which it lays out itself. The package's appender makes a native call for each value. */
import type { DuckDBAppender, DuckDBConnection, DuckDBDataChunk } from '@duckdb/node-api'
import { identifier } from '../../sql-text.ts'
import { bindings, duckdb } from '../duckdb.ts'
import { ENTRY_BYTES, INLINE_AT, INLINE_MAX } from '../string-column.ts'

type ColumnType = 'INTEGER' | 'DOUBLE' | 'VARCHAR' | 'BLOB'

interface Column {
  readonly type: ColumnType
  readonly data: DataView<ArrayBuffer>
  readonly validity: Uint8Array<ArrayBuffer>
  /** The values that DuckDB must store outside of `data`, by row. */
  readonly long: Map<number, Uint8Array>
}

const CHUNK_ROWS = 2048
const widths: Record<ColumnType, number> = { INTEGER: 4, DOUBLE: 8, VARCHAR: ENTRY_BYTES, BLOB: ENTRY_BYTES }

/** The values are added row by row, in the order of the columns. */
export class RowAppender {
  readonly #appender: DuckDBAppender
  readonly #chunk: DuckDBDataChunk
  readonly #columns: readonly Column[]
  #row = 0
  #column = 0

  private constructor(appender: DuckDBAppender, types: readonly ColumnType[]) {
    this.#appender = appender
    this.#chunk = duckdb.DuckDBDataChunk.create(types.map(type => duckdb[type]))
    this.#columns = types.map(type => ({
      type,
      data: new DataView(new ArrayBuffer(CHUNK_ROWS * widths[type])),
      validity: new Uint8Array(CHUNK_ROWS / 8).fill(0xff),
      long: new Map(),
    }))
  }

  /** Creates or replaces the table. */
  static async create(connection: DuckDBConnection, table: string, columns: Readonly<Record<string, ColumnType>>): Promise<RowAppender> {
    const list = Object.entries(columns).map(([name, type]) => `${name} ${type}`)
    await connection.run(`CREATE OR REPLACE TABLE ${identifier(table)} (${list.join(', ')})`)
    return new RowAppender(await connection.createAppender(table), Object.values(columns))
  }

  number(value: number): void {
    const { type, data } = this.#columns[this.#column]!
    if (type === 'DOUBLE') data.setFloat64(this.#row * 8, value, true)
    else data.setInt32(this.#row * 4, value, true)
    this.#advance()
  }

  /** For a BLOB, each character stands for a byte. */
  text(value: string | null): void {
    const { type, data, validity, long } = this.#columns[this.#column]!
    const row = this.#row
    if (value === null) validity[row >> 3]! &= ~(1 << (row & 7))
    else if (!writeInline(data, row * ENTRY_BYTES, value)) long.set(row, Buffer.from(value, type === 'BLOB' ? 'latin1' : 'utf8'))
    this.#advance()
  }

  close(): void {
    this.#append()
    this.#appender.closeSync()
  }

  #advance(): void {
    if (++this.#column < this.#columns.length) return
    this.#column = 0
    if (++this.#row === CHUNK_ROWS) this.#append()
  }

  #append(): void {
    const chunk = this.#chunk
    chunk.rowCount = this.#row
    for (const [at, { type, data, validity, long }] of this.#columns.entries()) {
      const vector = bindings.data_chunk_get_vector(chunk.chunk, at)
      bindings.copy_data_to_vector(vector, 0, data.buffer, 0, this.#row * widths[type])
      bindings.vector_ensure_validity_writable(vector)
      bindings.copy_data_to_vector_validity(vector, 0, validity.buffer, 0, Math.ceil(this.#row / 8))
      for (const [row, bytes] of long) bindings.vector_assign_string_element_len(vector, row, bytes)
      // DuckDB compares short values with their padding.
      new Uint8Array(data.buffer).fill(0)
      validity.fill(0xff)
      long.clear()
    }
    this.#appender.appendDataChunk(chunk)
    chunk.reset()
    this.#row = 0
  }
}

/** Returns false unless the text is short and ASCII. */
function writeInline(entries: DataView, start: number, text: string): boolean {
  if (text.length > INLINE_MAX) return false
  for (let at = 0; at < text.length; at++) {
    if (text.charCodeAt(at) >= 0x80) return false
    entries.setUint8(start + INLINE_AT + at, text.charCodeAt(at))
  }
  entries.setUint32(start, text.length, true)
  return true
}
