/** Reads the whole journal: a snapshot, and the entries after it. */
import type { PutIfAbsentLog } from '../log/put-if-absent-log.ts'
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { StoreError } from '../objects/object-store.ts'
import { journalBasePrefix, journalKey, journalPrefix, journalSnapshotPrefix, laneStoreLabelKey, restoreMarkKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import type { JournalEntry } from './entries.ts'
import type { JournalFloor } from './floor.ts'
import { listBases } from './floor.ts'
import { newestUsable } from './snapshots.ts'
import type { JournalStart } from './snapshots.ts'
import { JournalFold } from './state.ts'

/** Entries that are asked for at once after the snapshot. A read that finds nothing costs less than another round trip. */
const ENTRIES_EXPECTED = 16

export interface LoadedJournal extends JournalStart {
  readonly changesSinceSnapshot: number
}

/** Objects of the journal are missing. */
export class JournalLostError extends StoreError {}

/** Throws StoreError; `invalid` if objects are missing or damaged. */
export async function loadJournal(store: ObjectStore, log: PutIfAbsentLog<JournalEntry>, floor: JournalFloor): Promise<LoadedJournal> {
  let start = await newestUsable(store, await store.list(journalSnapshotPrefix))
  for (let knownFloor = 0; ;) {
    const fold = new JournalFold(start.state)
    let changesSinceSnapshot = 0
    for await (const { version, entry } of log.entriesAfter(start.state.version, ENTRIES_EXPECTED)) {
      fold.entry(version, entry)
      changesSinceSnapshot += entry.changes.length
    }
    const state = fold.seal()
    const gap = await findGap(store, state.version)
    const lowest = state.keptUpTo === null ? 0 : await floor.read()
    if (Math.max(start.state.version, state.keptUpTo ?? 0) + 1 >= lowest) {
      if (gap !== null) throw gap
      return { state, roots: start.roots, changesSinceSnapshot }
    }
    // The floor is the number below which entries may have been deleted, and a base is the snapshot that a trim writes before it deletes
    // them. While the floor rises, a trim may have deleted the base that was chosen, so fail only if the floor is unchanged.
    if (lowest === knownFloor) {
      const problem = `the journal is trimmed below entry ${lowest}, and no object in ${journalBasePrefix} can be used`
      throw new JournalLostError('invalid', `${problem}: they or their entries were damaged or deleted, restore meta/ from a copy`)
    }
    knownFloor = lowest
    start = await newestUsable(store, await listBases(store))
  }
}

/**
 * Returns an error if entries were deleted: a broker would write over those that follow, and topics would be gone. `version`: the last
 * entry before the first missing one.
 */
async function findGap(store: ObjectStore, version: LogVersion): Promise<StoreError | null> {
  if (version === 0 && (await store.head(restoreMarkKey)) !== null)
    return new StoreError('invalid', 'a restore is filling this store, or has broken off: let `bayou backup restore` come to its end')
  // Lanes are listed before the journal, because the first entry is written before any lane.
  const hasLanes = version === 0 && (await store.list('lanes/', { limit: 1 })).length > 0
  const [later] = await store.list(journalPrefix, { after: journalKey(version), limit: 1 })
  // The next entry itself may have been appended meanwhile, also during the listing.
  if (later !== undefined && (await provingAbsence(store).head(journalKey(version + 1))) === null && later.key > journalKey(version + 1))
    return new JournalLostError('invalid', `${journalKey(version + 1)} is missing: it was deleted, restore it from a copy`)
  if (!hasLanes || later !== undefined) return null
  if ((await store.head(laneStoreLabelKey)) !== null)
    return new StoreError(
      'invalid',
      `it is a lane store, for the setting lane.store. Its main store is the "store" in ${laneStoreLabelKey}`,
    )
  return new JournalLostError('invalid', `${journalPrefix} is empty although lanes/ is not: it was deleted, restore it from a copy`)
}
