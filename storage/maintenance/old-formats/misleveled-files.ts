/**
 * Repairs files that earlier releases wrote with wrong definition levels: a nested field that a row lacked said that its whole struct was
 * null, and DuckDB and Polars believe it. Consumers are not affected.
 *
 * Each such file of a table with structs is merged by itself, oldest first, and replaced only if that has changed a level. A `txn` action
 * keeps the modification time up to which the files of a shard are checked, so that each is read once. It stays below a damaged file.
 */
import { levelsAppId } from '../../delta/app-ids.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { valueFieldsOf } from '../../delta/value-columns.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import type { WrittenFile } from '../../parquet/topic-file-writer.ts'
import { isOwnDataFile } from '../../paths.ts'
import { passLimits } from '../job.ts'
import type { MaintenanceDependencies, MaintenanceJob } from '../job.ts'
import { damageOf } from '../rewriter/damaged-files.ts'
import type { JobSteps } from '../rewriter/step.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { isOfShard } from '../shard-files.ts'

/** Files that were checked, although the `txn` action may not cover them yet. */
const checked = new WeakSet<TableFile>()

export const misleveledFilesJob: MaintenanceJob = {
  name: 'repair of levels',
  isDue: ({ shard, commits }, occasion) =>
    occasion === 'pass' || (occasion === 'commit' && commits === null && uncheckedFiles(shard).length > 0),
  async *steps(table, deps) {
    const done = yield* repairLevels(table.shard, deps)
    if (done !== null && uncheckedFiles(table.shard).some(file => isCheckable(table.shard, file))) table.requestPass()
    return done
  },
}

/** The files of the shard that the `txn` action does not cover, oldest first. The table must have been loaded. */
export function uncheckedFiles(shard: RewrittenShard): TableFile[] {
  const { snapshot } = shard.table
  if (valueFieldsOf(snapshot.metadata).every(({ type }) => typeof type === 'string')) return []
  const checkedMs = snapshot.txn(appIdOf(shard)) ?? -1
  return Array.from(snapshot.allFiles())
    .filter(file => file.hasUncheckedLevels && file.modifiedMs > checkedMs && isOwnDataFile(file.key) && isOfShard(shard, file))
    .sort((a, b) => a.modifiedMs - b.modifiedMs)
}

function isCheckable({ table }: RewrittenShard, file: TableFile): boolean {
  return !checked.has(file) && damageOf(table, file) === undefined
}

/**
 * Checks some of `uncheckedFiles`. Returns null if there are none, or if another writer came first. Throws StoreError, FileGoneError, and an
 * Error if a rewritten file differs from the original, which then stays.
 */
async function* repairLevels(
  shard: RewrittenShard,
  deps: MaintenanceDependencies,
): JobSteps<{ readonly checked: number; readonly files: number } | null> {
  const done = { checked: 0, files: 0 }
  let bytes = 0
  const message = 'a file of an earlier release cannot be checked; DuckDB and Polars may read NULL for some of its structs'
  const files = uncheckedFiles(shard)
  for (const file of files.filter(one => isCheckable(shard, one))) {
    if (bytes >= passLimits.bytes || done.checked >= passLimits.files) break
    let isDamaged = false
    const unfit = ({ path }: TableFile, err: Error): void => {
      isDamaged = err instanceof DamagedFileError
      deps.observer.warn(shard.name, message, { path, err })
    }
    const outcome = yield { rewrites: [{ files: [file], rows: { kind: 'all' }, isNeeded: hasOtherLevels }], unfit }
    if (!outcome.isDone || shard.scope.isClosed) return null
    if (!isDamaged) checked.add(file)
    done.files += outcome.files
    done.checked++
    bytes += file.objectBytes
  }
  const uncheckedMs = files.find(file => !checked.has(file))?.modifiedMs ?? Infinity
  const to = files.findLast(file => file.modifiedMs < uncheckedMs)?.modifiedMs
  const from = shard.table.snapshot.txn(appIdOf(shard)) ?? null
  if (to !== undefined && !(yield { txns: [{ appId: appIdOf(shard), from, to }] }).isDone) return null
  return done.checked === 0 ? null : done
}

function appIdOf({ topicId, partitions }: RewrittenShard): string {
  return levelsAppId(topicId, partitions.first)
}

function hasOtherLevels(successors: readonly WrittenFile[]): boolean {
  return successors.some(({ hasRaisedLevels }) => hasRaisedLevels === true)
}
