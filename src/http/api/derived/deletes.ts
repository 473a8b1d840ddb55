/** Decides whether a derived topic may keep keys that its sources have deleted. Its plan and the configs of today both count. */
import { isEnvelope } from '../../../../storage/current/debezium/change-events.ts'
import type { FieldKind } from '../../../../storage/current/debezium/change-events.ts'
import { hasEnvelopes } from '../../../../storage/current/envelopes.ts'
import { currentTableOf } from '../../../../storage/current/location.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import type { ValueField } from '../../../../storage/values/value-fields.ts'
import type { Broker } from '../../../api/common/services.ts'
import type { Config } from '../../../config/settings.ts'
import { passesMessages, planOf } from '../../../sql/derive/plan.ts'
import type { Plan } from '../../../sql/derive/plan.ts'
import { rowFieldsOf } from '../../../topics/row-fields.ts'
import { isCompacted } from './rules.ts'
import type { Configured } from './rules.ts'

const KINDS: Readonly<Record<string, FieldKind>> = { VARCHAR: 'string', STRUCT: 'group', MAP: 'group', JSON: 'group', '"NULL"': 'null' }

/** Whether these are the fields of Debezium's events, with their envelope or flattened. */
export function areChanges(fields: readonly ValueField[]): boolean {
  return hasDeleteMark(fields) || hasEnvelopes(fields)
}

export function hasDeleteMark(fields: readonly ValueField[]): boolean {
  return fields.some(({ name }) => name === '__deleted')
}

/** Whether the rows of a query over envelopes are envelopes too, by the rule with which their current state is computed. */
export function writesEnvelopes(plan: Plan): boolean {
  const fields = rowFieldsOf(plan)
  if (fields === null) return passesMessages(plan)
  const kinds = fields.map(({ path, type }) => ({ path, kind: KINDS[type] ?? 'other' }))
  const top = new Map(kinds.flatMap(({ path, kind }) => (path.length === 1 ? [[path[0]!, kind] as const] : [])))
  return isEnvelope(top, kinds.find(({ path }) => path.length === 2 && path.join() === 'source,connector')?.kind)
}

/** Whether the rows of a query over flattened changes keep the field `__deleted`. */
export function writesDeleteMark(plan: Plan): boolean {
  return rowFieldsOf(plan)?.some(({ path }) => path[0] === '__deleted') ?? passesMessages(plan)
}

/**
 * Whether a query may have lost a database's deletes or truncates, or turned them into ordinary rows. For a plan of 0.5.0, this is inferred
 * from the fields that it reads and writes.
 */
export function hasLostChanges({ derivation }: TopicRecord): boolean {
  if (derivation === undefined) return false
  const plan = planOf(derivation)
  const readsRows = plan.sources.some(({ named, fields }) => (named ?? fields).some(isRowOfChange))
  return plan.losesChanges ?? (readsRows && readsStates(plan) && !writesEnvelopes(plan))
}

/**
 * Warns that a filter deletes keys of a compacted topic, although a later event of a source does not replace an earlier one. `deleting` are
 * the sources with states or changes, if the caller knows them.
 */
export function filterWarnings(
  plan: Plan,
  target: Configured,
  sources: readonly TopicRecord[],
  config: Config,
  deleting: readonly TopicRecord[] = sources.filter(source => readsStates(plan) || hasStates(source, config)),
): string[] {
  const plain = sources.find(source => !deleting.includes(source))
  if (plain === undefined || plan.skipsFiltered !== undefined || !mayDrop(plan) || !makesTombstones(plan, target, config)) return []
  return [
    `A record of ${plain.name} that yields no row becomes a tombstone, which deletes its key from ${target.name}. To skip such records, set the query with --skip-filtered. If they should delete, set it with --no-skip-filtered.`,
  ]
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
  if (makesTombstones(plan, target, config)) return false
  return (mayDrop(plan) || losesKeys(plan)) && (readsStates(plan) || sources.some(source => hasStates(source, config)))
}

export function makesTombstones(plan: Plan, target: Configured, config: Config): boolean {
  return !plan.sets.key && plan.skipsFiltered !== true && (plan.passesDeletes === true || isCompacted(target, config))
}

/** Whether a record may yield no row. A plan of 0.4.0 lacks `mayDrop`, so it is inferred from the query. */
function mayDrop(plan: Plan): boolean {
  return plan.mayDrop ?? (plan.multiplies || /\b(WHERE|JOIN)\b/.test(plan.statement))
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
  const isOfChange = (field: ValueField): boolean =>
    field.name === 'op' ? /'[cudrt]'/.test(plan.statement) : field.name === '__deleted' || isRowOfChange(field)
  return plan.readsStates ?? plan.sources.some(({ fields }) => fields.some(isOfChange))
}

function isRowOfChange({ name, type }: ValueField): boolean {
  return ['before', 'after'].includes(name) && typeof type === 'object'
}
