/**
 * Gets columns out of the Parquet library as Spark reads them. The library reads INT96 as nanoseconds, which wrap around outside of the years
 * 1677 to 2262, and refuses text that is not UTF-8; Arrow drops a U+FEFF at the start of a name. So such leaves are declared as plain bytes
 * and are converted here, and such names are escaped.
 */
import { isUtf8 } from 'node:buffer'
import { DataType, Field, List, Map_, Struct, TimestampMicrosecond, Uint16, Utf8, Vector, makeData, tableFromIPC } from 'apache-arrow'
import type { Data } from 'apache-arrow'
import { messageOf } from '../../tasks/message-of.ts'
import { ParquetFormatError } from '../errors.ts'
import { binary, physical } from '../format/footer-structs.ts'
import { elementName, schemaElement } from '../format/footer.ts'
import type { ParquetFooter } from '../format/footer.ts'
import { withElements } from '../format/schema-edits.ts'
import { i32Field, numberField, patched, structField } from '../format/thrift-compact.ts'
import type { ThriftStruct } from '../format/thrift-compact.ts'
import type { LegacyCalendar } from './legacy-calendar.ts'
import { parquetLibrary } from '../library-on-demand.ts'
import type { RowSpan } from '../parquet-library.ts'
import { release } from '../release.ts'

const ESCAPE = '\u0001'
const FIXED_LENGTH_BYTES = 7
const TYPE_LENGTH = 2
const INT96_BYTES = 12
const JULIAN_DAY_OF_EPOCH = 2_440_588
const convertedUtf8 = 0
const logicalString = 1
const logicalVariant = 16

/** What the bytes of a leaf stand for; null if the library reads the leaf as it is. */
type Disguise = 'text' | 'int96' | null

/** An INT96 time with all its digits: a struct of `micros`, a timestamp, and the `nanos` that remain. */
export class PreciseTime extends Struct {}

export interface Exactness {
  readonly calendar: LegacyCalendar
  /** Whether INT96 times that have nanoseconds become `PreciseTime`. Otherwise they are cut, as in Spark. */
  readonly keepsNanos: boolean
}

/**
 * Decodes rows of the file that `excerpt` builds; it must pass the footer of that file through `edit`. Returns columns by name. Throws
 * ParquetFormatError.
 */
export function exactVectors(
  excerpt: (edit: (footer: ParquetFooter) => ParquetFooter) => Uint8Array,
  span: RowSpan,
  exactness: Exactness,
): ReadonlyMap<string, Vector> {
  const leaves: Disguise[] = []
  const file = excerpt(footer => withElements(footer, element => disguised(element, leaves)))
  const ipc = parquetLibrary().readTable(file, span)
  release(file)
  let batches
  try {
    batches = tableFromIPC(ipc).batches
  } catch (cause) {
    throw new ParquetFormatError(`a column has an unsupported type: ${messageOf(cause)}`, { cause })
  }
  const [batch] = batches
  if (batch?.numRows !== span.count) throw new ParquetFormatError('a row group has fewer rows than the footer says')
  const { type, children } = restored(batch.data, leaves.values(), exactness) as Data<Struct>
  return new Map(type.children.map(({ name }, i) => [name, new Vector([children[i]!])]))
}

/**
 * Returns a schema element with its name escaped, and with text or INT96 declared as plain bytes. For a leaf, appends its disguise to
 * `leaves`.
 */
function disguised(element: ThriftStruct, leaves: Disguise[]): ThriftStruct {
  const name = elementName(element)
  const named =
    name.startsWith('\uFEFF') || name.startsWith(ESCAPE) ? patched(element, { [schemaElement.name]: binary(ESCAPE + name) }) : element
  const logical = structField(element, schemaElement.logical)
  // The schema of the table says which groups are variants.
  if ((numberField(element, schemaElement.children) ?? 0) > 0)
    return logical?.has(logicalVariant) === true ? patched(named, { [schemaElement.logical]: null }) : named
  const type = numberField(element, schemaElement.type)
  const isText = numberField(element, schemaElement.converted) === convertedUtf8 || logical?.has(logicalString)
  const disguise = type === physical.int96 ? 'int96' : type === physical.byteArray && isText === true ? 'text' : null
  leaves.push(disguise)
  if (disguise === null) return named
  const fixed = { [schemaElement.type]: i32Field(FIXED_LENGTH_BYTES), [TYPE_LENGTH]: i32Field(INT96_BYTES) }
  return patched(named, { [schemaElement.converted]: null, [schemaElement.logical]: null, ...(disguise === 'int96' && fixed) })
}

/** Undoes `disguised` on decoded data. `leaves` is consumed in order, because Arrow keeps the leaves in the order of the file. */
function restored(data: Data, leaves: Iterator<Disguise, undefined>, exactness: Exactness): Data {
  if (data.children.length === 0 && !DataType.isStruct(data.type)) {
    const disguise = leaves.next().value
    if (disguise === 'text' && DataType.isBinary(data.type)) return asText(data)
    const leaf = disguise === 'int96' && DataType.isFixedSizeBinary(data.type) ? int96AsMicros(data) : data
    exactness.calendar.rebase(leaf, disguise === 'int96')
    return leaf !== data && exactness.keepsNanos ? withNanos(leaf, data) : leaf
  }
  const children = data.children.map(child => restored(child, leaves, exactness))
  const fields = (data.type.children as readonly Field[]).map(
    ({ name, nullable, metadata }, i) => new Field(name.startsWith(ESCAPE) ? name.slice(1) : name, children[i]!.type, nullable, metadata),
  )
  return withChildren(data, fields, children)
}

/** A struct, list or map with other children. */
export function withChildren(data: Data, fields: Field[], children: Data[]): Data {
  const type = DataType.isMap(data.type)
    ? new Map_(fields[0]!, false)
    : DataType.isList(data.type)
      ? new List(fields[0]!)
      : new Struct(fields)
  return data.clone<DataType>(type, data.offset, data.length, data.nullCount, data.buffers, children)
}

/** Byte strings as text. Bytes that are not UTF-8 become U+FFFD. */
export function asText(data: Data): Data {
  const { length, nullBitmap, nullCount } = data
  const offsets = data.valueOffsets as Int32Array
  const values = data.values as Uint8Array
  let isValid = isUtf8(values.subarray(0, offsets[length]))
  for (let row = 0; row < length && isValid; row++) isValid = offsets[row] === offsets[length] || (values[offsets[row]!]! & 0xc0) !== 0x80
  if (isValid) return makeData({ type: new Utf8(), length, nullBitmap, nullCount, valueOffsets: offsets, data: values })
  const bytes = Buffer.from(values.buffer, values.byteOffset, values.length)
  return textData(data, row => bytes.toString('utf8', offsets[row], offsets[row + 1]))
}

/** An array of text with the length and the nulls of `like`. */
export function textData(like: Data, textAt: (row: number) => string): Data {
  const { length, nullBitmap, nullCount } = like
  const texts = Array.from({ length }, (_, row) => (like.getValid(row) ? textAt(row) : ''))
  const valueOffsets = new Int32Array(length + 1)
  for (const [row, text] of texts.entries()) valueOffsets[row + 1] = valueOffsets[row]! + Buffer.byteLength(text)
  return makeData({ type: new Utf8(), length, nullBitmap, nullCount, valueOffsets, data: Buffer.from(texts.join('')) })
}

/** Each value has the nanoseconds of the day, and the Julian day. */
function int96AsMicros({ length, nullBitmap, nullCount, values }: Data): Data {
  const bytes = values as Uint8Array
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const micros = new BigInt64Array(length)
  for (let row = 0, at = 0; row < length; row++, at += INT96_BYTES)
    micros[row] = BigInt(view.getInt32(at + 8, true) - JULIAN_DAY_OF_EPOCH) * 86_400_000_000n + view.getBigInt64(at, true) / 1000n
  return makeData({ type: new TimestampMicrosecond('UTC'), length, nullBitmap, nullCount, data: micros })
}

function withNanos(micros: Data, { length, nullBitmap, nullCount, values }: Data): Data {
  const bytes = values as Uint8Array
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const rests = new Uint16Array(length).map((_, row) => Number(view.getBigInt64(row * INT96_BYTES, true) % 1000n))
  if (rests.every(rest => rest === 0)) return micros
  const nanos = makeData({ type: new Uint16(), length, data: rests })
  const type = new PreciseTime([new Field('micros', micros.type, true), new Field('nanos', nanos.type)])
  return makeData({ type, length, nullBitmap, nullCount, children: [micros, nanos] })
}
