/** Changes of the cluster's metadata. Callers wait for the object store only for a limited time (P8). */
import type { Clock } from '../../storage/env.ts'
import type { Journal, JournalAppendOutcome, JournalProposal } from '../../storage/journal/journal.ts'
import type { JournalState } from '../../storage/journal/state.ts'

/**
 * The minimum time limit of a change. In Kafka, a request's timeout covers a step that takes the controller a few milliseconds, so some
 * clients send 0. Requests without a timeout get this limit, too.
 */
const CHANGE_MIN_MS = 10_000
/** The time limit while the store is full, so that the client gets the reason before its own timeout. */
const FULL_MS = 3000

export const FULL_STORE_CURE =
  'Add space, raise its quota, or free space with a shorter retention.ms, bayou topics purge or bayou topics delete --purge.'
export const FULL_STORE_ADVICE = `The object store is full. ${FULL_STORE_CURE}`
/** The message of the finding `store.full`, which is also a reason in the health of the cluster. */
export const NO_SPACE = 'The object store is out of space, so writes fail and no records are acknowledged'

/**
 * Like `Journal.append`, but with a time limit. After it, `aborted` means that nothing was written, and `unknown` that the change may still
 * be written.
 */
export async function appendChange<R>(
  journal: Journal,
  clock: Clock,
  build: (state: JournalState) => JournalProposal<R>,
  timeoutMs = 0,
): Promise<JournalAppendOutcome<R> & { readonly isStoreFull?: true }> {
  const giveUp = new AbortController()
  const timer = clock.schedule(Math.max(timeoutMs, CHANGE_MIN_MS), () => giveUp.abort())
  const early = clock.schedule(FULL_MS, () => journal.isStoreFull && giveUp.abort())
  try {
    const outcome = await journal.append(build, { signal: giveUp.signal })
    return (outcome.kind === 'aborted' || outcome.kind === 'unknown') && journal.isStoreFull ? { ...outcome, isStoreFull: true } : outcome
  } finally {
    timer.cancel()
    early.cancel()
  }
}

/** The message for a client whose change has exceeded its time limit. */
export function givenUp({ kind, isStoreFull }: { readonly kind: 'aborted' | 'unknown'; readonly isStoreFull?: true }): string {
  const cause = isStoreFull === true ? 'The object store is full' : 'The object store did not answer in time'
  const message = `${cause}; ${kind === 'aborted' ? 'nothing was changed' : 'the change may be in force or come into force later'}.`
  return isStoreFull === true ? `${message} ${FULL_STORE_CURE}` : message
}
