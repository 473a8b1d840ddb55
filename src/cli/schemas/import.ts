/**
 * `bayou schemas import`: copies another registry with its ids, versions and settings. A second run adds what is new in the source or was
 * not copied before.
 */
import { configToCopy, leftOut } from '../../http/registry/import-source.ts'
import type { ImportSource, SourceSettings, SourceVersion } from '../../http/registry/import-source.ts'
import { RemoteError, scopePath, subjectPath, versionPath } from '../../http/registry/remote-registry.ts'
import type { Client } from '../client/client.ts'
import { ask, isRefusal } from './registry-client.ts'

export interface ImportReport {
  subjects: number
  versions: number
  /** The number of versions that the target registry did not have before. */
  added: number
  /** What was not copied. Without a subject it concerns the whole registry. */
  readonly problems: { readonly subject: string | null; readonly version: number | null; readonly error: string }[]
  /** The mode of the registry before and after. */
  mode: string
}

export class Import {
  readonly #source: ImportSource
  readonly #api: Client
  readonly #progress: (text: string) => void
  readonly #report: ImportReport = { subjects: 0, versions: 0, added: 0, problems: [], mode: '' }
  readonly #versions: SourceVersion[] = []
  /** The settings of the source by subject. The key null stands for the whole registry. */
  readonly #settings = new Map<string | null, SourceSettings>()

  constructor(source: ImportSource, api: Client, progress: (text: string) => void) {
    this.#source = source
    this.#api = api
    this.#progress = progress
  }

  /** Reads the source first, so that the registry is in import mode only briefly. Throws RemoteError if nothing could be read. */
  async run(): Promise<ImportReport> {
    const { mode } = await ask<{ mode: string }>(this.#api, 'GET /mode')
    this.#report.mode = mode
    await this.#read()
    /** The modes to set at the end. */
    const modes = new Map<string | null, string>([[null, mode]])
    try {
      await this.#setMode(null, 'IMPORT')
      // A subject's own mode overrides the registry's, so such subjects must be put into import mode too.
      for (const subject of this.#settings.keys().filter(name => name !== null)) {
        const own = await ask<{ mode: string }>(this.#api, `GET ${scopePath('mode', subject)}`).catch(unlessRefused)
        if (own === null) continue
        modes.set(subject, own.mode)
        await this.#setMode(subject, 'IMPORT')
      }
      await this.#copyVersions()
      for (const [subject, settings] of this.#settings) {
        await this.#copyConfig(subject, settings)
        const copied = this.#modeToCopy(subject, settings.mode)
        if (copied !== null) modes.set(subject, copied)
      }
    } finally {
      for (const [subject, last] of modes) await this.#attempt(subject, null, () => this.#setMode(subject, last))
    }
    return this.#report
  }

  /**
   * Reads the source. Subjects that the target lacks come first, so each run gets further even if the source always fails after a while.
   */
  async #read(): Promise<void> {
    const here = new Set(await ask<string[]>(this.#api, 'GET /subjects?deleted=true'))
    const subjects = (await this.#source.subjects()).toSorted((a, b) => Number(here.has(a)) - Number(here.has(b)))
    this.#report.subjects = subjects.length
    this.#settings.set(null, await this.#source.settingsOf(null))
    for (const [at, subject] of subjects.entries()) {
      this.#progress(`Reading ${subject}`)
      try {
        const versions = await this.#source.versionsOf(subject)
        this.#settings.set(subject, await this.#source.settingsOf(subject))
        for (const version of versions) this.#report.versions = this.#versions.push(version)
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error
        this.#problem(subject, null, `Cannot read the subject: ${error.message}`)
        if (!error.mayPass) continue
        for (const left of subjects.slice(at + 1)) this.#problem(left, null, 'The subject was not read. Run the import again to continue.')
        return
      }
    }
  }

  async #copyVersions(): Promise<void> {
    const toDelete: SourceVersion[] = []
    /** The versions that could not be copied, such as those for which the target already has a different schema. */
    const failed = new Set<string>()
    for (const one of referencedFirst(this.#versions)) {
      const { subject, version, schema } = one
      this.#progress(`Importing ${subject}`)
      const lacking = schema.references?.find(reference => failed.has(versionPath(reference.subject, reference.version)))
      if (lacking !== undefined)
        this.#problem(subject, version, `It refers to version ${lacking.version} of ${lacking.subject}, which was not copied.`)
      const copy = async (): Promise<void> => {
        const before = await ask<{ deleted?: boolean }>(this.#api, `GET ${versionPath(subject, version)}?deleted=true`).catch(unlessRefused)
        const { guid } = await ask<{ guid: string }>(this.#api, `POST ${subjectPath(subject)}/versions`, { ...schema, version })
        if (before === null) this.#report.added++
        if (one.isDeleted && before?.deleted !== true) toDelete.push(one)
        for (const text of leftOut(schema, guid)) this.#problem(subject, version, text)
      }
      if (lacking !== undefined || !(await this.#attempt(subject, version, copy))) failed.add(versionPath(subject, version))
    }
    for (const { subject, version } of toDelete.toReversed())
      await this.#attempt(subject, version, () => ask(this.#api, `DELETE ${versionPath(subject, version)}`))
  }

  async #copyConfig(subject: string | null, { config, errors }: SourceSettings): Promise<void> {
    const { settings, unsupported } = configToCopy(config)
    for (const text of [...errors, ...unsupported]) this.#problem(subject, null, text)
    if (settings !== null) await this.#attempt(subject, null, () => ask(this.#api, `PUT ${scopePath('config', subject)}`, settings))
  }

  /** The mode of the whole source is not copied: it is usually READONLY only for the move. Some registries repeat it for each subject. */
  #modeToCopy(subject: string | null, mode: string | null): string | null {
    if (mode === null || mode === (subject === null ? 'READWRITE' : this.#settings.get(null)!.mode)) return null
    if (subject !== null && /^READ(ONLY|WRITE)/.test(mode)) return mode.replace('_OVERRIDE', '')
    if (subject !== null || mode !== this.#report.mode) this.#problem(subject, null, `The mode ${mode} was not copied.`)
    return null
  }

  async #setMode(subject: string | null, mode: string): Promise<void> {
    await ask(this.#api, `PUT ${scopePath('mode', subject)}?force=true`, { mode })
  }

  async #attempt(subject: string | null, version: number | null, task: () => Promise<unknown>): Promise<boolean> {
    try {
      await task()
      return true
    } catch (error) {
      if (!isRefusal(error)) throw error
      this.#problem(subject, version, error.message)
      return false
    }
  }

  #problem(subject: string | null, version: number | null, error: string): void {
    this.#report.problems.push({ subject, version, error })
  }
}

function referencedFirst(versions: readonly SourceVersion[]): SourceVersion[] {
  const left = new Map(versions.map(one => [versionPath(one.subject, one.version), one]))
  const ordered: SourceVersion[] = []
  const visit = ({ subject, version }: Pick<SourceVersion, 'subject' | 'version'>): void => {
    const one = left.get(versionPath(subject, version))
    if (one === undefined) return
    left.delete(versionPath(subject, version))
    one.schema.references?.forEach(visit)
    ordered.push(one)
  }
  versions.forEach(visit)
  return ordered
}

function unlessRefused(error: unknown): null {
  if (isRefusal(error)) return null
  throw error
}
