/** Routes that erase records for good. */
import { z } from 'zod'
import { topicName } from './route.ts'
import type { Routes } from './route.ts'

export const erasedKeysMax = 10_000

/**
 * Returns the name of the TOPIC resource on which the right to erase is granted. No topic name begins with `@`, so ACLs on topic names or
 * their prefixes do not match it.
 */
export function erasureResource(topic: string): string {
  return `@erase:${topic}`
}

const text = z.string().refine(given => given.isWellFormed(), { error: 'must be valid Unicode' })

const request = z.strictObject({
  topic: topicName,
  keys: z
    .array(z.union([text, z.strictObject({ base64: z.base64() })], { error: 'must be a string or {"base64": "…"}' }))
    .min(1)
    .max(erasedKeysMax)
    .optional()
    .describe(
      'Erase the records with any of these keys. In a CDC topic, keys are compared without their schema. Specify either `keys` or `where`.',
    ),
  where: text
    .min(1)
    .max(90_000)
    .refine(given => !given.includes('\0'), { error: 'must not contain NUL' })
    .optional()
    .describe('Erase the records that match this condition, in DuckDB SQL.'),
  earlier: z
    .enum(['erase', 'keep'])
    .optional()
    .describe(
      'Required if `where` matches the current state of a key but not its earlier records. `erase` erases them too. `keep` makes the last of them current again.',
    ),
  except: z
    .array(text.max(249))
    .max(1000)
    .optional()
    .describe('Derived topics that may keep rows which the erasure cannot find. Without this, such a topic refuses the erasure.'),
})

const warnings = z
  .array(z.string())
  .describe('Warnings from the query that selects the records. They may report records that the condition could not evaluate.')

const sideEffects = z.array(z.string()).describe('What else the erasure removes, in addition to the selected records.')

const preview = z.object({
  records: z.int(),
  partitions: z.array(z.object({ partition: z.int(), records: z.int(), firstOffset: z.int(), lastOffset: z.int() })),
  quarantined: z.int().describe('Number of quarantined objects that the erasure would delete because they cannot be searched.'),
  warnings,
  sideEffects,
  notReached: z.array(z.string()).describe('Copies of the records that the erasure would currently be unable to delete.'),
})
export type ErasurePreview = z.infer<typeof preview>

const erasure = z.object({
  id: z.string(),
  topic: z.string().describe("The topic's name at the time of the request."),
  condition: z
    .enum(['key', 'where', 'restore', 'source'])
    .describe(
      'How the records were selected. `restore`: the erasure reapplies erasures that were missing from a restored backup. `source`: it propagates an erasure from a source topic.',
    ),
  records: z.int(),
  queryWarnings: z.int().describe('Number of warnings from the query that selected the records.'),
  requestedBy: z.string(),
  requestedAt: z.int().describe('Unix milliseconds.'),
  step: z
    .enum(['rows', 'history', 'lanes', 'done'])
    .describe(
      'The current step. From `history` onward, consumers and queries no longer see the records. `lanes` is the step for the write-ahead logs.',
    ),
  waitsFor: z.string().nullable().describe('What the current step is waiting for.'),
  endedAt: z
    .int()
    .nullable()
    .describe(
      'When the last object containing the records was deleted, in Unix milliseconds. Once it is set, the erasure is complete and this response is its receipt.',
    ),
  lastByte: z
    .object({ state: z.enum(['gone', 'expiring', 'kept', 'unknown']), at: z.int().nullable() })
    .nullable()
    .describe(
      'For a completed erasure: whether the bucket still holds deleted objects through versioning or soft delete, and when they expire. `kept` means that they never expire.',
    ),
  sideEffects,
  mirrors: z
    .array(
      z.object({
        clusterId: z.string(),
        link: z.string(),
        isErased: z.boolean().describe('Whether the mirror has completed an erasure with the same id.'),
      }),
    )
    .describe('Mirrors of the topic in other clusters, as last reported by their links.'),
  derived: z
    .array(z.object({ topic: z.string(), id: z.string(), records: z.int() }))
    .describe('For a completed erasure: the erasures of rows that derived topics had produced from the erased records.'),
  notReached: z.array(z.string()).describe('For a completed erasure: copies of the records that it cannot delete.'),
})
export type Erasure = z.infer<typeof erasure>

export const erasureRoutes = {
  'POST /topics/:topic/erasures/preview': {
    id: 'previewErasure',
    summary: 'Count the records that an erasure would remove',
    exposes: 'records',
    input: request,
    output: preview,
  },
  'POST /topics/:topic/erasures': {
    id: 'eraseRecords',
    summary: 'Start erasing records from a topic, its tables and all other objects in the object store',
    exposes: 'change',
    input: request,
    output: erasure.extend({ warnings }),
  },
  'GET /topics/:topic/erasures': {
    id: 'listErasures',
    summary: "List a topic's erasures in progress, and the receipts of the most recently completed ones",
    exposes: 'records',
    input: z.strictObject({
      topic: topicName,
      limit: z.int().min(1).max(1000).default(100).describe('Maximum number of completed erasures to return.'),
    }),
    output: z.object({ erasures: z.array(erasure) }),
  },
  'GET /topics/:topic/erasures/:id': {
    id: 'describeErasure',
    summary: 'Get the progress of an erasure, or its receipt if it is complete',
    exposes: 'records',
    input: z.strictObject({ topic: topicName, id: z.string().regex(/^[\w-]{1,22}$/, { error: 'is not a valid erasure id' }) }),
    output: erasure,
  },
} as const satisfies Routes
