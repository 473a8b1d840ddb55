/**
 * Lists what a statement does with the values that are of the type VARIANT. DuckDB's binder carries a type through every form of SQL, so
 * the bound plan shows each use of a field that has this type. What is not listed here is a use of the kind `value`.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Calls, Use, Uses } from '../../calls.ts'
import { edited } from '../../edits.ts'
import { typeOf } from '../derive/bound-plan.ts'
import { serializedPlan } from '../scan/plan.ts'
import { resultColumnsOf } from '../result-columns.ts'
import { syntaxOf } from '../syntax.ts'
import { conversionsIn } from './conversions.ts'
import { argumentsOf, hasType, isJson, isJsonFunction, isNumber, nameOf, operandsOf, operatorsIn, writtenCastsIn } from './expressions.ts'
import type { BoundNode } from './expressions.ts'
import { operandsWith } from './operands.ts'
import type { Operand } from './operands.ts'

type Kind = Omit<Use, 'spans'> | null

/** These put a value into a struct, or take it out of a struct, a list or a map. They never look at it, not even whether it is NULL. */
const CONTAINERS = new RegExp(
  String.raw`^(struct_(pack|extract(_at)?|values|update|insert)|row|(list|array)_(extract|element|slice|transform|apply|filter|concat|length|reverse)` +
    String.raw`|flatten|map_(keys|values|entries)|cardinality|BOUND_UNNEST|unnest|LAMBDA)$`,
)
/** These return their first argument or a part of it, whatever its type. They compare any other argument. */
const PICKERS = /^(map_extract(_value)?|arg_?(min|max)(_null)?|(min|max)_by)$/
/** These return a value or a list of some, whatever its type. */
const CARRIERS = /^(OPERATOR_TRY|constant_or_null|first|last|any_value|arbitrary|list|array_agg|lag|lead|(first|last|nth)_value)$/
/** These return one of several values. */
const CHOICES = /^(CASE_EXPR|OPERATOR_COALESCE|list_value)$/
const ENCODERS = /^(to_json|json_(object|array|group_\w+))$/
const EQUALITIES = /^COMPARE_((NOT_?)?(EQUAL|IN|DISTINCT_FROM))$/
/** Texts that SQL could take for a number, a time or a boolean, which have several spellings. */
const MAY_BE_TYPED = /^\s*([-+.\d]|(true|false)\s*$)/i

/** Returns null if the statement does not bind, or has no plan. */
export async function usesOf(
  connection: DuckDBConnection,
  { sql: written, names, mayPivot }: Parameters<Calls['uses']>[0],
): Promise<Uses | null> {
  const sql = mayPivot ? (await syntaxOf(connection, written)).select : written
  const operands = names.length === 0 ? [] : operandsWith(await syntaxOf(connection, sql), names)
  const found = (operands.length > 0 ? await usesAt(connection, sql, operands) : null) ?? (await usesAt(connection, sql, []))
  if (found === null) return null
  const columns = await resultColumnsOf(connection, sql)
  return { ...found, isShown: columns.some(({ type }) => /\bVARIANT\b/.test(type)), columnNames: columns.map(({ name }) => name) }
}

/** A reference to a column has no place in the plan, so each operand is put into a `coalesce`, which has one. */
async function usesAt(
  connection: DuckDBConnection,
  sql: string,
  operands: readonly Operand[],
): Promise<Pick<Uses, 'uses' | 'conversions'> | null> {
  const marked = edited(
    sql,
    operands.map(({ start, end }) => ({ start, end, before: 'coalesce(', after: ', NULL)' })),
  )
  const plan = (await serializedPlan(connection, marked.sql, false)) as BoundNode | null
  if (plan === null) return null
  const isWritten = writtenCastsIn(await syntaxOf(connection, marked.sql))
  const byStart = new Map<unknown, Operand>(marked.starts.map((start, at) => [start, operands[at]!]))
  const markOf = (node: BoundNode): Operand | undefined =>
    node.type === 'OPERATOR_COALESCE' ? byStart.get(node.query_location) : undefined
  const uses = new Map<string, Use>()
  const add = (kind: Kind, operand: BoundNode): void => {
    // A conversion needs a single value.
    const mark = typeOf(operand).id === 'VARIANT' ? markOf(operand) : undefined
    const spans = operands.filter(({ key }) => key === mark?.key).map(({ start, end }) => ({ start, end }))
    if (kind !== null) uses.set(JSON.stringify([kind, spans]), { ...kind, spans })
  }
  const visit = (user: BoundNode, outer?: BoundNode): void => {
    for (const [member, given] of operandsOf(user)) {
      const operand = uncompared(given)
      if (hasField(operand)) add(kindOf({ user, outer, member, given, isWritten }), operand)
      visit(markOf(operand) === undefined ? operand : uncompared(operand.children![0]!), user)
    }
  }
  for (const operator of operatorsIn(plan)) {
    visit(operator)
    for (const argument of nameOf(operator) === 'unnest' ? [] : argumentsOf(operator).filter(hasField))
      add({ kind: isJsonFunction(operator) ? 'json' : 'value' }, argument)
    // These compare whole rows, and have no expression for that.
    if (/^LOGICAL_(INTERSECT|EXCEPT|RECURSIVE_CTE)$/.test(nameOf(operator))) add({ kind: 'whole' }, operator)
    // A UNION would put numbers of another type among those of the field.
    if (operator.expressions?.some(isForeign) === true) add({ kind: 'value' }, operator)
  }
  return { uses: [...uses.values()], conversions: conversionsIn(plan, isWritten) }
}

interface Place {
  readonly user: BoundNode
  /** The user of its result. */
  readonly outer: BoundNode | undefined
  readonly member: string
  readonly given: BoundNode
  readonly isWritten: (cast: BoundNode) => boolean
}

/** Returns null if the value is only passed on. */
function kindOf({ user, outer, member, given, isWritten }: Place): Kind {
  const name = nameOf(user)
  const isScalar = typeOf(uncompared(given)).id === 'VARIANT'
  if (/^(groups|distinct_targets|partitions|duplicate_eliminated_columns)$/.test(member)) return { kind: 'whole' }
  if (name === 'LOGICAL_ORDER_BY') return { kind: 'sort' }
  if (/^LOGICAL_(PROJECTION|UNNEST|AGGREGATE_AND_GROUP_BY|WINDOW|EXPRESSION_GET)$/.test(name)) return null
  if (member.startsWith('order')) return { kind: 'value' }
  if (/^(count|OPERATOR_IS(_NOT)?_NULL)$/.test(name))
    return { kind: user.aggregate_type === 'DISTINCT' || user.distinct === true ? 'whole' : 'presence' }
  if (name === '__cast') {
    const to = typeOf(user)
    if (hasType(to, 'VARIANT')) return null
    if (outer !== undefined && nameOf(outer) === 'json_valid') return { kind: 'text', isInside: !isScalar }
    // These functions first make JSON of each VARIANT in a struct or a list.
    if (!isScalar && !isWritten(user) && outer !== undefined && ENCODERS.test(nameOf(outer))) return { kind: 'encoded' }
    if (to.id === 'DOUBLE' && isScalar && user.function_data?.try_cast === true) return { kind: 'double' }
    if (to.id === 'BOOLEAN') return { kind: isWritten(user) ? 'whole' : 'truth' }
    if (to.id === 'VARCHAR')
      return { kind: isJson(to) || (outer?.children?.[0] === user && isJsonFunction(outer)) ? 'json' : 'text', isInside: !isScalar }
    return { kind: isWritten(user) ? 'whole' : isNumber(to) ? 'number' : 'value' }
  }
  if (ENCODERS.test(name)) return { kind: 'encoded' }
  if (name === 'variant_extract') return { kind: 'member', member: String(user.children![1]!.value?.value) }
  if (user.type!.startsWith('COMPARE_')) {
    const others = user.children!.filter(other => other !== given).map(uncompared)
    const isEquality = EQUALITIES.test(user.type!)
    if (others.every(hasField)) return { kind: isEquality ? 'whole' : 'value' }
    return isScalar ? comparisonWith(others, isEquality) : { kind: 'value' }
  }
  if (given !== uncompared(given)) return { kind: 'value' }
  if (CONTAINERS.test(name) || (/^len(gth)?$/.test(name) && !isScalar)) return null
  const isPassed = CHOICES.test(name)
    ? !operandsOf(user).some(([, other]) => isForeign(other))
    : CARRIERS.test(name) || (PICKERS.test(name) && given === user.children![0]) || (name === 'map' && given === user.children![1])
  return { kind: isPassed ? 'whole' : 'value' }
}

function comparisonWith(others: readonly BoundNode[], isEquality: boolean): Kind {
  const sides = others.map(sideOf).filter(({ id }) => id !== 'NULL')
  if (sides.every(({ id }) => id === 'VARCHAR') && isEquality)
    return { kind: sides.every(({ text }) => text !== undefined && !MAY_BE_TYPED.test(text)) ? 'word' : 'spelling' }
  if (!sides.every(isNumber)) return { kind: sides.every(({ id }) => id === 'BOOLEAN') ? 'truth' : 'value' }
  const isComputed = others.some(({ value }) => value === undefined)
  // A DOUBLE holds each constant that is written with fewer than 16 characters.
  const isLarge = isComputed || others.some(({ query_location_length: length = 0 }) => length === 0 || length > 15)
  return {
    kind: isEquality ? 'equality' : 'order',
    isComputed,
    ...(isLarge && { exactType: sides.every(({ id }) => id.includes('INT')) ? 'integer' : 'fraction' }),
  }
}

/** Returns the type that the other side of a comparison had before DuckDB made a VARIANT of it, and its text if it is a constant. */
function sideOf(node: BoundNode): { readonly id: string; readonly text?: string } {
  if (node.value === undefined) return nameOf(node) === '__cast' ? typeOf(node.children![0]!) : { id: '' }
  type Nested = { readonly value?: { readonly children: readonly Nested[] } }
  const [, , values, data] = (node.value as Nested).value?.children ?? []
  // The ids of the types in a VARIANT. Source: DuckDB, `VariantLogicalType`.
  const id = Number(values?.value!.children[0]!.value!.children[0]!.value ?? 0)
  // The bytes of a text begin with its length, and those that cannot be printed are escaped.
  if (id === 16) return { id: 'VARCHAR', text: (data!.value as unknown as string).replace(/^(\\x[89A-F].)*(\\x..|.)/s, '') }
  return { id: id === 0 ? 'NULL' : id <= 2 ? 'BOOLEAN' : id <= 12 ? 'BIGINT' : id <= 15 ? 'DOUBLE' : '' }
}

function uncompared(node: BoundNode): BoundNode {
  return nameOf(node) === 'variant_comparator' ? node.children![0]! : node
}

function hasField(node: BoundNode): boolean {
  const isConverted = nameOf(node) === '__cast' && !hasType(typeOf(node.children![0]!), 'VARIANT')
  return node.value === undefined && !isConverted && hasType(typeOf(node), 'VARIANT')
}

/** Whether it makes a VARIANT of something else than a text or NULL. */
function isForeign(node: BoundNode): boolean {
  return hasType(typeOf(node), 'VARIANT') && !hasField(node) && !/^(VARCHAR|NULL)$/.test(sideOf(node).id)
}
