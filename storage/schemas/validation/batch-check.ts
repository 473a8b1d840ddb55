/** Checks the values of a batch against their schemas. It runs in a thread, which caches the compiled form of each schema. */
import { CODEC_NONE, attributes, codecOf } from '../../../protocol/records/batch.ts'
import { DECOMPRESSED_BYTES_MAX_DEFAULT, freeDecompressed } from '../../../protocol/records/compression.ts'
import { RecordCursor } from '../../../protocol/records/record.ts'
import { checkValue } from '../../values/layout/layout-reader.ts'
import type { Layout } from '../../values/layout/layout.ts'
import { SchemaDispatch, wantedOf } from '../../values/schema/schema-dispatch.ts'
import type { Decoder } from '../../values/schema/schema-dispatch.ts'
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import type { AsBytesReason } from '../../values/as-bytes-reasons.ts'
import { jsonValidator } from '../formats/json-schema/json-validator.ts'
import type { JsonValidator } from '../formats/json-schema/json-validator.ts'
import { layoutOf } from '../formats/layouts.ts'
import { SchemaCache } from '../schema-cache.ts'
import { lengthOf } from '../schema-lookup.ts'
import type { SchemaSource } from '../schema-lookup.ts'
import type { BatchCheck, BatchFindings, InvalidRecord } from './batch-job.ts'

/** Most records that a refusal names. */
const INVALID_MAX = 1000
const PROBLEM_LENGTH_MAX = 200

/** A string says why the schema cannot be used. */
type Compiled = Layout | JsonValidator | string

const compiled = new SchemaCache<SchemaRef, Compiled>({ count: 1000, length: 16 * 1024 * 1024 })
const utf8 = new TextDecoder('utf-8', { fatal: true })
const anything: Decoder = () => null

/** Throws if the batch is damaged. */
export function checkBatch(job: BatchCheck): BatchFindings {
  const accepted = new Set(job.accepted)
  const lacking: SchemaRef[] = []
  /** What the last decoder has found wrong, if it knows more than a reason. */
  let detail: string | null = null
  const decoderFor = (ref: SchemaRef): Layout | Decoder => {
    const schema = job.depth === 'id' ? undefined : compiledFor(ref, job.sources.get(ref))
    if (schema === undefined && job.depth === 'full') lacking.push(ref)
    if (schema === undefined || typeof schema === 'object') return schema ?? anything
    return (bytes, _start, body, end) => {
      detail = typeof schema === 'string' ? schema : problemOfJson(schema, bytes.subarray(body, end))
      return detail === null ? null : typeof schema === 'string' ? 'bad-schema' : 'malformed'
    }
  }
  const dispatch = new SchemaDispatch('value', {
    find: ref => (accepted.has(ref) ? decoderFor(ref) : undefined),
    latest: job.latest === null ? undefined : decoderFor(job.latest),
    message: job.message,
    decoderOf: layout => (bytes, _start, body, end) => checkValue(layout, bytes, body, end),
  })
  const invalid: InvalidRecord[] = []
  const record = new RecordCursor()
  record.reset(job.batch, 0, { maxBytes: DECOMPRESSED_BYTES_MAX_DEFAULT, isBorrowed: true })
  for (let index = 0; record.next(); index++) {
    detail = null
    const reason = record.valueStart < 0 ? null : dispatch.read(record, index)
    if (reason !== null && invalid.length < INVALID_MAX) invalid.push({ index, problem: problemOf(reason, dispatch.ref, detail) })
  }
  if (codecOf(attributes(job.batch, 0)) !== CODEC_NONE) freeDecompressed(record.bytes)
  return { invalid, unknown: wantedOf(dispatch.unknown), lacking }
}

function compiledFor(ref: SchemaRef, source: SchemaSource | undefined): Compiled | undefined {
  let schema = compiled.get(ref)
  if (schema !== undefined || source === undefined) return schema
  try {
    schema = layoutOf(source) ?? jsonValidator(source)
  } catch (error) {
    schema = (error as Error).message
  }
  compiled.set(ref, schema, lengthOf(source))
  return schema
}

function problemOfJson(validate: JsonValidator, bytes: Uint8Array): string | null {
  let value: unknown
  try {
    // NaN and Infinity are refused, because they stop consumers with a strict parser.
    value = JSON.parse(utf8.decode(bytes))
  } catch {
    return 'it is not JSON'
  }
  try {
    return validate(value)
  } catch (error) {
    if (error instanceof RangeError) return 'it is nested too deeply'
    throw error
  }
}

function problemOf(reason: AsBytesReason, ref: SchemaRef | null, detail: string | null): string {
  const schema = ref === null ? 'the latest schema' : `schema ${ref}`
  const more = detail === null ? '' : `: ${detail.slice(0, PROBLEM_LENGTH_MAX)}`
  if (reason === 'no-id') return 'the value has no id of a schema'
  if (reason === 'unknown-schema') return `${schema} is no version of the subject`
  if (reason === 'bad-schema') return `${schema} cannot be used${more || ': it lacks the message'}`
  return reason === 'limit' ? 'the value is nested too deeply, or has too many items' : `the value does not fit ${schema}${more}`
}
