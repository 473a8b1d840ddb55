/** The bulk merges of one table (`delta/bulk-plan.ts`). While they are not possible, ordinary merges take their files. */
import { bulkFileBytesMax, outputsOf, planBulkMerges } from '../delta/bulk-plan.ts'
import type { BulkPlan, BulkPlanOptions } from '../delta/bulk-plan.ts'
import { mergedBytesMax } from '../delta/file-weight.ts'
import { isLasting } from '../delta/locate-files.ts'
import type { MergePlan } from '../delta/merge-plan.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { StoreError } from '../objects/object-store.ts'
import { abandonedAfterMs, abortAbandoned } from '../objects/uploads.ts'
import { DamagedFileError } from '../parquet/errors.ts'
import type { MaintainedShard, MaintenanceDependencies } from './job.ts'
import { damageOf } from './rewriter/damaged-files.ts'
import type { JobSteps } from './rewriter/step.ts'
import { isLive } from './rewriting.ts'
import { smallFilesOf } from './shard-files.ts'

/** After a refusal, or so many other failures in a row, a table has only ordinary merges for a while. */
const FAILURES_MAX = 5
const REST_MS = 3_600_000
/** The flushes of a topic with more partitions are first divided into blocks, or its snapshot would get too many slices. */
const PARTITIONS = { max: 256, block: 16 }
const nothing: BulkPlan = { due: [], isReserved: () => false }

export class BulkMerges {
  readonly #shard: MaintainedShard
  readonly #deps: MaintenanceDependencies
  #failures = 0
  #restsUntilMs = -Infinity
  #tidiedAtMs = -Infinity

  constructor(shard: MaintainedShard, deps: MaintenanceDependencies) {
    this.#shard = shard
    this.#deps = deps
  }

  plan(options: Pick<BulkPlanOptions, 'spanMs' | 'isQuiet'>): BulkPlan {
    const { table, config, partitions } = this.#shard
    const { env, budget } = this.#deps
    // Compaction and retention by size treat each partition by itself, and would rewrite a shared file for each.
    const mayShare = table.snapshot.layout.sharesFiles && config.compaction === undefined && (config.retention?.bytes ?? -1) < 0
    const hasRoom = config.segment.bytes >= bulkFileBytesMax && budget.mergedBytes >= mergedBytesMax
    if (!mayShare || !hasRoom || env.clock.monotonic() < this.#restsUntilMs) return nothing
    const small = smallFilesOf(this.#shard)
    const partitionsMax = partitions.end > PARTITIONS.max ? PARTITIONS.block : PARTITIONS.max
    const isDamaged = (file: TableFile): boolean => damageOf(table, file) !== undefined
    return planBulkMerges(table.snapshot, small.shared, small.partitions, { ...options, nowMs: env.clock.now(), partitionsMax, isDamaged })
  }

  /** The table must have its turn (`bulk-turns.ts`). Returns whether the files were merged. Throws what a step throws. */
  async *run(plan: MergePlan): JobSteps<boolean> {
    const { table, name, scope } = this.#shard
    const { env, observer } = this.#deps
    try {
      await this.#tidy()
      if (!plan.files.every(file => isLive(table, file))) return false
      const { isDone } = yield {
        rewrites: [{ files: plan.files, rows: { kind: 'all' }, bulk: { outputs: outputsOf(table.snapshot, plan) } }],
      }
      this.#failures = 0
      return isDone
    } catch (err) {
      const isRefused = isLasting(err) || (err instanceof StoreError && !err.retriable)
      if (scope.isClosed || err instanceof DamagedFileError || (!isRefused && ++this.#failures < FAILURES_MAX)) throw err
      const advice = 'Check that the broker may make and abort multipart uploads.'
      observer.warn(name, 'large data files cannot be written; for an hour, merges write smaller ones', { err, advice })
      this.#failures = 0
      this.#restsUntilMs = env.clock.monotonic() + REST_MS
      return false
    }
  }

  async #tidy(): Promise<void> {
    const { store, env } = this.#deps
    if (env.clock.monotonic() - this.#tidiedAtMs < abandonedAfterMs) return
    await abortAbandoned(store, this.#shard.table.location, env.clock.now())
    this.#tidiedAtMs = env.clock.monotonic()
  }
}
