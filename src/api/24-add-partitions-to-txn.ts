// AddPartitionsToTxn (24), v0–5.
// Adds partitions to a transaction, all or none: if one does not exist, the others get OPERATION_NOT_ATTEMPTED. Versions 4 and 5 are for
// brokers and have many transactions in one request; with `verifyOnly` they only ask whether the partitions were added (KIP-890). Clients
// may not add internal topics.
import { KafkaError } from '../../protocol/errors.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/24-add-partitions-to-txn.ts'
import type { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse } from '../../protocol/messages/24-add-partitions-to-txn.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { isInternalTopic } from '../topics/topic-names.ts'
import { EPOCH_BUMP_VERSION } from '../transactions/transaction.ts'
import type { Partitions } from '../transactions/transaction.ts'
import type { RequestContext } from '../server/handler.ts'
import { answerInSlices } from './common/in-slices.ts'
import type { ApiHandler, Broker } from './common/services.ts'
import { knownSince } from './common/producer-fenced.ts'
import { loggedRefusal } from './common/unexplained.ts'

type Asked = AddPartitionsToTxnRequest['transactions'][number]
type TopicResult = NonNullable<AddPartitionsToTxnResponse['resultsByTopicV3AndBelow']>[number]

const BATCHED_SINCE = 4
const FENCED_SINCE = 2

export const addPartitionsToTxn: ApiHandler<AddPartitionsToTxnRequest, AddPartitionsToTxnResponse> = {
  api: AddPartitionsToTxn,
  versions: [0, 5],

  async handle(request, broker, context) {
    if (context.apiVersion < BATCHED_SINCE) {
      return { resultsByTransaction: [], resultsByTopicV3AndBelow: await one(onlyOf(request), broker, context) }
    }
    const resultsByTransaction = await answerInSlices(request.transactions, broker.env.clock, async asked => ({
      transactionalId: asked.transactionalId,
      topicResults: await one(asked, broker, context),
    }))
    return { resultsByTransaction, resultsByTopicV3AndBelow: [] }
  },

  onError(request, errorCode, { apiVersion }) {
    if (apiVersion >= BATCHED_SINCE) return { errorCode, resultsByTransaction: [], resultsByTopicV3AndBelow: [] }
    return { resultsByTransaction: [], resultsByTopicV3AndBelow: results(onlyOf(request), () => errorCode) }
  },
}

async function one(asked: Asked, broker: Broker, { apiVersion }: RequestContext): Promise<readonly TopicResult[]> {
  const fromClient = apiVersion < BATCHED_SINCE
  const problems = asked.topics.map(({ name }) => problemsOf(broker, name, fromClient))
  if (asked.topics.some(({ partitions }, at) => partitions.some(partition => problems[at]!(partition) !== KafkaError.NONE))) {
    return results(asked, (at, partition) => problems[at]!(partition) || KafkaError.OPERATION_NOT_ATTEMPTED)
  }
  if (asked.verifyOnly) {
    return Promise.all(
      asked.topics.map(async ({ name, partitions }) => {
        const errorCodes = await broker.transactions.verify(asked.transactionalId, asked, name, partitions)
        return {
          name,
          resultsByPartition: partitions.map((partitionIndex, i) => ({
            partitionIndex,
            partitionErrorCode: errorCodes[i] ?? KafkaError.NONE,
          })),
        }
      }),
    )
  }
  const clientVersion = fromClient ? 0 : EPOCH_BUMP_VERSION
  const errorCode = await broker.transactions.addPartitions(asked.transactionalId, asked, partitionsOf(asked), clientVersion)
  return results(asked, () => knownSince(FENCED_SINCE, apiVersion, errorCode))
}

/** Looks up the topic once. Returns a function from a partition index to its error code. */
function problemsOf(broker: Broker, topic: string, fromClient: boolean): (partition: number) => number {
  const found = broker.topics.byName(topic)
  const isForbidden = fromClient && isInternalTopic(topic)
  const obstacle = isForbidden ? null : found && obstacleTo('transact', found, broker.journal.state)
  const refusal = obstacle === null ? null : loggedRefusal(broker, AddPartitionsToTxn.name, found!, obstacle)
  const count = found?.partitions ?? 0
  return partition => {
    if (isForbidden) return KafkaError.TOPIC_AUTHORIZATION_FAILED
    return refusal ?? (partition >= 0 && partition < count ? KafkaError.NONE : KafkaError.UNKNOWN_TOPIC_OR_PARTITION)
  }
}

function onlyOf(request: AddPartitionsToTxnRequest): Asked {
  return {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics,
  }
}

function partitionsOf({ topics }: Asked): Partitions {
  const all = new Map<string, Set<number>>()
  for (const { name, partitions } of topics) {
    const known = all.getOrInsertComputed(name, () => new Set())
    for (const partition of partitions) known.add(partition)
  }
  return all
}

function results({ topics }: Asked, errorOf: (topicAt: number, partition: number) => number): readonly TopicResult[] {
  return topics.map(({ name, partitions }, at) => ({
    name,
    resultsByPartition: partitions.map(partitionIndex => ({ partitionIndex, partitionErrorCode: errorOf(at, partitionIndex) })),
  }))
}
