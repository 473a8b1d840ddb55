/**
 * Compaction by key (`cleanup.policy=compact`). It does to the files of a table what Kafka's LogCleaner does to segments. A round finds the
 * tombstones that may leave (`tombstones.ts`), and then runs a pass over each partition that is due (`cleaning-pass.ts`).
 *
 * Offsets never change, and rows that are not flushed yet are not considered.
 */
import { cleanAppId, restoredAppId } from '../../delta/app-ids.ts'
import type { CheckpointEngine } from '../../delta/checkpoint-engine.ts'
import { mergedBytesMax } from '../../delta/file-weight.ts'
import { isMergeable } from '../../delta/merge-plan.ts'
import { isAppendOnly } from '../../delta/schema.ts'
import { dataFileKey } from '../../delta/snapshot.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { DeltaTable } from '../../delta/table.ts'
import type { RetentionRule } from '../../retention-rule.ts'
import type { ParquetCodec } from '../../parquet/parquet-codec.ts'
import type { TopicLogConfig } from '../../partition/types.ts'
import { isOwnDataFile } from '../../paths.ts'
import { separate } from '../arrangement.ts'
import { awaitedRows, noAwaitedRows } from '../awaited-rows.ts'
import type { AwaitedRows } from '../awaited-rows.ts'
import { filesWithOldTombstones, planCleaning } from '../cleanable.ts'
import type { CleaningPlan } from '../cleanable.ts'
import { CleaningPass, passBytesOf, skippedUpTo } from '../cleaning-pass.ts'
import type { CompactedLog, KeyCompactionResult, PassDependencies } from '../cleaning-pass.ts'
import type { MaintainedShard, MaintenanceDependencies, MaintenanceJob } from '../job.ts'
import { damageOf } from '../rewriter/damaged-files.ts'
import { pause } from '../rewriter/step.ts'
import type { RewriterOptions, JobSteps } from '../rewriter/step.ts'
import { failureOf } from '../rewriter/unfit-files.ts'
import type { RewrittenShard } from '../rewriting.ts'
import { clearTombstones, isResting, noClearance, noteAttempt } from '../tombstones.ts'
import { locateRows } from './locate-rows.ts'

export interface CompactedShard extends RewrittenShard {
  readonly config: Pick<TopicLogConfig, keyof RetentionRule | 'segment'>
  readonly logs: readonly CompactedLog[]
}

export interface KeyCompactionDependencies extends PassDependencies, Pick<MaintenanceDependencies, 'reservePassBytes'> {
  readonly parquet: PassDependencies['parquet'] & Pick<ParquetCodec, 'searchTombstones'>
  readonly checkpoints: CheckpointEngine
  readonly options: RewriterOptions & { readonly keyBytesMax: number }
  /** Called if the round ends before the last partition. */
  readonly interrupted?: () => void
}

/** After this long, a round ends as soon as its current pass does, so that the table's other jobs can run. */
const ROUND_MS = 30_000

/** For each table, the index in `logs` at which its next round begins. */
const nextLogs = new WeakMap<DeltaTable, number>()

export const keyCompactionJob: MaintenanceJob = {
  name: 'compaction by key',
  isDue: ({ shard }, occasion) => occasion === 'pass' && shard.config.compaction !== undefined,
  async *steps(table, deps) {
    const { shard } = table
    const { keyBytesMax } = deps.options
    if (keyBytesMax === undefined) return null
    const skipped = new Set<string>()
    const done = yield* compactByKey(shard, {
      ...deps,
      options: { ...deps.options, keyBytesMax },
      interrupted: () => table.requestPass(),
      skipped: ({ path }) => skipped.add(path),
    })
    const [example] = skipped
    const message = 'compaction by key cannot rewrite files of another program; their rows and all tombstones stay'
    if (example !== undefined)
      deps.observer.warn(shard.name, message, { files: skipped.size, example, advice: 'Rewrite the files with that program.' })
    return done
  },
}

/** Whether any partition of the topic is due for a pass. Needs no request to the store. */
export function isCleaningDue(shard: CompactedShard, nowMs: number): boolean {
  const view = { awaited: noAwaitedRows, withTombstones: !restsFromTombstones(shard, nowMs) }
  return shard.table.isLoaded && shard.logs.some(log => planOf(shard, log, view, nowMs) !== null)
}

/** Like `isCleaningDue`, for the periodic check. Loads the table first, since no commit may have done so yet. Never rejects. */
export async function hasBecomeDirty(shard: MaintainedShard, deps: MaintenanceDependencies): Promise<boolean> {
  if (deps.options.keyBytesMax === undefined || shard.config.compaction === undefined) return false
  if (!shard.logs.some(log => log.flushedOffset > 0)) return false
  const isDirty = async (): Promise<boolean> => {
    await shard.ensureTable()
    await locateRows(shard, deps)
    return isCleaningDue(shard, deps.env.clock.now())
  }
  return (await shard.scope.attempt(isDirty, error => deps.observer.failed(shard.name, keyCompactionJob.name, error))) === true
}

/**
 * Runs one pass over each partition that is due. Returns null if no file was rewritten. A pass that fails does not prevent the others;
 * afterwards its error is thrown (StoreError, or an error of the Parquet workers).
 */
export async function* compactByKey(shard: CompactedShard, deps: KeyCompactionDependencies): JobSteps<KeyCompactionResult | null> {
  yield* noteRestore(shard)
  yield pause
  if (!isCleaningDue(shard, deps.env.clock.now())) return null
  const { snapshot } = shard.table
  const bytes = shard.logs.reduce((most, log) => Math.max(most, passBytesOf(snapshot.files(log.partition), deps.options.keyBytesMax)), 0)
  const memory = deps.reservePassBytes?.(bytes)
  try {
    yield { until: memory?.granted ?? null }
    return yield* round(shard, deps)
  } finally {
    memory?.release()
  }
}

async function* round(shard: CompactedShard, deps: KeyCompactionDependencies): JobSteps<KeyCompactionResult | null> {
  const { clock } = deps.env
  const { table, logs } = shard
  const done = { files: 0, rowsDropped: 0 }
  const failures: unknown[] = []
  const awaited = await awaitedRows(shard, deps)
  yield pause
  const due = dueTombstones(shard, awaited, clock.now())
  let clearance = noClearance
  try {
    const intact = due.filter(file => damageOf(table, file) === undefined)
    clearance = yield* clearTombstones(shard, intact, deps)
  } catch (error) {
    failures.push(error)
  }
  const view = { awaited, withTombstones: clearance.files.size > 0 }
  // A round that drops tombstones has no time limit, because the next round would have to repeat the search for them.
  const endMs = view.withTombstones ? Infinity : clock.monotonic() + ROUND_MS
  const first = nextLogs.get(table) ?? 0
  nextLogs.delete(table)
  for (const log of [...logs.slice(first), ...logs.slice(0, first)]) {
    if (planOf(shard, log, view, clock.now()) === null) continue
    if (clock.monotonic() > endMs) {
      nextLogs.set(table, logs.indexOf(log))
      if (failures.length === 0) deps.interrupted?.()
      break
    }
    yield pause
    try {
      const plan = yield* separatedPlan(shard, log, view, deps)
      if (plan === null) continue
      const pass = yield* new CleaningPass(shard, { log, plan, clearance, appId: appIdOf(shard, log) }, deps).run()
      done.files += pass.files
      done.rowsDropped += pass.rowsDropped
    } catch (error) {
      failures.push(error)
    }
  }
  noteAttempt(table, due, clock.now())
  if (failures.length > 0) throw failures[0]
  return done.files === 0 ? null : done
}

/** Plans a pass. First splits shared and oversized files, so that the partition has files of its own that each fit into memory. */
async function* separatedPlan(
  shard: CompactedShard,
  log: CompactedLog,
  view: View,
  { env, options }: KeyCompactionDependencies,
): JobSteps<CleaningPlan | null> {
  const plan = planOf(shard, log, view, env.clock.now())
  const isLarge = (file: TableFile): boolean =>
    file.objectBytes > (isOwnDataFile(file.key) ? mergedBytesMax : (options.wholeBytesMax ?? mergedBytesMax))
  const joined = plan?.files.filter(file => file.isShared || isLarge(file)) ?? []
  if (joined.length === 0) return plan
  yield* separate(shard, joined)
  yield pause
  return withoutShared(shard, planOf(shard, log, view, env.clock.now()), new Set(joined))
}

/**
 * Returns the app id of the `txn` action with the clean offset of a partition, below which no two rows have the same key. A RESTORE brings
 * back superseded rows below that offset, which would outlive the tombstones of their keys. A `txn` version never moves back, so each
 * RESTORE begins a new app id.
 */
function appIdOf({ topicId: id, table: { snapshot } }: CompactedShard, { partition }: CompactedLog): string {
  return cleanAppId(id, partition, Math.max(snapshot.foreign.restoredAt, snapshot.txn(restoredAppId(id)) ?? 0))
}

/** Commits the version of the last RESTORE, which a checkpoint would hide. */
async function* noteRestore({ topicId, table }: CompactedShard): JobSteps<void> {
  const appId = restoredAppId(topicId)
  const step = { appId, from: table.snapshot.txn(appId) ?? null, to: table.snapshot.foreign.restoredAt }
  if (step.to > (step.from ?? 0)) yield { txns: [step] }
}

function restsFromTombstones({ table, config }: CompactedShard, nowMs: number): boolean {
  return isResting(table, config.compaction?.deleteRetentionMs ?? 0, nowMs)
}

/** Returns the files with tombstones whose retention is over. */
function dueTombstones(shard: CompactedShard, awaited: AwaitedRows, nowMs: number): TableFile[] {
  if (restsFromTombstones(shard, nowMs)) return []
  const plans = shard.logs.flatMap(log => planOf(shard, log, { awaited, withTombstones: true }, nowMs) ?? [])
  // A shared file is handled after it has been split by partition.
  return plans.flatMap(filesWithOldTombstones).filter(file => !file.isShared)
}

/** What the plans of all partitions have in common. */
interface View {
  readonly awaited: AwaitedRows
  /** Whether tombstones may be dropped. */
  readonly withTombstones: boolean
}

function planOf(shard: CompactedShard, log: CompactedLog, { awaited, withTombstones }: View, nowMs: number): CleaningPlan | null {
  const { table } = shard
  const { compaction, segment } = shard.config
  if (compaction === undefined || log.flushedOffset === 0 || table.suspended !== null || isAppendOnly(table.snapshot.metadata)) return null
  // Another writer's commit that has put rows into the table a second time could no longer be reverted after a rewrite.
  if (table.snapshot.repeating().length > 0) return null
  const { logStartOffset, flushedOffset } = log
  const cleanOffset = table.snapshot.txn(appIdOf(shard, log)) ?? 0
  const files = table.snapshot.files(log.partition)
  const cleanedOffset = files.reduce((end, file) => Math.max(end, skippedUpTo(table, file) ?? 0), cleanOffset)
  const config = cleanedOffset > cleanOffset || !withTombstones ? { ...compaction, deleteRetentionMs: Infinity } : compaction
  const plan = planCleaning(
    { files, cleanedOffset, logStartOffset, flushedOffset, awaitedOffset: awaited(log.partition) },
    config,
    segment,
    nowMs,
  )
  // Files of a shallow clone cannot be read.
  return plan === null || plan.files.some(file => dataFileKey(table.location, file) === null) ? null : plan
}

/** Ends the plan before shared files that the next pass can separate: our own, and those that other writers committed after `tried`. */
function withoutShared(shard: CompactedShard, plan: CleaningPlan | null, tried: ReadonlySet<TableFile>): CleaningPlan | null {
  const isSeparable = (file: TableFile): boolean =>
    (isMergeable(file) || !tried.has(file)) && failureOf(shard.table, file, 'all') === undefined
  const shared = plan?.files.filter(file => file.isShared && isSeparable(file)) ?? []
  if (plan === null || shared.length === 0) return plan
  const endOffset = Math.min(plan.endOffset, ...shared.map(file => file.first))
  return endOffset <= plan.fromOffset ? null : { ...plan, endOffset, files: plan.files.filter(file => file.first < endOffset) }
}
