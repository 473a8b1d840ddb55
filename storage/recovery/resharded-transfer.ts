/** The transfer of a split or a join has the ids of the old shards. This reads it by the shards that its topics have now. */
import { storedTopic, storedTopicOfShard } from '../journal/kept-topics.ts'
import type { StoredTopics } from '../journal/kept-topics.ts'
import { SHARDS_MAX, shardIdOf, variantOf } from '../journal/shards.ts'
import type { Uuid } from '../types.ts'
import type { ShardStates } from './checkpoint-codec.ts'

/** Each new shard gets the copies of the commits of all old ones. */
export function byNewShards(transfer: ShardStates, state: StoredTopics): ShardStates {
  const possibleIds = (topicId: Uuid): Uuid[] =>
    Array.from({ length: SHARDS_MAX }, (_, variant) => variantOf(topicId, variant)).filter(
      id => id === topicId || storedTopic(state, id) === undefined,
    )
  return {
    asOf: transfer.asOf,
    *partitions(shardIds) {
      const wanted = new Set(shardIds)
      for (const topic of new Set(wanted.values().map(id => storedTopicOfShard(state, id)))) {
        for (const old of topic === undefined ? [] : transfer.partitions(possibleIds(topic.id))) {
          const topicId = shardIdOf(topic!, old.partition)
          if (wanted.has(topicId)) yield { ...old, topicId, unflushed: Array.from(old.unflushed, batch => ({ ...batch, topicId })) }
        }
      }
    },
    commits: shardIds =>
      [...shardIds].flatMap(topicId => {
        const topic = storedTopicOfShard(state, topicId)
        const commits = topic === undefined ? [] : transfer.commits(possibleIds(topic.id))
        return commits.map(commit => ({ ...commit, topicId })).sort((a, b) => a.version - b.version)
      }),
  }
}
