/** The operations behind `bayou view`. */
import { liveViews, viewByName } from '../../../../storage/journal/views.ts'
import type { ViewRecord } from '../../../../storage/journal/views.ts'
import { atOnce } from '../../../../storage/tasks/at-once.ts'
import { checkedView, definitionOf, deleteView, existsError, setView } from '../../../views/definitions.ts'
import type { Definition } from '../../../views/definitions.ts'
import type { ViewHost } from '../../../views/host.ts'
import { errorFor } from '../../../views/results.ts'
import { noSuchView, onView } from '../../../views/rights.ts'
import { statusOf } from '../../../views/status.ts'
import { ViewTable } from '../../../views/view-table.ts'
import type { BrokerContext } from '../broker/context.ts'
import { askAll } from '../broker/reports.ts'
import { apiErrorOf, withApiErrors } from '../../../calls/queries.ts'
import { viewHostOf } from '../broker/sql.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { ViewStatus, viewRoutes } from '../../../contract/views.ts'
import type { Operations } from '../../../calls/context.ts'

const TABLES_AT_ONCE = 8

export const viewOperations: Operations<keyof typeof viewRoutes, BrokerContext> = {
  'GET /views': (_, context) =>
    withHost(context, async host => {
      const { caller } = context
      const views: ViewStatus[] = []
      const visible = await caller.visible(liveViews(host.broker.journal.state), ({ name }) => onView('DESCRIBE', name))
      await atOnce(TABLES_AT_ONCE, visible, async view => void views.push(await statusOf(view, caller, host)))
      return { views: views.sort((a, b) => (a.name < b.name ? -1 : 1)) }
    }),

  'POST /views': ({ name, sql, everyMs }, context) =>
    withHost(context, async host => {
      if (viewByName(host.broker.journal.state, name) !== null) throw existsError(name)
      return await set(name, await definitionOf(sql, context.caller, host), everyMs ?? undefined, null, context, host)
    }),

  'GET /views/:view': ({ view }, context) => withHost(context, host => statusOf(find(view, host), context.caller, host)),

  'PATCH /views/:view': ({ view: name, sql, everyMs }, context) =>
    withHost(context, async host => {
      const view = find(name, host)
      const definition = sql === undefined ? view : await definitionOf(sql, context.caller, host)
      return await set(name, definition, everyMs === undefined ? view.everyMs : (everyMs ?? undefined), view, context, host)
    }),

  'POST /views/:view/refresh': ({ view: name }, context) =>
    withHost(context, async host => {
      const view = find(name, host)
      if (view.everyMs === undefined)
        throw new ApiError(
          409,
          'POLICY_VIOLATION',
          `view ${name}: has no table, and is computed when it is read`,
          'Give it an interval with --every.',
        )
      await refresh(view, context, host)
      return await statusOf(view, context.caller, host)
    }),

  'DELETE /views/:view': ({ view }, context) =>
    withHost(context, host => deleteView(find(view, host), context.caller, host).then(() => ({}))),
}

/** Runs `work` with the newest definitions. Throws ApiError. */
export function withHost<T>({ parts, signal }: BrokerContext, work: (host: ViewHost) => Promise<T>): Promise<T> {
  return withApiErrors(async () => {
    await parts.broker.leaders.refresh('views')
    return await work(viewHostOf(parts, signal))
  })
}

function find(name: string, { broker }: ViewHost): ViewRecord {
  const view = viewByName(broker.journal.state, name)
  if (view === null) throw noSuchView(name)
  return view
}

/** The result of the check is not stored: an erasure that ran meanwhile has not known of the view. */
async function set(
  name: string,
  definition: Definition,
  everyMs: number | undefined,
  before: ViewRecord | null,
  context: BrokerContext,
  host: ViewHost,
): Promise<ViewStatus> {
  const view = await checkedView(name, definition, everyMs, context.caller, host)
  await setView(view, before, host)
  const warnings: string[] = []
  if (everyMs !== undefined)
    await refresh(view, context, host).catch((thrown: unknown) => {
      const error = apiErrorOf(thrown)
      if (!(error instanceof ApiError)) throw error
      warnings.push(`The first refresh has failed, and will be tried again: ${error.message}`)
    })
  const status = await statusOf(view, context.caller, host)
  return { ...status, warnings: [...warnings, ...status.warnings] }
}

async function refresh(view: ViewRecord, { caller, parts }: BrokerContext, host: ViewHost): Promise<void> {
  await new ViewTable(view.name, host).refresh(host, { isForced: true }).catch(errorFor(caller, view, host))
  await askAll(parts, 'viewRefreshed', view.name)
}
