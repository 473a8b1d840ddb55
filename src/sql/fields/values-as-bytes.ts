/**
 * Finds that a message that is stored as bytes in `value` has values that its columns lack. The encoder reads such messages again, into the
 * columns of the table, and the result is compared with the stored columns.
 */
import { columnFlawsIn, isInOtherColumn } from '../../../storage/delta/column-flaws.ts'
import { unpackStats } from '../../../storage/delta/column-stats.ts'
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { marksIn, typingOf, wasTyped } from '../../../storage/delta/typing.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { STEP_ITEMS } from '../../../storage/tasks/time-slices.ts'
import { countedMark, parseMarks, unmarkedMark } from '../../../storage/values/auto/marks.ts'
import { anyScaleType } from '../../../storage/values/declared/declared-types.ts'
import { idRank, idRankOf } from '../../../storage/values/ids.ts'
import { parsedLack } from '../../../storage/values/lack-marks.ts'
import type { MissedField, MissReason } from '../../../storage/values/missed-fields.ts'
import { isUnread, asBytesReasons } from '../../../storage/values/as-bytes-reasons.ts'
import type { AsBytesReason } from '../../../storage/values/as-bytes-reasons.ts'
import type { Job } from '../job.ts'
import { identifier } from '../sql-text.ts'
import { NARROW_FIELDS_MAX } from '../wide-structs.ts'
import {
  isMissedBy,
  keyOfPath,
  leavesOf,
  messageColumns,
  pathText,
  startsWith,
  twinsOf,
  valueAt,
  valuesIn,
  withDescendants,
} from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import { decodeRows, joinedWith } from './decoded-rows.ts'
import type { DecodedRows } from './decoded-rows.ts'
import { cureOf, isComplete, joinedFindings, listText, rowsText } from './topic-view.ts'
import type { FieldServices, Findings, TopicView } from './topic-view.ts'

/** The most bytes of data files, and the most rows, that a check decodes. Further rows are only counted. */
const CHECKED_BYTES_MAX = 16 * 1024 * 1024
const CHECKED_ROWS_MAX = 250_000
/**
 * The most cells (rows times leaf columns) that a check decodes in a wide table. Its messages are stored as bytes because their template is
 * too long, and they compress too well for the byte limit to suffice.
 */
const CHECKED_CELLS_MAX = 1_000_000

const unreadTexts: Partial<Record<AsBytesReason, string>> = {
  'no-id': 'of another format',
  'unknown-schema': 'with an unknown schema',
  registry: 'whose registry does not answer',
  'bad-schema': 'with a schema that cannot be used',
  malformed: 'malformed',
  limit: 'too large',
}
const missTexts: Readonly<Record<MissReason, string>> = {
  limit: 'beyond bayou.value.columns.max',
  map: 'under keys without a column',
  ids: 'under ids as keys',
  name: 'with a name that no column can have',
  type: 'of another type',
  number: 'that the column would round',
  repeated: 'that repeat their field',
  message: 'that cannot be read',
}

export async function asBytesLacks(job: Job, view: TopicView, named: readonly NamedColumn[], services: FieldServices): Promise<Findings> {
  const { topic, table, rows, filter } = view
  const files = table.files.filter(file => valuesOf(file) > 0)
  const width = leavesOf(messageColumns(table.fields)).length
  const isWide = width > NARROW_FIELDS_MAX
  if (files.length === 0 || (isWide && isComplete(view)) || lacksNothing(view, files) || (await areAllTyped(job, view, files))) return {}
  const columns = named.map(({ column }) => column)
  const names = columns.map(column => pathText(column.names))
  const namesMany = leavesOf(columns).length > NARROW_FIELDS_MAX
  const mayLack =
    !namesMany && named.every(({ column, spelled }) => spelled !== null && isExactOrNull(column))
      ? `(${columns.map(column => `${valueAt(column.names)} IS NULL`).join(' OR ')})`
      : 'true'
  // This condition also matches tombstones, but it does not need to read `value`.
  const suspects = `${rows} WHERE ${filter} AND ${identifier(templateColumn)} IS NULL AND ${mayLack}`
  const from = `${suspects} AND "value" IS NOT NULL AND octet_length("value") > 0`
  if ((await job.select(`SELECT 1 FROM ${from} LIMIT 1`, 1, 'covered')).rowCount === 0) return {}
  if (namesMany) {
    const what = `Rows of ${topic} have their message in value, and may lack ${listText(names)}`
    const text = `${what}: that is checked only for up to ${NARROW_FIELDS_MAX} columns. Name fewer. ${cureOf(view)}`
    return hasAllOf(view, files, columns) ? { warnings: [text] } : { lacks: [text] }
  }

  const limit = Math.min(isWide ? Math.ceil(CHECKED_CELLS_MAX / width) : Infinity, checkedRowsMax(files))
  const config = view.values === undefined || view.values.format === 'bytes' ? view.auto : view.values
  const decoded = await decodeRows(
    job,
    { from, limit, scope: 'covered', watched: neededAmong(view, named).map(({ column: { fields, steps } }) => ({ fields, steps })) },
    { topic, config, table: table.state?.metadata ?? null },
    services,
  )
  const found = joinedFindings(
    unreadLacks(view, decoded, names),
    { lacks: await untypedLacks(job, view, named, decoded, suspects) },
    missLacks(view, named, decoded),
  )
  if (decoded.rowCount < limit || hasAllOf(view, files, columns)) return found
  const [[count]] = (await job.select(`SELECT count(*) FROM ${suspects}`, 1, 'covered')).rows as [[number]]
  const left = Math.min(count, sumOf(files, valuesOf)) - limit
  const more = `Up to ${rowsText(left)} more of ${topic} have their message in value, and may lack ${listText(names)}`
  const text = `${more}: only ${limit} were checked. Filter on "offset" or timestamp. ${cureOf(view)}`
  return left > 0 ? joinedFindings(found, { lacks: [text] }) : found
}

/** Whether the marks of a file list all that its columns lack. Those of the first releases and of other programs do not. */
export function hasFullMarks({ marks }: TableFile): boolean {
  return parseMarks(marks).includes(countedMark) && !parseMarks(marks).includes(unmarkedMark)
}

/** Whether the log shows that the messages of these files are in `value` only for their spelling. */
function lacksNothing({ table: { state }, progress }: TopicView, files: readonly TableFile[]): boolean {
  const typing = state && typingOf(state.metadata)
  if (typing === null || !wasTyped(typing) || progress?.files !== 0) return false
  return new Map(files.map(file => [file.marks, file])).values().every(hasFullMarks) && columnFlawsIn(state!).every(isInOtherColumn)
}

/** Whether the log shows that these columns have all values of their fields, whatever else the messages in `value` have. */
function hasAllOf({ table: { state }, progress }: TopicView, files: readonly TableFile[], columns: readonly Column[]): boolean {
  if (state === null || progress?.stale.length !== 0 || !new Map(files.map(file => [file.marks, file])).values().every(hasFullMarks))
    return false
  const isOf = (field: string): boolean => columns.some(({ fields }) => keyOfPath(field).startsWith(keyOfPath(fields.join('.'))))
  const isHarmless = (mark: string): boolean => {
    const { reason, field } = parsedLack(mark) ?? {}
    return reason === 'type' || reason === 'number' ? field !== undefined && !isOf(field) : reason !== 'message'
  }
  return !progress.changing.some(isOf) && marksIn(files).values().every(isHarmless)
}

/** How many messages of these files a check reads. */
export function checkedRowsMax(files: readonly TableFile[]): number {
  const rowBytes = sumOf(files, ({ objectBytes }) => objectBytes) / sumOf(files, ({ records = 1 }) => records)
  return Math.min(CHECKED_ROWS_MAX, Math.ceil(CHECKED_BYTES_MAX / rowBytes))
}

function sumOf(files: readonly TableFile[], measure: (file: TableFile) => number): number {
  return files.reduce((all, file) => all + measure(file), 0)
}

/**
 * Whether the files' statistics show that no row has its message in `value`. Always false for files of a current-state table, which count
 * their values differently.
 */
async function areAllTyped(job: Job, { table }: TopicView, files: readonly TableFile[]): Promise<boolean> {
  for (const [index, { columnStats, records, isMisstated, current }] of files.entries()) {
    const stated = unpackStats(columnStats)
    const nullsOf = (column: string): number | undefined => stated([column], 'string').nulls
    if (isMisstated || current !== undefined || nullsOf(templateColumn) !== 0 || nullsOf('value') !== records) return false
    if (index % STEP_ITEMS === STEP_ITEMS - 1) await job.unlessEnded(table.log.clock.sleep(0))
  }
  return true
}

export function valuesOf({ records = Infinity, nullValues = 0 }: TableFile): number {
  return records - nullValues
}

/**
 * Whether a column has either the exact value or NULL. False for a list or struct, and for the type to which decimals of any scale are
 * rounded.
 */
function isExactOrNull({ steps, children, type }: Column): boolean {
  const mayRound = type.kind === 'primitive' && type.name === anyScaleType
  return children.length === 0 && steps.every(step => typeof step === 'string') && !mayRound
}

/**
 * Finds messages that cannot be decoded. `columns` are the names of the columns that the statement needs. A message that is malformed in
 * every format has no fields, so NULL is right for it.
 */
export function unreadLacks(view: TopicView, { asBytes }: DecodedRows, columns: readonly string[]): Findings {
  const reasons = asBytesReasons.filter(reason => isUnread(reason) && (asBytes[reason] ?? 0) > 0)
  if (reasons.length === 0) return {}
  const rows = reasons.reduce((sum, reason) => sum + asBytes[reason]!, 0)
  const why = reasons.map(reason => `${asBytes[reason]} ${unreadTexts[reason] ?? reason}`).join('; ')
  const format = view.values?.format ?? 'bytes'
  const readsAll = format !== 'json' && format !== 'schema'
  const cures = [
    ...(reasons.includes('unknown-schema') ? [' Register the schema, or set schema.registry.url to the registry that has it.'] : []),
    ...(readsAll ? [] : [' bayou.value.format=auto reads JSON, Avro and Protobuf, also in older rows.']),
  ]
  const text = `${rowsText(rows)} of ${view.topic} cannot be read, with NULL in ${listText(columns)} (${why}). value has the bytes.${cures.join('')}`
  return reasons.every(reason => reason === 'malformed' || (reason === 'no-id' && readsAll)) ? { warnings: [text] } : { lacks: [text] }
}

async function untypedLacks(
  job: Job,
  view: TopicView,
  named: readonly NamedColumn[],
  decoded: DecodedRows,
  rows: string,
): Promise<string[]> {
  const [stored, again] = [view.table.fields, decoded.fields].map(fields => messageColumns(fields).flatMap(withDescendants)) as [
    Column[],
    Column[],
  ]
  // `*` also stands for the fields that have no column.
  const isNew = (column: Column): boolean =>
    view.roots.some(root => column.names.length === root.length + 1 && startsWith(column.names, root)) &&
    twinsOf(column, stored).length === 0
  const columns = [...named.map(({ column }) => column), ...(named.some(({ spelled }) => spelled === null) ? again.filter(isNew) : [])]
  const conditions = columns.map(column => `${valuesIn(twinsOf(column, again), 'd')} > ${valuesIn(twinsOf(column, stored), 't')}`)
  const counts = conditions.map(condition => `count(*) FILTER (${condition})`)
  const joined = joinedWith(decoded, rows, 'INNER')
  const [row] = (await job.select(`SELECT ${counts.join(', ')} FROM ${joined}`, 1, 'covered')).rows as [number[]]
  const lacks = columns.flatMap(({ names }, at) => (row[at] === 0 ? [] : `${pathText(names)}: ${rowsText(row[at]!)}`))
  if (lacks.length === 0) return []
  return [
    `Rows of ${view.topic} have a field only in value, and NULL in its column (${listText(lacks)}). They are older than the format of ` +
      `the topic or than their schema, or the value does not fit. ${cureOf(view)}`,
  ]
}

/** A star lacks no value if it includes `value`. Otherwise it needs the values of the leaves, but not the fields that have no column. */
function neededAmong({ hasRecords, uses }: TopicView, named: readonly NamedColumn[]): readonly NamedColumn[] {
  if (!hasRecords) return named
  const omitsValue = uses.some(({ stars, patterns }) => patterns.length > 0 || stars.some(except => except.includes('value')))
  const leaves = omitsValue ? leavesOf(named.flatMap(({ column, spelled }) => (spelled === null ? column : []))) : []
  return [...named.filter(({ spelled }) => spelled !== null), ...leaves.map(column => ({ column, spelled: column.names.at(-1)! }))]
}

/** Finds values that fit into no column even when they are encoded again. */
export function missLacks(view: TopicView, named: readonly NamedColumn[], decoded: DecodedRows): Findings {
  const lacks = missTextsOf(view, neededAmong(view, named), decoded)
  return lacks.length > 0 ? { lacks } : { warnings: missTextsOf(view, named, decoded) }
}

function missTextsOf(view: TopicView, named: readonly NamedColumn[], { missed, namesWatched, asBytes, isFull }: DecodedRows): string[] {
  const hasStar = named.some(({ spelled }) => spelled === null)
  const columns = named.map(({ column }) => column)
  // `*` stands for the ids at the top level, or for fields that were too many to be counted by name.
  const mayBeUnnamed = (reason: MissReason): boolean =>
    columns.some(({ fields }) => (reason === 'ids' ? idRankOf(fields[0]!) !== idRank.none : !namesWatched))
  const isNeeded = ({ field, reason }: MissedField): boolean =>
    (hasStar && view.hasRecords) || (field === '*' && mayBeUnnamed(reason)) || isMissedBy(columns, field)
  const misses = missed
    .filter(miss => miss.reason !== 'message' && isNeeded(miss))
    .map(({ field, reason, values }) => `${identifier(field)}: ${values} ${missTexts[reason]}`)
  const hasParts = hasStar || named.some(({ column }) => column.children.length > 0)
  if (misses.length === 0 && isFull && hasParts && (asBytes.columns ?? 0) > 0)
    misses.push(`${rowsText(asBytes.columns!)} with fields ${missTexts.limit}`)
  if (misses.length === 0) return []
  const cure =
    view.values?.format === 'auto'
      ? ' JSON functions on decode(value) read them.'
      : ' With bayou.value.format=auto, a column gets a type that holds all its values.'
  return [`Values of ${view.topic} are in no column, only in value (${listText(misses)}).${cure}`]
}
