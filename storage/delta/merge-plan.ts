/**
 * Decides which small files of a partition to merge into one. Pure policy; storage/maintenance does the work.
 *
 * A run is a sequence of files that Bayou wrote and that are neighbours by first offset. Files that other writers rewrote keep the layout
 * that those chose. Offsets of neighbours may interleave, as those of transactions do that were open at the same time; the merge sorts the
 * rows. No run passes a large file, because the merged file would span its offsets.
 *
 * A run is merged only if the result is at least `growth` times as large as its largest member. So whenever a byte is rewritten, the file
 * that it lives in has grown by that factor, and no byte is rewritten more often than the logarithm of the target size: a table with ten
 * commits a second stays healthy at a bounded cost. All sizes are weights: a file's size, or more if its rows compress unusually well
 * (`file-weight.ts`).
 *
 * A run ends where the timestamps reach a new day in UTC (`day-ends.ts`). No further files will join it then, so it is merged once more,
 * whatever its sizes.
 */
import { dayEndsOf } from './day-ends.ts'
import { mergedBytesMax, weightOf } from './file-weight.ts'
import { agesFromMs } from './retained.ts'
import { isOwnDataFile } from '../paths.ts'
import type { SnapshotView, TableFile } from './snapshot.ts'

export interface MergePlanOptions {
  /** Smallest number of files in a run. A run that fills half of the target may have fewer. Default 32. */
  readonly filesMin?: number
  /** Largest number of files in a run. Default 1,024. */
  readonly filesMax?: number
  /** Largest size of a merged file. Files of half of it or more are not merged. Default 64 MiB. */
  readonly targetBytes?: number
  /**
   * Most time between the expiry of the first and of the last file of a run. Retention deletes from the beginning of a partition, so a file
   * expires when all records up to its end are old; records that arrive out of order do not prevent a merge. No limit by default.
   */
  readonly spanMs?: number
  /** The factor by which a merged file is larger than its largest source. Default 8. */
  readonly growth?: number
  /** Prefers the run with the largest files, which takes the small ones between them along. */
  readonly largestFirst?: boolean
  /** Files that wait for a bulk merge (`bulk-plan.ts`), or are damaged. They end a run. */
  readonly isReserved?: (file: TableFile) => boolean
}

/** Options for a table that gets no more records: waiting for more files would leave its small ones unmerged forever. */
export const quietTable: MergePlanOptions = { filesMin: 4, growth: 2, largestFirst: true }

export interface MergePlan {
  /** By first offset. Shared files are in the order in which they were written. */
  readonly files: readonly TableFile[]
  readonly bytes: number
  readonly first: number
  readonly last: number
}

/**
 * Returns the cheapest run of a partition's own files that is worth merging, the oldest among equals, or null if there is none. Files that
 * other partitions share are left to `planArrangement`.
 */
export function planMerge(snapshot: SnapshotView, partition: number, options: MergePlanOptions = {}): MergePlan | null {
  return cheapestRun(snapshot.mergeCandidates(partition), options)
}

function cheapestRun(files: readonly TableFile[], options: MergePlanOptions): MergePlan | null {
  if (files.length === 0) return null
  const filesMin = options.filesMin ?? 32
  const filesMax = options.filesMax ?? 1024
  const targetBytes = options.targetBytes ?? mergedBytesMax
  const growth = options.growth ?? 8
  const most = { ...options, targetBytes, filesMax, spanMs: options.spanMs ?? Infinity, dayEnds: dayEndsOf(files) }
  for (const run of most.dayEnds.size === 0 ? [] : runs(files, { ...most, limit: targetBytes / 2 }))
    if (run.length > 1 && most.dayEnds.has(run.at(-1)!)) return planOf(run)
  // Small files first: merging them costs least, and readers gain most from it.
  const limits: number[] = []
  for (let bytes = 4096; bytes < targetBytes / 2; bytes *= growth) limits.push(bytes)
  limits.push(targetBytes / 2)
  for (const limit of options.largestFirst === true ? limits.toReversed() : limits) {
    for (const run of runs(files, { ...most, limit })) {
      const plan = planOf(run)
      if (run.length < filesMin && plan.bytes < targetBytes / 2) continue
      const largest = Math.max(...run.map(file => weightOf(file)))
      if (plan.bytes >= growth * largest) return plan
    }
  }
  return null
}

/** An arrangement, which is a merge of files that several partitions share, divides these partitions into this many blocks. */
const BLOCK_PARTS = 16
/** Uncompressed bytes of shared files that are merged at once: each file may have a row group in memory. */
export const PAYLOAD_BYTES_MAX = 256 * 1024 * 1024

export interface ArrangementPlan extends MergePlan {
  /** Partitions per output file: those with the same `floor(partition / blockPartitions)` share one. Infinity for a single file. */
  readonly blockPartitions: number
}

/**
 * Returns a run of files that several partitions share and that are worth merging, or null. Small ones become a larger one. When they are
 * large enough, they become one for each block of partitions, and these in turn files of smaller blocks, until a partition has files of its
 * own. So a byte is rewritten once for each level of blocks, and a table of many partitions never gets many small files at once.
 */
export function planArrangement(
  snapshot: SnapshotView,
  options: MergePlanOptions = {},
  shared: readonly TableFile[] = snapshot.smallSharedFiles(),
): ArrangementPlan | null {
  const targetBytes = options.targetBytes ?? mergedBytesMax
  for (const { size, files } of byBlock(snapshot, shared)) {
    const small = cheapestRun(files, options)
    if (small !== null) return { ...small, blockPartitions: small.bytes < targetBytes / 4 ? Infinity : size / BLOCK_PARTS }
    const most = {
      ...options,
      targetBytes,
      filesMax: options.filesMax ?? 1024,
      spanMs: options.spanMs ?? Infinity,
      dayEnds: dayEndsOf(files),
    }
    for (const run of runs(files, { ...most, limit: targetBytes })) {
      const plan = planOf(run)
      if (run.length > 1 && plan.bytes >= targetBytes / 2) return { ...plan, blockPartitions: size / BLOCK_PARTS }
    }
  }
  return null
}

/**
 * Groups small shared files by the smallest block that has their partitions, in the order in which they were written. Where large files lie
 * between two of them, one is listed too, so that it ends the run.
 */
export function byBlock(snapshot: SnapshotView, shared: readonly TableFile[]): { readonly size: number; readonly files: TableFile[] }[] {
  const blocks = new Map<string, { readonly size: number; readonly files: TableFile[] }>()
  for (const file of shared) {
    const { first, last } = snapshot.partitionSpan(file)!
    const { size, index } = blockOf(first, last)
    blocks.getOrInsert(`${size}/${index}`, { size, files: [] }).files.push(file)
  }
  return Array.from(blocks.values(), ({ size, files }) => ({ size, files: inWrittenOrder(snapshot, files) }))
}

/** A merged file has the time of modification of its newest source, so that time tells its place among the others. */
function inWrittenOrder(snapshot: SnapshotView, files: TableFile[]): TableFile[] {
  const partitions = { first: Infinity, last: -1 }
  for (const file of files.sort((a, b) => a.modifiedMs - b.modifiedMs || (a.key < b.key ? -1 : 1))) {
    const { first, last } = snapshot.partitionSpan(file)!
    partitions.first = Math.min(partitions.first, first)
    partitions.last = Math.max(partitions.last, last)
  }
  return files.flatMap((file, at) => {
    const nextMs = files[at + 1]?.modifiedMs ?? -Infinity
    const large = nextMs > file.modifiedMs ? snapshot.largeFileBetween(file.modifiedMs, nextMs, partitions) : undefined
    return large === undefined ? file : [file, large]
  })
}

/**
 * The smallest block that contains both partitions. A block's size is a power of `BLOCK_PARTS`, and it begins at a multiple of its size.
 */
function blockOf(first: number, last: number): { readonly size: number; readonly index: number } {
  let size = 1
  while (Math.floor(first / size) !== Math.floor(last / size)) size *= BLOCK_PARTS
  return { size, index: Math.floor(first / size) }
}

/**
 * Runs of mergeable neighbours, each of at most `limit` bytes. A run ends where one more file would exceed its size, number, time span or day.
 */
function* runs(
  files: readonly TableFile[],
  most: MergePlanOptions & { limit: number; targetBytes: number; filesMax: number; spanMs: number; dayEnds: ReadonlySet<TableFile> },
): Generator<TableFile[]> {
  let run: TableFile[] = []
  let bytes = 0
  let payloadBytes = 0
  let firstExpiresMs = 0
  let expiresMs = -Infinity
  for (const file of files) {
    if (file.range.kind !== 'known') continue
    const fits = weightOf(file) <= most.limit && most.isReserved?.(file) !== true && isMergeable(file)
    expiresMs = Math.max(expiresMs, agesFromMs(file))
    const isTooFar = run.length > 0 && (expiresMs - firstExpiresMs > most.spanMs || most.dayEnds.has(run.at(-1)!))
    payloadBytes += file.payloadBytes ?? 0
    if (
      !fits ||
      bytes + weightOf(file) > most.targetBytes ||
      payloadBytes > PAYLOAD_BYTES_MAX ||
      run.length === most.filesMax ||
      isTooFar
    ) {
      if (run.length > 0) yield run
      run = []
      bytes = 0
      payloadBytes = file.payloadBytes ?? 0
    }
    if (fits) {
      if (run.length === 0) firstExpiresMs = expiresMs
      run.push(file)
      bytes += weightOf(file)
    }
  }
  if (run.length > 0) yield run
}

/** Whether the file can be rewritten without loss: Bayou wrote it, and every row has an offset. */
export function isMergeable(file: TableFile): boolean {
  return (file.nullOffsets ?? 0) === 0 && file.deletionVector === null && isOwnDataFile(file.path)
}

/** Returns the plan that replaces exactly these consecutive files. */
export function planOf(run: readonly TableFile[]): MergePlan {
  let bytes = 0
  let last = -1
  for (const file of run) {
    bytes += weightOf(file)
    last = Math.max(last, file.last)
  }
  return { files: run, bytes, first: run[0]?.first ?? 0, last }
}
