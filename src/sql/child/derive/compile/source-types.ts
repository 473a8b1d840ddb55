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
    const casts = tableFields(withJsonAt(sources[at]!.maps ?? [], named, 0)).flatMap(field => {
      const name = identifier(field.name)
      const value = typedValue(field, name)
      return value === name ? [] : `${value} AS ${name}`
    })
    return casts.length === 0 ? [] : `${sourceName(at)} AS NOT MATERIALIZED (SELECT * REPLACE (${casts.join(', ')}) FROM ${sourceName(at)})`
  })
  return select => (relations.length === 0 ? select : `SELECT * FROM (WITH ${relations.join(', ')} SELECT * FROM (${select}))`)
}

/** `paths` have the producer's names. */
function withJsonAt(paths: readonly (readonly string[])[], fields: readonly ValueField[], depth: number): ValueField[] {
  return fields.map(field => {
    const below = isFurther(field) ? [] : paths.filter(path => path[depth] === writtenName(field, depth === 0))
    const inside = (one: ValueField): ValueField => {
      if (typeof one.type === 'string' || groupKind(one.type) === 'map') return one
      return groupKind(one.type) === 'list'
        ? withItem(one, inside(itemOf(one.type)))
        : { ...one, type: withJsonAt(below, one.type, depth + 1) }
    }
    return below.some(path => path.length === depth + 1) ? { ...field, sqlType: 'JSON' } : below.length === 0 ? field : inside(field)
  })
}
