/** What a manifest says about the columns of a data file. Source: Iceberg table spec, "Manifests", "Appendix D: Single-value serialization". */
import { statedPaths, unpackStats } from '../delta/column-stats.ts'
import type { PartitionSpan } from '../delta/shared-files.ts'
import type { TableFile } from '../delta/snapshot.ts'
import type { Bound, Bounds } from '../parquet/format/bounds.ts'
import { isDecimal } from '../values/decimal-type.ts'
import type { LeafType } from '../values/leaf-column.ts'
import { internalName, storedName } from '../record-names.ts'
import type { ColumnMetrics } from './manifests.ts'
import type { StatedLeaf } from './schema.ts'

/** Columns whose statistics Bayou has checked or read from the file, instead of taking them from the Delta log as they are. */
const locatingColumns: ReadonlySet<string> = new Set(['partition', 'offset', 'timestamp'])

/**
 * `leaves`: the columns that may have statistics, by their paths in the Delta table, joined by NUL. `span`: the first and last partition of
 * a file that has rows of several.
 */
export function metricsOf(file: TableFile, span: PartitionSpan | undefined, leaves: ReadonlyMap<string, StatedLeaf>): ColumnMetrics[] {
  if (file.isMisstated) return []
  const metrics: ColumnMetrics[] = []
  const add = (leaf: StatedLeaf | undefined, type: LeafType, nulls: number | undefined, bounds: Bounds | null): void => {
    // Another writer may have dropped or changed a column.
    if (leaf?.type !== type) return
    metrics.push({ id: leaf.id, nulls, bounds: bounds && { lower: bytesOf(type, bounds.min), upper: bytesOf(type, bounds.max) } })
  }
  const { partition, range, minTimestampMs, maxTimestampMs, names = '' } = file
  const leafOf = (part: string): StatedLeaf | undefined => leaves.get(storedName(names, part))
  // Null counts other than 0 may be estimates.
  const none = (nulls: number | undefined): 0 | undefined => (nulls === 0 ? 0 : undefined)
  if (range.kind === 'known') {
    const partitions = partition === null ? span : { first: partition, last: partition }
    // The partition bounds cover only rows that have offsets.
    if (partitions !== undefined && file.nullOffsets === 0) add(leafOf('partition'), 'integer', 0, between(partitions))
    add(leafOf('offset'), 'long', none(file.nullOffsets), between(range))
  }
  if (isTime(minTimestampMs) && isTime(maxTimestampMs)) {
    const bounds = { min: BigInt(minTimestampMs) * 1000n - 999n, max: BigInt(maxTimestampMs) * 1000n + 999n }
    add(leafOf('timestamp'), 'timestamp', none(file.nullTimestamps), bounds)
  }
  const stated = unpackStats(file.columnStats)
  for (const path of statedPaths(file.columnStats)) {
    const name = path.join('\0')
    const leaf = leaves.get(name)
    if (leaf === undefined || locatingColumns.has(internalName(names, name))) continue
    const { nulls, bounds } = stated(path, leaf.type)
    add(leaf, leaf.type, file.deletionVector === null ? nulls : none(nulls), bounds)
  }
  return metrics
}

function between({ first, last }: PartitionSpan): Bounds {
  return { min: BigInt(first), max: BigInt(last) }
}

function isTime(ms: number | undefined): ms is number {
  return Number.isSafeInteger(ms)
}

function bytesOf(type: LeafType, bound: Bound): Buffer {
  if (typeof bound === 'string') return Buffer.from(bound)
  if (typeof bound === 'bigint' && isDecimal(type)) {
    let bits = 8
    while (BigInt.asIntN(bits, bound) !== bound) bits += 8
    const digits = BigInt.asUintN(bits, bound).toString(16)
    return Buffer.from(digits.padStart(bits / 4, '0'), 'hex')
  }
  const bytes = Buffer.allocUnsafe(8)
  if (typeof bound === 'bigint') bytes.writeBigInt64LE(BigInt.asIntN(64, bound))
  else if (type === 'float') bytes.writeFloatLE(bound)
  else bytes.writeDoubleLE(bound)
  return type === 'integer' || type === 'date' || type === 'float' ? bytes.subarray(0, 4) : bytes
}
