/**
 * Topics that were deleted and can still be undeleted (ADR 11). Clients do not see them. For the storage engine they are topics like any
 * other: they have leaders and hops, and are flushed, moved and recovered.
 */
import type { TopicId } from '../types.ts'
import type { BundleId } from './cluster-changes.ts'
import type { Deletion, TopicRecord } from './entries.ts'
import { topicOfShard } from './shards.ts'

export interface SoftDeletedTopic extends TopicRecord {
  readonly deletion: Deletion
}

export interface StoredTopics {
  /** Topics that exist. */
  readonly topics: ReadonlyMap<TopicId, TopicRecord>
  /** Deleted topics that can be undeleted, in the order of their deletion. They do not count in `partitionCount` and other totals. */
  readonly softDeletedTopics: ReadonlyMap<TopicId, SoftDeletedTopic>
}

const byFormerName = new WeakMap<
  StoredTopics['softDeletedTopics'],
  { readonly topics: StoredTopics['topics']; readonly index: ReadonlyMap<string, readonly TopicRecord[]> }
>()

/** The topic with this id, if it exists or is soft-deleted. */
export function storedTopic({ topics, softDeletedTopics }: StoredTopics, id: TopicId): TopicRecord | undefined {
  return topics.get(id) ?? softDeletedTopics.get(id)
}

/** The topic that has this shard, if it exists or is soft-deleted. Undefined for an internal bundle. */
export function storedTopicOfShard({ topics, softDeletedTopics }: StoredTopics, shardId: BundleId): TopicRecord | undefined {
  return topicOfShard(topics, shardId) ?? topicOfShard(softDeletedTopics, shardId)
}

export function* storedTopics({ topics, softDeletedTopics }: StoredTopics): Generator<TopicRecord, void> {
  yield* topics.values()
  yield* softDeletedTopics.values()
}

/**
 * The topics that had this name and are now soft-deleted, or were undeleted under another name. Only for states that no longer change,
 * because the result is cached.
 */
export function formerlyNamed(state: StoredTopics, name: string): readonly TopicRecord[] {
  const { topics, softDeletedTopics } = state
  let known = byFormerName.get(softDeletedTopics)
  if (known?.topics !== topics) {
    const former = storedTopics(state).filter(one => one.deletion !== undefined && (one.deletion.name !== one.name || !topics.has(one.id)))
    byFormerName.set(softDeletedTopics, (known = { topics, index: Map.groupBy(former, ({ deletion }) => deletion!.name) }))
  }
  return known.index.get(name) ?? []
}
