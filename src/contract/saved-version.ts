/** A schema in the wrapping of the registry's REST API, which is also what `bayou schemas show --json` prints. */
import { jsonOrUndefined } from '../../storage/json/json-or-undefined.ts'
import { parseJson, printJson } from '../../storage/schemas/formats/json-text.ts'
import type { JsonObject } from '../../storage/schemas/formats/json-text.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'

/** The registry checks these members. The console cannot, because it has no zod. */
interface SavedVersion {
  readonly schema: string
  readonly schemaType?: string
  readonly references: readonly { readonly name?: string }[]
}

const contents = new Set(['schema', 'schemaType', 'references', 'metadata', 'ruleSet'])
/** These say where the schema was registered. An object with any further member is a schema itself. */
const places = new Set(['subject', 'version', 'id', 'guid', 'maxId', 'ts', 'deleted'])

/** Returns null if the text is no such wrapping. Taken for a JSON Schema, a wrapping would be valid, and accept anything. */
export function savedVersionIn(text: string): SavedVersion | null {
  const members = Object.entries(jsonOrUndefined(text) ?? {}).filter(([name]) => !places.has(name))
  const saved = Object.fromEntries(members) as Partial<SavedVersion>
  if ((saved.schema ?? null) === null || !members.every(([name]) => contents.has(name))) return null
  const schema = typeof saved.schema === 'string' ? saved.schema : unfoldedSchemaIn(text)
  return { ...saved, schema, references: Array.isArray(saved.references) ? saved.references.filter(Boolean) : [] }
}

/** A tool such as jq may have unfolded the text of the schema. Its numbers must keep their digits. */
function unfoldedSchemaIn(text: string): string {
  try {
    return printJson((parseJson(text, true) as JsonObject)['schema']!)
  } catch (error) {
    // The registry has the same parser, so it refuses this text, and says why.
    if (error instanceof Refusal) return text
    throw error
  }
}
