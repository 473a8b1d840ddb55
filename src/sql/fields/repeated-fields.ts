/**
 * Of a field that an object has twice, consumers take the last value. DuckDB's JSON functions take the first, and so did the columns that
 * releases before 0.8.0 wrote. This module reads the last value instead, or reports that it cannot.
 */
import { hasRepeatedFields } from '../../../storage/delta/column-flaws.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { parseMarks } from '../../../storage/values/auto/marks.ts'
import { lackMark } from '../../../storage/values/lack-marks.ts'
import { fileColumn, messageColumn, repeatedPaths, rowColumn } from '../calls.ts'
import type { Job } from '../job.ts'
import { identifier, literal, typeText } from '../sql-text.ts'
import { keyOfFields, messageColumns, valueAt, withDescendants } from './columns.ts'
import type { Column } from './columns.ts'
import { decodeRows, decodedId, idHeader, rowId } from './decoded-rows.ts'
import { hasFullMarks, valuesOf } from './lacking-files.ts'
import { inFiles, rowsOfRecords } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'

/** The text of a message without the id of its schema, and without a byte order mark. */
const JSON_TEXT = String.raw`ltrim(decode("value"[CASE "value"[1:1] WHEN '\x00'::BLOB THEN 6 WHEN '\x01'::BLOB THEN 18 ELSE 1 END:], 'replace'), chr(65279))`
const REPEATS = identifier('(repeats)')

export const firstValueWords = 'the first value of a repeated field'

export function hasFirstValues({ table }: TopicView): boolean {
  return table.state !== null && hasRepeatedFields(table.state)
}

/**
 * Returns the rows of the view with the last values, from typing the messages again whose columns may have first values. These are chosen
 * by the marks of their files, and never by the columns in doubt. Returns null for the rows of a current-state table.
 */
export async function withLastValues(job: Job, view: TopicView, services: FieldServices): Promise<string | null> {
  const mark = lackMark({ reason: 'repeated' })
  const files = inFiles(view, (file: TableFile) => valuesOf(file) > 0 && (parseMarks(file.marks).includes(mark) || !hasFullMarks(file)))
  if (view.records === null) return null
  return files === null ? view.rows : rowsOfRecords(view, await typedAgain(job, view, files, services))
}

/** Only the fields that a message repeats get new values. All else stays as it is stored, since another program may have written it. */
async function typedAgain(job: Job, view: TopicView, files: string, services: FieldServices): Promise<string> {
  const { topic, table, values } = view
  const rows = view.records!
  const isSuspect = `${files} AND ${identifier(templateColumn)} IS NULL`
  const suspects = `(SELECT *, ${repeatedPaths}(${JSON_TEXT}) AS ${REPEATS} FROM ${rows} WHERE ${isSuspect})`
  const roots = messageColumns(table.fields)
  const keys = [...new Set(roots.flatMap(withDescendants).flatMap(keysOf))].map(literal)
  const found = `SELECT DISTINCT unnest(regexp_extract_all(${REPEATS}, '\\(.*?\\)')) AS key FROM ${suspects}`
  const repeated = new Set(
    (await job.select(`FROM (${found}) WHERE key IN (NULL, ${keys.join(', ')})`, keys.length + 1, 'covered')).rows.flat() as string[],
  )
  if (repeated.size === 0) return rows
  const config = values === undefined || values.format === 'bytes' ? view.auto : values
  const from = `(SELECT ${rowId}, "value", ${idHeader} FROM ${suspects} WHERE ${REPEATS} IS NOT NULL)`
  const decoded = await decodeRows(job, { from, scope: 'covered' }, { topic, config, table: table.state!.metadata }, services)
  const mended = new Map(roots.map(column => [column.names[0], lastValueOf(column, repeated)]))
  const casts = table.fields
    .filter(({ name }) => mended.has(name))
    .map(({ name, type }) => `${identifier(name)}::${typeText(type)} AS ${identifier(name)}`)
  const inStoredTypes = `(SELECT ${decodedId} AS "(id)", ${casts.join(', ')} FROM ${decoded.rows})`
  const columns = table.fields.map(({ name }) => mended.get(name) ?? `t.${identifier(name)}`)
  const place = `${fileColumn}, ${rowColumn}, ${messageColumn}`
  const stored = `SELECT ${table.fields.map(({ name }) => identifier(name)).join(', ')}, ${place} FROM ${rows}`
  const again = `SELECT ${columns.join(', ')}, ${place} FROM ${suspects} t LEFT JOIN ${inStoredTypes} d ON ${rowId} = d."(id)"`
  return `(${stored} WHERE (${isSuspect}) IS NOT TRUE UNION ALL ${again})`
}

/** How `repeatedPaths` names the field of a column. The nanoseconds of a time belong to its field. */
function keysOf({ fields }: Column): string[] {
  const names = [/$/, /:nanos$/, /:timestamp:nanos$/].map(suffix => fields.at(-1)!.replace(suffix, ''))
  return names.map(name => `(${keyOfFields([...fields.slice(0, -1), name])})`)
}

/** Returns SQL that takes a column from the decoded row `d` if the message repeats its field, and otherwise from the stored row `t`. */
function lastValueOf(column: Column, repeated: ReadonlySet<string>): string {
  const at = (row: string, { names }: Column): string => `${row}.${valueAt(names)}`
  const isRepeated = (one: Column): string => {
    const tests = [...new Set(keysOf(one))].filter(key => repeated.has(key)).map(key => `contains(t.${REPEATS}, ${literal(key)})`)
    return tests.length === 0 ? 'false' : `(${tests.join(' OR ')}) IS TRUE`
  }
  const fieldsOf = ({ steps, children }: Column): readonly Column[] => (typeof steps.at(-1) === 'string' ? children : [])
  const keepsValue = (one: Column): string => {
    const inner = fieldsOf(one).map(keepsValue)
    return `CASE WHEN ${isRepeated(one)} THEN list_contains([false, ${inner.join(', ')}], true) ELSE ${at('t', one)} IS NOT NULL END`
  }
  if (isRepeated(column) === 'false') return at('t', column)
  const fields = fieldsOf(column).map(field => `${identifier(field.names.at(-1)!)} := ${lastValueOf(field, repeated)}`)
  const packed = `CASE WHEN ${at('d', column)} IS NOT NULL OR ${keepsValue(column)} THEN struct_pack(${fields.join(', ')}) END`
  return `CASE WHEN ${isRepeated(column)} THEN ${fields.length === 0 ? at('d', column) : packed} ELSE ${at('t', column)} END`
}
