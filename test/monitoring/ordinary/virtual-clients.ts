/** The applications of the routine in virtual time. Each group has one member, which polls seldom so that a week stays cheap. */
import { Fetch } from '../../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../../protocol/messages/02-list-offsets.ts'
import { OffsetCommit } from '../../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../../protocol/messages/09-offset-fetch.ts'
import { ConsumerGroupHeartbeat } from '../../../protocol/messages/68-consumer-group-heartbeat.ts'
import { iterateBatches, lastOffset } from '../../../protocol/records/batch.ts'
import { record } from '../../current/support.ts'
import type { Producer } from '../../together/kafka.ts'
import { WITHOUT_IDEMPOTENCE } from '../faults/site.ts'
import type { Site } from '../faults/site.ts'
import { PARTITIONS } from './routine.ts'
import type { Clients, Habits, Message, Reader } from './routine.ts'

const POLL_MS = 30_000
/** After a poll that has left records unread. */
const WORK_MS = 5000
const FETCH_BYTES = 20_000
const partitionIndexes = [...Array(PARTITIONS).keys()]

export class VirtualClients implements Clients {
  readonly #site: Site

  constructor(site: Site) {
    this.#site = site
  }

  async send(topic: string, messages: readonly Message[], producer: Producer = WITHOUT_IDEMPOTENCE): Promise<void> {
    await Promise.all(
      Array.from(
        Map.groupBy(messages, ({ partition }) => partition),
        ([partition, some]) =>
          this.#site.kafka.produce(
            producer,
            { topic, partition },
            some.map(({ key, value, timestamp }) => record(key, value, timestamp)),
          ),
      ),
    )
  }

  async transact(id: string, topic: string, messages: readonly Message[]): ReturnType<Clients['transact']> {
    const { kafka } = this.#site
    const producer = await kafka.producer(id)
    await this.send(topic, messages, producer)
    return isCommitted => kafka.end(producer, isCommitted)
  }

  async read(groupId: string, name: string, { fromEnd, neverCommits }: Habits = {}): Promise<Reader> {
    const { kafka, world } = this.#site
    const coordinator = kafka.coordinatorOf(0, groupId)
    const member = { groupId, memberId: world.env.uuid() }
    const joining = { memberEpoch: 0, rebalanceTimeoutMs: 300_000, subscribedTopicNames: [name], topicPartitions: [] }
    let { memberEpoch } = await kafka.call(coordinator, ConsumerGroupHeartbeat, 1, { ...member, ...joining })
    const committed = await kafka.call(coordinator, OffsetFetch, 7, { groupId, topics: [{ name, partitionIndexes }] })
    const offsets: number[] = []
    for (const { partitionIndex: partition, committedOffset } of committed.topics[0]!.partitions)
      offsets[partition] = committedOffset >= 0 ? committedOffset : await this.#bound(name, partition, fromEnd ? -1 : -2)

    const stopping = new AbortController()
    const poll = async (): Promise<boolean> => {
      ;({ memberEpoch } = await kafka.call(coordinator, ConsumerGroupHeartbeat, 1, { ...member, memberEpoch }))
      const fetched = await Promise.all(offsets.map((offset, partition) => this.#fetch(name, partition, offset)))
      // As kafkajs, it commits only in partitions from which it has read.
      const partitions = fetched.flatMap(({ next }, i) => (next === offsets[i] ? [] : [{ partitionIndex: i, committedOffset: next }]))
      for (const { partitionIndex, committedOffset } of partitions) offsets[partitionIndex] = committedOffset
      const commit = { ...member, generationIdOrMemberEpoch: memberEpoch, topics: [{ name, partitions }] }
      if (partitions.length > 0 && !neverCommits) await kafka.call(coordinator, OffsetCommit, 9, commit)
      return fetched.every(({ next, end }) => next >= end)
    }
    const reader = {
      hasCaughtUp: false,
      async stop() {
        stopping.abort()
        await polling
        await kafka.call(coordinator, ConsumerGroupHeartbeat, 1, { ...member, memberEpoch: -1 })
      },
    }
    const polling = (async () => {
      while (!stopping.signal.aborted) {
        const isAtEnd = await poll()
        reader.hasCaughtUp ||= isAtEnd
        await world.clock.sleep(isAtEnd ? POLL_MS : WORK_MS, stopping.signal)
      }
    })()
    return reader
  }

  async #fetch(topic: string, partition: number, fetchOffset: number): Promise<{ next: number; end: number }> {
    const { kafka } = this.#site
    const topics = [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }]
    const request = { maxWaitMs: 500, minBytes: 1, isolationLevel: 1, topics }
    const { responses } = await kafka.call(kafka.leaderOf({ topic, partition }), Fetch, 11, request)
    const { records, lastStableOffset: end } = responses[0]!.partitions[0]!
    const bytes = Buffer.concat([records ?? []].flat())
    let next = fetchOffset
    for (const { start } of iterateBatches(bytes)) next = lastOffset(bytes, start) + 1
    return { next, end }
  }

  async #bound(name: string, partition: number, timestamp: number): Promise<number> {
    const { kafka } = this.#site
    const request = { replicaId: -1, isolationLevel: 1, topics: [{ name, partitions: [{ partitionIndex: partition, timestamp }] }] }
    return (await kafka.call(kafka.leaderOf({ topic: name, partition }), ListOffsets, 5, request)).topics[0]!.partitions[0]!.offset
  }
}
