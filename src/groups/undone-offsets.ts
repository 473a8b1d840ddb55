/**
 * A crash can undo a buffered commit, and retention or DeleteRecords can then delete the record at the older offset that is left. A consumer
 * would reset that offset, by default to the end of the log, and skip records. So it gets the log start instead (ADR 134).
 */
import type { Clock } from '../../storage/env.ts'
import type { TopicId } from '../../storage/types.ts'
import type { BoundsOf, GroupLogger } from './ports.ts'

/** An offset that an earlier coordinator has stored, with its part of the response to an OffsetFetch. */
export interface InheritedOffset {
  readonly topicId: TopicId
  readonly reply: { readonly partitionIndex: number; committedOffset: number; committedLeaderEpoch: number }
}

/** The leaders may be recovering from the same crash. */
const LEADERS_WAIT_MS = 10_000
const RETRY_MS = 250

/** Raises the offsets that are below the start of their logs. Returns false if a leader does not tell its start in time. */
export async function resumeWithinLogs(
  groupId: string,
  offsets: readonly InheritedOffset[],
  { clock, log, boundsOf }: { readonly clock: Clock; readonly log: GroupLogger; readonly boundsOf: BoundsOf },
): Promise<boolean> {
  const topicIds = new Set(offsets.map(({ topicId }) => topicId))
  for (const untilMs = clock.monotonic() + LEADERS_WAIT_MS; clock.monotonic() < untilMs; await clock.sleep(RETRY_MS)) {
    const bounds = await boundsOf(topicIds)
    const starts = offsets.map(({ topicId, reply }) => bounds.of(topicId, reply.partitionIndex)?.logStartOffset)
    if (starts.includes(undefined)) continue
    let records = 0
    for (const [i, { reply }] of offsets.entries()) {
      const start = starts[i]!
      if (reply.committedOffset >= start) continue
      records += start - reply.committedOffset
      reply.committedOffset = start
      reply.committedLeaderEpoch = -1
    }
    if (records > 0) log.warn({ group: groupId, records }, 'the records at the offsets of a group are deleted; it resumes at the log start')
    return true
  }
  return false
}
