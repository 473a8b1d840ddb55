/**
 * Finds what the schemas of a topic's rows say and its columns do not: a renamed field, a default that older rows lack, another unit, or
 * types of events that look alike. The templates of the rows name their schemas.
 */
import { typingOf } from '../../../storage/delta/typing.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { lookUp } from '../../../storage/schemas/schema-lookup.ts'
import type { ResolvedSchema, SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import { parsedSchemaKey } from '../../../storage/values/auto/marks.ts'
import type { LayoutFormat } from '../../../storage/values/layout/layout.ts'
import { idEnd, readIndexes, refAt } from '../../../storage/values/schema/schema-ids.ts'
import type { SchemaRef } from '../../../storage/values/schema/schema-ids.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { identifier, literal } from '../sql-text.ts'
import { pathText, placesIn, startsWith, twinsOf, valuesIn } from './columns.ts'
import type { Column } from './columns.ts'
import { idHeader } from './decoded-rows.ts'
import type { SchemaChange, WrittenRows } from './schema-change.ts'
import { cureOf, listText, rowsText, schemaKeysIn } from './topic-view.ts'
import type { FieldServices, Findings, TopicView } from './topic-view.ts'

interface Group {
  readonly ref: SchemaRef | null
  readonly template: NonNullable<WrittenRows['template']>
  readonly indexes: readonly number[]
  readonly prefix: string
  readonly rows: number
}

const SCHEMAS_MAX = 500
const LOOKUPS_AT_ONCE = 25

/**
 * Returns the changes between the schemas of a topic's rows. `all`: the columns of the table, at any depth. Throws SqlError if the registry
 * fails.
 */
export async function changesOf(
  job: Job,
  view: TopicView,
  groups: readonly Group[],
  all: readonly Column[],
  lookup: SchemaLookup,
): Promise<SchemaChange[]> {
  if (groups.length === 0) return []
  const { subject, message = [] } = view.auto
  const { byRef, latest, ofSubject } = await job.unlessEnded(schemasOf(groups, subject, lookup))
  const seen = [...byRef.values()].toSorted((a, b) => (a.id ?? 0) - (b.id ?? 0))
  const schemas = [...seen, ...latest]
  const written = groups.flatMap(({ ref, template, indexes, prefix, rows }): WrittenRows[] => {
    const schema = schemas.indexOf((ref === null ? ofSubject : byRef.get(ref))!)
    return schema < 0 ? [] : [{ schema, prefix, rows, message: indexes.length > 0 ? indexes : message, ...(ref === null && { template }) }]
  })
  const owners = all.map(({ names, fields }) => [names.at(-1)!, fields.at(-1)!] as const)
  return await job.compareSchemas({ schemas, written, owners })
}

/** Counts the rows of a view by their schemas. */
export async function groupsOf(job: Job, { rows, filter, uses }: TopicView): Promise<Group[]> {
  const scope = uses.some(({ isCompared }) => isCompared) ? 'all' : 'covered'
  const template = identifier(templateColumn)
  const read = async (id: string): Promise<[string, string, string, string, number][]> => {
    const counted = `SELECT ${template} AS text, ${id} AS header, count(*) AS count FROM ${rows} WHERE ${filter} GROUP BY ALL`
    const words = `regexp_extract(text, '^(avro|protobuf) (\\S+) \\S+ (.*)', ['format', 'prefix', 'layout'], 's')`
    const sql = `SELECT w.format, coalesce(nullif(w.prefix, '-'), header) AS id, CASE WHEN id = '' THEN w.layout END, w.prefix, sum(count)
      FROM (SELECT ${words} AS w, header, count FROM (${counted})) WHERE w.format <> '' GROUP BY ALL`
    const found = await job.select(sql, SCHEMAS_MAX, scope)
    if (found.cutAt !== null) throw new SqlError('invalid', `they have more than ${SCHEMAS_MAX} schemas`)
    return found.rows as [string, string, string, string, number][]
  }
  let found = await read("''")
  if (found.some(([, id]) => id === '')) found = await read(`coalesce(hex(${idHeader}), '')`)
  return found.map(([format, id, layout, prefix, count]) => {
    const bytes = Buffer.from(id, 'hex')
    const end = idEnd(bytes, 0, bytes.length)
    const indexes: number[] = []
    // In Protobuf's message indexes, which follow the schema id, a single byte 0 stands for the first message of the schema.
    if (end >= 0 && readIndexes(bytes, end, bytes.length, indexes) >= 0 && indexes.length === 0) indexes.push(0)
    return { ref: end < 0 ? null : refAt(bytes, 0), template: { format: format as LayoutFormat, layout }, indexes, prefix, rows: count }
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

/** `used`: the columns that the statement names, with all that are inside them. */
export function changeLacks(view: TopicView, changes: readonly SchemaChange[], used: readonly Column[]): Findings {
  const [lacks, warnings]: [string[], string[]] = [[], []]
  const say = (text: string, items: readonly string[], list = lacks): void => {
    if (items.length > 0) list.push(`${text.replace('…', () => listText([...new Set(items)]))} ${cureOf(view)}`)
  }
  const about = (kind: 'unit' | 'symbol' | 'type', column: Column | null) =>
    changes.flatMap(change => (change.kind === kind && isPath(change.path, column?.fields ?? []) ? [change] : []))
  const counted = (found: readonly { name: string; rows: number }[]): string[] =>
    found.map(({ name, rows }) => `${name}: ${rowsText(rows)}`)

  const missing = used.flatMap(column => {
    const absent = changes.filter(({ kind, path }) => kind === 'missing' && startsWith(column.fields, path))
    const isOutermost = !used.some(
      other => other.children.includes(column) && absent.some(({ path }) => path.length < column.fields.length),
    )
    const rows = absent.reduce((sum, change) => sum + change.rows, 0)
    return rows > 0 && isOutermost ? [`${pathText(column.names)}: ${rowsText(rows)}`] : []
  })
  say(`Rows of ${view.topic} are older than a field, and have NULL where a consumer reads its default (…).`, missing)

  // Times with a type of their own, and decimals, have a column for each unit.
  const plain = used.filter(({ type }) => type.kind === 'primitive' && /^(long|binary)$/.test(type.name))
  for (const column of plain) {
    const isBinary = column.type.kind === 'primitive' && column.type.name === 'binary'
    const hasOwnColumn = (unit: string): boolean =>
      /^(date|timestamp-(millis|micros))$/.test(unit) || unit.startsWith('decimal') !== isBinary
    const units = about('unit', column).filter(({ name }) => !hasOwnColumn(name))
    const name = `${pathText(column.names)} of ${view.topic}`.replaceAll('…', '...')
    if (isBinary) say(`${name} has the bytes of numbers, which do not compare as the numbers do (…).`, counted(units), warnings)
    else if (units.length > 1) say(`${name} has numbers in several units (…).`, counted(units))
  }
  const symbols = used.flatMap(column => counted(about('symbol', column)).map(text => `${pathText(column.names)} ${text}`))
  say(`Rows of ${view.topic} have symbols of an enum under their old names (…).`, symbols)
  say(`No column of ${view.topic} tells its types of events apart, which have the same fields (…).`, counted(about('type', null)), warnings)
  return { lacks, warnings }
}

/** Whether files that are not stale may lack declared defaults. They become stale only when a later release than 0.10.0 leads their table. */
export async function mayLackDefaults(job: Job, { table, progress }: TopicView, layouts: FieldServices['layouts']): Promise<boolean> {
  if (progress === null || typingOf(table.state!.metadata)?.rules !== undefined) return false
  const found = await job.unlessEnded(Promise.all(schemaKeysIn(table.files).map(key => layouts.byRef(parsedSchemaKey(key)!.ref))))
  return found.some(({ schema }) => typeof schema !== 'string' && schema.defaulted !== undefined)
}

/** Finds rows in which release 0.10.0 or an earlier one has left NULL for a default that their Protobuf schema declares. */
export async function defaultLacks(
  job: Job,
  view: TopicView,
  changes: readonly SchemaChange[],
  used: readonly Column[],
  all: readonly Column[],
): Promise<Findings> {
  const declared = changes.flatMap(change => (change.kind === 'default' ? [change] : []))
  const checks = used.flatMap(column => {
    const prefixes = declared.filter(({ path }) => isPath(path, column.fields)).map(({ name }) => literal(name))
    if (prefixes.length === 0 || typeof column.steps.at(-1) !== 'string') return []
    const isOfSchema = `split_part(${identifier(templateColumn)}, ' ', 2) IN (${prefixes.join(', ')})`
    return { column, count: `count(*) FILTER (${isOfSchema} AND ${valuesIn(twinsOf(column, all), 't')} < ${placesIn(column, 't')})` }
  })
  if (checks.length === 0) return {}
  const from = `${view.rows} t WHERE ${view.filter} AND starts_with(${identifier(templateColumn)}, 'protobuf ')`
  const [counts] = (await job.select(`SELECT ${checks.map(({ count }) => count).join(', ')} FROM ${from}`, 1, 'covered')).rows as [number[]]
  const found = checks.flatMap(({ column }, at) => (counts[at] === 0 ? [] : `${pathText(column.names)}: ${rowsText(counts[at]!)}`))
  const text = `Rows of ${view.topic} from an earlier release have NULL where a consumer reads a declared default (${listText(found)}).`
  return found.length === 0 ? {} : { lacks: [`${text} ${cureOf(view) || 'They get it when all brokers are upgraded.'}`] }
}

function isPath(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && startsWith(a, b)
}
