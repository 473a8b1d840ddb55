/**
 * A broker's access to schemas: the lookups that the engine uses, and the REST API. The built-in registry, or the client of an external
 * one, is loaded on first use, so that it does not slow down the start.
 */
import type { Env } from '../../../storage/env.ts'
import { isCutOff } from '../../../storage/journal/links.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import { schemaLogPrefix } from '../../../storage/paths.ts'
import { Refusal } from '../../../storage/schemas/refusal.ts'
import type { SchemaRegistry } from '../../../storage/schemas/registry.ts'
import type { SchemaLogOptions } from '../../../storage/schemas/schema-log.ts'
import type { ResolvedSchema, SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import { readPemFile } from '../../config/text-file.ts'
import type { Config } from '../../config/settings.ts'
import { assignsIds, registryKey, schemaLinks } from '../../link/schemas/linked-registry.ts'
import type { LinkedRegistries, RegistrySettings } from '../../link/schemas/linked-registry.ts'
import { SourceError } from '../../link/source/source-error.ts'
import type { Logger } from '../../logging/logging.ts'
import type { Metrics } from '../../metrics/metrics.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Routes } from '../gate/route.ts'
import type { ExternalLookup } from './external-lookup.ts'
import type { RegistryCopy } from './registry-copy.ts'
import { SchemaMetrics } from './schema-metrics.ts'
import { loadInSlices } from '../../runtime/load-in-slices.ts'

export interface SchemasParts {
  readonly config: Config
  readonly store: ObjectStore
  readonly env: Env
  readonly log: Logger
  readonly metrics: Metrics
  readonly isReadOnly: boolean
  readonly clusterId: () => string | null
  /** Used to find the links that copy a registry. */
  readonly journalState: () => JournalState
}

const CHECK_MS = 5000

export class Schemas implements SchemaLookup, LinkedRegistries {
  readonly #parts: SchemasParts
  readonly #metrics: SchemaMetrics
  readonly #ca: string | null
  #builtIn: Promise<SchemaRegistry> | null = null
  #external: Promise<ExternalLookup> | null = null
  #routes: Promise<Routes> | null = null
  #opened: SchemaRegistry | null = null
  /** Copies a schema from a link's source registry when a lookup does not find it here. */
  #copy: { readonly key: string; readonly opened: Promise<RegistryCopy> } | null = null
  #checkedAtMs = -Infinity
  readonly #logOptions: SchemaLogOptions & { isReadOnly: boolean }

  /** Throws if `schema.registry.ca` cannot be read. */
  constructor(parts: SchemasParts) {
    this.#parts = parts
    this.#logOptions = { isReadOnly: parts.isReadOnly, warn: (message, err) => parts.log.warn({ err }, message) }
    this.#ca = authoritiesOf(parts.config['schema.registry.ca'])
    this.#metrics = new SchemaMetrics(parts.metrics.registry)
  }

  /**
   * Returns why the built-in registry's log cannot be read (a missing, damaged or unsupported entry), or null. The first call starts a
   * background read of the log, whose result later calls see. While the log is damaged, calls repeat that read at most every `CHECK_MS`.
   */
  damage(): string | null {
    const damage = this.#opened?.log.damage ?? null
    const nowMs = this.#parts.env.clock.monotonic()
    if (this.#checkedAtMs === -Infinity || (damage !== null && nowMs - this.#checkedAtMs > CHECK_MS)) {
      this.#checkedAtMs = nowMs
      // If the store does not answer, the next call tries again.
      this.#check().catch(() => (this.#checkedAtMs = -Infinity))
    }
    return damage
  }

  /** Reads the log of the built-in registry, so that `damage` is up to date. Never rejects: any other failure is a failure of the store. */
  async check(): Promise<void> {
    if (!this.#isExternal) await (await this.#registry()).log.verified().catch(() => undefined)
  }

  /** Whether the built-in registry is in use, but this broker has none of its entries in memory. */
  get lacksCopy(): boolean {
    return !this.#isExternal && (this.#opened?.log.loaded?.version ?? 0) === 0
  }

  /** Reads the built-in registry if the store has one, so that it can be written again. Returns false if another try may help. Throws StoreError. */
  async loadCopy(): Promise<boolean> {
    await this.#check()
    const log = this.#opened?.log
    return log === undefined || log.loaded !== null || log.damage !== null
  }

  /** From now on the built-in registry only serves reads. */
  refuseWrites(): void {
    this.#logOptions.isReadOnly = true
  }

  /** See `SchemaLog.rewriteIfLost`. Makes no request unless this broker has loaded schemas. */
  async rewriteIfLost(isForced: boolean): Promise<boolean> {
    return (await this.#opened?.log.rewriteIfLost(isForced)) ?? false
  }

  /** Returns the routes of the REST API. */
  routes(): Promise<Routes> {
    return (this.#routes ??= this.#openRoutes())
  }

  byId(id: number): Promise<ResolvedSchema | null> {
    return this.#counted(lookup => lookup.byId(id))
  }

  byGuid(guid: string): Promise<ResolvedSchema | null> {
    return this.#counted(lookup => lookup.byGuid(guid))
  }

  latest(subject: string): Promise<ResolvedSchema | null> {
    return this.#counted(lookup => lookup.latest(subject))
  }

  subjectsOf(schema: Pick<ResolvedSchema, 'id' | 'guid'>): Promise<readonly string[]> {
    return this.#counted(lookup => lookup.subjectsOf(schema))
  }

  versionsOf(id: number): ReturnType<SchemaLookup['versionsOf']> {
    return this.#counted(lookup => lookup.versionsOf(id))
  }

  async read(path: string): Promise<unknown> {
    if (this.#isExternal) return await (await (this.#external ??= this.#openExternal())).read(path)
    await loadInSlices(this.#parts.env.clock, import.meta.url, './serve.ts')
    const [{ readOwn }, registry] = await Promise.all([import('./serve.ts'), this.#registry()])
    return await readOwn({ registry, clock: this.#parts.env.clock, clusterId: this.#parts.clusterId }, path)
  }

  async builtIn(): Promise<SchemaRegistry | null> {
    return this.#isExternal ? null : await this.#registry()
  }

  async linked(settings: RegistrySettings): Promise<RegistryCopy> {
    const { config, env, clusterId } = this.#parts
    if (this.#isExternal) throw new SourceError('the brokers have no registry of their own, because schema.registry.url names another')
    await loadInSlices(env.clock, import.meta.url, './registry-copy.ts')
    const [{ RegistryCopy: Copy }, registry] = await Promise.all([import('./registry-copy.ts'), this.#registry()])
    return new Copy(settings, { registry, env, folder: config['link.config.dir'], clusterId })
  }

  async close(): Promise<void> {
    ;(await this.#copy?.opened)?.close()
    await (await (this.#builtIn ?? this.#external))?.close()
  }

  get #isExternal(): boolean {
    return this.#parts.config['schema.registry.url'] !== ''
  }

  async #counted<T>(ask: (lookup: SchemaLookup) => Promise<T>): Promise<T> {
    try {
      const schema = await ask(await (this.#isExternal ? (this.#external ??= this.#openExternal()) : this.#registry()))
      this.#metrics.lookup(schema === null ? 'unknown' : 'found')
      return schema
    } catch (error) {
      this.#metrics.lookup('failed')
      throw error
    }
  }

  async #openRoutes(): Promise<Routes> {
    // Answer 403, because clients take a 404 to mean that the schema does not exist.
    if (this.#isExternal)
      return {
        all: [],
        unmatched: () => new ApiError(403, '40301', 'The built-in registry is off, because schema.registry.url names another.'),
      }
    const { env, log, clusterId } = this.#parts
    await loadInSlices(env.clock, import.meta.url, './serve.ts')
    const [{ registryRoutes }, registry] = await Promise.all([import('./serve.ts'), this.#registry()])
    return registryRoutes({ registry, clock: env.clock, clusterId, log, metrics: this.#metrics })
  }

  /** Calls `check`, unless the cluster has no schemas: then the registry need not be loaded. */
  async #check(): Promise<void> {
    if (this.#isExternal) return
    if (this.#opened !== null || (await this.#parts.store.list(schemaLogPrefix, { limit: 1 })).length > 0) await this.check()
  }

  #registry(): Promise<SchemaRegistry> {
    return (this.#builtIn ??= this.#openBuiltIn())
  }

  async #openBuiltIn(): Promise<SchemaRegistry> {
    const { store, env } = this.#parts
    await loadInSlices(env.clock, import.meta.url, '../../../storage/schemas/registry.ts')
    const { openRegistry } = await import('../../../storage/schemas/registry.ts')
    const upstream = { copy: (ref: SchemaRef) => this.#copyFromLink(ref), refusal: () => this.#refusalOfLink() }
    const registry = openRegistry(store, env, this.#logOptions, upstream)
    this.#metrics.watch(() => registry.log.loaded)
    return (this.#opened = registry)
  }

  async #copyFromLink(ref: SchemaRef): Promise<void> {
    const [link] = schemaLinks(this.#parts.journalState())
    if (link === undefined || isCutOff(link) || (typeof ref === 'number' && (ref < 0 || ref >= 2 ** 31))) return
    const key = registryKey(link)
    if (this.#copy?.key !== key) this.#copy = { key, opened: this.linked(link) }
    try {
      await (await this.#copy.opened).copy(ref)
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
      throw new Refusal('timeout', `The registry that the link ${link.name} copies cannot be asked for this schema. Try again.`)
    }
  }

  #refusalOfLink(): string | null {
    const state = this.#parts.journalState()
    const link = schemaLinks(state).find(one => assignsIds(state, one))
    if (link === undefined) return null
    return `Register new schemas at ${link.schemaRegistry}: it assigns the ids until all mirrors of the link ${link.name} are promoted.`
  }

  async #openExternal(): Promise<ExternalLookup> {
    const { config, env } = this.#parts
    const [{ ExternalLookup: Lookup }, { RemoteRegistry, basicAuthorization }] = await Promise.all([
      import('./external-lookup.ts'),
      import('./remote-registry.ts'),
    ])
    const user = config['schema.registry.user']
    const authorization = user === '' ? null : basicAuthorization(user, config['schema.registry.password'])
    return new Lookup(new RemoteRegistry({ url: config['schema.registry.url'], authorization, ca: this.#ca }, env.clock))
  }
}

function authoritiesOf(path: string): string | null {
  if (path === '') return null
  try {
    const pem = readPemFile(path)
    if (!pem.includes('-----BEGIN CERTIFICATE-----')) throw new Error(`${path} has no certificate in PEM`)
    return pem
  } catch (cause) {
    throw new Error(`schema.registry.ca cannot be used: ${(cause as Error).message}`, { cause })
  }
}
