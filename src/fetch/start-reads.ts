/** Counts the fetches of consumers at the start of each log. Coordinators tell from them where a group has begun. */
import type { PartitionLog } from '../../storage/partition/types.ts'

const counts = new WeakMap<PartitionLog, number>()

export function countStartRead(log: PartitionLog, fetchOffset: number): void {
  if (fetchOffset <= log.logStartOffset && fetchOffset < log.highWatermark) counts.set(log, startReadsOf(log) + 1)
}

export function startReadsOf(log: PartitionLog): number {
  return counts.get(log) ?? 0
}
