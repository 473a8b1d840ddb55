/**
 * Runs queries that name views. Each such view is a table to the query: its own, or a temporary one with the result of its query. That
 * query runs before, in a job of its own and with the rights of its owner, so no statement ever shares a database with another user's.
 */
import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { AddFile } from '../../storage/delta/actions.ts'
import { fieldOf } from '../../storage/delta/message-fields.ts'
import { Snapshot } from '../../storage/delta/snapshot.ts'
import { topicByName } from '../../storage/journal/state.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { withSourceViews } from '../../storage/journal/views.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import { DirectoryStore } from '../../storage/objects/directory-store.ts'
import type { TopicId } from '../../storage/types.ts'
import { ApiError } from '../contract/api-error.ts'
import { onTopic } from '../callers/caller.ts'
import type { Caller } from '../callers/caller.ts'
import type { TableReference, WrittenTable } from '../sql/calls.ts'
import type { Answer, Query } from '../sql/query.ts'
import { createScratch, deleteScratch } from '../sql/scratch.ts'
import { tableOf } from '../sql/tables.ts'
import type { Table } from '../sql/tables.ts'
import { definedViewIn } from '../sql/views.ts'
import type { ViewHost } from './host.ts'
import { storedResultOf, warningOf } from './outcome.ts'
import { noSuchView, onView, ownerOf, shownTo, topicsLike, topicsOf, visibleView } from './rights.ts'

/** The rows of a view, as one reader gets them. */
interface Rows {
  readonly table: Table
  /** The time of the oldest stored result that they stem from; Infinity if there is none. */
  readonly refreshedAt: number
  readonly origins: readonly TopicId[]
  readonly warnings: readonly string[]
}

export interface Computed extends Rows {
  readonly written: WrittenTable
  /** The versions of the tables that the query has read, by their names. */
  readonly sources: Readonly<Record<string, number | null>>
}

/** The most views that one query may compute. */
const COMPUTED_MAX = 16
/** After this time, the temporary tables of a killed broker are deleted. */
const SCRATCH_MS = 6 * 3_600_000
/** Spares most statements a job that finds their tables. A comment may precede the dot. */
const MAY_NAME_VIEW = /(?<![\w-])views"?\s*(?:\.|--|\/\*)/i
const NO_LIMIT = 2 ** 40

/** Answers a user's query. `run` runs it over the results of its views. Throws ApiError, StoreError and DeltaError. */
export async function answerOverViews(
  query: Query,
  caller: Caller,
  host: ViewHost,
  run: (query: Query) => Promise<Answer>,
): Promise<Answer> {
  if (!MAY_NAME_VIEW.test(query.sql)) return await run(query)
  await host.broker.journal.poll()
  const { references } = await host.inJob(job => job.inspect(query.sql), caller)
  await using results = new Results(host, query.allowIncomplete === true)
  const read = await results.read(viewsAmong(references, caller, host), caller)
  const answer = await run({ ...query, definedViews: tablesOf(read) })
  const times = new Map(Array.from(read, ([name, { refreshedAt }]) => [`views.${name}`, refreshedAt]))
  const tables = answer.tables.map(table => {
    const refreshedAt = times.get(table.name) ?? Infinity
    return refreshedAt === Infinity ? table : { ...table, refreshedAt }
  })
  return { ...answer, tables, warnings: [...warningsOf(read), ...answer.warnings] }
}

/** Returns the names of the views that a statement reads. `views.NAME` is a topic if there is such a topic, and no such view. */
export function viewsAmong(references: readonly TableReference[], caller: Caller, { broker: { journal } }: ViewHost): string[] {
  const hasTopic = (name: string): boolean => topicsLike(name, journal.state).some(topic => caller.may(onTopic('DESCRIBE', topic.name)))
  const names = references.flatMap(({ path }) => {
    const name = definedViewIn(path)
    const isTopic = name === null || (visibleView(journal.state, name, caller) === null && hasTopic(path.join('.')))
    return isTopic ? [] : name
  })
  return [...new Set(names)]
}

/** Returns the warnings about the topics behind a table of an answer, if it is a view, as the caller may see them. */
export function warningsBehind(table: string, caller: Caller, state: JournalState, ofTopic: (name: string) => string[]): string[] {
  const view = visibleView(state, definedViewIn(table.split('.')) ?? '', caller)
  if (view === null) return []
  const warnings = withSourceViews(state, [view]).flatMap(one => topicsOf(one, state).flatMap(({ name }) => ofTopic(name)))
  return [...new Set(warnings.map(text => warningOf(view, shownTo(caller, view, state, text))))]
}

export function addOf({ rows, bytes }: WrittenTable['files'][number], path: string, nowMs: number): AddFile {
  return { path, size: bytes, modificationTime: nowMs, partitionValues: {}, dataChange: true, stats: JSON.stringify({ numRecords: rows }) }
}

/** The results of the views of one query. Disposing of it deletes the temporary tables. */
export class Results implements AsyncDisposable {
  readonly #host: ViewHost
  readonly #allowIncomplete: boolean
  readonly #computed = new Map<string, Computed>()
  #count = 0
  #folder: string | undefined

  constructor(host: ViewHost, allowIncomplete = false) {
    this.#host = host
    this.#allowIncomplete = allowIncomplete
  }

  /** Returns the rows of views by their names. Throws ApiError, StoreError and DeltaError. */
  async read(names: readonly string[], caller: Caller): Promise<Map<string, Rows>> {
    const read = new Map<string, Rows>()
    for (const name of names) {
      const view = visibleView(this.#host.broker.journal.state, name, caller)
      if (view === null) throw noSuchView(name)
      caller.require(onView('READ', name), 'a query')
      read.set(name, (await this.#stored(view, caller)) ?? (await this.computeFor(view, caller)))
    }
    return read
  }

  /** Like `compute`, but with the errors and warnings that the caller may see. */
  async computeFor(view: ViewRecord, caller: Caller): Promise<Computed> {
    const computed = this.#computed.get(view.name) ?? (await this.compute(view).catch(errorFor(caller, view, this.#host)))
    this.#computed.set(view.name, computed)
    const { state } = this.#host.broker.journal
    return { ...computed, warnings: computed.warnings.map(text => warningOf(view, shownTo(caller, view, state, text))) }
  }

  /** Runs the query of a view as its owner. Throws as `read`. */
  async compute(view: ViewRecord, fileBytes = NO_LIMIT): Promise<Computed> {
    const { broker } = this.#host
    const { config, env, journal } = broker
    if (++this.#count > COMPUTED_MAX)
      throw new ApiError(400, 'INVALID_SQL', `a query may compute at most ${COMPUTED_MAX} views`, 'Keep some as tables, with --every.')
    const owner = ownerOf(view, broker)
    const read = await this.read(view.views, owner)
    this.#folder ??= await createScratch(resolve(config['sql.scratch.dir'] || tmpdir()), env.clock.now() + SCRATCH_MS)
    const location = randomUUID()
    const query = { sql: view.sql, sinceMs: null, limit: NO_LIMIT, allowIncomplete: this.#allowIncomplete, definedViews: tablesOf(read) }
    const { written, tables, warnings } = await this.#host.answer(
      { ...query, into: { folder: join(this.#folder, location), fileBytes } },
      owner,
    )
    if (written === undefined) throw new ApiError(422, 'INCOMPLETE', warnings.join('\n'))

    const snapshot = new Snapshot()
    snapshot.absorb({ adds: written.files.map(file => addOf(file, file.name, 0)) }, 0)
    const place = { store: new DirectoryStore(this.#folder, env, { isForeign: true }), location, log: this.#log }
    const fields = written.fields.map(field => fieldOf(field, field.name, 0))
    const topicIds = tables.flatMap(({ name }) => topicByName(journal.state, name)?.id ?? [])
    return {
      written,
      table: { ...place, version: null, state: null, fields, partitionColumns: [], files: [...snapshot.allFiles()] },
      sources: Object.fromEntries(tables.map(({ name, version }) => [name, version])),
      refreshedAt: Math.min(...read.values().map(rows => rows.refreshedAt)),
      origins: [...topicIds, ...read.values().flatMap(rows => rows.origins)],
      warnings: [...warningsOf(read), ...warnings, ...mixedWarnings(written)],
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#folder !== undefined) await deleteScratch(this.#folder)
  }

  /** Returns null if the view must be computed. */
  async #stored(view: ViewRecord, caller: Caller): Promise<Rows | null> {
    const stored = await storedResultOf(view, caller, this.#host)
    if (stored === null) return null
    const { state, outcome, problem, warnings } = stored
    if (outcome.result === undefined) throw new ApiError(422, 'INCOMPLETE', problem!)
    if (problem !== null && !this.#allowIncomplete)
      throw new ApiError(422, 'INCOMPLETE', problem, 'To get its last result, add --allow-incomplete, or allowIncomplete in the API.')
    const table = tableOf({ store: this.#host.broker.engine.store, location: state.location, log: this.#log }, state)
    return { table, refreshedAt: outcome.result.refreshedAt, origins: outcome.origins, warnings: problem === null ? warnings : [problem] }
  }

  get #log(): Table['log'] {
    return { checkpoints: this.#host.reader.checkpoints, clock: this.#host.broker.env.clock }
  }
}

/** Returns a function that throws the error of a view's query as the caller may see it. */
export function errorFor(caller: Caller, view: ViewRecord, { broker }: ViewHost): (error: unknown) => never {
  return error => {
    if (!(error instanceof ApiError)) throw error
    const text = shownTo(caller, view, broker.journal.state, error.message)
    throw new ApiError(error.status, error.code, `view ${view.name}: ${text}`, text === error.message ? error.hint : undefined)
  }
}

function mixedWarnings({ mixed }: WrittenTable): string[] {
  if (mixed.length === 0) return []
  return [
    `These columns have values of several types, which a view stores, compares and sorts as text: ${mixed.join(', ')}. Cast them to choose a type.`,
  ]
}

function tablesOf(read: ReadonlyMap<string, Rows>): Map<string, Table> {
  return new Map(Array.from(read, ([name, { table }]) => [name, table]))
}

function warningsOf(read: ReadonlyMap<string, Rows>): string[] {
  return [...new Set(read.values().flatMap(({ warnings }) => warnings))]
}
