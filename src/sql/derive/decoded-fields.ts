/**
 * A table keeps a record or message that contains itself, or that has no fields, as its bytes in a BINARY column. The expressions of a derived
 * topic get such a field *decoded*, with the SQL type JSON (ADR 24).
 */
import { addColumns, withDeclaredTypes } from '../../../storage/values/auto/readings.ts'
import { groupAt } from '../../../storage/values/documents/groups.ts'
import { allMessages } from '../../../storage/values/layout/layout.ts'
import type { Layout } from '../../../storage/values/layout/layout.ts'
import { isRepeatedStep } from '../../../storage/values/repeats.ts'
import type { KnownSchema } from '../../../storage/values/schema/schema-readers.ts'
import { ValueSchema } from '../../../storage/values/schema-growth.ts'
import { fieldName, groupKind } from '../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../storage/values/value-fields.ts'
import { SCHEMA_COLUMNS_MAX } from './calls.ts'
import type { UsedField } from './plan.ts'

/** Returns the columns of a source with `isDecoded` on those that hold such bytes in all its schemas that have the field. */
export function withDecodedFields(fields: readonly ValueField[], schemas: readonly KnownSchema[]): UsedField[] {
  const layouts = layoutsAmong(schemas)
  const marked = (field: ValueField, path: readonly string[], isStruct: boolean): UsedField => {
    const { type } = field
    const own = isStruct ? [...path, field.field ?? (path.length === 0 ? fieldName(field.name) : field.name)] : path
    if (typeof type !== 'string')
      return { ...field, type: type.map(inner => marked(inner, own, groupKind(type) === 'struct' && !isRepeatedStep(field.name))) }
    const groups = type === 'binary' ? layouts.map(layout => groupAt(layout, own)).filter(group => group !== undefined) : []
    return groups.length > 0 && !groups.includes(null) ? { ...field, isDecoded: true } : field
  }
  return fields.map(field => marked(field, [], true))
}

export function hasDecodedFields(fields: readonly UsedField[]): boolean {
  return fields.some(({ type, isDecoded }) => isDecoded === true || (typeof type === 'object' && hasDecodedFields(type)))
}

export function layoutsAmong(schemas: readonly KnownSchema[]): Layout[] {
  return schemas.flatMap(schema => (typeof schema === 'string' ? [] : rootsOf(withDeclaredTypes(schema))))
}

/** Adds the columns that records with these schemas would get. */
export function withSchemaColumns(
  fields: readonly ValueField[],
  layouts: readonly Layout[],
  limits = { columnsMax: SCHEMA_COLUMNS_MAX },
): readonly ValueField[] {
  const columns = new ValueSchema(fields, [], { ...limits, widens: true })
  for (const layout of layouts) addColumns(layout, columns, columns.root)
  return columns.fields()
}

/** Any message of a Protobuf file can be the root of a value. */
export function rootsOf(layout: Layout): Layout[] {
  if (layout.messages === undefined) return [layout]
  return allMessages(layout.messages).flatMap(({ type }) => (type === null ? [] : { ...layout, root: type }))
}
