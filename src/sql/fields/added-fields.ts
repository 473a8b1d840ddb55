/** Adds the fields that a statement names to the view of a topic that has no columns for them. */
import type { Trial } from '../../../storage/flush/trial-typing.ts'
import type { DeltaField } from '../../../storage/parquet/foreign/json-text.ts'
import { isUnread, asBytesReasons } from '../../../storage/values/as-bytes-reasons.ts'
import { fieldName } from '../../../storage/values/value-fields.ts'
import { repeatedPaths } from '../calls.ts'
import type { Scope, Selected } from '../calls.ts'
import { SqlError } from '../errors.ts'
import type { Job } from '../job.ts'
import { folded, identifier, literal } from '../sql-text.ts'
import { typedValue } from '../sql-types.ts'
import { isOwnName, messageColumns, namedColumns, pathText, withDescendants } from './columns.ts'
import { decodeRows, idHeader, joinedWith } from './decoded-rows.ts'
import type { DecodedRows } from './decoded-rows.ts'
import { hasFieldsBeyondLimit, pathsWithoutColumn, withParsedFields } from './fields-without-column.ts'
import { JsonFields, document, holds, pointerTo, withColumns, withTypesOf } from './json-fields.ts'
import type { JsonColumn } from './json-fields.ts'
import { KnownFields } from './known-fields.ts'
import { ownNamesOf, siblingLacks, siblingsOf, spellingLacks } from './other-columns.ts'
import { cureOf, joinedFindings, listText, rowsText } from './topic-view.ts'
import type { FieldServices, Findings, TopicView } from './topic-view.ts'
import { checkedRowsMax, missLacks, unreadLacks } from './values-as-bytes.ts'

/** The rows that a statement is about, with the fields that were found in them. */
export interface CoveredRows {
  readonly filter: string
  readonly json: readonly JsonColumn[]
}

export interface AddedFields extends Findings {
  readonly columns: readonly string[]
  /** For a typed table, the fields that are read from the JSON. */
  readonly paths?: readonly (readonly string[])[]
  /** Their types, if they come from plain JSON. */
  readonly json?: readonly JsonColumn[]
  /** The SELECT of the view with these columns, in the same case. */
  readonly select?: string
  /** Describes the topic's messages and their fields. It is added to the error if no field has the wanted name. */
  readonly hint?: string
}

/** The named fields of some rows. */
interface FoundJson extends Pick<JsonFields, 'otherSpellings'> {
  readonly columns: readonly JsonColumn[]
  /** The number of values that are no JSON object. */
  readonly invalid: number
  readonly hasRepeats: boolean
}

type Kinds = Awaited<ReturnType<typeof kindsOf>>

const nothing: AddedFields = { columns: [], warnings: [] }
/** The number of messages that are sampled to find the fields of a topic. */
const SAMPLE_ROWS = 1000
/** More than a result has by default. */
const FIRST_ROWS = 1024
const HAS_VALUE = 'octet_length("value") > 0'
const HAS_PREFIX = `"value" < '\\x02'::BLOB`

/**
 * `names` are the names in the statement that may be columns. Fields and types are inferred from the rows that pass the filter of the view.
 * Fields of plain JSON keep the types that they have in the `covered` rows, and only those rows can lack values.
 */
export async function addFields(
  job: Job,
  view: TopicView,
  names: readonly string[],
  services: FieldServices,
  covered: CoveredRows,
): Promise<AddedFields> {
  const wanted = wantedAmong(view, names)
  if (wanted.length === 0) return nothing
  const known = new KnownFields(view, pathsOf(view, wanted))
  const recalled = await known.recall(async filter => {
    const found = await plainJsonIn(job, { ...view, filter }, wanted, 'all')
    return found !== null && isClean(found) ? found.columns : null
  })
  if (recalled !== null)
    return await addJson(job, view, {
      columns: withTypesOf(covered.json, recalled, namedPaths(view)),
      invalid: 0,
      hasRepeats: false,
      otherSpellings: [],
    })
  const rows = `${view.rows} WHERE ${view.filter} AND ${HAS_VALUE}`
  const all = await kindsOf(job, rows, view, wanted)
  // Until the topic has the format `auto`, plain JSON keeps the types that DuckDB finds: a time is text, for example.
  const isAuto = view.values?.format === 'auto' && all.objects > 0
  const ofSchemas = all.withId > 0 || isAuto ? await decodeRows(job, { from: rows }, asAuto(view), services) : null
  if (ofSchemas !== null && (isAuto || unreadOf(ofSchemas) < all.count - all.objects))
    return await addDecoded(job, view, wanted, ofSchemas, all.kind)
  const found = await jsonIn(job, view, wanted, all, 'all')
  if (found.columns.length > 0 && all.withId === 0 && isClean(found)) known.remember(found.columns)
  const added = await addJson(
    job,
    { ...view, filter: covered.filter },
    { ...found, columns: withTypesOf(covered.json, found.columns, namedPaths(view)) },
  )
  if (added.columns.length > 0 || all.objects === 0) return added
  if (all.envelopes > 0) return await addDecoded(job, view, wanted, await decodeRows(job, { from: rows }, asAuto(view), services), 'JSON')
  const keys = `SELECT DISTINCT unnest(json_keys(${document})) FROM (FROM ${rows} LIMIT ${SAMPLE_ROWS}) ORDER BY 1`
  return { ...added, hint: hintOf(view, 'JSON', (await job.select(keys, SAMPLE_ROWS)).rows.flat() as string[]) }
}

/** The same for a table with typed columns, in which a field of its JSON has none: it is beyond the limit, or was always null or empty. */
export async function addWithoutColumn(
  job: Job,
  view: TopicView,
  names: readonly string[],
  covered: CoveredRows = { filter: view.filter, json: [] },
): Promise<AddedFields> {
  const paths = await pathsWithoutColumn(job, view, names)
  if (paths.length === 0) return nothing
  const { select: rows, lacks } = (await view.messages!.select?.()) ?? { select: view.select, lacks: [] }
  const messages = { ...view, select: rows, rows: `(${rows})` }
  const roots = [...new Set(paths.map(([name]) => name!))]
  const kinds = await kindsOf(job, `${messages.rows} WHERE ${view.filter} AND ${HAS_VALUE}`, view, roots)
  if (kinds.withId + kinds.envelopes > 0) return nothing
  const found = await jsonIn(job, messages, roots, kinds, 'all')
  const json = withTypesOf(covered.json, found.columns, namedPaths(view))
  const { select, parsed } = withParsedFields(rows, view, paths, { ...found, columns: json })
  if (parsed.length === 0) return nothing
  await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS ${select}`)
  const text = `${view.topic} has reached bayou.value.columns.max, so ${parsed.map(pathText).join(', ')} came from the JSON in value. Raise that config to get columns.`
  return {
    columns: parsed.map(([name]) => name!),
    paths: parsed,
    json,
    select,
    warnings: hasFieldsBeyondLimit(view) ? [text] : [],
    lacks: [...lacks, ...(await otherSpellingLacks(job, { ...messages, filter: covered.filter }, found))],
  }
}

/**
 * Runs a statement that may stop early, as with a LIMIT, with the types of the first rows. Its result counts if it needs only these rows,
 * or if their types hold all that it has read. Returns null otherwise, and for messages other than plain JSON. The view then needs `addFields`.
 */
export async function selectEarly<T extends Selected>(
  job: Job,
  view: TopicView,
  names: readonly string[],
  sql: string,
  select: () => Promise<T>,
): Promise<{ readonly result: T; readonly added: AddedFields } | null> {
  const wanted = wantedAmong(view, names)
  const rowCount = view.table.files.reduce((sum, { records = Infinity }) => sum + records, 0)
  if (wanted.length === 0 || rowCount <= FIRST_ROWS || view.selectFrom === undefined) return null
  try {
    const first = { ...view, rows: `(FROM ${view.rows} WHERE ${view.filter} LIMIT ${FIRST_ROWS})` }
    const guess = await plainJsonIn(job, first, wanted, 'all')
    if (guess === null || guess.columns.length === 0 || guess.otherSpellings.length > 0) return null
    await show(job, view, guess)
    const stop = await job.earlyStopOf(sql)
    if (stop === null) return null
    if (stop.resultRows !== null) {
      await show(job, { ...view, select: view.selectFrom(first.rows) }, guess)
      const ofFirst = await select()
      const added = await addJson(job, view, guess)
      if (ofFirst.cutAt !== null || ofFirst.rowCount >= stop.resultRows) return { result: ofFirst, added }
    }
    const result = await select()
    const read = await plainJsonIn(job, view, wanted, 'covered')
    if (read === null || (read.hasRepeats && !guess.hasRepeats) || !holds(guess.columns, read.columns)) return null
    if (read.otherSpellings.length > 0) return null
    return { result, added: await addJson(job, view, { ...guess, invalid: read.invalid }) }
  } catch (error) {
    // The types of all rows may be the right ones.
    if (error instanceof SqlError && error.kind === 'invalid') return null
    throw error
  }
}

/**
 * Returns the columns that messages would get, to detect fields that the record's own columns hide (such as a field `timestamp`). In a
 * small table it examines all messages. In a larger one it examines the newest, and those that the statement has read: all of them if the
 * statement has parsed them or read them as text, and otherwise up to `checkedRowsMax`.
 */
export async function hiddenColumns(job: Job, view: TopicView, isParsed: boolean, services: FieldServices): Promise<string[]> {
  const names = ownNamesOf(view)
  if (names.length === 0) return []
  const keys = `list_filter(json_keys(${document}), lambda name: lower(name) IN (${names.map(literal).join(', ')}))`
  const found = new Set<string>()
  /** `typical` is the SELECT clause that picks the rows to decode. */
  const search = async (rows: string, typical: string, scope: Scope): Promise<void> => {
    const kinds = (await job.select(`SELECT DISTINCT ${hasId(view)}, ${keys} FROM (FROM ${rows})`, SAMPLE_ROWS, scope)).rows
    for (const [, fields] of kinds) for (const name of (fields ?? []) as string[]) found.add(`value_${name}`)
    if (!kinds.some(([isNamed]) => isNamed)) return
    const decoded = await decodeRows(job, { from: `(${typical} FROM (FROM ${rows}))`, limit: SAMPLE_ROWS, scope }, asAuto(view), services)
    for (const { name } of decoded.fields) found.add(name)
  }
  const all = `${view.rows} WHERE ${HAS_VALUE}`
  await search(`${all} ORDER BY "timestamp" DESC LIMIT ${SAMPLE_ROWS}`, 'SELECT *', 'all')
  const { files } = view.table
  const [count, limit] = [files.reduce((sum, { records = Infinity }) => sum + records, 0), checkedRowsMax(files)]
  const oneOfEachSchema = `SELECT DISTINCT ON (CASE WHEN ${HAS_PREFIX} THEN "value"[1:5] END, ${idHeader}) *`
  if (count > limit) await search(`${all} AND ${view.filter}${isParsed ? '' : ` LIMIT ${limit}`}`, oneOfEachSchema, 'covered')
  else if (count > SAMPLE_ROWS) await search(all, oneOfEachSchema, 'all')
  return [...found]
}

function asAuto({ topic, auto }: TopicView): Trial {
  return { topic, config: auto, table: null }
}

/** Returns a SQL condition for whether a value may have a schema. */
function hasId({ auto }: TopicView): string {
  return auto.subject === undefined ? `(${HAS_PREFIX} OR ${idHeader} IS NOT NULL)` : 'true'
}

async function kindsOf(job: Job, rows: string, view: TopicView, names: readonly string[], scope: Scope = 'all') {
  const counts = [
    'count(*)',
    `count(*) FILTER (${hasId(view)})`,
    String.raw`count(*) FILTER (regexp_matches(document, '^\s*\{'))`,
    `count(${repeatedPaths}(document::VARCHAR, ${literal(JSON.stringify([...names, ...names.map(fieldName)]))}))`,
    `count(*) FILTER (CASE WHEN contains(document, '"payload"') THEN json_exists(document, '/schema/type') END)`,
  ]
  const found = await job.select(
    `SELECT ${counts.join(', ')} FROM (SELECT "value", "headers", ${document} AS document FROM ${rows})`,
    1,
    scope,
  )
  const [count, withId, objects, repeats, envelopes] = found.rows[0] as [number, number, number, number, number]
  return { count, withId, objects, repeats, envelopes, kind: withId === 0 ? 'JSON' : 'messages with a registered schema' }
}

function unreadOf({ asBytes }: DecodedRows): number {
  return asBytesReasons.filter(isUnread).reduce((sum, reason) => sum + (asBytes[reason] ?? 0), 0)
}

function wantedAmong(view: TopicView, names: readonly string[]): string[] {
  const known = new Set(view.columns.map(({ name }) => folded(name)))
  return names.filter(name => !known.has(folded(name)) && !isOwnName(name))
}

function namedPaths({ uses }: TopicView): (readonly string[])[] {
  return uses.flatMap(({ paths }) => paths)
}

/** Returns the names, each with the fields below it that the statement needs. */
function pathsOf(view: TopicView, names: readonly string[]): (readonly string[])[] {
  const used = Map.groupBy(namedPaths(view), ([name]) => name)
  const isWhole = view.uses.some(({ stars, rowNames }) => stars.length + rowNames.length > 0)
  return names.flatMap(name => {
    const below = used.get(name) ?? []
    return isWhole || below.length === 0 ? [[name]] : below
  })
}

/** Returns null if a value may have a schema, or if the topic is about to get the columns of `auto`. */
async function plainJsonIn(job: Job, view: TopicView, names: readonly string[], scope: Scope): Promise<FoundJson | null> {
  if (view.values?.format === 'auto') return null
  const kinds = await kindsOf(job, `${view.rows} WHERE ${view.filter} AND ${HAS_VALUE}`, view, names, scope)
  return kinds.withId > 0 ? null : await jsonIn(job, view, names, kinds, scope)
}

async function jsonIn(job: Job, view: TopicView, names: readonly string[], kinds: Kinds, scope: Scope): Promise<FoundJson> {
  const json = new JsonFields(job, `${view.rows} WHERE ${view.filter}`, kinds.repeats > 0, scope)
  const columns = await json.columnsFor(pathsOf(view, names))
  return { columns, invalid: kinds.count - kinds.objects, hasRepeats: kinds.repeats > 0, otherSpellings: json.otherSpellings }
}

function isClean({ invalid, hasRepeats, otherSpellings }: FoundJson): boolean {
  return invalid === 0 && !hasRepeats && otherSpellings.length === 0
}

async function show(job: Job, view: TopicView, { columns, hasRepeats }: FoundJson): Promise<string> {
  const select = withColumns(view.select, columns, hasRepeats)
  await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS ${select}`)
  return select
}

async function addJson(job: Job, view: TopicView, found: FoundJson): Promise<AddedFields> {
  const { columns, invalid } = found
  if (columns.length === 0) return nothing
  const select = await show(job, view, found)
  const added = columns.map(({ name }) => name).toSorted()
  const warnings = [
    `${view.topic} stores bytes, so ${added.map(identifier).join(', ')} came from the JSON in value` +
      `${invalid > 0 ? ` (values that are no JSON: ${invalid})` : ''}. ${adviceOf(view)}`,
  ]
  return { columns: added, json: columns, select, warnings, lacks: await otherSpellingLacks(job, view, found) }
}

async function otherSpellingLacks(job: Job, view: TopicView, found: FoundJson): Promise<string[]> {
  const lacks: string[] = []
  for (const { taken, other } of found.otherSpellings.slice(0, 10)) {
    const has = (path: readonly string[]): string => `json_exists(${document}, ${pointerTo(path)})`
    const [[count]] = (
      await job.select(`SELECT count(*) FROM ${view.rows} WHERE ${view.filter} AND ${has(other)} AND NOT ${has(taken)}`, 1)
    ).rows as [[number]]
    if (count > 0)
      lacks.push(
        `${pathText(taken)} is NULL in ${rowsText(count)} of ${view.topic} with the field ${pathText(other)}. With bayou.value.format=auto, the name stands for both.`,
      )
  }
  return lacks
}

async function addDecoded(job: Job, view: TopicView, names: readonly string[], decoded: DecodedRows, kind: string): Promise<AddedFields> {
  const roots = messageColumns(decoded.fields)
  const wanted = new Set(names.map(folded))
  const added = roots.map(column => column.names[0]!).filter(name => wanted.has(folded(name)))
  if (added.length === 0)
    return {
      ...nothing,
      hint: hintOf(
        view,
        kind,
        roots.map(column => column.names[0]!),
      ),
    }
  const typedColumn = (field: DeltaField): string => `${typedValue(field, `d.${identifier(field.name)}`)} AS ${identifier(field.name)}`
  const columns = [
    ...view.columns.map(({ name }) => `t.${identifier(name)}`),
    ...decoded.fields.filter(({ name }) => added.includes(name)).map(typedColumn),
  ]
  await job.execute(`CREATE OR REPLACE VIEW ${view.name} AS SELECT ${columns.join(', ')} FROM ${joinedWith(decoded, view.rows, 'LEFT')}`)
  const named = namedColumns(
    roots,
    view.uses.map(use => ({ ...use, stars: [], rowNames: [] })),
  )
  const [own, all] = [{ ...view, rows: decoded.rows, filter: 'true' }, roots.flatMap(withDescendants)]
  return {
    columns: added,
    ...joinedFindings(
      { warnings: [`${view.topic} stores bytes, so ${added.map(identifier).join(', ')} came from decoding each value. ${adviceOf(view)}`] },
      unreadLacks(view, decoded, added.map(identifier)),
      missLacks(view, named, decoded),
      spellingLacks(view, named),
      await siblingLacks(
        job,
        own,
        siblingsOf(
          named.flatMap(({ column }) => withDescendants(column)),
          all,
        ),
        all,
      ),
    ),
  }
}

function adviceOf(view: TopicView): string {
  return view.progress === null
    ? 'With bayou.value.format=auto all fields are columns, which are faster, and other engines have them too.'
    : cureOf(view)
}

function hintOf(view: TopicView, kind: string, fields: readonly string[]): string {
  return `${view.topic} has ${kind}, with the fields ${listText(fields.map(identifier))}. ${adviceOf(view)}`
}
