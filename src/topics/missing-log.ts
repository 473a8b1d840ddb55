import { KafkaError } from '../../protocol/errors.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'

/** The error code for a partition of which this broker has no log. */
export function missingLogError(topic: TopicRecord | null, partition: number): number {
  const exists = topic !== null && partition >= 0 && partition < topic.partitions
  return exists ? KafkaError.NOT_LEADER_OR_FOLLOWER : KafkaError.UNKNOWN_TOPIC_OR_PARTITION
}
