/** Divides the partitions of a request among leaders, and joins their responses. */
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { TopicId } from '../../storage/types.ts'

/** The names of the fields of an API that lists topics with partitions, in its request and in its response. */
export interface Shape {
  readonly topics: string
  readonly name: string
  readonly partitions: string
  /** The field with the partition's number; null if the request lists plain numbers. */
  readonly index: string | null
  readonly answeredTopics: string
  readonly answeredPartitions: string
  readonly answeredIndex: string
}

const usual: Shape = {
  topics: 'topics',
  name: 'name',
  partitions: 'partitions',
  index: 'partitionIndex',
  answeredTopics: 'topics',
  answeredPartitions: 'partitions',
  answeredIndex: 'partitionIndex',
}

export const shapes = {
  Produce: {
    topics: 'topicData',
    name: 'name',
    partitions: 'partitionData',
    index: 'index',
    answeredTopics: 'responses',
    answeredPartitions: 'partitionResponses',
    answeredIndex: 'index',
  },
  ListOffsets: usual,
  DeleteRecords: usual,
  OffsetForLeaderEpoch: { ...usual, name: 'topic', index: 'partition', answeredIndex: 'partition' },
  DescribeProducers: { ...usual, partitions: 'partitionIndexes', index: null },
} as const satisfies Record<string, Shape>

type Fields = Readonly<Record<string, unknown>>

/** Groups the partitions of a request by `keyOf`. Returns, for each key, the request's topics with only the partitions of that key. */
export function scatter<Topic, Key>(
  shape: Shape,
  topics: readonly Topic[],
  keyOf: (name: string | undefined, id: TopicId | undefined, index: number) => Key,
): Map<Key, Topic[]> {
  const parts = new Map<Key, Topic[]>()
  for (const topic of topics as readonly Fields[]) {
    const [name, id] = [topic[shape.name], topic['topicId']] as [string | undefined, TopicId | undefined]
    const byKey = Map.groupBy(topic[shape.partitions] as unknown[], partition => keyOf(name, id, indexOf(shape, partition)))
    // A topic without partitions is answered, too.
    if (byKey.size === 0) byKey.set(keyOf(name, id, -1), [])
    for (const [key, partitions] of byKey) {
      parts.getOrInsert(key, []).push((byKey.size === 1 ? topic : { ...topic, [shape.partitions]: partitions }) as Topic)
    }
  }
  return parts
}

/** The response to a request whose partitions are answered by several leaders. */
export class Gathered {
  readonly #shape: Shape
  readonly #topics = new Map<unknown, { readonly topic: Fields; readonly partitions: Fields[] }>()
  /** The longest pause that a leader has asked for. */
  #throttleTimeMs = 0

  constructor(shape: Shape) {
    this.#shape = shape
  }

  /** Adds the response for `asked`, except for partitions with an error in `refusals`. Returns those partitions, as topics of a request. */
  add<Topic>(asked: readonly Topic[], response: unknown, refusals: ReadonlySet<number> | null): Topic[] {
    const shape = this.#shape
    const refused = new Set<string>()
    this.#throttleTimeMs = Math.max(this.#throttleTimeMs, (response as { readonly throttleTimeMs?: number }).throttleTimeMs ?? 0)
    for (const topic of (response as Fields)[shape.answeredTopics] as Fields[]) {
      const key = topicKey(topic[shape.name], topic['topicId'])
      const { partitions } = this.#topics.getOrInsert(key, { topic, partitions: [] })
      for (const partition of topic[shape.answeredPartitions] as Fields[]) {
        if (refusals?.has(partition['errorCode'] as number) === true) refused.add(`${partition[shape.answeredIndex] as number}/${key}`)
        else partitions.push(partition)
      }
    }
    if (refused.size === 0) return []
    return scatter(shape, asked, (name, id, index) => refused.has(`${index}/${topicKey(name, id)}`)).get(true) ?? []
  }

  response(): unknown {
    const { answeredTopics, answeredPartitions } = this.#shape
    return {
      ...(this.#throttleTimeMs > 0 && { throttleTimeMs: this.#throttleTimeMs }),
      [answeredTopics]: Array.from(this.#topics.values(), ({ topic, partitions }) => ({ ...topic, [answeredPartitions]: partitions })),
    }
  }
}

/** A topic has a name or an id, depending on the version. */
export function topicKey(name: unknown, id: unknown): string {
  return (id === undefined || id === ZERO_UUID ? name : id) as string
}

function indexOf({ index }: Shape, partition: unknown): number {
  return (index === null ? partition : (partition as Fields)[index]) as number
}
