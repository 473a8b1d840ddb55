/** Runs the query of a derived topic over some records for a caller, who may see what went wrong with them. Nothing is written. */
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { RecordCursor } from '../../../protocol/records/record.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { ask, check } from '../../calls/calls.ts'
import { batchesOf } from '../../calls/fetched-batches.ts'
import { logConfigOf } from '../../topics/topic-log-config.ts'
import { blobText } from '../../sql/blob-text.ts'
import type { Definition, Failure } from '../../sql/derive/calls.ts'
import { Evaluator, targetOf } from '../../sql/derive/evaluator.ts'
import type { Evaluated } from '../../sql/derive/evaluator.ts'
import type { FailureKind } from '../../sql/derive/origin.ts'
import type { Plan } from '../../sql/derive/plan.ts'
import type { Job } from '../../sql/job.ts'
import type { CallContext } from '../../calls/call-context.ts'
import type { DerivedFailure, DerivedTrial } from '../../contract/derived.ts'
import type { Range } from '../../calls/scan.ts'
import { startsOf } from './define.ts'
import type { Shape } from './shape.ts'

interface Trial {
  readonly job: Job
  readonly plan: Plan
  readonly target: Pick<TopicRecord, 'partitions' | 'configs'>
}

const RECORDS_MAX = 1000
const PARTITIONS_MAX = 100
const TEXT_BYTES_MAX = 10_000
const details: Partial<Record<FailureKind, string>> = {
  type: 'The field has a value of another type than when the query was set, or a further member. To learn it, set the query again.',
  name: 'The query reads a part of the record by the name of this field. With FROM topic AS record, record.NAME is the part, and value_NAME the field.',
  json: 'The row has NaN or an infinity, which JSON lacks.',
  size: 'Even compressed, a row is larger than max.message.bytes of the derived topic, or all rows of the record have more than 16 MiB.',
  key: 'The derived topic is compacted, and the row has no key, or several rows have the key of their record.',
  timestamp: 'The timestamp is beyond message.timestamp.before.max.ms or message.timestamp.after.max.ms of the derived topic.',
}

export async function tryDefinition(
  job: Job,
  { sources }: Definition,
  { plan, warnings, conflicts: broken = [], ...target }: Shape,
  limit: number,
  context: CallContext,
): Promise<DerivedTrial> {
  const [{ partitions, configs }, conflicts] = [target, [...new Set(broken.map(({ text }) => text))]]
  const trial: DerivedTrial = {
    partitions,
    configs,
    columns: [...plan.columns],
    records: [],
    failures: [],
    read: 0,
    warnings: [...conflicts, ...warnings],
    conflicts,
  }
  const shown: DerivedTrial['records'][] = []
  for (const [index, source] of sources.entries()) {
    const starts = (await startsOf(source, 'earliest', context)).slice(0, PARTITIONS_MAX)
    const ranges = starts.map((from, partition) => ({ partition, from, to: Number.MAX_SAFE_INTEGER }))
    const { batches, failures, records } = await tryRecords({ job, plan, target }, index, source, ranges, context)
    shown.push(recordsIn(batches, limit))
    trial.failures.push(...failures.slice(0, limit - trial.failures.length).map(one => shownFailure(source.name, one)))
    trial.read += records
  }
  // Interleave the records of the sources.
  return {
    ...trial,
    records: Array.from({ length: limit }, (_, at) => shown.flatMap(all => all[at] ?? []))
      .flat()
      .slice(0, limit),
  }
}

/** Evaluates the first records of the ranges, which must ascend by partition. */
export async function tryRecords(
  { job, plan, target }: Trial,
  index: number,
  source: TopicRecord,
  ranges: readonly Range[],
  context: CallContext,
): Promise<Evaluated> {
  const { engine, config } = context.parts.broker
  const partitions = ranges.map(({ partition, from }) => ({ partition, fetchOffset: from, partitionMaxBytes: 256 * 1024 }))
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes: 1024 * 1024, isolationLevel: 1, topics: [{ topicId: source.id, partitions }] }
  const response = await ask(context, Fetch, 13, request)
  check(response, `topic ${source.name}`)
  const answers = new Map(response.responses.flatMap(topic => topic.partitions).map(one => [one.partitionIndex, one]))
  const parts = ranges.map(range => {
    const fetched = answers.get(range.partition)!
    if (fetched.errorCode !== KafkaError.OFFSET_OUT_OF_RANGE) check(fetched, `topic ${source.name}`)
    return { ...range, batches: [...batchesOf(fetched)].flatMap(({ bytes, isVisible }) => (isVisible ? [bytes] : [])) }
  })
  const accepted = targetOf(target.partitions, logConfigOf(target.configs, config), context.clock.now())
  const limits = { target: accepted, recordsMax: RECORDS_MAX, failuresMax: 100, failuresBefore: 0, explains: true }
  return await new Evaluator(plan, index, source, engine.layouts, config).evaluate(parts, limits, work => work(job))
}

export function shownFailure(source: string, { partition, offset, kind, field, detail }: Failure): DerivedFailure {
  return { source, partition, offset, kind, field: field ?? null, detail: detail ?? details[kind] ?? null }
}

function recordsIn(batches: Evaluated['batches'], limit: number): DerivedTrial['records'] {
  const cursor = new RecordCursor()
  const textOf = (bytes: Uint8Array | null): string | null => bytes && blobText(bytes).slice(0, TEXT_BYTES_MAX)
  const records: DerivedTrial['records'] = []
  for (const [, batch] of batches) {
    for (cursor.reset(batch); records.length < limit && cursor.next();)
      records.push({ key: textOf(cursor.key()), value: textOf(cursor.value()), timestamp: cursor.timestamp })
  }
  return records
}
