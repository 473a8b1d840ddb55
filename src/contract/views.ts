/** Routes for views: named queries, whose results may be kept as tables. */
import { z } from 'zod'
import { done, nothing } from './route.ts'
import type { Routes } from './route.ts'
import { sqlText } from './sql.ts'

/** A name is that of a folder and of a table in other engines, some of which ignore letter case. */
export const viewName = z.string().regex(/^[a-z\d][a-z\d_-]{0,127}$/, {
  error: 'a view name must be 1 to 128 lower-case letters, digits, "_" or "-", and begin with a letter or digit',
})

const intervalError = { error: 'the time between refreshes must be from 1 second to 30 days' }
export const everyMs = z
  .int()
  .min(1000, intervalError)
  .max(30 * 86_400_000, intervalError)

const view = z.object({
  name: z.string(),
  sql: z.string().nullable().describe('Null unless the caller may read records, and has DESCRIBE_CONFIGS on the view.'),
  everyMs: z.int().nullable().describe('Time between refreshes. Null if the view is computed when it is read.'),
  owner: z.string().describe('The user with whose permissions the query runs.'),
  state: z
    .enum(['on-read', 'pending', 'ok', 'failing'])
    .describe('`on-read`: the view has no table. `pending`: its table does not have a result of the present query yet.'),
  problem: z.string().nullable().describe('Why the last refresh failed.'),
  table: z
    .object({
      location: z.string(),
      version: z.int(),
      rows: z.int(),
      refreshedAt: z.int().describe('The rows have all that the topics had at this time, in Unix milliseconds.'),
      tookMs: z.int(),
      columns: z.array(z.object({ name: z.string(), type: z.string() })),
    })
    .nullable()
    .describe('The last result. Null if there is none.'),
  warnings: z.array(z.string()),
})
export type ViewStatus = z.infer<typeof view>

const named = z.strictObject({ view: viewName })
const interval = everyMs.nullable().optional()

export const viewRoutes = {
  'GET /views': {
    id: 'listViews',
    summary: 'List the views',
    exposes: 'view',
    input: nothing,
    output: z.object({ views: z.array(view) }),
  },
  'POST /views': {
    id: 'createView',
    summary: 'Create a view, which SQL reads as views.NAME',
    exposes: 'change',
    input: z.strictObject({
      name: viewName,
      sql: sqlText,
      everyMs: interval.describe('Keep the result as a Delta table, and refresh it at this interval.'),
    }),
    output: view,
  },
  'GET /views/:view': {
    id: 'describeView',
    summary: "Show a view's query, state and last result",
    exposes: 'view',
    input: named,
    output: view,
  },
  'PATCH /views/:view': {
    id: 'alterView',
    summary: "Change a view's query or its interval",
    exposes: 'change',
    input: named.extend({
      sql: sqlText.optional().describe('The caller becomes the owner.'),
      everyMs: interval.describe('Null deletes the table, so that the view is computed when it is read.'),
    }),
    output: view,
  },
  'POST /views/:view/refresh': {
    id: 'refreshView',
    summary: "Refresh a view's table now",
    exposes: 'change',
    input: named,
    output: view,
  },
  'DELETE /views/:view': {
    id: 'deleteView',
    summary: 'Delete a view and its table',
    exposes: 'change',
    input: named,
    output: done,
  },
} as const satisfies Routes
