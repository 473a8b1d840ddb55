/**
 * Plans *bulk merges*, which rewrite the flushes of a busy topic only once: about a hundred files become large ones, each with the rows of
 * one partition or of a few neighbours (ADR 10). Pure policy. `merge-plan.ts` has the files that are too small for this.
 */
import type { PartitionRows } from '../parquet/merge-shared.ts'
import { borderBytes, rowBytes, rowGroupBytesDefault } from '../parquet/row-group-sizes.ts'
import { dayEndsOf } from './day-ends.ts'
import { mergedBytesMax, weightOf } from './file-weight.ts'
import { byBlock, isMergeable, planOf } from './merge-plan.ts'
import type { MergePlan } from './merge-plan.ts'
import { agesFromMs } from './retained.ts'
import type { SnapshotView, TableFile } from './snapshot.ts'

const MiB = 1024 * 1024
/** A new file ends with the partition that brings it to `enough`. A partition with more than `undivided` gets several files. */
const FILE_BYTES = { min: 80 * MiB, enough: 144 * MiB, wanted: 160 * MiB, undivided: 208 * MiB, max: 240 * MiB }
export const bulkFileBytesMax = FILE_BYTES.max
/** Limit on the records of a merge, uncompressed, because deletions and erasures of its table wait for it. */
const PAYLOAD_BYTES_MAX = 4096 * MiB
/** A snapshot has an entry for each partition of each file, so a merge must collect this much for a partition, on average. */
const SLICE_BYTES_MIN = 1.5 * MiB
/** A run of files with at least these sizes is worth a bulk merge when it is full. */
const WAITING_BYTES_MIN = { file: MiB, slice: 20_000 }
/** Older files stay as they are, so that an upgrade does not rewrite whole tables. */
const AGE_MAX_MS = 2 * 86_400_000

export interface BulkPlanOptions {
  /** Unix milliseconds. */
  readonly nowMs: number
  /** As in `MergePlanOptions`. */
  readonly spanMs: number
  /** No more files are expected. */
  readonly isQuiet: boolean
  /** Files that span more partitions are first divided by `planArrangement`. */
  readonly partitionsMax: number
  /** Such files end a run. */
  readonly isDamaged?: (file: TableFile) => boolean
}

export interface BulkPlan {
  /** The merges that are due, the oldest first. */
  readonly due: readonly MergePlan[]
  /** Whether a file waits for a bulk merge, so that other merges must leave it alone. Also answers for files that come later. */
  readonly isReserved: (file: TableFile) => boolean
}

/** `shared` and `partitions` name the small files that may be merged. */
export function planBulkMerges(
  snapshot: SnapshotView,
  shared: readonly TableFile[],
  partitions: readonly number[],
  options: BulkPlanOptions,
): BulkPlan {
  const fits = (file: TableFile): boolean =>
    file.modifiedMs > options.nowMs - AGE_MAX_MS &&
    weightOf(file) <= mergedBytesMax &&
    widthOf(snapshot, file) <= options.partitionsMax &&
    options.isDamaged?.(file) !== true &&
    isMergeable(file)
  const isWorthWaiting = (file: TableFile): boolean =>
    weightOf(file) >= WAITING_BYTES_MIN.file && weightOf(file) >= widthOf(snapshot, file) * WAITING_BYTES_MIN.slice && fits(file)
  const due: MergePlan[] = []
  const released = new Set<TableFile>()
  const sequences = [...byBlock(snapshot, shared).map(({ files }) => files), ...partitions.map(one => snapshot.mergeCandidates(one))]
  for (const files of sequences.filter(sequence => sequence.some(isWorthWaiting))) {
    for (const { run, width } of completeRuns(snapshot, files, fits, options)) {
      const plan = planOf(run)
      if (run.length > 2 && plan.bytes >= Math.max(FILE_BYTES.min, width * SLICE_BYTES_MIN)) due.push(plan)
      else for (const file of run) released.add(file)
    }
  }
  due.sort((a, b) => a.files.at(-1)!.modifiedMs - b.files.at(-1)!.modifiedMs)
  return { due, isReserved: file => isWorthWaiting(file) && !released.has(file) }
}

/** When the next merge will be due if files keep coming at the same pace, Unix milliseconds. Until then, small files do not pile up. */
export function deadlineOf({ files }: MergePlan): number {
  const times = files.map(({ modifiedMs }) => modifiedMs)
  return 2 * Math.max(...times) - Math.min(...times)
}

/** The runs of neighbours that no further file will join, each with the most partitions that one of its files spans. */
function* completeRuns(
  snapshot: SnapshotView,
  files: readonly TableFile[],
  fits: (file: TableFile) => boolean,
  { spanMs, isQuiet }: BulkPlanOptions,
): Generator<{ readonly run: TableFile[]; readonly width: number }> {
  const dayEnds = dayEndsOf(files)
  let expiresMs = -Infinity
  for (let at = 0; at < files.length;) {
    const run: TableFile[] = []
    let [width, bytes, payloadBytes, heldBytes, isFull] = [0, 0, 0, 0, false]
    const lastMs = Math.max(expiresMs, agesFromMs(files[at]!)) + spanMs
    for (; !isFull && at < files.length && fits(files[at]!) && agesFromMs(files[at]!) <= lastMs; at++) {
      const file = files[at]!
      run.push(file)
      expiresMs = Math.max(expiresMs, agesFromMs(file))
      width = Math.max(width, widthOf(snapshot, file))
      bytes += weightOf(file)
      payloadBytes += Math.max(file.payloadBytes ?? 0, weightOf(file))
      heldBytes += heldBytesOf(snapshot, file)
      isFull = bytes >= width * FILE_BYTES.wanted || payloadBytes >= PAYLOAD_BYTES_MAX || heldBytes >= mergedBytesMax || dayEnds.has(file)
    }
    if (run.length === 0) at++
    else if (isFull || isQuiet || at < files.length) yield { run, width }
  }
}

function widthOf(snapshot: SnapshotView, file: TableFile): number {
  const span = file.isShared ? snapshot.partitionSpan(file) : undefined
  return span === undefined ? 1 : span.last - span.first + 1
}

const heldBytesByFile = new WeakMap<TableFile, number>()

/**
 * The memory that a merge needs for a file: its largest row group with several partitions, which stays decoded from the first of them to
 * the last. The slices tell where the writer has ended row groups.
 */
function heldBytesOf(snapshot: SnapshotView, file: TableFile): number {
  let most = heldBytesByFile.get(file)
  if (most !== undefined) return most
  most = Math.min(borderBytes, Math.max(file.payloadBytes ?? file.bytes, borderBytes / 4))
  let [bytes, rows] = [0, 0]
  for (const slice of snapshot.fileSlices(file)) {
    const isShared = rows > 0
    bytes += slice.payloadBytes
    rows += slice.rows
    if (isShared) most = Math.max(most, Math.min(rowGroupBytesDefault, bytes + rows * rowBytes))
    if (bytes >= borderBytes) bytes = rows = 0
  }
  heldBytesByFile.set(file, most)
  return most
}

/** Divides all rows of a merge among its new files. */
export function outputsOf(snapshot: SnapshotView, plan: MergePlan): PartitionRows[][] {
  const byPartition = new Map<number, { readonly first: number; readonly bytes: number }[]>()
  for (const file of plan.files) {
    const slices = snapshot.fileSlices(file)
    const scale = weightOf(file) / slices.reduce((sum, { payloadBytes, rows }) => sum + payloadBytes + rows, 0)
    for (const { partition, firstOffset, payloadBytes, rows } of slices) {
      byPartition.getOrInsert(partition, []).push({ first: firstOffset, bytes: (payloadBytes + rows) * scale })
    }
  }
  const outputs: PartitionRows[][] = []
  let [filled, left] = [Infinity, plan.bytes]
  for (const [partition, slices] of [...byPartition].sort(([a], [b]) => a - b)) {
    const pieces = piecesOf(slices.sort((a, b) => a.first - b.first))
    for (const [at, { first, bytes }] of pieces.entries()) {
      if (at > 0 || filled + bytes > FILE_BYTES.max || (filled >= FILE_BYTES.enough && left >= FILE_BYTES.min)) {
        outputs.push([])
        filled = 0
      }
      outputs.at(-1)!.push({ partition, fromOffset: first, endOffset: pieces[at + 1]?.first ?? Number.MAX_SAFE_INTEGER })
      filled += bytes
      left -= bytes
    }
  }
  return outputs
}

/** Joins the slices of a partition into as few pieces of similar size as fit into files. */
function piecesOf(slices: readonly { readonly first: number; readonly bytes: number }[]): { readonly first: number; bytes: number }[] {
  const total = slices.reduce((sum, { bytes }) => sum + bytes, 0)
  const even = total / Math.ceil(total / FILE_BYTES.undivided)
  const pieces = [{ first: 0, bytes: 0 }]
  let done = 0
  for (const { first, bytes } of slices) {
    if (done + bytes / 2 > pieces.length * even || pieces.at(-1)!.bytes + bytes > FILE_BYTES.max) pieces.push({ first, bytes: 0 })
    pieces.at(-1)!.bytes += bytes
    done += bytes
  }
  return pieces
}
