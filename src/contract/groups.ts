/** Routes for classic, consumer, share and streams groups. */
import { z } from 'zod'
import { cursor } from './records.ts'
import { done, kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'

const groupSummary = z.object({
  id: z.string(),
  type: z.enum(['classic', 'consumer', 'share', 'streams']),
  protocolType: z
    .string()
    .describe('Protocol type of a classic group, such as `consumer` or `connect`. Empty if the group only commits offsets.'),
  state: z.string().describe('Kafka group state, such as Stable or Empty.'),
  members: z.int(),
  topics: z.array(z.string()).describe('Topics for which the group has committed offsets or assignments.'),
  lag: z.int().nullable().describe('Total lag in records across all partitions. Null if it is unknown for every partition.'),
  isAtLeast: z
    .boolean()
    .optional()
    .describe('True if the lag may be larger, because a partition without a commit has records from before the group got it.'),
})
export type GroupSummary = z.infer<typeof groupSummary>

const member = z.object({
  id: z.string(),
  instanceId: z.string().nullable(),
  clientId: z.string(),
  host: z.string(),
  assignment: z.array(z.object({ topic: z.string(), partitions: z.array(partition) })),
})
export type GroupMember = z.infer<typeof member>

const partitionLag = z.object({
  topic: z.string(),
  partition,
  offset: offset.nullable().describe('The committed offset, or the start offset of a share group; null if there is none.'),
  startOffset: offset.nullable(),
  endOffset: offset.nullable(),
  lag: z
    .int()
    .nullable()
    .describe(
      'End offset minus the committed offset, or 0 if no record is left between them. Without a commit, the records that have arrived since the group first got the partition; null if that is unknown, or the group never had members.',
    ),
  lagSeconds: z
    .number()
    .nullable()
    .describe(
      'Age of the oldest unconsumed record, in seconds. Null if the caller may not read the record, or if it has not been found yet.',
    ),
  member: z.string().nullable().describe('Id of a member to which the partition is assigned.'),
})
export type PartitionLag = z.infer<typeof partitionLag>

const lagCause = z.object({
  kind: z.enum(['no-member', 'stuck-partition', 'open-transaction', 'waiting-for-commits', 'not-subscribed', 'not-assigned', 'no-commit']),
  topic: z.string(),
  message: z.string(),
  advice: z.string(),
  isFault: z.boolean().optional().describe('False if this cause can also occur in a healthy group.'),
})
export type LagCause = z.infer<typeof lagCause>

const lagTrend = z.object({
  direction: z
    .enum(['keeping-up', 'catching-up', 'steady', 'falling-behind'])
    .nullable()
    .describe('`steady` is a backlog that neither grows nor shrinks. Null if it is not known yet.'),
  consumedPerSecond: z.number().nullable().describe('Offsets consumed per second, measured from commit to commit.'),
  arrivedPerSecond: z.number().nullable().describe("Offsets produced to the group's partitions per second, in the last minute."),
  secondsToCatchUp: z.number().nullable().describe('Estimated time until the lag is gone. Null unless the group is catching up.'),
})
export type LagTrend = z.infer<typeof lagTrend>

const resetEffects = z.object({
  repeated: z.int().describe('Records that the group will read again.'),
  skipped: z.int().describe('Records that the group will skip.'),
  isExact: z
    .boolean()
    .describe('False if the counts are upper bounds that include transaction markers and gaps, because the records were not all read.'),
  older: z
    .object({ records: z.int(), isComplete: z.boolean().describe('False if not all records were checked, so that there may be more.') })
    .optional()
    .describe('For a reset to a time: the records after the new offsets that are older than it. No newer record lies before them.'),
})
export type ResetEffects = z.infer<typeof resetEffects>

const groupDetail = groupSummary.extend({
  members: z.array(member),
  assignor: z.string(),
  lagSeconds: z.number().nullable().describe("Maximum `lagSeconds` across the group's partitions."),
  causes: z
    .array(lagCause)
    .optional()
    .describe('Why the group is lagging, with at most one cause per topic. Absent if a broker could not be queried.'),
  trend: lagTrend.optional().describe('Whether the group is catching up. Absent if its coordinator could not be queried.'),
  committedAt: z.number().nullable().optional().describe('Time of the last stored commit, in Unix milliseconds. Null if there is none.'),
  deletedUnread: z.int().optional().describe('Records that were deleted before the group read them, as far as its coordinator has seen.'),
  history: z
    .array(z.object({ topic: z.string(), points: z.array(z.object({ time: z.number(), lag: z.int() })) }))
    .optional()
    .describe('The lag in each topic over the last 30 minutes, about every 15 seconds. It starts again when the coordinator changes.'),
  partitions: z.array(partitionLag),
  uncommitted: z
    .array(z.object({ topic: z.string(), partitions: z.array(partition) }))
    .optional()
    .describe(
      'Partitions without a committed offset, in topics where the group has committed other offsets. A consumer restart can skip records in them.',
    ),
})
export type GroupDetail = z.infer<typeof groupDetail>

const group = z.strictObject({ group: kafkaString })

export const groupRoutes = {
  'GET /groups': {
    id: 'listGroups',
    summary: 'List the groups visible to the caller, sorted by id, with their lag',
    exposes: 'view',
    input: z.strictObject({
      topic: topicName.optional().describe('Return only the groups that consume this topic, with their lag for this topic.'),
    }),
    output: z.object({ groups: z.array(groupSummary) }),
  },
  'GET /groups/:group': {
    id: 'describeGroup',
    summary: 'Describe a group, with its members and per-partition lag',
    exposes: 'view',
    input: group,
    output: groupDetail,
  },
  'DELETE /groups/:group': {
    id: 'deleteGroup',
    summary: 'Delete an empty group and its offsets',
    exposes: 'change',
    input: group,
    output: done,
  },
  'POST /groups/:group/reset': {
    id: 'resetOffsets',
    summary: 'Reset the offsets of an empty group, or preview the reset',
    exposes: 'change',
    input: group.extend({
      topic: topicName.optional().describe('Topic to reset. Defaults to all topics for which the group has offsets.'),
      partitions: z.array(partition).min(1).max(100_000).optional().describe('Partitions of `topic` to reset. Defaults to all.'),
      to: z
        .union(
          [
            z.enum(['earliest', 'latest']),
            z.strictObject({ offset }),
            z.strictObject({ time }),
            z.strictObject({ shift: z.int() }),
            z.strictObject({ cursor }),
          ],
          {
            error: 'must be "earliest", "latest", {"offset": n}, {"time": t}, {"shift": n} or {"cursor": c}',
          },
        )
        .describe('Position to reset to. An out-of-range offset is clamped to the start or end of the partition.'),
      preview: z.boolean().default(false).describe('Return the new offsets without applying them.'),
      explain: z.boolean().default(false).describe('In a preview, also return `effects`. This reads records for a few seconds at most.'),
    }),
    output: z.object({
      isApplied: z.boolean(),
      isNew: z.boolean().describe('Whether the group did not exist, so that the reset creates it.'),
      effects: resetEffects.optional().describe('Only with `preview` and `explain`.'),
      partitions: z.array(z.object({ topic: z.string(), partition, from: offset.nullable(), to: offset, lag: z.int() })),
    }),
  },
  'DELETE /groups/:group/topics/:topic': {
    id: 'deleteGroupOffsets',
    summary: "Delete a group's offsets for a topic that it no longer consumes",
    exposes: 'change',
    input: group.extend({ topic: topicName }),
    output: done,
  },
} as const satisfies Routes
