/** Turns JSON into keys and values of a schema, as Confluent's serializers write them. A broker runs this in its display thread. */
import { messageOrUndefined } from '../../storage/json/message-json.ts'
import { parseAvro } from '../../storage/schemas/formats/avro/avro-types.ts'
import { jsonValidator } from '../../storage/schemas/formats/json-schema/json-validator.ts'
import { loadProto } from '../../storage/schemas/formats/protobuf/proto-files.ts'
import { schemaLimits } from '../../storage/schemas/refusal.ts'
import type { ResolvedSchema, SchemaSource } from '../../storage/schemas/schema-lookup.ts'
import { Interrupted, runWithin } from '../../storage/threads/interruptible.ts'
import { PrintedBytes } from '../../storage/values/printed-bytes.ts'
import type { Checked, Output } from '../contract/routes.ts'
import { parseExact } from './exact-json.ts'
import { AvroWriter } from './json-avro.ts'
import { indexesOf, protobufOf } from './json-protobuf.ts'
import { messageAt, messageNamed } from './protobuf-json.ts'

type Key = 'POST /schemas/:schema/encodings'
export type EncodeRequest = Omit<Checked<Key>, 'schema'>
type Writer = (text: string) => void

/** A job returns after it has written this much, so that the jobs of other requests get their turn. */
const JOB_BYTES = 1024 * 1024
const ERROR_LENGTH_MAX = 500

export function encodeValues(schema: ResolvedSchema, request: EncodeRequest): Output<Key> {
  const values: Output<Key>['values'] = []
  try {
    runWithin(schemaLimits.jobMs, () => {
      const encode = encoderOf(schema, request)
      for (let written = 0; values.length < request.texts.length && written < JOB_BYTES;) {
        const bytes = encode(request.texts[values.length]!)
        if (typeof bytes === 'string') throw new Error(bytes)
        values.push({ base64: bytes.toString('base64') })
        written += bytes.length
      }
    })
    return { values, error: null }
  } catch (error) {
    // The earlier texts may have used up the time. The caller sends the rest again.
    return { values, error: error instanceof Interrupted && values.length > 0 ? null : reasonOf(error as Error) }
  }
}

/** The encoder returns the bytes of a text, or else why it has none. */
export function encoderOf(schema: ResolvedSchema, request: Omit<EncodeRequest, 'texts'>): (text: string) => Buffer | string {
  const prefix = request.withId ? prefixOf(schema) : Buffer.alloc(0)
  const out = new PrintedBytes(1024)
  let write: Writer | undefined
  return text => {
    try {
      out.used = 0
      out.all(prefix)
      ;(write ??= writerOf(schema, request, out))(text.startsWith('\uFEFF') ? text.slice(1) : text)
      return Buffer.from(out.bytes.subarray(0, out.used))
    } catch (error) {
      return reasonOf(error as Error)
    }
  }
}

function reasonOf({ name, message }: Error): string {
  if (name === 'RangeError') return 'the input is nested too deeply'
  return (name === 'SyntaxError' ? `the input is not valid JSON (${message})` : message).slice(0, ERROR_LENGTH_MAX)
}

function prefixOf({ id, guid }: ResolvedSchema): Buffer {
  return Buffer.from(id === null ? `01${guid!.replaceAll('-', '')}` : id.toString(16).padStart(10, '0'), 'hex')
}

function writerOf(source: SchemaSource, { message, withId }: Omit<EncodeRequest, 'texts'>, out: PrintedBytes): Writer {
  if (source.type === 'JSON') {
    const validate = jsonValidator(source)
    return text => {
      const problem = validate(JSON.parse(text))
      if (problem !== null) throw new Error(problem)
      out.all(Buffer.from(text))
    }
  }
  if (source.type === 'AVRO') {
    const { root } = parseAvro(source)
    const writer = new AvroWriter(out)
    // `string` is a usual schema of keys, which are typed without quotes.
    return text => writer.write(root, root.kind === 'string' && typeof messageOrUndefined(text) !== 'string' ? text : parseExact(text))
  }
  const schema = loadProto(source)
  const type = message === null ? messageAt(schema, []) : messageNamed(schema, message)
  if (type === undefined) throw new Error(`the schema has no message type${message === null ? '' : ` ${message}`}`)
  const indexes = withId ? indexesOf(type, schema) : new Uint8Array()
  return text => {
    out.all(indexes)
    out.all(protobufOf(type, schema, parseExact(text)))
  }
}
