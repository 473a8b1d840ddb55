/** The errors of Produce responses. */
import { KafkaError } from '../../protocol/errors.ts'
import type { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { AppendOutcome, DurableOutcome } from '../../storage/partition/types.ts'
import { assertNever } from '../../storage/types.ts'
import type { RequestContext } from '../server/handler.ts'
import type { PartitionResult } from './call.ts'

/** Turns the result into an error. Returns null, so that callers can return it as their own result. */
export function fail(result: PartitionResult, errorCode: number, message: string | null): null {
  result.errorCode = errorCode
  result.baseOffset = -1
  result.logAppendTimeMs = -1
  result.logStartOffset = -1
  result.errorMessage = message
  return null
}

export function allFailed(
  request: ProduceRequest,
  errorCode: number,
  context: RequestContext,
  message: string | null,
): ProduceResponse | null {
  if (request.acks === 0) {
    context.closeConnection()
    return null
  }
  return {
    responses: request.topicData.map(topic => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1, errorMessage: message })),
    })),
  }
}

export function errorOf(outcome: AppendOutcome): number {
  switch (outcome.kind) {
    case 'appended':
    case 'duplicate':
      return KafkaError.NONE
    case 'outOfOrderSequence':
      return KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER
    case 'staleProducerEpoch':
      return KafkaError.INVALID_PRODUCER_EPOCH
    case 'invalidTransactionState':
      return KafkaError.INVALID_TXN_STATE
    case 'corrupt':
      return KafkaError.CORRUPT_MESSAGE
    case 'invalidRecord':
      return KafkaError.INVALID_RECORD
    case 'invalidTimestamp':
      return KafkaError.INVALID_TIMESTAMP
    case 'tooLarge':
      return KafkaError.MESSAGE_TOO_LARGE
    case 'unsupportedCodec':
      return KafkaError.UNSUPPORTED_COMPRESSION_TYPE
    case 'notLeader':
      return KafkaError.NOT_LEADER_OR_FOLLOWER
    case 'readOnly':
      return KafkaError.KAFKA_STORAGE_ERROR
    case 'deleted':
      return KafkaError.UNKNOWN_TOPIC_OR_PARTITION
    default:
      return assertNever(outcome)
  }
}

export function durableError(outcome: Exclude<DurableOutcome, 'durable'>): number {
  switch (outcome) {
    case 'notLeader':
      return KafkaError.NOT_LEADER_OR_FOLLOWER
    case 'deleted':
      return KafkaError.UNKNOWN_TOPIC_OR_PARTITION
    default:
      return assertNever(outcome)
  }
}

/**
 * Refuses a request without topics. kafkajs sends one if it has confused two nodes, and reports success unless a partition has an error.
 * NOT_LEADER_OR_FOLLOWER makes it refresh its metadata and repeat the call.
 */
export function refuseEmpty(request: ProduceRequest, context: RequestContext): ProduceResponse | null {
  const topicData = [{ name: '', topicId: ZERO_UUID, partitionData: [{ index: 0, records: null }] }]
  return allFailed({ ...request, topicData }, KafkaError.NOT_LEADER_OR_FOLLOWER, context, null)
}
