/**
 * Keeps the entries of a catalog equal to the tables of the topics that this broker leads
 * (docs/internals/adr/0029-access.md). It only reads the engine, so no flush waits for it. It has no durable state:
 * each entry names the cluster and the topic that it belongs to.
 */
import { currentTableOf } from '../../storage/current/location.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { firstShardId } from '../../storage/journal/shards.ts'
import { collisionKey, topicByName } from '../../storage/journal/state.ts'
import { backoffMs } from '../../storage/tasks/retry.ts'
import type { LedShard } from '../../storage/shard/led-shard.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import type { Logger } from '../logging/logging.ts'
import { CatalogError } from './catalog.ts'
import type { Catalog, Entry } from './catalog.ts'
import { currentEntryName, entryName, isSame, tableEntry, topicOf } from './entries.ts'
import type { Installation } from './entries.ts'

export interface PublisherParts {
  readonly engine: StorageEngine
  readonly journal: Journal
  readonly reader: Pick<FreshTables, 'open' | 'openCurrent'>
  readonly installation: Installation
  readonly isPublished: (topic: TopicRecord) => boolean
  /** Called again after an outage, so that new credentials are found. */
  readonly openCatalog: () => Promise<Catalog>
  readonly log: Pick<Logger, 'info' | 'warn'>
  readonly failed: () => void
  readonly signal: AbortSignal
}

/** An entry that may differ from its table. */
interface Job {
  readonly topic: string
  readonly failures: number
  readonly notBeforeMs: number
  /** Why it failed last. */
  readonly reason?: string
}

const CHECK_MS = 2000
/** The log of a current-state table is polled for this long after a change of its topic's table. The audit finds later changes. */
const FOLLOW_MS = 60_000
const AUDIT_MS = 600_000
const OUTAGE_PAUSE_MAX_MS = 60_000
/** Limit of consecutive writes to one entry. More would be needed only while brokers disagree. */
const WRITES_MAX = 3

export class Publisher {
  readonly #parts: PublisherParts
  /** The published shards at the last check. The schema is null for a table that is not loaded. */
  readonly #seen = new Map<LedShard, { readonly name: string; readonly location: string; readonly schema: string | null }>()
  /**
   * The shards whose topic has a current-state table. `version` is that of the topic's own table, and `schema` that of the current-state
   * table.
   */
  readonly #seenCurrent = new Map<LedShard, { version: number; followsUntilMs: number; schema?: string | undefined }>()
  /** By the name of the entry. Jobs that fail go to the end. */
  readonly #jobs = new Map<string, Job>()
  #catalog: Catalog | undefined
  #auditAtMs = -Infinity
  #outage: { readonly failures: number; readonly reason: string } | undefined

  constructor(parts: PublisherParts) {
    this.#parts = parts
  }

  /** The number of entries that may differ from their tables. */
  get pending(): number {
    return this.#jobs.size
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(): Promise<void> {
    const { engine, signal } = this.#parts
    while (!signal.aborted) {
      await this.pass()
      const failures = this.#outage?.failures ?? 0
      await engine.env.clock.sleep(failures === 0 ? CHECK_MS : backoffMs(engine.env, failures, CHECK_MS, OUTAGE_PAUSE_MAX_MS), signal)
    }
    this.#catalog?.close()
  }

  /** Runs the jobs that are due. Makes no request unless a table's columns have changed or an audit is due. Never rejects. */
  async pass(): Promise<void> {
    const { openCatalog, log, failed, signal } = this.#parts
    try {
      this.#check()
      await this.#checkCurrent()
      const catalog = (this.#catalog ??= await openCatalog())
      if (this.#outage !== undefined || this.#nowMs >= this.#auditAtMs) await this.#audit(catalog)
      for (const [name, job] of new Map(this.#jobs)) if (job.notBeforeMs <= this.#nowMs) await this.#attempt(catalog, name, job)
      if (this.#outage !== undefined) log.info('the catalog answers again')
      this.#outage = undefined
    } catch (error) {
      if (signal.aborted) return
      failed()
      const reason = reasonOf(error)
      if (reason !== this.#outage?.reason) log.warn({ reason }, 'the catalog cannot be used; its entries are updated later')
      this.#outage = { failures: (this.#outage?.failures ?? 0) + 1, reason }
      this.#catalog?.close()
      this.#catalog = undefined
    }
  }

  /** Finds the shards that have arrived, changed or been deleted. Each shard of a split topic counts, because each may add columns. */
  #check(): void {
    const { engine, journal, isPublished } = this.#parts
    for (const shard of this.#seen.keys()) {
      const { name } = this.#seen.get(shard)!
      const isNamed = journal.state.topics.get(shard.topicId)?.name === name
      if (engine.shard(shard.id) === shard && isNamed) continue
      this.#seen.delete(shard)
      if (!isNamed) this.#add(name)
    }
    for (const shard of engine.shards()) {
      const seen = this.#seen.get(shard)
      if (seen === undefined && !isPublished(shard.record)) continue
      const { location, isLoaded } = shard.table
      const schema = isLoaded ? shard.table.snapshot.metadata.schemaString : null
      if (seen?.location === location && seen.schema === schema) continue
      this.#seen.set(shard, { name: shard.name, location, schema })
      this.#add(shard.name)
    }
  }

  async #checkCurrent(): Promise<void> {
    const { engine, journal, reader } = this.#parts
    for (const shard of this.#seenCurrent.keys()) {
      const record = journal.state.topics.get(shard.topicId)
      const hasCurrentTable = record !== undefined && currentTableOf(record) !== null
      if (!hasCurrentTable) this.#add(shard.name, currentEntryName(shard.name))
      if (!hasCurrentTable || engine.shard(shard.id) !== shard) this.#seenCurrent.delete(shard)
    }
    for (const shard of this.#seen.keys()) {
      const table = reader.openCurrent(shard.record)
      if (table === null) continue
      const version = shard.table.isLoaded ? shard.table.snapshot.version : -1
      const seen = this.#seenCurrent.getOrInsert(shard, { version: Number.NaN, followsUntilMs: 0 })
      if (seen.version !== version) Object.assign(seen, { version, followsUntilMs: this.#nowMs + FOLLOW_MS })
      if (this.#nowMs > seen.followsUntilMs) continue
      // An error only counts as a changed schema here: the entry's job then reports why the table cannot be read.
      const schema = await table.readIfExists().then(state => state?.metadata.schemaString, String)
      if (schema !== seen.schema) this.#add(shard.name, currentEntryName(shard.name))
      seen.schema = schema
    }
  }

  #add(topic: string, name = entryName(topic)): void {
    this.#jobs.set(name, { failures: 0, ...this.#jobs.get(name), topic, notBeforeMs: -Infinity })
  }

  /**
   * Compares the whole catalog with the tables in memory. This finds what a broker left undone, and saves a request for each entry that is
   * correct.
   */
  async #audit(catalog: Catalog): Promise<void> {
    const { engine, installation } = this.#parts
    const timeSlice = new TimeSlice(engine.env.clock)
    const ours = new Map<string, Entry>()
    for await (const entry of catalog.list()) {
      const topic = topicOf(entry, installation)
      if (topic === null) continue
      ours.set(entry.name, entry)
      const record = this.#recordOf(topic)
      // Brokers may disagree on which topics are published, so the entry of an existing topic is removed only by the topic's leader.
      if (record === null || (engine.shard(firstShardId(record.id)) !== null && !this.#isWanted(record, entry.name)))
        this.#add(topic, entry.name)
    }
    const [right, wrong] = [new Set<string>(), new Set<string>()]
    for (const shard of this.#seen.keys()) {
      if (timeSlice.isOver) await timeSlice.next()
      const entry = ours.get(entryName(shard.name))
      if (entry === undefined) wrong.add(shard.name)
      else if (shard.table.isLoaded && !shard.isClosed) (this.#describes(entry, shard) ? right : wrong).add(shard.name)
    }
    // Drop the jobs of correct entries, unless they have failed: a failed job may have left a write that only a fresh read of the table
    // shows to be wrong.
    for (const topic of right) if (this.#jobs.get(entryName(topic))?.failures === 0) this.#jobs.delete(entryName(topic))
    for (const topic of wrong) if (!this.#jobs.has(entryName(topic))) this.#add(topic)
    for (const { name } of this.#seenCurrent.keys()) if (!this.#jobs.has(currentEntryName(name))) this.#add(name, currentEntryName(name))
    this.#auditAtMs = this.#nowMs + AUDIT_MS
  }

  #isWanted(record: TopicRecord, entry: string): boolean {
    return this.#parts.isPublished(record) && (entry === entryName(record.name) || currentTableOf(record) !== null)
  }

  #describes(entry: Entry, { name, table }: LedShard): boolean {
    try {
      return isSame(entry, tableEntry(this.#parts.installation, name, { location: table.location, metadata: table.snapshot.metadata }))
    } catch (error) {
      // The entry's job will report this error.
      if (error instanceof CatalogError) return false
      throw error
    }
  }

  /** Runs one job. Throws if the catalog is unavailable; other failures only delay this job. */
  async #attempt(catalog: Catalog, name: string, job: Job): Promise<void> {
    const { engine, log, failed, signal } = this.#parts
    try {
      await this.#reconcile(catalog, name, job.topic)
      this.#jobs.delete(name)
    } catch (error) {
      const [failures, reason] = [job.failures + 1, reasonOf(error)]
      const isAway = error instanceof CatalogError && error.kind === 'away'
      this.#jobs.delete(name)
      const notBeforeMs = isAway && failures === 1 ? -Infinity : this.#nowMs + backoffMs(engine.env, failures, CHECK_MS, AUDIT_MS)
      this.#jobs.set(name, { ...job, failures, notBeforeMs, reason })
      if (isAway || signal.aborted) throw error
      failed()
      if (reason !== job.reason) log.warn({ topic: job.topic, entry: name, reason }, 'an entry of the catalog cannot be updated')
    }
  }

  /**
   * Reads the entry, then the journal and the table, and writes if they differ. It compares again after each write, so the last of several
   * brokers that write one entry corrects what it wrote from an older view.
   */
  async #reconcile(catalog: Catalog, name: string, topic: string): Promise<void> {
    const { journal, reader, installation, log, signal } = this.#parts
    for (let writes = 0; ; writes++) {
      const found = await catalog.find(name)
      await journal.poll()
      signal.throwIfAborted()
      const record = this.#recordOf(topic)
      const isOurs = found !== null && topicOf(found, installation) !== null
      let write: () => Promise<void>
      let message = 'a table was published in the catalog'
      if (record === null || !this.#isWanted(record, name)) {
        if (!isOurs) return
        write = () => found.remove()
        message = 'an entry was removed from the catalog'
      } else {
        if (found !== null && !isOurs) throw new CatalogError('refused', 'it was not made by this cluster, and is left alone')
        const source = name === entryName(topic) ? await reader.open(record, { flush: false }) : reader.openCurrent(record)!
        const table = await source.readIfExists()
        // The table does not exist yet. Its leader adds a job when it is created.
        if (table === null) return
        const wanted = tableEntry(installation, record.name, table, name)
        if (found !== null && (isSame(found, wanted) || found.describes?.(wanted) === true)) return
        write = () => found?.replace(wanted) ?? catalog.create(wanted)
      }
      if (writes === WRITES_MAX) throw new CatalogError('refused', 'it keeps changing')
      try {
        await write()
        log.info({ topic, entry: name }, message)
      } catch (error) {
        if (!(error instanceof CatalogError && error.kind === 'raced') || writes + 1 === WRITES_MAX) throw error
      }
    }
  }

  /** Returns the topic that now owns this topic's entry name. For example, `a_b` may have been created after `a.b` was deleted. */
  #recordOf(topic: string): TopicRecord | null {
    const { state } = this.#parts.journal
    return topicByName(state, state.topicNamesByCollisionKey.get(collisionKey(topic)) ?? topic)
  }

  get #nowMs(): number {
    return this.#parts.engine.env.clock.monotonic()
  }
}

function reasonOf(error: unknown): string {
  return error instanceof CatalogError ? error.message : String(error)
}
