/**
 * What a footer notes about each large row group, so that a merge can keep it without decoding it (ADR 209; docs/internals/FORMATS.md,
 * "Notes on row groups").
 */
import { crc32 } from 'node:zlib'
import type { ChunkSummary } from './format/column-chunk.ts'
import { isOwnFooter, keyValueOf } from './format/footer.ts'
import type { ParquetFooter } from './format/footer.ts'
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

/** Covers headers and bodies. */
export function checksumOf(pages: readonly Uint8Array[]): number {
  return pages.reduce((checksum, page) => crc32(page, checksum), 0)
}

/** Ends with a checksum of the note and of all that the footer says about the row group, apart from its position. */
export function printNote(note: GroupNote, { rows, chunks }: Described): string {
  const numbers = [note.level, note.payloadBytes, note.sliceBytes, note.nullHeaders, note.pagesChecksum]
  return [...numbers, crc32([...numbers, rows, ...chunks.map(textOf)].join())].join()
}

/** Returns null unless the note was printed for a row group with these columns, sizes and statistics. */
export function parseNote(text: string, group: Described): GroupNote | null {
  const [level = 0, payloadBytes = 0, sliceBytes = 0, nullHeaders = 0, pagesChecksum = 0] = text.split(',').map(Number)
  const note = { level, payloadBytes, sliceBytes, nullHeaders, pagesChecksum }
  return printNote(note, group) === text ? note : null
}

/** By row group; the text is empty or missing for one without a note. */
export function notesIn(footer: ParquetFooter): readonly string[] {
  return (isOwnFooter(footer) ? keyValueOf(footer, notesKey)?.split(' ') : undefined) ?? []
}

function textOf({ leaf, bytes, dictionaryBytes, uncompressedBytes, entries, statistics: { nulls, bounds } }: ChunkSummary): string {
  const sizes = [bytes, dictionaryBytes, uncompressedBytes, entries, nulls]
  return [...leaf.path, leaf.type, leaf.encoding, ...sizes, bounds?.min, bounds?.max, bounds?.isCut === true].join()
}
