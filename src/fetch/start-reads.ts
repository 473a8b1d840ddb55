/** Counts how often consumers fetch the start of each log, and ask for its end. Coordinators tell from that where a group has begun. */
import type { PartitionLog } from '../../storage/partition/types.ts'

const fetches = new WeakMap<PartitionLog, number>()
const lookups = new WeakMap<PartitionLog, number>()

export function countStartRead(log: PartitionLog, fetchOffset: number): void {
  if (fetchOffset <= log.logStartOffset && fetchOffset < log.highWatermark) fetches.set(log, (fetches.get(log) ?? 0) + 1)
}

export function countEndLookup(log: PartitionLog): void {
  lookups.set(log, (lookups.get(log) ?? 0) + 1)
}

export function startReadsOf(log: PartitionLog): { count: number; endLookups: number; end: number } {
  return { count: fetches.get(log) ?? 0, endLookups: lookups.get(log) ?? 0, end: log.highWatermark }
}
