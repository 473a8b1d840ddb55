/**
 * Finds the end of the journal without reading its next key (ADR 20). MinIO locks a key for each read, also a missing one, and a host that
 * fails leaves that lock behind for up to two minutes, in which nothing can be appended. A listing takes no lock.
 */
import type { Clock } from '../env.ts'
import { isListed } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { journalKey } from '../paths.ts'
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { LogVersion } from '../types.ts'
import { firstJournalVersion } from './state.ts'

/** No entry has this key, so a lock on it blocks nothing. */
const unusedKey = journalKey(firstJournalVersion - 1)

export class ListedEnd {
  readonly #store: ObjectStore
  readonly #clock: Clock
  readonly #listing = new SingleFlight<boolean>()

  constructor(store: ObjectStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /** Whether the store lists no entry after `version`. Returns false if it fails or takes over `waitMs`; the caller then reads. */
  async isAt(version: LogVersion, waitMs: number): Promise<boolean> {
    if (this.#listing.running !== null) return false
    const listing = this.#listing.run(async () => !(await isListed(this.#store, journalKey(version + 1))))
    return (await within(this.#clock, waitMs, this.withRead(listing))) === true
  }

  /** Settles as `listing` does, once a read is answered too: a host that is cut off from the others lists its own drive, but reads nothing. */
  async withRead<T>(listing: Promise<T>): Promise<T> {
    const [listed] = await Promise.all([listing, this.#store.get(unusedKey)])
    return listed
  }
}
