/**
 * Days of traffic in virtual time. The Delta log, the jobs of maintenance with their planners and scheduler, retention and the
 * periodic checks are the broker's. Producers and flushes are a model (`topic.ts`), and data files have no rows (`hollow-files.ts`).
 */
import { WINDOW_COMMITS_MAX } from '../../../storage/delta/window-rule.ts'
import { startTableChecks } from '../../../storage/engine/loops.ts'
import { WORTHWHILE_FLUSH_BYTES } from '../../../storage/flush-sizes.ts'
import { CommittedFileCache } from '../../../storage/flush/committed-files.ts'
import type { MaintenanceDependencies, TableMaintenanceOptions } from '../../../storage/maintenance/job.ts'
import { Retention } from '../../../storage/maintenance/retention.ts'
import { MaintenanceBudget } from '../../../storage/maintenance/scheduler.ts'
import { MemoryStore } from '../../../storage/objects/memory-store.ts'
import type { TopicLogConfig } from '../../../storage/partition/types.ts'
import { Scope } from '../../../storage/tasks/scope.ts'
import { S3Model } from '../../support/s3-model.ts'
import { SimulatedS3 } from '../simulated-s3.ts'
import type { StoreRequest } from '../simulated-s3.ts'
import { HollowParquet, HollowStore } from './hollow-files.ts'
import type { FileShape } from './hollow-files.ts'
import { SkippingEnv, TimedCheckpoints } from './time.ts'
import { HollowTopic } from './topic.ts'

export const MINUTE = 60_000
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

export interface WeekOptions extends FileShape {
  readonly topics: number
  /** Of each topic. */
  readonly partitions: number
  /** Of the records of all topics. */
  readonly bytesPerSecond: number
  /** The size of a worthwhile flush. It is smaller where many small rows make one. */
  readonly flushBytes: number
  readonly mergedBytesPerSecond: number
  readonly checkpointActionsPerSecond: number
  /** The tables begin with the merged files of so much time, which costs far less than simulating it. */
  readonly historyMs: number
  /** So many flushes share a commit, which saves CPU time. Their files stay as they are. */
  readonly flushesPerCommit: number
  /** Without it, there are no checkpoints and no vacuum, which take most of the CPU time of a large table. */
  readonly hasUpkeep: boolean
  readonly retentionCheckMs: number
  readonly config: Partial<TopicLogConfig>
  readonly maintenance: Partial<TableMaintenanceOptions>
  /** If present, the store has the waits of S3, and reports each request. Those for data files are fewer than real ones. */
  readonly onRequest?: (request: StoreRequest) => void
}

const defaults: WeekOptions = {
  topics: 1,
  partitions: 16,
  bytesPerSecond: 20e6,
  flushBytes: WORTHWHILE_FLUSH_BYTES,
  mergedBytesPerSecond: 100e6,
  checkpointActionsPerSecond: Infinity,
  compression: 1,
  columns: 0,
  historyMs: 0,
  flushesPerCommit: 1,
  hasUpkeep: true,
  retentionCheckMs: 5 * MINUTE,
  config: {},
  maintenance: {},
}

export interface Figures {
  readonly files: number
  /** One for each partition of each file. A snapshot's memory follows this number and that of the files. */
  readonly slices: number
  readonly liveBytes: number
  /** With the files that were replaced and not deleted yet. */
  readonly storedBytes: number
  /** Bytes of data files that were written for each flushed byte, in this period. */
  readonly writes: number
  /** The highest lag of maintenance in this period. */
  readonly lagMs: number
  /** The flushed files that wait for a merge, on average in this period. */
  readonly backlogBytes: number
}

export class Week {
  readonly env = new SkippingEnv(1)
  readonly scope = new Scope(this.env.clock)
  readonly objects = new MemoryStore({ clock: this.env.clock })
  readonly cache = new CommittedFileCache()
  readonly options: WeekOptions
  readonly store: HollowStore
  readonly parquet: HollowParquet
  readonly deps: MaintenanceDependencies
  readonly topics: HollowTopic[]
  /** Failed jobs, warnings, and expired files that are still served. */
  readonly problems: string[] = []
  flushedBytes = 0
  /** The wall clock at the last samples, back to one that a check of retention has certainly followed. */
  readonly #samples: { readonly monotonicMs: number; readonly wallMs: number }[] = []

  private constructor(options: WeekOptions) {
    const { env, objects, problems } = this
    const { onRequest } = (this.options = options)
    const window = { commitsMax: WINDOW_COMMITS_MAX.bucket / options.flushesPerCommit }
    const maintenance = { mergesFiles: true, logRetentionMs: HOUR, deletedFileRetentionMs: HOUR, window, ...options.maintenance }
    this.store = new HollowStore(onRequest === undefined ? objects : new SimulatedS3(objects, env.clock, new S3Model(), onRequest), env)
    this.parquet = new HollowParquet(env.clock, options, options.mergedBytesPerSecond)
    this.deps = {
      env,
      store: this.store,
      parquet: this.parquet as never,
      checkpoints: new TimedCheckpoints(env.clock, options.checkpointActionsPerSecond),
      options: { parquetCompression: 'zstd', ...maintenance },
      observer: {
        done: () => undefined,
        failed: (topic, job, cause) => problems.push(`${topic}: ${job}: ${(cause as Error).stack}`),
        warn: (topic, message) => problems.push(`${topic}: ${message}`),
      },
      budget: new MaintenanceBudget(maintenance),
    }
    this.topics = Array.from({ length: options.topics }, (_, n) => new HollowTopic(this, `topic-${n}`))
  }

  static async start(options: Partial<WeekOptions> = {}): Promise<Week> {
    const week = new Week({ ...defaults, ...options })
    const { env, scope, deps: maintenance, topics } = week
    await env.run(Promise.all(topics.map(topic => topic.create())))
    for (const [n, topic] of topics.entries()) scope.spawn(() => topic.produce(n / topics.length))
    const warn = (message: string, { err }: { err?: unknown }): void => void week.problems.push(`${message}: ${(err as Error)?.stack}`)
    const byId = new Map(topics.map(topic => [topic.topicId, topic]))
    const retention = new Retention({
      maintenance,
      deleteRecords: async (topicId, partition, below) => void (byId.get(topicId)!.logs[partition]!.logStartOffset = below),
      observer: { info: () => undefined, warn },
    })
    const checks = { retentionCheckIntervalMs: week.options.retentionCheckMs, maintenance: maintenance.options }
    startTableChecks({ env, scope, warn, maintenance } as never, checks as never, () => topics as never, retention)
    return week
  }

  /** Lets time pass, and returns the figures at its end. */
  async pass(ms: number): Promise<Figures> {
    const { env, store, flushedBytes } = this
    const { writtenBytes } = store
    let [files, slices, liveBytes, lagMs, backlogBytes] = [0, 0, 0, 0, 0]
    for (let leftMs = ms; leftMs > 0; leftMs -= MINUTE) {
      await env.pass(Math.min(leftMs, MINUTE))
      this.#checkExpiry()
      lagMs = Math.max(lagMs, this.deps.budget.backlog(env.nowMs).lagMs)
      for (const topic of this.topics) backlogBytes += topic.unmergedBytes() / Math.ceil(ms / MINUTE)
    }
    for (const { snapshot } of this.topics.map(({ table }) => table)) {
      files += snapshot.fileCount
      liveBytes += snapshot.bytes
      for (const file of snapshot.allFiles()) slices += snapshot.fileSlices(file).length
    }
    const writes = (store.writtenBytes - writtenBytes) / (this.flushedBytes - flushedBytes)
    return { files, slices, liveBytes, storedBytes: store.storedBytes, writes, lagMs, backlogBytes }
  }

  /** The invariant of every run: what has expired is gone. */
  #checkExpiry(): void {
    const [samples, { clock }] = [this.#samples, this.env]
    samples.push({ monotonicMs: clock.monotonic(), wallMs: clock.now() })
    const checked = samples.findLastIndex(({ monotonicMs }) => monotonicMs < clock.monotonic() - 2 * this.options.retentionCheckMs - MINUTE)
    if (checked < 0) return
    samples.splice(0, checked)
    for (const topic of this.topics) {
      const retentionMs = topic.config.retention?.ms ?? -1
      const bytes = retentionMs < 0 ? 0 : topic.servedBytesBefore(samples[0]!.wallMs - retentionMs)
      if (bytes > 0) this.problems.push(`${topic.name}: ${bytes} bytes of expired files are still served`)
    }
  }
}
