/** Estimates what flushes, merges and clean-ups write, read and keep for a load (bench/README.md, "The sizing model"). */
import { WINDOW_COMMITS_MAX, WINDOW_MAX_MS, windowBudgetBytes } from '../../storage/delta/window-rule.ts'
import { GATHERED_PER_LIMIT, WORTHWHILE_FLUSH_BYTES } from '../../storage/flush-sizes.ts'
import { partBytes } from '../../storage/limits.ts'
import type { Config } from '../config/settings.ts'
import { yearSeconds } from './bill.ts'
import type { RequestCount } from './bill.ts'
import { flushOf } from './sizing.ts'
import type { Load, Sizing } from './sizing.ts'

const MiB = 1024 ** 2
/** Bytes of Parquet for each byte that is produced, as with the half random values of the bench. */
export const PARQUET_RATIO = 0.5
/** The cache of the model's broker, and the batches that may wait in it and in the lane for a worthwhile flush. */
const CACHE_BYTES = 256 * MiB
const GATHERED_BYTES = GATHERED_PER_LIMIT * 0.75 * CACHE_BYTES
const BATCH_BYTES = 64 * 1024
/** A flushed file has at most a row group for each. */
const SHARD_PARTITIONS = 16
/** A bulk merge takes flushed files from `sourceBytes` on, and reads them by row group. A new file costs `writes` beside its parts. */
const BULK = { sourceBytes: MiB, rowGroupBytes: MiB / 2, fileBytes: 150 * MiB, writes: 3 }
/** Smaller files are merged in rounds. Writes and reads are for each flushed file. */
const ROUNDS = { rewrites: 2, writes: 0.5, reads: 2 }
/** A clean-up lists and writes, and each commit is read for a checkpoint and at both ends of the stream window. */
const CLEAN_UP = { seconds: 600, writes: 4, readsPerCommit: 3 }

/** Returns the requests of one second, and the bytes in the store once retention has begun, or else after a year. */
export function sizedTables(
  load: Load,
  { brokers, shardsPerTable }: Pick<Sizing, 'brokers' | 'shardsPerTable'>,
  config: Config,
): { requests: RequestCount[]; storedBytes: number } {
  const { inBytesPerSecond: bytes, tables, retentionHours } = load
  const flush = shardsPerTable === 1 ? flushOf.whole : flushOf.shard
  const shards = tables * shardsPerTable
  // The shards of a broker have, on average, gathered half of their next flush.
  const gatheredBytes = Math.min(WORTHWHILE_FLUSH_BYTES, (2 * GATHERED_BYTES * brokers) / shards)
  const rate = bytes / shards
  const flushBytes = Math.min(Math.max(gatheredBytes, rate), (rate * config['table.flush.interval.ms']) / 1000, flush.bytes)
  const flushes = bytes / flushBytes
  // The shards of a table commit together.
  const commits = flushes / shardsPerTable
  const readBackBytes = bytes * Math.max(0, 1 - (CACHE_BYTES * brokers) / (shards * flushBytes))

  const [parquetBytes, fileBytes] = [bytes * PARQUET_RATIO, flushBytes * PARQUET_RATIO]
  const merge =
    fileBytes < BULK.sourceBytes
      ? ROUNDS
      : {
          rewrites: 1,
          writes: fileBytes / partBytes + (fileBytes / BULK.fileBytes) * BULK.writes,
          reads: 1 + Math.min(SHARD_PARTITIONS, flushBytes / BULK.rowGroupBytes),
        }
  const mergedBytes = parquetBytes * merge.rewrites
  const cleanUps = Math.min(tables / CLEAN_UP.seconds, commits / CLEAN_UP.writes)

  const liveSeconds = retentionHours === null ? yearSeconds : retentionHours * 3600
  const removedSeconds = config['table.deleted.file.retention.ms'] / 1000
  const expiredBytes = retentionHours === null ? 0 : parquetBytes
  // Each merge removes a copy of a byte, and so does retention.
  const [liveBytes, removedBytes] = [parquetBytes * liveSeconds, (mergedBytes + expiredBytes) * removedSeconds]
  const windowSeconds = Math.min(liveSeconds, WINDOW_MAX_MS / 1000, (WINDOW_COMMITS_MAX.bucket * tables) / commits)
  const windowBytes = Math.min(parquetBytes * windowSeconds, tables * windowBudgetBytes(liveBytes / tables, removedBytes / tables))
  return {
    storedBytes: liveBytes + removedBytes + windowBytes,
    requests: [
      { cause: 'tables', operation: 'put', requests: flushes, bytes: parquetBytes },
      { cause: 'tables', operation: 'putIfAbsent', requests: commits, bytes: 0 },
      { cause: 'tables', operation: 'get', requests: flushes * flush.reads + readBackBytes / BATCH_BYTES, bytes: readBackBytes },
      { cause: 'maintenance', operation: 'put', requests: flushes * merge.writes + cleanUps * CLEAN_UP.writes, bytes: mergedBytes },
      { cause: 'maintenance', operation: 'get', requests: flushes * merge.reads + commits * CLEAN_UP.readsPerCommit, bytes: mergedBytes },
    ],
  }
}
