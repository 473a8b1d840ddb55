/**
 * Decides whether the expressions of a query get a recursive or empty part as bytes or as JSON (ADR 24). Parts are followed by name, so a
 * name has the same meaning in all subqueries. That can only make a part seem to have more uses than it has.
 */
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { hasDecodedFields } from '../../../derive/decoded-fields.ts'
import type { UsedField } from '../../../derive/plan.ts'
import type { SqlError } from '../../../errors.ts'
import { folded } from '../../../sql-text.ts'
import { aliasOf, itemsOf, leadingItemsOf, literalOf, nameOf, namesIn, nodesOf, refusal, selectsOf } from '../tree.ts'
import type { Node } from '../tree.ts'
import { itemOf } from '../typed-fields.ts'
import { isLambda, parametersIn } from './text-syntax.ts'

const COMPARES = /^(compare_\w+|any|nullif|(list|array|struct)_(contains|has\w*|position|indexof)|map_contains_(entry|value)|&&|@>|<@)$/
const TAKES_BYTES = /^(hash|md5\w*|sha\d+|(to_)?(hex|base64)|decode|octet_length|typeof|create_sort_key)$/
const IGNORES_PARTS = /^(operator_is(_not)?_null|exists|array_length|cardinality|map_(keys|contains))$/
const CARRIES =
  /^(scalar|first|last|any_value|mode|(arg_)?(min|max)|operator_(coalesce|try)|case_expr|if|greatest|least|row|un(nest|list)|(list|array|map|struct|union)(?!_(to_|string_agg))(_\w+)?|element_at|flatten|apply|filter)$/
const BYTES_TYPE = /"(blob|bytea|(var)?binary|bit(string)?)"/i
/** Stands for the result of an operation on the JSON of a part. */
const computed: UsedField = { name: '', type: 'string' }

export class PartUses {
  /** With `isDecoded` false on the parts that expressions get as bytes. */
  readonly sources: readonly QuerySource[]
  /** By name: the parts, and the fields around parts, that a column, member or parameter may have as its value. */
  readonly #held = new Map<string, Set<UsedField>>()
  /** The same for the columns that the outermost SELECT computes. Those without an alias have the empty name. */
  readonly #results = new Map<string, UsedField[]>()
  readonly #uses = { bytes: new Set<UsedField>(), json: new Set<UsedField>(), selected: new Set<UsedField>() }
  #known = 0

  /** A part that is neither used nor selected stays bytes, which need no decoding. Throws SqlError. */
  constructor(query: Node, sources: readonly QuerySource[]) {
    const holders = sources.flatMap(({ fields }) => holdersIn(fields))
    for (const field of holders) this.#define(field.name, [field])
    for (let known = 0; known < this.#known;) {
      known = this.#known
      for (const node of nodesOf(query)) if (node.class === undefined) this.#visit(node)
    }
    const selects = holders.length === 0 ? [] : selectsOf(query)
    for (const item of selects.flatMap(itemsOf)) this.#select(item)
    if (selects.some(({ select_list: items = [] }) => items.some(item => item.class === 'STAR'))) this.#take(holders, 'selected')
    const { bytes, json, selected } = this.#uses
    if (bytes.values().some(part => json.has(part))) throw needsBothForms()
    const typed = (field: UsedField): UsedField => {
      if (typeof field.type === 'object') return { ...field, type: field.type.map(typed) }
      return field.isDecoded === true ? { ...field, isDecoded: json.has(field) || (selected.has(field) && !bytes.has(field)) } : field
    }
    this.sources = sources.map(source => ({ ...source, fields: source.fields.map(typed) }))
  }

  /** Whether a result column may have a part, or JSON that is computed from one. */
  reaches(column: string): boolean {
    return (this.#results.get(/\W/.test(column) ? '' : folded(column)) ?? this.#named(column)).length > 0
  }

  /** Whether a result column that the outermost SELECT only names may have a part as bytes. */
  passesBytes(column: string): boolean {
    return !this.#results.has(folded(column)) && this.#named(column).some(field => partsIn(field).some(part => this.#uses.bytes.has(part)))
  }

  #named(name: string): UsedField[] {
    return [...(this.#held.get(folded(name)) ?? [])]
  }

  #define(name: string, value: readonly UsedField[]): void {
    const held = new Set([...this.#named(name), ...value])
    this.#known += held.size - this.#named(name).length
    this.#held.set(folded(name), held)
  }

  #take(value: readonly UsedField[], form: 'bytes' | 'json' | 'selected'): UsedField[] {
    for (const part of value.flatMap(partsIn)) this.#uses[form].add(part)
    return form === 'json' && value.length > 0 ? [computed] : []
  }

  /** Notes the uses in a query or a table, and the names that it gives to values. */
  #visit(node: Node): void {
    if (node.using_columns?.some(name => this.#named(name).some(isPart)) === true) throw needsForm()
    const values = operandsOf(node).flatMap(operand => this.#valueOf(operand))
    const [inner, names] = [node.subquery?.node ?? (node['query_node'] as Node | undefined), node.column_name_alias]
    for (const item of itemsOf(node)) if (item.alias !== undefined) this.#define(item.alias, this.#valueOf(item))
    for (const { key, value } of node.select_list?.flatMap(item => item.rename_list ?? []) ?? [])
      this.#define(value, this.#named(key.column))
    if (node.type === 'SET_OPERATION_NODE') this.#rename(node, leadingItemsOf(node).map(nameOf))
    else if (inner !== undefined && node.function === undefined)
      this.#rename(inner, names ?? (node['aliases'] as string[] | undefined) ?? [])
    if (node.function !== undefined || inner?.from_table?.type === 'EXPRESSION_LIST')
      for (const name of names ?? [aliasOf(node)]) this.#define(name, values)
  }

  #rename(query: Node, names: readonly string[]): void {
    for (const items of selectsOf(query).map(leadingItemsOf))
      for (const [at, name] of names.slice(0, items.length).entries()) this.#define(name, this.#valueOf(items[at]!))
  }

  /** A plain name is usually copied, whatever its form. */
  #select(item: Node): void {
    const [name, value] = [nameOf(item), this.#valueOf(item)]
    const isPlain = item.column_names !== undefined || /^un(nest|list)$/i.test(item.function_name ?? '')
    if (/^(key|value)$/.test(name) && value.some(isPart)) this.#take(value, 'bytes')
    else if (isPlain) this.#take(value, 'selected')
    else this.#results.set(name, [...(this.#results.get(name) ?? []), ...this.#take(value, 'json')])
  }

  /** The member of a part is taken from its JSON. */
  #member(value: readonly UsedField[], name: string): UsedField[] {
    return [
      ...this.#take(
        value.map(innermost).filter(one => typeof one.type === 'string'),
        'json',
      ),
      ...this.#named(name),
    ]
  }

  /** Notes the uses in an expression, and returns the fields that its value may have. */
  #valueOf(node: Node): UsedField[] {
    if (isLambda(node)) return this.#valueOf(node['expr'] as Node)
    // In `child.hex()`, the first argument is in the name of the function.
    const value = namesIn([node]).flatMap(names => names.reduce<UsedField[]>((outer, name) => this.#member(outer, name), []))
    const [operands, kind] = [operandsOf(node), folded(node.function_name ?? ((node['subquery_type'] ?? node.type) as string))]
    for (const operand of operands) {
      if (isLambda(operand)) for (const name of parametersIn([operand])) this.#define(name, value)
      if (isLambda(operand) && /transform|apply/.test(kind)) value.length = 0
      value.push(...this.#valueOf(operand))
    }
    if (value.length === 0 || node.column_names !== undefined) return value
    if (node.class === 'STAR') return []
    for (const { name } of (node['arguments'] ?? []) as { name?: string }[]) if (name !== undefined) this.#define(name, value)
    const texts = operands.map(literalOf).flatMap(literal => (literal?.kind === 'STRING' ? (literal.text ?? '') : []))
    if (/^(struct|array)_extract$/.test(kind) && texts.length > 0 && !value.some(isMap)) return this.#member(value, texts[0]!)
    if (IGNORES_PARTS.test(kind)) return []
    if (/^len(gth)?$/.test(kind)) return this.#take(value.filter(isPart), 'json')
    if (TAKES_BYTES.test(kind) || BYTES_TYPE.test(JSON.stringify(node['type_expr'] ?? null))) return this.#take(value, 'bytes')
    if (!COMPARES.test(kind) && kind !== '||') return CARRIES.test(kind) ? value : this.#take(value, 'json')
    // Only a constant text tells which form a comparison or a concatenation means.
    if (value.every(one => one === computed)) return []
    if (texts.length < operands.length - 1) throw needsForm()
    for (const text of texts) this.#take(value, kind === '||' || text.startsWith('{') ? 'json' : 'bytes')
    return kind === 'nullif' ? value : []
  }
}

export function needsBothForms(): SqlError {
  return refusal(
    'a recursive part that is used both as bytes and as JSON',
    'Cast it to JSON text where its bytes are used, as in md5(child::VARCHAR) or to_base64(encode(child::VARCHAR)).',
  )
}

function needsForm(): SqlError {
  return refusal(
    'a comparison or concatenation of a recursive part that could mean its bytes or its JSON',
    'Cast the part: child::BLOB is its bytes, and child::VARCHAR its JSON.',
  )
}

function isPart({ isDecoded }: UsedField): boolean {
  return isDecoded === true
}

function isMap({ type }: UsedField): boolean {
  return typeof type === 'object' && groupKind(type) === 'map'
}

/** Looks through lists and maps. */
function innermost(field: UsedField): UsedField {
  return typeof field.type === 'object' && groupKind(field.type) !== 'struct' ? innermost(itemOf(field.type)) : field
}

function partsIn(field: UsedField): UsedField[] {
  return typeof field.type === 'object' ? field.type.flatMap(partsIn) : [field].filter(isPart)
}

/** Returns the fields at all levels that are parts or have some. */
function holdersIn(fields: readonly UsedField[]): UsedField[] {
  return fields.flatMap(field => {
    const { type } = innermost(field)
    return hasDecodedFields([field]) ? [field, ...(typeof type === 'object' ? holdersIn(type) : [])] : []
  })
}

/** Returns the outermost expressions within a node. Of the subquery of an expression, these are the items. */
function operandsOf(node: Node): Node[] {
  const subquery = node.class === undefined ? undefined : node.subquery
  const inner = nodesOf(node, one => one === node || (one.class === undefined && one !== subquery))
  return [...inner.filter(one => one !== node && one.class !== undefined), ...nodesOf(subquery).flatMap(itemsOf)]
}
