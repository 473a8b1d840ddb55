/**
 * Finds the columns of a derived topic's query that are unchanged fields of a source, through subqueries and unions, so that their text can
 * be copied from the message. It also finds the fields that expressions use. In doubt, a field counts as used. It accepts any syntax tree,
 * because another step, the `Rewriter`, refuses the SQL that a derived topic cannot have. JSON functions and `unnest` over such
 * columns are changed in place, so that they read the producer's text.
 */
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import { elementName } from '../../../derive/plan.ts'
import type { Copy, FieldPath, FieldText, SourceShape } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { computed, elementOf, fieldPathOf, fieldsOf, isOneField, kindOf, memberOf } from './origins.ts'
import type { Origin, Passed } from './origins.ts'
import { isPart } from './outputs.ts'
import { formsIn } from './part-uses.ts'
import type { Form } from './part-uses.ts'
import { ownColumns } from '../relations.ts'
import { along, presence } from './source-use.ts'
import type { SourceUse } from './source-use.ts'
import {
  elementsAt,
  isLambda,
  jsonAt,
  jsonIn,
  textOperandsIn,
  mayBeOfType,
  parametersIn,
  positionsIn,
  printedAsText,
  replace,
  takeLastValues,
  textAt,
} from './text-syntax.ts'
import { unnestBeside, unnestColumnsOf, unnestedBy, unquoted } from './text-syntax.ts'
import type { TextOperand } from './text-syntax.ts'
import { aliasOf, argumentsOf, call, cast, changedIn, column as columnNode, joinsIn, namesIn, nodesOf, tablesIn, text } from '../tree.ts'
import type { Cte, Flow, Node } from '../tree.ts'

/** A relation whose rows come from sources. */
interface Relation {
  readonly sources: readonly number[]
  /** Its leading columns, as far as they are known. They are all of its columns unless `hasMore` is set. */
  readonly columns: readonly Passed[]
  readonly hasMore: boolean
  /** The most lists that one of its rows stems from, of those whose elements are followed. */
  readonly levels?: number
  /** Set if it is a source itself. */
  readonly use?: SourceUse
}

/** The tables of a FROM, by their aliases in lower case. A table whose columns are all computed has no relation. */
type Scope = readonly { readonly alias: string; relation: Relation | null }[]

/** Functions that are known to return a list. */
const LISTS =
  /^(list_(value|transform|filter|concat|sort|distinct)|(string|str)_split\w*|split|range|generate_series|map_(keys|values|entries)|json_keys)$/

/**
 * How a plan gets at the producer's text. With `types`, it does not: JSON functions and `unnest` read typed fields. With `texts`, a row
 * carries the text of one list element. With `positions`, it also says which elements of all its lists it stems from, and JSON functions
 * over bytes take the last value of a repeated field.
 */
export type Access = 'types' | 'texts' | 'positions'

/** A name that leads to no field: `known` are the columns that it does lead to, and `rest` are its other parts. */
export interface Unknown {
  readonly source: number
  readonly known: readonly string[]
  readonly rest: readonly string[]
  readonly written: readonly string[]
}

export interface PassedParts {
  readonly uses: readonly SourceUse[]
  readonly access: Access
  readonly flow: Flow
  readonly unnests: (node: Node) => boolean
}

export class PassedFields {
  /**
   * By source: the fields whose text is copied to the output. `member` is the index of the output column among all columns of the query.
   */
  readonly copies: (Copy & { readonly name: string })[][]
  /** The items of the outermost selects that are copied. */
  readonly items = new Set<Node | undefined>()
  /** By source: `SourceShape.texts`. */
  readonly texts: (FieldText | null)[][]
  /** For each select that unnests a field, the expression for the text of the element. */
  readonly elements = new Map<Node, Node>()
  /** For each select that unnests fields, the parts that it adds to `positionsName`. */
  readonly positions = new Map<Node, Node[]>()
  /** The most lists that a row stems from. */
  levels = 0
  /** Whether a JSON function reads the bytes of a key or value. It is known only with `positions`. */
  parsesBytes = false
  /** Whether a star or an `unnest` may make columns of the members of a struct that the query has computed. */
  spreads = false
  readonly unknown: Unknown[] = []
  /** The changed select items that have no alias, each with its former syntax, from which DuckDB has made the name of its column. */
  readonly unnamed = new Map<Node, Node>()
  /** The indexes in `texts`, by the JSON of their entries. */
  readonly #textIndexes = new Map<string, number>()
  readonly #parts: PassedParts
  readonly #ctes = new Map<Cte, Relation | null>()
  readonly #reads: { readonly source: number; readonly path: readonly string[]; readonly form: Form }[] = []
  /** By source: the `FieldPath` of each object that a star stands for, as JSON. */
  readonly #stars: Set<string>[]

  constructor(query: Node, parts: PassedParts) {
    this.#parts = parts
    this.copies = parts.uses.map(() => [])
    this.#stars = parts.uses.map(() => new Set())
    this.texts = parts.uses.map(() => [])
    for (const [member, column] of (this.#query(query)?.columns ?? []).entries())
      for (const [source, origins] of Map.groupBy(column.origins, origin => origin.source)) {
        const { name } = column
        // A string or a number in the column `value` is written raw, not as JSON, so only a nested field can be copied there.
        const isRaw = origins.every(origin => kindOf(origin) === undefined)
        if (isPart(name) && (folded(name) !== 'value' || kindOf(origins[0]!) === undefined))
          this.#read({ name, origins }, [], isRaw ? 'bytes' : 'json')
        else if (!isOneField(origins)) this.#use({ name, origins })
        else {
          const field = fieldPathOf(origins[0]!)
          const kept = origins.every(({ isNamed }) => isNamed) ? {} : parts.uses[source]!.keptAt(field.path)
          this.copies[source]!.push({ name, member, ...field, ...kept })
          for (const { item } of origins) this.items.add(item)
          this.#read({ name, origins }, [], 'copy')
        }
      }
  }

  get hasTexts(): boolean {
    return this.#textIndexes.size > 0
  }

  /** The columns of a source that expressions use, or that the query needs in one form. */
  usedOf(source: number, form?: Form): ValueField[] {
    const reads = this.#reads.filter(read => read.source === source && (form === undefined ? read.form !== 'copy' : read.form === form))
    const paths = reads.map(({ path }) => path.map(folded))
    return along(paths, this.#parts.uses[source]!.fields)
  }

  starsOf(source: number): NonNullable<SourceShape['stars']> {
    return Array.from(this.#stars[source]!, text => {
      const field = JSON.parse(text) as FieldPath
      return { ...field, known: this.#parts.uses[source]!.membersAt(field.path).flatMap(([name]) => name ?? []) }
    })
  }

  /** Marks the fields behind a column as used by an expression. `below` is the path of the nested field that is used. */
  #read({ origins }: Passed, below: readonly string[], form: Form = 'json'): void {
    for (const { source, path } of origins)
      if (path.length > 0) this.#reads.push({ source, path: [...path.map(({ name }) => name), ...below], form })
  }

  /** Stops copying a column: marks the fields behind it as used, and returns it as a computed one. */
  #use({ name, origins }: Passed): Passed {
    this.#read({ name, origins }, [])
    return computed(
      name,
      origins.map(({ source }) => source),
    )
  }

  #query(query: Node): Relation | null {
    for (const { value } of query.cte_map?.map ?? []) this.#ctes.set(value, this.#renamed(this.#query(value.query_node), value.aliases))
    if (query.type === 'SELECT_NODE') return this.#select(query)
    const parts = (query.children ?? []).flatMap(child => this.#query(child) ?? [])
    const isByName = String(query['setop_type']).endsWith('BY_NAME')
    return parts.length === 0 ? null : parts.reduce((a, b) => (isByName ? this.#unitedByName(a, b) : this.#united(a, b)))
  }

  #united(a: Relation, b: Relation): Relation {
    const length = Math.min(a.columns.length, b.columns.length)
    for (const column of [...a.columns.slice(length), ...b.columns.slice(length)]) this.#use(column)
    const columns = a.columns.slice(0, length).map(({ name, origins }, at) => ({ name, origins: [...origins, ...b.columns[at]!.origins] }))
    const levels = Math.max(a.levels ?? 0, b.levels ?? 0)
    return { sources: [...new Set([...a.sources, ...b.sources])], columns, hasMore: a.hasMore || b.hasMore, levels }
  }

  #unitedByName(a: Relation, b: Relation): Relation {
    const onlyInB = b.columns.filter(({ name }) => name === '' || columnOf(a, name) === undefined)
    const hasMore = a.hasMore || [...a.columns, ...b.columns].some(({ name }) => name === '')
    if (hasMore) for (const column of onlyInB) this.#use(column)
    const order = [...a.columns, ...(hasMore ? [] : onlyInB)]
    const aligned = (part: Relation): Relation => ({
      ...part,
      hasMore: hasMore || part.hasMore,
      columns: order.map(({ name }) => columnOf(part, name) ?? computed(name, part.sources)),
    })
    return this.#united(aligned(a), aligned(b))
  }

  #renamed(relation: Relation | null, names: readonly string[] = []): Relation | null {
    if (relation === null || names.length === 0) return relation
    return { ...relation, columns: this.#distinct(relation.columns.map((column, at) => ({ ...column, name: names[at] ?? column.name }))) }
  }

  /** DuckDB makes up another name for the second column with a name. */
  #distinct(columns: readonly Passed[]): Passed[] {
    const seen = new Set<string>()
    return columns.map(column => (seen.size < seen.add(folded(column.name)).size ? column : { ...this.#use(column), name: '' }))
  }

  #table(table: Node): Relation | null {
    if (table.type === 'SUBQUERY') return this.#renamed(this.#query(table.subquery!.node), table.column_name_alias)
    if (table.type !== 'BASE_TABLE') return null
    const cte = this.#parts.flow.ctes.get(table)
    if (cte !== undefined) return this.#renamed(this.#ctes.get(cte) ?? null, table.column_name_alias)
    const source = this.#parts.uses.findIndex(one => one.isNamedBy(table))
    const use = this.#parts.uses[source]
    if (use === undefined) return null
    const fields = use.fields.map(field => ({ name: field.name, origins: [{ source, path: [field], isNamed: false }] }))
    return { sources: [source], columns: [...ownColumns.map(({ name }) => computed(name, [source])), ...fields], hasMore: false, use }
  }

  #select(select: Node): Relation | null {
    const tables = tablesIn(select.from_table!)
    const scope: Scope = tables.map(table => ({ alias: folded(aliasOf(table)), relation: this.#table(table) }))
    const at = scope.findIndex(({ relation }) => relation !== null)
    if (at < 0) return null
    const [from, joins] = [scope[at]!.relation!, joinsIn(select.from_table!)]
    const named = (path: readonly string[] | undefined): Passed | undefined => path && resolve(path, scope)
    let levels = from.levels ?? 0
    /** Returns the origins of the elements of a list, unless they cannot be followed. `joined` is the table that unnests it. */
    const unnested = (unnest: Node | undefined, joined?: Node): Origin[] | undefined => {
      const list = named(unnestedBy(unnest))
      if (this.#parts.access === 'types' || list?.origins.every(origin => kindOf(origin) === 'list') !== true) return undefined
      const [texts, hasPositions] = [levels === 0 ? this.#textOf(list, 'elements') : undefined, this.#parts.access === 'positions']
      if (texts === undefined && !hasPositions) return undefined
      if (texts === undefined) this.#read(list, [presence])
      const positions = positionsIn(texts === undefined ? argumentsOf(unnest!)[0]! : elementsAt(texts))
      const beside = [texts === undefined ? undefined : call('unnest', elementsAt(texts)), hasPositions ? positions : undefined]
      const [[element, position], level] = [joined === undefined ? beside : unnestBeside(joined, positions, beside), levels++]
      if (element !== undefined) this.elements.set(select, element)
      if (position !== undefined)
        this.positions.set(select, [...(this.positions.get(select) ?? []), text(`${level}:`), position, text(' ')])
      this.levels = Math.max(this.levels, levels)
      return list.origins.map(origin => ({
        ...elementOf(origin, joined === undefined, hasPositions ? level : undefined),
        hasText: texts !== undefined,
      }))
    }
    for (const [index, table] of tables.entries()) {
      const [name, ordinality] = unnestColumnsOf(table) ?? []
      const origins = name === undefined ? undefined : unnested(table.function, table)
      if (origins === undefined) continue
      const columns = [{ name: name!, origins }, ...(ordinality === undefined ? [] : [computed(ordinality, from.sources)])]
      scope[index]!.relation = { sources: from.sources, columns, hasMore: false }
    }
    const others: unknown[] = [select['where_clause'], joins, tables.filter((_, index) => scope[index]!.relation === null)]
    this.#redirect(select, others, scope)
    // UNNEST makes several columns of a struct.
    const mayBeStruct = ({ column_names: path, function_name: called = '' }: Node): boolean =>
      path === undefined
        ? !LISTS.test(folded(called))
        : named(path)?.origins.every(origin => origin.path.length > 0 && fieldsOf(origin) === null) !== true
    const [columns, all]: [Passed[], Passed[]] = [[], []]
    let hasMore = false
    const add = (column: Passed): void => {
      all.push(column)
      if (hasMore) this.#use(column)
      else columns.push(column)
    }
    for (const item of select.select_list ?? []) {
      const passed = named(item.column_names)
      const name = item.alias ?? item.column_names?.at(-1) ?? ''
      const elements = unnested(item)
      if (passed !== undefined) add({ name, origins: passed.origins.map(origin => ({ ...origin, isNamed: true, item })) })
      else if (elements !== undefined) add({ name, origins: elements })
      else if (item.class === 'STAR') {
        others.push(item.replace_list)
        for (const [index, { alias, relation }] of this.#behind(item, scope, from.sources).entries()) {
          // USING merges columns, which moves those of the later tables.
          hasMore ||= index > 0 && joins.some(join => join.using_columns !== undefined)
          for (const column of relation === null ? [] : this.#starred(item, relation, alias)) add(column)
          hasMore ||= relation?.hasMore ?? true
        }
      } else {
        others.push(item)
        const spreads = this.#parts.unnests(item) && (argumentsOf(item).length > 1 || argumentsOf(item).some(mayBeStruct))
        hasMore ||= spreads
        this.spreads ||= spreads
        add(computed(name, from.sources))
      }
    }
    this.#readNames([...nodesOf(others)], scope, all)
    return { sources: from.sources, columns: this.#distinct(columns), hasMore, levels }
  }

  /** Marks the fields that expressions name. A name may also be that of a select item, and may begin with the alias of a table. */
  #readNames(nodes: readonly Node[], scope: Scope, items: readonly Passed[]): void {
    const columns = [...scope.flatMap(({ relation }) => relation?.columns ?? []), ...items]
    const forms = formsIn(nodes)
    const inLambdas = new Set(nodes.flatMap(node => (isLambda(node) ? boundIn(node) : [])))
    for (const node of nodes.filter(one => !inLambdas.has(one))) {
      if (node.column_names !== undefined) this.#noteUnknown(node.column_names, scope)
      // A star in a subquery may stand for the members of a struct, or for the columns of a table.
      const starred = folded(node.relation_name ?? '')
      for (const column of scope.find(({ alias }) => alias === starred)?.relation?.columns ?? []) this.#use(column)
      for (const path of starred === '' ? namesIn([node]) : [[starred]]) {
        const table = scope.find(({ alias }) => alias === folded(path[0]!))?.relation ?? undefined
        // The name of a table alone is its whole row.
        if (path.length === 1 && resolve(path, scope) === undefined) for (const column of table?.columns ?? []) this.#use(column)
        for (const [name, ...below] of table !== undefined && path.length > 1 ? [path, path.slice(1)] : [path])
          for (const column of columns.filter(one => folded(one.name) === folded(name!)))
            // A member that has no column is taken from the JSON of a part.
            this.#read(column, below, memberAt(column, below) && node.column_names && forms.get(node))
      }
    }
  }

  #noteUnknown(written: readonly string[], scope: Scope): void {
    const length = written.findLastIndex((_, at) => resolve(written.slice(0, at + 1), scope) !== undefined) + 1
    if (length === written.length) return
    for (const { source, path } of length === 0 ? [] : resolve(written.slice(0, length), scope)!.origins)
      if (path.length > 0) this.unknown.push({ source, known: path.map(({ name }) => name), rest: written.slice(length), written })
    if (length > 0) return
    const rest = written.length > 1 && scope.some(({ alias }) => alias === folded(written[0]!)) ? written.slice(1) : written
    for (const source of new Set(scope.flatMap(({ relation }) => relation?.sources ?? [])))
      this.unknown.push({ source, known: [], rest, written })
  }

  /** Returns the index in `texts` for a column, or undefined unless it is one field in the messages of each source. */
  #textOf(column: Passed, form: FieldText['form']): number | undefined {
    const sources = Map.groupBy(column.origins, origin => origin.source)
    if (column.origins.some(({ listDepth }) => listDepth !== undefined) || !sources.values().every(isOneField)) return undefined
    const texts = this.texts.map((_, source) => (sources.has(source) ? { ...fieldPathOf(sources.get(source)![0]!), form } : null))
    const key = JSON.stringify(texts)
    if (!this.#textIndexes.has(key)) {
      this.#textIndexes.set(key, this.#textIndexes.size)
      for (const [source, text] of texts.entries()) this.texts[source]!.push(text)
    }
    return this.#textIndexes.get(key)
  }

  /**
   * Makes the items and the other `clauses` of a select read the producer's text of a field that is no text, wherever they take it for one: in
   * JSON and text functions, in a comparison with a text such as `'n/a'`, and in the cast of an object that is a text in other messages.
   */
  #redirect(select: Node, clauses: object, scope: Scope): void {
    const jsonOf = (column: Passed): Node | undefined => {
      if (this.#parts.access === 'types') return undefined
      const { path, listDepth } = fieldPathOf(column.origins[0]!)
      if (column.origins.every(({ hasText }) => hasText) && isOneField(column.origins))
        return jsonAt(this.elements.get(select) ?? columnNode(elementName), path.slice(listDepth))
      const index = this.#textOf(column, 'json')
      return index === undefined ? undefined : textAt(index)
    }
    const textOf = ({ node, names, reads, others = [], isBare }: TextOperand, column: Passed): Node | undefined => {
      const { origins } = column
      if (reads === 'counted') {
        // Counting typed objects would fail a record for the type of any element.
        const index = this.#parts.access !== 'types' && origins.every(isListOfObjects) ? this.#textOf(column, 'count') : undefined
        return index === undefined ? undefined : cast(textAt(index), 'BIGINT')
      }
      const isMixed = origins.some(({ source, path }) => this.#parts.uses[source]!.isMixed(path))
      const typed = origins.filter(({ source, path }) => path.length > 0 && !this.#parts.uses[source]!.isText(path))
      if (typed.length === 0) return reads === 'json' && isBare && isMixed ? jsonIn(columnNode(...names)) : undefined
      if (reads === 'json') return jsonOf(column)
      if (reads === 'cast' || reads === 'joined') {
        const json = isMixed && origins.every(origin => kindOf(origin) === 'struct') ? jsonOf(column) : undefined
        return json && unquoted(json)
      }
      if (reads === 'compared' && typed.every(({ path }) => others.every(other => mayBeOfType(other, path.at(-1)!.type)))) return undefined
      if (reads === 'text or list' && origins.some(origin => (kindOf(origin) ?? 'struct') !== 'struct')) return undefined
      const json = jsonOf(column)
      if (json !== undefined) return unquoted(json)
      const isTime = origins.some(({ path }) => path.at(-1)?.type === 'timestamp')
      return printedAsText({ ...node, alias: '' }, isTime)
    }
    for (const part of [...(select.select_list ?? []), { clauses }] as Node[]) {
      const former = part.class !== undefined && part.class !== 'STAR' && part.alias === undefined ? structuredClone(part) : undefined
      const parsesBytes = this.#parts.access === 'positions' && takeLastValues(part)
      let isChanged = parsesBytes
      for (const operand of textOperandsIn(part)) {
        const column = resolve(operand.names, scope)
        const other = column && textOf(operand, column)
        if (other !== undefined) replace(operand.node, other)
        isChanged ||= other !== undefined
      }
      if (isChanged && former !== undefined) this.unnamed.set(part, former)
      this.parsesBytes ||= parsesBytes
    }
  }

  /** Returns the tables, or the struct, that a star stands for. */
  #behind({ relation_name: name }: Node, scope: Scope, sources: readonly number[]): Scope {
    if (name === undefined) return scope
    const table = scope.find(({ alias }) => alias === folded(name))
    const struct = table === undefined ? resolve([name], scope) : undefined
    return [table ?? { alias: folded(name), relation: struct === undefined ? null : this.#membersOf(struct, sources) }]
  }

  /** The relation that `struct.*` stands for. */
  #membersOf(struct: Passed, sources: readonly number[]): Relation {
    const [origin, other] = struct.origins
    const fields = other === undefined ? fieldsOf(origin!) : null
    if (fields === null) {
      this.#use(struct)
      this.spreads = true
      return { sources, columns: [], hasMore: true }
    }
    this.#stars[origin!.source]!.add(JSON.stringify(fieldPathOf(origin!)))
    const columns = fields.map(field => ({ name: field.name, origins: [{ ...origin!, path: [...origin!.path, field], isNamed: false }] }))
    return { sources, columns, hasMore: false }
  }

  #starred(star: Node, { columns, sources, use }: Relation, alias: string): Passed[] {
    const qualified = (star.qualified_exclude_list ?? []).filter(({ table = alias }) => folded(table) === alias)
    const excluded = [...(star.exclude_list ?? []), ...qualified.map(({ column }) => column)].map(folded)
    const shown = use && new Set([...use.starred(excluded), ...changedIn(star)].map(folded))
    if (use !== undefined) this.#stars[sources[0]!]!.add(JSON.stringify({ path: [] }))
    return columns.flatMap(column => {
      const name = folded(column.name)
      if (excluded.includes(name) || shown?.has(name) === false) return []
      if (star.replace_list?.some(({ key }) => folded(key) === name) === true) return computed(column.name, sources)
      return { ...column, name: star.rename_list?.find(({ key }) => folded(key.column) === name)?.value ?? column.name }
    })
  }
}

function columnOf({ columns }: Relation, name: string): Passed | undefined {
  return columns.find(column => folded(column.name) === folded(name))
}

/** Returns the column, or the member of one, that a name means in a FROM. */
function resolve(path: readonly string[], scope: Scope): Passed | undefined {
  const table = path.length > 1 ? scope.find(({ alias }) => alias === folded(path[0]!)) : undefined
  if (table?.relation === null) return undefined
  const qualified = table && columnOf(table.relation, path[1]!)
  if (qualified !== undefined) return memberAt(qualified, path.slice(2))
  return memberAt(scope.flatMap(({ relation }) => (relation && columnOf(relation, path[0]!)) ?? [])[0], path.slice(1))
}

function memberAt(column: Passed | undefined, names: readonly string[]): Passed | undefined {
  return names.reduce<Passed | undefined>((struct, name) => struct && memberOf(struct, name), column)
}

/** Returns the names in a lambda that are just one of its parameters. */
function boundIn(lambda: Node): Node[] {
  const parameters = parametersIn([lambda])
  return [...nodesOf(lambda)].filter(({ column_names: path }) => path?.length === 1 && parameters.has(folded(path[0]!)))
}

function isListOfObjects(origin: Origin): boolean {
  return kindOf(origin) === 'list' && kindOf(elementOf(origin, true)) === 'struct'
}
