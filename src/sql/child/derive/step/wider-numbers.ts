/**
 * Widens the number types in the query of a derived topic. The column types of a query are fixed, except for numbers: a record with a
 * fraction in a BIGINT field is run with a wider type for that field.
 */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import type { Column } from '../../../fields/columns.ts'
import { greatestIn, keyOf, relationWith } from '../readings.ts'
import type { Reading, Rule } from '../readings.ts'
import { columnsOf, leafTypeOf } from '../relations.ts'
import { roundingsOf } from './rounding-casts.ts'
import type { Roundings } from './rounding-casts.ts'

export interface Query {
  readonly shape: SourceShape
  /** Returns the SQL statement of the query, reading from `relation` in place of the source topic. */
  readonly over: (relation: string) => string
}

const [BIGINT_DIGITS, PLACES_MAX] = [19, 18]
/** A marker, in place of a count of decimal places, for a number so large that a DOUBLE may have rounded it. */
const HUGE = 1000
const QUERIES_MAX = 200

/** Caches the results of `roundingsIn`: by the SQL statement, then by the path of the column (`keyOf`). */
const knownRoundings = new Map<string, Map<string, Roundings>>()

/**
 * Returns the rule for reading records that were typed with a DOUBLE where the query has an integer type. A whole number such as `5.0` is
 * read as BIGINT again. Fractions are read as DECIMAL if the record has an integer beyond 2^53, or if they meet an integer that the query
 * computes, which may be as large. DuckDB would round such an integer wherever it meets a DOUBLE.
 */
export async function exactNumbers(connection: DuckDBConnection, query: Query, ofFile: readonly ValueField[]): Promise<Rule | null> {
  if (ofFile === query.shape.fields) return null
  const integers = new Set(ofTypes(query.shape.fields, /^(integer|long)$/).map(keyOf))
  const doubles = ofTypes(ofFile, /^double$/).filter(column => integers.has(keyOf(column)))
  if (doubles.length === 0) return null
  const anyLarge = ofTypes(ofFile, /^(long$|decimal)/).map(column => greatestIn(column, value => `(${isLarge(value)})::INTEGER`))
  const roundings = await roundingsIn(connection, query, doubles)
  const anyMeeting = doubles
    .filter((_, at) => roundings[at]!.byDouble)
    .map(column => greatestIn(column, value => `(${value} <> trunc(${value}))::INTEGER`))
  const hasLarge = `greatest(0, ${[0, ...anyLarge, ...anyMeeting].join(', ')})`
  // The measure of a column is `HUGE`, 0 for a whole number, or the decimal places of a fraction. Unless `hasLarge` is 1, the places do not
  // matter, so every fraction has the measure 1.
  const measures = doubles.map(column =>
    greatestIn(
      column,
      value =>
        `CASE WHEN ${isLarge(value)} THEN ${HUGE} WHEN ${value} <> trunc(${value}) THEN greatest(1, ${hasLarge} * ${placesOf(value)}) ELSE 0 END`,
    ),
  )
  // Of two decimals that need more than 38 digits together, DuckDB rounds one.
  const namesDecimal = ofTypes(ofFile, /^decimal/).length > 0
  const placesMax = roundings.map(({ ofDecimal }) => (namesDecimal || ofDecimal ? 0 : PLACES_MAX))
  const readingsOf: Rule['readingsOf'] = ([large, ...places]) => {
    const misfit = doubles.find((_, at) => places[at] === HUGE || (large === 1 && places[at]! > placesMax[at]!))
    if (misfit !== undefined) return { misfit }
    const scale = Math.max(...places)
    const whole: Reading = value => `TRY_CAST(${value} AS BIGINT)`
    const fraction: Reading = value => `TRY_CAST(${value}::VARCHAR AS DECIMAL(${BIGINT_DIGITS + scale}, ${scale}))`
    return doubles.flatMap((column, at) => (places[at] === 0 || large === 1 ? [[keyOf(column), places[at] === 0 ? whole : fraction]] : []))
  }
  return { measures: [hasLarge, ...measures], readingsOf }
}

/** Returns the roundings that widening each column would cause, while the other integer columns are BIGINT. */
async function roundingsIn(connection: DuckDBConnection, { shape, over }: Query, columns: readonly Column[]): Promise<Roundings[]> {
  const statement = over(relationWith(shape, null))
  if (!knownRoundings.has(statement) && knownRoundings.size >= QUERIES_MAX) knownRoundings.clear()
  const known = knownRoundings.get(statement) ?? knownRoundings.set(statement, new Map()).get(statement)!
  const as = (column: Column, type: string): [string, Reading] => [keyOf(column), value => `${value}::${type}`]
  for (const column of columns.filter(one => !known.has(keyOf(one)))) {
    const others = ofTypes(shape.fields, /^integer$/).map(other => as(other, 'BIGINT'))
    const statementWith = (type: string): string => over(relationWith(shape, null, new Map([...others, as(column, type)])))
    known.set(keyOf(column), await roundingsOf(connection, statementWith))
  }
  return columns.map(column => known.get(keyOf(column))!)
}

function ofTypes(fields: readonly ValueField[], types: RegExp): Column[] {
  return columnsOf(fields).filter(one => types.test(leafTypeOf(one)))
}

function isLarge(value: string): string {
  return `${value} NOT BETWEEN ${-Number.MAX_SAFE_INTEGER} AND ${Number.MAX_SAFE_INTEGER}`
}

/** Returns SQL for the number of decimal places in the shortest text of a DOUBLE, which may have an exponent. */
function placesOf(value: string): string {
  const part = (pattern: string): string => `regexp_extract(${value}::VARCHAR, '${pattern}', 1)`
  return `(len(${part('[.]([0-9]+)')}) - coalesce(TRY_CAST(${part('e(.+)')} AS INTEGER), 0))`
}
