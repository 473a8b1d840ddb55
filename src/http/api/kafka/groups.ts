/** Operations on groups. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { OffsetCommit } from '../../../../protocol/messages/08-offset-commit.ts'
import { DeleteGroups } from '../../../../protocol/messages/42-delete-groups.ts'
import { OffsetDelete } from '../../../../protocol/messages/47-offset-delete.ts'
import { AlterShareGroupOffsets } from '../../../../protocol/messages/91-alter-share-group-offsets.ts'
import { DeleteShareGroupOffsets } from '../../../../protocol/messages/92-delete-share-group-offsets.ts'
import { ask, check, failure, inChunks } from '../../../calls/calls.ts'
import { ApiError } from '../contract/api-error.ts'
import type { GroupSummary, PartitionLag, groupRoutes } from '../contract/groups.ts'
import type { Checked, Output } from '../contract/routes.ts'
import { compareText, invalid } from './calls.ts'
import type { Context, Operations } from './calls.ts'
import { PARTITIONS_PER_REQUEST, addAges, lagsOf, offsetsOfGroups, uncommittedOf } from './group-lag.ts'
import { describeGroups, findGroup, listGroups } from './group-members.ts'
import type { DescribedGroup } from './group-members.ts'
import { boundsOf, byTopic, keyOf, knownTopics, offsetsAt, placesOf, timeOf, topicOf, within } from './partitions.ts'
import type { Place } from './partitions.ts'
import { offsetsIn } from './positions.ts'

type Reset = 'POST /groups/:group/reset'

export const groupOperations: Operations<keyof typeof groupRoutes> = {
  async 'GET /groups'({ topic }, context) {
    const groups = await describeGroups(context, await listGroups(context))
    const summaries = (await lagsOf(context, groups, topic)).map((rows, index) => summaryOf(groups[index]!, rows))
    return { groups: summaries.filter(({ topics }) => topic === undefined || topics.length > 0) }
  },

  async 'GET /groups/:group'({ group: id }, context) {
    const group = await existing(context, id)
    const [partitions = []] = await lagsOf(context, [group])
    await addAges(context, partitions)
    const ages = partitions.flatMap(({ lagSeconds }) => lagSeconds ?? [])
    const lagSeconds = ages.length === 0 ? null : ages.reduce((a, b) => Math.max(a, b))
    const uncommitted = uncommittedOf(group, partitions)
    return { ...summaryOf(group, partitions), members: group.members, assignor: group.assignor, lagSeconds, partitions, uncommitted }
  },

  async 'DELETE /groups/:group'({ group }, context) {
    check((await ask(context, DeleteGroups, 2, { groupsNames: [group] })).results[0]!, `group ${group}`)
    return {}
  },

  'POST /groups/:group/reset': resetOffsets,

  async 'DELETE /groups/:group/topics/:topic'({ group: groupId, topic }, context) {
    const subject = `group ${groupId}`
    if ((await existing(context, groupId)).type === 'share') {
      const response = await ask(context, DeleteShareGroupOffsets, 0, { groupId, topics: [{ topicName: topic }] })
      for (const result of [response, ...response.responses]) check(result, subject)
      return {}
    }
    for (const places of inChunks(placesOf(await topicOf(context, topic)), PARTITIONS_PER_REQUEST)) {
      const response = await ask(context, OffsetDelete, 0, {
        groupId,
        topics: byTopic(places, ({ partition }) => ({ partitionIndex: partition })),
      })
      for (const result of [response, ...response.topics.flatMap(({ partitions }) => partitions)]) check(result, subject)
    }
    return {}
  },
}

function summaryOf({ id, type, protocolType, state, members }: DescribedGroup, rows: readonly PartitionLag[]): GroupSummary {
  const lags = rows.flatMap(({ lag }) => lag ?? [])
  const lag = lags.length === 0 ? null : lags.reduce((a, b) => a + b)
  return { id, type, protocolType, state, members: members.length, topics: [...new Set(rows.map(({ topic }) => topic))], lag }
}

async function existing(context: Context, id: string): Promise<DescribedGroup> {
  const group = await findGroup(context, id)
  if (group === undefined) throw missing(id)
  return group
}

function missing(id: string, hint?: string): Error {
  return new ApiError(404, 'GROUP_ID_NOT_FOUND', `group ${id}: does not exist`, hint)
}

/** Sets or previews the offsets of a group. If a topic is named, the group need not exist yet. */
async function resetOffsets(
  { group: id, topic, partitions: wanted, to, preview }: Checked<Reset>,
  context: Context,
): Promise<Output<Reset>> {
  if (topic === undefined && wanted !== undefined) throw invalid('partitions: a topic must also be specified')
  const atCursor = typeof to === 'object' && 'cursor' in to ? offsetsIn(to.cursor) : null
  if (topic === undefined && atCursor !== null) throw invalid('cursor: a topic must also be specified')
  const group = await findGroup(context, id)
  if (group === undefined && topic === undefined) throw missing(id, 'Specify a topic to create the group.')
  const committed = (await offsetsOfGroups(context, group === undefined ? [] : [group])).get(id) ?? []
  const topics =
    topic === undefined
      ? await knownTopics(
          context,
          committed.map(offset => offset.topic),
        )
      : [await topicOf(context, topic)]
  const places = topics.toSorted((a, b) => compareText(a.name!, b.name!)).flatMap(metadata => placesOf(metadata, wanted))
  if (places.length === 0) throw invalid(`group ${id} has no committed offsets`, 'Specify a topic.')
  const atTime = typeof to === 'object' && 'time' in to ? await offsetsAt(context, places, timeOf(to.time)) : []
  const bounds = await boundsOf(context, places)
  const current = new Map(committed.map(offset => [keyOf(offset), offset.offset]))
  const partitions = places.map((place, index) => {
    const from = current.get(keyOf(place)) ?? null
    const target = within(bounds[index]!, targetOf(to, from, atTime[index] ?? atCursor?.get(place.partition) ?? 0, place))
    return { ...place, from, to: target, lag: bounds[index]!.end - target }
  })
  if (!preview) for (const some of inChunks(partitions, PARTITIONS_PER_REQUEST)) await commit(context, id, group?.type === 'share', some)
  return { isApplied: !preview, isNew: group === undefined, partitions }
}

/** `found` is the offset of the time or of the cursor. */
function targetOf(to: Checked<Reset>['to'], from: number | null, found: number, { topic, partition }: Place): number {
  if (typeof to === 'string') return to === 'earliest' ? 0 : Infinity
  if ('offset' in to) return to.offset
  if (!('shift' in to)) return found === -1 ? Infinity : found
  if (from === null)
    throw invalid(
      `partition ${partition} of ${topic} has no committed offset to shift`,
      'Specify only partitions that have a committed offset.',
    )
  return from + to.shift
}

async function commit(context: Context, groupId: string, isShare: boolean, targets: readonly (Place & { to: number })[]): Promise<void> {
  const subject = `group ${groupId}`
  if (isShare) {
    const topics = byTopic(targets, ({ partition, to }) => ({ partitionIndex: partition, startOffset: to }))
    const request = { groupId, topics: topics.map(({ name, partitions }) => ({ topicName: name, partitions })) }
    const response = await ask(context, AlterShareGroupOffsets, 0, request)
    for (const result of [response, ...response.responses.flatMap(({ partitions }) => partitions)]) check(result, subject)
    return
  }
  const topics = byTopic(targets, ({ partition, to }) => ({ partitionIndex: partition, committedOffset: to, committedMetadata: '' }))
  const response = await ask(context, OffsetCommit, 9, { groupId, memberId: '', topics })
  for (const result of response.topics.flatMap(({ partitions }) => partitions)) {
    // A group that has members refuses the commit of a non-member with this error.
    if (result.errorCode === KafkaError.UNKNOWN_MEMBER_ID)
      throw failure(KafkaError.NON_EMPTY_GROUP, subject, 'the group has active members')
    check(result, subject)
  }
}
