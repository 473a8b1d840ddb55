/**
 * The floor of the journal: entries below it may have been deleted, and a late write may have put anything in their place
 * (docs/internals/adr/0013-leaders.md). The floor is raised before a deletion, and never falls. So a read or a write of an
 * entry is valid if the floor is not above that entry afterwards.
 */
import type { Clock } from '../env.ts'
import { listPages } from '../objects/list-pages.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { journalBasePrefix, parseJournalBaseKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'

/** The shortest time for which any broker keeps an entry. */
export const journalRetentionMinMs = 600_000

/** A snapshot that replaces deleted entries. Its key also encodes the floor. */
export interface Base {
  readonly key: string
  readonly version: LogVersion
  readonly floor: LogVersion
}

/** A reading of both clocks: the monotonic one stands still while a machine sleeps, and the wall clock may be set back. */
export interface Moment {
  readonly monotonicMs: number
  readonly wallMs: number
}

export class JournalFloor {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #trustMs: number
  #currentAt: Moment = { monotonicMs: -Infinity, wallMs: -Infinity }

  /** `trustMs` must be well below the retention of every broker. */
  constructor(store: ObjectStore, clock: Clock, trustMs = journalRetentionMinMs / 2) {
    this.#store = store
    this.#clock = clock
    this.#trustMs = trustMs
  }

  now(): Moment {
    return { monotonicMs: this.#clock.monotonic(), wallMs: this.#clock.now() }
  }

  /** The process has all entries that existed at this moment. */
  get currentAt(): Moment {
    return this.#currentAt
  }

  noteCurrent(moment: Moment): void {
    if (moment.monotonicMs >= this.#currentAt.monotonicMs) this.#currentAt = moment
  }

  /** Returns at least the floor at the time of the call; 0 if there is none. Throws StoreError. */
  async read(): Promise<LogVersion> {
    for (;;) {
      const began = this.now()
      const floor = (await listBases(this.#store)).reduce((highest, base) => Math.max(highest, base.floor), 0)
      // A directory is not listed at one instant. A listing that spans two trims can miss all bases.
      if (this.isRecent(began)) return floor
    }
  }

  /** Whether no entry that was written after this moment can have been deleted yet. */
  isRecent({ monotonicMs, wallMs }: Moment): boolean {
    return Math.max(this.#clock.monotonic() - monotonicMs, this.#clock.now() - wallMs) < this.#trustMs
  }
}

/** The oldest first. Throws StoreError. */
export async function listBases(store: ObjectStore): Promise<Base[]> {
  const bases: Base[] = []
  for await (const page of listPages(store, journalBasePrefix))
    for (const { key } of page) {
      const numbers = parseJournalBaseKey(key)
      if (numbers !== null) bases.push({ key, ...numbers })
    }
  return bases
}
