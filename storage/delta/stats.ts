/**
 * Statistics of data files in the Delta log (Delta PROTOCOL, "Per-file Statistics"): writes those of our files, and reads the few that are
 * needed from files of any writer. If they are missing or make no sense, the offsets of the file are *unknown*, never absent, so that no
 * row is missed.
 */
import type { ColumnStats } from '../parquet/format/column-stats.ts'
import { storedName } from '../record-names.ts'
import type { RecordNames } from '../record-names.ts'
import { addColumnStats } from './column-stats.ts'

/** Offsets that a file holds. */
export type OffsetRange =
  | { readonly kind: 'known'; readonly first: number; readonly last: number }
  /** No row has an offset: another program appended the rows, or the file is empty. */
  | { readonly kind: 'none' }
  | { readonly kind: 'unknown' }

export interface ReadStats {
  readonly records: number | undefined
  /** Number of rows without an offset; undefined if the writer left no such statistic. */
  readonly nullOffsets: number | undefined
  readonly range: OffsetRange
  /** Bounds of the column `partition` if every row has one, else undefined. */
  readonly partitions: { readonly min: number; readonly max: number } | undefined
  /** Number of rows without a value (tombstones, in a compacted topic); undefined if the writer left no such statistic. */
  readonly nullValues: number | undefined
  readonly nullTimestamps: number | undefined
  /** Lower bound of the timestamps, milliseconds since the epoch; undefined in the same cases as `maxTimestampMs`. */
  readonly minTimestampMs: number | undefined
  /** Upper bound of the timestamps, milliseconds since the epoch; undefined if the writer left no statistic or no row has a timestamp. */
  readonly maxTimestampMs: number | undefined
}

export const noStats: ReadStats = {
  records: undefined,
  nullOffsets: undefined,
  range: { kind: 'unknown' },
  partitions: undefined,
  nullValues: undefined,
  nullTimestamps: undefined,
  minTimestampMs: undefined,
  maxTimestampMs: undefined,
}

export interface DataFileStats {
  /** False if the bounds may be those of rows that a deletion vector hides. */
  readonly tightBounds?: false
  readonly numRecords: number
  readonly minOffset: number
  readonly maxOffset: number
  /** Bounds of the column `partition`; left out for tables that are partitioned by it. */
  readonly partitions?: { readonly min: number; readonly max: number }
  /** Milliseconds since the epoch; left out when no row has a timestamp. */
  readonly minTimestampMs?: number
  readonly maxTimestampMs?: number
  /** Rows without a timestamp (default 0). */
  readonly nullTimestamps?: number
  /** Number of rows whose column `value` is null; left out if it is not known. */
  readonly nullValues?: number
  /** Number of rows without a template; left out for files without typed columns. */
  readonly nullTemplates?: number
  readonly columns?: readonly ColumnStats[]
  readonly names?: RecordNames | undefined
}

/** Returns the `stats` string for an add action. */
export function encodeStats(stats: DataFileStats): string {
  const { partitions, names = '' } = stats
  const min: Record<string, unknown> = { ...(partitions && { partition: partitions.min }), offset: stats.minOffset }
  const max: Record<string, unknown> = { ...(partitions && { partition: partitions.max }), offset: stats.maxOffset }
  const minTimestamp = isoTimestamp(stats.minTimestampMs)
  const maxTimestamp = isoTimestamp(stats.maxTimestampMs)
  if (minTimestamp !== undefined && maxTimestamp !== undefined) {
    min['timestamp'] = minTimestamp
    max['timestamp'] = maxTimestamp
  }
  const nullCount = {
    ...(partitions && { partition: 0 }),
    offset: 0,
    timestamp: stats.nullTimestamps ?? 0,
    ...(stats.nullValues === undefined ? {} : { value: stats.nullValues }),
    ...(stats.nullTemplates === undefined ? {} : { valueTemplate: stats.nullTemplates }),
  }
  addColumnStats(stats.columns ?? [], min, max, nullCount)
  const stored = (part: object): object => Object.fromEntries(Object.entries(part).map(([name, value]) => [storedName(names, name), value]))
  const { numRecords, tightBounds } = stats
  return JSON.stringify({ numRecords, minValues: stored(min), maxValues: stored(max), nullCount: stored(nullCount), tightBounds })
}

/** Reads a `stats` string. A part that is not as expected is unknown. */
export function parseStats(stats: string | undefined, names: RecordNames = ''): ReadStats {
  if (stats === undefined || stats === '') return noStats
  try {
    return statsFromValue(JSON.parse(stats), names)
  } catch {
    return noStats
  }
}

/** Like `parseStats`, for the parsed document that checkpoints of other writers have as `stats_parsed`. */
export function statsFromValue(value: unknown, names: RecordNames = ''): ReadStats {
  const of = (kind: string, column: string): unknown => field(field(value, kind), storedName(names, column))
  const records = count(field(value, 'numRecords'))
  const nullOffsets = count(of('nullCount', 'offset'))
  const first = integer(of('minValues', 'offset'))
  const last = integer(of('maxValues', 'offset'))
  const nullValues = tombstones(records, count(of('nullCount', 'value')), count(of('nullCount', 'valueTemplate')))
  const nullTimestamps = count(of('nullCount', 'timestamp'))
  const minTimestampMs = timestamp(of('minValues', 'timestamp'))
  const maxTimestampMs = upperTimestamp(of('maxValues', 'timestamp'))
  const [min, max] = [integer(of('minValues', 'partition')), integer(of('maxValues', 'partition'))]
  const hasPartitions = min !== undefined && max !== undefined && of('nullCount', 'partition') === 0
  const rest = {
    records,
    nullOffsets,
    partitions: hasPartitions ? { min, max } : undefined,
    nullValues,
    nullTimestamps,
    minTimestampMs,
    maxTimestampMs,
  }
  if (first !== undefined && last !== undefined && first <= last) {
    return { ...rest, range: { kind: 'known', first, last } }
  }
  if (records !== undefined && (records === 0 || nullOffsets === records)) return { ...rest, range: { kind: 'none' } }
  return { ...rest, range: { kind: 'unknown' } }
}

/** Counts the rows that have neither a value nor a template. No row has both. */
function tombstones(records: number | undefined, values: number | undefined, templates: number | undefined): number | undefined {
  if (values === undefined || templates === undefined) return values
  return records === undefined ? undefined : Math.max(0, values + templates - records)
}

/** Statistics have timestamps rounded down to milliseconds, so the real maximum may be up to one millisecond later. */
function upperTimestamp(value: unknown): number | undefined {
  const ms = timestamp(value)
  return ms === undefined ? undefined : ms + 1
}

function timestamp(value: unknown): number | undefined {
  if (typeof value !== 'string') return undefined
  const ms = Date.parse(value)
  return Number.isNaN(ms) ? undefined : ms
}

/** Returns ISO 8601 with milliseconds, or undefined for years that do not have the four digits that readers expect. */
function isoTimestamp(ms: number | undefined): string | undefined {
  if (ms === undefined || !Number.isSafeInteger(ms)) return undefined
  const text = new Date(Math.max(Math.min(ms, 8.64e15), -8.64e15)).toISOString()
  return /^[0-9]/.test(text) ? text : undefined
}

function field(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[name] : undefined
}

function integer(value: unknown): number | undefined {
  const n = typeof value === 'bigint' ? Number(value) : value
  return typeof n === 'number' && Number.isSafeInteger(n) ? n : undefined
}

function count(value: unknown): number | undefined {
  const n = integer(value)
  return n !== undefined && n >= 0 ? n : undefined
}
