/**
 * Warnings about why a derived topic may lack rows or deletes, for SQL, the status and `create`. A topic lacks whatever its sources lack, so the whole
 * chain of sources is checked.
 */
import type { TableState } from '../../storage/delta/table-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { atOnce } from '../../storage/tasks/at-once.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { haltedMirrorWarning } from '../link/halted-mirrors.ts'
import { errorsTopicOf } from '../sql/derive/origin.ts'
import type { CallContext } from '../calls/call-context.ts'
import { ApiError } from '../contract/api-error.ts'
import { hasDroppedDeletes, hasLostChanges } from './deletes.ts'
import { outdatedSourcesOf } from './admin/descendants.ts'
import { hidingTopics } from './hidden-topics.ts'
import { connectAs, positionsOf } from './progress.ts'

/** Returns the topics, and then their sources at all levels. */
export function chainOf(topics: readonly TopicRecord[], { journal }: Pick<Broker, 'journal'>): TopicRecord[] {
  const chain = new Map(topics.map(topic => [topic.id, topic]))
  for (const { derivation } of chain.values())
    for (const source of derivation?.sources.flatMap(({ id }) => journal.state.topics.get(id) ?? []) ?? []) chain.set(source.id, source)
  return [...chain.values()]
}

/** Returns a function that replaces the names of sources, at all levels, that the caller may not describe. */
export function hidingSources(
  topics: readonly TopicRecord[],
  { caller, parts: { broker } }: Pick<CallContext, 'caller'> & { readonly parts: { readonly broker: Broker } },
): (text: string) => string {
  const sources = chainOf(topics, broker).flatMap(({ derivation }) => derivation?.sources ?? [])
  const names = sources.flatMap(({ id, name }) => [name, broker.topics.byId(id)?.name ?? name])
  return hidingTopics(names, caller)
}

/**
 * Returns warnings about the topic's sources at all levels. `needsAll` says that the reader expects the state of all keys, so that skipping
 * the first records of a source, or dropping its deletes, is reported too.
 */
export function lacksOf(topic: TopicRecord, broker: Pick<Broker, 'journal' | 'config'>, needsAll: boolean): string[] {
  const { state } = broker.journal
  const lacks: string[] = []
  for (const link of chainOf([topic], broker)) {
    const { state: running = 'running', sources = [] } = link.derivation ?? {}
    if (link !== topic && running !== 'running')
      lacks.push(
        `${topic.name} may lack rows, because it stems from ${link.name}, which is ${running}. See bayou derive status ${link.name}`,
      )
    if (link !== topic) lacks.push(...[haltedMirrorWarning(link, state) ?? []].flat())
    if (needsAll && hasDroppedDeletes(link, broker))
      lacks.push(`current.${topic.name} may keep deleted keys, because the query of ${link.name} drops deletes, or once did.`)
    else if (needsAll && hasLostChanges(link))
      lacks.push(
        `current.${topic.name} may keep rows that the database has deleted or truncated, because the query of ${link.name} does not pass on all such change events, or once did not.`,
      )
    for (const { name } of outdatedSourcesOf(link, state))
      lacks.push(
        `${topic.name} may lack rows or values, because the query of ${link.name} reads a field that ${name} no longer writes. Set another with bayou derive alter ${link.name}`,
      )
    for (const { id, name, skipBelow } of sources) {
      const source = state.topics.get(id)
      if (needsAll && skipBelow.some(offset => offset > 0))
        lacks.push(
          `current.${topic.name} may lack keys and changes, because ${link.name} has not read the first records of ${source?.name ?? name}.`,
        )
    }
  }
  return lacks
}

/** The reasons for which SQL and the Iceberg catalog refuse a table: `lacksOf`, and that the topic itself does not run. */
export function tableLacksOf(topic: TopicRecord, broker: Pick<Broker, 'journal' | 'config'>, needsAll: boolean): string[] {
  const { state = 'running' } = topic.derivation ?? {}
  const own = `The derived topic ${topic.name} is ${state}, so rows may be missing. See bayou derive status ${topic.name}`
  return [...lacksOf(topic, broker, needsAll), ...(state === 'running' ? [] : [own])]
}

/**
 * Returns a warning for each of these topics that has failed records. The first failure creates the errors topic, so other topics cost no
 * request to a coordinator.
 */
export async function failureWarnings(topics: readonly TopicRecord[], context: CallContext): Promise<Map<TopicId, string>> {
  const listing = topics.filter(({ name, derivation }) => derivation && context.parts.broker.topics.byName(errorsTopicOf(name)) !== null)
  const warnings = new Map<TopicId, string>()
  await atOnce(8, listing, async topic => {
    const failed = await failedIn(topic, context)
    const what =
      failed === null ? 'may lack the rows of failed records' : `lacks the rows of ${failed} failed record${failed === 1 ? '' : 's'}`
    if (failed !== 0)
      warnings.set(topic.id, `${topic.name} ${what}, like every topic that is derived from it. See bayou derive errors ${topic.name}`)
  })
  return warnings
}

/** Counts with the owner's rights, because a reader needs no right on the sources. Returns null if the number is not known. */
async function failedIn(topic: TopicRecord, context: CallContext): Promise<number | null> {
  using kafka = connectAs(topic.id, topic.derivation!, context.parts)
  try {
    let sum = 0
    for (const sourceId of topic.derivedFrom ?? []) {
      const source = context.parts.broker.topics.byId(sourceId)
      if (source === null) return null
      for (const { failed } of await positionsOf({ ...context, kafka }, topic, source, false)) sum += failed
    }
    return sum
  } catch (error) {
    if (error instanceof ApiError) return null
    throw error
  }
}

/** Warns a query on a derived topic's table if another program has appended rows to it. */
export function appendedWarnings({ name, derivation }: TopicRecord, table: TableState | null): string[] {
  if (derivation === undefined || table === null) return []
  // Appended rows have no offset. A file without statistics has no null count, so its offset range decides.
  if (!table.files.some(({ nullOffsets, range }) => (nullOffsets === undefined ? range.kind === 'none' : nullOffsets > 0))) return []
  return [
    `Another program has appended rows to the derived topic ${name}. Its consumers lack them, until bayou derive detach makes records of them.`,
  ]
}
