/** An object that is too wide for a table is a column of JSON text. A statement that takes its members gets it as a struct instead. */
import type { Metadata } from '../../../storage/delta/actions.ts'
import { valueFieldsOf, withSwappedFields } from '../../../storage/delta/value-columns.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { withoutColumns } from '../../../storage/values/value-fields.ts'
import { literal } from '../sql-text.ts'
import { valueAt } from './columns.ts'
import type { Column } from './columns.ts'

export function isJsonColumn({ type, steps }: Column): boolean {
  return type.kind === 'primitive' && type.name === 'json' && steps.every(step => typeof step === 'string')
}

/** Returns SQL for a message that has only the fields of these columns. */
export function messageOf(columns: readonly Column[], depth = 0): string {
  const members = Map.groupBy(columns, ({ fields }) => fields[depth]!)
  const valueOf = (some: readonly Column[]): string =>
    some[0]!.fields.length === depth + 1 ? valueAt(some[0]!.names) : messageOf(some, depth + 1)
  return `json_object(${Array.from(members, ([name, some]) => `${literal(name)}, ${valueOf(some)}`).join(', ')})`
}

export function hasValueIn(columns: readonly Column[]): string {
  return `(${['false', ...columns.map(({ names }) => `${valueAt(names)} IS NOT NULL`)].join(' OR ')})`
}

/** Also leaves out the structs that have nothing else. */
export function fieldsWithout(fields: readonly DeltaField[], paths: readonly (readonly string[])[]): DeltaField[] {
  return fields.flatMap(field => {
    const below = paths.filter(([name]) => name === field.name).map(path => path.slice(1))
    if (below.length === 0) return field
    const inner = field.type.kind === 'struct' ? fieldsWithout(field.type.fields, below) : []
    return inner.length === 0 ? [] : { ...field, type: { kind: 'struct', fields: inner } }
  })
}

export function tableWithout(table: Metadata, paths: readonly (readonly string[])[]): Metadata {
  return withSwappedFields(table, withoutColumns(valueFieldsOf(table), paths), paths)
}
