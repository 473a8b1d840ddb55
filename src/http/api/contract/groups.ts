/** Routes for classic, consumer, share and streams groups. */
import { z } from 'zod'
import { done, kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'

const groupSummary = z.object({
  id: z.string(),
  type: z.enum(['classic', 'consumer', 'share', 'streams']),
  protocolType: z.string().describe('Of a classic group: `consumer`, `connect` or another; empty if it only commits offsets.'),
  state: z.string().describe("Kafka's name, such as Stable or Empty."),
  members: z.int(),
  topics: z.array(z.string()).describe('Those with offsets or assignments.'),
  lag: z.int().nullable().describe('Records, over all partitions; null if it is known for none.'),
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
  lag: z.int().nullable().describe('Offsets up to the end; from `startOffset` if nothing is committed.'),
  lagSeconds: z
    .number()
    .nullable()
    .describe('The age of the oldest record that is not consumed; null if the caller may not read it, or if that takes long.'),
  member: z.string().nullable().describe('The id of a member to which it is assigned.'),
})
export type PartitionLag = z.infer<typeof partitionLag>

const lagCause = z.object({
  kind: z.enum(['no-member', 'stuck-partition', 'open-transaction', 'waiting-for-commits', 'not-subscribed', 'not-assigned', 'no-commit']),
  topic: z.string(),
  message: z.string(),
  advice: z.string(),
  isFault: z.boolean().optional().describe('False if a healthy group can have this cause too.'),
})
export type LagCause = z.infer<typeof lagCause>

const groupDetail = groupSummary.extend({
  members: z.array(member),
  assignor: z.string(),
  lagSeconds: z.number().nullable().describe('The largest of its partitions.'),
  causes: z.array(lagCause).optional().describe('Why it is behind, at most one for each topic; absent if a broker could not be asked.'),
  partitions: z.array(partitionLag),
  uncommitted: z
    .array(z.object({ topic: z.string(), partitions: z.array(partition) }))
    .optional()
    .describe('The partitions without a commit, of topics in which its consumers have committed. A restart can skip records there.'),
})
export type GroupDetail = z.infer<typeof groupDetail>

const group = z.strictObject({ group: kafkaString })

export const groupRoutes = {
  'GET /groups': {
    id: 'listGroups',
    summary: 'All groups that the caller may see, by id, with their lag',
    exposes: 'view',
    input: z.strictObject({ topic: topicName.optional().describe('Only the groups of this topic, with their lag in it.') }),
    output: z.object({ groups: z.array(groupSummary) }),
  },
  'GET /groups/:group': {
    id: 'describeGroup',
    summary: 'A group with its members and the lag of each partition',
    exposes: 'view',
    input: group,
    output: groupDetail,
  },
  'DELETE /groups/:group': {
    id: 'deleteGroup',
    summary: 'Delete a group without members, and its offsets',
    exposes: 'change',
    input: group,
    output: done,
  },
  'POST /groups/:group/reset': {
    id: 'resetOffsets',
    summary: 'Set the offsets of a group without members, or preview that',
    exposes: 'change',
    input: group.extend({
      topic: topicName.optional().describe('By default all topics in which the group has offsets.'),
      partitions: z.array(partition).min(1).max(100_000).optional().describe('Of `topic`; by default all.'),
      to: z
        .union([z.enum(['earliest', 'latest']), z.strictObject({ offset }), z.strictObject({ time }), z.strictObject({ shift: z.int() })], {
          error: 'must be "earliest", "latest", {"offset": n}, {"time": t} or {"shift": n}',
        })
        .describe('An offset outside of a partition becomes its start or end.'),
      preview: z.boolean().default(false).describe('Change nothing.'),
    }),
    output: z.object({
      isApplied: z.boolean(),
      partitions: z.array(z.object({ topic: z.string(), partition, from: offset.nullable(), to: offset, lag: z.int() })),
    }),
  },
  'DELETE /groups/:group/topics/:topic': {
    id: 'deleteGroupOffsets',
    summary: 'Delete the offsets of a group in a topic that it no longer reads',
    exposes: 'change',
    input: group.extend({ topic: topicName }),
    output: done,
  },
} as const satisfies Routes
