/**
 * Values of Delta columns, and the text of the primitive ones, like Spark's `to_json`: binary is base64, times are ISO 8601. Integers and
 * decimals keep all digits.
 *
 * Source: Delta PROTOCOL, "Schema Serialization Format".
 */
import { DataType, Vector } from 'apache-arrow'
import type { Data } from 'apache-arrow'
import { parsedDigits } from '../../values/decimal-type.ts'
import { decimalText } from '../../values/decimals.ts'
import type { SqlType } from '../../values/sql-types.ts'
import { ParquetFormatError } from '../errors.ts'
import { dateText, floatText, timeText, unscaledOf } from './scalar-text.ts'
import { VariantType, variantReader } from './variant-column.ts'
import { variantJson } from './variant.ts'
import type { Variant } from './variant.ts'

/** A column or a field of a struct, as the schema of the table declares it. */
export interface DeltaField {
  readonly name: string
  /** Name in the data files; differs from `name` with column mapping. */
  readonly physicalName: string
  /** The field id in the data files, if the table finds its columns by that (column mapping in mode `id`). */
  readonly id?: number
  readonly type: DeltaType
  /** In the table of a topic: the message field whose values this column holds, if the table's schema states one. */
  readonly owner?: string
  readonly sqlType?: SqlType
  /** Whether the schema records that this field's type, or a type inside its lists and maps, was widened. */
  readonly hasTypeChanges?: boolean
}

export type DeltaType =
  /** `integer`, `string`, `decimal(10,2)`, `variant` … A value is printed as the first of the `earlier` types that holds it exactly. */
  | { readonly kind: 'primitive'; readonly name: string; readonly earlier?: readonly EarlierType[] }
  | { readonly kind: 'struct'; readonly fields: readonly DeltaField[] }
  | { readonly kind: 'array'; readonly element: DeltaType }
  | { readonly kind: 'map'; readonly key: DeltaType; readonly value: DeltaType }

export type PrimitiveType = Extract<DeltaType, { kind: 'primitive' }>

/** A type that was widened. */
export interface EarlierType {
  readonly name: string
  /** Rows written while the column had this type have offsets below this one. */
  readonly below: number
}

/**
 * Maximum items in the lists and maps of one value. A run-length encoding of a few bytes can stand for more than a JavaScript array holds.
 */
const ITEMS_MAX = 2_000_000
const MICROS_OF_DAY = 86_400_000_000n

/**
 * Returns the function that reads the value of a row, from a column with the type of its table (`column-types.ts`). Unlike `Vector.get` it
 * returns timestamps as microseconds in a bigint, which a double cannot hold after the year 2255, text with a leading U+FEFF, and structs as
 * maps, because the proxies of the library hide fields that are named like their methods. It throws ParquetFormatError for too many items.
 */
export function cellReader(vector: Vector): (row: number) => unknown {
  const items = new ItemCount()
  const chunks = vector.data.map(data => ({ length: data.length, read: chunkReader(data, items) }))
  let at = 0
  let start = 0
  return row => {
    items.count = 0
    if (row < start) at = start = 0
    while (row >= start + chunks[at]!.length) start += chunks[at++]!.length
    return chunks[at]!.read(row - start)
  }
}

/** The items of the value that is being read. */
export class ItemCount {
  count = 0

  /** Returns `more`. Throws ParquetFormatError. */
  readonly add = (more: number): number => {
    if ((this.count += more) > ITEMS_MAX) throw new ParquetFormatError(`a value has more than ${ITEMS_MAX} items`)
    return more
  }
}

export function chunkReader(data: Data, items: ItemCount): (row: number) => unknown {
  const { type } = data
  const orNull = (read: (row: number) => unknown) => (row: number) => (data.getValid(row) ? read(row) : null)
  if (type instanceof VariantType) return orNull(variantReader(data, items.add))
  if (DataType.isTimestamp(type)) return orNull(row => (data.values as BigInt64Array)[row])
  if (DataType.isUtf8(type)) {
    const { buffer, byteOffset, length } = data.values as Uint8Array
    const bytes = Buffer.from(buffer, byteOffset, length)
    const offsets = data.valueOffsets as Int32Array
    return orNull(row => bytes.toString('utf8', offsets[row], offsets[row + 1]))
  }
  if (DataType.isStruct(type)) {
    const children = data.children.map(child => chunkReader(child, items))
    return orNull(row => type.children.reduce((map, { name }, i) => map.set(name, children[i]!(row)), new Map<string, unknown>()))
  }
  if (DataType.isList(type) || DataType.isMap(type)) {
    const offsets = data.valueOffsets as Int32Array
    const [first, second] = (DataType.isMap(type) ? data.children[0]! : data).children.map(child => chunkReader(child, items))
    const itemAt = second === undefined ? first! : (at: number) => [first!(at), second(at)]
    return orNull(row => {
      const list: unknown[] = []
      for (let at = offsets[row]!, end = at + items.add(offsets[row + 1]! - at); at < end; at++) list.push(itemAt(at))
      return list
    })
  }
  const vector = new Vector([data])
  return row => vector.get(row) as unknown
}

/** Returns the function that gives the JSON text of a value, as `cellReader` returns it. */
export function jsonText(type: PrimitiveType): (value: unknown) => string {
  const { name } = type
  const text = plainText(type)
  if (isNumeric(name)) {
    // JSON has no NaN and no infinity.
    return value => (typeof value === 'number' && !Number.isFinite(value) ? JSON.stringify(String(value)) : text(value))
  }
  return name === 'boolean' || name === 'variant' ? text : value => JSON.stringify(text(value))
}

function isNumeric(name: string): boolean {
  return /^(byte|short|integer|long|float|double|decimal\b.*)$/.test(name)
}

/** Returns a function that prints values as text without quotes, as needed for the keys of messages and of JSON objects. */
export function plainText({ name, earlier = [] }: PrimitiveType): (value: unknown) => string {
  return earlier.reduceRight((wider, narrow) => narrowText(narrow.name, name, wider), primitiveText(name))
}

/** Returns a function that prints a value of the type `wide` as `narrow` would, or with `wider` if `narrow` cannot hold it. */
function narrowText(narrow: string, wide: string, wider: (value: unknown) => string): (value: unknown) => string {
  if (narrow === 'float') return value => (Math.fround(value as number) === value ? floatText(value) : wider(value))
  if (narrow === 'date') return value => ((value as bigint) % MICROS_OF_DAY === 0n ? dateText((value as bigint) / 1000n) : wider(value))
  const decimal = parsedDigits(wide)
  if (decimal === null) return wider
  const scale = parsedDigits(narrow)?.scale ?? 0
  const factor = 10n ** BigInt(decimal.scale - scale)
  return value => {
    const unscaled = unscaledOf(value as Uint32Array)
    return unscaled % factor === 0n ? decimalText(unscaled / factor, scale) : wider(value)
  }
}

function primitiveText(name: string): (value: unknown) => string {
  const decimal = parsedDigits(name)
  if (decimal !== null) return value => decimalText(unscaledOf(value as Uint32Array), decimal.scale)
  switch (name) {
    case 'float':
      return value => floatText(value as number)
    case 'binary':
      return value => Buffer.from(value as Uint8Array).toString('base64')
    case 'date':
      return value => dateText(Number(value))
    case 'timestamp':
      return value => timeText(value as bigint, 'Z')
    case 'timestamp_ntz':
      return value => timeText(value as bigint, '')
    case 'variant':
      return value => variantJson(value as Variant)
    default:
      return String
  }
}
