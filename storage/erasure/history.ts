/**
 * Deletes everything in a table's folder that predates a version: replaced files, change data, files that were never committed, and the log
 * with its statistics. Records that compaction or retention have removed exist only in these files, and cannot be found by position.
 *
 * The version must be a minute old. By then, every process that knows only an earlier version checks that its version is still in the log
 * before it continues.
 */
import { decodePath } from '../delta/actions.ts'
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import { readHint } from '../delta/checkpoint-hint.ts'
import { readCheckpoint } from '../delta/checkpoint-parts.ts'
import { assertNoHiddenCommit, readCommits, readLogBytes } from '../delta/load.ts'
import { lastCheckpointKey, listLog, parseLogFile } from '../delta/log-files.ts'
import type { DeltaTable } from '../delta/table.ts'
import type { TableUpkeep } from '../delta/upkeep.ts'
import type { Env } from '../env.ts'
import { listPages } from '../objects/list-pages.ts'
import { StoreError } from '../objects/object-store.ts'
import type { ObjectMeta, ObjectStore } from '../objects/object-store.ts'
import { abortUploads } from '../objects/uploads.ts'
import { changeDataFolder, deltaCommitKey, deltaLogPrefix, supersededKey } from '../paths.ts'

export interface HistoryDependencies {
  readonly store: ObjectStore
  readonly env: Env
  readonly checkpoints: CheckpointEngine
}

export interface TableWithUpkeep {
  readonly table: DeltaTable
  readonly upkeep: TableUpkeep
}

/** A data file that no commit refers to. `isEarlier`: it was written before the version up to which history is deleted. */
export interface Orphan extends ObjectMeta {
  readonly path: string
  readonly isEarlier: boolean
}

const DELETED_AT_ONCE = 1000

/**
 * Returns true if the log has a checkpoint at or after `version`, and writes one as soon as the version is *settled*: no other writer can
 * replace our commits up to it any more. Settling takes a minute of this leader's term, unless `isOld` says that the version is old enough
 * already. Throws StoreError, DeltaError.
 */
export async function hasCheckpointFrom({ table, upkeep }: TableWithUpkeep, version: number, isOld: boolean): Promise<boolean> {
  await table.poll()
  if (table.checkpoint.version >= version) return true
  if (isOld) table.recent.markOld(version)
  await table.checkRecentCommits()
  if (table.settledVersion < version) return false
  const outcome = await upkeep.checkpoint()
  if (outcome.kind === 'suspended') throw new StoreError('unavailable', outcome.reason)
  return table.checkpoint.version >= version
}

/**
 * Call only after `hasCheckpointFrom` has returned true. Deletes an orphan only if `isCopy` returns true, because its writer may be about
 * to commit it. Can be repeated. Throws StoreError and DeltaError.
 */
export async function deleteHistory(
  table: DeltaTable,
  version: number,
  isCopy: (orphan: Orphan) => Promise<boolean>,
  deps: HistoryDependencies,
): Promise<void> {
  const { store, checkpoints } = deps
  const { location } = table
  const versionMs = await writtenMs(store, location, version)
  const listed: (ObjectMeta & { readonly path: string })[] = []
  for await (const page of listPages(store, `${location}/`)) {
    await abortUploads(store, page, versionMs)
    for (const object of page) {
      const path = object.key.slice(location.length + 1)
      if (isOfRows(path) && table.snapshot.fileByKey(path) === undefined) listed.push({ ...object, path })
    }
  }
  // Poll after the listing, so that the commit of each listed file is known.
  await table.poll()
  const { version: newest } = table.snapshot
  await assertNoHiddenCommit(store, location, newest)
  const unused = new Map(listed.flatMap(file => (table.snapshot.fileByKey(file.path) === undefined ? [[file.path, file] as const] : [])))
  for await (const { commit } of readCommits(deps, location, version, newest))
    for (const { path } of [...commit.removes, ...(commit.cdc ?? [])]) unused.delete(decodePath(path))
  const log = await readLogBytes(store, location, table.checkpoint.version, newest, checkpoints)
  const answer = await checkpoints.run({ kind: 'unreferenced', log, paths: [...unused.keys()], removedSinceMs: 0 })
  if (answer.kind !== 'unreferenced') throw new TypeError(`unexpected answer: ${answer.kind}`)
  const orphans = new Set(answer.paths)
  const keys: string[] = []
  for (const file of unused.values()) {
    const isEarlier = file.modifiedMs <= versionMs
    if (!orphans.has(file.path) || (isChangeData(file.path) ? isEarlier : await isCopy({ ...file, isEarlier }))) keys.push(file.key)
  }
  await deleteAll(store, keys)
  await deleteLog(location, version, versionMs, deps)
}

/** When a version was written, by the clock of the store, rounded up. If the log was cleaned up since, when its oldest commit was. */
export async function writtenMs(store: ObjectStore, location: string, version: number): Promise<number> {
  const [first] = await store.list(deltaLogPrefix(location), { after: deltaCommitKey(location, version).slice(0, -1), limit: 1 })
  if (first === undefined) throw new StoreError('unavailable', `the log of ${location} ends before version ${version}`)
  return first.modifiedMs + 1000
}

export async function deleteAll(store: ObjectStore, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += DELETED_AT_ONCE) await store.delete(keys.slice(at, at + DELETED_AT_ONCE))
}

/** Deletes the log files before `version`, oldest first, so that the log never has a hole. */
async function deleteLog(location: string, version: number, versionMs: number, { store, checkpoints }: HistoryDependencies): Promise<void> {
  const prefix = deltaLogPrefix(location)
  const later = (await listLog(store, location, version)).checkpoints
  if (later.length === 0) throw new StoreError('unavailable', `the log of ${location} has no checkpoint from version ${version} on`)
  // Readers fail if `_last_checkpoint` names a missing checkpoint.
  if (((await readHint(store, location))?.version ?? version) < version) await store.delete([lastCheckpointKey(location)])
  const lasting = [lastCheckpointKey(location), supersededKey(location)]
  const unnumbered = new Set<string>()
  for await (const page of listPages(store, prefix)) {
    const earlier: string[] = []
    for (const object of page) {
      const file = parseLogFile(prefix, object)
      if (file !== null && file.version < version) earlier.push(object.key)
      else if (file === null && !lasting.includes(object.key) && object.modifiedMs <= versionMs) unnumbered.add(object.key)
    }
    await deleteAll(store, earlier)
  }
  if (unnumbered.size === 0) return
  // Files without a version are checkpoint sidecars or leftovers of other writers. Keep the sidecars of later checkpoints.
  for (const checkpoint of later)
    for (const { key } of (await readCheckpoint(store, location, checkpoint, checkpoints)).parts) unnumbered.delete(key)
  await deleteAll(store, [...unnumbered])
}

/**
 * Whether a file may contain records. Deletion vectors contain only row numbers, and the folders that begin with `_` are cleared by the
 * code that writes them.
 */
function isOfRows(path: string): boolean {
  return isChangeData(path) || (path.endsWith('.parquet') && !/^_(delta_log|iceberg|bayou)/.test(path))
}

function isChangeData(path: string): boolean {
  return path.startsWith(`${changeDataFolder}/`)
}
