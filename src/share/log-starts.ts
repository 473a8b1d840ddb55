/** Where some logs begin. Unlike `LogBounds`, this asks only the leaders of the named partitions, and only for these. */
import { KafkaError } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import type { Incarnation } from '../../storage/types.ts'
import { unanswered } from '../peers/peer-connection.ts'
import type { Place } from './sessions.ts'
import { remoteLeaderOf } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

const EARLIEST = -2
const TIMEOUT_MS = 2000

/** The result lacks the places whose leader has not told. No partition may be named twice. */
export async function logStartsOf<P extends Place>(cluster: ShareCluster, places: readonly P[]): Promise<Map<P, number>> {
  const starts = new Map<P, number>()
  const ask = async (leader: Incarnation, led: readonly P[]): Promise<void> => {
    const byTopic = [...Map.groupBy(led, ({ topicId }) => cluster.topics.byId(topicId)!.name)]
    const topics = byTopic.map(([name, own]) => ({
      name,
      partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp: EARLIEST })),
    }))
    // A channel of its own keeps these requests from waiting behind those for ends, which may read the store.
    const response = await cluster.peers.send(leader, ListOffsets, 6, { replicaId: -1, topics }, TIMEOUT_MS, 'starts').catch(unanswered)
    for (const [i, { partitions }] of response?.topics.entries() ?? [])
      for (const [j, { errorCode, offset }] of partitions.entries())
        if (errorCode === KafkaError.NONE) starts.set(byTopic[i]![1][j]!, offset)
  }
  const byLeader = Map.groupBy(places, place => remoteLeaderOf(cluster, place)?.broker.incarnation)
  for (const place of byLeader.get(undefined) ?? []) {
    const log = cluster.topics.partition(place.topicId, place.partition)
    if (log !== null) starts.set(place, log.logStartOffset)
  }
  await Promise.all([...byLeader].flatMap(([leader, led]) => (leader === undefined ? [] : [ask(leader, led)])))
  return starts
}
