/**
 * Lists the copies of records that an erasure cannot delete, and expires fingerprints: the keyed hashes of erased keys and records, which a
 * restore needs to erase the same records from a backup.
 */
import type { ErasureFacts, ErasureName } from '../erasure/documents.ts'
import { lastByteOf } from '../erasure/last-byte.ts'
import type { LastByte } from '../erasure/last-byte.ts'
import { readLineage } from '../erasure/lineage.ts'
import type { RestoreNote } from '../erasure/lineage.ts'
import { storedTopic, storedTopics } from '../journal/soft-deleted-topics.ts'
import type { JournalState } from '../journal/state.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import {
  currentFolder,
  currentLocation,
  fingerprintsKey,
  fingerprintsPrefix,
  lanesPrefix,
  parcelPrefix,
  quarantinePrefix,
  topicsFolder,
  viewsFolder,
} from '../paths.ts'
import type { TopicId } from '../types.ts'
import { listBackupNotes } from './notes.ts'
import { listAll } from './objects.ts'

/** A backup that began up to this long after fingerprints were written still counts as earlier, because two clocks are compared. */
const CLOCKS_DIFFER_MS = 60_000
/** How long after new fingerprints the journal entry that needs them may still come: for an erasure request, and for a restore. */
const [REQUEST_MS, RESTORE_MS] = [3_600_000, 86_400_000]

/** What a preview or a receipt says of an erasure that ends at `nowMs`. Throws StoreError. */
export async function unreachedCopies(
  store: ObjectStore,
  state: JournalState,
  { topic, topicId }: Pick<ErasureFacts, 'topic' | 'topicId'>,
  nowMs: number,
): Promise<{ readonly notReached: string[]; readonly lastByte: LastByte }> {
  const record = storedTopic(state, topicId)
  // The location of a purged topic is no longer known.
  const tables = record === undefined ? [topicsFolder, currentFolder] : [record.location, currentLocation(record.location) ?? []].flat()
  const ofViews = state.views.size === 0 ? [] : [viewsFolder]
  const folders = [...[...tables, ...ofViews].map(location => `${location}/`), parcelPrefix, quarantinePrefix]
  const inBuckets = lastByteOf((await store.deletionRules?.([lanesPrefix, ...folders])) ?? [], folders, nowMs)
  const softDeleted = [...state.softDeletedTopics.values()].filter(({ name, id }) => name === topic && id !== topicId)
  const link = state.links.get(record?.mirror?.link ?? '')
  const notReached = [
    ...inBuckets.notReached,
    ...(await restorableCopies(store, state, topicId)),
    ...(link === undefined ? [] : [`The source of the link ${link.name} (${link.bootstrap}).`]),
    'Snapshots and replicas of the store.',
    'Copies that consumers, promoted mirrors and readers of the table have made, also in other topics such as those for dead letters.',
    'Names of columns. Those of fields inside JSON objects that only erased records had are usually dropped, so check the table.',
    ...softDeleted.map(
      ({ id, deletion }) => `The deleted topic ${id} of the same name, which is kept until ${new Date(deletion.untilMs).toJSON()}.`,
    ),
  ]
  return { notReached, lastByte: inBuckets.lastByte }
}

async function restorableCopies(store: ObjectStore, state: JournalState, topicId: TopicId): Promise<string[]> {
  const lineage = await readLineage(store)
  const own = Map.groupBy(await listBackupNotes(store), ({ target }) => target)
  const restores = lineage.restoresOf(topicId)
  const inherited = new Map(
    restores.flatMap(({ backups }) => (backups === undefined || own.has(backups.target) ? [] : [[backups.target, backups]])),
  )
  const clusters = new Set(
    restores.flatMap(({ clusterId, fromClusterId }) => [clusterId, fromClusterId]).filter(id => id !== state.clusterId),
  )
  const family = lineage.familyOf(topicId)
  const relatives =
    restores.length === 0 ? [] : [...storedTopics(state)].filter(({ id }) => id !== topicId && lineage.familyOf(id) === family)
  return [
    ...Array.from(own, ([target, notes]) => {
      const lastMs = notes.reduce((last, { expiresMs }) => Math.max(last, expiresMs ?? Infinity), 0)
      return `Backups in ${target}: ${notes.length}; ${expiryText(lastMs)}. A restore repeats the erasure if it reads this store or a later backup.`
    }),
    ...Array.from(
      inherited.values(),
      ({ target, count, expiresMs = Infinity }) =>
        `Backups in ${target}, from which the topic was restored: ${count} at that time; ${expiryText(expiresMs)}, but the newest one stays ` +
        `until it is deleted. A restore from there repeats the erasure only into this cluster, or with --erasures-from ${store.url}.`,
    ),
    ...Array.from(
      clusters,
      id => `The cluster ${id}, if it still exists: a restore has given both the same records. Erase them there too.`,
    ),
    ...relatives.map(({ name }) => `The topic ${name}: a restore has given both the same records. Erase them there too.`),
  ]
}

/**
 * Deletes the fingerprints that no remaining backup needs. Checks all fingerprints, or only those of the erasure `ending`. Returns how many
 * stay. Throws StoreError.
 */
export async function expireFingerprints(store: ObjectStore, state: JournalState, nowMs: number, ending?: ErasureName): Promise<number> {
  const objects = await listAll(store, ending === undefined ? fingerprintsPrefix : fingerprintsKey(ending))
  const running = [...state.erasures.values()].filter(({ id }) => id !== ending?.id)
  if (objects.length === 0 || (ending === undefined && running.some(({ withholds }) => withholds))) return objects.length
  const [lineage, [oldest]] = await Promise.all([readLineage(store), listBackupNotes(store)])
  const isRestorable = ({ atMs, backups }: RestoreNote): boolean =>
    backups !== undefined && nowMs < Math.max(atMs + RESTORE_MS, backups.expiresMs ?? Infinity)
  const inUse = new Set(running.map(fingerprintsKey))
  const expired = objects.filter(({ key, modifiedMs }) => {
    if (inUse.has(key) || (ending === undefined && nowMs < modifiedMs + REQUEST_MS)) return false
    // A backup that began before these fingerprints were written needs them from this store. A later backup has its own copy of them.
    if (oldest !== undefined && oldest.startedMs < modifiedMs + CLOCKS_DIFFER_MS) return false
    return !lineage.restoresOf(key.slice(fingerprintsPrefix.length).split('.')[0] as TopicId).some(isRestorable)
  })
  if (expired.length > 0) await store.delete(expired.map(({ key }) => key))
  return objects.length - expired.length
}

function expiryText(lastMs: number): string {
  return lastMs === Infinity ? 'not all of them expire' : `the last one expires at ${new Date(lastMs).toJSON()}`
}
