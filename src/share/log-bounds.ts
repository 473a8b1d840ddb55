/** Where logs begin and end, for the lag of share groups. One request of a client asks the leader of a topic at most once. */
import { KafkaError } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Incarnation } from '../../storage/types.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { remoteLeaderOf } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

export type Bounds = Pick<PartitionLog, 'logStartOffset' | 'highWatermark' | 'leaderEpoch'>

const EARLIEST = -2
const LATEST = -1
const TIMEOUT_MS = 5000

export class LogBounds {
  readonly #cluster: ShareCluster
  /** By topic id. */
  readonly #requests = new Map<string, Promise<void>>()
  readonly #remote = new Map<string, readonly (Bounds | null)[]>()
  readonly #silent = new Set<Incarnation>()

  constructor(cluster: ShareCluster) {
    this.#cluster = cluster
  }

  /** Asks the leaders of those of the topics that are elsewhere. */
  async load(topicIds: ReadonlySet<string>): Promise<void> {
    const unknown = [...topicIds].filter(id => !this.#requests.has(id)).flatMap(id => this.#cluster.topics.byId(id) ?? [])
    for (const [leader, topics] of Map.groupBy(unknown, ({ id }) => remoteLeaderOf(this.#cluster, id)?.broker.incarnation)) {
      if (leader === undefined || this.#silent.has(leader)) continue
      const request = this.#ask(leader, topics)
      for (const { id } of topics) this.#requests.set(id, request)
    }
    await Promise.all([...topicIds].flatMap(id => this.#requests.get(id) ?? []))
  }

  /** Returns null if the leader did not tell. */
  of(topicId: string, partition: number): Bounds | null {
    return this.#remote.get(topicId)?.[partition] ?? this.#cluster.topics.partition(topicId, partition)
  }

  async #ask(leader: Incarnation, asked: readonly TopicRecord[]): Promise<void> {
    const requests = [EARLIEST, LATEST].map(timestamp => {
      const topics = asked.map(({ name, partitions: length }) => ({
        name,
        partitions: Array.from({ length }, (_, partitionIndex) => ({ partitionIndex, timestamp })),
      }))
      return this.#cluster.peers.send(leader, ListOffsets, 6, { replicaId: -1, topics }, TIMEOUT_MS)
    })
    const responses = await Promise.all(requests).catch(unanswered)
    if (responses === null) return void this.#silent.add(leader)
    for (const [index, { id }] of asked.entries()) {
      const [starts, ends] = responses.map(({ topics }) => topics[index]!.partitions)
      const bounds = ends!.map(({ errorCode, offset: highWatermark, leaderEpoch }, partition) => {
        const start = starts![partition]!
        return (errorCode || start.errorCode) === KafkaError.NONE ? { logStartOffset: start.offset, highWatermark, leaderEpoch } : null
      })
      this.#remote.set(id, bounds)
    }
  }
}
