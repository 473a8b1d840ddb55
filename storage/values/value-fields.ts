/** The typed columns of a table as plain data, their names, and the fields of messages that they belong to. */
import { partNamed } from '../record-names.ts'
import type { LeafType } from './leaf-column.ts'
import { listStep, mapStep } from './repeats.ts'
import { joinedSqlType } from './sql-types.ts'
import type { SqlType } from './sql-types.ts'

/**
 * A column, or a field of a struct. Everything is nullable. Lists and maps look like structs, with the steps of their paths as fields
 * (`repeats.ts`): `tags ARRAY<STRING>` has the type `[{ name: '(list)', type: [{ name: 'element', type: 'string' }] }]`.
 */
export interface ValueField {
  readonly name: string
  /** `other`: a type that messages cannot fill, such as SMALLINT. */
  readonly type: LeafType | 'other' | readonly ValueField[]
  /** The message field whose values the column holds. Only set if the column's name does not determine it: see `ownerOf`. */
  readonly field?: string
  /** Another program has added the column, and no field has taken it yet. The letter case of that field may differ. */
  readonly isDeclared?: true
  readonly sqlType?: SqlType | undefined
  /** Whether its timestamps are stored without a zone (`local-times.ts`). If absent, it is as in the table. */
  readonly isLocal?: boolean
}

/** What a type with these fields is. */
export function groupKind(fields: readonly ValueField[]): 'struct' | 'list' | 'map' {
  return fields[0]?.name === listStep ? 'list' : fields[0]?.name === mapStep ? 'map' : 'struct'
}

/** The struct with the fields of record keys. Its owner (the message field that a column belongs to) is `keyOwner`. */
export const keyColumn = 'keyFields'
/** The owner of `keyColumn`: the empty name, for which no field of a value gets a column. */
export const keyOwner = ''

/** Whether a leaf can be a field of keys. A data file does not say whether its struct `keyFields` belongs to a field of values instead. */
export function isInKeyStruct(path: ColumnPath): boolean {
  return path.length > 1 && path[0] === keyColumn
}

/** The struct with the id and the name of the schema of each value. Its owner is `schemaOwner`, and a field of that name has no column. */
export const schemaColumn = 'valueSchema'
export const schemaOwner = '\0schema'

/**
 * Whether a leaf can belong to the struct `valueSchema`. A data file does not say whether that struct belongs to a field of values instead.
 */
export function isInSchemaStruct(path: ColumnPath): boolean {
  return path.length === 2 && path[0] === schemaColumn && (path[1] === 'id' || path[1] === 'name')
}

/** Whether some of these columns have fields of values. */
export function hasValueColumns(columns: readonly ValueField[]): boolean {
  return columns.some(({ name }) => name !== keyColumn && name !== schemaColumn)
}

/**
 * Returns the *owner* of a column: the one field whose values it holds. Null if that is not determined, since a `_` in a column name can
 * stand for several characters.
 */
export function ownerOf({ name, field, isDeclared }: Omit<ValueField, 'type'>): string | null {
  return field ?? (isDeclared === true || name.includes('_') ? null : name)
}

/** Returns the column with `owner` recorded as its field. */
export function ownedBy(owner: string, { name, type, sqlType, isLocal }: ValueField): ValueField {
  return {
    name,
    type,
    ...(ownerOf({ name }) !== owner && { field: owner }),
    ...(sqlType && { sqlType }),
    ...(isLocal !== undefined && { isLocal }),
  }
}

/** Whether columns of the same name have the same types and fields, and no field would have two columns. */
export function fitsInto(fields: readonly ValueField[], more: readonly ValueField[]): boolean {
  const byName = namesOf(fields)
  const owners = ownersOf(fields)
  return more.every(other => {
    const known = byName.get(other.name.toLowerCase())
    if (!canJoin(known, other, owners)) return false
    if (known !== undefined && other.isLocal === (known.isLocal !== true)) return false
    if (known === undefined || known.type === other.type) return true
    if (typeof known.type === 'string' || typeof other.type === 'string') return false
    // Without fields, `other` only names the owner.
    if (other.type.length === 0) return true
    return groupKind(known.type) === groupKind(other.type) && fitsInto(known.type, other.type)
  })
}

/** Returns the union of both lists of columns. If they disagree, `fields` wins. */
export function joinedFields(fields: readonly ValueField[], more: readonly ValueField[]): readonly ValueField[] {
  if (more.length === 0) return fields
  const joined = namesOf(fields)
  const owners = ownersOf(fields)
  for (const other of more) {
    const name = other.name.toLowerCase()
    const known = joined.get(name)
    if (canJoin(known, other, owners)) joined.set(name, known === undefined ? other : joinedField(known, other))
  }
  return [...joined.values()]
}

function joinedField(known: ValueField, other: ValueField): ValueField {
  const [ours, theirs] = [known.type, other.type]
  const type =
    typeof ours === 'string' || typeof theirs === 'string' || groupKind(ours) !== groupKind(theirs) ? ours : joinedFields(ours, theirs)
  const owner = ownerOf(known) ?? ownerOf(other)
  const sqlType = joinedSqlType(known.sqlType, other.sqlType)
  const joined = { ...known, type, ...(sqlType && { sqlType }) }
  return owner === null ? joined : ownedBy(owner, joined)
}

/** `known`: the column with the name of `other`. `owners`: the fields that have a column. */
function canJoin(known: ValueField | undefined, other: ValueField, owners: ReadonlySet<string>): boolean {
  if (known !== undefined && known.name !== other.name) return false
  const owner = ownerOf(other)
  const knownOwner = known === undefined ? null : ownerOf(known)
  return owner === null || (knownOwner === null ? !owners.has(owner) : knownOwner === owner)
}

function namesOf(fields: readonly ValueField[]): Map<string, ValueField> {
  return new Map(fields.map(field => [field.name.toLowerCase(), field]))
}

function ownersOf(fields: readonly ValueField[]): Set<string> {
  return new Set(fields.flatMap(field => ownerOf(field) ?? []))
}

/** Names from the top-level column down. */
export type ColumnPath = readonly string[]

/** Returns a path as a `Map` key. Names that differ only in case are the same column. */
export function pathName(path: ColumnPath): string {
  return path.join('\0').toLowerCase()
}

/** The columns with DOUBLE in place of BIGINT: all of them, or those whose `pathName` is in `only`. */
export function withDoubles(fields: readonly ValueField[], only?: ReadonlySet<string>, parents: ColumnPath = []): ValueField[] {
  return fields.map(field => {
    const { name, type } = field
    const path = [...parents, name]
    if (typeof type !== 'string') return { ...field, type: withDoubles(type, only, path) }
    return type === 'long' && only?.has(pathName(path)) !== false ? { ...field, type: 'double' } : field
  })
}

/** The type of the leaf with this path; undefined if there is none that messages can fill. */
export function leafTypeAt(fields: readonly ValueField[], path: ColumnPath): LeafType | undefined {
  const type = typeAt(fields, path)
  return typeof type === 'object' || type === 'other' ? undefined : type
}

export function columnAt(fields: readonly ValueField[], path: ColumnPath): ValueField | undefined {
  const siblings = typeAt(fields, path.slice(0, -1))
  return typeof siblings === 'object' ? siblings.find(({ name }) => name === path.at(-1)) : undefined
}

/** The type of the column with this path. For the empty path it is `fields`. */
export function typeAt(fields: ValueField['type'] | undefined, [name, ...rest]: ColumnPath): ValueField['type'] | undefined {
  if (name === undefined) return fields
  return typeof fields === 'object' ? typeAt(fields.find(field => field.name === name)?.type, rest) : undefined
}

/** The columns with other types of some leaves, by `pathName`. */
export function withTypes(fields: readonly ValueField[], types: ReadonlyMap<string, LeafType>, parents: ColumnPath = []): ValueField[] {
  return fields.map(field => {
    const path = [...parents, field.name]
    return {
      ...field,
      type: typeof field.type === 'string' ? (types.get(pathName(path)) ?? field.type) : withTypes(field.type, types, path),
    }
  })
}

/** Returns the columns without those in `dropped`, and without the structs, lists and maps that this leaves empty. */
export function withoutColumns(fields: readonly ValueField[], dropped: readonly ColumnPath[]): ValueField[] {
  return fields.flatMap(field => {
    const below = dropped.filter(([name]) => name!.toLowerCase() === field.name.toLowerCase()).map(path => path.slice(1))
    if (below.some(path => path.length === 0)) return []
    if (below.length === 0 || typeof field.type === 'string') return [field]
    const type = withoutColumns(field.type, below)
    return type.length > (field.name === mapStep ? 1 : 0) ? [{ ...field, type }] : []
  })
}

/** Names of columns that do not hold fields of messages, in lower case. */
const reservedNames: ReadonlySet<string> = new Set([
  'partition',
  'offset',
  'timestamp',
  'timestamptype',
  'key',
  'value',
  'headers',
  'valuetemplate',
  '_change_type',
  '_commit_version',
  '_commit_timestamp',
  '__is_cdc',
])

/** Readers add columns that begin with `__delta_` while they read, and delta-rs fails if the table has them. */
function isReserved(name: string): boolean {
  return reservedNames.has(name.toLowerCase()) || /^__delta_/i.test(name)
}

/**
 * Returns the column name for a field. Delta tables without column mapping do not allow some characters in names, and names of columns must
 * differ by more than case. A lone surrogate has no UTF-8, and readers refuse a schema with one.
 */
export function columnName(field: string, isTopLevel: boolean): string {
  // oxlint-disable-next-line no-control-regex
  const name = field.replace(/[\s,;{}()=\u0000-\u001f\p{Surrogate}]/gu, '_')
  return isTopLevel && isReserved(name) ? `value_${name}` : name
}

/** The field that a top-level column stands for. */
export function fieldName(column: string): string {
  const field = column.replace(/^value_/i, '')
  return field !== column && isReserved(field) ? field : column
}

/** Returns the fields whose top-level columns have a prefix, because they are named like a part of the record. */
export function prefixedFieldsIn(columns: readonly ValueField[]): string[] {
  return columns.flatMap(column => {
    const field = fieldName(column.name)
    return field !== column.name && partNamed(field) !== undefined && (ownerOf(column) ?? field) === field ? field : []
  })
}

/** Returns the field whose values of one type a column such as `amount_long` has. */
export function withoutTypeSuffix(column: string): string {
  return column.replace(/_(string|binary|boolean|integer|long|float|double|date|timestamp|decimal|struct|array|list|map)(_\w*)?$/, '')
}
