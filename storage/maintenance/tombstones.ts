/**
 * Decides which tombstones may be dropped once their retention is over. Compaction has removed the older records of their keys from their
 * own partitions, but another partition, or the history below the log start, may still have one (`retention-rule.ts`).
 *
 * A table with one partition and no history needs no search. Otherwise one search serves all partitions of the shard: it reads the keys of
 * the files that are not younger than the tombstones. There is a pause between searches, so their cost does not grow with the number of
 * partitions.
 */
import { weightOf } from '../delta/file-weight.ts'
import { newestRecordMs } from '../delta/retained.ts'
import { dataFileKey } from '../delta/snapshot.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { DeltaTable } from '../delta/table.ts'
import { KeyOffsets } from '../parquet/key-offsets.ts'
import type { ParquetCodec } from '../parquet/parquet-codec.ts'
import type { Offset } from '../types.ts'
import { namingDamage } from './rewriter/damaged-files.ts'
import { pause } from './rewriter/step.ts'
import type { JobSteps } from './rewriter/step.ts'
import { openFiles } from './rewriting.ts'
import type { RewritingDependencies, RewrittenShard } from './rewriting.ts'

/** The tombstones that may be dropped. */
export interface Clearance {
  readonly files: ReadonlySet<TableFile>
  /**
   * The memory of the `KeyOffsets` that the search has filled: only the tombstones that it has cleared there may be dropped. If absent, all
   * tombstones in `files` may be dropped.
   */
  readonly keys?: SharedArrayBuffer
}

export const noClearance: Clearance = { files: new Set() }

interface SearchedShard extends RewrittenShard {
  readonly logs: readonly { readonly partition: number; readonly logStartOffset: Offset }[]
}

interface SearchDependencies extends RewritingDependencies {
  readonly parquet: Pick<ParquetCodec, 'searchTombstones' | 'verify'>
  readonly options: { readonly keyBytesMax: number }
}

/** Limits of the files that are read together or merged into one. A larger file is processed by itself. */
export const JOB_BYTES_MAX = 64 * 1024 * 1024
export const JOB_FILES_MAX = 256

/** The pause after a search is at least this share of `delete.retention.ms`, and at least this multiple of the search's duration. */
const [REST_SHARE, REST_FACTOR] = [1 / 4, 10]
/** While tombstones have to stay, the time between two attempts doubles within these bounds. */
const [RETRY_MIN_MS, RETRY_MAX_MS] = [1000, 3_600_000]

/** The last search of each table, and the last attempt after which tombstones had to stay. `endMs`: Unix milliseconds. */
const searches = new WeakMap<DeltaTable, { readonly endMs: number; readonly tookMs: number }>()
const retries = new WeakMap<DeltaTable, { readonly endMs: number; readonly restMs: number }>()

/** Whether tombstones have to wait for the next attempt. */
export function isResting(table: DeltaTable, deleteRetentionMs: number, nowMs: number): boolean {
  const [search, retry] = [searches.get(table), retries.get(table)]
  // A clock that is set back must not make a rest much longer.
  if (retry !== undefined && Math.abs(nowMs - retry.endMs) < retry.restMs) return true
  return search !== undefined && Math.abs(nowMs - search.endMs) < Math.max(deleteRetentionMs * REST_SHARE, search.tookMs * REST_FACTOR)
}

/**
 * To be called after the compaction passes. If a `due` file is still in the table, none of its tombstones could be dropped, and the next
 * attempt is delayed.
 */
export function noteAttempt(table: DeltaTable, due: readonly TableFile[], nowMs: number): void {
  if (due.length === 0) return
  const restMs = Math.min(RETRY_MAX_MS, Math.max(RETRY_MIN_MS, 2 * (retries.get(table)?.restMs ?? 0)))
  if (due.some(({ key }) => table.snapshot.fileByKey(key) !== undefined)) retries.set(table, { endMs: nowMs, restMs })
  else retries.delete(table)
}

/**
 * Finds the tombstones that may be dropped. `due`: files that compaction has already processed, with tombstones whose retention is over.
 * Throws StoreError, FileGoneError, or an error of the Parquet workers.
 */
export async function* clearTombstones(shard: SearchedShard, due: readonly TableFile[], deps: SearchDependencies): JobSteps<Clearance> {
  if (due.length === 0) return noClearance
  const { env, parquet, options } = deps
  const { table } = shard
  if (shard.isSplit) await table.catchUp(0)
  const logStarts = new Map(shard.logs.map(log => [log.partition, log.logStartOffset]))
  const suspects = suspectsOf(table, due, logStarts)
  if (suspects.length === 0) return { files: new Set(due) }
  const startMs = env.clock.now()
  try {
    // Files of a shallow clone cannot be read.
    if (suspects.some(file => dataFileKey(table.location, file) === null)) return noClearance
    const tombstones = due.reduce((sum, file) => sum + (file.nullValues ?? file.records ?? Infinity), 0)
    const { memory: keys } = KeyOffsets.create(tombstones, options.keyBytesMax, env)
    const inputs = (files: readonly TableFile[]) => openFiles(shard, files, deps)
    let [noted, marked] = [0, 0]
    for (const files of portionsOf(due)) {
      noted += await namingDamage(shard, files, deps, parquet.searchTombstones({ files: await inputs(files), keys, step: 'collect' }))
      yield pause
    }
    for (const files of portionsOf(suspects)) {
      if (marked === noted) break
      const about = files.map(({ partition, nullValues }) => ({ partition, hasTombstones: nullValues !== 0 }))
      const marking = parquet.searchTombstones({ files: await inputs(files), keys, step: 'mark', about, logStarts })
      marked += await namingDamage(shard, files, deps, marking)
      yield pause
    }
    return marked === noted ? noClearance : { files: new Set(due), keys }
  } finally {
    const endMs = env.clock.now()
    searches.set(table, { endMs, tookMs: endMs - startMs })
  }
}

/**
 * Returns the files that may have an older row for the key of a tombstone in `due`. A file that several partitions share is returned whole,
 * not as its slices for single partitions.
 */
function suspectsOf({ snapshot }: DeltaTable, due: readonly TableFile[], logStarts: ReadonlyMap<number, Offset>): TableFile[] {
  const partitions = new Set(due.map(file => file.partition))
  const newestMs = due.reduce((newest, file) => Math.max(newest, file.maxTimestampMs === undefined ? Infinity : newestRecordMs(file)), 0)
  const isSuspect = ({ partition, first, minTimestampMs = 0, nullTimestamps = 0 }: TableFile): boolean => {
    if (partitions.has(partition) && first < (logStarts.get(partition!) ?? 0)) return true
    return (partitions.size > 1 || !partitions.has(partition)) && (minTimestampMs <= newestMs || nullTimestamps > 0)
  }
  return [...snapshot.allFiles()].filter(
    file => file.range.kind !== 'none' && (file.isShared ? snapshot.slicesOf(file).some(isSuspect) : isSuspect(file)),
  )
}

/** Divides files into groups that are read together. */
export function portionsOf(files: readonly TableFile[]): TableFile[][] {
  const portions: TableFile[][] = []
  let bytes = Infinity
  for (const file of files) {
    if (bytes + weightOf(file) > JOB_BYTES_MAX || portions.at(-1)!.length >= JOB_FILES_MAX) {
      portions.push([])
      bytes = 0
    }
    portions.at(-1)!.push(file)
    bytes += weightOf(file)
  }
  return portions
}
