/** Reads and changes the mirrors of a link in the journal. */
import type { JournalChange, TopicRecord } from '../../storage/journal/entries.ts'
import { isMirror } from '../../storage/journal/links.ts'
import type { Mirror } from '../../storage/journal/links.ts'
import { topicOfShard } from '../../storage/journal/shards.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { ShardId, TopicId, Uuid } from '../../storage/types.ts'

export type LinkedTopic = TopicRecord & { readonly mirror: Mirror }

/** The mirrors of a link, and the topics that were promoted. */
export function topicsOfLink({ topics }: JournalState, link: string): LinkedTopic[] {
  return [...topics.values()].filter((topic): topic is LinkedTopic => topic.mirror?.link === link)
}

/**
 * Returns the mirror or promoted topic that a log belongs to. A log has its shard's id, which equals the topic's id only for the first
 * shard.
 */
export function topicOfLog({ topics }: JournalState, log: { readonly shardId: ShardId }): LinkedTopic | undefined {
  const topic = topicOfShard(topics, log.shardId)
  return topic?.mirror === undefined ? undefined : (topic as LinkedTopic)
}

/** Returns the journal change that sets the state of a mirror, without the fields of its previous state. */
export function mirrorSet({ id, mirror }: LinkedTopic, next: Pick<Mirror, 'state'> & Partial<Mirror>): JournalChange {
  const { reason: _reason, cause: _cause, attempt: _attempt, ...kept } = mirror
  return { type: 'mirror-set', id, mirror: { ...kept, ...next } }
}

/** Returns the journal change that sets fields of a mirror, which stays in its state. */
export function mirrorAmended({ id, mirror }: LinkedTopic, fields: Partial<Omit<Mirror, 'state'>>): JournalChange {
  return { type: 'mirror-set', id, mirror: { ...mirror, ...fields } }
}

/** The mirrors with these ids that exist and are not promoted. */
export function mirrorsAmong({ topics }: JournalState, ids: readonly TopicId[]): LinkedTopic[] {
  return ids.flatMap(id => topics.get(id) ?? []).filter(isMirror)
}

/** Returns the journal changes that abandon these promotion attempts, so that their mirrors go back to copying. */
export function givenUpPromotions(state: JournalState, link: string, attempts: readonly Uuid[]): JournalChange[] {
  const held = topicsOfLink(state, link).filter(({ mirror }) => mirror.attempt !== undefined && attempts.includes(mirror.attempt))
  return held.map(topic => mirrorSet(topic, { state: 'copying' }))
}
