/** Refreshes the tables of views on the first coordinator, with a duty for each, and carries erasures into them. */
import type { RunningErasure } from '../../storage/journal/erasures.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { withSourceViews } from '../../storage/journal/views.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import type { Duty, DutyHandle } from '../../storage/tasks/duties.ts'
import { backoffMs } from '../../storage/tasks/retry.ts'
import type { Scope } from '../../storage/tasks/scope.ts'
import { Serial } from '../../storage/tasks/serial.ts'
import { ApiError } from '../contract/api-error.ts'
import { fingerprintInMemory } from './fingerprints.ts'
import type { ViewHost, ViewParts } from './host.ts'
import { intervalOf } from './outcome.ts'
import { ViewTable } from './view-table.ts'
import type { RefreshOptions } from './view-table.ts'

/** A view that has a table. */
interface Kept {
  readonly view: ViewRecord
  readonly table: ViewTable
  /** Runs the calls of `table`. */
  readonly calls: Serial
  readonly scope: Scope
  duty?: DutyHandle
  /** The term of the duty on this broker, if it has had one. */
  term?: Scope
  /** Whether `table.outcome` is known in this term. */
  isRead: boolean
  /** The number of errors in a row. */
  errors: number
}

/** An idle view reads the logs of its sources this often, for the commits of other programs. */
const IDLE_CHECK_MS = 15 * 60_000
/** The longest pause of a duty, and so between two tries of a failing view. */
const REST_MAX_MS = 5 * 60_000
/** The request that sets a view refreshes it first. */
const FIRST_REFRESH_MS = 5000
/** A move or a failover causes a few errors. Only this many in a row make a view fail. */
const PASSING_ERRORS_MAX = 5

export class Refreshes {
  readonly #parts: ViewParts
  readonly #hostOf: (signal: AbortSignal) => ViewHost
  readonly #scope: Scope
  readonly #kept = new Map<string, Kept>()
  /** One query runs at a time. */
  readonly #turns = new Serial()
  /** By erasure, and then by the revision of a view: the version before which its table is yet to be deleted, or null if nothing is left to do. */
  readonly #erased = new Map<string, Map<string, number | null>>()

  constructor(parts: ViewParts, hostOf: (signal: AbortSignal) => ViewHost, scope: Scope) {
    this.#parts = parts
    this.#hostOf = hostOf
    this.#scope = scope
  }

  get failingCount(): number {
    const isFailing = ({ view, table, term }: Kept): boolean =>
      term?.isClosed === false && table.outcome?.revision === view.revision && table.outcome.failure !== undefined
    return [...this.#kept.values()].filter(isFailing).length
  }

  /** Adds and ends duties as the journal demands. */
  follow(): void {
    const { journal, engine } = this.#parts.broker
    const { views } = journal.state
    for (const [name, { view, scope }] of this.#kept) {
      if (views.get(name)?.revision === view.revision && views.get(name)!.hasTable) continue
      scope.cancel()
      this.#kept.delete(name)
    }
    for (const view of views.values()) {
      if (!view.hasTable || this.#kept.has(view.name)) continue
      const table = new ViewTable(view.name, this.#parts)
      const kept: Kept = { view, table, calls: new Serial(), scope: this.#scope.child(), isRead: false, errors: 0 }
      this.#kept.set(view.name, kept)
      kept.duty = engine.duties.add(this.#dutyOf(kept), kept.scope)
    }
  }

  /** Call it when a request has refreshed the view, on any broker. */
  refreshed(name: string): void {
    const kept = this.#kept.get(name)
    if (kept === undefined) return
    kept.isRead = false
    void kept.duty?.wake()
  }

  /**
   * Refreshes the views that may have rows of an erased topic, and deletes their older versions. Call it once the records are no longer
   * served, and until it returns true. Throws what a refresh throws.
   */
  async erase({ id, topicId, tableVersion }: RunningErasure, signal: AbortSignal): Promise<boolean> {
    const { state } = this.#parts.broker.journal
    this.follow()
    for (const key of this.#erased.keys()) if (!state.erasures.has(key.split(' ')[0]!)) this.#erased.delete(key)
    // An erasure that finds further rows begins again, with another version.
    const versions = this.#erased.getOrInsert(`${id} ${tableVersion}`, new Map())
    const topic = storedTopic(state, topicId)?.name.toLowerCase()
    let isDone = true
    for (const view of withSourceViews(state, state.views.values())) {
      const kept = this.#kept.get(view.name)
      if (kept === undefined || versions.get(view.revision) === null) continue
      const { table, calls } = kept
      const step = async (): Promise<number | null> => {
        if (view.everyMs === undefined) return await table.dropIfUnwanted(signal).then(() => null)
        const version = versions.get(view.revision)
        if (version != null) return (await table.deleteHistory(version)) ? null : version
        await table.read()
        // A refresh that is under way may have read the topic, although no version has so far.
        const namesTopic = withSourceViews(state, [view]).some(({ topics }) => topics.some(name => name.toLowerCase() === topic))
        if (!namesTopic && table.outcome?.origins.includes(topicId) !== true) return null
        await this.#refresh(kept, signal, { isForced: true, isErasure: true })
        return await table.markErased(signal)
      }
      const left = await calls.run(step)
      versions.set(view.revision, left)
      isDone &&= left === null
    }
    return isDone
  }

  #dutyOf(kept: Kept): Duty {
    const { view, table, calls } = kept
    const { name, revision, everyMs } = view
    const { env } = this.#parts.broker
    const { clock } = env
    const begin: Duty['begin'] = term => {
      const { signal } = term
      Object.assign(kept, { term, isRead: false, errors: 0 })
      if (everyMs === undefined) return () => calls.run(() => table.dropIfUnwanted(signal)).then(() => 'done')
      let dueMs = 0
      let checked = { fingerprint: '', atMs: 0 }
      const isFailing = (): boolean => table.outcome?.failure !== undefined
      const intervalMs = (): number => intervalOf(everyMs, table.outcome?.result?.tookMs)

      const resume = async (): Promise<void> => {
        kept.isRead = true
        await table.read().catch((error: unknown) => {
          kept.isRead = false
          throw error
        })
        const { outcome } = table
        if (outcome?.revision !== revision) dueMs = clock.monotonic() + FIRST_REFRESH_MS
        else if (isFailing()) dueMs = 0
        else dueMs = clock.monotonic() + intervalMs() - Math.max(0, clock.now() - outcome.result!.refreshedAt)
      }
      const check = async (): Promise<void> => {
        const startMs = clock.monotonic()
        // The refresh meets the same error, and decides what it means.
        const fingerprint = await fingerprintInMemory(
          view,
          this.#hostOf(signal),
          source => this.#kept.get(source.name)?.table.outcome ?? null,
        ).catch(() => env.uuid())
        if (isFailing() || fingerprint !== checked.fingerprint || startMs - checked.atMs > IDLE_CHECK_MS) {
          await this.#refresh(kept, signal)
          checked = { fingerprint, atMs: startMs }
        }
        const retryMs = backoffMs(env, kept.errors, 1000, Math.min(everyMs, REST_MAX_MS))
        dueMs = startMs + (isFailing() ? intervalOf(retryMs, clock.monotonic() - startMs) : intervalMs())
      }
      return () =>
        calls.run(async () => {
          if (!kept.isRead) await resume()
          if (clock.monotonic() >= dueMs) await check()
          await table.keepUp()
          return { restMs: Math.min(dueMs - clock.monotonic(), REST_MAX_MS) }
        })
    }
    return { kind: 'view', subject: name, begin }
  }

  async #refresh(kept: Kept, signal: AbortSignal, options: RefreshOptions = {}): Promise<void> {
    const { table, view } = kept
    const before = table.outcome?.failure
    const isLasting = (error: unknown): boolean => ++kept.errors >= PASSING_ERRORS_MAX || (error instanceof ApiError && error.status < 500)
    await table.refresh(this.#hostOf(signal), { ...options, isLasting, inTurn: task => this.#turns.run(task) })
    const { log } = this.#parts.broker
    const code = table.outcome?.failure
    if (code === undefined) kept.errors = 0
    if (code === before) return
    // The text of the error may quote records, and an erasure would not reach the log.
    if (code === undefined) log.info({ view: view.name }, 'a view is refreshed again')
    else log.warn({ view: view.name, code, advice: 'Run bayou view describe for the cause.' }, 'a view cannot be refreshed')
  }
}
