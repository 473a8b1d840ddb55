/**
 * Finds which partitions have rows in a data file, and their offsets. Our own files state this in their footers. Files of other programs
 * may be in any order, so their columns are read.
 */
import { ParquetFormatError } from './errors.ts'
import type { FileSlice } from './file-slices.ts'
import { nullCountOf } from './format/footer.ts'
import { everyRow } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import { lengthAt, offsetAt, partitionAt, timestampMsAt } from './row-view.ts'

/** Limit on the partitions of a file, because another program may write any numbers into the column `partition`. */
const SLICES_MAX = 100_000

export interface FoundSlices {
  /** By partition. */
  readonly slices: readonly FileSlice[]
}

/** Without `countsTombstones`, each `nullValues` is 0. Throws ParquetFormatError, UnsupportedColumnError, and whatever the reader rejects with. */
export async function findSlices(file: OpenFile, countsTombstones: boolean): Promise<FoundSlices> {
  if (file.slices !== null) return { slices: file.slices }
  const found = new Map<number, { -readonly [K in keyof FileSlice]: FileSlice[K] }>()
  const { rows, rowGroups } = file.footer
  const rowBytes = rowGroups.reduce((sum, group) => sum + group.uncompressedBytes, 0) / Math.max(1, rows)
  // Values are most of the file, and are read only to count tombstones.
  const mayHaveNulls = countsTombstones && rowGroups.some(group => nullCountOf(group, 'value') !== 0)
  await everyRow(file, new Set(['partition', 'offset', 'timestamp', ...(mayHaveNulls ? (['value'] as const) : [])]), (view, row) => {
    const partition = partitionAt(view, row)
    const offset = offsetAt(view, row)
    if (partition === null || partition < 0 || offset === null || offset < 0) return
    let slice = found.get(partition)
    if (slice === undefined) {
      if (found.size === SLICES_MAX) throw new ParquetFormatError(`more than ${SLICES_MAX} partitions in one file`)
      slice = { partition, rows: 0, firstOffset: offset, lastOffset: offset, payloadBytes: 0, nullValues: 0, timestamps: null }
      found.set(partition, slice)
    }
    slice.rows++
    slice.firstOffset = Math.min(slice.firstOffset, offset)
    slice.lastOffset = Math.max(slice.lastOffset, offset)
    if (mayHaveNulls && lengthAt(view.value, row) < 0) slice.nullValues++
    const ms = timestampMsAt(view, row)
    const { timestamps } = slice
    if (ms !== -1 && (timestamps === null || ms < timestamps.minMs || ms >= timestamps.maxMs)) {
      // Timestamps are rounded down to milliseconds when they are read.
      slice.timestamps = { minMs: Math.min(ms, timestamps?.minMs ?? ms), maxMs: Math.max(ms + 1, timestamps?.maxMs ?? 0) }
    }
  })
  const slices = [...found.values()].sort((a, b) => a.partition - b.partition)
  for (const slice of slices) slice.payloadBytes = Math.round(slice.rows * rowBytes)
  return { slices }
}
