/** DuckDB's syntax tree of a statement, and the places of its nodes in the text. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Span } from '../edits.ts'
import { SqlError } from '../errors.ts'
import { folded } from '../sql-text.ts'
import { asSelect } from './as-select.ts'

export interface Located {
  readonly query_location?: number | string
  readonly query_location_length?: number
}

export interface Node extends Located {
  readonly type?: unknown
  readonly class?: string
  readonly alias?: string
  readonly qualified_name?: { readonly path?: readonly string[] }
  readonly column_names?: readonly string[]
  readonly cte_map?: { readonly map?: readonly { readonly key: string; readonly value: Node }[] }
  readonly [name: string]: unknown
}

export interface Syntax {
  readonly statement: Node
  /** The statement, or the SELECT that stands for it (`as-select.ts`). */
  readonly select: string
  /** Returns the place in the statement of a node of this tree, or of the plan of `select`. Null if DuckDB has made the node up. */
  spanOf(node: Located): Span | null
}

type Tree = { readonly error: true } | { readonly error: false; readonly statements?: readonly Node[] }

const FUNCTION_SCHEMAS = new Set(['system', 'main', 'pg_catalog'])
export const ONLY_QUERIES = 'SELECT, WITH, FROM, VALUES, DESCRIBE, SHOW TABLES, SUMMARIZE, PIVOT, UNPIVOT and EXPLAIN are possible.'

/** Rejects with SqlError unless the text is one query, or with DuckDB's error for wrong syntax. */
export async function syntaxOf(connection: DuckDBConnection, sql: string): Promise<Syntax> {
  let select = { sql, originalOffset: (offset: number) => offset }
  let tree = await treeOf(connection, sql)
  if (tree.error) {
    // Throws the error of the parser, with its line.
    await connection.extractStatements(sql)
    select = await asSelect(connection, sql)
    tree = await treeOf(connection, select.sql)
  }
  const hint = /^\s*create\b[\w\s]{0,30}\bview\b/i.test(sql) ? 'Create a view with bayou view create.' : ONLY_QUERIES
  if (tree.error) throw new SqlError('invalid', 'the statement is no query', hint)
  const { statements = [] } = tree
  if (statements.length !== 1) throw new SqlError('invalid', `one statement is needed, but the text has ${statements.length}`)
  return {
    statement: statements[0]!,
    select: select.sql,
    spanOf: ({ query_location: at, query_location_length: length = 0 }) =>
      Number.isSafeInteger(at) ? { start: select.originalOffset(at as number), end: select.originalOffset((at as number) + length) } : null,
  }
}

async function treeOf(connection: DuckDBConnection, sql: string): Promise<Tree> {
  const reader = await connection.runAndReadAll('SELECT json_serialize_sql($1::VARCHAR, skip_null := true, skip_empty := true)', [sql])
  return JSON.parse(reader.value(0, 0) as string, (_, part: Node | null) => withoutChaining(part)) as Tree
}

/** Turns `price.round(2)` into `round(price, 2)`, as the binder does. The parser takes the column for a schema. */
function withoutChaining(node: Node | null): Node | null {
  if (node?.type !== 'FUNCTION') return node
  const { schema: _, catalog: __, arguments: given = [], qualified_name: { path = [] } = {}, ...others } = node
  const names = path.slice(0, -1)
  if (names.every(name => FUNCTION_SCHEMAS.has(folded(name)))) return node
  const column = { expression: { class: 'COLUMN_REF', type: 'COLUMN_REF', column_names: names } }
  return { ...others, arguments: [column, ...(given as Node[])], qualified_name: { path: path.slice(-1) } }
}

/** Calls `visit` for a node and all below it, with the nodes above each, of which the nearest is the last. */
export function walk(node: Node, visit: (node: Node, above: readonly Node[]) => void, above: Node[] = []): void {
  visit(node, above)
  above.push(node)
  for (const child of Object.values(node).flat()) if (typeof child === 'object' && child !== null) walk(child as Node, visit, above)
  above.pop()
}

export function functionOf(node: Node): string {
  return folded((node['function_name'] as string | undefined) ?? '')
}

/** Returns the text of a string constant. */
export function stringOf(node: Node): string | undefined {
  const { kind, text = '' } = (node['literal'] ?? {}) as { kind?: string; text?: string }
  return kind === 'STRING' ? text : undefined
}
