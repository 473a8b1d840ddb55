/** Outlines the JSON of the rows of a query, so that the fields of a derived topic are known before it has rows. */
import type { DuckDBType } from '@duckdb/node-api'
import { digitsOf, isDecimal } from '../../../../../storage/values/decimal-type.ts'
import { groupKind } from '../../../../../storage/values/value-fields.ts'
import type { ValueField } from '../../../../../storage/values/value-fields.ts'
import type { Copy, Outline, UsedField } from '../../../derive/plan.ts'
import { duckdb } from '../../duckdb.ts'
import type { RecordParts } from './outputs.ts'
import { hasAmounts, isFurther, itemOf, writtenName } from '../typed-fields.ts'

const { DuckDBTypeId: ids } = duckdb
const all = (outline: Outline, ...types: number[]) => types.map(type => [type, outline] as const)
const SCALARS: ReadonlyMap<number, Outline> = new Map([
  ...all('null', ids.SQLNULL),
  ...all('boolean', ids.BOOLEAN),
  // The column of a wider integer, such as a hash, depends on its values.
  ...all('long', ids.TINYINT, ids.SMALLINT, ids.INTEGER, ids.BIGINT, ids.UTINYINT, ids.USMALLINT, ids.UINTEGER),
  ...all('double', ids.FLOAT, ids.DOUBLE),
  ...all('date', ids.DATE),
  ...all('timestamp', ids.TIMESTAMP_TZ),
  ...all('string', ids.VARCHAR, ids.BLOB, ids.UUID, ids.ENUM, ids.INTERVAL, ids.TIME, ids.TIME_TZ),
  // A time without a zone is a text unless it has a hint.
  ...all('string', ids.TIMESTAMP, ids.TIMESTAMP_S, ids.TIMESTAMP_MS, ids.TIMESTAMP_NS),
])

/**
 * Returns the outline of the rows from one source. `fields` are those that its records have had, without those that a cast declares.
 * Returns null if the rows have no members, or if only rows can tell the type of one.
 */
export function outlineOf({ members }: RecordParts, copies: readonly Copy[], fields: readonly ValueField[]): Outline | null {
  return objectOf(
    members.map(({ field, type }, member) => {
      const copy = copies.find(one => one.member === member)
      return [field, copy === undefined ? computed(type) : outlineOfCopy(fields, copy)]
    }),
  )
}

function computed(type: DuckDBType): Outline | null {
  // JSON is a VARCHAR with an alias.
  if (type.alias !== undefined) return null
  if (type.typeId === ids.LIST || type.typeId === ids.ARRAY) return groupOf('list', computed(type.valueType))
  if (type.typeId === ids.MAP) return groupOf('map', computed(type.valueType))
  if (type.typeId === ids.STRUCT) return objectOf(type.entryNames.map((name, at) => [name, computed(type.entryTypes[at]!)]))
  if (type.typeId === ids.DECIMAL) return type.scale === 0 ? 'long' : 'double'
  return SCALARS.get(type.typeId) ?? null
}

function outlineOfCopy(fields: readonly ValueField[], { path, listDepth, lists }: Copy): Outline | null {
  let outline = copied({ type: fields }, path, true)
  // A path through a list yields a list of its values, of which a row has one.
  const depth = lists?.length ?? Number(listDepth !== undefined)
  for (let left = depth; left > 0 && typeof outline === 'object' && outline?.kind === 'list'; left--) outline = outline.of
  return outline
}

/** Returns the outline of the field at `path` below a column. */
function copied(column: Omit<UsedField, 'name'>, path: readonly string[], isTopLevel = false): Outline | null {
  const { type, isDecoded, sqlType } = column
  // Only rows can tell the members of a recursive part, so it counts as a field that has been null so far.
  if (isDecoded !== undefined) return 'null'
  if (type === 'other') return null
  if (typeof type === 'string') {
    if (isDecimal(type) && hasAmounts(column)) return { kind: 'amount', places: digitsOf(type).scale }
    if (isDecimal(type)) return digitsOf(type).scale === 0 ? 'long' : 'double'
    return type === 'integer' ? 'long' : type === 'float' ? 'double' : type === 'binary' ? 'string' : type
  }
  const kind = groupKind(type)
  if (kind !== 'struct') return groupOf(kind, copied({ ...itemOf(type), sqlType }, path))
  const members = type.filter(field => !isFurther(field)).map(field => [writtenName(field, isTopLevel), field] as const)
  if (path.length === 0) return objectOf(members.map(([name, inner]) => [name, copied(inner, path)]))
  return copied(members.find(([name]) => name === path[0])?.[1] ?? { type: 'other' }, path.slice(1))
}

function groupOf(kind: 'list' | 'map', of: Outline | null): Outline | null {
  return of && { kind, of }
}

/** The members of `row(…)` have no names. */
function objectOf(members: readonly (readonly [string, Outline | null])[]): Outline | null {
  const known = members.flatMap(([name, outline]) => (name === '' || outline === null ? [] : [[name, outline] as const]))
  return known.length > 0 && known.length === members.length ? { kind: 'object', members: known } : null
}
