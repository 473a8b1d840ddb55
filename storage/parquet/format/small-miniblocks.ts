/**
 * The Parquet library can skip values in DELTA_BINARY_PACKED only if a miniblock has 32 or 64 of them (apache/arrow-rs#11018). The format
 * allows any multiple of 32, and DuckDB and Databricks' Photon write 256. So such pages are rewritten with small miniblocks.
 */
import { encodingOf, withLength } from './chunk-pages.ts'
import { dataPage, dataPageV2, encoding, orFormatError, pageHeader } from './column-reader.ts'
import { splitMiniblocks } from './encodings.ts'
import { columnChunk, columnMeta, concatenate, excerpt, footerOf } from './footer.ts'
import type { ColumnChunk } from './footer.ts'
import { codecUncompressed, pagesOf, plainBody, plainPage } from './page-codec.ts'
import { leafLevels } from './schema-edits.ts'
import type { LeafLevels } from './schema-edits.ts'
import { i32Field, numberField, patched, structField, thriftType } from './thrift-compact.ts'
import type { ThriftStruct } from './thrift-compact.ts'

/** Returns a file with the same rows. Throws ParquetFormatError. */
export function withSmallMiniblocks(file: Uint8Array): Uint8Array {
  const footer = footerOf(file)
  const leaves = leafLevels(footer)
  const contents = new Map<ColumnChunk, Uint8Array>()
  const groups = footer.rowGroups.map(group => {
    const chunks = group.chunks.map((stored, at) => {
      const [chunk, bytes] = orFormatError(stored.column, () => rewritten(stored, file.subarray(stored.start, stored.end), leaves[at]!))
      contents.set(chunk, bytes)
      return chunk
    })
    return { ...group, chunks }
  })
  return excerpt(footer, groups, new Set(footer.columns), chunk => contents.get(chunk)!, 'keep')
}

function rewritten(chunk: ColumnChunk, bytes: Uint8Array, leaf: LeafLevels): readonly [ColumnChunk, Uint8Array] {
  const pages = pagesOf(bytes)
  if (!pages.some(({ struct }) => hasDeltas(struct))) return [chunk, bytes]
  const meta = structField(chunk.struct, columnChunk.metaData)!
  const parts = pages.flatMap(({ struct, body }) => {
    const plain = plainBody(struct, body, numberField(meta, columnMeta.codec) ?? -1)
    const layout = !hasDeltas(struct) ? null : struct.has(pageHeader.dataV2) ? dataPageV2(struct, plain) : dataPage(struct, plain, leaf)
    return plainPage(struct, layout === null ? plain : splitMiniblocks(plain, layout.valuesAt))
  })
  const content = concatenate(parts)
  const value = patched(meta, { [columnMeta.codec]: i32Field(codecUncompressed) })
  const struct = patched(chunk.struct, { [columnChunk.metaData]: { type: thriftType.struct, value } })
  return [withLength({ ...chunk, struct }, content.length), content]
}

function hasDeltas(header: ThriftStruct): boolean {
  return encodingOf(header) === encoding.deltaBinaryPacked
}
