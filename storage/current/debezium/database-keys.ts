/** The keys of a database's changes. Their bytes include a schema or its id, which can change while the key stays the same. */
import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { levelAt } from '../../values/leaf-column.ts'
import { hasBytes, idEnd } from '../../values/schema/schema-ids.ts'
import { isInKeyStruct } from '../../values/value-fields.ts'
import type { BytesView } from '../../parquet/arrow-views.ts'
import { lengthAt } from '../../parquet/row-view.ts'
import type { RowView } from '../../parquet/row-view.ts'

const SCHEMA_START = Buffer.from('{"schema":')
const PAYLOAD_NAME = Buffer.from(',"payload":')
const DATABASE_KEY_NAME = Buffer.from('.Key"},"payload":')
/** Kafka Connect's `LongConverter` writes a number as 8 bytes, which can look like a schema id followed by a short key. */
export const LONG_BYTES = 8
const DEBEZIUM = Buffer.from('__debezium.')
/** Debezium sends a change of a row's key as a delete and an insert. The insert has the header `OLD_KEY`, and the delete `NEW_KEY`. */
export const [OLD_KEY, NEW_KEY] = ['oldkey', 'newkey'].map(name => Buffer.from(`__debezium.${name}`)) as [Buffer, Buffer]
/** A longer key is replaced by its beginning and a hash. */
const KEY_BYTES_MAX = 120
const HASH_BYTES = 32
const VARINT_BYTES_MAX = 12

/**
 * How the keys of a topic are compared. `isDatabase`: the records are the changes of a database, so the schema or schema id in a key is
 * ignored. `keysHaveIds`: keys of 8 bytes begin with a schema id too.
 */
export interface KeyRule {
  readonly isDatabase: boolean
  readonly keysHaveIds: boolean
}

/**
 * Returns a Latin-1 string that identifies a key across all partitions. Close numbers get close strings, so that new rows share a file: the
 * length comes first, and the bytes of a short key are reversed, because Avro and Protobuf write the lowest digits first.
 */
export function identityOf(key: Buffer, { isDatabase, keysHaveIds }: KeyRule): string {
  const { start, end } = isDatabase ? valueIn(key, keysHaveIds || key.length !== LONG_BYTES) : { start: 0, end: key.length }
  const hasId = start > 0 && end === key.length
  let text = key.toString('latin1', start, Math.min(end, start + KEY_BYTES_MAX))
  if (end - start > KEY_BYTES_MAX) text = text.slice(0, -HASH_BYTES) + hash('sha256', key.subarray(start, end), 'buffer').toString('latin1')
  else if (hasId && text.length <= VARINT_BYTES_MAX) text = String.fromCharCode(...new Uint8Array(key.subarray(start, end)).toReversed())
  const head = String.fromCharCode(Math.min(end - start, KEY_BYTES_MAX + 1) + (hasId ? 128 : 0))
  return head + text
}

/** The byte range of a key without its schema or schema id. Avro and Protobuf write INT and BIGINT alike. */
export function valueIn(key: Buffer, mayHaveId: boolean): { readonly start: number; readonly end: number } {
  const name = startsWithSchema(key) ? key.indexOf(PAYLOAD_NAME) : -1
  if (name >= 0) return { start: name + PAYLOAD_NAME.length, end: key.length - 1 }
  return { start: mayHaveId ? Math.max(0, idEnd(key, 0, key.length)) : 0, end: key.length }
}

/** A checksum of the schema of a key, or of its id; 0 if it has neither. */
export function keySchemaOf(key: Buffer, keysHaveIds: boolean): number {
  const { start } = valueIn(key, keysHaveIds || key.length !== LONG_BYTES)
  return start === 0 ? 0 : crc32(key.subarray(0, start))
}

/** Whether the key has the schema that Debezium gives to keys. Flattened events have no other sign. */
function isDatabaseKey(view: RowView, row: number): boolean {
  const { key } = view
  if (lengthAt(key, row) <= DATABASE_KEY_NAME.length || key!.bytes[key!.offsets[row]!] !== SCHEMA_START[0]) return false
  const bytes = keyAt(view, row)!
  return startsWithSchema(bytes) && bytes.includes(DATABASE_KEY_NAME)
}

/** Whether the key or a header shows that a row is a change of a database. Its value may show it too, but is not examined here. */
export function hasSignOfDatabase(view: RowView, row: number): boolean {
  return isDatabaseKey(view, row) || headerAt(view, row, DEBEZIUM) !== null
}

export function keyAt({ key }: RowView, row: number): Buffer | null {
  const length = lengthAt(key, row)
  return length < 0 ? null : Buffer.from(key!.bytes.buffer, key!.bytes.byteOffset + key!.offsets[row]!, length)
}

function startsWithSchema(key: Buffer): boolean {
  return key.length > SCHEMA_START.length && SCHEMA_START.compare(key, 0, SCHEMA_START.length) === 0
}

export function hasSchemaId(key: Buffer, { typed }: RowView, row: number): boolean {
  if (idEnd(key, 0, key.length) < 0) return false
  if (key.length !== LONG_BYTES) return true
  return typed?.leaves.some(leaf => isInKeyStruct(leaf.path) && leaf.repeats === null && levelAt(leaf, typed.from + row) > 0) ?? false
}

/** The value of the first header whose name begins with `name`. */
export function headerAt({ headers, headerKey, headerValue }: RowView, row: number, name: Buffer): Buffer | null {
  if (headers === null || headerKey === null) return null
  for (let at = headers.offsets[row]!; at < headers.offsets[row + 1]!; at++) {
    const start = headerKey.offsets[at]!
    if (lengthAt(headerKey, at) >= name.length && hasBytes(headerKey.bytes, start, start + name.length, name))
      return bytesAt(headerValue, at)
  }
  return null
}

function bytesAt(column: BytesView | null, at: number): Buffer {
  const length = lengthAt(column, at)
  return length < 0 ? Buffer.alloc(0) : Buffer.from(column!.bytes.buffer, column!.bytes.byteOffset + column!.offsets[at]!, length)
}
