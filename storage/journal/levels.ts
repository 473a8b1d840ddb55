/** Which releases may run together, and the level of the journal that shuts out those that would misread what is stored (ADR 30). */
import { rollbackLevel } from './cluster-changes.ts'
import { liveIncarnations } from './cluster-state.ts'
import type { ClusterState, IncarnationRecord } from './cluster-state.ts'
import type { JournalChange } from './entries.ts'

/** The oldest release whose brokers may run beside this one. */
export const previousRelease = '0.11.0'

/** The brokers of older releases that the journal has not fenced. Their processes may be dead. */
export function oldBrokers(state: ClusterState): IncarnationRecord[] {
  // Releases before 0.5.0 do not name themselves, but have a lower level.
  return liveIncarnations(state).filter(
    ({ level, host: { release = previousRelease } }) =>
      level < rollbackLevel || release.localeCompare(previousRelease, 'en', { numeric: true }) < 0,
  )
}

/** A broker that the journal has not fenced, and that cannot read this level. */
export function brokerBelow(state: ClusterState, level: number): IncarnationRecord | undefined {
  return liveIncarnations(state).find(broker => broker.level < level)
}

export class OldBrokerError extends Error {
  override readonly name = 'OldBrokerError'

  constructor({ brokerId, host: { release = 'a release before 0.5.0' } }: IncarnationRecord) {
    super(`broker ${brokerId} runs ${release}, and this release cannot share a cluster with one before ${previousRelease}`)
  }
}

/** The changes that raise the cluster to `level`, one level at a time. A live broker that cannot read that level would fail on them. */
export function raisesTo(state: Pick<ClusterState, 'level'>, level: number): JournalChange[] {
  return Array.from({ length: Math.max(0, level - state.level) }, (_, i) => ({ type: 'level-raised', level: state.level + 1 + i }))
}
