/** JSON Schema as a format of the registry: drafts 4, 6, 7, 2019-09 and 2020-12. A schema that names none of them counts as draft 7. */
import { Ajv } from 'ajv'
import Ajv04 from 'ajv-draft-04'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { Budget } from '../format.ts'
import type { Format } from '../format.ts'
import { isObject, printJson, sortedJson } from '../json-text.ts'
import type { Json } from '../json-text.ts'
import { jsonProblems } from './json-compatibility.ts'
import { loadJsonSchema } from './json-documents.ts'
import { isPattern } from './json-patterns.ts'

/** Draft 6 has no entry, because draft 7 only adds keywords to it. */
export const drafts = { 'draft-04': Ajv04.default, '2019-09': Ajv2019, '2020-12': Ajv2020, 'draft-07': Ajv }
export type Draft = keyof typeof drafts
const validators = new Map<Draft, Pick<Ajv, 'validateSchema' | 'errors'>>()

export const jsonSchema: Format = {
  parse(source) {
    const { root, patterns } = loadJsonSchema(source)
    const canonical = printJson(root)
    const budget = new Budget()
    const [wrong] = [...patterns].filter(pattern => !isPattern(pattern, budget))
    const flaw =
      wrong === undefined ? violationOf(canonical) : `the pattern ${JSON.stringify(wrong.slice(0, 100))} is not a regular expression`
    return { canonical, normal: printJson(sortedJson(root)), flaw }
  },
  compare: (reader, writer) => jsonProblems(loadJsonSchema(reader), loadJsonSchema(writer)),
}

/** The draft that the value of `$schema` names. */
export function draftOf(url: Json | undefined): Draft {
  return (Object.keys(drafts) as Draft[]).find(name => typeof url === 'string' && url.includes(name)) ?? 'draft-07'
}

/** Checks a schema against the meta-schema of its draft. The schema itself is never compiled. */
function violationOf(text: string): string | null {
  const root = JSON.parse(text) as Json
  if (!isObject(root)) return null
  const { $schema, ...schema } = root
  const draft = draftOf($schema)
  if (!validators.has(draft)) {
    // Duplicates in `enum` do no harm, and looking for them takes quadratic time.
    const made = new drafts[draft]({ strict: false, validateFormats: false, logger: false }).removeKeyword('uniqueItems')
    // The first check compiles the meta-schema. An interruption of that would leave the validator broken.
    void made.validateSchema({})
    validators.set(draft, made)
  }
  const validator = validators.get(draft)!
  if (validator.validateSchema(schema) === true) return null
  const { instancePath, message } = validator.errors![0]!
  return `${instancePath || 'the schema'} ${message} (${draft})`
}
