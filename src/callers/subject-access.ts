/** The ACL rules of the schema registry. */
import type { Reference } from '../../storage/schemas/entries.ts'
import { schemaLimits } from '../../storage/schemas/refusal.ts'
import { topicOfSubject } from '../security/subject-topics.ts'
import { ApiError } from '../contract/api-error.ts'
import { onCluster, onTopic } from './caller.ts'
import type { Caller, Need } from './caller.ts'

/** What a route does, and the operation that it needs on the topic of its subject, or on the cluster if it has no subject. */
const operations = { read: 'DESCRIBE', register: 'WRITE', administer: 'ALTER_CONFIGS' } as const
export type Action = keyof typeof operations

/** Stands in a response for the name of a subject that the client may not see. */
const HIDDEN = '(hidden)'

export type SubjectCaller = Pick<Caller, 'holder' | 'hasAcls' | 'may' | 'isGranted'>

export function onSubject(action: Action, subject: string | null): Need {
  const operation = operations[action]
  return { ...(subject === null ? onCluster(operation) : onTopic(operation, topicOfSubject(subject))), subject }
}

/** The references of a stored schema, as the caller may see them. */
export function shownReferences(caller: SubjectCaller, references: readonly Reference[]): Reference[] {
  return references.map(one => (caller.may(onSubject('read', one.subject)) ? one : { ...one, subject: HIDDEN }))
}

/**
 * Throws ApiError unless the caller may read every subject to which the references lead, directly or not. `referencesOf` returns those of
 * a version, and none if it does not exist. The error is the same whether a subject exists or not, and does not name it.
 */
export async function requireReferences(
  caller: SubjectCaller,
  references: readonly Reference[],
  referencesOf: (reference: Reference) => Promise<readonly Reference[]>,
): Promise<void> {
  if (!caller.hasAcls) return
  const seen = new Set<string>()
  const visit = async (reference: Reference, via: string): Promise<void> => {
    const key = `${reference.version} ${reference.subject}`
    if (seen.has(key)) return
    const isTooMany = seen.add(key).size > 2 * schemaLimits.dependencies
    if (isTooMany) throw new ApiError(422, '42209', `A schema can reference at most ${schemaLimits.dependencies} other schemas.`)
    if (!caller.isGranted(onSubject('read', reference.subject)))
      throw new ApiError(
        403,
        'SCHEMAS_NOT_ALLOWED',
        `User is denied: the reference ${via} requires DESCRIBE on the topic of every subject that it references, directly or indirectly.`,
      )
    for (const next of await referencesOf(reference)) await visit(next, via)
  }
  for (const reference of references) await visit(reference, reference.name)
}
