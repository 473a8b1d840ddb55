/**
 * For the first batch of a transaction in a partition, the transaction coordinator is asked (KIP-890). From v12 on, it adds the partition to
 * the transaction. For older versions, the batch is refused if the client has not added the partition.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ProduceRequest } from '../../protocol/messages/00-produce.ts'
import { baseSequence, isTransactional, producerEpoch, producerId } from '../../protocol/records/batch.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import { isInternalTopic } from '../topics/topic-names.ts'
import type { FirstBatches } from '../transactions/remote-admission.ts'
import type { Producer } from '../transactions/transaction.ts'
import { attributesOf, topicOf } from './call.ts'
import type { Call, ProduceServices } from './call.ts'

/** First versions of KIP-890: clients that can be told to abort, and clients that leave it to the broker to add partitions. */
const ABORTABLE_SINCE = 11
export const ADDS_SINCE = 12

/** Whether the batch of any partition is transactional. */
export function hasTransactionalBatch(request: ProduceRequest): boolean {
  return request.topicData.some(({ partitionData }) =>
    partitionData.some(({ records }) => records !== null && records.length > 0 && isTransactional(attributesOf(records[0]!))),
  )
}

/** Returns NONE if a batch may be written within its transaction, otherwise an error code that clients of that version know. */
export function admission(topic: string, partition: number, log: PartitionLog, batch: Uint8Array, call: Call): number {
  const { request, broker, context, admissions } = call
  const producer = { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
  if (log.openTransaction(producer.producerId, producer.producerEpoch) !== null) return KafkaError.NONE
  const adds = context.apiVersion >= ADDS_SINCE
  if (!adds && !broker.config['transaction.partition.verification.enable']) return KafkaError.NONE
  // The handler refuses requests with transactional batches and no id.
  if (request.transactionalId === null) return KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  if (admissions !== undefined) return known(admissions(log, producer), context.apiVersion)
  const { transactionalId } = request
  return known(broker.transactions.admit({ transactionalId, ...producer, topic, partition, adds }), context.apiVersion)
}

/**
 * Adds all new partitions of this request to the transaction with one record, if there are several. `admission` still asks for each one and
 * finds it already added.
 */
export function addTogether(first: FirstBatches, broker: ProduceServices): void {
  const added = new Map(Array.from(first.topics, ([name, logs]) => [name, new Set(Array.from(logs.keys(), log => log.partition))]))
  if (added.size > 1 || added.values().next().value!.size > 1) broker.transactions.admitAll(first.transactionalId, first, added)
}

/**
 * Returns the batches that are the first of their transaction in a partition and need the coordinator's consent; null if there are none.
 */
export function firstBatches({ request: { transactionalId, topicData }, broker, context }: Call): FirstBatches | null {
  const adds = context.apiVersion >= ADDS_SINCE
  if (transactionalId === null || (!adds && !broker.config['transaction.partition.verification.enable'])) return null
  const topics = new Map<string, Map<PartitionLog, number>>()
  let producer: Producer | null = null
  for (const topic of topicData) {
    const found = topicOf(topic, broker, context)
    if (found === null || isInternalTopic(found.name) || obstacleTo('transact', found, broker.journal.state) !== null) continue
    for (const { index, records } of topic.partitionData) {
      const batch = records?.[0]
      if (batch === undefined || !isTransactional(attributesOf(batch))) continue
      const log = broker.topics.partition(found.id, index)
      if (log === null || log.openTransaction(producerId(batch, 0), producerEpoch(batch, 0)) !== null) continue
      producer ??= { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
      topics.set(found.name, (topics.get(found.name) ?? new Map<PartitionLog, number>()).set(log, baseSequence(batch, 0)))
    }
  }
  return producer === null ? null : { transactionalId, ...producer, adds, topics }
}

/** Translates an error of the transaction coordinator into one that producers of that version know. */
function known(errorCode: number, apiVersion: number): number {
  switch (errorCode) {
    case KafkaError.COORDINATOR_LOAD_IN_PROGRESS:
    case KafkaError.COORDINATOR_NOT_AVAILABLE:
    case KafkaError.NOT_COORDINATOR:
      // Clients do not expect coordinator errors in a Produce response. They retry after NOT_ENOUGH_REPLICAS.
      return KafkaError.NOT_ENOUGH_REPLICAS
    case KafkaError.CONCURRENT_TRANSACTIONS:
      return apiVersion >= ADDS_SINCE ? errorCode : KafkaError.NOT_ENOUGH_REPLICAS
    case KafkaError.TRANSACTION_ABORTABLE:
      return apiVersion >= ABORTABLE_SINCE ? errorCode : KafkaError.INVALID_TXN_STATE
    case KafkaError.PRODUCER_FENCED:
      return KafkaError.INVALID_PRODUCER_EPOCH
    default:
      return errorCode
  }
}
