/** Creates a mirror for each topic of a source, and keeps its partition count and configs equal to the source's. */
import { isDeepStrictEqual } from 'node:util'
import { KafkaError } from '../../../protocol/errors.ts'
import { isMirror } from '../../../storage/journal/links.ts'
import type { Mirror } from '../../../storage/journal/links.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import type { TopicOutcome } from '../../topics/topic-outcome.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import type { LinkedTopic } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { matcherOf, plainNamesIn } from '../patterns.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import type { SourceMetadata, SourceTopic } from '../source/source.ts'
import { followed, sourceConfigs, tableGapsOf } from './mirror-configs.ts'
import type { Configs } from './mirror-configs.ts'

/** Limit of concurrent topic changes. Concurrent changes share journal entries. */
const CHANGES_MAX = 64
const BY_LINK = { isByLink: true } as const

/**
 * Creates and updates the mirrors, and returns the problems by topic. `withConfigs` says whether a mirror's configs are compared, too.
 * Rejects with SourceError.
 */
export async function syncTopics(
  context: LinkContext,
  metadata: SourceMetadata,
  withConfigs: (name: string) => boolean,
): Promise<Map<string, string>> {
  const { source, journal, topics, config, scope, log } = context
  const link = context.link()
  const problems = new Map<string, string>()
  const slots = new Slots(CHANGES_MAX)
  const attempt = async (name: string, change: () => Promise<TopicOutcome | null>): Promise<void> => {
    try {
      const outcome = await slots.run(change, scope.signal)
      if (outcome?.kind === 'error') problems.set(name, outcome.message)
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
      problems.set(name, error.message)
    }
  }

  const fresh = newTopics(context, metadata, problems)
  const mirrors = topicsOfLink(journal.state, link.name).filter(
    topic => isMirror(topic) && isSameTopic(topic, metadata.topics.get(topic.name)),
  )
  const [configs, starts, ends] = await Promise.all([
    sourceConfigs(
      source,
      [...fresh, ...mirrors.filter(({ name }) => withConfigs(name))].map(({ name }) => name),
      config,
    ),
    source.offsets(fresh, 'start'),
    source.offsets(fresh, 'end'),
  ])
  const { softDeletedTopics, deletedTopics } = journal.state
  const gone = fresh.length === 0 ? [] : [...softDeletedTopics.values(), ...deletedTopics.values()]
  const deleted = new Set(gone.filter(({ mirror }) => mirror?.link === link.name).map(({ name }) => name))
  const create = async ({ name, id, partitions }: SourceTopic): Promise<TopicOutcome> => {
    const copied = new Map(Object.entries(known(configs, name)))
    const offsets = { skipBelow: known(starts, name), history: known(ends, name) }
    const reason = tableGapsOf(known(configs, name), offsets.skipBelow).join('; and ')
    const mirror: Mirror = {
      link: link.name,
      state: 'copying',
      ...(id !== undefined && { sourceId: id }),
      ...offsets,
      ...(reason !== '' && { reason, cause: 'missing-records' as const }),
    }
    const outcome = await topics.create({ name, partitions: partitions.length, replicationFactor: -1, configs: copied, mirror })
    if (outcome.kind !== 'error' && deleted.has(name))
      log.warn(
        { topic: name, advice: `To be rid of it, first add !${name} to the link's --topics.` },
        'a link copies a deleted mirror anew',
      )
    return outcome
  }
  const update = async ({ name, partitions, configs: own }: LinkedTopic): Promise<TopicOutcome | null> => {
    const count = metadata.topics.get(name)!.partitions.length
    const grown = count > partitions ? await topics.addPartitions(name, count, null, BY_LINK) : null
    if (grown?.kind === 'error' || !withConfigs(name)) return grown
    const copied: Configs = known(configs, name)
    return isDeepStrictEqual(followed(own, copied), { ...own })
      ? null
      : await topics.alterConfigs(name, now => followed(now, copied), BY_LINK)
  }
  await Promise.all([
    ...fresh.map(topic => attempt(topic.name, () => create(topic))),
    ...mirrors.map(topic => attempt(topic.name, () => update(topic))),
  ])
  return problems
}

export function copyableNames({ topics }: SourceMetadata): Set<string> {
  return new Set([...topics.values()].filter(isCopyable).map(({ name }) => name))
}

export function isCopyable({ name, isInternal }: SourceTopic): boolean {
  return !isInternal && !name.startsWith('__')
}

/** Whether the source still has the topic that was copied. */
export function isSameTopic({ mirror }: LinkedTopic, found: SourceTopic | undefined): found is SourceTopic {
  return found?.errorCode === KafkaError.NONE && (mirror.sourceId === undefined || (found.id ?? mirror.sourceId) === mirror.sourceId)
}

/**
 * Returns a problem for each plain name in `patterns` that the source does not list. The source omits topics that the user may not
 * describe, and with a real pattern that cannot be noticed.
 */
export function absentTopics(patterns: string, { topics }: SourceMetadata): [name: string, problem: string][] {
  return plainNamesIn(patterns)
    .filter(name => !topics.has(name))
    .filter(matcherOf(patterns))
    .map(name => [name, `the source has no topic ${name}, or the link's user lacks DESCRIBE on it`])
}

/** The topics that should become mirrors. Those that cannot are added to `problems`. */
function newTopics({ link, topics }: LinkContext, metadata: SourceMetadata, problems: Map<string, string>): SourceTopic[] {
  const { name: linkName, topics: patterns, promoted } = link()
  const matches = matcherOf(patterns)
  const done = new Set(promoted)
  const isWanted = (name: string): boolean => matches(name) && !done.has(name)
  for (const [name, problem] of absentTopics(patterns, metadata))
    if (isWanted(name) && topics.byName(name) === null) problems.set(name, problem)
  return [...metadata.topics.values()].filter(isCopyable).filter(({ name, errorCode, partitions }) => {
    const here = topics.byName(name)
    if (!isWanted(name) || here?.mirror?.link === linkName) return false
    if (here !== null)
      problems.set(
        name,
        `a local topic ${name} already exists and is not a mirror of this link: delete it, or remove it from the link's topics`,
      )
    else if (errorCode !== KafkaError.NONE) problems.set(name, refusalText(errorCode, 'DESCRIBE', `the topic ${name}`))
    return !problems.has(name) && partitions.length > 0
  })
}

function known<T>(byTopic: ReadonlyMap<string, T | SourceError>, name: string): T {
  const value = byTopic.get(name)!
  if (value instanceof SourceError) throw value
  return value
}
