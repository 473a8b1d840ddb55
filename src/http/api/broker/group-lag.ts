/** Completes the lag of groups with what their coordinators have measured. So the console can ask often, and no records are read for it. */
import type { GroupReport, PartitionReport } from '../../../lag/group-lags.ts'
import { trendOf } from '../../../lag/trend.ts'
import type { PartitionLag } from '../../../contract/groups.ts'
import type { Operations } from '../../../calls/context.ts'
import { addAges } from '../kafka/group-lag.ts'
import { describeGroup, summarizeGroups } from '../kafka/groups.ts'
import { keyOf } from '../../../calls/partitions.ts'
import type { BrokerContext } from './context.ts'
import { askAll } from './reports.ts'

export const groupLagOperations: Operations<'GET /groups' | 'GET /groups/:group', BrokerContext> = {
  'GET /groups': ({ topic }, context) =>
    summarizeGroups(context, topic, async rowsByGroup => {
      if (!rowsByGroup.values().some(rows => rows.some(({ lag }) => lag !== 0))) return
      for (const { report } of await askAll(context.parts, 'emptyLags'))
        for (const [group, topics] of Map.groupBy(report ?? [], one => one.group)) complete(rowsByGroup.get(group) ?? [], topics)
    }),

  async 'GET /groups/:group'({ group }, context) {
    const may = (operation: 'DESCRIBE' | 'READ', name: string): boolean => context.caller.may({ operation, type: 'TOPIC', name })
    let topics: GroupReport[] = []
    let isComplete = false
    const detail = await describeGroup(context, group, async rows => {
      const answers = await askAll(context.parts, 'groupLag', group)
      topics = answers.flatMap(({ report }) => report ?? []).filter(({ topic }) => may('DESCRIBE', topic))
      isComplete = topics.length > 0 || answers.every(({ report }) => report !== null)
      // The coordinator of a read-only cluster measures nothing.
      if (topics.length === 0) return await addAges(context, rows)
      const readable = new Set(topics.map(({ topic }) => topic).filter(topic => may('READ', topic)))
      for (const [row, { seconds }] of complete(rows, topics)) if (readable.has(row.topic)) row.lagSeconds ??= seconds
    })
    if (!isComplete) return detail
    const causes = topics.flatMap(({ cause }) => cause ?? [])
    if (topics.length === 0) return { ...detail, causes }
    const trend = trendOf(topics)
    // If nothing arrives, a group that waits at the end looks like one that works through old records without a commit.
    const isUnknown = detail.isAtLeast === true && detail.lag === 0 && !trend.arrivedPerSecond
    return {
      ...detail,
      causes,
      deletedUnread: topics.reduce((sum, one) => sum + one.deletedUnread, 0),
      committedAt: topics.reduce((latest, one) => Math.max(latest, one.committedMs), 0) || null,
      trend: isUnknown ? { ...trend, direction: null } : trend,
      history: topics.map(({ topic, points }) => ({ topic, points })),
    }
  },
}

/** Returns the rows that were measured, with their measurements. */
function complete(
  rows: readonly PartitionLag[],
  topics: readonly Pick<GroupReport, 'topic' | 'partitions'>[],
): Map<PartitionLag, PartitionReport> {
  const measured = new Map(topics.flatMap(({ topic, partitions }) => partitions.map(one => [keyOf({ topic, ...one }), one])))
  const found = new Map<PartitionLag, PartitionReport>()
  for (const row of rows) {
    const one = measured.get(keyOf(row))
    if (one === undefined) continue
    found.set(row, one)
    row.lag ??= one.records
    if (one.records === 0 && one.offset === row.offset && one.endOffset === row.endOffset) row.lag = row.lagSeconds = 0
  }
  return found
}
