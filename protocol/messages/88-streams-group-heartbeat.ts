/**
 * StreamsGroupHeartbeat (key 88): threads of Kafka Streams join with their topology, report their tasks and receive their assignment
 * (KIP-1071). Null means that nothing changed since the last heartbeat. v1 can ask for a description of the topology (KIP-1331).
 */
import { defineApi, type RequestOf, type ResponseOf } from '../schema/api.ts'
import { array, boolean, int16, int32, int64, int8, nullableArray, nullableString, string, struct, uint16 } from '../schema/field.ts'

export const keyValue = struct({
  key: string,
  value: string,
})

export const topicInfo = struct({
  name: string,
  partitions: int32,
  replicationFactor: int16,
  topicConfigs: array(keyValue),
})

export const taskIds = struct({
  subtopologyId: string,
  partitions: array(int32),
})

export const endpoint = struct({
  host: string,
  port: uint16,
})

export const taskOffset = struct({
  subtopologyId: string,
  partition: int32,
  offset: int64,
})

const status = struct({
  statusCode: int8,
  statusDetail: string,
})

const topicPartition = struct({
  topic: string,
  partitions: array(int32),
})

export const topology = struct({
  epoch: int32,
  subtopologies: array(
    struct({
      subtopologyId: string,
      sourceTopics: array(string),
      sourceTopicRegex: array(string),
      stateChangelogTopics: array(topicInfo),
      repartitionSinkTopics: array(string),
      repartitionSourceTopics: array(topicInfo),
      copartitionGroups: array(
        struct({
          sourceTopics: array(int16),
          sourceTopicRegex: array(int16),
          repartitionSourceTopics: array(int16),
        }),
      ),
    }),
  ),
})

export const StreamsGroupHeartbeat = defineApi({
  key: 88,
  name: 'StreamsGroupHeartbeat',
  versions: [0, 1],
  flexible: 0,
  request: struct({
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    endpointInformationEpoch: int32,
    instanceId: nullableString.default(null),
    rackId: nullableString.default(null),
    rebalanceTimeoutMs: int32.default(-1),
    topology: topology.nullableSince(0).default(null),
    activeTasks: nullableArray(taskIds).default(null),
    standbyTasks: nullableArray(taskIds).default(null),
    warmupTasks: nullableArray(taskIds).default(null),
    processId: nullableString.default(null),
    userEndpoint: endpoint.nullableSince(0).default(null),
    clientTags: nullableArray(keyValue).default(null),
    taskOffsets: nullableArray(taskOffset).default(null),
    taskEndOffsets: nullableArray(taskOffset).default(null),
    shutdownApplication: boolean.default(false),
  }),
  response: struct({
    throttleTimeMs: int32.default(0),
    errorCode: int16.default(0),
    errorMessage: nullableString.default(null),
    memberId: string,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    acceptableRecoveryLagLegacy: int32.until(0),
    taskOffsetIntervalMs: int32,
    acceptableRecoveryLag: int64.since(1).default(-1),
    status: nullableArray(status),
    activeTasks: nullableArray(taskIds).default(null),
    standbyTasks: nullableArray(taskIds).default(null),
    warmupTasks: nullableArray(taskIds).default(null),
    topologyDescriptionRequired: boolean.since(1).default(false),
    endpointInformationEpoch: int32,
    partitionsByUserEndpoint: nullableArray(
      struct({
        userEndpoint: endpoint,
        activePartitions: array(topicPartition),
        standbyPartitions: array(topicPartition),
      }),
    ).default(null),
  }),
})

export type StreamsGroupHeartbeatRequest = RequestOf<typeof StreamsGroupHeartbeat>
export type StreamsGroupHeartbeatResponse = ResponseOf<typeof StreamsGroupHeartbeat>
