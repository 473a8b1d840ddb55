/** Plans a declared topic. `topics/declared-topics.ts` has the rules; this adds the rights and the quota of the caller. */
import { KafkaError } from '../../protocol/errors.ts'
import { failure } from '../calls/calls.ts'
import { ownerOf } from '../quotas/shares.ts'
import type { Operation } from '../security/acls.ts'
import { topicNamedBy } from '../security/subject-topics.ts'
import { attaches } from '../topics/attachments.ts'
import { applyDeclaration, changedConfigs } from '../topics/declared-topics.ts'
import { leftPolicy } from '../topics/loss-guard.ts'
import type { TopicDeclaration } from '../topics/topic-declarations.ts'
import { onCluster, onTopic } from '../callers/caller.ts'
import type { Caller, Need } from '../callers/caller.ts'
import { ApiError } from '../contract/api-error.ts'
import { changeText } from './plan.ts'
import type { Plan, PlanContext } from './plan.ts'

export async function planTopic(declaration: TopicDeclaration, { caller, parts: { broker }, note }: PlanContext): Promise<Plan | null> {
  const { name } = declaration
  caller.require(onTopic('DESCRIBE_CONFIGS', name), 'applying a declaration')
  const topic = broker.topics.byName(name)
  const partitions = declaration.partitions ?? topic?.partitions ?? broker.config['num.partitions']
  const added = partitions - (topic?.partitions ?? 0)
  const configs = changedConfigs(declaration, topic?.configs ?? {})
  const isUser = caller.principal.type === 'User'
  // It holds up no file of `bayou apply`, since a user may have set that policy.
  const left = leftPolicy(declaration, topic)
  if (left !== null && isUser) note(left)
  const lasting = left === null || isUser ? [] : [left]
  if (added === 0 && configs.length === 0 && lasting.length === 0) return null

  const needs =
    topic === null
      ? [toCreate(name, caller), ...(attaches(declaration.configs) ? [onCluster('ALTER')] : [])]
      : [...(added === 0 ? [] : [onTopic('ALTER', name)]), ...(configs.length === 0 ? [] : [onTopic('ALTER_CONFIGS', name)])]
  for (const need of needs) caller.require(need, 'this change')
  for (const [key, value] of configs) {
    const other = topicNamedBy(name, key, value)
    if (other !== null) caller.require(onTopic('DESCRIBE', other), key)
  }
  const owner = ownerOf(caller.principal)
  return {
    isNew: topic === null,
    changes: [
      ...(added === 0 ? [] : [changeText('partitions', topic?.partitions, partitions)]),
      ...configs.map(([key, value]) => changeText(key, topic?.configs[key], value)),
    ],
    problems: await applyDeclaration(declaration, broker, { owner, validateOnly: true }),
    async apply() {
      if (isUser) {
        // The rights were checked for the difference to that state.
        if (broker.topics.byName(name) !== topic)
          throw new ApiError(409, 'NOT_AS_DECLARED', 'The topic was modified concurrently.', 'Try again.')
        if (added > 0 && !broker.quotas.mutations(caller, true).take(added))
          throw failure(KafkaError.THROTTLING_QUOTA_EXCEEDED, `topic ${name}`)
        for (const need of needs) caller.noteChange(need.operation === 'CREATE' ? onTopic('CREATE', name) : need)
      }
      // A broker tries a refused entry again and again, so it logs only the changes that it makes.
      const noteChange = (operation: Operation): void => caller.noteChange(onTopic(operation, name))
      const problems = [...(await applyDeclaration(declaration, broker, { owner, ...(!isUser && { noteChange }) })), ...lasting]
      if (problems.length > 0) throw new ApiError(409, 'NOT_AS_DECLARED', problems.join(' '))
      return []
    },
  }
}

export function toCreate(name: string, caller: Caller): Need {
  return caller.may(onCluster('CREATE')) ? onCluster('CREATE') : onTopic('CREATE', name)
}
