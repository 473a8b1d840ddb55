/**
 * The requests of `request-grid.ts`: each API in its oldest and newest version, and the variants for which other ACLs count. They are
 * generated from the declarations, with values by the names of the fields, and change nothing that a later one depends on.
 */
import { defaultOf, existsIn, isTaggedIn, ZERO_UUID } from '../../protocol/schema/field.ts'
import type { FieldSpec } from '../../protocol/schema/field.ts'
import { batchOf } from '../api/support.ts'
import { joining, subtopology } from '../groups/streams/support.ts'
import { DECLARED_APIS } from '../protocol/declared-apis.ts'
import type { UntypedApi } from '../protocol/declared-apis.ts'

/** Resources that exist. No ACL covers `hidden`. */
export const existing = {
  topic: 't-one',
  hidden: 'hidden',
  group: 'g-one',
  shareGroup: 'g-share',
  streamsGroup: 'g-streams',
  transaction: 'x-one',
} as const

export interface TopicIds {
  readonly topic: string
  readonly hidden: string
  /** A topic that the user may delete if the ACLs allow it. */
  readonly doomed: string
}

export interface GridRequest {
  readonly title: string
  readonly api: UntypedApi
  readonly version: number
  readonly request: unknown
}

/** Values by the name of the field, at any depth. */
type Values = Readonly<Record<string, unknown>>
type Row = readonly [api: string, versions: readonly number[], values?: Values, variant?: string]

/** Returns the requests of one user. */
export function gridRequests(user: string, ids: TopicIds): readonly GridRequest[] {
  const { topic, group, transaction } = existing
  const usual = {
    name: topic,
    topic,
    topicName: topic,
    topicId: ids.topic,
    groupId: group,
    transactionalId: transaction,
    memberId: 'stranger',
    timeoutMs: 30_000,
    validateOnly: true,
    replicaId: -1,
    producerId: 987_654,
    configs: [],
    assignments: [],
    includeAuthorizedOperations: true,
    includeTopicAuthorizedOperations: true,
    includeClusterAuthorizedOperations: true,
  }
  return [
    ...topicRows(user, ids),
    ...groupRows,
    ...shareRows(user),
    ...streamsRows(user),
    ...transactionRows(user),
    ...configRows,
    ...clusterRows,
  ].flatMap(([name, versions, values, variant = '']) => {
    const { api } = DECLARED_APIS.find(declared => declared.api.name === name)!
    return versions.map(version => {
      const request = filled(api.request, version, { ...usual, ...values })
      return { title: `${name} v${version} ${variant}`.trim(), api, version, request }
    })
  })
}

/** Lists get one element, and fields without a value their default. */
function filled(spec: FieldSpec, version: number, values: Values): unknown {
  const { type } = spec
  if (type.kind === 'array') return [filled(type.element, version, values)]
  if (type.kind !== 'struct') return defaultOf(spec)
  const fields = Object.entries(type.fields).filter(([, field]) => existsIn(field, version) && !isTaggedIn(field, version))
  return Object.fromEntries(fields.map(([name, field]) => [name, name in values ? values[name] : filled(field, version, values)]))
}

function topicRows(user: string, ids: TopicIds): readonly Row[] {
  const missing = { name: 't-missing', topic: 't-missing', topicId: 'AAAAAAAAAAAAAAAAAAAAZg' }
  const produce = { acks: -1, transactionalId: null, records: [batchOf(['x'])] }
  const transactional = [batchOf(['x'], { producerId: 987_654, producerEpoch: 0, baseSequence: 0, transactional: true })]
  const fetch = { forgottenTopicsData: [], partitionMaxBytes: 1 }
  const byName = { topicId: ZERO_UUID, allowAutoTopicCreation: false }
  return [
    ['Produce', [3, 13], produce],
    ['Produce', [3, 13], { ...produce, ...missing }, 'missing'],
    ['Produce', [3, 13], { acks: -1, records: transactional }, 'transactional'],
    ['Produce', [9], { ...produce, records: transactional }, 'transactional without an id'],
    ['Fetch', [4, 18], fetch],
    ['Fetch', [4, 18], { ...fetch, ...missing }, 'missing'],
    ['ListOffsets', [1, 11], { timestamp: -1 }],
    ['ListOffsets', [11], missing, 'missing'],
    ['Metadata', [4, 10, 13], byName],
    ['Metadata', [13], { ...missing, ...byName }, 'missing'],
    ['Metadata', [7], { name: `t-new-${user}` }, 'creating'],
    ['Metadata', [13], { name: null }, 'by id'],
    ['Metadata', [13], { topicId: ids.hidden }, 'by the id of a hidden topic and the name of another'],
    ['Metadata', [1, 13], { topics: null, includeTopicAuthorizedOperations: false }, 'all'],
    ['DescribeTopicPartitions', [0], { cursor: null }],
    ['DescribeTopicPartitions', [0], { cursor: null, topics: [] }, 'all'],
    ['CreateTopics', [2, 7], { ...missing, numPartitions: 1, replicationFactor: 1 }],
    ['CreateTopics', [7], { numPartitions: 1, replicationFactor: 1 }, 'existing'],
    ['CreatePartitions', [0, 3], { count: 2, assignments: null }],
    ['DeleteTopics', [1, 6], { ...missing, ...byName, topicNames: [missing.name] }, 'missing'],
    ['DeleteTopics', [6], { name: null, topicId: ids.doomed }, 'by id'],
    ['DeleteRecords', [0, 2]],
    ['OffsetForLeaderEpoch', [2, 4]],
    ['DescribeProducers', [0]],
  ]
}

const groupRows: readonly Row[] = [
  ['OffsetCommit', [2, 10], { memberId: '' }],
  ['OffsetFetch', [1, 7, 10], { memberId: null }],
  ['OffsetFetch', [2, 9], { memberId: null, topics: null }, 'all'],
  ['OffsetDelete', [0], { partitionIndex: 7 }],
  ['FindCoordinator', [0, 6], { key: existing.group, coordinatorKeys: [existing.group] }],
  ['JoinGroup', [0, 9]],
  ['Heartbeat', [0, 4]],
  ['LeaveGroup', [0, 5]],
  ['SyncGroup', [0, 5], { protocolType: 'consumer', protocolName: 'range' }],
  ['DescribeGroups', [0, 6], { groups: [existing.group] }],
  ['ListGroups', [0, 5], { statesFilter: [], typesFilter: [] }],
  ['DeleteGroups', [0, 2, 3], { groupsNames: ['g-missing'] }],
  ['ConsumerGroupHeartbeat', [0, 1], { memberEpoch: 5, subscribedTopicNames: [existing.topic] }],
  ['ConsumerGroupDescribe', [0, 1], { groupIds: ['g-missing'] }],
]

function shareRows(user: string): readonly Row[] {
  const groupId = existing.shareGroup
  const session = { groupId, memberId: user.slice(-36), forgottenTopicsData: [] }
  const unused = { groupId: `g-share-${user}` }
  return [
    ['FindCoordinator', [6], { keyType: 2, coordinatorKeys: [`${groupId}:AAAAAAAAAAAAAAAAAAAAZg:0`] }, 'share'],
    ['ShareGroupHeartbeat', [1], { groupId, memberEpoch: 5, subscribedTopicNames: [existing.topic] }],
    ['ShareGroupDescribe', [1], { groupIds: [groupId] }],
    ['ShareGroupDescribe', [1], { groupIds: ['g-missing'] }, 'missing'],
    ['ShareFetch', [1, 2], { ...session, acknowledgementBatches: [] }],
    ['ShareFetch', [2], { ...session, shareSessionEpoch: 1 }, 'acknowledging'],
    ['ShareAcknowledge', [1], { ...session, shareSessionEpoch: 2 }],
    ['ShareAcknowledge', [2], { ...session, shareSessionEpoch: -1 }],
    ['DescribeShareGroupOffsets', [0, 1], { groupId }],
    ['DescribeShareGroupOffsets', [1], { groupId, topics: null }, 'all'],
    ['AlterShareGroupOffsets', [0], unused],
    ['DeleteShareGroupOffsets', [0], unused],
  ]
}

function streamsRows(user: string): readonly Row[] {
  const groupId = existing.streamsGroup
  return [
    ['StreamsGroupHeartbeat', [0, 1], streamsJoin(`g-streams-${user}`)],
    ['StreamsGroupDescribe', [0, 1], { groupIds: [groupId] }],
    ['StreamsGroupDescribe', [1], { groupIds: ['g-missing'] }, 'missing'],
    ['StreamsGroupTopologyDescriptionUpdate', [0], { groupId }],
  ]
}

/** Returns the first heartbeat of a member whose topology reads the existing topic. */
export function streamsJoin(groupId: string) {
  return { ...joining('member', [subtopology('0', { sourceTopics: [existing.topic] })]), clientTags: [], groupId }
}

function transactionRows(user: string): readonly Row[] {
  const id = existing.transaction
  const init = { producerId: -1, transactionTimeoutMs: 60_000 }
  return [
    ['FindCoordinator', [1, 6], { keyType: 1, key: id, coordinatorKeys: [id] }, 'transactional'],
    ['InitProducerId', [0, 5], { ...init, transactionalId: null }],
    ['InitProducerId', [0, 5], { ...init, transactionalId: `x-${user}` }, 'transactional'],
    ['AddPartitionsToTxn', [0, 3, 5], { v3AndBelowTransactionalId: id, v3AndBelowProducerId: 987_654 }],
    ['AddOffsetsToTxn', [0, 4]],
    ['EndTxn', [0, 5]],
    ['TxnOffsetCommit', [0, 5, 6]],
    ['WriteTxnMarkers', [1], { name: 't-missing' }],
    ['DescribeTransactions', [0], { transactionalIds: [id] }],
    ['ListTransactions', [0, 2], { stateFilters: [], producerIdFilters: [] }],
  ]
}

const configRows = Object.entries({
  topic: { resourceType: 2, resourceName: existing.topic },
  broker: { resourceType: 4, resourceName: '' },
  'client metrics': { resourceType: 16, resourceName: 'metrics' },
  group: { resourceType: 32, resourceName: existing.group },
}).flatMap(([variant, resource]): readonly Row[] => [
  ['DescribeConfigs', [1, 4], resource, variant],
  ['AlterConfigs', [2], resource, variant],
  ['IncrementalAlterConfigs', [1], resource, variant],
])

const acl = { resourceType: 2, resourceName: 'other', resourcePatternType: 3, principal: 'User:other', host: '*' }
const filter = { resourceTypeFilter: 1, patternTypeFilter: 1, resourceNameFilter: 'none', operation: 1, permissionType: 1 }

const clusterRows: readonly Row[] = [
  ['DescribeAcls', [1, 3], filter],
  ['CreateAcls', [1, 3], { ...acl, operation: 3, permissionType: 3 }],
  ['DeleteAcls', [1, 3], filter],
  ['AlterReplicaLogDirs', [1, 2]],
  ['DescribeLogDirs', [1, 4], { topics: null }],
  ['ElectLeaders', [0, 2]],
  ['AlterPartitionReassignments', [0, 1], { replicas: null }],
  ['ListPartitionReassignments', [0]],
  ['DescribeClientQuotas', [0, 1], { components: [] }],
  ['AlterClientQuotas', [0, 1], { entityType: 'user', entityName: 'other', key: 'producer_byte_rate', value: 1000 }],
  ['DescribeUserScramCredentials', [0]],
  ['AlterUserScramCredentials', [0], { mechanism: 1, upsertions: [] }],
  ['DescribeQuorum', [0, 2], { topicName: '__cluster_metadata' }],
  ['UpdateFeatures', [1, 2], { feature: 'unknown', maxVersionLevel: 1 }],
  ['DescribeCluster', [0, 2]],
  ['ListConfigResources', [0, 1], { resourceTypes: [2] }],
]
