/**
 * Prints syntax trees as SQL. Trees are checked, but their prints are run, and DuckDB's printer does not quote every name. So a print counts
 * only if it parses to the same tree again.
 */
import { isDeepStrictEqual } from 'node:util'
import type { DuckDBConnection } from '@duckdb/node-api'
import { folded } from '../../sql-text.ts'
import { nodesOf, refusal, selectOf, statementsOf, textOf } from './tree.ts'
import type { Node } from './tree.ts'

/** Members that repeat others, or say only how something was spelled. */
const SPELLINGS = new Set(['is_operator', 'table_name', 'schema_name', 'catalog_name', 'schema', 'catalog'])
/** DuckDB keeps these lists of a star in hash tables. */
const UNORDERED = /^(\w*exclude|replace|rename)_list$/

/** Throws SqlError. */
export async function printed(connection: DuckDBConnection, node: Node): Promise<string> {
  const tree = structuredClone(node)
  // DuckDB would double the apostrophe in `(a)."it's"`.
  for (const one of nodesOf(tree))
    if (one.type === 'STRUCT_EXTRACT' && JSON.stringify(one.children![1]).includes("'")) one.type = 'ARRAY_EXTRACT'
  const sql = await faithfulPrintOf(connection, tree)
  if (sql !== null) return sql
  throw refusal('SQL that DuckDB does not print as it has read it', 'Check the quoted names of its functions.')
}

/** Returns DuckDB's print, or null if that means something other than the tree. */
export async function faithfulPrintOf(connection: DuckDBConnection, node: Node): Promise<string | null> {
  const sql = await textOf(connection, 'json_deserialize_sql($1::JSON)', JSON.stringify({ error: false, statements: [{ node }] }))
  const [again, more] = await statementsOf(connection, sql)
  return more === undefined && isDeepStrictEqual(meaningOf(again), meaningOf(node)) ? sql : null
}

/** Returns a part of a tree without its defaults, and in one of the forms that mean the same. */
function meaningOf(part: unknown): unknown {
  if (typeof part !== 'object' || part === null) return part === '' || part === false ? undefined : part
  if (Array.isArray(part)) return part.length === 0 ? undefined : part.map(meaningOf)
  const node: Node = {}
  for (const [name, member] of Object.entries(part)) {
    const meaning = SPELLINGS.has(name) ? undefined : meaningOf(member)
    if (meaning !== undefined) node[name] = UNORDERED.test(name) ? (meaning as Node[]).toSorted(byColumn) : meaning
  }
  // The parser replaces synonyms such as `"int"`, and the printer drops the schema of an operator.
  if (node.class === 'TYPE') delete node['type_name']
  if (node.class === 'TYPE' || /^\W+$/.test(node.function_name ?? '')) delete node.qualified_name
  if ('name' in node) delete (node['expression'] as Node | undefined)?.alias
  if (node.class === 'CONJUNCTION')
    node.children = node.children!.flatMap((child): Node[] => (child.type === node.type ? child.children! : [child]))
  // The printer wraps VALUES in a subquery.
  const { subquery, ...table } = node
  const values = node.class === undefined ? subquery?.node.from_table : undefined
  if (values?.type !== 'EXPRESSION_LIST') return node
  const isAll = isDeepStrictEqual({ ...subquery!.node, from_table: {} }, meaningOf(selectOf([{ class: 'STAR', type: 'STAR' }], {})))
  return isAll ? { ...values, ...table, type: values.type } : node
}

function byColumn(...entries: Node[]): number {
  const [a, b] = entries.map(entry => folded(JSON.stringify(entry['key'] ?? entry, ['column', 'table'])))
  return a! < b! ? -1 : 1
}
