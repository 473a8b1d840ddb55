/**
 * The built-in schema registry, of which every broker has one. It combines the registry's log in the store, the rules for new versions, and
 * the schema parsers.
 */
import { createHash } from 'node:crypto'
import type { Env } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { SchemaRef } from '../values/schema/schema-ids.ts'
import { annotationsOf, versionMeant } from './annotations.ts'
import { importedVersion, isTaken, nextVersion } from './decisions.ts'
import type { Candidate, Numbers, Registered } from './decisions.ts'
import type { Level, Reference, StoredSchema } from './entries.ts'
import { Refusal, invalidSchema, schemaLimits } from './refusal.ts'
import type { RegistryState, SubjectVersion, VersionName } from './registry-state.ts'
import { ThreadedSchemaJobs } from './schema-jobs.ts'
import type { SchemaJobs } from './schema-jobs.ts'
import { SchemaLog } from './schema-log.ts'
import type { SchemaLogOptions } from './schema-log.ts'
import type { ResolvedSchema, SchemaLookup, SchemaSource, SchemaType } from './schema-lookup.ts'

/** A schema as a client sends it. A reference with the version -1 means the latest. In a registration, an empty text means the latest schema. */
export interface Submission extends Pick<StoredSchema, 'type' | 'text' | 'references' | 'metadata' | 'ruleSet'> {
  /** If undefined, the subject's config decides. */
  readonly normalize?: boolean | undefined
  /** If true, a registration skips the compatibility check. */
  readonly isForced?: boolean | undefined
  /**
   * Whether the client may read a subject; if undefined, it may read all. Problems are explained only if it may read every subject that the
   * schemas reference.
   */
  readonly maySee?: (subject: string) => boolean
}

/** Another registry, which a link copies into this one. */
export interface Upstream {
  /** Copies a schema if the other registry has it. Rejects with a Refusal if that cannot be determined. */
  copy(ref: SchemaRef): Promise<void>
  /** Why no new schema may be registered here; null if one may. */
  refusal(): string | null
}

const noUpstream: Upstream = { copy: async () => undefined, refusal: () => null }

/** A submission that has been parsed. */
interface Parsed {
  readonly submission: Submission
  readonly candidate: Candidate
  readonly source: SchemaSource
  readonly normalize: boolean
  readonly flaw: string | null
  /** The results of comparisons so far, by direction and id. */
  readonly verdicts: Map<string, readonly string[]>
}

export interface Verdict {
  readonly problems: readonly string[]
}

const HIDDEN_PROBLEM = 'the details are left out, because a schema refers to a subject that this user may not read'

/** Reads nothing and starts no thread until a request needs it. */
export function openRegistry(store: ObjectStore, env: Env, options: SchemaLogOptions, upstream?: Upstream): SchemaRegistry {
  return new SchemaRegistry(new SchemaLog(store, env, options), new ThreadedSchemaJobs(env.clock), upstream)
}

export class SchemaRegistry implements SchemaLookup {
  readonly log: SchemaLog
  readonly jobs: SchemaJobs
  readonly #upstream: Upstream
  /** For Avro schemas with references: the hash of the normalized text with the referenced types written out. */
  readonly #inlinedHashes = new WeakMap<StoredSchema, string>()

  constructor(log: SchemaLog, jobs: SchemaJobs, upstream = noUpstream) {
    this.log = log
    this.jobs = jobs
    this.#upstream = upstream
  }

  byId(id: number): Promise<ResolvedSchema | null> {
    return this.#resolved(id)
  }

  byGuid(guid: string): Promise<ResolvedSchema | null> {
    return this.#resolved(guid)
  }

  async latest(subject: string): Promise<ResolvedSchema | null> {
    const state = await this.log.current()
    const found = state.find(subject, 'latest')
    return found === undefined ? null : state.resolve(found.schema)
  }

  async subjectsOf({ id }: Pick<ResolvedSchema, 'id'>): Promise<readonly string[]> {
    return id === null ? [] : (await this.versionsOf(id)).map(({ subject }) => subject)
  }

  async versionsOf(id: number): ReturnType<SchemaLookup['versionsOf']> {
    return (await this.log.current()).uses.get(id).filter(({ isDeleted }) => !isDeleted)
  }

  /** The schema with an id or GUID. One that this broker knows needs no request to the store. */
  async stored(ref: SchemaRef): Promise<StoredSchema | undefined> {
    const pick = (state: RegistryState | null): StoredSchema | undefined =>
      typeof ref === 'number' ? state?.schemas.get(ref) : state?.byGuid.get(ref.toLowerCase())[0]
    const known = pick(this.log.recent()) ?? pick(await this.log.current())
    if (known === undefined) await this.#upstream.copy(ref)
    return known ?? pick(this.log.loaded)
  }

  /** Returns the version of the subject that has the schema, and adds one if there is none. */
  register(subject: string, submission: Submission, numbers: Numbers = {}): Promise<Registered> {
    let earlier: Parsed | undefined
    return this.log.write<Registered>(async state => {
      const parsed = (earlier = await this.#parse(state, subject, completed(state, subject, submission), earlier))
      const { candidate, flaw } = parsed
      const isImport = state.modeOf(subject) === 'IMPORT'
      if (isImport && numbers.id !== undefined) return importedVersion(state, subject, candidate, numbers)
      const versions = state.versionsOf(subject)
      const found = await this.#versionWith(state, versions, parsed)
      if (
        found !== undefined &&
        (numbers.id ?? found.schema.id) === found.schema.id &&
        (numbers.version ?? found.version) === found.version
      )
        return { result: found }
      if (isImport) return importedVersion(state, subject, candidate, numbers)
      const refusal = this.#upstream.refusal()
      if (refusal !== null) throw new Refusal('not-permitted', refusal)
      if (flaw !== null) throw invalidSchema(flaw)
      const decision = nextVersion(state, subject, candidate, numbers)
      const { level } = state.configOf(subject)
      if (submission.isForced === true) return decision
      const problems = await this.#problems(state, parsed, level, versions)
      if (problems.length === 0) return decision
      const details = `${problems.join('; ')} (compatibility ${level})`
      throw new Refusal(
        'incompatible',
        `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: ${details}`,
      )
    })
  }

  /** Registers a schema as in the mode IMPORT, whatever the current mode is. */
  import(subject: string, submission: Submission, numbers: Numbers): Promise<Registered> {
    let earlier: Parsed | undefined
    return this.log.write(async state => {
      earlier = await this.#parse(state, null, submission, earlier)
      return importedVersion(state, subject, earlier.candidate, numbers)
    })
  }

  /** Whether an import would find the id taken by another schema. */
  async isTaken(id: number, submission: Submission): Promise<boolean> {
    const state = this.log.recent() ?? (await this.log.current())
    return isTaken(state, id, (await this.#parse(state, null, submission)).candidate)
  }

  /** Returns the version of the subject that has the schema. */
  async find(subject: string, submission: Submission, withDeleted: boolean): Promise<SubjectVersion> {
    const state = await this.log.current()
    const versions = state.existingVersionsOf(subject, withDeleted)
    const found = await this.#versionWith(state, versions, await this.#parse(state, subject, submission))
    if (found === undefined) throw new Refusal('no-schema', 'Schema not found')
    return found
  }

  /**
   * Returns why the schema is incompatible with one version, or with those that a registration would compare it with. `level` overrides
   * that of the subject.
   */
  async check(subject: string, submission: Submission, name?: VersionName, level?: Level): Promise<Verdict> {
    const state = await this.log.current()
    const all = state.versionsOf(subject)
    const versions = name === undefined ? all : name === 'latest' ? all.slice(-1) : [state.existing(subject, name)]
    const parsed = await this.#parse(state, subject, submission)
    if (parsed.flaw !== null && !all.some(({ schema }) => schema.normalHash === parsed.candidate.normalHash))
      throw invalidSchema(parsed.flaw)
    return { problems: await this.#problems(state, parsed, level ?? state.configOf(subject).level, versions) }
  }

  async close(): Promise<void> {
    this.log.close()
    await this.jobs.close()
  }

  async #resolved(ref: SchemaRef): Promise<ResolvedSchema | null> {
    const schema = await this.stored(ref)
    return schema === undefined ? null : this.log.loaded!.resolve(schema)
  }

  /** As in Confluent's registry, an Avro schema is also found with its attributes in another order, or with its references written out. */
  async #versionWith(state: RegistryState, versions: readonly SubjectVersion[], parsed: Parsed): Promise<SubjectVersion | undefined> {
    const { candidate, normalize } = parsed
    const isAvro = candidate.type === 'AVRO'
    const same = versions.filter(({ schema }) => (normalize ? schema.normalHash === candidate.normalHash : schema.hash === candidate.hash))
    const latest = versions.findLast(({ isDeleted }) => !isDeleted)?.schema
    const found = versionMeant(same, candidate, latest)
    if (!isAvro || (found !== undefined && found.schema.ruleSet === candidate.ruleSet)) return found
    const equivalent: SubjectVersion[] = []
    for (const one of versions) {
      const { schema } = one
      const isInlined = schema.type === 'AVRO' && schema.references.length > 0 && candidate.references.length === 0
      if ((isInlined ? await this.#inlinedHash(state, schema) : schema.normalHash) === candidate.normalHash) equivalent.push(one)
    }
    const other = versionMeant(equivalent, candidate, latest)
    return other !== undefined && other.schema.ruleSet === candidate.ruleSet ? other : (found ?? other)
  }

  /** Hash of an Avro schema with its references inlined; null if the schema is too complex. */
  async #inlinedHash(state: RegistryState, schema: StoredSchema): Promise<string | null> {
    if (!this.#inlinedHashes.has(schema)) {
      try {
        this.#inlinedHashes.set(schema, hashOf('AVRO', await this.jobs.run('normalAvro', state.resolve(schema)), []))
      } catch (error) {
        if (!(error instanceof Refusal)) throw error
        return null
      }
    }
    return this.#inlinedHashes.get(schema)!
  }

  /** Returns `earlier` if nothing that it depends on has changed. Without a subject, it parses as an import does. */
  async #parse(state: RegistryState, subject: string | null, submission: Submission, earlier?: Parsed): Promise<Parsed> {
    const { type, metadata, ruleSet } = submission
    assertSize(submission.text)
    if (submission.text === '') throw invalidSchema('it is empty')
    if (submission.text.slice(0, 4).includes('\0')) throw invalidSchema('it has zero bytes, as UTF-16 has that is read as UTF-8')
    assertSize(`${metadata ?? ''}${ruleSet ?? ''}`)
    const isImport = subject === null || state.modeOf(subject) === 'IMPORT'
    const normalize = submission.normalize ?? (!isImport && state.configOf(subject).normalize === true)
    const given = submission.references.map(reference => pinned(state, type, reference))
    const sorted = given.toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)))
    const references = normalize ? sorted : given
    const dependencies = state.dependenciesOf(given)
    if (
      earlier?.submission === submission &&
      earlier.normalize === normalize &&
      earlier.candidate.references.every(({ version }, at) => version === references[at]!.version) &&
      earlier.source.dependencies.length === dependencies.length &&
      earlier.source.dependencies.every(({ text }, at) => text === dependencies[at]!.text)
    )
      return earlier
    const { canonical, normal, explicit, flaw, isTolerated } = await this.jobs.run('parse', { type, text: submission.text, dependencies })
    // Only Protobuf has an `explicit` text, which writes out the entry messages that maps imply; `isGiven` if the submission has them too.
    // Records name their message type by its position in the schema. So store the explicit text, unless those positions may not count the
    // entry messages: that is so for Java clients with `normalize`, and for records written before an import of a text without them.
    const text = normalize ? normal : explicit !== undefined && (explicit.isGiven || !isImport) ? explicit.text : canonical
    assertSize(text)
    const hashes = { hash: hashOf(type, normalize ? normal : canonical, references), normalHash: hashOf(type, normal, sorted) }
    const candidate = { type, text, references, metadata, ruleSet, ...hashes }
    return {
      submission,
      candidate,
      source: { type, text, dependencies },
      normalize,
      flaw: isTolerated === true && !normalize ? null : flaw,
      verdicts: new Map(),
    }
  }

  /** Returns the problems with the newest version that has any. */
  async #problems(state: RegistryState, parsed: Parsed, level: Level, versions: readonly SubjectVersion[]): Promise<readonly string[]> {
    const directions =
      level === 'NONE' ? [] : (['BACKWARD', 'FORWARD'] as const).filter(one => level.startsWith(one) || level.startsWith('FULL'))
    for (const { version, schema } of level.endsWith('_TRANSITIVE') ? versions.toReversed() : versions.slice(-1)) {
      const problems: string[] = []
      for (const direction of directions) {
        const key = `${direction} ${schema.id}`
        const compare = (other: SchemaSource): Promise<readonly string[]> =>
          direction === 'BACKWARD' ? this.jobs.run('compare', parsed.source, other) : this.jobs.run('compare', other, parsed.source)
        const found = parsed.verdicts.get(key) ?? (await compare(state.resolve(schema)))
        parsed.verdicts.set(key, found)
        const who =
          direction === 'BACKWARD' ? `the new schema cannot read version ${version}` : `version ${version} cannot read the new schema`
        const { maySee } = parsed.submission
        const isHidden =
          found.length > 0 && maySee !== undefined && !seesAll(state, [...schema.references, ...parsed.candidate.references], maySee)
        problems.push(...(isHidden ? [HIDDEN_PROBLEM] : found).map(problem => `${who}: ${problem}`))
      }
      if (problems.length > 0) return problems
    }
    return []
  }
}

/** Fills in the latest schema if a submission has none; such a submission only changes the metadata or rules. */
function completed(state: RegistryState, subject: string, submission: Submission): Submission {
  const latest = submission.text === '' ? state.find(subject, 'latest') : undefined
  if (latest === undefined) return submission
  const { type, text, references } = latest.schema
  return { ...submission, type, text, references, ...annotationsOf(submission, latest.schema, latest.version) }
}

/** Whether `maySee` holds for each subject to which the references lead, directly or not. */
function seesAll(state: RegistryState, references: readonly Reference[], maySee: (subject: string) => boolean): boolean {
  const reached = new Set(references)
  for (const { subject, version } of reached) {
    if (!maySee(subject)) return false
    for (const next of state.find(subject, version, true)?.schema.references ?? []) reached.add(next)
  }
  return true
}

function pinned(state: RegistryState, type: SchemaType, { name, subject, version }: Reference): Reference {
  const found = version === -1 ? state.find(subject, 'latest') : state.find(subject, version, true)
  if (found !== undefined && found.schema.type !== type)
    throw invalidSchema(`the reference ${name} has the type ${found.schema.type}, not ${type}`)
  return { name, subject, version: found?.version ?? version }
}

function assertSize(text: string): void {
  if (Buffer.byteLength(text) > schemaLimits.bytes) throw new Refusal('too-large', 'The schema is too large: the limit is 1 MiB.')
}

function hashOf(type: SchemaType, text: string, references: readonly Reference[]): string {
  const head = JSON.stringify([type, references.map(({ name, subject, version }) => [name, subject, version])])
  return createHash('sha256').update(head).update(text).digest('base64url')
}
