/** Decides whether a derived topic may keep keys that its sources have deleted. Its plan and the configs of today both count. */
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { Broker } from '../../../api/common/services.ts'
import type { Config } from '../../../config/settings.ts'
import { planOf } from '../../../sql/derive/plan.ts'
import type { Plan } from '../../../sql/derive/plan.ts'
import { isCompacted } from './rules.ts'

type Configured = Pick<TopicRecord, 'name' | 'configs'>

const CHANGE_FIELDS = new Set(['op', 'before', 'after'])

/** Whether the records of a topic are states of keys: it is compacted, or derived from such a topic or from the changes of a database. */
export function hasStates(topic: TopicRecord, config: Config): boolean {
  return isCompacted(topic, config) || (topic.derivation !== undefined && readsStates(planOf(topic.derivation)))
}

/** Whether a delete in the sources may yield neither a row nor a tombstone in `target`. */
export function dropsDeletes(plan: Plan, target: Configured, sources: readonly TopicRecord[], config: Config): boolean {
  const makesTombstones = !plan.sets.key && (plan.passesDeletes === true || isCompacted(target, config))
  // A plan of 0.4.0 does not state it.
  const { mayDrop = plan.multiplies || /\b(WHERE|JOIN)\b/.test(plan.statement) } = plan
  return mayDrop && !makesTombstones && (readsStates(plan) || sources.some(source => hasStates(source, config)))
}

/** Whether a topic drops deletes now, or did when one of its queries was set or replaced. */
export function hasDroppedDeletes(topic: TopicRecord, { journal, config }: Pick<Broker, 'journal' | 'config'>): boolean {
  if (topic.derivation === undefined) return false
  const plan = planOf(topic.derivation)
  const sources = topic.derivation.sources.flatMap(({ id }) => journal.state.topics.get(id) ?? [])
  return plan.droppedDeletes === true || dropsDeletes(plan, topic, sources, config)
}

/** A plan of 0.4.0 does not state it, but has the fields that its query names. */
function readsStates(plan: Plan): boolean {
  return plan.readsStates ?? plan.sources.some(({ fields }) => fields.some(({ name }) => CHANGE_FIELDS.has(name)))
}
