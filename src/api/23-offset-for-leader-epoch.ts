// OffsetForLeaderEpoch (23), v0–4 (KIP-320).
// Returns the end offset of the largest epoch that is not above the requested one, or -1/-1 if it is unknown. With it, a consumer detects
// that a log is no longer the one that it read.
import { KafkaError } from '../../protocol/errors.ts'
import { OffsetForLeaderEpoch } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import type { OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from '../../protocol/messages/23-offset-for-leader-epoch.ts'
import { isAttached } from '../../storage/journal/locations.ts'
import { epochProblem } from '../fetch/partition-fetch.ts'
import { toldEnds } from '../fetch/told-ends.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { answerGroupsInSlices } from './common/in-slices.ts'
import type { ApiHandler } from './common/services.ts'

type PartitionResult = OffsetForLeaderEpochResponse['topics'][number]['partitions'][number]

export const offsetForLeaderEpoch: ApiHandler<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse> = {
  api: OffsetForLeaderEpoch,
  versions: [0, 4],

  async handle({ topics }, broker) {
    const results = await answerGroupsInSlices(
      topics,
      ({ partitions }) => partitions,
      broker.env.clock,
      (asked, { topic: name }): PartitionResult | Promise<PartitionResult> => {
        const { partition } = asked
        const topic = broker.topics.byName(name)
        const log = topic === null ? null : broker.topics.partition(topic.id, partition)
        if (log === null) return { partition, errorCode: missingLogError(topic, partition) }
        const errorCode = epochProblem(log, asked.currentLeaderEpoch)
        if (errorCode !== 0) return { partition, errorCode }
        const answer = (isCurrent: boolean): PartitionResult => {
          if (!isCurrent) return { partition, errorCode: KafkaError.LEADER_NOT_AVAILABLE }
          const end = asked.leaderEpoch === -1 ? null : log.endOffsetForEpoch(asked.leaderEpoch)
          if (end === null) return { partition }
          const told = end.leaderEpoch === log.leaderEpoch ? toldEnds(log).highWatermark : 0
          return { partition, leaderEpoch: end.leaderEpoch, endOffset: Math.max(end.endOffset, told) }
        }
        // A replaced leader keeps giving offsets to the rows of an attached table until it notices. An end offset below those would look
        // like a truncation, so the table is refreshed first.
        return (isAttached(topic!) ? log.refresh?.()?.then(answer) : null) ?? answer(true)
      },
    )
    return { topics: topics.map(({ topic }, i) => ({ topic, partitions: results[i]! })) }
  },

  onError: (request, errorCode) => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  }),
}
