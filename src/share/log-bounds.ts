/** Where logs begin and end, for the lag of share groups. One request of a client asks each leader of a topic at most once. */
import { KafkaError } from '../../protocol/errors.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { partitionsOf, shardIdsOf } from '../../storage/journal/shards.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Incarnation, PartitionRange, TopicId } from '../../storage/types.ts'
import { NO_END, OWN_REPLICA, toldEnds } from '../fetch/told-ends.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { remoteLeaderOf } from './topic-leaders.ts'
import type { ShareCluster } from './topic-leaders.ts'

export type Bounds = Pick<PartitionLog, 'logStartOffset' | 'highWatermark' | 'leaderEpoch'>

interface TopicShard extends PartitionRange {
  readonly topic: TopicRecord
}

const EARLIEST = -2
const LATEST = -1
const TIMEOUT_MS = 5000

export class LogBounds {
  readonly #cluster: ShareCluster
  /** By topic id. */
  readonly #requests = new Map<TopicId, readonly Promise<void>[]>()
  readonly #remote = new Map<TopicId, Map<number, Bounds>>()
  readonly #silent = new Set<Incarnation>()
  readonly #ends: 'current' | 'in memory'

  /** For the ends `in memory`, leaders neither poll their tables for appended rows, nor ask the source of a mirror. */
  constructor(cluster: ShareCluster, ends: 'current' | 'in memory' = 'current') {
    this.#ends = ends
    this.#cluster = cluster
  }

  /** Fetches the bounds of those partitions of the topics that other brokers lead, from these brokers. */
  async load(topicIds: ReadonlySet<TopicId>): Promise<void> {
    const unknown = [...topicIds].filter(id => !this.#requests.has(id)).flatMap(id => this.#cluster.topics.byId(id) ?? [])
    const shards = unknown.flatMap(topic => shardIdsOf(topic).map(id => ({ topic, ...partitionsOf(topic, id) })))
    const leaderOf = ({ topic, first }: TopicShard): Incarnation | undefined =>
      remoteLeaderOf(this.#cluster, { topicId: topic.id, partition: first })?.broker.incarnation
    for (const [leader, led] of Map.groupBy(shards, leaderOf)) {
      if (leader === undefined || this.#silent.has(leader)) continue
      const request = this.#ask(leader, led)
      for (const { topic } of led) this.#requests.set(topic.id, [...(this.#requests.get(topic.id) ?? []), request])
    }
    await Promise.all([...topicIds].flatMap(id => this.#requests.get(id) ?? []))
  }

  /** Returns the bounds of a partition, or null if its leader did not report them. */
  of(topicId: TopicId, partition: number): Bounds | null {
    const remote = this.#remote.get(topicId)?.get(partition)
    if (remote !== undefined) return remote
    const log = this.#cluster.topics.partition(topicId, partition)
    if (log === null) return null
    const { highWatermark } = this.#ends === 'in memory' ? log : toldEnds(log)
    return highWatermark === NO_END ? null : { logStartOffset: log.logStartOffset, highWatermark, leaderEpoch: log.leaderEpoch }
  }

  /** Returns the bounds of all partitions of a topic, after a look for rows that other programs have appended, which may fail unnoticed. */
  async ofTopic({ id, partitions }: TopicRecord): Promise<(Bounds | null)[]> {
    const all = Array.from({ length: partitions }, (_, partition) => partition)
    const polls = Promise.all(all.map(async partition => await this.#cluster.topics.partition(id, partition)?.refresh?.()))
    const [areCurrent] = await Promise.all([polls, this.load(new Set([id]))])
    return all.map(partition => (areCurrent[partition] === false ? null : this.of(id, partition)))
  }

  async #ask(leader: Incarnation, shards: readonly TopicShard[]): Promise<void> {
    const asked = [...Map.groupBy(shards, ({ topic }) => topic)]
    const replicaId = this.#ends === 'in memory' ? OWN_REPLICA : -1
    const requests = [EARLIEST, LATEST].map(timestamp => {
      const topics = asked.map(([{ name }, ranges]) => ({
        name,
        partitions: ranges.flatMap(({ first, end }) =>
          Array.from({ length: end - first }, (_, i) => ({ partitionIndex: first + i, timestamp })),
        ),
      }))
      return this.#cluster.peers.send(leader, ListOffsets, 6, { replicaId, topics }, TIMEOUT_MS)
    })
    const responses = await Promise.all(requests).catch(unanswered)
    if (responses === null) return void this.#silent.add(leader)
    for (const [index, [{ id }]] of asked.entries()) {
      const [starts, ends] = responses.map(({ topics }) => topics[index]!.partitions)
      const bounds = this.#remote.get(id) ?? new Map<number, Bounds>()
      for (const [i, { partitionIndex, errorCode, offset: highWatermark, leaderEpoch }] of ends!.entries()) {
        const start = starts![i]!
        if ((errorCode || start.errorCode) === KafkaError.NONE)
          bounds.set(partitionIndex, { logStartOffset: start.offset, highWatermark, leaderEpoch })
      }
      this.#remote.set(id, bounds)
    }
  }
}
