/**
 * Finds what a statement does with each of its tables, from DuckDB's syntax tree. The columns of the tables are not known here, so a name
 * counts for every table that it could belong to.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Mention, Operand, TableUse } from '../fields/table-use.ts'
import { folded } from '../sql-text.ts'
import { faithfulPrintOf } from './derive/print.ts'
import { integer, selectOf } from './derive/tree.ts'

interface Node {
  readonly [name: string]: unknown
}

type Growing<T> = { -readonly [Name in keyof T]: T[Name] extends readonly (infer Item)[] ? Item[] : T[Name] }
type Use = Growing<TableUse>

interface Located extends Omit<Operand, 'bounds'> {
  readonly use: Use
}

/** A table that contributes all its columns, except those in `except`. */
interface OfferedTable {
  readonly use: Use
  readonly alias: string
  readonly except: readonly string[]
  /** What comes first for a name without a table: the tables of inner queries, and other names that these or lambdas define. */
  readonly innerTables?: Mention['innerTables']
  readonly innerNames?: readonly string[]
}

/** The columns that a FROM clause offers to expressions, or that a subquery offers to the query around it. */
interface Columns {
  readonly tables: readonly OfferedTable[]
  /** Computed columns by their case-folded names, each with the table values that it passes on unchanged. */
  readonly named: ReadonlyMap<string, readonly Located[]>
}

interface Scope extends Columns {
  readonly ctes: ReadonlyMap<string, Columns>
}

const none: Columns = { tables: [], named: new Map() }
/** Functions that order their arguments, each with the index of the first argument that it compares. */
const ORDERING_FUNCTIONS: ReadonlyMap<string, number> = new Map([
  ...['min', 'max', 'least', 'greatest', 'median', 'quantile', 'quantile_disc'].map(name => [name, 0] as const),
  ...['arg_min', 'arg_max', 'argmin', 'argmax', 'min_by', 'max_by'].map(name => [name, 1] as const),
])
/** The columns of a topic that hold bytes. */
export const bytesByPosition: Readonly<Record<number, string>> = { 4: 'key', 5: 'value', 6: 'headers' }
export const JSON_FUNCTIONS = /^(->>?|(from_)?json(_\w+)?)$/
/** These may cast each argument to text. */
export const CONCATENATIONS = /^(concat(_ws)?|format|printf|\|\|)$/
const NUMBER_TYPES = /^(U?(TINY|SMALL|BIG|HUGE)?INT(EGER|\d+)?|FLOAT\d?|REAL|DOUBLE|DECIMAL|NUMERIC)$/i
const JSON_STEPS = new Set(['->', '->>', 'json_extract', 'json_extract_string', 'json_extract_path_text', 'json_value'])
/** Every record has these columns, so a condition on them says which records a query is about. */
const PLACE_COLUMNS = new Set(['partition', 'offset', 'timestamp'])
/** A condition with these may admit other rows when it runs again. `now()` and `today()` are fixed for a job. */
const CHANGING_FUNCTIONS = /random|uuid|^(age|current_local\w+|get_current_time)$/
/**
 * The broker processes the result in one turn of the event loop. If its JSON is longer than this, the statement is treated as one that
 * reads all columns.
 */
const LENGTH_MAX = 200_000
const FILTER_HEAD = 'SELECT 1 WHERE '

/** `originalOffset` turns a position in the parsed text into one in the user's statement. */
export async function tableUsesOf(
  connection: DuckDBConnection,
  statement: Node,
  originalOffset: (offset: number) => number,
): Promise<TableUse[]> {
  const walk = new Walk(originalOffset)
  const query = child(statement, 'node')
  takeAll(walk.query(query, { ...none, ctes: new Map() }))
  for (const [use, conditions] of walk.conditions) use.filter = await textOf(connection, conditions)
  for (const [node, tables] of walk.patterns) {
    const select = await faithfulPrintOf(connection, selectOf([JSON.parse(JSON.stringify(node, withoutTable)) as Node]))
    for (const { use } of select === null ? [] : tables) use.patterns.push(select!)
  }
  const uses = walk.uses.map(use => ({ ...use, paths: distinct(use.paths), stars: distinct(use.stars), ordered: distinct(use.ordered) }))
  const shorter = uses.map(use => ({ ...use, mentions: [] }))
  return (
    [uses, shorter].find(some => JSON.stringify(some).length <= LENGTH_MAX) ??
    shorter.map(use => ({ ...use, paths: [], stars: [[]], patterns: [], rowNames: [], decoded: [], ordered: [] }))
  )
}

function withoutTable(name: string, value: unknown): unknown {
  return /^(query_location|alias$|relation_name$)/.test(name) ? undefined : value
}

function distinct<T>(items: readonly T[]): T[] {
  return [...new Map(items.map(item => [JSON.stringify(item), item])).values()]
}

class Walk {
  readonly uses: Use[] = []
  readonly conditions = new Map<Use, Node[]>()
  readonly patterns = new Map<Node, readonly OfferedTable[]>()
  /** What the parent of a node does with it. */
  readonly #roles = new Map<Node, Partial<Mention>>()
  /** The operands of the conditions that each row of a table must pass. */
  readonly #filtered = new Map<Node, Use>()
  readonly #originalOffset: (offset: number) => number

  constructor(originalOffset: (offset: number) => number) {
    this.#originalOffset = originalOffset
  }

  query(node: Node, outer: Scope): Columns {
    const ctes = new Map(outer.ctes)
    for (const entry of children(child(node, 'cte_map'), 'map')) {
      const cte = child(entry, 'value')
      ctes.set(folded(String(entry['key'])), withAliases(this.query(child(cte, 'query_node'), { ...outer, ctes }), cte['aliases']))
    }
    if (node['type'] === 'SELECT_NODE') return this.#select(node, { ...outer, ctes })
    if (node['type'] === 'RECURSIVE_CTE_NODE') ctes.set(folded(String(node['cte_name'])), none)
    const parts = [...children(node, 'children'), child(node, 'left'), child(node, 'right')].filter(part => 'type' in part)
    const columns = joined(parts.map(part => this.query(part, { ...outer, ctes })))
    if (node['setop_all'] === false || /^(EXCEPT|INTERSECT)$/.test(String(node['setop_type']))) takeAll(columns)
    if (node['type'] === 'RECURSIVE_CTE_NODE') takeUntraced(columns)
    this.#expression(children(node, 'modifiers'), { ...columns, ctes })
    return columns
  }

  #select(node: Node, outer: Scope): Columns {
    const { from_table: _, cte_map: __, select_list: ___, modifiers: ____, ...clauses } = node
    const source = child(node, 'from_table')
    const from = this.#from(source, outer)
    const scope = { ...joined([behindTables(outer, source), from]), ctes: outer.ctes }
    if (source['type'] === 'BASE_TABLE' && !isCte(source, outer) && !('column_name_alias' in source)) {
      const { use, alias } = from.tables[0]!
      const conjuncts = conjunctsOf(child(node, 'where_clause'))
      for (const [operand] of conjuncts.flatMap(condition => rolesIn(condition, false))) this.#filtered.set(operand, use)
      const conditions = conjuncts.filter(condition => isOnPlace(condition, alias))
      if (conditions.length > 0) this.conditions.set(use, conditions)
    }

    const items = children(node, 'select_list')
    const parts = items.map((item): Columns => {
      if (item['type'] === 'STAR' && item['columns'] !== true) {
        const renamed = children(item, 'rename_list').map(entry => columnRef(String(child(entry, 'key')['column'])))
        this.#expression([item['replace_list'], renamed], scope)
        return starOf(item, from)
      }
      this.#roles.set(item, { isColumn: !('alias' in item) })
      this.#expression(item, scope)
      const name = (item['alias'] as string | undefined) ?? namesOf(item).at(-1)
      return { tables: [], named: new Map(name === undefined ? [] : [[folded(name), operandsOf(item, scope)]]) }
    })
    const result = joined(parts)
    this.#expression(clauses, scope)
    for (const modifier of children(node, 'modifiers')) {
      if (modifier['type'] === 'DISTINCT_MODIFIER' && !('distinct_on_targets' in modifier)) takeAll(result)
      if (modifier['type'] !== 'ORDER_MODIFIER') this.#expression(modifier, scope)
      for (const key of children(modifier, 'orders').map(order => child(order, 'expression'))) {
        const [name, ...fields] = namesOf(key)
        const aliased = name === undefined || fields.length > 0 ? undefined : result.named.get(folded(name))
        if (aliased !== undefined) noteOrder(aliased)
        else if (key['type'] === 'STAR') noteOrder(items.flatMap(item => operandsOf(item, scope)))
        else if (key['class'] === 'CONSTANT') noteOrder(operandsOf(items[Number(constantOf(key)) - 1] ?? {}, scope))
        else this.#expression({ type: 'ORDER_DEFAULT', null_order: '', expression: key }, scope)
      }
    }
    return result
  }

  #from(node: Node, outer: Scope): Columns {
    const alias = node['alias'] as string | undefined
    const as = (columns: Columns, name = alias): Columns => {
      const tables = columns.tables.map(table => ({ ...table, alias: folded(name ?? table.alias) }))
      return withAliases({ ...columns, tables }, node['column_name_alias'])
    }
    switch (node['type']) {
      case 'BASE_TABLE': {
        const table = tablePathOf(node)
        if (isCte(node, outer)) return as(outer.ctes.get(folded(table.at(-1)!))!, alias ?? table.at(-1))
        const use: Use = {
          table,
          paths: [],
          mentions: [],
          stars: [],
          patterns: [],
          rowNames: [],
          isUntraced: false,
          decoded: [],
          ordered: [],
          isCompared: false,
          filter: null,
        }
        this.uses.push(use)
        return as({ ...none, tables: [{ use, alias: table.at(-1)!, except: [] }] })
      }
      case 'SUBQUERY':
        return as(this.query(child(child(node, 'subquery'), 'node'), outer))
      case 'JOIN': {
        const left = this.#from(child(node, 'left'), outer)
        const both = joined([left, this.#from(child(node, 'right'), { ...joined([outer, left]), ctes: outer.ctes })])
        const scope = { ...joined([outer, both]), ctes: outer.ctes }
        const using = ((node['using_columns'] ?? []) as string[]).map(columnRef)
        this.#expression([node['condition'], using], scope)
        if (node['ref_type'] === 'NATURAL') takeAll(both)
        return as(both)
      }
      case 'PIVOT': {
        const source = this.#from(child(node, 'source'), outer)
        const scope = { ...joined([outer, source]), ctes: outer.ctes }
        const groups = ((node['groups'] ?? []) as string[]).map(columnRef)
        this.#expression([node['aggregates'], node['pivots'], groups], scope)
        // Without GROUP BY, all other columns are the groups.
        if (groups.length === 0) takeUntraced(source)
        return none
      }
      case 'SHOW_REF': {
        const first = this.uses.length
        const shown = this.query(child(node, 'query'), outer)
        if (node['show_type'] === 'SUMMARY') takeAll(shown)
        else for (const use of this.uses.slice(first)) use.filter = 'false'
        return none
      }
      default:
        this.#expression(node, outer)
        return none
    }
  }

  /** Records the uses in any part of the syntax tree that contains expressions. */
  #expression(part: unknown, scope: Scope, isUnderCondition = false): void {
    if (typeof part !== 'object' || part === null) return
    const node = part as Node
    if (isPath(node)) return this.#path(node, scope)
    if (node['syntax_type'] === 'LAMBDA_KEYWORD') {
      const parameters = [child(node, 'lhs'), ...argumentsOf(child(node, 'lhs'))].flatMap(namesOf)
      return this.#expression(node['expr'], behind(scope, [], parameters), isUnderCondition)
    }
    for (const [operand, role] of rolesIn(node, isUnderCondition)) this.#roles.set(operand, role)
    if (node['class'] === 'STAR' || node['class'] === 'POSITIONAL_REFERENCE') takeUntraced(starOf(node, scope))
    const given = argumentsOf(node)
    if (node['class'] === 'STAR' ? 'expr' in node : isStarFilter(node)) this.#pattern(node, scope)
    const first = ORDERING_FUNCTIONS.get(functionOf(node))
    if (first !== undefined) noteComparison(given.slice(first), scope)
    else if (/^COMPARE_(LESS|GREATER)/.test(String(node['type']))) noteComparison([child(node, 'left'), child(node, 'right')], scope)
    else if (node['class'] === 'BETWEEN') noteComparison([child(node, 'input'), child(node, 'lower'), child(node, 'upper')], scope)
    else if ('null_order' in node) noteOrder(operandsOf(child(node, 'expression'), scope))
    const sides = String(node['type']).startsWith('COMPARE_')
      ? [...['left', 'right', 'input'].map(name => child(node, name)), ...children(node, 'children')]
      : []
    for (const side of sides) noteCompared(operandsOf(side, scope))
    for (const { use, path } of functionOf(node) === 'decode' ? operandsOf(given[0] ?? {}, scope) : [])
      if (path.length === 1) use.decoded.push(path[0]!)
    for (const [name, inner] of Object.entries(node)) {
      if (name !== 'subquery')
        this.#expression(inner, scope, isUnderCondition || /^(OPERATOR_(NOT|IS_)|COMPARE_)/.test(String(node['type'])))
      else if (node['subquery_type'] === 'EXISTS') this.query(child(inner as Node, 'node'), scope)
      else takeAll(this.query(child(inner as Node, 'node'), scope))
    }
  }

  #pattern(node: Node, scope: Scope): void {
    const list = child(node, 'expr')
    const names = functionOf(list) === 'list_value' ? argumentsOf(list).map(constantOf) : [null]
    // A list may have the columns of several tables.
    if (names.every(name => typeof name === 'string')) return this.#expression(names.map(columnRef), scope)
    const { tables } = starOf(argumentsOf(node)[0] ?? node, scope)
    this.patterns.set(
      node,
      tables.filter(({ innerTables = [] }) => innerTables.length === 0),
    )
  }

  #path(node: Node, scope: Scope): void {
    const names = namesOf(node)
    const { query_location: at, query_location_length: length } = node as { query_location?: number; query_location_length?: number }
    const isPlaced = node['class'] === 'COLUMN_REF' && at !== undefined && length !== undefined
    const range = isPlaced ? { start: this.#originalOffset(at), end: this.#originalOffset(at + length) } : null
    for (const { use, path, innerTables } of inTables(names, scope)) {
      const place = { table: names.slice(0, -path.length), innerTables, range, isFilter: this.#filtered.get(node) === use }
      use.paths.push(path)
      use.mentions.push({ ...mentionOf(path), ...place, ...this.#roles.get(node) })
    }
    if (names.length === 1) for (const { use, alias } of scope.tables) if (alias === folded(names[0]!)) use.rowNames.push(names[0]!)
  }
}

/** Whether it chooses columns by their names, as `* LIKE 'a%'` does. */
function isStarFilter(node: Node): boolean {
  const [star = {}, pattern = {}] = argumentsOf(node)
  return (
    star['class'] === 'STAR' &&
    star['columns'] !== true &&
    /~~|like_escape$|^regexp_full_match$/.test(functionOf(node)) &&
    constantOf(pattern) !== null
  )
}

function mentionOf(path: readonly string[]): Mention {
  return { path, table: [], role: 'value', constants: [], isConverted: false, isColumn: false, range: null }
}

/** Returns the scope around a query whose FROM clause is `source`. */
function behindTables(outer: Scope, source: Node): Scope {
  if ('column_name_alias' in source) return outer
  if (source['type'] === 'JOIN') {
    const isRightHidden = /SEMI|ANTI/.test(String(source['join_type']))
    return behindTables(isRightHidden ? outer : behindTables(outer, child(source, 'right')), child(source, 'left'))
  }
  if (source['type'] === 'BASE_TABLE' && !isCte(source, outer)) return behind(outer, [tablePathOf(source)], [])
  return /^json_(each|tree)$/.test(functionOf(child(source, 'function'))) ? behind(outer, [], ['key', 'value']) : outer
}

function behind(scope: Scope, tables: readonly (readonly string[])[], names: readonly string[]): Scope {
  const outerTables = scope.tables.map(({ innerTables = [], innerNames = [], ...table }) => ({
    ...table,
    innerTables: [...innerTables, ...tables],
    innerNames: [...innerNames, ...names.map(folded)],
  }))
  return { ...scope, tables: outerTables }
}

/** Says what a node does with its operands. `isUnderCondition`: another condition may turn a result of false into true. */
function rolesIn(node: Node, isUnderCondition: boolean): (readonly [Node, Partial<Mention>])[] {
  const [type, name] = [String(node['type']), functionOf(node)]
  if (JSON_FUNCTIONS.test(name)) return [[argumentsOf(node)[0] ?? {}, { isConverted: true }]]
  if (CONCATENATIONS.test(name)) return argumentsOf(node).map(operand => [operand, { isConverted: true }])
  if (node['class'] === 'LAMBDA' && keysOf(child(node, 'expr')) !== null) return [[child(node, 'lhs'), { isConverted: true }]]
  if (node['class'] === 'CAST') {
    const [isConverted, isToNumber] = [/^(VARCHAR|TEXT|STRING|JSON)$/i.test(typeOf(node)), NUMBER_TYPES.test(typeOf(node))]
    return [[child(node, 'child'), { role: 'cast', isConverted, isToNumber }]]
  }
  const operands = [
    ...['left', 'right', 'input', 'lower', 'upper'].filter(side => side in node).map(side => child(node, side)),
    ...children(node, 'children'),
    ...argumentsOf(node),
  ]
  if (/^OPERATOR_IS(_NOT)?_NULL$/.test(type) || name === 'count')
    return operands.map(operand => [operand, { role: node['distinct'] === true ? 'distinct' : 'presence' }])
  const isLike = /^!?~~\*?$/.test(name)
  const constants = operands.flatMap(operand => literalOf(operand) ?? [])
  if (!(isLike || type.startsWith('COMPARE_'))) return []
  if (constants.length !== operands.length - 1) return operands.map(operand => [operand, { role: 'compared' }])
  const isEquality = (/^COMPARE_(EQUAL|IN)$/.test(type) || name.startsWith('~')) && !isUnderCondition
  const role = /LESS|GREATER|BETWEEN/.test(type) ? 'order' : isEquality ? 'equals' : 'differs'
  return operands.map(operand => [operand, { role, constants }])
}

function literalOf(node: Node): string | number | null {
  const { kind, text } = child(node, 'literal')
  return kind === 'NUMERIC' ? Number(text) : constantOf(node)
}

/** Returns the columns that a dotted name could mean. Up to three leading names may qualify the table. */
function inTables(names: readonly string[], { tables }: Columns): (Pick<Mention, 'path' | 'innerTables'> & { readonly use: Use })[] {
  return tables.flatMap(({ use, alias, except, innerTables, innerNames = [] }) => {
    const at = names.slice(0, Math.min(3, names.length - 1)).findIndex(name => folded(name) === alias)
    const bare = innerNames.includes(folded(names[0]!)) ? [] : [{ use, path: names, innerTables }]
    return [...bare, ...(at < 0 ? [] : [{ use, path: names.slice(at + 1) }])].filter(({ path }) => !except.includes(folded(path[0]!)))
  })
}

/** The values of tables that an expression returns as they are, or as a part of their JSON. */
function operandsOf(node: Node, scope: Scope): Located[] {
  if (isPath(node)) {
    const names = namesOf(node)
    const passed = [0, 1].flatMap(at =>
      (scope.named.get(folded(names[at] ?? '')) ?? []).map(one => ({ ...one, path: [...one.path, ...names.slice(at + 1)] })),
    )
    return [...passed, ...inTables(names, scope).map(({ use, path }) => ({ use, path, isDecoded: false, keys: [] }))]
  }
  const [first = {}, second = {}] = argumentsOf(node)
  const withKeys = (base: Node, keys: (string | number)[] | null): Located[] =>
    keys === null ? [] : operandsOf(base, scope).map(one => ({ ...one, keys: [...one.keys, ...keys] }))
  if (functionOf(node) === 'decode') return operandsOf(first, scope).map(one => ({ ...one, isDecoded: true }))
  if (JSON_STEPS.has(functionOf(node))) return withKeys(first, keysOf(second))
  // The parser cannot tell `->` from the arrow of a lambda.
  if (node['class'] === 'LAMBDA') return withKeys(child(node, 'lhs'), keysOf(child(node, 'expr')))
  if (node['class'] === 'CAST' && /^JSON$/i.test(typeOf(node))) return operandsOf(child(node, 'child'), scope)
  return node['type'] === 'OPERATOR_COALESCE' ? children(node, 'children').flatMap(one => operandsOf(one, scope)) : []
}

function keysOf(node: Node): (string | number)[] | null {
  const constant = constantOf(node)
  if (constant !== null) return [constant]
  const parts = functionOf(node) === '->>' ? argumentsOf(node).map(keysOf) : [null]
  return parts.every(part => part !== null) ? parts.flat() : null
}

function noteComparison(sides: readonly Node[], scope: Scope): void {
  const constants = sides.map(constantOf)
  // DuckDB converts JSON for a comparison with a number, and refuses other text.
  if (sides.some((side, at) => side['class'] === 'CONSTANT' && typeof constants[at] !== 'string')) return
  noteOrder(
    sides.flatMap(side => operandsOf(side, scope)),
    constants.filter(constant => typeof constant === 'string'),
  )
}

function noteOrder(operands: readonly Located[], bounds: readonly string[] = []): void {
  for (const { use, ...operand } of operands) use.ordered.push({ ...operand, bounds })
  noteCompared(operands)
}

/**
 * `t.offset` can be read in two ways: as a column of the table `t`, or as a field of a column `t`. It counts as one of `PLACE_COLUMNS` if
 * either reading does.
 */
function noteCompared(operands: readonly Located[]): void {
  for (const [use, readings] of Map.groupBy(operands, operand => operand.use))
    use.isCompared ||= !readings.some(({ path }) => isPlace(path))
}

function takeAll({ tables }: Columns): void {
  for (const { use, except } of tables) use.stars.push(except)
}

function takeUntraced(columns: Columns): void {
  takeAll(columns)
  for (const { use } of columns.tables) use.isUntraced = true
}

function starOf(star: Node, { tables, named }: Columns): Columns {
  const relation = star['relation_name'] as string | undefined
  const excluded = ((star['exclude_list'] ?? []) as string[]).map(folded)
  const shown = tables.filter(({ alias }) => relation === undefined || alias === folded(relation))
  // `user.*` stands for the fields of a struct.
  if (relation !== undefined && shown.length === 0)
    for (const { use } of tables) {
      use.paths.push([relation])
      use.mentions.push(mentionOf([relation]))
    }
  return { tables: shown.map(table => ({ ...table, except: [...table.except, ...excluded] })), named }
}

/** Columns that are renamed by position cannot be traced, so all columns count as read. */
function withAliases(columns: Columns, aliases: unknown): Columns {
  if (aliases === undefined) return columns
  takeAll(columns)
  const renamed = (aliases as string[]).flatMap((_, at) => bytesByPosition[at] ?? [])
  for (const { use } of columns.tables) use.paths.push(...renamed.map(name => [name]))
  return columns
}

function joined(all: readonly Columns[]): Columns {
  const named = new Map<string, Located[]>()
  for (const [name, operands] of all.flatMap(one => [...one.named])) named.set(name, few([...(named.get(name) ?? []), ...operands]))
  return { tables: few(all.flatMap(({ tables }) => tables)), named }
}

/** Caps a list. Otherwise each common table expression that joins the previous one with itself would double its length. */
function few<T>(items: readonly T[]): T[] {
  return items.slice(-256)
}

function isCte(node: Node, { ctes }: Scope): boolean {
  const path = tablePathOf(node).map(folded)
  return ctes.has(path.at(-1)!) && (path.length === 1 || (path.length === 2 && path[0] === 'recurring'))
}

function conjunctsOf(node: Node): Node[] {
  return node['type'] === 'CONJUNCTION_AND' ? children(node, 'children').flatMap(conjunctsOf) : 'class' in node ? [node] : []
}

function isPlace([name, ...fields]: readonly string[]): boolean {
  return fields.length === 0 && PLACE_COLUMNS.has(folded(name!))
}

/**
 * Whether a condition depends only on `PLACE_COLUMNS`. `alias` is the alias of the table: after any other name, `offset` is a field of a
 * struct or a column of another table.
 */
function isOnPlace(part: unknown, alias: string): boolean {
  if (typeof part !== 'object' || part === null) return true
  const node = part as Node
  if (node['class'] === 'COLUMN_REF') {
    const names = namesOf(node)
    return isPlace(names.length > 1 && folded(names[0]!) === alias ? names.slice(1) : names)
  }
  if (/^(SUBQUERY|STAR|PARAMETER|POSITIONAL_REFERENCE)$/.test(String(node['class'])) || CHANGING_FUNCTIONS.test(functionOf(node)))
    return false
  return Object.values(node).every(inner => isOnPlace(inner, alias))
}

/**
 * Returns the conditions as SQL text, or null if none remains. A condition is left out unless its text parses back to the same tree,
 * because the broker runs the text without another inspection.
 */
async function textOf(connection: DuckDBConnection, conditions: readonly Node[]): Promise<string | null> {
  const bare = (name: string, value: unknown): unknown =>
    name.startsWith('query_location') ? undefined : name === 'column_names' ? (value as string[]).slice(-1) : value
  const texts: string[] = []
  for (const condition of conditions) {
    const where = JSON.parse(JSON.stringify(condition, bare)) as Node
    const text = await faithfulPrintOf(connection, { ...selectOf([integer(1)]), where_clause: where })
    if (text?.startsWith(FILTER_HEAD) === true) texts.push(`(${text.slice(FILTER_HEAD.length)})`)
  }
  return texts.length === 0 ? null : texts.join(' AND ')
}

function columnRef(name: string): Node {
  return { class: 'COLUMN_REF', column_names: [name] }
}

function isPath(node: Node): boolean {
  return namesOf(node).length > 0
}

/** Returns the names in `a.b`, `a['b']`, `(a).b` or `struct_extract(a, 'b')`, and an empty list for other expressions. */
function namesOf(node: Node): string[] {
  if (node['class'] === 'COLUMN_REF') return node['column_names'] as string[]
  if (node['type'] !== 'ARRAY_EXTRACT' && node['type'] !== 'STRUCT_EXTRACT' && functionOf(node) !== 'struct_extract') return []
  const [base = {}, key = {}] = [...children(node, 'children'), ...argumentsOf(node)]
  const [names, name] = [namesOf(base), constantOf(key)]
  return names.length > 0 && typeof name === 'string' ? [...names, name] : []
}

function constantOf(node: Node): string | number | null {
  const { kind, text = '' } = child(node, 'literal')
  return kind === 'STRING' ? (text as string) : kind === 'INTEGER' ? Number(text) : null
}

function functionOf(node: Node): string {
  return folded((node['function_name'] as string | undefined) ?? '')
}

function argumentsOf(node: Node): Node[] {
  return children(node, 'arguments').map(argument => child(argument, 'expression'))
}

function typeOf(cast: Node): string {
  return String(child(cast, 'type_expr')['type_name'])
}

function tablePathOf(node: Node): string[] {
  return child(node, 'qualified_name')['path'] as string[]
}

function child(node: Node, name: string): Node {
  return (node[name] ?? {}) as Node
}

function children(node: Node, name: string): Node[] {
  return (node[name] ?? []) as Node[]
}
