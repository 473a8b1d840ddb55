/**
 * Retention (`retention.ms`, `retention.bytes`). Kafka deletes whole segments from the beginning of a log. Here the unit is the data file:
 * the log start moves to the first offset to keep, and `jobs/log-start-deletion.ts` removes the rows below it from the table.
 */
import { newestRecordMs } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import { retentionLimits } from '../retention-rule.ts'
import type { RetentionLimits } from '../retention-rule.ts'
import { isOwnDataFile } from '../paths.ts'
import { allEnded } from '../tasks/all-ended.ts'
import { atOnce } from '../tasks/at-once.ts'
import { Slots } from '../tasks/slots.ts'
import { TimeSlice } from '../tasks/time-slices.ts'
import type { Offset, TopicId } from '../types.ts'
import type { MaintainedLog, MaintainedShard, MaintenanceDependencies } from './job.ts'
import { locateRows } from './jobs/locate-rows.ts'
import { keepsFiles } from './keeping.ts'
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

/** What a check has deleted in one partition. */
interface Expiry {
  readonly offsets: number
  /** Records that had been written recently, with timestamps that had expired already. */
  readonly newlyWritten: number
}

const TABLES_AT_ONCE = 4
/** The log starts of one write all move in one turn of the event loop. */
const PARTITIONS_AT_ONCE = 4096

/** Applies the retention of topics, whenever `check` is called. */
export class Retention {
  readonly #deps: RetentionDependencies
  /** Topics that have had the warning about records with old timestamps. */
  readonly #warned = new WeakSet<RetainedShard>()
  /** Shards whose maintenance has been started, or need not be. */
  readonly #prepared = new WeakSet<RetainedShard>()
  /** For each file of another program: the time before which its records have been deleted already. Unix milliseconds. */
  readonly #expiredBefore = new WeakMap<TableFile, number>()
  /** For a file that spans expired ones: the timestamp of the record that keeps them. */
  readonly #heldByMs = new WeakMap<TableFile, number>()

  constructor(deps: RetentionDependencies) {
    this.#deps = deps
  }

  /** Never rejects: a failure is reported. Tables whose log or files have to be read first do not hold up the others. */
  async check(shards: readonly RetainedShard[]): Promise<void> {
    const { loaded = [], unread = [] } = Object.groupBy(shards, ({ table }) =>
      table.isLoaded && table.snapshot.unlocated().length === 0 ? 'loaded' : 'unread',
    )
    for (const some of [loaded, unread]) await this.#expire(await this.#prepare(some))
  }

  /** Returns the shards that may have something to delete, with their tables read. */
  async #prepare(shards: readonly RetainedShard[]): Promise<RetainedShard[]> {
    const timeSlice = new TimeSlice(this.#deps.maintenance.env.clock)
    const prepared: RetainedShard[] = []
    await atOnce(TABLES_AT_ONCE, shards, async shard => {
      if (timeSlice.isOver) await timeSlice.next()
      const limited = this.#limitsOf(shard) !== null
      const mayDelete = shard.logs.some(log => log.flushedOffset > 0 && (limited || log.logStartOffset > 0))
      if (!mayDelete && (this.#prepared.has(shard) || shard.logs.every(log => log.flushedOffset === 0))) return
      await this.#attempt(shard, async () => {
        // Nothing else starts the maintenance of an idle table, which must end its stream window.
        if (!mayDelete && !(await keepsFiles(shard, this.#deps.maintenance.store))) return void this.#prepared.add(shard)
        await shard.ensureTable()
        await locateRows(shard, this.#deps.maintenance)
        this.#prepared.add(shard)
        prepared.push(shard)
      })
    })
    return prepared
  }

  /** No partition waits for the one before it, so the new log starts of all topics share a few writes of the lane. */
  async #expire(shards: readonly RetainedShard[]): Promise<void> {
    const timeSlice = new TimeSlice(this.#deps.maintenance.env.clock)
    const slots = new Slots(PARTITIONS_AT_ONCE)
    const finished: Promise<void>[] = []
    for (const shard of shards) {
      const checks: Promise<Expiry | null>[] = []
      for (const log of shard.logs) {
        await slots.enter()
        if (timeSlice.isOver) await timeSlice.next()
        const check = shard.scope.run(() => this.#checkPartition(shard, log))
        // A failure is reported below, once for the shard.
        void Promise.allSettled([check]).then(() => slots.leave())
        checks.push(check)
      }
      finished.push(this.#attempt(shard, async () => this.#finish(shard, await allEnded(checks))))
    }
    await Promise.all(finished)
  }

  #finish(shard: RetainedShard, results: readonly (Expiry | null)[]): void {
    const expiries = results.filter(expiry => expiry !== null)
    const sumOf = (field: keyof Expiry): number => expiries.reduce((sum, expiry) => sum + expiry[field], 0)
    if (expiries.length > 0)
      this.#deps.observer.info('old records deleted', { topic: shard.name, partitions: expiries.length, offsets: sumOf('offsets') })
    if (sumOf('newlyWritten') > 0) this.#warnOfOldTimestamps(shard, sumOf('newlyWritten'))
    // Also finishes deletions that an earlier process or check did not.
    shard.maintenance.trim()
  }

  #attempt(shard: RetainedShard, task: () => Promise<void>): Promise<void> {
    const message = 'old records of a topic could not be deleted; the next check tries again'
    return shard.scope.attempt(task, err => this.#deps.observer.warn(message, { topic: shard.name, err }))
  }

  #limitsOf({ config }: RetainedShard): RetentionLimits | null {
    return config.isMirror === true ? null : retentionLimits(config, this.#deps.maintenance.env.clock.now())
  }

  /** Returns null if the log start stays. */
  async #checkPartition(shard: RetainedShard, log: MaintainedLog): Promise<Expiry | null> {
    if (shard.table.snapshot.misleadsReaders && this.#limitsOf(shard) !== null) await shard.table.repaired()
    const { partition, logStartOffset, flushedOffset, unflushedBytes } = log
    const limits = this.#limitsOf(shard)
    if (limits === null) return null
    const files = decisiveFiles(shard.table.snapshot.filesFrom(partition, logStartOffset), limits)
    const { expiredBeforeMs } = limits
    const start =
      retainedFrom({ files, logStartOffset, flushedOffset, unflushedBytes }, limits) ??
      (await this.#retainedWithinFile(shard, log, files, limits)) ??
      (await this.#retainedAfterSpanned(shard, log, limits))
    if (start === null) return null
    await this.#deps.deleteRecords(shard.topicId, partition, start)
    const newlyWritten = files
      .filter(file => file.first >= logStartOffset && file.last < start)
      .filter(file => expiredBeforeMs !== null && file.modifiedMs >= expiredBeforeMs && hasArrivedExpired(file, shard))
      .reduce((sum, file) => sum + (file.records ?? file.last + 1 - file.first), 0)
    return { offsets: start - logStartOffset, newlyWritten }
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
   * Returns an offset after the expired files that a younger file spans, or null. A merge makes such a file if it joins records from before
   * and after the others. Timestamps need not grow with offsets, so only a search proves that its first records have expired too.
   */
  async #retainedAfterSpanned(shard: RetainedShard, log: MaintainedLog, { expiredBeforeMs }: RetentionLimits): Promise<Offset | null> {
    if (expiredBeforeMs === null) return null
    const spanned = spannedExpired(shard.table.snapshot.filesFrom(log.partition, log.logStartOffset), expiredBeforeMs)
    if (spanned === null || (this.#heldByMs.get(spanned.by) ?? -1) >= expiredBeforeMs) return null
    const young = await log.offsetForTimestamp(expiredBeforeMs)
    if (young === null) return null
    if (young.offset < spanned.end) this.#heldByMs.set(spanned.by, young.timestampMs)
    const start = Math.min(young.offset, spanned.end, log.flushedOffset)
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

/** A limit of bytes needs all files of a partition. A limit of time needs only those up to the first one that has not expired. */
function decisiveFiles(all: Iterable<TableFile>, { bytesMax, expiredBeforeMs }: RetentionLimits): TableFile[] {
  const files: TableFile[] = []
  for (const file of all) {
    files.push(file)
    if (bytesMax === null && newestRecordMs(file) >= (expiredBeforeMs ?? -Infinity)) break
  }
  return files
}

/**
 * Returns the end of the expired files that begin within the first younger file, and that file. Returns null unless they have more bytes than
 * the files that their deletion would cut. `files` are by first offset.
 */
function spannedExpired(files: Iterable<TableFile>, expiredBeforeMs: number): { readonly by: TableFile; readonly end: Offset } | null {
  let by: TableFile | undefined
  let [end, gainedBytes] = [0, 0]
  let spanned = null
  for (const file of files) {
    if (by !== undefined && file.first > by.last) break
    if (newestRecordMs(file) >= expiredBeforeMs) {
      const oldestMs = file.minTimestampMs ?? -1
      // A search by time does not find records without a timestamp.
      if (oldestMs < 0 || oldestMs >= expiredBeforeMs || (file.nullTimestamps ?? 0) > 0) break
      by ??= file
      gainedBytes -= file.bytes
    } else if (by !== undefined) {
      end = Math.max(end, file.last + 1)
      gainedBytes += file.bytes
      if (gainedBytes > 0) spanned = { by, end }
    }
  }
  return spanned
}

export interface RetainedPartition {
  /** By first offset. */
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
