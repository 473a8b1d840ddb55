/** The figures that a list of topics shows beside their names: kind, records, size and retention. */
import { isDerived } from '../../../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { isMirror } from '../../../../storage/journal/links.ts'
import { isAttached } from '../../../../storage/journal/locations.ts'
import { shardCount } from '../../../../storage/journal/shards.ts'
import { inChunks } from '../../../calls/calls.ts'
import { withRetention } from '../../../topics/inherited-configs.ts'
import { configsOf, effectiveTopicConfig, topicConfigDefinition } from '../../../topics/topic-configs.ts'
import type { Config } from '../../../config/settings.ts'
import { onTopic } from '../../../callers/caller.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { TopicFigures } from '../../../contract/topics.ts'
import { offsetSumsOf } from '../kafka/topics.ts'
import type { BrokerContext } from './context.ts'
import { askAll } from './reports.ts'
import { sumOrNull } from './shard-bytes.ts'

/** Topic names per `askAll` request to the brokers. Its argument is limited to 32,767 bytes, and a topic name has up to 249. */
const NAMES_PER_REPORT = 128

type Key = 'POST /topic-summaries'

export async function summarizeTopics({ topics: names }: Checked<Key>, context: BrokerContext): Promise<Output<Key>> {
  const { parts, caller } = context
  const sums = await offsetSumsOf(context, names)
  const asking = Array.from(inChunks([...sums.keys()], NAMES_PER_REPORT), some => askAll(parts, 'shardBytes', JSON.stringify(some)))
  const answers = (await Promise.all(asking)).flat()
  const shards = Map.groupBy(
    answers.flatMap(({ report }) => report ?? []),
    ({ name }) => name,
  )
  const topics = Array.from(sums).flatMap(([name, { start, end, partitions }]) => {
    const topic = parts.broker.topics.byName(name)
    if (topic === null) return []
    const sizes = shards.get(name) ?? []
    const bytes = sizes.length === shardCount(topic) ? sizes.reduce((sum, shard) => sum + shard.bytes, 0) : null
    const rows = bytes === null ? null : sumOrNull(sizes.map(shard => shard.rows))
    const records = Math.min(end - start, rows ?? Infinity)
    const retention = caller.may(onTopic('DESCRIBE_CONFIGS', name))
      ? retentionOf(withRetention(topic, parts.broker), parts.broker.config)
      : null
    const growthBytesPerDay = bytes === null || retention === null ? null : sumOrNull(sizes.map(shard => shard.growth))
    const endOffsets = partitions === topic.partitions ? end : null
    return [{ name, kind: kindOf(topic), records, endOffsets, bytes, growthBytesPerDay, retention }]
  })
  return { topics }
}

function kindOf(topic: TopicRecord): TopicFigures['kind'] {
  if (topic.internal) return 'internal'
  if (isAttached(topic)) return 'attached'
  if (isMirror(topic)) return 'mirror'
  return isDerived(topic) ? 'derived' : 'plain'
}

function retentionOf(topic: TopicRecord, config: Config): TopicFigures['retention'] {
  if (isAttached(topic)) return null
  const value = (name: string): string => effectiveTopicConfig(topicConfigDefinition(name)!, configsOf(topic), config)
  const policy = value('cleanup.policy')
  const limit = (name: string): number | null => (policy.includes('delete') && Number(value(name)) >= 0 ? Number(value(name)) : null)
  return { ms: limit('retention.ms'), bytes: limit('retention.bytes'), isCompacted: policy.includes('compact') }
}
