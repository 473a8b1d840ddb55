/** Sets and deletes views. */
import { liveViews, viewByName, viewsLevel, withSourceViews } from '../../storage/journal/views.ts'
import type { ViewChange, ViewRecord } from '../../storage/journal/views.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { viewLocation } from '../../storage/paths.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Caller } from '../callers/caller.ts'
import { appendChange, givenUp } from '../metadata/change.ts'
import { isSchemaView } from '../sql/information-schema.ts'
import { definedViewIn, viewOf } from '../sql/views.ts'
import type { ViewHost } from './host.ts'
import { Results, viewsAmong } from './results.ts'
import { topicsLike, visibleView } from './rights.ts'
import { ViewTable } from './view-table.ts'

/** The query of a view, with its owner and its sources. */
export type Definition = Pick<ViewRecord, 'sql' | 'owner' | 'host' | 'topics' | 'views' | 'isVolatile'>

const VIEWS_MAX = 1000
/** Of all queries together, in characters. Every broker has them in memory, and every snapshot of the journal. */
const SQL_LENGTH_MAX = 4_000_000

/** Checks only the syntax. The caller becomes the owner. Throws ApiError. */
export async function definitionOf(sql: string, caller: Caller, host: ViewHost): Promise<Definition> {
  const [{ references, showsTables }, isVolatile] = await host.inJob(
    async job => [await job.inspect(sql), await job.ask('isVolatile', { sql })] as const,
    caller,
  )
  const views = viewsAmong(references, caller, host)
  const paths = references.map(({ path }) => path)
  const topics = paths.filter(path => !isSchemaView(path) && !views.includes(definedViewIn(path) ?? '')).map(path => viewOf(path).topic)
  return {
    sql,
    owner: caller.principal.name,
    host: caller.clientHost,
    topics: [...new Set(topics)],
    views,
    isVolatile: isVolatile || showsTables || paths.some(isSchemaView),
  }
}

/** Returns the record of a new or changed view, after running its query. Writes nothing. Throws ApiError, StoreError and DeltaError. */
export async function checkedView(
  name: string,
  { sql, owner, host: address, topics, views, isVolatile }: Definition,
  everyMs: number | undefined,
  caller: Caller,
  host: ViewHost,
): Promise<ViewRecord> {
  const { journal, engine, env, storeLocation } = host.broker
  const hadTable = journal.state.views.get(name)?.hasTable === true
  const hasTable = hadTable || everyMs !== undefined
  const view = { name, revision: env.uuid(), sql, owner, host: address, topics, views, isVolatile, everyMs, hasTable, isDeleted: false }
  const refusal = refusalOf(view, journal.state)
  if (refusal !== null) throw refusal
  // A view deletes its folder in the end.
  if (hasTable && !hadTable && (await engine.store.list(`${viewLocation(name)}/`, { limit: 1 })).length > 0)
    throw conflict(name, `the folder ${storeLocation}/${viewLocation(name)} is not empty`, 'Choose another name, or empty that folder.')
  await using results = new Results(host)
  await results.computeFor(view, caller)
  return view
}

/** `before` is the record that the view replaces, or null for a new one. Throws ApiError and StoreError. */
export async function setView(view: ViewRecord, before: ViewRecord | null, host: ViewHost): Promise<void> {
  const { name } = view
  const drop = (): Promise<void> => new ViewTable(name, host).dropIfUnwanted(host.signal)
  // The readers of a new view must not get the versions of a deleted one.
  if (host.broker.journal.state.views.get(name)?.isDeleted === true) await drop()
  await change(host, state => {
    if (state.views.get(name)?.revision !== before?.revision)
      return before === null ? existsError(name) : conflict(name, 'another request has changed it', 'Try again.')
    return (
      refusalOf(view, state) ?? { type: 'view-set', view: { ...view, hasTable: view.everyMs !== undefined || before?.hasTable === true } }
    )
  })
  if (view.everyMs === undefined && before?.hasTable === true) await drop()
}

/** Throws ApiError and StoreError. */
export async function deleteView({ name }: ViewRecord, caller: Caller, host: ViewHost): Promise<void> {
  const revision = host.broker.env.uuid()
  await change(host, state => {
    const view = viewByName(state, name)
    const reader = liveViews(state).find(({ views }) => views.includes(name))
    if (reader !== undefined) {
      const other = visibleView(state, reader.name, caller) === null ? 'another view' : `the view ${reader.name}`
      return conflict(name, `${other} reads it`, 'Change or delete that view first.')
    }
    if (view === null) return null
    return view.hasTable
      ? { type: 'view-set', view: { ...view, revision, everyMs: undefined, isDeleted: true } }
      : { type: 'view-deleted', name }
  })
  if (host.broker.journal.state.views.get(name)?.isDeleted === true) await new ViewTable(name, host).dropIfUnwanted(host.signal)
}

export function existsError(name: string): ApiError {
  return new ApiError(409, 'VIEW_ALREADY_EXISTS', `view ${name}: already exists`, 'Change it with bayou view alter.')
}

function refusalOf(view: ViewRecord, state: JournalState): ApiError | null {
  const { name } = view
  if (state.level < viewsLevel)
    return conflict(name, `views need journal level ${viewsLevel}, but the cluster has level ${state.level}`, 'Run bayou cluster upgrade.')
  const sources = view.views.flatMap(source => viewByName(state, source) ?? [])
  if (view.views.includes(name) || withSourceViews(state, sources).some(source => source.name === name))
    return new ApiError(400, 'INVALID_SQL', `view ${name}: it would read itself, directly or through other views`)
  if (sources.length < view.views.length)
    return new ApiError(404, 'NO_SUCH_VIEW', `view ${view.views.find(source => viewByName(state, source) === null)}: does not exist`)
  if (viewByName(state, name) === null && topicsLike(`views.${name}`, state).length > 0)
    return conflict(name, `in SQL, it would hide the topic views.${name}`, 'Choose another name.')
  const others = [...state.views.values()].filter(other => other.name !== name)
  if (others.length >= VIEWS_MAX) return conflict(name, `a cluster can have at most ${VIEWS_MAX} views`)
  if (others.reduce((sum, { sql }) => sum + sql.length, view.sql.length) > SQL_LENGTH_MAX)
    return conflict(name, `the queries of all views can have at most ${SQL_LENGTH_MAX} characters together`)
  return null
}

async function change({ broker }: ViewHost, build: (state: JournalState) => ViewChange | ApiError | null): Promise<void> {
  const outcome = await appendChange<ApiError>(broker.journal, broker.env.clock, state => {
    const built = build(state)
    return built instanceof ApiError ? { kind: 'refused', reason: built } : built === null ? [] : [built]
  })
  if (outcome.kind === 'refused') throw outcome.reason
  if (outcome.kind !== 'appended') throw new ApiError(503, 'REQUEST_TIMED_OUT', givenUp(outcome), 'Try again.')
}

function conflict(name: string, reason: string, hint?: string): ApiError {
  return new ApiError(409, 'POLICY_VIOLATION', `view ${name}: ${reason}`, hint)
}
