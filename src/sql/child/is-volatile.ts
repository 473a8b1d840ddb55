/** Finds out whether the result of a statement can change while its tables do not. */
import type { DuckDBConnection } from '@duckdb/node-api'
import { folded } from '../sql-text.ts'
import { functionsOf, keywords } from './derive/compile/functions.ts'
import { functionOf, syntaxOf, walk } from './syntax.ts'

export async function isVolatile(connection: DuckDBConnection, sql: string): Promise<boolean> {
  const { unstable } = await functionsOf(connection)
  let isFound = false
  walk((await syntaxOf(connection, sql)).statement, node => {
    const [name = '', more] = node.column_names?.map(folded) ?? []
    // Such as `current_date`. The other keywords are constants.
    isFound ||= unstable.has(functionOf(node)) || (more === undefined && keywords.has(name) && /date|time/.test(name))
  })
  return isFound
}
