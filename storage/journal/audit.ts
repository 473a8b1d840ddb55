/**
 * Checks that a start could still read the journal that this process has in memory, and writes it again if it was deleted
 * (docs/internals/adr/0019-store-monitor.md).
 */
import type { Env } from '../env.ts'
import { encodeChecked } from '../json/checked-json.ts'
import { PutIfAbsentLog } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { journalKey, journalPrefix, journalSnapshotKey, quarantinePrefix } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { decodeEntry } from './entries.ts'
import type { JournalEntry } from './entries.ts'
import { JournalFloor } from './floor.ts'
import type { Moment } from './floor.ts'
import type { Journal } from './journal.ts'
import { JournalLostError, loadJournal } from './load.ts'
import type { LoadedJournal } from './load.ts'
import { writeSnapshot } from './snapshots.ts'
import { encodeSnapshot } from './state.ts'
import type { JournalState } from './state.ts'

export type JournalVerdict =
  | { readonly kind: 'intact' | 'rewritten' }
  /** A start would fail, but this process is up to date. */
  | { readonly kind: 'unreadable'; readonly reason: string }
  /** The state in memory is not, or may not be, that of the cluster. The process must not go on. */
  | { readonly kind: 'untrusted'; readonly reason: string }

export interface JournalAuditParts {
  readonly store: ObjectStore
  readonly env: Env
  readonly journal: Journal
  /** Whether the lane of this process is still in the store. Throws StoreError. */
  readonly hasLane: () => Promise<boolean>
  readonly signal: AbortSignal
}

/** The newest entries are compared and written again, for brokers that have not read them yet. */
const ENTRIES_KEPT = 32
/** An entry may have a megabyte, and begins with its commit id. */
export const ENTRY_START_BYTES = 64
/** The audit polls the journal itself if the last poll is older. */
const POLLED_MS = 10_000
/** The time between the two checks that must both end in `untrusted`. Another broker may be writing the journal again. */
const CONFIRM_MS = 3000
/** These checks are thorough, because another broker may yet write a later state. */
const CHECKS_AFTER_REWRITE = 12

/** One page of a listing. A snapshot follows after far fewer entries, so a start needs no older ones. */
const ENTRIES_LISTED = 1000

type Entries = ReadonlyMap<LogVersion, JournalEntry>

export class JournalAudit {
  readonly #parts: JournalAuditParts
  readonly #log: PutIfAbsentLog<JournalEntry>
  readonly #floor: JournalFloor
  readonly #entries = new Map<LogVersion, JournalEntry>()
  /** Null while the store has no journal that a start could read. */
  #roots: LoadedJournal['roots'] | null
  #turn = 0
  #thoroughChecksLeft = 0
  /** When the store last had the newest entry of this process. */
  #confirmedAt: Moment

  constructor(parts: JournalAuditParts) {
    const { store, env, journal } = (this.#parts = parts)
    this.#log = new PutIfAbsentLog(store, env, { keyOf: journalKey, decode: decodeEntry })
    this.#floor = new JournalFloor(store, env.clock)
    this.#roots = journal.roots
    this.#confirmedAt = this.#floor.now()
    this.#keepEntries()
    journal.watch(() => this.#keepEntries())
  }

  /**
   * Usually takes two reads: the newest entry, and one of the oldest objects that a start needs. Reads all that a start reads if one of
   * them is missing, or with `isThorough`. Throws StoreError if the store gives no clear answer. Calls must not overlap.
   */
  async check(isThorough = false): Promise<JournalVerdict> {
    try {
      return await this.#check(isThorough)
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error
      // An entry is damaged.
      this.#roots = null
      return { kind: 'unreadable', reason: error.message }
    }
  }

  /**
   * Whether an object is missing that a start may need, also between the two ends. It takes one round trip, with a listing. A thorough
   * check must then decide. Throws StoreError.
   */
  async mayHaveGap(): Promise<boolean> {
    if (this.#roots === null) return true
    const { store, journal } = this.#parts
    const [oldest, snapshot] = this.#roots
    const keys: string[] = []
    let { version } = journal.state
    while (version > 0 && keys.length < ENTRIES_LISTED && journalKey(version) >= oldest!) keys.push(journalKey(version--))
    if (keys.length === 0) return false
    const [listed, found] = await Promise.all([
      store.list(journalPrefix, { after: journalKey(version), limit: keys.length }),
      snapshot === undefined ? undefined : store.head(snapshot),
    ])
    return found === null || keys.toReversed().some((key, at) => listed[at]?.key !== key)
  }

  async #check(isThorough: boolean): Promise<JournalVerdict> {
    const { env, journal, signal } = this.#parts
    if (env.clock.monotonic() - journal.polledMs > POLLED_MS) await journal.poll().catch(lossOf)
    if ((await this.#hasBothEnds()) && !isThorough && this.#thoroughChecksLeft === 0) return { kind: 'intact' }
    const verdict = await this.#examine()
    if (verdict.kind !== 'untrusted') return verdict
    await env.clock.sleep(CONFIRM_MS, signal)
    await journal.poll().catch(lossOf)
    return await this.#examine()
  }

  #keepEntries(): void {
    const { newestEntries, state } = this.#parts.journal
    for (const { version, entry } of newestEntries) this.#entries.set(version, entry)
    for (const version of this.#entries.keys()) if (version <= state.version - ENTRIES_KEPT) this.#entries.delete(version)
  }

  async #hasBothEnds(): Promise<boolean> {
    if (this.#roots === null) return false
    const { store, journal } = this.#parts
    const began = this.#floor.now()
    const [hasNewest, root] = await Promise.all([
      this.#hasEntry(journal.state),
      store.head(this.#roots[this.#turn++ % this.#roots.length]!),
    ])
    if (hasNewest) this.#confirmedAt = began
    return hasNewest && root !== null
  }

  async #hasEntry({ version, commitId }: JournalState): Promise<boolean> {
    if (this.#entries.has(version)) {
      const start = await this.#parts.store.getRange(journalKey(version), 0, ENTRY_START_BYTES)
      if (start !== null && new TextDecoder().decode(start).includes(JSON.stringify(commitId))) return true
    }
    const entry = await this.#log.read(version)
    if (entry?.commitId !== commitId) return false
    // After a load from a snapshot, the journal has no entry in memory.
    this.#entries.set(version, entry)
    return true
  }

  async #examine(): Promise<JournalVerdict> {
    const { store, journal } = this.#parts
    this.#keepEntries()
    const [{ state }, known] = [journal, new Map(this.#entries)]
    const loaded = await this.#load()
    const versions = [...new Set([...known.keys(), state.version, state.version + 1])]
    const stored = new Map(await Promise.all(versions.map(async version => [version, await this.#log.read(version)] as const)))
    const has = async (version: LogVersion): Promise<boolean> =>
      stored.get(version) !== null || (await provingAbsence(store).head(journalKey(version))) !== null
    const [hasNewest, hasNext] = await Promise.all([has(state.version), has(state.version + 1)])
    // The floor is read last: what was read below it proves nothing.
    const floor = await this.#floor.read()
    if (state.version < floor && typeof loaded === 'string') return { kind: 'unreadable', reason: loaded }
    if (state.version < floor) throw new StoreError('unavailable', 'the journal was trimmed beyond the entries that this broker has read')
    for (const version of known.keys()) if (version < floor) known.delete(version)

    for (const [version, { commitId }] of [...known, [state.version, state] as const])
      if ((stored.get(version)?.commitId ?? commitId) !== commitId) return replaced(version)
    if (typeof loaded !== 'string') {
      const { version, clusterId } = loaded.state
      if (clusterId !== null && clusterId !== state.clusterId) return untrusted('the store has the journal of another cluster')
      if (version > state.version && !hasNext && journal.state.version === state.version)
        return untrusted(`${journalKey(state.version + 1)} was deleted before this broker read it`)
      if (version >= state.version) {
        this.#roots = loaded.roots
        this.#thoroughChecksLeft = Math.max(0, this.#thoroughChecksLeft - 1)
        return { kind: 'intact' }
      }
      if (hasNewest) throw new StoreError('unavailable', 'the journal has changed while it was checked')
    }
    this.#roots = null
    return (hasNewest ? null : await this.#doubt(state, known)) ?? (await this.#rewrite(state, known))
  }

  /** The newest entry of this process is gone, so later ones may be gone with it. Returns null if nothing suggests that. */
  async #doubt(state: JournalState, known: Entries): Promise<JournalVerdict | null> {
    const { store, hasLane } = this.#parts
    if (!(await hasLane())) return untrusted('the journal and the write-ahead log of this broker were deleted')
    const newest = known.get(state.version)
    if (newest !== undefined && this.#floor.isRecent(this.#confirmedAt)) return null
    const reason = 'the journal was deleted while this broker could not follow it, so the copy in its memory may be outdated'
    if (newest === undefined) return untrusted(reason)
    await store.put(quarantinePrefix + journalKey(state.version), [encodeChecked(newest)])
    await store.put(quarantinePrefix + journalSnapshotKey(state.version), [encodeSnapshot(state)])
    return untrusted(`${reason}. That copy is now in ${quarantinePrefix}meta/`)
  }

  /** Writes only what was in the journal, and replaces no entry, so all brokers may do it at once. */
  async #rewrite(state: JournalState, known: Entries): Promise<JournalVerdict> {
    const { store, env, signal } = this.#parts
    // The newest entry comes first: until the snapshot is written, a start must find a gap, and not an earlier end.
    for (const [version, entry] of [...known].sort(([a], [b]) => b - a)) {
      const { kind } = await this.#log.append(version, entry, { signal })
      if (kind === 'lost') return replaced(version)
      if (kind === 'aborted') throw new StoreError('unavailable', 'the broker has stopped before the journal was written again')
    }
    await writeSnapshot(store, state)
    let loaded = await this.#load()
    // A broker that is ahead may be in the middle of its entries.
    if (typeof loaded === 'string') loaded = await env.clock.sleep(CONFIRM_MS, signal).then(() => this.#load())
    if (typeof loaded === 'string') return { kind: 'unreadable', reason: loaded }
    if (loaded.state.version < state.version) return { kind: 'unreadable', reason: 'it was deleted again' }
    this.#roots = loaded.roots
    this.#thoroughChecksLeft = CHECKS_AFTER_REWRITE
    return { kind: 'rewritten' }
  }

  /** Returns what a start would read, or why it would fail. */
  #load(): Promise<LoadedJournal | string> {
    return loadJournal(this.#parts.store, this.#log, this.#floor).catch(lossOf)
  }
}

function lossOf(error: unknown): string {
  if (error instanceof JournalLostError) return error.message
  throw error
}

function untrusted(reason: string): JournalVerdict {
  return { kind: 'untrusted', reason }
}

function replaced(version: LogVersion): JournalVerdict {
  return untrusted(`${journalKey(version)} is no longer the entry that this broker has read`)
}
