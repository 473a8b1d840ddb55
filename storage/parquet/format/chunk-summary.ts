/** Reads back what `column-chunk.ts` has written into a footer about a column chunk. */
import type { Bound } from './bounds.ts'
import type { ChunkSummary, Leaf } from './column-chunk.ts'
import { columnChunk, columnMeta } from './footer.ts'
import type { ColumnChunk } from './footer.ts'
import { physical, structOf } from './footer-structs.ts'
import { bytesField, listField, numberField, structField } from './thrift-compact.ts'

const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/** The reverse of `chunkStruct`, for a chunk of `leaf` in any of its encodings. Damaged metadata give a wrong summary, and no error. */
export function summaryOf({ struct, start, end }: ColumnChunk, leaf: Leaf): ChunkSummary {
  const meta = structField(struct, columnChunk.metaData)!
  const statistics = structField(meta, columnMeta.statistics) ?? structOf({})
  const [min, max] = [bytesField(statistics, 6), bytesField(statistics, 5)]
  const bounds = min && max && { min: boundOf(min, leaf), max: boundOf(max, leaf), isCut: statistics.get(7)?.value === false }
  return {
    leaf: { ...leaf, encoding: Number(listField(meta, 2).at(-1)) },
    bytes: end - start,
    dictionaryBytes: (numberField(meta, columnMeta.dataPageAt) ?? 0) - start,
    uncompressedBytes: numberField(meta, columnMeta.uncompressedBytes) ?? -1,
    entries: numberField(meta, columnMeta.values) ?? -1,
    statistics: { nulls: numberField(statistics, 3) ?? -1, bounds: bounds ?? null },
  }
}

/** The names of a chunk's leaf and its parents in the file. */
export function pathOf({ struct }: ColumnChunk): string[] {
  const names = listField(structField(struct, columnChunk.metaData)!, columnMeta.path)
  return names.map(name => (name instanceof Uint8Array ? decoder.decode(name) : ''))
}

function boundOf(bytes: Uint8Array, { type, physical: form }: Leaf): Bound {
  if (type === 'string') return decoder.decode(bytes)
  if (form === physical.fixed) return BigInt.asIntN(8 * bytes.length, BigInt(`0x0${Buffer.from(bytes).toString('hex')}`))
  const padded = Buffer.concat([bytes], 8)
  if (type === 'float' || type === 'double') return type === 'float' ? padded.readFloatLE() : padded.readDoubleLE()
  return form === physical.int32 ? BigInt(padded.readInt32LE()) : padded.readBigInt64LE()
}
