/**
 * Writes the Delta table of a view. Any broker may do so. A refresh reads the table, then the definition, and then the sources, and its
 * commit is refused if another has come in between. So no result can replace a newer one, however long its broker was paused (ADR 31).
 */
import { TableLog } from '../../storage/current/table-log.ts'
import type { AddFile } from '../../storage/delta/actions.ts'
import { erasedAppId, erasuresOf } from '../../storage/delta/app-ids.ts'
import { guidOf, viewProperty } from '../../storage/delta/schema.ts'
import type { DeltaField } from '../../storage/delta/schema.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import { increment } from '../../storage/erasure/current-table.ts'
import { deleteAll, deleteHistory, hasCheckpointFrom, writtenMs } from '../../storage/erasure/history.ts'
import { deleteErasedPublications } from '../../storage/iceberg/publications.ts'
import { viewByName } from '../../storage/journal/views.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import { removalOf } from '../../storage/maintenance/rewriting.ts'
import { listPages } from '../../storage/objects/list-pages.ts'
import { putAnySize } from '../../storage/objects/multipart.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { icebergFolders, sharedFilePath, viewLocation, viewMessagesKey } from '../../storage/paths.ts'
import { ApiError } from '../contract/api-error.ts'
import { fingerprintOf } from './fingerprints.ts'
import type { ViewHost, ViewParts } from './host.ts'
import { outcomeOf, readMessages } from './outcome.ts'
import type { Outcome } from './outcome.ts'
import { Results, addOf } from './results.ts'

export interface RefreshOptions {
  /** Runs the query even if no source has changed. */
  readonly isForced?: boolean
  /** Leaves no earlier row, even if the query fails. */
  readonly isErasure?: boolean
  /** Says whether an error is stored as the outcome. Otherwise it is thrown. */
  readonly isLasting?: (error: unknown) => boolean
  /** Delays the query, the upload and the commit until their turn. */
  readonly inTurn?: <T>(task: () => Promise<T>) => Promise<T>
}

interface Change {
  readonly outcome: Omit<Outcome, 'revision' | 'hasMessages'>
  readonly messages: readonly string[]
  /** Replace all files. Without them, the rows stay. */
  readonly adds?: readonly AddFile[]
  readonly fields?: readonly DeltaField[]
}

/** A `txn` action that counts the commits. */
const COMMITS = 'bayou/view/commits'
const FILE_BYTES = 16 * 1024 * 1024
const RETENTIONS = { 'delta.deletedFileRetentionDuration': 'interval 15 minutes', 'delta.logRetentionDuration': 'interval 1 hours' }
const TRIES_MAX = 5

/** One call at a time. Methods throw StoreError and DeltaError. */
export class ViewTable {
  /** As of the last call. */
  outcome: Outcome | null = null
  readonly #name: string
  readonly #parts: ViewParts
  readonly #store: ObjectStore
  readonly #log: TableLog

  constructor(name: string, parts: ViewParts) {
    const { engine, env, log } = parts.broker
    this.#name = name
    this.#parts = parts
    this.#store = engine.store
    const upkeep = { deletedFileRetentionMs: 0, warn: (message: string, fields: object) => log.warn({ view: name, ...fields }, message) }
    this.#log = new TableLog({ store: engine.store, env, checkpoints: parts.reader.checkpoints, location: viewLocation(name), upkeep })
  }

  async read(): Promise<TableState | null> {
    const state = await this.#log.read()
    this.outcome = outcomeOf(state)
    return state
  }

  /** Resolves when the table has a result that is at least as new as the call, or a failure. Also throws the ApiError of the query. */
  async refresh(host: ViewHost, options: RefreshOptions = {}): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries++) if (await this.#tryRefresh(host, options)) return
    throw new StoreError('unavailable', `other refreshes of the view ${this.#name} keep coming first`)
  }

  /** Deletes the versions that no reader needs any more. Costs no request unless that is due. */
  async keepUp(): Promise<void> {
    if (this.#log.isUpkeepDue) await this.#log.keepUp()
  }

  /** Commits a version that only counts an erasure, after its refresh, and returns it. Returns null if there is no table. */
  async markErased(signal: AbortSignal): Promise<number | null> {
    const state = await this.read()
    if (state === null) return null
    const txns = [increment(state, COMMITS), increment(state, erasedAppId)]
    if (await this.#log.commit({ commitId: this.#parts.broker.env.uuid(), operation: 'OPTIMIZE', adds: [], removes: [], txns }, signal))
      return this.#log.table.snapshot.version
    throw new StoreError('unavailable', `another refresh of the view ${this.#name} came first`)
  }

  /** Deletes all that the table had before the version of `markErased`. Returns false while that commit is too young. */
  async deleteHistory(version: number): Promise<boolean> {
    const state = await this.read()
    // The table has been deleted since.
    if (state === null || erasuresOf(state) === 0 || state.version < version) return true
    if (!(await hasCheckpointFrom(this.#log, version, false))) return false
    const [store, { broker, reader }] = [this.#store, this.#parts]
    await deleteHistory(this.#log.table, version, async ({ isEarlier }) => isEarlier, {
      store,
      env: broker.env,
      checkpoints: reader.checkpoints,
    })
    const erased = { erasures: erasuresOf(state), beforeMs: await writtenMs(store, state.location, version) }
    await deleteErasedPublications(store, `${state.location}/${icebergFolders.topics}`, erased)
    return true
  }

  /** Deletes the table, unless the view is to have one. Then notes that in the journal. */
  async dropIfUnwanted(signal: AbortSignal): Promise<void> {
    const { journal } = this.#parts.broker
    const name = this.#name
    const view = journal.state.views.get(name)
    if (view?.everyMs !== undefined) return
    const keys = [viewMessagesKey(name)]
    for await (const page of listPages(this.#store, `${viewLocation(name)}/`)) keys.push(...page.map(({ key }) => key))
    // The objects may be those of a new view of the same name.
    await journal.poll()
    if (journal.state.views.get(name)?.everyMs !== undefined) return
    await deleteAll(this.#store, keys)
    await journal.append(
      ({ views }) => {
        if (view?.hasTable !== true || views.get(name)?.revision !== view.revision) return []
        return [view.isDeleted ? { type: 'view-deleted', name } : { type: 'view-set', view: { ...view, hasTable: false } }]
      },
      { signal },
    )
  }

  /** Returns false if another commit came first. */
  async #tryRefresh(host: ViewHost, options: RefreshOptions): Promise<boolean> {
    const { journal, env } = host.broker
    const { isForced = false, isErasure = false, isLasting = () => false, inTurn = task => task() } = options
    const before = await this.read()
    await journal.poll()
    const view = viewByName(journal.state, this.#name)
    if (view?.everyMs === undefined) return true
    const last = this.outcome
    const origins = last?.origins ?? []
    const commit = (change: Change): Promise<boolean> => this.#commit(view, before, change, isErasure, host.signal)
    try {
      const nowMs = Math.floor(env.clock.now())
      const fingerprint = await fingerprintOf(view, host)
      if (!isForced && last?.failure === undefined && last?.result?.fingerprint === fingerprint) return true
      return await inTurn(async () => {
        const startMs = env.clock.monotonic()
        await using results = new Results(host)
        const computed = await results.compute(view, FILE_BYTES)
        const { table, written, sources, warnings } = computed
        // Rows that an erasure has overtaken are not even uploaded.
        if ((await this.read())?.version !== before?.version) return false
        const adds: AddFile[] = []
        for (const file of written.files) {
          host.signal.throwIfAborted()
          adds.push(addOf(file, sharedFilePath(env.uuid()), Math.floor(env.clock.now())))
          await putAnySize(this.#store, this.#keyOf(adds.at(-1)!), [(await table.store.get(`${table.location}/${file.name}`))!])
        }
        const rows = written.files.reduce((sum, file) => sum + file.rows, 0)
        const refreshedAt = Math.min(nowMs, computed.refreshedAt)
        const result = { refreshedAt, tookMs: Math.round(env.clock.monotonic() - startMs), rows, sources, fingerprint }
        const outcome = { result, origins: [...new Set([...origins, ...computed.origins])] }
        return await commit({ outcome, messages: warnings, adds, fields: written.fields })
      })
    } catch (error) {
      if (host.signal.aborted || !isLasting(error)) throw error
      const { code, message, hint } = error instanceof ApiError ? error : new ApiError(503, 'TABLE_NOT_READABLE', (error as Error).message)
      // The way out of an incomplete query is none for a view.
      const text = hint === undefined || code === 'INCOMPLETE' ? message : `${message}\n${hint}`
      const isKnown = last?.revision === view.revision && last.failure === code
      if (isKnown && !isErasure && (await readMessages(this.#store, view.name, last))[0] === text) return true
      const outcome = { failure: code, origins, result: isErasure ? undefined : last?.result }
      // The names of columns may be values too, as those of a PIVOT are.
      return await commit({ outcome, messages: [text], ...(isErasure && { adds: [], fields: [] }) })
    }
  }

  async #commit(view: ViewRecord, before: TableState | null, change: Change, isErasure: boolean, signal: AbortSignal): Promise<boolean> {
    const { env, journal } = this.#parts.broker
    const { messages, adds, fields } = change
    const nowMs = Math.floor(env.clock.now())
    const outcome: Outcome = { revision: view.revision, ...change.outcome, hasMessages: messages.length > 0 }
    const old = before?.metadata ?? {
      id: guidOf(view.revision),
      name: view.name,
      format: { provider: 'parquet', options: {} },
      schemaString: schemaOf([]),
      partitionColumns: [],
      configuration: RETENTIONS,
      createdTime: nowMs,
    }
    const configuration = { ...old.configuration, [viewProperty]: JSON.stringify(outcome) }
    const sources = JSON.stringify(outcome.result?.sources ?? {})
    // The log commits on top of what it has read last.
    const isCommitted =
      (await this.read())?.version === before?.version &&
      (await this.#log.commit(
        {
          commitId: env.uuid(),
          ...(adds === undefined
            ? { operation: 'SET TBLPROPERTIES' }
            : { operation: 'WRITE', operationParameters: { mode: 'Overwrite', sources } }),
          adds: adds ?? [],
          removes: adds === undefined ? [] : (before?.files ?? []).map(file => removalOf(file, true, nowMs)),
          txns: [before === null ? { appId: COMMITS, from: null, to: 1 } : increment(before, COMMITS)],
          metadata: { ...old, configuration, ...(fields !== undefined && { schemaString: schemaOf(fields) }) },
        },
        signal,
      ))
    if (isCommitted) {
      this.outcome = outcome
      const key = viewMessagesKey(view.name)
      if (messages.length > 0) await this.#store.put(key, [Buffer.from(JSON.stringify(messages))])
      else if (isErasure || outcomeOf(before)?.hasMessages === true) await this.#store.delete([key])
    } else await deleteAll(this.#store, adds?.map(add => this.#keyOf(add)) ?? [])
    // The view may have been deleted during the refresh.
    await journal.poll()
    await this.dropIfUnwanted(signal)
    return isCommitted
  }

  #keyOf({ path }: AddFile): string {
    return `${viewLocation(this.#name)}/${path}`
  }
}

function schemaOf(fields: readonly DeltaField[]): string {
  return JSON.stringify({ type: 'struct', fields })
}
