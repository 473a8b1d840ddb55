/** Where the logs of the topics that groups read begin and end. */
import { isAttached } from '../../storage/journal/locations.ts'
import type { TopicId } from '../../storage/types.ts'
import type { Config } from '../config/settings.ts'
import { LogBounds } from '../share/log-bounds.ts'
import { remoteLeaderOf } from '../share/topic-leaders.ts'
import type { ShareCluster } from '../share/topic-leaders.ts'
import { logConfigOfTopic } from '../topics/topic-log-config.ts'

/** Only the `current` ends of mirrors and attached topics are not taken from memory. */
export async function boundsOfTopics(
  sources: ShareCluster & { readonly config: Config },
  topicIds: ReadonlySet<TopicId>,
  ends: 'current' | 'in memory',
): Promise<Pick<LogBounds, 'of'>> {
  const topics = ends === 'current' ? Array.from(topicIds).flatMap(id => sources.topics.byId(id) ?? []) : []
  const foreign = topics.filter(topic => isAttached(topic) || logConfigOfTopic(topic, sources.config).isMirror === true)
  const foreignIds = new Set(foreign.map(({ id }) => id))
  const [inMemory, current] = [new LogBounds(sources, 'in memory'), new LogBounds(sources)]
  // The end of an attached topic moves only when a request asks for it, and a group that is stuck sends no requests.
  const polled = foreign.filter(topic => isAttached(topic) && remoteLeaderOf(sources, { topicId: topic.id, partition: 0 }) === null)
  const polls = polled.map(async ({ id }) => await sources.topics.partition(id, 0)?.refresh?.())
  await Promise.all([inMemory.load(topicIds.difference(foreignIds)), current.load(foreignIds), ...polls])
  return { of: (topicId, partition) => (foreignIds.has(topicId) ? current : inMemory).of(topicId, partition) }
}
