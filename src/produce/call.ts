/** A Produce request while it is handled, with one part for each of its partitions. */
import type { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts'
import { BATCH_HEADER_SIZE, attributes } from '../../protocol/records/batch.ts'
import { isMessageSet } from '../../protocol/records/message-set.ts'
import type { StorageEngine } from '../../storage/engine/engine.ts'
import type { Env } from '../../storage/env.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { TurnAllowance } from '../../storage/tasks/time-slices.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { Config } from '../config/settings.ts'
import type { WaitingClients } from '../cost/waiting-clients.ts'
import type { Links } from '../link/links.ts'
import type { Metrics } from '../metrics/metrics.ts'
import type { RequestContext } from '../server/handler.ts'
import type { Topics } from '../topics/topics.ts'
import type { TransactionCoordinator } from '../transactions/coordinator.ts'
import type { AdmissionAccess, Admissions } from '../transactions/remote-admission.ts'

type Topic = ProduceRequest['topicData'][number]
type TopicResult = ProduceResponse['responses'][number]
export type PartitionResult = TopicResult['partitionResponses'][number]
/** Null for acks=0. */
export type Answer = ProduceResponse | null | Promise<ProduceResponse | null>

export const TOPIC_IDS_SINCE = 13

/** The services of the broker that Produce uses. */
export interface ProduceServices extends AdmissionAccess {
  readonly config: Config
  readonly env: Env
  readonly metrics: Metrics
  readonly engine: StorageEngine
  readonly journal: Journal
  readonly topics: Topics
  readonly links: Links
  readonly leaders: Leaders
  readonly transactions: TransactionCoordinator
  readonly decompression: TurnAllowance
  readonly waitingClients: WaitingClients
  readonly wasSaturated: () => boolean
}

export interface Call {
  readonly request: ProduceRequest
  readonly broker: ProduceServices
  readonly context: RequestContext
  /** The transaction coordinator's answer, if the request had to wait for it. */
  readonly admissions?: Admissions
}

/** The batch of one partition on its way into the log. */
export interface Part {
  /** Null if the topic does not exist. */
  readonly topic: TopicRecord | null
  readonly log: PartitionLog | null
  records: readonly Uint8Array[] | null
  /** Whether the broker built `records`, so that they do not lie in the request's buffer. */
  isConverted: boolean
  /** Whether its values have passed the validation of the topic. */
  isValidated: boolean
  /** Its entry in the response. */
  readonly result: PartitionResult
  /** Offset of the last record of the batch once it is appended, otherwise -1. */
  lastOffset: number
  /**
   * The batch, if it has the sequence numbers of a stored one but may have other records: kafkajs reuses the numbers after a request that
   * got no response (`reused-sequence.ts`).
   */
  doubtful: Uint8Array | null
  /** Set if the batch was forwarded to a mirror's source. Resolves to the source's throttle time once `result` has its answer. */
  forwarded: Promise<number> | null
}

/** Returns the results of a topic, still without outcomes, and adds a part for each to `parts`. */
export function resultsOf(topic: Topic, parts: Part[], broker: ProduceServices, context: RequestContext): TopicResult {
  const found = topicOf(topic, broker, context)
  return {
    name: topic.name,
    topicId: topic.topicId,
    partitionResponses: topic.partitionData.map(({ index, records }) => {
      const result: PartitionResult = { index, baseOffset: -1 }
      const led = found === null ? null : broker.topics.partition(found.id, index)
      // A front pipelines requests within one leader epoch. If the partition has left this broker and returned since the front routed this
      // request, an earlier request may have been refused, so this one is refused too.
      const log = led !== null && led.leaderEpoch > context.routedAtVersion ? null : led
      parts.push({
        topic: found,
        log,
        records,
        isConverted: false,
        isValidated: false,
        result,
        lastOffset: -1,
        doubtful: null,
        forwarded: null,
      })
      return result
    }),
  }
}

export function topicOf(topic: Topic, broker: ProduceServices, { apiVersion }: RequestContext): TopicRecord | null {
  return apiVersion >= TOPIC_IDS_SINCE ? broker.topics.byId(topic.topicId) : broker.topics.byName(topic.name)
}

export function oneBatch(records: readonly Uint8Array[] | null): Uint8Array | null {
  if (records === null || records.length === 0) return null
  return records.length === 1 ? records[0]! : Buffer.concat(records)
}

/** Attributes of a batch that is not validated yet; 0 if it is too short to have any, or a message set. */
export function attributesOf(batch: Uint8Array): number {
  return batch.length >= BATCH_HEADER_SIZE && !isMessageSet(batch) ? attributes(batch, 0) : 0
}
