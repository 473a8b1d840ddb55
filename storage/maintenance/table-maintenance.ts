/**
 * Runs the jobs that keep the table of a topic small and readable while it is written. A maintenance pass runs all jobs that are due, step
 * by step (`scheduler.ts`). Passes are triggered by our own commits and by the periodic checks of the engine. A deletion does not wait for
 * the end of a pass.
 */
import { TableUpkeep } from '../delta/upkeep.ts'
import { parquetJobs } from '../parquet/parquet-jobs.ts'
import type { JobName } from '../parquet/parquet-jobs.ts'
import { Serial } from '../tasks/serial.ts'
import type { MaintainedShard, MaintainedTable, MaintenanceDependencies, MaintenanceJob } from './job.ts'
import { checkpointJob } from './jobs/checkpoint.ts'
import { FIRST_CLEAN_UP_MS, logCleanUpJob, vacuumJob } from './jobs/clean-up.ts'
import { damagedFilesJob } from './jobs/damaged-files.ts'
import { keyCompactionJob } from './jobs/key-compaction.ts'
import { locateRowsJob } from './jobs/locate-rows.ts'
import { deletionJob } from './jobs/log-start-deletion.ts'
import { mapFieldsJob } from './jobs/map-fields.ts'
import { mergeJob } from './jobs/merge.ts'
import { repeatedRowsJob } from './jobs/repeated-rows.ts'
import { backfillJob } from './jobs/backfill.ts'
import { sweepJob } from './jobs/sweep.ts'
import { keepingOf } from './keeping.ts'
import { misleveledFilesJob } from './old-formats/misleveled-files.ts'
import { misstatedFilesJob } from './old-formats/misstated-files.ts'
import { runSteps } from './rewriter/rewriter.ts'
import type { JobSteps } from './rewriter/step.ts'
import { TableScheduler } from './scheduler.ts'

/** Deletion, and the repairs that it needs. They run first in each maintenance pass, and also between the steps of the other jobs. */
const firstJobs: readonly MaintenanceJob[] = [repeatedRowsJob, locateRowsJob, deletionJob]
/** The other jobs, in the order in which a maintenance pass runs them. */
const laterJobs: readonly MaintenanceJob[] = [
  damagedFilesJob,
  misstatedFilesJob,
  misleveledFilesJob,
  sweepJob,
  keyCompactionJob,
  backfillJob,
  mergeJob,
  mapFieldsJob,
  checkpointJob,
  logCleanUpJob,
  vacuumJob,
]
const jobs = [...firstJobs, ...laterJobs]

/** Number of our own commits after which a maintenance pass runs. */
const PASS_EVERY_COMMITS = 16

export class TableMaintenance implements MaintainedTable {
  readonly shard: MaintainedShard
  commits: number | null = null
  repeatedAt = -1
  sweep: MaintainedTable['sweep'] = null
  isTrimDue = false
  isTrimRequested = false
  committedAtMs: number | null = null
  merges: MaintainedTable['merges'] = 'done'
  awaitsCheckpoint = false
  cleanUpAtMs: number
  awaitsVacuum = false
  isMinutePass = false
  /** The dependencies for this table's steps. Their Parquet jobs wait for a thread of the budget. */
  readonly deps: MaintenanceDependencies
  readonly #scheduler: TableScheduler
  readonly #firstJobs = new Runs(() => this.#runAll(firstJobs))
  readonly #passes = new Runs(() => this.#pass())
  #upkeep: TableUpkeep | undefined
  #wasChecked = false
  #isDeletionQueued = false

  constructor(shard: MaintainedShard, deps: MaintenanceDependencies) {
    this.shard = shard
    this.#scheduler = new TableScheduler(deps.budget, deps.env.clock, shard)
    this.deps = withinBudget(deps, this.#scheduler)
    this.cleanUpAtMs = this.nowMs + FIRST_CLEAN_UP_MS
  }

  /** Recreated if the shard's table has changed, which happens if its folder turns out to be occupied. */
  get upkeep(): TableUpkeep {
    const { shard } = this
    if (this.#upkeep?.isOf(shard.table) === true) return this.#upkeep
    const { store, env, checkpoints, options, observer } = this.deps
    return (this.#upkeep = new TableUpkeep(store, env, shard.table, checkpoints, {
      onlySettled: true,
      shard: () => (shard.isSplit ? shard.shardIndex : null),
      logRetentionMs: keepingOf(options, shard.config).logRetentionMs,
      get deletedFileRetentionMs() {
        return keepingOf(options, shard.config).deletedFileRetentionMs
      },
      get window() {
        return keepingOf(options, shard.config).window
      },
      warn: (message, fields) => observer.warn(shard.name, message, fields),
    }))
  }

  get nowMs(): number {
    return this.deps.env.clock.monotonic()
  }

  /** To be called after each of our commits. Cheap. */
  committed(): void {
    const isDue = jobs.some(job => job.isDue(this, 'commit'))
    // At first all versions of the table count, because earlier leaders may have left before their maintenance pass.
    this.commits = this.commits === null ? this.shard.table.snapshot.version : this.commits + 1
    this.awaitsCheckpoint = false
    this.committedAtMs = this.nowMs
    if (isDue || this.commits >= PASS_EVERY_COMMITS) this.requestPass()
  }

  /**
   * To be called every minute, so that a table without new commits is maintained too. `mayBeginSweep` is true when it is this table's turn
   * for a sweep: the rare search of its folder for files that nothing refers to (`SweepSchedule`).
   */
  check(mayBeginSweep: boolean): void {
    if (mayBeginSweep && this.upkeep.mayHaveOrphans) this.sweep ??= { after: null }
    this.#wasChecked = true
    if (this.merges === 'left') this.merges = 'due'
    if (jobs.some(job => job.isDue(this, 'minute'))) this.requestPass()
  }

  /** To be called when a log start has moved. Rows below it leave the table soon; those that are not flushed yet, after their flush. */
  trim(isRequested = false): void {
    this.isTrimDue = true
    this.isTrimRequested ||= isRequested
    this.requestPass()
  }

  /** To be called after a take-over if the previous leader has committed recently, so that the table is merged once it goes quiet. */
  noticed(): void {
    this.committedAtMs = this.nowMs
  }

  /** Age of the oldest maintenance step of this table that is due and not done; 0 if there is none. */
  get lagMs(): number {
    return this.#scheduler.lagMs
  }

  /** Runs a step that a client waits for, ahead of the jobs' steps. Settles as the task does. */
  urgentStep<T>(task: () => Promise<T>): Promise<T> {
    return this.#scheduler.urgently(() => this.#scheduler.step(task))
  }

  /** As `urgentStep`, for all steps of a job. */
  urgentSteps<T>(steps: JobSteps<T>): Promise<T> {
    return this.#scheduler.urgently(() => runSteps(this.shard, steps, this.deps, step => this.#scheduler.step(step)))
  }

  requestPass(): void {
    const { scope } = this.shard
    if (this.isTrimDue && !this.#isDeletionQueued) {
      this.#isDeletionQueued = true
      scope.spawn(() => this.#scheduler.urgently(() => this.#firstJobs.request()))
    }
    if (this.#passes.isQueued) return
    scope.spawn(() => this.#passes.request(begun => void this.#scheduler.whileDue(begun)))
  }

  async runPass(): Promise<void> {
    if (this.shard.scope.isClosed) return
    this.requestPass()
    await this.#passes.request()
  }

  isBehind(job: MaintenanceJob): boolean {
    return this.behindSinceMs(job) !== null
  }

  behindSinceMs(job: MaintenanceJob): number | null {
    return this.#scheduler.behindSinceMs(job)
  }

  setBehind(job: MaintenanceJob, isBehind: boolean, sinceMs = this.behindSinceMs(job) ?? this.nowMs): void {
    this.#scheduler.setBehind(job, isBehind ? sinceMs : null)
  }

  async #pass(): Promise<void> {
    this.isMinutePass = this.#wasChecked
    this.#wasChecked = false
    this.commits = 0
    await this.#firstJobs.request()
    if (this.shard.table.isLoaded) await this.#runAll(laterJobs)
  }

  /** Never rejects: a job that failed runs again in the next maintenance pass. */
  async #runAll(some: readonly MaintenanceJob[]): Promise<void> {
    const { shard } = this
    const { observer } = this.deps
    if (some === firstJobs) this.#isDeletionQueued = false
    for (const job of some) {
      const run = async (): Promise<void> => {
        if (shard.table.isLoaded && !job.isDue(this, 'pass')) return
        const scheduler = this.#scheduler
        const schedule = <T>(step: () => Promise<T>): Promise<T> =>
          some === firstJobs ? scheduler.step(step) : scheduler.ordinaryStep(step)
        const done = await runSteps(shard, this.#stepsOf(job), this.deps, schedule)
        if (done !== null) observer.done(shard.name, job.name, { ...done })
      }
      await shard.scope.attempt(run, error => observer.failed(shard.name, job.name, error))
      if (!shard.table.isLoaded) return
    }
  }

  async *#stepsOf(job: MaintenanceJob): JobSteps<object | null> {
    await this.shard.ensureTable()
    if (!job.isDue(this, 'pass')) return null
    return 'steps' in job ? yield* job.steps(this, this.deps) : await job.run(this, this.deps)
  }
}

/** Runs a task, never twice at once. All requests made before a run begins share that run. */
class Runs {
  readonly #task: () => Promise<void>
  readonly #serial = new Serial()
  #queued: Promise<void> | undefined

  constructor(task: () => Promise<void>) {
    this.#task = task
  }

  get isQueued(): boolean {
    return this.#queued !== undefined
  }

  /** Settles as the next run does. If this call queues that run, `queued` is called with a promise that resolves when the run begins. */
  request(queued?: (begun: Promise<void>) => void): Promise<void> {
    if (this.#queued !== undefined) return this.#queued
    queued?.(this.#serial.ended())
    return (this.#queued = this.#serial.run(() => {
      this.#queued = undefined
      return this.#task()
    }))
  }
}

function withinBudget(deps: MaintenanceDependencies, scheduler: TableScheduler): MaintenanceDependencies {
  const { budget } = deps
  const jobs = deps.parquet as Record<JobName, (request: object) => Promise<unknown>>
  const parquet = new Proxy(deps.parquet, {
    get: (_, name: JobName) => (request: object) =>
      parquetJobs[name].priority === 'long' && name !== 'mergeBulk'
        ? scheduler.holding(budget.threads, 1, () => jobs[name](request))
        : jobs[name](request),
  })
  return {
    ...deps,
    parquet,
    withBytes: (bytes, task) => scheduler.holding(budget.bytes, bytes, task),
    reservePassBytes: bytes => scheduler.reserve(budget.passBytes, bytes),
  }
}
