/** How a route of the HTTP API is declared, and the zod schemas that several groups of routes share. */
import { z } from 'zod'

/**
 * What a route exposes: `view` shows names, offsets and figures; `records` shows messages, users or settings; `change` alters something.
 */
export type Exposure = 'view' | 'records' | 'change'

export interface Route {
  /** The operation id in the OpenAPI document. */
  readonly id: string
  readonly summary: string
  readonly exposes: Exposure
  /** Includes the path parameters. The other fields come from the query for GET and DELETE, and from the JSON body for other methods. */
  readonly input: z.ZodObject
  /** The JSON body of the response; with `isStream`, the data of each server-sent event. */
  readonly output: z.ZodType
  readonly isStream?: true
}

/** Routes by method and path below `/api/v1`, such as `GET /topics/:topic`. */
export type Routes = Readonly<Record<`${'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'} /${string}`, Route>>

/** Kafka's strings have at most 32,767 bytes. */
export const kafkaString = z.string().refine(text => text.isWellFormed() && Buffer.byteLength(text) <= 32_767, {
  error: 'must be valid Unicode of at most 32,767 bytes',
})
export const topicName = z.string().regex(/^[\w.-]{1,249}$/, { error: 'a topic name must be 1 to 249 letters, digits, ".", "_" or "-"' })
export const partition = z.int32().min(0)
export const offset = z.int().min(0)
export const time = z
  .union([z.int().min(0), z.iso.datetime({ offset: true }), z.iso.date()], {
    error: 'a time must be Unix milliseconds, or ISO 8601 with a time zone (2026-12-01T00:00:00Z)',
  })
  .describe('Unix milliseconds, or ISO 8601 with a time zone.')
export const nothing = z.strictObject({})
export const done = z.object({})
export const sourceRecord = z.object({ source: z.string().describe('Topic name.'), partition: z.int(), offset: z.int() })
export const suggestions = z.array(z.object({ label: z.string(), sql: z.string() }))

/** The body of every response with a status from 400 on, and the data of an event called `error`. */
export const problem = z.object({
  error: z.string(),
  code: z.string().describe('A Kafka error name, or an API-specific code such as INVALID_INPUT.'),
  hint: z.string().optional().describe('Suggested next step.'),
  suggestions: suggestions.optional().describe('Whole statements to run instead of a refused one.'),
  records: z.array(sourceRecord).optional().describe('The records because of which a statement was refused.'),
})
export type Problem = z.infer<typeof problem>
export type Suggestion = NonNullable<Problem['suggestions']>[number]
