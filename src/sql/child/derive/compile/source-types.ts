/** Makes the statement of a derived topic read its sources with their SQL types, such as a time without a zone. */
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { sourceName } from '../../../derive/plan.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import { identifier } from '../../../sql-text.ts'
import { typedValue } from '../../../sql-types.ts'
import { tableFields } from '../relations.ts'
import { isFurther, itemOf, withItem, writtenName } from '../typed-fields.ts'

/** Returns a function that makes a SELECT read the sources with these types. */
export function withSourceTypes(shapes: readonly SourceShape[], sources: readonly QuerySource[]): (select: string) => string {
  const relations = shapes.flatMap(({ fields, named = fields }, at) => {
    const maps = new Set(sources[at]!.maps?.map(path => JSON.stringify(path)))
    const isMap = (path: readonly ValueField[]): boolean =>
      !path.some(isFurther) && maps.has(JSON.stringify(path.map((field, depth) => writtenName(field, depth === 0))))
    const casts = tableFields(withSqlTypes(named, path => (isMap(path) ? 'JSON' : path.at(-1)!.sqlType))).flatMap(field => {
      const name = identifier(field.name)
      const value = typedValue(field, name)
      return value === name ? [] : `${value} AS ${name}`
    })
    return casts.length === 0 ? [] : `${sourceName(at)} AS NOT MATERIALIZED (SELECT * REPLACE (${casts.join(', ')}) FROM ${sourceName(at)})`
  })
  return select => (relations.length === 0 ? select : `SELECT * FROM (WITH ${relations.join(', ')} SELECT * FROM (${select}))`)
}

/** Gives each field, also in structs and lists, the SQL type for its path. */
export function withSqlTypes(
  fields: readonly ValueField[],
  typeAt: (path: readonly ValueField[]) => ValueField['sqlType'],
): readonly ValueField[] {
  const typed = (field: ValueField, path: readonly ValueField[]): ValueField => {
    const { type } = field
    if (typeof type === 'string' || groupKind(type) === 'map') return field
    if (groupKind(type) === 'list') return withItem(field, typed(itemOf(type), path))
    return { ...field, type: type.map(member => ({ ...typed(member, [...path, member]), sqlType: typeAt([...path, member]) })) }
  }
  return fields.map(field => ({ ...typed(field, [field]), sqlType: typeAt([field]) }))
}
