/**
 * Asks DuckDB's optimizer what a statement needs of each table. The optimizer plans over stand-ins (empty tables with the same columns)
 * without using their statistics, so what it finds holds for any rows.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeltaField } from '../../../../storage/parquet/foreign/json-text.ts'
import type { Calls } from '../../calls.ts'
import { SqlError } from '../../errors.ts'
import { conversionsIn } from '../plans/conversions.ts'
import { operatorsIn } from '../plans/expressions.ts'
import { asSelect } from '../as-select.ts'
import { resultColumnsOf } from '../result-columns.ts'
import { always, kindOf, typeAt } from './conditions.ts'
import type { Condition, FieldPath } from './conditions.ts'
import { conditionOf, conditionOfFilter, isType, pathOf } from './plan-filters.ts'
import type { Expression, Inputs, PlanType, TableFilter } from './plan-filters.ts'

/** One place where a statement reads a table. */
export interface Scan {
  /** The name of the stand-in. */
  readonly table: string
  readonly paths: readonly FieldPath[]
  /** The result does not depend on rows that fail this condition. */
  readonly condition: Condition
  readonly stop: Stop | null
}

/** Says when a scan may stop early, because a subset of the rows already yields a correct result. */
export interface Stop {
  /**
   * `result`: stop once the statement returns `rows` rows or its result is truncated. `scan` (below a LIMIT in a subquery): stop once the
   * subset has `rows` rows.
   */
  readonly counted: 'result' | 'scan'
  readonly rows: number
  /** A lower bound: a subset with fewer rows of the table than this cannot be enough. */
  readonly rowsMin: number
  /** If set, the subset must consist of all rows that sort before some value of this key. */
  readonly order?: Order | undefined
}

export interface Order {
  readonly path: FieldPath
  readonly isDescending: boolean
}

interface ColumnIndex {
  /** A string for DuckDB's own columns. */
  readonly index: number | string
  readonly index_type: string
  readonly type: PlanType
  readonly child_indexes?: readonly ColumnIndex[]
}

interface Amount {
  readonly type: string
  readonly constant_integer: number | string
}

interface Operator {
  readonly type: string
  readonly children?: readonly Operator[]
  readonly expressions?: readonly Expression[]
  readonly projection_map?: readonly number[]
  readonly join_type?: string
  readonly setop_all?: boolean
  readonly orders?: readonly { readonly type: string; readonly null_order: string; readonly expression: Expression }[]
  readonly limit?: number | string
  readonly offset?: number | string
  readonly limit_val?: Amount
  readonly offset_val?: Amount
  readonly function_data?: { readonly table?: string } | null
  readonly column_indexes?: readonly ColumnIndex[]
  readonly projection_ids?: readonly number[]
  readonly table_filters?: { readonly filters?: readonly { readonly key: number; readonly value: TableFilter }[] }
}

/** A scan with the filters and projections that are directly above it. */
interface Chain extends Omit<Scan, 'condition' | 'stop'> {
  readonly conditions: readonly Condition[]
  readonly outputs: Inputs
}

/** Where an operator is: below nothing but projections; below these and one LIMIT; or also below filters and joins. */
interface Place {
  readonly below: 'projections' | 'limit' | 'filters'
  readonly stop: Stop
}

type Statement = Parameters<Calls['select']>[0]
type StandIns = ReadonlyMap<string, readonly DeltaField[]>

/** The optimizers that planning uses. None of them looks at rows or statistics, and none makes a kind of scan that `walk` does not know. */
const OPTIMIZERS =
  'expression_rewriter filter_pullup filter_pushdown empty_result_pullup cte_filter_pusher cte_inlining unused_columns top_n'
/** Strings, and the values that JSON.parse would round or refuse. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[:,[])-?(?:\d{16,}(?=[,\]}])|[A-Z][A-Za-z]*)/g
/** The settings that planning changes. */
export const planSettings = ['disabled_optimizers', 'debug_verify_column_bindings']

/** `limit` is the number of rows after which the result is cut. Rejects with DuckDB's error if the statement is wrong. */
export async function scansOf(
  connection: DuckDBConnection,
  { sql, limit, hasNoConversions }: Statement,
  standIns: StandIns,
): Promise<Scan[]> {
  const plan = await planOf(connection, sql)
  if (hasNoConversions === true && (plan === null || mayConvert(plan, standIns)))
    throw new SqlError('invalid', 'the statement may convert values')
  if (plan !== null) return scansIn(plan, limit, standIns)
  const select = await asSelect(connection, sql)
  const isPivot = select.sql.length > sql.length
  if (!isPivot) await resultColumnsOf(connection, sql)
  // A PIVOT first reads the values that become its columns, without the filters around it. So the plan of a similar SELECT tells only which
  // columns are read, not which rows.
  const similar = isPivot ? await planOf(connection, select.sql) : null
  const hints = similar === null ? [] : walk(similar, null, standIns)
  return Array.from(standIns.keys(), table => {
    const paths = hints.flatMap(scan => (scan.table === table ? scan.paths.map(path => path.slice(0, 1)) : []))
    return { table, paths, condition: always, stop: null }
  })
}

/** A scan may cast the member that it extracts. */
function mayConvert(plan: Operator, standIns: StandIns): boolean {
  const castsIn = ({ function_data: data, column_indexes: indexes = [] }: Operator): boolean =>
    indexes.some(index => {
      const [path] = pathsIn(index, standIns.get(data?.table ?? '') ?? [])
      return index.index_type !== 'FULL_READ' && path !== undefined && valueOf(index, path) === null
    })
  return conversionsIn(plan, () => false).length > 0 || (operatorsIn(plan) as Generator<Operator>).some(castsIn)
}

export function scansIn(plan: Operator, limit: number, standIns: StandIns): Scan[] {
  return walk(plan, { below: 'projections', stop: { counted: 'result', rows: limit + 1, rowsMin: limit + 1 } }, standIns)
}

export async function planOf(connection: DuckDBConnection, sql: string): Promise<Operator | null> {
  const settings = await connection.runAndReadAll(
    `SELECT current_setting('disabled_optimizers'), string_agg(name, ',') FROM duckdb_optimizers() WHERE name NOT IN string_split($1, ' ')`,
    [OPTIMIZERS],
  )
  const [usual, others] = settings.getRows()[0] as [string, string]
  // Without the verification, DuckDB 2.0.0 leaves stale types in the plan, and then fails to serialize it.
  await connection.run(`SET disabled_optimizers = '${others}'; SET debug_verify_column_bindings = true`)
  const plan = await serializedPlan(connection, sql, true)
  await connection.run(`SET disabled_optimizers = '${usual}'; SET debug_verify_column_bindings = false`)
  return plan
}

/** Returns null if the statement does not bind, or has no single plan. */
export async function serializedPlan(connection: DuckDBConnection, sql: string, isOptimized: boolean): Promise<Operator | null> {
  const serialized = await connection.runAndReadAll(`SELECT json_serialize_plan($1::VARCHAR, optimize := ${isOptimized})`, [sql])
  const text = (serialized.value(0, 0) as string).replace(TOKEN, token => (token.startsWith('"') ? token : `"${token}"`))
  const { plans = [] } = JSON.parse(text) as { plans?: Operator[] }
  return plans[0] ?? null
}

/** Returns the scans at or below `operator`. `place` is null if the result may depend on all rows. */
function walk(operator: Operator, place: Place | null, standIns: StandIns): Scan[] {
  const chain = chainOf(operator, standIns)
  if (chain !== null) return [scanOf(chain, place?.stop ?? null)]
  const { children = [], orders } = operator
  const limit = limitOf(operator)
  const stop = place?.below === 'projections' || (place?.below === 'limit' && limit === null) ? limited(place.stop, limit) : null
  const input = orders !== undefined || limit !== null ? chainOf(children[0]!, standIns) : null
  if (input !== null) {
    const order = orders === undefined ? undefined : orderOf(orders[0]!, input)
    const rows = limit === null || input.conditions.length > 0 ? null : limit.rows + limit.offset
    const ofScan: Stop | null = rows === null ? null : { counted: 'scan', rows, rowsMin: rows }
    const chosen = stop ?? ofScan
    return [scanOf(input, chosen === null || order === null ? null : { ...chosen, order })]
  }
  return children.flatMap((child, index) => {
    if (limit !== null) return walk(child, stop === null || orders !== undefined ? null : { below: 'limit', stop }, standIns)
    if (place === null || operator.type === 'LOGICAL_PROJECTION') return walk(child, place, standIns)
    return walk(child, isMonotone(operator, index) ? { below: 'filters', stop: { ...place.stop, rowsMin: 1 } } : null, standIns)
  })
}

/** Whether more rows from this child can only add rows to the operator's output, and never change or remove any. */
function isMonotone({ type, join_type: join = '', setop_all: keepsAll }: Operator, child: number): boolean {
  if (type === 'LOGICAL_COMPARISON_JOIN' || type === 'LOGICAL_ANY_JOIN')
    return join === 'INNER' || (child === 0 ? /^(LEFT|SEMI|ANTI|MARK|SINGLE)$/.test(join) : join === 'RIGHT')
  return /^LOGICAL_(FILTER|UNNEST|CROSS_PRODUCT)$/.test(type) || (type === 'LOGICAL_UNION' && keepsAll === true)
}

interface Limit {
  readonly rows: number
  readonly offset: number
}

function limitOf({ type, limit, offset, limit_val: rows, offset_val: skipped }: Operator): Limit | null {
  if (type === 'LOGICAL_TOP_N') return { rows: Number(limit), offset: Number(offset) }
  if (type !== 'LOGICAL_LIMIT' || rows?.type !== 'CONSTANT_VALUE' || !/^(UNSET|CONSTANT_VALUE)$/.test(skipped!.type)) return null
  return { rows: Number(rows.constant_integer), offset: Number(skipped!.constant_integer) }
}

function limited(stop: Stop, limit: Limit | null): Stop {
  if (limit === null) return stop
  const rows = Math.min(stop.rows, limit.rows)
  return { counted: 'result', rows, rowsMin: rows + limit.offset }
}

/** Returns the order of a scan, or null if the minimums and maximums of files cannot tell which files have the first rows in that order. */
function orderOf({ type, null_order: nulls, expression }: NonNullable<Operator['orders']>[number], { outputs }: Chain): Order | null {
  const path = pathOf(expression, outputs)
  if (path === null || nulls !== 'NULLS LAST' || !/^(integer|date|timestamp(_ntz)?)$/.test(kindOf(typeAt(path)) ?? '')) return null
  return /^(DE|A)SCENDING$/.test(type) ? { path, isDescending: type === 'DESCENDING' } : null
}

function scanOf({ table, paths, conditions }: Chain, stop: Stop | null): Scan {
  return { table, paths, condition: { kind: 'and', parts: conditions }, stop }
}

function chainOf(operator: Operator, standIns: StandIns): Chain | null {
  const { type, children = [], expressions = [] } = operator
  if (type === 'LOGICAL_GET') return chainOfGet(operator, standIns)
  const below = type === 'LOGICAL_FILTER' || type === 'LOGICAL_PROJECTION' ? chainOf(children[0]!, standIns) : null
  if (below === null) return null
  if (type === 'LOGICAL_PROJECTION') return { ...below, outputs: expressions.map(expression => pathOf(expression, below.outputs)) }
  const conditions = [...below.conditions, ...expressions.map(expression => conditionOf(expression, below.outputs))]
  return { ...below, conditions, outputs: projected(below.outputs, operator.projection_map) }
}

function chainOfGet(get: Operator, standIns: StandIns): Chain | null {
  const table = get.function_data?.table ?? ''
  const fields = standIns.get(table)
  if (fields === undefined) return null
  const indexes = get.column_indexes ?? []
  const paths = indexes.map(index => pathsIn(index, fields))
  const columns = indexes.map((index, at) => valueOf(index, paths[at]![0]))
  const conditions = (get.table_filters?.filters ?? []).map(({ key, value }) => conditionOfFilter(value, columns[key] ?? null))
  return { table, paths: paths.flat(), conditions, outputs: projected(columns, get.projection_ids) }
}

function projected(inputs: Inputs, kept: readonly number[] = []): Inputs {
  return kept.length === 0 ? inputs : kept.map(index => inputs[index] ?? null)
}

/** Lists, maps and variants are read whole. */
function pathsIn({ index, child_indexes: parts = [] }: ColumnIndex, fields: readonly DeltaField[]): FieldPath[] {
  const field = typeof index === 'number' ? fields[index] : undefined
  if (field === undefined) return []
  const { type } = field
  const inner = type.kind === 'struct' ? parts.map(part => pathsIn(part, type.fields)) : []
  return inner.length === 0 || inner.some(paths => paths.length === 0) ? [[field]] : inner.flat().map(path => [field, ...path])
}

/** What the scan returns for a column: all of it, or a field that DuckDB extracts and may cast. */
function valueOf(column: ColumnIndex, path: FieldPath | undefined): FieldPath | null {
  if (path === undefined) return null
  if (column.index_type === 'FULL_READ') return path.slice(0, 1)
  let [leaf, depth] = [column, 1]
  for (; leaf.child_indexes?.length === 1; depth++) leaf = leaf.child_indexes[0]!
  return depth === path.length && isType(leaf.type, typeAt(path)) ? path : null
}
