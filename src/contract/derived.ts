/** Routes for derived topics. */
import { z } from 'zod'
import { done, sourceRecord, suggestions, topicName } from './route.ts'
import type { Routes } from './route.ts'

const sql = z
  .string()
  .min(1, { error: 'the query is empty' })
  .max(20_000, { error: 'the query must be at most 20,000 characters long' })
  .refine(text => text.isWellFormed() && !text.includes('\0'), { error: 'must be valid Unicode without NUL' })
const from = z
  .enum(['earliest', 'latest'])
  .optional()
  .describe(
    'Where to start reading a source topic that the derived topic has not read before. Defaults to `earliest`, unless the table of that topic keeps older records than its consumers get.',
  )
const onError = z
  .enum(['list', 'stop'])
  .describe('How to handle a record that fails: `stop` stops the derived topic, and `list` skips it and logs it in `TOPIC.errors`.')
const skipFiltered = z
  .boolean()
  .optional()
  .describe(
    'If true, a source record that produces no row never results in a tombstone. If false, it deletes its key, even in a log of events. The choice persists when the query is changed.',
  )
const asEvents = z
  .boolean()
  .optional()
  .describe(
    'Accept a query that drops the deletes or truncates of its sources. The topic then has no current state. The choice persists when the query is changed.',
  )
const named = z.strictObject({ topic: topicName })
const columns = z.array(z.object({ name: z.string(), type: z.string() }))
const warnings = z.array(z.string())
const configs = z.record(z.string(), z.string())

const failure = z.object({
  source: z.string(),
  partition: z.int(),
  offset: z.int(),
  kind: z.string().describe('Type of failure: unreadable, schema, type, name, expression, json, size, key or timestamp.'),
  field: z.string().nullable(),
  detail: z.string().nullable().describe('Details from the source record, if it still exists and the caller may read it.'),
})
export type DerivedFailure = z.infer<typeof failure>

const derived = z.object({
  name: z.string(),
  state: z.enum(['running', 'paused', 'stopped']),
  problem: z.string().nullable().describe('Why the derived topic has stopped or is blocked.'),
  failedRecord: sourceRecord.optional().describe('The source record that has stopped the derived topic, if any.'),
  sql: z.string().nullable().describe("The query. Null if the caller may not describe the topic's configs."),
  owner: z.string(),
  onError,
  sources: z.array(z.object({ name: z.string(), lag: z.int().nullable(), failed: z.int().nullable() })),
  lag: z.int().nullable().describe('Number of source offsets that remain to be read. Null if currently unknown.'),
  failed: z.int().nullable().describe('Number of source records that were logged as failed.'),
  warnings: warnings.describe('Warnings about data that the derived topic omits or may be missing.'),
})
export type DerivedTopic = z.infer<typeof derived>

const trial = z.object({
  partitions: z.int(),
  configs,
  columns,
  records: z.array(z.object({ key: z.string().nullable(), value: z.string().nullable(), timestamp: z.int() })),
  failures: z.array(failure),
  read: z.int().describe('Number of source records tested, taken from the start of each source.'),
  warnings,
  conflicts: warnings.describe(
    'With `alters`: warnings about downstream topics that read a field that the new query drops or changes to another type.',
  ),
})
export type DerivedTrial = z.infer<typeof trial>

const definition = {
  sql,
  from,
  skipFiltered,
  asEvents,
  partitions: z.int32().min(1).optional().describe('Number of partitions. Defaults to the highest partition count among the sources.'),
  configs: configs.default({}),
}

export const derivedRoutes = {
  'GET /derived-topics': {
    id: 'listDerivedTopics',
    summary: 'List derived topics with their state and lag',
    exposes: 'view',
    input: z.strictObject({ topic: topicName.optional().describe('Return only this topic, if it is a derived topic.') }),
    output: z.object({ topics: z.array(derived) }),
  },
  'POST /derived-topics': {
    id: 'createDerivedTopic',
    summary: 'Create a derived topic: a continuous SQL query over other topics that writes each result row exactly once',
    exposes: 'change',
    input: z.strictObject({ name: topicName, ...definition, onError: onError.default('stop') }),
    output: z.object({ name: z.string(), partitions: z.int(), configs, columns, warnings }),
  },
  'POST /derived-topic-trials': {
    id: 'tryDerivedTopic',
    summary: "Validate a derived topic's query and test it on the first records of its sources",
    exposes: 'records',
    input: z.strictObject({
      ...definition,
      alters: topicName.optional().describe("Test the query as a replacement for this derived topic's current query."),
      limit: z.int().min(1).max(100).default(10).describe('Maximum number of records to return, and also of failures.'),
    }),
    output: trial,
  },
  'GET /derived-topics/:topic': {
    id: 'describeDerivedTopic',
    summary: "Get a derived topic's query, state and lag",
    exposes: 'view',
    input: named,
    output: derived,
  },
  'GET /derived-topics/:topic/errors': {
    id: 'listDerivedErrors',
    summary: 'List the most recent failed source records, newest first',
    exposes: 'records',
    input: named.extend({ limit: z.int().min(1).max(100).default(20) }),
    output: z.object({ failures: z.array(failure) }),
  },
  'GET /derived-topics/:topic/failed-record': {
    id: 'testFailedRecord',
    summary: 'Test the record that has stopped a derived topic again, and suggest a query that accepts it',
    exposes: 'records',
    input: named,
    output: z.object({
      failure: failure.nullable().describe('Null if a resumed topic would pass the record, or if the caller may not test it.'),
      suggestions: suggestions.describe('Queries with a cast, for which the record does not fail.'),
    }),
  },
  'PATCH /derived-topics/:topic': {
    id: 'alterDerivedTopic',
    summary: 'Change the query for subsequent records, or the error handling; a stopped derived topic resumes',
    exposes: 'change',
    input: named.extend({
      sql: sql.optional(),
      replaces: sql
        .optional()
        .describe('The query that the caller has read. If the topic has another one by now, the change is refused with QUERY_CHANGED.'),
      from,
      onError: onError.optional(),
      skipFiltered,
      asEvents,
      force: z.boolean().default(false).describe('Set the query even if it breaks derived topics that read this one. They are stopped.'),
    }),
    output: derived.extend({ configs }),
  },
  'POST /derived-topics/:topic/pause': {
    id: 'pauseDerivedTopic',
    summary: 'Pause a derived topic',
    exposes: 'change',
    input: named,
    output: derived,
  },
  'POST /derived-topics/:topic/resume': {
    id: 'resumeDerivedTopic',
    summary: 'Resume a paused or stopped derived topic',
    exposes: 'change',
    input: named.extend({
      skipLost: z.boolean().default(false).describe('Skip source records that were deleted before the derived topic read them.'),
      skipFailed: z.boolean().default(false).describe('Skip the record that has stopped the derived topic, and log it in `TOPIC.errors`.'),
    }),
    output: derived,
  },
  'DELETE /derived-topics/:topic': {
    id: 'detachDerivedTopic',
    summary: "Remove a derived topic's query, turning it into a regular topic with the same records",
    exposes: 'change',
    input: named,
    output: done,
  },
} as const satisfies Routes
