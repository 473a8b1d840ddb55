/**
 * OffsetFetch (key 9, versions 0–10): committed offsets of one group (up to v7) or of many (KIP-709). A group that does not exist has none,
 * which is no error; a partition without offset has -1. With `requireStable` (v7, KIP-447), partitions for which an open transaction has
 * offsets get UNSTABLE_OFFSET_COMMIT. v10 names topics by id (KIP-516). Member id and epoch (v9) matter to groups of the consumer protocol
 * only. For mirrors, the newest offsets of the source are copied first.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetFetch } from '../../protocol/messages/09-offset-fetch.ts'
import type { OffsetFetchRequest, OffsetFetchResponse } from '../../protocol/messages/09-offset-fetch.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import type { TopicId } from '../../storage/types.ts'
import { quirks } from '../server/client-quirks.ts'
import type { RequestContext } from '../server/handler.ts'
import { ownSoftware } from '../server/own-software.ts'
import { answerInSlices } from './common/in-slices.ts'
import type { ApiHandler } from './common/services.ts'

const MANY_GROUPS_SINCE = 8
/** Older versions have no field for an error of the group, so every partition gets it. */
const GROUP_ERROR_SINCE = 2
const UNSTABLE_SINCE = 7

export const offsetFetch: ApiHandler<OffsetFetchRequest, OffsetFetchResponse> = {
  api: OffsetFetch,
  versions: [0, 10],

  async handle(request, broker, context) {
    if (context.apiVersion >= MANY_GROUPS_SINCE) {
      const asked = new Set<string>()
      const isOwn = context.clientSoftware.name === ownSoftware
      const groups = await answerInSlices(request.groups, broker.env.clock, async group => {
        const { groupId, topics, memberId, memberEpoch } = group
        // Otherwise a small request that repeats a group could cause a response of any size.
        if (asked.has(groupId)) return { groupId, topics: [], errorCode: KafkaError.INVALID_REQUEST }
        asked.add(groupId)
        const copying = broker.links.copyOffsets(groupId, topics)
        if (copying !== null) await copying
        const reply = await broker.groups.offsets.fetch(groupId, topics, request.requireStable, { memberId, memberEpoch, isOwn })
        return { groupId, ...(reply.errorCode === KafkaError.NONE ? reply : failed(group, reply.errorCode, context)) }
      })
      return { groups }
    }
    const asked = request.topics?.map(({ name, partitionIndexes }) => ({ name, partitionIndexes, topicId: ZERO_UUID })) ?? null
    const copying = broker.links.copyOffsets(request.groupId, asked)
    if (copying !== null) await copying
    const { errorCode, topics } = await broker.groups.offsets.fetch(request.groupId, asked, request.requireStable)
    return errorCode === KafkaError.NONE ? { topics } : failed(request, errorCode, context)
  },

  onError(request, errorCode, context) {
    if (context.apiVersion < MANY_GROUPS_SINCE) return failed(request, errorCode, context)
    return { groups: request.groups.map(group => ({ groupId: group.groupId, ...failed(group, errorCode, context) })) }
  },
}

interface AskedTopic {
  readonly name: string
  readonly topicId?: TopicId
  readonly partitionIndexes: readonly number[]
}

/** Returns the result for a group that has an error. */
function failed(
  asked: { readonly topics: readonly AskedTopic[] | null },
  errorCode: number,
  context: RequestContext,
): { readonly errorCode: number; readonly topics: NonNullable<OffsetFetchResponse['topics']> } {
  const ofPartitions = partitionError(errorCode, context)
  if (ofPartitions === null) return { errorCode, topics: [] }
  const topics = (asked.topics ?? []).map(({ partitionIndexes, ...topic }) => ({
    ...topic,
    partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, committedOffset: -1, metadata: '', errorCode: ofPartitions })),
  }))
  return { errorCode, topics }
}

/**
 * Returns the error to report for each partition of a failed group, or null if the partitions are not listed. After the two errors below,
 * librdkafka looks up the coordinator again, but repeats the request only if a partition has UNSTABLE_OFFSET_COMMIT. Otherwise it reads
 * nothing until the next rebalance.
 */
function partitionError(errorCode: number, context: RequestContext): number | null {
  const { apiVersion } = context
  if (apiVersion < GROUP_ERROR_SINCE) return errorCode
  const isElsewhere = errorCode === KafkaError.NOT_COORDINATOR || errorCode === KafkaError.COORDINATOR_NOT_AVAILABLE
  return isElsewhere && apiVersion >= UNSTABLE_SINCE && quirks.abandonsOffsetFetch(context) ? KafkaError.UNSTABLE_OFFSET_COMMIT : null
}
