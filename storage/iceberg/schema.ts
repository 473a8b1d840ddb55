/**
 * The Iceberg schema of a Delta table. In data files without field ids, readers find columns by a name mapping.
 *
 * Source: Iceberg table spec, "Column Projection", "Appendix C: JSON serialization".
 */
import type { DeltaField, DeltaType } from '../delta/schema.ts'
import { fieldIdOf, rootId } from '../parquet/format/field-ids.ts'
import { parsedDecimalType } from '../values/decimal-type.ts'
import type { LeafType } from '../values/leaf-column.ts'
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

export interface StatedLeaf {
  readonly id: number
  readonly type: LeafType
}

export interface NumberedFields {
  readonly fields: readonly IcebergField[]
  readonly lastId: number
  readonly mapping: readonly MappedField[]
  /** The leaves that may have statistics, by their names in the Delta table, joined by NUL. */
  readonly leaves: ReadonlyMap<string, StatedLeaf>
}

type DeltaChild = Pick<DeltaField, 'name' | 'type'>
type Child = Omit<IcebergField, 'required'>

const primitives: ReadonlyMap<string, string> = new Map([
  ...['boolean', 'long', 'float', 'double', 'date', 'string', 'binary'].map(name => [name, name] as const),
  ...['byte', 'short', 'integer'].map(name => [name, 'int'] as const),
  ['timestamp', 'timestamptz'],
  ['timestamp_ntz', 'timestamp'],
])

const statedTypes: ReadonlySet<string> = new Set(['boolean', 'integer', 'long', 'float', 'double', 'date', 'timestamp', 'string', 'binary'])

/** Fields have the ids that they have in data files. Throws NotIcebergError. */
export function numberFields(columns: readonly DeltaField[]): NumberedFields {
  const paths = new Map<number, string>()
  const leaves = new Map<string, StatedLeaf>()
  const number = (fields: readonly DeltaChild[], parentId: number, parents: readonly string[]): IcebergField[] =>
    fields.map(({ name, type }) => {
      const [id, path] = [fieldIdOf(parentId, name), [...parents, name]]
      const kind = kindOf(type, path.join('.'))
      if (paths.has(id)) throw new NotIcebergError(`its fields ${paths.get(id)} and ${path.join('.')} would have the same id`)
      paths.set(id, path.join('.'))
      if (typeof type !== 'string') return { id, name, required: false, type: typeOf(kind, number(deltaChildrenOf(type), id, path)) }
      const stated = statedTypes.has(type) ? (type as LeafType) : parsedDecimalType(type)
      if (stated !== null) leaves.set(path.join('\0'), { id, type: stated })
      return { id, name, required: false, type: kind }
    })
  const fields = number(columns, rootId, [])
  const lastId = paths.keys().reduce((a, b) => Math.max(a, b), 0)
  return { fields: withDistinctPaths(withoutReservedNames(fields)), lastId, mapping: nameMapping(fields), leaves }
}

/** Whether all fields of `before` are still there with their types, so that earlier files can be read. */
export function keepsAll(before: readonly Child[], fields: readonly Child[]): boolean {
  const kind = (type: IcebergType): string => (typeof type === 'string' ? type : type.type)
  const byId = new Map(fields.map(({ id, type }) => [id, type]))
  return before.every(({ id, type }) => {
    const now = byId.get(id)
    return now !== undefined && kind(now) === kind(type) && keepsAll(childrenOf(type), childrenOf(now))
  })
}

/** Spark refuses a query that reads a column with the name of one of Iceberg's metadata columns. */
const reservedName = /^_(file|pos|deleted|spec_id|partition|row_id|last_updated_sequence_number)$/

/** Appends `_` to these names. */
function withoutReservedNames(fields: readonly IcebergField[]): IcebergField[] {
  return fields.map(field => {
    let { name } = field
    const isTaken = (other: IcebergField): boolean => other.name.toLowerCase() === name
    if (reservedName.test(name)) while (fields.some(isTaken)) name += '_'
    return { ...field, name }
  })
}

/**
 * Renames fields whose dotted paths collide, by replacing their dots with `_`. Iceberg's libraries find fields by dotted path, and cannot
 * parse a schema with a field `a.b` beside a struct `a` with a field `b`.
 */
function withDistinctPaths(fields: readonly Child[]): IcebergField[] {
  const inner = fields.map(({ id, name, type }): IcebergField => {
    const distinct = typeof type === 'string' ? type : typeOf(type.type, withDistinctPaths(childrenOf(type)))
    return { id, name, required: false, type: distinct }
  })
  const dotted = inner.filter(({ name }) => name.includes('.'))
  if (dotted.length === 0) return inner
  const taken = new Set(inner.flatMap(field => (field.name.includes('.') ? [] : dottedPaths(field))))
  const names = new Map<number, string>()
  for (const field of dotted) {
    let { name } = field
    while (dottedPaths({ ...field, name }).some(path => taken.has(path))) name = name.includes('.') ? name.replaceAll('.', '_') : `${name}_`
    for (const path of dottedPaths({ ...field, name })) taken.add(path)
    names.set(field.id, name)
  }
  return inner.map(field => ({ ...field, name: names.get(field.id) ?? field.name }))
}

function dottedPaths({ name, type }: Child): string[] {
  return [name, ...childrenOf(type).flatMap(child => dottedPaths(child).map(path => `${name}.${path}`))]
}

/** With a change data feed, Spark leaves these columns in data files. They get the greatest unreserved ids, which no schema reaches. */
const feedColumns: readonly MappedField[] = ['_change_type', '__is_cdc'].map((name, at) => ({ 'field-id': 2147483447 - at, names: [name] }))

/** PyIceberg refuses a file with a column that is not mapped. */
function nameMapping(fields: readonly IcebergField[]): MappedField[] {
  return [...mapped(fields), ...feedColumns.filter(({ names }) => !fields.some(({ name }) => names.includes(name)))]
}

/** Adds the fields that only `before` has. Files without field ids may still have these dropped columns. */
export function withDropped(mapping: readonly MappedField[], before: readonly MappedField[]): MappedField[] {
  const idsIn = (fields: readonly MappedField[]): number[] => fields.flatMap(field => [field['field-id'], ...idsIn(field.fields ?? [])])
  const taken = new Set(idsIn(mapping))
  const merge = (fields: readonly MappedField[], earlier: readonly MappedField[]): MappedField[] => {
    const left = new Map(earlier.map(field => [field.names[0], field]))
    const kept = fields.map(field => {
      const inner = left.get(field.names[0])?.fields
      for (const name of field.names) left.delete(name)
      return field.fields === undefined || inner === undefined ? field : { ...field, fields: merge(field.fields, inner) }
    })
    return [...kept, ...left.values().filter(field => idsIn([field]).every(id => !taken.has(id)))]
  }
  return merge(mapping, before)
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

function deltaChildrenOf(type: Exclude<DeltaType, string>): readonly DeltaChild[] {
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
