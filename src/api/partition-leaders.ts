/** What responses say about the leader of a partition. */
import { KafkaError } from '../../protocol/errors.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { nodeOf } from '../cluster/leaders.ts'
import type { Leaders } from '../cluster/leaders.ts'
import { replicasOf } from '../cluster/replicas.ts'

/** Only the replicas can differ between the partitions of a topic. */
export interface ShownLeader {
  readonly errorCode: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicas: (partition: number) => readonly number[]
}

/** The leader of a topic for the clients of a listener. */
export function shownLeader(topic: TopicRecord, leaders: Leaders, listener: string): ShownLeader {
  const leader = leaders.of(bundleOf(topic, 0))
  if (leader === null) return { errorCode: KafkaError.LEADER_NOT_AVAILABLE, leaderId: -1, leaderEpoch: -1, replicas: () => [] }
  const { broker, epoch: leaderEpoch } = leader
  const replicas = replicasOf(topic, broker.brokerId, leaders.brokers())
  if (nodeOf(broker, listener) === null) return { errorCode: KafkaError.LEADER_NOT_AVAILABLE, leaderId: -1, leaderEpoch, replicas }
  return { errorCode: KafkaError.NONE, leaderId: broker.brokerId, leaderEpoch, replicas }
}

/** The error code for a partition of which this broker has no log. */
export function missingLogError(topic: TopicRecord | null, partition: number): number {
  const exists = topic !== null && partition >= 0 && partition < topic.partitions
  return exists ? KafkaError.NOT_LEADER_OR_FOLLOWER : KafkaError.UNKNOWN_TOPIC_OR_PARTITION
}
