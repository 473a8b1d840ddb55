/**
 * ShareGroupDescribe (key 77): state, epochs and members of share groups (KIP-932).
 */
import { defineApi, type RequestOf, type ResponseOf } from '../schema/api.ts'
import { array, boolean, int16, int32, nullableString, string, struct } from '../schema/field.ts'
import { assignment } from './69-consumer-group-describe.ts'
import { OPERATIONS_NOT_REQUESTED } from './authorized-operations.ts'

export const ShareGroupDescribe = defineApi({
  key: 77,
  name: 'ShareGroupDescribe',
  versions: [1, 1],
  flexible: 0,
  request: struct({
    groupIds: array(string),
    includeAuthorizedOperations: boolean,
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
        assignorName: string,
        members: array(
          struct({
            memberId: string,
            rackId: nullableString.default(null),
            memberEpoch: int32,
            clientId: string,
            clientHost: string,
            subscribedTopicNames: array(string),
            assignment: assignment,
          }),
        ),
        authorizedOperations: int32.default(OPERATIONS_NOT_REQUESTED),
      }),
    ),
  }),
})

export type ShareGroupDescribeRequest = RequestOf<typeof ShareGroupDescribe>
export type ShareGroupDescribeResponse = ResponseOf<typeof ShareGroupDescribe>
