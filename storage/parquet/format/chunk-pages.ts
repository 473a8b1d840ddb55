/**
 * Cuts the pages of some rows out of a column chunk, so that a row group of any size is read piece by piece. Many files have no page index,
 * so pages are found by their headers, and the positions that were passed are kept for the next piece.
 *
 * Source: parquet.thrift (PageHeader, DataPageHeader, DataPageHeaderV2); Parquet format, "Nested Encoding".
 */
import { ParquetFormatError } from '../errors.ts'
import { release, releaseArrays } from '../release.ts'
import { dataPage, dataPageV2, encoding, orFormatError, pageHeader, pageType } from './column-reader.ts'
import { readHybrid } from './encodings.ts'
import { flag, nested, structOf } from './footer-structs.ts'
import { columnChunk, columnMeta, concatenate, magic } from './footer.ts'
import type { ChunkCut, ColumnChunk } from './footer.ts'
import { isReadableCodec, pagesOf, plainBody } from './page-codec.ts'
import { i32Field, i64Field, numberField, patched, readThriftPrefix, structField, thriftType, writeThriftStruct } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** What is known of the pages of a column chunk. Positions are those in the file. */
export interface ChunkMarks {
  /** Marks for some of the pages that begin at a row boundary, ascending: each page's position here, and its first row in `rows`. */
  readonly positions: number[]
  readonly rows: number[]
  dictionary: { readonly start: number; readonly end: number } | null
}

export interface ChunkSource {
  readonly chunk: ColumnChunk
  /** Rows of its row group. */
  readonly rows: number
  /** The number of repeated elements on the path to its leaf. */
  readonly repetitionMax: number
  readonly read: (start: number, end: number) => Promise<Uint8Array>
}

interface StoredPage {
  readonly struct: ThriftStruct
  /** Header and body. */
  readonly bytes: Uint8Array
  readonly body: Uint8Array
}

/** Minimum uncompressed bytes between two marks, so that small pages share a mark. */
const MARK_BYTES = 32 * 1024
const WINDOW_BYTES_MIN = 16 * 1024
const WINDOW_BYTES_MAX = 8 * 1024 * 1024
const HEADER_BYTES_MIN = 256
/** A header may have the least and the greatest value of its page. */
const HEADER_BYTES_MAX = 16 * 1024 * 1024
const PAGES_MAX = 250_000
const PAGE_LEVELS_MAX = 64 * 1024 * 1024
const COMPRESSED_BYTES = 3

/**
 * Returns the parts of a column chunk in which the rows of `span` keep their row numbers: the dictionary if it is needed, an empty page
 * that stands for the preceding rows, and the pages with the rows themselves. Adds to `marks`. Throws ParquetFormatError, and whatever
 * `read` rejects with.
 */
export async function pagesWithRows(
  source: ChunkSource,
  span: Pick<ChunkCut, 'start' | 'count'>,
  marks: ChunkMarks,
): Promise<Uint8Array[]> {
  const { chunk, repetitionMax } = source
  const window = new PageWindow(source)
  const mark = marks.rows.findLastIndex(row => row <= span.start)
  const end = span.start + span.count
  let at = marks.positions[mark] ?? chunk.start
  let row = marks.rows[mark] ?? 0
  let kept: StoredPage[] = []
  let rowsBefore = row
  let dictionary: Uint8Array | null = null
  let unmarkedBytes = 0
  // The last row of a list may go on in the next page.
  for (let pages = 0; at < chunk.end && row < end + Math.sign(repetitionMax); pages++) {
    if (pages === PAGES_MAX) throw new ParquetFormatError(`the column ${chunk.column} has more than ${PAGES_MAX} pages`)
    const page = await window.pageAt(at, Math.ceil(((end - row) * (chunk.end - chunk.start)) / source.rows))
    const type = numberField(page.struct, pageHeader.type)
    if (type === pageType.dictionary) {
      dictionary = page.bytes
      marks.dictionary = { start: at, end: at + page.bytes.length }
    } else if (type !== pageType.index) {
      const { begun, beginsWithRow } = orFormatError(chunk.column, () => rowsIn(page, source))
      if (beginsWithRow && unmarkedBytes >= MARK_BYTES && row > (marks.rows.at(-1) ?? 0)) {
        marks.positions.push(at)
        marks.rows.push(row)
        unmarkedBytes = 0
      }
      if (beginsWithRow && row >= end) break
      if (beginsWithRow && row <= span.start) [kept, rowsBefore] = [[], row]
      kept.push(page)
      row += begun
    }
    at += page.bytes.length
    unmarkedBytes += Math.max(page.bytes.length, numberField(page.struct, pageHeader.uncompressedBytes) ?? 0)
  }
  const first: Uint8Array[] = []
  if (marks.dictionary !== null && kept.some(usesDictionary))
    first.push(dictionary ?? (await source.read(marks.dictionary.start, marks.dictionary.end)))
  if (rowsBefore > 0) first.push(placeholder(rowsBefore))
  return [...first, ...kept.map(({ bytes }) => bytes)]
}

/**
 * Estimates the decoded size of a chunk: its value count times the average entry size of the dictionary page at the start of `pages`.
 * Returns 0 if there is no dictionary.
 */
export function entryBytesOf(chunk: ColumnChunk, pages: Uint8Array): number {
  const { struct } = orFormatError(chunk.column, () => readThriftPrefix(pages))
  const entries = numberField(structField(struct, pageHeader.dictionary) ?? new Map(), 1) ?? 0
  const values = numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.values) ?? 0
  return entries > 0 ? (values * (numberField(struct, pageHeader.uncompressedBytes) ?? 0)) / entries : 0
}

/**
 * Counts the rows that begin in a data page. A page whose repetition levels only the Parquet library can decode counts as the continuation
 * of a row, so that no page is left out.
 */
export function rowsIn(
  { struct, body }: Pick<StoredPage, 'struct' | 'body'>,
  { chunk, repetitionMax }: Pick<ChunkSource, 'chunk' | 'repetitionMax'>,
): { begun: number; beginsWithRow: boolean } {
  const isV2 = numberField(struct, pageHeader.type) === pageType.dataV2
  const entries = levelsIn(struct)
  if (entries < 0) throw new RangeError('a data page without its number of values')
  if (repetitionMax === 0 || entries === 0) return { begun: entries, beginsWithRow: entries > 0 }
  if (entries > PAGE_LEVELS_MAX) throw new RangeError(`a page has more than ${PAGE_LEVELS_MAX} items`)
  const unknown = { begun: 0, beginsWithRow: false }
  const codec = numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.codec) ?? -1
  if (!isV2 && !isReadableCodec(codec)) return unknown
  const plain = isV2 ? body : plainBody(struct, body, codec)
  const parts = isV2 ? dataPageV2(struct, plain) : dataPage(struct, plain, { repetitionMax, definitionMax: 0 })
  if (parts === null) return unknown
  const levels = new Uint8Array(entries)
  readHybrid(plain, parts.repetitionAt, parts.definitionAt, 32 - Math.clz32(repetitionMax), entries, levels, 0)
  if (plain.buffer !== body.buffer) release(plain)
  let begun = 0
  for (let i = 0; i < entries; i++) if (levels[i] === 0) begun++
  return { begun, beginsWithRow: levels[0] === 0 }
}

/**
 * The highest definition level in a column chunk, without decoding its values. Returns Infinity if this reader cannot decode the levels.
 * Throws as `rowsIn`.
 */
export function highestLevelIn(chunk: ColumnChunk, bytes: Uint8Array, leaf: { definitionMax: number; repetitionMax: number }): number {
  const codec = numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.codec) ?? -1
  if (!isReadableCodec(codec)) return Infinity
  let highest = 0
  for (const { struct, body } of pagesOf(bytes)) {
    const entries = levelsIn(struct)
    if (entries <= 0) continue
    if (entries > PAGE_LEVELS_MAX) throw new RangeError(`a page has more than ${PAGE_LEVELS_MAX} items`)
    const plain = plainBody(struct, body, codec)
    const parts = struct.has(pageHeader.dataV2) ? dataPageV2(struct, plain) : dataPage(struct, plain, leaf)
    if (parts === null) return Infinity
    const levels = new Uint8Array(entries)
    readHybrid(plain, parts.definitionAt, parts.valuesAt, 32 - Math.clz32(leaf.definitionMax), entries, levels, 0)
    // A Buffer searches natively.
    const searched = Buffer.from(levels.buffer)
    for (let level = leaf.definitionMax; level > highest; level--) if (searched.includes(level)) highest = level
    releaseArrays(levels)
  }
  return highest
}

/** The number of levels of a data page; -1 for other pages. */
function levelsIn(struct: ThriftStruct): number {
  const isV2 = numberField(struct, pageHeader.type) === pageType.dataV2
  return numberField(structField(struct, isV2 ? pageHeader.dataV2 : pageHeader.data) ?? new Map(), 1) ?? -1
}

export function entriesIn(pages: readonly Pick<StoredPage, 'struct'>[]): number {
  return pages.reduce((sum, { struct }) => sum + Math.max(0, levelsIn(struct)), 0)
}

/** The encoding of the values of a data page. */
export function encodingOf(header: ThriftStruct): number | undefined {
  const v2 = structField(header, pageHeader.dataV2)
  return v2 === undefined ? numberField(structField(header, pageHeader.data) ?? new Map(), 2) : numberField(v2, 4)
}

export function usesDictionary({ struct }: Pick<StoredPage, 'struct'>): boolean {
  const form = encodingOf(struct)
  return form === encoding.plainDictionary || form === encoding.rleDictionary
}

/** A page of version 2 without a body. The library skips whole pages by the number of rows in their header. */
export function placeholder(rows: number): Uint8Array {
  const [count, zero] = [i32Field(rows), i32Field(0)]
  const header = nested({ 1: count, 2: zero, 3: count, 4: i32Field(encoding.plain), 5: zero, 6: zero, 7: flag(false) })
  return writeThriftStruct(structOf({ 1: i32Field(pageType.dataV2), 2: zero, [COMPRESSED_BYTES]: zero, [pageHeader.dataV2]: header }))
}

/** Returns the chunk with its metadata rewritten as if it had `length` bytes and came first in a file. */
export function withLength(chunk: ColumnChunk, length: number): ColumnChunk {
  const start = magic.length
  const meta = patched(structField(chunk.struct, columnChunk.metaData)!, {
    [columnMeta.compressedBytes]: i64Field(length),
    [columnMeta.dataPageAt]: i64Field(start),
    [columnMeta.indexPageAt]: null,
    [columnMeta.dictionaryPageAt]: null,
    [columnMeta.statistics]: null,
  })
  const struct = patched(chunk.struct, { [columnChunk.metaData]: { type: thriftType.struct, value: meta } })
  return { column: chunk.column, start, end: start + length, struct }
}

/** Reads pages in ascending order, several with one request. */
export class PageWindow {
  readonly #source: ChunkSource
  #start = 0
  #bytes: Uint8Array = new Uint8Array(0)

  constructor(source: ChunkSource) {
    this.#source = source
  }

  /** `expected`: the bytes from `at` on that the caller will probably need. */
  async pageAt(at: number, expected: number): Promise<StoredPage> {
    const ahead = at + Math.min(expected + WINDOW_BYTES_MIN, WINDOW_BYTES_MAX)
    const { struct, bodyAt, length } = await this.headerAt(at, ahead)
    const bytes = (await this.#from(at, length, ahead)).subarray(0, length)
    return { struct, bytes, body: bytes.subarray(bodyAt) }
  }

  /** `length` is that of the whole page. If a request is needed, it reads at least up to `ahead`. */
  async headerAt(at: number, ahead: number): Promise<{ struct: ThriftStruct; bodyAt: number; length: number }> {
    const { column, end } = this.#source.chunk
    const { struct, end: bodyAt } = await this.#parseHeader(at, ahead)
    const size = numberField(struct, COMPRESSED_BYTES) ?? -1
    if (size < 0 || size > end - at - bodyAt) throw new ParquetFormatError(`a page goes beyond the column ${column}`)
    return { struct, bodyAt, length: bodyAt + size }
  }

  /** The length of a header is known only when it is parsed. */
  async #parseHeader(at: number, ahead: number): Promise<ReturnType<typeof readThriftPrefix>> {
    const { column, end } = this.#source.chunk
    for (let length = HEADER_BYTES_MIN; ; length *= 16) {
      const bytes = await this.#from(at, length, ahead)
      try {
        return readThriftPrefix(bytes)
      } catch (cause) {
        if (at + bytes.length >= end || length >= HEADER_BYTES_MAX)
          throw new ParquetFormatError(`damaged page header in the column ${column}`, { cause })
      }
    }
  }

  /** Returns at least `length` bytes from `at` on, if the chunk has that many. If a request is needed, it reads at least up to `ahead`. */
  async #from(at: number, length: number, ahead: number): Promise<Uint8Array> {
    const { chunk, read } = this.#source
    const held = this.#bytes.subarray(at - this.#start)
    if (at + held.length >= Math.min(at + length, chunk.end)) return held
    const more = await read(at + held.length, Math.min(chunk.end, Math.max(at + length + HEADER_BYTES_MIN, ahead)))
    this.#start = at
    this.#bytes = held.length === 0 ? more : concatenate([held, more])
    return this.#bytes
  }
}
