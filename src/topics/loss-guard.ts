/** Keeps a declaration from deleting records that a topic has, unless it allows that (ADR 30). */
import { appendedAppId } from '../../storage/delta/app-ids.ts'
import { DeltaError } from '../../storage/delta/errors.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { Clock } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { isOwnDataFile } from '../../storage/paths.ts'
import { lossBetween, retentionRuleOf } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Config } from '../config/settings.ts'
import { effectiveTopicConfig, topicConfigDefinition, topicConfigProblem } from './topic-configs.ts'
import type { TopicDeclaration } from './topic-declarations.ts'

type Configs = Readonly<Record<string, string>>

type Bounds = Pick<PartitionLog, 'logStartOffset' | 'highWatermark'>

/**
 * What leaders tell, by partition; null if one does not answer. An end is a guess: it omits the rows that another program has appended if a
 * poll has failed, or polls are off (`storage/appended/end-refreshes.ts`).
 */
export type ToldBounds = readonly (Bounds | null)[]

declare const proof: unique symbol
/** Bounds without a record between them, and without a row of the table beyond them. Only `proveEmpty` makes them. */
export type EmptyBounds = readonly Bounds[] & { readonly [proof]: true }

const READ_MS = 10_000

/**
 * If the leaders have told of no record, checks that against the newest version of the table. That gives no proof if it cannot be read, or
 * if it has files and has had another writer.
 */
export async function proveEmpty(
  topic: TopicRecord,
  told: ToldBounds,
  tables: Pick<FreshTables, 'open'>,
  clock: Clock,
): Promise<EmptyBounds | null> {
  if (!told.every(one => one !== null && one.highWatermark === one.logStartOffset)) return null
  const read = tables.open(topic, { flush: false }).then(table => table.readIfExists())
  const table = await withTimeout(clock, READ_MS, read).catch((error: unknown) => {
    if (!(error instanceof StoreError || error instanceof DeltaError)) throw error
  })
  if (table === undefined) return null
  const hasOnlyFlushes = (state: TableState): boolean =>
    state.files.every(({ key }) => isOwnDataFile(key)) && told.every((_, partition) => !state.txns.has(appendedAppId(topic.id, partition)))
  return table === null || table.files.length === 0 || hasOnlyFlushes(table) ? (told as EmptyBounds) : null
}

/** Says what a topic with records would no longer keep. Null if it would keep at least as much. */
export function lossOf(current: Configs, wanted: Configs, config: Config, inherited: Configs = {}): string | null {
  const [before, after] = [ruleOf({ ...inherited, ...current }, config), ruleOf({ ...inherited, ...wanted }, config)]
  const loss = lossBetween(before, after)
  return loss !== null && before.retention === undefined && after.retention !== undefined
    ? `with delete in its cleanup.policy, ${loss}`
    : loss
}

/** Whether neither the topic nor its tables can have a record. */
export function isEmpty({ configs }: TopicRecord, bounds: EmptyBounds | null, config: Config): boolean {
  const { tableRetentionMs, hasCurrentTable } = ruleOf(configs, config)
  const keepsEarlierRows = tableRetentionMs !== undefined || hasCurrentTable === true
  return bounds !== null && (!keepsEarlierRows || bounds.every(one => one.highWatermark === 0))
}

/** Returns `current` with those changes towards `wanted` that keep records longer. It deletes nothing that either of them keeps. */
export function withLongerLife(current: Configs, wanted: Configs, config: Config, inherited: Configs = {}): Configs {
  const [before, after] = [ruleOf({ ...inherited, ...current }, config), ruleOf({ ...inherited, ...wanted }, config)]
  // The policy is empty if the two have nothing in common. As in Kafka, nothing is removed then.
  const common = [before.compaction && after.compaction && 'compact', before.retention && after.retention && 'delete']
  let kept = current
  for (const [name, value] of Object.entries({ ...wanted, 'cleanup.policy': common.filter(Boolean).join(',') })) {
    const next = { ...kept, [name]: value }
    const keepsLonger = lossOf(kept, next, config, inherited) === null && lossOf(next, kept, config, inherited) !== null
    if (keepsLonger && topicConfigProblem(new Map(Object.entries(next)), config) === null) kept = next
  }
  return kept
}

/** Names the empty policy that `withLongerLife` may have left, once the declaration that was refused no longer names a policy. */
export function leftPolicy({ name, configs }: TopicDeclaration, topic: TopicRecord | null): string | null {
  if (topic?.configs['cleanup.policy'] !== '' || configs['cleanup.policy'] !== undefined) return null
  return `${name} has an empty cleanup.policy, as a refused declaration leaves it, so its records never expire. Declare the cleanup.policy that it should have, with allowDataLoss, or declare the empty one.`
}

function ruleOf(own: Configs, config: Config): RetentionRule {
  return retentionRuleOf(name => effectiveTopicConfig(topicConfigDefinition(name)!, own, config))
}
