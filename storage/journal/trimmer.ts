/**
 * Deletes old entries of the journal (docs/internals/adr/0013-leaders.md). Any number of brokers may do so at the same time.
 * A trim first writes a *base*: a snapshot of the journal's state whose key names the *floor*, the version below which entries are deleted.
 */
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { journalBaseKey, journalKey, journalPrefix } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { listBases } from './floor.ts'
import type { Base } from './floor.ts'
import { writeSnapshot } from './snapshots.ts'
import type { JournalState } from './state.ts'
import { encodeSnapshot } from './state.ts'

export interface JournalTrimOptions {
  /** Entries are kept for at least this long, and about twice as long at most. */
  readonly retentionMs: number
  /** Fewer new entries than this are not worth a trim. Default 100. */
  readonly entriesMin?: number
}

export class JournalTrimmer {
  readonly #store: ObjectStore
  readonly #entriesMin: number
  /** The newest entry at the previous call. */
  #aged: LogVersion
  /** The version of the newest base whose trim has succeeded. */
  #trimmedAt: LogVersion = 0

  /** `known`: the newest entry now. If it is given, the first call too must wait for the retention. */
  constructor(store: ObjectStore, { entriesMin = 100 }: Pick<JournalTrimOptions, 'entriesMin'> = {}, known: LogVersion = 0) {
    this.#aged = known
    this.#store = store
    this.#entriesMin = entriesMin
  }

  /**
   * Writes `state` as a snapshot and as a base. Then deletes the entries before the newest base whose version had been reached at the
   * previous call. So a call must come at least the retention after the last successful one. Throws StoreError.
   */
  async trim(state: JournalState): Promise<void> {
    if (this.#isWorthIt(state)) await this.#trim(state, this.#aged, await listBases(this.#store))
    this.#aged = state.version
  }

  /** Like `trim`, but does nothing if another process has written a base since the previous call. */
  async standIn(state: JournalState): Promise<void> {
    const bases = this.#isWorthIt(state) ? await listBases(this.#store) : []
    const newest = bases.at(-1)?.version ?? 0
    this.#trimmedAt = Math.max(this.#trimmedAt, newest)
    if (newest <= this.#aged && this.#isWorthIt(state)) await this.#trim(state, this.#aged, bases)
    this.#aged = state.version
  }

  #isWorthIt({ version, keptUpTo }: JournalState): boolean {
    return keptUpTo !== null && version >= Math.max(keptUpTo, this.#trimmedAt) + this.#entriesMin
  }

  async #trim(state: JournalState, aged: LogVersion, bases: readonly Base[]): Promise<void> {
    const { version, keptUpTo } = state
    const floor = bases.findLast(base => base.version <= aged && base.version < version)?.version ?? 0
    // Nothing can be deleted yet. Write no further base, or a broker that is restarted often would add one at each start.
    if (floor === 0 && bases.length > 0) return
    const encoded = encodeSnapshot(state)
    // A snapshot is useless once its entry is deleted, so a new one is written. A start without one would read all entries from before
    // the cluster reached the level that allows trims.
    await writeSnapshot(this.#store, state, encoded)
    await this.#store.put(journalBaseKey(version, floor), [encoded])
    await this.#deleteEntries(keptUpTo!, floor)
    const outdated = bases.flatMap(base => (base.version < floor ? [base.key] : []))
    if (outdated.length > 0) await this.#store.delete(outdated)
    this.#trimmedAt = version
  }

  /** Deletes the entries between two versions. They are listed, because late writes may have brought some back. */
  async #deleteEntries(after: LogVersion, before: LogVersion): Promise<void> {
    if (before <= after + 1) return
    const end = journalKey(before)
    for await (const page of listPages(this.#store, journalPrefix, { after: journalKey(after) })) {
      const keys = page.flatMap(({ key }) => (key < end ? [key] : []))
      if (keys.length > 0) await this.#store.delete(keys)
      if (keys.length < page.length) return
    }
  }
}
