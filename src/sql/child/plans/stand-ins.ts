/** Plans a user's statement over stand-ins of its views, which have only their columns. Nothing is read. Call these in a transaction. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { Calls, Plan, ViewShape } from '../../calls.ts'
import { identifier, typeText } from '../../sql-text.ts'
import type { Condition } from '../scan/conditions.ts'
import { resultColumnsOf } from '../result-columns.ts'
import { planOf, scansIn, serializedPlan } from '../scan/plan.ts'
import type { Scan } from '../scan/plan.ts'
import { syntaxOf } from '../syntax.ts'
import { conversionsIn } from './conversions.ts'
import { writtenCastsIn } from './expressions.ts'

export async function showNulls(connection: DuckDBConnection, views: readonly ViewShape[]): Promise<void> {
  const nullsOf = ({ columns }: ViewShape): string =>
    columns.map(({ name, type }) => `NULL::${typeText(type)} AS ${identifier(name)}`).join()
  await connection.run(views.map(view => `CREATE OR REPLACE VIEW ${view.name} AS SELECT ${nullsOf(view)}`).join(';'))
}

/** Also returns the scans of each view, or null if they are not known. Rejects with DuckDB's error if the statement does not bind. */
export async function planOver(
  connection: DuckDBConnection,
  { sql, limit, views }: Parameters<Calls['plan']>[0],
): Promise<{ readonly plan: Plan; readonly scans: readonly (readonly Scan[])[] | null }> {
  const standIns = new Map(views.map(({ columns }, at) => [`bayou view ${at} stand-in`, columns]))
  const definitions = Array.from(standIns, ([name, columns], at) => [
    `CREATE TABLE ${identifier(name)} (${columns.map(column => `${identifier(column.name)} ${typeText(column.type)}`).join()})`,
    `CREATE OR REPLACE VIEW ${views[at]!.name} AS FROM ${identifier(name)}`,
  ])
  await connection.run(definitions.flat().join(';'))
  const syntax = await syntaxOf(connection, sql)
  const isPivot = Buffer.byteLength(syntax.select) > Buffer.byteLength(sql)
  const plan = await planOf(connection, syntax.select)
  if (plan === null) {
    if (!isPivot) await resultColumnsOf(connection, sql)
    const reads = views.map(({ columns }) => ({ paths: columns.map(({ physicalName }) => [physicalName]), compared: [] }))
    return { plan: { reads, conversions: [] }, scans: null }
  }
  const all = scansIn(plan, limit, standIns)
  const scans = Array.from(standIns.keys(), name => all.filter(({ table }) => table === name))
  const reads = scans.map(own => {
    const paths = own.flatMap(scan =>
      scan.paths.map(path => path.slice(0, isPivot ? 1 : undefined).map(({ physicalName }) => physicalName)),
    )
    const [first = [], ...others] = isPivot ? [] : own.map(({ condition }) => comparedIn(condition))
    return own.length === 0 ? null : { paths, compared: first.filter(path => others.every(other => other.includes(path))) }
  })
  // The optimizer moves casts into scans.
  const bound = (await serializedPlan(connection, syntax.select, false)) ?? plan
  const conversions = conversionsIn(bound, writtenCastsIn(syntax)).filter(found => !isPivot || found !== 'text as number')
  return { plan: { reads, conversions }, scans: syntax.select === sql ? scans : null }
}

/** Returns the paths at which a row must have a value that is equal to, greater or less than a constant. */
function comparedIn(condition: Condition): string[] {
  if (!('parts' in condition))
    return 'value' in condition && condition.kind !== '<>' ? [condition.path.map(({ physicalName }) => physicalName).join('\0')] : []
  const [first = [], ...others] = condition.parts.map(comparedIn)
  return condition.kind === 'and' ? [first, ...others].flat() : first.filter(path => others.every(other => other.includes(path)))
}
