/**
 * Decides whether a partition is due for compaction by key, and which rows. Pure policy, after Kafka's LogCleanerManager.
 *
 *     [ history ][ log start .. cleaned ][ cleaned .. head ][ head .. flushed ]
 *       stays       one row for each key    dirty              never touched
 *
 * - A pass runs when enough is dirty. So the cost of rewriting a table is a bounded multiple of what is written to it, however large it
 *   grows.
 * - The head stands for Kafka's active segment, which the cleaner never touches: records stay for consumers that are a little behind. It is
 *   the newest `segment.bytes` of the partition, as far as they were written less than `segment.ms` ago. It follows from the table's files
 *   alone, and is the same after a restart.
 * - The newest row of a partition always stays, even if it is an old tombstone: programs read the record before the end offset to learn
 *   that they are at the end.
 */
import { newestRecordMs } from '../delta/retained.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { CompactionConfig, SegmentConfig } from '../partition/types.ts'
import { isOwnDataFile } from '../paths.ts'
import type { Offset } from '../types.ts'

export interface CompactedPartition {
  /** All files, by first offset. */
  readonly files: readonly TableFile[]
  /** Below this offset, no two rows have the same key. */
  readonly cleanedOffset: Offset
  readonly logStartOffset: Offset
  readonly flushedOffset: Offset
  /** Rows from this offset on are not yet in the topic's current-state table, and so belong to the head. */
  readonly awaitedOffset?: Offset
}

export interface CleaningPlan {
  /** Rows with from ≤ offset < end are dirty; both are equal if only tombstones are due. */
  readonly fromOffset: Offset
  readonly endOffset: Offset
  /** Rows below it are history, and stay. */
  readonly logStartOffset: Offset
  /** Offset of the newest row in the table. This row supersedes others and is never dropped itself. */
  readonly newestOffset: Offset
  /** Files with rows from the log start up to `endOffset`, by first offset. */
  readonly files: readonly TableFile[]
  /** A tombstone may be dropped if its file is clean and was last modified before this time. Unix milliseconds. */
  readonly tombstonesBeforeMs: number
}

/** Returns null if nothing is due. */
export function planCleaning(
  partition: CompactedPartition,
  config: CompactionConfig,
  segment: SegmentConfig,
  nowMs: number,
): CleaningPlan | null {
  const { logStartOffset, flushedOffset, awaitedOffset = Infinity } = partition
  const fromOffset = Math.min(Math.max(partition.cleanedOffset, logStartOffset), flushedOffset)
  // A row at an unknown offset may be the newest of its key.
  if (partition.files.some(file => file.range.kind !== 'known')) return null
  const isClean = (file: TableFile): boolean => file.last < fromOffset
  const endOffset = Math.max(
    fromOffset,
    Math.min(headOffset(partition, config, segment, nowMs), youngOffset(partition, config, nowMs, fromOffset), awaitedOffset),
  )
  const newestOffset = partition.files.reduce((newest, file) => Math.max(newest, file.last), -1)
  const files = partition.files.filter(file => file.last >= logStartOffset && file.first < endOffset)
  let cleanBytes = 0
  let dirtyBytes = 0
  let isOverdue = false
  let hasOldTombstones = false
  const tombstonesBeforeMs = awaitedOffset < fromOffset ? -Infinity : nowMs - config.deleteRetentionMs
  for (const file of files) {
    if (isClean(file)) {
      cleanBytes += file.bytes
      if (isOldFile(file, tombstonesBeforeMs) && (droppableTombstones(file, newestOffset) ?? 0) > 0) hasOldTombstones = true
      continue
    }
    // A file may hold offsets on both sides of the cleaned offset if small files were merged.
    const cleanShare = file.first < fromOffset ? (fromOffset - file.first) / (file.last + 1 - file.first) : 0
    cleanBytes += file.bytes * cleanShare
    dirtyBytes += file.bytes * (1 - cleanShare)
    if (oldestMs(file) < nowMs - config.maxLagMs) isOverdue = true
  }
  // The dirty rows of a file may all lie beyond the end, for example appended ones behind an open transaction.
  const isDirty = endOffset > fromOffset && dirtyBytes > 0 && (isOverdue || dirtyBytes / (cleanBytes + dirtyBytes) > config.minDirtyRatio)
  if (!isDirty && !hasOldTombstones) return null
  return {
    fromOffset,
    endOffset: isDirty ? endOffset : fromOffset,
    logStartOffset,
    newestOffset,
    files: isDirty ? files : files.filter(isClean),
    tombstonesBeforeMs,
  }
}

/** The files of a plan that may have tombstones whose retention is over. */
export function filesWithOldTombstones({ files, fromOffset, newestOffset, tombstonesBeforeMs }: CleaningPlan): TableFile[] {
  return files.filter(
    file => file.last < fromOffset && isOldFile(file, tombstonesBeforeMs) && droppableTombstones(file, newestOffset) !== 0,
  )
}

/**
 * Whether a clean file was already clean at `beforeMs`. Cleaning rewrites files with tombstones, which sets their modification time, and
 * later rewrites keep it.
 */
function isOldFile(file: TableFile, beforeMs: number): boolean {
  return file.modifiedMs <= beforeMs
}

/**
 * Returns how many tombstones can be dropped from a file when their retention is over; undefined if the file has no such statistic. In the
 * file with the newest row, one is not counted, because it may be that row. If it is not, it can be dropped once a later record is in the
 * table.
 */
export function droppableTombstones(file: TableFile, newestOffset: Offset): number | undefined {
  return file.nullValues === undefined ? undefined : Math.max(0, file.nullValues - (file.last === newestOffset ? 1 : 0))
}

/**
 * The first offset of the head, or the flushed offset if it is empty. Records beyond `max.compaction.lag.ms` end it, as they roll a segment
 * in Kafka.
 */
function headOffset({ files, flushedOffset }: CompactedPartition, config: CompactionConfig, segment: SegmentConfig, nowMs: number): Offset {
  let head = flushedOffset
  let bytes = 0
  for (let i = files.length - 1; i >= 0; i--) {
    const file = files[i]!
    bytes += file.bytes
    if (bytes > segment.bytes || writtenMs(file) <= nowMs - segment.ms || oldestMs(file) < nowMs - config.maxLagMs) break
    head = Math.min(head, file.first)
  }
  return head
}

/** The first offset that may not be compacted because of `min.compaction.lag.ms`, or the flushed offset. */
function youngOffset(
  { files, flushedOffset }: CompactedPartition,
  { minLagMs }: CompactionConfig,
  nowMs: number,
  fromOffset: Offset,
): Offset {
  if (minLagMs === 0) return flushedOffset
  const young = files.find(file => file.last >= fromOffset && newestRecordMs(file) > nowMs - minLagMs)
  return Math.min(flushedOffset, young?.first ?? flushedOffset)
}

/**
 * Returns when the newest row of a file was written. Files of other writers may be rewritten old ones, so their rows count as old as their
 * timestamps.
 */
function writtenMs(file: TableFile): number {
  return isOwnDataFile(file.path) ? Math.max(file.modifiedMs, newestRecordMs(file)) : newestRecordMs(file)
}

/** Records without timestamps are as old as their file. */
function oldestMs(file: TableFile): number {
  const { minTimestampMs } = file
  return minTimestampMs === undefined || minTimestampMs < 0 ? file.modifiedMs : minTimestampMs
}
