/** What share groups need to know of other brokers. */
import type { Env } from '../../storage/env.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { Leader, Leaders } from '../cluster/leaders.ts'
import type { Topics } from '../cluster/topics.ts'
import type { Peers } from '../peers/peers.ts'

export interface ShareCluster {
  readonly env: Env
  readonly journal: Pick<Journal, 'state'>
  readonly leaders: Pick<Leaders, 'of' | 'coordinator' | 'isElsewhere' | 'refresh'>
  readonly topics: Pick<Topics, 'partition' | 'byId'>
  readonly peers: Pick<Peers, 'send'>
}

/** Returns null if the topic does not exist or has no leader. */
export function leaderOfTopic({ topics, leaders }: ShareCluster, topicId: string): Leader | null {
  const topic = topics.byId(topicId)
  return topic === null ? null : leaders.of(bundleOf(topic, 0))
}

/** Returns the leader of a topic if that is another broker. */
export function remoteLeaderOf({ topics, leaders }: ShareCluster, topicId: string): Leader | null {
  const topic = topics.byId(topicId)
  return topic !== null && leaders.isElsewhere(bundleOf(topic, 0)) ? leaders.of(bundleOf(topic, 0)) : null
}
