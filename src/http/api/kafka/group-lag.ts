/** The offsets of groups, and how far they are behind in records and in time. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { OffsetFetch } from '../../../../protocol/messages/09-offset-fetch.ts'
import { DescribeShareGroupOffsets } from '../../../../protocol/messages/90-describe-share-group-offsets.ts'
import { TimeSlice } from '../../../../storage/tasks/time-slices.ts'
import { ask, check, inChunks } from '../../../calls/calls.ts'
import { topicOfDerivedId } from '../../../security/derived-clients.ts'
import type { GroupDetail, PartitionLag } from '../../../contract/groups.ts'
import { compareText } from '../../../calls/context.ts'
import type { Context } from '../../../calls/context.ts'
import { GROUPS_PER_REQUEST } from './group-members.ts'
import type { DescribedGroup, ListedGroup } from './group-members.ts'
import { byTopic, keyOf, knownBoundsOf, knownTopics, ledPlacesOf, operationsIn, placesOf, within } from '../../../calls/partitions.ts'
import type { Place } from '../../../calls/partitions.ts'
import { Scan } from '../../../calls/scan.ts'

export interface GroupOffset extends Place {
  readonly offset: number
  /** Set only for share groups, whose lag does not follow from the offset: they may have finished records beyond it. */
  readonly lag: number | null
}

/** Time limit for finding the age of each partition's next record, which needs a read, possibly from the store. No read begins later. */
const AGES_MS = 2000
export const PARTITIONS_PER_REQUEST = 5000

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

/** Share groups and derived topics do not begin at a commit. */
const beginsAtCommit = ({ id, type }: ListedGroup): boolean => type !== 'share' && topicOfDerivedId(id) === null

/** For each group, the partitions of the topics in which it has an offset or an assignment. `lagSeconds` is 0 or null. */
export async function lagsOf(context: Context, groups: readonly DescribedGroup[], onlyTopic?: string): Promise<PartitionLag[][]> {
  const offsets = await offsetsOfGroups(context, groups)
  const namesOf = ({ id, members }: DescribedGroup): Set<string> => {
    const used = [...(offsets.get(id) ?? []), ...members.flatMap(({ assignment }) => assignment)]
    return new Set(used.map(({ topic }) => topic).filter(topic => topic === (onlyTopic ?? topic)))
  }
  const known = await knownTopics(context, new Set(groups.flatMap(group => [...namesOf(group)])))
  const places = new Map(known.map(topic => [topic.name!, placesOf(topic)]))
  const bounds = await knownBoundsOf(context, known.flatMap(ledPlacesOf))
  const timeSlice = new TimeSlice(context.clock)
  const lags: PartitionLag[][] = []
  for (const group of groups) {
    const rows = new Map<string, PartitionLag>()
    const rowOf = ({ topic, partition }: Place): PartitionLag => {
      const key = keyOf({ topic, partition })
      const { start: startOffset = null, end: endOffset = null } = bounds.get(key) ?? {}
      return rows.getOrInsert(key, { topic, partition, offset: null, startOffset, endOffset, lag: null, lagSeconds: null, member: null })
    }
    for (const committed of offsets.get(group.id) ?? []) Object.assign(rowOf(committed), committed)
    for (const member of group.members) {
      for (const { topic, partitions } of member.assignment)
        for (const partition of partitions) rowOf({ topic, partition }).member = member.id
    }
    if (beginsAtCommit(group)) for (const topic of namesOf(group)) places.get(topic)?.forEach(rowOf)
    const wanted = [...rows.values()].filter(({ topic }) => topic === (onlyTopic ?? topic))
    const unread = wanted.filter(({ offset, startOffset, endOffset }) => offset === null && startOffset !== endOffset)
    const firstEnds = await firstEndsOf(context, group.id, beginsAtCommit(group) ? unread : [])
    for (const row of wanted) {
      const found = bounds.get(keyOf(row))
      // Share groups get an offset at their first fetch, by default at the end.
      const from = row.offset ?? firstEnds.get(keyOf(row)) ?? (found?.start === found?.end && group.type !== 'share' ? 0 : null)
      if (found !== undefined && from !== null) row.lag ??= found.end - within(found, from)
      if (row.lag === 0) row.lagSeconds = 0
    }
    lags.push(wanted.toSorted((a, b) => compareText(a.topic, b.topic) || a.partition - b.partition))
    if (timeSlice.isOver) await timeSlice.next()
  }
  return lags
}

/** By the key of each partition without a commit, the offset from which its lag counts, if the coordinator knows one. */
export async function firstEndsOf(context: Context, groupId: string, places: readonly Place[]): Promise<Map<string, number>> {
  const found = new Map<string, number>()
  for (const some of inChunks(places, PARTITIONS_PER_REQUEST)) {
    const topics = byTopic(some, ({ partition }) => partition).map(({ name, partitions }) => ({ name, partitionIndexes: partitions }))
    const [group] = (await ask(context, OffsetFetch, 9, { groups: [{ groupId, topics }] })).groups
    for (const { name: topic, partitions } of group!.topics)
      for (const { partitionIndex: partition, committedOffset, metadata } of partitions)
        if (committedOffset >= 0 || metadata)
          found.set(keyOf({ topic, partition }), committedOffset < 0 ? Number(metadata) : committedOffset)
  }
  return found
}

/** Leaves out the topics that the members have left, and those without any commit. */
export function uncommittedOf(group: DescribedGroup, rows: readonly PartitionLag[]): NonNullable<GroupDetail['uncommitted']> {
  const assigned = new Set(group.members.flatMap(({ assignment }) => assignment.map(({ topic }) => topic)))
  const used = beginsAtCommit(group) ? rows.filter(({ topic }) => assigned.size === 0 || assigned.has(topic)) : []
  return [...Map.groupBy(used, ({ topic }) => topic)].flatMap(([topic, all]) => {
    const partitions = all.flatMap(({ offset, partition }) => (offset === null ? [partition] : []))
    return partitions.length === 0 || partitions.length === all.length ? [] : [{ topic, partitions }]
  })
}

/** Reads the next record of the rows whose topic the caller may read, for `lagSeconds`. If only markers are left, the lag becomes 0. */
export async function addAges(context: Context, rows: readonly PartitionLag[]): Promise<void> {
  const { clock } = context
  const untilMs = clock.monotonic() + AGES_MS
  const behind = Map.groupBy(
    rows.filter(({ lag, endOffset }) => lag !== null && lag > 0 && endOffset !== null),
    ({ topic }) => topic,
  )
  for (const { name, topicAuthorizedOperations } of await knownTopics(context, behind.keys())) {
    if (!operationsIn(topicAuthorizedOperations).includes('READ')) continue
    const byRange = new Map(
      behind
        .get(name!)!
        .map(row => [
          { partition: row.partition, from: Math.max(row.offset ?? row.endOffset! - row.lag!, row.startOffset!), to: row.endOffset! },
          row,
        ]),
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
      const timestamp = timestamps.get(row)
      if (timestamp === undefined && from >= to) row.lag = row.lagSeconds = 0
      if (timestamp !== undefined && timestamp >= 0) row.lagSeconds = Math.max(0, clock.now() - timestamp) / 1000
    }
  }
}
