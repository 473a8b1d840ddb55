/** Binds a statement without running it. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Selected } from '../calls.ts'

/** Rejects with DuckDB's error if the statement is wrong. */
export async function resultColumnsOf(connection: DuckDBConnection, sql: string): Promise<Selected['columns']> {
  const prepared = await connection.prepare(sql)
  // The garbage collector would wait for the connection, which never becomes free if its statement is calling a JavaScript function.
  using _ = { [Symbol.dispose]: () => prepared.destroySync() }
  return Array.from({ length: prepared.columnCount }, (_unused, at) => ({
    name: prepared.columnName(at),
    type: prepared.columnType(at).toString(),
  }))
}
