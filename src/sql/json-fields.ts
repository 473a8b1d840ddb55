/** Fields that a statement names, and that are only in the JSON in `value`. Users know their messages better than the format of the topic. */
import { topicFields } from '../../storage/delta/schema.ts'
import type { DeltaField } from '../../storage/parquet/foreign/json-text.ts'
import { templateColumn } from '../../storage/parquet/format/typed-chunks.ts'
import type { Inspection } from './calls.ts'
import { SqlError } from './errors.ts'
import type { Job } from './job.ts'
import { folded, identifier, literal } from './sql-text.ts'

/** A view with the columns of a topic's own table. */
export interface RecordsView {
  readonly topic: string
  /** In SQL. */
  readonly name: string
  readonly select: string
  /** Of the table. */
  readonly fields: readonly DeltaField[]
}

export interface JsonFieldsParts {
  readonly job: Job
  readonly views: readonly RecordsView[]
  readonly inspection: Inspection
  /** Is added to. */
  readonly warnings: string[]
}

const UNKNOWN_NAME =
  /^Binder Error: .*(Referenced (column|table) .* not found|does not have a column|does not exist on|before it is defined)/
const DOCUMENT = `TRY_CAST(decode("value", 'replace') AS JSON)`
const FIELDS_MAX = 1000
/** A field with a longer description, such as a map with ids as keys, stays JSON. */
const STRUCTURE_LENGTH_MAX = 10_000
const fixedColumns = new Set([...topicFields.map(({ name }) => name), templateColumn].map(folded))

/** Runs `select`. Messages are parsed only if the statement fails without their fields, or might silently use something else for one. */
export async function withJsonFields<T>({ job, views, inspection, warnings }: JsonFieldsParts, select: () => Promise<T>): Promise<T> {
  const { columnNames, unsureNames } = inspection
  let added = await addJsonFields(job, views, unsureNames)
  const result = await select().catch(async (error: unknown) => {
    if (!(error instanceof SqlError && UNKNOWN_NAME.test(error.message))) throw error
    added = await addJsonFields(job, views, columnNames)
    if (added.length === 0) throw new SqlError('invalid', error.message, 'DESCRIBE and the name of a table show its columns.')
    return await select()
  })
  warnings.push(...added, ...(await findFieldsLeftInValue(job, views, columnNames)))
  return result
}

/** Adds the fields of `names` as columns to the views of tables that have no typed ones. Returns a warning for each view that it has changed. */
async function addJsonFields(job: Job, views: readonly RecordsView[], names: readonly string[]): Promise<string[]> {
  const warnings: string[] = []
  for (const { topic, name, select, fields } of views) {
    if (hasTypedColumns(fields) || !fields.some(field => field.name === 'value')) continue
    const documents = `(SELECT "value", ${DOCUMENT} AS document FROM (${select}))`
    const keys = await keysAmong(job, documents, names)
    if (keys.length === 0) continue
    const descriptions = keys.map(key => structureOf(`(document -> ${pointerTo([key])})`))
    const { rows } = await job.select(`SELECT count("value") - count(document), ${descriptions.join(', ')} FROM ${documents}`, 1)
    const [invalid, ...structures] = rows[0] as [number, ...string[]]
    const columns = keys.map(
      (key, at) => `json_transform(${DOCUMENT} -> ${pointerTo([key])}, ${literal(structures[at]!)}) AS ${identifier(key)}`,
    )
    await job.execute(`CREATE OR REPLACE VIEW ${name} AS SELECT *, ${columns.join(', ')} FROM (${select})`)
    warnings.push(
      `${topic} stores bytes, so ${keys.map(identifier).join(', ')} came from the JSON in value` +
        `${invalid > 0 ? ` (values that are no JSON: ${invalid})` : ''}. ` +
        'A topic that is created with bayou.value.format=json has faster columns, also for other engines.',
    )
  }
  return warnings
}

/** Returns a warning for each view in which a typed column of `names` is NULL although the message has the field. */
async function findFieldsLeftInValue(job: Job, views: readonly RecordsView[], names: readonly string[]): Promise<string[]> {
  const named = new Set(names.map(folded))
  const warnings: string[] = []
  for (const { topic, select, fields } of views) {
    const typed = fields.filter(({ name }) => !fixedColumns.has(folded(name)))
    const paths = hasTypedColumns(fields) ? pathsAmong(typed, named).slice(0, FIELDS_MAX) : []
    if (paths.length === 0) continue
    const counts = paths.map(
      path => `count(CASE WHEN ${columnAt(path)} IS NULL THEN nullif(json_type(${DOCUMENT}, ${pointerTo(path)}), 'NULL') END)`,
    )
    const { rows } = await job.select(`SELECT ${counts.join(', ')} FROM (${select}) WHERE "value" IS NOT NULL`, 1)
    const lacks = (rows[0] as number[]).flatMap((count, at) => (count === 0 ? [] : `${paths[at]!.map(identifier).join('.')}: ${count}`))
    if (lacks.length === 0) continue
    warnings.push(
      `Some rows of ${topic} have a field only in value, and NULL in its column (${lacks.join(', ')}). They are older than the format ` +
        "of the topic, or do not fit the type of the column. decode(value) ->> 'name' reads their fields.",
    )
  }
  return warnings
}

function hasTypedColumns(fields: readonly DeltaField[]): boolean {
  return fields.some(({ name }) => name === templateColumn)
}

/** Of keys that differ only in case, a column can have one: the one that the statement spells. */
async function keysAmong(job: Job, documents: string, names: readonly string[]): Promise<string[]> {
  const wanted = names.filter(name => !fixedColumns.has(folded(name))).map(name => `lower(${literal(name)})`)
  if (wanted.length === 0) return []
  const all = `SELECT unnest(json_keys(document)) AS name FROM ${documents}`
  const { rows } = await job.select(`SELECT DISTINCT name FROM (${all}) WHERE lower(name) IN (${wanted.join(', ')}) ORDER BY 1`, FIELDS_MAX)
  return Array.from(Map.groupBy(rows.flat() as string[], folded).values()).flatMap(same => {
    const spelled = same.length === 1 ? same : same.filter(key => names.includes(key))
    if (spelled.length === 1) return spelled
    throw new SqlError('invalid', `the messages have the fields ${same.map(identifier).join(' and ')}`, "Use decode(value) ->> 'name'.")
  })
}

/** An aggregate with the type of all values, as `json_transform` takes it. DuckDB would choose unsigned numbers, whose differences overflow. */
function structureOf(value: string): string {
  const integer = `CASE WHEN bool_or(regexp_matches(${value}, '\\d{19}')) THEN '"HUGEINT"' ELSE '"BIGINT"' END`
  const structure = `regexp_replace(json_group_structure(${value}), '"U?BIGINT"([^:]|$)', ${integer} || '\\1', 'g')`
  return `CASE WHEN length(${structure}) > ${STRUCTURE_LENGTH_MAX} THEN '"JSON"' ELSE ${structure} END`
}

/** A struct stands for itself unless one of its fields is named. */
function pathsAmong(fields: readonly DeltaField[], named: ReadonlySet<string>): string[][] {
  return fields.flatMap(({ name, type }) => {
    if (!named.has(folded(name))) return []
    const inner = type.kind === 'struct' ? pathsAmong(type.fields, named) : []
    return inner.length === 0 ? [[name]] : inner.map(path => [name, ...path])
  })
}

function columnAt([column, ...fields]: readonly string[]): string {
  return identifier(column!) + fields.map(name => `[${literal(name)}]`).join('')
}

/** RFC 6901. */
function pointerTo(path: readonly string[]): string {
  return literal(path.map(key => `/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`).join(''))
}
