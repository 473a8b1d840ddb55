/** Routes that read, search and produce records. */
import { z } from 'zod'
import { kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'
import { schemaType } from './schemas.ts'

/** A lone surrogate has no UTF-8 encoding, and would be stored as another character. */
const unicode = z.string().refine(text => text.isWellFormed(), { error: 'must be valid Unicode' })
const bytes = z
  .union([unicode, z.strictObject({ base64: z.base64() }), z.null()], { error: 'must be a string, {"base64": "…"} or null' })
  .describe('A string if the bytes are valid UTF-8, otherwise an object with the Base64-encoded bytes.')
export type Bytes = z.infer<typeof bytes>

const decoded = z
  .object({
    schema: z.string().nullable().describe("Schema id or GUID. Null if the topic's subject was not found."),
    type: schemaType.nullable().describe('Schema type. Null if the schema was not found.'),
    subject: z
      .string()
      .nullable()
      .describe("The topic's bayou.value.subject, if the record has no schema id and was decoded with that subject's latest version."),
    json: z
      .string()
      .nullable()
      .describe('The decoded data as a JSON string, which preserves numeric precision. Null if there is an error.'),
    error: z.string().nullable(),
  })
  .describe('Present only with `decode`, and only if the record or the topic specifies a schema.')
export type Decoded = z.infer<typeof decoded>

const record = z.object({
  partition,
  offset,
  timestamp: z.number().describe('Unix milliseconds; -1 if the record has none.'),
  key: bytes,
  value: bytes,
  headers: z.array(z.object({ key: z.string(), value: bytes })),
  valueBytes: z.int().describe('Size of the value in bytes, before truncation.'),
  isTruncated: z.boolean().describe('Whether `truncate` shortened the key, the value, a header or their decoded JSON.'),
  decodedKey: decoded.optional(),
  decodedValue: decoded.optional(),
})
export type TopicRecord = z.infer<typeof record>

export const newRecord = z.strictObject({
  key: bytes.default(null),
  value: bytes,
  headers: z
    .array(z.strictObject({ key: kafkaString, value: bytes }))
    .max(1000)
    .default([]),
  partition: partition.optional().describe('Target partition. By default, it is chosen by hashing the key, as the Java producer does.'),
  timestamp: z.int().min(0).optional().describe('Unix milliseconds. Defaults to the current time.'),
})
export type NewRecord = z.input<typeof newRecord>

export const cursor = z
  .string()
  .max(200_000)
  .regex(/^(\d{1,9}:\d{1,15}(,\d{1,9}:\d{1,15})*)?$/, { error: 'a cursor is a list of partition:offset, such as 0:15,1:20' })
  .describe('A position in each partition, such as `0:15,1:20`.')

/** The input that all reading routes share. At most one of `from`, `offset`, `time` and `cursor` may be set. */
const reading = z.strictObject({
  topic: topicName,
  partition: partition.optional().describe('Partition to read. Defaults to all partitions.'),
  from: z.enum(['earliest', 'latest']).optional(),
  offset: offset.optional().describe('Start at this offset in each partition that is read.'),
  time: time.optional(),
  cursor: cursor.optional(),
  isolation: z.enum(['committed', 'uncommitted']).default('committed').describe('`uncommitted` includes open and aborted transactions.'),
  truncate: z.int().min(1).optional().describe('Truncate keys, values and headers to this many bytes.'),
  decode: z
    .boolean()
    .default(false)
    .describe('Also decode keys and values that have a schema, and return them as JSON. A search then also matches the decoded JSON.'),
})

const leftOut = z.string().optional().describe('Describes the records that a read to the end omits because of an open transaction.')

const searchProgress = {
  scanned: z.int().describe('Number of offsets searched so far.'),
  total: z.int().describe("Total number of offsets to search, up to the topic's end offsets when the search started."),
  hits: z.int(),
  cursor: cursor.describe('Cursor from which to continue the search.'),
}

export const recordRoutes = {
  'GET /topics/:topic/records': {
    id: 'readRecords',
    summary: 'Read a page of records, oldest first; starts at the beginning by default, and from=latest returns the newest records',
    exposes: 'records',
    input: reading.extend({
      direction: z
        .enum(['forward', 'backward'])
        .optional()
        .describe('`backward` returns the records before the position. It is the default with from=latest.'),
      limit: z.int().min(1).max(10_000).default(100).describe('Maximum number of records. A page is also limited to about 8 MiB.'),
    }),
    output: z.object({
      records: z.array(record),
      next: cursor.describe('Cursor after this page. Use it to get the next page, or to stream records from there.'),
      previous: cursor.describe('Cursor before this page. Use it with direction=backward to get the previous page.'),
      hasNext: z.boolean(),
      hasPrevious: z.boolean(),
    }),
  },
  'GET /topics/:topic/records/follow': {
    id: 'followRecords',
    summary:
      'Stream records as they arrive, from the current end by default; the first event has no records and is sent once the start position is set',
    exposes: 'records',
    isStream: true,
    input: reading.extend({
      limit: z.int().min(1).optional().describe('Stop after this many records.'),
      untilEnd: z
        .boolean()
        .default(false)
        .describe("Stop at the topic's current end offsets. The start position then defaults to `earliest`."),
      untilOffset: offset.optional().describe('With `untilEnd`: stop before this offset in each partition.'),
      since: time.optional().describe('Leave out the records with an earlier timestamp, wherever the stream starts.'),
      untilTime: time
        .optional()
        .describe('With `untilEnd`: leave out the records that are at least this new. `time` then also acts as `since`.'),
      stopAtTime: z
        .boolean()
        .optional()
        .describe('With `untilTime`: end each partition before its first record that is that new, so that the cursor passes none of them.'),
      where: z
        .string()
        .min(1)
        .max(4000)
        .refine(text => text.isWellFormed() && !text.includes('\0'), { error: 'must be valid Unicode without NUL' })
        .optional()
        .describe("With `untilEnd`: a condition in SQL that the records must meet. The topic's alias is `record`."),
    }),
    output: z.object({
      records: z.array(record),
      cursor,
      warning: leftOut,
      sqlWarnings: z.array(z.string()).optional().describe('The warnings of the query for `where`, in the first event.'),
    }),
  },
  'GET /topics/:topic/records/search': {
    id: 'searchRecords',
    summary: 'Search for records that contain a string, from the beginning by default; closing the connection stops the search',
    exposes: 'records',
    isStream: true,
    input: reading.extend({
      text: z.string().min(1).max(1000),
      in: z.enum(['all', 'key', 'value', 'headers']).default('all'),
      matchCase: z.boolean().default(false),
      limit: z.int().min(1).max(10_000).default(100).describe('Stop after this many matches.'),
    }),
    output: z.object({
      records: z.array(record).describe('New matches, oldest first. Empty in an event that only reports progress.'),
      ...searchProgress,
      undecoded: z
        .int()
        .optional()
        .describe('With `decode`: the number of keys and values that could not be decoded and were searched only as raw bytes.'),
      end: z.enum(['complete', 'limit']).nullable().describe('Why the search ended. Null until the last event.'),
      warning: leftOut,
    }),
  },
  'POST /topics/:topic/records': {
    id: 'produceRecords',
    summary: 'Produce records; responds once they are durable',
    exposes: 'change',
    input: z.strictObject({
      topic: topicName,
      records: z.array(newRecord).max(10_000).describe('An empty list only creates the topic, as a record would.'),
    }),
    output: z.object({
      records: z.array(z.object({ partition, offset })).describe('Partition and offset of each record, in request order.'),
    }),
  },
} as const satisfies Routes
