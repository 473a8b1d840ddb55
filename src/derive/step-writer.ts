/**
 * The transactional producer of a derived topic. A *step* processes some source records, and is written as one transaction (KIP-890): the
 * rows of the query, the list of records that have failed, and the offsets reached in the sources.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import { EndTxn } from '../../protocol/messages/26-end-txn.ts'
import { TxnOffsetCommit } from '../../protocol/messages/28-txn-offset-commit.ts'
import { CREATE_TIME, codecOf, makeAttributes, readBatchHeader, writeBatchHeader } from '../../protocol/records/batch.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { TopicId } from '../../storage/types.ts'
import { TRANSIENT, TIMEOUT_MS, ask, check } from '../calls/calls.ts'
import type { Asking } from '../calls/calls.ts'
import { metadataOf } from './progress.ts'
import type { Position } from './progress.ts'
import { derivedIdOf } from '../security/derived-clients.ts'

export interface StepWrites {
  /** The batches of each partition are in order. */
  readonly batches: { readonly topic: TopicRecord; readonly partition: number; readonly batch: Uint8Array }[]
  readonly offsets: { readonly source: TopicRecord; readonly partition: number; readonly position: Position }[]
}

interface Producer {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

const TRANSACTION_MS = 60_000
const UNTIL_ENDED: ReadonlySet<number> = new Set([...TRANSIENT, KafkaError.CONCURRENT_TRANSACTIONS])

export class StepWriter {
  readonly #context: Asking
  #producer: Producer

  private constructor(context: Asking, producer: Producer) {
    this.#context = context
    this.#producer = producer
  }

  /** Creates a writer. This fences the topic's previous writer and ends its open transaction. Throws ApiError. */
  static async open(context: Asking, topicId: TopicId, timeoutMsMax: number): Promise<StepWriter> {
    const transactionalId = derivedIdOf(topicId)
    const request = { transactionalId, transactionTimeoutMs: Math.min(TRANSACTION_MS, timeoutMsMax), producerId: -1, producerEpoch: -1 }
    const answer = await ask(context, InitProducerId, 5, request, UNTIL_ENDED)
    check(answer, 'its transactions')
    return new StepWriter(context, { transactionalId, producerId: answer.producerId, producerEpoch: answer.producerEpoch })
  }

  /** Writes and commits a step. Throws ApiError; the step may then still have been committed, which only a new writer can find out. */
  async commit({ batches, offsets }: StepWrites): Promise<void> {
    const outcomes = await Promise.allSettled([this.#produce(batches), this.#commitOffsets(offsets)])
    const failed = outcomes.find(outcome => outcome.status === 'rejected')
    // Commits, or aborts if a write has failed. If the abort fails too, the next writer or the transaction timeout aborts the transaction.
    const ended = await ask(this.#context, EndTxn, 5, { ...this.#producer, committed: failed === undefined }, UNTIL_ENDED)
    if (failed !== undefined) throw failed.reason
    check(ended, 'its transaction')
    this.#producer = { ...this.#producer, producerId: ended.producerId, producerEpoch: ended.producerEpoch }
  }

  /** A request takes one batch of each partition. Each transaction has its own epoch, so sequences begin with 0. */
  async #produce(batches: StepWrites['batches']): Promise<void> {
    const { transactionalId, ...producer } = this.#producer
    const queues = [...Map.groupBy(batches, ({ topic, partition }) => `${topic.id} ${partition}`).values()]
    for (const queue of queues) {
      let baseSequence = 0
      for (const { batch } of queue) {
        const header = readBatchHeader(batch, 0)
        const attributes = makeAttributes(codecOf(header.attributes), CREATE_TIME, true, false)
        writeBatchHeader(batch, 0, batch.length, { ...header, ...producer, attributes, baseSequence })
        baseSequence += header.recordCount
      }
    }
    for (let round = 0; queues.some(queue => round < queue.length); round++) {
      const byTopic = Map.groupBy(
        queues.flatMap(queue => queue[round] ?? []),
        ({ topic }) => topic.id,
      )
      const topicData = Array.from(byTopic, ([topicId, all]) => ({
        topicId,
        partitionData: all.map(({ partition, batch }) => ({ index: partition, records: [batch] })),
      }))
      const { responses } = await ask(
        this.#context,
        Produce,
        13,
        { transactionalId, acks: -1, timeoutMs: TIMEOUT_MS, topicData },
        UNTIL_ENDED,
      )
      for (const { topicId, partitionResponses } of responses)
        for (const result of partitionResponses) check(result, `topic ${byTopic.get(topicId)![0]!.topic.name}`)
    }
  }

  async #commitOffsets(offsets: StepWrites['offsets']): Promise<void> {
    const topics = Array.from(
      Map.groupBy(offsets, ({ source }) => source),
      ([source, all]) => ({
        topicId: source.id,
        partitions: all.map(({ partition, position }) => ({
          partitionIndex: partition,
          committedOffset: position.offset,
          committedMetadata: metadataOf(source.id, position),
        })),
      }),
    )
    const request = { ...this.#producer, groupId: this.#producer.transactionalId, topics }
    for (const { partitions } of (await ask(this.#context, TxnOffsetCommit, 6, request, UNTIL_ENDED)).topics)
      for (const result of partitions) check(result, 'the offsets of its sources')
  }
}
