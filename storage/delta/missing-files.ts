/**
 * Checks whether data files are in the store, with one request for each. A listing would return more files per request, but its cost grows
 * with the files that the table no longer needs and that are not deleted yet.
 */
import { provingAbsence } from '../objects/absence.ts'
import { atOnce } from '../tasks/at-once.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { dataFileKey } from './snapshot.ts'

/** Concurrent requests. More would tie up the connections to the store, and keep the event loop busy with signing. */
const HEADS_AT_ONCE = 4

/** Returns those of `paths` (as in add actions) that are not in the store. Throws StoreError. */
export async function missingFiles(store: ObjectStore, location: string, paths: readonly string[]): Promise<string[]> {
  const missing: string[] = []
  await atOnce(HEADS_AT_ONCE, paths, async path => {
    if ((await provingAbsence(store).head(dataFileKey(location, { path }) ?? path)) === null) missing.push(path)
  })
  return missing
}
