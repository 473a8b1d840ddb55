/**
 * Fetches rows of a large row group of another program in *cuts*: the pages of a span of rows, which are decoded together. So requests and
 * memory depend on the rows that are wanted, and not on the size of the row group (ADR 5).
 */
import { Slots } from '../tasks/slots.ts'
import { readExactly } from './byte-source.ts'
import type { RangeReader } from './byte-source.ts'
import { entriesIn, placeholder, usesDictionary, withLength } from './format/chunk-pages.ts'
import type { ChunkSource } from './format/chunk-pages.ts'
import { orFormatError } from './format/column-reader.ts'
import { chunkBytesOf, concatenate, excerpt, isOwnFooter } from './format/footer.ts'
import type { ColumnChunk, ParquetFooter, RowGroup } from './format/footer.ts'
import { pagesOf } from './format/page-codec.ts'
import { offsetIndexRange, pageWith, parseOffsetIndex, scanPages } from './format/page-index.ts'
import type { PageIndex } from './format/page-index.ts'
import { leafLevels } from './format/schema-edits.ts'
import { templateColumn } from './format/typed-schema.ts'
import type { RowSpan } from './parquet-library.ts'
import { release } from './release.ts'

const MiB = 1024 * 1024
/** Row groups of other programs are large from this decoded size on. Ours have about half of it. */
const LARGE_BYTES = 16 * MiB
/** A cut ends with the page that brings it to this decoded size on average, or one of its columns to this stored size. */
const CUT_BYTES = 4 * MiB
const CUT_ROWS = 128 * 1024
/** A cut may be this many times as large, to reach the end of a page. */
const PAGE_CUTS = 16
/** Wanted rows share a cut if the pages between them have at most this size in each column. */
const GAP_BYTES = 128 * 1024
/** Further cuts are fetched while one is decoded, up to this size. */
const AHEAD_BYTES = 8 * MiB
/** Column chunks up to this size are fetched whole, once. */
const SMALL_CHUNK_BYTES = 128 * 1024
/** Offset indexes that lie within this size share a read. */
const INDEXES_BYTES = MiB
const REQUESTS_AT_ONCE = 16

export function isLarge(footer: ParquetFooter, group: RowGroup): boolean {
  return !isOwnFooter(footer) && group.decodedBytes > LARGE_BYTES
}

export interface Cut {
  /** The rows of the cut in the row group, and the wanted ones among them. */
  readonly span: RowSpan
  readonly runs: readonly RowSpan[]
  /** The rows of `span` as a row group of their own, with the wanted columns. */
  readonly group: RowGroup
  readonly bytesOf: (chunk: ColumnChunk) => Uint8Array
  /** Builds a Parquet file for the library. Only the rows of `span` can be read, and they keep their numbers. */
  readonly excerpt: () => Uint8Array
}

interface Leaf extends ChunkSource {
  readonly index: PageIndex
}

type Plan = Pick<Cut, 'span' | 'runs'> & { readonly bytes: number }

interface Pages {
  readonly chunk: ColumnChunk
  /** The dictionary if the pages need it, followed by them. */
  readonly bytes: Uint8Array
  readonly dictionaryBytes: number
  /** Whether `bytes` is a result of the file's `read` that nothing else uses. */
  readonly isFetched: boolean
}

/** The methods throw ParquetFormatError, and whatever the reader rejects with. */
export class LargeRowGroup {
  readonly #reader: RangeReader
  readonly #footer: ParquetFooter
  readonly #group: RowGroup
  readonly #requests = new Slots(REQUESTS_AT_ONCE)
  readonly #leaves = new Map<ColumnChunk, Promise<Leaf>>()
  /** Offset indexes, dictionaries and small chunks, by their range. */
  readonly #kept = new Map<string, Promise<Uint8Array>>()

  constructor(reader: RangeReader, footer: ParquetFooter, group: RowGroup) {
    this.#reader = reader
    this.#footer = footer
    this.#group = group
  }

  /** Yields the cuts with the rows of `runs`, which ascend. The bytes of a cut are valid until the next one is requested. */
  async *cuts(columns: ReadonlySet<string>, runs: readonly RowSpan[]): AsyncGenerator<Cut> {
    const leaves = await this.#leavesOf(columns)
    const plans = planCuts(leaves, runs)
    const fetching: Promise<Pages[]>[] = []
    for (let next = 0, aheadBytes = 0, i = 0; i < plans.length; i++) {
      for (; next < plans.length && (next === i || aheadBytes + plans[next]!.bytes <= AHEAD_BYTES); next++) {
        const { span, bytes } = plans[next]!
        const pages = Promise.all(leaves.map(leaf => this.#pagesOf(leaf, span)))
        // The error is thrown when the cut is needed.
        pages.catch(() => undefined)
        fetching.push(pages)
        aheadBytes += bytes
      }
      const pages = await fetching.shift()!
      aheadBytes -= plans[i]!.bytes
      try {
        yield this.#cutOf(plans[i]!, columns, pages)
      } finally {
        // Templates are used after their rows, and lie in the pages unless these are compressed.
        for (const { chunk, bytes, isFetched } of pages) {
          if (chunk.column === templateColumn) continue
          if (isFetched) this.#reader.spent?.(bytes)
          else release(bytes)
        }
      }
    }
  }

  /** Frees the dictionaries. They are fetched again if they are needed. */
  drop(): void {
    for (const bytes of this.#kept.values()) bytes.then(this.#reader.spent, () => undefined)
    this.#kept.clear()
  }

  #cutOf({ span, runs }: Plan, columns: ReadonlySet<string>, pages: readonly Pages[]): Cut {
    const bytes = new Map(pages.map(one => [one.chunk, one.bytes]))
    const forLibrary = (): Uint8Array => {
      const whole = new Map(
        pages.map(({ chunk, bytes: own, dictionaryBytes }) => {
          const rowsBefore = span.start - chunk.cut!.start
          const skipped = rowsBefore === 0 ? [] : [placeholder(rowsBefore)]
          const all = concatenate([own.subarray(0, dictionaryBytes), ...skipped, own.subarray(dictionaryBytes)])
          return [withLength(chunk, all.length), all]
        }),
      )
      return excerpt(this.#footer, [{ ...this.#group, chunks: [...whole.keys()] }], columns, chunk => whole.get(chunk)!)
    }
    const group = { ...this.#group, rows: span.count, chunks: [...bytes.keys()] }
    return { span, runs, group, bytesOf: chunk => bytes.get(chunk)!, excerpt: forLibrary }
  }

  async #pagesOf({ chunk, index }: Leaf, { start, count }: RowSpan): Promise<Pages> {
    const { positions, rows } = index
    const [first, end] = [pageWith(index, start), pageWith(index, start + count - 1) + 1]
    const [from, to] = [positions[first]!, positions[end]!]
    const whole = chunk.end - chunk.start <= SMALL_CHUNK_BYTES ? await this.#keep(chunk.start, chunk.end) : null
    const data = whole?.subarray(from - chunk.start, to - chunk.start) ?? (await this.#read(from, to))
    const headers = orFormatError(chunk.column, () => pagesOf(data))
    const cut = { ...chunk, cut: { start: start - rows[first]!, count, rows: rows[end]! - rows[first]!, entries: entriesIn(headers) } }
    // Writers give a dictionary up when it gets large, so most pages of large columns do not need it.
    const dictionaryBytes = headers.some(usesDictionary) ? positions[0]! - chunk.start : 0
    if (whole === null && dictionaryBytes === 0) return { chunk: cut, bytes: data, dictionaryBytes, isFetched: true }
    const dictionary = whole?.subarray(0, dictionaryBytes) ?? (await this.#keep(chunk.start, positions[0]!))
    const bytes = concatenate([dictionary, data])
    if (whole === null) this.#reader.spent?.(data)
    return { chunk: cut, bytes, dictionaryBytes, isFetched: false }
  }

  #leavesOf(columns: ReadonlySet<string>): Promise<Leaf[]> {
    const { chunks, rows } = this.#group
    const repetitions = leafLevels(this.#footer).map(leaf => leaf.repetitionMax)
    const ranges = chunks.map(chunk => offsetIndexRange(chunk, this.#reader.size))
    const start = ranges.reduce((least, range) => Math.min(least, range?.start ?? least), Infinity)
    const end = ranges.reduce((most, range) => Math.max(most, range?.end ?? 0), 0)
    const leafOf = async (chunk: ColumnChunk, leaf: number): Promise<Leaf> => {
      const fetched: Uint8Array[] = []
      const read = async (from: number, to: number): Promise<Uint8Array> => fetched[fetched.push(await this.#read(from, to)) - 1]!
      const passed = (): void => fetched.splice(0, fetched.length - 1).forEach(bytes => this.#reader.spent?.(bytes))
      const source = { chunk, rows, repetitionMax: repetitions[leaf]!, read }
      const range = ranges[leaf]!
      if (range === null) return { ...source, index: await scanPages(source, passed) }
      const around = end - start <= INDEXES_BYTES ? { start, end } : range
      const bytes = (await this.#keep(around.start, around.end)).subarray(range.start - around.start, range.end - around.start)
      return { ...source, index: parseOffsetIndex(bytes, source) ?? (await scanPages(source, passed)) }
    }
    return Promise.all(
      chunks.flatMap((chunk, leaf) => {
        if (!columns.has(chunk.column)) return []
        if (!this.#leaves.has(chunk)) this.#leaves.set(chunk, leafOf(chunk, leaf))
        return this.#leaves.get(chunk)!
      }),
    )
  }

  #keep(start: number, end: number): Promise<Uint8Array> {
    const range = `${start}-${end}`
    if (!this.#kept.has(range)) this.#kept.set(range, this.#read(start, end))
    return this.#kept.get(range)!
  }

  #read(start: number, end: number): Promise<Uint8Array> {
    return this.#requests.run(() => readExactly(this.#reader, start, end, true))
  }
}

function planCuts(leaves: readonly Leaf[], runs: readonly RowSpan[]): Plan[] {
  const plans: Plan[] = []
  const rowBytes = leaves.reduce((sum, { chunk, rows }) => sum + chunkBytesOf(chunk) / rows, 0)
  const rowsMax = Math.max(1, Math.min(CUT_ROWS, Math.floor(CUT_BYTES / rowBytes)))
  const largest = leaves.toSorted((a, b) => chunkBytesOf(b.chunk) - chunkBytesOf(a.chunk))[0]?.index
  const pagesBytes = ({ positions }: PageIndex, from: number, end: number): number => positions[end]! - positions[from]!
  let open: { readonly start: number; readonly limit: number; end: number; readonly runs: RowSpan[] } | null = null
  const close = (): void => {
    if (open === null) return
    const { start, end } = open
    const bytes = leaves.reduce((sum, { index }) => sum + pagesBytes(index, pageWith(index, start), pageWith(index, end - 1) + 1), 0)
    plans.push({ span: { start, count: end - start }, runs: open.runs, bytes })
  }
  const isFar = (end: number, row: number): boolean =>
    largest !== undefined && pagesBytes(largest, pageWith(largest, end - 1) + 1, pageWith(largest, row)) > GAP_BYTES
  const limitOf = (start: number): number => {
    // Ends with a page of the largest column, which is then decoded only once. A page of dictionary entries may have all rows, though.
    const pageEnd = largest?.rows[pageWith(largest, start + rowsMax - 1) + 1] ?? Infinity
    let limit = Math.min(pageEnd, start + PAGE_CUTS * rowsMax)
    for (const { index } of leaves) {
      const first = pageWith(index, start)
      let end = first + 1
      while (index.rows[end]! < limit && pagesBytes(index, first, end) < CUT_BYTES) end++
      limit = Math.min(limit, index.rows[end]!)
    }
    return limit
  }
  for (const { start, count } of runs) {
    for (let row = start; row < start + count; row = open.end) {
      if (open === null || row >= open.limit || isFar(open.end, row)) {
        close()
        open = { start: row, limit: limitOf(row), end: row, runs: [] }
      }
      open.end = Math.min(start + count, open.limit)
      open.runs.push({ start: row, count: open.end - row })
    }
  }
  close()
  return plans
}
