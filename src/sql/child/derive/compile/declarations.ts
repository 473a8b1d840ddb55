/**
 * Mends the names that DuckDB does not find in the fields of the sources. A cast declares a field that no record has had, and a field that
 * has had no value needs no cast. Both are texts, which hold any value. A field may also be named as its producer spells it.
 */
import { columnName, groupKind, ownedBy } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { folded } from '../../../sql-text.ts'
import type { Unknown } from './passed-fields.ts'
import { columnOf, itemOf, withItem } from '../typed-fields.ts'
import { isLambda, testedBy, unnestColumnsOf, unnestedBy } from './text-syntax.ts'
import { aliasOf, aliasesIn, argumentsOf, nodesOf, tablesIn } from '../tree.ts'
import type { Node } from '../tree.ts'

const UNKNOWN_NAME =
  /(?:Referenced (?:column|table)|does not have a column named|^Binder Error: Column|Could not find key|Cannot extract field) (?:"([^"]+)"|'([^']+)')/

export class Declarations {
  /** With the fields that have been declared. */
  readonly sources: QuerySource[]
  /** The paths of these fields, with whether a record has named them. */
  readonly declared = new Map<string, { readonly isSeen: boolean }>()
  readonly #query: Node
  /** By source: the fields that whole messages get no column for, and that have the name of an alias. The alias wins if the query binds. */
  readonly #withheld: ValueField[][]

  constructor(query: Node, sources: readonly QuerySource[]) {
    this.#query = query
    const given = aliasesIn(query)
    this.#withheld = sources.map(({ fields, added = [] }) => fields.filter(({ name }) => given.has(folded(name)) && added.includes(name)))
    this.sources = sources.map((source, at) => ({ ...source, fields: source.fields.filter(field => !this.#withheld[at]!.includes(field)) }))
    // DuckDB ignores a RENAME of a name that it does not find.
    for (const { key } of [...nodesOf(query)].flatMap(({ rename_list: list = [] }) => list))
      if (!given.has(folded(key.column))) this.#respell(key.column)
  }

  /** Declares the field that an error of the binder names, or changes its spelling in the query. Returns false if it can do neither. */
  mend(message: string, unknown: readonly Unknown[]): boolean {
    const [, quoted, name = quoted] = UNKNOWN_NAME.exec(message) ?? []
    const isMeant = (field: ValueField): boolean => name !== undefined && columnOf(name, false) === folded(field.name)
    return this.#restore(isMeant) || this.#mendName(message, name, unknown) || this.#restore(() => true)
  }

  #restore(isWanted: (field: ValueField) => boolean): boolean {
    const wanted = this.#withheld.map(fields => fields.filter(isWanted))
    for (const [at, source] of this.sources.entries()) {
      this.sources[at] = { ...source, fields: [...source.fields, ...wanted[at]!] }
      this.#withheld[at] = this.#withheld[at]!.filter(field => !isWanted(field))
    }
    return wanted.some(fields => fields.length > 0)
  }

  #mendName(message: string, name: string | undefined, unknown: readonly Unknown[]): boolean {
    const [, ambiguous] = /Ambiguous reference to column name "([^"]+)"/.exec(message) ?? []
    if (ambiguous !== undefined) return this.#meanElement(folded(ambiguous))
    if (name === undefined) return false
    if (columnName(name, false) !== name) return this.#respell(name)
    const casts = [...nodesOf(this.#query)].flatMap(node => (node.class === 'CAST' ? [(node['child'] as Node).column_names ?? []] : []))
    const before = JSON.stringify(this.sources.map(({ fields }) => fields))
    for (const { source, known, rest, written } of unknown.filter(one => folded(one.rest[0]!) === folded(name))) {
      const [path, { fields, blanks = [] }] = [[...known, ...rest], this.sources[source]!]
      const isAt = (field: string, at: number): boolean => columnOf(field, at === 0) === folded(path[at]!)
      const blank = blanks.find(one => one.path.length === path.length && one.path.every(isAt))
      const isValid = path.every((one, at) => columnName(one, at === 0) === one)
      // The cast of a top-level field may be outside its subquery, or in another part of a union.
      const isCast = casts.some(
        one => folded(path.length === 1 ? (one.at(-1) ?? '') : one.join('.')) === folded(path.length === 1 ? name : written.join('.')),
      )
      const isList = blank?.isList === true && !isCast
      if (!isValid || (blank === undefined && !isCast) || (isList && !this.#ignoresElementType(path.at(-1)!))) continue
      this.sources[source] = { ...this.sources[source]!, fields: withField(fields, path, blank?.path, isList) }
      this.declared.set(path.join('.'), { isSeen: blank !== undefined })
    }
    return before !== JSON.stringify(this.sources.map(({ fields }) => fields))
  }

  /** Whether the query only selects, unnests or counts a list, or tests it for NULL. Other expressions would turn its elements into texts. */
  #ignoresElementType(name: string): boolean {
    const nodes = [...nodesOf(this.#query)]
    const harmless = new Set([
      ...nodes.flatMap(node => (unnestedBy(node) === undefined ? testedBy(node) : argumentsOf(node))),
      ...nodes.flatMap(({ select_list: items = [] }) => items.filter(item => item.alias === undefined)),
      ...(this.#query.select_list ?? []),
    ])
    return nodes.every(node => harmless.has(node) || folded(node.column_names?.at(-1) ?? '') !== folded(name))
  }

  /** A name that the query gives to the elements of a list means these, also if the messages have such a field. */
  #meanElement(name: string): boolean {
    const before = JSON.stringify(this.#query)
    for (const select of nodesOf(this.#query).filter(node => node.from_table !== undefined)) {
      const tables = tablesIn(select.from_table!)
      const at = tables.findIndex(table => unnestedBy(table.function) !== undefined && folded(unnestColumnsOf(table)?.[0] ?? '') === name)
      const later = at < 0 ? [] : [select.select_list, select['where_clause'], tables.slice(at + 1)]
      for (const node of nodesOf(later, one => one.type !== 'SUBQUERY' && !isLambda(one)))
        if (folded(node.column_names?.[0] ?? '') === name && folded(aliasOf(tables[at]!)) !== name)
          node.column_names!.unshift(aliasOf(tables[at]!))
    }
    return before !== JSON.stringify(this.#query)
  }

  #respell(name: string): boolean {
    const before = JSON.stringify(this.#query)
    const spelled = (one: string): string => (folded(one) === folded(name) ? columnName(one, false) : one)
    for (const node of nodesOf(this.#query)) {
      for (const item of node.select_list ?? []) if (item.column_names?.at(-1) === name && item.column_names.length > 1) item.alias ??= name
      if (node.column_names !== undefined) node.column_names = node.column_names.map(spelled)
      if (node.exclude_list !== undefined) node.exclude_list = node.exclude_list.map(spelled)
      for (const replaced of node.replace_list ?? []) replaced.key = spelled(replaced.key)
      for (const { key } of node.rename_list ?? []) key.column = spelled(key.column)
    }
    return before !== JSON.stringify(this.#query)
  }
}

/** `written` has the producer's names for `path`. Without them, any spelling fills the columns. */
function withField(
  fields: readonly ValueField[],
  path: readonly string[],
  written: readonly string[] | undefined,
  isList: boolean,
  depth = 0,
): readonly ValueField[] {
  const [name, field] = [path[depth]!, written?.[depth]]
  const text: ValueField =
    field === undefined
      ? { name, type: 'string', isDeclared: true }
      : ownedBy(field, { name: columnName(field, depth === 0), type: 'string' })
  const known = fields.find(one => folded(one.name) === folded(name))
  const extended = (one: ValueField, isOpen: boolean): ValueField => {
    const { type } = one
    if (typeof type === 'object' && groupKind(type) === 'list')
      return withItem(one, extended(itemOf(type), itemOf(type).isDeclared === true))
    if (typeof type === 'string' ? !isOpen : groupKind(type) === 'map') return one
    return { ...one, type: withField(typeof type === 'string' ? [] : type, path, written, isList, depth + 1) }
  }
  if (depth < path.length - 1)
    return known === undefined
      ? [...fields, extended(text, true)]
      : fields.map(one => (one === known ? extended(one, one.isDeclared === true || written !== undefined) : one))
  return known === undefined ? [...fields, isList ? withItem(text, { name: 'element', type: 'string', isDeclared: true }) : text] : fields
}
