/** Plans a declared view, which the operations of `bayou view` then create or alter. */
import { viewByName } from '../../storage/journal/views.ts'
import { durationText } from '../config/durations.ts'
import type { ViewDeclaration } from '../declarations/declarations.ts'
import { definedViewIn, viewOf } from '../sql/views.ts'
import { checkedView, definitionOf } from '../views/definitions.ts'
import { onView } from '../views/rights.ts'
import { ApiError } from '../contract/api-error.ts'
import { InvalidEntry, changeText } from './plan.ts'
import type { Plan, PlanContext } from './plan.ts'

/**
 * The errors and warnings of a query may quote records. Those of `declarations.file` would reach the log, which no erasure reaches, and
 * users who may only list the duties. So their text is left out.
 */
export async function planView(declaration: ViewDeclaration, context: PlanContext): Promise<Plan | null> {
  if (context.caller.principal.type === 'User') return await planOf(declaration, context)
  const plan = await planOf(declaration, context).catch(withoutRecords)
  return plan && { ...plan, apply: () => plan.apply().then(() => [], withoutRecords) }
}

async function planOf({ name, sql, everyMs, owner: declared }: ViewDeclaration, context: PlanContext): Promise<Plan | null> {
  context.caller.require(onView('DESCRIBE_CONFIGS', name), 'applying a declaration')
  const view = viewByName(context.parts.broker.journal.state, name)
  const setsQuery = view === null || sql !== view.sql.trim() || (declared ?? context.defaultOwner ?? view.owner) !== view.owner
  if (!setsQuery && everyMs === view.everyMs) return null
  const setter = setsQuery ? context.asOwner(declared) : context
  const { caller } = setter
  caller.require(onView(view === null ? 'CREATE' : 'ALTER_CONFIGS', name), 'this change')

  const warnings = await setter.withViews(async host => {
    const { references } = await host.inJob(job => job.inspect(sql), caller).catch(asInvalidEntry)
    const { pending } = context
    const awaited = references.find(({ path }) => {
      const { topic } = viewOf(path)
      return pending.topic.has(topic) || pending.derived.has(topic) || pending.view.has(definedViewIn(path) ?? '')
    })
    if (awaited !== undefined) return [`The query cannot be checked until ${awaited.path.join('.')} is applied.`]
    await checkedView(name, setsQuery ? await definitionOf(sql, caller, host) : view, everyMs, caller, host)
    return []
  })
  const everyText = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : durationText(ms))
  const fields = [
    ['sql', view?.sql.trim(), sql],
    ['every', everyText(view?.everyMs), everyText(everyMs)],
    ['owner', view?.owner, setsQuery ? caller.principal.name : view.owner],
  ] as const
  return {
    isNew: view === null,
    changes: fields.flatMap(([key, before, after]) => (before === after ? [] : changeText(key, before, after ?? null))),
    warnings,
    async apply() {
      const change = { view: name, everyMs: everyMs ?? null, ...(setsQuery && { sql }) }
      const applying = view === null ? setter.run('POST /views', { name, sql, everyMs }) : setter.run('PATCH /views/:view', change)
      return (await applying).warnings
    },
  }
}

function withoutRecords(error: unknown): never {
  if (!(error instanceof ApiError) || ![400, 422, 500].includes(error.status)) throw error
  throw new ApiError(
    error.status,
    error.code,
    `its query fails (${error.code})`,
    'To see the cause, run bayou apply --dry-run as its owner.',
  )
}

function asInvalidEntry(error: unknown): never {
  throw error instanceof ApiError && error.code === 'INVALID_SQL' ? new InvalidEntry(error.message) : error
}
