/** Operations on groups. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { OffsetCommit } from '../../../../protocol/messages/08-offset-commit.ts'
import { DeleteGroups } from '../../../../protocol/messages/42-delete-groups.ts'
import { OffsetDelete } from '../../../../protocol/messages/47-offset-delete.ts'
import { AlterShareGroupOffsets } from '../../../../protocol/messages/91-alter-share-group-offsets.ts'
import { DeleteShareGroupOffsets } from '../../../../protocol/messages/92-delete-share-group-offsets.ts'
import { ask, check, failure, inChunks } from '../../../calls/calls.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { GroupDetail, GroupSummary, PartitionLag, groupRoutes } from '../../../contract/groups.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import { compareText, invalid } from '../../../calls/context.ts'
import type { Context, Operations } from '../../../calls/context.ts'
import type { TableSearch } from './follow.ts'
import { PARTITIONS_PER_REQUEST, addAges, firstEndsOf, lagsOf, offsetsOfGroups, uncommittedOf } from './group-lag.ts'
import { describeGroups, findGroup, listGroups } from './group-members.ts'
import type { DescribedGroup } from './group-members.ts'
import { boundsOf, byTopic, keyOf, knownTopics, offsetsAt, placesOf, timeOf, topicOf, within } from '../../../calls/partitions.ts'
import type { Place } from '../../../calls/partitions.ts'
import { offsetsIn } from './positions.ts'
import { effectsOf, olderRecordsOf } from './reset-effects.ts'

type Reset = 'POST /groups/:group/reset'

/** A list reads the partitions with a lag up to this, to see whether only transaction markers are left. */
const MARKERS_MAX = 10

export const groupOperations: Operations<keyof typeof groupRoutes> = {
  'GET /groups': ({ topic }, context) =>
    summarizeGroups(context, topic, rows =>
      addAges(
        context,
        [...rows.values()].flat().filter(({ lag }) => (lag ?? 0) <= MARKERS_MAX),
      ),
    ),

  'GET /groups/:group': ({ group }, context) => describeGroup(context, group, rows => addAges(context, rows)),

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

/** `complete` may correct the rows, which are given by group id. */
export async function summarizeGroups(
  context: Context,
  topic: string | undefined,
  complete: (rows: ReadonlyMap<string, readonly PartitionLag[]>) => Promise<void>,
): Promise<Output<'GET /groups'>> {
  const groups = await describeGroups(context, await listGroups(context))
  const lags = await lagsOf(context, groups, topic)
  await complete(new Map(groups.map(({ id }, index) => [id, lags[index]!])))
  const summaries = lags.map((rows, index) => summaryOf(groups[index]!, rows))
  return { groups: summaries.filter(({ topics }) => topic === undefined || topics.length > 0) }
}

/** `complete` adds the ages to the rows. */
export async function describeGroup(
  context: Context,
  id: string,
  complete: (rows: readonly PartitionLag[]) => Promise<void>,
): Promise<GroupDetail> {
  const group = await existing(context, id)
  const [partitions = []] = await lagsOf(context, [group])
  await complete(partitions)
  const ages = partitions.flatMap(({ lagSeconds }) => lagSeconds ?? [])
  // The partitions without a lag say nothing about those whose age is unknown.
  const isKnown = ages.some(age => age > 0) || (ages.length > 0 && partitions.every(one => !one.lag || one.lagSeconds !== null))
  const lagSeconds = isKnown ? ages.reduce((a, b) => Math.max(a, b)) : null
  // A single offset may be the marker of a transaction.
  const deleted = partitions.map(({ offset, startOffset }) => (startOffset ?? 0) - (offset ?? Infinity)).filter(count => count > 1)
  const figures = { lagSeconds, deletedUnread: deleted.reduce((a, b) => a + b, 0), uncommitted: uncommittedOf(group, partitions) }
  return { ...summaryOf(group, partitions), members: group.members, assignor: group.assignor, ...figures, partitions }
}

function summaryOf({ id, type, protocolType, state, members }: DescribedGroup, rows: readonly PartitionLag[]): GroupSummary {
  const lags = rows.flatMap(({ lag }) => lag ?? [])
  const lag = lags.length === 0 ? null : lags.reduce((a, b) => a + b)
  const hadMembers = type !== 'share' && (type !== 'classic' || protocolType !== '')
  const isAtLeast = hadMembers && rows.some(row => row.offset === null && (row.lag ?? 0) < (row.endOffset ?? 0) - (row.startOffset ?? 0))
  return {
    id,
    type,
    protocolType,
    state,
    members: members.length,
    topics: [...new Set(rows.map(({ topic }) => topic))],
    lag,
    ...(isAtLeast && { isAtLeast }),
  }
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
export async function resetOffsets(
  { group: id, topic, partitions: wanted, to, preview, explain }: Checked<Reset>,
  context: Context,
  table?: TableSearch,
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
  const result = { isApplied: !preview, isNew: group === undefined, partitions }
  if (!preview) for (const some of inChunks(partitions, PARTITIONS_PER_REQUEST)) await commit(context, id, group?.type === 'share', some)
  if (!preview || !explain) return result
  // Without a commit, the group is where its lag begins.
  const uncommitted = group === undefined || group.type === 'share' ? [] : partitions.filter(({ from }) => from === null)
  const firstEnds = await firstEndsOf(context, id, uncommitted)
  const moves = partitions.map((one, index) => ({ ...one, from: within(bounds[index]!, one.from ?? firstEnds.get(keyOf(one)) ?? one.to) }))
  const older = typeof to === 'object' && 'time' in to && { older: await olderRecordsOf(context, topics, moves, timeOf(to.time), table) }
  return { ...result, effects: { ...(await effectsOf(context, topics, moves)), ...older } }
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
