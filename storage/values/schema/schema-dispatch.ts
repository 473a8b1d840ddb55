/** Finds the schema of each value or key, and passes the bytes to the decoder of that schema. Flushes and validation share these rules. */
import { messageLayout } from '../layout/layout.ts'
import type { Layout } from '../layout/layout.ts'
import { isUnread } from '../as-bytes-reasons.ts'
import type { AsBytesReason } from '../as-bytes-reasons.ts'
import { findHeader, hasBytes, idEnd, idHeaders, readIndexes, refAt } from './schema-ids.ts'
import type { RecordParts, SchemaRef, Span } from './schema-ids.ts'

/** Reads `bytes[body, end)`, whose prefix is `bytes[start, body)`. Returns null, or what is wrong with them. */
export type Decoder = (bytes: Uint8Array, start: number, body: number, end: number, row: number) => AsBytesReason | null

export interface SchemaSupply {
  /** Returns undefined if the schema is not known. For a known schema it is called only once. */
  find(ref: SchemaRef): Layout | Decoder | undefined
  /** The schema of values without an id; undefined if they have none. */
  readonly latest?: Layout | Decoder | undefined
  /** The ids that are no versions of the subject of values without an id. */
  readonly foreign?: ReadonlySet<SchemaRef> | undefined
  /** The Protobuf message of values without message indexes. Default: the first. */
  readonly message?: string | undefined
  /** `ref`: null for the schema of values without an id. */
  decoderOf(layout: Layout, ref: SchemaRef | null): Decoder
}

/** Maximum number of unknown ids that are counted. */
const unknownMax = 100_000
/** Maximum number of unknown ids that are reported at a time. */
export const wantedMax = 100

const badSchema: Decoder = () => 'bad-schema'

/** A schema with the decoders of its messages. */
class Decoders {
  readonly #schema: Layout | Decoder
  readonly #supply: SchemaSupply
  readonly ref: SchemaRef | null
  readonly #byRoot = new Map<Layout['root'], Decoder>()
  readonly #indexes: number[] = []
  /** The last valid Protobuf message indexes, which the next value usually has too. */
  #lastIndexes: Uint8Array | null = null
  #lastDecoder = badSchema
  #plain: Decoder | undefined

  constructor(schema: Layout | Decoder, supply: SchemaSupply, ref: SchemaRef | null) {
    this.ref = ref
    this.#schema = schema
    this.#supply = supply
  }

  /** The decoder for a value without message indexes. */
  get plain(): Decoder {
    const schema = this.#schema
    return (this.#plain ??= typeof schema === 'function' ? schema : this.#of(messageLayout(schema, this.#supply.message ?? [])))
  }

  /**
   * Reads a value whose schema id ends at `from`. `header` is the record header that holds the id, or null if the id is the value's prefix.
   */
  read(bytes: Uint8Array, start: number, end: number, from: number, header: Span | null, row: number): AsBytesReason | null {
    const schema = this.#schema
    if (typeof schema !== 'function' && schema.format === 'protobuf') {
      const to = this.#select(schema, bytes, from, header?.end ?? end)
      if (to >= 0) return this.#lastDecoder(bytes, start, header === null ? to : start, end, row)
      // Fall back to no indexes, since the serializer of kafkajs writes none. Such a value is unlikely to pass for one with indexes: its
      // first tag, read as their count, would be four or more.
    }
    return this.plain(bytes, start, header === null ? from : start, end, row)
  }

  /** Sets `#lastDecoder` and returns the end of the indexes, or -1 if they name no message. */
  #select(layout: Layout, bytes: Uint8Array, from: number, end: number): number {
    const last = this.#lastIndexes
    if (last !== null && from + last.length <= end && hasBytes(bytes, from, from + last.length, last)) return from + last.length
    const to = readIndexes(bytes, from, end, this.#indexes)
    const message = to < 0 ? null : messageLayout(layout, this.#indexes)
    if (message === null) return -1
    this.#lastIndexes = new Uint8Array(bytes.subarray(from, to))
    this.#lastDecoder = this.#of(message)
    return to
  }

  #of(layout: Layout | null): Decoder {
    if (layout === null) return badSchema
    let decoder = this.#byRoot.get(layout.root)
    if (decoder === undefined) this.#byRoot.set(layout.root, (decoder = this.#supply.decoderOf(layout, this.ref)))
    return decoder
  }
}

export class SchemaDispatch {
  /** For each schema id that the supply does not know, the number of records with it. */
  readonly unknown = new Map<SchemaRef, number>()
  /** The id of the last record; null if it had none, or was read with the latest schema. */
  ref: SchemaRef | null = null
  /** The position after the schema id in the last record's value or key. */
  body = 0
  /** The schema of records without an id, in place of the latest one. */
  assumed: SchemaRef | null = null
  readonly #part: keyof typeof idHeaders
  readonly #supply: SchemaSupply
  readonly #known = new Map<SchemaRef, Decoders>()
  readonly #latest: Decoders | null
  readonly #header: Span = { start: -1, end: -1 }
  readonly #lastGuid = new Uint8Array(17)
  #guid = ''
  #last: Decoders | null = null
  #lastUnknown: SchemaRef | null = null

  constructor(part: keyof typeof idHeaders, supply: SchemaSupply) {
    this.#part = part
    this.#supply = supply
    this.#latest = supply.latest === undefined ? null : new Decoders(supply.latest, supply, null)
  }

  /** Reads the value or key of the current record, which must not be null. */
  read(record: RecordParts, row: number): AsBytesReason | null {
    const { bytes } = record
    const isKey = this.#part === 'key'
    const start = isKey ? record.keyStart : record.valueStart
    const end = isKey ? record.keyEnd : record.valueEnd
    findHeader(record, isKey ? idHeaders.key : idHeaders.value, this.#header)
    const inHeader = this.#header.start < 0 ? -1 : idEnd(bytes, this.#header.start, this.#header.end)
    const header = inHeader < 0 ? null : this.#header
    const from = header === null ? idEnd(bytes, start, end) : inHeader
    const ref = (this.ref = from < 0 ? null : this.#refAt(bytes, header?.start ?? start))
    this.body = header === null && from >= 0 ? from : start
    // An Avro value without a schema id can begin with bytes that look like one. If it fits both ways, the topic's subject wins.
    const isForeign = header === null && ref !== null && this.#supply.foreign?.has(ref) === true
    const asOwn = isForeign ? this.#withoutId()?.plain(bytes, start, start, end, row) : undefined
    if (asOwn !== undefined && !isUnread(asOwn)) {
      this.ref = null
      return asOwn
    }
    const decoders = ref === null ? undefined : this.#decodersOf(ref)
    let reason = ref === null ? 'no-id' : decoders === undefined ? 'unknown-schema' : decoders.read(bytes, start, end, from, header, row)
    const latest = header === null && !isForeign && isUnread(reason) ? this.#withoutId() : null
    if (latest !== null) {
      const asLatest = latest.plain(bytes, start, start, end, row)
      if (ref === null || !isUnread(asLatest)) {
        this.ref = null
        reason = asLatest
      }
    }
    if (this.ref !== null && decoders === undefined) this.#count(this.ref)
    return reason
  }

  #withoutId(): Decoders | null {
    if (this.assumed === null) return this.#latest
    const decoders = this.#decodersOf(this.assumed)
    if (decoders === undefined) this.#count(this.assumed)
    return decoders ?? null
  }

  #refAt(bytes: Uint8Array, at: number): SchemaRef {
    if (bytes[at] === 0) return refAt(bytes, at)
    if (!hasBytes(bytes, at, at + 17, this.#lastGuid)) {
      this.#lastGuid.set(bytes.subarray(at, at + 17))
      this.#guid = refAt(bytes, at) as string
    }
    return this.#guid
  }

  #decodersOf(ref: SchemaRef): Decoders | undefined {
    if (this.#last?.ref === ref) return this.#last
    if (ref === this.#lastUnknown) return undefined
    let decoders = this.#known.get(ref)
    if (decoders !== undefined) return (this.#last = decoders)
    const schema = this.#supply.find(ref)
    if (schema === undefined) this.#lastUnknown = ref
    else this.#known.set(ref, (decoders = new Decoders(schema, this.#supply, ref)))
    return decoders
  }

  #count(ref: SchemaRef): void {
    const count = this.unknown.get(ref)
    if (count !== undefined || this.unknown.size < unknownMax) this.unknown.set(ref, (count ?? 0) + 1)
  }
}

/**
 * Returns the unknown ids that are most likely real: first those of many records, then the low ones. Arbitrary bytes can look like any id.
 */
export function wantedOf(unknown: Iterable<readonly [SchemaRef, number]>): SchemaRef[] {
  const rank = (ref: SchemaRef): number => (typeof ref === 'number' ? ref : 2 ** 24)
  const sorted = [...unknown].filter(([ref]) => rank(ref) >= 0).sort((a, b) => b[1] - a[1] || rank(a[0]) - rank(b[0]))
  return [...new Set(sorted.map(([ref]) => ref))].slice(0, wantedMax)
}
