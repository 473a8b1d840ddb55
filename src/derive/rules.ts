/**
 * The conditions that the definition of a derived topic places on its source topics and on the derived topic itself, the target. They are
 * checked when a query is set, and again whenever one of these topics changes.
 */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { topicByName } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { configsOf } from '../topics/topic-configs.ts'
import { logConfigOf } from '../topics/topic-log-config.ts'
import type { Config } from '../config/settings.ts'
import { errorsTopicOf } from '../sql/derive/origin.ts'
import type { Plan } from '../sql/derive/plan.ts'

export type Configured = Pick<TopicRecord, 'name' | 'configs' | 'inherited'>

export function isCompacted(topic: Configured, config: Config): boolean {
  return logConfigOf(configsOf(topic), config).compaction !== undefined
}

/** Returns why the rows of a query cannot be in a topic with these configs, or null. */
export function keyConflict(plan: Plan, target: Configured, sources: readonly Configured[], config: Config): string | null {
  const source = plan.sets.key && isCompacted(target, config) ? sources.find(one => isCompacted(one, config)) : undefined
  if (source === undefined) return null
  return `the query sets a new key, and both ${source.name} and ${target.name} are compacted: a tombstone has no fields to compute its new key from`
}

/** Whether the rows or the failed records of the topic `name` reach one of the sources. */
export function feeds(name: string, sources: readonly Pick<TopicRecord, 'id'>[], state: JournalState): boolean {
  const reached = new Set(sources.map(({ id }) => id))
  for (const id of reached) {
    const topic = state.topics.get(id) ?? state.softDeletedTopics.get(id)
    if (topic === undefined) continue
    if (state.topics.has(id) && (topic.name === name || topic.name === errorsTopicOf(name))) return true
    const writer = topicByName(state, topic.name.slice(0, -errorsTopicOf('').length))
    const isErrors = writer?.derivation !== undefined && errorsTopicOf(writer.name) === topic.name
    for (const source of [...(topic.derivedFrom ?? []), ...((isErrors && writer.derivedFrom) || [])]) reached.add(source)
  }
  return false
}
