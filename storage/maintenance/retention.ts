/**
 * Retention (`retention.ms`, `retention.bytes`). Kafka deletes whole segments from the beginning of a log. Here the unit is the data file:
 * the log start moves to the first offset to keep, and `jobs/log-start-deletion.ts` removes the rows below it from the table.
 */
import { newestRecordMs } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { retentionLimits } from '../retention-rule.ts'
import type { RetentionLimits } from '../retention-rule.ts'
import { isOwnDataFile } from '../paths.ts'
import type { Offset, TopicId } from '../types.ts'
import type { MaintainedLog, MaintainedShard, MaintenanceDependencies } from './job.ts'
import { locateRows } from './jobs/locate-rows.ts'
import type { TableMaintenance } from './table-maintenance.ts'

export interface RetainedShard extends MaintainedShard {
  readonly config: MaintainedShard['config'] & { readonly flushIntervalMs: number }
  readonly maintenance: Pick<TableMaintenance, 'trim'>
}

export interface RetentionDependencies {
  readonly maintenance: MaintenanceDependencies
  /** Moves the log start; resolves when this is durable. */
  readonly deleteRecords: (topicId: TopicId, partition: number, below: Offset) => Promise<unknown>
  readonly observer: {
    info(message: string, fields: Readonly<Record<string, unknown>>): void
    warn(message: string, fields: Readonly<Record<string, unknown>>): void
  }
}

/** Applies the retention of topics, whenever `check` is called. */
export class Retention {
  readonly #deps: RetentionDependencies
  /** Topics that have had the warning about records with old timestamps. */
  readonly #warned = new WeakSet<RetainedShard>()
  /** For each file of another program: the time before which its records have been deleted already. Unix milliseconds. */
  readonly #expiredBefore = new WeakMap<TableFile, number>()

  constructor(deps: RetentionDependencies) {
    this.#deps = deps
  }

  /** Never rejects: a failure is reported. */
  async check(shard: RetainedShard): Promise<void> {
    const message = 'old records of a topic could not be deleted; the next check tries again'
    await shard.scope.attempt(
      () => this.#check(shard),
      err => this.#deps.observer.warn(message, { topic: shard.name, err }),
    )
  }

  async #check(shard: RetainedShard): Promise<void> {
    const limited = this.#limitsOf(shard) !== null
    if (!shard.logs.some(log => log.flushedOffset > 0 && (limited || log.logStartOffset > 0))) return
    await shard.ensureTable()
    await locateRows(shard, this.#deps.maintenance)
    let newlyWritten = 0
    if (limited) for (const log of shard.logs) newlyWritten += await this.#checkPartition(shard, log)
    if (newlyWritten > 0) this.#warnOfOldTimestamps(shard, newlyWritten)
    // Also finishes deletions that an earlier process or check did not.
    shard.maintenance.trim()
  }

  #limitsOf({ config }: RetainedShard): RetentionLimits | null {
    return config.isMirror === true ? null : retentionLimits(config, this.#deps.maintenance.env.clock.now())
  }

  /** Returns how many of the deleted records had been written recently, with timestamps that had expired already. */
  async #checkPartition(shard: RetainedShard, log: MaintainedLog): Promise<number> {
    if (shard.table.snapshot.misleadsReaders) await shard.table.repaired()
    const { partition, logStartOffset, flushedOffset, unflushedBytes } = log
    const files = shard.table.snapshot.files(partition)
    const limits = this.#limitsOf(shard)
    if (limits === null) return 0
    const { expiredBeforeMs } = limits
    const start =
      retainedFrom({ files, logStartOffset, flushedOffset, unflushedBytes }, limits) ??
      (await this.#retainedWithinFile(shard, log, files, limits))
    if (start === null) return 0
    await this.#deps.deleteRecords(shard.topicId, partition, start)
    this.#deps.observer.info('old records deleted', { topic: shard.name, partition, from: logStartOffset, below: start })
    return files
      .filter(file => file.first >= logStartOffset && file.last < start)
      .filter(file => expiredBeforeMs !== null && file.modifiedMs >= expiredBeforeMs && hasArrivedExpired(file, shard))
      .reduce((sum, file) => sum + (file.records ?? file.last + 1 - file.first), 0)
  }

  /**
   * Returns the first offset that has not expired, if the log begins in a file of another program whose oldest record expired more than
   * `segment.ms` ago; otherwise null. A regular OPTIMIZE joins old records with new ones, so that their file never expires as a whole.
   */
  async #retainedWithinFile(
    shard: RetainedShard,
    log: MaintainedLog,
    files: readonly TableFile[],
    { expiredBeforeMs }: RetentionLimits,
  ): Promise<Offset | null> {
    if (expiredBeforeMs === null) return null
    const file = files.find(one => one.last >= log.logStartOffset && newestRecordMs(one) >= expiredBeforeMs)
    if (file === undefined || isOwnDataFile(file.path)) return null
    const oldestMs = this.#expiredBefore.get(file) ?? file.minTimestampMs ?? -1
    if (oldestMs < 0 || oldestMs >= expiredBeforeMs - shard.config.segment.ms) return null
    const young = await log.offsetForTimestamp(expiredBeforeMs)
    this.#expiredBefore.set(file, expiredBeforeMs)
    const start = Math.min(young?.offset ?? 0, file.last + 1, log.flushedOffset)
    return start > log.logStartOffset ? start : null
  }

  /**
   * Warns once per topic. As in Kafka, records with old timestamps are deleted minutes after they were written, which surprises users who
   * load history.
   */
  #warnOfOldTimestamps(shard: RetainedShard, records: number): void {
    if (this.#warned.has(shard)) return
    this.#warned.add(shard)
    const { retention, tableRetentionMs } = shard.config
    const place =
      tableRetentionMs === undefined ? 'from the topic and its table' : 'from the topic (bayou.table.retention.ms keeps them in its table)'
    this.#deps.observer.warn(
      `records were deleted ${place} soon after they were written, because their timestamps are older than retention.ms; ` +
        'set retention.ms to -1 to keep history, or bayou.table.retention.ms to keep it in the table alone',
      { topic: shard.name, records, 'retention.ms': retention?.ms },
    )
  }
}

/** Ordinary records can be this much older than `retention.ms` when they are flushed or merged, because retention is checked only at times. */
const OVERDUE_MS = 15 * 60_000

/** Whether the records were past `retention.ms` when they were written. A file is always younger than its records, by days after merges. */
function hasArrivedExpired(file: TableFile, { config }: RetainedShard): boolean {
  return file.modifiedMs - newestRecordMs(file) > (config.retention?.ms ?? Infinity) + config.flushIntervalMs + OVERDUE_MS
}

export interface RetainedPartition {
  /** All files, by first offset. */
  readonly files: readonly TableFile[]
  readonly logStartOffset: Offset
  readonly flushedOffset: Offset
  /** Bytes of the partition that are not in the table yet. */
  readonly unflushedBytes: number
}

/** The offset that the log should begin at, or null if it should stay as it is. Pure. */
export function retainedFrom(partition: RetainedPartition, limits: RetentionLimits): Offset | null {
  const { logStartOffset, flushedOffset } = partition
  // Files whose offsets are still unknown are ignored: they cannot be read, not even by consumers.
  const files = partition.files.filter(file => file.range.kind === 'known' && file.last >= logStartOffset)
  let bytes = files.reduce((sum, file) => sum + file.bytes, partition.unflushedBytes)
  let kept = 0
  let end = logStartOffset
  for (; kept < files.length; kept++) {
    const file = files[kept]!
    const tooOld = limits.expiredBeforeMs !== null && newestRecordMs(file) < limits.expiredBeforeMs
    const tooMuch = limits.bytesMax !== null && bytes - file.bytes >= limits.bytesMax
    if (!tooOld && !tooMuch) break
    bytes -= file.bytes
    end = Math.max(end, file.last + 1)
  }
  // Files that other writers rewrote may overlap. The log start must not cut off a part of a file that stays.
  const first = files[kept]?.first ?? Infinity
  const start = Math.min(end, first, flushedOffset)
  return start > logStartOffset ? start : null
}
