/** Bounds and null counts of the typed columns of a whole file, from those of its row groups. */
import type { LeafType } from '../../values/leaf-column.ts'
import { repetitionOf } from '../../values/repeats.ts'
import type { ColumnPath } from '../../values/value-fields.ts'
import { textBounds, unionOf } from './bounds.ts'
import type { Bounds } from './bounds.ts'
import type { ChunkSummary, Statistics } from './column-chunk.ts'
import { isLocalTime, ticksPerSecondOf } from './column-reader.ts'
import { columnChunk, columnMeta, schemaElement } from './footer.ts'
import type { ParquetFooter } from './footer.ts'
import { physical } from './footer-structs.ts'
import { bytesField, numberField, structField } from './thrift-compact.ts'
import { chunkOf, statedLeavesOf } from './typed-schema.ts'
import type { TypedLeaf } from './typed-schema.ts'

/** Statistics of a leaf that is not inside a list or map. */
export interface ColumnStats {
  readonly path: ColumnPath
  readonly type: LeafType
  /** Set for timestamps without a zone. */
  readonly isLocal?: true
  /** Rows in which the leaf or a struct around it is null. */
  readonly nulls: number
  /** Null if they are not known, or there is no value. */
  readonly bounds: Bounds | null
}

/** As many as Delta's writers index by default. */
const COLUMNS_MAX = 32

interface Counted extends Statistics {
  readonly rows: number
}

/**
 * Returns the statistics of a file from our writer. Returns none if its row groups have different leaves, because such a file is encoded
 * again.
 */
export function statsOfChunks(groups: readonly { readonly rows: number; readonly chunks: readonly ChunkSummary[] }[]): ColumnStats[] {
  if (groups.some(({ chunks }) => chunks.length !== groups[0]!.chunks.length)) return []
  const leaves = (groups[0]?.chunks ?? []).flatMap(({ leaf: { path, type } }, at) => (type === undefined ? [] : [{ path, type, at }]))
  return chosen(leaves, ({ at }) => groups.map(({ rows, chunks }) => ({ rows, ...chunks[at]!.statistics })))
}

/**
 * Returns the statistics of columns written by the Parquet library or DuckDB. FLOAT and DOUBLE get no bounds, because the footer does not
 * say whether they contain NaN.
 */
export function statsOfFooter(footer: ParquetFooter): ColumnStats[] {
  return chosen(statedLeavesOf(footer), leaf =>
    footer.rowGroups.map(group => {
      const statistics = structField(structField(chunkOf(group, leaf)!.struct, columnChunk.metaData)!, columnMeta.statistics) ?? new Map()
      const [min, max] = [bytesField(statistics, 6), bytesField(statistics, 5)]
      const bounds = min === undefined || max === undefined ? null : decodedBounds(leaf, min, max)
      return { rows: group.rows, nulls: numberField(statistics, 3) ?? Number.NaN, bounds }
    }),
  )
}

/**
 * Returns statistics for up to `COLUMNS_MAX` leaves, the least nested first. Leaves without values come last, such as the fields of
 * `before` in a file of inserts.
 */
function chosen<T extends Pick<ColumnStats, 'path' | 'type'> & Partial<Pick<TypedLeaf, 'element'>>>(
  leaves: readonly T[],
  chunksOf: (leaf: T) => readonly Counted[],
): ColumnStats[] {
  const [filled, empty]: [ColumnStats[], ColumnStats[]] = [[], []]
  for (const leaf of leaves.filter(({ path }) => repetitionOf(path) === 0).sort((a, b) => a.path.length - b.path.length)) {
    if (filled.length === COLUMNS_MAX) break
    const chunks = chunksOf(leaf)
    const nulls = chunks.reduce((sum, chunk) => sum + chunk.nulls, 0)
    if (Number.isNaN(nulls)) continue
    const parts = chunks.filter(chunk => chunk.nulls < chunk.rows).map(({ bounds }) => bounds)
    const bounds = parts.length > 0 && parts.every(part => part !== null) ? parts.reduce(unionOf) : null
    const list = parts.length === 0 ? empty : filled
    list.push({
      path: leaf.path,
      type: leaf.type,
      nulls,
      bounds,
      ...(leaf.element !== undefined && isLocalTime(leaf.element) && { isLocal: true }),
    })
  }
  return [...filled, ...empty].slice(0, COLUMNS_MAX)
}

function decodedBounds({ type, element }: TypedLeaf, min: Uint8Array, max: Uint8Array): Bounds | null {
  if (type === 'string') return textBounds(min, max)
  if (type === 'timestamp' && ticksPerSecondOf(element) !== 1_000_000) return null
  const form = numberField(element, schemaElement.type)
  if (form !== physical.int32 && form !== physical.int64 && form !== physical.fixed) return null
  const integer = (bytes: Uint8Array): bigint =>
    BigInt.asIntN(
      8 * bytes.length,
      (form === physical.fixed ? bytes : bytes.toReversed()).reduce((value, byte) => (value << 8n) | BigInt(byte), 0n),
    )
  return { min: integer(min), max: integer(max) }
}
