/** Chooses the lags that get series of their own in the metrics. */
import type { Lag } from './group-lags.ts'

export const LAG_SERIES_MAX = 1000
/** A service whose consumers have just died is idle too, so that many series are kept for the groups that were active last. */
const IDLE_SERIES_MIN = 100

/** Faults come first, then the largest lags of active groups, and then the idle groups that were active last. */
export function exportedLags(lags: readonly Lag[]): { readonly shown: Lag[]; readonly omitted: Lag[] } {
  const {
    faults = [],
    active = [],
    idle = [],
  } = Object.groupBy(
    lags.toSorted((a, b) => b.records - a.records),
    ({ cause, isActive }) => (cause?.isFault === true ? 'faults' : isActive ? 'active' : 'idle'),
  )
  idle.sort((a, b) => Number(b.records > 0) - Number(a.records > 0) || b.activeMs - a.activeMs)
  const ranked = [faults, idle.slice(0, IDLE_SERIES_MIN), active, idle.slice(IDLE_SERIES_MIN)].flat()
  return { shown: ranked.slice(0, LAG_SERIES_MAX), omitted: ranked.slice(LAG_SERIES_MAX) }
}
