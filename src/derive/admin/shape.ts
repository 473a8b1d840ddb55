/**
 * Derives the shape of a derived topic from its definition: its partitions, its configs, and whether deletes reach it. `create`, `alter`
 * and the dry run show the shape (ADR 24).
 */
import { HINTS } from '../../../storage/values/json-forms/hints.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { isAttached } from '../../../storage/journal/locations.ts'
import { withDefaults, topicRules } from '../../topics/topic-defaults.ts'
import { configsOf } from '../../topics/topic-configs.ts'
import { logConfigOf } from '../../topics/topic-log-config.ts'
import type { Config } from '../../config/settings.ts'
import type { Definition } from '../../sql/derive/calls.ts'
import { keepsPartitions, passesBytes, planOf } from '../../sql/derive/plan.ts'
import type { Plan } from '../../sql/derive/plan.ts'
import { SqlError } from '../../sql/errors.ts'
import { ApiError } from '../../contract/api-error.ts'
import type { Checked } from '../../contract/routes.ts'
import { alteredHints } from './altered-hints.ts'
import { limitWarnings, roomFor } from './column-limit.ts'
import { filtersStates, lostChanges, lostDeletes, mayBeEvents } from '../deletes.ts'
import type { Loss } from '../deletes.ts'
import type { Conflict } from './descendants.ts'
import { commonConfigs, hintsOf, hintsText, retypedWarnings, typeWarnings } from './query-types.ts'
import { inheritedRetention } from '../retention.ts'
import { isCompacted } from '../rules.ts'

export interface Shape extends Pick<TopicRecord, 'name' | 'partitions' | 'configs'> {
  /** The definition's plan, with what becomes of deletes in a topic of this shape. */
  readonly plan: Plan
  /** Includes the warnings of the definition. */
  readonly warnings: string[]
  /** For a topic whose query changes: the descendants that it breaks. */
  readonly conflicts?: readonly Conflict[]
}

export type Choices = Pick<Checked<'POST /derived-topics'>, 'skipFiltered' | 'asEvents'>
export type Given = Choices & Pick<Checked<'POST /derived-topics'>, 'partitions' | 'configs'>

/**
 * Space for the header `bayou.origin`, which names the source record, and which a derived row carries in addition to that record's bytes.
 */
const ORIGIN_BYTES = 1024
const INT_MAX = 2 ** 31 - 1

/** Returns the shape of a new topic. The given configs and those of `topic.defaults` override the derived ones. */
export function shapeOf(name: string, definition: Definition, given: Given, config: Config): Shape {
  const { plan, sources } = definition
  const most = Math.max(...sources.map(({ partitions }) => partitions))
  if (keepsPartitions(plan) && (given.partitions ?? most) < most)
    throw new SqlError(
      'invalid',
      `its records keep their partitions, so it needs the ${most} of ${sources[0]!.name}`,
      'Select a column key to choose others.',
    )
  const kept = sources.map(topic => (isAttached(topic) ? undefined : logConfigOf(configsOf(topic), config)))
  const compacts = given.asEvents !== true && !plan.sets.key && sources.length === 1 && !plan.multiplies && isCompacted(sources[0]!, config)
  const largest = Math.max(...kept.map(one => one?.maxMessageBytes ?? 0))
  const chosen = Object.fromEntries(withDefaults(topicRules(config), name, new Map(Object.entries(given.configs)))) as Given['configs']
  const hints = hintsText(hintsOf(definition), chosen[HINTS])
  const usual = {
    'bayou.value.format': 'auto',
    ...inheritedRetention(definition, chosen, config),
    'cleanup.policy': compacts ? (kept[0]?.retention === undefined ? 'compact' : 'compact,delete') : 'delete',
    // A large record that the source has accepted must not fail in the derived topic.
    ...((passesBytes(plan) || largest > config['message.max.bytes']) && {
      'max.message.bytes': String(Math.min(INT_MAX, Math.max(largest, config['message.max.bytes']) + ORIGIN_BYTES)),
    }),
    // If the source's bytes are passed on unchanged, the topic needs the source's configs to decode them.
    ...(passesBytes(plan) && commonConfigs(plan)),
  }
  const configs = { ...usual, ...chosen, ...roomFor(definition, { ...usual, ...chosen }, config), ...(hints !== '' && { [HINTS]: hints }) }
  return completed({ name, partitions: given.partitions ?? most, configs }, definition, given, config)
}

/** Returns the shape of a topic whose query changes. The earlier choices stay unless they are given. */
export function alteredShapeOf(topic: TopicRecord, definition: Definition, given: Choices, config: Config): Shape {
  const before = planOf(topic.derivation!)
  // Before 0.11.0, a record that yielded no row deleted its key in any compacted topic.
  const didDelete = before.rules === undefined && given.asEvents !== true && filtersStates(before, topic, config)
  const { skipFiltered = didDelete ? false : before.skipsFiltered, asEvents = before.rules?.asEvents } = given
  const { kept, added } = alteredHints(topic.configs[HINTS] ?? '', before, definition.plan, hintsOf(definition))
  const hints = hintsText(added, kept)
  const configs = { ...topic.configs, ...(hints !== (topic.configs[HINTS] ?? '') && { [HINTS]: hints }) }
  const warnings = [...retypedWarnings(topic, definition), ...definition.warnings]
  if (!before.sets.headers && definition.plan.omits?.includes('headers') === true)
    warnings.push('Later rows lack the headers of their records. To keep them, select headers.')
  return completed(
    { name: topic.name, partitions: topic.partitions, configs },
    { ...definition, warnings },
    { skipFiltered, asEvents },
    config,
    filtersStates(before, topic, config),
  )
}

/**
 * Adds the plan and the warnings to a shape. Refuses a query that leaves open what becomes of keys or of rejected records, or that drops
 * deletes. `hasFilteredStates`: the topic's previous query has already turned rejected records into tombstones.
 */
function completed(
  topic: Pick<Shape, 'name' | 'partitions' | 'configs'>,
  definition: Definition,
  { skipFiltered, asEvents = false }: Choices,
  config: Config,
  hasFilteredStates = false,
): Shape {
  const { plan, sources, fields, deleting: states, findings } = definition
  // Rows without keys can only be a log.
  const isLog = asEvents || findings.hasNullKey
  const skips = skipFiltered ?? (isLog || undefined)
  const [ofChanges, ofDeletes] = [lostChanges(definition), lostDeletes(definition, skips)]
  const refusal = ([what, cure]: Loss): ApiError =>
    new ApiError(400, 'DROPS_DELETES', what, `${cure} For a log of events, which has no current state, pass --as-events (asEvents).`)
  if (ofChanges !== undefined && !isLog) throw refusal(ofChanges)
  if (findings.keyForms !== undefined) {
    const message = 'the source has keys, so the query must select key to keep them, or NULL AS key to leave them out'
    throw new SqlError('invalid', message, undefined, findings.keyForms)
  }
  if (ofDeletes !== undefined && !isLog) throw refusal(ofDeletes)
  const isOpen = skips === undefined && !hasFilteredStates
  const doubtful = isOpen ? states.find(source => mayBeEvents(source, fields[sources.indexOf(source)]!, config)) : undefined
  if (doubtful !== undefined && findings.mayDrop && !plan.sets.key)
    throw new ApiError(
      400,
      'EVENTS_OR_STATES',
      `the records of ${doubtful.name} may be events, or the states of their keys, so it is not clear what becomes of those that the query rejects`,
      'To leave them out, pass --as-events (asEvents). To let each delete its key with a tombstone, pass --no-skip-filtered (skipFiltered: false).',
    )
  const deleting = skips === true ? [] : sources.flatMap((source, at) => (skips === false || states.includes(source) ? at : []))
  const shaped: Plan = {
    ...plan,
    rules: { deleting, ...(asEvents && { asEvents }) },
    mayDrop: findings.mayDrop,
    readsStates: states.length > 0 && skips !== true,
    ...(doubtful !== undefined && { mayBeEvents: true }),
    losesChanges: ofChanges !== undefined,
    ...(ofDeletes !== undefined && { droppedDeletes: true }),
    ...(skipFiltered !== undefined && { skipsFiltered: skipFiltered }),
  }
  const warnings = [...definition.warnings, ...typeWarnings(topic, definition), ...limitWarnings(definition, topic.configs, config)]
  return { ...topic, plan: shaped, warnings }
}
