/**
 * OffsetCommit (key 8, versions 0–10): answers when the offsets are durable or buffered. Offsets of unknown topics are refused one by one.
 * The retention time of v2–v4 is honoured (Kafka does, too); v10 names topics by id (KIP-516). Offsets of v0, which Kafka kept
 * in ZooKeeper, are stored like all others. Left out: the commit timestamp of v1; offsets expire by the time of the broker.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetCommit } from '../../protocol/messages/08-offset-commit.ts'
import type { OffsetCommitRequest, OffsetCommitResponse } from '../../protocol/messages/08-offset-commit.ts'
import { ownerOf } from '../quotas/shares.ts'
import { parkCommit } from './common/parked-commits.ts'
import type { ApiHandler } from './common/services.ts'

/** From this version on, clients know GROUP_ID_NOT_FOUND (KIP-848). */
const NAMES_UNKNOWN_GROUP_SINCE = 9

export const offsetCommit: ApiHandler<OffsetCommitRequest, OffsetCommitResponse> = {
  api: OffsetCommit,
  versions: [0, 10],

  async handle(request, broker, context) {
    const { apiVersion, principal } = context
    const sinceMs = broker.env.clock.monotonic()
    parkCommit(request, broker, context)
    const topics = await broker.groups.offsets.commit({
      owner: ownerOf(principal),
      groupId: request.groupId,
      memberId: request.memberId,
      instanceId: request.groupInstanceId,
      generation: request.generationIdOrMemberEpoch,
      namesUnknownGroup: apiVersion >= NAMES_UNKNOWN_GROUP_SINCE,
      retentionMs: request.retentionTimeMs,
      topics: request.topics,
    })
    if (topics.every(({ partitions }) => partitions.every(({ errorCode }) => errorCode === KafkaError.NONE)))
      broker.waitingConsumers.committed(context, request, sinceMs)
    return { topics }
  },

  onError(request, errorCode) {
    const topics = request.topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    }))
    return { topics }
  },
}
