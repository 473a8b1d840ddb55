/**
 * Keeps other programs from reading the table of a soft-deleted topic as that of a new topic with its name (ADR 11). Such a table is
 * *superseded*: its log gets a commit far beyond its end. Delta readers fail on the gap, or else on the unknown feature that the commit
 * demands. Bayou ignores so high a version, so it maintains the table as before, and an undelete only deletes the commit.
 */
import type { TopicRecord } from '../journal/entries.ts'
import { isRemembered } from '../journal/locations.ts'
import { topicByName } from '../journal/state.ts'
import type { JournalState } from '../journal/state.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { currentLocation, deltaLogPrefix, supersededKey, topicsFolder } from '../paths.ts'
import type { Duty } from '../tasks/duties.ts'
import type { TopicId } from '../types.ts'
import type { ShardServices } from './shard-services.ts'

const features = ['bayouTopicWasDeleted']
const COMMIT = `${JSON.stringify({ protocol: { minReaderVersion: 3, minWriterVersion: 7, readerFeatures: features, writerFeatures: features } })}\n`

/** The other topic after which the folder of this one is named; null if there is none. */
export function namesakeOf(state: JournalState, { id, location }: TopicRecord): TopicRecord | null {
  const namesake = isRemembered(location) ? topicByName(state, location.slice(topicsFolder.length + 1)) : null
  return namesake?.id === id ? null : namesake
}

/** Makes the tables of an undeleted topic readable. Throws StoreError. */
export async function reinstate(store: ObjectStore, topic: TopicRecord): Promise<void> {
  if (isRemembered(topic.location)) await store.delete(tablesOf(topic).map(supersededKey))
}

/** To be woken after each change of the journal. It makes requests only for topics that were deleted. */
export function supersededTablesDuty({ store, journal }: Pick<ShardServices, 'store' | 'journal'>): Duty {
  return {
    kind: 'superseded-tables',
    begin(term) {
      /** Whether the tables of a topic are superseded, as far as this term has made sure. */
      let known = new Map<TopicId, boolean>()
      let seen: JournalState | undefined
      return async () => {
        const { state } = journal
        if (state.topics === seen?.topics && state.softDeletedTopics === seen.softDeletedTopics) return { restMs: Infinity }
        const undeleted = state.topics.values().filter(({ deletion }) => deletion !== undefined)
        const superseded = state.softDeletedTopics.values().filter(topic => namesakeOf(state, topic) !== null)
        const wanted = new Map([...undeleted.map(topic => [topic, false] as const), ...superseded.map(topic => [topic, true] as const)])
        for (const [topic, isSuperseded] of wanted) {
          if (known.get(topic.id) === isSuperseded || term.isClosed) continue
          // A request that fails may have had its effect.
          known.delete(topic.id)
          seen = undefined
          await (isSuperseded ? supersede(store, topic) : reinstate(store, topic))
          known.set(topic.id, isSuperseded)
        }
        known = new Map(wanted.entries().map(([{ id }, isSuperseded]) => [id, isSuperseded]))
        seen = state
        return { restMs: Infinity }
      }
    },
  }
}

async function supersede(store: ObjectStore, topic: TopicRecord): Promise<void> {
  // The topic's own table may be still to come, but most topics never get a current-state table.
  for (const location of tablesOf(topic))
    if (location === topic.location || (await store.list(deltaLogPrefix(location), { limit: 1 })).length > 0)
      await store.put(supersededKey(location), [Buffer.from(COMMIT)])
}

function tablesOf({ location }: TopicRecord): string[] {
  return [location, currentLocation(location) ?? []].flat()
}
