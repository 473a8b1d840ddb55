/** Reports the groups that are behind for a known reason, those that have lost records, and those whose restart can skip records. */
import { deletedUnreadText } from '../contract/group-texts.ts'
import { LAG_SERIES_MAX, exportedLags } from '../lag/exported-lags.ts'
import type { Lag } from '../lag/group-lags.ts'
import { partialCommits } from '../lag/partial-commits.ts'
import type { Finding } from './finding.ts'

/** Abandoned groups are left out. So are consumers that wait for commits, because `checkHeldBack` reports each of them. */
export function checkLags(lags: readonly Lag[]): Finding[] {
  const causes = lags.flatMap(({ group, cause, isAbandoned }): Finding[] => {
    if (cause === null || cause.kind === 'waiting-for-commits' || isAbandoned) return []
    const severity = cause.isFault ? 'warning' : 'info'
    return [{ id: 'group.lag', severity, subject: `group ${group}`, message: cause.message, advice: cause.advice }]
  })
  const { omitted } = exportedLags(lags)
  if (omitted.length === 0) return causes
  const active = omitted.filter(({ isActive }) => isActive).length
  const message = `A broker tracks consumer lag for ${lags.length} group/topic pairs, but exports individual metrics for only ${LAG_SERIES_MAX}. Alerts cannot identify the remaining pairs, of which ${active} are active.`
  const advice = 'Delete unused consumer groups with bayou groups delete.'
  return [{ id: 'group.series', severity: 'info', subject: 'metrics', message, advice }, ...causes]
}

export function checkCommits(lags: readonly Lag[]): Finding[] {
  return lags.flatMap(({ group, topic, uncommitted, isAbandoned }): Finding[] =>
    uncommitted.length === 0 || isAbandoned
      ? []
      : [{ id: 'group.commits', severity: 'info', subject: `group ${group}`, ...partialCommits(topic, uncommitted) }],
  )
}

export function checkLosses(lags: readonly Lag[]): Finding[] {
  return lags.flatMap(({ group, topic, deletedUnread, hasLostRecords }): Finding[] =>
    hasLostRecords
      ? [{ id: 'group.deleted', severity: 'warning', subject: `group ${group}`, ...deletedUnreadText(deletedUnread, topic) }]
      : [],
  )
}
