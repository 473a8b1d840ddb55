/** What the features that run SQL for a caller share: the job, the lookup of topics, and the conversion of errors. */
import { DeltaError } from '../../storage/delta/errors.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { FileGoneError } from '../../storage/partition/fetch-ahead.ts'
import { onTopic } from '../callers/caller.ts'
import { ApiError } from '../contract/api-error.ts'
import { SqlError } from '../sql/errors.ts'
import type { SqlErrorKind } from '../sql/errors.ts'
import type { Job } from '../sql/job.ts'
import type { CallContext } from './call-context.ts'

export const sqlProblems: Record<SqlErrorKind, readonly [status: number, code: string]> = {
  invalid: [400, 'INVALID_SQL'],
  unsupported: [400, 'TABLE_NOT_READABLE'],
  incomplete: [422, 'INCOMPLETE'],
  timeout: [422, 'SQL_TIME_LIMIT'],
  memory: [422, 'SQL_MEMORY_LIMIT'],
  scan: [422, 'SQL_SCAN_LIMIT'],
  spill: [422, 'SQL_SPILL_LIMIT'],
  result: [422, 'SQL_RESULT_LIMIT'],
  busy: [503, 'BUSY'],
  unavailable: [501, 'SQL_NOT_AVAILABLE'],
  failed: [500, 'SQL_FAILED'],
  crashed: [500, 'SQL_FAILED'],
}

export function inJob<T>({ parts, signal, caller }: CallContext, work: (job: Job) => Promise<T>): Promise<T> {
  return parts.sql.run(work, signal, caller.holder)
}

/**
 * Finds a topic by its name in SQL. A topic that the caller may not describe is reported as nonexistent. Letter case matters only if it
 * tells two topics apart.
 */
export async function findTopic(name: string, operation: 'DESCRIBE' | 'READ', { caller }: CallContext): Promise<TopicRecord> {
  const [topic, other] = await caller.findTopic(name)
  if (topic === undefined)
    throw new ApiError(
      404,
      'UNKNOWN_TOPIC_OR_PARTITION',
      `topic ${name.slice(0, 300)}: does not exist`,
      'Table names are topic names. Put double quotes around a name that contains a dash: "page-views".',
    )
  if (other !== undefined)
    throw new SqlError(
      'invalid',
      `${name} is ambiguous: it matches the topics ${topic.name} and ${other.name}`,
      'Use the exact case of the topic name.',
    )
  caller.require(onTopic(operation, topic.name), 'a query')
  return topic
}

export function apiErrorOf(error: unknown): unknown {
  if (error instanceof SqlError) return new ApiError(...sqlProblems[error.kind], error.message, error.hint, error.suggestions)
  if (!(error instanceof StoreError || error instanceof DeltaError || error instanceof FileGoneError)) return error
  const status = error instanceof DeltaError && (error.kind === 'unsupported' || error.kind === 'invalid') ? 400 : 503
  return new ApiError(status, 'TABLE_NOT_READABLE', `a table cannot be read: ${error.message}`)
}

export async function withApiErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    throw apiErrorOf(error)
  }
}
