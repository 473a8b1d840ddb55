/**
 * The shards of a topic: ranges of its partitions that have a leader each (docs/CLUSTER.md, "Split topics"). Most topics are one shard.
 *
 * The first shard has the id of the topic, and the others have ids that follow from it. Lanes, checkpoints and the bundles of the journal know
 * a shard by its id, and treat it like a topic of its own. Only the table is shared.
 */
import type { PartitionRange, Uuid } from '../types.ts'
import type { TopicRecord } from './entries.ts'

/** The topic config with the number of consecutive partitions in a shard. Without it, a topic is one shard. */
export const shardConfig = 'bayou.shard.partitions'

/** Each shard commits to the table, and a Delta log on S3 takes fewer than ten commits a second. A power of two, for `variantOf`. */
export const SHARDS_MAX = 16

type Shape = Pick<TopicRecord, 'partitions' | 'configs'>

const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** The character of an id in which those of the shards differ. */
const VARIED_AT = 20

const idsByTopic = new WeakMap<TopicRecord, readonly Uuid[]>()

/** The most partitions in one shard; Infinity if the topic has no such limit. */
export function shardWidth({ configs }: Pick<TopicRecord, 'configs'>): number {
  const width = Number(configs[shardConfig] ?? 0)
  return Number.isInteger(width) && width > 0 ? width : Infinity
}

export function shardCount(topic: Shape): number {
  return shardIndexOf(topic, topic.partitions - 1) + 1
}

/** The number of the shard that has a partition, counted from 0. */
export function shardIndexOf(topic: Pick<TopicRecord, 'configs'>, partition: number): number {
  return Math.floor(partition / shardWidth(topic))
}

/** In the order of their partitions. */
export function shardIdsOf(topic: TopicRecord): readonly Uuid[] {
  let ids = idsByTopic.get(topic)
  if (ids === undefined) idsByTopic.set(topic, (ids = Array.from({ length: shardCount(topic) }, (_, index) => variantOf(topic.id, index))))
  return ids
}

/** The id of the shard that has a partition. That of the first shard if there is no such partition. */
export function shardIdOf(topic: TopicRecord, partition: number): Uuid {
  return topic.configs[shardConfig] === undefined ? topic.id : (shardIdsOf(topic)[shardIndexOf(topic, partition)] ?? topic.id)
}

/** Whether it is a whole topic, or the first shard of one. */
export function isFirstShard({ id, topicId }: { readonly id: Uuid; readonly topicId: Uuid }): boolean {
  return id === topicId
}

/** The partitions of a shard of the topic. */
export function partitionsOf(topic: TopicRecord, shardId: Uuid): PartitionRange {
  const width = Math.min(shardWidth(topic), topic.partitions)
  const first = shardId === topic.id ? 0 : shardIdsOf(topic).indexOf(shardId) * width
  return { first, end: Math.min(first + width, topic.partitions) }
}

/** Finds the topic that has a shard. One lookup for the first shard, and up to `SHARDS_MAX` otherwise. */
export function topicOfShard(topics: ReadonlyMap<Uuid, TopicRecord>, shardId: Uuid): TopicRecord | undefined {
  const whole = topics.get(shardId)
  if (whole !== undefined || topics.size === 0 || shardId.length <= VARIED_AT) return whole
  for (let index = 1; index < SHARDS_MAX; index++) {
    const topic = topics.get(variantOf(shardId, index))
    if (topic !== undefined && index < shardCount(topic)) return topic
  }
  return undefined
}

/** Why a topic cannot get this shape, for its administrator; null if it can. `before` is null for a new topic. */
export function shardsProblem(before: Shape | null, after: Shape & Pick<TopicRecord, 'internal'>): string | null {
  const count = shardCount(after)
  if (count > 1 && after.internal) return `An internal topic cannot be split with ${shardConfig}.`
  if (count > SHARDS_MAX)
    return `${after.partitions} partitions with ${shardConfig}=${shardWidth(after)} would be ${count} shards; a topic has at most ${SHARDS_MAX}.`
  if (before === null || Math.min(shardWidth(before), before.partitions) === Math.min(shardWidth(after), before.partitions)) return null
  return shardCount(before) > 1
    ? `The topic is split into shards, so ${shardConfig} must stay ${shardWidth(before)}.`
    : `Partitions cannot change their shard: ${shardConfig} must be at least ${before.partitions}. Partitions that are added afterwards form new shards.`
}

/** Its own inverse. */
function variantOf(id: Uuid, index: number): Uuid {
  return index === 0 ? id : id.slice(0, VARIED_AT) + BASE64URL[BASE64URL.indexOf(id[VARIED_AT]!) ^ index] + id.slice(VARIED_AT + 1)
}
