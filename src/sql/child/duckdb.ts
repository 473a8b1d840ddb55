/** Loads DuckDB. An `import` of the package would first scan its hundred CommonJS files for their exports. */
import { createRequire } from 'node:module'
import type * as DuckDb from '@duckdb/node-api'

export const duckdb = createRequire(import.meta.url)('@duckdb/node-api') as typeof DuckDb
