/** The job of a user's query: finds its topics, mounts their tables, defines the names of the statement as views, and runs it. */
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { StepLimits } from '../../storage/current/backlog.ts'
import type { TableFile } from '../../storage/delta/table-file.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { FileGoneError } from '../../storage/partition/fetch-ahead.ts'
import { eachInSteps, runInSlices, sortInSteps } from '../../storage/tasks/time-slices.ts'
import type { Steps } from '../../storage/tasks/time-slices.ts'
import type { TopicId } from '../../storage/types.ts'
import { resultPath, tablePath } from './calls.ts'
import type { Column, Inspection, StatementParameters, TableReference, WrittenNames, WrittenTable } from './calls.ts'
import { SqlError } from './errors.ts'
import type { Suggestion } from './errors.ts'
import { hasTypedRows, topicViewOf } from './fields/topic-view.ts'
import type { FieldServices, TopicView } from './fields/topic-view.ts'
import { wholeAnswerTo } from './fields/whole-answer.ts'
import type { WholeAnswer } from './fields/whole-answer.ts'
import { SHOW_TABLES, defineSchemaView, isSchemaView } from './information-schema.ts'
import type { Catalog } from './information-schema.ts'
import type { Job } from './job.ts'
import { withRenames } from './renames.ts'
import type { Rename } from './renames.ts'
import type { ResultFile } from './result-files.ts'
import { identifier } from './sql-text.ts'
import type { Table } from './tables.ts'
import type { View } from './view.ts'
import { definedViewIn, viewOf } from './views.ts'
import { recordEdits } from './fields/record-columns.ts'
import { edited } from './edits.ts'

export interface Query {
  readonly sql: string
  readonly parameters?: StatementParameters | undefined
  readonly sinceMs: number | null
  readonly asObjects?: boolean
  readonly limit: number
  /** Whether lacks are only warnings. Absent if the caller has no such choice, as in an erasure. */
  readonly allowIncomplete?: boolean
  /** Takes the rows of a result that is too large for `Answer.rows`. Without it, such a result is cut. */
  readonly file?: ResultFile | undefined
  /** Makes the result the data files of a table, of about `fileBytes` each, in this folder. It must be in `sql.scratch.dir`. */
  readonly into?: { readonly folder: string; readonly fileBytes: number }
  /** The results of the views of users that the statement names, by their names. */
  readonly definedViews?: ReadonlyMap<string, Table>
  /** For the broker's own statements: views that add to or replace the usual ones, by the first part of a table name. */
  readonly schemas?: ReadonlyMap<string, View>
  /** For the broker's own statements: the names in the part that a user has written. No other name is ambiguous. */
  readonly written?: WrittenNames
  /** Reads the columns as other Delta readers do, also where a release before 0.8.0 wrote the first value of a repeated field. */
  readonly keepsFirstValues?: boolean
}

/** The topics, as one user may read them. */
export interface Topics extends FieldServices, Catalog {
  readonly stepLimits: StepLimits
  /** Null unless the topic keeps a current-state table. The function returns its newest version, or null if there is none yet. */
  openCurrent(topic: TopicRecord, isStaleOk: boolean): (() => Promise<TableState | null>) | null
  /** Rejects if there is no such topic, if the user may not read it, or if it cannot be seen in this view. */
  find(name: string, view: View): Promise<TopicRecord>
  /** Resolves when the table has all committed records. The function then returns its newest version. */
  open(topic: TopicRecord, signal: AbortSignal): Promise<() => Promise<Table>>
}

export interface Answer {
  readonly columns: Column[]
  /** Each item is the JSON of some rows, with commas between them, as `Job.selectJson` returns it. There may be none if it has lacks. */
  readonly rows: string[]
  readonly truncated: boolean
  /** Set with `Query.into`, unless the answer has lacks. */
  readonly written?: WrittenTable | undefined
  readonly tables: { name: string; version: number | null; files: number; bytes: number; refreshedAt?: number }[]
  /** Advice, and remarks that do not make the result wrong. */
  readonly warnings: string[]
  /** What the result is known to lack, each with its remedy. */
  readonly lacks: string[]
  readonly suggestions: readonly Suggestion[]
  /** Where the lacks were met. */
  readonly sightings: WholeAnswer['sightings']
  /** Whether a running backfill or upsert may remove some of the lacks. */
  readonly mayPass: boolean
}

/** A table name in the statement, in one spelling. */
interface Name {
  readonly path: readonly string[]
  readonly view: View
  readonly topic: TopicRecord
  readonly references: TableReference[]
}

interface Source {
  readonly topic: TopicRecord
  readonly read: () => Promise<Pick<Source, 'table' | 'current'>>
  table: Table
  /** The state of the topic's current-state table; null if that does not exist yet. Undefined unless a name needs it. */
  current: TableState | null | undefined
  /** The name of the DuckDB view of `table`, once `Job.mount` has created it. */
  rows: string
}

interface Opened {
  readonly inspection: Inspection
  readonly names: readonly Name[]
  /** By the id of the topic. */
  readonly sources: ReadonlyMap<TopicId, Source>
  readonly topics: Topics
}

const NAMES_MAX = 64
/** A query is tried again if a rewrite and a clean-up have removed a file of a table while the query was reading it. */
const READ_TRIES = 3
/** DuckDB's own catalogs and schemas, in which no view can be created. */
const RESERVED = new Set(['system', 'temp', 'memory', 'main', 'information_schema', 'pg_catalog'])

export async function runQuery(job: Job, given: Query, topics: Topics): Promise<Answer> {
  const { sql, parameters } = given
  const query = parameters === undefined ? given : { ...given, sql: await job.ask('withParameters', { sql, parameters }) }
  const inspection = await job.inspect(query.sql)
  if (inspection.showsTables) return await runQuery(job, { ...query, sql: SHOW_TABLES, parameters: undefined }, topics)
  const names = await namesOf(
    inspection.references.filter(({ path }) => !isSchemaView(path) && definedTableOf(path, query) === undefined),
    query,
    topics,
  )
  job.isOpeningTables = true
  const sources = await openAll(job, names, query.sinceMs, topics)
  job.isOpeningTables = false
  for (let tries = 1; ; tries++) {
    try {
      return await answer(job, query, { inspection, names, sources, topics })
    } catch (error) {
      if (!(error instanceof FileGoneError) || tries === READ_TRIES || !(await renew(sources))) throw error
    }
  }
}

async function answer(job: Job, query: Query, { inspection, names, sources, topics }: Opened): Promise<Answer> {
  const { sql, sinceMs, limit, file, asObjects, into } = query
  for (const source of sources.values()) source.rows = await job.mount(source.table, { isTyped: true, hasMessages: hasTypedRows(source) })
  const lacks: string[] = []
  const passing: string[] = []
  const renames: Rename[] = []
  const views: TopicView[] = []
  for (const [index, name] of names.entries()) {
    const { view, topic } = name
    const { rows: mounted, table, current = null } = sources.get(topic.id)!
    const formats = topics.formatsOf(topic)
    const ofMaintained = { job, topic, table, current, lacks, passing, id: `bayou current ${index}`, values: formats.values }
    const maintained = (await view.maintained?.({ ...ofMaintained, limits: topics.stepLimits, layouts: topics.layouts })) ?? null
    const rows = view.narrow?.(mounted, table) ?? mounted
    const isCut = sinceMs !== null && view.takesSince(topic)
    if (sinceMs !== null && !isCut) lacks.push(sinceLack(name.path.join('.')))
    const records = isCut ? `(FROM ${rows} WHERE "timestamp" >= ${timeText(sinceMs)})` : rows
    const path = keepsName(name, names) ? name.path : [`bayou view ${index}`]
    for (let parts = 1; parts < path.length; parts++) await job.execute(`CREATE SCHEMA IF NOT EXISTS ${pathText(path.slice(0, parts))}`)
    if (path !== name.path) renames.push(...name.references.map(reference => ({ reference, to: pathText(path) })))
    await job.pauseFor(table)
    const isOfTable = maintained === null && rows === mounted
    views.push(topicViewOf(name, { name: pathText(path), table, mounted, records, isOfTable }, formats, maintained))
  }
  const ofSchema = inspection.references.filter(({ path }) => isSchemaView(path))
  for (const references of Map.groupBy(ofSchema, ({ path }) => path.at(-1)!.toLowerCase()).values()) {
    const to = await defineSchemaView(job, references[0]!.path, topics)
    renames.push(...references.map(reference => ({ reference, to })))
  }
  const defined = Map.groupBy(inspection.references, ({ path }) => definedTableOf(path, query))
  defined.delete(undefined)
  for (const [table, references] of defined) {
    const path = ['views', definedViewIn(references[0]!.path)!]
    const [to, mounted] = [pathText(path), await job.mount(table!, { isTyped: true })]
    await job.execute('CREATE SCHEMA IF NOT EXISTS views')
    await job.execute(`CREATE OR REPLACE VIEW ${to} AS SELECT ${table!.fields.map(field => identifier(field.name)).join()} FROM ${mounted}`)
    if (sinceMs !== null) lacks.push(sinceLack(path.join('.')))
  }

  const renamed = withRenames(sql, renames)
  const aliased = views.filter((_, at) => query.written !== undefined || names[at]!.references.some(({ isRecord }) => isRecord))
  const edits = await recordEdits(job, renamed, inspection, views, aliased)
  const run = edited(renamed, edits).sql
  const referencesOf = renames.length + edits.length > 0 ? null : (view: TopicView) => names[views.indexOf(view)]!.references
  const form = { maySpill: file !== undefined, asObjects, fileBytes: into?.fileBytes }
  const question = {
    ...query,
    sql: run,
    inspection: edits.length > 0 ? await job.inspect(run) : inspection,
    limit,
    form,
    views,
    referencesOf,
  }
  const checked = await wholeAnswerTo(job, question, topics)
  const { columns = [], rows = [], rowCount = 0, cutAt = null, isInFile, table: written } = checked.result ?? {}
  const warnings = [...checked.warnings]
  lacks.push(...checked.lacks)
  await file?.take(isInFile === true ? join(job.folder, resultPath) : null)
  if (into !== undefined && written !== undefined) {
    await rm(into.folder, { recursive: true, force: true })
    await rename(join(job.folder, tablePath), into.folder)
  }
  if (cutAt === 'bytes') warnings.push(`The result ends after ${rowCount} rows, because it may have at most 16 MiB.`)
  const tables = Array.from(sources.values(), ({ topic, table, current }) => ({
    name: topic.name,
    version: table.version,
    ...job.readOf(table, current),
  }))
  for (const [name, table] of query.definedViews ?? []) tables.push({ name: `views.${name}`, version: table.version, ...job.readOf(table) })
  return {
    columns,
    rows,
    truncated: cutAt !== null,
    written,
    tables,
    warnings,
    lacks: [...passing, ...lacks],
    suggestions: checked.suggestions,
    sightings: checked.sightings,
    mayPass: checked.mayPass || passing.length > 0,
  }
}

function definedTableOf(path: readonly string[], { definedViews }: Query): Table | undefined {
  return definedViews?.get(definedViewIn(path) ?? '')
}

function sinceLack(name: string): string {
  return `"since" does not apply to ${name}: all its rows count. Leave it out, and filter with WHERE.`
}

async function namesOf(references: readonly TableReference[], { schemas }: Query, topics: Topics): Promise<Name[]> {
  const spellings = Map.groupBy(references, ({ path }) => pathText(path))
  if (spellings.size > NAMES_MAX) throw new SqlError('invalid', `a statement may name at most ${NAMES_MAX} tables`)
  return await Promise.all(
    Array.from(spellings.values(), async same => {
      const { path } = same[0]!
      const { view, topic } = viewOf(path, schemas)
      return { path, view, topic: await topics.find(topic, view), references: same }
    }),
  )
}

/** Opens the tables, and returns them by topic id. A table has only the files that one of its names needs. */
async function openAll(job: Job, names: readonly Name[], sinceMs: number | null, topics: Topics): Promise<Map<TopicId, Source>> {
  const opening = Array.from(Map.groupBy(names, name => name.topic.id).values(), async (same): Promise<Source> => {
    const { topic } = same[0]!
    const fromMs = sinceMs !== null && same.every(({ view }) => view.takesSince(topic)) ? sinceMs : -Infinity
    const newest = await topics.open(topic, job.signal)
    const isStaleOk = same.some(({ view }) => view.readsStaleTable)
    const newestCurrent = same.some(({ view }) => view.maintained !== undefined) ? topics.openCurrent(topic, isStaleOk) : null
    const read: Source['read'] = async () => {
      const current = await newestCurrent?.()
      const table = await newest()
      return { current, table: { ...table, files: await runInSlices(table.log.clock, filesSince(table, fromMs)) } }
    }
    return { topic, read, ...(await read()), rows: '' }
  })
  return new Map((await Promise.all(opening)).map(source => [source.topic.id, source]))
}

/** Returns the files that may have records from `fromMs` on, the oldest first. */
function* filesSince(table: Table, fromMs: number): Steps<TableFile[]> {
  const files: TableFile[] = []
  // Statistics may be rounded down to milliseconds.
  yield* eachInSteps(table.files, file => (file.maxTimestampMs ?? Infinity) + 1 >= fromMs && files.push(file))
  return yield* sortInSteps(files, (a, b) => a.modifiedMs - b.modifiedMs || a.addedAt - b.addedAt)
}

/** Takes the newest version of each table. Returns whether one has changed. */
async function renew(sources: Opened['sources']): Promise<boolean> {
  let hasChanged = false
  for (const source of sources.values()) {
    const { table, current } = source
    Object.assign(source, await source.read())
    hasChanged ||= source.table.version !== table.version || source.current?.version !== current?.version
  }
  return hasChanged
}

/** DuckDB ignores the case of names, even in quotes. Names that it cannot tell apart are replaced in the statement: each has a view of its own. */
function keepsName({ path, topic }: Name, names: readonly Name[]): boolean {
  const folded = pathText(path).toLowerCase()
  if (path.length > 1 && RESERVED.has(path[0]!.toLowerCase())) return false
  const same = names.filter(other => pathText(other.path).toLowerCase() === folded)
  return same[0]!.path === path && same.every(other => other.topic.id === topic.id)
}

function pathText(path: readonly string[]): string {
  return path.map(identifier).join('.')
}

/** DuckDB's timestamps end before the largest possible `ms`, so it is capped. */
function timeText(ms: number): string {
  return `make_timestamptz(${BigInt(Math.min(ms, 8.64e15)) * 1000n})`
}
