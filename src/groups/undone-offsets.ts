/**
 * A crash can undo a buffered commit, and retention or DeleteRecords can then delete the record at the older offset that is left. A consumer
 * would reset that offset, by default to the end of the log, and skip records. So it gets the log start instead (ADR 7).
 */
import type { Clock } from '../../storage/env.ts'
import type { TopicId } from '../../storage/types.ts'
import type { GroupLogger, TopicLogs } from './ports.ts'

/** An offset that an earlier coordinator has stored, with its part of the response to an OffsetFetch. */
export interface InheritedOffset {
  readonly topicId: TopicId
  readonly partition: number
  readonly reply: { committedOffset: number; committedLeaderEpoch: number }
}

/** The leaders may be recovering from the same crash. The wait is short, because the responses to heartbeats queue behind it. */
const LEADERS_WAIT_MS = 2000
const RETRY_MS = 250

/** Raises the offsets that are below the start of their logs. Returns false if a leader does not tell its start in time. */
export async function resumeWithinLogs(
  groupId: string,
  offsets: readonly InheritedOffset[],
  { clock, log, logs }: { readonly clock: Clock; readonly log: GroupLogger; readonly logs: TopicLogs },
): Promise<boolean> {
  const untilMs = clock.monotonic() + LEADERS_WAIT_MS
  const unknown = new Set(offsets)
  let records = 0
  for (;;) {
    for (const [offset, start] of await logs.startsOf([...unknown])) {
      const { reply } = offset
      unknown.delete(offset)
      if (reply.committedOffset >= start) continue
      records += start - reply.committedOffset
      reply.committedOffset = start
      reply.committedLeaderEpoch = -1
    }
    if (unknown.size === 0) break
    if (clock.monotonic() >= untilMs) return false
    await clock.sleep(RETRY_MS)
  }
  if (records > 0)
    log.warn(
      { group: groupId, records, advice: 'If the group was behind, raise the retention.' },
      'the records at the offsets of a group are deleted; it resumes at the log start',
    )
  return true
}
