/**
 * StreamsGroupDescribe (key 89): state, topology and members of streams groups (KIP-1071). v1 adds the description of the topology
 * (KIP-1331) and the assignor (KIP-1357).
 */
import { defineApi, type RequestOf, type ResponseOf } from '../schema/api.ts'
import { array, boolean, int16, int32, int8, nullableArray, nullableString, string, struct } from '../schema/field.ts'
import { endpoint, keyValue, taskIds, taskOffset, topicInfo } from './88-streams-group-heartbeat.ts'
import { OPERATIONS_NOT_REQUESTED } from './authorized-operations.ts'
import { topologyDescription } from './topology-description.ts'

const assignment = struct({
  activeTasks: array(taskIds),
  standbyTasks: array(taskIds),
  warmupTasks: array(taskIds),
})

export const StreamsGroupDescribe = defineApi({
  key: 89,
  name: 'StreamsGroupDescribe',
  versions: [0, 1],
  flexible: 0,
  request: struct({
    groupIds: array(string),
    includeAuthorizedOperations: boolean,
    includeTopologyDescription: boolean.since(1).default(false),
  }),
  response: struct({
    throttleTimeMs: int32.default(0),
    groups: array(
      struct({
        errorCode: int16.default(0),
        errorMessage: nullableString.default(null),
        groupId: string,
        groupState: string,
        groupEpoch: int32,
        assignmentEpoch: int32,
        topology: struct({
          epoch: int32,
          subtopologies: nullableArray(
            struct({
              subtopologyId: string,
              sourceTopics: array(string),
              repartitionSinkTopics: array(string),
              stateChangelogTopics: array(topicInfo),
              repartitionSourceTopics: array(topicInfo),
            }),
          ).default(null),
        })
          .nullableSince(0)
          .default(null),
        members: array(
          struct({
            memberId: string,
            memberEpoch: int32,
            instanceId: nullableString.default(null),
            rackId: nullableString.default(null),
            clientId: string,
            clientHost: string,
            topologyEpoch: int32,
            processId: string,
            userEndpoint: endpoint.nullableSince(0).default(null),
            clientTags: array(keyValue),
            taskOffsets: array(taskOffset),
            taskEndOffsets: array(taskOffset),
            assignment: assignment,
            targetAssignment: assignment,
            isClassic: boolean,
          }),
        ),
        authorizedOperations: int32.default(OPERATIONS_NOT_REQUESTED),
        topologyDescription: topologyDescription.nullableSince(0).since(1).default(null),
        topologyDescriptionStatus: int8.since(1).default(0),
        assignorName: nullableString.since(1).default(null),
      }),
    ),
  }),
})

export type StreamsGroupDescribeRequest = RequestOf<typeof StreamsGroupDescribe>
export type StreamsGroupDescribeResponse = ResponseOf<typeof StreamsGroupDescribe>
