/** Reports the groups that are behind for a known reason, and those whose restart can skip records. */
import type { Lag } from '../lag/group-lags.ts'
import { partialCommits } from '../lag/partial-commits.ts'
import type { Finding } from './finding.ts'

/** Consumers that wait for commits are left out, because `checkHeldBack` reports each of them. */
export function checkLags(lags: readonly Lag[]): Finding[] {
  return lags.flatMap(({ group, cause }): Finding[] => {
    if (cause === null || cause.kind === 'waiting-for-commits') return []
    const severity = cause.isFault ? 'warning' : 'info'
    return [{ id: 'group.lag', severity, subject: `group ${group}`, message: cause.message, advice: cause.advice }]
  })
}

export function checkCommits(lags: readonly Lag[]): Finding[] {
  return lags.flatMap(({ group, topic, uncommitted }): Finding[] =>
    uncommitted.length === 0
      ? []
      : [{ id: 'group.commits', severity: 'info', subject: `group ${group}`, ...partialCommits(topic, uncommitted) }],
  )
}
