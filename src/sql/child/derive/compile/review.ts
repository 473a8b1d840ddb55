/** Finds the faults of a plan that an earlier release has stored, and that compiling its query with the same types does not show. */
import type { DuckDBConnection } from '@duckdb/node-api'
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { DeriveCalls, Review } from '../../../derive/calls.ts'
import { folded } from '../../../sql-text.ts'
import { applicationsOf, typeOf } from '../bound-plan.ts'
import { relationWith } from '../readings.ts'
import { columnsOf, over } from '../relations.ts'
import { parsed } from '../tree.ts'
import { itemOf, withItem } from '../typed-fields.ts'
import { lostMaskIn } from './lost-parts.ts'
import { withSourceTypes } from './source-types.ts'

export async function review(connection: DuckDBConnection, { sql, plan, today }: Parameters<DeriveCalls['review']>[0]): Promise<Review> {
  const { columns, sources, statement, rules } = plan
  const lostMask = rules === undefined ? (lostMaskIn(await parsed(connection, sql), columns, sources) ?? null) : null
  if (today === undefined) return { lostMask, shiftsTimes: false }
  const local = sources.map(({ fields, named = fields }, at) => {
    const zoned = columnsOf(today[at]!).flatMap(({ names, sqlType }) => (sqlType === 'TIMESTAMP' ? [] : folded(names.join('.'))))
    return { fields: asLocal(named, new Set(zoned), ''), own: [], paths: [] }
  })
  const convertedBy = async (select: string): Promise<string | undefined> =>
    (
      await applicationsOf(
        connection,
        over(
          sources.map(shape => relationWith(shape, null)),
          select,
        ),
      )
    )
      ?.flatMap(({ name, operands }) => (name === 'timezone' ? operands.map(operand => typeOf(operand).id) : []))
      .join()
  return { lostMask, shiftsTimes: (await convertedBy(statement)) !== (await convertedBy(withSourceTypes(local, local)(statement))) }
}

/** Takes each time for one without a zone, unless its dotted path is in `zoned`. */
function asLocal(fields: readonly ValueField[], zoned: ReadonlySet<string>, parent: string): ValueField[] {
  const marked = (field: ValueField, path: string): ValueField => {
    if (typeof field.type === 'string') return field
    if (groupKind(field.type) === 'struct') return { ...field, type: asLocal(field.type, zoned, `${path}.`) }
    return groupKind(field.type) === 'list' ? withItem(field, marked(itemOf(field.type), path)) : field
  }
  return fields.map(field => {
    const path = parent + folded(field.name)
    return { ...marked(field, path), sqlType: zoned.has(path) ? undefined : 'TIMESTAMP' }
  })
}
