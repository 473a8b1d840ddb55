/**
 * Retention (`retention.ms`, `retention.bytes`). Kafka deletes whole segments from the beginning of a log. Here the unit is the data file:
 * the log start moves to the first offset to keep, and `jobs/log-start-deletion.ts` removes the rows below it from the table.
 */
import { agesFromMs, latenessOf, retainedBytes, timestampsBeforeMs } from '../delta/retained.ts'
import type { Lateness } from '../delta/retained.ts'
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

const TABLES_AT_ONCE = 4
/** The log starts of one write all move in one turn of the event loop. */
const PARTITIONS_AT_ONCE = 4096

/** Applies the retention of topics, whenever `check` is called. */
export class Retention {
  readonly #deps: RetentionDependencies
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
      const checks: Promise<number>[] = []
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

  #finish(shard: RetainedShard, deleted: readonly number[]): void {
    const [partitions, offsets] = [deleted.filter(count => count > 0).length, deleted.reduce((sum, count) => sum + count, 0)]
    if (partitions > 0) this.#deps.observer.info('old records deleted', { topic: shard.name, partitions, offsets })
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

  /** Returns by how many offsets the log start has moved. */
  async #checkPartition(shard: RetainedShard, log: MaintainedLog): Promise<number> {
    if (shard.table.snapshot.misleadsReaders && this.#limitsOf(shard) !== null) await shard.table.repaired()
    const { partition, logStartOffset, flushedOffset, unflushedBytes } = log
    const limits = this.#limitsOf(shard)
    if (limits === null) return 0
    const late = latenessOf(shard.table.snapshot)
    const files = decisiveFiles(shard.table.snapshot.filesFrom(partition, logStartOffset), limits, late)
    const start =
      retainedFrom({ files, logStartOffset, flushedOffset, unflushedBytes, late }, limits) ??
      (await this.#retainedWithinFile(shard, log, files, limits)) ??
      (await this.#retainedAfterSpanned(shard, log, limits))
    if (start === null) return 0
    await this.#deps.deleteRecords(shard.topicId, partition, start)
    return start - logStartOffset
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
    const late = latenessOf(shard.table.snapshot)
    const file = files.find(one => one.last >= log.logStartOffset && agesFromMs(one, late) >= expiredBeforeMs)
    if (file === undefined || isOwnDataFile(file.path)) return null
    const oldestMs = this.#expiredBefore.get(file) ?? file.minTimestampMs ?? -1
    const beforeMs = timestampsBeforeMs(expiredBeforeMs, late)
    if (oldestMs < 0 || oldestMs >= beforeMs - shard.config.segment.ms) return null
    const young = await log.offsetForTimestamp(beforeMs)
    this.#expiredBefore.set(file, beforeMs)
    const start = Math.min(young?.offset ?? 0, file.last + 1, log.flushedOffset)
    return start > log.logStartOffset ? start : null
  }

  /**
   * Returns an offset after the expired files that a younger file spans, or null. A merge makes such a file if it joins records from before
   * and after the others. Timestamps need not grow with offsets, so only a search proves that its first records have expired too.
   */
  async #retainedAfterSpanned(shard: RetainedShard, log: MaintainedLog, { expiredBeforeMs }: RetentionLimits): Promise<Offset | null> {
    if (expiredBeforeMs === null) return null
    const { snapshot } = shard.table
    const spanned = spannedExpired(snapshot.filesFrom(log.partition, log.logStartOffset), expiredBeforeMs, latenessOf(snapshot))
    if (spanned === null || (this.#heldByMs.get(spanned.by) ?? -1) >= expiredBeforeMs) return null
    const young = await log.offsetForTimestamp(expiredBeforeMs)
    if (young === null) return null
    if (young.offset < spanned.end) this.#heldByMs.set(spanned.by, young.timestampMs)
    const start = Math.min(young.offset, spanned.end, log.flushedOffset)
    return start > log.logStartOffset ? start : null
  }
}

/** A limit of bytes needs all files of a partition. A limit of time needs only those up to the first one that has not expired. */
function decisiveFiles(all: Iterable<TableFile>, { bytesMax, expiredBeforeMs }: RetentionLimits, late: Lateness): TableFile[] {
  const files: TableFile[] = []
  for (const file of all) {
    files.push(file)
    if (bytesMax === null && agesFromMs(file, late) >= (expiredBeforeMs ?? -Infinity)) break
  }
  return files
}

/**
 * Returns the end of the expired files that begin within the first younger file, and that file. Returns null unless they have more bytes than
 * the files that their deletion would cut. `files` are by first offset.
 */
function spannedExpired(
  files: Iterable<TableFile>,
  expiredBeforeMs: number,
  late: Lateness,
): { readonly by: TableFile; readonly end: Offset } | null {
  let by: TableFile | undefined
  let [end, gainedBytes] = [0, 0]
  let spanned = null
  for (const file of files) {
    if (by !== undefined && file.first > by.last) break
    if (agesFromMs(file, late) >= expiredBeforeMs) {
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
  readonly late?: Lateness
}

/** The offset that the log should begin at, or null if it should stay as it is. Pure. */
export function retainedFrom(partition: RetainedPartition, limits: RetentionLimits): Offset | null {
  const { logStartOffset, flushedOffset } = partition
  // Files whose offsets are still unknown are ignored: they cannot be read, not even by consumers.
  const files = partition.files.filter(file => file.range.kind === 'known' && file.last >= logStartOffset)
  let bytes = files.reduce((sum, file) => sum + retainedBytes(file), partition.unflushedBytes)
  let kept = 0
  let end = logStartOffset
  for (; kept < files.length; kept++) {
    const file = files[kept]!
    const tooOld = limits.expiredBeforeMs !== null && agesFromMs(file, partition.late) < limits.expiredBeforeMs
    const tooMuch = limits.bytesMax !== null && bytes - retainedBytes(file) >= limits.bytesMax
    if (!tooOld && !tooMuch) break
    bytes -= retainedBytes(file)
    end = Math.max(end, file.last + 1)
  }
  // Files that other writers rewrote may overlap. The log start must not cut off a part of a file that stays.
  const first = files[kept]?.first ?? Infinity
  const start = Math.min(end, first, flushedOffset)
  return start > logStartOffset ? start : null
}
