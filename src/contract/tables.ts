/** Routes for the Delta tables of topics. */
import { z } from 'zod'
import { kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'
import { createdTopic } from './topics.ts'

const version = z.int().min(0)

const columns = z.array(
  z.object({
    name: z.string().describe('The column name. A field of a struct has its dotted path.'),
    path: z.array(z.string()).optional().describe('The parts of the name. Present only if one of them contains a dot.'),
    type: z.string(),
  }),
)

const table = z.object({
  location: z.string().describe('Path or URL of the table, for Delta readers.'),
  endpoint: z.string().nullable().describe('Object store endpoint URL for table readers. Null for AWS and Google Cloud.'),
  isAttached: z.boolean().describe('Whether this is an attached table, which an external program writes.'),
  version: version
    .nullable()
    .describe('Current table version. Null until the table is created, which may not happen until the first flush.'),
  committedAt: z.number().nullable().describe('Commit time of the current version, in Unix milliseconds.'),
  columns,
  fieldsWithoutColumn: z.array(
    z.object({
      field: z.string(),
      reason: z.enum(['limit', 'map', 'ids', 'name', 'type', 'number', 'repeated', 'message']),
      values: z.int(),
    }),
  ),
  columnFlaws: z.array(z.string()).describe('Message values that are missing from the typed columns, each with a suggested fix.'),
  notices: z
    .array(z.object({ severity: z.enum(['warning', 'info']), text: z.string() }))
    .describe(
      'Notices, each with a suggested action: transactions that block records, effects of recent maintenance on external programs, and damage done by external jobs.',
    ),
  freshness: z.object({
    unflushedRecords: z.int().describe('Number of durable records not yet flushed to the table.'),
    lagMs: z.number().describe('Age of the oldest unflushed record, in milliseconds.'),
    flushIntervalMs: z.number(),
    trouble: z.string().nullable().describe('Why records are not being flushed to the table.'),
  }),
  typing: z
    .object({
      files: z.int(),
      rows: z.int(),
      bytes: z.int(),
      problem: z.string().nullable().describe('Why the backfill is not making progress.'),
    })
    .nullable()
    .describe(
      'Data that the `auto` format has yet to backfill into typed columns. `files` is 0 when the backfill is complete. Null for other formats.',
    ),
  current: z
    .object({
      location: z.string(),
      version: version.nullable().describe('Version of the current-state table. Null until that table is created.'),
      committedAt: z.number().nullable(),
      rows: z.int().nullable(),
    })
    .nullable()
    .describe('The current-state table, which has one row per key. Null unless bayou.current.table=true.'),
  currentFlaws: z
    .array(z.string())
    .describe('Known differences between the current-state table and its source, each with a suggested fix. Empty without such a table.'),
  streamPause: z
    .object({
      ms: z.number(),
      limit: z.enum(['maximum', 'setting', 'retention', 'budget', 'deletion']).describe('The factor that limits the pause.'),
    })
    .nullable()
    .describe(
      'How long a streaming reader can pause, estimated from the traffic so far. Null if the table is attached or does not exist yet.',
    ),
  files: z.int(),
  bytes: z.int(),
  rows: z.int().nullable().describe('Number of rows. Null if any file lacks statistics.'),
  properties: z.record(z.string(), z.string()),
})
export type Table = z.infer<typeof table>

const messageFormat = z.enum(['JSON', 'Avro', 'Protobuf'])
export type MessageFormat = z.infer<typeof messageFormat>

const preview = z.object({
  format: z.string().describe('The current value of bayou.value.format.'),
  records: z.int().describe('Number of recent records sampled.'),
  formats: z
    .array(messageFormat)
    .describe('Formats detected in the sampled values, most frequent first. Empty if most values are in some other format.'),
  columns: columns.describe('Columns that the `auto` format would create from the sampled values and keys.'),
  configs: z.record(z.string(), z.string()).describe('Topic configs to set to get these columns. Empty if no change would help.'),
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
  location: z.string().describe('The folder that the credentials can read.'),
  accessKeyId: z.string(),
  secretAccessKey: z.string(),
  sessionToken: z.string(),
  expiresAt: z.number().describe('Unix milliseconds.'),
  region: z.string(),
  endpoint: z.string().nullable().describe('S3 endpoint URL. Null for AWS.'),
  isPathStyle: z.boolean().describe('Whether to use path-style S3 addressing.'),
})
export type TableCredentials = z.infer<typeof credentials>

const topic = z.strictObject({ topic: topicName })

export const tableRoutes = {
  'GET /topics/:topic/table': {
    id: 'describeTable',
    summary: "Describe a topic's table: location, columns, freshness and size",
    exposes: 'view',
    input: topic,
    output: table,
  },
  'GET /topics/:topic/table/preview': {
    id: 'previewTable',
    summary: 'Detect the format of recent messages, and preview the columns that the `auto` format would create',
    exposes: 'records',
    input: topic,
    output: preview,
  },
  'GET /topics/:topic/table/credentials': {
    id: 'getTableCredentials',
    summary: "Get temporary, read-only S3 credentials for this table's files",
    exposes: 'records',
    input: topic.extend({ current: z.boolean().default(false).describe("Get credentials for the topic's current-state table instead.") }),
    output: credentials,
  },
  'GET /topics/:topic/table/files': {
    id: 'listTableFiles',
    summary: 'List the data files of the latest table version, newest first',
    exposes: 'view',
    input: topic.extend({ skip: z.int().min(0).default(0), limit: z.int().min(1).max(1000).default(100) }),
    output: z.object({
      total: z.int(),
      files: z.array(z.object({ path: z.string(), bytes: z.int(), rows: z.int().nullable(), modifiedAt: z.number() })),
    }),
  },
  'GET /topics/:topic/table/history': {
    id: 'listTableCommits',
    summary: "List a table's commits and their writers, newest first",
    exposes: 'view',
    input: topic.extend({
      before: version.optional().describe('Return only versions older than this one.'),
      limit: z.int().min(1).max(100).default(20),
    }),
    output: z.object({ commits: z.array(commit), hasMore: z.boolean() }),
  },
  'GET /topics/:topic/table/offsets': {
    id: 'offsetsOfVersion',
    summary: 'Get the end offsets at a table version or a point in time; defaults to the latest version',
    exposes: 'view',
    input: topic.extend({ version: version.optional(), time: time.optional() }),
    output: z.object({
      version,
      timestamp: z.number(),
      endOffsets: z.array(offset).describe('End offset of each partition, indexed by partition number.'),
    }),
  },
  'GET /topics/:topic/table/version': {
    id: 'versionOfOffset',
    summary: 'Find the first table version that contains an offset',
    exposes: 'view',
    input: topic.extend({ partition: partition.default(0), offset }),
    output: z.object({ version }),
  },
  'POST /topics/:topic/table/accept': {
    id: 'acceptCurrentFlaws',
    summary: 'Declare the present flaws of the current-state table to be false alarms, so that SQL and the catalog serve it again',
    exposes: 'change',
    input: topic,
    output: z.object({ accepted: z.array(z.string()).describe('The flaws that no longer count. Later ones do.') }),
  },
  'POST /attachments': {
    id: 'attachTable',
    summary: 'Attach an external Delta table as a topic',
    exposes: 'change',
    input: z.strictObject({
      table: kafkaString.describe('Same as the topic config bayou.attach.table.'),
      name: topicName.optional().describe("Topic name. Defaults to the last segment of the table's path or URL."),
      partitions: z.int32().min(1).default(1),
      key: kafkaString.optional().describe('Same as the topic config bayou.attach.key.'),
      value: kafkaString.optional().describe('Same as the topic config bayou.attach.value.'),
      timestamp: kafkaString.optional().describe('Same as the topic config bayou.attach.timestamp.'),
      from: kafkaString.optional().describe('Same as the topic config bayou.attach.from.'),
    }),
    output: createdTopic,
  },
} as const satisfies Routes
