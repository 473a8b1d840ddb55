/** Copies the registry of a link's source into the built-in one, by the rules of an import, but without the mode IMPORT (ADR 28). */
import type { Env } from '../../../storage/env.ts'
import { configChange, idsKeptFree, versionDeletion } from '../../../storage/schemas/decisions.ts'
import { Refusal } from '../../../storage/schemas/refusal.ts'
import type { SchemaRegistry } from '../../../storage/schemas/registry.ts'
import { lookupMsMax } from '../../../storage/schemas/schema-lookup.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import type { CopyState, LinkedRegistry, RegistrySettings, Survey } from '../../link/schemas/linked-registry.ts'
import { SourceError } from '../../link/source/source-error.ts'
import { RestError } from './errors.ts'
import { ImportSource, configToCopy, leftOut } from './import-source.ts'
import { configOf, subjectOf, submissionOf } from './input.ts'
import { LinkedRemote } from './linked-remote.ts'
import { RemoteError, versionPath } from './remote-registry.ts'
import type { RemoteSchema } from './remote-registry.ts'

export interface CopyParts {
  readonly registry: SchemaRegistry
  readonly env: Env
  /** The value of the setting `link.config.dir`. */
  readonly folder: string
  readonly clusterId: () => string | null
}

/** The problems in copying a version, or the settings of a subject. */
interface Notes {
  readonly subject: string | null
  readonly missing?: string
  readonly warnings?: readonly string[]
}

const SURVEY_MS = 20_000
const SURVEY_REQUESTS = 4
/** A lookup copies at most this many of the versions that use its schema. A simple schema may be used by many subjects. */
const LOOKUP_VERSIONS_MAX = 16
/** The maximum length of a chain of references. */
const DEPTH_MAX = 100
const NO_QUERY = new URLSearchParams()

export class RegistryCopy implements LinkedRegistry {
  readonly #parts: CopyParts
  readonly #closed = new AbortController()
  /**
   * `#patient` retries after failures and throttling, for the passes that copy the registry. `#prompt` gives up soon, for callers that
   * retry by themselves.
   */
  readonly #patient: ImportSource
  readonly #prompt: ImportSource
  /** The schema ids of the versions that were found to be the same in both registries, by the version's path. */
  readonly #copied = new Map<string, number>()
  readonly #notes = new Map<string, Notes>()
  readonly #taken = new Set<number>()
  readonly #lookups = new Map<SchemaRef, Promise<void>>()
  #counts: CopyState['counts'] = null
  #highestId = 0

  constructor(settings: RegistrySettings, parts: CopyParts) {
    const { signal } = this.#closed
    const remote = new LinkedRemote(settings, parts.folder, parts.env, signal)
    this.#parts = parts
    this.#patient = new ImportSource(remote, parts.env, { signal })
    this.#prompt = new ImportSource(remote, parts.env, { signal, throttledMsMax: lookupMsMax / 2, failingMsMax: 0 })
  }

  get state(): CopyState {
    const notes = [...this.#notes.values()]
    return {
      counts: this.#counts,
      taken: [...this.#taken],
      missing: notes.flatMap(({ missing }) => missing ?? []),
      warnings: notes.flatMap(({ warnings }) => warnings ?? []),
    }
  }

  survey(): Promise<Survey> {
    return explained(async () => {
      const { registry, env, clusterId } = this.#parts
      const subjects = await this.#prompt.subjects()
      if ((await this.#prompt.clusterId()) === clusterId()) throw new SourceError('that schema registry is the one of this cluster')
      const { schemas, retired } = await registry.log.current()
      const untilMs = env.clock.monotonic() + SURVEY_MS
      const found = { subjects: subjects.length, taken: [] as number[], own: 0, uncompared: 0 }
      const compare = async (id: number): Promise<void> => {
        if (env.clock.monotonic() > untilMs) return void found.uncompared++
        const schema = await this.#prompt.byId(id)
        if (schema === null) found.own++
        else if (await this.#isTaken(id, schema)) found.taken.push(id)
      }
      const ids = [...schemas.keys(), ...[...retired].flatMap(([id, hash]) => (hash === '' ? [] : [id]))].sort((a, b) => a - b)
      const slots = new Slots(SURVEY_REQUESTS)
      await Promise.all(ids.map(id => slots.run(() => compare(id), this.#closed.signal)))
      return found
    })
  }

  /**
   * Copies one schema, if the source has it. Concurrent callers share one lookup, so two registries that ask each other do not loop
   * forever.
   */
  copy(ref: SchemaRef): Promise<void> {
    const lookUp = async (): Promise<void> => {
      const uses = await this.#prompt.usesOf(ref)
      for (const { subject, version } of uses?.slice(0, LOOKUP_VERSIONS_MAX) ?? []) await this.#add(this.#prompt, subject, version)
    }
    return this.#lookups.getOrInsertComputed(ref, () => explained(lookUp).finally(() => this.#lookups.delete(ref)))
  }

  copyNew(): Promise<void> {
    return explained(async () => {
      // Until the first pass has ended, this only shows whether the source answers.
      for (let id = this.#highestId + 1; ; this.#highestId = id++) {
        const uses = await this.#prompt.usesOf(id)
        if (uses === null || this.#counts === null) return
        for (const { subject, version } of uses) await this.#add(this.#patient, subject, version)
        if (uses.length === 0) return
      }
    })
  }

  copyAll(): Promise<void> {
    return explained(async () => {
      const { registry } = this.#parts
      const subjects = new Set(await this.#patient.subjects())
      const deleted: [subject: string, version: number][] = []
      const paths = new Set<string>()
      await this.#configure(null)
      for (const subject of subjects) {
        try {
          const { all, live } = await this.#patient.numbersOf(subjectOf(subject))
          for (const version of all) {
            paths.add(versionPath(subject, version))
            // Always check the last version again: a subject that was deleted permanently starts over at version 1.
            if (version === all.at(-1) || !this.#isCopied(subject, version)) await this.#add(this.#patient, subject, version)
            if (!live.has(version) && this.#isCopied(subject, version)) deleted.push([subject, version])
          }
          await this.#configure(subject)
        } catch (error) {
          if (!(error instanceof RestError || (error instanceof RemoteError && error.status === 403))) throw error
          this.#notes.set(`subject ${subject}`, { subject, warnings: [`${subject} is not copied: ${error.message}`] })
        }
      }
      // A schema has a higher id than those that it refers to, and has to be deleted first.
      const idOf = ([subject, version]: (typeof deleted)[number]): number => this.#copied.get(versionPath(subject, version))!
      for (const [subject, version] of deleted.toSorted((a, b) => idOf(b) - idOf(a))) await this.#delete(subject, version)
      for (const [key, { subject }] of this.#notes)
        if (subject !== null && !(key.startsWith('/') ? paths.has(key) : subjects.has(subject))) this.#notes.delete(key)
      await registry.log.write(state => idsKeptFree(state, this.#highestId))
      this.#counts = { subjects: subjects.size, versions: paths.size }
    })
  }

  close(): void {
    this.#closed.abort()
  }

  #isCopied(subject: string, version: number): boolean {
    const here = this.#parts.registry.log.loaded?.find(subject, version, true)
    return here !== undefined && here.schema.id === this.#copied.get(versionPath(subject, version))
  }

  /** Copies a version after those that it refers to, or notes why that fails. */
  async #add(source: ImportSource, subject: string, version: number, referrers: readonly string[] = []): Promise<void> {
    const path = versionPath(subject, version)
    const schema = await source.version(subject, version)
    const id = schema?.id ?? null
    if (schema === null || (this.#isCopied(subject, version) && this.#copied.get(path) === id)) return
    this.#copied.delete(path)
    try {
      const submission = submissionOf(schema, NO_QUERY)
      if (id === null || referrers.includes(path) || referrers.length > DEPTH_MAX)
        throw new RestError('invalid-schema', 'It has no id, or its references have no end.')
      subjectOf(subject)
      for (const reference of submission.references) {
        if (!this.#isCopied(reference.subject, reference.version))
          await this.#add(source, reference.subject, reference.version, [...referrers, path])
        if (!this.#isCopied(reference.subject, reference.version))
          throw new RestError('invalid-schema', `It refers to version ${reference.version} of ${reference.subject}, which was not copied.`)
      }
      const added = await this.#parts.registry.import(subject, submission, { id, version, guid: submission.guid })
      this.#copied.set(path, id)
      this.#note(path, { subject, warnings: leftOut(schema, added.schema.guid).map(text => `version ${version} of ${subject}: ${text}`) })
    } catch (error) {
      if (!isFinal(error)) throw error
      this.#note(path, { subject, missing: `version ${version} of the subject ${subject} is not copied: ${error.message}` })
      if (id !== null && (await this.#isTaken(id, schema))) this.#taken.add(id)
    }
    this.#highestId = Math.max(this.#highestId, id ?? 0)
  }

  async #isTaken(id: number, schema: RemoteSchema): Promise<boolean> {
    const { registry } = this.#parts
    try {
      return await registry.isTaken(id, submissionOf(schema, NO_QUERY))
    } catch (error) {
      if (!isFinal(error)) throw error
      // A schema that cannot be stored here differs from any that is stored, so the id is taken if it exists here.
      return (await registry.log.current()).schemas.has(id)
    }
  }

  async #delete(subject: string, version: number): Promise<void> {
    const { log } = this.#parts.registry
    if (log.loaded!.find(subject, version) === undefined) return
    const refusal = await refusalOf(() => log.write(state => versionDeletion(state, subject, version, false)))
    this.#note(`deletion ${version} ${subject}`, {
      subject,
      warnings: refusal.map(text => `version ${version} of ${subject} is not deleted: ${text}`),
    })
  }

  async #configure(subject: string | null): Promise<void> {
    const { log } = this.#parts.registry
    const { config, errors } = await this.#patient.configOf(subject)
    const { settings, unsupported } = configToCopy(config)
    const refusal = await refusalOf(async () => {
      const wanted = settings === null ? null : configOf(settings)
      const own = (log.loaded ?? (await log.current())).configs.get(subject)
      const isSame =
        wanted === null
          ? own === undefined
          : (wanted.level ?? own?.level) === own?.level && (wanted.normalize ?? own?.normalize) === own?.normalize
      if (!isSame && errors.length === 0) await log.write(state => configChange(state, subject, wanted))
    })
    const warnings = [...errors, ...unsupported, ...refusal].map(text => `${subject ?? 'the registry'}: ${text}`)
    this.#note(subject === null ? 'registry' : `subject ${subject}`, { subject, warnings })
  }

  #note(key: string, notes: Notes): void {
    if (notes.missing === undefined && notes.warnings?.length === 0) this.#notes.delete(key)
    else this.#notes.set(key, notes)
  }
}

/** Whether the registry here has refused a change, rather than failed to make it. */
function isFinal(error: unknown): error is Refusal | RestError {
  return error instanceof RestError || (error instanceof Refusal && error.kind !== 'timeout' && error.kind !== 'read-only-store')
}

/** The reason, if the change is refused. */
async function refusalOf(change: () => Promise<unknown>): Promise<string[]> {
  try {
    await change()
    return []
  } catch (error) {
    if (!isFinal(error)) throw error
    return [error.message]
  }
}

async function explained<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    throw error instanceof RemoteError ? new SourceError(error.message) : error
  }
}
