/** Caches the versions of one subject. Only versions that exist are cached, so a newly registered one is valid at once. */
import type { Clock } from '../../env.ts'
import type { SchemaRef } from '../../values/schema/schema-ids.ts'
import type { PatientLookup } from '../patient-lookup.ts'
import { SchemaCache } from '../schema-cache.ts'
import { lengthOf, lookUp } from '../schema-lookup.ts'
import type { ResolvedSchema, SchemaLookup } from '../schema-lookup.ts'

/** After this time the registry is asked again, in the background, so that deletions take effect. */
const FRESH_MS = 30_000
const LIMITS = { count: 1000, length: 8 * 1024 * 1024 }

export interface VersionsDependencies {
  readonly lookup: SchemaLookup
  readonly patience: PatientLookup
  readonly clock: Pick<Clock, 'monotonic' | 'schedule' | 'sleep'>
}

/** The methods that return a promise reject with a RegistryUnavailableError after `waitMs` at the latest. */
export class SubjectVersions {
  /** The latest version. Undefined until it is asked for; null if the subject has no version. */
  latest: ResolvedSchema | null | undefined
  readonly #subject: string
  readonly #deps: VersionsDependencies
  readonly #schemas = new SchemaCache<SchemaRef, ResolvedSchema>(LIMITS)
  #askedMs: number

  constructor(subject: string, deps: VersionsDependencies) {
    this.#subject = subject
    this.#deps = deps
    this.#askedMs = deps.clock.monotonic()
  }

  /** A copy of the known versions. They stay valid while the registry does not answer. */
  known(): Map<SchemaRef, ResolvedSchema> {
    const known = this.#schemas.toMap()
    const nowMs = this.#deps.clock.monotonic()
    if (nowMs - this.#askedMs > FRESH_MS) {
      this.#askedMs = nowMs
      void Promise.allSettled([...known.keys().map(ref => this.find(ref)), this.latest !== undefined && this.findLatest()])
    }
    return known
  }

  /** Returns null if the schema is not a version of the subject. */
  find(ref: SchemaRef, waitMs?: number): Promise<ResolvedSchema | null> {
    const { lookup, patience } = this.#deps
    const task = async (): Promise<ResolvedSchema | null> => {
      const schema = this.#schemas.get(ref) ?? (await lookUp(lookup, ref))
      const isVersion = schema !== null && (await lookup.subjectsOf(schema)).includes(this.#subject)
      if (isVersion) this.#schemas.set(ref, schema, lengthOf(schema))
      else this.#schemas.delete(ref)
      return isVersion ? schema : null
    }
    return patience.ask(`version ${ref} ${this.#subject}`, task, waitMs)
  }

  findLatest(waitMs?: number): Promise<ResolvedSchema | null> {
    const { lookup, patience } = this.#deps
    return patience.ask(`latest ${this.#subject}`, async () => (this.latest = await lookup.latest(this.#subject)), waitMs)
  }
}
