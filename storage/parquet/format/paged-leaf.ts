/** A typed leaf of a row group that is decoded only when it is used. The kernel's printer takes its pages instead, and decodes them itself. */
import type { LeafPage, LeafPages, LeafValues } from '../../values/leaf-column.ts'
import { repetitionOf } from '../../values/repeats.ts'
import { encoding, orFormatError, pageHeader, pageType, ticksPerSecondOf } from './column-reader.ts'
import { columnChunk, columnMeta, schemaElement } from './footer.ts'
import type { ColumnChunk } from './footer.ts'
import { physical } from './footer-structs.ts'
import { isReadableCodec, pageBytesMax, pagesOf, plainBodyInto } from './page-codec.ts'
import { numberField, structField } from './thrift-compact.ts'
import { entriesOf } from './typed-schema.ts'
import type { TypedLeaf } from './typed-schema.ts'

/** The physical type and the encodings with which Bayou writes each type that the kernel decodes. */
const ownForms: Readonly<Record<string, readonly [physical: number, ...encodings: number[]]>> = {
  boolean: [physical.boolean, encoding.plain],
  integer: [physical.int32, encoding.deltaBinaryPacked],
  date: [physical.int32, encoding.deltaBinaryPacked],
  long: [physical.int64, encoding.deltaBinaryPacked],
  timestamp: [physical.int64, encoding.deltaBinaryPacked],
  float: [physical.float, encoding.plain],
  binary: [physical.byteArray, encoding.deltaLengthByteArray],
  double: [physical.double, encoding.plain],
  string: [physical.byteArray, encoding.deltaLengthByteArray, encoding.rleDictionary],
}

/** Returns null unless the chunk has the form that Bayou writes. Throws RangeError on bytes that are no pages. */
export function leafPagesOf({ type, path, element }: TypedLeaf, rows: number, chunk: ColumnChunk, bytes: Uint8Array): LeafPages | null {
  const [ownType, ...encodings] = ownForms[type] ?? []
  const codec = numberField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.codec) ?? -1
  if (numberField(element, schemaElement.type) !== ownType || (ticksPerSecondOf(element) ?? 1e6) !== 1e6) return null
  if (chunk.cut !== undefined || !isReadableCodec(codec)) return null
  const pages: LeafPage[] = []
  for (const { struct, body } of pagesOf(bytes)) {
    const kind = numberField(struct, pageHeader.type)
    const isDictionary = kind === pageType.dictionary && pages.length === 0 && type === 'string'
    const header = isDictionary
      ? structField(struct, pageHeader.dictionary)
      : kind === pageType.data
        ? structField(struct, pageHeader.data)
        : undefined
    if (header === undefined) return null
    const [entries = -1, form = -1, definitions, repetitions] = [1, 2, 3, 4].map(field => numberField(header, field))
    const isOwn = isDictionary
      ? form === encoding.plain
      : encodings.includes(form) && definitions === encoding.rle && repetitions === encoding.rle
    const plainBytes = numberField(struct, pageHeader.uncompressedBytes) ?? -1
    if (!isOwn || entries < 0 || plainBytes < 0 || plainBytes > pageBytesMax) return null
    const writeTo = (target: Buffer<ArrayBuffer>, at: number): void =>
      orFormatError(path[0]!, () => plainBodyInto(struct, body, codec, target, at))
    pages.push({ isDictionary, entries, encoding: form, plainBytes, writeTo })
  }
  const entries = repetitionOf(path) === 0 ? rows : entriesOf(chunk)
  return entries < 0 ? null : { rows, entries, pages }
}

export class PagedLeaf implements LeafValues {
  readonly type: LeafValues['type']
  readonly path: readonly string[]
  readonly stored: LeafPages
  readonly #decode: () => LeafValues
  #decoded: LeafValues | undefined

  constructor({ type, path }: TypedLeaf, stored: LeafPages, decode: () => LeafValues) {
    this.type = type
    this.path = path
    this.stored = stored
    this.#decode = decode
  }

  get #values(): LeafValues {
    return (this.#decoded ??= this.#decode())
  }

  get repeats(): LeafValues['repeats'] {
    return this.#values.repeats
  }

  get levels(): Uint8Array {
    return this.#values.levels
  }

  get words(): Int32Array {
    return this.#values.words
  }

  get starts(): Int32Array {
    return this.#values.starts
  }

  get ends(): Int32Array {
    return this.#values.ends
  }

  get bytes(): Uint8Array {
    return this.#values.bytes
  }
}
