/** What responses say about the leader of a partition. */
import { KafkaError } from '../../../protocol/errors.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { nodeOf } from '../../cluster/leaders.ts'
import type { Leader, Leaders } from '../../cluster/leaders.ts'
import { replicasOf } from '../../topics/replicas.ts'
import { perBundle } from '../../topics/shards.ts'

/** The leader of a bundle as clients see it. Only the replicas can differ between the bundle's partitions. */
export interface ShownLeader {
  readonly errorCode: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicas: (partition: number) => readonly number[]
}

/** The leaders of a topic by partition, for the clients of a listener. */
export function shownLeaders(topic: TopicRecord, leaders: Leaders, listener: string): (partition: number) => ShownLeader {
  return perBundle(topic, bundle => shown(topic, leaders.of(bundle), leaders, listener))
}

function shown(topic: TopicRecord, leader: Leader | null, leaders: Leaders, listener: string): ShownLeader {
  if (leader === null) return { errorCode: KafkaError.LEADER_NOT_AVAILABLE, leaderId: -1, leaderEpoch: -1, replicas: () => [] }
  const { broker, epoch: leaderEpoch } = leader
  const replicas = replicasOf(topic, broker.brokerId, leaders.brokers())
  if (nodeOf(broker, listener) === null) return { errorCode: KafkaError.LEADER_NOT_AVAILABLE, leaderId: -1, leaderEpoch, replicas }
  return { errorCode: KafkaError.NONE, leaderId: broker.brokerId, leaderEpoch, replicas }
}
