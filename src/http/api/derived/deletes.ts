/** Decides whether a derived topic may keep keys that its sources have deleted. Its plan and the configs of today both count. */
import { currentTableOf } from '../../../../storage/current/location.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import type { Broker } from '../../../api/common/services.ts'
import type { Config } from '../../../config/settings.ts'
import { hasEnvelopes, planOf } from '../../../sql/derive/plan.ts'
import type { Plan } from '../../../sql/derive/plan.ts'
import { isCompacted } from './rules.ts'

type Configured = Pick<TopicRecord, 'name' | 'configs'>

/** Whether these are the fields of Debezium's events, with their envelope or flattened. */
export function areChanges(fields: readonly ValueField[]): boolean {
  const has = (name: string): boolean => fields.some(field => field.name === name)
  return has('__deleted') || hasEnvelopes(has)
}

/**
 * Whether the records of a topic are states of keys: it is compacted or has a current-state table, or is derived from such a topic or from
 * the changes of a database.
 */
export function hasStates(topic: TopicRecord, config: Config): boolean {
  return (
    isCompacted(topic, config) ||
    currentTableOf(topic) !== null ||
    (topic.derivation !== undefined && readsStates(planOf(topic.derivation)))
  )
}

/** Whether the keys of rows may come from fields, which a tombstone lacks. */
export function losesKeys({ sets, mapsKeys }: Plan): boolean {
  return sets.key && mapsKeys !== true
}

/** Whether a delete in the sources may yield neither a row nor a tombstone in `target`, or only one with another key. */
export function dropsDeletes(plan: Plan, target: Configured, sources: readonly TopicRecord[], config: Config): boolean {
  const makesTombstones = !plan.sets.key && (plan.passesDeletes === true || isCompacted(target, config))
  // A plan of 0.4.0 does not state it.
  const { mayDrop = plan.multiplies || /\b(WHERE|JOIN)\b/.test(plan.statement) } = plan
  return (mayDrop || losesKeys(plan)) && !makesTombstones && (readsStates(plan) || sources.some(source => hasStates(source, config)))
}

/** Whether a topic drops deletes now, or its plan says that it once did. */
export function hasDroppedDeletes(topic: TopicRecord, { journal, config }: Pick<Broker, 'journal' | 'config'>): boolean {
  if (topic.derivation === undefined) return false
  const plan = planOf(topic.derivation)
  const sources = topic.derivation.sources.flatMap(({ id }) => journal.state.topics.get(id) ?? [])
  return plan.droppedDeletes === true || dropsDeletes(plan, topic, sources, config)
}

/** A plan of 0.4.0 does not state it, but has the fields that its query names. Other messages have a field `op` too. */
function readsStates(plan: Plan): boolean {
  const isOfChange = ({ name, type }: ValueField): boolean =>
    name === 'op'
      ? /'[cudrt]'/.test(plan.statement)
      : name === '__deleted' || (['before', 'after'].includes(name) && typeof type === 'object')
  return plan.readsStates ?? plan.sources.some(({ fields }) => fields.some(isOfChange))
}
