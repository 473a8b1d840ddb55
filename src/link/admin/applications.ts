/**
 * Compares the applications of a link's source cluster with what the link copies. An application is a consumer group, a Kafka Streams
 * application or a Connect cluster, with the topics that have to migrate with it (ADR 28).
 */
import { isMirror } from '../../../storage/journal/links.ts'
import type { LinkRecord } from '../../../storage/journal/links.ts'
import { topicByName } from '../../../storage/journal/state.ts'
import type { JournalState } from '../../../storage/journal/state.ts'
import { ApiError } from '../../contract/api-error.ts'
import { PATTERNS_LENGTH_MAX } from '../../contract/links.ts'
import type { LinkStatus } from '../../contract/links.ts'
import { CONNECT_PROTOCOL, applicationsOf } from '../applications.ts'
import type { Application } from '../applications.ts'
import { haltOf } from '../halted-mirrors.ts'
import { matcherOf, withNames } from '../patterns.ts'
import type { SourceError } from '../source/source-error.ts'
import { readGroups } from '../source/source-groups.ts'
import type { Source, SourceMetadata, SourceSettings } from '../source/source.ts'
import { copyableNames } from '../sync/topic-sync.ts'
import { withSource } from './context.ts'
import type { AdminContext } from './context.ts'

type Patterns = Pick<LinkRecord, 'topics' | 'groups'>
type Shown = LinkStatus['applications'][number]

const NAMES_SHOWN = 10

/**
 * Returns the source's applications whose group passes `isWanted`, and the number of such groups. `failed` is called with each error of the
 * source, and may throw.
 */
export async function applicationsAt(
  source: Source,
  metadata: SourceMetadata,
  isWanted: (group: string) => boolean,
  failed: (error: SourceError) => void,
): Promise<{ readonly applications: Application[]; readonly groups: number }> {
  const groups = await readGroups(source, metadata.brokerIds, isWanted, failed)
  return {
    applications: applicationsOf(groups, copyableNames(metadata)).filter(({ name }) => isWanted(name)),
    groups: groups.filter(({ name, protocolType }) => protocolType !== CONNECT_PROTOCOL && isWanted(name)).length,
  }
}

/** Returns the patterns, extended by the topics and groups of the applications in `names`. Throws ApiError. */
export async function withApplications(
  context: AdminContext,
  settings: SourceSettings,
  { topics, groups }: Patterns,
  names: readonly string[] = [],
): Promise<Patterns> {
  if (names.length === 0 && topics === '') throw new ApiError(400, 'INVALID_INPUT', 'a link needs topics or applications')
  if (names.length === 0) return { topics, groups }
  const { applications } = await withSource(context, settings, async source =>
    applicationsAt(
      source,
      await source.metadata(null),
      name => names.includes(name),
      error => {
        throw error
      },
    ),
  )
  const absent = names.find(name => !applications.some(one => one.name === name && one.topics.length > 0))
  if (applications.some(({ name }) => name === absent)) {
    const message = `the topics of the Connect cluster ${absent} are not recognised by their names`
    throw new ApiError(
      404,
      'NO_SUCH_APPLICATION',
      message,
      'Add the config.storage.topic, offset.storage.topic and status.storage.topic of its workers to --topics.',
    )
  }
  if (absent !== undefined) {
    const message = `the source has no application ${absent} whose topics are known, or the link's user lacks DESCRIBE on its group`
    throw new ApiError(404, 'NO_SUCH_APPLICATION', message, "bayou link check --topics '.*' lists the applications.")
  }
  const added = applications.flatMap(one => one.topics)
  const patterns = { topics: withNames(topics, added), groups: withNames(groups, names) }
  if (Math.max(patterns.topics.length, patterns.groups.length) > PATTERNS_LENGTH_MAX)
    throw new ApiError(400, 'INVALID_INPUT', `the names need more than ${PATTERNS_LENGTH_MAX} characters`, 'Use patterns in --topics.')
  return patterns
}

/**
 * Returns the status of an application. A mirror that lags does not make it unready, because its consumers wait. Mirrors of other links
 * count as linked too.
 */
export function shownApplication(state: JournalState, { name, kind, topics }: Application): Shown {
  const missing = topics.filter(topic => !isLinked(state, topic))
  const halted = topics.filter(topic => {
    const mirror = topicByName(state, topic)?.mirror
    return mirror !== undefined && haltOf(topic, mirror, state.links.get(mirror.link)!) !== null
  })
  return { name, kind, topics: [...topics], missing, halted, isReady: missing.length + halted.length === 0 }
}

/**
 * Returns the status that applications would have under a link that does not exist yet. Includes only those with a topic that matches
 * `patterns`.
 */
export function plannedApplications(state: JournalState, applications: readonly Application[], patterns: string): Shown[] {
  const matches = matcherOf(patterns)
  return applications
    .filter(({ topics }) => topics.some(matches))
    .map(application => {
      const shown = shownApplication(state, application)
      const missing = shown.missing.filter(topic => !matches(topic))
      return { ...shown, missing, isReady: missing.length + shown.halted.length === 0 }
    })
}

/** Returns the reason to refuse a promotion that would leave some of an application's topics at the source, or null. */
export function partedApplication(
  state: JournalState,
  link: string,
  applications: readonly Application[],
  promoted: ReadonlySet<string>,
): { readonly message: string; readonly hint: string } | null {
  const isLeft = (name: string): boolean => {
    const topic = topicByName(state, name)
    return !promoted.has(name) && topic !== null && isMirror(topic) && topic.mirror.link === link
  }
  for (const { name, topics } of applications.filter(one => one.topics.some(topic => promoted.has(topic)))) {
    const [missing, left] = [topics.filter(topic => !isLinked(state, topic)), topics.filter(isLeft)]
    const parts = `the promotion would split the application ${name}, which also has`
    const otherwise = `If it does not move, add !${name} to the link's --groups. Use --force to promote anyway.`
    if (missing.length > 0)
      return {
        message: `${parts} ${namesText(missing)} at the source`,
        hint: `Link these too: bayou link alter ${link} --applications ${name}. ${otherwise}`,
      }
    if (left.length > 0) return { message: `${parts} ${namesText(left)}`, hint: `Promote its topics together. ${otherwise}` }
  }
  return null
}

export function namesText(names: readonly string[]): string {
  return `${names.slice(0, NAMES_SHOWN).join(', ')}${names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : ''}`
}

/** Whether a link copies the topic or has promoted it. A promoted topic counts even if it was deleted here later. */
function isLinked(state: JournalState, name: string): boolean {
  return topicByName(state, name)?.mirror !== undefined || state.links.values().some(({ promoted }) => promoted.includes(name))
}
