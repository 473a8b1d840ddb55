/** Tells a broker that is away for an ordinary start or stop from one that is in trouble. */
import type { ClusterState } from '../../storage/journal/cluster-state.ts'
import type { Incarnation } from '../../storage/types.ts'

/** For this long after it has joined, a broker may be too busy to answer. */
const START_MS = 60_000

export function isStartingOrStopping({ incarnations }: ClusterState, incarnation: Incarnation, nowMs: number): boolean {
  const record = incarnations.get(incarnation)
  if (record?.status !== 'starting' && record?.status !== 'serving') return true
  return Math.abs(nowMs - record.startedMs) < START_MS
}
