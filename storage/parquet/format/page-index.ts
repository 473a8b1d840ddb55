/**
 * Finds the pages of column chunks: in the file's offset index, or else by going from one page header to the next.
 *
 * Source: parquet.thrift (OffsetIndex, PageLocation); Parquet format, "Page Index".
 */
import { ParquetFormatError } from '../errors.ts'
import { PageWindow, rowsIn } from './chunk-pages.ts'
import type { ChunkSource } from './chunk-pages.ts'
import { orFormatError, pageHeader, pageType } from './column-reader.ts'
import { columnChunk } from './footer.ts'
import type { ColumnChunk } from './footer.ts'
import { numberField, readThriftStruct, structList } from './thrift-compact.ts'

/**
 * The position in the file and the first row of each data page that begins with a row. A last element has the end of the chunk, and its
 * number of rows. What precedes the first page is the dictionary.
 */
export interface PageIndex {
  readonly positions: readonly number[]
  readonly rows: readonly number[]
}

const pageLocation = { position: 1, firstRow: 3 } as const
const INDEX_BYTES_MAX = 16 * 1024 * 1024
const PAGES_MAX = 250_000
/** After a smaller page, the next headers are read together with the bodies between them. */
const SKIPPED_BYTES_MIN = 64 * 1024
const SMALL_PAGES_BYTES = 1024 * 1024

/** Where the chunk's offset index is; null if it has none. */
export function offsetIndexRange({ struct }: ColumnChunk, fileBytes: number): { start: number; end: number } | null {
  const [start = 0, bytes = 0] = [numberField(struct, columnChunk.offsetIndexAt), numberField(struct, columnChunk.offsetIndexBytes)]
  return start > 0 && bytes > 0 && bytes <= INDEX_BYTES_MAX && start + bytes <= fileBytes ? { start, end: start + bytes } : null
}

/** Returns null if the bytes are no offset index of this chunk. Its pages may still be whole. */
export function parseOffsetIndex(bytes: Uint8Array, { chunk, rows: rowCount }: ChunkSource): PageIndex | null {
  let locations
  try {
    locations = structList(readThriftStruct(bytes), 1)
  } catch {
    return null
  }
  const positions = [...locations.map(location => numberField(location, pageLocation.position) ?? -1), chunk.end]
  const rows = [...locations.map(location => numberField(location, pageLocation.firstRow) ?? -1), rowCount]
  const ascends = (numbers: readonly number[]): boolean => numbers.every((number, i) => i === 0 || number > numbers[i - 1]!)
  return rows[0] === 0 && positions[0]! >= chunk.start && ascends(positions) && ascends(rows) ? { positions, rows } : null
}

/**
 * Builds the index from the page headers. Only the pages of lists are read whole, because their headers do not count rows. `passed` is
 * called after each page, when only the last result of `source.read` is still needed. Throws ParquetFormatError, and whatever `read`
 * rejects with.
 */
export async function scanPages(source: ChunkSource, passed: () => void): Promise<PageIndex> {
  const { chunk, repetitionMax } = source
  const window = new PageWindow(source)
  const [positions, rows]: [number[], number[]] = [[], []]
  let row = 0
  let ahead = 0
  for (let at = chunk.start, pages = 0; at < chunk.end; pages++) {
    if (pages === PAGES_MAX) throw new ParquetFormatError(`the column ${chunk.column} has more than ${PAGES_MAX} pages`)
    const { struct, length } = await window.headerAt(at, at + ahead)
    const type = numberField(struct, pageHeader.type)
    if (type !== pageType.dictionary && type !== pageType.index) {
      const body = repetitionMax === 0 ? new Uint8Array() : (await window.pageAt(at, SMALL_PAGES_BYTES)).body
      const { begun, beginsWithRow } = orFormatError(chunk.column, () => rowsIn({ struct, body }, source))
      if (positions.length === 0 || (beginsWithRow && row > rows.at(-1)!)) {
        positions.push(at)
        rows.push(row)
      }
      row += begun
    }
    at += length
    ahead = length < SKIPPED_BYTES_MIN ? SMALL_PAGES_BYTES : 0
    passed()
  }
  // The rows of lists that only the library can decode are not counted. Their chunk is then a single entry.
  if (positions.length === 0 || (row !== source.rows && (repetitionMax === 0 || row > 0)))
    throw new ParquetFormatError(`the pages of the column ${chunk.column} have ${row} of ${source.rows} rows`)
  return { positions: [...positions, chunk.end], rows: [...rows, source.rows] }
}

/** The entry of the index that has this row. */
export function pageWith({ rows }: PageIndex, row: number): number {
  let [low, high] = [0, rows.length - 2]
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (rows[middle]! <= row) low = middle
    else high = middle - 1
  }
  return low
}
