/**
 * Finds out from DuckDB's plans what a wider type of a field does to the exact numbers that a query computes. Where a DOUBLE meets them, as in
 * `coalesce(a, epoch_ns(t))`, the binder adds a cast that rounds.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import { hiddenPrefix } from '../../../derive/plan.ts'
import type { PlanType } from '../../scan/plan-filters.ts'
import { planOfSql } from '../bound-plan.ts'
import type { PlanNode } from '../bound-plan.ts'
import { nodesOf } from '../tree.ts'

/** The rounding that a wider type of one field would cause. */
export interface Roundings {
  /** Whether the field as a DOUBLE makes the query round a computed number that would stay exact if the field were a DECIMAL. */
  readonly byDouble: boolean
  /** Whether the field as a DECIMAL may lose decimal places in a cast to another DECIMAL. */
  readonly ofDecimal: boolean
}

interface Cast {
  /** The numeric leaves of its source and target types, without those that both have. */
  readonly from: readonly PlanType[]
  readonly to: readonly PlanType[]
  /** Whether it casts a field or a small constant, whose magnitude is known by other means. */
  readonly isPlain: boolean
}

/** A DOUBLE holds every number of so many digits. */
const DOUBLE_DIGITS = 15

/** `statementWith` returns the statement with the field as this type. */
export async function roundingsOf(connection: DuckDBConnection, statementWith: (type: string) => string): Promise<Roundings> {
  const castsWith = (type: string): Promise<Cast[] | null> => castsOf(connection, statementWith(type))
  // The casts are null if the statement does not bind with this type. Records that need the type then fail in the query.
  const asDouble = await castsWith('DOUBLE')
  const narrow = asDouble && (await castsWith('DECIMAL(20, 1)'))
  if (asDouble === null || narrow === null) return { byDouble: asDouble !== null && roundedIn(asDouble).length > 0, ofDecimal: true }
  const wide = (await castsWith('DECIMAL(37, 18)')) ?? narrow
  return {
    byDouble: without(roundedIn(asDouble), roundedIn(narrow)).length > 0,
    ofDecimal: wide.filter(cutsPlaces).length > asDouble.filter(cutsPlaces).length,
  }
}

/** The types of the computed numbers that become DOUBLE and may not fit it. */
function roundedIn(casts: readonly Cast[]): PlanType[] {
  const isLong = ({ id, type_info: info }: PlanType): boolean => /BIG|HUGE/.test(id) || (info?.width ?? 0) > DOUBLE_DIGITS
  return casts.flatMap(({ from, to, isPlain }) => (!isPlain && to.some(({ id }) => id === 'DOUBLE') ? from.filter(isLong) : []))
}

function cutsPlaces({ from, to }: Cast): boolean {
  const placesOf = ({ id, type_info: info }: PlanType): number => (id === 'DOUBLE' ? Infinity : (info?.scale ?? 0))
  return to.some(leaf => leaf.id === 'DECIMAL' && from.some(other => placesOf(other) > placesOf(leaf)))
}

/** Returns null if the statement does not bind. */
async function castsOf(connection: DuckDBConnection, statement: string): Promise<Cast[] | null> {
  const plans = await planOfSql(connection, statement)
  if (plans === undefined) return null
  const sources = new Set<number | undefined>()
  const isSource = ({ type, cte_index: index, children }: PlanNode): boolean =>
    type === 'LOGICAL_FILTER' ? isSource(children![0]!) : type === 'LOGICAL_CTE_REF' && sources.has(index)
  const castsBelow = ({ children = [], ...operator }: PlanNode): Cast[] => {
    if (operator.ctename?.startsWith(hiddenPrefix) === true) {
      sources.add(operator.table_index)
      return castsBelow(children[1]!)
    }
    const readsSource = children.length === 1 && isSource(children[0]!)
    const own = ([...nodesOf(operator)] as PlanNode[]).filter(({ type }) => type === 'OPERATOR_CAST')
    return [...own.map(cast => castOf(cast, readsSource)), ...children.flatMap(castsBelow)]
  }
  return plans.flatMap(castsBelow)
}

function castOf(cast: PlanNode, readsSource: boolean): Cast {
  const leavesOf = (type: object | undefined): PlanType[] =>
    ([...nodesOf(type)] as Partial<PlanType>[]).filter((one): one is PlanType => /INT|BIGNUM|DECIMAL|DOUBLE/.test(one.id ?? ''))
  const isPlain = ({ type, qname, children, value }: PlanNode): boolean => {
    if (type === 'VALUE_CONSTANT') return Number.isSafeInteger(value!.value ?? 0)
    return type === 'BOUND_REF' ? readsSource : qname?.path.at(-1) === 'struct_extract' && isPlain(children![0]!)
  }
  const [from, to] = [leavesOf(cast.arguments![0]), leavesOf(cast.return_type)]
  return { from: without(from, to), to: without(to, from), isPlain: isPlain(cast.children![0]!) }
}

/** Multiset difference: each of `others` removes one equal leaf. */
function without(leaves: readonly PlanType[], others: readonly PlanType[]): PlanType[] {
  const left = others.map(leaf => JSON.stringify(leaf))
  return leaves.filter(leaf => {
    const at = left.indexOf(JSON.stringify(leaf))
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
}
