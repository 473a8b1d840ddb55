/** Loads DuckDB. An `import` of the package would first scan its hundred CommonJS files for their exports. */
import { createRequire } from 'node:module'
import type * as DuckDb from '@duckdb/node-api'
import type * as Bindings from '@duckdb/node-bindings'

const require = createRequire(import.meta.url)

export const duckdb = require('@duckdb/node-api') as typeof DuckDb

export type Vector = Bindings.Vector

/** DuckDB's C API, which reads and writes the values of a vector without making objects. Both packages must have the same version. */
export const bindings = require('@duckdb/node-bindings') as typeof Bindings
