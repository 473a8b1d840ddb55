// DeleteRecords (21), v0–2 (KIP-107).
// Moves the start of a partition's log; -1 stands for the high watermark. The change is durable when the response is sent. Consumers no
// longer see the deleted records, and their rows leave the table soon after. Internal topics, mirrors and topics without the cleanup policy delete
// refuse the request.
import { KafkaError } from '../../protocol/errors.ts'
import { DeleteRecords } from '../../protocol/messages/21-delete-records.ts'
import type { DeleteRecordsRequest, DeleteRecordsResponse } from '../../protocol/messages/21-delete-records.ts'
import type { DeleteRecordsOutcome } from '../../storage/shard/delete-records.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { assertNever } from '../../storage/types.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { answerPartitions, namedPartitions } from './common/named-partitions.ts'
import type { NamedPartitions } from './common/named-partitions.ts'
import { inOrder } from './routing/routing.ts'
import type { ApiHandler, Broker } from './common/services.ts'
import { loggedRefusal } from './common/unexplained.ts'

type AskedPartition = DeleteRecordsRequest['topics'][number]['partitions'][number]
type PartitionResult = DeleteRecordsResponse['topics'][number]['partitions'][number]

const HIGH_WATERMARK = -1
const NO_LOW_WATERMARK = -1
/** In Kafka the timeout limits the wait for followers and not the write of the leader, so some clients send 0. */
const TIMEOUT_MIN_MS = 10_000

export const deleteRecords: ApiHandler<DeleteRecordsRequest, DeleteRecordsResponse> = {
  api: DeleteRecords,
  versions: [0, 2],

  handle(request, broker, context) {
    const naming = namedPartitions(
      request.topics.map(({ name, partitions }) => [name, partitions]),
      ({ partitionIndex }) => partitionIndex,
      broker,
    )
    return inOrder(context, naming, named => removeAll(named, request, broker))
  },

  onError: (request, errorCode) => ({
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, lowWatermark: NO_LOW_WATERMARK, errorCode })),
    })),
  }),
}

async function removeAll(
  named: NamedPartitions<AskedPartition>,
  request: DeleteRecordsRequest,
  broker: Broker,
): Promise<DeleteRecordsResponse> {
  const { promise: late, resolve } = Promise.withResolvers<'late'>()
  const timer = broker.env.clock.schedule(Math.max(TIMEOUT_MIN_MS, request.timeoutMs), () => resolve('late'))
  const topics = await answerPartitions(
    named,
    broker,
    async (name, { partitionIndex, offset }): Promise<PartitionResult> => {
      const outcome = await Promise.race([remove(broker, name, partitionIndex, offset), late])
      if (typeof outcome === 'object') return { partitionIndex, lowWatermark: outcome.logStartOffset }
      return { partitionIndex, lowWatermark: NO_LOW_WATERMARK, errorCode: outcome === 'late' ? KafkaError.REQUEST_TIMED_OUT : outcome }
    },
    (name, partitions) => ({ name, partitions }),
  ).finally(() => timer.cancel())
  return { topics }
}

/** Returns the new log start or an error code. */
async function remove(broker: Broker, name: string, partition: number, offset: number): Promise<number | { logStartOffset: number }> {
  const { topics, engine, journal } = broker
  const topic = topics.byName(name)
  if (topic === null || engine.partition(topic.id, partition) === null) return missingLogError(topic, partition)
  const obstacle = obstacleTo('deleteRecords', topic, journal.state)
  if (obstacle !== null) return loggedRefusal(broker, DeleteRecords.name, topic, obstacle)
  if (engine.shardOf(topic.id, partition)?.config.retention === undefined) return KafkaError.POLICY_VIOLATION
  const outcome: DeleteRecordsOutcome = await engine.deleteRecords(topic.id, partition, offset === HIGH_WATERMARK ? null : offset)
  switch (outcome.kind) {
    case 'deleted':
      return outcome
    case 'outOfRange':
      return KafkaError.OFFSET_OUT_OF_RANGE
    case 'notLeader':
      return KafkaError.NOT_LEADER_OR_FOLLOWER
    default:
      return assertNever(outcome)
  }
}
