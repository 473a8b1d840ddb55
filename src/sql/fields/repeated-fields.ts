/**
 * Of a field that an object has twice, consumers take the last value. DuckDB's JSON functions take the first, and so did the columns that
 * releases before 0.8.0 wrote. This gives a statement the last value, or else warns.
 */
import { hasRepeatedFields } from '../../../storage/delta/column-flaws.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { parseMarks } from '../../../storage/values/auto/marks.ts'
import { lackMark } from '../../../storage/values/lack-marks.ts'
import { fileColumn, repeatedNames, rowColumn } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, typeText } from '../sql-text.ts'
import { messageColumns } from './columns.ts'
import { decodeRows, joinedWith } from './decoded-rows.ts'
import { valueText } from './json-fields.ts'
import { listText } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'
import { checkedRowsMax, hasFullMarks, valuesOf } from './values-as-bytes.ts'

const NAMES_MAX = 1000

/** Both warnings have these words. */
export const firstValueWords = 'the first value of a repeated field'

export function hasFirstValues({ table, filter }: TopicView): boolean {
  return table.state !== null && filter !== 'false' && hasRepeatedFields(table.state)
}

/**
 * Types the messages whose columns may have first values again, and redefines the view with the result. The rows are chosen by the marks of
 * their files, and never by the columns in doubt. Returns a warning instead if they are too many.
 */
export async function withLastValues(job: Job, view: TopicView, services: FieldServices): Promise<{ view: TopicView; warnings: string[] }> {
  const { topic, table, selectFrom } = view
  const mark = lackMark({ reason: 'repeated' })
  const isDoubted = (file: TableFile): boolean => valuesOf(file) > 0 && (parseMarks(file.marks).includes(mark) || !hasFullMarks(file))
  const files = table.files.filter(isDoubted)
  if (selectFrom !== undefined && files.length === 0) return { view, warnings: [] }
  const limit = checkedRowsMax(files)
  try {
    const indexes = table.files.flatMap((file, index) => (isDoubted(file) ? index : []))
    const mended = selectFrom && (await typedAgain(job, view, indexes, limit, services))
    if (mended === view.rows) return { view, warnings: [] }
    if (mended !== undefined) {
      await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS ${selectFrom!(mended)}`)
      return { view: { ...view, rows: mended, select: selectFrom!(mended) }, warnings: [] }
    }
  } catch (error) {
    // The statement itself may still be within the limits, and gets the warning.
    if (!(error instanceof SqlError) || job.signal.aborted) throw error
  }
  const remedy = selectFrom === undefined ? '' : ` A range of timestamp or "offset" with at most ${limit} of them gets the last values.`
  return {
    view,
    warnings: [`Rows that an older release wrote to ${topic} may have ${firstValueWords}, where consumers take the last.${remedy}`],
  }
}

/** Returns the rows of the view with new columns for the messages in `value` of some files, or undefined if these exceed `limit`. */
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
  const from = `${rows} WHERE ${isSuspect} AND "value" IS NOT NULL`
  if (count === 0 || (await job.select(`SELECT 1 FROM ${from} LIMIT 1`, 1)).rowCount === 0) return rows
  const config = values === undefined || values.format === 'bytes' ? view.auto : values
  const decoded = await decodeRows(job, { from }, { topic, config, table: table.state!.metadata }, services)
  const typed = new Set(messageColumns(table.fields).map(({ names }) => names[0]))
  const columns = table.fields.map(({ name, type }) =>
    typed.has(name)
      ? `CASE WHEN d."offset" IS NULL THEN t.${identifier(name)} ELSE d.${identifier(name)}::${typeText(type)} END`
      : `t.${identifier(name)}`,
  )
  const place = `${fileColumn}, ${rowColumn}`
  const stored = `SELECT ${table.fields.map(({ name }) => identifier(name)).join(', ')}, ${place} FROM ${rows}`
  const again = `SELECT ${columns.join(', ')}, ${place} FROM ${joinedWith(decoded, `${rows} WHERE ${isSuspect}`, 'LEFT')}`
  return `(${stored} WHERE (${isSuspect}) IS NOT TRUE UNION ALL ${again})`
}

/** Warns a statement that applies JSON functions to `value` if messages repeat a field that it names. */
export async function parsedValueWarnings(job: Job, { topic, rows, filter }: TopicView, sql: string): Promise<string[]> {
  const names = `SELECT DISTINCT unnest(string_split(${repeatedNames}(${valueText}), chr(0))) FROM ${rows} WHERE ${filter}`
  const found = (await job.select(names, NAMES_MAX, 'covered')).rows.flat() as string[]
  const words = folded(sql).replaceAll(/[^\p{L}\p{N}_]+/gu, ' ')
  const named = found.filter(name =>
    `${words} `.includes(
      ` ${folded(name)
        .replaceAll(/[^\p{L}\p{N}_]+/gu, ' ')
        .trim()} `,
    ),
  )
  if (named.length === 0) return []
  return [
    `Messages of ${topic} repeat ${listText(named.map(identifier))}. JSON functions take ${firstValueWords}, and consumers the last. Name the field as a column instead.`,
  ]
}
