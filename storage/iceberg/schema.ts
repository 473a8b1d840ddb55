/**
 * The Iceberg schema of a Delta table. Data files have no field ids, so readers find columns by a name mapping.
 *
 * Source: Iceberg table spec, "Column Projection", "Appendix C: JSON serialization".
 */
import type { DeltaField, DeltaType } from '../delta/schema.ts'
import { NotIcebergError } from './errors.ts'

export interface IcebergField {
  readonly id: number
  readonly name: string
  readonly required: false
  readonly type: IcebergType
}

export type IcebergType =
  | string
  | { readonly type: 'struct'; readonly fields: readonly IcebergField[] }
  | { readonly type: 'list'; readonly 'element-id': number; readonly element: IcebergType; readonly 'element-required': false }
  | {
      readonly type: 'map'
      readonly 'key-id': number
      readonly key: IcebergType
      readonly 'value-id': number
      readonly value: IcebergType
      readonly 'value-required': false
    }

export interface IcebergSchema {
  readonly type: 'struct'
  readonly 'schema-id': number
  readonly fields: readonly IcebergField[]
}

export interface MappedField {
  readonly 'field-id': number
  readonly names: readonly string[]
  readonly fields?: readonly MappedField[]
}

export interface NumberedFields {
  readonly fields: readonly IcebergField[]
  readonly lastId: number
  /** Whether all earlier fields are still there, so that the name mapping also fits earlier snapshots. */
  readonly keepsAll: boolean
}

type Child = Omit<IcebergField, 'required'>

const primitives: ReadonlyMap<string, string> = new Map([
  ...['boolean', 'long', 'float', 'double', 'date', 'string', 'binary'].map(name => [name, name] as const),
  ...['byte', 'short', 'integer'].map(name => [name, 'int'] as const),
  ['timestamp', 'timestamptz'],
  ['timestamp_ntz', 'timestamp'],
])

/** A field keeps the id that it has in `before` unless its type has changed. Others get ids after `lastId`. Throws NotIcebergError. */
export function numberFields(columns: readonly DeltaField[], before: readonly IcebergField[], lastId: number): NumberedFields {
  let [last, kept] = [lastId, 0]
  const paths = new Set<string>()
  const number = (fields: readonly Pick<DeltaField, 'name' | 'type'>[], earlier: readonly Child[], path: string): IcebergField[] => {
    const byName = new Map(earlier.map(field => [field.name, field]))
    // Siblings get consecutive ids, as in Iceberg's own tables.
    const identified = fields.map(({ name, type }) => {
      const kind = kindOf(type, path + name)
      // Iceberg's libraries find fields by their dotted paths, and cannot parse a schema in which two have the same.
      if (paths.size === paths.add(path + name).size) throw new NotIcebergError(`two of its fields have the path ${path}${name}`)
      const old = byName.get(name)
      const isKept = old !== undefined && kind === (typeof old.type === 'string' ? old.type : old.type.type)
      kept += Number(isKept)
      return { id: isKept ? old.id : ++last, name, type, kind, children: isKept ? childrenOf(old.type) : [] }
    })
    return identified.map(({ id, name, type, kind, children }) => {
      const inner = typeof type === 'string' ? [] : number(deltaChildrenOf(type), children, `${path}${name}.`)
      return { id, name, required: false, type: typeOf(kind, inner) }
    })
  }
  const fields = number(columns, before, '')
  return { fields, lastId: last, keepsAll: kept === countOf(before) }
}

/** With a change data feed, Spark leaves these in data files. They have the greatest ids that are not reserved, which no schema reaches. */
const feedColumns: readonly MappedField[] = ['_change_type', '__is_cdc'].map((name, at) => ({ 'field-id': 2147483447 - at, names: [name] }))

/** PyIceberg refuses a file with a column that is not mapped. */
export function nameMapping(fields: readonly IcebergField[]): MappedField[] {
  return [...mapped(fields), ...feedColumns.filter(({ names }) => !fields.some(({ name }) => names.includes(name)))]
}

/** Arrow's writers call the elements of lists `item`. */
function mapped(fields: readonly Child[], isList = false): MappedField[] {
  return fields.map(({ id, name, type }) => ({
    'field-id': id,
    names: isList ? [name, 'item'] : [name],
    ...(typeof type !== 'string' && { fields: mapped(childrenOf(type), type.type === 'list') }),
  }))
}

/** The primitive type of Iceberg, or the kind of nested type. */
function kindOf(type: DeltaType, column: string): string {
  const name = typeof type === 'string' ? type : type?.type
  if (typeof type !== 'string' && ['array', 'map', 'struct'].includes(name)) return name === 'array' ? 'list' : name
  const kind = primitives.get(name) ?? /^decimal\(\d+, ?\d+\)$/.exec(name)?.[0].replace(/, ?/, ', ')
  if (kind === undefined) throw new NotIcebergError(`its column ${column} has the type ${name}, which format 2 of Iceberg lacks`)
  return kind
}

function typeOf(kind: string, fields: readonly IcebergField[]): IcebergType {
  const [a, b] = fields as [IcebergField, IcebergField]
  if (kind === 'struct') return { type: kind, fields }
  if (kind === 'list') return { type: kind, 'element-id': a.id, element: a.type, 'element-required': false }
  if (kind === 'map') return { type: kind, 'key-id': a.id, key: a.type, 'value-id': b.id, value: b.type, 'value-required': false }
  return kind
}

function deltaChildrenOf(type: Exclude<DeltaType, string>): readonly Pick<DeltaField, 'name' | 'type'>[] {
  if (type.type === 'struct') return type.fields
  if (type.type === 'array') return [{ name: 'element', type: type.elementType }]
  return [
    { name: 'key', type: type.keyType },
    { name: 'value', type: type.valueType },
  ]
}

function childrenOf(type: IcebergType): readonly Child[] {
  if (typeof type === 'string') return []
  if (type.type === 'struct') return type.fields
  if (type.type === 'list') return [{ id: type['element-id'], name: 'element', type: type.element }]
  return [
    { id: type['key-id'], name: 'key', type: type.key },
    { id: type['value-id'], name: 'value', type: type.value },
  ]
}

function countOf(fields: readonly Child[]): number {
  return fields.reduce((count, { type }) => count + 1 + countOf(childrenOf(type)), 0)
}
