/** Routes for topics and their configs. */
import { z } from 'zod'
import { done, kafkaString, nothing, offset, partition, topicName } from './route.ts'
import type { Routes } from './route.ts'

const leader = z.int().nullable().describe('The id of the broker; null if none leads it now.')

const topicSummary = z.object({
  name: z.string(),
  isInternal: z.boolean(),
  partitions: z.int(),
  leaders: z.array(z.int()).describe('The brokers that lead its partitions.'),
})
export type TopicSummary = z.infer<typeof topicSummary>

const topicDetail = z.object({
  name: z.string(),
  id: z.string(),
  isInternal: z.boolean(),
  records: z.int().describe('The sum of end offset less start offset. Compaction and transactions make the true number smaller.'),
  partitions: z.array(
    z.object({
      partition,
      leader,
      leaderEpoch: z.int(),
      startOffset: offset.nullable().describe('Null while the partition has no leader.'),
      endOffset: offset.nullable(),
    }),
  ),
  operations: z.array(z.string()).describe('What ACLs allow the caller: READ, WRITE, DELETE, ALTER, ALTER_CONFIGS and others.'),
})
export type TopicDetail = z.infer<typeof topicDetail>

const configEntry = z.object({
  name: z.string(),
  value: z.string().nullable().describe('Null for a secret.'),
  source: z.enum(['set', 'broker', 'default']).describe('`set`: for this resource; `broker`: by a setting of the broker.'),
  isReadOnly: z.boolean(),
  isSecret: z.boolean(),
  doc: z.string().nullable(),
})
export type ConfigEntry = z.infer<typeof configEntry>

export const configList = z.object({ configs: z.array(configEntry) })
const configValues = <Value extends z.ZodType>(value: Value) =>
  z.record(kafkaString, value).refine(configs => Object.keys(configs).length <= 1000, { error: 'at most 1,000 configs' })
export const configChanges = configValues(kafkaString.nullable()).describe('Null restores the default. Configs that are not named stay.')

const topic = z.strictObject({ topic: topicName })
const someTopics = z.strictObject({ topics: z.array(topicName).max(1000) })

export const topicRoutes = {
  'GET /topics': {
    id: 'listTopics',
    summary: 'All topics that the caller may see, by name, with the internal ones',
    exposes: 'view',
    input: nothing,
    output: z.object({ topics: z.array(topicSummary) }),
  },
  'POST /topic-sizes': {
    id: 'countRecords',
    summary: 'The numbers of records of some topics, such as those on one page of a list; unknown topics are left out',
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
      partitions: z.int32().min(1).optional().describe('By default num.partitions.'),
      configs: configValues(kafkaString).default({}),
      validateOnly: z.boolean().default(false),
    }),
    output: z.object({
      name: z.string(),
      partitions: z.int(),
      warnings: z.array(z.string()).optional().describe('What does not apply to an attached topic.'),
    }),
  },
  'GET /topics/:topic': {
    id: 'describeTopic',
    summary: 'A topic with the leaders and offsets of its partitions',
    exposes: 'view',
    input: topic,
    output: topicDetail,
  },
  'DELETE /topics/:topic': {
    id: 'deleteTopic',
    summary: 'Delete a topic and its records; it is kept for topic.delete.delay.ms',
    exposes: 'change',
    input: topic,
    output: done,
  },
  'POST /topics/:topic/partitions': {
    id: 'addPartitions',
    summary: 'Raise the number of partitions',
    exposes: 'change',
    input: topic.extend({ partitions: z.int32().min(1).describe('The new total.') }),
    output: done,
  },
  'DELETE /topics/:topic/records': {
    id: 'deleteRecords',
    summary: 'Delete the records before an offset',
    exposes: 'change',
    input: topic.extend({
      partition: partition.optional().describe('By default all.'),
      before: z.union([offset, z.literal('end')]).describe('The first offset that stays; `end` deletes all records.'),
    }),
    output: z.object({ partitions: z.array(z.object({ partition, startOffset: offset })) }),
  },
  'GET /topics/:topic/configs': {
    id: 'describeTopicConfigs',
    summary: 'All configs of a topic',
    exposes: 'view',
    input: topic,
    output: configList,
  },
  'PATCH /topics/:topic/configs': {
    id: 'alterTopicConfigs',
    summary: 'Change some configs of a topic',
    exposes: 'change',
    input: topic.extend({ configs: configChanges, validateOnly: z.boolean().default(false) }),
    output: done,
  },
} as const satisfies Routes

const topicFigures = z.object({
  name: z.string(),
  kind: z.enum(['plain', 'derived', 'mirror', 'attached', 'internal']),
  records: z.int().describe('The sum of end offset less start offset. Of a derived topic, without the markers of its transactions.'),
  endOffsets: z.int().nullable().describe('Their sum, which grows with each record. Null while a partition has no leader.'),
  bytes: z.int().nullable().describe('Of its table and its unflushed records. Null for an attached table, or if a leader cannot tell.'),
  retention: z
    .object({
      ms: z.number().nullable().describe('Null without a limit.'),
      bytes: z.number().nullable().describe('For each partition; null without a limit.'),
      isCompacted: z.boolean(),
    })
    .nullable()
    .describe('Null for an attached table, or if the caller may not see the configs.'),
})
export type TopicFigures = z.infer<typeof topicFigures>

export const topicSummaryRoutes = {
  'POST /topic-summaries': {
    id: 'summarizeTopics',
    summary: 'The kinds, sizes and retention of some topics, such as those on one page of a list; unknown topics are left out',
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
  id: z.string().max(22).optional().describe('Chooses among the deleted topics of this name. By default the one that was deleted last.'),
})

export const deletedTopicRoutes = {
  'GET /deleted-topics': {
    id: 'listDeletedTopics',
    summary: 'The deleted topics that can be undeleted and that the caller may see, the last one first',
    exposes: 'view',
    input: nothing,
    output: z.object({ topics: z.array(deletedTopic) }),
  },
  'POST /deleted-topics/:topic/undelete': {
    id: 'undeleteTopic',
    summary: 'Bring a deleted topic back, with its records, table, configs and the offsets of groups',
    exposes: 'change',
    input: softDeletedTopic.extend({ as: topicName.optional().describe('Its new name. By default the old one.') }),
    output: z.object({ name: z.string(), id: z.string(), partitions: z.int(), warnings: z.array(z.string()) }),
  },
  'DELETE /deleted-topics/:topic': {
    id: 'purgeTopic',
    summary: 'Remove a deleted topic for good',
    exposes: 'change',
    input: softDeletedTopic.extend({
      force: z.boolean().optional().describe('With `id`: also removes a topic that is not deleted yet. This works on a full store.'),
    }),
    output: z.object({ warnings: z.array(z.string()).optional() }),
  },
} as const satisfies Routes
