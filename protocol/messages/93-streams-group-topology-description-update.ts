/** StreamsGroupTopologyDescriptionUpdate (key 93): a member sends the graph of its processors to a broker that has asked for it (KIP-1331). */
import { defineApi, type RequestOf, type ResponseOf } from '../schema/api.ts'
import { int16, int32, nullableString, string, struct } from '../schema/field.ts'
import { topologyDescription } from './topology-description.ts'

export const StreamsGroupTopologyDescriptionUpdate = defineApi({
  key: 93,
  name: 'StreamsGroupTopologyDescriptionUpdate',
  versions: [0, 0],
  flexible: 0,
  request: struct({
    groupId: string,
    memberId: string,
    topologyEpoch: int32,
    topologyDescription,
  }),
  response: struct({
    throttleTimeMs: int32.default(0),
    errorCode: int16.default(0),
    errorMessage: nullableString.default(null),
  }),
})

export type StreamsGroupTopologyDescriptionUpdateRequest = RequestOf<typeof StreamsGroupTopologyDescriptionUpdate>
export type StreamsGroupTopologyDescriptionUpdateResponse = ResponseOf<typeof StreamsGroupTopologyDescriptionUpdate>
