/**
 * What the footer of a Parquet file says beyond the types that the Parquet library decodes.
 *
 * Sources: Parquet format, "Logical Types"; pandas' developer guide, "Storing pandas DataFrame objects in Apache Parquet format".
 */
import { DataType, Message, TimeUnit } from 'apache-arrow'
import type { Field, Schema } from 'apache-arrow'
import { isLeaf } from '../../../storage/parquet/format/footer-structs.ts'
import { fileMetaData, keyValueOf, schemaElement, topLevelColumns } from '../../../storage/parquet/format/footer.ts'
import type { ParquetFooter } from '../../../storage/parquet/format/footer.ts'
import { withElements } from '../../../storage/parquet/format/schema-edits.ts'
import { numberField, patched, structField, structList } from '../../../storage/parquet/format/thrift-compact.ts'
import type { ThriftStruct } from '../../../storage/parquet/format/thrift-compact.ts'
import { messageOf } from '../../../storage/tasks/message-of.ts'
import { invalid } from './refusal.ts'

/** What the numbers or bytes of a leaf mean. */
export type Annotation =
  | { readonly kind: 'enum' | 'uuid' | 'interval' | 'months' | 'int128' | 'uint128' | 'local' }
  | { readonly kind: 'duration'; readonly unit: TimeUnit }
  | { readonly kind: 'period'; readonly frequency: string }
  | null

/** An index of pandas that counts the rows, and is stored only in the footer. */
export interface RangeIndex {
  readonly name: string
  readonly start: bigint
  readonly step: bigint
}

type SparkType =
  | string
  | { fields?: { type: SparkType }[]; elementType?: SparkType; keyType?: SparkType; valueType?: SparkType; sqlType?: SparkType }

/** Members of `LogicalType` and of `ConvertedType` in parquet.thrift. */
const logical = { enum: 4, uuid: 14, variant: 16 } as const
const converted = { enum: 4, interval: 21 } as const

/** Returns one annotation for each leaf, in the order of the file. Throws ApiError. */
export function annotationsOf(footer: ParquetFooter): Annotation[] {
  const elements = structList(footer.metadata, fileMetaData.schema)
  for (const { name, from, to } of topLevelColumns(elements))
    if (elements.slice(from, to).some(element => hasLogicalType(element, logical.variant)))
      throw invalid(`the column ${name} has the unsupported type variant`, 'Cast it to JSON text when you write the file.')
  const own = elements.slice(1).filter(isLeaf).map(ofElement)
  const stated = [noteIn(footer, 'ARROW:schema', ofArrow), noteIn(footer, 'org.apache.spark.sql.parquet.row.metadata', ofSpark)]
  // A program that rewrites a file with other columns may copy these keys unchanged.
  const fitting = stated.find(leaves => leaves?.length === own.length)
  return own.map((annotation, at) => annotation ?? fitting?.[at] ?? null)
}

/** Declares intervals as plain bytes, because the library drops their months. */
export function withPlainIntervals(footer: ParquetFooter): ParquetFooter {
  return withElements(footer, element =>
    ofElement(element)?.kind === 'interval' ? patched(element, { [schemaElement.converted]: null }) : element,
  )
}

/** Returns null unless the index has a name. Like pandas, it ignores an index of another length than the file. Throws ApiError. */
export function rangeIndexOf(footer: ParquetFooter): RangeIndex | null {
  return noteIn(footer, 'pandas', text => {
    const exact = (_: string, value: unknown, { source }: { source?: string } = {}): unknown =>
      typeof value === 'number' && /^-?\d+$/.test(source!) ? BigInt(source!) : value
    type Index = Omit<RangeIndex, 'name'> & { kind?: string; name: string | bigint | null; stop: bigint }
    const index = (JSON.parse(text, exact) as { index_columns?: Index[] }).index_columns?.find(({ kind }) => kind === 'range')
    if (index?.name == null || footer.columns.includes(String(index.name))) return null
    const { name, start, stop, step } = index
    return Math.ceil(Number(stop - start) / Number(step)) === footer.rows ? { name: String(name), start, step } : null
  })
}

function noteIn<T>(footer: ParquetFooter, key: string, parse: (text: string) => T): T | null {
  const text = keyValueOf(footer, key)
  try {
    return text === null ? null : parse(text)
  } catch (error) {
    throw invalid(`the types in the key ${key} of the footer cannot be read: ${messageOf(error)}`, 'Write the file without that key.')
  }
}

function hasLogicalType(element: ThriftStruct, id: number): boolean {
  return structField(element, schemaElement.logical)?.has(id) === true
}

function ofElement(element: ThriftStruct): Annotation {
  const old = numberField(element, schemaElement.converted)
  if (old === converted.enum || hasLogicalType(element, logical.enum)) return { kind: 'enum' }
  return old === converted.interval ? { kind: 'interval' } : hasLogicalType(element, logical.uuid) ? { kind: 'uuid' } : null
}

function ofArrow(base64: string): Annotation[] {
  const bytes = Buffer.from(base64, 'base64')
  // The length of the message precedes it, and since Arrow 0.15 a marker too.
  const schema = Message.decode(bytes.subarray(bytes.readInt32LE(0) === -1 ? 8 : 4)).header() as Schema
  return schema.fields.flatMap(ofArrowField)
}

function ofArrowField({ type: stored, metadata }: Field<DataType>): Annotation[] {
  const type = DataType.isDictionary(stored) ? (stored.dictionary as DataType) : stored
  if (type.children?.length > 0) return type.children.flatMap(ofArrowField)
  if (metadata.get('ARROW:extension:name') === 'pandas.period')
    return [{ kind: 'period', frequency: (JSON.parse(metadata.get('ARROW:extension:metadata')!) as { freq: string }).freq }]
  if (DataType.isDuration(type)) return [{ kind: 'duration', unit: type.unit }]
  if (DataType.isInt(type) && type.bitWidth > 64) return [{ kind: type.isSigned ? 'int128' : 'uint128' }]
  return [DataType.isTimestamp(type) && !type.timezone ? { kind: 'local' } : null]
}

function ofSpark(json: string): Annotation[] {
  const leavesOf = (type: SparkType | undefined): Annotation[] => {
    if (type === undefined) return []
    if (typeof type !== 'string')
      return [...(type.fields ?? []).map(field => field.type), type.elementType, type.keyType, type.valueType, type.sqlType].flatMap(
        leavesOf,
      )
    if (/^interval (year|month)/.test(type)) return [{ kind: 'months' }]
    return [type.startsWith('interval ') ? { kind: 'duration', unit: TimeUnit.MICROSECOND } : null]
  }
  return leavesOf(JSON.parse(json) as SparkType)
}
