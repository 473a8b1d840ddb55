/**
 * What the requests of each API need before they are handled: a fresh read of the journal, or certain topics. `routing.ts` makes a request
 * wait for these. An API that is listed neither here nor in `coordinated.ts` (requests for coordinators) needs the newest journal.
 */
import type { ProduceRequest } from '../../../protocol/messages/00-produce.ts'
import type { FetchRequest } from '../../../protocol/messages/01-fetch.ts'
import type { ListOffsetsRequest } from '../../../protocol/messages/02-list-offsets.ts'
import type { MetadataRequest } from '../../../protocol/messages/03-metadata.ts'
import type { OffsetCommitRequest } from '../../../protocol/messages/08-offset-commit.ts'
import type { SaslHandshakeRequest } from '../../../protocol/messages/17-sasl-handshake.ts'
import type { CreateTopicsResponse } from '../../../protocol/messages/19-create-topics.ts'
import type { DeleteRecordsRequest } from '../../../protocol/messages/21-delete-records.ts'
import type { OffsetForLeaderEpochRequest } from '../../../protocol/messages/23-offset-for-leader-epoch.ts'
import type { AddPartitionsToTxnRequest } from '../../../protocol/messages/24-add-partitions-to-txn.ts'
import type { WriteTxnMarkersRequest } from '../../../protocol/messages/27-write-txn-markers.ts'
import type { DescribeConfigsRequest } from '../../../protocol/messages/32-describe-configs.ts'
import type { DescribeProducersRequest } from '../../../protocol/messages/61-describe-producers.ts'
import type { DescribeTopicPartitionsRequest } from '../../../protocol/messages/75-describe-topic-partitions.ts'
import type { ShareFetchRequest } from '../../../protocol/messages/78-share-fetch.ts'
import { ZERO_UUID } from '../../../protocol/schema/field.ts'
import type { TopicId } from '../../../storage/types.ts'
import { JOURNAL_LEASE_MS } from '../../cluster/journal-lease.ts'
import type { RequestContext } from '../../server/handler.ts'
import { TOPIC } from '../common/config-resource.ts'
import { coordinatedApis } from './coordinated.ts'
import { withFetchHints, withProduceHints, withShareHints } from './leader-hints.ts'
import type { Broker } from '../common/services.ts'

/** How a request uses a topic. With `name`, the topic only has to be known, and any broker may lead it. */
export type TopicUse = 'name' | 'read' | 'write'

/** Collects what a request needs. */
export interface Needs {
  /** The request needs a read of the journal, to see all changes that other processes have made. */
  journal(): void
  /** Like `journal`, but only if other brokers are known. For listings, which refuse nothing. */
  journalOfPeers(): void
  topic<P>(use: TopicUse, name: string, partitions: readonly P[], numberOf: (partition: P) => number): void
  topicById<P>(use: TopicUse, id: TopicId, partitions: readonly P[], numberOf: (partition: P) => number): void
}

export interface RoutingRule {
  readonly needs: (needs: Needs, request: never) => void
  /**
   * Set for requests that all clients send repeatedly. Once their budget of journal reads is spent, they are answered from the known state.
   */
  readonly isFrequent?: true
  /** Set for frequent requests that wait for a journal read even if they lack nothing. These reads have a separate budget. */
  readonly isLookUp?: true
  /** Set if other brokers must know of the change before the client does. Returns the ids of the topics that were created. */
  readonly announces?: (response: never) => readonly TopicId[]
  /** How long the response waits for an unresponsive broker, if that is longer than the interval at which brokers poll the journal. */
  readonly announceWaitMs?: number
  /** Adds the present leaders to a response. */
  readonly hint?: (response: never, broker: Broker, context: RequestContext) => unknown
}

const itself = (partition: number): number => partition
const byIndex = ({ index }: { readonly index: number }): number => index
const byPartition = ({ partition }: { readonly partition: number }): number => partition
const byPartitionIndex = ({ partitionIndex }: { readonly partitionIndex: number }): number => partitionIndex

const nothing: RoutingRule = { needs: () => undefined }
const journal: RoutingRule = { needs: needs => needs.journal() }
const lists: RoutingRule = { needs: needs => needs.journalOfPeers() }
const lookUp: RoutingRule = { ...nothing, isFrequent: true, isLookUp: true }
const changes: RoutingRule = { ...journal, announces: () => [] }
const commitsOffsets: RoutingRule = {
  needs(needs, { topics }: Pick<OffsetCommitRequest, 'topics'>) {
    for (const { name, topicId, partitions } of topics) byNameOrId(needs, 'name', name, topicId, partitions, byPartitionIndex)
  },
}
const subscribes: RoutingRule = {
  needs(needs, { subscribedTopicNames }: { readonly subscribedTopicNames: readonly string[] | null }) {
    for (const name of subscribedTopicNames ?? []) needs.topic('name', name, [], itself)
  },
}
const readsShares: RoutingRule = {
  needs(needs, { topics }: Pick<ShareFetchRequest, 'topics'>) {
    for (const { topicId, partitions } of topics) needs.topicById('read', topicId, partitions, byPartitionIndex)
  },
  hint: withShareHints,
}

const rules: Readonly<Record<string, RoutingRule>> = {
  Produce: {
    needs(needs, { topicData }: ProduceRequest) {
      for (const { name, topicId, partitionData } of topicData) byNameOrId(needs, 'write', name, topicId, partitionData, byIndex)
    },
    hint: withProduceHints,
  },
  Fetch: {
    needs(needs, { topics }: FetchRequest) {
      for (const { topic, topicId, partitions } of topics) byNameOrId(needs, 'read', topic, topicId, partitions, byPartition)
    },
    hint: withFetchHints,
  },
  ListOffsets: {
    needs(needs, { topics }: ListOffsetsRequest) {
      // Counts as a write, so it waits during a move: the next leader may accept records before this broker learns that the move's journal
      // entry is written.
      for (const { name, partitions } of topics) needs.topic('write', name, partitions, byPartitionIndex)
    },
  },
  OffsetForLeaderEpoch: {
    needs(needs, { topics }: OffsetForLeaderEpochRequest) {
      for (const { topic, partitions } of topics) needs.topic('write', topic, partitions, byPartition)
    },
  },
  DeleteRecords: {
    needs(needs, { topics }: DeleteRecordsRequest) {
      needs.journal()
      for (const { name, partitions } of topics) needs.topic('write', name, partitions, byPartitionIndex)
    },
  },
  DescribeProducers: {
    needs(needs, { topics }: DescribeProducersRequest) {
      for (const { name, partitionIndexes } of topics) needs.topic('read', name, partitionIndexes, itself)
    },
  },
  WriteTxnMarkers: {
    needs(needs, { markers }: WriteTxnMarkersRequest) {
      for (const { topics } of markers)
        for (const { name, partitionIndexes } of topics) needs.topic('write', name, partitionIndexes, itself)
    },
  },
  ShareFetch: readsShares,
  ShareAcknowledge: readsShares,

  AddPartitionsToTxn: {
    needs(needs, { v3AndBelowTopics, transactions }: AddPartitionsToTxnRequest) {
      for (const topics of [v3AndBelowTopics, ...transactions.map(transaction => transaction.topics)])
        for (const { name, partitions } of topics) needs.topic('name', name, partitions, itself)
    },
  },
  ListTransactions: lists,
  OffsetCommit: commitsOffsets,
  TxnOffsetCommit: commitsOffsets,
  ConsumerGroupHeartbeat: subscribes,
  ShareGroupHeartbeat: subscribes,
  ListGroups: lists,
  OffsetDelete: journal,
  DescribeShareGroupOffsets: journal,
  AlterShareGroupOffsets: journal,
  DeleteShareGroupOffsets: journal,

  Metadata: {
    ...lookUp,
    needs(needs, { topics }: MetadataRequest) {
      for (const { name, topicId } of topics ?? []) byNameOrId(needs, 'name', name ?? '', topicId, [], itself)
    },
  },
  FindCoordinator: lookUp,
  DescribeCluster: lookUp,
  DescribeTopicPartitions: {
    ...lookUp,
    needs(needs, { topics }: DescribeTopicPartitionsRequest) {
      for (const { name } of topics) needs.topic('name', name, [], itself)
    },
  },
  DescribeConfigs: {
    ...lookUp,
    needs(needs, { resources }: DescribeConfigsRequest) {
      for (const { resourceType, resourceName } of resources) if (resourceType === TOPIC) needs.topic('name', resourceName, [], itself)
    },
  },

  CreateTopics: { ...journal, announces: ({ topics }: CreateTopicsResponse) => topics.flatMap(({ topicId }) => topicId ?? []) },
  DeleteTopics: { ...changes, announceWaitMs: JOURNAL_LEASE_MS },
  CreatePartitions: changes,
  AlterConfigs: changes,
  IncrementalAlterConfigs: changes,
  CreateAcls: changes,
  DeleteAcls: changes,
  AlterClientQuotas: changes,
  AlterUserScramCredentials: changes,
  AlterPartitionReassignments: changes,
  ElectLeaders: changes,
  UpdateFeatures: changes,

  // The journal is read here, before the client names its user. SCRAM sends the salt at once, and a read made only for unknown users would
  // reveal by its delay which users exist.
  SaslHandshake: {
    isFrequent: true,
    needs(needs, { mechanism }: SaslHandshakeRequest) {
      if (mechanism !== 'OAUTHBEARER') needs.journal()
    },
  },
  ApiVersions: nothing,
  SaslAuthenticate: nothing,
  GetTelemetrySubscriptions: nothing,
  PushTelemetry: nothing,
}

/** The names of the APIs that have a rule of their own. */
export const routedApis: readonly string[] = Object.keys({ ...coordinatedApis, ...rules })

export function routingRuleOf(api: string): RoutingRule {
  return rules[api] ?? (api in coordinatedApis ? nothing : journal)
}

/** For APIs whose later versions name topics by id. */
function byNameOrId<P>(
  needs: Needs,
  use: TopicUse,
  name: string,
  id: TopicId | undefined,
  partitions: readonly P[],
  numberOf: (partition: P) => number,
): void {
  if (id === undefined || id === ZERO_UUID) needs.topic(use, name, partitions, numberOf)
  else needs.topicById(use, id, partitions, numberOf)
}
