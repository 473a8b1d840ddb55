/** Tests the record that has stopped a derived topic again, and looks for a cast with which it passes. Nothing is written. */
import { failedRecordOf } from '../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { Mention } from '../../sql/calls.ts'
import type { Failure } from '../../sql/derive/calls.ts'
import { isCurrent, planOf } from '../../sql/derive/plan.ts'
import type { Plan, SourcePlan } from '../../sql/derive/plan.ts'
import { columnsOf } from '../../sql/child/derive/relations.ts'
import { edited } from '../../sql/edits.ts'
import type { Edit } from '../../sql/edits.ts'
import { undefinedIfInvalid } from '../../sql/errors.ts'
import type { Suggestion } from '../../sql/errors.ts'
import { typeInWords } from '../../sql/fields/conversions.ts'
import type { Job } from '../../sql/job.ts'
import { folded, typeText } from '../../sql/sql-text.ts'
import { onTopic } from '../../callers/caller.ts'
import type { CallContext } from '../../calls/call-context.ts'
import type { Output } from '../../contract/routes.ts'
import { isNumberType } from '../../contract/sql-text.ts'
import { inJob } from '../../calls/queries.ts'
import { define } from './define.ts'
import { shownFailure, tryRecords } from './trial.ts'

/** Each query that is tried must be compiled. */
const TRIES_MAX = 4

export async function testFailedRecord(
  topic: TopicRecord,
  context: CallContext,
): Promise<Output<'GET /derived-topics/:topic/failed-record'>> {
  const { caller, parts } = context
  const derivation = topic.derivation!
  const [plan, none] = [planOf(derivation), { failure: null, suggestions: [] }]
  const sources = derivation.sources.flatMap(({ id }) => parts.broker.topics.byId(id) ?? [])
  const record = failedRecordOf(
    derivation,
    sources.map(({ name }) => name),
  )
  const mayTest = caller.may(onTopic('DESCRIBE_CONFIGS', topic.name)) && sources.every(({ name }) => caller.may(onTopic('READ', name)))
  if (record === null || derivation.onError !== 'stop' || sources.length < plan.sources.length || !isCurrent(plan) || !mayTest) return none
  const index = sources.findIndex(({ name }) => name === record.source)
  const range = { partition: record.partition, from: record.offset, to: record.offset + 1 }
  return await inJob(context, async job => {
    const failureWith = async (tried: Plan): Promise<Failure | undefined> =>
      (await tryRecords({ job, plan: tried, target: topic }, index, sources[index]!, [range], context)).failures[0]
    const failure = await failureWith(plan)
    if (failure === undefined) return none
    const shown = shownFailure(record.source, failure)
    for await (const suggestion of castsFor(job, derivation.sql, failure, plan.sources[index]!)) {
      const definition = await define(job, suggestion.sql, context).catch(undefinedIfInvalid)
      if (definition !== undefined && (await failureWith(definition.plan)) === undefined)
        return { failure: shown, suggestions: [suggestion] }
    }
    return { failure: shown, suggestions: [] }
  })
}

/** Yields the query with a TRY_CAST on one name after the other. The query may know the items of a list under any name. */
async function* castsFor(job: Job, sql: string, { kind, field }: Failure, { fields }: SourcePlan): AsyncGenerator<Suggestion> {
  const leaves = columnsOf(fields).filter(({ children }) => children.length === 0)
  const column = leaves.find(leaf => leaf.fields.join('.') === field)
  if (kind !== 'expression' && (kind !== 'type' || column === undefined)) return
  const { names } = await job.inspect(sql)
  const known = new Set(leaves.flatMap(leaf => leaf.names.map(folded)))
  const own = column && typeText(column.type)
  const type = own !== undefined && isNumberType(own) ? 'DOUBLE' : own
  const tried = column === undefined ? names : [column.names.at(-1)!, ...names.filter(name => !known.has(folded(name)))]
  let left = TRIES_MAX
  for (const name of tried) {
    const mentions = await job.ask('mentions', { sql, name })
    // A field that is only passed on keeps every value.
    const operands = mentions.filter(one => !one.isColumn && folded(one.names.at(-1)!) === folded(name))
    const edits = operands.flatMap(operand => tryCastOf(sql, operand, type))
    if (edits.length === 0) continue
    const what = type === undefined ? 'cannot be cast' : `are not ${typeInWords(type)}`
    yield { label: `Ignore the values of ${field ?? name} that ${what}`, sql: edited(sql, edits).sql }
    if (--left === 0) return
  }
}

/** Turns the cast of an operand into a TRY_CAST. An operand without a cast gets one to `type`, if that is given. */
function tryCastOf(sql: string, { start, end }: Mention, type: string | undefined): Edit[] {
  const bytes = Buffer.from(sql)
  const [before, after] = [bytes.toString('latin1', 0, start), bytes.toString('latin1', end)]
  const call = /^\s+AS\b/i.test(after) ? /\b(TRY_)?CAST\s*\(\s*$/i.exec(before) : null
  if (call !== null) return call[1] === undefined ? [{ start: call.index, end: start, text: 'TRY_CAST(' }] : []
  const [suffix, own] = /^\s*::\s*(\w+(?:\([\d\s,]*\))?(?:\[\])*)/.exec(after) ?? []
  if (suffix !== undefined) return [{ start, end: end + suffix.length, text: `TRY_CAST(${bytes.toString('utf8', start, end)} AS ${own})` }]
  return type === undefined ? [] : [{ start, end, before: 'TRY_CAST(', after: ` AS ${type})` }]
}
