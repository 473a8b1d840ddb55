/**
 * Reads Parquet footers (the row groups of a file, where their bytes are, and which offsets they hold) and writes new footers for the same
 * bytes. There are two uses:
 *
 * - reading by ranges: a reader fetches the footer, picks row groups by the statistics of `offset`, fetches only their bytes and wraps them
 *   into a small file of their own (`excerpt`), which the Parquet library then reads as any other;
 * - writing in bounded memory where the library writes: every row group is encoded as a file of its own and the files are joined (`join`),
 *   so that the memory of the library holds one row group, however large the result is.
 *
 * Source: parquet.thrift (FileMetaData, RowGroup, ColumnChunk, ColumnMetaData, Statistics, OffsetIndex).
 */
import { offsetLimit } from '../../limits.ts'
import { messageOf } from '../../tasks/message-of.ts'
import { ParquetFormatError } from '../errors.ts'
import { hasFieldIds, withFieldIds } from './field-ids.ts'
import { footerChecksumOf } from './footer-checksum.ts'
import { binary, physical } from './footer-structs.ts'
import { codecUncompressed, codecZstd, compressPages, decompressPages, isReadableCodec, plainBytesOf } from './page-codec.ts'
import { release } from '../release.ts'
import { internalName, namesOfColumns } from '../../record-names.ts'
import type { RecordNames } from '../../record-names.ts'
import {
  bytesField,
  i32Field,
  i64Field,
  listField,
  listOf,
  numberField,
  patched,
  readThriftOutline,
  readThriftStruct,
  readThriftStructs,
  structField,
  structList,
  thriftType,
  writeThriftStruct,
} from './thrift-compact.ts'
import type { ThriftField, ThriftStruct } from './thrift-compact.ts'

export interface ParquetFooter {
  readonly rows: number
  /** Names of the top-level columns, in file order. */
  readonly columns: readonly string[]
  readonly rowGroups: readonly RowGroup[]
  readonly metadata: ThriftStruct
  /** Set if the schema in `metadata` has internal names in place of the stored ones, which the column chunks still have. */
  readonly stored?: { readonly names: RecordNames; readonly schema: readonly ThriftStruct[] }
}

export interface RowGroup {
  readonly index: number
  readonly rows: number
  /** Bytes [start, end) of the file that hold all column chunks. */
  readonly start: number
  readonly end: number
  readonly uncompressedBytes: number
  /** Size of the values once dictionaries and runs are expanded, as far as the footer shows. */
  readonly decodedBytes: number
  /** From the statistics of `offset`; null if they are missing or impossible, or if the column is absent. */
  readonly offsets: { readonly min: number; readonly max: number; readonly nulls: number | null } | null
  readonly chunks: readonly ColumnChunk[]
}

export interface ColumnChunk {
  /** Name of the top-level column that the chunk belongs to. */
  readonly column: string
  readonly start: number
  readonly end: number
  readonly struct: ThriftStruct
  /** Set if the chunk's bytes are only some of its pages. */
  readonly cut?: ChunkCut
}

/** Pages with `rows` rows and `entries` levels, of which the rows [start, start + count) are wanted. */
export interface ChunkCut {
  readonly start: number
  readonly count: number
  readonly rows: number
  readonly entries: number
}

/** The bytes "PAR1" at both ends of a file. */
export const magic = Uint8Array.of(0x50, 0x41, 0x52, 0x31)
export const createdBy = 'bayou'
const outlinedBytesMin = 4096
/** Length and magic after the footer. */
export const footerTailBytes = 8
const text = new TextDecoder('utf-8', { ignoreBOM: true })

export const fileMetaData = { schema: 2, rows: 3, rowGroups: 4, keyValues: 5, createdBy: 6, columnOrders: 7 } as const
export const schemaElement = { type: 1, repetition: 3, name: 4, children: 5, converted: 6, logical: 10 } as const
const rowGroupField = { columns: 1, totalBytes: 2, rows: 3, sortingColumns: 4, fileOffset: 5, compressedBytes: 6, ordinal: 7 } as const
export const columnChunk = {
  filePath: 1,
  fileOffset: 2,
  metaData: 3,
  offsetIndexAt: 4,
  offsetIndexBytes: 5,
  columnIndexAt: 6,
  columnIndexBytes: 7,
  crypto: 8,
} as const
export const columnMeta = {
  type: 1,
  path: 3,
  codec: 4,
  values: 5,
  uncompressedBytes: 6,
  compressedBytes: 7,
  dataPageAt: 9,
  indexPageAt: 10,
  dictionaryPageAt: 11,
  statistics: 12,
  bloomFilterAt: 14,
  bloomFilterBytes: 15,
  sizeStatistics: 16,
} as const
const sizeStatistics = { unencodedBytes: 1 } as const
/** Minimum size of a decoded value. */
const valueBytes = 4
/** Rows are counted in 32 bits. */
const rowsMax = 2 ** 31 - 8
/** An excerpt decompresses pages up to this total size. Further pages stay compressed; the library decompresses them one at a time. */
const excerptPlainBytesMax = 256 * 1024 * 1024

/** Length in bytes of the footer, from the last 8 bytes of the file. Throws ParquetFormatError. */
export function footerLength(tail: Uint8Array): number {
  const at = tail.length - footerTailBytes
  if (at < 0 || magic.some((byte, i) => tail[at + 4 + i] !== byte)) {
    throw new ParquetFormatError('no Parquet file: magic is missing at its end')
  }
  return new DataView(tail.buffer, tail.byteOffset + at, 4).getUint32(0, true)
}

/** Footer of a whole file. Throws ParquetFormatError. */
export function footerOf(file: Uint8Array, parse = parseFooter): ParquetFooter {
  const length = footerLength(file)
  const start = file.length - footerTailBytes - length
  if (start < magic.length) throw new ParquetFormatError(`no Parquet file: a footer of ${length} bytes in ${file.length}`)
  return parse(file.subarray(start, start + length))
}

/** Footer from its own bytes (without length and magic). Throws ParquetFormatError. */
export function parseFooter(bytes: Uint8Array): ParquetFooter {
  return footerFrom(thriftOf(bytes), parseRowGroup)
}

/** Like `parseFooter`, for a file of a topic's table. Its columns get their internal names. By default, the file tells its `names`. */
export function topicFooter(bytes: Uint8Array, names?: RecordNames): ParquetFooter {
  return topicFooterFrom(thriftOf(bytes), parseRowGroup, names)
}

/**
 * Like `topicFooter`, but the column chunks of a large footer of ours are parsed when they are used, and are not in `metadata`. Parsed
 * chunks take thirty times the memory of their bytes, and a consumer needs those of one row group.
 */
export function outlineFooter(bytes: Uint8Array): ParquetFooter {
  const metadata = bytes.length < outlinedBytesMin ? null : thriftOf(bytes, readThriftOutline)
  if (metadata === null || !isOwnFooter({ metadata })) return topicFooter(bytes)
  return topicFooterFrom(metadata, (group, index, leaves) => new OutlinedRowGroup(group, index, leaves))
}

function topicFooterFrom(metadata: ThriftStruct, rowGroupOf: typeof parseRowGroup, given?: RecordNames): ParquetFooter {
  const schema = structList(metadata, fileMetaData.schema)
  const names = given ?? namesOfColumns(topLevelColumns(schema).map(({ name }) => name))
  if (names === '') return footerFrom(metadata, rowGroupOf)
  const internal = renamedColumns(schema, name => internalName(names, name))
  const footer = footerFrom(patched(metadata, { [fileMetaData.schema]: listOf(thriftType.struct, internal) }), rowGroupOf)
  return { ...footer, stored: { names, schema } }
}

/** Returns the elements of a schema with other names for its top-level columns. */
export function renamedColumns(elements: readonly ThriftStruct[], rename: (name: string) => string): ThriftStruct[] {
  const renamed = [...elements]
  for (const { name, from } of topLevelColumns(elements))
    if (rename(name) !== name) renamed[from] = patched(elements[from]!, { [schemaElement.name]: binary(rename(name)) })
  return renamed
}

export function isOwnFooter({ metadata }: Pick<ParquetFooter, 'metadata'>): boolean {
  return text.decode(bytesField(metadata, fileMetaData.createdBy)) === createdBy
}

export function footerHasFieldIds({ metadata }: ParquetFooter): boolean {
  return hasFieldIds(structList(metadata, fileMetaData.schema))
}

function thriftOf(bytes: Uint8Array, read = readThriftStruct): ThriftStruct {
  try {
    return read(bytes)
  } catch (cause) {
    throw new ParquetFormatError('damaged Parquet footer', { cause })
  }
}

function footerFrom(metadata: ThriftStruct, rowGroupOf: typeof parseRowGroup): ParquetFooter {
  const leaves = leavesOf(metadata)
  const rowGroups = structList(metadata, fileMetaData.rowGroups).map((group, index) => rowGroupOf(group, index, leaves))
  const counts = rowGroups.map(group => group.rows)
  // Readers go by the row groups; the total in the footer is 0 in some files.
  const rows = counts.reduce((sum, count) => sum + count, 0)
  const isCount = (count: number): boolean => Number.isInteger(count) && count >= 0 && count <= rowsMax
  if (![rows, ...counts, numberField(metadata, fileMetaData.rows) ?? 0].every(isCount))
    throw new ParquetFormatError('damaged Parquet footer: an impossible number of rows')
  return { rows, columns: [...new Set(leaves)], rowGroups, metadata }
}

/**
 * Builds a file from some row groups and columns of another one. `bytesOf(chunk)` returns the bytes of a column chunk. The result carries
 * no key-value metadata (no Arrow schema hints: columns read as the plain Arrow types of their Parquet types) and no page index, and its
 * pages are decompressed if `page-codec.ts` supports their codec, unless `pages` says otherwise. `edit` may change the schema of the result.
 *
 * Throws ParquetFormatError on damaged pages.
 */
export function excerpt(
  footer: ParquetFooter,
  rowGroups: readonly RowGroup[],
  columns: ReadonlySet<string>,
  bytesOf: (chunk: ColumnChunk) => Uint8Array,
  pages: 'decompress' | 'keep' = 'decompress',
  edit = (own: ParquetFooter): ParquetFooter => own,
): Uint8Array {
  const parts: Uint8Array[] = [magic]
  let at = magic.length
  let rows = 0
  const unpacked: Uint8Array[] = []
  let room = pages === 'keep' ? 0 : excerptPlainBytesMax
  const groups: ThriftStruct[] = rowGroups.map((group, ordinal) => {
    const chunks = group.chunks
      .filter(chunk => columns.has(chunk.column))
      .map(chunk => {
        const bytes = bytesOf(chunk)
        if (room > 0) room -= withPages(() => plainBytesOf(bytes))
        const moved = moveChunk(chunk, bytes, at, { kind: room > 0 ? 'decompress' : 'keep' })
        for (const part of moved.parts) {
          parts.push(part)
          if (part.buffer !== bytes.buffer) unpacked.push(part)
        }
        at += moved.bytes
        return moved.struct
      })
    rows += group.rows
    const struct = structList(footer.metadata, fileMetaData.rowGroups)[group.index]!
    return patched(struct, {
      [rowGroupField.columns]: listOf(thriftType.struct, chunks),
      [rowGroupField.sortingColumns]: null,
      [rowGroupField.fileOffset]: null,
      [rowGroupField.compressedBytes]: null,
      [rowGroupField.ordinal]: { type: thriftType.i16, value: ordinal },
    })
  })
  const metadata = patched(footer.metadata, {
    [fileMetaData.schema]: listOf(thriftType.struct, projectSchema(footer.metadata, columns)),
    [fileMetaData.rows]: i64Field(rows),
    [fileMetaData.rowGroups]: listOf(thriftType.struct, groups),
    [fileMetaData.keyValues]: null,
    [fileMetaData.columnOrders]: null,
  })
  const file = concatenate([...parts, ...footerBytes(edit({ ...footer, metadata }).metadata)])
  for (const page of unpacked) release(page)
  return file
}

/**
 * Joins the row groups of all `files` (of one schema) in one file, in their order and with their page indexes. `sortedByColumn` is the
 * index of the leaf column that rows ascend by, recorded in the footer, null for none. The pages of uncompressed files are compressed with
 * zstd if a level is given.
 */
export function join(files: readonly Uint8Array[], sortedByColumn: number | null, zstdLevel?: number): Uint8Array<ArrayBuffer> {
  const pages: PageChange = zstdLevel === undefined ? { kind: 'keep' } : { kind: 'compress', level: zstdLevel }
  const footers = files.map(file => footerOf(file))
  const first = footers[0]
  if (first === undefined) throw new RangeError('nothing to join')
  const data: Uint8Array[] = [magic]
  let at = magic.length
  const groups: { file: Uint8Array; struct: ThriftStruct; start: number; end: number; chunks: MovedChunk[]; rows: number }[] = []
  footers.forEach((footer, i) => {
    for (const group of footer.rowGroups) {
      const file = files[i]!
      const start = at
      const chunks = group.chunks.map(chunk => {
        const moved = moveChunk(chunk, file.subarray(chunk.start, chunk.end), at, pages)
        data.push(...moved.parts)
        at += moved.bytes
        return moved
      })
      const struct = structList(footer.metadata, fileMetaData.rowGroups)[group.index]!
      groups.push({ file, struct, start, end: at, chunks, rows: group.rows })
    }
  })
  // The indexes follow the data of all row groups, so that readers fetch them together with the footer.
  const place = (bytes: Uint8Array): number => {
    data.push(bytes)
    at += bytes.length
    return at - bytes.length
  }
  const structs = groups.map((group, ordinal) =>
    patched(group.struct, {
      [rowGroupField.columns]: listOf(
        thriftType.struct,
        group.chunks.map(chunk => placeIndexes(chunk, group.file, place)),
      ),
      [rowGroupField.totalBytes]: i64Field(group.chunks.reduce((sum, chunk) => sum + chunk.uncompressedBytes, 0)),
      [rowGroupField.sortingColumns]: sortedByColumn === null ? null : listOf(thriftType.struct, [sortingColumn(sortedByColumn)]),
      [rowGroupField.fileOffset]: i64Field(group.start),
      [rowGroupField.compressedBytes]: i64Field(group.end - group.start),
      [rowGroupField.ordinal]: { type: thriftType.i16, value: ordinal },
    }),
  )
  const metadata = patched(first.metadata, {
    [fileMetaData.rows]: i64Field(groups.reduce((sum, group) => sum + group.rows, 0)),
    [fileMetaData.rowGroups]: listOf(thriftType.struct, structs),
  })
  const joined = concatenate([...data, ...footerBytes(metadata)])
  for (const { file, chunks } of groups) {
    for (const part of chunks.flatMap(({ parts }) => parts)) if (part.buffer !== file.buffer) release(part)
  }
  return joined
}

/**
 * Adds columns to a file, replacing those with the same names. `added` holds one file per row group of `file`, each with the same rows in a
 * single row group and all with the same schema. The new columns get field ids if the file has them.
 */
export function sideBySide(file: Uint8Array, added: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const left = footerOf(file)
  const right = footerOf(added[0]!)
  const kept = new Set(left.columns.filter(name => !right.columns.includes(name)))
  const parts: Uint8Array[] = [magic]
  let at = magic.length
  const move = (from: Uint8Array, chunk: ColumnChunk): MovedChunk => {
    const moved = moveChunk(chunk, from.subarray(chunk.start, chunk.end), at, { kind: 'keep' })
    parts.push(...moved.parts)
    at += moved.bytes
    return moved
  }
  const groups = left.rowGroups.map(({ index, rows, chunks }) => {
    const [other] = footerOf(added[index]!).rowGroups
    if (other?.rows !== rows) throw new RangeError('the rows differ')
    const start = at
    const moved = chunks.filter(({ column }) => kept.has(column)).map(chunk => move(file, chunk))
    moved.push(...other.chunks.map(chunk => move(added[index]!, withoutFloatBounds(chunk))))
    const structs = moved.map(({ struct }) => struct)
    return patched(structList(left.metadata, fileMetaData.rowGroups)[index]!, {
      [rowGroupField.columns]: listOf(thriftType.struct, structs),
      [rowGroupField.totalBytes]: i64Field(moved.reduce((sum, chunk) => sum + chunk.uncompressedBytes, 0)),
      [rowGroupField.fileOffset]: i64Field(start),
      [rowGroupField.compressedBytes]: i64Field(at - start),
    })
  })
  const [root, ...elements] = [...projectSchema(left.metadata, kept), ...structList(right.metadata, fileMetaData.schema).slice(1)]
  const schema = [patched(root!, { [schemaElement.children]: i32Field(kept.size + right.columns.length) }), ...elements]
  const leaves = leavesOf(left.metadata)
  const orders = structList(left.metadata, fileMetaData.columnOrders).filter((_, leaf) => kept.has(leaves[leaf]!))
  const metadata = patched(left.metadata, {
    [fileMetaData.schema]: listOf(thriftType.struct, withFieldIds(schema, footerHasFieldIds(left))),
    [fileMetaData.rowGroups]: listOf(thriftType.struct, groups),
    [fileMetaData.columnOrders]: listOf(thriftType.struct, [...orders, ...structList(right.metadata, fileMetaData.columnOrders)]),
  })
  return concatenate([...parts, ...dataFileEnd(metadata)])
}

/** Removes FLOAT and DOUBLE bounds. The library leaves NaN out of them, so readers that sort NaN highest would skip rows with NaN. */
function withoutFloatBounds(chunk: ColumnChunk): ColumnChunk {
  const meta = structField(chunk.struct, columnChunk.metaData)!
  const statistics = structField(meta, columnMeta.statistics)
  const type = numberField(meta, columnMeta.type)
  if (statistics === undefined || (type !== physical.float && type !== physical.double)) return chunk
  const nulls = new Map([...statistics].filter(([id]) => id === 3))
  const value = patched(meta, { [columnMeta.statistics]: { type: thriftType.struct, value: nulls } })
  return { ...chunk, struct: patched(chunk.struct, { [columnChunk.metaData]: { type: thriftType.struct, value } }) }
}

/** Returns the value of a key in the key-value metadata of the footer, or null. */
export function keyValueOf(footer: ParquetFooter, key: string): string | null {
  const pair = structList(footer.metadata, fileMetaData.keyValues).find(struct => text.decode(bytesField(struct, 1)) === key)
  const value = pair === undefined ? undefined : bytesField(pair, 2)
  return value === undefined ? null : text.decode(value)
}

/**
 * Like `keyValueOf`, but null in a file of another program. pyarrow copies the key-value metadata of its input, also into a file that has
 * other rows, or another order.
 */
export function ownValueOf(footer: ParquetFooter, key: string): string | null {
  return isOwnFooter(footer) ? keyValueOf(footer, key) : null
}

/** The field of the file's metadata that `keyValueOf` reads. */
export function keyValueList(keyValues: ReadonlyMap<string, string>): ThriftField {
  const structs = Array.from(
    keyValues,
    ([key, value]): ThriftStruct =>
      new Map([
        [1, binary(key)],
        [2, binary(value)],
      ]),
  )
  return listOf(thriftType.struct, structs)
}

function parseRowGroup(group: ThriftStruct, index: number, leaves: readonly string[]): RowGroup {
  let start = Infinity
  let end = 0
  let uncompressedBytes = 0
  let decodedBytes = 0
  let offsets: RowGroup['offsets'] = null
  const structs = structList(group, rowGroupField.columns)
  if (structs.length !== leaves.length) throw new ParquetFormatError('damaged Parquet footer: a row group lacks columns')
  const chunks = structs.map((struct, i): ColumnChunk => {
    const meta = structField(struct, columnChunk.metaData)
    if (meta === undefined || struct.has(columnChunk.crypto)) throw new ParquetFormatError('encrypted Parquet files are not supported')
    if (struct.has(columnChunk.filePath)) throw new ParquetFormatError('Parquet files with external column chunks are not supported')
    const dataAt = numberField(meta, columnMeta.dataPageAt) ?? 0
    const dictionaryAt = numberField(meta, columnMeta.dictionaryPageAt) ?? 0
    const from = dictionaryAt > 0 && dictionaryAt < dataAt ? dictionaryAt : dataAt
    const to = from + (numberField(meta, columnMeta.compressedBytes) ?? 0)
    start = Math.min(start, from)
    end = Math.max(end, to)
    uncompressedBytes += numberField(meta, columnMeta.uncompressedBytes) ?? 0
    decodedBytes += decodedBytesOf(meta)
    const path = listField(meta, columnMeta.path)
    if (leaves[i] === 'offset' && path.length === 1) offsets = plausible(integerStatistics(meta))
    return { column: leaves[i]!, start: from, end: to, struct }
  })
  // Reject overlapping chunks: each chunk is copied, so overlaps would multiply the memory needed.
  if (
    chunks.length > 0 &&
    chunks.reduce((sum, chunk) => sum + Math.abs(chunk.end - chunk.start), 0) > 2 * (end - start) &&
    numberField(group, rowGroupField.rows) !== 0
  )
    throw new ParquetFormatError('damaged Parquet footer: columns overlap')
  return { index, rows: numberField(group, rowGroupField.rows) ?? 0, start, end, uncompressedBytes, decodedBytes, offsets, chunks }
}

/** Returns a row group as plain data, which can be copied, and whose chunks stay the same objects. Throws ParquetFormatError. */
export function parsedGroup(group: RowGroup): RowGroup {
  return group instanceof OutlinedRowGroup ? group.parsed() : group
}

/** A row group of `outlineFooter`. Its getters throw ParquetFormatError. */
class OutlinedRowGroup implements RowGroup {
  /** Row groups are decoded one after the other, so only the last one stays parsed. */
  static #last: { readonly of: OutlinedRowGroup; readonly parsed: RowGroup } | undefined
  readonly index: number
  readonly rows: number
  readonly offsets: RowGroup['offsets']
  readonly partitions: RowGroup['offsets']
  readonly #leaves: readonly string[]
  /** The structs of the chunks, one after the other. */
  readonly #bytes: Uint8Array
  #sizes: Omit<RowGroup, 'chunks'> | undefined

  /** Takes the chunks out of `struct`. */
  constructor(struct: ThriftStruct, index: number, leaves: readonly string[]) {
    const chunks = listField(struct, rowGroupField.columns).filter(chunk => chunk instanceof Uint8Array)
    if (chunks.length !== leaves.length) throw new ParquetFormatError('damaged Parquet footer: a row group lacks columns')
    const boundsOf = (column: string): RowGroup['offsets'] => {
      const chunk = chunks[leaves.indexOf(column)]
      const meta = chunk && structField(thriftOf(chunk), columnChunk.metaData)
      return meta === undefined ? null : integerStatistics(meta)
    }
    this.index = index
    this.rows = numberField(struct, rowGroupField.rows) ?? 0
    this.offsets = plausible(boundsOf('offset'))
    this.partitions = boundsOf('partition')
    this.#leaves = leaves
    const [first = magic] = chunks
    this.#bytes = new Uint8Array(
      first.buffer,
      first.byteOffset,
      chunks.reduce((sum, { length }) => sum + length, 0),
    )
    struct.delete(rowGroupField.columns)
    struct.delete(rowGroupField.sortingColumns)
  }

  get start(): number {
    return (this.#sizes ?? this.parsed()).start
  }
  get end(): number {
    return (this.#sizes ?? this.parsed()).end
  }
  get uncompressedBytes(): number {
    return (this.#sizes ?? this.parsed()).uncompressedBytes
  }
  get decodedBytes(): number {
    return (this.#sizes ?? this.parsed()).decodedBytes
  }
  get chunks(): readonly ColumnChunk[] {
    return this.parsed().chunks
  }

  parsed(): RowGroup {
    if (OutlinedRowGroup.#last?.of === this) return OutlinedRowGroup.#last.parsed
    const struct = thriftOf(this.#bytes, bytes => new Map([[rowGroupField.columns, listOf(thriftType.struct, readThriftStructs(bytes))]]))
    const parsed = parseRowGroup(struct.set(rowGroupField.rows, i64Field(this.rows)), this.index, this.#leaves)
    const { chunks: _, ...sizes } = parsed
    this.#sizes = sizes
    OutlinedRowGroup.#last = { of: this, parsed }
    return parsed
  }
}

/** As `RowGroup.decodedBytes`, for one chunk. */
export function chunkBytesOf({ struct }: ColumnChunk): number {
  return decodedBytesOf(structField(struct, columnChunk.metaData)!)
}

function decodedBytesOf(meta: ThriftStruct): number {
  const sizes = structField(meta, columnMeta.sizeStatistics)
  const unencoded = sizes === undefined ? 0 : (numberField(sizes, sizeStatistics.unencodedBytes) ?? 0)
  return Math.max(
    0,
    numberField(meta, columnMeta.uncompressedBytes) ?? 0,
    unencoded,
    (numberField(meta, columnMeta.values) ?? 0) * valueBytes,
  )
}

/** Returns null for impossible offsets, so that the column is read instead. */
function plausible(offsets: RowGroup['offsets']): RowGroup['offsets'] {
  return offsets !== null && offsets.max >= offsetLimit ? null : offsets
}

/** Statistics of an INT64 (or INT32) column: `min_value`/`max_value`, or the deprecated pair, which is right for signed integers. */
export function integerStatistics(meta: ThriftStruct): RowGroup['offsets'] {
  const statistics = structField(meta, columnMeta.statistics)
  if (statistics === undefined) return null
  const min = integer(bytesField(statistics, 6) ?? bytesField(statistics, 2))
  const max = integer(bytesField(statistics, 5) ?? bytesField(statistics, 1))
  return min === null || max === null ? null : { min, max, nulls: numberField(statistics, 3) ?? null }
}

function integer(bytes: Uint8Array | undefined): number | null {
  if (bytes?.length === 8) return Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigInt64(0, true))
  if (bytes?.length === 4) return new DataView(bytes.buffer, bytes.byteOffset, 4).getInt32(0, true)
  return null
}

/** The nulls of a flat column in a row group; null if the statistics do not say it. */
export function nullCountOf({ chunks }: RowGroup, name: string): number | null {
  const chunk = chunks.find(({ column }) => column === name)
  const statistics = chunk && structField(structField(chunk.struct, columnChunk.metaData)!, columnMeta.statistics)
  return statistics === undefined ? null : (numberField(statistics, 3) ?? null)
}

/** Bounds of the column `partition` in a row group; null if they are not known. */
export function partitionRange({ columns }: ParquetFooter, group: RowGroup): { min: number; max: number; nulls: number | null } | null {
  if (group instanceof OutlinedRowGroup) return group.partitions
  const chunk = columns.includes('partition') ? group.chunks.find(({ column }) => column === 'partition') : undefined
  const meta = chunk === undefined ? undefined : structField(chunk.struct, columnChunk.metaData)
  return meta === undefined ? null : integerStatistics(meta)
}

/** Top-level column of each leaf of the schema tree, which is stored depth first. */
function leavesOf(metadata: ThriftStruct): string[] {
  const elements = structList(metadata, fileMetaData.schema)
  const leaves: string[] = []
  for (const { name, from, to } of topLevelColumns(elements)) {
    for (const element of elements.slice(from, to)) if ((numberField(element, schemaElement.children) ?? 0) === 0) leaves.push(name)
  }
  return leaves
}

/** Returns the top-level columns, each with the range of its schema elements, which are stored depth first. Throws ParquetFormatError. */
export function topLevelColumns(elements: readonly ThriftStruct[]): { name: string; from: number; to: number }[] {
  const columns: { name: string; from: number; to: number }[] = []
  for (let at = 1; at < elements.length;) {
    let to = at
    for (let open = 1; open > 0; to++) {
      const element = elements[to]
      if (element === undefined) throw new ParquetFormatError('damaged Parquet footer: the schema tree is cut off')
      open += (numberField(element, schemaElement.children) ?? 0) - 1
    }
    columns.push({ name: elementName(elements[at]!), from: at, to })
    at = to
  }
  return columns
}

export function elementName(element: ThriftStruct): string {
  return text.decode(bytesField(element, schemaElement.name))
}

function projectSchema(metadata: ThriftStruct, columns: ReadonlySet<string>): ThriftStruct[] {
  const elements = structList(metadata, fileMetaData.schema)
  const kept = topLevelColumns(elements).filter(({ name }) => columns.has(name))
  return [
    patched(elements[0]!, { [schemaElement.children]: i32Field(kept.length) }),
    ...kept.flatMap(({ from, to }) => elements.slice(from, to)),
  ]
}

/** A column chunk at its new place. The struct has no page indexes yet. */
interface MovedChunk {
  readonly original: ColumnChunk
  readonly struct: ThriftStruct
  readonly parts: readonly Uint8Array[]
  readonly bytes: number
  readonly uncompressedBytes: number
  /** New position and size of each data page; null if all pages only moved by `delta`. */
  readonly dataPages: readonly { readonly at: number; readonly bytes: number }[] | null
  readonly delta: number
}

type PageChange = { readonly kind: 'keep' } | { readonly kind: 'compress'; readonly level: number } | { readonly kind: 'decompress' }

/** Moves the chunk with the bytes `bytes` to the position `at`, and compresses or decompresses its pages as `pages` says. */
function moveChunk(chunk: ColumnChunk, bytes: Uint8Array, at: number, pages: PageChange): MovedChunk {
  const meta = structField(chunk.struct, columnChunk.metaData)!
  const codec = numberField(meta, columnMeta.codec)
  const delta = at - chunk.start
  const common = { [columnMeta.bloomFilterAt]: null, [columnMeta.bloomFilterBytes]: null }
  const moved = (metaData: ThriftStruct): ThriftStruct =>
    patched(chunk.struct, {
      [columnChunk.fileOffset]: i64Field(0),
      [columnChunk.metaData]: { type: thriftType.struct, value: metaData },
      [columnChunk.offsetIndexAt]: null,
      [columnChunk.offsetIndexBytes]: null,
      [columnChunk.columnIndexAt]: null,
      [columnChunk.columnIndexBytes]: null,
    })
  const level = pages.kind === 'compress' && codec === codecUncompressed ? pages.level : null
  if (codec === undefined || (level === null && !(pages.kind === 'decompress' && isReadableCodec(codec)))) {
    const by = (id: number) => {
      const from = numberField(meta, id)
      return from === undefined || from <= 0 ? null : i64Field(from + delta)
    }
    const metaData = patched(meta, {
      ...common,
      [columnMeta.dataPageAt]: by(columnMeta.dataPageAt) ?? i64Field(at),
      [columnMeta.indexPageAt]: by(columnMeta.indexPageAt),
      [columnMeta.dictionaryPageAt]: by(columnMeta.dictionaryPageAt),
    })
    const uncompressedBytes = numberField(meta, columnMeta.uncompressedBytes) ?? 0
    return { original: chunk, struct: moved(metaData), parts: [bytes], bytes: bytes.length, uncompressedBytes, dataPages: null, delta }
  }
  const rewritten = withPages(() => (level === null ? decompressPages(bytes, codec) : compressPages(bytes, level)))
  const parts: Uint8Array[] = []
  const dataPages: { at: number; bytes: number }[] = []
  let uncompressedBytes = 0
  let position = at
  let dictionaryAt: number | null = null
  for (const page of rewritten) {
    const size = page.header.length + page.body.length
    parts.push(page.header, page.body)
    if (page.isDictionary) dictionaryAt = position
    else dataPages.push({ at: position, bytes: size })
    uncompressedBytes += page.header.length + page.uncompressedBytes
    position += size
  }
  const metaData = patched(meta, {
    ...common,
    [columnMeta.codec]: i32Field(level === null ? codecUncompressed : codecZstd),
    [columnMeta.uncompressedBytes]: i64Field(uncompressedBytes),
    [columnMeta.compressedBytes]: i64Field(position - at),
    [columnMeta.dataPageAt]: i64Field(dataPages[0]?.at ?? at),
    [columnMeta.indexPageAt]: null,
    [columnMeta.dictionaryPageAt]: dictionaryAt === null ? null : i64Field(dictionaryAt),
  })
  return { original: chunk, struct: moved(metaData), parts, bytes: position - at, uncompressedBytes, dataPages, delta }
}

function withPages<T>(use: () => T): T {
  try {
    return use()
  } catch (cause) {
    throw new ParquetFormatError(`damaged Parquet page: ${messageOf(cause)}`, { cause })
  }
}

/**
 * Returns the chunk's struct with the updated page indexes of the original file. `place` appends their bytes to the new file and returns
 * their position.
 */
function placeIndexes(chunk: MovedChunk, file: Uint8Array, place: (bytes: Uint8Array) => number): ThriftStruct {
  const original = chunk.original.struct
  const slice = (atId: number, bytesId: number): Uint8Array | null => {
    const at = numberField(original, atId)
    const bytes = numberField(original, bytesId)
    return at === undefined || bytes === undefined ? null : file.subarray(at, at + bytes)
  }
  const columnIndex = slice(columnChunk.columnIndexAt, columnChunk.columnIndexBytes)
  const offsetIndex = slice(columnChunk.offsetIndexAt, columnChunk.offsetIndexBytes)
  const moved = offsetIndex === null ? null : moveOffsetIndex(offsetIndex, chunk)
  return patched(chunk.struct, {
    [columnChunk.columnIndexAt]: columnIndex === null ? null : i64Field(place(columnIndex)),
    [columnChunk.columnIndexBytes]: columnIndex === null ? null : i32Field(columnIndex.length),
    [columnChunk.offsetIndexAt]: moved === null ? null : i64Field(place(moved)),
    [columnChunk.offsetIndexBytes]: moved === null ? null : i32Field(moved.length),
  })
}

/** OffsetIndex: field 1 is a list of PageLocation, one per data page: 1 position in the file, 2 size with header. */
function moveOffsetIndex(bytes: Uint8Array, { dataPages, delta }: MovedChunk): Uint8Array {
  const index = readThriftStruct(bytes)
  const locations = structList(index, 1)
  if (dataPages !== null && dataPages.length !== locations.length) throw new ParquetFormatError('a page index does not fit its pages')
  const pages = locations.map((location, i) =>
    dataPages === null
      ? patched(location, { 1: i64Field((numberField(location, 1) ?? 0) + delta) })
      : patched(location, { 1: i64Field(dataPages[i]!.at), 2: i32Field(dataPages[i]!.bytes) }),
  )
  return writeThriftStruct(patched(index, { 1: listOf(thriftType.struct, pages) }))
}

/** SortingColumn: index of the leaf column, ascending, nulls last. */
function sortingColumn(column: number): ThriftStruct {
  return new Map([
    [1, i32Field(column)],
    [2, { type: thriftType.false, value: false }],
    [3, { type: thriftType.false, value: false }],
  ])
}

/** The footer of a file, followed by its length and the magic. */
export function footerBytes(metadata: ThriftStruct): Uint8Array[] {
  const footer = writeThriftStruct(metadata)
  const length = new Uint8Array(4)
  new DataView(length.buffer).setUint32(0, footer.length, true)
  return [footer, length, magic]
}

/** As `footerBytes`, preceded by the checksum that the footer of a data file has. */
export function dataFileEnd(metadata: ThriftStruct): Uint8Array[] {
  const parts = footerBytes(metadata)
  return [footerChecksumOf(parts[0]!), ...parts]
}

/** The parts one after the other, in a buffer of exactly that size (which can be transferred). */
export function concatenate(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}
