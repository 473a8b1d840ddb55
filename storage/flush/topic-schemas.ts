/** The schemas that the files of a topic are encoded with. The encoder reports the ids that it lacks, and they are looked up here. */
import { SchemaCache } from '../schemas/schema-cache.ts'
import type { SchemaLayouts, SizedSchema } from '../schemas/schema-layouts.ts'
import { unknownMax } from '../values/auto/marks.ts'
import type { RecordPart } from '../values/auto/marks.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'
import type { FileSchemas } from '../values/schema/schema-readers.ts'
import type { TypedValues } from '../values/value-encoder.ts'
import type { RecordFormats } from '../values/value-formats.ts'
import { NewestSchemas } from './newest-schemas.ts'

/** Limits of the recent schemas, which are sent to the worker thread with every file. A file that needs other schemas is encoded twice. */
const RECENT_LIMITS = { count: 256, length: 4 * 1024 * 1024 }
/**
 * Most times that a file is encoded again for further schemas. Each time, the encoder reports a limited number of the ids that it lacks.
 */
const ROUNDS_MAX = 10
/** Limit on the total text length of the schemas that are added for one file. */
const FILE_LENGTH_MAX = 32 * 1024 * 1024
/** The subjects of schemas (`foreignRefs`). A schema joins a subject as its latest version, so an answer holds until that changes. */
const answers = new WeakMap<SizedSchema, { readonly subjects: readonly string[]; readonly latest: SizedSchema }>()

export type Layouts = Pick<SchemaLayouts, 'byRef' | 'latest' | 'subjectsOf' | 'isLater'>

export class TopicSchemas {
  readonly layouts: Layouts
  readonly recent = new SchemaCache<SchemaRef, SizedSchema>(RECENT_LIMITS)
  readonly newest: NewestSchemas

  /** `now`: monotonic milliseconds. */
  constructor(topic: string, layouts: Layouts, now: () => number) {
    this.layouts = layouts
    this.newest = new NewestSchemas(topic, { layouts, now })
  }

  async forFile(formats: RecordFormats): Promise<FileLookups> {
    const lookups = new FileLookups(this, formats)
    await lookups.begin()
    return lookups
  }
}

/** The schemas of one file, over the attempts to encode it. */
export class FileLookups {
  /** Replaced, never changed: the same options must yield the same file again. */
  schemas: FileSchemas = { byRef: new Map() }
  /** Whether a request to the registry went unanswered. */
  isSilent = false
  readonly #topic: TopicSchemas
  readonly #subject: string | undefined
  /** The record parts (key, value) whose format is `auto`. */
  readonly #parts: readonly RecordPart[]
  readonly #found: Map<SchemaRef, SizedSchema>
  #latest: SizedSchema | undefined
  #rounds = 0
  #length = 0

  constructor(topic: TopicSchemas, { format, keyFormat, subject }: RecordFormats) {
    this.#topic = topic
    this.#subject = subject
    this.#parts = [...(format === 'auto' ? (['value'] as const) : []), ...(keyFormat === 'auto' ? (['key'] as const) : [])]
    this.#found = topic.recent.toMap()
  }

  async begin(): Promise<void> {
    if (this.#subject !== undefined) this.#latest = await this.#topic.layouts.latest(this.#subject)
    this.isSilent = this.#latest?.schema === 'registry'
    await this.#update()
  }

  /** Whether `find` would ask the registry. */
  wants(wanted: readonly SchemaRef[]): boolean {
    return wanted.length > 0 && this.#rounds < ROUNDS_MAX && this.#length < FILE_LENGTH_MAX
  }

  /** Looks up ids. Returns whether one has a schema, so that the file has to be encoded again. `isGuess`: they are from `wantedOf`. */
  async find(wanted: readonly SchemaRef[], isGuess = false): Promise<boolean> {
    const lookUp = (refs: readonly SchemaRef[]): Promise<(readonly [SchemaRef, SizedSchema])[]> =>
      Promise.all(refs.map(async ref => [ref, await this.#topic.layouts.byRef(ref)] as const))
    // Arbitrary bytes look like many ids. In a topic without a known schema, the most likely ones decide whether the others are looked up.
    const first = await lookUp(isGuess && this.#found.size === 0 ? wanted.slice(0, unknownMax) : wanted)
    const all = first.every(([, { schema }]) => schema === 'unknown-schema')
      ? first
      : [...first, ...(await lookUp(wanted.slice(first.length)))]
    let real = 0
    for (const [ref, found] of all) {
      if (this.#length >= FILE_LENGTH_MAX) break
      this.#found.set(ref, found)
      this.isSilent ||= found.schema === 'registry'
      if (found.schema === 'registry' || found.schema === 'unknown-schema') continue
      real++
      this.#length += found.length
      this.#topic.recent.set(ref, found, found.length)
    }
    // If most ids are unknown, the remaining, less likely ids probably are too, so stop looking them up.
    this.#rounds = real * 2 > wanted.length ? this.#rounds + 1 : ROUNDS_MAX
    if (real > 0) await this.#update()
    return real > 0
  }

  /** Corrects a file's counts. The encoder counts ids that the registry did not answer for as `unknown-schema`; they become `registry`. */
  corrected(asBytes: TypedValues['asBytes']): TypedValues['asBytes'] {
    const { 'unknown-schema': unknown, ...others } = asBytes
    return this.isSilent && unknown !== undefined ? { ...others, registry: (others.registry ?? 0) + unknown } : asBytes
  }

  async #update(): Promise<void> {
    const found = [...this.#found]
    const latest = this.#latest
    const foreign = await foreignRefs(this.#topic.layouts, this.#subject, latest, found)
    const schemas = { byRef: new Map(found.map(([ref, { schema }]) => [ref, schema])), ...(latest && { latest: latest.schema, foreign }) }
    if (this.#parts.length === 0) return void (this.schemas = schemas)
    const { newest } = this.#topic
    for (const [ref, { schema, id, length }] of found) if (typeof schema !== 'string') newest.add(ref, schema, id, length)
    const { layouts, ofOthers, isDoubtful } = await newest.find(this.#parts, this.#subject)
    this.isSilent ||= isDoubtful
    const ids = new Map(found.flatMap(([ref, { id }]) => (typeof ref === 'string' && id !== undefined ? [[ref, id] as const] : [])))
    const connect = new Map(found.flatMap(([ref, one]) => (one.connect === undefined ? [] : [[ref, one.connect] as const])))
    this.schemas = { ...schemas, ids, connect, ofOthers, newest: layouts, ...(latest?.id !== undefined && { latestId: latest.id }) }
  }
}

/**
 * Returns the ids that only other subjects than `subject` are known to have; a deleted version has none. `latest` is the latest version of
 * `subject`. Only Avro needs them: no value of the other formats begins like an id.
 */
export async function foreignRefs(
  layouts: Layouts,
  subject: string | undefined,
  latest: SizedSchema | undefined,
  found: readonly (readonly [SchemaRef, SizedSchema])[],
): Promise<Set<SchemaRef>> {
  if (subject === undefined || typeof latest?.schema !== 'object' || latest.schema.format !== 'avro') return new Set()
  const foreignOf = async ([ref, one]: (typeof found)[number]): Promise<SchemaRef[]> => {
    if (one.id === undefined || one.id === latest.id) return []
    const known = answers.get(one)
    const subjects = known?.latest === latest || known?.subjects.includes(subject) ? known.subjects : await layouts.subjectsOf(one.id)
    if (subjects !== undefined) answers.set(one, { subjects, latest })
    return subjects?.length && !subjects.includes(subject) ? [ref] : []
  }
  return new Set((await Promise.all(found.map(foreignOf))).flat())
}
