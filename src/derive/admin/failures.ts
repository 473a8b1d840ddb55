/** Reads the last entries of a derived topic's errors topic, and explains them from the source records that the caller may read. */
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { jsonOrUndefined } from '../../../storage/json/json-or-undefined.ts'
import type { TopicId } from '../../../storage/types.ts'
import { errorsTopicOf } from '../../sql/derive/origin.ts'
import type { ErrorEntry } from '../../sql/derive/origin.ts'
import { isCurrent, planOf } from '../../sql/derive/plan.ts'
import { onTopic } from '../../callers/caller.ts'
import type { CallContext } from '../../calls/call-context.ts'
import type { DerivedFailure } from '../../contract/derived.ts'
import { boundsOf } from '../../calls/partitions.ts'
import { Scan } from '../../calls/scan.ts'
import { inJob } from '../../calls/queries.ts'
import { shownFailure, tryRecords } from './trial.ts'

/** Offsets to read per wanted entry: a transaction marker may follow each entry, and aborted transactions use up further offsets. */
const OFFSETS_PER_ENTRY = 4

export async function lastFailures(topic: TopicRecord, limit: number, context: CallContext): Promise<DerivedFailure[]> {
  const { caller, parts } = context
  const entries = await lastEntries(topic, limit, context)
  const failures = entries.map(({ source, sourcePartition: partition, sourceOffset: offset, kind, field }) =>
    shownFailure(source, { partition, offset, kind, ...(field !== undefined && { field }) }),
  )
  const explainable = entries.flatMap((entry, at) => {
    const [index, source] = [
      topic.derivation!.sources.findIndex(({ id }) => id === entry.sourceId),
      parts.broker.topics.byId(entry.sourceId as TopicId),
    ]
    const isReadable = source !== null && index >= 0 && caller.may(onTopic('READ', source.name))
    return isReadable && failures[at]!.detail === null ? [{ failure: failures[at]!, index, source }] : []
  })
  // DuckDB's messages may quote the query, so details need the right to see the topic's configs.
  const plan = planOf(topic.derivation!)
  if (explainable.length === 0 || !isCurrent(plan) || !caller.may(onTopic('DESCRIBE_CONFIGS', topic.name))) return failures
  await inJob(context, async job => {
    const trial = { job, plan, target: topic }
    for (const { failure, index, source } of explainable) {
      const range = { partition: failure.partition, from: failure.offset, to: failure.offset + 1 }
      const [again] = (await tryRecords(trial, index, source, [range], context)).failures
      if (again?.kind === failure.kind) failure.detail = again.detail ?? null
    }
  })
  return failures
}

async function lastEntries({ id, name }: TopicRecord, limit: number, context: CallContext): Promise<ErrorEntry[]> {
  const topic = errorsTopicOf(name)
  context.caller.require(onTopic('READ', topic), 'the list of failed records')
  if (context.parts.broker.topics.byName(topic) === null) return []
  const { start, end } = (await boundsOf(context, [{ topic, partition: 0 }], { isCommitted: true }))[0]!
  const entries: ErrorEntry[] = []
  const range = { partition: 0, from: Math.max(start, end - limit * OFFSETS_PER_ENTRY - 1000), to: end }
  await new Scan(context, { topic, isCommitted: true }, [range]).readAll(record => {
    const entry = jsonOrUndefined(Buffer.from(record.value() ?? []).toString()) as ErrorEntry | null | undefined
    // Skip the entries left by an earlier derived topic of the same name.
    if (entry?.derivedId === id) entries.push(entry)
    return true
  })
  return entries.slice(-limit).toReversed()
}
