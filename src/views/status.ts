/** Describes a view to a user. */
import type { ViewRecord } from '../../storage/journal/views.ts'
import type { ViewStatus } from '../contract/views.ts'
import type { Caller } from '../callers/caller.ts'
import { typeText } from '../sql/sql-text.ts'
import { fieldsOf } from '../sql/tables.ts'
import type { ViewParts } from './host.ts'
import { intervalOf, storedResultOf } from './outcome.ts'
import { onView } from './rights.ts'

/** Throws StoreError and DeltaError. */
export async function statusOf(view: ViewRecord, caller: Caller, parts: ViewParts): Promise<ViewStatus> {
  const { name, owner, everyMs = null } = view
  const sql = caller.permission.allows('records') && caller.may(onView('DESCRIBE_CONFIGS', name)) ? view.sql : null
  const stored = await storedResultOf(view, caller, parts)
  const blank = { name, sql, everyMs, owner, problem: null, table: null, warnings: [] }
  if (everyMs === null || stored === null) return { ...blank, state: everyMs === null ? 'on-read' : 'pending' }
  const { state, outcome, problem } = stored
  if (outcome.result === undefined) return { ...blank, state: 'failing', problem }
  const { rows, refreshedAt, tookMs } = outcome.result
  const columns = fieldsOf(state.metadata).map(field => ({ name: field.name, type: typeText(field.type) }))
  const table = { location: `${parts.broker.storeLocation}/${state.location}`, version: state.version, rows, refreshedAt, tookMs, columns }
  const warnings = [...stored.warnings]
  const [took, interval] = [tookMs, intervalOf(everyMs, tookMs)].map(ms => `${(ms / 1000).toFixed(1)} s`)
  if (intervalOf(everyMs, tookMs) > everyMs)
    warnings.push(
      `The last refresh of ${name} took ${took}, so the next follows after ${interval}. Bound its query by time, or raise its interval.`,
    )
  return { ...blank, state: problem === null ? 'ok' : 'failing', problem, table, warnings }
}
