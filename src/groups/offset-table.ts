/** The committed offsets of one group. Only durable offsets are in it. */
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { TopicId } from '../../storage/types.ts'
import type { CommittedOffset } from './records.ts'

/** Estimated bytes of the objects and maps of one offset. */
const OFFSET_OVERHEAD = 200

/** An offset is written again after this share of its retention time, and so expires at most that much earlier than its last commit. */
export const REWRITE_SHARE = 0.01

export class OffsetTable {
  readonly #topics = new Map<string, Map<number, CommittedOffset>>()
  #size = 0
  #bytes = 0

  /** How many partitions have an offset. */
  get size(): number {
    return this.#size
  }

  /** The memory that the offsets take, estimated. */
  get bytes(): number {
    return this.#bytes
  }

  get(topic: string, partition: number): CommittedOffset | undefined {
    return this.#topics.get(topic)?.get(partition)
  }

  set(topic: string, partition: number, offset: CommittedOffset): void {
    const partitions = this.#topics.getOrInsertComputed(topic, () => new Map())
    const before = partitions.get(partition)
    if (before === undefined) this.#size++
    else this.#bytes -= offsetSize(before)
    this.#bytes += offsetSize(offset)
    partitions.set(partition, offset)
  }

  delete(topic: string, partition: number): void {
    const partitions = this.#topics.get(topic)
    const before = partitions?.get(partition)
    if (partitions === undefined || before === undefined) return
    partitions.delete(partition)
    this.#size--
    this.#bytes -= offsetSize(before)
    if (partitions.size === 0) this.#topics.delete(topic)
  }

  of(topic: string): Iterable<[partition: number, offset: CommittedOffset]> {
    return this.#topics.get(topic) ?? []
  }

  topics(): Iterable<[topic: string, partitions: ReadonlyMap<number, CommittedOffset>]> {
    return this.#topics
  }
}

/** Whether a commit differs from the stored one only in being later, by less than `ageMsMax`. */
export function repeats(commit: CommittedOffset, stored: CommittedOffset | undefined, ageMsMax: number): boolean {
  if (stored === undefined) return false
  const ageMs = commit.commitTimestampMs - stored.commitTimestampMs
  const fields = ['offset', 'leaderEpoch', 'metadata', 'topicId', 'expireTimestampMs'] as const
  return ageMs >= 0 && ageMs < ageMsMax && fields.every(field => commit[field] === stored[field])
}

/** The memory that an offset takes, estimated in bytes. */
export function offsetSize({ metadata }: CommittedOffset): number {
  return OFFSET_OVERHEAD + metadata.length
}

/** False for an offset of an earlier topic of the same name, which was deleted. */
export function belongsTo(offset: CommittedOffset, topicId: TopicId | undefined): boolean {
  return offset.topicId === ZERO_UUID || offset.topicId === topicId
}
