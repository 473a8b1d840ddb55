/** Gives columns the SQL types that their metadata states (`storage/values/sql-types.ts`), in queries and in derived topics. */
import type { DeltaField, DeltaType } from '../../storage/parquet/foreign/json-text.ts'
import { isCast } from '../../storage/values/sql-types.ts'
import type { SqlType } from '../../storage/values/sql-types.ts'
import { identifier, literal, typeText } from './sql-text.ts'

/** Returns the column as SQL sees it. */
export function typedField(field: DeltaField): DeltaField {
  return { ...field, type: typeIn(field.type, field.sqlType) }
}

/** Returns the SQL expression that turns a stored value of the column into one of `typedField`. */
export function typedValue({ type, sqlType }: DeltaField, value: string): string {
  return cast(value, type, typeIn(type, sqlType))
}

/** Returns a select list with these columns as SQL sees them. */
export function typedList(fields: readonly DeltaField[]): string {
  return fields.map(field => `${typedValue(field, identifier(field.name))} AS ${identifier(field.name)}`).join(', ')
}

function typeIn(type: DeltaType, sqlType: SqlType | undefined): DeltaType {
  if (type.kind === 'array') return { ...type, element: typeIn(type.element, sqlType) }
  if (type.kind === 'map') return { ...type, value: typeIn(type.value, sqlType) }
  if (type.kind === 'struct') return { ...type, fields: type.fields.map(typedField) }
  // Times with a zone have followed the local ones.
  if (type.name === 'timestamp_ntz' && sqlType === 'plain') return { kind: 'primitive', name: 'timestamp' }
  return isCast(sqlType, type.name) ? { kind: 'primitive', name: sqlType === 'TIMESTAMP' ? 'timestamp_ntz' : sqlType.toLowerCase() } : type
}

function cast(value: string, from: DeltaType, to: DeltaType): string {
  if (typeText(from) === typeText(to)) return value
  if (!hasJson(to)) return `(${value})::${typeText(to)}`
  const item = `"item ${value.length}"`
  const each = (list: string, a: DeltaType, b: DeltaType): string => `list_transform(${list}, lambda ${item}: ${cast(item, a, b)})`
  if (from.kind === 'array' && to.kind === 'array') return each(value, from.element, to.element)
  if (from.kind === 'map' && to.kind === 'map') return `map(map_keys(${value}), ${each(`map_values(${value})`, from.value, to.value)})`
  // A column of JSON has a string without its quotes.
  if (from.kind !== 'struct') return `coalesce(TRY_CAST(${value} AS JSON), to_json(${value}))`
  const members = from.fields.flatMap(field => {
    const member = `${value}[${literal(field.name)}]`
    const typed = typedValue(field, member)
    return typed === member ? [] : `${identifier(field.name)} := ${typed}`
  })
  return `CASE WHEN ${value} IS NOT NULL THEN struct_update(${value}, ${members.join(', ')}) END`
}

function hasJson(type: DeltaType): boolean {
  if (type.kind === 'primitive') return type.name === 'json'
  return type.kind === 'struct' ? type.fields.some(field => hasJson(field.type)) : hasJson(type.kind === 'map' ? type.value : type.element)
}
