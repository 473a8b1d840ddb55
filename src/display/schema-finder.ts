/** Finds the schemas of records for one request. Any bytes can look like an id, so the number of failed lookups is limited. */
import type { Clock } from '../../storage/env.ts'
import type { ResolvedSchema } from '../../storage/schemas/schema-lookup.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Output } from '../contract/routes.ts'

/** All functions throw ApiError if the registry fails. */
export interface SchemaSources {
  /** `key` is an id or a GUID. */
  schemaOf(key: string): Promise<ResolvedSchema | null>
  subjectOf(topic: string): Promise<Output<'GET /topics/:topic/subject'>>
  /** The subjects of which a schema is a version. */
  subjectsOf(schema: ResolvedSchema): Promise<readonly string[]>
}

/** Null if there is no such schema. */
export type Found = ResolvedSchema | null | { readonly error: string }

/** A schema that was not found is looked up again after this time. */
export const RECHECK_MS = 10_000
const MISSES_MAX = 100
const LOOKUPS_AT_ONCE = 25
const KEPT_LENGTH_MAX = 16 * 1024 * 1024

export class SchemaFinder {
  readonly #sources: SchemaSources
  readonly #clock: Clock
  readonly #known = new Map<string, ResolvedSchema>()
  #knownLength = 0
  readonly #unknown = new Set<string>()
  /** Why nothing more is looked up for now. */
  #pause: { readonly error: string } | null = null
  #missedMs = -Infinity

  constructor(sources: SchemaSources, clock: Clock) {
    this.#sources = sources
    this.#clock = clock
  }

  async findAll(keys: Iterable<string>): Promise<Map<string, Found>> {
    if (this.#clock.monotonic() - this.#missedMs > RECHECK_MS) {
      this.#unknown.clear()
      this.#pause = null
    }
    const found = new Map<string, Found>()
    const all = [...new Set(keys)]
    for (let at = 0; at < all.length; at += LOOKUPS_AT_ONCE)
      await Promise.all(all.slice(at, at + LOOKUPS_AT_ONCE).map(async key => found.set(key, await this.#find(key))))
    return found
  }

  async #find(key: string): Promise<Found> {
    const known = this.#known.get(key) ?? (this.#unknown.has(key) ? null : (this.#pause ?? undefined))
    if (known !== undefined) return known
    try {
      const schema = await this.#sources.schemaOf(key)
      if (schema === null) this.#noteMiss(key)
      else this.#keep(key, schema)
      return schema
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      this.#missedMs = this.#clock.monotonic()
      return (this.#pause = { error: error.message })
    }
  }

  #noteMiss(key: string): void {
    if (this.#unknown.size === 0) this.#missedMs = this.#clock.monotonic()
    if (this.#unknown.add(key).size >= MISSES_MAX)
      this.#pause = { error: `the schema id was not looked up, because lookups are paused after ${MISSES_MAX} unknown ids` }
  }

  #keep(key: string, schema: ResolvedSchema): void {
    if (this.#knownLength > KEPT_LENGTH_MAX) {
      this.#known.clear()
      this.#knownLength = 0
    }
    this.#known.set(key, schema)
    this.#knownLength += lengthOf(schema)
  }
}

export function lengthOf({ text, dependencies }: Pick<ResolvedSchema, 'text' | 'dependencies'>): number {
  return dependencies.reduce((sum, other) => sum + other.text.length, text.length)
}
