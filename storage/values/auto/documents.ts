/** The decoders of JSON for the format `auto`. */
import type { FieldNode } from '../field-node.ts'
import { EnvelopeReader } from '../json-forms/envelopes.ts'
import type { Hint } from '../json-forms/hints.ts'
import type { ValueSchema } from '../schema-growth.ts'
import type { Decoder } from '../schema/schema-dispatch.ts'
import type { TypedColumns } from '../typed-columns.ts'

/** Returns the decoder of JSON values. `declared` is the Kafka Connect schema of the documents, if known. */
export function valueDocuments(schema: ValueSchema, columns: TypedColumns, hints: readonly Hint[], declared?: object): Decoder {
  const documents = new EnvelopeReader(schema, columns, { hints, isAuto: true }, declared)
  return (bytes, start, body, end, row) => documents.read(bytes, start, body, end, row)
}

/** Returns the decoder of JSON keys. `parentOf` returns the struct that holds the keys' columns, or null if there is none. */
export function keyDocuments(schema: ValueSchema, columns: TypedColumns, parentOf: () => FieldNode | null, declared?: object): Decoder {
  let documents: EnvelopeReader | undefined
  return (bytes, _start, body, end, row) => {
    const parent = parentOf()
    if (parent === null) return null
    return (documents ??= new EnvelopeReader(schema, columns, { hints: [], isAuto: true, parent }, declared)).fill(bytes, body, end, row)
  }
}
