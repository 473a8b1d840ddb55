/** What a search by time asks for. Files, row groups and rows are all compared by one rule. */

/** The first record at or after a time in Unix milliseconds, or the first record with the greatest timestamp. */
export type SoughtTime = number | 'newest'

export interface TimeQuery {
  readonly time: SoughtTime
  /** Rows below this offset are ignored. Not negative. */
  readonly fromOffset: number
  /** Only rows with this value in the column `partition`. Absent for tables that are partitioned by it. */
  readonly partitionColumn?: number | undefined
}

export interface TimedOffset {
  readonly offset: number
  readonly timestampMs: number
}

/**
 * Whether a record is a better answer than `best`. Given the least offset and the greatest timestamp of many records, it tells whether one
 * of them can be.
 */
export function isBetter(time: SoughtTime, { offset, timestampMs }: TimedOffset, best: TimedOffset | null): boolean {
  if (time !== 'newest') return timestampMs >= time && (best === null || offset < best.offset)
  return best === null || timestampMs > best.timestampMs || (timestampMs === best.timestampMs && offset < best.offset)
}
