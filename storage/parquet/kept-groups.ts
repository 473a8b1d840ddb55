/**
 * Takes large row groups into a merged file without decoding them (ADR 10). The pages of a flush are compressed again, at the level of
 * merges. Those of an earlier merge are copied.
 */
import { readExactly } from './byte-source.ts'
import { timestampsOf } from './file-slices.ts'
import type { ChunkSummary, WrittenChunk } from './format/column-chunk.ts'
import { concatenate, footerHasFieldIds, partitionRange } from './format/footer.ts'
import type { RowGroup } from './format/footer.ts'
import { compressPagesAgain } from './format/page-codec.ts'
import type { WrittenRowGroup } from './format/row-group-writer.ts'
import { templateColumn } from './format/typed-schema.ts'
import { NotedGroups, checkedChunks, notesIn } from './group-notes.ts'
import type { GroupNote } from './group-notes.ts'
import type { OpenFile } from './ordered-rows.ts'
import { release } from './release.ts'
import { isWorthKeeping } from './row-group-sizes.ts'
import type { FileLayout, GroupFacts, TopicFileWriter } from './topic-file-writer.ts'

/** NULLs count as payload. A row group that is far smaller than its payload is mostly headers and dictionaries, which joining saves. */
const payloadRatioMax = 24
/** Smaller chunks gain too little to be compressed again. */
const chunkBytesMin = 4096
/**
 * After a chunk that has shrunk by less than this share, up to `skippedChunks` of its leaf stay as they are, if they are compressed as well
 * as that one. Some are not, because a flush tries faster levels (`page-level.ts`).
 */
const gainMin = 0.03
const skippedChunks = 15

export class KeptGroups {
  readonly #writer: TopicFileWriter
  readonly #layout: FileLayout & { readonly compressionLevel: number }
  /** For the leaves of the merged file. */
  readonly #noted: NotedGroups
  readonly #notes = new Map<OpenFile['footer'], readonly string[]>()
  /** By leaf: how many chunks may still be skipped, and up to which ratio of their compressed size to their plain one. */
  readonly #skips = new Map<number, { left: number; readonly ratioMax: number }>()

  /** `writer` must not have rows yet. */
  constructor(files: readonly OpenFile[], writer: TopicFileWriter, layout: FileLayout & { readonly compressionLevel: number }) {
    this.#writer = writer
    this.#layout = layout
    for (const { footer, deleted } of files) {
      const notes = deleted === null && footerHasFieldIds(footer) === (layout.fieldIds ?? true) ? notesIn(footer) : []
      if (notes.length > 0 && writer.writesNotes) this.#notes.set(footer, notes)
    }
    this.#noted = new NotedGroups(this.#notes.size === 0 ? [] : writer.leaves())
  }

  /**
   * Appends a row group, of which all offsets are wanted, to the merged file. Returns false if it has to be decoded instead. Only a row group
   * of one partition has a note. Throws ParquetFormatError if its pages are damaged, and whatever the reader rejects with.
   */
  async keep({ reader, footer }: OpenFile, meta: RowGroup, partition: number | undefined): Promise<boolean> {
    const text = this.#notes.get(footer)?.[meta.index]
    const noted = text && this.#writer.takesSmallGroups ? this.#noted.read(text, meta) : null
    if (noted === null || partitionRange(footer, meta)?.min !== partition) return false
    const { group, note, described, places } = noted
    const facts = factsOf(described, note, partition)
    if (facts === null || !isWorthKeeping(group.rows, note.payloadBytes, this.#layout)) return false
    if (!isWorthKeeping(group.rows, Math.min(note.payloadBytes, payloadRatioMax * (group.end - group.start)), this.#layout)) return false

    const bytes = await readExactly(reader, group.start, group.end)
    const stored = checkedChunks(noted, bytes)
    const level = Math.max(note.level, this.#layout.compressionLevel)
    const chunks: WrittenChunk[] = []
    for (const [at, summary] of described.chunks.entries())
      chunks[places[at]!] = level > note.level ? this.#smaller(summary, stored[at]!, places[at]!) : { summary, pages: [stored[at]!] }
    const parts = chunks.flatMap(({ pages }) => pages)
    this.#writer.addKept({ rows: group.rows, chunks: chunks.map(({ summary }) => summary), pages: [concatenate(parts)] }, facts, level)
    for (const part of parts) if (part.buffer !== bytes.buffer) release(part)
    reader.spent?.(bytes)
    return true
  }

  #smaller(summary: ChunkSummary, bytes: Uint8Array, place: number): WrittenChunk {
    const skip = this.#skips.get(place)
    const isSkipped = skip !== undefined && skip.left-- > 0 && summary.bytes / summary.uncompressedBytes <= skip.ratioMax
    if (isSkipped || bytes.length < chunkBytesMin) return { summary, pages: [bytes] }
    const pages = compressPagesAgain(bytes, this.#layout.compressionLevel)
    const sizes = { bytes: 0, dictionaryBytes: 0, uncompressedBytes: 0 }
    for (const { header, body, isDictionary, uncompressedBytes } of pages) {
      sizes.bytes += header.length + body.length
      sizes.uncompressedBytes += header.length + uncompressedBytes
      if (isDictionary) sizes.dictionaryBytes = sizes.bytes
    }
    const enough = sizes.bytes * (1 + gainMin)
    this.#skips.set(place, { left: bytes.length <= enough ? skippedChunks : 0, ratioMax: enough / sizes.uncompressedBytes })
    return { summary: { ...summary, ...sizes }, pages: pages.flatMap(({ header, body }) => [header, body]) }
  }
}

/** Returns null if the statistics lack bounds, as they do for numbers beyond 2^53. */
function factsOf({ rows, chunks }: Omit<WrittenRowGroup, 'pages'>, note: GroupNote, partition: number | undefined): GroupFacts | null {
  const statisticsOf = (column: string) => chunks.find(({ leaf }) => leaf.path[0] === column)?.statistics
  const nullsOf = (column: string): number => statisticsOf(column)?.nulls ?? rows
  const [offsets = null, micros = null] = ['offset', 'timestamp'].map(column => {
    const bounds = statisticsOf(column)?.bounds
    return bounds && { min: Number(bounds.min), max: Number(bounds.max) }
  })
  if (offsets === null || (micros === null && nullsOf('timestamp') < rows)) return null
  const templates = rows - nullsOf(templateColumn)
  const [timestamp, key, value] = [nullsOf('timestamp'), nullsOf('key'), nullsOf('value')]
  const nulls = { offset: 0, timestamp, timestampType: 0, key, value, headers: note.nullHeaders }
  const range = { firstOffset: offsets.min, lastOffset: offsets.max }
  const slice = { rows, ...range, payloadBytes: note.sliceBytes, nullValues: value - templates, timestamps: timestampsOf(micros) }
  const slices = partition === undefined ? [] : [{ partition, ...slice }]
  return { offsets, micros, slices, nulls, templates, payloadBytes: note.payloadBytes }
}
