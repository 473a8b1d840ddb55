/** Columns of a table as the fields of the JSON documents that are made of its rows. */
import { templateColumn } from '../parquet/format/typed-chunks.ts'
import type { DeltaField, DeltaType } from '../parquet/foreign/json-text.ts'
import { isWidening } from '../parquet/foreign/type-widening.ts'
import { sqlTypeIn } from '../values/sql-types.ts'
import { fieldName } from '../values/value-fields.ts'
import type { Metadata } from './actions.ts'
import { DeltaError } from './errors.ts'
import { internalColumnsOf, topicFields } from './schema.ts'
import type { DeltaField as SchemaField, DeltaType as SchemaType } from './schema.ts'
import { addedValueColumnOf, statedOwner } from './value-columns.ts'

const PRIMITIVE =
  /^(string|binary|boolean|byte|short|integer|long|float|double|date|timestamp(_ntz)?|variant|void|decimal\(\d\d?,\s*\d\d?\))$/
const TEXT = /^(string|(var)?char\(\d+\))$/
const NESTING_MAX = 64

/** The columns of a topic's table that the topic schema does not have. Throws DeltaError. */
export function messageFieldsOf(metadata: Metadata): DeltaField[] {
  const others = [templateColumn, addedValueColumnOf(metadata)]
  return (internalColumnsOf(metadata) ?? [])
    .filter(({ name }) => !others.includes(name) && !topicFields.some(own => own.name === name))
    .map(column => ({ ...fieldOf(column, column.name, 0), name: statedOwner(column) ?? fieldName(column.name) }))
}

/** A field of `column`, with its name in the data files, and with its id there if `hasIds`. Nested fields and types are unchecked JSON. Throws DeltaError. */
export function fieldOf(field: Partial<SchemaField> | null, column: string, depth: number, hasIds = false): DeltaField {
  if (typeof field?.name !== 'string') throw new DeltaError('corrupt', `the column "${column}" has a field without a name`)
  const owner = statedOwner(field)
  const sqlType = sqlTypeIn(field.metadata)
  const changes = field.metadata?.['delta.typeChanges']
  assertWidenings(changes, column)
  const physical = field.metadata?.['delta.columnMapping.physicalName']
  const id = field.metadata?.['delta.columnMapping.id']
  return {
    name: field.name,
    physicalName: typeof physical === 'string' ? physical : field.name,
    ...(hasIds && typeof id === 'number' && { id }),
    type: typeOf(field.type, column, depth, hasIds),
    ...(owner !== null && { owner }),
    ...(sqlType && { sqlType }),
    ...(Array.isArray(changes) && changes.length > 0 && { hasTypeChanges: true }),
  }
}

/** Source: Delta PROTOCOL, "Reader Requirements for Type Widening". Spark has also noted changes between kinds of text. */
function assertWidenings(changes: unknown, column: string): void {
  for (const change of Array.isArray(changes) ? (changes as ({ fromType?: unknown; toType?: unknown } | null)[]) : []) {
    const [from, to] = [change?.fromType, change?.toType].map(type =>
      typeof type === 'string' ? type.slice(0, 100) : 'a nested type',
    ) as [string, string]
    if (from === 'void' || (TEXT.test(from) && TEXT.test(to)) || isWidening(from, to)) continue
    throw new DeltaError(
      'unsupported',
      `the column "${column}" was changed from ${from} to ${to}, which is not supported: rewrite the table`,
    )
  }
}

function typeOf(type: SchemaType | null | undefined, column: string, depth: number, hasIds: boolean): DeltaType {
  const inner = (part: SchemaType): DeltaType => typeOf(part, column, depth + 1, hasIds)
  if (typeof type === 'string') {
    if (PRIMITIVE.test(type)) return { kind: 'primitive', name: type }
  } else if (depth < NESTING_MAX) {
    // The Delta protocol also shows the type `variant` as an object, not only as a string.
    if ((type?.type as string) === 'variant') return { kind: 'primitive', name: 'variant' }
    if (type?.type === 'array') return { kind: 'array', element: inner(type.elementType) }
    if (type?.type === 'map') return { kind: 'map', key: inner(type.keyType), value: inner(type.valueType) }
    if (type?.type === 'struct' && Array.isArray(type.fields))
      return { kind: 'struct', fields: type.fields.map((field: SchemaField) => fieldOf(field, column, depth + 1, hasIds)) }
  }
  const name = typeof type === 'string' ? `the type ${type.slice(0, 100)}` : 'a type'
  throw new DeltaError(
    'unsupported',
    `the column "${column}" has ${name}, which is not supported: drop the column, or store it as a string`,
  )
}
