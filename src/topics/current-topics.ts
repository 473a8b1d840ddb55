/** Which topics have a current state (docs/CDC.md). */
import { currentTableOf } from '../../storage/current/location.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { obstacleInRecord } from '../../storage/journal/obstacles.ts'
import { losesRows } from '../../storage/retention-rule.ts'
import type { Config } from '../config/settings.ts'
import { configsOf } from './topic-configs.ts'
import { logConfigOf } from './topic-log-config.ts'

/** Returns a message for the user that says why a topic has no complete current state, or null if it has one. */
export function whyNoCurrentState(topic: TopicRecord, config: Config): string | null {
  const obstacle = obstacleInRecord('showCurrentState', topic)
  if (obstacle !== null) return obstacle.reason
  if (currentTableOf(topic) !== null) return null
  const retentionRule = logConfigOf(configsOf(topic), config)
  if (retentionRule.compaction !== undefined || !losesRows(retentionRule)) return null
  return (
    'its retention deletes the last record of a key that does not change; ' +
    'set cleanup.policy=compact or bayou.table.retention.ms=-1 for the topic, or bayou.current.table=true'
  )
}
