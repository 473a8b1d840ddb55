/** Decides whether a derived topic may keep keys that its sources have deleted. */
import { isEnvelope } from '../../storage/current/debezium/change-events.ts'
import type { FieldKind } from '../../storage/current/debezium/change-events.ts'
import { hasEnvelopes } from '../../storage/current/envelopes.ts'
import { currentTableOf } from '../../storage/current/location.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { ValueField } from '../../storage/values/value-fields.ts'
import type { Broker } from '../api/common/services.ts'
import type { Config } from '../config/settings.ts'
import type { Definition } from '../sql/derive/calls.ts'
import { deletesKeys, passesMessages, planOf } from '../sql/derive/plan.ts'
import type { Plan } from '../sql/derive/plan.ts'
import { rowFieldsOf } from '../topics/row-fields.ts'
import { isCompacted } from './rules.ts'
import type { Configured } from './rules.ts'

export type Loss = readonly [what: string, cure: string]

const KINDS: Readonly<Record<string, FieldKind>> = { VARCHAR: 'string', STRUCT: 'group', MAP: 'group', JSON: 'group', '"NULL"': 'null' }

/** Whether these are the fields of Debezium's events, with their envelope or flattened. */
export function areChanges(fields: readonly ValueField[]): boolean {
  return hasDeleteMark(fields) || hasEnvelopes(fields)
}

function hasDeleteMark(fields: readonly ValueField[]): boolean {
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

/** Returns how the query would lose the deletes or truncates of a database, or turn them into ordinary rows, with the cure. */
export function lostChanges({ plan, sources, fields, findings }: Definition): Loss | undefined {
  for (const [at, { name }] of sources.entries()) {
    const hasMark = rowFieldsOf(plan)?.some(({ path }) => path[0] === '__deleted') ?? passesMessages(plan)
    if (hasDeleteMark(fields[at]!) && !hasMark && !(findings.filters && hasDeleteMark(plan.sources[at]!.fields)))
      return [`the deletes of ${name} would look like other rows`, 'Select __deleted.']
    if (!hasEnvelopes(fields[at]!)) continue
    const unmarked = `the deletes and truncates of ${name} would look like other rows`
    if (!writesEnvelopes(plan)) return [unmarked, 'Select op, source and after.']
    if (findings.fillsAfter) return [unmarked, 'Write CASE WHEN after IS NOT NULL THEN … END AS after.']
    if (findings.filters && !findings.passesTruncates)
      return [`the query would drop a truncate of ${name}`, 'Filter in a single SELECT from that topic, without testing op or value.']
  }
  return undefined
}

/** Returns why the query would not pass on the deletes of its sources, with the cure. */
export function lostDeletes({ plan, deleting: [source], findings }: Definition, skipsFiltered: boolean | undefined): Loss | undefined {
  const loss = (cure: string): Loss | undefined => source && [`the keys that ${source.name} deletes would stay`, cure]
  if (losesKeys(plan)) return loss('A tombstone has no fields to compute a key from, so select key as it is.')
  if (findings.selectsTombstones) return source && ['the query selects only deletes', 'Leave out value IS NULL.']
  if (findings.filters && plan.sets.key) return loss('A query with a filter must select key as it is.')
  return findings.filters && skipsFiltered === true ? loss('Use --no-skip-filtered: keys that never had a row stay hidden.') : undefined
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

/**
 * Whether a source with states may just as well be a log of events: only a current-state table suggests states, its own or that of a topic
 * from which it was derived without a choice.
 */
export function mayBeEvents(topic: TopicRecord, fields: readonly ValueField[], config: Config): boolean {
  const plan = topic.derivation && planOf(topic.derivation)
  return !isCompacted(topic, config) && !areChanges(fields) && (plan === undefined || !readsStates(plan) || plan.mayBeEvents === true)
}

/** Whether the keys of rows may come from fields, which a tombstone lacks. */
function losesKeys({ sets, mapsKeys }: Plan): boolean {
  return sets.key && mapsKeys !== true
}

/** Whether a delete in the sources may yield neither a row nor a tombstone in `target`, or only one with another key. */
export function dropsDeletes(plan: Plan, target: Configured, sources: readonly TopicRecord[], config: Config): boolean {
  const hasDeletes = (source: TopicRecord): boolean => hasStates(source, config) || (plan.rules === undefined && readsStates(plan))
  const passes = (at: number): boolean => deletesKeys(plan, at, isCompacted(target, config))
  return (mayDrop(plan) || losesKeys(plan)) && sources.some((source, at) => hasDeletes(source) && !passes(at))
}

/** Why a query of an earlier release cannot do without `Plan.showsKeys`. Consumers may still have the rows. */
export const unknownKeys = 'its first rows are gone, so its tombstones must show all keys that it rejects'

/** Whether the query may turn records into tombstones, which must not show the keys that it has always rejected. */
export function filtersStates(plan: Plan, target: Configured, config: Config): boolean {
  return mayDrop(plan) && plan.sources.some((_, at) => deletesKeys(plan, at, isCompacted(target, config)))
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
