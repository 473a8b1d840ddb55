/** A derived topic and its table keep their rows as long as their sources do, unless the user chooses otherwise (ADR 24). */
import type { Definition } from '../sql/derive/calls.ts'
import type { DerivationSource } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { losesRows } from '../../storage/retention-rule.ts'
import type { RetentionRule } from '../../storage/retention-rule.ts'
import type { Broker } from '../api/common/services.ts'
import type { Config } from '../config/settings.ts'
import { configsOf } from '../topics/topic-configs.ts'
import { logConfigOf } from '../topics/topic-log-config.ts'

const TABLE_RETENTION = 'bayou.table.retention.ms'

/** Returns the retention configs of a new topic. `chosen` are the user's configs, which take precedence in the caller. */
export function inheritedRetention({ sources }: Definition, chosen: TopicRecord['configs'], config: Config): Record<string, string> {
  const rules = sources.map(source => ruleOf(source, config))
  const bytes = largest(rules.map(({ retention }) => retention?.bytes ?? -1))
  const usualBytes = logConfigOf({ 'cleanup.policy': 'delete' }, config).retention!.bytes
  const histories = rules.flatMap(({ tableRetentionMs }) => tableRetentionMs ?? [])
  // A user who limits the retention may rely on the deletion of rows, so the table must not inherit a longer retention.
  const isChosen = chosen['retention.ms'] !== undefined || chosen['retention.bytes'] !== undefined
  const longest = (times: readonly number[]): string => String(largest(times))
  return {
    'retention.ms': longest(rules.map(({ retention }) => retention?.ms ?? -1)),
    ...(largest([bytes, usualBytes]) !== usualBytes && { 'retention.bytes': String(bytes) }),
    ...(histories.length > 0 && !isChosen && { [TABLE_RETENTION]: longest(histories) }),
  }
}

/** Warns of rows that the table of a source keeps, and that the derived topic has never read or will delete. */
export function historyWarnings(
  topic: Pick<TopicRecord, 'name' | 'configs' | 'inherited'>,
  sources: readonly DerivationSource[],
  { journal, config }: Pick<Broker, 'journal' | 'config'>,
): string[] {
  const { name, configs } = topic
  const own = logConfigOf(configsOf(topic), config)
  const warnings: string[] = []
  for (const { id, skipBelow } of sources) {
    const source = journal.state.topics.get(id)
    const keptMs = source && ruleOf(source, config).tableRetentionMs
    if (source === undefined || keptMs === undefined) continue
    if (skipBelow.some(offset => offset > 0))
      warnings.push(
        `${name} does not get the first records of ${source.name}, although the table of ${source.name} may keep them by ${TABLE_RETENTION}. Query that table for this history.`,
      )
    const isShorter = losesRows(own) && (own.retention!.bytes >= 0 || keptMs < 0 || keptMs > own.retention!.ms)
    if (isShorter && configs[TABLE_RETENTION] === undefined)
      warnings.push(
        `Retention deletes rows from the table of ${name} that the table of ${source.name} keeps. Set ${TABLE_RETENTION} of ${name} to ${keptMs} to keep them, or to -2 to end this warning.`,
      )
  }
  return warnings
}

export function keepsHistory(source: TopicRecord, config: Config): boolean {
  return ruleOf(source, config).tableRetentionMs !== undefined
}

/** Bayou deletes nothing from an attached table. */
function ruleOf(source: TopicRecord, config: Config): RetentionRule {
  return isAttached(source) ? {} : logConfigOf(configsOf(source), config)
}

/** A negative limit means unlimited. */
function largest(limits: readonly number[]): number {
  return limits.find(limit => limit < 0) ?? Math.max(...limits)
}
