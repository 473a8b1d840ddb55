/** The notes in an erasure's preview and receipt about derived topics that may keep rows of the erased records. */
import type { Ancestry } from '../../storage/erasure/ancestry.ts'
import type { NamedTopic } from '../../storage/erasure/documents.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { storedTopic } from '../../storage/journal/soft-deleted-topics.ts'
import type { TopicId } from '../../storage/types.ts'

/** A note about a topic that may keep rows. */
export interface Gap extends NamedTopic {
  readonly note: string
}

export function notesOf(gaps: readonly Gap[]): string[] {
  return gaps.map(({ note }) => note)
}

/** Returns each pair of an id and a name once, for an order or a receipt. */
export function namedIn(gaps: readonly NamedTopic[]): NamedTopic[] {
  return [...new Map(gaps.map(({ topicId, topic }) => [`${topicId} ${topic}`, { topicId, topic }])).values()]
}

/**
 * Returns a note for each of the topics and their descendants, which an erasure reaches only through the rows that it has found. `which` is
 * the clause that says which rows are meant.
 */
export function gapsIn(topics: readonly TopicRecord[], which: string, ancestry: Ancestry): Gap[] {
  return ancestry.withDescendants(topics).map(topic => gapOf(topic, which))
}

/** Returns notes for what has happened since these topics were named: some have got another name, and further ones were derived from them. */
export function laterGaps(named: readonly NamedTopic[], ancestry: Ancestry): Gap[] {
  const names = Map.groupBy(named, ({ topicId }) => topicId)
  const gaps = new Map<TopicId, Gap | null>()
  for (const { topicId, topic: name } of named) {
    if (gaps.has(topicId)) continue
    const stored = storedTopic(ancestry.state, topicId)
    const roots = stored === undefined ? [...ancestry.childrenOf(topicId), ...ancestry.orphansOf(topicId)] : [stored]
    for (const one of ancestry.withDescendants(roots).filter(({ id }) => !gaps.has(id))) {
      const earlier = names.get(one.id)?.map(({ topic }) => topic)
      const which = earlier ? `that were left when its name was ${earlier[0]}` : `that may stem from those left in ${stored?.name ?? name}`
      gaps.set(one.id, earlier?.includes(one.name) === true ? null : gapOf(one, which))
    }
  }
  return [...gaps.values()].filter(gap => gap !== null)
}

function gapOf({ id, name }: TopicRecord, which: string): Gap {
  return { topicId: id, topic: name, note: `Rows of ${name} ${which}. Erase in ${name} too.` }
}

/** Returns notes about the descendants of a topic that an erasure in that topic cannot search. */
export function unsearchedBy(topicId: TopicId, ancestry: Ancestry): Gap[] {
  const softDeleted = ancestry.childrenOf(topicId).filter(({ id }) => ancestry.state.softDeletedTopics.has(id))
  return [
    ...gapsIn(ancestry.orphansOf(topicId), 'that may stem from these records through a deleted or purged topic', ancestry),
    ...softDeleted.flatMap(({ id, name }) => [
      { topicId: id, topic: name, note: `The rows in the derived topic ${name}, which is deleted and kept. Purge it.` },
      ...gapsIn([...ancestry.childrenOf(id), ...ancestry.orphansOf(id)], `that may stem from the deleted topic ${name}`, ancestry),
    ]),
  ]
}
