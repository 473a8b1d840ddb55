/** Prints each row of a Parquet file as a JSON object. Numbers keep all digits, times are ISO 8601 in UTC, and bytes are Base64. */
import { DataType } from 'apache-arrow'
import type { Field } from 'apache-arrow'
import { readFooter } from '../../../storage/parquet/byte-source.ts'
import type { RangeReader } from '../../../storage/parquet/byte-source.ts'
import { cellReader } from '../../../storage/parquet/foreign/json-text.ts'
import { dateText, floatText, timeText, unscaledOf } from '../../../storage/parquet/foreign/scalar-text.ts'
import { SpanReader } from '../../../storage/parquet/foreign/span-reader.ts'
import { rowsWithin } from '../../../storage/parquet/foreign/table-file.ts'
import { elementName, schemaElement } from '../../../storage/parquet/format/footer.ts'
import type { ParquetFooter } from '../../../storage/parquet/format/footer.ts'
import { columnsWithIds, withElements } from '../../../storage/parquet/format/schema-edits.ts'
import { numberField, structField } from '../../../storage/parquet/format/thrift-compact.ts'
import { decimalText } from '../../../storage/values/decimals.ts'
import { invalid } from './refusal.ts'

/** Takes a value of `cellReader`. */
type Printer = (value: never) => string
/** The logical types that the Parquet library reads as plain bytes, by the names of their fields. */
type Annotations = ReadonlyMap<string, 'enum' | 'uuid' | 'variant'>

const DECODED_BYTES = 32 * 1024 * 1024
const DECODED_ROWS = 65_536
const YIELDED_ROWS = 1000
/** Members of `LogicalType` in parquet.thrift. ENUM has the same number in `ConvertedType`. */
const logicalTypes = [
  [4, 'enum'],
  [14, 'uuid'],
  [16, 'variant'],
] as const
/** By Arrow's `TimeUnit`. */
const NANOS_OF_UNIT = [1_000_000_000n, 1_000_000n, 1000n, 1n]

/** With `only`, it decodes all columns but prints just those, which is a quick check of the file. Throws ApiError and ParquetFormatError. */
export async function* parquetRows(file: RangeReader, only: readonly unknown[] | null): AsyncGenerator<Buffer[]> {
  const footer = await readFooter(file)
  const seen = new Set<string>()
  for (const { name } of columnsWithIds(footer))
    if (seen.size === seen.add(name).size) throw invalid(`the file has the duplicate column name ${name}`)
  const [spans, annotations] = [new SpanReader(file, footer), annotationsOf(footer)]
  for (const group of footer.rowGroups) {
    for (let start = 0; start < group.rows;) {
      const span = { start, count: Math.min(DECODED_ROWS, rowsWithin(group, DECODED_BYTES), group.rows - start) }
      const { vectors, count } = await spans.firstVectors(group, () => true, span, DECODED_BYTES)
      const members = Array.from(vectors, ([name, vector]) => {
        const [label, read, print] = [JSON.stringify(name), cellReader(vector), printerOf({ name, type: vector.type }, annotations)]
        return only?.includes(name) === false ? [] : [(row: number) => `${label}:${print(read(row) as never)}`]
      }).flat()
      const rowAt = (row: number): Buffer => Buffer.from(`{${joined(members, member => member(row))}}`)
      for (let at = 0; at < count; at += YIELDED_ROWS)
        yield Array.from({ length: Math.min(YIELDED_ROWS, count - at) }, (_, row) => rowAt(at + row))
      start += count
    }
  }
}

function annotationsOf(footer: ParquetFooter): Annotations {
  const annotations = new Map<string, (typeof logicalTypes)[number][1]>()
  withElements(footer, element => {
    const found = logicalTypes.find(([id]) => structField(element, schemaElement.logical)?.has(id) === true)?.[1]
    const annotation = numberField(element, schemaElement.converted) === logicalTypes[0][0] ? 'enum' : found
    if (annotation !== undefined) annotations.set(elementName(element), annotation)
    return element
  })
  return annotations
}

function printerOf(field: Pick<Field<DataType>, 'name' | 'type'>, annotations: Annotations): Printer {
  const print = valuePrinter(field, annotations)
  return value => (value === null ? 'null' : print(value))
}

function valuePrinter({ name, type }: Pick<Field<DataType>, 'name' | 'type'>, annotations: Annotations): Printer {
  const annotation = annotations.get(name)
  const fields: readonly Field<DataType>[] = (DataType.isMap(type) ? type.children[0]!.type : type).children ?? []
  const inner = fields.map(field => printerOf(field, annotations))
  const labels = fields.map(field => `${JSON.stringify(field.name)}:`)
  if (DataType.isUtf8(type)) return JSON.stringify
  if (DataType.isInt(type) || DataType.isBool(type) || DataType.isNull(type)) return String
  if (DataType.isFloat(type))
    return (value: number) => numberText(value, type.ArrayType === Float64Array ? String(value) : floatText(value))
  if (DataType.isDecimal(type)) return (value: Uint32Array) => decimalText(unscaledOf(value), type.scale)
  if (DataType.isDate(type)) return (value: number) => `"${dateText(value)}"`
  if (DataType.isTimestamp(type)) return (value: bigint) => `"${nanosText(value * NANOS_OF_UNIT[type.unit]!)}Z"`
  if (DataType.isTime(type)) return (value: bigint | number) => `"${nanosText(BigInt(value) * NANOS_OF_UNIT[type.unit]!).slice(11)}"`
  if (DataType.isBinary(type) || DataType.isFixedSizeBinary(type)) return (value: Uint8Array) => bytesText(Buffer.from(value), annotation)
  if (DataType.isList(type)) return (value: never[]) => `[${joined(value, inner[0]!)}]`
  if (DataType.isMap(type))
    return (value: [never, never][]) => `{${joined(value, ([key, item]) => `${asName(inner[0]!(key))}:${inner[1]!(item)}`)}}`
  if (DataType.isStruct(type) && annotation !== 'variant')
    return (value: Map<string, never>) => `{${joined(fields, (field, at) => labels[at]! + inner[at]!(value.get(field.name)!))}}`
  throw invalid(`the column ${name} has the unsupported type ${annotation ?? type[Symbol.toStringTag]}`)
}

/** Quicker than `map` and `join`. */
function joined<T>(items: readonly T[], print: (item: T, at: number) => string): string {
  let text = ''
  for (let at = 0; at < items.length; at++) text += at === 0 ? print(items[at]!, at) : `,${print(items[at]!, at)}`
  return text
}

/** A whole number gets a fraction, so that its column is a DOUBLE whatever the values of a file are. */
function numberText(value: number, text: string): string {
  return !Number.isFinite(value) ? `"${value}"` : /[.e]/.test(text) ? text : `${text}.0`
}

function nanosText(time: bigint): string {
  const nanos = ((time % 1000n) + 1000n) % 1000n
  const text = timeText((time - nanos) / 1000n, '')
  return nanos === 0n ? text : text.padEnd('2026-01-01T00:00:00.000000'.length, '0') + String(nanos).padStart(3, '0')
}

function bytesText(bytes: Buffer, annotation: string | undefined): string {
  if (annotation === 'uuid' && bytes.length === 16) return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})(.*)/, '"$1-$2-$3-$4-$5"')
  return JSON.stringify(bytes.toString(annotation === 'enum' ? 'utf8' : 'base64'))
}

function asName(json: string): string {
  return json.startsWith('"') ? json : JSON.stringify(json)
}
