/**
 * Caches the layouts of schemas for all topics of a process. A layout is what an Avro or Protobuf schema says about the bytes of a value.
 * An id never gets another schema, so layouts are kept as long as there is space.
 */
import { JobFailedError } from '../threads/job-thread.ts'
import { connectSchemaIn } from '../values/declared/connect-json-schema.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'
import type { KnownSchema } from '../values/schema/schema-readers.ts'
import { RegistryUnavailableError } from './patient-lookup.ts'
import type { PatientLookup, Warn } from './patient-lookup.ts'
import { Refusal } from './refusal.ts'
import { SchemaCache } from './schema-cache.ts'
import type { SchemaJobs } from './schema-jobs.ts'
import { lengthOf, lookUp } from './schema-lookup.ts'
import type { ResolvedSchema, SchemaLookup } from './schema-lookup.ts'

export interface SchemaLayoutsDependencies {
  readonly lookup: SchemaLookup
  readonly patience: PatientLookup
  readonly jobs: Pick<SchemaJobs, 'run'>
  readonly warn: Warn
}

/** A schema with the length of its text, which bounds the size of its layout. */
export interface SizedSchema {
  readonly schema: KnownSchema
  readonly length: number
  /** The Kafka Connect schema that a JSON Schema states in its `connect.*` annotations, if it has any. */
  readonly connect?: object | undefined
  /** Absent if there is no schema, or the registry names no id. */
  readonly id?: number
}

const CACHE_LIMITS = { count: 10_000, length: 16 * 1024 * 1024 }

export class SchemaLayouts {
  readonly #deps: SchemaLayoutsDependencies
  readonly #layouts = new SchemaCache<SchemaRef, Promise<SizedSchema>>(CACHE_LIMITS)
  /** The last answer for each subject, used while the registry does not answer. */
  readonly #latest = new SchemaCache<string, ResolvedSchema | null>(CACHE_LIMITS)

  constructor(deps: SchemaLayoutsDependencies) {
    this.#deps = deps
  }

  /** An unknown id is asked for again each time, because its schema may be registered a moment later. Rejects only if a thread fails. */
  async byRef(ref: SchemaRef): Promise<SizedSchema> {
    const known = this.#layouts.get(ref)
    if (known !== undefined) return await known
    const found = await this.#ask(`id ${ref}`, async () => {
      const schema = await lookUp(this.#deps.lookup, ref)
      // Cache the layout even if the answer comes too late for this caller. The next caller uses it, and also sees a failure of the thread.
      if (schema !== null) this.#layoutOf(ref, schema).catch(() => undefined)
      return schema
    })
    return await this.#sized(found, ref)
  }

  /** The latest version of a subject. Rejects like `byRef`. */
  async latest(subject: string): Promise<SizedSchema> {
    const found = await this.#ask(`latest ${subject}`, async () => {
      const schema = await this.#deps.lookup.latest(subject)
      this.#latest.set(subject, schema, schema === null ? 0 : lengthOf(schema))
      return schema
    })
    const schema = found === undefined ? this.#latest.get(subject) : found
    return await this.#sized(schema, schema?.id ?? schema?.guid ?? null)
  }

  /** The subjects of a schema; undefined if the registry does not answer. */
  subjectsOf(ref: SchemaRef): Promise<readonly string[] | undefined> {
    const names = typeof ref === 'number' ? { id: ref, guid: null } : { id: null, guid: ref }
    return this.#ask(`subjects ${ref}`, () => this.#deps.lookup.subjectsOf(names))
  }

  /** Whether one schema is a later version than another. Ids decide only without a common subject. Undefined if the registry does not answer. */
  isLater(id: number, than: number): Promise<boolean | undefined> {
    return this.#ask(`order ${id} ${than}`, async () => {
      const [own, others] = [await this.#deps.lookup.versionsOf(id), await this.#deps.lookup.versionsOf(than)]
      const orders = own.flatMap(one => others.flatMap(other => (other.subject === one.subject ? one.version > other.version : [])))
      return orders.length === 0 ? id > than : orders.includes(true)
    })
  }

  /** Returns undefined if the registry does not answer. */
  async #ask<T>(name: string, task: () => Promise<T>): Promise<T | undefined> {
    try {
      return await this.#deps.patience.ask(name, task)
    } catch (error) {
      if (!(error instanceof RegistryUnavailableError)) throw error
      return undefined
    }
  }

  async #sized(schema: ResolvedSchema | null | undefined, ref: SchemaRef | null): Promise<SizedSchema> {
    if (schema === undefined || schema === null) return { schema: schema === null ? 'unknown-schema' : 'registry', length: 0 }
    return await (ref === null ? this.#reduce(schema) : this.#layoutOf(ref, schema))
  }

  #layoutOf(ref: SchemaRef, schema: ResolvedSchema): Promise<SizedSchema> {
    let layout = this.#layouts.get(ref)
    if (layout === undefined) {
      layout = this.#reduce(schema).catch((error: unknown) => {
        this.#layouts.delete(ref)
        throw error
      })
      this.#layouts.set(ref, layout, lengthOf(schema))
    }
    return layout
  }

  async #reduce(source: ResolvedSchema): Promise<SizedSchema> {
    const id = source.id === null ? {} : { id: source.id }
    if (source.type === 'JSON') {
      const connect = connectSchemaIn(source.text)
      return { schema: 'json', length: connect === undefined ? 0 : source.text.length, connect, ...id }
    }
    try {
      return { schema: (await this.#deps.jobs.run('layout', source))!, length: lengthOf(source), ...id }
    } catch (error) {
      if (!(error instanceof Refusal || error instanceof JobFailedError)) throw error
      this.#deps.warn('a schema cannot be used; its messages stay in `value`', { id: source.id ?? source.guid, reason: error.message })
      return { schema: 'bad-schema', length: 0, ...id }
    }
  }
}
