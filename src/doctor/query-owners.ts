/** A derived topic or a view goes on under its owner's name when that user is deleted, since the user's ACLs stay. This names them. */
import { isDerived } from '../../storage/journal/derivations.ts'
import { liveViews } from '../../storage/journal/views.ts'
import { tokenSettingsOf } from '../config/listeners.ts'
import type { Finding } from './finding.ts'
import { anonymous } from '../security/principal.ts'
import type { CallContext } from '../calls/call-context.ts'
import { onTopic } from '../callers/caller.ts'
import type { Need } from '../callers/caller.ts'
import { HIDDEN } from '../derive/hidden-topics.ts'
import { onView } from '../views/rights.ts'

interface Owned {
  readonly name: string
  readonly owner: string
  readonly host: string
  /** What a caller needs to see the name. */
  readonly need: Need
}

const ADVICE = 'Check each with bayou derive status or bayou view describe. Then delete it, or set its query again to take ownership of it.'

export async function ownerWarnings(user: string, context: CallContext): Promise<string[]> {
  await context.parts.broker.leaders.refresh('derived topics')
  const owned = byOwner(context).get(user)
  return owned === undefined ? [] : [`${goOnText(user, owned, context)} ${ADVICE}`]
}

/** An owner without a password has been deleted, unless it has signed in with a token, or the file of declarations has named it. */
export function ownerFindings(context: CallContext): Finding[] {
  const { config, users } = context.parts.broker
  const takesTokens = tokenSettingsOf(config).length > 0
  if (takesTokens && users.all().length === 0) return []
  const mayBeDeclared = ({ host }: Owned): boolean => config['declarations.file'] !== '' && host.endsWith('127.0.0.1')
  return [...byOwner(context)].flatMap(([user, owned]): Finding[] => {
    if (users.has(user) || user === anonymous.name || (config['http.auth'] === 'bearer' && user === 'http-token')) return []
    const isDeleted = !takesTokens && !owned.every(mayBeDeclared)
    const message = `${isDeleted ? 'This user does not exist.' : 'This user was deleted, or does not use a password.'} ${goOnText(user, owned, context)}`
    return [{ id: 'derived.owner', severity: isDeleted ? 'warning' : 'info', subject: `user ${user}`, message, advice: ADVICE }]
  })
}

function byOwner({ parts }: CallContext): Map<string, Owned[]> {
  const topics = [...parts.broker.topics.all()]
    .filter(isDerived)
    .map(({ name, derivation }) => ({ ...derivation, name, need: onTopic('DESCRIBE', name) }))
  const views = liveViews(parts.broker.journal.state).map(view => ({
    ...view,
    name: `views.${view.name}`,
    need: onView('DESCRIBE', view.name),
  }))
  return Map.groupBy<string, Owned>([...topics, ...views], ({ owner }) => owner)
}

function goOnText(user: string, owned: readonly Owned[], { caller }: CallContext): string {
  const names = owned.map(({ name, need }) => (caller.may(need) ? name : HIDDEN))
  return `These derived topics and views keep running with the permissions of ${user}: ${names.sort().join(', ')}.`
}
