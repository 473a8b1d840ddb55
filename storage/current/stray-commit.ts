/**
 * Users delete the folder of a current-state table to have it rebuilt, while upserts go on. The deletion misses the commit that is on its
 * way, which is then all that the log has. Such a *stray commit* is no table. A log that has kept more than that is damaged, and is left
 * alone, so that it can be restored.
 */
import { DeltaError } from '../delta/errors.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { deltaCommitKey, deltaLogPrefix } from '../paths.ts'

/**
 * For an error from reading a table: returns the key of its stray commit, or null if it has no log. Throws any other error again, and
 * StoreError.
 */
export async function strayCommitOrThrow(store: ObjectStore, location: string, error: unknown): Promise<string | null> {
  const kind = error instanceof DeltaError ? error.kind : null
  if (kind === 'missing') return null
  if (kind !== 'truncated') throw error
  const [left, more] = await store.list(deltaLogPrefix(location), { limit: 2 })
  if (more !== undefined) throw error
  // The maintainer may have begun the new log since the error.
  return left === undefined || left.key === deltaCommitKey(location, 0) ? null : left.key
}
