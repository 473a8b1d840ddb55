/**
 * Checks a statement by DuckDB's syntax tree, and finds its tables and names. DuckDB's own `getTableNames` is no help: it returns none for
 * a join with USING, or after any error.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { printedMessage } from '../calls.ts'
import type { Inspection, TableReference } from '../calls.ts'
import { SqlError } from '../errors.ts'
import { recordAlias } from '../fields/columns.ts'
import { folded, SESSION_NAMES } from '../sql-text.ts'
import { ONLY_QUERIES, functionOf, stringOf, syntaxOf, walk } from './syntax.ts'
import type { Node } from './syntax.ts'

const QUERY_NODES = new Set(['SELECT_NODE', 'SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE', 'CTE_NODE'])
/** The allowed table functions. All others read files, run text as SQL, or change the DuckDB instance. */
const TABLE_FUNCTIONS = new Set([
  'range',
  'generate_series',
  'unnest',
  'repeat',
  'repeat_row',
  'json_each',
  'json_tree',
  'duckdb_functions',
  'duckdb_keywords',
  'duckdb_types',
  'pg_timezone_names',
])
/** These would reveal values that views hide: the first plans a text as SQL, and the others also see deleted rows. */
const REFUSED_FUNCTIONS = new Set(['json_serialize_plan', 'stats', printedMessage])
/** What the parser makes of SHOW TABLES and SHOW ALL TABLES. */
const SHOWN_TABLES = /^("tables"|__show_tables_expanded)$/

/** Rejects with SqlError, or with DuckDB's error for wrong syntax. */
export async function inspect(connection: DuckDBConnection, sql: string): Promise<Inspection> {
  const syntax = await syntaxOf(connection, sql)
  const { statement } = syntax
  const source = ((statement['node'] as Node)['from_table'] ?? {}) as Node
  const showsTables = source.type === 'SHOW_REF' && !('query' in source) && SHOWN_TABLES.test(String(source['table_name']))
  const references: TableReference[] = []
  const visit = (node: Node, ctes: readonly string[]): void => {
    assertReading(node)
    const path = node.qualified_name?.path ?? []
    if (node.type === 'BASE_TABLE' && !namesCte(path, ctes))
      references.push({
        path,
        start: 0,
        end: 0,
        ...syntax.spanOf(node),
        hasAlias: 'alias' in node,
        ...(folded(node.alias ?? '') === recordAlias && { isRecord: true }),
      })
    // A common table expression is visible in those after it, and in itself only on the recursive side.
    let visible = ctes
    for (const { key, value } of node.cte_map?.map ?? []) {
      // DuckDB treats a table name that it does not find as a file path, and all copied data files are in subfolders. Without a slash, a
      // name cannot reach them.
      if (/[/\\]/.test(key)) throw new SqlError('invalid', 'the name of a common table expression cannot have a slash')
      visit(value, visible)
      visible = [...visible, folded(key)]
    }
    for (const [name, child] of Object.entries(node)) {
      if (typeof child !== 'object' || child === null || name === 'cte_map') continue
      const isRecursive = node.type === 'RECURSIVE_CTE_NODE' && name === 'right'
      if (isRecursive) visit(child as Node, [...visible, folded(String(node['cte_name']))])
      else visit(child as Node, visible)
    }
  }
  if (!showsTables) visit(statement, [])
  return { references, showsTables, ...namesIn(statement) }
}

function namesIn(statement: Node): Omit<Inspection, 'references' | 'showsTables'> {
  const [names, unsure, record, texts] = [new Set<string>(), new Set<string>(), new Set<string>(), new Set<string>()]
  const [bare, sortKeys, aliases, tables] = [new Set<string>(), new Set<string>(), new Set<string>(), new Set<string>()]
  const filtered = new Set<string>()
  let [hasPattern, isSummary] = [false, false]
  walk(statement, (node, above) => {
    const { column_names: parts = [], alias } = node
    const listed = [node['using_columns'], node['exclude_list'], node['groups'], node['column'], node['key']].flat()
    for (const name of [...parts, ...listed]) if (typeof name === 'string') names.add(name)
    // The keys of a struct may become those of JSON.
    const text = stringOf(node) ?? (typeof node['name'] === 'string' ? node['name'] : undefined)
    if (text !== undefined) (/^(STRUCT|ARRAY)_EXTRACT$/.test(String(above.at(-1)?.type)) ? names : texts).add(text)
    // Only a key of ORDER BY prefers an alias to a column.
    const sorted = above.at(-2)?.type === 'ORDER_MODIFIER' && 'modifiers' in above.at(-3)! ? above.at(-3) : undefined
    if (parts.length === 1) {
      const mayBeOuter = above.some(outer => 'subquery' in outer) && !(sorted && hasAlias(sorted, parts[0]!))
      const kind = mayBeOuter ? unsure : sorted ? sortKeys : bare
      kind.add(parts[0]!)
      const at = above.findLastIndex(outer => 'select_list' in outer)
      if (at >= 0 && above[at]!['where_clause'] === (above[at + 1] ?? node) && hasAlias(above[at]!, parts[0]!)) filtered.add(parts[0]!)
    }
    if (parts.length > 1 && folded(parts[0]!) === recordAlias) record.add(folded(parts[1]!))
    if (parts.length > 0 && functionOf(above.at(-2) ?? {}) === 'decode') record.add(folded(parts.at(-1)!))
    if (node.type === 'BASE_TABLE') tables.add(folded(alias ?? node.qualified_name!.path!.at(-1)!))
    else if (alias !== undefined) aliases.add(folded(alias))
    hasPattern ||= node.class === 'STAR' && (node['columns'] === true || 'exclude_list' in node || above.at(-2)?.class !== undefined)
    isSummary ||= node['show_type'] === 'SUMMARY'
  })
  const isTaken = (name: string): boolean => SESSION_NAMES.includes(folded(name)) || tables.has(folded(name))
  const isAlias = (name: string): boolean => aliases.has(folded(name))
  return {
    names: [...names],
    unsureNames: [
      ...new Set([
        ...unsure,
        ...bare.values().filter(name => isTaken(name) || isAlias(name)),
        ...sortKeys.values().filter(name => isTaken(name) && !isAlias(name)),
      ]),
    ],
    filteredAliases: [...filtered],
    recordNames: [...record],
    besideSearch: besideSearch(((statement['node'] as Node)['where_clause'] ?? {}) as Node, tables.union(aliases)),
    texts: [...texts],
    hasPattern,
    isSummary,
  }
}

/** `inner` has the names of the tables in subqueries, whose `value` is another one. */
function besideSearch(condition: Node, inner: ReadonlySet<string>): string[] | null {
  if (String(condition.type).startsWith('CONJUNCTION_')) {
    const children = condition['children'] as readonly Node[]
    const all = children.map(child => besideSearch(child, inner))
    const widest = shortestOf(all)
    return widest === null || condition.type === 'CONJUNCTION_OR' ? widest : all.flatMap((names, at) => names ?? columnsIn(children[at]!))
  }
  const found: string[][] = []
  walk(condition, ({ column_names: parts = [] }, above) => {
    const owner = parts.length > 1 ? folded(parts.at(-2)!) : undefined
    const isOuter = owner === undefined ? !above.some(outer => 'select_list' in outer) : !inner.has(owner)
    if (isOuter && functionOf(above.at(-2) ?? {}) === 'decode' && /^(record)?value$/i.test(parts.at(-1) ?? ''))
      found.push(owner === undefined || owner === recordAlias ? [] : [`${owner}.`])
  })
  return shortestOf(found)
}

function shortestOf(lists: readonly (string[] | null)[]): string[] | null {
  return lists.filter(list => list !== null).toSorted((a, b) => a.length - b.length)[0] ?? null
}

/** `record.key` counts as `recordKey`. */
function columnsIn(expression: Node): string[] {
  const names: string[] = []
  walk(expression, ({ column_names: [first, second = ''] = [] }) => {
    if (first !== undefined) names.push(folded(first) === recordAlias ? first + second : first)
  })
  return names
}

function hasAlias(query: Node, name: string): boolean {
  return ((query['select_list'] ?? []) as readonly Node[]).some(({ alias = '' }) => folded(alias) === folded(name))
}

/** Whether `path` names a common table expression. `recurring.NAME` stands for all rows that a recursive one has produced so far. */
function namesCte(path: readonly string[], ctes: readonly string[]): boolean {
  const parts = path.map(folded)
  return ctes.includes(parts.at(-1)!) && (parts.length === 1 || (parts.length === 2 && parts[0] === 'recurring'))
}

function assertReading(node: Node): void {
  const { type } = node
  if (typeof type !== 'string') return
  if (type.endsWith('_NODE') && !QUERY_NODES.has(type))
    throw new SqlError('invalid', `a query cannot contain ${type.split('_')[0]}`, ONLY_QUERIES)
  if (type === 'SHOW_REF' && !('query' in node))
    throw new SqlError(
      'invalid',
      'SHOW is supported only in the statement SHOW TABLES',
      'A query can read information_schema.tables and information_schema.columns.',
    )
  if (type === 'FUNCTION' && REFUSED_FUNCTIONS.has(functionOf(node)))
    throw new SqlError('invalid', `the function ${functionOf(node)} is not allowed`)
  if (type === 'TABLE_FUNCTION') {
    const name = functionOf(node['function'] as Node)
    if (!TABLE_FUNCTIONS.has(name))
      throw new SqlError(
        'invalid',
        `the table function ${name} is not allowed`,
        `A query reads topics, and ${[...TABLE_FUNCTIONS].join(', ')}.`,
      )
  }
}
