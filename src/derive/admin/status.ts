/** The state and the lag of derived topics. */
import { atOnce } from '../../../storage/tasks/at-once.ts'
import { currentTableOf } from '../../../storage/current/location.ts'
import { failedRecordOf, isDerived } from '../../../storage/journal/derivations.ts'
import type { DerivationSource } from '../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { TopicId } from '../../../storage/types.ts'
import { formWarnings } from '../../sql/derive/forms.ts'
import { planOf } from '../../sql/derive/plan.ts'
import { onTopic } from '../../callers/caller.ts'
import type { DeriveContext } from './context.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { DerivedTopic } from '../../contract/derived.ts'
import { LATEST, offsetsAt } from '../../calls/partitions.ts'
import { fieldWarnings } from './field-warnings.ts'
import { chainOf, failureWarnings, hidingSources, lacksOf } from '../lacks.ts'
import { connectAs, placesIn, positionsOf } from '../progress.ts'
import type { Position } from '../progress.ts'
import { historyWarnings } from '../retention.ts'

/** Returns the derived topics that the caller may describe. */
export async function visibleDerived({ caller, parts }: DeriveContext): Promise<TopicRecord[]> {
  return await caller.visible([...parts.broker.topics.all()].filter(isDerived), ({ name }) => onTopic('DESCRIBE', name))
}

/** Returns why each derived topic has stopped or what holds it up, by topic id. */
export async function problemsOf(topics: readonly TopicRecord[], context: DeriveContext): Promise<Map<TopicId, string>> {
  const reports = topics.length === 0 ? [] : await context.askForProblems()
  const heldUp = new Map(reports.flatMap(({ report }) => Object.entries(report ?? {})))
  return new Map(
    topics.flatMap(topic => {
      const { id, derivation } = topic
      const problem = derivation!.state === 'running' ? heldUp.get(id) : derivation!.reason
      return problem === undefined ? [] : [[id, hidingSources([topic], context)(problem)] as const]
    }),
  )
}

/** Returns a function that lists a topic's warnings of missing data, based on its ancestors, its plan and the current configs. */
export async function lackWarnings(topics: readonly TopicRecord[], context: DeriveContext): Promise<(topic: TopicRecord) => string[]> {
  const { broker } = context.parts
  const sourcesOf = ({ derivation }: TopicRecord): TopicRecord[] => derivation!.sources.flatMap(({ id }) => broker.topics.byId(id) ?? [])
  const failures = await failureWarnings(chainOf(topics.flatMap(sourcesOf), broker), context)
  return topic => [
    ...lacksOf(topic, broker, currentTableOf(topic) !== null),
    ...chainOf(sourcesOf(topic), broker).flatMap(({ id }) => failures.get(id) ?? []),
    ...historyWarnings(topic, topic.derivation!.sources, broker),
  ]
}

export async function statusesOf(topics: readonly TopicRecord[], context: DeriveContext): Promise<DerivedTopic[]> {
  const { caller } = context
  const [problems, reports] = await Promise.all([problemsOf(topics, context), topics.length === 0 ? [] : context.askForNotes()])
  const notes = new Map(reports.flatMap(({ report }) => Object.entries(report ?? {})))
  const lacksIn = await lackWarnings(topics, context)
  const statuses: DerivedTopic[] = []
  await atOnce(8, topics, async topic => {
    const { sql, state, owner, onError } = topic.derivation!
    const hide = hidingSources([topic], context)
    const [sources, allPositions]: [DerivedTopic['sources'], (readonly Position[])[]] = [[], []]
    for (const source of topic.derivation!.sources) {
      const { positions, ...progress } = await progressIn(source, topic, context)
      sources.push({ ...progress, name: hide(progress.name) })
      allPositions.push(positions)
    }
    const sum = (part: 'lag' | 'failed'): number | null =>
      sources.reduce<number | null>((all, one) => (all === null || one[part] === null ? null : all + one[part]), 0)
    const seesQuery = caller.permission.allows('records') && caller.may(onTopic('DESCRIBE_CONFIGS', topic.name))
    const shown = { problem: problems.get(topic.id) ?? null, sql: seesQuery ? sql : null, owner: `User:${owner}` }
    const failedRecord = failedRecordOf(
      topic.derivation!,
      sources.map(({ name }) => name),
    )
    const lacks = lacksIn(topic)
    const ofFields = await fieldWarnings(topic, notes.get(topic.id) ?? {}, allPositions, context)
    const { unproved, showsKeys } = planOf(topic.derivation!)
    if (showsKeys) lacks.push(`Tombstones show the keys that the query rejects. To hide them, run bayou derive alter ${topic.name}`)
    const warnings = [...lacks, ...(unproved ? formWarnings(unproved, seesQuery) : []), ...ofFields].map(hide)
    statuses.push({
      name: topic.name,
      state,
      ...shown,
      ...(failedRecord !== null && { failedRecord }),
      onError,
      sources,
      lag: sum('lag'),
      failed: sum('failed'),
      warnings,
    })
  })
  return statuses.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Reads the progress in a source with the owner's rights, because a reader of a derived topic needs no right on its sources. */
async function progressIn(
  source: DerivationSource,
  topic: TopicRecord,
  context: DeriveContext,
): Promise<DerivedTopic['sources'][number] & { readonly positions: readonly Position[] }> {
  const record = context.parts.broker.topics.byId(source.id)
  const unknown = { name: record?.name ?? source.name, lag: null, failed: null, positions: [] }
  if (record === null) return unknown
  using kafka = connectAs(topic.id, topic.derivation!, context.parts)
  const asOwner = { ...context, kafka }
  try {
    const ends = await offsetsAt(asOwner, placesIn(record), LATEST, { isCommitted: true })
    const positions = await positionsOf(asOwner, topic, record, false)
    const lag = positions.reduce((sum, { offset }, partition) => sum + Math.max(0, ends[partition]! - offset), 0)
    return { name: record.name, lag, failed: positions.reduce((sum, { failed }) => sum + failed, 0), positions }
  } catch (error) {
    if (error instanceof ApiError) return unknown
    throw error
  }
}
