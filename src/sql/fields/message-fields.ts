/**
 * Runs a statement that may name fields of messages, so that its answer is either right or says what it lacks (docs/SQL.md). Users
 * know the fields of their messages better than the columns of their table.
 */
import type { TableFile } from '../../../storage/delta/table-file.ts'
import { isTyped, stalenessUnder, typingOf } from '../../../storage/delta/typing.ts'
import { formatHash, schemasMax } from '../../../storage/values/auto/marks.ts'
import { templateColumn } from '../../../storage/parquet/format/typed-chunks.ts'
import { fileColumn } from '../calls.ts'
import type { Inspection, Selected } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Suggestion } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, SESSION_NAMES } from '../sql-text.ts'
import { NARROW_FIELDS_MAX } from '../wide-structs.ts'
import { addFields, addWithoutColumn, hiddenColumns, selectEarly } from './added-fields.ts'
import type { AddedFields, CoveredRows } from './added-fields.ts'
import { leavesOf, messageColumns, namedColumns, pathText, startsWith, valuesIn, withDescendants } from './columns.ts'
import type { Column, NamedColumn } from './columns.ts'
import { hasFieldsBeyondLimit, limitHints } from './fields-without-column.ts'
import { unionPairs } from './former-unions.ts'
import {
  ambiguityLacks,
  columnNameHints,
  escapeLacks,
  keyLacks,
  patternLacks,
  siblingLacks,
  siblingsOf,
  spellingLacks,
  unparsedLacks,
  waysToNumbers,
} from './other-columns.ts'
import { hasFirstValues, parsedValueLacks, withLastValues } from './repeated-fields.ts'
import { suggestionsFor } from './rewordings.ts'
import { changeLacks, changesOf, defaultLacks, groupsOf, mayLackDefaults } from './schema-history.ts'
import type { SchemaChange } from './schema-change.ts'
import { textOrderWarnings } from './text-order.ts'
import { cureOf, joinedFindings, listText, rowsText, schemaKeysIn } from './topic-view.ts'
import type { FieldServices, Findings, TopicView } from './topic-view.ts'
import { asBytesLacks } from './values-as-bytes.ts'
import { isMain, pathIn, wholeFieldsOf, withWholeFields } from './whole-fields.ts'
import type { WholeField } from './whole-fields.ts'

export interface FieldParts {
  readonly job: Job
  readonly sql: string
  /** The statement as it runs, with the names of its views. */
  readonly renamed: string
  readonly keepsFirstValues: boolean
  readonly views: readonly TopicView[]
  readonly inspection: Inspection
  readonly services: FieldServices
}

export interface Checked<T> {
  readonly result: T
  readonly lacks: readonly string[]
  readonly warnings: readonly string[]
  readonly suggestions: Suggestion[]
  /** Whether a running backfill may remove some of the lacks. */
  readonly mayPass: boolean
}

const UNKNOWN_NAME =
  /^Binder Error: .*(Referenced (column|table) .* not found|does not have a column|does not exist on|before it is defined|Could not find key)/
const TEXT_AS_NUMBER =
  /^(Binder Error: Cannot (compare|mix) values of type (VARCHAR and .*(INTEGER|DECIMAL|DOUBLE)|.* and (type )?VARCHAR)|Conversion Error: Could not convert string .* to (INT|DECIMAL|DOUBLE))/

/**
 * Runs `select`. Values are parsed only if the statement fails without their fields, or if DuckDB might silently resolve a field's name to
 * something else.
 */
export async function withMessageFields<T extends Selected>(parts: FieldParts, select: () => Promise<T>): Promise<Checked<T>> {
  const { job, sql, inspection, services } = parts
  const found: Findings[] = []
  const views: TopicView[] = []
  for (const view of parts.views) {
    const isKept = parts.keepsFirstValues || !hasFirstValues(view) || namedIn(view).length === 0
    const mended = isKept ? { view, lacks: [] } : await withLastValues(job, view, services)
    views.push(mended.view)
    found.push({ lacks: mended.lacks })
  }
  const whole = new Map<TopicView, readonly WholeField[]>()
  const added = new Map<TopicView, AddedFields>()
  const show = async (view: TopicView, fields: readonly WholeField[]): Promise<void> => {
    if (fields.length + (whole.get(view)?.length ?? 0) > 0)
      await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS ${withWholeFields(added.get(view)?.select ?? view.select, fields)}`)
    whole.set(view, fields)
  }
  const showWhole = async (hasTexts: boolean): Promise<void> => {
    for (const view of views) {
      const all = messageColumns(view.table.fields).flatMap(withDescendants)
      await show(view, wholeFieldsOf(view, namedIn(view, all), all, hasTexts))
    }
  }
  await showWhole(false)
  let hasTexts = false
  const parsable = views.filter(view => storesBytes(view) || (view.messages !== undefined && view.values?.format === 'auto'))
  /** `isEnough` says whether the fields of the rows that pass the filter will do. Otherwise the other rows add theirs. */
  const add = async (names: readonly string[], isEnough: (view: TopicView, covered: AddedFields) => boolean): Promise<void> => {
    const find = (view: TopicView, covered: CoveredRows): Promise<AddedFields> =>
      storesBytes(view) ? addFields(job, view, names, services, covered) : addWithoutColumn(job, view, names, covered)
    for (const view of parsable) {
      const { filter } = view
      const covered = await find(view, { filter, json: [] })
      const wider =
        filter === 'true' || isEnough(view, covered)
          ? covered
          : await find({ ...view, filter: 'true' }, { filter, json: covered.json ?? [] })
      added.set(view, wider.columns.length > 0 ? wider : covered)
      await show(view, whole.get(view)!)
    }
  }
  const remedies = [
    // A field that was found before must stay, or its name would get another meaning.
    ...(parsable.length > 0 ? [() => add(inspection.columnNames, (view, covered) => hasAll(covered, added.get(view)!.columns))] : []),
    // The rows that pass the statement's filter may all lack a field, so the second attempt looks for it in all rows.
    ...(parsable.some(({ filter }) => filter !== 'true') ? [() => add(inspection.columnNames, () => false)] : []),
  ]
  let mayEndEarly = views.length === 1
  const run = async (): Promise<T> => {
    try {
      return await select()
    } catch (error) {
      for (const [view, fields] of error instanceof SqlError ? whole : []) {
        const fitting = fields.filter(({ misfitText }) => !(error as SqlError).message.includes(misfitText))
        if (fitting.length === fields.length) continue
        await show(view, fitting)
        return await run()
      }
      if (error instanceof SqlError && TEXT_AS_NUMBER.test(error.message)) {
        if (!hasTexts) return await showWhole((hasTexts = true)).then(run)
        for (const view of views) await show(view, [])
        const choices = views.flatMap(view => waysToNumbers(view, namedIn(view)))
        throw new SqlError('invalid', error.message, error.hint, await suggestionsFor(job, sql, choices))
      }
      if (!(error instanceof SqlError && UNKNOWN_NAME.test(error.message))) throw withTypeHint(error, views)
      const only = mayEndEarly && added.get(views[0]!)?.columns.length === 0 ? views[0]! : null
      mayEndEarly = false
      const early = only && (await selectEarly(job, only, inspection.columnNames, parts.renamed, select))
      if (early !== null) {
        added.set(only!, early.added)
        return early.result
      }
      const remedy = remedies.shift()
      if (remedy === undefined) throw new SqlError('invalid', error.message, unknownNameHint(parts, added, error.message))
      await remedy()
      return await run()
    }
  }
  // In other tables only empty fields lack a column. They are worth a search of all rows only if their name has another meaning.
  const unknown = parsable.filter(view => storesBytes(view) || hasFieldsBeyondLimit(view))
  const rowNames = unknown.flatMap(({ uses }) => uses.flatMap(use => use.rowNames))
  await add(
    [...inspection.unsureNames, ...rowNames],
    (view, covered) => !unknown.includes(view) && hasAll(covered, mistakableNames(view, parts)),
  )
  const result = await run()
  let mayPass = false
  for (const view of views) {
    const joined = whole.get(view)!.map(({ path }) => path.join('\0'))
    const isOpen = (column: Column): boolean => !joined.includes(pathIn(view, column)?.join('\0') ?? '')
    const ofText = await textLacks(parts, view, added.get(view), isOpen)
    const ofColumns = await columnLacks(parts, withoutPaths(view, added.get(view)?.paths ?? []), isOpen)
    found.push(added.get(view) ?? {}, ofColumns, ofText)
    const { files = 0, problem } = view.progress ?? {}
    mayPass ||= ofColumns.lacks.length > 0 && files > 0 && problem === undefined
  }
  const { lacks, warnings, choices } = joinedFindings(...found)
  if (choices.length > 0) for (const view of views) await show(view, [])
  return { result, lacks, warnings, mayPass, suggestions: await suggestionsFor(job, sql, choices) }
}

function hasAll({ columns }: AddedFields, names: readonly string[]): boolean {
  return new Set(columns.map(folded)).isSupersetOf(new Set(names.map(folded)))
}

/** Returns the names without a column that the statement asks the view for, and that DuckDB would take for a function or another topic's column. */
function mistakableNames(view: TopicView, { views, inspection }: FieldParts): string[] {
  const namesOf = ({ columns }: TopicView): string[] => columns.map(({ name }) => folded(name))
  const elsewhere = new Set([...SESSION_NAMES, ...views.flatMap(namesOf)]).difference(new Set(namesOf(view)))
  const mistakable = elsewhere.intersection(new Set(inspection.unsureNames.map(folded)))
  return view.uses.flatMap(({ paths }) => paths.map(([name]) => name!)).filter(name => mistakable.has(folded(name)))
}

/** A path that leaves the columns of a struct counts as a use of all of them, unless it is read from the JSON. */
function withoutPaths(view: TopicView, parsed: readonly (readonly string[])[]): TopicView {
  const isKept = (path: readonly string[]): boolean => !parsed.some(one => startsWith(path.map(folded), one.map(folded)))
  return parsed.length === 0 ? view : { ...view, uses: view.uses.map(use => ({ ...use, paths: use.paths.filter(isKept) })) }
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
function namedIn({ table, roots, dropped, uses }: TopicView, all = messageColumns(table.fields).flatMap(withDescendants)): NamedColumn[] {
  const columnsIn = (root: readonly string[]): Column[] =>
    all.filter(({ names }) => names.length === root.length + 1 && startsWith(names, root))
  return roots.flatMap(root =>
    namedColumns(
      columnsIn(root).filter(({ names }) => dropped?.has(names.at(-1)!) !== true),
      uses,
    ),
  )
}

/** Returns the columns that the statement computes with. Inside the lists, structs and whole rows that it takes, only its words tell. */
function writtenIn(sql: string, { uses }: TopicView, named: readonly NamedColumn[]): Column[] {
  // JSON functions name members in quotes.
  const texts = /->|json/i.test(sql) ? sql : sql.replaceAll(/'[^']*'(?!\s*\])/g, ' ')
  const words = new Set(folded(texts).split(/[^\p{L}\p{N}_]+/u))
  const isTraced = uses.some(({ paths }) => paths.length > 0) && uses.every(use => !use.isUntraced && use.rowNames.length === 0)
  // A position may stand for any field.
  const hasPositions = words.has('struct_extract_at') || words.has('struct_values')
  const mayBeTaken = (one: Column): boolean => words.has(folded(one.names.at(-1)!)) || (hasPositions && isMain(one))
  const written = named.flatMap(({ column, spelled }) =>
    spelled === null && isTraced ? [] : withDescendants(column).filter(one => (one === column && spelled !== null) || mayBeTaken(one)),
  )
  return [...new Set(written)]
}

/** Adds the spellings of the members that the statement takes from a list, a struct or a whole row. */
function withMembers(sql: string, view: TopicView, named: readonly NamedColumn[]): NamedColumn[] {
  const members = Array.from(sql.matchAll(/[.[]["']?([\p{L}\p{N}_]+)/gu), ([, name]) => name!)
  const spellings = Map.groupBy(new Set(members), folded)
  const direct = new Set(named.flatMap(({ column, spelled }) => (spelled === null ? [] : column)))
  const inner = writtenIn(sql, view, named).filter(column => !direct.has(column))
  return [...named, ...inner.flatMap(column => (spellings.get(folded(column.names.at(-1)!)) ?? []).map(spelled => ({ column, spelled })))]
}

/** Runs a check. If it fails, the result may lack anything. */
async function check({ job }: FieldParts, view: TopicView, what: string, find: () => Promise<Findings>): Promise<Findings> {
  await job.pauseFor(view.table)
  try {
    return await find()
  } catch (error) {
    if (!(error instanceof SqlError) || job.signal.aborted) throw error
    const why = error.message.split('\n')[0]!
    return { lacks: [`${what} of ${view.topic} could not be checked, so the result may lack values: ${why}. ${error.hint ?? ''}`] }
  }
}

/** Finds what the statement asks in a way that SQL misunderstands. `isOpen` is false for a column that stands for all of its field. */
async function textLacks(
  parts: FieldParts,
  view: TopicView,
  added: AddedFields | undefined,
  isOpen: (column: Column) => boolean,
): Promise<Findings> {
  const { job, sql, renamed, inspection, services } = parts
  if (view.filter === 'false' || view.table.files.length === 0) return {}
  const ofOrder = await check(parts, view, 'The order of texts', async () => ({
    warnings: await textOrderWarnings(job, view, added?.columns ?? []),
  }))
  const found: Findings[] = [{ warnings: joinedFindings(ofOrder).warnings }]
  const decodesValue = view.uses.some(({ decoded }) => decoded.map(folded).includes('value'))
  if (inspection.parsesValue && view.hasRecords && decodesValue)
    found.push(
      await check(parts, view, 'The repeated fields', async () => ({
        lacks: await parsedValueLacks(job, view, sql, inspection.jsonNames),
      })),
    )
  if (view.hasRecords && inspection.castToText.length > 0)
    found.push(
      await check(parts, view, 'The bytes', async () => escapeLacks(job, view, await job.bytesAmong(inspection.castToText, renamed))),
    )
  if (view.hasRecords && inspection.readAsJson.length > 0)
    found.push(
      await check(parts, view, 'The bytes', async () => unparsedLacks(job, view, await job.bytesAmong(inspection.readAsJson, renamed))),
    )
  const isParsed = (added?.columns.length ?? 0) > 0 || decodesValue
  const top = messageColumns(view.table.fields).map(({ names }) => names[0]!)
  found.push(
    await check(parts, view, 'The names', async () => {
      const inValue =
        storesBytes(view) || (view.selectFrom !== undefined && hasFieldsBeyondLimit(view))
          ? await hiddenColumns(job, view, isParsed, services)
          : []
      return ambiguityLacks(view, [...new Set([...top, ...inValue])], sql)
    }),
    spellingLacks(
      view,
      withMembers(sql, view, namedIn(view)).filter(({ column }) => isOpen(column)),
    ),
  )
  return joinedFindings(...found)
}

/** Finds the values that the columns of the statement lack. */
async function columnLacks(parts: FieldParts, view: TopicView, isOpen: (column: Column) => boolean): Promise<Required<Findings>> {
  const { job, sql, services } = parts
  if (view.filter === 'false' || view.table.files.length === 0 || view.roots.length === 0) return joinedFindings()
  const found: Findings[] = [{ lacks: untypedLacks(view) }]
  const add = async (what: string, find: () => Promise<Findings>): Promise<void> => void found.push(await check(parts, view, what, find))
  const hasLacks = (): boolean => joinedFindings(...found).lacks.length > 0
  if (view.hasRecords) await add('The keys', () => keyLacks(job, view))
  const all = messageColumns(view.table.fields).flatMap(withDescendants)
  const named = namedIn(view, all)
  if (named.length === 0) return joinedFindings(...found)

  const used = [...new Set(named.flatMap(({ column }) => withDescendants(column)))]
  const written = writtenIn(sql, view, named)
  const stale = hasTooManySchemas(view) ? view.filter : staleRowsOf(view)
  let changes: readonly SchemaChange[] = []
  await add('The schemas', async () => {
    const changesIn = async (filter: string | null): Promise<SchemaChange[]> => {
      const groups = filter === null || view.values?.format === 'json' ? [] : await groupsOf(job, { ...view, filter })
      return await changesOf(job, view, groups, all, services.schemas)
    }
    changes = await changesIn(stale)
    const older = (await mayLackDefaults(job, view, services.layouts)) ? view.filter : stale
    return joinedFindings(
      changeLacks(view, changes, used),
      await defaultLacks(job, { ...view, filter: older ?? 'false' }, older === stale ? changes : await changesIn(older), used, all),
    )
  })
  await add('The columns', async () => {
    const ofUnions = await unionPairs(job, view, named, all, services.layouts)
    const unseen = ofUnions.filter(({ column, other }) => written.includes(column) || !used.includes(other))
    return await siblingLacks(job, view, [...siblingsOf(written, all, changes, isOpen), ...unseen], all)
  })
  await add('The patterns', () => patternLacks(job, view, named, all, changes))
  await add('The values', () => asBytesLacks(job, view, named, services))
  const ofOtherFormat = view.progress === null ? null : staleRowsOf(view, hasOtherFormat(view))
  if (ofOtherFormat !== null && !hasLacks())
    await add('The rows', async () => ({ lacks: await staleLacks(job, view, ofOtherFormat, named) }))
  if (!hasLacks()) found.push({ lacks: stoppedLacks(view, named) })
  return joinedFindings(...found)
}

/** After the format has changed from `bytes` to `auto`, `*` lacks all fields until the first file has columns. */
function untypedLacks(view: TopicView): string[] {
  const isWaiting = storesBytes(view) && view.progress !== null && view.progress.files > 0
  if (!isWaiting || view.uses.every(({ stars }) => stars.length === 0)) return []
  return [`${view.topic} has no columns for the fields of its messages yet, so they are only in value. ${cureOf(view)}`]
}

/**
 * Returns a SQL condition for the rows whose columns may come from an earlier format or schema; null if there are none. With `auto`, the
 * Delta log says which files have such rows.
 */
function staleRowsOf({ progress, table, filter }: TopicView, counts: (file: TableFile) => boolean = () => true): string | null {
  if (progress === null) return filter
  const stale = new Set(progress.stale.filter(isTyped).filter(counts))
  if (stale.size === 0) return null
  const indexes = table.files.flatMap((file, index) => (stale.has(file) ? index : []))
  return indexes.length === 0 ? null : `${filter} AND ${fileColumn} IN (${indexes.join(', ')})`
}

/** The backfill does not follow the schemas beyond a limit, so any file may be outdated. */
function hasTooManySchemas({ table }: TopicView): boolean {
  return schemaKeysIn(table.files).length > schemasMax
}

/** Tells the files that are stale for another reason than a change of their schemas, which says exactly what they lack. */
function hasOtherFormat({ table, values }: TopicView): (file: TableFile) => boolean {
  const typing = typingOf(table.state!.metadata)
  return typing?.format === formatHash(values) ? stalenessUnder({ ...typing, expected: {} }) : () => true
}

/**
 * Finds gaps in older rows that no other check sees, such as the fields of Kafka Connect's envelope, which `auto` takes out of
 * `payload`.
 */
async function staleLacks(job: Job, view: TopicView, stale: string, named: readonly NamedColumn[]): Promise<string[]> {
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
function stoppedLacks(view: TopicView, named: readonly NamedColumn[]): string[] {
  const changing = view.progress?.problem === undefined ? [] : view.progress.changing
  const names = named.map(({ column }) => column.names)
  const waiting = names.filter(path => changing.some(name => `${name}.`.startsWith(`${path.join('.')}.`)))
  return waiting.length === 0
    ? []
    : [`${listText(waiting.map(pathText))} of ${view.topic} needs another type, and may lack values. ${cureOf(view)}`]
}
