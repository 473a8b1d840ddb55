/** Gives fields the SQL types that their source knows and that a table lacks, such as a time without a zone, or JSON for an object in a text column. */
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { QuerySource } from '../../../derive/calls.ts'
import { sourceName } from '../../../derive/plan.ts'
import type { SourceShape } from '../../../derive/plan.ts'
import { identifier, literal } from '../../../sql-text.ts'
import { isFurther, itemOf, textColumnsIn, writtenName } from '../typed-fields.ts'

type Types = NonNullable<QuerySource['types']>

/** Returns a function that makes a SELECT read the sources with these types. */
export function withSourceTypes(shapes: readonly SourceShape[], sources: readonly QuerySource[]): (select: string) => string {
  const relations = shapes.flatMap(({ fields, named = fields }, at) => {
    const { types = [], maps = [] } = sources[at]!
    const casts = castsOf(named, [...types, ...maps.map(path => [path, 'JSON'] as const)], 0, name => identifier(name)).map(
      ([name, cast]) => `${cast} AS ${identifier(name)}`,
    )
    return casts.length === 0 ? [] : `${sourceName(at)} AS NOT MATERIALIZED (SELECT * REPLACE (${casts.join(', ')}) FROM ${sourceName(at)})`
  })
  return select => (relations.length === 0 ? select : `SELECT * FROM (WITH ${relations.join(', ')} SELECT * FROM (${select}))`)
}

/** Returns those of a source's types that belong to text columns among `fields`. */
export function typesOfTexts(fields: readonly ValueField[], { types = [] }: QuerySource): Types {
  const texts = new Set(textColumnsIn(fields).map(({ path }) => path.join('\0')))
  return types.filter(([path]) => texts.has(path.join('\0')))
}

function castsOf(fields: readonly ValueField[], types: Types, depth: number, valueOf: (name: string) => string): [string, string][] {
  return fields.flatMap(field => {
    const below = isFurther(field) ? [] : types.filter(([path]) => path[depth] === writtenName(field, depth === 0))
    const cast = below.length === 0 ? null : castOf(field.type, below, depth + 1, valueOf(field.name))
    return cast === null ? [] : [[field.name, cast]]
  })
}

function castOf(type: ValueField['type'], types: Types, depth: number, value: string): string | null {
  if (typeof type === 'string') {
    const wanted = types.find(([path]) => path.length === depth)?.[1]
    if (wanted === 'JSON' && type === 'string') return `coalesce(TRY_CAST(${value} AS JSON), to_json(${value}))`
    return wanted !== undefined && (type === 'string' || (type === 'timestamp' && wanted === 'TIMESTAMP')) ? `${value}::${wanted}` : null
  }
  if (groupKind(type) === 'map') return null
  if (groupKind(type) === 'list') {
    const item = `"item ${value.length}"`
    const cast = castOf(itemOf(type).type, types, depth, item)
    return cast && `list_transform(${value}, lambda ${item}: ${cast})`
  }
  const casts = castsOf(type, types, depth, name => `${value}[${literal(name)}]`).map(([name, cast]) => `${identifier(name)} := ${cast}`)
  return casts.length === 0 ? null : `CASE WHEN ${value} IS NOT NULL THEN struct_update(${value}, ${casts.join(', ')}) END`
}
