/**
 * Decides for each use of a recursive or empty part whether it gets bytes or JSON (ADR 215). It follows each part from its source, through
 * syntax that only carries values, such as subscripts, lambdas and subqueries, to the operation or result column that takes it.
 */
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import type { UsedField } from '../../../derive/plan.ts'
import { folded } from '../../../sql-text.ts'
import { aliasOf, argumentsOf, castTypeOf, changedBy, column, joinsIn, leadingItemsOf, literalOf, nameOf, namesIn } from '../tree.ts'
import { nodesOf, tablesIn } from '../tree.ts'
import type { Node } from '../tree.ts'
import { itemOf } from '../typed-fields.ts'
import { isLambda, parametersIn, unnestColumnsOf, unnestedBy } from './text-syntax.ts'

export type Form = 'bytes' | 'json'

/** A part within a value or a row. `path` leads to it, with `*` for a list or a map, and `#1` for the first place of a row. */
interface Held {
  readonly part: UsedField
  readonly path: readonly string[]
  /** The name in the query from which an expression has taken it. Absent while it is only passed on. */
  readonly name?: Node | undefined
  /** Whether it belongs to a query around the current one. */
  readonly isOuter?: boolean
  /** Whether it is in a known column of a set operation, with what the other queries have there. */
  readonly isUnited?: boolean
  /** Absent until it is compared with anything. */
  readonly isComparedWithText?: boolean
}

const COMPARES = /^(compare_\w+|join|nullif|(list|array|struct)_(contains|has\w*|position|indexof)|map_contains_(entry|value)|&&|@>|<@)$/
const TAKES_BYTES = /^(hash|md5\w*|sha\d+|(to_)?(hex|base64)|decode|octet_length|typeof|create_sort_key)$/
const IGNORES_PARTS = /^(operator_is(_not)?_null|exists|array_length|cardinality|map_(keys|contains))$/
const CARRIES =
  /^(column_ref|positional_reference|scalar|first|last|any_value|min|max|operator_(coalesce|try)|case_expr|if|nullif|greatest|least|row|union_value|struct_(pack|insert|update|concat|values))$/
const TAKES_ITEM = /^((list|array|struct|union)_(extract\w*|element|first|last|any_value|min|max|reduce)|map_extract_value|un(nest|list))$/
const MAKES_LIST = /^((list|array|map)(?!_(to_|string_agg))(_\w+)?|element_at|flatten|apply|filter|repeat|\|\|)$/
/** These stand for JSON text, text fields and bytes that are no parts. They are followed like parts, to find what a part meets. */
const jsonText: Held = { part: { name: '', type: 'string' }, path: [] }
const plainText: Held = { part: { name: '', type: 'string' }, path: [] }
const bytes: Held = { part: { name: '', type: 'binary' }, path: [] }
const BYTES_TYPE = /"(blob|bytea|(var)?binary|bit(string)?)"/i
const isPlace = (step: string): boolean => step.startsWith('#')
const isPart = ({ part }: Held): boolean => part.isDecoded === true

export class PartUses {
  /** With `isDecoded` false on the parts whose columns have bytes. */
  readonly sources: readonly QuerySource[]
  /** The names in the query that need the JSON of such a part. `PassedFields` replaces them with the text of the field if it can. */
  readonly needingText = new Set<Node>()
  /** The result's parts, by `keyOf` their paths. A column without a name has the empty one. */
  readonly selected = new Set<string>()
  /** The parts with bytes in their columns that the result needs as JSON, by `keyOf` their paths in the source. They must be copied. */
  readonly needingCopy: string[] = []
  /** Whether the bytes of a part are compared with a text field or with JSON. */
  comparesText = false
  /** Whether a part is selected, or compared with JSON. DuckDB's types need not show that. */
  asksForJson = false
  readonly #forms = new Map<UsedField, Map<Node | undefined, Set<Form>>>()

  /** `only` gives all expressions the same form. */
  constructor(query: Node, sources: readonly QuerySource[], only?: Form) {
    const own = ['key', 'value'].flatMap(name => within(name, [bytes]))
    const heldBy = (fields: readonly UsedField[]): Held[] => (hasDecodedFields(fields) ? [...own, ...partsIn(fields)] : [])
    const tables = sources.flatMap(({ paths, fields }) => paths.map(path => [folded(path.join('.')), heldBy(fields)] as const))
    for (const held of this.#rowOf(query, new Map(tables), []).filter(isPart)) {
      const isRaw = /^(key|value)$/.test(held.path.join())
      // Keys and headers are never copied.
      const name = held.name ?? (/^(key|headers)$/.test(held.path[0]!) ? column('key') : undefined)
      this.#take([{ ...held, name }], isRaw ? 'bytes' : 'json')
      if (!isRaw) this.selected.add(keyOf(held.path))
    }
    const forms = new Map(tables.flatMap(([, all]) => all.filter(isPart)).map(held => [held.part, only ?? this.#formOf(held)]))
    const typed = (field: UsedField): UsedField => {
      if (typeof field.type === 'object') return { ...field, type: field.type.map(typed) }
      return forms.get(field) === 'bytes' ? { ...field, isDecoded: false } : field
    }
    this.asksForJson ||= this.selected.size > 0
    this.comparesText &&= only !== 'json'
    this.sources = sources.map(source => ({ ...source, fields: source.fields.map(typed) }))
  }

  /** Whether each use gets its form, once `PassedFields` has done its work. `converted` are the fields that it could not copy. */
  isServed(converted: Iterable<string>): boolean {
    const isConverted = (key: string): boolean => [...converted].some(path => `${key}.`.startsWith(`${folded(path)}.`))
    return namesIn([...this.needingText]).length === 0 && !this.needingCopy.some(isConverted)
  }

  /** Returns the form that the column of a part has. If that is bytes, `exposesBytes` checks that no use was missed. */
  #formOf({ part, path }: Held): Form {
    const uses = [...(this.#forms.get(part) ?? [])]
    if (uses.length > 0 && !uses.some(([, forms]) => forms.has('bytes'))) return 'json'
    for (const [name, forms] of uses.filter(([, all]) => all.has('json'))) {
      if (name === undefined) this.needingCopy.push(keyOf(path))
      // One name cannot have both forms. Its clone is never replaced.
      else this.needingText.add(forms.size > 1 ? { ...name } : name)
    }
    return 'bytes'
  }

  #take(all: readonly Held[], form: Form): Held[] {
    for (const { part, name, isComparedWithText } of all.filter(isPart)) {
      this.comparesText ||= form === 'bytes' && isComparedWithText === true
      this.asksForJson ||= form === 'json' && isComparedWithText === true
      const uses = this.#forms.get(part) ?? this.#forms.set(part, new Map()).get(part)!
      uses.set(name, (uses.get(name) ?? new Set<Form>()).add(form))
    }
    return []
  }

  /** Returns the parts in the rows of a query, whose first columns get the names `given`. `outer` has those of the queries around it. */
  #rowOf(query: Node, visible: ReadonlyMap<string, Held[]>, outer: readonly Held[], given: readonly string[] = []): Held[] {
    const tables = new Map(visible)
    for (const { key, value } of query.cte_map?.map ?? [])
      tables.set(folded(key), this.#rowOf(value.query_node, tables, outer, value.aliases))
    if (query.select_list === undefined) {
      const later = String(query['setop_type']).endsWith('BY_NAME')
        ? []
        : [...given, ...leadingItemsOf(query).map(nameOf).slice(given.length)]
      const row = (query.children ?? []).flatMap((child, at) => this.#rowOf(child, tables, outer, at === 0 ? given : later))
      return row.map(held => ({ ...held, isUnited: held.path[0] !== '*' }))
    }
    const [columns, scope, row]: [Held[], Held[], Held[]] = [[], outer.map(held => ({ ...held, isOuter: true })), []]
    for (const table of tablesIn(query.from_table!)) {
      const held = this.#tableOf(table, tables, scope).map(one => ({ ...one, isOuter: false }))
      columns.push(...held)
      scope.push(...held, ...within(aliasOf(table), held))
    }
    for (const [at, item] of query.select_list.entries()) {
      const starred = item.relation_name === undefined ? columns : this.#below(scope, item.relation_name)
      const held = item.class === 'STAR' ? this.#starred(item, starred, scope) : this.#columnsOf(item, given[at] ?? nameOf(item), scope)
      row.push(...(item.class === 'STAR' && at < given.length ? underAnyName(held) : held))
      if (item.alias !== undefined && held.length > 0 && !scope.some(({ path }) => path[0] === nameOf(item))) scope.push(...held)
    }
    for (const condition of [...operandsOf([query['where_clause']]), ...joinsIn(query.from_table!)]) this.#valueOf(condition, scope)
    return row
  }

  #tableOf(table: Node, tables: ReadonlyMap<string, Held[]>, scope: readonly Held[]): Held[] {
    const [path, names] = [table.qualified_name?.path, table.column_name_alias]
    if (table.subquery !== undefined) return this.#rowOf(table.subquery.node, tables, scope, names)
    if (table.function !== undefined) return within(unnestColumnsOf(table)?.[0] ?? '*', this.#passedBy(table.function, scope))
    const held = tables.get(folded(path?.join('.') ?? '')) ?? operandsOf(table).flatMap(value => within('*', this.#valueOf(value, scope)))
    return names === undefined ? held : underAnyName(held)
  }

  #starred(star: Node, columns: readonly Held[], scope: readonly Held[]): Held[] {
    return [
      ...columns.filter(({ path }) => !changedBy(star).map(folded).includes(path[0]!)),
      ...(star.replace_list ?? []).flatMap(({ key, value }) => within(key, this.#valueOf(value, scope))),
      ...(star.rename_list ?? []).flatMap(({ key, value }) => within(value, this.#below(columns, key.column))),
    ]
  }

  /** UNNEST makes a column of each member of a struct, and with an option also of the members within them. */
  #columnsOf(item: Node, name: string, scope: readonly Held[]): Held[] {
    const [value, option] = /^un(nest|list)$/i.test(item.function_name ?? '') ? argumentsOf(item) : []
    if (value === undefined || (option === undefined && this.#passedBy(value, scope).every(one => !isPart(one) || one.path[0] === '*')))
      return within(name, this.#passedBy(item, scope))
    return this.#valueOf(value, scope).map(held => {
      const last = option === undefined ? 0 : held.path.findLastIndex(step => step !== '*')
      return { ...held, path: last < 0 ? [folded(name)] : held.path.slice(last) }
    })
  }

  /** As `#valueOf`, but a plain name, or the UNNEST of one, only passes its parts on. */
  #passedBy(node: Node, scope: readonly Held[]): Held[] {
    if (unnestedBy(node) !== undefined) return this.#below(this.#passedBy(argumentsOf(node)[0]!, scope))
    return node.column_names?.reduce((held, name) => this.#below(held, name, node), [...scope]) ?? this.#valueOf(node, scope)
  }

  /** Returns the parts in a member, or without `member` in an element. The member of a part itself is taken from its JSON. */
  #below(all: readonly Held[], member?: string, name?: Node): Held[] {
    const step = folded(member ?? '*')
    return all.flatMap(held => {
      const [first, ...path] = held.path
      if (first === '*' || first === step) return { ...held, path }
      if (member === undefined || (first === undefined && isPlace(member))) return held
      if (first === undefined) return this.#take([{ ...held, name: held.name ?? name }], 'json')
      // A place may be that of any named member.
      return isPlace(first) === isPlace(member) ? [] : { ...held, path }
    })
  }

  /** Notes the uses in an expression, and returns the parts in its value. */
  #valueOf(node: Node, scope: readonly Held[]): Held[] {
    // In `child.hex()`, the first argument is in the name of the function.
    const named = namesIn([node]).flatMap(names => names.reduce((all, name) => this.#below(all, name, node), [...scope]))
    // `ARRAY(SELECT …)` takes its column by place, which may be that of any column.
    if (node.class === 'POSITIONAL_REFERENCE') named.push(...this.#below(underAnyName(scope.filter(({ isOuter }) => isOuter !== true))))
    // A name that may mean a part does not count as bytes, because it may hide or rename other columns.
    const meant = named.some(isPart) ? named.filter(one => one.part !== bytes.part || one.path.length > 0 || one.isUnited) : named
    let held: Held[] = meant.map(one => ({ ...one, name: one.name ?? node }))
    const type = (node['subquery_type'] === 'ANY' ? node['comparison_type'] : (node['subquery_type'] ?? node.type)) as string
    const [kind, operands] = [folded(node.function_name ?? type), operandsOf(node)]
    if (node.subquery !== undefined) held = this.#below(underAnyName(this.#rowOf(node.subquery.node, new Map(), scope)))
    for (const [at, operand] of operands.entries()) {
      const parameters = [...parametersIn([operand])]
      const bound = parameters.slice(0, /reduce/.test(kind) ? 2 : 1).flatMap(name => within(name, this.#below(held)))
      const inner = [...scope.filter(({ path }) => !parameters.includes(path[0]!)), ...bound]
      const value = isLambda(operand) ? within('*', this.#valueOf(operand['expr'] as Node, inner)) : this.#valueOf(operand, scope)
      const isCondition = /^(case_expr|if)$/.test(kind) && at % 2 === 0 && at < operands.length - 1
      const isIndex = /^(array|list|map)_extract/.test(kind) && at > 0
      const step = /^row$|_zip$/.test(kind) ? `#${at + 1}` : memberNameOf(node, operand)
      if (isLambda(operand) && /transform|apply/.test(kind)) held = value
      else if (kind === 'nullif' && at === 1 && !held.some(isPart)) this.#resultOf('compare_equal', node, [...held, ...value])
      else if (!isCondition && !isIndex) held.push(...(step ? within(step, kind.endsWith('_zip') ? this.#below(value) : value) : value))
    }
    return this.#resultOf(kind, node, held)
  }

  /** Notes what an operation takes of the parts in its operands, and returns those in its result. */
  #resultOf(kind: string, node: Node, all: readonly Held[]): Held[] {
    const meets = (other: Held, { path }: Held): boolean => all.some(one => one.part === other.part && keyOf(one.path) === keyOf(path))
    const literals = operandsOf(node).flatMap(operand => literalOf(operand) ?? [])
    const texts = literals.flatMap(one => (one.kind === 'STRING' ? (one.text ?? '') : []))
    const hasOtherText = texts.some(text => !text.startsWith('{'))
    // `contains` searches a text or a list.
    const compares = COMPARES.test(kind) || (kind === 'contains' && all.some(one => one.part !== plainText.part && one.path.length > 0))
    const held = all.map(one => (compares ? { ...one, isComparedWithText: meets(jsonText, one) || meets(plainText, one) } : one))
    const needsJson = (one: Held): boolean => one.isComparedWithText === true && meets(jsonText, one) && !meets(bytes, one) && !hasOtherText
    const whole = held.filter(one => isPart(one) && one.path.length === 0)
    if (TAKES_ITEM.test(kind)) return this.#below(held, texts[0] ?? (literals[0] && `#${literals[0].text}`))
    // `nullif` compares too, but the next operation decides what a part in its result gets.
    if (CARRIES.test(kind)) return held.map(one => (one === jsonText && hasOtherText && kind !== 'nullif' ? plainText : one))
    if (/^(list|array)_aggr/.test(kind)) return this.#resultOf(`list_${folded(texts[0] ?? 'string_agg')}`, {}, held)
    if (/^len(gth)?$/.test(kind)) return this.#take(whole, 'json')
    if (compares || IGNORES_PARTS.test(kind))
      return held.flatMap(one => ('isComparedWithText' in one ? this.#take([one], needsJson(one) ? 'json' : 'bytes') : []))
    if (TAKES_BYTES.test(kind)) return this.#take(held, 'bytes')
    if (BYTES_TYPE.test(JSON.stringify(node['type_expr'] ?? null))) return [...this.#take(held, 'bytes'), bytes]
    const binary = held.filter(one => isPart(one) || one.part === bytes.part)
    const joinsText = kind === '||' && binary.length < 2 && binary.every(one => !isPart(one) || whole.includes(one))
    if (kind === 'map_entries') return within('*', within('value', this.#below(held)))
    if (MAKES_LIST.test(kind) && !joinsText) return kind === '||' && whole.length > 0 ? held : within('*', this.#below(held))
    for (const one of held) this.#take([one], castTypeOf(node) === 'VARCHAR' && whole.includes(one) && meets(bytes, one) ? 'bytes' : 'json')
    if (/^(encode|unhex|from_(hex|base64))$/.test(kind)) return [bytes]
    if (/json|lambda|->>/i.test(kind + castTypeOf(node)) || literalOf(node)?.text?.startsWith('{') === true) return [jsonText]
    return held.some(one => isPart(one) || one.part === jsonText.part) ? [jsonText] : meets(plainText, plainText) ? [plainText] : []
  }
}

/** Lists and maps add nothing to it. */
export function keyOf(path: readonly string[]): string {
  return folded(path.filter(step => step !== '*').join('.'))
}

function partsIn(fields: readonly UsedField[]): Held[] {
  const heldBy = (field: UsedField): Held[] => {
    if (typeof field.type === 'object')
      return groupKind(field.type) === 'struct' ? partsIn(field.type) : within('*', heldBy(itemOf(field.type)))
    return field.isDecoded === true ? [{ part: field, path: [] }] : [bytes, plainText].filter(({ part }) => part.type === field.type)
  }
  return fields.flatMap(field => within(field.name, heldBy(field)))
}

function within(step: string, all: readonly Held[]): Held[] {
  return all.map(held => ({ ...held, path: [folded(step), ...held.path] }))
}

/** Returns the name that an operand gives to a member of a struct. */
function memberNameOf(node: Node, operand: Node): string | undefined {
  if (!/^struct_(pack|insert|update)$/i.test(node.function_name ?? '')) return operand.alias
  const at = argumentsOf(node).indexOf(operand)
  const isStruct = at === 0 && folded(node.function_name!) !== 'struct_pack'
  return isStruct ? undefined : ((node['arguments'] as { name?: string }[])[at]?.name ?? nameOf(operand))
}

/** For columns that are renamed by their places, which are not known here. */
function underAnyName(columns: readonly Held[]): Held[] {
  return columns.map(held => ({ ...held, path: held.path.with(0, '*') }))
}

/** Returns the outermost expressions within a node, without those of its subquery. */
function operandsOf(node: object): Node[] {
  const isOpen = (inner: Node): boolean => inner === node || (inner.class === undefined && inner !== (node as Node).subquery)
  return [...nodesOf(node, isOpen)].filter(inner => inner !== node && inner.class !== undefined)
}
