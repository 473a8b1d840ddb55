/** DuckDB's syntax tree, as `json_serialize_sql` writes it without nulls and empty lists. */
import type { DuckDBConnection } from '@duckdb/node-api'
import { SqlError } from '../../errors.ts'
import { folded } from '../../sql-text.ts'

/** A common table expression. */
export interface Cte extends Node {
  query_node: Node
  aliases?: string[]
}

export interface Node {
  class?: string
  type?: string
  alias?: string
  // Queries
  cte_map?: { map?: { key: string; value: Cte }[] }
  cte_name?: string
  modifiers?: Node[]
  select_list?: Node[]
  from_table?: Node
  children?: Node[]
  // Tables
  qualified_name?: { path?: string[] }
  subquery?: { node: Node }
  left?: Node
  right?: Node
  join_type?: string
  ref_type?: string
  using_columns?: string[]
  function?: Node
  column_name_alias?: string[]
  // Expressions
  function_name?: string
  column_names?: string[]
  relation_name?: string
  exclude_list?: string[]
  qualified_exclude_list?: { table?: string; column: string }[]
  replace_list?: { key: string; value: Node }[]
  rename_list?: { key: { column: string }; value: string }[]
  [name: string]: unknown
}

/** Throws SqlError unless the statement is a SELECT. */
export async function parsed(connection: DuckDBConnection, sql: string): Promise<Node> {
  const [query] = await statementsOf(connection, sql)
  if (query === undefined) throw refusal('this statement', 'It takes a SELECT.')
  return query
}

/** Returns none unless all statements of the text are SELECTs. */
export async function statementsOf(connection: DuckDBConnection, sql: string): Promise<Node[]> {
  const serialized = await textOf(connection, 'json_serialize_sql($1::VARCHAR, skip_null := true, skip_empty := true)', sql)
  // Drop source locations: the largest one does not fit a JavaScript number, and none is needed.
  const withoutLocations = (name: string, value: unknown): unknown => (name.startsWith('query_location') ? undefined : value)
  return (JSON.parse(serialized, withoutLocations) as { statements?: { node: Node }[] }).statements?.map(({ node }) => node) ?? []
}

export async function textOf(connection: DuckDBConnection, expression: string, argument: string): Promise<string> {
  return (await connection.runAndReadAll(`SELECT ${expression}`, [argument])).value(0, 0) as string
}

/** The node and all below it. It does not look below the nodes that are not `isOpen`. */
export function* nodesOf(node: object | undefined, isOpen: (node: Node) => boolean = () => true): Generator<Node> {
  if (node === undefined) return
  yield node as Node
  if (!isOpen(node as Node)) return
  for (const child of Object.values(node)) if (typeof child === 'object' && child !== null) yield* nodesOf(child as object, isOpen)
}

export function column(...names: string[]): Node {
  return { class: 'COLUMN_REF', type: 'COLUMN_REF', column_names: names }
}

export function integer(value: number): Node {
  return { class: 'CONSTANT', type: 'VALUE_CONSTANT', literal: { kind: 'INTEGER', text: String(value) } }
}

export function text(value: string): Node {
  return { class: 'CONSTANT', type: 'VALUE_CONSTANT', literal: { kind: 'STRING', text: value } }
}

export function conjunctsOf(condition: Node | undefined): Node[] {
  return condition === undefined ? [] : condition.type === 'CONJUNCTION_AND' ? condition.children!.flatMap(conjunctsOf) : [condition]
}

export function argumentsOf(node: Node): Node[] {
  return ((node['arguments'] ?? []) as { expression: Node }[]).map(({ expression }) => expression)
}

export function tablesIn(from: Node): Node[] {
  return from.type === 'JOIN' ? [...tablesIn(from.left!), ...tablesIn(from.right!)] : [from]
}

/** Returns the joins of a FROM, without their tables. */
export function joinsIn({ left, right, ...join }: Node): Node[] {
  return join.type === 'JOIN' ? [join, ...joinsIn(left!), ...joinsIn(right!)] : []
}

/** Returns the outermost SELECTs: the query itself, or the parts of its unions. */
export function selectsOf(query: Node): Node[] {
  return query.type === 'SET_OPERATION_NODE' ? query.children!.flatMap(selectsOf) : [query]
}

/** The items of a SELECT, with the replacements of its stars. */
export function itemsOf({ select_list: items = [] }: Node): Node[] {
  return items.flatMap<Node>(item =>
    item.class === 'STAR' ? (item.replace_list ?? []).map(({ key, value }) => ({ ...value, alias: key })) : item,
  )
}

export function literalOf(node: Node | undefined): { readonly kind: string; readonly text?: string } | undefined {
  return node?.['literal'] as ReturnType<typeof literalOf>
}

export function isNull(node: Node): boolean {
  return node.class === 'CAST' ? isNull(node['child'] as Node) : /NULL/.test(literalOf(node)?.kind ?? '')
}

export interface Flow {
  /** The nodes that read a topic, directly or through common table expressions. */
  readonly flowing: Set<Node | undefined>
  /** What the tables name that are no topics. */
  readonly ctes: Map<Node, Cte>
}

/** Resolves the names of the tables in a query. */
export function flowOf(
  node: Node,
  outer: readonly { key: string; value: Cte }[] = [],
  flow: Flow = { flowing: new Set(), ctes: new Map() },
): Flow {
  const { cte_map: { map: own = [] } = {}, ...others } = node
  // A recursion reads a topic only if another of its tables does.
  const visible = [...outer, ...(node.type === 'RECURSIVE_CTE_NODE' ? [{ key: node.cte_name!, value: { query_node: {} } }] : []), ...own]
  const below = Object.values(others).filter((child): child is Node => typeof child === 'object' && child !== null)
  for (const [at, { value }] of own.entries()) flowOf(value, visible.slice(0, at - own.length), flow)
  for (const child of below) flowOf(child, visible, flow)
  const path = node.type === 'BASE_TABLE' ? node.qualified_name!.path!.map(folded) : undefined
  const cte = visible.findLast(({ key }) => [folded(key), `recurring\0${folded(key)}`].includes(path?.join('\0') ?? '\0'))?.value
  if (cte !== undefined) flow.ctes.set(node, cte)
  if (path === undefined ? below.some(child => flow.flowing.has(child)) : cte === undefined || flow.flowing.has(cte.query_node))
    flow.flowing.add(node)
  return flow
}

/** The name in lower case of the column that an item of a SELECT makes. It is empty if DuckDB chooses it. */
export function nameOf({ alias, column_names: path }: Node): string {
  return folded(alias ?? path?.at(-1) ?? '')
}

/** The names in lower case that a query gives to columns and tables. */
export function aliasesIn(query: Node): Set<string> {
  return new Set(nodesOf(query).flatMap(({ alias = '', column_name_alias: names = [] }) => [alias, ...names].map(folded)))
}

export function aliasOf(table: Node): string {
  return table.alias ?? table.qualified_name?.path?.at(-1) ?? table.function?.function_name ?? 'unnamed_subquery'
}

/**
 * Returns every name path that may be a column with its fields. That includes the qualifiers of functions: in `price.round(2)`, the parser
 * takes the column for a schema.
 */
export function namesIn(nodes: readonly Node[]): string[][] {
  return nodes.flatMap(inner => {
    const chained = inner.class === 'FUNCTION' ? (inner.qualified_name?.path?.slice(0, -1) ?? []) : []
    return [inner.column_names ?? [], chained, ...(inner.using_columns ?? []).map(name => [name])].filter(path => path.length > 0)
  })
}

/** The columns that a star replaces or renames. */
export function changedIn(star: Node): string[] {
  return [...(star.replace_list ?? []).map(({ key }) => key), ...(star.rename_list ?? []).map(({ key }) => key.column)]
}

/** The names that a star or a `struct_update` leaves out, replaces or renames. */
export function changedBy(node: Node): string[] {
  const updated =
    folded(node.function_name ?? '') === 'struct_update' ? (node['arguments'] as { name?: string; expression: Node }[] | undefined) : []
  return [
    ...(node.exclude_list ?? []),
    ...(node.qualified_exclude_list ?? []).map(one => one.column),
    ...changedIn(node),
    ...(updated ?? []).flatMap(({ name, expression }) => name ?? expression.alias ?? []),
  ]
}

export function call(name: string, ...operands: Node[]): Node {
  return {
    class: 'FUNCTION',
    type: 'FUNCTION',
    function_name: name,
    qualified_name: { path: [name] },
    order_bys: { type: 'ORDER_MODIFIER' },
    arguments: operands.map(expression => ({ expression })),
  }
}

export function operator(type: string, ...children: Node[]): Node {
  return { class: 'OPERATOR', type, children }
}

export function cast(child: Node, type: string): Node {
  return {
    class: 'CAST',
    type: 'OPERATOR_CAST',
    child,
    type_expr: { class: 'TYPE', type: 'TYPE', type_name: type, qualified_name: { path: [type] } },
  }
}

/** `row_number() OVER ()`. */
export const rowNumber: Node = {
  class: 'WINDOW',
  type: 'WINDOW_ROW_NUMBER',
  function_name: 'row_number',
  qualified_name: { path: ['row_number'] },
  start: 'UNBOUNDED_PRECEDING',
  end: 'CURRENT_ROW_RANGE',
  exclude_clause: 'NO_OTHER',
}

export function selectOf(items: Node[], from: Node = { type: 'EMPTY' }): Node {
  return { type: 'SELECT_NODE', cte_map: {}, select_list: items, from_table: from, aggregate_handling: 'STANDARD_HANDLING' }
}

const TYPE_SYNONYMS: Readonly<Record<string, string>> = {
  TEXT: 'VARCHAR',
  STRING: 'VARCHAR',
  BOOL: 'BOOLEAN',
  INT: 'INTEGER',
  NUMERIC: 'DECIMAL',
  'TIMESTAMP WITH TIME ZONE': 'TIMESTAMPTZ',
}

/** The type of a cast in upper case, without its parameters. */
export function castTypeOf(node: Node): string {
  const name = String((node['type_expr'] as Node | undefined)?.['type_name']).toUpperCase()
  return TYPE_SYNONYMS[name] ?? name
}

export function refusal(what: string, hint: string): SqlError {
  return new SqlError('invalid', `a derived topic cannot have ${what}`, hint)
}
