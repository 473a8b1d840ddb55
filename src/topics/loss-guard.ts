/** Keeps a declaration from deleting records that a topic has, unless it allows that (ADR 176). */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { lossBetween, retentionRuleOf } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import type { Config } from '../config/settings.ts'
import { effectiveTopicConfig, topicConfigDefinition, topicConfigProblem } from './topic-configs.ts'
import type { TopicDeclaration } from './topic-declarations.ts'

type Configs = Readonly<Record<string, string>>

/** By partition; null if its leader does not answer. */
export type TopicBounds = readonly (Pick<PartitionLog, 'logStartOffset' | 'highWatermark'> | null)[]

/** Says what a topic with records would no longer keep. Null if it would keep at least as much. */
export function lossOf(current: Configs, wanted: Configs, config: Config): string | null {
  const [before, after] = [ruleOf(current, config), ruleOf(wanted, config)]
  const loss = lossBetween(before, after)
  return loss !== null && before.retention === undefined && after.retention !== undefined
    ? `with delete in its cleanup.policy, ${loss}`
    : loss
}

/** Whether neither the topic nor its tables can have a record. */
export function isEmpty({ configs }: TopicRecord, bounds: TopicBounds, config: Config): boolean {
  const { tableRetentionMs, hasCurrentTable } = ruleOf(configs, config)
  const keepsEarlierRows = tableRetentionMs !== undefined || hasCurrentTable === true
  return bounds.every(one => one !== null && one.highWatermark === (keepsEarlierRows ? 0 : one.logStartOffset))
}

/** Returns `current` with those changes towards `wanted` that keep records longer. It deletes nothing that either of them keeps. */
export function withLongerLife(current: Configs, wanted: Configs, config: Config): Configs {
  const [before, after] = [ruleOf(current, config), ruleOf(wanted, config)]
  // The policy is empty if the two have nothing in common. As in Kafka, nothing is removed then.
  const common = [before.compaction && after.compaction && 'compact', before.retention && after.retention && 'delete']
  let kept = current
  for (const [name, value] of Object.entries({ ...wanted, 'cleanup.policy': common.filter(Boolean).join(',') })) {
    const next = { ...kept, [name]: value }
    const keepsLonger = lossOf(kept, next, config) === null && lossOf(next, kept, config) !== null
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
