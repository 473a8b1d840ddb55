/** The offsets of groups, and how far they are behind in records and in time. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { OffsetFetch } from '../../../../protocol/messages/09-offset-fetch.ts'
import { DescribeShareGroupOffsets } from '../../../../protocol/messages/90-describe-share-group-offsets.ts'
import { TimeSlice } from '../../../../storage/tasks/time-slices.ts'
import { ask, check, inChunks } from '../../../calls/calls.ts'
import { topicOfDerivedId } from '../../../security/derived-clients.ts'
import type { GroupDetail, PartitionLag } from '../contract/groups.ts'
import { compareText } from './calls.ts'
import type { Context } from './calls.ts'
import { GROUPS_PER_REQUEST } from './group-members.ts'
import type { DescribedGroup, ListedGroup } from './group-members.ts'
import { keyOf, knownBoundsOf, knownTopics, ledPlacesOf, operationsIn, placesOf, within } from './partitions.ts'
import type { Place } from './partitions.ts'
import { Scan } from './scan.ts'

export interface GroupOffset extends Place {
  readonly offset: number
  /** Set only for share groups, whose lag does not follow from the offset: they may have finished records beyond it. */
  readonly lag: number | null
}

/** Time limit for finding the age of each partition's next record, which needs a read, possibly from the store. No read begins later. */
const AGES_MS = 2000

/** Returns the committed offsets by group id. */
export async function offsetsOfGroups(context: Context, listed: readonly ListedGroup[]): Promise<Map<string, GroupOffset[]>> {
  const found = new Map<string, GroupOffset[]>()
  const note = (group: { groupId: string; errorCode: number }, offsets: GroupOffset[]): void => {
    if (group.errorCode !== KafkaError.GROUP_ID_NOT_FOUND) check(group, `group ${group.groupId}`)
    found.set(
      group.groupId,
      offsets.filter(({ offset }) => offset >= 0),
    )
  }
  const asked = (isShare: boolean): { groupId: string; topics: null }[] =>
    listed.filter(({ type }) => (type === 'share') === isShare).map(({ id }) => ({ groupId: id, topics: null }))
  for (const groups of inChunks(asked(false), GROUPS_PER_REQUEST)) {
    for (const group of (await ask(context, OffsetFetch, 9, { groups })).groups) {
      const offsets = group.topics.flatMap(({ name: topic, partitions }) =>
        partitions.map(({ partitionIndex: partition, committedOffset: offset }) => ({ topic, partition, offset, lag: null })),
      )
      note(group, offsets)
    }
  }
  for (const groups of inChunks(asked(true), GROUPS_PER_REQUEST)) {
    for (const group of (await ask(context, DescribeShareGroupOffsets, 1, { groups })).groups) {
      const offsets = group.topics.flatMap(({ topicName: topic, partitions }) =>
        partitions.map(({ partitionIndex: partition, startOffset: offset, lag }) => ({
          topic,
          partition,
          offset,
          lag: lag < 0 ? null : lag,
        })),
      )
      note(group, offsets)
    }
  }
  return found
}

/** For each group, the partitions that are assigned or have an offset, optionally of one topic. `lagSeconds` is left null. */
export async function lagsOf(context: Context, groups: readonly DescribedGroup[], onlyTopic?: string): Promise<PartitionLag[][]> {
  const offsets = await offsetsOfGroups(context, groups)
  const timeSlice = new TimeSlice(context.clock)
  const lags: PartitionLag[][] = []
  for (const { id, members } of groups) {
    const rows = new Map<string, PartitionLag>()
    const rowOf = ({ topic, partition }: Place): PartitionLag => {
      const key = keyOf({ topic, partition })
      if (!rows.has(key))
        rows.set(key, { topic, partition, offset: null, startOffset: null, endOffset: null, lag: null, lagSeconds: null, member: null })
      return rows.get(key)!
    }
    for (const committed of offsets.get(id) ?? []) Object.assign(rowOf(committed), committed)
    for (const member of members) {
      for (const { topic, partitions } of member.assignment)
        for (const partition of partitions) rowOf({ topic, partition }).member = member.id
    }
    const wanted = [...rows.values()].filter(({ topic }) => topic === (onlyTopic ?? topic))
    lags.push(wanted.toSorted((a, b) => compareText(a.topic, b.topic) || a.partition - b.partition))
    if (timeSlice.isOver) await timeSlice.next()
  }
  const all = lags.flat()
  const ofShareGroups = new Set(lags.filter((_, index) => groups[index]!.type === 'share').flat())
  const used = new Set(all.map(keyOf))
  const topics = await knownTopics(
    context,
    all.map(({ topic }) => topic),
  )
  const places = topics.flatMap(ledPlacesOf).filter(place => used.has(keyOf(place)))
  const bounds = await knownBoundsOf(context, places)
  for (const row of all) {
    if (timeSlice.isOver) await timeSlice.next()
    const found = bounds.get(keyOf(row))
    if (found === undefined) continue
    row.startOffset = found.start
    row.endOffset = found.end
    // Without a committed offset, all records count as lag. Share groups are exempt: they get an offset at their first fetch, by default at
    // the end.
    if (row.offset !== null || !ofShareGroups.has(row)) row.lag ??= found.end - within(found, row.offset ?? found.start)
  }
  return lags
}

/** Leaves out the topics that the members have left. Share groups and derived topics do not begin at a commit. */
export async function uncommittedOf(
  context: Context,
  { id, type, members }: DescribedGroup,
  rows: readonly PartitionLag[],
): Promise<NonNullable<GroupDetail['uncommitted']>> {
  if (type === 'share' || topicOfDerivedId(id) !== null) return []
  const assigned = new Set(members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic)))
  const committed = rows.filter(({ topic, offset }) => offset !== null && (assigned.size === 0 || assigned.has(topic)))
  const keys = new Set(committed.map(keyOf))
  return (await knownTopics(context, new Set(committed.map(({ topic }) => topic)))).flatMap(topic => {
    const partitions = placesOf(topic).flatMap(place => (keys.has(keyOf(place)) ? [] : [place.partition]))
    return partitions.length === 0 ? [] : [{ topic: topic.name!, partitions }]
  })
}

/** Sets `lagSeconds` in the rows whose topic the caller may read. */
export async function addAges(context: Context, rows: readonly PartitionLag[]): Promise<void> {
  const { clock } = context
  const untilMs = clock.monotonic() + AGES_MS
  for (const row of rows) if (row.lag === 0) row.lagSeconds = 0
  const behind = Map.groupBy(
    rows.filter(({ lag, endOffset }) => lag !== null && lag > 0 && endOffset !== null),
    ({ topic }) => topic,
  )
  for (const { name, topicAuthorizedOperations } of await knownTopics(context, behind.keys())) {
    if (!operationsIn(topicAuthorizedOperations).includes('READ')) continue
    const byRange = new Map(
      behind
        .get(name!)!
        .map(row => [{ partition: row.partition, from: Math.max(row.offset ?? 0, row.startOffset!), to: row.endOffset! }, row]),
    )
    const timestamps = new Map<PartitionLag, number>()
    const scan = new Scan(context, { topic: name!, isCommitted: false }, [...byRange.keys()])
    while (!scan.isDone && clock.monotonic() < untilMs) {
      await scan.read(({ timestamp }, range) => {
        timestamps.set(byRange.get(range)!, timestamp)
        range.to = range.from
        return true
      })
    }
    for (const [{ from, to }, row] of byRange) {
      // If the range had no record, only transaction markers are left, and the age is 0.
      const timestamp = timestamps.get(row) ?? Infinity
      if (from >= to && timestamp >= 0) row.lagSeconds = Math.max(0, clock.now() - timestamp) / 1000
    }
  }
}
