/**
 * Derives the shape of a derived topic from its definition: its partitions, its configs, and whether deletes reach it. `create`, `alter`
 * and the dry run show the shape (ADR 103).
 */
import { hasEnvelopes } from '../../../../storage/current/envelopes.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { withDefaults, topicRules } from '../../../topics/topic-defaults.ts'
import { configsOf } from '../../../topics/topic-configs.ts'
import { logConfigOf } from '../../../topics/topic-log-config.ts'
import type { Config } from '../../../config/settings.ts'
import type { Definition } from '../../../sql/derive/calls.ts'
import { lostPartWarning } from '../../../sql/derive/forms.ts'
import { keepsPartitions, passesBytes, planOf } from '../../../sql/derive/plan.ts'
import type { Plan } from '../../../sql/derive/plan.ts'
import { SqlError } from '../../../sql/errors.ts'
import type { Checked } from '../contract/routes.ts'
import { HINTS, alteredHints } from './altered-hints.ts'
import { limitWarnings, roomFor } from './column-limit.ts'
import { dropsDeletes, filterWarnings, hasDeleteMark, losesKeys, makesTombstones, writesDeleteMark, writesEnvelopes } from './deletes.ts'
import { commonConfigs, hintsOf, hintsText, retypedWarnings, typeWarnings } from './query-types.ts'
import { inheritedRetention } from './retention.ts'
import { compactionWarnings, isCompacted } from './rules.ts'

export interface Shape extends Pick<TopicRecord, 'name' | 'partitions' | 'configs'> {
  /** The definition's plan, with what becomes of deletes in a topic of this shape. */
  readonly plan: Plan
  /** Includes the warnings of the definition. */
  readonly warnings: string[]
  /** For a topic whose query changes: the warnings that are about its descendants. */
  readonly conflicts?: string[]
}

export type Given = Pick<Checked<'POST /derived-topics'>, 'partitions' | 'skipFiltered' | 'configs'>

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
  const compacts = keepsPartitions(plan) && !plan.multiplies && isCompacted(sources[0]!, config)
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
  const isChosen = chosen['cleanup.policy'] !== undefined
  return completed({ name, partitions: given.partitions ?? most, configs }, definition, !isChosen, given.skipFiltered, config)
}

/** Returns the shape of a topic whose query changes. Without `skipFiltered`, the earlier choice stays. */
export function alteredShapeOf(topic: TopicRecord, definition: Definition, skipFiltered: boolean | undefined, config: Config): Shape {
  const before = planOf(topic.derivation!)
  const { kept, added } = alteredHints(topic.configs[HINTS] ?? '', before, definition.plan, hintsOf(definition))
  const hints = hintsText(added, kept)
  const configs = { ...topic.configs, ...(hints !== (topic.configs[HINTS] ?? '') && { [HINTS]: hints }) }
  return completed(
    { name: topic.name, partitions: topic.partitions, configs },
    { ...definition, warnings: [...retypedWarnings(topic, definition), ...definition.warnings] },
    before.passesDeletes === true,
    skipFiltered ?? before.skipsFiltered,
    config,
  )
}

/** Returns a warning for each source of change events whose deletes or truncates the query may drop or turn into ordinary rows. */
function lostChanges(name: string, { plan, sources, fields, findings }: Definition): string[] {
  return sources.flatMap((source, at) => {
    const testsMark = findings.mayDrop && hasDeleteMark(plan.sources[at]!.fields)
    if (hasDeleteMark(fields[at]!) && !writesDeleteMark(plan) && !testsMark)
      return `The rows lack __deleted, so the deletes of ${source.name} look like other rows. Only its tombstones delete a key.`
    if (!hasEnvelopes(fields[at]!)) return []
    if (!writesEnvelopes(plan))
      return `The rows are not change events, so the deletes and truncates of ${source.name} look like other rows. Only its tombstones delete a key. For a current state, select op, source and after.`
    if (findings.fillsAfter)
      return `The column after is not NULL in the deletes and truncates of ${source.name}, so they look like updates. Write CASE WHEN after IS NOT NULL THEN … END AS after.`
    if (!findings.mayDrop || findings.passesTruncates) return []
    return `A truncate of ${source.name} has no fields, and reaches ${name} only if it yields a row all the same.`
  })
}

/**
 * Adds the plan and the warnings to a shape. `mayDelete` says whether the tombstones of a compacted source may be passed on even though the
 * topic itself is not compacted.
 */
function completed(
  topic: Pick<Shape, 'name' | 'partitions' | 'configs'>,
  definition: Definition,
  mayDelete: boolean,
  skipsFiltered: boolean | undefined,
  config: Config,
): Shape {
  const { plan, sources, deleting, findings } = definition
  const { name } = topic
  const warnings = [...definition.warnings, ...compactionWarnings(plan, topic, config), ...typeWarnings(topic, definition)]
  warnings.push(...findings.lostParts.map(lostPartWarning), ...limitWarnings(definition, topic.configs, config))
  const stateful = findings.readsChanges ? sources[0] : sources.find(source => isCompacted(source, config))
  const needsTombstones = stateful !== undefined && findings.mayDrop && !isCompacted(topic, config) && skipsFiltered !== true
  const passesDeletes = needsTombstones && !findings.choosesDeletes && keepsPartitions(plan) && (mayDelete || findings.readsChanges)
  const readsStates = findings.readsChanges || deleting.length > 0
  const lost = lostChanges(name, definition)
  const shaped: Plan = {
    ...plan,
    mayDrop: findings.mayDrop,
    readsStates,
    losesChanges: lost.length > 0,
    ...(passesDeletes && { passesDeletes }),
    ...(skipsFiltered !== undefined && { skipsFiltered }),
  }
  const droppedDeletes = dropsDeletes(shaped, topic, sources, config)
  const when = losesKeys(plan)
    ? 'unless they have the fields that its keys come from, and the former key of a row stays'
    : 'unless they yield a row, and a key that stops matching stays'
  if (passesDeletes)
    warnings.push(`A record of ${stateful.name} that yields no row becomes a tombstone, so that deleted keys leave ${name} too.`)
  else if (droppedDeletes) warnings.push(`The deletes of ${(stateful ?? deleting[0]!).name} do not reach ${name} ${when}.`)
  if (findings.filters && skipsFiltered === undefined && makesTombstones(shaped, topic, config))
    warnings.push(
      `Readers of ${name} see the key and timestamp of each record that yields no row, as a tombstone, even if that key never had a row. To hide them, set the query with --skip-filtered. Deleted keys, and those that stop matching, then stay.`,
    )
  warnings.push(...lost, ...filterWarnings(shaped, topic, sources, config, deleting))
  return { ...topic, plan: { ...shaped, ...(droppedDeletes && { droppedDeletes }) }, warnings }
}
