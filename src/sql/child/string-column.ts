/** Collects a VARCHAR or BLOB column of a DuckDB result in one buffer. The package would make a string of each value. */
import type { DuckDBDataChunk } from '@duckdb/node-api'
import { PrintedBytes } from '../../../storage/values/printed-bytes.ts'
import { bindings, duckdb } from './duckdb.ts'
import type { Vector } from './duckdb.ts'

/**
 * The layout of `duckdb_string_t` (duckdb.h): a length of 32 bits, then either the bytes of a short value, or a prefix of four bytes and a
 * pointer of 64 bits.
 */
export const [ENTRY_BYTES, INLINE_AT, INLINE_MAX] = [16, 4, 12]
const NO_BYTES = new Uint8Array(0)

type Visit = (bytes: Uint8Array, start: number, end: number, row: number) => void

/** One column of a chunk. A column of another type must be the constant NULL. */
export class ChunkStrings {
  readonly isText: boolean
  readonly #vector: Vector
  readonly #entries: Uint8Array
  readonly #view: DataView
  /** One bit for each row, which is set unless its value is NULL. Null if no value is. */
  readonly #validity: Uint8Array | null

  constructor(chunk: DuckDBDataChunk, column: number) {
    const { typeId } = chunk.getColumnVector(column).type
    const vector = bindings.data_chunk_get_vector(chunk.chunk, column)
    const validityBytes = 8 * Math.ceil(chunk.rowCount / 64)
    this.#vector = vector
    this.isText = typeId === duckdb.DuckDBTypeId.VARCHAR
    const hasStrings = this.isText || typeId === duckdb.DuckDBTypeId.BLOB
    this.#entries = hasStrings ? bindings.vector_get_data(vector, chunk.rowCount * ENTRY_BYTES) : NO_BYTES
    this.#view = new DataView(this.#entries.buffer, this.#entries.byteOffset, this.#entries.length)
    this.#validity = hasStrings ? bindings.vector_get_validity(vector, validityBytes) : new Uint8Array(validityBytes)
  }

  /** Returns -1 for NULL. */
  lengthAt(row: number): number {
    if (this.#validity !== null && (this.#validity[row >> 3]! & (1 << (row & 7))) === 0) return -1
    return this.#view.getUint32(row * ENTRY_BYTES, true)
  }

  /** Shows those of the first `count` values that are neither NULL nor empty. */
  forEach(count: number, visit: Visit): void {
    for (let row = 0; row < count; row++) this.show(row, visit)
  }

  /** Shows a value, unless it is NULL or empty. */
  show(row: number, visit: Visit): void {
    const length = this.lengthAt(row)
    const at = row * ENTRY_BYTES + INLINE_AT
    if (length > INLINE_MAX) visit(bindings.vector_get_string_data(this.#vector, row)!, 0, length, row)
    else if (length > 0) visit(this.#entries, at, at + length, row)
  }
}

/** The values of a column by row. A row that was not added is NULL. */
export class StringColumn {
  /** Whether the type is VARCHAR. */
  isText = false
  readonly #out = new PrintedBytes(0)
  /** Where the value of each row ends. For NULL it is the complement of where the one before ends. */
  readonly #ends: number[] = []

  get bytes(): Uint8Array {
    return this.#out.bytes
  }

  /** The bytes of all values. */
  get size(): number {
    return this.#out.used
  }

  isNull(row: number): boolean {
    return row >= this.#ends.length || this.#ends[row]! < 0
  }

  startOf(row: number): number {
    return row === 0 ? 0 : this.endOf(row - 1)
  }

  endOf(row: number): number {
    const end = this.#ends[row]!
    return end < 0 ? ~end : end
  }

  /** Adds the first `count` rows of a chunk. */
  add(strings: ChunkStrings, count: number): void {
    let end = this.#out.used
    for (let row = 0; row < count; row++) {
      const length = strings.lengthAt(row)
      this.#ends.push(length < 0 ? ~end : (end += length))
    }
    this.isText = strings.isText
    this.#out.reserve(end - this.#out.used)
    strings.forEach(count, (bytes, from, to) => this.#out.append(bytes, from, to))
  }

  truncate(length: number): void {
    if (length >= this.#ends.length) return
    this.#out.used = this.startOf(length)
    this.#ends.length = length
  }
}
