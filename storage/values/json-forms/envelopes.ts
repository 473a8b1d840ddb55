/** Reads JSON that may be in an envelope of Kafka Connect, `{"schema":…,"payload":…}`. Each schema has a reader of its own. */
import { braceClose, braceOpen, colon, comma, isWord, quote, skipPrelude, skipSpace, skipValue } from '../json/json-syntax.ts'
import { foundNumber } from '../json/json-numbers.ts'
import type { ValueSchema } from '../schema-growth.ts'
import type { TypedColumns } from '../typed-columns.ts'
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { declarationOf } from './connect-schema.ts'
import { FormReader } from './form-reader.ts'
import type { SlotOptions } from './slots.ts'

/** The bytes before and after a payload, and the reader for the payload. */
interface Envelope {
  readonly head: Buffer
  readonly tail: Buffer
  readonly reader: FormReader
}

/** How many recent envelopes a message is compared with before it is parsed. */
const recentMax = 4
/** Readers are forgotten when their schemas have more bytes than this together. Each counts as at least `envelopeBytesMin`. */
const keptBytesMax = 4 * 1024 * 1024
const envelopeBytesMin = 4096
/** A longer schema is not parsed, and its message is treated as plain JSON. */
const schemaBytesMax = 1024 * 1024

const names = ['"schema"', '"payload"'] as const
const number = foundNumber()

export class EnvelopeReader {
  readonly #schema: ValueSchema
  readonly #columns: TypedColumns
  readonly #options: SlotOptions
  readonly #plain: FormReader
  /** Recently matched envelopes, the latest first. */
  readonly #recent: Envelope[] = []
  /** Envelopes by their head and tail. Null if the schema is not a Kafka Connect schema. */
  readonly #known = new Map<string, Envelope | null>()
  #keptBytes = 0

  /** `declared`: the schema of Kafka Connect for documents without an envelope. */
  constructor(schema: ValueSchema, columns: TypedColumns, options: SlotOptions, declared?: object) {
    this.#schema = schema
    this.#columns = columns
    this.#options = options
    this.#plain = (declared && this.#readerFor(declared)) ?? new FormReader(schema, columns, options)
  }

  /**
   * Puts a document into a row and sets its template, which includes the envelope with its schema. Returns null, or the reason why the
   * value must be stored as bytes.
   */
  read(bytes: Uint8Array, start: number, body: number, end: number, row: number): AsBytesReason | null {
    const envelope = this.#envelopeOf(bytes, body, end)
    if (envelope === null) return this.#plain.read(bytes, start, body, end, row)
    return envelope.reader.read(bytes, start, body, end, row, body + envelope.head.length, end - envelope.tail.length)
  }

  /** Like `read`, but sets no template. Used for keys. */
  fill(bytes: Uint8Array, start: number, end: number, row: number): AsBytesReason | null {
    const envelope = this.#envelopeOf(bytes, start, end)
    if (envelope === null) return this.#plain.fill(bytes, start, end, row)
    return envelope.reader.fill(bytes, start + envelope.head.length, end - envelope.tail.length, row)
  }

  #envelopeOf(bytes: Uint8Array, start: number, end: number): Envelope | null {
    // Fast path: most documents begin with a brace, a quote, and a name other than `schema` or `payload`.
    if (bytes[start + 1] === quote && nameAt(bytes, start + 1, end) < 0) return null
    const open = skipPrelude(bytes, start, end)
    if (open >= end || bytes[open] !== braceOpen || nameAt(bytes, skipSpace(bytes, open + 1, end), end) < 0) return null
    const recent = this.#recent
    for (let i = 0; i < recent.length; i++) {
      const { head, tail } = recent[i]!
      if (head.length + tail.length >= end - start || head.compare(bytes, start, start + head.length) !== 0) continue
      if (tail.compare(bytes, end - tail.length, end) !== 0) continue
      if (i > 0) recent.unshift(...recent.splice(i, 1))
      return recent[0]!
    }
    const places = placesOf(bytes, open, end)
    const envelope = places && this.#find(Buffer.from(bytes.buffer, bytes.byteOffset, end), start, places)
    if (envelope !== null && recent.unshift(envelope) > recentMax) recent.pop()
    return envelope
  }

  #find(bytes: Buffer, start: number, [schema, payload]: Places): Envelope | null {
    if (schema[1] - schema[0] > schemaBytesMax) return null
    const [head, tail] = [bytes.subarray(start, payload[0]), bytes.subarray(payload[1])]
    const key = `${head.toString('latin1')}\0${tail.toString('latin1')}`
    const known = this.#known.get(key)
    if (known !== undefined) return known
    if ((this.#keptBytes += Math.max(envelopeBytesMin, key.length)) > keptBytesMax) {
      this.#known.clear()
      this.#keptBytes = 0
    }
    const reader = this.#readerOf(bytes.toString('utf8', ...schema))
    const envelope = reader && { head: Buffer.from(head), tail: Buffer.from(tail), reader }
    this.#known.set(key, envelope)
    return envelope
  }

  #readerOf(text: string): FormReader | null {
    let json: unknown
    try {
      json = JSON.parse(text)
    } catch {
      // The text can still be invalid, because `skipValue` does not check escapes.
      return null
    }
    return this.#readerFor(json)
  }

  #readerFor(json: unknown): FormReader | null {
    const { hints, parent } = this.#options
    // Connect writes `null` for a record without a schema.
    const payload = json === null ? { fields: new Map() } : declarationOf(json, hints, '', parent?.path.length ?? 0)
    return payload && new FormReader(this.#schema, this.#columns, { ...this.#options, payload })
  }
}

type Range = [start: number, end: number]
type Places = readonly [schema: Range, payload: Range]

/** The index in `names` of the name at `at`, or -1. */
function nameAt(bytes: Uint8Array, at: number, end: number): number {
  const name = bytes[at + 1] === 0x73 ? 0 : 1
  return bytes[at + 2] === names[name].charCodeAt(2) && isWord(bytes, at, end, names[name]) ? name : -1
}

/** Returns the byte ranges of `schema` and `payload`, or null unless the object at `open` has exactly these two members, in any order. */
export function placesOf(bytes: Uint8Array, open: number, end: number): Places | null {
  const places: (Range | undefined)[] = []
  let at = open
  for (const separator of [comma, braceClose]) {
    at = skipSpace(bytes, at + 1, end)
    const name = nameAt(bytes, at, end)
    if (name < 0 || places[name] !== undefined) return null
    at = skipSpace(bytes, at + names[name]!.length, end)
    if (at >= end || bytes[at] !== colon) return null
    const from = skipSpace(bytes, at + 1, end)
    const to = skipValue(bytes, from, end, number, 0)
    at = to < 0 ? end : skipSpace(bytes, to, end)
    if (at >= end || bytes[at] !== separator) return null
    places[name] = [from, to]
  }
  return skipSpace(bytes, at + 1, end) === end ? [places[0]!, places[1]!] : null
}
