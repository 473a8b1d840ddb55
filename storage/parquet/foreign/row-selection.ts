/** Chooses the rows of an attached table that one read turns into records. */
import type { DeletedRows } from '../deleted-rows.ts'
import { decodeOffsets } from './row-offsets.ts'

/** Rows of a file in their order, and the offset of each. */
export interface SelectedRows {
  readonly rows: Int32Array
  readonly offsets: Float64Array
}

/**
 * The offsets of a data file's rows. `first` is that of the first row, and `last` the greatest. `offsets` has the encoded offset of each
 * row, or is null if the rows are numbered consecutively from `first`.
 */
interface NumberedFile {
  readonly first: number
  readonly last: number
  readonly offsets: Uint8Array | null
}

/** Selects the `rowsMax` rows with the lowest offsets in a range. Files are added one by one. */
export class RowSelection {
  /** One for each file. */
  files: SelectedRows[] = []
  /** All rows with offsets below this are selected. */
  end: number
  readonly #from: number
  readonly #rowsMax: number

  constructor(from: number, end: number, rowsMax: number) {
    this.#from = from
    this.end = end
    this.#rowsMax = rowsMax
  }

  /** Whether offsets ascend through all files, as in a table that was only appended to. */
  get isAscending(): boolean {
    let last = -1
    for (const { offsets } of this.files) {
      for (const offset of offsets) {
        if (offset < last) return false
        last = offset
      }
    }
    return true
  }

  /** Throws ParquetFormatError. */
  add({ first, last, offsets: encoded }: NumberedFile, rowCount: number, deleted: DeletedRows | null): void {
    const from = this.#from
    const end = Math.min(this.end, last + 1)
    const stored = encoded === null ? null : decodeOffsets(encoded)
    const start = stored === null ? Math.max(0, from - first) : 0
    const stop = Math.min(rowCount, stored?.length ?? end - first)
    const rows = new Int32Array(Math.max(0, stored === null ? Math.min(stop - start, this.#rowsMax + 1) : stop))
    const offsets = new Float64Array(rows.length)
    let count = 0
    for (let row = start; row < stop && count < rows.length; row++) {
      const offset = stored === null ? first + row : stored[row]!
      if (offset < from || offset >= end || deleted?.has(row) === true) continue
      rows[count] = row
      offsets[count++] = offset
    }
    this.files.push({ rows: rows.slice(0, count), offsets: offsets.slice(0, count) })
    this.#trim()
  }

  #trim(): void {
    const count = this.files.reduce((sum, { rows }) => sum + rows.length, 0)
    if (count <= this.#rowsMax) return
    const all = new Float64Array(count)
    let at = 0
    for (const { offsets } of this.files) {
      all.set(offsets, at)
      at += offsets.length
    }
    const end = (this.isAscending ? all : all.sort())[this.#rowsMax]!
    this.end = end
    this.files = this.files.map(({ rows, offsets }) => {
      let kept = 0
      for (let i = 0; i < rows.length; i++) {
        if (offsets[i]! >= end) continue
        rows[kept] = rows[i]!
        offsets[kept++] = offsets[i]!
      }
      return { rows: rows.slice(0, kept), offsets: offsets.slice(0, kept) }
    })
  }
}
