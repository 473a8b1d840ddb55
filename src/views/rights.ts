/** The rights on views, and those with which their queries run. */
import type { TopicRecord } from '../../storage/journal/entries.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { viewByName, withSourceViews } from '../../storage/journal/views.ts'
import type { ViewRecord } from '../../storage/journal/views.ts'
import type { Broker } from '../api/common/services.ts'
import { ApiError } from '../contract/api-error.ts'
import { onTopic } from '../callers/caller.ts'
import type { Caller, Need } from '../callers/caller.ts'
import { ownerCaller } from '../callers/own-callers.ts'
import type { Operation } from '../security/acls.ts'

const byFoldedName = new WeakMap<JournalState['topics'], Map<string, TopicRecord[]>>()

/** Rights on a view are granted on a TOPIC resource. No topic name begins with `@`, so ACLs on topic names or their prefixes do not match it. */
export function onView(operation: Operation, name: string): Need {
  return onTopic(operation, `@view:${name}`)
}

/** A view that the caller may not describe counts as nonexistent. */
export function visibleView(state: JournalState, name: string, caller: Caller): ViewRecord | null {
  return caller.may(onView('DESCRIBE', name)) ? viewByName(state, name) : null
}

export function noSuchView(name: string): ApiError {
  return new ApiError(404, 'NO_SUCH_VIEW', `view ${name.slice(0, 300)}: does not exist`)
}

export function ownerOf(view: ViewRecord, broker: Broker): Caller {
  return ownerCaller(broker, view, { api: 'View', route: `views.${view.name}` })
}

/** The topics that the names in a view's query may stand for. SQL ignores letter case unless that is ambiguous. */
export function topicsOf(view: ViewRecord, state: JournalState): TopicRecord[] {
  return view.topics.flatMap(name => topicsLike(name, state))
}

/** The topics that have this name in any letter case. */
export function topicsLike(name: string, { topics }: JournalState): readonly TopicRecord[] {
  const alike = byFoldedName.getOrInsertComputed(topics, () => Map.groupBy(topics.values(), topic => topic.name.toLowerCase()))
  return alike.get(name.toLowerCase()) ?? []
}

/** Errors and warnings of a query may quote its sources. So only its owner and those who may read all sources see them. */
export function shownTo(caller: Caller, view: ViewRecord, state: JournalState, text: string): string {
  const mayRead = (one: ViewRecord): boolean =>
    one.views.every(name => caller.may(onView('READ', name))) &&
    [...one.topics, ...topicsOf(one, state).map(({ name }) => name)].every(name => caller.may(onTopic('READ', name)))
  const isOwner = caller.principal.type === 'User' && caller.principal.name === view.owner
  const isShown = caller.permission.allows('records') && (isOwner || withSourceViews(state, [view]).every(mayRead))
  return isShown ? text : 'Only its owner, and users who may read its sources, can see the details.'
}
