/** A Kafka client for one cluster. It repeats requests after the errors that real clients repeat. */
import { errorName } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ListOffsets } from '../../protocol/messages/02-list-offsets.ts'
import { Metadata } from '../../protocol/messages/03-metadata.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/24-add-partitions-to-txn.ts'
import { AddOffsetsToTxn } from '../../protocol/messages/25-add-offsets-to-txn.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { TxnOffsetCommit } from '../../protocol/messages/28-txn-offset-commit.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/45-alter-partition-reassignments.ts'
import { attributes, baseOffset, isControl, iterateBatches, lastOffset, producerId } from '../../protocol/records/batch.ts'
import { encodeBatch } from '../../protocol/records/encoder.ts'
import type { RecordToEncode } from '../../protocol/records/encoder.ts'
import { recordsOf } from '../../protocol/records/record.ts'
import type { DecodedRecord } from '../../protocol/records/record.ts'
import { Connection, unanswered } from '../../src/client/connection.ts'
import { compileFirstError } from '../../src/server/response-errors.ts'
import type { Clock } from '../../storage/env.ts'
import type { Callable } from '../simulation/wide/network.ts'

/** A final error of Kafka. */
export class Refused extends Error {}

export interface Place {
  readonly topic: string
  readonly partition: number
}

export interface Producer {
  readonly transactionalId: string | null
  readonly producerId: number
  readonly producerEpoch: number
}

/** Resolves to the port of the broker that gets a request, or to undefined. */
type Route = () => Promise<number | undefined>

const GROUP = 'readers'
/** Longer than any pause of a broker, so that a request which was given up does not take effect later. */
const REQUEST_MS = 90_000
export const GIVE_UP_MS = 300_000
const RETRIABLE = new Set([
  'no response',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'LEADER_NOT_AVAILABLE',
  'NOT_LEADER_OR_FOLLOWER',
  'OFFSET_NOT_AVAILABLE',
  'REQUEST_TIMED_OUT',
  'KAFKA_STORAGE_ERROR',
  'NOT_ENOUGH_REPLICAS',
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'CONCURRENT_TRANSACTIONS',
  'UNSTABLE_OFFSET_COMMIT',
])
const firstErrors = new Map<unknown, ReturnType<typeof compileFirstError>>()

export class Kafka {
  /** Producers give up on these topics, which are deleted. */
  readonly abandoned = new Set<string>()
  readonly #clock: Clock
  readonly anyBroker: Route
  readonly #idle = new Map<number, Connection[]>()

  constructor(clock: Clock, anyPort: () => number | undefined) {
    this.#clock = clock
    this.anyBroker = async () => anyPort()
  }

  async producer(transactionalId: string | null): Promise<Producer> {
    const route = transactionalId === null ? this.anyBroker : this.coordinatorOf(1, transactionalId)
    const ids = await this.call(route, InitProducerId, 4, { transactionalId, transactionTimeoutMs: 900_000 })
    return { transactionalId, producerId: ids.producerId, producerEpoch: ids.producerEpoch }
  }

  /** Sends the only batch of the producer for this partition, and returns its first offset. */
  async produce({ transactionalId, ...ids }: Producer, place: Place, records: readonly RecordToEncode[]): Promise<number> {
    const { topic: name, partition } = place
    const unlessAbandoned =
      (route: Route): Route =>
      () =>
        this.abandoned.has(name) ? Promise.reject(new Refused(`${name} is deleted`)) : route()
    if (transactionalId !== null)
      await this.call(unlessAbandoned(this.coordinatorOf(1, transactionalId)), AddPartitionsToTxn, 3, {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: ids.producerId,
        v3AndBelowProducerEpoch: ids.producerEpoch,
        v3AndBelowTopics: [{ name, partitions: [partition] }],
      })
    const batch = encodeBatch({ ...ids, baseOffset: 0, baseSequence: 0, records, transactional: transactionalId !== null })
    const topicData = [{ name, partitionData: [{ index: partition, records: [batch] }] }]
    const { responses } = await this.call(unlessAbandoned(this.leaderOf(place)), Produce, 11, {
      transactionalId,
      acks: -1,
      timeoutMs: 30_000,
      topicData,
    })
    return responses[0]!.partitionResponses[0]!.baseOffset
  }

  /** An abort may find that the transaction has not begun. */
  async end(producer: Producer, committed: boolean): Promise<void> {
    const transactionalId = producer.transactionalId!
    const request = { ...producer, transactionalId, committed }
    await this.call(this.coordinatorOf(1, transactionalId), EndTxn, 3, request, committed ? 'NONE' : 'INVALID_TXN_STATE')
  }

  /** Commits an offset of the group, in the transaction of the producer if it has one. */
  async commit(producer: Producer, { topic: name, partition }: Place, committedOffset: number): Promise<void> {
    const topics = [{ name, partitions: [{ partitionIndex: partition, committedOffset, committedMetadata: '' }] }]
    const { transactionalId } = producer
    if (transactionalId === null) return void (await this.call(this.coordinatorOf(0, GROUP), OffsetCommit, 7, { groupId: GROUP, topics }))
    const request = { ...producer, transactionalId, groupId: GROUP }
    await this.call(this.coordinatorOf(1, transactionalId), AddOffsetsToTxn, 3, request)
    await this.call(this.coordinatorOf(0, GROUP), TxnOffsetCommit, 3, { ...request, topics })
  }

  async committed(name: string, partitions: number): Promise<number[]> {
    const request = { groupId: GROUP, topics: [{ name, partitionIndexes: [...Array(partitions).keys()] }], requireStable: true }
    const { topics } = await this.call(this.coordinatorOf(0, GROUP), OffsetFetch, 7, request)
    return topics[0]!.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map(({ committedOffset }) => committedOffset)
  }

  /** Reads a whole partition with `read_committed`. `start` is the log start afterwards. */
  async consume(place: Place): Promise<{ start: number; records: DecodedRecord[] }> {
    const end = await this.#offset(place, -1)
    const records: DecodedRecord[] = []
    const untilMs = this.#clock.monotonic() + GIVE_UP_MS
    for (let next = await this.#offset(place, -2); next < end;) {
      if (this.#clock.monotonic() > untilMs) throw new Error(`a consumer of ${JSON.stringify(place)} stays at ${next} of ${end}`)
      const partitions = [{ partition: place.partition, fetchOffset: next, partitionMaxBytes: 1 << 20 }]
      const request = { maxWaitMs: 500, minBytes: 1, isolationLevel: 1, topics: [{ topic: place.topic, partitions }] }
      const { responses } = await this.call(this.leaderOf(place), Fetch, 11, request, 'OFFSET_OUT_OF_RANGE')
      const fetched = responses[0]!.partitions[0]!
      if (fetched.errorCode !== 0) next = Math.max(next, await this.#offset(place, -2))
      const bytes = Buffer.concat([fetched.records ?? []].flat())
      const aborted = new Set(fetched.abortedTransactions)
      for (const { start } of iterateBatches(bytes)) {
        const begun = [...aborted].filter(one => one.producerId === producerId(bytes, start) && one.firstOffset <= baseOffset(bytes, start))
        // A marker ends the transaction, and the producer may commit its next one.
        if (isControl(attributes(bytes, start))) for (const one of begun) aborted.delete(one)
        else if (begun.length === 0) records.push(...recordsOf(bytes, start).filter(({ offset }) => offset >= next))
        next = Math.max(next, lastOffset(bytes, start) + 1)
      }
    }
    return { start: await this.#offset(place, -2), records }
  }

  /** Assigns all partitions of a topic to a broker. */
  async assign(name: string, partitions: number, nodeId: number): Promise<void> {
    const plan = Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, replicas: [nodeId] }))
    await this.call(this.anyBroker, AlterPartitionReassignments, 0, { topics: [{ name, partitions: plan }] })
  }

  close(): void {
    for (const connection of [...this.#idle.values()].flat()) connection.close('the run has ended')
  }

  async #offset(place: Place, timestamp: number): Promise<number> {
    const topics = [{ name: place.topic, partitions: [{ partitionIndex: place.partition, timestamp }] }]
    const response = await this.call(this.leaderOf(place), ListOffsets, 5, { replicaId: -1, isolationLevel: 0, topics })
    return response.topics[0]!.partitions[0]!.offset
  }

  leaderOf({ topic: name, partition }: Place): Route {
    return async () => {
      const metadata = await this.#send(await this.anyBroker(), Metadata, 9, { topics: [{ name }], allowAutoTopicCreation: false })
      const leader = metadata?.topics[0]!.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId
      return metadata?.brokers.find(({ nodeId }) => nodeId === leader)?.port
    }
  }

  coordinatorOf(keyType: number, key: string): Route {
    return async () => {
      const found = await this.#send(await this.anyBroker(), FindCoordinator, 3, { key, keyType })
      return found?.errorCode === 0 ? found.port : undefined
    }
  }

  async call<In, Out>(route: Route, api: Callable<In, Out>, version: number, request: NoInfer<In>, expected = 'NONE'): Promise<Out> {
    const untilMs = this.#clock.monotonic() + GIVE_UP_MS
    if (!firstErrors.has(api)) firstErrors.set(api, compileFirstError(api.response))
    for (let backOffMs = 50; ; backOffMs = Math.min(2 * backOffMs, 2000)) {
      const response = await this.#send(await route(), api, version, request)
      const error = response === null ? 'no response' : errorName(firstErrors.get(api)!(response))
      if (error === 'NONE' || error === expected) return response!
      if (!RETRIABLE.has(error)) throw new Refused(`${api.name} gets ${error}`)
      if (this.#clock.monotonic() > untilMs) throw new Error(`${api.name} still gets ${error}: ${JSON.stringify(request).slice(0, 200)}`)
      await this.#clock.sleep(backOffMs)
    }
  }

  async #send<In, Out>(port: number | undefined, api: Callable<In, Out>, version: number, request: NoInfer<In>): Promise<Out | null> {
    if (port === undefined) return null
    const options = { tls: null, clientId: 'model', connectMs: REQUEST_MS, responseBytesMax: 1 << 26, clock: this.#clock }
    const connection = this.#idle.get(port)?.pop() ?? new Connection({ ...options, addresses: [{ host: '127.0.0.1', port }] })
    const response = await connection.send(api, version, request, REQUEST_MS).catch(unanswered)
    if (response !== null) this.#idle.set(port, [...(this.#idle.get(port) ?? []), connection])
    return response
  }
}
