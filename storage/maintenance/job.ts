/** The interface of a table maintenance job, and its dependencies. The jobs are in `jobs/`, and `table-maintenance.ts` lists them. */
import type { CheckpointEngine } from '../delta/checkpoint-engine.ts'
import type { TableUpkeep } from '../delta/upkeep.ts'
import type { WindowOptions } from '../delta/window-rule.ts'
import type { TypedEncoding } from '../flush/typed-encoding.ts'
import type { RetentionRule } from '../retention-rule.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { StoredPartitionLog } from '../partition/log.ts'
import type { TopicLogConfig } from '../partition/types.ts'
import type { Claim } from '../tasks/allowance.ts'
import type { TurnTaker } from './bulk-turns.ts'
import type { RewriterOptions, JobSteps } from './rewriter/step.ts'
import type { RewritingDependencies, RewrittenShard } from './rewriting.ts'
import type { BudgetLimits, MaintenanceBudget } from './scheduler.ts'

export type MaintenanceJob = OneStepJob | RewritingJob

interface Job {
  /** The label in logs and metrics. */
  readonly name: string
  /** Makes no request to the store. The table may not be loaded yet, unless the occasion is `pass`. */
  isDue(table: MaintainedTable, occasion: Occasion): boolean
}

interface OneStepJob extends Job {
  /**
   * Returns what was done, or null if there was nothing to do. If a job throws, the error is reported and the maintenance pass continues.
   */
  run(table: MaintainedTable, deps: MaintenanceDependencies): Promise<object | null>
}

interface RewritingJob extends Job {
  /**
   * Like `run`, for a job that changes the table: it yields each step to the rewriter. Other jobs may change the table between two steps.
   */
  steps(table: MaintainedTable, deps: MaintenanceDependencies): JobSteps<object | null>
}

/** Limits per maintenance pass for a job that goes through all files, so that the table's other jobs can run too. */
export const passLimits = { bytes: 256 * 1024 * 1024, files: 256 } as const

/**
 * When `isDue` is called. A job that is due after a `commit` of ours, or at the check of each `minute`, triggers a maintenance pass over
 * the table. The `pass` then runs the jobs that are due.
 */
export type Occasion = 'commit' | 'minute' | 'pass'

/** The state of a table that the jobs keep between maintenance passes. */
export interface MaintainedTable extends TurnTaker {
  readonly shard: MaintainedShard
  readonly upkeep: TableUpkeep
  /** Number of our commits since the last maintenance pass; null before the first pass. */
  readonly commits: number | null
  /** Version of the newest commit with repeated rows, as of the last maintenance pass. */
  repeatedAt: number
  /** Set while the table's folder is being searched for orphaned files; `after` is where the search continues, null at its beginning. */
  sweep: { readonly after: string | null } | null
  /** Rows below a log start may be in the table. */
  isTrimDue: boolean
  /** A client has deleted some of them, so they do not wait for the other rows of their files to expire. */
  isTrimRequested: boolean
  /** Monotonic time of our last commit; null once the table has gone quiet and was merged for that reason. */
  committedAtMs: number | null
  /** `left`: a merge was postponed in favour of clients, or the store has failed. `due`: the next maintenance pass merges in any case. */
  merges: 'done' | 'left' | 'due'
  /** The table is quiet and merged, and its log has not been given a last checkpoint. */
  awaitsCheckpoint: boolean
  /** Monotonic time from which the next clean-up of the log may run. */
  cleanUpAtMs: number
  /** The last clean-up of the log was this shard's task, not another's, and the vacuum that follows each such clean-up has not run yet. */
  awaitsVacuum: boolean
  /** Whether the check of each minute has occurred since the previous maintenance pass began. */
  readonly isMinutePass: boolean
  /** Monotonic time. */
  readonly nowMs: number
  /** Requests another maintenance pass after this one. */
  requestPass(): void
  /** While a job is behind, the lag of maintenance counts from `sinceMs` (by default, when it fell behind), also between its steps. */
  setBehind(job: MaintenanceJob, isBehind: boolean, sinceMs?: number): void
  behindSinceMs(job: MaintenanceJob): number | null
  isBehind(job: MaintenanceJob): boolean
}

export interface MaintainedShard extends RewrittenShard {
  readonly logs: readonly MaintainedLog[]
  readonly config: Pick<
    TopicLogConfig,
    | keyof RetentionRule
    | 'isMirror'
    | 'isInternal'
    | 'segment'
    | 'fileDeleteDelayMs'
    | 'logKeptMs'
    | 'values'
    | 'backfillBytesMax'
    | 'validation'
    | 'pollIntervalMs'
  >
  readonly encoding: TypedEncoding
  readonly backfill: MaintainedBackfill
  /** Reads the table unless it was read before. Throws StoreError or DeltaError. */
  ensureTable(): Promise<void>
}

/**
 * What the jobs need of a table's backfill (`backfill/backfill.ts`). `state` is `more` if `advance` can continue at once, `later` if it
 * waits for something such as the registry, and undefined before its first call. `isDue`: there may be work even without a flush.
 * `isSmall`: so little is left that a reader would wait for it.
 */
export interface MaintainedBackfill {
  readonly state: 'done' | 'more' | 'later' | undefined
  readonly isDue: boolean
  readonly isSmall: boolean
  advance(): Promise<object | null>
}

export type MaintainedLog = Pick<
  StoredPartitionLog,
  'partition' | 'logStartOffset' | 'flushedOffset' | 'highWatermark' | 'unflushedBytes' | 'forgetFlushed' | 'offsetForTimestamp'
>

export interface TableMaintenanceOptions extends BudgetLimits, RewriterOptions {
  /** Whether small files are merged. */
  readonly mergesFiles: boolean
  readonly logRetentionMs: number
  readonly deletedFileRetentionMs: number
  /** If absent, tables keep nothing for streaming readers. */
  readonly window?: WindowOptions | undefined
  /** How often each table is searched for data files that nothing refers to. If absent, never. */
  readonly sweepEveryMs?: number
}

export interface MaintenanceObserver {
  done(topic: string, job: string, fields: Readonly<Record<string, unknown>>): void
  failed(topic: string, job: string, cause: unknown): void
  /** Reports a problem in the table that does not stop the job. */
  warn(topic: string, message: string, fields: Readonly<Record<string, unknown>>): void
}

export interface MaintenanceDependencies extends RewritingDependencies {
  readonly parquet: Pick<
    ParquetCodec,
    | 'offsetRange'
    | 'filledLeaves'
    | 'findRows'
    | 'listErased'
    | 'findHidden'
    | 'lacksLeaves'
    | 'mergeByOffset'
    | 'mergeShared'
    | 'mergeBulk'
    | 'collectKeys'
    | 'countSuperseded'
    | 'searchTombstones'
    | 'mergeByKey'
    | 'backfill'
    | 'planColumns'
    | 'verify'
  >
  readonly checkpoints: CheckpointEngine
  readonly options: TableMaintenanceOptions
  readonly observer: MaintenanceObserver
  readonly budget: MaintenanceBudget
  /** Claims memory that a job keeps from one step to the next. Absent outside of the steps of the scheduler. */
  readonly reservePassBytes?: (bytes: number) => Claim
}
