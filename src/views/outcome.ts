/** What a view's table says about its last refresh (docs/internals/FORMATS.md, "Tables of views"), and how readers get that. */
import { viewProperty } from '../../storage/delta/schema.ts'
import type { TableState } from '../../storage/delta/table-state.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import type { ObjectStore } from '../../storage/objects/object-store.ts'
import { viewLocation, viewMessagesKey } from '../../storage/paths.ts'
import type { TopicId, Uuid } from '../../storage/types.ts'
import type { Caller } from '../callers/caller.ts'
import type { ViewParts } from './host.ts'
import { shownTo } from './rights.ts'

export interface Outcome {
  /** The revision of the view that was refreshed. */
  readonly revision: Uuid
  /** Describes the rows of the table. Absent if it has no result. */
  readonly result?: Result | undefined
  /** The code of the error, if the refresh has failed. The rows are then those of an earlier one. */
  readonly failure?: string
  /** Whether the object at `viewMessagesKey` has the text of the error, or warnings. */
  readonly hasMessages: boolean
  /** All topics that any version of the table has stemmed from. Their erasures must reach it. */
  readonly origins: readonly TopicId[]
}

export interface Result {
  /** Has all that the topics had at this time, also those that it reads through the tables of other views. */
  readonly refreshedAt: number
  readonly tookMs: number
  readonly rows: number
  /** The versions of the tables that the query has read, by their names. */
  readonly sources: Readonly<Record<string, number | null>>
  /** See `fingerprintOf`. */
  readonly fingerprint: string
}

export interface StoredResult {
  readonly state: TableState
  readonly outcome: Outcome
  /** Why the table is out of date, as the reader may see it. Null unless the last refresh has failed. */
  readonly problem: string | null
  readonly warnings: readonly string[]
}

/** A refresh takes at most this share of the time. */
const BUSY_SHARE_MAX = 1 / 2

/** Returns null for a table that is not a view's. */
export function outcomeOf(state: Pick<TableState, 'metadata'> | null): Outcome | null {
  const text = state?.metadata.configuration[viewProperty]
  return text === undefined ? null : (JSON.parse(text) as Outcome)
}

/** The time from the start of one refresh to that of the next. */
export function intervalOf(everyMs: number, tookMs = 0): number {
  return Math.max(everyMs, tookMs / BUSY_SHARE_MAX)
}

export async function readMessages(store: ObjectStore, name: string, outcome: Outcome | null): Promise<string[]> {
  const bytes = outcome?.hasMessages === true ? await store.get(viewMessagesKey(name)) : null
  return bytes === null ? [] : (JSON.parse(Buffer.from(bytes).toString()) as string[])
}

/** Returns null unless the view has a table that was refreshed since the view was last changed. Throws StoreError and DeltaError. */
export async function storedResultOf(view: ViewRecord, caller: Caller, { broker, reader }: ViewParts): Promise<StoredResult | null> {
  const state = view.everyMs === undefined ? null : await reader.openRebuilt(viewLocation(view.name)).readIfExists()
  const outcome = outcomeOf(state)
  if (state === null || outcome?.revision !== view.revision) return null
  const messages = await readMessages(broker.engine.store, view.name, outcome)
  const shown = [...new Set(messages.map(text => shownTo(caller, view, broker.journal.state, text)))]
  if (outcome.failure === undefined) return { state, outcome, problem: null, warnings: shown.map(text => warningOf(view, text)) }
  const since = outcome.result === undefined ? '' : ` since ${new Date(outcome.result.refreshedAt).toJSON()}`
  const problem = `The view ${view.name} has not been refreshed${since}, because its query fails (${outcome.failure}). ${shown.join(' ')}`
  return { state, outcome, problem: problem.trim(), warnings: [] }
}

export function warningOf({ name }: ViewRecord, text: string): string {
  return `The query of the view ${name} has a warning: ${text}`
}
