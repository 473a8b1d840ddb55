/**
 * Writes row groups of a topic's table straight from columns to pages. There is no Arrow stream in between, and nothing has to be copied
 * into the memory of the Parquet library and out again. Offsets, timestamps and lengths are stored as differences (DELTA_BINARY_PACKED);
 * keys and values follow their lengths (DELTA_LENGTH_BYTE_ARRAY). There is no dictionary, which zstd makes up for, and no page index: row
 * groups are small, and have statistics.
 *
 * Source: parquet.thrift; Parquet format, "Encodings", "Nested Encoding", "Data Pages".
 */
import type { BytesView, ColumnView, IntegerView, ListView } from '../arrow-views.ts'
import { isValid, ofKind } from '../arrow-views.ts'
import type { Bounds } from './bounds.ts'
import { Chunk, chunkStruct, encoding } from './column-chunk.ts'
import type { ChunkSummary, Leaf, PageCodec, Statistics, WrittenChunk } from './column-chunk.ts'
import { withFieldIds } from './field-ids.ts'
import { concatenate, createdBy, dataFileEnd, keyValueList, magic, renamedColumns } from './footer.ts'
import {
  annotations,
  binary,
  flag,
  groupElement,
  isLeaf,
  leafElement,
  nested,
  physical,
  repetition,
  structList,
  structOf,
} from './footer-structs.ts'
import type { PageBuffer } from './page-buffer.ts'
import type { PageCompression } from './page-codec.ts'
import { release } from '../release.ts'
import type { Range, RowColumns } from '../row-columns.ts'
import { i32Field, i64Field, listOf, thriftType, writeThriftStruct } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'
import { typedChunks } from './typed-chunks.ts'
import { typedElements } from './typed-schema.ts'
import type { TopicColumn } from '../topic-schema.ts'
import { storedName, storedPath } from '../../record-names.ts'
import type { RecordNames } from '../../record-names.ts'
import { pathName } from '../../values/value-fields.ts'

/** Bytes of keys, values or headers that make up a page, roughly. */
const pageBytes = 1024 * 1024
/** Files up to this size are copied into one buffer: they are kept for a while, and a page's buffer may be larger than the page. */
const wholeBytesMax = 8 * 1024 * 1024
/** Smaller pages may share their buffer with other data, so they are copied. */
const pieceBytesMin = 256 * 1024

/** The kind of change that the rows of a change data file record. */
export type ChangeType = 'delete' | 'update_preimage' | 'update_postimage'

/** Column chunks of one row group, and what the footer says about them. */
export interface WrittenRowGroup {
  readonly rows: number
  readonly chunks: readonly ChunkSummary[]
  /** Headers and bodies of the pages of all chunks, in order. Each has a buffer of its own. */
  readonly pages: readonly Uint8Array[]
}

/** Bounds of the rows of a row group, null if no row has a value. */
export interface RowBounds {
  readonly partitions: Range | null
  readonly offsets: Range | null
  /** Timestamps in microseconds. */
  readonly micros: Range | null
}

/**
 * `page` is working memory. With `changeType`, the column `_change_type` has this value in every row (Delta PROTOCOL, "Change Data Files").
 */
export function writeRowGroup(
  columns: RowColumns,
  { partitions, offsets, micros }: RowBounds,
  codec: PageCodec,
  page: PageBuffer,
  changeType?: ChangeType,
): WrittenRowGroup {
  const { rows } = columns
  const views = columns.views()
  const nulls = columns.nullCounts()
  const writer = new ChunkWriter(codec, page)
  const integers = (column: TopicColumn, range: Range | null): WrittenChunk =>
    writer.integers(column, ofKind(views, column, 'integer'), rows, { nulls: nulls[column], bounds: exactly(range) })
  const headers = ofKind(views, 'headers', 'list')
  const chunks = [
    ...(columns.hasPartitions
      ? [writer.integers('partition', ofKind(views, 'partition', 'integer'), rows, { nulls: 0, bounds: exactly(partitions) })]
      : []),
    integers('offset', offsets),
    integers('timestamp', micros),
    integers('timestampType', null),
    writer.byteStrings('key', ofKind(views, 'key', 'bytes'), rows, nulls.key),
    writer.byteStrings('value', ofKind(views, 'value', 'bytes'), rows, nulls.value),
    writer.headers('key', headers, rows, nulls.headers),
    writer.headers('value', headers, rows, nulls.headers),
    ...(columns.typed === null ? [] : typedChunks(columns.typed, rows, codec, page)),
    ...(changeType === undefined ? [] : [writer.byteStrings('_change_type', repeatedText(changeType, rows), rows, 0)]),
  ]
  return { rows, chunks: chunks.map(({ summary }) => summary), pages: chunks.flatMap(({ pages }) => pages) }
}

function exactly(range: Range | null): Bounds | null {
  const isExact = range !== null && Number.isSafeInteger(range.min) && Number.isSafeInteger(range.max)
  return isExact ? { min: BigInt(range.min), max: BigInt(range.max) } : null
}

/** Copies the pages of a row group into one buffer and releases them. */
export function packed(group: WrittenRowGroup): WrittenRowGroup {
  const pages = [concatenate(group.pages)]
  for (const page of group.pages) release(page)
  return { ...group, pages }
}

/**
 * Builds a whole file from row groups. Returns it in pieces that share no memory with anything else, and releases the pages that are not
 * pieces themselves. `keyValues` go into the footer.
 */
export function writeTopicFile(
  groups: readonly WrittenRowGroup[],
  compression: PageCompression,
  keyValues: ReadonlyMap<string, string>,
  fieldIds: boolean,
  names: RecordNames = '',
  localTimes: ReadonlySet<string> = new Set(),
): Uint8Array[] {
  const has = (column: string): boolean => groups.some(({ chunks }) => chunks.some(({ leaf }) => leaf.path[0] === column))
  const hasPartitions = has('partition')
  const withZone = (leaf: Leaf): Leaf =>
    leaf.type === 'timestamp' && localTimes.has(pathName(leaf.path)) ? { ...leaf, annotation: annotations.localTimestamp } : leaf
  const typed = groups[0]?.chunks.flatMap(({ leaf }) => (leaf.annotation === undefined ? [] : [withZone(leaf)])) ?? []
  const elements = renamedColumns(schemaOf(hasPartitions, has('_change_type'), typed), name => storedName(names, name))
  const sortedBy = hasPartitions ? [0, 1] : [0]
  const parts: Uint8Array[] = [magic]
  let at = magic.length
  // Each row group becomes bytes at once, since the structs of a large file with many columns would take hundreds of megabytes.
  const structs = groups.map((group, ordinal): Uint8Array => {
    const start = at
    parts.push(...group.pages)
    const chunks = group.chunks.map(chunk => {
      const placed = chunkStruct({ ...chunk, leaf: { ...chunk.leaf, path: storedPath(names, chunk.leaf.path) } }, at, compression)
      at += chunk.bytes
      return placed
    })
    const struct = structOf({
      1: listOf(thriftType.struct, chunks),
      2: i64Field(group.chunks.reduce((sum, chunk) => sum + chunk.uncompressedBytes, 0)),
      3: i64Field(group.rows),
      4: structList(sortedBy.map(column => ({ 1: i32Field(column), 2: flag(false), 3: flag(false) }))),
      5: i64Field(start),
      6: i64Field(at - start),
      7: { type: thriftType.i16, value: ordinal },
    })
    return writeThriftStruct(struct)
  })
  const metadata = structOf({
    1: i32Field(1),
    2: listOf(thriftType.struct, fieldIds ? withFieldIds(elements, true) : [...elements]),
    3: i64Field(groups.reduce((sum, group) => sum + group.rows, 0)),
    4: listOf(thriftType.struct, structs),
    ...(keyValues.size === 0 ? {} : { 5: keyValueList(keyValues) }),
    6: binary(createdBy),
    // Column orders: the bounds follow the order of the type. Without this field, readers do not trust `min_value` and `max_value`.
    7: structList(elements.filter(isLeaf).map(() => ({ 1: nested({}) }))),
  })
  parts.push(...dataFileEnd(metadata))
  const small = at <= wholeBytesMax
  const pieces = joinParts(parts, small ? Infinity : pieceBytesMin)
  for (const part of parts) if (small || part.length < pieceBytesMin) release(part)
  return pieces
}

/** Concatenates each run of parts smaller than `bytesMin` into one piece. Larger parts become pieces as they are. The order is kept. */
function joinParts(parts: readonly Uint8Array[], bytesMin: number): Uint8Array[] {
  const pieces: Uint8Array[] = []
  let from = 0
  for (let i = 0; i <= parts.length; i++) {
    const part = parts[i]
    if (part !== undefined && part.length < bytesMin) continue
    if (i > from) pieces.push(concatenate(parts.slice(from, i)))
    if (part !== undefined) pieces.push(part)
    from = i + 1
  }
  return pieces
}

// ---- column chunks --------------------------------------------------------------------------------------------------------------

class ChunkWriter {
  readonly #codec: PageCodec
  readonly #page: PageBuffer

  constructor(codec: PageCodec, page: PageBuffer) {
    this.#codec = codec
    this.#page = page
  }

  integers(column: TopicColumn | 'partition', view: IntegerView, rows: number, statistics: Statistics): WrittenChunk {
    const leaf: Leaf = { path: [column], physical: view.wide ? physical.int64 : physical.int32, encoding: encoding.deltaBinaryPacked }
    const chunk = new Chunk(leaf, this.#codec, this.#page)
    this.#page.clear()
    this.#validity(view, 0, rows, statistics.nulls)
    if (statistics.nulls === 0) this.#page.deltas(view.words, 0, rows, view.wide)
    else {
      const step = view.wide ? 2 : 1
      const there = new Int32Array((rows - statistics.nulls) * step)
      let count = 0
      for (let row = 0; row < rows; row++) {
        if (!isValid(view.validity, row)) continue
        for (let i = 0; i < step; i++) there[count++] = view.words[row * step + i]!
      }
      this.#page.deltas(there, 0, count / step, view.wide)
    }
    chunk.endPage(rows)
    return chunk.finish(statistics)
  }

  byteStrings(column: string, view: BytesView, rows: number, nulls: number): WrittenChunk {
    const leaf: Leaf = { path: [column], physical: physical.byteArray, encoding: encoding.deltaLengthByteArray }
    const chunk = new Chunk(leaf, this.#codec, this.#page)
    if (nulls === rows) return this.#onlyNulls(chunk, rows, 1)
    const { offsets } = view
    for (let from = 0; from < rows;) {
      // Pages begin at whole bytes of the validity bits.
      let to = Math.min(rows, from + 8)
      while (to < rows && offsets[to]! - offsets[from]! < pageBytes) to = Math.min(rows, to + 8)
      this.#page.clear()
      this.#validity(view, from, to, nulls)
      this.#lengthsAndBytes(view, from, to, nulls > 0)
      chunk.endPage(to - from)
      from = to
    }
    return chunk.finish({ nulls, bounds: null })
  }

  /**
   * Definition levels: 0 for a null list, 1 for an empty list, 3 for a null value, 4 for a value. Repetition levels: 0 for the first
   * element of a row, else 1.
   */
  headers(field: 'key' | 'value', lists: ListView, rows: number, nullLists: number): WrittenChunk {
    const leaf: Leaf = {
      path: ['headers', 'list', 'element', field],
      physical: physical.byteArray,
      encoding: encoding.deltaLengthByteArray,
    }
    const chunk = new Chunk(leaf, this.#codec, this.#page)
    const view = ofKind(lists.fields, field, 'bytes')
    const { offsets: listAt } = lists
    if (nullLists === rows) return this.#onlyNulls(chunk, rows, 2)
    let nulls = 0
    for (let from = 0; from < rows;) {
      let to = from
      let entries = 0
      const firstByte = view.offsets[listAt[from]!]!
      do {
        entries += Math.max(1, listAt[to + 1]! - listAt[to]!)
        to++
      } while (to < rows && view.offsets[listAt[to]!]! - firstByte < pageBytes)
      const first = listAt[from]!
      const last = listAt[to]!
      this.#page.clear()
      if (first === last && !anyValid(lists, from, to)) {
        this.#page.levelRun(0, entries)
        this.#page.levelRun(0, entries)
        nulls += entries
      } else {
        const repetition = new Uint8Array(entries)
        const definition = new Uint8Array(entries)
        let at = 0
        for (let row = from; row < to; row++) {
          const begin = listAt[row]!
          const end = listAt[row + 1]!
          if (begin === end) definition[at++] = isValid(lists.validity, row) ? 1 : 0
          for (let i = begin; i < end; i++) {
            repetition[at] = i === begin ? 0 : 1
            definition[at++] = isValid(view.validity, i) ? 4 : 3
          }
        }
        for (const level of definition) if (level < 4) nulls++
        this.#page.levels(repetition, 1)
        this.#page.levels(definition, 3)
      }
      this.#lengthsAndBytes(view, first, last, true)
      chunk.endPage(entries)
      from = to
    }
    return chunk.finish({ nulls, bounds: null })
  }

  /** `kindsOfLevels`: 2 for leaves of lists, which have repetition levels too. */
  #onlyNulls(chunk: Chunk, rows: number, kindsOfLevels: 1 | 2): WrittenChunk {
    this.#page.clear()
    for (let i = 0; i < kindsOfLevels; i++) this.#page.levelRun(0, rows)
    this.#page.deltas(new Int32Array(0), 0, 0, false)
    chunk.endPage(rows)
    return chunk.finish({ nulls: rows, bounds: null })
  }

  #validity(view: ColumnView, from: number, to: number, nulls: number): void {
    if (nulls === 0 || view.validity === null) this.#page.levelRun(1, to - from)
    else if (!anyValid(view, from, to)) this.#page.levelRun(0, to - from)
    else this.#page.levelBits(view.validity.bits, from, to - from)
  }

  #lengthsAndBytes(view: BytesView, from: number, to: number, hasNulls: boolean): void {
    const { offsets } = view
    const lengths = new Int32Array(to - from)
    let count = 0
    for (let row = from; row < to; row++) {
      if (!hasNulls || isValid(view.validity, row)) lengths[count++] = offsets[row + 1]! - offsets[row]!
    }
    this.#page.deltas(lengths, 0, count, false)
    this.#page.raw(view.bytes.subarray(offsets[from], offsets[to]))
  }
}

function repeatedText(text: string, rows: number): BytesView {
  const offsets = Int32Array.from({ length: rows + 1 }, (_, row) => row * text.length)
  return { kind: 'bytes', length: rows, validity: null, offsets, bytes: Buffer.from(text.repeat(rows)) }
}

function anyValid(view: ColumnView, from: number, to: number): boolean {
  for (let row = from; row < to; row++) if (isValid(view.validity, row)) return true
  return false
}

// ---- footer ---------------------------------------------------------------------------------------------------------------------

/** SchemaElements, depth first: a type for leaves, a number of children for groups, and annotations old and new. */
const columnElements: readonly ThriftStruct[] = [
  leafElement('offset', physical.int64),
  leafElement('timestamp', physical.int64, annotations.timestamp),
  leafElement('timestampType', physical.int32),
  leafElement('key', physical.byteArray),
  leafElement('value', physical.byteArray),
  groupElement('headers', 1, { 3: i32Field(repetition.optional), ...annotations.list }),
  groupElement('list', 1, { 3: i32Field(repetition.repeated) }),
  groupElement('element', 2, { 3: i32Field(repetition.optional) }),
  leafElement('key', physical.byteArray, annotations.text),
  leafElement('value', physical.byteArray),
]

function schemaOf(hasPartitions: boolean, hasChangeType: boolean, typedLeaves: readonly Leaf[]): readonly ThriftStruct[] {
  const typed = typedElements(typedLeaves)
  const columns = [
    ...(hasPartitions ? [leafElement('partition', physical.int32)] : []),
    ...columnElements,
    ...typed.elements,
    ...(hasChangeType ? [leafElement('_change_type', physical.byteArray, annotations.text)] : []),
  ]
  return [groupElement('schema', 6 + Number(hasPartitions) + typed.columns + Number(hasChangeType)), ...columns]
}
