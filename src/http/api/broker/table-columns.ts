/** The columns of a table as the API lists them. */
import type { DeltaField, DeltaType } from '../../../../storage/delta/schema.ts'
import type { Table } from '../../../contract/tables.ts'

export function columnsOf(fields: readonly DeltaField[], parents: readonly string[] = []): Table['columns'] {
  return fields.flatMap(({ name, type }) => {
    const path = [...parents, name]
    if (typeof type === 'object' && type.type === 'struct') return columnsOf(type.fields, path)
    return { name: path.join('.'), ...(path.some(part => part.includes('.')) && { path }), type: typeText(type) }
  })
}

/** Formats a type as Spark does. */
function typeText(type: DeltaType): string {
  if (typeof type === 'string') return type
  if (type.type === 'array') return `array<${typeText(type.elementType)}>`
  if (type.type === 'map') return `map<${typeText(type.keyType)},${typeText(type.valueType)}>`
  return `struct<${type.fields.map(field => `${field.name}:${typeText(field.type)}`).join(',')}>`
}
