/** Tells whether a refresh could have another result than the last one. */
import { hashOf } from '../../storage/iceberg/file-groups.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { viewByName } from '../../storage/journal/views.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import { viewLocation } from '../../storage/paths.ts'
import { onTopic } from '../callers/caller.ts'
import type { ViewHost } from './host.ts'
import { outcomeOf } from './outcome.ts'
import type { Outcome } from './outcome.ts'
import { onView, ownerOf, topicsOf } from './rights.ts'

interface Versions {
  ofTopic(topic: TopicRecord): Promise<unknown>
  ofTable(view: ViewRecord): Promise<Outcome | null> | Outcome | null
}

/**
 * Returns a hash of all that the result depends on: the query, the rights of its owner, and the versions of its sources, which are
 * flushed. Take it before the query runs, so that it is never newer than the result. Throws StoreError and DeltaError.
 */
export function fingerprintOf(view: ViewRecord, host: ViewHost): Promise<string> {
  const { reader, signal } = host
  return hashWith(view, host, {
    async ofTopic(topic) {
      const state = await (await reader.open(topic, { flush: true, signal })).readIfExists()
      return [state?.metadata.createdTime, state?.version]
    },
    ofTable: async ({ name }) => outcomeOf(await reader.openRebuilt(viewLocation(name)).readIfExists()),
  })
}

/**
 * Like `fingerprintOf`, but from what the leaders have in memory, so that an idle view costs no request. It misses the commits of other
 * programs that a leader has not read yet. Throws StoreError.
 */
export function fingerprintInMemory(view: ViewRecord, host: ViewHost, ofTable: Versions['ofTable']): Promise<string> {
  const { engine, env } = host.broker
  return hashWith(view, host, {
    ofTable,
    async ofTopic(topic) {
      // Only its log tells whether an attached table has changed.
      if (isAttached(topic)) return env.uuid()
      const shards = engine.shardNetwork.of({ id: null, topicId: topic.id })
      return await Promise.all(shards.ids.map(id => shards.call(id, 'positionsInMemory', null)))
    },
  })
}

function hashWith(first: ViewRecord, host: ViewHost, versions: Versions): Promise<string> {
  const { broker } = host
  const { state } = broker.journal
  const ofSources = new Map<string, Promise<unknown>>()
  const ofSource = async (name: string): Promise<unknown> => {
    const view = viewByName(state, name)
    const outcome = view?.everyMs === undefined ? null : await versions.ofTable(view)
    return view === null || outcome?.revision === view.revision ? outcome : await ofQuery(view)
  }
  const ofQuery = async (view: ViewRecord): Promise<string> => {
    if (view.isVolatile) return broker.env.uuid()
    const owner = ownerOf(view, broker)
    const topics = topicsOf(view, state).filter(({ name, internal }) => !internal && owner.may(onTopic('READ', name)))
    const parts = await Promise.all([
      ...topics.map(async topic => [topic.id, topic.configs, topic.mirror?.state, host.lacksOf(topic), await versions.ofTopic(topic)]),
      ...view.views.filter(name => owner.may(onView('READ', name))).map(name => ofSources.getOrInsertComputed(name, ofSource)),
    ])
    return hashOf(view.revision, parts)
  }
  return ofQuery(first)
}
