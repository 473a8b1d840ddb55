/** How far a derived topic has read. This is stored in the offsets of its consumer group, which are committed together with its rows. */
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import type { Derivation } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { jsonOrUndefined } from '../../storage/json/json-or-undefined.ts'
import type { TopicId } from '../../storage/types.ts'
import { TRANSIENT, ask, check } from '../calls/calls.ts'
import type { Asking } from '../calls/calls.ts'
import { LocalConnection } from '../calls/local-connection.ts'
import type { LocalParts } from '../calls/local-connection.ts'
import { derivedHost, derivedIdOf } from '../security/derived-clients.ts'
import type { Place } from '../calls/partitions.ts'
import type { LeftOut } from './left-out.ts'

/** The progress in one partition of a source. */
export interface Position {
  /** The offset of the next record to read. */
  readonly offset: number
  /** The number of records that have failed so far. */
  readonly failed: number
  /** What was written to the partition before this time has been read, or was deleted before the first step. */
  readonly upToMs?: number | undefined
  /** It may count records of other partitions too. */
  readonly leftOut?: LeftOut | undefined
}

const UNTIL_STABLE: ReadonlySet<number> = new Set([...TRANSIENT, KafkaError.UNSTABLE_OFFSET_COMMIT])

/**
 * Opens a connection with the owner's rights, which may also read the derived topic, and use its group and transactional id. The caller must end it.
 */
export function connectAs(topicId: TopicId, { owner, host }: Pick<Derivation, 'owner' | 'host'>, parts: LocalParts): LocalConnection {
  return new LocalConnection(parts, {
    principal: { type: 'User', name: owner },
    clientHost: derivedHost(topicId, host),
    clientId: 'bayou-derive',
  })
}

export function placesIn({ name: topic, partitions }: TopicRecord): Place[] {
  return Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
}

/** Returns the metadata for a committed offset. The id distinguishes the source from an earlier topic of the same name. */
export function metadataOf(sourceId: TopicId, { failed, upToMs, leftOut }: Position): string {
  return JSON.stringify({ id: sourceId, failed, upToMs, leftOut })
}

/**
 * Returns the position in each partition of a source. With `isStable`, waits for the end of an open transaction in which the derived topic
 * commits offsets. Throws ApiError.
 */
export async function positionsOf(context: Asking, topic: TopicRecord, source: TopicRecord, isStable: boolean): Promise<Position[]> {
  const { id, name, partitions } = source
  const skipBelow = topic.derivation!.sources.find(one => one.id === id)?.skipBelow ?? []
  const partitionIndexes = Array.from({ length: partitions }, (_, partition) => partition)
  const request = { groupId: derivedIdOf(topic.id), topics: [{ name, partitionIndexes }], requireStable: isStable }
  const response = await ask(context, OffsetFetch, 7, request, UNTIL_STABLE)
  check(response, 'its offsets')
  const answers = new Map(response.topics.flatMap(one => one.partitions).map(one => [one.partitionIndex, one]))
  return partitionIndexes.map(partition => {
    const answer = answers.get(partition)!
    check(answer, `topic ${name}`)
    const noted = jsonOrUndefined(answer.metadata ?? '') as (Omit<Position, 'offset'> & { readonly id: string }) | undefined
    const { offset = 0, failed = 0, upToMs, leftOut } = noted?.id === id ? { ...noted, offset: answer.committedOffset } : {}
    return { offset: Math.max(offset, skipBelow[partition] ?? 0), failed, upToMs, leftOut }
  })
}
