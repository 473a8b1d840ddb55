/**
 * Finds the bounds of offsets and timestamps in data files that have no statistics in the Delta log. Most footers contain them; otherwise
 * the two columns are read.
 *
 * Source: parquet.thrift (SchemaElement, ConvertedType, TimestampType, Statistics).
 */
import type { RecordNames } from '../record-names.ts'
import type { RangeReader } from './byte-source.ts'
import { findSlices } from './find-slices.ts'
import type { FileSlice } from './file-slices.ts'
import { columnChunk, integerStatistics, schemaElement, topLevelColumns } from './format/footer.ts'
import type { ParquetFooter, RowGroup } from './format/footer.ts'
import { numberField, structField, structList } from './format/thrift-compact.ts'
import { everyRow, openFile, rowGroupOffsets } from './ordered-rows.ts'
import type { OpenFile } from './ordered-rows.ts'
import { offsetAt, timestampMsAt } from './row-view.ts'

export interface OffsetRange {
  /** Absent if the file has the internal names. */
  readonly names?: RecordNames
  readonly rows: number
  /** Rows that another program appended without an offset. */
  readonly rowsWithoutOffset: number
  /** -1 if no row has an offset. */
  readonly minOffset: number
  readonly maxOffset: number
  /** Bounds in milliseconds since the epoch; null if no row with an offset has a timestamp. */
  readonly minTimestampMs: number | null
  readonly maxTimestampMs: number | null
  /** The partitions that have rows with offsets in the file, if they were asked for. */
  readonly slices?: readonly FileSlice[]
}

/**
 * `withSlices` also finds the rows of each partition (`slices`), for tables that have the partition as an ordinary column. Throws
 * ParquetFormatError, UnsupportedColumnError, and whatever the reader rejects with.
 */
export async function offsetRange(reader: RangeReader, withSlices = false, mayHaveTombstones = true): Promise<OffsetRange> {
  const file = await openFile(reader)
  const groups = await rowGroupOffsets(file)
  const known = groups.filter(group => group.max >= group.min)
  const [minTimestampMs, maxTimestampMs] =
    known.length === 0 ? [null, null] : (timestampsInFooter(file.footer) ?? (await timestampsInColumn(file)))
  return {
    rows: groups.reduce((sum, group) => sum + group.rows, 0),
    rowsWithoutOffset: groups.reduce((sum, group) => sum + group.rowsWithoutOffset, 0),
    minOffset: known.length === 0 ? -1 : Math.min(...known.map(group => group.min)),
    maxOffset: known.length === 0 ? -1 : Math.max(...known.map(group => group.max)),
    minTimestampMs,
    maxTimestampMs,
    ...(file.footer.stored && { names: file.footer.stored.names }),
    ...(withSlices ? { slices: (await findSlices(file, mayHaveTombstones)).slices } : {}),
  }
}

type Bounds = readonly [min: number | null, max: number | null]

/** Null if the statistics of a row group are missing. */
function timestampsInFooter(footer: ParquetFooter): Bounds | null {
  if (!footer.columns.includes('timestamp')) return [null, null]
  const ticksPerMs = timestampTicksPerMs(footer)
  if (ticksPerMs === null) return null
  let min = Infinity
  let max = -Infinity
  for (const group of footer.rowGroups) {
    const range = rangeInFooter(group)
    if (range === null) return null
    min = Math.min(min, Math.floor(range.min / ticksPerMs))
    max = Math.max(max, Math.ceil(range.max / ticksPerMs))
  }
  return [min, max]
}

/** Returns a function that gives an upper bound of a row group's timestamps in milliseconds, which is huge if the footer has no exact one. */
export function timestampCeilings(footer: ParquetFooter): (group: RowGroup) => number {
  const ticksPerMs = timestampTicksPerMs(footer)
  return group => {
    const max = rangeInFooter(group)?.max
    if (ticksPerMs === null || max === undefined || !Number.isSafeInteger(max)) return Number.MAX_VALUE
    // A row without a timestamp counts as -1.
    return Math.max(-1, Math.ceil(max / ticksPerMs))
  }
}

function rangeInFooter(group: RowGroup): { readonly min: number; readonly max: number } | null {
  const chunk = group.chunks.find(({ column }) => column === 'timestamp')
  const meta = chunk === undefined ? undefined : structField(chunk.struct, columnChunk.metaData)
  return meta === undefined ? null : integerStatistics(meta)
}

/** Null for the types that have no integer statistics (INT96). */
function timestampTicksPerMs(footer: ParquetFooter): number | null {
  const elements = structList(footer.metadata, 2)
  const place = topLevelColumns(elements).find(({ name }) => name === 'timestamp')
  const element = place === undefined ? undefined : elements[place.from]
  if (element === undefined) return null
  const converted = numberField(element, schemaElement.converted)
  if (converted === 9) return 1
  if (converted === 10) return 1000
  const logical = structField(element, schemaElement.logical)
  const type = logical === undefined ? undefined : structField(logical, 8)
  const unit = type === undefined ? undefined : structField(type, 2)
  if (unit === undefined) return null
  return unit.has(1) ? 1 : unit.has(2) ? 1000 : 1e6
}

async function timestampsInColumn(file: OpenFile): Promise<Bounds> {
  let min = Infinity
  let max = -Infinity
  await everyRow(file, new Set(['offset', 'timestamp']), (view, row) => {
    const timestamp = timestampMsAt(view, row)
    if (timestamp === -1 || (offsetAt(view, row) ?? -1) < 0) return
    min = Math.min(min, timestamp)
    max = Math.max(max, timestamp)
  })
  return max === -Infinity ? [null, null] : [min, max]
}
