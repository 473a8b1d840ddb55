// DescribeProducers (61), v0 (KIP-664).
// Returns the idempotent producers that a partition remembers. The last timestamp is the broker's time of the last batch. The coordinator
// epoch is that of the last transaction marker since the broker started, or -1. A partition that is named twice is described once.
import { KafkaError } from '../../protocol/errors.ts'
import { DescribeProducers } from '../../protocol/messages/61-describe-producers.ts'
import type { DescribeProducersRequest, DescribeProducersResponse } from '../../protocol/messages/61-describe-producers.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { topicNameProblem } from '../topics/topic-names.ts'
import { errorText } from '../../protocol/error-text.ts'
import { answerPartitions, namedPartitions } from './common/named-partitions.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type PartitionResult = DescribeProducersResponse['topics'][number]['partitions'][number]

/** Most producers in one response. Each takes about 40 bytes. */
const PRODUCERS_MAX = 250_000
const TOO_MANY = 'The answer to this request would have too many producers: ask for fewer partitions at once.'

export const describeProducers: ApiHandler<DescribeProducersRequest, DescribeProducersResponse> = {
  api: DescribeProducers,
  versions: [0, 0],

  async handle(request, broker) {
    const named = await namedPartitions(
      request.topics.map(({ name, partitionIndexes }) => [name, partitionIndexes]),
      partition => partition,
      broker,
    )
    let left = PRODUCERS_MAX
    const topics = await answerPartitions(
      named,
      broker,
      (name, partitionIndex) => {
        const result = describe(name, partitionIndex, broker)
        left -= result.activeProducers.length
        return left < 0 ? refused(partitionIndex, KafkaError.POLICY_VIOLATION, TOO_MANY) : result
      },
      (name, partitions) => ({ name, partitions }),
    )
    return { topics }
  },

  onError: ({ topics }, errorCode) => ({
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map(partitionIndex => refused(partitionIndex, errorCode, null)),
    })),
  }),
}

function describe(name: string, partitionIndex: number, { topics, engine }: Broker): PartitionResult {
  const badName = topicNameProblem(name)
  if (badName !== null) return refused(partitionIndex, KafkaError.INVALID_TOPIC_EXCEPTION, errorText(badName))
  const topic = topics.byName(name)
  const log = topic === null ? null : engine.partition(topic.id, partitionIndex)
  if (log === null) return refused(partitionIndex, missingLogError(topic, partitionIndex), null)
  if (engine.isFenced) return refused(partitionIndex, KafkaError.NOT_LEADER_OR_FOLLOWER, null)
  return {
    partitionIndex,
    activeProducers: log
      .activeProducers()
      .map(({ producerId, producerEpoch, lastSequence, lastSeenMs, coordinatorEpoch, transactionStart }) => ({
        producerId,
        producerEpoch,
        lastSequence,
        lastTimestamp: lastSeenMs,
        coordinatorEpoch,
        currentTxnStartOffset: transactionStart ?? -1,
      })),
  }
}

function refused(partitionIndex: number, errorCode: number, errorMessage: string | null): PartitionResult {
  return { partitionIndex, errorCode, errorMessage, activeProducers: [] }
}
