/** Routes for the Delta tables of topics. */
import { z } from 'zod'
import { kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'

const version = z.int().min(0)

const columns = z.array(
  z.object({
    name: z.string().describe('The column name. A field of a struct has its dotted path.'),
    path: z.array(z.string()).optional().describe('The parts of the name. Present only if one of them contains a dot.'),
    type: z.string(),
  }),
)

const table = z.object({
  location: z.string().describe('Where a Delta reader finds the table: a path or a URL.'),
  endpoint: z.string().nullable().describe('The URL under which readers reach the server of the bucket, unless that is AWS or Google.'),
  isAttached: z.boolean().describe('Whether another program writes the table.'),
  version: version.nullable().describe('Null until the table exists, which may be at the first flush.'),
  committedAt: z.number().nullable().describe('The time of that version, Unix milliseconds.'),
  columns,
  fieldsWithoutColumn: z.array(
    z.object({
      field: z.string(),
      reason: z.enum(['limit', 'map', 'name', 'type', 'number', 'repeated', 'message']),
      values: z.int(),
    }),
  ),
  columnFlaws: z.array(z.string()).describe('Which values of the messages the columns lack, each with the cure.'),
  notices: z
    .array(z.object({ severity: z.enum(['warning', 'info']), text: z.string() }))
    .describe(
      'Which transaction holds back records, what recent maintenance means for other programs, and what their jobs have damaged, each with what to do.',
    ),
  freshness: z.object({
    unflushedRecords: z.int().describe('Durable records that are not in the table yet.'),
    lagMs: z.number().describe('The age of the oldest of them.'),
    flushIntervalMs: z.number(),
    trouble: z.string().nullable().describe('Why records do not reach the table.'),
  }),
  typing: z
    .object({ files: z.int(), rows: z.int(), bytes: z.int(), problem: z.string().nullable().describe('Why the work does not go on.') })
    .nullable()
    .describe('What the format auto still has to type again; 0 files when it is done. Null with other formats.'),
  current: z
    .object({
      location: z.string(),
      version: version.nullable().describe('Null until it exists.'),
      committedAt: z.number().nullable(),
      rows: z.int().nullable(),
    })
    .nullable()
    .describe('The current-state table. Null without bayou.current.table=true.'),
  currentFlaws: z
    .array(z.string())
    .describe(
      'How current.TOPIC differs from its source, each with the cure. Without a current-state table: what this broker found when it was last read.',
    ),
  streamPause: z
    .object({
      ms: z.number(),
      limit: z.enum(['maximum', 'setting', 'retention', 'budget', 'deletion']).describe('What keeps it from being longer.'),
    })
    .nullable()
    .describe(
      'For how long a streaming reader may pause, estimated from the traffic so far. Null if the table is attached, or does not exist yet.',
    ),
  files: z.int(),
  bytes: z.int(),
  rows: z.int().nullable().describe('Null if a file has no statistics.'),
  properties: z.record(z.string(), z.string()),
})
export type Table = z.infer<typeof table>

const messageFormat = z.enum(['JSON', 'Avro', 'Protobuf'])
export type MessageFormat = z.infer<typeof messageFormat>

const preview = z.object({
  format: z.string().describe('The present bayou.value.format.'),
  records: z.int().describe('So many of the newest records were looked at.'),
  formats: z.array(messageFormat).describe('What their values are, the most frequent first. Empty if most are something else.'),
  columns: columns.describe('Those that the format auto makes of their values and keys.'),
  configs: z.record(z.string(), z.string()).describe('What to set for these columns. Empty if there is nothing to gain.'),
})
export type TablePreview = z.infer<typeof preview>

const commit = z.object({
  version,
  timestamp: z.number().nullable(),
  operation: z.string().nullable(),
  writer: z.string().nullable().describe('The engineInfo of the commit.'),
  isByBayou: z.boolean(),
  filesAdded: z.int(),
  filesRemoved: z.int(),
  bytesAdded: z.int(),
  rowsAdded: z.int().nullable(),
})
export type TableCommit = z.infer<typeof commit>

const credentials = z.object({
  location: z.string().describe('The folder that they can read.'),
  accessKeyId: z.string(),
  secretAccessKey: z.string(),
  sessionToken: z.string(),
  expiresAt: z.number().describe('Unix milliseconds.'),
  region: z.string(),
  endpoint: z.string().nullable().describe('Null for AWS.'),
  isPathStyle: z.boolean().describe('Whether requests name the bucket in the path.'),
})
export type TableCredentials = z.infer<typeof credentials>

const topic = z.strictObject({ topic: topicName })

export const tableRoutes = {
  'GET /topics/:topic/table': {
    id: 'describeTable',
    summary: 'The table of a topic: location, columns, freshness and size',
    exposes: 'view',
    input: topic,
    output: table,
  },
  'GET /topics/:topic/table/preview': {
    id: 'previewTable',
    summary: 'What the newest messages are, and the columns that the format auto would give them',
    exposes: 'records',
    input: topic,
    output: preview,
  },
  'GET /topics/:topic/table/credentials': {
    id: 'getTableCredentials',
    summary: 'Temporary S3 credentials that can only read the files of this table',
    exposes: 'records',
    input: topic.extend({ current: z.boolean().default(false).describe('For the current-state table of the topic.') }),
    output: credentials,
  },
  'GET /topics/:topic/table/files': {
    id: 'listTableFiles',
    summary: 'The data files of the newest version, newest first',
    exposes: 'view',
    input: topic.extend({ skip: z.int().min(0).default(0), limit: z.int().min(1).max(1000).default(100) }),
    output: z.object({
      total: z.int(),
      files: z.array(z.object({ path: z.string(), bytes: z.int(), rows: z.int().nullable(), modifiedAt: z.number() })),
    }),
  },
  'GET /topics/:topic/table/history': {
    id: 'listTableCommits',
    summary: 'The commits of a table with their writers, newest first',
    exposes: 'view',
    input: topic.extend({ before: version.optional().describe('Only older versions.'), limit: z.int().min(1).max(100).default(20) }),
    output: z.object({ commits: z.array(commit), hasMore: z.boolean() }),
  },
  'GET /topics/:topic/table/offsets': {
    id: 'offsetsOfVersion',
    summary: 'Where the partitions end at a version or a time; by default at the newest version',
    exposes: 'view',
    input: topic.extend({ version: version.optional(), time: time.optional() }),
    output: z.object({ version, timestamp: z.number(), endOffsets: z.array(offset).describe('By partition.') }),
  },
  'GET /topics/:topic/table/version': {
    id: 'versionOfOffset',
    summary: 'The first version that has an offset',
    exposes: 'view',
    input: topic.extend({ partition: partition.default(0), offset }),
    output: z.object({ version }),
  },
  'POST /attachments': {
    id: 'attachTable',
    summary: 'Make a topic of a table that another program writes',
    exposes: 'change',
    input: z.strictObject({
      table: kafkaString.describe('As the config bayou.attach.table.'),
      name: topicName.optional().describe('By default the last part of the address.'),
      partitions: z.int32().min(1).default(1),
      key: kafkaString.optional().describe('As the config bayou.attach.key.'),
      value: kafkaString.optional().describe('As the config bayou.attach.value.'),
      timestamp: kafkaString.optional().describe('As the config bayou.attach.timestamp.'),
      from: kafkaString.optional().describe('As the config bayou.attach.from.'),
    }),
    output: z.object({
      name: z.string(),
      partitions: z.int(),
      warnings: z.array(z.string()).optional().describe('What does not apply to an attached topic.'),
    }),
  },
} as const satisfies Routes
