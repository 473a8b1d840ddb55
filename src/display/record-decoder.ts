/**
 * Adds `decodedKey` and `decodedValue` to the records of one request. A record that cannot be decoded gets an error text, and does not fail
 * the request.
 */
import type { RecordCursor } from '../../protocol/records/record.ts'
import type { Clock } from '../../storage/env.ts'
import type { ResolvedSchema } from '../../storage/schemas/schema-lookup.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Decoded, TopicRecord } from '../contract/records.ts'
import type { Output } from '../contract/routes.ts'
import type { Attempt, DecodeOptions, Encoded } from './decode-values.ts'
import type { DisplayThread } from './display-thread.ts'
import { schemaNameAt } from './encoded-parts.ts'
import type { SchemaName, Side } from './encoded-parts.ts'
import { RECHECK_MS, SchemaFinder, lengthOf } from './schema-finder.ts'
import type { Found, SchemaSources } from './schema-finder.ts'

export interface Decoding {
  readonly sources: SchemaSources
  readonly decode: DisplayThread['decode']
  /** Whether parts may refer to their batches. A broker copies them, because it accounts for the memory of batches. */
  readonly mayKeepBatches?: boolean
}

type Decodable = Pick<TopicRecord, 'decodedKey' | 'decodedValue' | 'isTruncated'>

export interface Part {
  readonly record: Decodable
  readonly side: Side
  readonly name: SchemaName | null
  /** The key or value lies from `start` to `end` in these. Null if it is larger than `PART_BYTES_MAX`. */
  readonly bytes: Uint8Array | null
  readonly start: number
  readonly end: number
}

/** The schemas that may fit a part (the key or the value of a record). */
interface Plan {
  readonly attempts: readonly (Attempt & { readonly source: ResolvedSchema })[]
  /** The attempt that uses the schema of the topic's subject, or -1. */
  readonly ofSubject: number
}

interface Prepared extends Plan, Omit<Encoded, 'attempts'> {
  readonly part: Part
}

type TopicSubject = Output<'GET /topics/:topic/subject'>

const PART_BYTES_MAX = 8 * 1024 * 1024
/** Copying one job to the thread takes a few milliseconds. */
const JOB_PARTS_MAX = 250
const JOB_BYTES = 1024 * 1024
/** The most bytes of JSON that are printed for one page or event. */
const WORK_MAX = 32 * 1024 * 1024
const fields = { key: 'decodedKey', value: 'decodedValue' } as const

export class RecordDecoder {
  /** The number of keys and values that were not decoded although they may have a schema. */
  failures = 0
  readonly #decoding: Decoding
  readonly #clock: Clock
  readonly #topic: string
  /** The finders are separate, so that keys that only look like schema ids do not use up the lookups for the values. */
  readonly #finders: Readonly<Record<Side | 'subject', SchemaFinder>>
  /** Whether a schema is not a version of the topic's subject. */
  readonly #isForeign = new WeakMap<ResolvedSchema, boolean>()
  #subject: TopicSubject
  #subjectReadMs: number

  constructor(decoding: Decoding, clock: Clock, topic: string, subject: TopicSubject) {
    this.#decoding = decoding
    this.#clock = clock
    this.#topic = topic
    const finder = (): SchemaFinder => new SchemaFinder(decoding.sources, clock)
    this.#finders = { key: finder(), value: finder(), subject: finder() }
    this.#subject = subject
    this.#subjectReadMs = clock.monotonic()
  }

  mayHaveSchema(cursor: RecordCursor, side: Side): boolean {
    return this.#isOfSubject(cursor, side) || schemaNameAt(cursor, side) !== null
  }

  #isOfSubject(cursor: RecordCursor, side: Side): boolean {
    return side === 'value' && this.#subject.subject !== null && cursor.valueStart !== -1
  }

  /** Keeps the key and value at the cursor for a later `decode`. */
  partsAt(record: Decodable, cursor: RecordCursor): Part[] {
    const key = this.#partAt(record, cursor, 'key', cursor.keyStart, cursor.keyEnd)
    const value = this.#partAt(record, cursor, 'value', cursor.valueStart, cursor.valueEnd)
    return key === null ? (value === null ? [] : [value]) : value === null ? [key] : [key, value]
  }

  #partAt(record: Decodable, cursor: RecordCursor, side: Side, start: number, end: number): Part | null {
    const name = schemaNameAt(cursor, side)
    if (name === null && !this.#isOfSubject(cursor, side)) return null
    if (end - start > PART_BYTES_MAX) return { record, side, name, bytes: null, start: 0, end: 0 }
    if (this.#decoding.mayKeepBatches === true) return { record, side, name, bytes: cursor.bytes, start, end }
    return { record, side, name, bytes: Buffer.from(cursor.bytes.subarray(start, end)), start: 0, end: end - start }
  }

  /** Decodes the records of the parts in place. Returns the parts whose JSON contains the text of `options.search`. */
  async decode(reads: readonly { readonly parts: readonly Part[] }[], options: DecodeOptions, signal: AbortSignal): Promise<Part[]> {
    const parts: Part[] = []
    for (const read of reads) for (const part of read.parts) parts.push(part)
    const hits: Part[] = []
    let work = 0
    for (let at = 0; at < parts.length; at += JOB_PARTS_MAX) {
      const waiting = await this.#prepared(parts.slice(at, at + JOB_PARTS_MAX))
      while (waiting.length > 0 && work < WORK_MAX) {
        signal.throwIfAborted()
        const decodings = await this.#decoding.decode(waiting.slice(0, jobLengthOf(waiting)), options)
        work += decodings.work
        waiting.splice(0, decodings.outcomes.length).forEach(({ part, attempts, ofSubject }, index) => {
          const outcome = decodings.outcomes[index]!
          const attempt = 'error' in outcome ? 0 : outcome.attempt
          const subject = attempt === ofSubject ? this.#subject.subject : null
          this.#set(part, attempts[attempt]!.source, subject, outcome)
          if ('error' in outcome) return
          part.record.isTruncated ||= outcome.isCut
          if (outcome.isHit) hits.push(part)
        })
      }
      for (const { part, attempts } of waiting)
        this.#set(part, attempts[0]!.source, null, {
          error: 'earlier records used up the decoding limit for this request; request fewer records at a time',
        })
    }
    return hits
  }

  /** Finishes the parts that have no schema, and returns the others. */
  async #prepared(parts: readonly Part[]): Promise<Prepared[]> {
    const keys = { key: new Set<string>(), value: new Set<string>() }
    for (const { side, name } of parts) if (name !== null) keys[side].add(name.key)
    const [key, value, latest] = await Promise.all([
      this.#finders.key.findAll(keys.key),
      this.#finders.value.findAll(keys.value),
      this.#latest(),
    ])
    const { subject } = this.#subject
    if (isSchema(latest) && latest.type === 'AVRO') await this.#findForeign([...value.values()].filter(isSchema), subject!)
    const prepared: Prepared[] = []
    // Most parts name the same schema in the same way as the one before.
    const last: Partial<Record<Side, Plan & { readonly name: SchemaName | null; readonly named: Found }>> = {}
    for (const part of parts) {
      const { side, name, bytes } = part
      const fallback = side === 'value' ? latest : null
      let known = last[side]
      if (known === undefined || known.name?.key !== name?.key || known.name?.indexes !== name?.indexes) {
        const named = name === null ? null : (side === 'key' ? key : value).get(name.key)!
        last[side] = known = { name, named, ...this.#planOf(part, named, fallback) }
      }
      const { named, attempts, ofSubject } = known
      if (attempts.length > 0 && bytes !== null) {
        prepared.push({ part, bytes, start: part.start, end: part.end, attempts, ofSubject })
        continue
      }
      const failure = named ?? fallback
      if (attempts.length > 0) this.#set(part, attempts[0]!.source, null, { error: 'the data exceeds 8 MiB' })
      else if (failure !== null && 'error' in failure) this.#set(part, null, name === null ? subject : null, failure)
      // Schema id 0 is not reported as missing: every small 8-byte integer begins with five zero bytes, like a value with that schema id.
      else if (name !== null && name.key !== '0')
        part.record[fields[side]] = decodedOf(name, null, null, { error: 'the schema was not found in the registry' })
    }
    return prepared
  }

  #planOf({ side, name }: Part, named: Found, fallback: Found): Plan {
    const { message } = this.#subject
    const hasSubject = isSchema(fallback)
    const attempts = [
      ...(isSchema(named)
        ? [{ source: named, start: name!.start, indexes: name!.indexes, message: side === 'value' ? message : null }]
        : []),
      ...(hasSubject ? [{ source: fallback, start: 0, indexes: null, message }] : []),
    ]
    // An Avro value without an id can begin like one. If it fits both ways, the topic's subject wins, as in the table.
    const isFirst = hasSubject && isSchema(named) && name!.start > 0 && this.#isForeign.get(named) === true
    return { attempts: isFirst ? attempts.toReversed() : attempts, ofSubject: !hasSubject ? -1 : isFirst ? 0 : attempts.length - 1 }
  }

  async #findForeign(schemas: readonly ResolvedSchema[], subject: string): Promise<void> {
    for (const schema of schemas.filter(one => !this.#isForeign.has(one))) {
      const subjects = await this.#decoding.sources.subjectsOf(schema).catch((error: unknown): readonly string[] => {
        if (error instanceof ApiError) return []
        throw error
      })
      this.#isForeign.set(schema, subjects.length > 0 && !subjects.includes(subject))
    }
  }

  /** Returns the latest schema of the subject in the topic's configs. */
  async #latest(): Promise<Found> {
    if (this.#subject.subject === null) return null
    if (this.#clock.monotonic() - this.#subjectReadMs > RECHECK_MS) {
      this.#subject = await this.#decoding.sources.subjectOf(this.#topic).catch((error: unknown) => {
        // While the registry is unavailable, the last known version stays in use.
        if (error instanceof ApiError) return this.#subject
        throw error
      })
      this.#subjectReadMs = this.#clock.monotonic()
    }
    const { schema } = this.#subject
    const found = schema === null ? null : (await this.#finders.subject.findAll([schema])).get(schema)!
    return found ?? { error: 'the subject has no versions, or the registry is not responding' }
  }

  #set(part: Part, schema: ResolvedSchema | null, subject: string | null, outcome: { json: string } | { error: string }): void {
    if ('error' in outcome) this.failures++
    part.record[fields[part.side]] = decodedOf(part.name, schema, subject, outcome)
  }
}

function isSchema(found: Found): found is ResolvedSchema {
  return found !== null && !('error' in found)
}

function decodedOf(
  name: SchemaName | null,
  schema: ResolvedSchema | null,
  subject: string | null,
  outcome: { json: string } | { error: string },
): Decoded {
  return {
    schema: schema === null ? (name?.key ?? null) : String(schema.id ?? schema.guid),
    type: schema?.type ?? null,
    subject,
    json: 'json' in outcome ? outcome.json : null,
    error: 'error' in outcome ? outcome.error : null,
  }
}

/** How many of the parts go into the next job. Their schemas are copied too, each once. */
function jobLengthOf(waiting: readonly Prepared[]): number {
  const sources = new Set<ResolvedSchema>()
  let bytes = 0
  for (let index = 0; index < waiting.length; index++) {
    if (bytes >= JOB_BYTES) return index
    const { start, end, attempts } = waiting[index]!
    bytes += end - start
    if (index > 0 && attempts === waiting[index - 1]!.attempts) continue
    for (const { source } of attempts) {
      if (!sources.has(source) && index > 0) bytes += lengthOf(source)
      sources.add(source)
    }
  }
  return waiting.length
}
