/**
 * What a footer notes about each large row group, so that a merge can keep it without decoding it (ADR 10; docs/internals/FORMATS.md,
 * "Notes on row groups").
 */
import { crc32 } from 'node:zlib'
import { ParquetFormatError } from './errors.ts'
import { pathOf, summaryOf } from './format/chunk-summary.ts'
import { nameInFile } from './format/column-chunk.ts'
import type { ChunkSummary, Leaf } from './format/column-chunk.ts'
import { ownValueOf, parsedGroup } from './format/footer.ts'
import type { ParquetFooter, RowGroup } from './format/footer.ts'
import type { WrittenRowGroup } from './format/row-group-writer.ts'

/** In the key-value metadata of the footer. */
export const notesKey = 'bayou.groups'

export interface GroupNote {
  /** The level of zstd with which the pages were written. */
  readonly level: number
  /** As in `RowColumns`. */
  readonly payloadBytes: number
  /** `payloadBytes` of the row group's slice; 0 if the file has no column for the partition. */
  readonly sliceBytes: number
  /** Rows without a list of headers. The statistics cannot tell them from rows with an empty one. */
  readonly nullHeaders: number
  readonly pagesChecksum: number
}

type Described = Pick<WrittenRowGroup, 'rows' | 'chunks'>

/** A row group whose note is valid. */
export interface NotedGroup {
  readonly group: RowGroup
  readonly note: GroupNote
  readonly described: Described
  /** For each chunk, the index of its leaf. */
  readonly places: readonly number[]
}

/** Reads the notes on row groups that have exactly these leaves, in any order. */
export class NotedGroups {
  readonly #leaves: readonly Leaf[]
  /** The index of each leaf by its path in a file. */
  readonly #places: ReadonlyMap<string, number>

  constructor(leaves: readonly Leaf[]) {
    this.#leaves = leaves
    this.#places = new Map(leaves.map(({ path }, at) => [JSON.stringify(path.map(nameInFile)), at]))
  }

  /** Returns null unless `text` was printed for a row group with these columns, sizes and statistics. */
  read(text: string, meta: RowGroup): NotedGroup | null {
    const group = parsedGroup(meta)
    const places = group.chunks.map(chunk => this.#places.get(JSON.stringify([chunk.column, ...pathOf(chunk).slice(1)])) ?? -1)
    if (places.length !== this.#leaves.length || places.includes(-1)) return null
    const described = { rows: group.rows, chunks: group.chunks.map((chunk, at) => summaryOf(chunk, this.#leaves[places[at]!]!)) }
    const [level = 0, payloadBytes = 0, sliceBytes = 0, nullHeaders = 0, pagesChecksum = 0] = text.split(',').map(Number)
    const note = { level, payloadBytes, sliceBytes, nullHeaders, pagesChecksum }
    return printNote(note, described) === text ? { group, note, described, places } : null
  }
}

/** Divides the bytes of a row group into its chunks. Throws ParquetFormatError unless they have the checksum of its note. */
export function checkedChunks({ group, note }: NotedGroup, bytes: Uint8Array): Uint8Array[] {
  const chunks = group.chunks.map(({ start, end }) => bytes.subarray(start - group.start, end - group.start))
  if (checksumOf(chunks) !== note.pagesChecksum) throw new ParquetFormatError(`damaged pages in row group ${group.index}: wrong checksum`)
  return chunks
}

/** Covers headers and bodies. */
export function checksumOf(pages: readonly Uint8Array[]): number {
  return pages.reduce((checksum, page) => crc32(page, checksum), 0)
}

/** Ends with a checksum of the note and of all that the footer says about the row group, apart from its position. */
export function printNote(note: GroupNote, { rows, chunks }: Described): string {
  const numbers = [note.level, note.payloadBytes, note.sliceBytes, note.nullHeaders, note.pagesChecksum]
  return [...numbers, crc32([...numbers, rows, ...chunks.map(textOf)].join())].join()
}

/** By row group; the text is empty or missing for one without a note. */
export function notesIn(footer: ParquetFooter): readonly string[] {
  return ownValueOf(footer, notesKey)?.split(' ') ?? []
}

function textOf({ leaf, bytes, dictionaryBytes, uncompressedBytes, entries, statistics: { nulls, bounds } }: ChunkSummary): string {
  const sizes = [bytes, dictionaryBytes, uncompressedBytes, entries, nulls]
  return [...leaf.path, leaf.type, leaf.encoding, ...sizes, bounds?.min, bounds?.max, bounds?.isCut === true].join()
}
