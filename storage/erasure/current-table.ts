/**
 * Erases records from a topic's current-state table. The table's maintainer removes the rows, and its history is deleted like that of the
 * topic's table.
 */
import { appIds, factsOf } from '../current/table-format.ts'
import type { TableLog } from '../current/table-log.ts'
import { erasedAppId, erasuresOf } from '../delta/app-ids.ts'
import type { TxnStep } from '../delta/change.ts'
import type { TableState } from '../delta/table-state.ts'
import { deleteErasedPublications } from '../iceberg/publications.ts'
import { listPages } from '../objects/list-pages.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import type { KeyRule } from '../current/debezium/database-keys.ts'
import type { HashedKeys } from './find-rows.ts'
import type { Run } from '../parquet/positions.ts'
import { icebergFolders, isOwnDataFile, notesKey, notesPrefix } from '../paths.ts'
import type { ErasureOrder } from './documents.ts'
import { deleteAll, deleteHistory, hasCheckpointFrom, writtenMs } from './history.ts'
import type { HistoryDependencies } from './history.ts'

/** Maintains the table on the leader of the first shard. It also handles a table that is turned off or does not exist. */
export interface CurrentMaintainer {
  /** Upserts the pending records of the topic's table, if the current-state table is on. The maintainer reports failures itself. */
  catchUp(): Promise<void>
  /** The rows that have one of the keys, and the rule by which the table compares keys. Null if there is no table. */
  findRows(keysBy: (rule: KeyRule) => HashedKeys): Promise<{ readonly rule: KeyRule; readonly runs: readonly Run[] } | null>
  /**
   * Removes the rows that the erasure covers, and their notes (the table's recent deletes and waiting changes). Returns whether there were
   * any.
   */
  eraseRows(order: ErasureOrder): Promise<boolean>
  /** Gives the keys of the order's `revived` their rows again, also in a table that is turned off. Call it after `eraseRows`. */
  revive(order: ErasureOrder): Promise<void>
  /** Runs a task between two upserts. */
  withLog<T>(task: (log: TableLog) => Promise<T>): Promise<T>
}

/** Returns the change that adds one to the version of the Delta `txn` action `appId`. */
export function increment({ txns }: TableState, appId: string): TxnStep {
  const from = txns.get(appId) ?? null
  return { appId, from, to: (from ?? 0) + 1 }
}

/**
 * Commits a version of the current-state table that only counts the erasure in `txn` actions, as `markErased` does for the topic's table,
 * and returns that version. Returns 0 if there is no table: one that is created later has none of the erased rows.
 */
export async function markCurrent(log: TableLog, commitId: string, signal: AbortSignal): Promise<number> {
  const state = await log.read()
  if (state === null || factsOf(state.metadata) === null) return 0
  // No upsert that an earlier leader began can be committed after this.
  const txns = [increment(state, erasedAppId), increment(state, appIds.upserts)]
  if (await log.commit({ commitId, operation: 'OPTIMIZE', adds: [], removes: [], txns }, signal)) return log.table.snapshot.version
  throw new StoreError('unavailable', 'another writer of the current-state table came first')
}

/**
 * Deletes what the table had before `marked`, the version that `markCurrent` returned. Returns false while that commit could still be
 * replaced by another writer's. `isOld`: the commit is known to be too old for that. Throws StoreError and DeltaError.
 */
export async function deleteCurrentHistory(log: TableLog, marked: number, isOld: boolean, deps: HistoryDependencies): Promise<boolean> {
  const { store } = deps
  const state = await log.read()
  const { location } = log.table
  if (state === null) {
    // There is no log, but an interrupted first upsert may have left files.
    const isOwn = (key: string): boolean => isOwnDataFile(key.slice(location.length + 1)) || key.startsWith(notesPrefix(location))
    await deleteListed(store, `${location}/`, isOwn)
    return true
  }
  if (factsOf(state.metadata) === null) return true
  // The folder may have been deleted since, and the table built again.
  const version = erasuresOf(state) === 0 || marked > state.version ? 0 : marked
  if (!(await hasCheckpointFrom(log, version, isOld))) return false
  await deleteHistory(log.table, version, async ({ isEarlier }) => isEarlier, deps)
  const beforeMs = await writtenMs(store, location, version)
  const newest = notesKey(location, log.table.snapshot.txn(appIds.notes) ?? 0)
  await deleteListed(store, notesPrefix(location), (key, modifiedMs) => key < newest || (key > newest && modifiedMs <= beforeMs))
  if (version > 0) await deleteErasedPublications(store, `${location}/${icebergFolders.topics}`, { erasures: erasuresOf(state), beforeMs })
  return true
}

async function deleteListed(store: ObjectStore, prefix: string, isDue: (key: string, modifiedMs: number) => boolean): Promise<void> {
  for await (const page of listPages(store, prefix))
    await deleteAll(
      store,
      page.flatMap(({ key, modifiedMs }) => (isDue(key, modifiedMs) ? [key] : [])),
    )
}
