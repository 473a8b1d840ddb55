/** Routes for SQL over topics. */
import { z } from 'zod'
import { time } from './route.ts'
import type { Routes } from './route.ts'

export const statementLengthMax = 100_000
export const rowsMax = 100_000

const type = z.string().describe('DuckDB type name.')

/** Its type is that of an array, because the command line and the console ask for no objects. */
const row = z.union([z.array(z.unknown()), z.record(z.string(), z.unknown())]) as z.ZodType as z.ZodArray<z.ZodUnknown>

const result = z.object({
  columns: z.array(z.object({ name: z.string(), type })),
  rows: z
    .array(row)
    .describe(
      'Integers beyond 2^53, decimals, NaN, infinities, times and blobs are strings. Structs are objects, and lists are arrays. With `rowFormat`, the rows can be objects.',
    ),
  truncated: z.boolean().describe('Whether the result has more rows than were returned.'),
  tables: z
    .array(
      z.object({
        name: z.string(),
        version: z.int().nullable().describe('Table version. Null if the table does not exist yet.'),
        files: z.int(),
        bytes: z.int(),
        refreshedAt: z.int().optional().describe('For a view that has a table or reads one: the time of its result, in Unix milliseconds.'),
      }),
    )
    .describe('The topics and views that the query read, each with the number of bytes and data files read.'),
  warnings: z.array(z.string()),
  elapsedMs: z.number(),
})
export type SqlResult = z.infer<typeof result>

const parametersMax = 10_000
const scalar = z.union([
  z.string().refine(text => text.isWellFormed(), { error: 'must be valid Unicode' }),
  z.number(),
  z.boolean(),
  z.null(),
])
const parameter = z.union([scalar, z.array(scalar).max(parametersMax)])

export const sqlText = z
  .string()
  .min(1, { error: 'the statement is empty' })
  .max(statementLengthMax, { error: 'the statement must be at most 100,000 characters long' })
  .refine(text => text.isWellFormed() && !text.includes('\0'), { error: 'must be valid Unicode without NUL' })

const statement = z.strictObject({
  sql: sqlText,
  params: z
    .union([z.array(parameter).max(parametersMax), z.record(z.string().max(100), parameter)])
    .optional()
    .describe('Values for the parameters of the statement: a list for `?` or `$1`, or an object for `$name`.'),
  rowFormat: z
    .enum(['arrays', 'objects'])
    .optional()
    .describe('With `objects`, each row is an object with the names of the columns as keys.'),
  since: time.optional().describe('Include only records at or after this timestamp: Unix milliseconds, or ISO 8601 with a time zone.'),
  allowIncomplete: z
    .boolean()
    .optional()
    .describe('Return a result that is known to be incomplete, with warnings, instead of the error INCOMPLETE.'),
})

export const sqlRoutes = {
  'POST /sql': {
    id: 'runSql',
    summary: 'Run one DuckDB SQL query over all committed records of the topics that it references',
    exposes: 'records',
    input: statement.extend({ limit: z.int().min(1).max(rowsMax).default(1000) }),
    output: result,
  },
  'POST /sql/export': {
    id: 'exportSql',
    summary: 'Run one DuckDB SQL query, and stream its whole result',
    exposes: 'records',
    isStream: true,
    input: statement.extend({ limit: z.int().min(1).optional().describe('Stop after this many rows.') }),
    output: z.object({
      result: result.omit({ rows: true }).optional().describe('Present only in the first event, which has no rows.'),
      rows: result.shape.rows,
    }),
  },
  'GET /sql/tables/:name': {
    id: 'describeSqlTable',
    summary: "List a topic's SQL columns, as of its last flush",
    exposes: 'view',
    input: z.strictObject({ name: z.string().min(1).max(300).describe('Topic name, unquoted. `topics.NAME` is also accepted.') }),
    output: z.object({
      name: z.string(),
      columns: z.array(
        z.object({ name: z.string().describe('Column name. A struct column is followed by its fields, as dotted paths.'), type }),
      ),
    }),
  },
} as const satisfies Routes
