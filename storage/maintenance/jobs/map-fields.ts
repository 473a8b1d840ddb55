/**
 * Rewrites older files to add the fields that structs inside a map have gained since. Readers take NULL for a field that a file lacks, but
 * delta-rs 1.6 cannot do so inside a map: its queries, UPDATE, DELETE and OPTIMIZE fail for the whole table.
 *
 * A `txn` action records the number of leaf columns in such maps for which all files of a shard were checked. Columns are dropped only by a
 * swap, which begins a new count.
 */
import { mapsAppId } from '../../delta/app-ids.ts'
import { isLasting } from '../../delta/locate-files.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import { typingOf } from '../../delta/typing.ts'
import { valueFieldsOf } from '../../delta/value-columns.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import type { MapLeaf } from '../../parquet/map-leaves.ts'
import { isRepeatedStep, mapStep } from '../../values/repeats.ts'
import type { ColumnPath, ValueField } from '../../values/value-fields.ts'
import { passLimits } from '../job.ts'
import type { MaintainedTable, MaintenanceDependencies, MaintenanceJob } from '../job.ts'
import { tell } from '../notices.ts'
import { damageOf, namingDamage } from '../rewriter/damaged-files.ts'
import { nothingDone, pause } from '../rewriter/step.ts'
import type { StepOutcome, JobSteps } from '../rewriter/step.ts'
import { rangesOf } from '../rewriting.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { isOfShard } from '../shard-files.ts'

const BREAKS = 'so delta-rs 1.6 queries and jobs fail with "Cannot cast column"'

/** Progress of a job that spans several maintenance passes: the keys of the files that were checked for this number of leaves. */
const passes = new WeakMap<MaintainedTable, { readonly leaves: number; readonly checked: Set<string> }>()
const leavesByColumns = new WeakMap<readonly ValueField[], readonly MapLeaf[]>()

export const mapFieldsJob: MaintenanceJob = {
  name: 'fields of maps',
  isDue(table, occasion) {
    const { shard } = table
    if (!isUnchecked(shard)) return false
    // `passes` still has the entry of a job that has failed or passed over a damaged file, so such a job is not repeated after each commit.
    return occasion !== 'commit' || passes.get(table)?.leaves !== leavesOf(shard).length
  },
  async *steps(table, deps) {
    const { shard } = table
    const leaves = leavesOf(shard)
    if (passes.get(table)?.leaves !== leaves.length) passes.set(table, { leaves: leaves.length, checked: new Set() })
    const { checked } = passes.get(table)!
    for (const key of checked) if (shard.table.snapshot.fileByKey(key) === undefined) checked.delete(key)
    const isDamaged = (file: TableFile): boolean => damageOf(shard.table, file) !== undefined
    const done = { checked: 0, files: 0, bytes: 0 }
    const files = Array.from(shard.table.snapshot.allFiles()).filter(file => !checked.has(file.key) && isOfShard(shard, file))
    for (const file of files) {
      if (isDamaged(file)) continue
      if (done.bytes >= passLimits.bytes || done.checked >= passLimits.files) {
        table.requestPass()
        return done
      }
      if (shard.scope.isClosed || !shard.table.snapshot.hasFile(file.path)) return null
      const outcome = yield* complete(shard, file, leaves, deps)
      if (outcome === null) continue
      if (!outcome.isDone) return null
      if (outcome.files > 0) {
        done.files++
        done.bytes += file.objectBytes
      }
      checked.add(file.key)
      done.checked++
    }
    if (shard.scope.isClosed) return null
    const damaged = files.find(file => !checked.has(file.key))
    if (damaged !== undefined) {
      const text = `the damaged file ${damaged.path} may lack a new map field, ${BREAKS}; restore or remove it`
      tell(shard.table, 'maps', { severity: 'warning', text }, () => isUnchecked(shard) && isDamaged(damaged))
      return done.files === 0 ? null : done
    }
    const step = { appId: appIdOf(shard), from: shard.table.snapshot.txn(appIdOf(shard)) ?? null, to: leaves.length }
    if (!(yield { txns: [step] }).isDone) return null
    passes.delete(table)
    return done
  },
}

/** Whether the maps have leaves that some files may lack. */
function isUnchecked(shard: RewrittenShard): boolean {
  const leaves = shard.table.isLoaded ? leavesOf(shard).length : 0
  return leaves > 0 && leaves > (shard.table.snapshot.txn(appIdOf(shard)) ?? 0)
}

function appIdOf({ topicId, partitions, table }: RewrittenShard): string {
  return mapsAppId(topicId, partitions.first, typingOf(table.snapshot.metadata)?.epoch ?? 0)
}

/** The leaves of the table that are in a struct inside a map. */
function leavesOf({ table }: RewrittenShard): readonly MapLeaf[] {
  const columns = valueFieldsOf(table.snapshot.metadata)
  if (!leavesByColumns.has(columns)) leavesByColumns.set(columns, leavesBelow(columns, [], false))
  return leavesByColumns.get(columns)!
}

function leavesBelow(fields: readonly ValueField[], parent: ColumnPath, isInStruct: boolean): MapLeaf[] {
  return fields.flatMap(({ name, type }) => {
    const path = [...parent, name]
    const counts = isInStruct || (parent.includes(mapStep) && !isRepeatedStep(name) && !isRepeatedStep(parent.at(-1)!))
    if (typeof type !== 'string') return leavesBelow(type, path, counts)
    return counts && type !== 'other' ? [{ type, path }] : []
  })
}

/** Rewrites a file with all leaves of its maps, unless it has them already or cannot be rewritten. Returns null if it is damaged. */
async function* complete(
  shard: RewrittenShard,
  file: TableFile,
  mapLeaves: readonly MapLeaf[],
  deps: MaintenanceDependencies,
): JobSteps<StepOutcome | null> {
  try {
    const lacksLeaves = deps.parquet.lacksLeaves({ file: rangesOf(shard.table, file, deps.store), mapLeaves })
    if (!(await namingDamage(shard, [file], deps, lacksLeaves))) return yield pause
    const text = `some data files do not have a newly added map field yet, ${BREAKS}; wait until Bayou has rewritten them`
    tell(shard.table, 'maps', { severity: 'info', text }, () => isUnchecked(shard))
    return yield { rewrites: [{ files: [file], rows: { kind: 'completed', mapLeaves } }] }
  } catch (err) {
    if (!isLasting(err) && !(err instanceof DamagedFileError)) throw err
    deps.observer.warn(shard.name, 'a file cannot get the new fields of a map; queries of delta-rs may fail', {
      path: file.path,
      err,
      advice: 'Rewrite it with Spark, or use another reader.',
    })
    if (err instanceof DamagedFileError) return null
    const text = `a new map field cannot be added to the file ${file.path}, ${BREAKS}; rewrite it with Spark, or use another reader`
    tell(shard.table, 'map of a file', { severity: 'warning', text }, () => shard.table.snapshot.hasFile(file.path))
    return nothingDone
  }
}
