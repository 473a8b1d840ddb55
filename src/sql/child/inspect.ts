/**
 * Checks a statement by DuckDB's syntax tree, and finds its tables. DuckDB's own `getTableNames` is no help: it returns none for a join
 * with USING, or after any error.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { printedMessage } from '../calls.ts'
import type { Inspection, TableReference } from '../calls.ts'
import { SqlError } from '../errors.ts'
import { folded, SESSION_NAMES } from '../sql-text.ts'
import { asSelect } from './as-select.ts'
import type { PlanNode } from './derive/bound-plan.ts'
import { nodesOf } from './derive/tree.ts'
import { jsonNamesIn } from './json-names.ts'
import { planOf } from './scan/plan.ts'
import { bytesByPosition, CONCATENATIONS, JSON_FUNCTIONS, tableUsesOf } from './table-uses.ts'

interface Node {
  readonly type?: unknown
  readonly alias?: string
  readonly qualified_name?: { readonly path?: readonly string[] }
  readonly column_names?: readonly string[]
  readonly using_columns?: readonly string[]
  readonly query_location?: number
  readonly query_location_length?: number
  readonly cte_map?: { readonly map?: readonly { readonly key: string; readonly value: Node }[] }
  readonly [name: string]: unknown
}

type Tree = { readonly error: true; readonly error_type: string } | { readonly error: false; readonly statements?: readonly Node[] }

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
const FUNCTION_SCHEMAS = new Set(['system', 'main', 'pg_catalog'])
const BYTES = ['key', 'value']
const HEADERS = 'headers'
const ONLY_QUERIES = 'SELECT, WITH, FROM, VALUES, DESCRIBE, SUMMARIZE, PIVOT, UNPIVOT and EXPLAIN are possible.'

/** Rejects with SqlError, or with DuckDB's error for wrong syntax. */
export async function inspect(connection: DuckDBConnection, sql: string): Promise<Inspection> {
  let select = { sql, originalOffset: (offset: number) => offset }
  let tree = await treeOf(connection, sql)
  if (tree.error) {
    // Throws the error of the parser, with its line.
    await connection.extractStatements(sql)
    select = await asSelect(connection, sql)
    tree = await treeOf(connection, select.sql)
  }
  if (tree.error) throw new SqlError('invalid', 'the statement is no query', ONLY_QUERIES)
  const { statements = [] } = tree
  if (statements.length !== 1) throw new SqlError('invalid', `one statement is needed, but the text has ${statements.length}`)

  const references: TableReference[] = []
  const [readAsJson, castToText] = [new Set<string>(), new Set<string>()]
  const aliases: [alias: string, column: string][] = []
  /** The names that may stand for a header or its value, after `unnest` and in a lambda. */
  const items = new Set<string>()
  const cteQueries = new Map<string, Node>()
  let parsesValue = false
  const visit = (node: Node, ctes: readonly string[]): void => {
    assertReading(node)
    readAsJson.add(sourceOf(jsonOperandOf(node) ?? castOperandOf(node, /^json$/i)))
    for (const operand of textOperandsOf(node).flatMap(alternativesOf)) castToText.add(sourceOf(operand))
    if (node.alias !== undefined && 'class' in node && sourceOf(node) !== '') aliases.push([folded(node.alias), sourceOf(node)])
    if (node['class'] === 'LAMBDA' || functionOf(node) === 'unnest') items.add('value')
    for (const name of itemNamesOf(node)) items.add(folded(name))
    parsesValue ||= isDecodedValue(jsonOperandOf(node))
    const path = node.qualified_name?.path ?? []
    aliases.push(...listedAliasesOf(node, namesCte(path, ctes) ? cteQueries.get(folded(path.at(-1)!)) : undefined))
    if (node.type === 'BASE_TABLE' && !namesCte(path, ctes)) {
      const { query_location: at = 0, query_location_length: length = 0 } = node
      references.push({ path, start: select.originalOffset(at), end: select.originalOffset(at + length), hasAlias: 'alias' in node })
    }
    // A common table expression is visible in those after it, and in itself only on the recursive side.
    let visible = ctes
    for (const { key, value } of node.cte_map?.map ?? []) {
      // DuckDB treats a table name that it does not find as a file path, and all copied data files are in subfolders. Without a slash, a
      // name cannot reach them.
      if (/[/\\]/.test(key)) throw new SqlError('invalid', 'the name of a common table expression cannot have a slash')
      cteQueries.set(folded(key), value['query_node'] as Node)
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
  visit(statements[0]!, [])
  const byAlias = Map.groupBy(aliases, ([alias]) => alias)
  for (const names of [readAsJson, castToText])
    for (const name of names) for (const [, column] of byAlias.get(name) ?? []) names.add(column)
  const castsHeaders = [readAsJson, castToText].some(names => names.has(HEADERS) || !names.isDisjointFrom(items))
  return {
    references,
    ...columnNamesOf(statements[0]!),
    readAsJson: BYTES.filter(name => readAsJson.has(name)),
    parsesValue,
    jsonNames: parsesValue ? jsonNamesIn(statements[0]!) : null,
    castToText: [...BYTES.filter(name => castToText.has(name)), ...(castsHeaders ? [HEADERS] : [])],
    tableUses: await tableUsesOf(connection, statements[0]!, select.originalOffset),
  }
}

/**
 * Returns which of `key`, `value` and `headers` may be bytes where a statement makes text or JSON of them. Others of these names, such as
 * the columns of `json_each`, differ by their type. The statement must have passed `inspect`, and its views must exist.
 */
export async function bytesAsText(connection: DuckDBConnection, sql: string): Promise<string[]> {
  const plan = await planOf(connection, sql, false)
  if (plan === null) return [...BYTES, HEADERS]
  const conversions = ([...nodesOf(plan)] as PlanNode[]).filter(({ qname }) => /json|cast/.test(qname?.path.at(-1) ?? ''))
  // The arguments of a table function are the first expressions of its child.
  const operands = conversions.flatMap(({ children = [], input_table_types: types }) =>
    children.flatMap(child => child.expressions?.slice(0, types?.length ?? 0) ?? child),
  )
  const bytes = operands.filter(({ return_type: type }) => nodesOf(type).some(({ id }) => id === 'BLOB'))
  const names = bytes.map(({ alias = '' }) => folded(alias))
  // The plan has the name that a column had before an alias.
  const isText = (node: Node): boolean => functionOf(node) === 'decode' || textOperandsOf(node).length > 0
  const isAliased = nodesOf(await treeOf(connection, sql)).some(node => BYTES.includes(folded(node.alias ?? '')) && !isText(node))
  const found = names.every(name => BYTES.includes(name) && !isAliased) ? names : BYTES
  return found.includes('value') ? [...found, HEADERS] : found
}

function columnNamesOf(statement: Node): Pick<Inspection, 'columnNames' | 'unsureNames'> {
  const [all, unsure, aliases] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const visit = (node: Node, isInSubquery: boolean): void => {
    const { column_names: parts = [], using_columns: joined = [], alias } = node
    for (const name of [...parts, ...joined]) all.add(name)
    if (parts.length === 1 && (isInSubquery || SESSION_NAMES.includes(folded(parts[0]!)))) unsure.add(parts[0]!)
    if (typeof alias === 'string') aliases.add(folded(alias))
    for (const [name, child] of Object.entries(node))
      if (typeof child === 'object' && child !== null) visit(child as Node, isInSubquery || name === 'subquery')
  }
  visit(statement, false)
  return { columnNames: [...all], unsureNames: [...unsure].filter(name => !aliases.has(folded(name))) }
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
      'SHOW is not supported',
      'Each topic is a table: bayou topics list shows them, and DESCRIBE their columns.',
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

function functionOf(node: Node): string {
  return folded(String(node['function_name']))
}

export function jsonOperandOf(node: Node): Node | undefined {
  if (node['class'] === 'LAMBDA') return node['syntax_type'] === 'LAMBDA_KEYWORD' ? undefined : (node['lhs'] as Node)
  return node.type === 'FUNCTION' && JSON_FUNCTIONS.test(functionOf(node)) ? firstArgumentOf(node) : undefined
}

/** Returns the expressions that a node casts to text. */
function textOperandsOf(node: Node): Node[] {
  if (CONCATENATIONS.test(functionOf(node))) return ((node['arguments'] ?? []) as Node[]).map(one => one['expression'] as Node)
  return [castOperandOf(node, /^(varchar|text|string)$/i) ?? []].flat()
}

function alternativesOf(node: Node): Node[] {
  return node.type === 'OPERATOR_COALESCE' ? (node['children'] as Node[]).flatMap(alternativesOf) : [node]
}

function castOperandOf(node: Node, types: RegExp): Node | undefined {
  const type = node['class'] === 'CAST' ? (node['type_expr'] as Node | undefined)?.['type_name'] : undefined
  return types.test(String(type)) ? (node['child'] as Node) : undefined
}

function firstArgumentOf(node: Node): Node | undefined {
  return (node['arguments'] as Node[] | undefined)?.[0]?.['expression'] as Node | undefined
}

function columnOf(node: Node | undefined): string {
  return folded(node?.column_names?.at(-1) ?? '')
}

/** The parameters of a lambda, or the names that the columns of a table function get. */
function itemNamesOf(node: Node): readonly string[] {
  if (node.type === 'TABLE_FUNCTION') return (node['column_name_alias'] ?? []) as string[]
  return node['syntax_type'] === 'LAMBDA_KEYWORD' ? [...nodesOf(node['lhs'] as Node)].flatMap(one => columnOf(one) || []) : []
}

/** The names in `s(a, b)` of a topic, a subquery or a common table expression, each with the column that it stands for. */
function listedAliasesOf(node: Node, cte: Node | undefined): [alias: string, column: string][] {
  const query = (node['query_node'] ?? node['subquery'] ?? cte ?? node) as Node
  const names = (node['aliases'] ?? node['column_name_alias'] ?? []) as string[]
  return names.flatMap((name, at) =>
    [...nodesOf(query, part => !('select_list' in part))].flatMap<[string, string]>(part => {
      const list = (part['select_list'] ?? []) as Node[]
      const table = list[0]?.type === 'STAR' && !('exclude_list' in list[0]) ? (part['from_table'] as Node) : part
      const columns = [sourceOf(list[at]), table.type === 'BASE_TABLE' ? bytesByPosition[at] : '']
      return columns.flatMap(column => (column ? [[folded(name), column]] : []))
    }),
  )
}

/** Like `columnOf`, but `a[1].b` counts as `a`, and an expression with `headers` in it as that column, unless it only counts them. */
function sourceOf(node: Node | undefined): string {
  if (node?.type === 'ARRAY_EXTRACT' || node?.type === 'STRUCT_EXTRACT') return sourceOf((node['children'] as Node[])[0])
  const parts = nodesOf(node, part => !/^(len|length|array_length|count)$/.test(functionOf(part)))
  return parts.some(part => columnOf(part) === HEADERS) ? HEADERS : columnOf(node)
}

function isDecodedValue(node: Node | undefined): boolean {
  if (node?.['class'] === 'CAST') return isDecodedValue(node['child'] as Node)
  return node?.type === 'FUNCTION' && functionOf(node) === 'decode' && columnOf(firstArgumentOf(node)) === 'value'
}
