/** Turns the condition of an erasure into the positions of its records. */
import { withAllIds } from '../../../../storage/current/key-ids.ts'
import { currentTableOf } from '../../../../storage/current/location.ts'
import { envelopesOf } from '../../../../storage/current/envelopes.ts'
import { factsOf } from '../../../../storage/current/table-format.ts'
import { hasRepeatedFields } from '../../../../storage/delta/column-flaws.ts'
import { isLasting } from '../../../../storage/delta/locate-files.ts'
import { isAppendOnly, suspension } from '../../../../storage/delta/schema.ts'
import type { TableState } from '../../../../storage/delta/table-state.ts'
import type { Ancestry } from '../../../../storage/erasure/ancestry.ts'
import { earlierRecords } from '../../../../storage/erasure/deletes.ts'
import type { ErasureOrder } from '../../../../storage/erasure/documents.ts'
import { OMITTED_GAP, omitsFingerprints } from '../../../../storage/erasure/fingerprints.ts'
import type { Selected } from '../../../../storage/erasure/fingerprints.ts'
import { ErasureRefusedError } from '../../../../storage/erasure/failures.ts'
import { RUNS_MAX, findKeys, flushAll, tooManyError, unplacedError } from '../../../../storage/erasure/selection.ts'
import type { TopicRecord } from '../../../../storage/journal/entries.ts'
import { countOf, positionsOf, runsOf, union } from '../../../../storage/parquet/positions.ts'
import type { Run } from '../../../../storage/parquet/positions.ts'
import { hasItsKeys } from '../../../sql/derive/plan.ts'
import { storedOf } from '../../../sql/changes/apply.ts'
import type { Stored } from '../../../sql/changes/apply.ts'
import { SqlError } from '../../../sql/errors.ts'
import { recordAlias } from '../../../sql/fields/columns.ts'
import { firstValueWords } from '../../../sql/fields/repeated-fields.ts'
import { listText, rowsText } from '../../../sql/fields/topic-view.ts'
import type { Job } from '../../../sql/job.ts'
import { folded, identifier } from '../../../sql/sql-text.ts'
import { hasOnlyBytes, lackedColumns, placedRecords, placesOfKeys, storedRecords } from '../../../sql/stored-records.ts'
import { fieldsOf } from '../../../sql/tables.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { Checked } from '../../../contract/routes.ts'
import { hidingTopics } from '../../../derive/hidden-topics.ts'
import { isCompacted } from '../../../derive/rules.ts'
import { UnreachableRows } from '../../../derive/unreachable.ts'
import { invalid } from '../../../calls/context.ts'
import { safeNameOf, ShownNames } from '../../../sql/fields/shown-names.ts'
import { recordNameOf } from '../../../../storage/record-names.ts'
import { queriedNamesOf } from '../../../../storage/delta/value-columns.ts'
import type { BrokerContext } from './context.ts'
import { apiErrorOf } from '../../../calls/queries.ts'
import { answerQuery, conditionOf } from './sql.ts'
import type { Condition } from './sql.ts'

export interface Selection extends Selected, Pick<ErasureOrder, 'earlier' | 'revived'> {
  /** By partition, the offset below which the table had all committed records at the time of the selection. */
  readonly ends: readonly number[]
  readonly warnings: string[]
  /** Sentences for the receipt about what the selection may have missed. */
  readonly gaps: readonly string[]
}

type Request = Checked<'POST /topics/:topic/erasures'>

interface Found {
  readonly runs: readonly Run[]
  readonly warnings: readonly string[]
}

interface Current {
  readonly state: TableState
  readonly stored: Stored
}

const STORED = 'bayou_stored'
const schemas = new Map([
  ['topics', placedRecords],
  [STORED, storedRecords],
])

/** Throws ApiError, ErasureRefusedError, and the errors of the store and of tables. */
export async function selectRecords(topic: TopicRecord, request: Request, ancestry: Ancestry, context: BrokerContext): Promise<Selection> {
  const given = request.keys?.map(key => Uint8Array.from(typeof key === 'string' ? Buffer.from(key) : Buffer.from(key.base64, 'base64')))
  if ((given === undefined) === (request.where === undefined)) throw invalid('specify exactly one of "keys" and "where"')
  const where = request.where === undefined ? undefined : await conditionOf(request.where, context)
  const { parts, clock, signal } = context
  const ends = await flushAll(parts.broker.engine.shardNetwork.of({ id: null, topicId: topic.id }), topic.partitions, clock, signal)
  const table = await parts.tables.reader.open(topic, { flush: true, signal })
  const state = await table.read()
  const obstacle = isAppendOnly(state.metadata) ? 'it is append-only (delta.appendOnly)' : suspension(state.protocol, state.metadata)
  if (obstacle !== null) throw new ErasureRefusedError(`the table of ${topic.name} cannot be changed: ${obstacle}`)
  const current = await readCurrent(topic, context)
  const keyIds = current?.stored.facts.keyIds
  const keys = given?.flatMap(key => withAllIds(key, keyIds))
  const { runs, warnings } =
    where === undefined ? await withKeys(state, current, keys!, context) : await withCondition(topic, state, current, where, context)
  // Other Delta readers see the first value of a repeated field in the files of releases before 0.8.0, so that value counts too.
  const hasFirstValues = where !== undefined && hasRepeatedFields(state) && !hasOnlyBytes(fieldsOf(state.metadata))
  const byFirst = hasFirstValues ? (await matching(`topics.${identifier(topic.name)}`, where, context, true)).runs : []
  const matched = positionsOf(runs.concat(byFirst))
  const onlyByFirst = hasFirstValues ? countOf(matched) - countOf(positionsOf(runs)) : 0
  // An erasure by key takes all rows of its keys.
  const { positions, ...states } =
    where === undefined
      ? { positions: matched }
      : await withEarlier(topic, { state, positions: matched }, { earlier: request.earlier, current, ancestry }, context)
  await assertReachable(topic, request, ancestry, context)
  const gaps = [
    warnings.length > 0 && 'Records that the condition could not see, as the warnings of its query say.',
    where !== undefined &&
      current?.stored.facts.isDatabase === true &&
      'Large values that a later change has left out, and that its row in the current-state table has taken over, unless the condition matches that row too.',
  ].filter(gap => gap !== false)
  const told = [...new Set(warnings)]
  if (onlyByFirst > 0)
    told.push(
      `The condition matches ${rowsText(onlyByFirst)} only on ${firstValueWords}, which an older release wrote to the column. The erasure includes them, although consumers use the last value.`,
    )
  const selected = { state, keys, positions }
  const omitted = omitsFingerprints(topic.id, selected) ? [`Not reached: ${OMITTED_GAP}`] : []
  return { ...selected, ends, warnings: [...told, ...omitted], gaps, ...states }
}

/** Applies the request's choice for the keys whose newest record matches. Refuses if it needs one and has none. */
async function withEarlier(
  topic: TopicRecord,
  { state, positions }: Selected,
  { earlier, current, ancestry }: Pick<Request, 'earlier'> & { readonly current: Current | null; readonly ancestry: Ancestry },
  { parts, signal }: BrokerContext,
): Promise<Pick<Selection, 'positions' | 'earlier' | 'revived'>> {
  const withItsKeys = ancestry.withDescendants([topic]).filter(one => one.id === topic.id || hasItsKeys(one))
  const hasStates =
    current !== null ||
    envelopesOf(state.metadata).length > 0 ||
    withItsKeys.some(one => isCompacted(one, parts.broker.config) || currentTableOf(one) !== null)
  const deps = { store: parts.tables.store, parquet: parts.parquet, signal, keyIds: current?.stored.facts.keyIds }
  const older = await earlierRecords(state, positions, hasStates || earlier !== undefined ? 'all' : 'changes', deps).catch(refuseUnreadable)
  if (older.size === 0) return { positions, earlier: earlier ?? (hasStates ? 'erase' : undefined) }
  if (earlier === undefined)
    throw new ApiError(
      409,
      'ERASURE_REFUSED',
      `the condition matches the newest record of a key, but not all earlier ones (${countOf(older)} in all), so an earlier state would become current`,
      'Add --earlier erase to erase these records too, as for a person, or --earlier keep to go back to that state, as after a bad event. In the API, set "earlier".',
    )
  const all = union([positions, older])
  if ([...runsOf(all)].length > RUNS_MAX) throw tooManyError()
  return earlier === 'erase' ? { positions: all, earlier } : { positions, earlier, revived: older }
}

async function assertReachable(
  topic: TopicRecord,
  { keys, except = [] }: Request,
  ancestry: Ancestry,
  context: BrokerContext,
): Promise<void> {
  const hide = hidingTopics(
    ancestry.withDescendants([topic]).map(({ name }) => name),
    context.caller,
  )
  const search = new UnreachableRows(ancestry, name => except.includes(hide(name)), context)
  const found = await search.below(topic, keys !== undefined).catch((error: unknown) => {
    throw error instanceof SqlError ? apiErrorOf(error) : error
  })
  if (found.length === 0) return
  const flags = new Set(found.map(({ topic: name }) => `--except '${hide(name)}'`))
  throw new ApiError(
    409,
    'ERASURE_REFUSED',
    hide(
      ['the erasure may leave rows of the same person in derived topics:', ...new Set(found.map(({ problem }) => `- ${problem}.`))].join(
        '\n',
      ),
    ),
    `For topics in which you have erased, or whose rows may stay, add ${[...flags].join(' ')}. In the API, list them in "except".`,
  )
}

function refuseUnreadable(error: unknown): never {
  throw isLasting(error) ? new ErasureRefusedError(`a data file in the table cannot be searched: ${(error as Error).message}`) : error
}

/**
 * Returns the topic's current-state table, even if it is no longer updated. Each row stands for the record that it came from, which the
 * topic may no longer have.
 */
async function readCurrent(topic: TopicRecord, { parts }: BrokerContext): Promise<Current | null> {
  const state = (await parts.tables.reader.openCurrent(topic, true)?.readIfExists()) ?? null
  if (state === null || factsOf(state.metadata) === null) return null
  const stored = storedOf(state)
  if (stored !== null) return { state, stored }
  throw new ErasureRefusedError(
    `another program has changed the files of ${state.location}; run RESTORE on that table, or delete its folder`,
  )
}

async function withKeys(
  state: TableState,
  current: Current | null,
  keys: readonly Uint8Array[],
  { parts, clock, signal, caller }: BrokerContext,
): Promise<Found> {
  const { store, checkpoints } = parts.tables
  // Search the current-state table first: a merge may replace its files while a large topic is searched.
  const search = (job: Job, { state: rows, stored }: Current) =>
    placesOfKeys(job, { store, location: rows.location, log: { checkpoints, clock } }, rows, stored, keys)
  try {
    const places = current === null ? [] : await parts.sql.run(job => search(job, current), signal, caller.holder)
    const runs = await findKeys(state, keys, { store, parquet: parts.parquet, signal }, current?.stored.facts)
    return { runs: runs.concat(places.map(([partition, offset]) => ({ partition, first: offset, last: offset }))), warnings: [] }
  } catch (error) {
    if (error instanceof SqlError) throw apiErrorOf(error)
    return refuseUnreadable(error)
  }
}

async function withCondition(
  topic: TopicRecord,
  state: TableState,
  current: Current | null,
  where: Condition,
  context: BrokerContext,
): Promise<Found> {
  const [name, fields] = [identifier(topic.name), fieldsOf(state.metadata)]
  if (current === null) return await matching(`topics.${name}`, where, context)
  const shown = new ShownNames(queriedNamesOf(state.metadata), true)
  const words = new Set(where.names.flatMap(one => [one, shown.columnOf(one)]).map(folded))
  for (const part of shown.yielded)
    if (!where.recordNames.includes(part) && !where.names.some(one => folded(one) === folded(recordNameOf(part)))) words.delete(part)
  const lacked = (hasOnlyBytes(fields) ? [] : lackedColumns(fields, current.stored)).filter(column => words.has(folded(column)))
  const found = hasOnlyBytes(fields) ? [] : [await matching(`topics.${name}`, where, context)]
  found.push(await (lacked.length === 0 ? matching(`${STORED}.${name}`, where, context) : inOutlivedRows(topic, lacked, where, context)))
  const retired = current.stored.columns.map(column => column.name).filter(column => words.has(folded(column)))
  if (hasOnlyBytes(fields) && retired.some(column => !fields.some(field => field.name === column)))
    found.push({ runs: [], warnings: ['The condition cannot be evaluated on columns that now exist only in the current-state table.'] })
  return {
    runs: found.flatMap(({ runs }) => runs),
    warnings: found.flatMap(({ warnings }) => warnings),
  }
}

/**
 * Evaluates a condition that names columns which the current-state table lacks. A record has more columns than its row, so the record alone
 * decides while it exists. Only rows that have outlived their records are tested here.
 */
async function inOutlivedRows(topic: TopicRecord, lacked: readonly string[], where: Condition, context: BrokerContext): Promise<Found> {
  const name = identifier(topic.name)
  const count = async (rows: string): Promise<number> => {
    const answer = await answerQuery({ sql: `SELECT count(*) FROM ${rows}`, limit: 1, sinceMs: null, schemas, written: where }, context)
    return (JSON.parse(answer.rows.join()) as [number])[0]
  }
  const outlived = `(FROM ${STORED}.${name} ANTI JOIN (SELECT ${place} FROM topics.${name}) USING (${place})) AS ${name}`
  const found = await matching(outlived, where, context)
  const rows = await count(outlived)
  if (rows === 0) return found
  const lack = `The current-state table has ${rowsText(rows)} whose records are no longer in ${topic.name}. The condition cannot read ${listText(lacked)} in those rows`
  const blank = `(SELECT t.* FROM range(1) LEFT JOIN (FROM ${STORED}.${name} LIMIT 0) AS t ON true) AS ${name}`
  if (found.runs.length > 0 && (await count(`${blank} WHERE ${where.sql}`)) > 0)
    throw new ErasureRefusedError(
      `${lack}, and it is true for NULL, so it could erase rows that do not match; use only columns that those rows have`,
    )
  return { ...found, warnings: [...found.warnings, `${lack}.`] }
}

const place = ['partition', 'offset'].map(safeNameOf).join(', ')

/** The query uses no aliases beside the condition: DuckDB would confuse them with message fields of the same name. */
async function matching(table: string, written: Condition, context: BrokerContext, keepsFirstValues = false): Promise<Found> {
  const { sql: condition, names } = written
  // Without this check, DuckDB would treat every number except 0 as true.
  const isBoolean = `CASE typeof(${condition}) WHEN 'BOOLEAN' THEN true ELSE error('the condition must be a boolean expression, such as id = 7') END`
  const alias = names.map(folded).includes(recordAlias) ? ` AS ${recordAlias}` : ''
  const rows = `SELECT DISTINCT ${place} FROM ${alias === '' ? table : `(FROM ${table})${alias}`} WHERE ${condition} AND ${isBoolean}`
  const runs = `SELECT p, min(o) AS a, max(o) AS b FROM (SELECT p, o, o - row_number() OVER (PARTITION BY p ORDER BY o) AS run FROM (${rows}) AS t(p, o))`
  const sql = `SELECT list([p, a, b]) AS runs FROM (${runs} GROUP BY p, run LIMIT ${RUNS_MAX + 1})`
  const query = { sql, limit: 1, sinceMs: null, schemas, keepsFirstValues, written }
  const answer = await answerQuery(query, context).catch((error: unknown) => {
    throw error instanceof ApiError && error.code === 'SQL_RESULT_LIMIT' ? tooManyError() : error
  })
  const [[found]] = JSON.parse(`[${answer.rows.join()}]`) as [[(number | null)[][] | null]]
  if (found !== null && found.length > RUNS_MAX) throw tooManyError()
  const selected = (found ?? []).map(([partition, first, last]): Run => {
    if (typeof partition !== 'number' || typeof first !== 'number' || typeof last !== 'number') throw unplacedError()
    return { partition, first, last }
  })
  return { runs: selected, warnings: answer.warnings }
}
