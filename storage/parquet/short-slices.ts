/**
 * Copies the rows of a partition from small files that several partitions share. Frequent flushes of many partitions leave a few rows per
 * file and partition (a *slice*). The general way to read rows in offset order, `forEachOrdered`, would spend far more on preparing each
 * slice than on its rows.
 */
import type { FileWithCachedGroups, RowGroupCache } from './row-group-cache.ts'
import type { OpenFile } from './ordered-rows.ts'
import { copyRow, offsetAt } from './row-view.ts'
import type { RowView } from './row-view.ts'
import type { TopicFileWriter } from './topic-file-writer.ts'

/** A file's slices count as short if they have at most this many rows on average. */
const SLICE_ROWS_MAX = 64
/** Memory for the decoded files of one merge. */
const DECODED_BYTES_MAX = 32 * 1024 * 1024

interface Slice {
  readonly view: RowView
  readonly start: number
  readonly end: number
  readonly firstOffset: number
}

export class ShortSlices {
  readonly #views = new Map<OpenFile, RowView>()

  /**
   * Decodes the files that have one row group and short slices, as far as memory allows. Throws ParquetFormatError, UnsupportedColumnError.
   */
  static async decode(files: readonly FileWithCachedGroups[], groupCache: RowGroupCache): Promise<ShortSlices> {
    const short = new ShortSlices()
    for (const file of files) {
      const { footer, spans, deleted } = file
      if (footer.rowGroups.length !== 1 || deleted !== null || footer.rows > spans.size * SLICE_ROWS_MAX) continue
      const reader = groupCache.keep(file, footer.rowGroups[0]!, DECODED_BYTES_MAX)
      if (reader === null) break
      const view = await reader.readStored()
      if (view?.rows === footer.rows) short.#views.set(file, view)
    }
    return short
  }

  /**
   * Writes the rows of a partition with from ≤ offset < end, and returns the number of all its rows. Writes nothing and returns null if one
   * of the files was not decoded, or if their offsets interleave or repeat.
   */
  copy(files: readonly OpenFile[], partition: number, fromOffset: number, endOffset: number, writer: TopicFileWriter): number | null {
    const slices: Slice[] = []
    for (const file of files) {
      const view = this.#views.get(file)
      const span = file.spans.get(partition)
      if (view === undefined || span === undefined) return null
      slices.push({ view, start: span.start, end: span.start + span.count, firstOffset: offsetAt(view, span.start) ?? -1 })
    }
    slices.sort((a, b) => a.firstOffset - b.firstOffset)
    if (!ascends(slices)) return null
    let rows = 0
    for (const { view, start, end } of slices) {
      for (let row = start; row < end; row++) {
        const offset = offsetAt(view, row)!
        if (offset >= fromOffset && offset < endOffset) copyRow(view, row, offset, writer.columns)
        writer.cutAtTemplateLimit()
        writer.cutIfFull()
      }
      rows += end - start
    }
    return rows
  }
}

function ascends(slices: readonly Slice[]): boolean {
  let last = -1
  for (const { view, start, end } of slices) {
    for (let row = start; row < end; row++) {
      const offset = offsetAt(view, row) ?? -1
      if (offset <= last) return false
      last = offset
    }
  }
  return true
}
