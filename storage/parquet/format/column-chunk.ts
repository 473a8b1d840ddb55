/** Writes the pages of one leaf column in a row group, and what the footer says about them. Source: parquet.thrift. */
import { crc32 } from 'node:zlib'
import type { LeafType } from '../../values/leaf-column.ts'
import { listStep, mapStep } from '../../values/repeats.ts'
import type { Bound, Bounds } from './bounds.ts'
import { columnChunk, columnMeta } from './footer.ts'
import { flag, nested, physical, structOf } from './footer-structs.ts'
import type { ThriftFields } from './footer-structs.ts'
import type { PageBuffer } from './page-buffer.ts'
import { codecNumberOf, compressBody, pageChecksumField } from './page-codec.ts'
import type { PageCompression } from './page-codec.ts'
import type { ColumnLevels, PageLevel } from './page-level.ts'
import { i32Field, i64Field, listOf, thriftType, writeThriftStruct } from './thrift-compact.ts'
import type { ThriftField, ThriftStruct } from './thrift-compact.ts'

/** Values of the Thrift enum `Encoding`. */
export const encoding = { plain: 0, rle: 3, deltaBinaryPacked: 5, deltaLengthByteArray: 6, rleDictionary: 8 } as const

/** How pages are compressed; the levels are those of zstd. */
export interface PageCodec {
  readonly compression: PageCompression
  readonly levels: ColumnLevels
}

export interface WrittenChunk {
  readonly summary: ChunkSummary
  readonly pages: readonly Uint8Array[]
}

export interface ChunkSummary {
  readonly leaf: Leaf
  readonly bytes: number
  /** Size of the dictionary page, which comes first; 0 if there is none. */
  readonly dictionaryBytes: number
  readonly uncompressedBytes: number
  readonly entries: number
  readonly statistics: Statistics
}

export interface Statistics {
  readonly nulls: number
  readonly bounds: Bounds | null
}

export interface Leaf {
  readonly path: readonly string[]
  readonly physical: number
  readonly encoding: number
  /** Extra fields of the leaf's schema element. Set only for columns outside the topic schema. */
  readonly annotation?: ThriftFields
  /** Set only for typed columns. */
  readonly type?: LeafType
}

/** Returns the name that a path step has in a file's schema. */
export function nameInFile(step: string): string {
  return step === listStep ? 'list' : step === mapStep ? 'key_value' : step
}

/** Collects the pages of one leaf column, in order. */
export class Chunk {
  readonly #leaf: Leaf
  readonly #compression: PageCompression
  readonly #level: PageLevel
  readonly #page: PageBuffer
  readonly #pages: Uint8Array[] = []
  #bytes = 0
  #dictionaryBytes = 0
  #uncompressedBytes = 0
  #entries = 0

  constructor(leaf: Leaf, { compression, levels }: PageCodec, page: PageBuffer) {
    this.#leaf = leaf
    this.#compression = compression
    this.#level = levels.of(leaf.path)
    this.#page = page
  }

  /** Ends a page with what is in the buffer, and compresses it. */
  endPage(entries: number): void {
    const form = { 1: i32Field(entries), 2: i32Field(this.#leaf.encoding), 3: i32Field(encoding.rle), 4: i32Field(encoding.rle) }
    this.#end(0, { 5: nested(form) })
    this.#entries += entries
  }

  /** Like `endPage`, but writes a dictionary page with `values` entries. It must precede all other pages. */
  endDictionary(values: number): void {
    this.#end(2, { 7: nested({ 1: i32Field(values), 2: i32Field(encoding.plain) }) })
    this.#dictionaryBytes = this.#bytes
  }

  finish(statistics: Statistics): WrittenChunk {
    const summary = {
      leaf: this.#leaf,
      bytes: this.#bytes,
      dictionaryBytes: this.#dictionaryBytes,
      uncompressedBytes: this.#uncompressedBytes,
      entries: this.#entries,
      statistics,
    }
    return { summary, pages: this.#pages }
  }

  #end(type: number, form: ThriftFields): void {
    const plain = this.#page.bytes()
    const body = compressBody(plain, this.#compression, this.#level.next)
    this.#level.wrote(plain.length, body.length)
    const checksum = this.#compression === 'zstd' ? {} : { [pageChecksumField]: i32Field(crc32(body) | 0) }
    const header = writeThriftStruct(
      structOf({ 1: i32Field(type), 2: i32Field(plain.length), 3: i32Field(body.length), ...checksum, ...form }),
    )
    this.#pages.push(header, body)
    this.#bytes += header.length + body.length
    this.#uncompressedBytes += header.length + plain.length
  }
}

/** The ColumnChunk of the footer for a chunk at the position `at` of the file. */
export function chunkStruct(chunk: ChunkSummary, at: number, compression: PageCompression): ThriftStruct {
  const { leaf, statistics, dictionaryBytes } = chunk
  const encodings = dictionaryBytes === 0 ? [encoding.rle, leaf.encoding] : [encoding.plain, encoding.rle, leaf.encoding]
  return structOf({
    [columnChunk.fileOffset]: i64Field(0),
    [columnChunk.metaData]: nested({
      1: i32Field(leaf.physical),
      2: listOf(thriftType.i32, encodings),
      [columnMeta.path]: listOf(
        thriftType.binary,
        leaf.path.map(name => encoder.encode(nameInFile(name))),
      ),
      [columnMeta.codec]: i32Field(codecNumberOf(compression)),
      [columnMeta.values]: i64Field(chunk.entries),
      [columnMeta.uncompressedBytes]: i64Field(chunk.uncompressedBytes),
      [columnMeta.compressedBytes]: i64Field(chunk.bytes),
      [columnMeta.dataPageAt]: i64Field(at + dictionaryBytes),
      ...(dictionaryBytes === 0 ? {} : { [columnMeta.dictionaryPageAt]: i64Field(at) }),
      [columnMeta.statistics]: nested({ 3: i64Field(statistics.nulls), ...boundFields(statistics.bounds, leaf) }),
    }),
  })
}

const encoder = new TextEncoder()

function boundFields(bounds: Bounds | null, leaf: Leaf): ThriftFields {
  if (bounds === null) return {}
  const field = (bound: Bound): ThriftField => ({ type: thriftType.binary, value: plainBytesOf(bound, leaf) })
  const isExact = flag(bounds.isCut !== true)
  return { 5: field(bounds.max), 6: field(bounds.min), 7: isExact, 8: isExact }
}

/** Encodes a bound as PLAIN, without the length prefix of a string. */
function plainBytesOf(bound: Bound, leaf: Leaf): Uint8Array {
  if (typeof bound === 'string') return encoder.encode(bound)
  if (typeof bound === 'number') return new Uint8Array((leaf.physical === physical.float ? Float32Array : Float64Array).of(bound).buffer)
  const bytes = new Uint8Array(BigInt64Array.of(bound, bound >> 64n).buffer)
  if (leaf.physical === physical.fixed) return bytes.subarray(0, leaf.annotation![2]!.value as number).toReversed()
  return bytes.subarray(0, leaf.physical === physical.int32 ? 4 : 8)
}
