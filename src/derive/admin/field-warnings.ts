/** Warns of the fields of sources that the query of a derived topic leaves out. */
import type { Derivation } from '../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { NOTED_FIELDS_MAX, noNotes } from '../../sql/derive/calls.ts'
import type { Notes } from '../../sql/derive/calls.ts'
import { isCurrent, planOf } from '../../sql/derive/plan.ts'
import { SqlError } from '../../sql/errors.ts'
import { onTopic } from '../../callers/caller.ts'
import type { CallContext } from '../../calls/call-context.ts'
import { ApiError } from '../../contract/api-error.ts'
import { inJob } from '../../calls/queries.ts'
import { EXAMPLES_MAX, presentNote } from '../left-out.ts'
import type { Position } from '../progress.ts'
import { tryRecords } from './trial.ts'

/** A status waits this long for a process of SQL, and then goes without what that would find. */
const SQL_WAIT_MS = 5000
/** The names in the examples of a source, by their places. Each broker reads them once for a query. */
const namesRead = new WeakMap<Derivation, Map<string, readonly string[]>>()

/**
 * `notes` are those of the running follower, by source id, and `positions` are by the index of the source. Only a caller that may read a
 * source sees the names of its fields.
 */
export async function fieldWarnings(
  topic: TopicRecord,
  notes: Record<string, Notes>,
  positions: readonly (readonly Position[])[],
  context: CallContext,
): Promise<string[]> {
  const { caller, parts } = context
  const [plan, again] = [planOf(topic.derivation!), `Set the query again with bayou derive alter ${topic.name}`]
  const warnings: string[] = []
  for (const [at, { id, name }] of topic.derivation!.sources.entries()) {
    const [source, { leftOut, fields }] = [parts.broker.topics.byId(id), notes[id] ?? noNotes]
    const stored = positions[at]!.flatMap(one => presentNote(one.leftOut, plan.sources[at]!, topic, parts.broker) ?? [])
    const [records = 0, earlier = 0] = (['records', 'earlier'] as const).map(part => stored.reduce((sum, note) => sum + note[part], 0))
    const [shown, names] = [source?.name ?? name, new Set<string>()]
    if (records > 0 && source !== null && caller.permission.allows('records') && caller.may(onTopic('READ', source.name))) {
      const examples = records > leftOut ? stored.flatMap(note => note.examples).slice(0, 2 * EXAMPLES_MAX) : []
      for (const field of [...(await namesIn(examples, topic, at, source, context)), ...fields]) names.add(field)
    }
    const named = names.size === 0 ? '' : `: ${[...names].slice(0, NOTED_FIELDS_MAX).join(', ')}`
    if (records > 0) warnings.push(`A star has left out new fields in ${records} of the records of ${shown}${named}. ${again}`)
    if (earlier > 0)
      warnings.push(`The rows of ${earlier} of the records of ${shown} lack fields that the star of an earlier query has left out.`)
  }
  return warnings
}

async function namesIn(
  examples: Notes['examples'],
  topic: TopicRecord,
  index: number,
  source: TopicRecord,
  context: CallContext,
): Promise<string[]> {
  const derivation = topic.derivation!
  const known = namesRead.get(derivation) ?? namesRead.set(derivation, new Map()).get(derivation)!
  const keyOf = (example: Notes['examples'][number]): string => [index, ...example].join()
  const unread = examples.filter(example => !known.has(keyOf(example)))
  const [plan, signal] = [planOf(derivation), AbortSignal.any([context.signal, AbortSignal.timeout(SQL_WAIT_MS)])]
  if (unread.length > 0 && isCurrent(plan))
    await inJob({ ...context, signal }, async job => {
      for (const [partition, from] of unread) {
        const { notes } = await tryRecords({ job, plan, target: topic }, index, source, [{ partition, from, to: from + 1 }], context)
        known.set(keyOf([partition, from]), notes.fields)
      }
    }).catch((error: unknown) => {
      // If the job fails or takes too long, the next status tries again.
      if (!(error instanceof SqlError || error instanceof ApiError || (signal.aborted && !context.signal.aborted))) throw error
    })
  return examples.flatMap(example => known.get(keyOf(example)) ?? [])
}
