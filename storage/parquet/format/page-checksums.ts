/**
 * The checksums of pages in Snappy or without compression. Those in zstd need none, because their frames have one.
 *
 * Source: parquet.thrift (`PageHeader.crc`); Parquet format, "Checksumming".
 */
import { crc32 } from 'node:zlib'
import { orFormatError } from './column-reader.ts'
import { columnChunk, columnMeta, isOwnFooter } from './footer.ts'
import type { ColumnChunk, ParquetFooter } from './footer.ts'
import { codecZstd, pageChecksumField, pagesOf } from './page-codec.ts'
import { numberField, structField } from './thrift-compact.ts'

/** Throws ParquetFormatError if a page has a wrong checksum. Those of other programs are not checked, as by most readers. */
export function assertPageChecksums(
  footer: ParquetFooter,
  chunks: readonly ColumnChunk[],
  bytesOf: (chunk: ColumnChunk) => Uint8Array,
): void {
  if (!isOwnFooter(footer)) return
  for (const chunk of chunks) {
    if (numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.codec) === codecZstd) continue
    orFormatError(chunk.column, () => {
      for (const { struct, body } of pagesOf(bytesOf(chunk))) {
        const stated = numberField(struct, pageChecksumField)
        if (stated !== undefined && stated >>> 0 !== crc32(body)) throw new RangeError('wrong checksum')
      }
    })
  }
}
