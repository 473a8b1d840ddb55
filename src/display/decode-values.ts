/** Turns keys and values into JSON. A broker runs this in its display thread. */
import { isUtf8 } from 'node:buffer'
import { parseMessage, replaceNonFinite } from '../../storage/json/message-json.ts'
import { Interrupted } from '../../storage/threads/interruptible.ts'
import { parseAvro } from '../../storage/schemas/formats/avro/avro-types.ts'
import { loadProto } from '../../storage/schemas/formats/protobuf/proto-files.ts'
import type { SchemaSource } from '../../storage/schemas/schema-lookup.ts'
import { malformed, overLimit } from '../../storage/values/layout/wire-input.ts'
import { readIndexes } from '../../storage/values/schema/schema-ids.ts'
import { asBuffer } from './record-json.ts'
import { matcherOf } from './text-matcher.ts'
import { AvroPrinter } from './avro-json.ts'
import { JsonOutput } from './json-output.ts'
import { messageAt, messageNamed, printProtobufValue } from './protobuf-json.ts'

/** One way to read some bytes. */
export interface Attempt {
  readonly source: SchemaSource
  /** The number of bytes before the content. */
  readonly start: number
  /** Where Protobuf's message indexes are: `prefix` if they precede the content, or else the header bytes that contain them. */
  readonly indexes: 'prefix' | Uint8Array | null
  /** The name of the Protobuf message to use if there are no indexes. Null means the schema's first message. */
  readonly message: string | null
}

/** A key or value, which lies from `start` to `end` in `bytes`. */
export interface Encoded {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  /** Tried in order until one succeeds. */
  readonly attempts: readonly Attempt[]
}

export interface DecodeOptions {
  /** In characters. */
  readonly truncate?: number | undefined
  readonly search?: { readonly text: string; readonly matchCase: boolean } | undefined
}

export type Outcome =
  | { readonly attempt: number; readonly json: string; readonly isCut: boolean; readonly isHit: boolean }
  | { readonly error: string }

export interface Decodings {
  /** The outcomes of the first values of the job: at least one, but not necessarily all. */
  readonly outcomes: readonly Outcome[]
  /** The number of bytes printed, including failed attempts. Infinity after an interruption. */
  readonly work: number
}

type Printer = (bytes: Buffer, start: number, end: number, attempt: Attempt, output: JsonOutput, avro: AvroPrinter) => void

/** A job returns after printing this many bytes, so that the jobs of other requests get their turn. */
const JOB_WORK = 2 * 1024 * 1024
const CACHED_LENGTH_MAX = 4 * 1024 * 1024

/** `within` runs the work, and may throw Interrupted. */
export function decodeValues(
  values: readonly Encoded[],
  { truncate = Infinity, search }: DecodeOptions,
  within = (task: () => void): void => task(),
): Decodings {
  const contains = search && matcherOf(search.text, search.matchCase)
  const output = new JsonOutput()
  const avro = new AvroPrinter(output)
  const outcomes: Outcome[] = []
  let work = 0
  let viewed: Uint8Array | undefined
  let buffer: Buffer

  const outcomeOf = ({ bytes, start, end, attempts }: Encoded): Outcome => {
    if (bytes !== viewed) buffer = asBuffer((viewed = bytes))
    let first: string | undefined
    for (let index = 0; index < attempts.length; index++) {
      const attempt = attempts[index]!
      const { source } = attempt
      output.clear()
      try {
        const print = printers.get(source) ?? printers.set(source, cachedPrinter(source)).get(source)!
        print(buffer, start + attempt.start, end, attempt, output, avro)
        const { text } = output
        const data = contains && Buffer.from(text)
        const isHit = data !== undefined && contains!(data, 0, data.length)
        const isCut = text.length > truncate
        return { attempt: index, json: isCut ? text.slice(0, truncate).replace(/[\uD800-\uDBFF]$/, '') : text, isCut, isHit }
      } catch (error) {
        first ??= reasonOf(error)
      } finally {
        work += output.length
      }
    }
    return { error: first! }
  }

  try {
    within(() => {
      for (const value of values) if (work < JOB_WORK) outcomes.push(outcomeOf(value))
    })
    return { outcomes, work }
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error
    return { outcomes: [...outcomes, { error: error.message }].slice(0, values.length), work: Infinity }
  }
}

function reasonOf(error: unknown): string {
  if (error === malformed) return 'the bytes do not match the schema'
  return error === overLimit || error instanceof RangeError
    ? 'the data has too many items or is nested too deeply'
    : (error as Error).message
}

const printers = new WeakMap<SchemaSource, Printer>()
const cache = new Map<string, Printer>()
let cachedLength = 0

function cachedPrinter(source: SchemaSource): Printer {
  const key = JSON.stringify([source.type, source.text, source.dependencies])
  let printer = cache.get(key)
  if (printer !== undefined) return printer
  if (cachedLength > CACHED_LENGTH_MAX) {
    cache.clear()
    cachedLength = 0
  }
  try {
    printer = printerOf(source)
  } catch (error) {
    // An external registry can hold a schema that is invalid here. Cache the failure, so that it is not parsed again for each value.
    printer = () => {
      throw error
    }
  }
  cache.set(key, printer)
  cachedLength += key.length
  return printer
}

function printerOf(source: SchemaSource): Printer {
  if (source.type === 'JSON') return (bytes, start, end, _, output) => output.add(oneLineOf(bytes.subarray(start, end)))
  if (source.type === 'AVRO') {
    const { root } = parseAvro(source)
    return (bytes, start, end, _attempt, _output, avro) => avro.print(root, bytes, start, end)
  }
  const schema = loadProto(source)
  return (all, from, to, { indexes, message }, output) => {
    const bytes = all.subarray(from, to)
    const indexed = indexes === 'prefix' ? bytes : (indexes ?? new Uint8Array())
    const path: number[] = []
    const end = readIndexes(indexed, 0, indexed.length, path)
    const named = end < 0 ? undefined : messageAt(schema, path)
    // The serializer of kafkajs writes no indexes.
    const type = named ?? (message === null ? messageAt(schema, []) : messageNamed(schema, message))
    if (type === undefined) throw new Error(`the schema has no message type${message === null ? '' : ` ${message}`}`)
    printProtobufValue(type, schema.registry, named !== undefined && indexes === 'prefix' ? bytes.subarray(end) : bytes, output)
  }
}

/**
 * Validates JSON and removes its line breaks, which never occur inside a JSON string. The text is not reprinted, so numbers keep their
 * digits. NaN and the infinities become strings, as they do for Avro.
 */
function oneLineOf(bytes: Buffer): string {
  const text = isUtf8(bytes) ? bytes.toString().replace(/^\uFEFF/, '') : ''
  try {
    parseMessage(text)
  } catch {
    throw new Error('the bytes are not valid JSON')
  }
  return replaceNonFinite(text, name => `"${name}"`).replaceAll(/[\r\n][ \t\r\n]*/g, '')
}
