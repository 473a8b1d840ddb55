/**
 * Runs a statement that may name fields of messages, so that its answer is either right or has a warning about what it lacks (docs/SQL.md).
 * Users know the fields of their messages better than the columns of their table.
 */
import { isTyped } from '../../../storage/delta/typing.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { fileColumn } from '../calls.ts'
import type { Inspection } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier } from '../sql-text.ts'
import { NARROW_FIELDS_MAX } from '../wide-structs.ts'
import { addFields, hiddenColumns } from './added-fields.ts'
import type { AddedFields } from './added-fields.ts'
import { leavesOf, messageColumns, namedColumns, pathText, startsWith, valuesIn, withDescendants } from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import { limitHints } from './fields-beyond-limit.ts'
import { unionPairs } from './former-unions.ts'
import type { ColumnPair } from './former-unions.ts'
import { columnNameHints, escapeWarnings, hiddenFieldWarnings, keyWarnings, siblingWarnings, spellingWarnings } from './other-columns.ts'
import { hasFirstValues, parsedValueWarnings, withLastValues } from './repeated-fields.ts'
import { changeWarnings, changesOf, groupsOf } from './schema-history.ts'
import type { SchemaChange } from './schema-change.ts'
import { textOrderWarnings } from './text-order.ts'
import { cureOf, listText, rowsText } from './topic-view.ts'
import type { FieldServices, TopicView } from './topic-view.ts'
import { asBytesWarnings } from './values-as-bytes.ts'

export interface FieldParts {
  readonly job: Job
  readonly sql: string
  /** The statement as it runs, with the names of its views. */
  readonly renamed: string
  readonly keepsFirstValues: boolean
  readonly views: readonly TopicView[]
  readonly inspection: Inspection
  readonly services: FieldServices
  /** New warnings are appended to this list. */
  readonly warnings: string[]
  /** Gets the codes of these warnings. */
  readonly warningCodes: Set<WarningCode>
}

/** The kinds of warnings on which a caller decides. `first-value`: the statement saw the first value of a repeated field. */
export type WarningCode = 'first-value'

const UNKNOWN_NAME =
  /^Binder Error: .*(Referenced (column|table) .* not found|does not have a column|does not exist on|before it is defined|Could not find key)/

/**
 * Runs `select`. Values are parsed only if the statement fails without their fields, or if DuckDB might silently resolve a field's name to
 * something else.
 */
export async function withMessageFields<T>(parts: FieldParts, select: () => Promise<T>): Promise<T> {
  const { job, inspection, services, warnings } = parts
  const views: TopicView[] = []
  for (const view of parts.views) {
    const isKept = parts.keepsFirstValues || !hasFirstValues(view) || namedIn(view).length === 0
    const mended = isKept ? { view, warnings: [] } : await withLastValues(job, view, services)
    views.push(mended.view)
    warnings.push(...mended.warnings)
    if (mended.warnings.length > 0) parts.warningCodes.add('first-value')
  }
  const added = new Map<TopicView, AddedFields>()
  const ofBytes = views.filter(storesBytes)
  const add = async (names: readonly string[], to: (view: TopicView) => TopicView = view => view): Promise<void> => {
    for (const view of ofBytes) added.set(view, await addFields(job, to(view), names, services))
  }
  const unfiltered = (view: TopicView): TopicView => ({ ...view, filter: 'true' })
  const remedies = [
    ...(ofBytes.length > 0 ? [() => add(inspection.columnNames)] : []),
    // The rows that pass the statement's filter may all lack a field, so the second attempt looks for it in all rows.
    ...(ofBytes.some(({ filter }) => filter !== 'true') ? [() => add(inspection.columnNames, unfiltered)] : []),
  ]
  const run = async (): Promise<T> => {
    try {
      return await select()
    } catch (error) {
      if (!(error instanceof SqlError && UNKNOWN_NAME.test(error.message))) throw withTypeHint(error, views)
      const remedy = remedies.shift()
      if (remedy === undefined) throw new SqlError('invalid', error.message, unknownNameHint(parts, added, error.message))
      await remedy()
      return await run()
    }
  }
  await add([...inspection.unsureNames, ...ofBytes.flatMap(({ uses }) => uses.flatMap(({ rowNames }) => rowNames))], unfiltered)
  const result = await run()
  for (const view of views) warnings.push(...(added.get(view)?.warnings ?? []), ...(await checked(parts, view, added.get(view))))
  return result
}

function storesBytes({ hasRecords, table }: TopicView): boolean {
  return hasRecords && table.files.length > 0 && messageColumns(table.fields).length === 0
}

function unknownNameHint({ views, inspection }: FieldParts, added: ReadonlyMap<TopicView, AddedFields>, message: string): string {
  const renamed = views.flatMap(view => columnNameHints(view, inspection.columnNames))
  const hints = views.flatMap(view => {
    const ofLimit = storesBytes(view) ? [] : limitHints(view, message)
    if (ofLimit.length > 0) return ofLimit
    const hasValues = view.hasRecords && view.table.files.some(({ records, nullValues = -1 }) => nullValues !== records)
    if (storesBytes(view) || !hasValues || view.progress?.files === 0) return added.get(view)?.hint ?? []
    return `Some messages of ${view.topic} are only in value, and may have fields without a column. ${cureOf(view)}`
  })
  return [...new Set([...renamed, ...hints]), 'DESCRIBE and the name of a table show its columns.'].join(' ')
}

/**
 * Adds a hint to two type errors: taking a field of an object that is stored as JSON text, and `sum(value)` on messages that have a field
 * named `value`.
 */
function withTypeHint(error: unknown, views: readonly TopicView[]): unknown {
  if (!(error instanceof SqlError)) return error
  const ofText = error.message.includes('Cannot extract field') ? views.flatMap(view => limitHints(view, error.message)) : []
  if (ofText.length > 0) return new SqlError('invalid', error.message, ofText.join(' '))
  if (!/\bBLOB\b/.test(error.message) || !views.some(({ hasRecords }) => hasRecords)) return error
  return new SqlError(
    'invalid',
    error.message,
    `${error.hint ?? ''} Fields of the messages with these names are value_key and value_value.`.trim(),
  )
}

/** Returns the typed columns that the statement names. */
function namedIn({ table, roots, uses }: TopicView, all = messageColumns(table.fields).flatMap(withDescendants)): NamedColumn[] {
  const columnsIn = (root: readonly string[]): Column[] =>
    all.filter(({ names }) => names.length === root.length + 1 && startsWith(names, root))
  return roots.flatMap(root => namedColumns(columnsIn(root), uses))
}

/** Runs the checks of a view and returns their warnings. A check that fails becomes a warning, and does not fail the query. */
async function checked(parts: FieldParts, view: TopicView, added: AddedFields | undefined): Promise<string[]> {
  const { job, sql, renamed, inspection, services } = parts
  const warnings: string[] = []
  const check = async (what: string, find: () => Promise<string[]>): Promise<void> => {
    await job.pauseFor(view.table)
    try {
      warnings.push(...(await find()))
    } catch (error) {
      if (!(error instanceof SqlError) || job.signal.aborted) throw error
      warnings.push(`${what} of ${view.topic} could not be checked, so the result may lack values: ${error.message.split('\n')[0]}`)
    }
  }
  if (view.filter === 'false' || view.table.files.length === 0) return []
  await check('The order of texts', () => textOrderWarnings(job, view, added?.columns ?? []))
  if (inspection.parsesValue && view.hasRecords && view.uses.some(({ decoded }) => decoded.map(folded).includes('value')))
    await check('The repeated fields', async () => {
      const found = await parsedValueWarnings(job, view, sql, inspection.jsonNames)
      if (found.length > 0) parts.warningCodes.add('first-value')
      return found
    })
  if (view.hasRecords && inspection.castToText.length > 0)
    await check('The bytes', async () => escapeWarnings(job, view, await job.bytesAmong(inspection.castToText, renamed)))
  if (view.roots.length === 0) return warnings

  const top = messageColumns(view.table.fields)
  const all = top.flatMap(withDescendants)
  const named = namedIn(view, all)
  const isParsed = (added?.columns.length ?? 0) > 0 || view.uses.some(({ decoded }) => decoded.map(folded).includes('value'))
  await check('The names', async () => [
    ...hiddenFieldWarnings(
      view,
      storesBytes(view) ? await hiddenColumns(job, view, isParsed, services) : top.map(({ names }) => names[0]!),
    ),
    ...spellingWarnings(view, named),
    ...untypedWarnings(view),
    ...(view.hasRecords ? await keyWarnings(job, view) : []),
  ])
  if (named.length === 0) return warnings

  const before = warnings.length
  const stale = staleRowsOf(view)
  let changes: readonly SchemaChange[] = []
  await check('The schemas', async () => {
    const groups = stale === null || view.values?.format === 'json' ? [] : await groupsOf(job, { ...view, filter: stale })
    changes = await changesOf(job, view, groups, all, services.schemas)
    return changeWarnings(view, changes, [...new Set(named.flatMap(({ column }) => withDescendants(column)))])
  })
  let ofUnions: readonly ColumnPair[] = []
  await check('The unions', async () => {
    ofUnions = await unionPairs(job, view, named, all, services.layouts)
    return []
  })
  await check('The columns', () => siblingWarnings(job, view, named, all, changes, ofUnions))
  await check('The values', () => asBytesWarnings(job, view, named, services))
  if (stale !== null && view.progress !== null && warnings.length === before)
    await check('The rows', () => staleWarnings(job, view, stale, named))
  if (warnings.length === before) warnings.push(...stoppedWarnings(view, named))
  return warnings.map(warning => warning.trim())
}

/** After the format has changed from `bytes` to `auto`, `*` lacks all fields until the first file has columns. */
function untypedWarnings(view: TopicView): string[] {
  const isWaiting = storesBytes(view) && view.progress !== null && view.progress.files > 0
  if (!isWaiting || view.uses.every(({ stars }) => stars.length === 0)) return []
  return [`${view.topic} has no columns for the fields of its messages yet, so they are only in value. ${cureOf(view)}`]
}

/**
 * Returns a SQL condition for the rows whose columns may come from an earlier format or schema; null if there are none. With `auto`, the
 * Delta log says which files have such rows.
 */
function staleRowsOf({ progress, table, filter }: TopicView): string | null {
  if (progress === null) return filter
  const stale = new Set(progress.stale.filter(isTyped))
  if (stale.size === 0) return null
  const indexes = table.files.flatMap((file, index) => (stale.has(file) ? index : []))
  return indexes.length === 0 ? null : `${filter} AND ${fileColumn} IN (${indexes.join(', ')})`
}

/**
 * Warns of gaps in older rows that no other check sees, such as the fields of Kafka Connect's envelope, which `auto` takes out of
 * `payload`.
 */
async function staleWarnings(job: Job, view: TopicView, stale: string, named: readonly NamedColumn[]): Promise<string[]> {
  const isWide = leavesOf(named.map(({ column }) => column)).length > NARROW_FIELDS_MAX
  const lacks = isWide ? 'true' : named.map(({ column }) => `${valuesIn([column], 't')} = 0`).join(' OR ')
  const sql = `SELECT count(*) FROM ${view.rows} t WHERE ${stale} AND ${identifier(templateColumn)} IS NOT NULL AND (${lacks})`
  const [[count]] = (await job.select(sql, 1, 'covered')).rows as [[number]]
  const names = listText(named.map(({ column }) => pathText(column.names)))
  return count === 0
    ? []
    : [`${rowsText(count)} of ${view.topic} have the columns of an earlier format or schema, and may lack ${names}. ${cureOf(view)}`]
}

/** A column that waits for a backfill which has stopped lacks values permanently, even in rows that no check can read. */
function stoppedWarnings(view: TopicView, named: readonly NamedColumn[]): string[] {
  const changing = view.progress?.problem === undefined ? [] : view.progress.changing
  const names = named.map(({ column }) => column.names)
  const waiting = names.filter(path => changing.some(name => `${name}.`.startsWith(`${path.join('.')}.`)))
  return waiting.length === 0
    ? []
    : [`${listText(waiting.map(pathText))} of ${view.topic} needs another type, and may lack values. ${cureOf(view)}`]
}
