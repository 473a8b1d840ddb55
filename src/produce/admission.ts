/** Decides whether a partition takes a batch, before its records are checked. */
import { KafkaError } from '../../protocol/errors.ts'
import { CODEC_ZSTD, codecOf, isTransactional } from '../../protocol/records/batch.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { derivedClientAt } from '../security/derived-clients.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { isInternalTopic } from '../topics/topic-names.ts'
import { codeOf } from '../topics/topic-outcome.ts'
import { TOPIC_IDS_SINCE, attributesOf, oneBatch } from './call.ts'
import type { Call, Part } from './call.ts'
import { fail } from './errors.ts'
import { keepOrder, mayOvertake, refuseLaterRequests } from './order.ts'
import { admission } from './transactions.ts'

/** First version whose clients understand zstd (KIP-110). */
const ZSTD_SINCE = 7

/** Returns the batch of a part, or null if its topic, the version or the transaction do not allow it. The result then has the error. */
export function admittedBatch(part: Part, call: Call): Uint8Array | null {
  const { topic, log, records, result } = part
  const { apiVersion, clientId } = call.context
  if (topic === null || log === null) {
    keepOrder(part, records?.[0], call)
    const unknownId = topic === null && apiVersion >= TOPIC_IDS_SINCE
    return fail(result, unknownId ? KafkaError.UNKNOWN_TOPIC_ID : missingLogError(topic, result.index), null)
  }
  if (mayOvertake(topic, result.index, records?.[0], call.context, call.broker.env.clock)) {
    refuseLaterRequests(call.request, call.context)
    return fail(result, KafkaError.NOT_LEADER_OR_FOLLOWER, null)
  }
  if (isInternalTopic(topic.name) && clientId !== '__admin_client') {
    return fail(result, KafkaError.INVALID_TOPIC_EXCEPTION, `clients may not write to ${topic.name}`)
  }
  const { state } = call.broker.journal
  const obstacle = obstacleTo('produce', topic, state)
  const isOfQuery = obstacle?.condition === 'derived' && derivedClientAt(call.context.clientHost)?.topicId === topic.id
  if (obstacle !== null && !isOfQuery) return fail(result, codeOf(obstacle), obstacle.reason)
  const batch = oneBatch(records)
  if (batch === null) return fail(result, KafkaError.INVALID_RECORD, 'one record batch per partition is expected')
  const flags = attributesOf(batch)
  if (apiVersion < ZSTD_SINCE && codecOf(flags) === CODEC_ZSTD) {
    return fail(result, KafkaError.UNSUPPORTED_COMPRESSION_TYPE, 'zstd needs Produce version 7 or later')
  }
  if (!isTransactional(flags)) return batch
  const toTransaction = obstacleTo('transact', topic, state)
  if (toTransaction !== null) return fail(result, codeOf(toTransaction), toTransaction.reason)
  const errorCode = admission(topic.name, result.index, log, batch, call)
  if (errorCode === KafkaError.NONE) return batch
  return fail(result, errorCode, 'the partition could not be made part of the transaction, or is not part of it')
}
