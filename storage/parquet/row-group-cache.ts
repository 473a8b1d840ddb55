/**
 * Keeps decoded row groups of files that hold several partitions, for the later partitions of a merge or read. Those beyond a memory budget
 * are decoded again.
 */
import type { RowGroup } from './format/footer.ts'
import type { OpenFile } from './ordered-rows.ts'
import { RowGroupReader } from './row-group-reader.ts'
import type { RowGroupOptions } from './row-group-reader.ts'
import { rowBytes } from './row-group-sizes.ts'

export interface FileWithCachedGroups extends OpenFile {
  readonly cachedGroups: Map<number, RowGroupReader>
}

/** Larger than the payload of the files that are merged at once (`delta/merge-plan.ts`), so that the limit is rarely reached. */
const BYTES_MAX = 384 * 1024 * 1024

export class RowGroupCache {
  readonly #options: RowGroupOptions
  readonly #bytesMax: number
  #bytes = 0

  /** With `asStored`, readers return typed columns as they are stored. Otherwise they rebuild the values of messages from them. */
  constructor(options: Omit<RowGroupOptions, 'isNarrow' | 'isKept'> = { asStored: true }, bytesMax = BYTES_MAX) {
    this.#options = { ...options, isNarrow: false, isKept: true }
    this.#bytesMax = bytesMax
  }

  /** Adds a row group to the cache and returns its reader. Returns null if the cache would then exceed `bytesMax`. */
  keep(file: FileWithCachedGroups, group: RowGroup, bytesMax = this.#bytesMax): RowGroupReader | null {
    const bytes = decodedBytesOf(file, group)
    if (this.#bytes + bytes > bytesMax) return null
    this.#bytes += bytes
    const reader = new RowGroupReader(file.reader, file.footer, group, this.#options)
    file.cachedGroups.set(group.index, reader)
    return reader
  }

  /** Call before reading a partition. Caches the row groups that also hold rows of later partitions. */
  begin(file: FileWithCachedGroups, partition: number): void {
    const end = endOf(file, partition)
    let start = 0
    for (const group of file.footer.rowGroups) {
      const isShared = end === null || (start < end && end < start + group.rows)
      if (isShared && !file.cachedGroups.has(group.index)) this.keep(file, group)
      start += group.rows
    }
  }

  /** Call after reading a partition. Drops the row groups that hold no rows of later partitions. */
  end(file: FileWithCachedGroups, partition: number): void {
    const end = endOf(file, partition) ?? 0
    let groupEnd = 0
    for (const group of file.footer.rowGroups) {
      groupEnd += group.rows
      if (groupEnd > end) return
      file.cachedGroups.get(group.index)?.drop()
      if (file.cachedGroups.delete(group.index)) this.#bytes -= decodedBytesOf(file, group)
    }
  }
}

/** The row after the last one of the partition; null if the footer does not say it. */
function endOf({ spans }: OpenFile, partition: number): number | null {
  const span = spans.get(partition)
  return span === undefined ? null : span.start + span.count
}

/**
 * Estimates a row group's decoded size. The footer's sizes are not enough: dictionaries, runs of nulls and empty headers take almost no
 * space when encoded.
 */
function decodedBytesOf({ footer, slices }: OpenFile, group: RowGroup): number {
  let payloadBytes = 0
  for (const slice of slices ?? []) payloadBytes += slice.payloadBytes
  const share = Math.ceil((payloadBytes * group.rows) / Math.max(1, footer.rows))
  return Math.max(group.uncompressedBytes, group.decodedBytes, share) + group.rows * rowBytes
}
