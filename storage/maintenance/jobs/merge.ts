/**
 * Merges small data files. Once the table has gone quiet, it runs every merge that is worthwhile. `delta/bulk-plan.ts` and
 * `delta/merge-plan.ts` choose the files.
 */
import { deadlineOf } from '../../delta/bulk-plan.ts'
import type { BulkPlan } from '../../delta/bulk-plan.ts'
import { planArrangement, planMerge, planOf, quietTable } from '../../delta/merge-plan.ts'
import type { MergePlan, MergePlanOptions } from '../../delta/merge-plan.ts'
import { isClosing } from '../../delta/typing.ts'
import { StoreError, isTooLarge } from '../../objects/object-store.ts'
import { DamagedFileError } from '../../parquet/errors.ts'
import { TimeSlice } from '../../tasks/time-slices.ts'
import { mergeOf, splitByShard } from '../arrangement.ts'
import { BulkMerges } from '../bulk-merges.ts'
import type { MaintainedTable, MaintenanceDependencies, MaintenanceJob } from '../job.ts'
import { damageOf } from '../rewriter/damaged-files.ts'
import type { JobSteps } from '../rewriter/step.ts'
import { newestModifiedMs } from '../rewriting.ts'
import { smallFilesOf } from '../shard-files.ts'

/** A table is quiet after this long without a commit of ours, if no records wait for a flush. */
const QUIET_MS = 2 * 60_000
/** Maximum merges per partition and maintenance pass, so that other jobs can run too. */
const MERGES_PER_PASS = 8
/** Nor does a further one begin after this time, which includes waits for other tables. */
const MS_PER_PASS = 20_000
/** Merges that are due for longer no longer give way to clients, or they would never catch up. */
const POSTPONED_MS_MAX = 60_000
/** A merge counts as large if it has at least this fraction of the target size. Large merges may be postponed in favour of clients. */
const LARGE_MERGE_SHARE = 1 / 4
/** Lower bound of `segment.ms` for merging: a shorter span would leave countless small files. */
const MERGED_SPAN_MS_MIN = 60_000

const bulkMerges = new WeakMap<MaintainedTable, BulkMerges>()

export const mergeJob: MaintenanceJob = {
  name: 'compaction',
  isDue: (table, occasion) => occasion === 'pass' || (occasion === 'minute' && (table.merges === 'due' || hasGoneQuiet(table))),
  async *steps(table, deps) {
    if (isClosing(table.shard.table.snapshot.metadata, deps.env.clock.now())) return null
    const { committedAtMs } = table
    const isQuiet = hasGoneQuiet(table)
    if (isQuiet) {
      table.committedAtMs = null
      table.awaitsCheckpoint = true
    }
    try {
      const done = deps.options.mergesFiles ? yield* merge(table, isQuiet, deps) : null
      // The table stays quiet for the pass that does the rest.
      if (table.isBehind(mergeJob)) table.committedAtMs ??= committedAtMs
      return done
    } catch (error) {
      if (isTooLarge(error)) deps.budget.mergedBytes /= 2
      if (error instanceof DamagedFileError) {
        // The next pass merges the other files.
        table.committedAtMs ??= committedAtMs
        table.requestPass()
      }
      // Keep the merge pending, because there may be no further commit to make it due again.
      if (isTooLarge(error) || (error instanceof StoreError && error.retriable)) {
        table.committedAtMs ??= committedAtMs
        table.merges = 'left'
      }
      throw error
    }
  },
}

function hasGoneQuiet({ shard, committedAtMs, nowMs }: MaintainedTable): boolean {
  if (committedAtMs === null || !shard.table.isLoaded || nowMs - committedAtMs < QUIET_MS) return false
  return shard.logs.every(log => log.flushedOffset >= log.highWatermark)
}

async function* merge(table: MaintainedTable, isQuiet: boolean, deps: MaintenanceDependencies): JobSteps<object | null> {
  const { shard } = table
  const { env, budget } = deps
  const limits = {
    ...(isQuiet && quietTable),
    targetBytes: Math.min(shard.config.segment.bytes, budget.mergedBytes),
    spanMs: Math.max(shard.config.segment.ms, MERGED_SPAN_MS_MIN),
  }
  const behindSinceMs = Math.min(table.behindSinceMs(mergeJob) ?? Infinity, table.nowMs)
  const isDue = isQuiet || table.merges === 'due' || table.nowMs - behindSinceMs > POSTPONED_MS_MAX
  table.merges = 'done'
  if (!bulkMerges.has(table)) bulkMerges.set(table, new BulkMerges(shard, deps))
  const bulk = bulkMerges.get(table)!
  const done = { files: 0, bytes: 0 }
  /** The merges that are not done, with the Unix time from which they are late. */
  const left = new Map<MergePlan, number>()
  const count = ({ files, bytes }: MergePlan): void => {
    done.files += files.length
    done.bytes += bytes
  }

  /** Runs the merges that `next` plans, up to the limit of a pass. */
  async function* series<Plan extends MergePlan>(next: () => Plan | null, run: (plan: Plan) => JobSteps<boolean>): JobSteps<void> {
    const endMs = table.nowMs + MS_PER_PASS
    for (let merges = 0, plan = next(); plan !== null; merges++, plan = next()) {
      left.set(plan, newestModifiedMs(plan.files))
      if (!isDue && plan.bytes >= limits.targetBytes * LARGE_MERGE_SHARE && budget.givesWay(table.nowMs))
        return void (table.merges = 'left')
      if (merges === MERGES_PER_PASS || table.nowMs > endMs) return table.requestPass()
      const isMerged = yield* run(plan)
      left.delete(plan)
      if (!isMerged) return
      count(plan)
    }
  }

  /** Leaves a bulk merge for a later pass if other tables come first. */
  function inTurn(plan: MergePlan | undefined): MergePlan | null {
    if (plan === undefined || budget.bulkTurns.take(table, deadlineOf(plan))) return plan ?? null
    left.set(plan, deadlineOf(plan))
    return null
  }

  let hasFailed = true
  try {
    if (shard.isSplit) count(planOf(yield* splitByShard(shard)))
    const planBulk = (): BulkPlan => bulk.plan({ spanMs: limits.spanMs, isQuiet })
    yield* series(
      () => inTurn(planBulk().due[0]),
      plan => bulk.run(plan),
    )
    budget.bulkTurns.end(table)
    const ordinary = (): MergePlanOptions => {
      const { isReserved } = planBulk()
      return { ...limits, isReserved: file => isReserved(file) || damageOf(shard.table, file) !== undefined }
    }
    yield* series(() => planArrangement(shard.table.snapshot, ordinary(), smallFilesOf(shard).shared), inMemory)
    const [options, timeSlice] = [ordinary(), new TimeSlice(env.clock)]
    for (const partition of smallFilesOf(shard).partitions) {
      if (timeSlice.isOver) await timeSlice.next()
      yield* series(() => planMerge(shard.table.snapshot, partition, options), inMemory)
    }
    hasFailed = false
  } finally {
    budget.bulkTurns.end(table)
    // No merge is late since before the last pass that left none.
    const ageMs = env.clock.now() - left.values().reduce((first, ms) => Math.min(first, ms), Infinity)
    // The plan of a merge that keeps failing takes in each new file, so its age says nothing.
    table.setBehind(mergeJob, left.size > 0, hasFailed ? behindSinceMs : Math.max(behindSinceMs, table.nowMs - ageMs))
  }
  return done.files === 0 ? null : done
}

async function* inMemory({ files, blockPartitions }: MergePlan & { readonly blockPartitions?: number }): JobSteps<boolean> {
  return (yield mergeOf(files, blockPartitions)).isDone
}
