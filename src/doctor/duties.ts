/** Findings about the work that brokers do in the background: the duties of the first coordinator, and splits and joins. */
import type { DutyStatus } from '../../storage/tasks/duties.ts'
import { sentence } from './finding.ts'
import type { Finding } from './finding.ts'

/**
 * Failures and waits up to these limits are normal: a topic's move makes a step fail once or twice, and a flush makes a split wait some
 * seconds.
 */
const FAILURES_USUAL = 2
const WAIT_USUAL_MS = 300_000

export function checkDuties(duties: readonly DutyStatus[], nowMs: number): Finding[] {
  return duties.flatMap(({ kind, subject: name, state, reason, since, failures }): Finding[] => {
    const subject = name === null ? kind : `${kind} ${name}`
    if (failures > FAILURES_USUAL) {
      const advice = 'Fix the cause. The task is retried automatically.'
      return [
        {
          id: 'duty.failing',
          severity: 'warning',
          subject,
          message: sentence(`This background task has failed ${failures} times: ${reason}`),
          advice,
        },
      ]
    }
    // Links have findings of their own.
    if (state !== 'waiting' || kind === 'link' || nowMs - since < WAIT_USUAL_MS) return []
    const message = sentence(
      `This background task has been pending for ${Math.floor((nowMs - since) / 60_000)} minutes, and is currently waiting for ${reason}`,
    )
    return [{ id: 'duty.waiting', severity: 'info', subject, message, advice: 'GET /api/v1/duties lists all background tasks.' }]
  })
}
