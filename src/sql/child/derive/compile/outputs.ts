/** Turns the columns of a query into the parts of records, in SQL. */
import type { DuckDBType } from '@duckdb/node-api'
import { fieldName } from '../../../../../storage/values/value-fields.ts'
import type { Leaf } from '../../../derive/calls.ts'
import { SqlError } from '../../../errors.ts'
import { folded, identifier, literal } from '../../../sql-text.ts'
import { duckdb } from '../../duckdb.ts'
import { refusal } from '../tree.ts'

export interface Output {
  readonly name: string
  readonly type: DuckDBType
}

/** SQL expressions for the parts of a record. A part is null if the query does not set it. */
export interface RecordParts {
  /** Yields a BLOB, or a text that should be JSON. The same holds for `key`. */
  readonly value: string
  readonly key: string | null
  /** Milliseconds. */
  readonly timestamp: string | null
  readonly headers: string | null
  /** The fields of a row, with the JSON of each. */
  readonly members: readonly (Output & { readonly field: string; readonly json: string })[]
}

const { DuckDBTypeId: ids } = duckdb
const PARTS = ['value', 'key', 'timestamp', 'headers']
const TIMES: ReadonlySet<number> = new Set([ids.TIMESTAMP, ids.TIMESTAMP_TZ, ids.TIMESTAMP_S, ids.TIMESTAMP_MS, ids.TIMESTAMP_NS])
const INTEGERS: ReadonlySet<number> = new Set([ids.INTEGER, ids.BIGINT, ids.HUGEINT, ids.UINTEGER, ids.UBIGINT])

/** Whether a column of this name sets a part of the record. */
export function isPart(name: string): boolean {
  return PARTS.includes(folded(name))
}

/** `fieldNames`: the names that producers gave the fields of some columns. Throws SqlError. */
export function partsOf(outputs: readonly Output[], fieldNames: ReadonlyMap<string, string>): RecordParts {
  const [value, key, timestamp, headers] = PARTS.map(part => outputs.find(({ name }) => folded(name) === part))
  const fields = outputs.filter(({ name }) => !isPart(name))
  if (value !== undefined && fields.length > 0)
    throw refusal(
      `the column ${fields[0]!.name} beside the column value, which is the whole message`,
      'Leave it out. To write a field that is called value, say AS value_value.',
    )
  if (value === undefined && fields.length === 0) throw refusal('a query without a column for the message', 'Select some fields, or value.')
  const names = fields.map(({ name }) => fieldNames.get(folded(name)) ?? fieldName(name))
  const twice = names.find((name, at) => names.indexOf(name) < at)
  if (twice !== undefined) throw refusal(`two columns for the field ${twice}`, 'Rename one.')
  // The names of a struct must differ by more than case.
  const isStruct = new Set(names.map(folded)).size === names.length
  const members = fields
    .map(({ name, type }, at) => `${literal(names[at]!)}${isStruct ? ':' : ','} ${printable(identifier(name), type, 0)}`)
    .join(', ')
  return {
    value: value === undefined ? json(isStruct ? `{${members}}` : `json_object(${members})`) : bytesOf(identifier(value.name), value.type),
    key: key === undefined ? null : bytesOf(identifier(key.name), key.type),
    timestamp: timestamp === undefined ? null : millisOf(timestamp),
    headers: headers === undefined ? null : headersOf(headers),
    members: fields.map((output, at) => ({
      ...output,
      field: names[at]!,
      json: `coalesce(${json(printable(identifier(output.name), output.type, 0))}, 'null')`,
    })),
  }
}

/** `opaque` is set for JSON and bytes, and says whether the value is the element of a list. */
type TypeLeaf = Pick<Leaf, 'path' | 'hint'> & { readonly opaque?: 'value' | 'element' }

/** The values below a column, with the type hints that they need: JSON tells neither a decimal from a DOUBLE, nor a text from a date. */
export function leavesOf(type: DuckDBType, path: readonly string[], isElement = false): TypeLeaf[] {
  const opaque = isElement ? 'element' : 'value'
  if (type.alias === 'JSON') return [{ path, hint: null, opaque }]
  if (type.typeId === ids.LIST || type.typeId === ids.ARRAY) return leavesOf(type.valueType, path, true)
  if (type.typeId === ids.MAP) return [{ path, hint: 'map' }, ...leavesOf(type.valueType, [...path, '*'])]
  if (type.typeId === ids.STRUCT) return type.entryTypes.flatMap((entry, at) => leavesOf(entry, [...path, type.entryNames[at]!]))
  if (type.typeId === ids.DECIMAL) return [{ path, hint: `decimal(${type.width},${type.scale})` }]
  if (type.typeId === ids.BLOB) return [{ path, hint: 'base64', opaque }]
  if (TIMES.has(type.typeId) && type.typeId !== ids.TIMESTAMP_TZ) return [{ path, hint: 'timestamp' }]
  // The hint `text` would make a text of the whole list.
  return [{ path, hint: type.typeId === ids.VARCHAR && !isElement ? 'text' : null }]
}

function json(value: string): string {
  return `to_json(${value})::VARCHAR`
}

/** Returns SQL for the bytes of a key or value. Nested types yield JSON text instead of a BLOB, so that the caller can refuse NaN in it. */
function bytesOf(value: string, type: DuckDBType): string {
  if (type.typeId === ids.BLOB) return value
  const isNested = [ids.STRUCT, ids.LIST, ids.ARRAY, ids.MAP].includes(type.typeId)
  return isNested ? json(printable(value, type, 0)) : `encode((${printable(value, type, 0)})::VARCHAR)`
}

function millisOf({ name, type }: Output): string {
  // A time that keeps its nanoseconds is selected as text (`nanoseconds.ts`), so it is cast back.
  const time = TIMES.has(type.typeId) ? `${identifier(name)}::${type.toString()}` : identifier(name)
  if (TIMES.has(type.typeId) || type.typeId === ids.DATE)
    return `CASE WHEN isinf(${time}) THEN error('the timestamp is infinite') ELSE epoch_ms(${time}) END`
  if (INTEGERS.has(type.typeId) || type.typeId === ids.SQLNULL) return `${identifier(name)}::BIGINT`
  throw new SqlError(
    'invalid',
    `the column timestamp sets the time of the record, and cannot be ${type.toString()}`,
    'Cast it, or rename it with AS.',
  )
}

function headersOf({ name, type }: Output): string {
  const pairs = (list: string, value: DuckDBType): string =>
    `list_transform(${list}, lambda h: {'key': h['key']::VARCHAR, 'value': ${bytesOf("h['value']", value)}})`
  if (type.typeId === ids.MAP) return pairs(`map_entries(${identifier(name)})`, type.valueType)
  if (type.typeId === ids.LIST && type.valueType.typeId === ids.STRUCT && type.valueType.entryNames.join() === 'key,value')
    return pairs(identifier(name), type.valueType.entryTypes[1]!)
  // A bare NULL is an INTEGER.
  if (type.typeId === ids.SQLNULL || type.typeId === ids.INTEGER)
    return `${identifier(name)}::VARCHAR::STRUCT("key" VARCHAR, "value" BLOB)[]`
  const message = `the column headers sets the headers of the record, and cannot be ${type.toString()}`
  throw new SqlError('invalid', message, 'It takes a MAP, a list of structs with key and value, or NULL.')
}

/**
 * Wraps a value so that `to_json` prints it properly. Alone, it prints times without a T, bytes with escapes, and a FLOAT with the digits
 * of a DOUBLE.
 */
function printable(value: string, type: DuckDBType, depth: number): string {
  const item = `item${depth}`
  const inner = (of: string, innerType: DuckDBType): string => printable(of, innerType, depth + 1)
  if (TIMES.has(type.typeId)) return `replace(replace(${value}::VARCHAR, ' ', 'T'), '+00', 'Z')`
  if (type.typeId === ids.BLOB) return `to_base64(${value})`
  if (type.typeId === ids.FLOAT) return `${value}::VARCHAR::DOUBLE`
  if ((type.typeId === ids.LIST || type.typeId === ids.ARRAY) && inner(item, type.valueType) !== item)
    return `list_transform(${value}, lambda ${item}: ${inner(item, type.valueType)})`
  if (type.typeId === ids.MAP && inner(item, type.valueType) !== item)
    return `map(map_keys(${value}), list_transform(map_values(${value}), lambda ${item}: ${inner(item, type.valueType)}))`
  if (type.typeId !== ids.STRUCT || type.entryTypes.every(entry => inner(item, entry) === item)) return value
  if (type.entryNames[0] === '')
    return `CASE WHEN ${value} IS NOT NULL THEN row(${type.entryTypes.map((entry, at) => inner(`${value}[${at + 1}]`, entry)).join(', ')}) END`
  const entries = type.entryNames.map((name, at) => `${literal(name)}: ${inner(`${value}[${literal(name)}]`, type.entryTypes[at]!)}`)
  return `CASE WHEN ${value} IS NOT NULL THEN {${entries.join(', ')}} END`
}
