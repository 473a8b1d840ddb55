/** Routes for topics and their configs. */
import { z } from 'zod'
import { done, kafkaString, nothing, offset, partition, topicName } from './route.ts'
import type { Routes } from './route.ts'

const leader = z.int().nullable().describe('Broker id of the leader. Null if the partition currently has no leader.')

const topicSummary = z.object({
  name: z.string(),
  isInternal: z.boolean(),
  partitions: z.int(),
  leaders: z.array(z.int()).describe("Ids of the brokers that lead the topic's partitions."),
})
export type TopicSummary = z.infer<typeof topicSummary>

const topicDetail = z.object({
  name: z.string(),
  id: z.string(),
  isInternal: z.boolean(),
  records: z
    .int()
    .describe(
      'End offset minus start offset, summed over all partitions. With compaction or transactions, the actual record count is lower.',
    ),
  partitions: z.array(
    z.object({
      partition,
      leader,
      leaderEpoch: z.int(),
      startOffset: offset.nullable().describe('Null while the partition has no leader.'),
      endOffset: offset.nullable(),
    }),
  ),
  operations: z
    .array(z.string())
    .describe('Topic operations that ACLs allow the caller, such as READ, WRITE, DELETE, ALTER and ALTER_CONFIGS.'),
})
export type TopicDetail = z.infer<typeof topicDetail>

const configEntry = z.object({
  name: z.string(),
  value: z.string().nullable().describe('Null for a secret.'),
  source: z
    .enum(['set', 'broker', 'default'])
    .describe('Source of the value. `set`: set on this resource. `broker`: inherited from a broker setting.'),
  isReadOnly: z.boolean(),
  isSecret: z.boolean(),
  doc: z.string().nullable(),
})
export type ConfigEntry = z.infer<typeof configEntry>

export const configList = z.object({ configs: z.array(configEntry) })
const configValues = <Value extends z.ZodType>(value: Value) =>
  z.record(kafkaString, value).refine(configs => Object.keys(configs).length <= 1000, { error: 'at most 1,000 configs' })
export const configChanges = configValues(kafkaString.nullable()).describe(
  'Configs to change. Null restores the default. Omitted configs are unchanged.',
)

const topic = z.strictObject({ topic: topicName })
const someTopics = z.strictObject({ topics: z.array(topicName).max(1000) })

export const createdTopic = z.object({
  name: z.string(),
  partitions: z.int(),
  warnings: z
    .array(z.string())
    .optional()
    .describe('Warnings about settings that do not apply to an attached topic, such as retention or catalog.topics.'),
})

export const topicRoutes = {
  'GET /topics': {
    id: 'listTopics',
    summary: 'List the topics visible to the caller, sorted by name, including internal topics',
    exposes: 'view',
    input: nothing,
    output: z.object({ topics: z.array(topicSummary) }),
  },
  'POST /topic-sizes': {
    id: 'countRecords',
    summary: 'Get the record counts of the given topics, for example for one page of a list; unknown topics are omitted',
    exposes: 'view',
    input: someTopics,
    output: z.object({ topics: z.array(z.object({ name: z.string(), records: z.int() })) }),
  },
  'POST /topics': {
    id: 'createTopic',
    summary: 'Create a topic',
    exposes: 'change',
    input: z.strictObject({
      name: topicName,
      partitions: z.int32().min(1).optional().describe('Number of partitions. Defaults to num.partitions.'),
      configs: configValues(kafkaString).default({}),
      validateOnly: z.boolean().default(false),
    }),
    output: createdTopic,
  },
  'GET /topics/:topic': {
    id: 'describeTopic',
    summary: 'Describe a topic, with the leader and offsets of each partition',
    exposes: 'view',
    input: topic,
    output: topicDetail,
  },
  'DELETE /topics/:topic': {
    id: 'deleteTopic',
    summary: 'Delete a topic and its records; it can be undeleted for topic.delete.delay.ms',
    exposes: 'change',
    input: topic,
    output: done,
  },
  'POST /topics/:topic/partitions': {
    id: 'addPartitions',
    summary: 'Increase the number of partitions',
    exposes: 'change',
    input: topic.extend({ partitions: z.int32().min(1).describe('The new total number of partitions.') }),
    output: done,
  },
  'DELETE /topics/:topic/records': {
    id: 'deleteRecords',
    summary: 'Delete the records before an offset',
    exposes: 'change',
    input: topic.extend({
      partition: partition.optional().describe('Partition to delete records from. Defaults to all partitions.'),
      before: z.union([offset, z.literal('end')]).describe('The first offset to keep. `end` deletes all records.'),
    }),
    output: z.object({ partitions: z.array(z.object({ partition, startOffset: offset })) }),
  },
  'GET /topics/:topic/configs': {
    id: 'describeTopicConfigs',
    summary: 'List all configs of a topic',
    exposes: 'view',
    input: topic,
    output: configList,
  },
  'PATCH /topics/:topic/configs': {
    id: 'alterTopicConfigs',
    summary: 'Change the given configs of a topic',
    exposes: 'change',
    input: topic.extend({ configs: configChanges, validateOnly: z.boolean().default(false) }),
    output: done,
  },
} as const satisfies Routes

const topicFigures = z.object({
  name: z.string(),
  kind: z.enum(['plain', 'derived', 'mirror', 'attached', 'internal']),
  records: z
    .int()
    .describe('Number of committed records. It is at most the end offset minus the start offset, summed over all partitions.'),
  endOffsets: z.int().nullable().describe('Sum of the end offsets, which grows with each record. Null while any partition has no leader.'),
  bytes: z
    .int()
    .nullable()
    .describe(
      "Size of the topic's table plus its unflushed records, in bytes. Null for an attached table, or if a leader cannot report it.",
    ),
  growthBytesPerDay: z
    .int()
    .nullable()
    .describe(
      'Bytes that the topic has gained per day, averaged over up to a week. Null if retention or compaction limits its table, or if `bytes` or `retention` is null.',
    ),
  retention: z
    .object({
      ms: z.number().nullable().describe('Retention time in milliseconds. Null if unlimited.'),
      bytes: z.number().nullable().describe('Retention size per partition, in bytes. Null if unlimited.'),
      isCompacted: z.boolean(),
    })
    .nullable()
    .describe("Retention configs. Null for an attached table, or if the caller may not describe the topic's configs."),
})
export type TopicFigures = z.infer<typeof topicFigures>

export const topicSummaryRoutes = {
  'POST /topic-summaries': {
    id: 'summarizeTopics',
    summary: 'Get the type, size and retention of the given topics, for example for one page of a list; unknown topics are omitted',
    exposes: 'view',
    input: someTopics,
    output: z.object({ topics: z.array(topicFigures) }),
  },
} as const satisfies Routes

const deletedTopic = z.object({
  name: z.string(),
  id: z.string(),
  partitions: z.int(),
  deletedAt: z.int().describe('Unix milliseconds.'),
  keptUntil: z.int().describe('Unix milliseconds.'),
})
export type DeletedTopic = z.infer<typeof deletedTopic>

const softDeletedTopic = topic.extend({
  id: z
    .string()
    .max(22)
    .optional()
    .describe('Topic id, to choose among deleted topics with the same name. Defaults to the most recently deleted one.'),
})

export const deletedTopicRoutes = {
  'GET /topics/:topic/auto-creators': {
    id: 'listAutoCreators',
    summary: 'List up to 100 connected clients that would create a topic again if it were deleted',
    exposes: 'view',
    input: topic,
    output: z.object({ clients: z.array(z.object({ clientId: z.string(), host: z.string() })) }),
  },
  'GET /deleted-topics': {
    id: 'listDeletedTopics',
    summary: 'List the deleted topics that can be undeleted and are visible to the caller, most recently deleted first',
    exposes: 'view',
    input: nothing,
    output: z.object({ topics: z.array(deletedTopic) }),
  },
  'POST /deleted-topics/:topic/undelete': {
    id: 'undeleteTopic',
    summary: 'Undelete a topic, with its records, table, configs and group offsets',
    exposes: 'change',
    input: softDeletedTopic.extend({
      as: topicName.optional().describe('New name for the topic. Defaults to its original name.'),
      replaceEmpty: z.boolean().default(false).describe('If a topic has the name and has never had a record, delete it in the same step.'),
    }),
    output: z.object({ name: z.string(), id: z.string(), partitions: z.int(), warnings: z.array(z.string()) }),
  },
  'DELETE /deleted-topics/:topic': {
    id: 'purgeTopic',
    summary: 'Permanently remove (purge) a deleted topic',
    exposes: 'change',
    input: softDeletedTopic.extend({
      force: z
        .boolean()
        .optional()
        .describe('With `id`: purge the topic even if it has not been deleted yet. This works even when the object store is full.'),
    }),
    output: z.object({ warnings: z.array(z.string()).optional() }),
  },
} as const satisfies Routes
