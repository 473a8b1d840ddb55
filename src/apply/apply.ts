/** Compares declarations with the cluster, and applies the differences. `bayou apply` and the first coordinator both do so (ADR 30). */
import { StoreError } from '../../storage/objects/object-store.ts'
import { Refusal } from '../../storage/schemas/refusal.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { inChunks } from '../calls/calls.ts'
import type { Declarations } from '../declarations/declarations.ts'
import { entityText } from '../quotas/quota-entity.ts'
import { AT_ONCE } from '../topics/declared-topics.ts'
import type { ApplyContext } from './context.ts'
import { apiErrorOf } from '../calls/queries.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Difference } from '../contract/declarations.ts'
import { planDerived } from './derived.ts'
import { InvalidEntry } from './plan.ts'
import type { Plan, PlanContext } from './plan.ts'
import { planSchema } from './schemas.ts'
import { planAcls, planQuota } from './security.ts'
import { planTopic } from './topics.ts'
import { planView } from './views.ts'

export interface Entry extends Pick<Difference, 'kind' | 'name' | 'line'> {
  /** Returns null if the cluster is as declared. */
  plan(context: PlanContext): Promise<Plan | null>
}

/** An entry that differs from the cluster. */
export interface Step {
  readonly entry: Entry
  /** Null if nothing of the entry can be applied. */
  readonly plan: Plan | null
  readonly isInvalid: boolean
  /** `applySteps` updates it. */
  readonly difference: Difference
}

/** Returns the entries in the order in which they are applied. ACLs are last, since they can take rights from the caller. */
export function entriesOf({ topics, schemas, derived, views, quotas, acls }: Declarations): Entry[] {
  const entry = (kind: Entry['kind'], name: string, line: number, plan: Entry['plan']): Entry => ({ kind, name, line, plan })
  return [
    ...topics.map(one => entry('topic', one.name, one.line, context => planTopic(one, context))),
    ...schemas.map(one => entry('schema', one.subject, one.line, context => planSchema(one, context))),
    ...derived.map(one => entry('derived', one.name, one.line, context => planDerived(one, context))),
    ...views.map(one => entry('view', one.name, one.line, context => planView(one, context))),
    ...quotas.map(one => entry('quota', entityText(one.entity), one.line, context => planQuota(one, context))),
    ...acls.slice(0, 1).map(first => entry('acls', '', first.line, context => planAcls(acls, context))),
  ]
}

/** Writes nothing. */
export async function planSteps(entries: readonly Entry[], context: Omit<PlanContext, 'pending'>): Promise<Step[]> {
  const pending: Record<Entry['kind'], Set<string>> = {
    topic: new Set(),
    schema: new Set(),
    derived: new Set(),
    view: new Set(),
    quota: new Set(),
    acls: new Set(),
  }
  const timeSlice = new TimeSlice(context.clock)
  const steps: Step[] = []
  for (const entry of entries) {
    if (timeSlice.isOver) await timeSlice.next()
    context.signal.throwIfAborted()
    const { kind, name, line } = entry
    const blank = { kind, name, line, isNew: false, changes: [], isApplied: false, warnings: [] }
    try {
      const plan = await entry.plan({ ...context, pending, note: text => context.note(`line ${line}: ${text}`) })
      if (plan === null) continue
      const { isNew, changes, problems = [], warnings = [] } = plan
      const difference = { ...blank, isNew, changes: [...changes], warnings: [...warnings], problem: problems.join(' ') || null }
      steps.push({ entry, plan, isInvalid: false, difference })
      pending[kind].add(name)
    } catch (error) {
      steps.push({ entry, plan: null, isInvalid: error instanceof InvalidEntry, difference: { ...blank, problem: problemOf(error) } })
    }
  }
  return steps
}

/** A step that fails does not stop the others. */
export async function applySteps(steps: readonly Step[], { parts: { broker }, signal, clock }: ApplyContext): Promise<void> {
  const timeSlice = new TimeSlice(clock)
  for (const [kind, ofKind] of Map.groupBy(steps, ({ entry }) => entry.kind)) {
    // Topics do not depend on each other, so they can share entries of the journal.
    for (const some of inChunks(ofKind, kind === 'topic' ? AT_ONCE : 1)) {
      if (timeSlice.isOver) await timeSlice.next()
      signal.throwIfAborted()
      const { version } = broker.journal.state
      await Promise.all(some.map(applyStep))
      if (kind !== 'topic' || broker.journal.state.version === version) continue
      const created = some.flatMap(({ difference: { isNew, name } }) => (isNew ? (broker.topics.byName(name) ?? []) : []))
      await Promise.all([broker.announcer.announce(created), ...created.map(topic => broker.topics.whenReadable(topic))])
    }
  }
}

async function applyStep({ plan, difference }: Step): Promise<void> {
  if (plan === null) return
  try {
    Object.assign(difference, { warnings: await plan.apply(), problem: null, isApplied: true })
  } catch (error) {
    Object.assign(difference, { warnings: [], problem: problemOf(error) })
  }
}

/** Rethrows an unexpected error. */
function problemOf(error: unknown): string {
  if (error instanceof InvalidEntry || error instanceof Refusal) return error.message
  if (error instanceof StoreError) return `An object store request failed (${error.kind}). Try again.`
  const known = apiErrorOf(error)
  if (!(known instanceof ApiError)) throw error
  return known.hint === undefined ? known.message : `${known.message.replace(/\.$/, '')}. ${known.hint}`
}
