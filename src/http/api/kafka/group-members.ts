/** Lists groups, and describes those of all four kinds in one form. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { DescribeGroups } from '../../../../protocol/messages/15-describe-groups.ts'
import { ListGroups } from '../../../../protocol/messages/16-list-groups.ts'
import { ConsumerGroupDescribe } from '../../../../protocol/messages/69-consumer-group-describe.ts'
import { ShareGroupDescribe } from '../../../../protocol/messages/77-share-group-describe.ts'
import { StreamsGroupDescribe } from '../../../../protocol/messages/89-streams-group-describe.ts'
import { ask, check, inChunks } from '../../../calls/calls.ts'
import { CONSUMER_PROTOCOL_TYPE, assignedIn } from '../../../groups/classic/consumer-protocol.ts'
import type { GroupMember, GroupSummary } from '../../../contract/groups.ts'
import { compareText } from '../../../calls/context.ts'
import type { Context } from '../../../calls/context.ts'

export type ListedGroup = Pick<GroupSummary, 'id' | 'type' | 'protocolType' | 'state'>

export interface DescribedGroup extends ListedGroup {
  readonly assignor: string
  readonly members: GroupMember[]
}

/** A group in the response of any of the four APIs. */
interface Described {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly groupId: string
  readonly groupState: string
  readonly assignorName: string | null
  readonly members: readonly Member[]
}

interface Member {
  readonly memberId: string
  readonly instanceId?: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: { readonly topicPartitions: readonly Assigned[] }
}

interface Assigned {
  readonly topicName: string
  readonly partitions: readonly number[]
}

export const GROUPS_PER_REQUEST = 200

export async function listGroups(context: Context): Promise<ListedGroup[]> {
  const response = await ask(context, ListGroups, 5, { statesFilter: [], typesFilter: [] })
  check(response, 'groups')
  const groups = response.groups.map(({ groupId: id, groupType, protocolType, groupState: state }) => ({
    id,
    type: groupType.toLowerCase() as ListedGroup['type'],
    protocolType,
    state,
  }))
  return groups.toSorted((a, b) => compareText(a.id, b.id))
}

/** Undefined if there is no such group, or the caller may not describe it. */
export async function findGroup(context: Context, id: string): Promise<DescribedGroup | undefined> {
  const listed = (await listGroups(context)).filter(group => group.id === id)
  return (await describeGroups(context, listed))[0]
}

/**
 * Describes the listed groups. Leaves out groups that no longer exist, and those that the caller may not describe (DESCRIBE on the cluster
 * is enough to list them). As in Kafka, a group shows no members if the caller may not see one of its topics.
 */
export async function describeGroups(context: Context, listed: readonly ListedGroup[]): Promise<DescribedGroup[]> {
  const found = new Map<string, Described>()
  for (const [type, groups] of Map.groupBy(listed, group => group.type)) {
    for (const some of inChunks(groups, GROUPS_PER_REQUEST)) {
      const groupIds = some.map(({ id }) => id)
      for (const group of await describers[type](context, groupIds)) found.set(group.groupId, group)
    }
  }
  return listed.flatMap(group => {
    const described = found.get(group.id)!
    if (described.errorCode === KafkaError.GROUP_ID_NOT_FOUND || described.errorCode === KafkaError.GROUP_AUTHORIZATION_FAILED) return []
    if (described.errorCode === KafkaError.TOPIC_AUTHORIZATION_FAILED) return { ...group, assignor: '', members: [] }
    check(described, `group ${group.id}`)
    return { ...group, state: described.groupState, assignor: described.assignorName ?? '', members: described.members.map(memberOf) }
  })
}

const describers: Record<ListedGroup['type'], (context: Context, groupIds: string[]) => Promise<readonly Described[]>> = {
  async classic(context, groupIds) {
    const { groups } = await ask(context, DescribeGroups, 6, { groups: groupIds, includeAuthorizedOperations: false })
    return groups.map(group => ({
      ...group,
      assignorName: group.protocolData,
      members: group.members.map(member => ({
        ...member,
        instanceId: member.groupInstanceId,
        assignment: {
          topicPartitions: (group.protocolType === CONSUMER_PROTOCOL_TYPE ? assignedIn(member.memberAssignment) : []).map(
            ({ topic: topicName, partitions }) => ({ topicName, partitions }),
          ),
        },
      })),
    }))
  },
  consumer: async (context, groupIds) =>
    (await ask(context, ConsumerGroupDescribe, 1, { groupIds, includeAuthorizedOperations: false })).groups,
  share: async (context, groupIds) => (await ask(context, ShareGroupDescribe, 1, { groupIds, includeAuthorizedOperations: false })).groups,
  async streams(context, groupIds) {
    const { groups } = await ask(context, StreamsGroupDescribe, 1, { groupIds, includeAuthorizedOperations: false })
    return groups.map(group => {
      const sources = new Map(
        group.topology?.subtopologies?.map(part => [
          part.subtopologyId,
          [...part.sourceTopics, ...part.repartitionSourceTopics.map(({ name }) => name)],
        ]),
      )
      const members = group.members.map(member => {
        const topicPartitions = member.assignment.activeTasks.flatMap(({ subtopologyId, partitions }) =>
          (sources.get(subtopologyId) ?? []).map(topicName => ({ topicName, partitions })),
        )
        return { ...member, assignment: { topicPartitions } }
      })
      return { ...group, members }
    })
  },
}

function memberOf({ memberId, instanceId = null, clientId, clientHost, assignment }: Member): GroupMember {
  return {
    id: memberId,
    instanceId,
    clientId,
    host: clientHost.replace(/^\//, ''),
    assignment: assignment.topicPartitions.map(({ topicName, partitions }) => ({
      topic: topicName,
      partitions: partitions.filter(partition => partition >= 0).toSorted((a, b) => a - b),
    })),
  }
}
