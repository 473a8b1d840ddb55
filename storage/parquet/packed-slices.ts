/**
 * Packs file slices into one array of numbers, so that sending a thousand to another thread, or keeping them, costs only one object. A
 * *slice* describes the rows that one partition has in a data file.
 */
import type { FileSlice } from './file-slices.ts'

export type PackedSlices = Float64Array

/** Numbers per slice. The timestamps are NaN if the slice has none. */
export const sliceWidth = 8
export const sliceFields = {
  partition: 0,
  rows: 1,
  firstOffset: 2,
  lastOffset: 3,
  payloadBytes: 4,
  nullValues: 5,
  minMs: 6,
  maxMs: 7,
} as const

/** Keeps the order, and every number as it is. */
export function packSlices(slices: readonly FileSlice[]): PackedSlices {
  const packed = new Float64Array(slices.length * sliceWidth)
  let at = 0
  for (const slice of slices) {
    packed[at++] = slice.partition
    packed[at++] = slice.rows
    packed[at++] = slice.firstOffset
    packed[at++] = slice.lastOffset
    packed[at++] = slice.payloadBytes
    packed[at++] = slice.nullValues
    packed[at++] = slice.timestamps?.minMs ?? Number.NaN
    packed[at++] = slice.timestamps?.maxMs ?? Number.NaN
  }
  return packed
}

/** The reverse of `packSlices`. */
export function unpackSlices(packed: PackedSlices): FileSlice[] {
  const slices: FileSlice[] = []
  for (let at = 0; at < packed.length; at += sliceWidth) slices.push(sliceAt(packed, at))
  return slices
}

/** Returns the index of a partition's slice, or -1 if it has none. The slices must be in the order of their partitions. */
export function indexOfSlice(packed: PackedSlices, partition: number): number {
  let low = 0
  let high = packed.length / sliceWidth
  while (low < high) {
    const middle = (low + high) >>> 1
    if (packed[middle * sliceWidth]! < partition) low = middle + 1
    else high = middle
  }
  return packed[low * sliceWidth] === partition ? low : -1
}

function sliceAt(packed: PackedSlices, at: number): FileSlice {
  return {
    partition: packed[at]!,
    rows: packed[at + 1]!,
    firstOffset: packed[at + 2]!,
    lastOffset: packed[at + 3]!,
    payloadBytes: packed[at + 4]!,
    nullValues: packed[at + 5]!,
    timestamps: Number.isNaN(packed[at + 6]) ? null : { minMs: packed[at + 6]!, maxMs: packed[at + 7]! },
  }
}
