/** Reads spans of rows from a file of any schema. Time and memory depend on the pages that hold the rows, not on the row group's size. */
import type { Vector } from 'apache-arrow'
import { atOnce } from '../../tasks/at-once.ts'
import { readExactly } from '../byte-source.ts'
import type { RangeReader } from '../byte-source.ts'
import { ParquetFormatError } from '../errors.ts'
import { exactVectors } from './exact-columns.ts'
import type { Exactness } from './exact-columns.ts'
import { entryBytesOf, pagesWithRows, withLength } from '../format/chunk-pages.ts'
import type { ChunkMarks, ChunkSource } from '../format/chunk-pages.ts'
import { concatenate, excerpt } from '../format/footer.ts'
import type { ColumnChunk, ParquetFooter, RowGroup } from '../format/footer.ts'
import { leafLevels } from '../format/schema-edits.ts'
import { LegacyCalendar } from './legacy-calendar.ts'
import { parquetLibrary } from '../library-on-demand.ts'
import type { RowSpan } from '../parquet-library.ts'
import { release } from '../release.ts'
import { rowView } from '../row-view.ts'
import type { RowView } from '../row-view.ts'

/** The pages that earlier reads of a file have found, by the position of their column chunk. */
export type PageMarks = Map<number, ChunkMarks>

export type IsWanted = (column: string) => boolean

export interface DecodedRows {
  readonly vectors: ReadonlyMap<string, Vector>
  readonly count: number
}

interface FetchedPages {
  /** Builds a Parquet file from the fetched pages. */
  readonly excerpt: (edit?: (footer: ParquetFooter) => ParquetFooter) => Uint8Array
  readonly entryBytesPerRow: number
}

/** One extra request costs about as much as reading this many bytes. */
const REQUEST_BYTES = 128 * 1024
const REQUESTS_AT_ONCE = 16
/** Limit on the stored size of one column chunk's pages in one span. */
const SPAN_BYTES_MAX = 1024 * 1024 * 1024

/** The constructor and all methods throw ParquetFormatError, and whatever the reader rejects with. */
export class SpanReader {
  readonly marks: PageMarks
  /** Bytes of all pages that were decompressed. If pages or dictionaries are large, this is far more than the rows that were read need. */
  pageBytes = 0
  readonly #reader: RangeReader
  readonly #footer: ParquetFooter
  readonly #repetitions: readonly number[]
  readonly #exactness: Exactness
  #whole: { readonly group: RowGroup; readonly bytes: Uint8Array } | null = null

  constructor(reader: RangeReader, footer: ParquetFooter, marks: PageMarks = new Map(), { keepsNanos = false } = {}) {
    this.#reader = reader
    this.#footer = footer
    this.#repetitions = leafLevels(footer).map(leaf => leaf.repetitionMax)
    this.#exactness = { calendar: new LegacyCalendar(footer), keepsNanos }
    this.marks = marks
  }

  /** Decodes the wanted columns that the file has. */
  async vectors(group: RowGroup, isWanted: IsWanted, span: RowSpan): Promise<ReadonlyMap<string, Vector>> {
    return (await this.firstVectors(group, isWanted, span, Infinity)).vectors
  }

  /**
   * Like `vectors`, but decodes only as many leading rows as take about `bytesMax` once dictionary entries are expanded. Many footers do
   * not state that size.
   */
  async firstVectors(group: RowGroup, isWanted: IsWanted, span: RowSpan, bytesMax: number): Promise<DecodedRows> {
    const fetched = await this.#fetch(group, isWanted, span)
    if (fetched === null) return { vectors: new Map(), count: span.count }
    const count = Math.max(1, Math.min(span.count, Math.floor(bytesMax / Math.max(1, fetched.entryBytesPerRow))))
    return { vectors: exactVectors(fetched.excerpt, { start: span.start, count }, this.#exactness), count }
  }

  /** Decodes columns of the topic schema. The view points into the Parquet library's memory, so `use` must not call the library. */
  async withView<T>(group: RowGroup, isWanted: IsWanted, span: RowSpan, use: (view: RowView) => T): Promise<T> {
    const file = (await this.#fetch(group, isWanted, span))?.excerpt()
    if (file === undefined) return use(rowView(new Map(), span.count))
    const results: T[] = []
    parquetLibrary().readColumns(file, span, (views, rows) => {
      if (rows === span.count) results.push(use(rowView(views, rows)))
    })
    release(file)
    if (results.length !== 1) throw new ParquetFormatError('a row group has fewer rows than the footer says')
    return results[0]!
  }

  /** Fetches the pages with the rows of `span`. Returns null if no column is wanted. */
  async #fetch(group: RowGroup, isWanted: IsWanted, span: RowSpan): Promise<FetchedPages | null> {
    const leaves = [...group.chunks.entries()].filter(([, { column }]) => isWanted(column))
    if (leaves.length === 0) return null
    const read = await this.#bytesOf(group, leaves, span)
    const chunks: ColumnChunk[] = []
    const pages = new Map<ColumnChunk, Uint8Array>()
    let entryBytesPerRow = 0
    await atOnce(REQUESTS_AT_ONCE, [...leaves.entries()], async ([i, [leaf, chunk]]) => {
      const bytes = await this.#pages({ chunk, rows: group.rows, repetitionMax: this.#repetitions[leaf]!, read }, span)
      entryBytesPerRow += entryBytesOf(chunk, bytes) / group.rows
      pages.set((chunks[i] = withLength(chunk, bytes.length)), bytes)
    })
    const columns = new Set(chunks.map(({ column }) => column))
    const build: FetchedPages['excerpt'] = edit => {
      const file = excerpt(this.#footer, [{ ...group, chunks }], columns, chunk => pages.get(chunk)!, 'decompress', edit)
      this.pageBytes += file.length
      return file
    }
    return { excerpt: build, entryBytesPerRow }
  }

  async #pages(source: ChunkSource, span: RowSpan): Promise<Uint8Array> {
    const { start, end } = source.chunk
    if (span.count === source.rows) return await source.read(start, end)
    const marks = this.marks.get(start) ?? { positions: [], rows: [], dictionary: null }
    this.marks.set(start, marks)
    const pages = await pagesWithRows(source, span, marks)
    if (pages.reduce((sum, { length }) => sum + length, 0) > SPAN_BYTES_MAX)
      throw new ParquetFormatError(`pages that are read together have more than ${SPAN_BYTES_MAX} bytes`)
    return pages.length === 1 ? pages[0]! : concatenate(pages)
  }

  /** Returns the function that reads ranges of a row group. One request fetches all of it if most of it is needed, or if it is small. */
  async #bytesOf(group: RowGroup, leaves: readonly (readonly [number, ColumnChunk])[], span: RowSpan): Promise<ChunkSource['read']> {
    if (this.#whole?.group !== group) {
      this.#whole = null
      const needed = (leaves.reduce((sum, [, { start, end }]) => sum + end - start, 0) * span.count) / group.rows
      if (group.end - group.start > 2 * needed + leaves.length * REQUEST_BYTES) return (start, end) => readExactly(this.#reader, start, end)
      this.#whole = { group, bytes: await readExactly(this.#reader, group.start, group.end) }
    }
    const { bytes } = this.#whole
    return (start, end) => Promise.resolve(bytes.subarray(start - group.start, end - group.start))
  }
}
