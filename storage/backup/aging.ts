/** Accounts for the time that has passed since a backup: brokers delete records and topics by the current time. */
import { lastHost } from '../journal/cluster-state.ts'
import type { TopicRecord } from '../journal/entries.ts'
import { firstDefaults } from '../journal/first-defaults.ts'
import { isAttached } from '../journal/locations.ts'
import { retentionSettings } from '../journal/retention-settings.ts'
import type { JournalState } from '../journal/state.ts'
import { TABLE_RETENTION_AS_TOPIC, retentionRuleOf, lastingConfigs, shortestLifeMs } from '../retention-rule.ts'
import type { RetentionRule } from '../retention-rule.ts'

/** What is assumed where the record of a topic states nothing. */
const usualConfigs: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  ...firstDefaults,
  'bayou.table.retention.ms': String(TABLE_RETENTION_AS_TOPIC),
}
const NAMED_MAX = 5

/** Soft-deleted topics get the time that they had left at the backup. With `keepsRecords`, no topic or table has a retention. */
export function restoredState(state: JournalState, ageMs: number, keepsRecords: boolean): JournalState {
  const settings = lastHost(state) ?? {}
  const lasting = <T extends TopicRecord>(saved: T): T => {
    const topic = withRetentionOf(settings, saved)
    return keepsRecords ? { ...topic, configs: { ...topic.configs, ...lastingConfigs(retentionRuleOfTopic(topic)) } } : topic
  }
  const softDeleted = Array.from(state.softDeletedTopics.values(), ({ deletion, ...topic }) => ({
    ...topic,
    deletion: { ...deletion, untilMs: Math.min(Number.MAX_SAFE_INTEGER, deletion.untilMs + Math.max(0, Math.floor(ageMs))) },
  }))
  return {
    ...state,
    topics: new Map(Array.from(state.topics, ([id, topic]) => [id, lasting(topic)])),
    softDeletedTopics: new Map(softDeleted.map(topic => [topic.id, lasting(topic)])),
  }
}

/** Up to release 0.10.0, a topic's record did not state the retention that it inherited, and the restored topic gets other brokers. */
function withRetentionOf<T extends TopicRecord>(settings: Readonly<Record<string, string>>, topic: T): T {
  if (topic.internal || isAttached(topic) || topic.inherited?.['retention.ms'] !== undefined) return topic
  const given = Object.entries(retentionSettings).flatMap(([name, setting]) =>
    settings[setting] === undefined || topic.configs[name] !== undefined ? [] : [[name, settings[setting]] as const],
  )
  return given.length === 0 ? topic : { ...topic, inherited: { ...Object.fromEntries(given), ...topic.inherited } }
}

/** Null unless the backup is older than half of the retention of one of these topics or their tables. */
export function retentionWarning(topics: Iterable<TopicRecord>, ageMs: number): string | null {
  const names = [...topics].filter(topic => ageMs > shortestLifeMs(retentionRuleOfTopic(topic)) / 2).map(({ name }) => name)
  if (names.length === 0) return null
  const named = `${names.slice(0, NAMED_MAX).join(', ')}${names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : ''}`
  return `by its age, retention may delete most records of this backup within minutes, in ${named}. --keep-records restores topics without retention`
}

function retentionRuleOfTopic(topic: TopicRecord): RetentionRule {
  return topic.internal || isAttached(topic)
    ? {}
    : retentionRuleOf(name => topic.configs[name] ?? topic.inherited?.[name] ?? usualConfigs[name] ?? '')
}
