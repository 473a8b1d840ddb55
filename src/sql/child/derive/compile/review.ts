/** Finds the faults of a plan that an earlier release has stored, and that compiling its query with the same types does not show. */
import type { DuckDBConnection } from '@duckdb/node-api'
import type { DeriveCalls, Review } from '../../../derive/calls.ts'
import { folded } from '../../../sql-text.ts'
import { applicationsOf, typeOf } from '../bound-plan.ts'
import { relationWith } from '../readings.ts'
import { columnsOf, over } from '../relations.ts'
import { parsed } from '../tree.ts'
import { lostMaskIn } from './lost-parts.ts'
import { withSourceTypes, withSqlTypes } from './source-types.ts'

export async function review(connection: DuckDBConnection, { sql, plan, today }: Parameters<DeriveCalls['review']>[0]): Promise<Review> {
  const { columns, sources, statement, rules } = plan
  const lostMask = rules === undefined ? (lostMaskIn(await parsed(connection, sql), columns, sources) ?? null) : null
  if (today === undefined) return { lostMask, shiftsTimes: false }
  const local = sources.map(({ fields, named = fields }, at) => {
    const zoned = new Set(columnsOf(today[at]!).flatMap(({ names, sqlType }) => (sqlType === 'TIMESTAMP' ? [] : folded(names.join('.')))))
    // Takes each time for one without a zone, unless it is known to have one.
    const typed = withSqlTypes(named, path => (zoned.has(folded(path.map(({ name }) => name).join('.'))) ? undefined : 'TIMESTAMP'))
    return { fields: typed, own: [], paths: [] }
  })
  const empty = sources.map(shape => relationWith(shape, null))
  const convertedBy = async (select: string): Promise<string | undefined> =>
    (await applicationsOf(connection, over(empty, select)))
      ?.flatMap(({ name, operands }) => (name === 'timezone' ? operands.map(operand => typeOf(operand).id) : []))
      .join()
  return { lostMask, shiftsTimes: (await convertedBy(statement)) !== (await convertedBy(withSourceTypes(local, local)(statement))) }
}
