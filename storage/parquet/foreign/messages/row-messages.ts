/** Values and keys of appended rows as a serializer writes them with a schema (docs/internals/adr/0008-other-writers.md). */
import type { Vector } from 'apache-arrow'
import { checkValue } from '../../../values/layout/layout-reader.ts'
import type { Layout } from '../../../values/layout/layout.ts'
import type { BytesView } from '../../arrow-views.ts'
import { NotMergeableError } from '../../errors.ts'
import { lengthAt } from '../../row-view.ts'
import type { RowView } from '../../row-view.ts'
import { bytesOf, jsonPrinter } from '../cell-printers.ts'
import { cellReader } from '../json-text.ts'
import type { DeltaField, DeltaType } from '../json-text.ts'
import { AvroMessages } from './avro-message.ts'
import { MisfitError } from './cells.ts'
import type { Cell } from './cells.ts'
import { MessageBytes } from './message-bytes.ts'
import { ProtobufMessages } from './protobuf-message.ts'

export interface MessageSchema {
  /** For Protobuf, the root of the layout is the message type. `none`: the subject has no usable schema, so no row fits. */
  readonly schema: Layout | 'json' | 'none'
  /** The id of the schema and the message indexes; empty for a topic whose messages have none. */
  readonly prefix: Uint8Array
}

/** The struct column from which new rows without a `key` take their key. */
export interface KeyFields {
  readonly field: DeltaField
  /** Null for JSON without an id. */
  readonly schema: MessageSchema | null
}

/** Limit on the total size of the messages of rows that are decoded together. Defaults can make messages far larger than their rows. */
const BYTES_MAX = 512 * 1024 * 1024

type BinarySchema = MessageSchema & { readonly schema: Layout | 'none' }

export class RowMessages {
  readonly #schema: BinarySchema
  readonly #out = new MessageBytes()
  readonly #format: { write(row: Cell): void } | null = null
  #bytes = 0

  constructor(schema: BinarySchema) {
    this.#schema = schema
    const layout = schema.schema
    if (layout !== 'none')
      this.#format = layout.format === 'avro' ? new AvroMessages(layout, this.#out) : new ProtobufMessages(layout, this.#out)
  }

  /** Returns the message for a struct of columns. Throws NotMergeableError, as when that does not fit the schema. */
  of(row: Cell): Uint8Array {
    const { schema, prefix } = this.#schema
    const out = this.#out
    out.restart()
    try {
      if (this.#format === null) throw new MisfitError('the subject of the topic has no usable schema')
      out.put(prefix)
      this.#format.write(row)
      if (typeof schema !== 'string' && checkValue(schema, out.bytes, prefix.length, out.used) !== null)
        throw new MisfitError('a BINARY column has no value of its field, or the message has too many values')
    } catch (error) {
      if (!(error instanceof MisfitError)) throw error
      const reason = error.path.length === 0 ? error.message : `${error.path.join('.').slice(0, 500)}: ${error.message}`
      throw new NotMergeableError(`a row does not fit the schema (${reason}); update or delete it`)
    }
    if ((this.#bytes += out.used) > BYTES_MAX) throw new NotMergeableError('the messages of the rows are far larger than their columns')
    return Buffer.from(out.bytes.subarray(0, out.used))
  }
}

/** The function that returns the columns of a row as a struct, or null if all are null. */
export function structsOf(fields: readonly DeltaField[], vectors: ReadonlyMap<string, Vector>): (row: number) => Cell | null {
  const type: DeltaType = { kind: 'struct', fields }
  const columns = fields.flatMap(({ physicalName: name }) => (vectors.has(name) ? [{ name, at: cellReader(vectors.get(name)!) }] : []))
  return row => {
    const value = new Map<string, unknown>()
    for (const { name, at } of columns) {
      const cell = at(row)
      if (cell !== null) value.set(name, cell)
    }
    return value.size === 0 ? null : { type, value }
  }
}

/** Returns the view with keys serialized from the key fields for rows that have no key. Throws NotMergeableError. */
export function withKeys(view: RowView, key: KeyFields | undefined, vectors: ReadonlyMap<string, Vector>): RowView {
  const vector = key && vectors.get(key.field.physicalName)
  if (key === undefined || vector === undefined) return view
  const { type } = key.field
  const cellAt = cellReader(vector)
  const jsonAt = bytesOf(jsonPrinter(vector.data[0]!, type))
  const { schema, prefix } = key.schema ?? { schema: 'json', prefix: new Uint8Array(0) }
  const messages = schema === 'json' ? null : new RowMessages({ schema, prefix })
  let bytes = 0
  const keyAt = (row: number): Uint8Array | null => {
    if (lengthAt(view.key, row) >= 0) return view.key!.bytes.subarray(view.key!.offsets[row], view.key!.offsets[row + 1])
    const json = jsonAt(row)
    // Some programs write a struct of nulls for a column that an INSERT leaves out.
    if (json === null || json.length === '{}'.length) return null
    if (messages !== null) return messages.of({ type, value: cellAt(row) })
    if ((bytes += json.length) > BYTES_MAX) throw new NotMergeableError('the keys of the rows are far larger than their columns')
    return Buffer.concat([prefix, json])
  }
  return { ...view, key: bytesView(Array.from({ length: view.rows }, (_, row) => keyAt(row))) }
}

function bytesView(values: readonly (Uint8Array | null)[]): BytesView {
  const offsets = new Int32Array(values.length + 1)
  const bits = new Uint8Array((values.length + 7) >> 3)
  for (const [row, value] of values.entries()) {
    offsets[row + 1] = offsets[row]! + (value?.length ?? 0)
    if (value !== null) bits[row >> 3]! |= 1 << (row & 7)
  }
  const bytes = Buffer.concat(values.filter(value => value !== null))
  return { kind: 'bytes', length: values.length, validity: { bits, from: 0 }, offsets, bytes }
}
