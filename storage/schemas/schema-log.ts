/**
 * Keeps the state of the registry in step with its log in the store. There is no leader: a writer reads the log to its end, decides, and
 * appends the next number. If another writer has taken that number, it decides again.
 */
import type { Env } from '../env.ts'
import { PutIfAbsentLog } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { schemaLogKey, schemaLogPrefix } from '../paths.ts'
import { retry } from '../tasks/retry.ts'
import { Scope } from '../tasks/scope.ts'
import { Serial } from '../tasks/serial.ts'
import { withTimeout } from '../tasks/timeout.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import { decodeEntry, formatVersion } from './entries.ts'
import type { Change, Entry } from './entries.ts'
import { Refusal } from './refusal.ts'
import type { RegistryState } from './registry-state.ts'
import { lookupMsMax } from './schema-lookup.ts'
import { readSnapshot, writeSnapshot } from './snapshots.ts'

export interface SchemaLogOptions {
  /** The store takes no writes. */
  readonly isReadOnly: boolean
  /** Receives failures of work in the background. */
  readonly warn: (message: string, error: unknown) => void
  /** Entries between two snapshots. Default 500. */
  readonly snapshotEvery?: number
}

/** The answer to a request, and the change that must be in the log first, if any. */
export interface Decision<T> {
  readonly change?: Change
  readonly result: T
}

const WRITE_MS_MAX = 25_000
/** A state of this age is read again in the background when it is used. */
const STALE_MS = 5000
/** `rewriteIfLost` reads a state of this age again. */
const OUTDATED_MS = 300_000
/** The newest entries are written again after a loss, for brokers that have not read them yet. */
const ENTRIES_KEPT = 32

export class SchemaLog {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #options: SchemaLogOptions
  readonly #log: PutIfAbsentLog<Entry>
  readonly #scope: Scope
  readonly #reads = new Serial()
  readonly #writes = new Serial()
  #state: RegistryState | null = null
  /** The queued read that has not begun yet, which new callers share. */
  #nextRead: Promise<RegistryState> | null = null
  readonly #newest = new Map<number, Entry>()
  #readAtMs = 0
  #damage: string | null = null
  #isEndProven = false

  constructor(store: ObjectStore, env: Env, options: SchemaLogOptions) {
    this.#store = store
    this.#env = env
    this.#options = options
    this.#scope = new Scope(env.clock)
    this.#log = new PutIfAbsentLog(store, env, {
      keyOf: schemaLogKey,
      decode: (value, version) => decodeEntry(value, schemaLogKey(version)),
    })
  }

  /** The state as it was last read; null before the first read. */
  get loaded(): RegistryState | null {
    return this.#state
  }

  /** Why the last read failed, if the cause was a missing, damaged or unsupported entry; otherwise null. */
  get damage(): string | null {
    return this.#damage
  }

  /** Like `loaded`, but a stale state is read again for later callers, so that deletions by other brokers take effect. */
  recent(): RegistryState | null {
    if (this.#state !== null && this.#env.clock.monotonic() - this.#readAtMs > STALE_MS) {
      this.#readAtMs = this.#env.clock.monotonic()
      this.#inBackground('the schema registry could not be read', () => this.current())
    }
    return this.#state
  }

  /** As `current`, and looks for entries behind a gap, as the first read does. */
  verified(): Promise<RegistryState> {
    this.#isEndProven = false
    return this.current()
  }

  /** The state with every change that any broker had acknowledged before this call. Concurrent callers share a request. */
  async current(): Promise<RegistryState> {
    // A read that is under way may have missed such a change.
    this.#nextRead ??= this.#reads.run(() => {
      this.#nextRead = null
      this.#readAtMs = this.#env.clock.monotonic()
      return retry(this.#env, () => this.#readAndNote(), { withinMs: lookupMsMax / 2, delayMaxMs: 1000, signal: this.#scope.signal })
    })
    const state = await withTimeout(this.#env.clock, lookupMsMax, this.#nextRead, this.#scope.signal)
    if (state === undefined) throw new Refusal('timeout', 'The store does not answer. Try again.')
    return state
  }

  /** Appends the change that `decide` returns for the end of the log. `decide` may be called several times. */
  async write<T>(decide: (state: RegistryState) => Decision<T> | Promise<Decision<T>>): Promise<T> {
    const deadline = this.#scope.child()
    deadline.schedule(WRITE_MS_MAX, () => deadline.cancel())
    try {
      const state = await this.current()
      // Requests that change nothing do not wait for other writes.
      const first = await decide(state)
      if (first.change === undefined) return first.result
      if (this.#options.isReadOnly) throw new Refusal('read-only-store', 'The store takes no writes: only reads are served until it does.')
      return await this.#writes.run(async () => {
        while (!deadline.isClosed) {
          const version = state.version + 1
          const { change, result } = await decide(state)
          if (state.version >= version) continue
          if (change === undefined || (await this.#append(state, version, change, deadline.signal))) return result
          await this.current()
        }
        throw new Refusal('timeout', 'The change was not confirmed in time, and may still take effect. Try again.')
      })
    } finally {
      deadline.cancel()
    }
  }

  /**
   * Writes the newest entries and a snapshot again if the newest entry is gone, or with `isForced`. A start would take an empty log for
   * a new registry, and assign its ids a second time. Returns whether it has written. Throws StoreError.
   */
  async rewriteIfLost(isForced: boolean): Promise<boolean> {
    const state = this.#state
    if (state === null || state.version === 0) return false
    if (this.#env.clock.monotonic() - this.#readAtMs > OUTDATED_MS) this.recent()
    if (!isForced && (await provingAbsence(this.#store).head(schemaLogKey(state.version))) !== null) return false
    // The snapshot comes first, so that the next call still finds the loss if this one fails.
    await writeSnapshot(this.#store, this.#env.clock, state, this.#newest.get(state.version)!.commitId)
    for (const [version, entry] of [...this.#newest].sort(([a], [b]) => b - a))
      if ((await this.#log.append(version, entry, { signal: this.#scope.signal })).kind === 'lost')
        throw new StoreError('invalid', `${schemaLogKey(version)} is no longer the entry that this broker has read`)
    return true
  }

  /** Ends the requests that are under way. */
  close(): void {
    this.#scope.cancel()
  }

  async #append(state: RegistryState, version: number, change: Change, signal: AbortSignal): Promise<boolean> {
    const entry: Entry = { v: formatVersion, commitId: this.#env.uuid(), change }
    const outcome = await this.#log.append(version, entry, { signal })
    if (outcome.kind !== 'won') return false
    this.#advance(state, version, entry)
    if (state.version === version && version % (this.#options.snapshotEvery ?? 500) === 0)
      this.#inBackground('a snapshot of the schema registry could not be written', () =>
        writeSnapshot(this.#store, this.#env.clock, state, entry.commitId),
      )
    return true
  }

  async #readAndNote(): Promise<RegistryState> {
    try {
      const state = await this.#read()
      this.#damage = null
      return state
    } catch (error) {
      if (error instanceof StoreError && (error.kind === 'invalid' || error.kind === 'unsupported')) this.#damage = error.message
      throw error
    }
  }

  async #read(): Promise<RegistryState> {
    const { clock } = this.#env
    const commitIdAt = async (version: number): Promise<string | undefined> => {
      const entry = await this.#log.read(version)
      if (entry !== null) this.#newest.set(version, entry)
      return entry?.commitId
    }
    const state = this.#state ?? (await readSnapshot(this.#store, clock, commitIdAt))
    const timeSlice = new TimeSlice(clock)
    for await (const { version, entry } of this.#log.entriesAfter(state.version)) {
      this.#advance(state, version, entry)
      if (timeSlice.isOver) await timeSlice.next()
    }
    if (!this.#isEndProven) {
      await this.#assertWhole(state.version + 1)
      this.#isEndProven = true
    }
    return (this.#state = state)
  }

  /** Throws if the log has a gap at `next`. A writer would fill the gap, and assign ids a second time. */
  async #assertWhole(next: number): Promise<void> {
    const key = schemaLogKey(next)
    const [later] = await this.#store.list(schemaLogPrefix, { after: key, limit: 1 })
    if (later !== undefined && (await provingAbsence(this.#store).head(key)) === null)
      throw new StoreError('invalid', `${key} is missing: it was deleted, restore it from a copy`)
  }

  /** Applies an entry if it is the next one. A read and a write may both deliver the same entry. */
  #advance(state: RegistryState, version: number, entry: Entry): void {
    if (version !== state.version + 1) return
    state.apply(entry.change)
    state.version = version
    this.#newest.set(version, entry).delete(version - ENTRIES_KEPT)
  }

  #inBackground(failure: string, task: () => Promise<unknown>): void {
    task().catch((error: unknown) => {
      if (!this.#scope.isClosed) this.#options.warn(failure, error)
    })
  }
}
