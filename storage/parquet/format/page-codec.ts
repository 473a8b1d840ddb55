/**
 * Compresses and decompresses the pages of Parquet files with native codecs. Those inside the Parquet library are three times slower (they
 * are compiled to wasm), and zstd is most of the work of a flush.
 *
 * Source: parquet.thrift (PageHeader, DataPageHeaderV2, CompressionCodec); Parquet format, "Data Pages", "Compression".
 */
import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import { CODEC_SNAPPY } from '../../../protocol/records/batch.ts'
import { compressSnappyBlock, decompress, isOneZstdFrame } from '../../../protocol/records/compression.ts'
import { decompressLz4Block } from '../../../protocol/records/lz4-frame.ts'
import { checkedZstdFrame, sizedZstdContent } from '../../../protocol/records/zstd-contexts.ts'
import { release } from '../release.ts'
import { numberField, patched, readThriftPrefix, structField, thriftType, i32Field, writeThriftStruct } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** Codecs of the files that we write. */
export type PageCompression = 'none' | 'snappy' | 'zstd'

/** Numbers of CompressionCodec in parquet.thrift. */
const parquetCodec = { none: 0, snappy: 1, gzip: 2, zstd: 6 } as const
const [codecBrotli, codecLz4Raw] = [4, 7]
export const codecUncompressed = parquetCodec.none
export const codecZstd = parquetCodec.zstd

const readableCodecs: ReadonlySet<number> = new Set(Object.values(parquetCodec))

/** Whether pages in this codec are usually decompressed here. Pages in other codecs (Brotli, LZ4) are left to the library. */
export function isReadableCodec(codec: number): boolean {
  return readableCodecs.has(codec)
}

export function codecNumberOf(compression: PageCompression): number {
  return parquetCodec[compression]
}

/** A page after it was compressed or decompressed. */
export interface Page {
  readonly header: Uint8Array
  readonly body: Uint8Array
  readonly isDictionary: boolean
  /** Bytes of the page in the original column chunk, header included. */
  readonly originalBytes: number
  /** Size of the body before compression. */
  readonly uncompressedBytes: number
}

const pageHeader = { type: 1, uncompressedBytes: 2, compressedBytes: 3, crc: 4, dataPageV2: 8 } as const
export const pageChecksumField = pageHeader.crc
const dataPageV2 = { definitionLevelBytes: 5, repetitionLevelBytes: 6, isCompressed: 7 } as const
const dictionaryPage = 2
/** Limit on a page's size: twice the largest request, and so more than any record. */
export const pageBytesMax = 512 * 1024 * 1024
const pagesMax = 250_000

/** The pages of an uncompressed column chunk, compressed at a zstd level. Throws RangeError on bytes that are no pages. */
export function compressPages(chunk: Uint8Array, level: number): Page[] {
  return pagesOf(chunk).map(({ struct, body, originalBytes }) =>
    page(struct, compressBody(body, 'zstd', level), body.length, originalBytes),
  )
}

/** The pages of a column chunk in zstd, compressed at `level` where that makes them smaller. Throws as `decompressPages`. */
export function compressPagesAgain(chunk: Uint8Array, level: number): Page[] {
  return pagesOf(chunk).map(({ struct, body, originalBytes }) => {
    const plain = plainBody(struct, body, codecZstd)
    const again = compressBody(plain, 'zstd', level)
    const smaller = page(struct, again.length < body.length ? again : body, plain.length, originalBytes)
    release(plain)
    return smaller
  })
}

/** Compresses the body of a page into memory of its own. `level` is that of zstd. */
export function compressBody(plain: Uint8Array, compression: PageCompression, level: number): Uint8Array {
  if (compression === 'none') return plain.slice()
  if (compression === 'snappy') return compressSnappyBlock(plain)
  // Every reader checks the checksum. Without it, most changes of a byte would give other values and no error.
  return checkedZstdFrame(plain, level)
}

/** The pages of a column chunk, decompressed. Throws RangeError, DecompressionError and what zlib throws on damaged bytes. */
export function decompressPages(chunk: Uint8Array, codec: number): Page[] {
  return pagesOf(chunk).map(({ struct, body, originalBytes }) => {
    const plain = plainBody(struct, body, codec)
    return page(struct, plain, plain.length, originalBytes)
  })
}

/** Returns an upper bound of the size that `decompressPages` produces, from page headers and not the footer. Throws like `pagesOf`. */
export function plainBytesOf(chunk: Uint8Array): number {
  return pagesOf(chunk).reduce((sum, { struct }) => sum + Math.max(0, numberField(struct, pageHeader.uncompressedBytes) ?? 0), 0)
}

/** Body of one page; `body` itself if it is not compressed. Throws as `decompressPages`. */
export function plainBody(struct: ThriftStruct, body: Uint8Array, codec: number): Uint8Array {
  if (codec === parquetCodec.none) return body
  const size = numberField(struct, pageHeader.uncompressedBytes) ?? -1
  const v2 = structField(struct, pageHeader.dataPageV2)
  // The levels of a version 2 page are never compressed; its values may be or not.
  const levels =
    v2 === undefined ? 0 : (numberField(v2, dataPageV2.definitionLevelBytes) ?? 0) + (numberField(v2, dataPageV2.repetitionLevelBytes) ?? 0)
  if (size > pageBytesMax) throw new RangeError(`a Parquet page has more than ${pageBytesMax} bytes`)
  if (levels < 0 || size < levels || levels > body.length) throw new RangeError('damaged Parquet page header')
  if (v2?.get(dataPageV2.isCompressed)?.value === false) return body
  const values = size === levels ? nothing : decompressed(body.subarray(levels), codec, size - levels)
  if (values.length !== size - levels) throw new RangeError('a Parquet page has not its declared size')
  // Always a plain Uint8Array and never a Buffer: loops over the bytes are fast if they only see one class.
  if (levels === 0) return new Uint8Array(values.buffer, values.byteOffset, values.length)
  const plain = new Uint8Array(size)
  plain.set(body.subarray(0, levels))
  plain.set(values, levels)
  return plain
}

function decompressed(bytes: Uint8Array, codec: number, size: number): Uint8Array {
  // The output is one buffer. With space for one more byte, zlib knows that the end is reached: else it would allocate another buffer of
  // this size and ask for more.
  const room = { maxOutputLength: size, chunkSize: Math.max(64, size + 1) }
  switch (codec) {
    case parquetCodec.zstd:
      return (isOneZstdFrame(bytes) ? sizedZstdContent(bytes, size) : null) ?? zstdDecompressSync(bytes, room)
    case parquetCodec.gzip:
      return gunzipSync(bytes, room)
    case parquetCodec.snappy:
      return decompress(CODEC_SNAPPY, bytes, { maxBytes: size })
    case codecBrotli:
      return brotliDecompressSync(bytes, room)
    case codecLz4Raw:
      return decompressLz4Block(bytes, size)
    default:
      throw new RangeError(`codec ${codec} is not supported`)
  }
}

const nothing = new Uint8Array(0)

/** The header and the body of a page that gets another body, which is not compressed. */
export function plainPage(struct: ThriftStruct, body: Uint8Array): Uint8Array[] {
  return [page(struct, body, body.length, 0).header, body]
}

function page(struct: ThriftStruct, body: Uint8Array, uncompressedBytes: number, originalBytes: number): Page {
  const v2 = structField(struct, pageHeader.dataPageV2)
  const header = writeThriftStruct(
    patched(struct, {
      [pageHeader.uncompressedBytes]: i32Field(uncompressedBytes),
      [pageHeader.compressedBytes]: i32Field(body.length),
      [pageHeader.crc]: null,
      [pageHeader.dataPageV2]:
        v2 === undefined
          ? null
          : {
              type: thriftType.struct,
              value: patched(v2, { [dataPageV2.isCompressed]: { type: thriftType.false, value: false } }),
            },
    }),
  )
  return { header, body, isDictionary: numberField(struct, pageHeader.type) === dictionaryPage, originalBytes, uncompressedBytes }
}

/** Headers and bodies of the pages of a column chunk, one after the other. Throws RangeError on bytes that are no pages. */
export function pagesOf(chunk: Uint8Array): { struct: ThriftStruct; body: Uint8Array; originalBytes: number }[] {
  const pages: { struct: ThriftStruct; body: Uint8Array; originalBytes: number }[] = []
  for (let at = 0; at < chunk.length;) {
    const { struct, end } = readThriftPrefix(chunk.subarray(at))
    const size = numberField(struct, pageHeader.compressedBytes) ?? -1
    if (size < 0 || size > chunk.length - at - end) throw new RangeError('a Parquet page goes beyond its column')
    if (pages.length === pagesMax) throw new RangeError(`a column has more than ${pagesMax} pages`)
    pages.push({ struct, body: chunk.subarray(at + end, at + end + size), originalBytes: end + size })
    at += end + size
  }
  return pages
}
