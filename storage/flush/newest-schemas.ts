/**
 * Finds the newest version of each schema that the records of a topic have: the one that a consumer would read them with. A *writer* is a
 * schema that records were written with. A *layout* is what a schema says about the bytes of a value: names, types and field numbers.
 */
import { SchemaCache } from '../schemas/schema-cache.ts'
import type { SchemaLayouts } from '../schemas/schema-layouts.ts'
import { schemaKey } from '../values/auto/marks.ts'
import type { RecordPart } from '../values/auto/marks.ts'
import { nameOf, versionIn } from '../values/auto/readings.ts'
import type { Layout } from '../values/layout/layout.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'

const LIMITS = { count: 2000, length: 16 * 1024 * 1024 }
/**
 * The registry is asked for a subject's latest version at most this often, unless a record has a new schema or a reader of the table waits.
 */
export const LATEST_MS = 30_000

export interface Writer {
  readonly layout: Layout
  readonly id: number | undefined
  /** The subjects under which the schema is registered. Null until the registry has named one. */
  subjects: readonly string[] | null
}

export interface Newest {
  /**
   * The newest version of each writer's schema. The keys come from `schemaKey`, which combines `key` or `value` with the schema's id or
   * GUID.
   */
  readonly layouts: ReadonlyMap<string, Layout>
  /** The writers that have no subject with the name of this topic. */
  readonly ofOthers: ReadonlySet<SchemaRef>
  /** If true, the registry has not answered, and newer versions may be missing. */
  readonly isDoubtful: boolean
}

export interface NewestDependencies {
  readonly layouts: Pick<SchemaLayouts, 'latest' | 'subjectsOf'>
  /** Monotonic milliseconds. */
  readonly now: () => number
}

export class NewestSchemas {
  readonly #topic: string
  readonly #deps: NewestDependencies
  readonly #writers = new SchemaCache<SchemaRef, Writer>(LIMITS)
  readonly #latest = new Map<string, Layout | null>()
  #askedMs = -Infinity
  #news = 0
  #hasWriters = false

  constructor(topic: string, deps: NewestDependencies) {
    this.#topic = topic
    this.#deps = deps
  }

  /** Whether `find` would ask the registry. */
  get isDue(): boolean {
    return this.#hasWriters && this.#deps.now() - this.#askedMs >= LATEST_MS
  }

  /** Notes the schema of some records. `length` is the length of the schema's text, which counts against the limit of the cache. */
  add(ref: SchemaRef, layout: Layout, id: number | undefined, length: number): void {
    if (this.#writers.get(ref) !== undefined) return
    this.#writers.set(ref, { layout, id, subjects: null }, length)
    this.#hasWriters = true
    this.forget()
  }

  /** The next call of `find` asks the registry. */
  forget(): void {
    this.#askedMs = -Infinity
    this.#news++
  }

  /** Finds the newest version of every schema that was added. `subject`: the subject configured for the topic's values. */
  async find(parts: readonly RecordPart[], subject: string | undefined): Promise<Newest> {
    const writers = this.#writers.toMap()
    const subjectOf = (part: RecordPart, writer: Writer): string | undefined =>
      usualSubjectOf(this.#topic, part, writer, part === 'value' ? subject : undefined)
    const isDoubtful =
      this.isDue &&
      !(await this.#ask(writers, () => parts.flatMap(part => [...writers.values()].flatMap(one => subjectOf(part, one) ?? []))))
    const byAge = [...writers.values()].sort((a, b) => (b.id ?? 0) - (a.id ?? 0))
    const layouts = new Map<string, Layout>()
    for (const [ref, writer] of writers) {
      for (const part of parts) {
        const newest = newestOf(writer, this.#latest.get(subjectOf(part, writer) ?? ''), byAge)
        if (newest !== undefined) layouts.set(schemaKey(part, ref), newest)
      }
    }
    const isOwn = ({ subjects, layout }: Writer): boolean =>
      ['value', 'key', nameOf(layout)].some(suffix => subjects?.includes(`${this.#topic}-${suffix}`))
    const ofOthers = new Set(writers.keys().filter(ref => !isOwn(writers.get(ref)!)))
    return { layouts, ofOthers, isDoubtful }
  }

  /** Returns whether the registry has answered. */
  async #ask(writers: ReadonlyMap<SchemaRef, Writer>, subjects: () => readonly string[]): Promise<boolean> {
    const { layouts, now } = this.#deps
    const [askedMs, news] = [now(), this.#news]
    let hasAnswered = true
    const findSubjects = async ([ref, writer]: readonly [SchemaRef, Writer]): Promise<void> => {
      const found = await layouts.subjectsOf(writer.id ?? ref)
      if (found === undefined) hasAnswered = false
      else if (found.length > 0) writer.subjects = found
    }
    const findLatest = async (name: string): Promise<void> => {
      const { schema } = await layouts.latest(name)
      if (schema === 'registry') hasAnswered = false
      else this.#latest.set(name, typeof schema === 'string' ? null : schema)
    }
    await Promise.all([...writers].filter(([, writer]) => writer.subjects === null).map(findSubjects))
    await Promise.all(Array.from(new Set(subjects()), findLatest))
    if (hasAnswered && news === this.#news) this.#askedMs = askedMs
    return hasAnswered
  }
}

/** Picks the subject by Confluent's naming strategies: topic, topic and record, or record. Falls back to the schema's only subject. */
export function usualSubjectOf(
  topic: string,
  part: RecordPart,
  { subjects, layout }: Writer,
  named: string | undefined,
): string | undefined {
  const name = nameOf(layout)
  const usual = [named, `${topic}-${part}`, ...(name === undefined ? [] : [`${topic}-${name}`, name])]
  return usual.find(one => one !== undefined && subjects?.includes(one)) ?? (subjects?.length === 1 ? subjects[0] : undefined)
}

/**
 * Returns the schema with which tables and derived topics read a writer's values: the `latest` of its subject. That subject may be deleted,
 * or have several types of events. Then it is the first of `others` that has the writer's full name.
 */
export function newestOf(writer: Writer, latest: Layout | null | undefined, others: readonly Writer[]): Layout | undefined {
  return latest != null && versionIn(latest, writer.layout) !== null ? latest : others.find(other => isSameType(other, writer))?.layout
}

function isSameType(a: Writer, b: Writer): boolean {
  const name = nameOf(a.layout)
  return name !== undefined && a.layout.format === b.layout.format && name === nameOf(b.layout) && !sharesOnlyName(a, b)
}

/** Whether two schemas have no subject in common. A key schema and a value schema can have the same record name. */
function sharesOnlyName({ subjects: a }: Writer, { subjects: b }: Writer): boolean {
  return a !== null && b !== null && !a.some(subject => b.includes(subject))
}
