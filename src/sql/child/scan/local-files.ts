/**
 * The child process's local copies of parts of a table's data files: their ends (tails), and excerpts with the column chunks that
 * statements have needed. No byte is fetched twice.
 */
import { closeSync, constants, ftruncateSync, openSync, readSync, writeSync } from 'node:fs'
import { ParquetFormatError } from '../../../../storage/parquet/errors.ts'
import { checkedFooter, footerChecksumBytes } from '../../../../storage/parquet/format/footer-checksum.ts'
import { allEnded } from '../../../../storage/tasks/all-ended.ts'
import { dataPath, tailsPath } from '../../calls.ts'
import type { Ask, MountedTable, Range } from '../../calls.ts'
import { SqlError } from '../../errors.ts'
import { Footer, excerptEnd, magic } from './file-layout.ts'
import type { Chunk, Group, Projection } from './file-layout.ts'

/** Resolves when the broker has put the requested data into the scratch folder. */
export type Supply = (ask: Ask) => Promise<void>

/** Some row groups of a file, in their order. */
export interface Part {
  readonly file: number
  readonly fileRows: number
  readonly projection: Projection
  readonly groups: readonly Group[]
}

/** The bytes from `start` to `end` of a data file. They are stored at `at` in the local file that has all tails of the table. */
interface Tail {
  readonly start: number
  readonly end: number
  readonly at: number
}

interface Excerpt {
  /** The position of each chunk in the excerpt, by its position in the data file. */
  readonly places: Map<number, number>
  /** Where the footer begins. */
  end: number
}

/** Enough for the footers of all but large files, which take a second read. */
const TAIL_BYTES = 16 * 1024
const FOOTER_BYTES_MAX = 64 * 1024 * 1024
/** The last bytes of a Parquet file: the length of the footer, and the magic number. */
const END_BYTES = 8
/** Reading this much between two chunks is cheaper than another request. */
const GAP_BYTES = 4096
/** The footers of this many files are parsed while the broker fetches those of the next. */
const FOOTERS_AT_ONCE = 128
const RANGES_AT_ONCE = 2048
const COLUMNS_NAMED = 3

export class LocalFiles {
  readonly #table: MountedTable
  readonly #supply: Supply
  /** The fetched tails of each file, from the end of the file backwards. */
  readonly #tails = new Map<number, Tail[]>()
  readonly #excerpts = new Map<number, Excerpt>()
  #tailsBytes = 0

  constructor(table: MountedTable, supply: Supply) {
    this.#table = table
    this.#supply = supply
  }

  /** Calls `use` with the footer of each file. */
  async withFooters(files: readonly number[], use: (file: number, footer: Footer) => void): Promise<void> {
    if (files.length === 0) return
    using tails = opened(tailsPath(this.#table.id))
    const fetchFrom = (at: number): Promise<void> => this.#fetchTails(files.slice(at, at + FOOTERS_AT_ONCE), () => TAIL_BYTES)
    // Lets the broker refuse at once if the tails alone exceed the scan limit.
    const later = files.slice(FOOTERS_AT_ONCE).filter(file => !this.#tails.has(file))
    const bytesLeft = later.reduce((sum, file) => sum + Math.min(TAIL_BYTES, this.#table.files[file]!.bytes), 0)
    if (bytesLeft > 0) await this.#supply({ kind: 'tails', id: this.#table.id, ranges: [], bytesLeft, largest: [] })
    await fetchFrom(0)
    for (let at = 0; at < files.length; at += FOOTERS_AT_ONCE) {
      const lengths = new Map(files.slice(at, at + FOOTERS_AT_ONCE).map(file => [file, this.#footerLength(tails.fd, file)]))
      await this.#fetchTails([...lengths.keys()], file => footerChecksumBytes + lengths.get(file)! + END_BYTES)
      await meanwhile(fetchFrom(at + FOOTERS_AT_ONCE), () => {
        for (const [file, length] of lengths) {
          const end = this.#table.files[file]!.bytes - END_BYTES
          try {
            const bytes = this.#readTail(tails.fd, file, Math.max(0, end - length - footerChecksumBytes), end)
            use(file, new Footer(checkedFooter(bytes, length).footer, this.#table.files[file]!))
          } catch (error) {
            throw error instanceof RangeError || error instanceof ParquetFormatError ? this.#damaged(file, error.message) : error
          }
        }
      })
    }
  }

  /** Writes the excerpts. Afterwards the file at the `dataPath` of each part has exactly the rows and columns of that part. */
  async write(parts: readonly Part[]): Promise<void> {
    const ranges: Range[] = []
    /** For each file, the ranges that can be copied from its tails and need no fetch. */
    const inTails = new Map<number, Range[]>(parts.map(({ file }) => [file, []]))
    const bytesByColumn = new Map<string, number>()
    for (const { file, groups } of parts) {
      const excerpt = this.#excerpts.get(file) ?? { places: new Map<number, number>(), end: magic.length }
      this.#excerpts.set(file, excerpt)
      const missing = groups.flatMap(({ chunks }) => chunks).filter(({ start }) => !excerpt.places.has(start))
      for (const { start, end, chunks } of runsOf(missing)) {
        for (const chunk of chunks) {
          excerpt.places.set(chunk.start, excerpt.end + chunk.start - start)
          bytesByColumn.set(chunk.column, (bytesByColumn.get(chunk.column) ?? 0) + chunk.bytes)
        }
        const known = Math.max(start, Math.min(end, this.#tails.get(file)!.at(-1)!.start))
        if (start < known) ranges.push([file, start, known, excerpt.end])
        if (known < end) inTails.get(file)!.push([file, known, end, excerpt.end + known - start])
        excerpt.end += end - start
      }
    }
    const largest = [...bytesByColumn].toSorted((a, b) => b[1] - a[1]).slice(0, COLUMNS_NAMED)
    const nameOf = (stored: string): string => this.#table.fields.find(({ physicalName }) => physicalName === stored)?.name ?? stored
    const named = largest.map(([column, bytes]) => [nameOf(column), bytes] as const)
    // Meanwhile the broker writes other ranges of the same files.
    await meanwhile(this.#fetch('excerpts', ranges, named), () => {
      using tails = opened(tailsPath(this.#table.id))
      for (const { file, projection, groups } of parts) {
        const { places, end: footerAt } = this.#excerpts.get(file)!
        using local = opened(dataPath(this.#table.id, file))
        for (const [, start, end, at] of inTails.get(file)!) writeAll(local.fd, this.#readTail(tails.fd, file, start, end), at)
        const footer = excerptEnd(projection, groups, chunk => places.get(chunk.start)!)
        finish(local.fd, footerAt, footer)
      }
    })
  }

  /** Writes a file with `rows` rows and no columns. */
  writeRows(path: string, rows: number): void {
    using local = opened(path)
    finish(
      local.fd,
      magic.length,
      excerptEnd({ elements: [], leaves: [] }, [{ rows, chunks: [] }], () => 0),
    )
  }

  /** Fetches the last `bytesOf(file)` bytes of each file, except for those that are already local. */
  async #fetchTails(files: readonly number[], bytesOf: (file: number) => number): Promise<void> {
    const ranges = files.flatMap((file): Range[] => {
      const { bytes } = this.#table.files[file]!
      const tails = this.#tails.get(file) ?? []
      const [start, end, at] = [Math.max(0, bytes - bytesOf(file)), tails.at(-1)?.start ?? bytes, this.#tailsBytes]
      if (start >= end) return []
      this.#tails.set(file, [...tails, { start, end, at }])
      this.#tailsBytes += end - start
      return [[file, start, end, at]]
    })
    await this.#fetch('tails', ranges, [])
  }

  async #fetch(into: 'tails' | 'excerpts', ranges: readonly Range[], largest: readonly (readonly [string, number])[]): Promise<void> {
    const bytesOf = (some: readonly Range[]): number => some.reduce((sum, [, start, end]) => sum + end - start, 0)
    try {
      for (let at = 0, bytesLeft = bytesOf(ranges); at < ranges.length; at += RANGES_AT_ONCE) {
        const some = ranges.slice(at, at + RANGES_AT_ONCE)
        await this.#supply({ kind: into, id: this.#table.id, ranges: some, bytesLeft, largest })
        bytesLeft -= bytesOf(some)
      }
    } catch (error) {
      // A later statement must not assume that these ranges were fetched.
      for (const [file] of ranges) (into === 'tails' ? this.#tails : this.#excerpts).delete(file)
      throw error
    }
  }

  #footerLength(fd: number, file: number): number {
    const { bytes } = this.#table.files[file]!
    const end = bytes < magic.length + END_BYTES ? null : this.#readTail(fd, file, bytes - END_BYTES, bytes)
    if (end === null || !magic.equals(end.subarray(4))) throw this.#damaged(file, 'it does not end as a Parquet file does')
    const length = end.readUInt32LE()
    if (length > Math.min(FOOTER_BYTES_MAX, bytes - END_BYTES - magic.length)) throw this.#damaged(file, `its footer has ${length} bytes`)
    return length
  }

  #readTail(fd: number, file: number, start: number, end: number): Buffer {
    const bytes = Buffer.allocUnsafe(end - start)
    for (const tail of this.#tails.get(file)!) {
      const [from, to] = [Math.max(start, tail.start), Math.min(end, tail.end)]
      if (from < to && readSync(fd, bytes, from - start, to - from, tail.at + from - tail.start) < to - from)
        throw new SqlError('failed', 'a file in the scratch folder is cut off')
    }
    return bytes
  }

  #damaged(file: number, reason: string): SqlError {
    return new SqlError('unsupported', `the data file ${this.#table.files[file]!.key} cannot be read: ${reason}`)
  }
}

/** Runs `work` at once. Waits for `fetching` even if `work` throws, since the broker handles only one `Ask` at a time. */
async function meanwhile(fetching: Promise<void>, work: () => void): Promise<void> {
  await allEnded([fetching, (async () => work())()])
}

function runsOf(chunks: readonly Chunk[]): { start: number; end: number; chunks: Chunk[] }[] {
  const runs: ReturnType<typeof runsOf> = []
  for (const chunk of chunks.toSorted((a, b) => a.start - b.start)) {
    if (chunk.start > (runs.at(-1)?.end ?? -Infinity) + GAP_BYTES) runs.push({ start: chunk.start, end: 0, chunks: [] })
    const run = runs.at(-1)!
    run.end = Math.max(run.end, chunk.start + chunk.bytes)
    run.chunks.push(chunk)
  }
  return runs
}

function opened(path: string): Disposable & { readonly fd: number } {
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT)
  return { fd, [Symbol.dispose]: () => closeSync(fd) }
}

function finish(fd: number, at: number, end: Uint8Array): void {
  writeAll(fd, magic, 0)
  writeAll(fd, end, at)
  ftruncateSync(fd, at + end.length)
}

function writeAll(fd: number, bytes: Uint8Array, position: number): void {
  for (let at = 0; at < bytes.length;) at += writeSync(fd, bytes, at, bytes.length - at, position + at)
}
