/** A derived topic goes on under its owner's name when that user is deleted, since the user's ACLs stay. This names such topics. */
import { isDerived } from '../../storage/journal/derivations.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { tokenSettingsOf } from '../config/listeners.ts'
import type { Finding } from './finding.ts'
import { anonymous } from '../security/principal.ts'
import type { CallContext } from '../calls/call-context.ts'
import { hidingTopics } from '../derive/hidden-topics.ts'

const ADVICE = 'Check each topic with bayou derive status. Then delete it, or take ownership of it with bayou derive alter.'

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
  const mayBeDeclared = ({ derivation }: TopicRecord): boolean =>
    config['declarations.file'] !== '' && derivation!.host.endsWith('127.0.0.1')
  return [...byOwner(context)].flatMap(([user, owned]): Finding[] => {
    if (users.has(user) || user === anonymous.name || (config['http.auth'] === 'bearer' && user === 'http-token')) return []
    const isDeleted = !takesTokens && !owned.every(mayBeDeclared)
    const message = `${isDeleted ? 'This user does not exist.' : 'This user was deleted, or does not use a password.'} ${goOnText(user, owned, context)}`
    return [{ id: 'derived.owner', severity: isDeleted ? 'warning' : 'info', subject: `user ${user}`, message, advice: ADVICE }]
  })
}

function byOwner({ parts }: CallContext): Map<string, TopicRecord[]> {
  return Map.groupBy([...parts.broker.topics.all()].filter(isDerived), ({ derivation }) => derivation.owner)
}

function goOnText(user: string, owned: readonly TopicRecord[], { caller }: CallContext): string {
  const names = owned.map(({ name }) => name)
  return `These derived topics keep running with the permissions of ${user}: ${names.map(hidingTopics(names, caller)).sort().join(', ')}.`
}
