/** Loads DuckDB. An `import` of the package would first scan its hundred CommonJS files for their exports. */
import { createRequire } from 'node:module'
import type * as DuckDb from '@duckdb/node-api'

const require = createRequire(import.meta.url)

export const duckdb = require('@duckdb/node-api') as typeof DuckDb

type Vector = object

/** The functions of DuckDB's C API that read and write a vector in place. */
interface Bindings {
  data_chunk_get_vector(chunk: DuckDb.DuckDBDataChunk['chunk'], column: number): Vector
  vector_get_data(vector: Vector, bytes: number): Uint8Array
  vector_get_validity(vector: Vector, bytes: number): Uint8Array | null
  vector_assign_string_element_len(vector: Vector, row: number, bytes: Uint8Array): void
  /** Returns the memory that the pointer at `offset` points to. */
  get_data_from_pointer(buffer: ArrayBuffer, offset: number, bytes: number): Uint8Array
}

/** Resolved from the package, whose dependency it is. */
export const bindings = createRequire(require.resolve('@duckdb/node-api'))('@duckdb/node-bindings') as Bindings

// Replaces the text decoder of the package, which in version 2.0.0-r.1 drops U+FEFF at the beginning of a text.
Object.assign(require('@duckdb/node-api/lib/vectors/dataAccessors.js') as object, {
  textDecoder: new TextDecoder('utf-8', { ignoreBOM: true }),
})
