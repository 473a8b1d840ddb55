/** Tells the plain JSON among the values of records from what has a schema. */
import type { RecordCursor } from '../../../../../protocol/records/record.ts'
import { declarationOf } from '../../../../../storage/values/json-forms/connect-schema.ts'
import { placesOf } from '../../../../../storage/values/json-forms/envelopes.ts'
import { braceOpen, skipPrelude, skipSpace, skipValue } from '../../../../../storage/values/json/json-syntax.ts'
import { foundNumber } from '../../../../../storage/values/json/json-numbers.ts'
import { jsonOrUndefined } from '../../../../../storage/json/json-or-undefined.ts'
import { findHeader, idEnd, idHeaders, refAt } from '../../../../../storage/values/schema/schema-ids.ts'
import type { Span } from '../../../../../storage/values/schema/schema-ids.ts'
import type { ValueOptions } from '../../../../../storage/values/value-encoder.ts'

const number = foundNumber()
const header: Span = { start: -1, end: -1 }

/**
 * Returns where the JSON of a record begins, or the range of the `payload` of a Kafka Connect envelope, or, if the value must be printed as
 * JSON first, a name for its schema. `envelopes` caches whether a text is a Kafka Connect schema.
 */
export function locate(
  record: RecordCursor,
  { schemas, subject }: Pick<ValueOptions, 'schemas' | 'subject'>,
  envelopes: Map<string, boolean>,
): number | readonly [number, number] | string {
  const { bytes, valueStart: start, valueEnd: end } = record
  findHeader(record, idHeaders.value, header)
  const inHeader = header.start >= 0 && idEnd(bytes, header.start, header.end) >= 0
  const body = inHeader ? start : Math.max(start, idEnd(bytes, start, end))
  const ref = inHeader ? refAt(bytes, header.start) : body > start ? refAt(bytes, start) : null
  const open = skipPrelude(bytes, body, end)
  const hasSchema =
    ref === null
      ? subject !== undefined && skipSpace(bytes, skipValue(bytes, open, end, number, 0), end) !== end
      : typeof schemas?.byRef.get(ref) !== 'string' || schemas.connect?.has(ref) === true
  if (hasSchema || open >= end || bytes[open] !== braceOpen) return String(ref)
  const places = placesOf(bytes, open, end)
  if (places === null) return open
  const [schema, payload] = places
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, end).toString('utf8', ...schema)
  if (text === 'null' && bytes[payload[0]] === braceOpen) return payload
  if (!envelopes.has(text)) envelopes.set(text, text === 'null' || declarationOf(jsonOrUndefined(text), [], '', 0) !== null)
  return envelopes.get(text)! ? `envelope ${text}` : open
}
