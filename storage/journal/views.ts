/** The definitions of views (ADR 31). The outcome of a refresh is not stored here, but in the view's table. */
import type { Uuid } from '../types.ts'
import { columnsLevel } from './cluster-changes.ts'
import type { JsonFields } from './json-fields.ts'

/** The level from which there may be views. */
export const viewsLevel = columnsLevel

export interface ViewRecord {
  readonly name: string
  /** New with each change. */
  readonly revision: Uuid
  readonly sql: string
  /** The user who has set the query, and the host that ACLs see for that user. */
  readonly owner: string
  readonly host: string
  /** The topics that the query names, as it spells them. */
  readonly topics: readonly string[]
  readonly views: readonly string[]
  /** Whether the result can change while the sources do not, as with `now()`. */
  readonly isVolatile: boolean
  /** The time between refreshes. Without it, the view is computed when it is read. */
  readonly everyMs?: number | undefined
  /** Whether its folder may have objects. Without `everyMs`, they are yet to be deleted. */
  readonly hasTable: boolean
  /** The record of a deleted view stays until its table is gone. */
  readonly isDeleted: boolean
}

export type ViewChange = { readonly type: 'view-set'; readonly view: ViewRecord } | { readonly type: 'view-deleted'; readonly name: string }

interface Views {
  readonly views: ReadonlyMap<string, ViewRecord>
}

/** Returns null for a deleted view too. */
export function viewByName({ views }: Views, name: string): ViewRecord | null {
  const view = views.get(name)
  return view === undefined || view.isDeleted ? null : view
}

export function liveViews({ views }: Views): ViewRecord[] {
  return [...views.values()].filter(({ isDeleted }) => !isDeleted)
}

/** Returns the views, and those that they read at any depth. Each comes after its sources. */
export function withSourceViews(state: Views, views: Iterable<ViewRecord>): ViewRecord[] {
  const [seen, ordered] = [new Set<string>(), [] as ViewRecord[]]
  const visit = (view: ViewRecord | undefined): void => {
    if (view === undefined || seen.has(view.name)) return
    seen.add(view.name)
    for (const name of view.views) visit(state.views.get(name))
    ordered.push(view)
  }
  for (const view of views) visit(view)
  return ordered
}

/** Returns null if `type` is not that of a change of views. Throws StoreError 'invalid'. */
export function decodeViewChange(type: string, fields: JsonFields): ViewChange | null {
  if (type === 'view-set') return { type, view: decodeView(fields.object('view')) }
  return type === 'view-deleted' ? { type, name: fields.string('name') } : null
}

export function decodeView(fields: JsonFields): ViewRecord {
  return {
    name: fields.string('name'),
    revision: fields.string('revision'),
    sql: fields.string('sql'),
    owner: fields.string('owner'),
    host: fields.string('host'),
    topics: fields.stringList('topics'),
    views: fields.stringList('views'),
    isVolatile: fields.boolean('isVolatile'),
    ...(fields.has('everyMs') && { everyMs: fields.count('everyMs') }),
    hasTable: fields.boolean('hasTable'),
    isDeleted: fields.boolean('isDeleted'),
  }
}
