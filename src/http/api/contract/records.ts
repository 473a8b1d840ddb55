/** Routes that read, search and produce records. */
import { z } from 'zod'
import { kafkaString, offset, partition, time, topicName } from './route.ts'
import type { Routes } from './route.ts'
import { schemaType } from './schemas.ts'

/** A lone surrogate has no UTF-8 encoding, and would be stored as another character. */
const unicode = z.string().refine(text => text.isWellFormed(), { error: 'must be valid Unicode' })
const bytes = z
  .union([unicode, z.strictObject({ base64: z.base64() }), z.null()], { error: 'must be a string, {"base64": "…"} or null' })
  .describe('A string if the bytes are valid UTF-8, otherwise an object with their Base64.')
export type Bytes = z.infer<typeof bytes>

const decoded = z
  .object({
    schema: z.string().nullable().describe('The id or GUID of the schema. Null if the subject of the topic was not found.'),
    type: schemaType.nullable().describe('Null if the schema was not found.'),
    subject: z
      .string()
      .nullable()
      .describe('The bayou.value.subject of the topic, if the schema is its latest version and no id has named it.'),
    json: z.string().nullable().describe('A JSON text, so that its numbers keep all their digits. Null if there is an error.'),
    error: z.string().nullable(),
  })
  .describe('Only with `decode`, and if the bytes name a schema or the topic does.')
export type Decoded = z.infer<typeof decoded>

const record = z.object({
  partition,
  offset,
  timestamp: z.number().describe('Unix milliseconds; -1 if the record has none.'),
  key: bytes,
  value: bytes,
  headers: z.array(z.object({ key: z.string(), value: bytes })),
  valueBytes: z.int().describe('The size of the whole value.'),
  isTruncated: z.boolean().describe('Whether `truncate` has cut the key, the value, a header or their JSON.'),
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
  partition: partition.optional().describe("By default by the hash of the key, as Java's producer chooses it."),
  timestamp: z.int().min(0).optional().describe('Unix milliseconds; by default now.'),
})
export type NewRecord = z.input<typeof newRecord>

const cursor = z
  .string()
  .max(200_000)
  .regex(/^(\d{1,9}:\d{1,15}(,\d{1,9}:\d{1,15})*)?$/, { error: 'a cursor is a list of partition:offset, such as 0:15,1:20' })
  .describe('A position in each partition, such as `0:15,1:20`.')

/** The input that all reading routes share. At most one of `from`, `offset`, `time` and `cursor` may be set. */
const reading = z.strictObject({
  topic: topicName,
  partition: partition.optional().describe('By default all.'),
  from: z.enum(['earliest', 'latest']).optional(),
  offset: offset.optional().describe('Start at this offset in each partition that is read.'),
  time: time.optional(),
  cursor: cursor.optional(),
  isolation: z.enum(['committed', 'uncommitted']).default('committed').describe('`uncommitted` includes open and aborted transactions.'),
  truncate: z.int().min(1).optional().describe('Cut keys, values and headers to so many bytes.'),
  decode: z.boolean().default(false).describe('Also return keys and values with a schema as JSON. A search then reads that JSON too.'),
})

const leftOut = z.string().optional().describe('What a reading to the end leaves out, because an open transaction holds it back.')

const searchProgress = {
  scanned: z.int().describe('Offsets that were searched.'),
  total: z.int().describe('Offsets from the start of the search to the end that the topic had then.'),
  hits: z.int(),
  cursor: cursor.describe('Continues the search.'),
}

export const recordRoutes = {
  'GET /topics/:topic/records': {
    id: 'readRecords',
    summary: 'A page of records, oldest first; by default from the start, with from=latest the newest ones',
    exposes: 'records',
    input: reading.extend({
      direction: z
        .enum(['forward', 'backward'])
        .optional()
        .describe('`backward` returns the records before the position. It is the default with from=latest.'),
      limit: z.int().min(1).max(10_000).default(100).describe('A page also ends at about 8 MiB.'),
    }),
    output: z.object({
      records: z.array(record),
      next: cursor.describe('The position after the page: for the next page, or to follow from there.'),
      previous: cursor.describe('The position before the page: with direction=backward for the page before.'),
      hasNext: z.boolean(),
      hasPrevious: z.boolean(),
    }),
  },
  'GET /topics/:topic/records/follow': {
    id: 'followRecords',
    summary: 'Records as they arrive, by default from now on; the first event has no records and comes when the position is fixed',
    exposes: 'records',
    isStream: true,
    input: reading.extend({
      limit: z.int().min(1).optional().describe('End after so many records.'),
      untilEnd: z.boolean().default(false).describe('End at the offsets that the topic has now. The default start is then `earliest`.'),
    }),
    output: z.object({ records: z.array(record), cursor, warning: leftOut }),
  },
  'GET /topics/:topic/records/search': {
    id: 'searchRecords',
    summary: 'Records that contain a text, by default from the start; closing the connection stops the search',
    exposes: 'records',
    isStream: true,
    input: reading.extend({
      text: z.string().min(1).max(1000),
      in: z.enum(['all', 'key', 'value', 'headers']).default('all'),
      matchCase: z.boolean().default(false),
      limit: z.int().min(1).max(10_000).default(100).describe('End after so many hits.'),
    }),
    output: z.object({
      records: z.array(record).describe('New hits; empty in an event that only reports progress.'),
      ...searchProgress,
      undecoded: z.int().optional().describe('With `decode`: the keys and values that did not decode, and were searched only as bytes.'),
      end: z.enum(['complete', 'limit']).nullable().describe('Why the search has ended; null before the last event.'),
      warning: leftOut,
    }),
  },
  'POST /topics/:topic/records': {
    id: 'produceRecords',
    summary: 'Produce records; the response comes when they are durable',
    exposes: 'change',
    input: z.strictObject({ topic: topicName, records: z.array(newRecord).min(1).max(10_000) }),
    output: z.object({ records: z.array(z.object({ partition, offset })).describe('In the order of the request.') }),
  },
} as const satisfies Routes
