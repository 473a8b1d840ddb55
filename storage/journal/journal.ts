/**
 * The journal: cluster metadata as a put-if-absent log. There is no controller. A change is validated against the newest state and appended
 * as the next version; if another writer was first, its entry is read and the change is validated again. Changes that are requested while
 * an append is under way share the next entry.
 *
 * Old entries are trimmed (deleted). The *floor* is the version below which that may have happened (`floor.ts`). Where entries may have
 * been trimmed, none is applied before the floor has been checked.
 */
import type { Env } from '../env.ts'
import type { CreateOnceOptions } from '../log/create-once.ts'
import type { LogAppendOutcome } from '../log/put-if-absent-log.ts'
import { PutIfAbsentLog } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError, isFull } from '../objects/object-store.ts'
import { journalKey } from '../paths.ts'
import { backoffMs, retry } from '../tasks/retry.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { withTimeout } from '../tasks/timeout.ts'
import type { LogVersion } from '../types.ts'
import { assertNever } from '../types.ts'
import type { JournalChange, JournalEntry } from './entries.ts'
import { decodeChange, decodeEntry, journalFormat } from './entries.ts'
import { JournalFloor } from './floor.ts'
import type { Moment } from './floor.ts'
import { ListedEnd } from './listed-end.ts'
import { loadJournal } from './load.ts'
import { writeSnapshot } from './snapshots.ts'
import type { JournalState } from './state.ts'
import { JournalFold, applyEntry, emptyJournalState, lengthOf } from './state.ts'

export interface JournalOptions {
  /** A snapshot is written after this many changes. Default 500. */
  readonly snapshotEveryChanges?: number
  /**
   * For how long after it was last up to date a process trusts that no newer entry has been trimmed. Must be well below the journal
   * retention of every broker.
   */
  readonly trustMs?: number
  /** If set, every append returns `aborted` at once. */
  readonly isReadOnly?: boolean
  /** The reason for `isReadOnly` is a full store. */
  readonly isStoreFull?: boolean
  /** Whether the store locks a key for each read and write, as MinIO does. */
  readonly locksKeys?: () => boolean
  readonly createOnce?: Omit<CreateOnceOptions, 'signal' | 'onRetry' | 'winnerBytesMax'>
}

/** The result of a builder: changes to append (none if there is nothing to do), or a refusal. */
export type JournalProposal<R> = readonly JournalChange[] | JournalRefusal<R>

export interface JournalRefusal<R> {
  readonly kind: 'refused'
  readonly reason: R
}

export type JournalAppendOutcome<R> =
  /** Durable, and in `state`. `version` is the entry that holds the changes (the newest one if there were none). */
  | { readonly kind: 'appended'; readonly version: LogVersion; readonly changes: readonly JournalChange[] }
  /** The builder refused, against a state that was the newest at some moment during the call. */
  | JournalRefusal<R>
  /** The signal came before anything was written. */
  | { readonly kind: 'aborted' }
  /** The signal came while the entry was being written: it may be in the journal, now or later. */
  | { readonly kind: 'unknown' }

/** Appends that share one entry, at most; further ones wait for the next entry. */
const changesMax = 1000
/**
 * Length of the configs in one entry at most, in characters, because an entry is encoded and decoded in one turn of the event loop. A
 * single append may exceed it.
 */
const entryConfigsLengthMax = 1024 * 1024
/** The newest entry that a process has, and when the process was last up to date. */
interface Known extends Pick<JournalState, 'version' | 'commitId'> {
  readonly currentAt: Moment
}

/** Most entries that a poll reads between two checks of the floor. */
const entriesPerCheck = 32
/** On a store that locks keys, the floor is listed if the read that can spare the listing takes longer than this. */
const witnessWaitMs = 250
/** Entries that `newestEntries` returns. */
const entriesKept = 4

export interface NumberedEntry {
  readonly version: LogVersion
  readonly entry: JournalEntry
}

interface Pending {
  readonly build: (state: JournalState) => JournalProposal<unknown>
  readonly resolve: (outcome: JournalAppendOutcome<unknown>) => void
  readonly reject: (error: unknown) => void
  stage: 'queued' | 'sent' | 'done'
}

export class Journal {
  readonly #store: ObjectStore
  readonly #env: Env
  readonly #options: JournalOptions
  readonly #log: PutIfAbsentLog<JournalEntry>
  readonly #floor: JournalFloor
  readonly #end: ListedEnd
  readonly #closing = new AbortController()
  readonly #listeners = new Set<() => void>()
  readonly #polling = new SingleFlight()
  readonly #proving = new SingleFlight()
  readonly #snapshot = new SingleFlight()
  #state: JournalState
  #newestEntries: readonly NumberedEntry[] = []
  #roots: readonly string[] = []
  #isStoreFull = false
  #queue: Pending[] = []
  #pump: Promise<void> | null = null
  #changesSinceSnapshot = 0
  #polledMs = -Infinity
  /** Whether the last read of `pollPeriodically` has succeeded within its `waitMs`. */
  #readsQuickly = false

  private constructor(store: ObjectStore, env: Env, options: JournalOptions, state: JournalState) {
    this.#store = store
    this.#env = env
    this.#options = options
    this.#state = state
    this.#floor = new JournalFloor(store, env.clock, options.trustMs)
    this.#end = new ListedEnd(store, env.clock)
    this.#log = new PutIfAbsentLog(store, env, {
      keyOf: journalKey,
      decode: decodeEntry,
    })
  }

  /**
   * Reads the newest usable snapshot and every entry after it. An empty store has an empty journal. Repeats this until the store answers
   * or the signal aborts; throws StoreErrors.
   */
  static async open(store: ObjectStore, env: Env, options: JournalOptions = {}, signal?: AbortSignal): Promise<Journal> {
    return await retry(env, () => Journal.#read(store, env, options), { signal })
  }

  static async #read(store: ObjectStore, env: Env, options: JournalOptions): Promise<Journal> {
    const journal = new Journal(store, env, options, emptyJournalState)
    await journal.#load()
    return journal
  }

  /** Everything that has been read so far. Immutable. */
  get state(): JournalState {
    return this.#state
  }

  /** Whether appends wait or fail because the store is full. */
  get isStoreFull(): boolean {
    return this.#isStoreFull || this.#options.isStoreFull === true
  }

  /** The keys of the oldest objects that the last load has needed. */
  get roots(): readonly string[] {
    return this.#roots
  }

  /** Monotonic time at which the newest successful poll began. */
  get polledMs(): number {
    return this.#polledMs
  }

  /** The last few entries that were read or written since `open`, the oldest first. */
  get newestEntries(): readonly NumberedEntry[] {
    return this.#newestEntries
  }

  /** Applies the `newestEntries` of another process of this cluster, as far as they continue the state without a gap. */
  adopt(entries: readonly NumberedEntry[]): void {
    for (const { version, entry } of entries) if (version === this.#state.version + 1) this.#applied(version, entry)
  }

  /**
   * Calls the listener after `state` has changed, before the append or poll that changed it resolves. Returns a function that unsubscribes.
   */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Appends what `build` proposes for the newest state. `build` must be pure: it runs again after every conflict, and its argument is valid
   * during the call only. Throws StoreErrors that are not retriable, and `timeout` if the write has outlasted the retention of the
   * journal; the change may be in the journal then. After other errors it tries again.
   */
  async append<R = never>(
    build: (state: JournalState) => JournalProposal<R>,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<JournalAppendOutcome<R>> {
    const { signal } = options
    if (signal?.aborted === true || this.#closing.signal.aborted || this.#options.isReadOnly === true) return { kind: 'aborted' }
    const { promise, resolve, reject } = Promise.withResolvers<JournalAppendOutcome<unknown>>()
    const pending: Pending = { build, resolve, reject, stage: 'queued' }
    const onAbort = (): void => abandon(pending)
    signal?.addEventListener('abort', onAbort)
    this.#queue.push(pending)
    this.#pump ??= this.#run()
    try {
      return (await promise) as JournalAppendOutcome<R>
    } finally {
      signal?.removeEventListener('abort', onAbort)
    }
  }

  /**
   * Reads the entries that other processes have appended, at least those that were durable before the call. Returns their number. Takes one
   * GET if there are none, and a listing every few minutes if the journal is trimmed. Throws StoreError.
   */
  async poll(): Promise<number> {
    const { version } = this.#state
    const beganMs = this.#env.clock.monotonic()
    // A poll that runs already may have asked for the next entry before it was there.
    await this.#polling.running?.catch(() => undefined)
    await this.#polling.run(() => this.#poll())
    this.#polledMs = Math.max(this.#polledMs, beganMs)
    return this.#state.version - version
  }

  /**
   * As `poll`, but on a store that locks keys, it reads the next entry only if that is listed. A listing can miss an entry while a host is
   * cut off, so this call does not prove that the broker still leads. It waits `waitMs` for the listing, and lists only if reads are as quick.
   */
  async pollPeriodically(waitMs: number): Promise<void> {
    const { clock } = this.#env
    const beganMs = clock.monotonic()
    const isAtEnd = this.#locksKeys && this.#readsQuickly && (await this.#end.isAt(this.#state.version, waitMs))
    if (isAtEnd && this.#floor.isRecent(this.#floor.currentAt)) {
      this.#polledMs = Math.max(this.#polledMs, beganMs)
      return
    }
    const readMs = clock.monotonic()
    this.#readsQuickly = false
    await this.poll()
    this.#readsQuickly = clock.monotonic() - readMs < waitMs
  }

  /** As `poll`, for a caller that gives data up unless a newer entry exists. A listing proves the end of the journal. */
  async pollToProvenEnd(): Promise<void> {
    await this.#proving.running?.catch(() => undefined)
    await this.#proving.run(async () => {
      await this.poll()
      for (;;) {
        const { version } = this.#state
        if ((await provingAbsence(this.#store).head(journalKey(version + 1))) === null) return
        await this.poll()
        if (this.#state.version === version) throw new StoreError('unavailable', `the store hides ${journalKey(version + 1)}`)
      }
    })
  }

  /** Ends pending appends as `aborted` or `unknown`, and waits for writes that are under way. */
  async close(): Promise<void> {
    this.#closing.abort()
    for (const pending of this.#queue.splice(0)) abandon(pending)
    await this.#pump
    await this.#snapshot.running
  }

  /** Repeats a read until the store answers, the journal is closed, or no caller of the batch waits any more. */
  async #readFor(batch: readonly Pending[], read: () => Promise<unknown> = () => this.poll()): Promise<void> {
    const { delayMs = 10, delayMaxMs = 2000 } = this.#options.createOnce ?? {}
    const { signal } = this.#closing
    const attempt = async (): Promise<void> => {
      if (batch.some(({ stage }) => stage !== 'done')) await read()
    }
    await retry(this.#env, attempt, { signal, delayMs, delayMaxMs }).catch((error: unknown) => {
      if (!signal.aborted) throw error
      for (const pending of batch) abandon(pending)
    })
  }

  async #poll(): Promise<void> {
    const began = this.#floor.now()
    const known = this.#known()
    const unchecked: NumberedEntry[] = []
    // The state may advance meanwhile, by an append or by `adopt`.
    let next = this.#state.version + 1
    const readEntry = this.#locksKeys
      ? (version: LogVersion) => this.#unlessKnown(version, this.#log.read(version), entry => entry)
      : undefined
    for await (const { version, entry } of this.#log.entriesAfter(next - 1, 1, readEntry)) {
      if (!this.#mayBeTrimmed(version)) {
        this.#applied(version, entry)
        next++
      } else if (unchecked.push({ version, entry }) === entriesPerCheck) {
        if (await this.#isTrimmed(next, known)) return await this.#load()
        for (const read of unchecked.splice(0)) this.#applied(read.version, read.entry)
        next = version + 1
      }
    }
    if (unchecked.length === 0 && this.#floor.isRecent(known.currentAt)) return
    if (await this.#isTrimmed(next, known)) return await this.#load()
    for (const read of unchecked) this.#applied(read.version, read.entry)
    this.#floor.noteCurrent(began)
  }

  get #locksKeys(): boolean {
    return this.#options.locksKeys?.() === true
  }

  /**
   * Settles as `request` does, or earlier if entry `version` becomes known in another way and `resultOf` has a result for it. While a MinIO
   * host hangs, a read of an entry takes 30 s, and the locks of its readers block the writers that have lost it (ADR 20).
   */
  async #unlessKnown<T>(version: LogVersion, request: Promise<T>, resultOf: (entry: JournalEntry) => T | undefined): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<T>()
    const check = (): void => {
      const known = this.#newestEntries.find(one => one.version === version)
      const result = known && resultOf(known.entry)
      if (result !== undefined) resolve(result)
    }
    check()
    return await Promise.race([request, promise]).finally(this.watch(check))
  }

  /** Reads the journal anew from a snapshot. */
  async #load(): Promise<void> {
    const began = this.#floor.now()
    const { state, roots, changesSinceSnapshot } = await loadJournal(this.#store, this.#log, this.#floor)
    this.#roots = roots
    this.#floor.noteCurrent(began)
    if (state.version <= this.#state.version) return
    this.#newestEntries = []
    this.#changesSinceSnapshot = changesSinceSnapshot
    this.#advance(state)
  }

  /**
   * Entries up to `keptUpTo` are never trimmed, and without it none is. The result is valid only if the state includes the entry before
   * `version`, or has a `keptUpTo`.
   */
  #mayBeTrimmed(version: LogVersion): boolean {
    return version > (this.#state.keptUpTo ?? Infinity)
  }

  #known(): Known {
    return { version: this.#state.version, commitId: this.#state.commitId, currentAt: this.#floor.currentAt }
  }

  /**
   * Whether entry `version` may have been trimmed, so that a finished read or write of it proves nothing. `known` was taken before that
   * request. The floor need not be listed if the known entry is too recent to have been trimmed, and is still in the store.
   */
  async #isTrimmed(version: LogVersion, known: Known): Promise<boolean> {
    if (!this.#mayBeTrimmed(version)) return false
    const isWitness = known.version < version && this.#mayBeTrimmed(known.version) && this.#floor.isRecent(known.currentAt)
    const isBelowFloor = async (): Promise<boolean> => version < (await this.#floor.read())
    if (!isWitness) return await isBelowFloor()
    const checked = this.#log.read(known.version).then(entry => entry?.commitId !== known.commitId && isBelowFloor())
    if (!this.#locksKeys) return await checked
    // While a MinIO host hangs, a read of an existing object takes 30 s, but a listing does not.
    const early = await withTimeout(this.#env.clock, witnessWaitMs, checked)
    return early ?? (await Promise.race([checked, this.#end.withRead(isBelowFloor()).catch(() => checked)]))
  }

  /** Like `PutIfAbsentLog.append`, but checks the floor, because winning a key that was trimmed does not put the entry into the journal. */
  async #write(batch: readonly Pending[], version: LogVersion, entry: JournalEntry): Promise<LogAppendOutcome<JournalEntry>> {
    const began = this.#floor.now()
    const known = this.#known()
    const over = new AbortController()
    const onRetry: CreateOnceOptions['onRetry'] = ({ cause }) => {
      if (!over.signal.aborted) this.#isStoreFull = isFull(cause)
    }
    let outcome: LogAppendOutcome<JournalEntry>
    try {
      const signal = AbortSignal.any([this.#closing.signal, over.signal])
      const appended = this.#log.append(version, entry, { ...this.#options.createOnce, onRetry, signal })
      const lostTo = (winner: JournalEntry): LogAppendOutcome<JournalEntry> | undefined =>
        winner.commitId === entry.commitId ? undefined : { kind: 'lost', winner }
      outcome = await (this.#locksKeys ? this.#unlessKnown(version, appended, lostTo) : appended)
    } finally {
      over.abort()
      this.#isStoreFull = false
    }
    if (outcome.kind === 'aborted' || !this.#mayBeTrimmed(version)) return outcome
    let isTrimmed = null as boolean | null
    await this.#readFor(batch, async () => (isTrimmed = await this.#isTrimmed(version, known)))
    if (isTrimmed === null) return { kind: 'aborted' }
    if (!isTrimmed) {
      if (outcome.kind === 'won') this.#floor.noteCurrent(began)
      return outcome
    }
    // The entry that was deleted may have been this one, so the changes must not be built again.
    await this.#readFor(batch, () => this.#load())
    throw new StoreError('timeout', `${journalKey(version)} was trimmed while it was being written; the change may be in the journal`)
  }

  async #run(): Promise<void> {
    // Appends of the same turn share the first entry.
    await Promise.resolve()
    while (this.#queue.length > 0) await this.#commit(this.#queue.splice(0, changesMax))
    this.#pump = null
  }

  /** Appends a batch of changes as one entry. Builds them anew whenever another writer has taken the number of the entry. */
  async #commit(batch: Pending[]): Promise<void> {
    try {
      // If this process was idle or paused, the version that it would write next may already be trimmed, so it reads the journal first.
      if (this.#state.keptUpTo !== null && !this.#floor.isRecent(this.#floor.currentAt)) await this.#readFor(batch)
      for (let losses = 0; ;) {
        const version = this.#state.version + 1
        const proposed = this.#propose(batch)
        if (proposed.changes.length === 0) {
          // A refusal may be based on an old state: if there are newer entries, the batch is built again.
          if (proposed.answers.size > 0) await this.#readFor(batch)
          if (this.#state.version >= version) continue
          return settle(proposed.answers)
        }
        for (const pending of proposed.answers.keys()) pending.stage = 'sent'
        const entry: JournalEntry = { v: journalFormat, commitId: this.#env.uuid(), atMs: this.#wallMs(), changes: proposed.changes }
        const outcome = await this.#write(batch, version, entry)
        switch (outcome.kind) {
          case 'won':
            this.#applied(version, entry)
            settle(proposed.answers)
            return this.#maybeSnapshot()
          case 'lost':
            this.#applied(version, outcome.winner)
            for (const pending of batch) if (pending.stage === 'sent') pending.stage = 'queued'
            // After a second loss, this process is far behind or other writers compete. A read costs less than a write that fails.
            if (++losses > 2) await this.#env.clock.sleep(backoffMs(this.#env, losses - 2, 5, 200), this.#closing.signal)
            if (losses > 1) await this.#readFor(batch)
            break
          case 'aborted':
            for (const pending of batch) abandon(pending)
            return
          default:
            return assertNever(outcome)
        }
      }
    } catch (error) {
      for (const pending of batch) finish(pending, () => pending.reject(error))
    }
  }

  /**
   * Runs the builders one after the other, each on the state after the changes before it. A change that is void only because of those
   * before it (two starts of an incarnation) goes back to the queue with everything after it, for a later entry.
   */
  #propose(batch: Pending[]): { changes: JournalChange[]; answers: Map<Pending, JournalAppendOutcome<unknown>> } {
    const version = this.#state.version + 1
    const atMs = this.#wallMs()
    const fold = new JournalFold(this.#state)
    const changes: JournalChange[] = []
    let configsLength = 0
    const answers = new Map<Pending, JournalAppendOutcome<unknown>>()
    for (const [i, pending] of batch.entries()) {
      if (pending.stage === 'done') continue
      const proposal = proposalOf(pending, fold.state, version)
      if (proposal === null) continue
      if ('kind' in proposal) {
        answers.set(pending, proposal)
        continue
      }
      const misfit = proposal.find(change => !fold.change(version, atMs, change))
      if (misfit !== undefined) {
        if (changes.length > 0) this.#queue.unshift(...batch.splice(i))
        else finish(pending, () => pending.reject(new Error(`the change does not fit the journal: ${JSON.stringify(misfit)}`)))
        return this.#propose(batch)
      }
      changes.push(...proposal)
      answers.set(pending, { kind: 'appended', version: proposal.length > 0 ? version : this.#state.version, changes: proposal })
      for (const change of proposal) configsLength += configsLengthOf(change)
      if (configsLength > entryConfigsLengthMax) {
        this.#queue.unshift(...batch.splice(i + 1))
        break
      }
    }
    return { changes, answers }
  }

  /** Applies the entry to the state unless that was done before: a poll and an append may both have read the entry. */
  #applied(version: LogVersion, entry: JournalEntry): void {
    if (version <= this.#state.version) return
    this.#advance(applyEntry(this.#state, version, entry))
    this.#newestEntries = [...this.#newestEntries, { version, entry }].slice(-entriesKept)
    this.#changesSinceSnapshot += entry.changes.length
  }

  #advance(state: JournalState): void {
    this.#state = state
    for (const listener of this.#listeners) queueMicrotask(listener)
  }

  #wallMs(): number {
    return Math.max(0, Math.floor(this.#env.clock.now()))
  }

  #maybeSnapshot(): void {
    if (this.#changesSinceSnapshot < (this.#options.snapshotEveryChanges ?? 500) || this.#snapshot.running !== null) return
    this.#changesSinceSnapshot = 0
    // Snapshots only save time: after a failure, the next one will do.
    void this.#snapshot.run(() => writeSnapshot(this.#store, this.#state).catch(() => undefined))
  }
}

function configsLengthOf(change: JournalChange): number {
  if ('configs' in change) return lengthOf(change.configs)
  return change.type === 'topic-created' ? lengthOf(change.topic.configs) : 0
}

/**
 * Runs the builder. If it throws, its append is rejected and null is returned. The changes are decoded as a reader would do it, because an
 * entry that cannot be read would stop every broker for good.
 */
function proposalOf(pending: Pending, state: JournalState, version: LogVersion): JournalProposal<unknown> | null {
  try {
    const proposal = pending.build(state)
    return 'kind' in proposal ? proposal : proposal.map(change => decodeChange(change, version))
  } catch (error) {
    finish(pending, () => pending.reject(error))
    return null
  }
}

function abandon(pending: Pending): void {
  finish(pending, stage => pending.resolve({ kind: stage === 'sent' ? 'unknown' : 'aborted' }))
}

function settle(answers: ReadonlyMap<Pending, JournalAppendOutcome<unknown>>): void {
  for (const [pending, outcome] of answers) finish(pending, () => pending.resolve(outcome))
}

function finish(pending: Pending, answer: (stage: Pending['stage']) => void): void {
  const { stage } = pending
  if (stage === 'done') return
  pending.stage = 'done'
  answer(stage)
}
