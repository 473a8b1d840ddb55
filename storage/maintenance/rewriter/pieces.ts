/**
 * Splits the rewrite of large files, such as those from another program's OPTIMIZE, into pieces, because the files that replace them are
 * built in memory.
 */
import { weightOf } from '../../delta/file-weight.ts'
import type { TableFile } from '../../delta/snapshot.ts'
import type { OffsetRanges } from '../../parquet/merge-shared.ts'

/**
 * Divides all offsets of the partitions of `slices` into pieces of about `bytesMax`, if the rows of each are spread evenly over its offsets.
 * Slices may overlap.
 */
export function piecesOf(slices: readonly TableFile[], bytesMax: number): OffsetRanges[] {
  const pieces: Map<number, readonly [number, number]>[] = []
  let filled = Infinity
  for (const [partition, some] of Map.groupBy(slices, slice => slice.partition!)) {
    const parts = some.flatMap(slice => partsOf(slice, bytesMax)).sort((a, b) => a.first - b.first)
    for (const [at, { first, bytes }] of parts.entries()) {
      if (filled + bytes > bytesMax && first !== parts[at - 1]?.first) {
        pieces.push(new Map())
        filled = 0
      }
      filled += bytes
      const piece = pieces.at(-1)!
      piece.set(partition, [piece.get(partition)?.[0] ?? (at === 0 ? 0 : first), parts[at + 1]?.first ?? Number.MAX_SAFE_INTEGER])
    }
  }
  return pieces
}

function partsOf(slice: TableFile, bytesMax: number): { readonly first: number; readonly bytes: number }[] {
  const offsets = slice.last + 1 - slice.first
  const length = Math.max(1, Math.min(offsets, Math.ceil(weightOf(slice) / bytesMax)))
  return Array.from({ length }, (_, at) => ({ first: slice.first + Math.floor((offsets * at) / length), bytes: weightOf(slice) / length }))
}
