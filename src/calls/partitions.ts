/** Looks up the partitions of topics and their offsets. */
import { KafkaError } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import type { DecodedResponseOf } from '../../protocol/schema/api.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { TIMEOUT_MS, ask, check, failure, inChunks } from './calls.ts'
import { OWN_REPLICA } from '../fetch/told-ends.ts'
import { operations } from '../security/acls.ts'
import type { Asking } from './calls.ts'
import type { Context } from './context.ts'

export type ClusterMetadata = DecodedResponseOf<typeof Metadata>
export type TopicMetadata = ClusterMetadata['topics'][number]

export interface Place {
  readonly topic: string
  readonly partition: number
}

export interface Bounds {
  readonly start: number
  readonly end: number
}

export interface OffsetOptions {
  readonly isCommitted?: boolean
  /**
   * Which offsets a mirror reports: those of its `source`, those of the local `copy`, or those of a `fresh copy`, which first gets a moment
   * to catch up.
   */
  readonly of?: 'source' | 'copy' | 'fresh copy'
  /** If true, an unavailable end offset (as of a mirror whose source is unreachable) is returned as -1 instead of an error. */
  readonly mayLack?: boolean
}

export const EARLIEST = -2
export const LATEST = -1
const PER_REQUEST = 5000

/** Null stands for all topics. */
export function metadataOf({ kafka }: Context, names: readonly string[] | null, mayCreate = false): Promise<ClusterMetadata> {
  return kafka.send(Metadata, 12, {
    topics: names?.map(name => ({ name, topicId: ZERO_UUID })) ?? null,
    allowAutoTopicCreation: mayCreate,
    includeTopicAuthorizedOperations: names !== null,
  })
}

/** Returns the metadata of those named topics that exist and that the caller may see. */
export async function knownTopics(context: Context, names: Iterable<string>): Promise<TopicMetadata[]> {
  const found: TopicMetadata[] = []
  for (const some of inChunks([...new Set(names)], PER_REQUEST)) found.push(...(await metadataOf(context, some)).topics)
  return found.filter(({ errorCode }) => errorCode === KafkaError.NONE)
}

export async function topicOf(context: Context, name: string, mayCreate = false): Promise<TopicMetadata> {
  const topic = (await metadataOf(context, [name], mayCreate)).topics[0]!
  if (topic.errorCode === KafkaError.UNKNOWN_TOPIC_OR_PARTITION) throw failure(topic.errorCode, `topic ${name}`, 'does not exist')
  check(topic, `topic ${name}`)
  return topic
}

/** The `wanted` partitions, which must exist, or else all. */
export function placesOf({ name, partitions }: TopicMetadata, wanted?: readonly number[]): Place[] {
  const missing = wanted?.find(partition => partition >= partitions.length)
  if (missing !== undefined)
    throw failure(
      KafkaError.UNKNOWN_TOPIC_OR_PARTITION,
      `topic ${name}`,
      `partition ${missing} does not exist; the highest partition is ${partitions.length - 1}`,
    )
  return Array.from(wanted === undefined ? partitions.keys() : new Set(wanted), partition => ({ topic: name!, partition }))
}

/** The partitions that have a leader now. */
export function ledPlacesOf({ name, partitions }: TopicMetadata): Place[] {
  return partitions.filter(({ leaderId }) => leaderId >= 0).map(({ partitionIndex }) => ({ topic: name!, partition: partitionIndex }))
}

export function keyOf({ topic, partition }: Place): string {
  return `${topic}/${partition}`
}

/** Groups partitions by topic, in the form that Kafka requests use. */
export function byTopic<P extends Place, T>(places: readonly P[], entryOf: (place: P) => T): { name: string; partitions: T[] }[] {
  return Array.from(
    Map.groupBy(places, ({ topic }) => topic),
    ([name, some]) => ({ name, partitions: some.map(entryOf) }),
  )
}

/**
 * Returns the offsets at `timestamp`, which may be EARLIEST or LATEST, in the order of `places`. An offset is -1 if no record is that new.
 */
export async function offsetsAt(
  context: Asking,
  places: readonly Place[],
  timestamp: number,
  { isCommitted = false, of = 'source', mayLack = false }: OffsetOptions = {},
): Promise<number[]> {
  const found = new Map<string, number>()
  for (const some of inChunks(places, PER_REQUEST)) {
    const topics = byTopic(some, ({ partition }) => ({ partitionIndex: partition, timestamp }))
    const response = await ask(context, ListOffsets, 10, {
      replicaId: of === 'source' ? -1 : OWN_REPLICA,
      isolationLevel: Number(isCommitted),
      topics,
      timeoutMs: of === 'copy' ? 0 : TIMEOUT_MS,
    })
    for (const { name, partitions } of response.topics) {
      for (const result of partitions) {
        if (!mayLack || result.errorCode !== KafkaError.OFFSET_NOT_AVAILABLE) check(result, `topic ${name}`)
        found.set(keyOf({ topic: name, partition: result.partitionIndex }), result.offset)
      }
    }
  }
  return places.map(place => found.get(keyOf(place))!)
}

/** Returns the start and end offsets, in the order of `places`. */
export async function boundsOf(context: Asking, places: readonly Place[], options: Omit<OffsetOptions, 'mayLack'> = {}): Promise<Bounds[]> {
  const starts = await offsetsAt(context, places, EARLIEST)
  const ends = await offsetsAt(context, places, LATEST, options)
  return starts.map((start, index) => ({ start, end: Math.max(start, ends[index]!) }))
}

/** Returns the start and end offsets, keyed by `keyOf`. Partitions whose end is not available are left out. */
export async function knownBoundsOf(context: Context, places: readonly Place[]): Promise<Map<string, Bounds>> {
  const starts = await offsetsAt(context, places, EARLIEST)
  const ends = await offsetsAt(context, places, LATEST, { mayLack: true })
  return new Map(starts.flatMap((start, i) => (ends[i]! < 0 ? [] : [[keyOf(places[i]!), { start, end: Math.max(start, ends[i]!) }]])))
}

export function within({ start, end }: Bounds, offset: number): number {
  return Math.min(Math.max(offset, start), end)
}

/** Unix milliseconds. */
export function timeOf(time: number | string): number {
  return typeof time === 'number' ? time : Math.max(0, Date.parse(time))
}

/** The names of the operations in a bit field of KIP-430. */
export function operationsIn(bits: number): string[] {
  return Object.entries(operations).flatMap(([name, code]) => ((bits & (1 << code)) === 0 ? [] : [name]))
}
