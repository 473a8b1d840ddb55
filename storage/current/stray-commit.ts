/**
 * Users delete the folder of a current-state table to have it rebuilt, while upserts go on. The deletion misses the commit that is on its
 * way, and perhaps its data files. Such a *stray commit* is no table. A folder that has kept more than that is damaged, and is left alone,
 * so that it can be restored.
 */
import { decodePath, logFileBytesLimit, parseCommit } from '../delta/actions.ts'
import { DeltaError } from '../delta/errors.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey, deltaLogPrefix, sharedFilesFolder } from '../paths.ts'

const FILES_CHECKED = 1000

/**
 * For an error from reading a table: returns the key of its stray commit, or null if it has no log. Throws any other error again, and
 * StoreError.
 */
export async function strayCommitOrThrow(store: ObjectStore, location: string, error: unknown): Promise<string | null> {
  const kind = error instanceof DeltaError ? error.kind : null
  if (kind === 'missing') return null
  if (kind !== 'truncated') throw error
  // The maintainer may delete the stray commit and begin a new table at any time, so the files are listed before the log.
  const files = await store.list(`${location}/${sharedFilesFolder}/`, { limit: FILES_CHECKED })
  const [left, more] = await store.list(deltaLogPrefix(location), { limit: 2 })
  if (left === undefined || left.key === deltaCommitKey(location, 0)) return null
  if (more !== undefined) throw error
  const bytes = await store.get(left.key, logFileBytesLimit)
  if (bytes === null) return null
  const added = new Set(parseCommit(bytes, left.key).adds.map(({ path }) => `${location}/${decodePath(path)}`))
  if (files.some(({ key }) => !added.has(key))) throw error
  return left.key
}
