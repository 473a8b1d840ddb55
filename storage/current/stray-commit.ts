/**
 * Users delete the folder of a current-state table to have it rebuilt, while upserts go on. The deletion misses the commit that is on its
 * way, and perhaps its data files. Such a *stray commit* is no table. A folder that has kept more than that is damaged, and is left alone,
 * so that it can be restored.
 */
import { DeltaError } from '../delta/errors.ts'
import { readCommit } from '../delta/load.ts'
import { parseLogFile } from '../delta/log-files.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { Clock } from '../env.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaLogPrefix, sharedFilesFolder } from '../paths.ts'

const FILES_CHECKED = 1000
/** Later, the vacuum may have deleted the files that the commit replaced, and a table that has only lost its other commits looks the same. */
const AGE_MAX_MS = 300_000

/** Whether a log lacks its beginning, as one with a stray commit does. */
export function isTruncated(error: unknown): boolean {
  return error instanceof DeltaError && error.kind === 'truncated'
}

/** Returns the key of the stray commit that has caused an error in reading a table, or null if there is none. Throws StoreError. */
export async function strayCommit(store: ObjectStore, clock: Clock, location: string, error: unknown): Promise<string | null> {
  if (!isTruncated(error)) return null
  const [left, more] = await store.list(deltaLogPrefix(location), { limit: 2 })
  const lone = left === undefined || more !== undefined ? null : parseLogFile(deltaLogPrefix(location), left)
  // A new table may have been begun since the error.
  if (lone?.kind !== 'commit' || lone.version === 0) return null
  const commit = await readCommit(store, location, lone.version, clock)
  if (commit === null || clock.now() - (commit.commitInfo?.timestamp ?? 0) > AGE_MAX_MS) return null
  const added = new Set(commit.adds.map(file => dataFileKey(location, file)))
  const files = await store.list(`${location}/${sharedFilesFolder}/`, { limit: FILES_CHECKED })
  return files.every(({ key }) => added.has(key)) ? lone.key : null
}
