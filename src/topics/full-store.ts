/**
 * Purges a topic from a store that is full (docs/internals/adr/0011-what-stays.md). Such a store takes no journal entry, so
 * the files are deleted first.
 */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import { bucketOf } from '../../storage/objects/bucket/bucket-store.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { currentLocation, lanesPrefix } from '../../storage/paths.ts'
import { removeAll } from '../../storage/shard/purge.ts'
import { deleteOldSegments } from './full-store-retention.ts'
import type { TopicsDependencies } from './topics.ts'

export interface PurgeParts extends Pick<TopicsDependencies, 'journal' | 'env' | 'log'> {
  readonly engine: { readonly isReadOnly: boolean }
  /** As it was opened, without the wrappers of the engine. */
  readonly store: ObjectStore
}

/** Returns what the user has to know. The deletions end early if the signal aborts. Throws StoreError. */
export async function purgeFromFullStore(
  { journal, engine, store, env, log }: PurgeParts,
  { id, name: topic, location }: TopicRecord,
  signal: AbortSignal,
): Promise<string[]> {
  log.warn({ topic, id }, 'the store is full, so the files of a topic are deleted before its purge is recorded')
  const unrecorded = (err?: unknown): void => log.error({ topic, id, err }, 'the purge of a topic was not recorded: repeat it')
  // This waits for space without a limit. It also overrules an undelete that has waited, which would bring back a topic without files.
  journal
    .append(state => (storedTopic(state, id) === undefined ? [] : [{ type: 'topic-deleted', id }]))
    .then(({ kind }) => kind === 'appended' || unrecorded(), unrecorded)
  const warning = engine.isReadOnly
    ? `The store is full, so only the files of ${topic} are deleted. Repeat this command when the store takes writes again.`
    : `The store is full, so ${topic} stays listed until the store takes writes again. Repeat this command if the broker restarts before.`
  return [warning, ...(await freeSpaceOf(location, { store, env }, signal))]
}

/** Deletes the files of a purged topic with their versions. Returns warnings for the user. Throws StoreError. */
export async function freeSpaceOf(
  location: string,
  { store, env }: Pick<PurgeParts, 'store' | 'env'>,
  signal: AbortSignal,
): Promise<string[]> {
  const warnings: string[] = []
  const folders = [location, currentLocation(location) ?? []].flat().map(folder => `${folder}/`)
  try {
    for (const folder of folders) await bucketOf(store)?.deleteVersions(folder)
    await deleteOldSegments(store)
  } catch (error) {
    if (!(error instanceof StoreError) || error.retriable) throw error
    warnings.push(
      `Old versions below ${store.url}/${location}/ and ${lanesPrefix} take space until an administrator deletes them: ${error.message}`,
    )
  }
  for (const folder of folders) {
    const refusal = await removeAll(store, env, folder, signal)
    if (refusal !== null) warnings.push(`Some space stays in use, because ${refusal.message}`)
  }
  signal.throwIfAborted()
  return warnings
}
