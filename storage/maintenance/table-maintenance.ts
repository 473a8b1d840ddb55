/**
 * Runs the jobs that keep the table of a topic small and readable while it is written. A look at the table runs all jobs that are due. Looks
 * follow our own commits and the periodic checks of the engine.
 */
import { TableUpkeep } from '../delta/upkeep.ts'
import type { MaintainedTable, MaintainedTopic, MaintenanceDependencies, MaintenanceJob } from './job.ts'
import { checkpointJob } from './jobs/checkpoint.ts'
import { logCleanUpJob, vacuumJob } from './jobs/clean-up.ts'
import { keyCompactionJob } from './jobs/key-compaction.ts'
import { locateRowsJob } from './jobs/locate-rows.ts'
import { deletionJob } from './jobs/log-start-deletion.ts'
import { mapFieldsJob } from './jobs/map-fields.ts'
import { mergeJob } from './jobs/merge.ts'
import { misleveledFilesJob } from './old-formats/misleveled-files.ts'
import { misstatedFilesJob } from './old-formats/misstated-files.ts'
import { repeatedRowsJob } from './jobs/repeated-rows.ts'
import { retypeJob } from './jobs/retype.ts'
import { sweepJob } from './jobs/sweep.ts'

/** In the order in which a look runs them. */
const jobs: readonly MaintenanceJob[] = [
  repeatedRowsJob,
  locateRowsJob,
  misstatedFilesJob,
  misleveledFilesJob,
  sweepJob,
  deletionJob,
  keyCompactionJob,
  retypeJob,
  mergeJob,
  mapFieldsJob,
  checkpointJob,
  logCleanUpJob,
  vacuumJob,
]

/** Number of our own commits between two looks at a table. */
const LOOK_EVERY_COMMITS = 16

export class TableMaintenance implements MaintainedTable {
  readonly topic: MaintainedTopic
  commits: number | null = null
  repeatedAt = -1
  sweep: MaintainedTable['sweep'] = null
  isTrimDue = false
  committedAtMs: number | null = null
  merges: MaintainedTable['merges'] = 'done'
  awaitsCheckpoint = false
  cleanedAtMs: number
  awaitsVacuum = false
  isMinuteLook = false
  readonly #deps: MaintenanceDependencies
  #upkeep: TableUpkeep | undefined
  #isQueued = false
  #wasChecked = false

  constructor(topic: MaintainedTopic, deps: MaintenanceDependencies) {
    this.topic = topic
    this.#deps = deps
    this.cleanedAtMs = this.nowMs
  }

  /** The topic gets another table if its folder turns out to be occupied. */
  get upkeep(): TableUpkeep {
    const { topic } = this
    if (this.#upkeep?.isOf(topic.table) === true) return this.#upkeep
    const { store, env, checkpoints, options, observer } = this.#deps
    return (this.#upkeep = new TableUpkeep(store, env, topic.table, checkpoints, {
      onlySettled: true,
      shard: () => (topic.isSplit ? topic.shardIndex : null),
      logRetentionMs: Math.max(options.logRetentionMs, topic.config.logKeptMs ?? 0),
      get deletedFileRetentionMs() {
        return Math.max(options.deletedFileRetentionMs, topic.config.fileDeleteDelayMs)
      },
      warn: (message, fields) => observer.warn(topic.name, message, fields),
    }))
  }

  get nowMs(): number {
    return this.#deps.env.clock.monotonic()
  }

  /** To be called after each of our commits. Cheap. */
  committed(): void {
    const isDue = jobs.some(job => job.isDue(this, 'commit'))
    // At first all versions of the table count, because earlier leaders may have left before their look.
    this.commits = this.commits === null ? this.topic.table.snapshot.version : this.commits + 1
    this.awaitsCheckpoint = false
    this.committedAtMs = this.nowMs
    if (isDue || this.commits >= LOOK_EVERY_COMMITS) this.requestLook()
  }

  /** To be called every minute, for the work on a table to which nothing is committed any more. `mayBeginSweep`: see `SweepSchedule`. */
  check(mayBeginSweep: boolean): void {
    if (mayBeginSweep && this.upkeep.mayHaveOrphans) this.sweep ??= { after: null }
    this.#wasChecked = true
    if (this.merges === 'left') this.merges = 'due'
    if (jobs.some(job => job.isDue(this, 'minute'))) this.requestLook()
  }

  /** To be called when a log start has moved. Rows below it leave the table soon; those that are not flushed yet, after their flush. */
  trim(): void {
    this.isTrimDue = true
    this.requestLook()
  }

  /** To be called after a take-over if a predecessor has just committed. */
  noticed(): void {
    this.committedAtMs = this.nowMs
  }

  requestLook(): void {
    if (this.#isQueued) return
    const { scope } = this.topic
    this.#isQueued = true
    scope.spawn(() => this.#deps.budget.looks.run(() => this.#look(), scope.signal))
  }

  /** Never rejects: a job that failed runs again at the next look. */
  async #look(): Promise<void> {
    const { topic } = this
    const { observer } = this.#deps
    this.#isQueued = false
    this.isMinuteLook = this.#wasChecked
    this.#wasChecked = false
    this.commits = 0
    for (const job of jobs) {
      const run = async (): Promise<void> => {
        await topic.ensureTable()
        const done = job.isDue(this, 'look') ? await job.run(this, this.#deps) : null
        if (done !== null) observer.done(topic.name, job.name, { ...done })
      }
      await topic.scope.attempt(run, error => observer.failed(topic.name, job.name, error))
      if (!topic.table.isLoaded) return
    }
  }
}
