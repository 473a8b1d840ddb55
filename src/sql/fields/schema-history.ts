/** Compares the schemas of a topic's rows with the newest ones. The templates of the rows name their schemas. */
import { lookUp } from '../../../storage/schemas/schema-lookup.ts'
import type { ResolvedSchema, SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import type { LayoutFormat } from '../../../storage/values/layout/layout.ts'
import { idEnd, readIndexes, refAt } from '../../../storage/values/schema/schema-ids.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import type { Column } from './columns.ts'
import type { SchemaChange, WrittenRows } from './schema-change.ts'
import { headerColumn, templateAlias } from './topic-view.ts'
import type { TopicView } from './topic-view.ts'

interface Group {
  readonly ref: SchemaRef | null
  readonly template: NonNullable<WrittenRows['template']>
  readonly indexes: readonly number[]
  readonly prefix: string
}

const SCHEMAS_MAX = 500
const LOOKUPS_AT_ONCE = 25

/**
 * Returns the changes between the schemas of the rows that a statement covers, and that meet the SQL condition `where`. `all`: the columns
 * of the table, at any depth. Throws SqlError if the registry fails.
 */
export async function changesOf(
  job: Job,
  view: TopicView,
  where: string,
  all: readonly Column[],
  lookup: SchemaLookup,
): Promise<SchemaChange[]> {
  const groups = await groupsOf(job, view, where)
  if (groups.length === 0) return []
  const { subject, message = [] } = view.auto
  const { byRef, latest, ofSubject } = await job.unlessEnded(schemasOf(groups, subject, lookup))
  const seen = [...byRef.values()].toSorted((a, b) => (a.id ?? 0) - (b.id ?? 0))
  const schemas = [...seen, ...latest]
  const written = groups.flatMap(({ ref, template, indexes, prefix }): WrittenRows[] => {
    const schema = schemas.indexOf((ref === null ? ofSubject : byRef.get(ref))!)
    return schema < 0 ? [] : [{ schema, prefix, message: indexes.length > 0 ? indexes : message, ...(ref === null && { template }) }]
  })
  const owners = all.map(({ names, fields }) => [names.at(-1)!, fields.at(-1)!] as const)
  return await job.compareSchemas({ schemas, written, owners })
}

async function groupsOf(job: Job, { rows }: TopicView, where: string): Promise<Group[]> {
  const read = async (id: string): Promise<[string, string, string, string][]> => {
    const distinct = `SELECT DISTINCT ${templateAlias} AS text, ${id} AS header FROM ${rows} WHERE ${where}`
    const words = `regexp_extract(text, '^(avro|protobuf) (\\S+) \\S+ (.*)', ['format', 'prefix', 'layout'], 's')`
    const sql = `SELECT DISTINCT w.format, coalesce(nullif(w.prefix, '-'), header) AS id, CASE WHEN id = '' THEN w.layout END, w.prefix
      FROM (SELECT ${words} AS w, header FROM (${distinct})) WHERE w.format <> ''`
    const found = await job.select(sql, SCHEMAS_MAX, 'covered')
    if (found.cutAt !== null) throw new SqlError('invalid', `they have more than ${SCHEMAS_MAX} schemas`)
    return found.rows as [string, string, string, string][]
  }
  let found = await read("''")
  if (found.some(([, id]) => id === '')) found = await read(`coalesce(hex(${headerColumn}), '')`)
  return found.map(([format, id, layout, prefix]) => {
    const bytes = Buffer.from(id, 'hex')
    const end = idEnd(bytes, 0, bytes.length)
    const indexes: number[] = []
    // In Protobuf's message indexes, which follow the schema id, a single byte 0 stands for the first message of the schema.
    if (end >= 0 && readIndexes(bytes, end, bytes.length, indexes) >= 0 && indexes.length === 0) indexes.push(0)
    return { ref: end < 0 ? null : refAt(bytes, 0), template: { format: format as LayoutFormat, layout }, indexes, prefix }
  })
}

async function schemasOf(groups: readonly Group[], subject: string | undefined, lookup: SchemaLookup) {
  const byRef = new Map<SchemaRef, ResolvedSchema>()
  const subjects = new Set(subject === undefined ? [] : [subject])
  const latest = new Map<string, ResolvedSchema>()
  const each = async <T>(items: readonly T[], ask: (item: T) => Promise<void>): Promise<void> => {
    for (let at = 0; at < items.length; at += LOOKUPS_AT_ONCE) await Promise.all(items.slice(at, at + LOOKUPS_AT_ONCE).map(ask))
  }
  try {
    await each([...new Set(groups.flatMap(({ ref }) => ref ?? []))], async ref => {
      const schema = await lookUp(lookup, ref)
      if (schema === null) return
      byRef.set(ref, schema)
      const ofSchema = await lookup.subjectsOf(schema)
      // If several subjects share a schema, their later versions may belong to other topics, so they are not looked up.
      if (ofSchema.length === 1) subjects.add(ofSchema[0]!)
    })
    await each([...subjects], async name => {
      const schema = await lookup.latest(name)
      if (schema !== null) latest.set(name, schema)
    })
  } catch (error) {
    throw new SqlError('invalid', `the schema registry does not answer (${(error as Error).message})`)
  }
  return { byRef, latest: [...latest.values()], ofSubject: subject === undefined ? undefined : latest.get(subject) }
}
