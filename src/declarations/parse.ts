/** Validates a file of declarations, as far as that is possible without the state of the cluster. */
import { z } from 'zod'
import { errorPolicies } from '../../storage/journal/derivations.ts'
import { collisionKey } from '../../storage/journal/state.ts'
import { levels } from '../../storage/schemas/entries.ts'
import { schemaLimits } from '../../storage/schemas/refusal.ts'
import { schemaTypes } from '../../storage/schemas/schema-lookup.ts'
import { durationOf } from '../config/durations.ts'
import type { Config } from '../config/settings.ts'
import { derivedRoutes } from '../contract/derived.ts'
import { kafkaString } from '../contract/route.ts'
import { sqlText } from '../contract/sql.ts'
import { everyMs, viewName } from '../contract/views.ts'
import { quotaProblem } from '../metadata/quota-store.ts'
import type { QuotaAlteration } from '../metadata/quota-store.ts'
import { defaultName, entityText } from '../quotas/quota-entity.ts'
import { idleDenial } from '../security/acl-warnings.ts'
import { parseAcl } from '../security/acls.ts'
import { DECLARATIONS_MAX, checkedDeclaration } from '../topics/topic-declarations.ts'
import type { TopicDeclaration } from '../topics/topic-declarations.ts'
import type { Declarations, InvalidFile, Located } from './declarations.ts'
import { parseYamlFile } from './yaml-file.ts'
import type { Path } from './yaml-file.ts'

const ENTRIES_MAX = 1000
const ACLS_MAX = 50_000
const PROBLEM_LENGTH_MAX = 600

const list = (max: number) => z.array(z.unknown()).max(max).nullish()
const sections = z.strictObject({
  topics: list(DECLARATIONS_MAX),
  schemas: list(ENTRIES_MAX),
  derived: list(ENTRIES_MAX),
  views: list(ENTRIES_MAX),
  quotas: list(ENTRIES_MAX),
  acls: list(ACLS_MAX),
})

const upperCase = z.string().toUpperCase()
const lowerCase = z.string().toLowerCase()
const flag = z.stringbool({ truthy: ['true'], falsy: ['false'] })
const number = z
  .string()
  .regex(/^\d+(\.\d+)?(e[+-]?\d+)?$/i, { error: 'must be a positive number' })
  .transform(Number)
const subject = z
  .string()
  .max(schemaLimits.subjectLength)
  .regex(/^(?!:[.*])\P{Cc}+$/u, { error: 'must be a name without a context or control characters' })

const named = z.object({ name: z.string() })
const topicEntry = z.strictObject({
  name: z.string(),
  partitions: z.string().optional(),
  configs: z.record(z.string(), z.string()).nullish(),
  allowDataLoss: flag.default(false),
})
const derivedEntry = topicEntry.extend({
  sql: z.string().trim().pipe(derivedRoutes['POST /derived-topics'].input.shape.sql),
  from: lowerCase.pipe(z.enum(['earliest', 'latest'])).optional(),
  onError: lowerCase.pipe(z.enum(errorPolicies)).optional(),
  asEvents: flag.optional(),
  skipFiltered: flag.optional(),
  owner: z
    .string()
    .transform(name => name.replace(/^User:/, ''))
    .pipe(kafkaString.min(1))
    .optional(),
})
const viewEntry = z.strictObject({
  name: viewName,
  sql: z.string().trim().pipe(sqlText),
  every: z
    .string()
    .transform(durationOf)
    .pipe(z.number({ error: 'must be a duration such as 5s, 1m, 1h or 1d' }).pipe(everyMs))
    .optional(),
  owner: derivedEntry.shape.owner,
})
const schemaEntry = z.strictObject({
  subject,
  type: upperCase.pipe(z.enum(schemaTypes)).default('AVRO'),
  schema: z.string({ error: 'must be a text; write "schema: |", and the schema on the next lines' }).trim().min(1),
  references: z
    .array(z.strictObject({ name: z.string().min(1), subject, version: number.pipe(z.int32().min(1)).default(-1) }))
    .max(schemaLimits.dependencies)
    .default([]),
  compatibility: upperCase.pipe(z.enum(levels)).optional(),
})
const quotaEntry = z.strictObject({
  user: kafkaString.optional(),
  clientId: kafkaString.optional(),
  ip: kafkaString.optional(),
  limits: z.record(z.string(), number.nullable()),
})

class Invalid extends Error {
  readonly path: Path

  constructor(path: Path, message: string) {
    super(message)
    this.path = path
  }
}

/** Returns the first problem if the file is not valid. */
export function parseDeclarations(text: string, config: Config): Declarations | InvalidFile {
  const file = parseYamlFile(text)
  if (typeof file === 'string') return { problem: file.slice(0, PROBLEM_LENGTH_MAX), acls: null }
  // A script that fails, or has yet to write the rest, leaves nothing or only a header comment. That must not remove the ACLs.
  if (file.value === null) return { problem: 'it is empty, or has only comments; a file that declares nothing has the text {}', acls: null }
  const lines = new Map<string, number>()
  const claim = (key: string, what: string, path: Path): void => {
    if (lines.has(key)) throw new Invalid(path, `${what} collides with the entry in line ${lines.get(key)}`)
    lines.set(key, file.lineOf(path))
  }
  const topicOf = ({ name, partitions, configs, allowDataLoss }: z.output<typeof topicEntry>, path: Path): TopicDeclaration => {
    const topic = checkedDeclaration(name, partitions, new Map(Object.entries(configs ?? {})), allowDataLoss, config)
    if (typeof topic === 'string') throw new Invalid(path, `${name}: ${topic}`)
    claim(`topic ${collisionKey(name)}`, name, path)
    return topic
  }

  let ofAcls: Omit<InvalidFile, 'problem'> = { acls: null }
  let ofNames: Pick<InvalidFile, 'names'> = {}
  try {
    const lists = checked(sections, file.value, [])
    ofNames = { names: [...(lists.topics ?? []), ...(lists.derived ?? [])].flatMap(entry => named.safeParse(entry).data?.name ?? []) }
    const read = <Written, Entry>(
      section: keyof typeof lists,
      shape: z.ZodType<Written>,
      entryOf: (written: Written, path: Path) => Entry,
    ): Located<Entry>[] =>
      (lists[section] ?? []).map((value, index) => {
        const path = [section, index]
        return { ...entryOf(checked(shape, value, path), path), line: file.lineOf(path) }
      })

    const acls = read('acls', kafkaString, (written, path) => {
      const acl = parseAcl(written)
      if (acl === null) throw new Invalid(path, 'it is not an ACL such as "TOPIC:LITERAL:orders ALLOW READ * User:alice"')
      // The rest of the text counts as the user's name, so the ACL would match no user. The subject of a certificate escapes semicolons.
      if (/(?<!\\);| (ALLOW|DENY) \S+ \S+ User:/.test(acl.principal))
        throw new Invalid(path, 'it has several ACLs or a semicolon; give each ACL an entry of its own, with the same indentation')
      if (config['authorizer.class.name'] === '') throw new Invalid(path, 'ACLs have no effect unless authorizer.class.name is set')
      const idle = idleDenial(acl)
      if (idle !== null) throw new Invalid(path, idle)
      return acl
    })
    ofAcls = { acls, ...(Array.isArray(lists.acls) && { listsAcls: true }) }
    return {
      ...ofAcls,
      acls,
      topics: read('topics', topicEntry, topicOf),
      schemas: read('schemas', schemaEntry, (schema, path) => {
        claim(`schema ${schema.subject}`, schema.subject, path)
        return schema
      }),
      derived: read('derived', derivedEntry, ({ sql, from, onError, asEvents, skipFiltered, owner, ...topic }, path) => {
        return { ...topicOf(topic, path), sql, from, onError, asEvents, skipFiltered, owner }
      }),
      views: read('views', viewEntry, ({ every, ...view }, path) => {
        claim(`view ${view.name}`, view.name, path)
        return { ...view, everyMs: every }
      }),
      quotas: read('quotas', quotaEntry, (written, path) => {
        const quota = quotaOf(written, path)
        claim(`quota ${entityText(quota.entity)}`, entityText(quota.entity), path)
        return quota
      }),
    }
  } catch (error) {
    if (!(error instanceof Invalid)) throw error
    const problem = `line ${file.lineOf(error.path)}: ${z.core.toDotPath([...error.path]) || 'the file'}: ${error.message}`
    return { problem: problem.slice(0, PROBLEM_LENGTH_MAX), ...ofAcls, ...ofNames }
  }
}

function quotaOf({ user, clientId, ip, limits }: z.output<typeof quotaEntry>, path: Path): QuotaAlteration {
  const names = Object.entries({ user, 'client-id': clientId, ip }).filter(([, name]) => name !== undefined)
  if (names.length === 0) throw new Invalid(path, 'a quota needs user, clientId or ip')
  const entity = Object.fromEntries(names.map(([type, name]) => [type, name === defaultName ? null : name]))
  // Kafka accepts the removal of an unknown limit. In a file, that is a typing error.
  const problem = quotaProblem({ entity, limits: new Map(Object.entries(limits).map(([key, value]) => [key, value ?? 1])) })
  if (problem !== null) throw new Invalid(path, problem)
  return { entity, limits: new Map(Object.entries(limits)) }
}

function checked<Output>(shape: z.ZodType<Output>, value: unknown, path: Path): Output {
  const result = shape.safeParse(value, { error: ({ input }) => (input === undefined || input === null ? 'needs a value' : undefined) })
  if (result.success) return result.data
  // A misspelled key is reported as both unknown and missing. The error for the unknown key is more useful.
  const unknown = result.error.issues.find(issue => issue.code === 'unrecognized_keys')
  if (unknown !== undefined) throw new Invalid([...path, ...unknown.path, unknown.keys[0]!], 'there is no such key')
  const [issue] = result.error.issues
  throw new Invalid([...path, ...issue!.path], issue!.message)
}
