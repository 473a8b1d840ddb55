/**
 * Reverts commits of other writers that duplicate rows (`RepeatingCommit`): restores the files that such a commit replaced, and removes the
 * files that it added. No file is rewritten, because the old ones stay in the store for a while. If a VACUUM has deleted them, the files
 * with both copies of the rows are merged instead.
 */
import { encodePath } from '../../delta/actions.ts'
import type { AddFile } from '../../delta/actions.ts'
import { deletionVectorKey } from '../../delta/deletion-vector.ts'
import { isMergeable } from '../../delta/merge-plan.ts'
import { damageMessages } from '../../delta/foreign-files.ts'
import { isLasting } from '../../delta/locate-files.ts'
import { addOf } from '../../delta/lost-log.ts'
import { rowsRepeatedBy } from '../../delta/snapshot.ts'
import type { RepeatingCommit, SnapshotView, TableFile } from '../../delta/snapshot.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import type { MaintenanceJob } from '../job.ts'
import { damageOf } from '../rewriter/damaged-files.ts'
import type { JobSteps } from '../rewriter/step.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { locateRows } from './locate-rows.ts'

/** The table's other jobs wait for a merge of copies. */
const COPIES_BYTES_MAX = 4 * 1024 ** 3
/** Why a merge of copies has failed, by the first file of their commit. Otherwise each pass would read them again. */
const failures = new WeakMap<TableFile, string>()

export const repeatedRowsJob: MaintenanceJob = {
  name: 'repair of repeated rows',
  isDue: ({ shard: { table }, repeatedAt }, occasion) =>
    occasion === 'pass' || (table.isLoaded && table.snapshot.repeating().some(({ version }) => version > repeatedAt)),
  steps(table, deps) {
    const { shard } = table
    table.repeatedAt = shard.table.snapshot.repeating().at(-1)?.version ?? table.repeatedAt
    return takeBackRepeating(shard, () => locateRows(shard, deps))
  },
}

/**
 * Returns the versions that were reverted, or null if none was. `locate` finds the offsets of all files of the table. Throws StoreError, or
 * an Error if the duplicates cannot be removed.
 */
export async function* takeBackRepeating(
  shard: RewrittenShard,
  locate: () => Promise<void>,
): JobSteps<{ readonly versions: readonly number[] } | null> {
  const { table } = shard
  const versions: number[] = []
  for (const commit of table.snapshot.repeating()) {
    const restored = commit.replaced.map(({ file, slices }) => {
      // A file that is back in the table keeps its present deletion vector, or else it would be there twice.
      const { deletionVector } = table.snapshot.fileByKey(file.key) ?? file
      return addOf({ ...file, deletionVector }, slices)
    })
    const missing = await table.missingFiles(restored.flatMap(add => pathsOf(add, table.location)))
    if (missing.length > 0) {
      if (commit.hides) table.report(damageMessages.claimed, { version: commit.version })
      if (rowsRepeatedBy(commit) === 0) table.snapshot.forgetRepeating(commit.version)
      else if (yield* mergeCopies(shard, commit, locate)) versions.push(commit.version)
      continue
    }
    if ((yield { restored, removed: commit.added, isRepair: true }).isDone) versions.push(commit.version)
  }
  return versions.length === 0 ? null : { versions }
}

/** The objects that a file consists of: itself, and its deletion vector if that is stored in the table's folder. */
function pathsOf({ path, deletionVector }: AddFile, location: string): string[] {
  const key = deletionVector === undefined ? null : deletionVectorKey(location, deletionVector)
  return key === null ? [path] : [path, encodePath(key.slice(location.length + 1))]
}

/** Merges the files of the commit with ours that overlap them; a merge keeps one row for each offset. Returns false after a conflict. */
async function* mergeCopies(shard: RewrittenShard, commit: RepeatingCommit, locate: () => Promise<void>): JobSteps<boolean> {
  const { table } = shard
  const refusal = (reason: string): Error => {
    const message = `version ${commit.version} repeats rows; the files that it replaced are gone, and ${reason}`
    table.noteIncident(message, {})
    return new Error(message)
  }
  if (!table.snapshot.layout.sharesFiles) throw refusal('the table is partitioned')
  await locate()
  const added = table.snapshot.repeating().find(({ version }) => version === commit.version)?.added
  if (added === undefined) return false
  if (added.some(file => file.range.kind !== 'known' || (file.nullOffsets ?? 0) > 0)) throw refusal('it has rows that are no records')
  const files = [...new Set([...added.flatMap(file => ownOverlapping(table.snapshot, file)), ...added])]
  if (files.reduce((sum, file) => sum + file.objectBytes, 0) > COPIES_BYTES_MAX) throw refusal('the files with these rows exceed 4 GiB')
  if (failures.has(added[0]!)) throw refusal(failures.get(added[0]!)!)
  const [damage] = files.flatMap(file => damageOf(table, file) ?? [])
  if (damage !== undefined) throw refusal(damage)
  const repeated = rowsRepeatedBy({ ...commit, added })
  try {
    return (yield { rewrites: [{ files, rows: { kind: 'distinct', repeated } }], isRepair: true }).isDone
  } catch (error) {
    if (error instanceof DamagedFileError) throw refusal(error.message)
    if (!isLasting(error)) throw error
    failures.set(added[0]!, (error as Error).message)
    throw refusal((error as Error).message)
  }
}

/**
 * Returns Bayou's files (entire files, not slices) whose offsets overlap those of `file` in the same partition. A file may be listed
 * several times.
 */
function ownOverlapping(snapshot: SnapshotView, file: TableFile): TableFile[] {
  return snapshot
    .fileSlices(file)
    .flatMap(({ partition, firstOffset, lastOffset }) =>
      [...snapshot.filesFrom(partition, firstOffset)]
        .filter(other => other.first <= lastOffset && isMergeable(other))
        .map(({ path }) => snapshot.file(path)!),
    )
}
