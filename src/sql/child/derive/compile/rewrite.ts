/**
 * Checks that each row of a derived topic's query follows from one record, and rewrites the syntax tree so that each row identifies its
 * record. A relation *flows* if its rows come from a source topic. Each flowing relation gets two columns after its own: `rowName`, the
 * number of the record, and `orderName`, a list that orders the rows of one record. If the query reads the text of fields,
 * `textsName` and `elementName` follow. If it copies from several lists, so does `positionsName`.
 */
import { hasEnvelopes } from '../../../../../storage/current/envelopes.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { elementName, exactName, hiddenPrefix, orderName, positionsName, rowName, sourceName, textsName } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { addPositions } from './joined-lists.ts'
import type { Positioned } from './joined-lists.ts'
import { keywords } from './functions.ts'
import type { Functions } from './functions.ts'
import { PassedFields } from './passed-fields.ts'
import type { Access } from './passed-fields.ts'
import { passItem } from './passed-times.ts'
import { resolveRecordNames } from './record-names.ts'
import { SourceUse } from './source-use.ts'
import { aliasOf, argumentsOf, call, changedBy, changedIn, column, conjunctsOf, integer, namesIn, nodesOf } from '../tree.ts'
import { aliasesIn, flowOf, nameOf, refusal, rowNumber, selectOf, selectsOf, text } from '../tree.ts'
import type { Flow, Node } from '../tree.ts'

/** The tables of a FROM clause. */
interface Tables extends Positioned {
  /** The table that flows. `use` is set if it is a source itself. */
  flowing: { readonly alias: string; readonly use?: SourceUse } | null
}

const STATELESS =
  'Each row must follow from one record. Do that in a view (bayou view create), or in the queries that read the derived topic.'
const LOOKUP = 'A backfill would see the rows of today. Join with VALUES, or join when you read the derived topic.'
const modifierNames: Readonly<Record<string, string>> = { DISTINCT_MODIFIER: 'DISTINCT', ORDER_MODIFIER: 'ORDER BY' }
const clauseNames = { group_expressions: 'GROUP BY', group_sets: 'GROUP BY', having: 'HAVING', qualify: 'QUALIFY', sample: 'a sample' }

export class Rewriter {
  readonly uses: readonly SourceUse[]
  /** Whether a record can yield several rows. */
  multiplies = false
  /** Whether a record can yield no row. */
  mayDrop = false
  /** The same, but an outer join does not count. */
  filters = false
  readonly passed: PassedFields
  /** Parts of the record that the query names without a qualifier, which would be refused if messages had such a field. */
  readonly bare: readonly string[]
  /** Whether the only source has Debezium's envelopes, and truncates yield rows regardless of the query's conditions. */
  readonly passesTruncates: boolean
  /** Whether each select is `SELECT * FROM topic`, with at most a WHERE. */
  readonly isBare: boolean
  /** Whether the query is bare, and no condition reads the value. */
  readonly passesValue: boolean
  /**
   * The parts of the record that all SELECTs so far pass on as they are, each with the select-list positions at which the parts of unions
   * have it.
   */
  readonly #kept = new Map(['key', 'headers'].map(part => [part, new Set<number>()]))
  readonly #functions: Functions
  /** The sources and the common table expressions that are read. */
  readonly #seen = new Set<unknown>()
  /** Callbacks that run at the end of the rewrite, when all names are known. */
  readonly #last: (() => void)[] = []
  #names = 0
  readonly #root: Node
  readonly #flow: Flow

  /** Throws SqlError. */
  constructor(query: Node, sources: readonly QuerySource[], functions: Functions, access: Access) {
    this.#root = query
    const masked = new Set(nodesOf(query).flatMap(changedBy).map(folded))
    const spelled = new Set([...masked, ...namesIn([...nodesOf(query)]).flatMap(path => path.map(folded))])
    this.#functions = functions
    this.#flow = flowOf(query)
    this.uses = sources.map(source => new SourceUse(source, masked, spelled))
    this.#checkExpressions(query)
    if (!this.#flows(query)) throw refusal('a query that reads no topic', 'Name a topic in its FROM.')
    this.bare = resolveRecordNames(query, this.uses)
    const tested = testedIn(query)
    const readsChanges = sources.length === 1 && (sources[0]!.hasEnvelopes ?? hasEnvelopes(sources[0]!.fields))
    this.passesTruncates = readsChanges && !tested.has('value') && !tested.has('op') && keepsOp(query)
    if (this.passesTruncates) passTruncates(query)
    this.isBare = this.#isBare(query)
    this.passesValue = this.isBare && !spelled.has('value')
    if (this.isBare) for (const select of selectsOf(query)) select.select_list = [column('value')]
    this.passed = new PassedFields(query, { uses: this.uses, access, flow: this.#flow, unnests: node => this.#unnests(node) })
  }

  /** Whether the query's column of this name is known to be that of the source. */
  keeps(part: 'key' | 'headers'): boolean {
    return (this.#kept.get(part)?.size ?? Infinity) <= 1
  }

  /** Throws SqlError. */
  rewrite(): Node {
    const rewritten = this.#query(this.#root, [])
    for (const finish of this.#last) finish()
    return rewritten
  }

  /** Checks the rules that apply to every part of a query. */
  #checkExpressions(query: Node): void {
    const defined = aliasesIn(query)
    const isKeyword = (name: string): boolean => keywords.has(name) && !defined.has(name) && !this.uses.some(use => use.has(name))
    for (const node of nodesOf(query)) {
      const [called, named] = [folded(node.function_name ?? ''), node.column_names?.length === 1 ? folded(node.column_names[0]!) : '']
      const isUnstable =
        node.class === 'FUNCTION' && this.#functions.unstable.has(called) && !(called === 'age' && argumentsOf(node).length > 1)
      if (isUnstable || isKeyword(named) || called.startsWith('duckdb_'))
        throw refusal(
          `${called || named}, which is no field and depends on more than the record`,
          'The time of the record is in the column timestamp.',
        )
      if (node.class === 'SUBQUERY' && this.#flows(node)) throw refusal('a subquery that looks up rows of a topic', LOOKUP)
      if (node.class === 'PARAMETER') throw refusal('parameters', 'Write their values into the query.')
      if (node['sample'] !== undefined) throw refusal('a sample', 'Filter by md5_number of a field instead.')
    }
    if (folded(JSON.stringify(query)).includes(`"${hiddenPrefix}`))
      throw refusal(`names that begin with ${hiddenPrefix}`, 'Choose another name.')
  }

  #isBare(query: Node): boolean {
    if (query.cte_map?.map !== undefined) return false
    if (query.type === 'SET_OPERATION_NODE') return query.children!.every(child => this.#isBare(child))
    const [star, other] = query.select_list ?? []
    const isPlain = star?.class === 'STAR' && star['columns'] !== true && !Object.keys(star).some(name => name.endsWith('_list'))
    const isOfTable = star?.relation_name === undefined || folded(star.relation_name) === folded(aliasOf(query.from_table!))
    return isPlain && isOfTable && other === undefined && query.from_table?.type === 'BASE_TABLE'
  }

  #flows(node: Node): boolean {
    return this.#flow.flowing.has(node)
  }

  /** Rewrites a query that flows. `branches`: its places in the unions around it. */
  #query(query: Node, branches: readonly number[]): Node {
    const [modifier] = query.modifiers ?? []
    if (modifier !== undefined) throw refusal(modifierNames[modifier.type!] ?? 'LIMIT or OFFSET', STATELESS)
    if (query.type === 'RECURSIVE_CTE_NODE') throw refusal('a recursion over a topic', STATELESS)
    for (const { value: cte } of query.cte_map?.map ?? []) if (this.#flows(cte.query_node)) cte.query_node = this.#query(cte.query_node, [])
    if (query.type === 'SELECT_NODE') return this.#select(query, branches)
    const kind = String(query['setop_type'])
    if (!kind.startsWith('UNION')) throw refusal(kind, STATELESS)
    if (query['setop_all'] !== true) throw refusal('UNION without ALL, which removes equal rows', 'Write UNION ALL.')
    query.children = query.children!.map((child, index) => {
      if (!this.#flows(child)) throw refusal('a part of a UNION that reads no topic', STATELESS)
      return this.#query(child, [...branches, index])
    })
    return query
  }

  #select(select: Node, branches: readonly number[]): Node {
    const { select_list: items = [], from_table: from, where_clause: where } = select
    for (const [clause, name] of Object.entries(clauseNames)) if (select[clause] !== undefined) throw refusal(name, STATELESS)
    if (select['aggregate_handling'] !== 'STANDARD_HANDLING') throw refusal('GROUP BY', STATELESS)
    // Aggregates in subqueries are over lists or VALUES.
    const expressions = [...nodesOf({ items, where }, node => node.class !== 'SUBQUERY')]
    for (const node of expressions) this.#checkItem(node, items)
    const aliases = items.flatMap(item => item.alias ?? (nameOf(item) === 'key' ? 'key' : [])).map(folded)
    const twice = aliases.find((name, at) => aliases.indexOf(name) < at)
    if (twice !== undefined) throw refusal(`two columns with the name ${twice}`, 'Rename one.')
    const isApart = (node: Node): boolean => node.type === 'SUBQUERY' && this.#flows(node)
    const parts = [...nodesOf({ items, where, from }, node => !isApart(node))]
    const names = namesIn(parts)
    const tables: Tables = { flowing: null, positions: [], added: [] }
    this.#table(from!, tables)
    const { alias, use } = tables.flowing!
    for (const path of names) this.#name(path, alias, use)
    if (parts.some(node => node.class === 'STAR' && folded(node.relation_name ?? '') === folded(alias) && !items.includes(node)))
      throw refusal(`${alias}.* in a subquery`, 'Name the columns.')
    for (const item of items) if (item.class === 'STAR') this.#star(item, tables)
    for (const part of this.#kept.keys()) this.#noteKept(part, select, tables, branches.length > 0)
    if (selectsOf(this.#root).includes(select) && use !== undefined)
      for (const item of items) if (!this.passed.items.has(item)) passItem(item, alias, use, names)
    this.filters ||= where !== undefined
    this.mayDrop ||= this.filters || from!.type === 'JOIN'
    const order = [...branches.map(integer), ...tables.positions].reduce((list, next) => call('list_append', list, next), column(orderName))
    select.select_list = [...items, { ...column(rowName), alias: rowName }, { ...order, alias: orderName }]
    if (this.passed.hasTexts)
      select.select_list.push(column(textsName), { ...(this.passed.elements.get(select) ?? column(elementName)), alias: elementName })
    if (this.passed.positions.size > 0) {
      const positions = [use === undefined ? column(positionsName) : text(''), ...(this.passed.positions.get(select) ?? [])]
      select.select_list.push({ ...call('concat', ...positions), alias: positionsName })
    }
    if (!expressions.some(node => this.#unnests(node))) return select
    this.multiplies = this.mayDrop = this.filters = true
    // The rows of one list leave a SELECT in their order, but a later join may shuffle them.
    const numbered = { key: orderName, value: call('list_append', column(orderName), rowNumber) }
    return selectOf([{ class: 'STAR', type: 'STAR', replace_list: [numbered] }], { type: 'SUBQUERY', subquery: { node: select } })
  }

  #noteKept(part: string, { select_list: items = [], from_table: from }: Node, { flowing }: Tables, isInUnion: boolean): void {
    const { alias, use } = flowing!
    const at = items.findIndex(item => item.class !== 'STAR' && passes(item, part, alias))
    const starAt = items.findIndex(item => item.class === 'STAR')
    const isPlain = use === undefined && from!.type !== 'JOIN' && !items.map(nameOf).includes(part)
    const isInStar = isPlain && starAt >= 0 && items[starAt]!.rename_list === undefined && passes(items[starAt]!, part, alias)
    if (isInUnion) this.#kept.get(part)!.add(at)
    if (isInUnion ? at < 0 || (starAt >= 0 && starAt < at) : at < 0 && !isInStar) this.#kept.delete(part)
  }

  #unnests({ class: kind, function_name: name = '' }: Node): boolean {
    return kind === 'FUNCTION' && this.#functions.unnesting.has(folded(name))
  }

  #checkItem(node: Node, items: readonly Node[]): void {
    const name = folded(node.function_name ?? '')
    if (node.class === 'WINDOW') throw refusal('a window function', STATELESS)
    if (node.class === 'FUNCTION' && this.#functions.aggregates.has(name))
      throw refusal(`the aggregate ${name.replace('_star', '')}`, STATELESS)
    if (node.class === 'POSITIONAL_REFERENCE') throw refusal('columns by their position', 'Name the columns.')
    if (node.class === 'STAR' && (node['columns'] === true || !items.includes(node)))
      throw refusal('COLUMNS, or a star in an expression', 'Name the columns, or write * EXCLUDE (…).')
  }

  #name(path: readonly string[], alias: string, use: SourceUse | undefined): void {
    const isOfTable = folded(path[0]!) === folded(alias)
    if (isOfTable && path.length === 1 && use?.has(alias) !== true) throw refusal(`the whole row ${alias} as a value`, 'Name its columns.')
    use?.name(path)
    if (isOfTable && path.length > 1) use?.name(path.slice(1))
  }

  #star(star: Node, { flowing, added }: Tables): void {
    const { alias, use } = flowing!
    const relation = star.relation_name
    if (relation === undefined) star.exclude_list = [...(star.exclude_list ?? []), ...added]
    else if (folded(relation) !== folded(alias)) {
      use?.name([relation])
      star.exclude_list = [...(star.exclude_list ?? []), ...added.filter(name => name.endsWith(` ${folded(relation)}`))]
      return
    }
    star.exclude_list = [...(star.exclude_list ?? []), rowName, orderName, ...(this.passed.hasTexts ? [textsName, elementName] : [])]
    if (use === undefined) return void (this.passed.positions.size > 0 && star.exclude_list.push(positionsName))
    const isOfSource = ({ table = alias }: { table?: string }): boolean => folded(table) === folded(alias)
    const qualified = star.qualified_exclude_list ?? []
    const excluded = [...star.exclude_list, ...qualified.filter(isOfSource).map(one => one.column)]
    const kept = excluded.find(name => /^(key|headers|timestamp)$/i.test(name))
    if (kept !== undefined)
      throw refusal(`EXCLUDE (${kept}), because a star stands only for fields`, `To drop it, add NULL AS ${kept} to the SELECT.`)
    const starred = [...use.starred(excluded), ...changedIn(star)]
    for (const name of starred) use.name([name])
    use.inStars = [...new Set([...(use.inStars ?? []), ...starred])]
    this.#last.push(() => {
      const shown = [...use.shape.own, ...use.shape.fields.map(({ name }) => name)]
      const isAmong = (names: readonly string[], name: string): boolean => names.some(other => folded(other) === folded(name))
      const exists = (name: string): boolean => isAmong(shown, name) || !use.has(name)
      const others = shown.filter(name => !isAmong(starred, name) && !isAmong(excluded, name))
      star.exclude_list = [...star.exclude_list!.filter(exists), ...(use.shape.exact === undefined ? [] : [exactName])]
      star.qualified_exclude_list = [
        ...qualified.filter(one => !isOfSource(one) || exists(one.column)),
        ...others.map(name => ({ table: alias, column: name })),
      ]
    })
  }

  /** Returns whether the table flows. */
  #table(table: Node, tables: Tables): boolean {
    if (table.type === 'JOIN') return this.#join(table, tables)
    if (!this.#flows(table)) {
      addPositions(table, tables, { unnests: node => this.#unnests(node), nextName: () => `${hiddenPrefix}${this.#names++}` })
      return false
    }
    if (table.type === 'TABLE_FUNCTION' || tables.flowing !== null) throw refusal('a join of topics', LOOKUP)
    if (table.type !== 'SUBQUERY' && table.type !== 'BASE_TABLE')
      throw refusal(table.type === 'PIVOT' ? 'PIVOT or UNPIVOT' : 'this FROM', STATELESS)
    if (table['at_clause'] !== undefined) throw refusal('AT', 'It reads the records of its sources, not versions of their tables.')
    const [alias, cte] = [aliasOf(table), this.#flow.ctes.get(table)]
    tables.flowing = { alias }
    if ((table.column_name_alias ?? cte?.aliases) !== undefined) this.#kept.clear()
    if (table.type === 'SUBQUERY') table.subquery!.node = this.#query(table.subquery!.node, [])
    else if (cte === undefined) {
      if (table.column_name_alias !== undefined)
        throw refusal('other names for the columns of a topic in its FROM', 'Write AS in the SELECT.')
      const index = this.uses.findIndex(use => use.isNamedBy(table))
      const name = sourceName(index)
      Object.assign(table, { alias, table_name: name, schema_name: '', catalog_name: '', qualified_name: { path: [name] } })
      tables.flowing = { alias, use: this.uses[index]! }
    }
    const read = tables.flowing.use ?? cte ?? table
    this.multiplies ||= this.#seen.has(read)
    this.#seen.add(read)
    return true
  }

  #join(join: Node, tables: Tables): boolean {
    const { join_type: kind = '', ref_type: how = '' } = join
    if (how !== 'REGULAR' && how !== 'CROSS') throw refusal(`a ${how} JOIN`, 'Join with ON or USING.')
    const matched: Tables = kind === 'SEMI' || kind === 'ANTI' ? { flowing: null, positions: [], added: [] } : tables
    const [left, right] = [this.#table(join.left!, tables), this.#table(join.right!, matched)]
    if (left && right) throw refusal('a join of topics', LOOKUP)
    const keepsOthers = (left && !['INNER', 'LEFT', 'SEMI', 'ANTI'].includes(kind)) || (right && !['INNER', 'RIGHT'].includes(kind))
    if (keepsOthers) throw refusal('a join that yields rows without a record', 'Put the topic on the left of an inner or a LEFT JOIN.')
    this.multiplies ||= matched === tables
    this.filters ||= (left && kind !== 'LEFT') || (right && kind !== 'RIGHT')
    return left || right
  }
}

/** Returns the lower-case names of the columns that the WHERE clauses of a query use. */
function testedIn(query: Node): Set<string> {
  const nodes = [...nodesOf(query)]
  const tables = new Set(nodes.flatMap(node => (node.type === 'BASE_TABLE' || node.subquery !== undefined ? folded(aliasOf(node)) : [])))
  const paths = nodes.flatMap(({ where_clause: where }) => namesIn([...nodesOf(where as Node | undefined)]))
  return new Set(paths.map(([first, second]) => folded(second !== undefined && tables.has(folded(first!)) ? second : first!)))
}

/** Whether it is a SELECT straight from a source, whose rows have the field `op` as it is. */
function keepsOp({ select_list: items = [], from_table: from, cte_map: ctes }: Node): boolean {
  return from?.type === 'BASE_TABLE' && ctes?.map === undefined && items.some(item => passes(item, 'op', aliasOf(from)))
}

/** Whether an item of a SELECT passes a column of the table `alias` on under its name, if the table has it. */
function passes(item: Node, name: string, alias: string): boolean {
  if (item.class === 'STAR') return folded(item.relation_name ?? alias) === folded(alias) && !changedBy(item).map(folded).includes(name)
  return nameOf(item) === name && [name, `${folded(alias)}.${name}`].includes(folded(item.column_names?.join('.') ?? ''))
}

/** Whether a query has `value IS NULL` as a condition of its own. */
export function selectsTombstones(query: Node): boolean {
  const conditions = nodesOf(query).flatMap(({ where_clause: where }) => conjunctsOf(where as Node | undefined))
  return conditions.some(
    ({ type, children }) => type === 'OPERATOR_IS_NULL' && /^(record\.)?value$/i.test(children![0]!.column_names?.join('.') ?? ''),
  )
}

/** Whether a query builds the column `after` with a function whose result is not NULL for a delete or truncate, which have no row. */
export function fillsAfter(query: Node): boolean {
  const builds = (node: Node): boolean =>
    node.class === 'CAST'
      ? builds(node['child'] as Node)
      : node.type === 'OPERATOR_COALESCE' || /^(struct_(pack|update|insert|concat)|row|map|json_object)$/i.test(node.function_name ?? '')
  return nodesOf(query).some(
    node => (node.alias === 'after' && builds(node)) || node.replace_list?.some(({ key, value }) => key === 'after' && builds(value)),
  )
}

/** Lets Debezium's truncate events pass every WHERE condition, because they have no row to test. */
function passTruncates(select: Node): void {
  const isTruncate = { class: 'COMPARISON', type: 'COMPARE_EQUAL', left: column('op'), right: text('t') }
  const either = (condition: Node): Node => ({ class: 'CONJUNCTION', type: 'CONJUNCTION_OR', children: [isTruncate, condition] })
  const children = conjunctsOf(select['where_clause'] as Node | undefined).map(either)
  if (children.length > 0)
    select['where_clause'] = children.length === 1 ? children[0] : { class: 'CONJUNCTION', type: 'CONJUNCTION_AND', children }
}
