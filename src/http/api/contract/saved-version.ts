/** A schema in the wrapping of the registry's REST API, which is also what `bayou schemas show --json` prints. */
import { z } from 'zod'
import { jsonOrUndefined } from '../../../../storage/json/json-or-undefined.ts'
import { schemaType } from './schemas.ts'

const savedVersion = z.object({
  schema: z.string(),
  schemaType: schemaType.optional(),
  references: z.array(z.object({ name: z.string(), subject: z.string(), version: z.int() })).nullish(),
  metadata: z.unknown().optional(),
  ruleSet: z.unknown().optional(),
})
/** What the API may state besides. An object with any other member is a schema itself. */
const members = new Set([...Object.keys(savedVersion.shape), 'subject', 'version', 'id', 'guid', 'maxId', 'ts', 'deleted'])

/** Returns null if the text is no such wrapping. Taken for a JSON Schema, a wrapping would be valid, and accept anything. */
export function savedVersionIn(text: string): z.infer<typeof savedVersion> | null {
  const json = jsonOrUndefined(text)
  const { data } = savedVersion.safeParse(json)
  return data !== undefined && Object.keys(json as object).every(name => members.has(name)) ? data : null
}
