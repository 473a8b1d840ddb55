/** Routes for derived topics. */
import { z } from 'zod'
import { done, topicName } from './route.ts'
import type { Routes } from './route.ts'

const sql = z
  .string()
  .min(1, { error: 'the query is empty' })
  .max(20_000, { error: 'a query has at most 20,000 characters' })
  .refine(text => text.isWellFormed() && !text.includes('\0'), { error: 'must be valid Unicode without NUL' })
const from = z.enum(['earliest', 'latest']).default('earliest').describe('Where it begins in a source that it has not read before.')
const onError = z.enum(['list', 'stop']).describe('What a failed record does: it is listed in `TOPIC.errors`, or it stops the topic.')
const skipFiltered = z
  .boolean()
  .optional()
  .describe(
    'True: a record that yields no row never becomes a tombstone. False: it may, without a warning. A later query keeps the choice.',
  )
const named = z.strictObject({ topic: topicName })
const columns = z.array(z.object({ name: z.string(), type: z.string() }))
const warnings = z.array(z.string())
const configs = z.record(z.string(), z.string())

const failure = z.object({
  source: z.string(),
  partition: z.int(),
  offset: z.int(),
  kind: z.string().describe('unreadable, schema, type, expression, json, size, key or timestamp.'),
  field: z.string().nullable(),
  detail: z.string().nullable().describe('From the source record, if the caller may read it and it is still there.'),
})
export type DerivedFailure = z.infer<typeof failure>

const derived = z.object({
  name: z.string(),
  state: z.enum(['running', 'paused', 'stopped']),
  problem: z.string().nullable().describe('Why it has stopped, or what holds it up.'),
  sql: z.string().nullable().describe('Null for a caller who may not see the configs of the topic.'),
  owner: z.string(),
  onError,
  sources: z.array(z.object({ name: z.string(), lag: z.int().nullable(), failed: z.int().nullable() })),
  lag: z.int().nullable().describe('Offsets of the sources that it has still to read. Null if that is not known now.'),
  failed: z.int().nullable().describe('Records of these sources that are listed as failed.'),
  warnings: warnings.describe('What it may lack, and what it leaves out.'),
})
export type DerivedTopic = z.infer<typeof derived>

const trial = z.object({
  partitions: z.int(),
  configs,
  columns,
  records: z.array(z.object({ key: z.string().nullable(), value: z.string().nullable(), timestamp: z.int() })),
  failures: z.array(failure),
  read: z.int().describe('The number of source records that were tried: the first ones of each source.'),
  warnings,
  conflicts: warnings.describe('With `alters`: the warnings about topics that read a field which the query drops or gives another type.'),
})
export type DerivedTrial = z.infer<typeof trial>

const definition = {
  sql,
  from,
  skipFiltered,
  partitions: z.int32().min(1).optional().describe('Default: the most that a source has.'),
  configs: configs.default({}),
}

export const derivedRoutes = {
  'GET /derived-topics': {
    id: 'listDerivedTopics',
    summary: 'The derived topics with their state and lag',
    exposes: 'view',
    input: z.strictObject({ topic: topicName.optional().describe('Only this one, if it is derived.') }),
    output: z.object({ topics: z.array(derived) }),
  },
  'POST /derived-topics': {
    id: 'createDerivedTopic',
    summary: 'Create a topic that gets the rows of a query over other topics, each exactly once',
    exposes: 'change',
    input: z.strictObject({ name: topicName, ...definition, onError: onError.default('list') }),
    output: z.object({ name: z.string(), partitions: z.int(), configs, columns, warnings }),
  },
  'POST /derived-topic-trials': {
    id: 'tryDerivedTopic',
    summary: 'Check the query of a derived topic, and run it over the first records of its sources',
    exposes: 'records',
    input: z.strictObject({
      ...definition,
      alters: topicName.optional().describe('Try it as the next query of this derived topic.'),
      limit: z.int().min(1).max(100).default(10).describe('Of records, and of failures.'),
    }),
    output: trial,
  },
  'GET /derived-topics/:topic': {
    id: 'describeDerivedTopic',
    summary: 'The query, the state and the lag of a derived topic',
    exposes: 'view',
    input: named,
    output: derived,
  },
  'GET /derived-topics/:topic/errors': {
    id: 'listDerivedErrors',
    summary: 'The last source records that have failed, the newest first',
    exposes: 'records',
    input: named.extend({ limit: z.int().min(1).max(100).default(20) }),
    output: z.object({ failures: z.array(failure) }),
  },
  'PATCH /derived-topics/:topic': {
    id: 'alterDerivedTopic',
    summary: 'Set another query for the records that follow, or what failed records do. A stopped topic runs again',
    exposes: 'change',
    input: named.extend({ sql: sql.optional(), from, onError: onError.optional(), skipFiltered }),
    output: derived.extend({ configs }),
  },
  'POST /derived-topics/:topic/pause': {
    id: 'pauseDerivedTopic',
    summary: 'Let a derived topic read no more records for now',
    exposes: 'change',
    input: named,
    output: derived,
  },
  'POST /derived-topics/:topic/resume': {
    id: 'resumeDerivedTopic',
    summary: 'Let a paused or stopped derived topic go on',
    exposes: 'change',
    input: named.extend({
      skipLost: z.boolean().default(false).describe('Go on without the records that were deleted before it has read them.'),
    }),
    output: derived,
  },
  'DELETE /derived-topics/:topic': {
    id: 'detachDerivedTopic',
    summary: 'Remove the query of a derived topic, which becomes an ordinary topic with the same records',
    exposes: 'change',
    input: named,
    output: done,
  },
} as const satisfies Routes
