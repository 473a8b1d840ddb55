/**
 * Reads from the Delta log what a snapshot does not tell: how a file came into the table, and into which files Bayou has moved its rows. No
 * state is kept in memory, so a new leader gets the same results. Each search reads a bounded number of commits.
 */
import type { AddFile, DeletionVector, Commit, RemoveFile } from '../delta/actions.ts'
import { decodePath } from '../delta/actions.ts'
import type { TableChange } from '../delta/change.ts'
import { copiesRows, damageMessages, isEdit, isOwnCommit, originOf, updatesRows } from '../delta/foreign-files.ts'
import type { FileOrigin, MissedRemoval } from '../delta/foreign-files.ts'
import { readCommits } from '../delta/load.ts'
import type { VersionedCommit } from '../delta/load.ts'
import { addOf } from '../delta/replaced-commit.ts'
import { parseStats } from '../delta/stats.ts'
import type { DeltaTable } from '../delta/table.ts'
import { sourceTag } from '../delta/spans.ts'
import { commitFiles, removalOf } from '../maintenance/rewriting.ts'
import { eachInSteps, runInSlices } from '../tasks/time-slices.ts'
import { namesOf } from '../delta/schema.ts'
import type { AppendedDependencies, AppendedShard } from './types.ts'

/** A search stops after reading this many commits without a match. */
export const SEARCHED_MAX = 1000
/** A job of another writer counts as handled if this many of Bayou's own commits follow it. */
const OWN_COMMITS = 8

/** Bayou has moved the rows of some files into others. */
interface Move {
  readonly from: readonly RemoveFile[]
  readonly to: readonly AddFile[]
}

/**
 * For pending files (those of other writers that Bayou has not dealt with yet) that were loaded from a checkpoint, finds the commits that
 * added them, and which of these commits removed files that Bayou had already replaced. If a commit is not found, the rows keep their
 * offsets. Another writer's checkpoint may also hide jobs that left no file. Throws StoreError.
 */
export async function findOrigins({ table }: AppendedShard, deps: AppendedDependencies): Promise<void> {
  const { snapshot } = table
  const { unreadAt } = snapshot.foreign
  if (!snapshot.foreign.needsHistory && unreadAt === null) return
  const unknown = new Set([...snapshot.foreign.pending].flatMap(([key, { kind }]) => (kind === 'unknown' ? [key] : [])))
  if (unknown.size === 0 && unreadAt === null) return
  let ownLeft = unreadAt === null ? 0 : OWN_COMMITS
  const origins = new Map<AddFile, FileOrigin>()
  /** Files that other writers' commits removed. An entry stays until the search, going backwards, finds the previous action on the file. */
  const removedBy = new Map<string, VersionedCommit>()
  const missedBy = new Map<VersionedCommit, Set<string>>()
  const added = new Map<string, AddFile>()
  /** By version and key, the deletion vector that a file had when that version removed it. */
  const vectorsBefore = new Map<string, DeletionVector>()
  const claimedAt = new Set<number>()
  /** For a file that another writer has rewritten, the files of the snapshot that may have its rows. */
  const copiedTo = new Map<string, readonly string[]>()
  let foundAt = table.checkpoint.version
  for await (const found of readCommits(deps, table.location, foundAt, 0)) {
    const { version, commit } = found
    const origin = originOf(commit, version)
    for (const add of commit.adds) {
      const later = removedBy.get(keyOf(add))
      if (later === undefined) continue
      removedBy.delete(keyOf(add))
      added.set(keyOf(add), add)
      if (add.deletionVector !== undefined) vectorsBefore.set(`${later.version} ${keyOf(add)}`, add.deletionVector)
      const claimsOffsets = (): boolean => parseStats(add.stats, namesOf(table.snapshot.metadata)).range.kind === 'known'
      if (origin.kind === 'appended' && copiesRows(later.commit) && claimsOffsets()) claimedAt.add(later.version)
    }
    for (const key of commit.removes.map(keyOf)) {
      const later = removedBy.get(key)
      removedBy.delete(key)
      if (later !== undefined) missedBy.set(later, (missedBy.get(later) ?? new Set<string>()).add(key))
    }
    const adds = commit.adds.filter(add => unknown.delete(keyOf(add)))
    for (const add of adds) origins.set(add, origin)
    if (isEdit(commit)) snapshot.foreign.editedAt = Math.max(snapshot.foreign.editedAt, version)
    if (copiesRows(commit)) {
      const written = commit.adds.map(keyOf).filter(key => snapshot.fileByKey(key) !== undefined)
      // A RESTORE may have brought back a removed file, which a later job has rewritten again.
      const copies = new Set([...commit.adds, ...commit.removes].map(file => copiedTo.get(keyOf(file)) ?? []))
      const current = [...new Set([written, ...copies].flat())]
      for (const key of commit.removes.map(keyOf)) copiedTo.set(key, current)
      for (const key of updatesRows(commit) ? current : []) snapshot.provideUpdate(key, version)
    }
    if (adds.length > 0 && origin.kind === 'appended') foundAt = version
    const isUnread = ownLeft > 0 && version <= unreadAt!
    if (isOwnCommit(commit)) ownLeft -= Number(isUnread)
    else if (adds.length > 0 || (isUnread && commit.removes.some(({ dataChange }) => dataChange)))
      for (const remove of commit.removes) removedBy.set(keyOf(remove), found)
    if (isUnread && origin.kind === 'restored' && commit.adds.length > 0)
      snapshot.foreign.restoredAt = Math.max(snapshot.foreign.restoredAt, version)
    if (unknown.size + removedBy.size + ownLeft === 0 || foundAt - version >= SEARCHED_MAX) break
  }
  snapshot.foreign.unreadAt = null
  for (const version of claimedAt) table.report(damageMessages.claimed, { version })
  for (const [{ version, commit }, keys] of missedBy) {
    if (commit.removes.some(({ dataChange }) => dataChange)) snapshot.foreign.noteMissed({ version, keys: [...keys] })
    else {
      const replaced = commit.removes.filter(remove => !keys.has(keyOf(remove))).flatMap(remove => added.get(keyOf(remove)) ?? [])
      const asRemoved = replaced.map(oldest => {
        const { deletionVector: _, ...add } = oldest
        const deletionVector = vectorsBefore.get(`${version} ${keyOf(add)}`)
        return deletionVector === undefined ? add : { ...add, deletionVector }
      })
      if (replaced.length + keys.size === commit.removes.length) snapshot.provideRepeating(version, commit.adds, asRemoved)
    }
  }
  // Readers wait until the last file has its origin.
  await runInSlices(
    deps.env.clock,
    eachInSteps(origins, ([add, origin]) => snapshot.provideOrigin(add, origin)),
  )
  const { pending } = snapshot.foreign
  const left = [...unknown].filter(key => pending.get(key)?.kind === 'unknown').map(key => snapshot.fileByKey(key)!)
  for (const { key } of left.sort((a, b) => a.modifiedMs - b.modifiedMs)) {
    pending.delete(key)
    pending.set(key, { kind: 'rewritten', version: 0 })
  }
}

/**
 * A RESTORE may bring back files whose rows got their offsets after the restored version. Replaces them by the files of that hand-over, so
 * that the rows have their old offsets and consumers do not get them again. Throws StoreError, DeltaError.
 */
export async function restoreOffsets(
  shard: AppendedShard,
  origin: FileOrigin & { kind: 'restored' },
  deps: AppendedDependencies,
): Promise<void> {
  const { table } = shard
  const { snapshot } = table
  const { pending } = snapshot.foreign
  const restored = [...pending].flatMap(([key, other]) => (other === origin ? [snapshot.fileByKey(key)!] : []))
  const keys = new Set(restored.map(({ key }) => key))
  const adds = new Map<string, AddFile>()
  /** Files whose rows went into other files. */
  const copied = new Set<string>()
  const first = Math.min(origin.version, origin.restoredVersion ?? Math.max(0, origin.version - SEARCHED_MAX))
  for await (const { commit } of readCommits(deps, table.location, first, Math.min(origin.version, first + SEARCHED_MAX))) {
    if (copiesRows(commit) || movesOf(commit).length > 0) for (const key of commit.removes.map(keyOf)) if (keys.has(key)) copied.add(key)
    for (const { from, to } of movesOf(commit)) {
      if (!from.every(file => keys.has(keyOf(file))) || (await table.missingFiles(to.map(({ path }) => path))).length > 0) continue
      for (const file of from) keys.delete(keyOf(file))
      for (const add of to) {
        keys.add(keyOf(add))
        adds.set(keyOf(add), add)
      }
    }
  }
  const removes = restored.filter(({ key }) => !keys.has(key)).map(file => removalOf(file, false, deps.env.clock.now()))
  const successors = [...adds.values()].filter(add => keys.has(keyOf(add)) && !snapshot.hasFile(add.path))
  if (removes.length > 0 && !(await commit(shard, { operation: 'OPTIMIZE', adds: successors, removes }, deps))) return
  if (restored.some(file => keys.has(file.key) && copied.has(file.key) && (file.range.kind === 'none' || (file.nullOffsets ?? 0) > 0)))
    table.report('a RESTORE has brought back appended rows whose offsets cannot be found; consumers may get them again', {
      version: origin.version,
    })
  for (const { key } of restored) if (pending.get(key) === origin) pending.set(key, { kind: 'rewritten', version: origin.version })
}

/**
 * In delta-rs 1.6, an overwrite or a DELETE without a predicate succeeds even if Bayou has replaced its files meanwhile, so the rows
 * survive. Removes the files that now hold these rows. Unaffected files that were merged into them are added back. Throws StoreError,
 * DeltaError.
 */
export async function completeRemoval(shard: AppendedShard, removal: MissedRemoval, deps: AppendedDependencies): Promise<void> {
  const { table } = shard
  const { snapshot } = table
  const deleted = new Set(removal.keys)
  const returning: AddFile[] = []
  const nowMs = deps.env.clock.now()
  const { moves, copied } = await movesSince(removal, table, deps)
  for (const { from, to } of moves) {
    if (!from.some(file => deleted.has(keyOf(file)))) continue
    for (const file of from) if (!deleted.delete(keyOf(file))) returning.push({ ...addOf(file, nowMs), dataChange: true })
    for (const add of to) deleted.add(keyOf(add))
  }
  const removes = [...deleted].flatMap(key => snapshot.fileByKey(key) ?? []).map(file => removalOf(file, true, nowMs))
  const named = new Set(removal.keys)
  let areLeft = deleted.values().some(key => !named.has(key) && copied.has(key) && snapshot.fileByKey(key) === undefined)
  if (moves.length > 0 && removes.length > 0) {
    const canReturn = removes.length === deleted.size && (await table.missingFiles(returning.map(({ path }) => path))).length === 0
    if (returning.length > 0 && !canReturn) areLeft = true
    else if (!(await commit(shard, { operation: 'DELETE', adds: returning, removes }, deps))) return
  }
  if (areLeft) table.report('rows that another program has deleted are still in the table: repeat its job', { version: removal.version })
  snapshot.foreign.missed.delete(removal)
}

/**
 * Returns, in commit order, all moves since the first one that replaced a file of the removal, and the files that other writers have
 * rewritten since. Both are empty if the table was restored after the removal.
 */
async function movesSince(
  removal: MissedRemoval,
  table: DeltaTable,
  deps: AppendedDependencies,
): Promise<{ readonly moves: readonly Move[]; readonly copied: ReadonlySet<string> }> {
  const copied = new Set<string>()
  const wanted = new Set(removal.keys)
  const moves: Move[] = []
  for await (const { version, commit } of readCommits(
    deps,
    table.location,
    table.snapshot.version,
    Math.max(0, removal.version - SEARCHED_MAX),
  )) {
    if (version > removal.version && originOf(commit, version).kind === 'restored') return { moves: [], copied: new Set() }
    if (copiesRows(commit)) for (const remove of commit.removes) copied.add(keyOf(remove))
    moves.push(...movesOf(commit))
    if (version < removal.version) for (const remove of commit.removes) wanted.delete(keyOf(remove))
    if (wanted.size === 0) break
  }
  return { moves: moves.toReversed(), copied }
}

/** The moves of a commit: one for each source of a hand-over, one for a merge, none if it changes rows or is another writer's. */
export function movesOf(commit: Commit): Move[] {
  const { adds, removes } = commit
  if (!isOwnCommit(commit) || removes.length === 0 || removes.some(({ dataChange }) => dataChange)) return []
  // Files from before and after a change of types cannot stand in for each other.
  if (commit.metadata !== undefined) return []
  const bySource = removes.map(remove => ({ from: [remove], to: adds.filter(({ tags }) => tags?.[sourceTag] === keyOf(remove)) }))
  const isHandOver = bySource.reduce((sum, { to }) => sum + to.length, 0) === adds.length
  return isHandOver ? bySource : [{ from: removes, to: adds }]
}

/** Returns false if the table has changed meanwhile, so that the change must be made anew. */
async function commit(shard: AppendedShard, change: Omit<TableChange, 'commitId' | 'txns'>, deps: AppendedDependencies): Promise<boolean> {
  const outcome = await commitFiles(shard, { ...change, commitId: deps.env.uuid(), txns: [] }, [], [], deps)
  if (outcome.kind === 'suspended') throw new Error(outcome.reason)
  return outcome.kind !== 'conflict'
}

/** The decoded path. */
export function keyOf({ path }: { readonly path: string }): string {
  return decodePath(path)
}
