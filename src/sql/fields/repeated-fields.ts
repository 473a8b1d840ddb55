/**
 * Of a field that an object has twice, consumers take the last value. DuckDB's JSON functions take the first, and so did the columns that
 * releases before 0.8.0 wrote. This gives a statement the last value, or else finds a lack.
 */
import { hasRepeatedFields } from '../../../storage/delta/column-flaws.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { parseMarks } from '../../../storage/values/auto/marks.ts'
import { lackMark } from '../../../storage/values/lack-marks.ts'
import { fileColumn, messageColumn, repeatedNames, repeatedPaths, rowColumn } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, literal, typeText } from '../sql-text.ts'
import { keyOfFields, messageColumns, valueAt, withDescendants } from './columns.ts'
import type { Column } from './columns.ts'
import { decodeRows, joinedWith } from './decoded-rows.ts'
import { listText } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'
import { checkedRowsMax, hasFullMarks, valuesOf } from './values-as-bytes.ts'

/** The text of a message without the id of its schema, and without a byte order mark. */
const JSON_TEXT = String.raw`ltrim(decode("value"[CASE "value"[1:1] WHEN '\x00'::BLOB THEN 6 WHEN '\x01'::BLOB THEN 18 ELSE 1 END:], 'replace'), chr(65279))`
const NAMES_MAX = 1000
/** Up to this many names, a search for each in DuckDB is faster than one for all in JavaScript. */
const FEW_NAMES = 4
const REPEATS = identifier('(repeats)')

export const firstValueWords = 'the first value of a repeated field'

export function hasFirstValues({ table, filter }: TopicView): boolean {
  return table.state !== null && filter !== 'false' && hasRepeatedFields(table.state)
}

/**
 * Types the messages whose columns may have first values again, and redefines the view with the result. The rows are chosen by the marks of
 * their files, and never by the columns in doubt. Returns a lack instead if they are too many.
 */
export async function withLastValues(job: Job, view: TopicView, services: FieldServices): Promise<{ view: TopicView; lacks: string[] }> {
  const { topic, table, selectFrom } = view
  const mark = lackMark({ reason: 'repeated' })
  const isDoubted = (file: TableFile): boolean => valuesOf(file) > 0 && (parseMarks(file.marks).includes(mark) || !hasFullMarks(file))
  const files = table.files.filter(isDoubted)
  if (selectFrom !== undefined && files.length === 0) return { view, lacks: [] }
  const limit = checkedRowsMax(files)
  try {
    const indexes = table.files.flatMap((file, index) => (isDoubted(file) ? index : []))
    const mended = selectFrom && (await typedAgain(job, view, indexes, limit, services))
    if (mended === view.rows) return { view, lacks: [] }
    if (mended !== undefined) {
      await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS ${selectFrom!(mended)}`)
      return { view: { ...view, rows: mended, select: selectFrom!(mended) }, lacks: [] }
    }
  } catch (error) {
    // The statement itself may still be within the limits, and gets the lack.
    if (!(error instanceof SqlError) || job.signal.aborted) throw error
  }
  const remedy = selectFrom === undefined ? '' : ` A range of timestamp or "offset" with at most ${limit} of them gets the last values.`
  return {
    view,
    lacks: [`Rows that an older release wrote to ${topic} may have ${firstValueWords}, where consumers take the last.${remedy}`],
  }
}

/**
 * Returns the rows of the view with new values for the fields that the messages in `value` of some files repeat, or undefined if these
 * messages exceed `limit`. All else stays as it is stored, since another program may have written it.
 */
async function typedAgain(
  job: Job,
  view: TopicView,
  indexes: readonly number[],
  limit: number,
  services: FieldServices,
): Promise<string | undefined> {
  const { topic, table, rows, filter, values } = view
  if (filter === 'true' && indexes.reduce((sum, index) => sum + valuesOf(table.files[index]!), 0) > limit) return undefined
  // This condition also matches tombstones, but it does not need to read `value`.
  const isSuspect = `${fileColumn} IN (${indexes.join(', ')}) AND ${filter} AND ${identifier(templateColumn)} IS NULL`
  const [[count]] = (await job.select(`SELECT count(*) FROM ${rows} WHERE ${isSuspect}`, 1)).rows as [[number]]
  if (count > limit) return undefined
  if (count === 0) return rows
  const suspects = `(SELECT *, ${repeatedPaths}(${JSON_TEXT}, '[]') AS ${REPEATS} FROM ${rows} WHERE ${isSuspect})`
  const roots = messageColumns(table.fields)
  const keys = [...new Set(roots.flatMap(withDescendants).flatMap(keysOf))].map(literal)
  const found = `SELECT DISTINCT unnest(regexp_extract_all(${REPEATS}, '\\(.*?\\)')) AS key FROM ${suspects}`
  const repeated = new Set(
    (await job.select(`FROM (${found}) WHERE key IN (NULL, ${keys.join(', ')})`, keys.length + 1)).rows.flat() as string[],
  )
  if (repeated.size === 0) return rows
  const config = values === undefined || values.format === 'bytes' ? view.auto : values
  const from = `${suspects} WHERE ${REPEATS} IS NOT NULL`
  const decoded = await decodeRows(job, { from }, { topic, config, table: table.state!.metadata }, services)
  const mended = new Map(roots.map(column => [column.names[0], lastValueOf(column, repeated)]))
  const casts = table.fields
    .filter(({ name }) => mended.has(name))
    .map(({ name, type }) => `${identifier(name)}::${typeText(type)} AS ${identifier(name)}`)
  const inStoredTypes = { ...decoded, rows: `(SELECT "timestamp", ${casts.join(', ')} FROM ${decoded.rows})` }
  const columns = table.fields.map(({ name }) => mended.get(name) ?? `t.${identifier(name)}`)
  const place = `${fileColumn}, ${rowColumn}, ${messageColumn}`
  const stored = `SELECT ${table.fields.map(({ name }) => identifier(name)).join(', ')}, ${place} FROM ${rows}`
  const again = `SELECT ${columns.join(', ')}, ${place} FROM ${joinedWith(inStoredTypes, suspects, 'LEFT')}`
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

/**
 * For a statement that applies JSON functions to `value`, finds messages that repeat one of its `names`. If these are not known, each name counts
 * whose words the statement has (ADR 23).
 */
export async function parsedValueLacks(job: Job, view: TopicView, sql: string, names: readonly string[] | null): Promise<string[]> {
  const { topic, rows, filter } = view
  const texts = `(SELECT "value", decode("value", 'replace') AS text FROM ${rows} WHERE ${filter})`
  // LIKE is fast only without the wildcard `_`.
  const isTwice = (name: string): string => `text LIKE ${literal(`%"${name}"%"${name}"%`.replaceAll('_', '%'))}`
  const isSuspect =
    names === null || names.length > FEW_NAMES ? 'true' : [String.raw`contains(text, '\u00')`, ...names.map(isTwice)].join(' OR ')
  const repeated = `string_split(CASE WHEN ${isSuspect} THEN ${repeatedNames}("value") END, chr(0))`
  const found = (await job.select(`SELECT DISTINCT unnest(${repeated}) FROM ${texts}`, NAMES_MAX, 'covered')).rows.flat() as string[]
  const wordsOf = (text: string): string => ` ${folded(text)} `.replaceAll(/(~[01]|[^\p{L}\p{N}_])+/gu, ' ')
  const words = wordsOf(sql)
  const isWritten = (name: string): boolean => (wordsOf(name) === ' ' ? sql.includes(name || "''") : words.includes(wordsOf(name)))
  const named = found.filter(name => names?.includes(name) ?? isWritten(name))
  if (named.length === 0) return []
  return [
    `Messages of ${topic} repeat ${listText(named.map(identifier))}. JSON functions take ${firstValueWords}, and consumers the last. Name the field as a column instead.`,
  ]
}
