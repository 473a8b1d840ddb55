/** The state of a link, from the journal and the reports of all brokers. */
import type { LinkRecord, Mirror } from '../../../storage/journal/links.ts'
import type { TopicId } from '../../../storage/types.ts'
import type { LinkStatus } from '../../contract/links.ts'
import { doubtOf, haltOf } from '../halted-mirrors.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import type { LinkReport, PartitionReport } from '../reports.ts'
import { linkOrExclude } from '../topic-guard.ts'
import { shownApplication } from './applications.ts'
import type { AdminContext } from './context.ts'

/** The states of a group that has no members. Null means that the source is too old to report states. */
const WITHOUT_MEMBERS = new Set([null, 'Empty', 'Dead'])
const ENDS_SHOWN = 32

/** Groups the partition reports by topic, in partition order. A partition that is moving between brokers may be missing. */
export function partitionsByTopic(reports: readonly LinkReport[]): Map<TopicId, PartitionReport[]> {
  const unique = new Map(reports.flatMap(({ partitions }) => partitions).map(one => [`${one.partition}/${one.topicId}`, one]))
  return Map.groupBy(
    [...unique.values()].sort((a, b) => a.partition - b.partition),
    ({ topicId }) => topicId,
  )
}

export async function statusOf(context: AdminContext, link: LinkRecord): Promise<LinkStatus> {
  const reports = await context.reports(link.name)
  const sync = reports.find(report => report.sync !== null)?.sync ?? null
  const partitions = partitionsByTopic(reports)
  const [problems, leftBehind] = [new Map(sync?.topicProblems), new Map(sync?.leftBehind)]
  const active = (sync?.groups ?? []).filter(({ sourceState }) => !WITHOUT_MEMBERS.has(sourceState))
  const readers = Map.groupBy(
    active.flatMap(({ name, topics }) => topics.map(topic => ({ name, topic }))),
    ({ topic }) => topic,
  )
  const linked = topicsOfLink(context.journal.state, link.name).map(
    ({ id, name, partitions: count, mirror }): LinkStatus['mirrors'][number] => {
      const reported = partitions.get(id) ?? []
      const isPromoted = mirror.state === 'promoted'
      const isCopied = !isPromoted && mirror.state !== 'stopped' && !link.paused
      const problem =
        haltOf(name, mirror, link) ?? reported.find(one => one.problem !== null)?.problem ?? problems.get(name) ?? doubtOf(name, mirror)
      const isKnown = isCopied && reported.length === count && reported.every(one => one.sourceEnd !== null && one.problem === null)
      const groupsAtSource = readers.get(name)?.map(group => group.name) ?? []
      problems.delete(name)
      return {
        name,
        state: link.paused && mirror.state === 'copying' ? 'paused' : mirror.state,
        partitions: count,
        lag: isKnown ? reported.reduce((sum, { end, sourceEnd }) => sum + Math.max(0, sourceEnd! - end), 0) : null,
        lastWriteAt: reported.reduce((last, { lastWriteAt }) => Math.max(last, lastWriteAt ?? 0), 0) || null,
        groupsAtSource,
        problem: isPromoted ? problemAfterPromotion(mirror, leftBehind.get(name), groupsAtSource) : problem,
      }
    },
  )
  const skipped = Array.from(problems, ([name, problem]) => ({
    name,
    state: 'skipped' as const,
    partitions: 0,
    lag: null,
    lastWriteAt: null,
    groupsAtSource: [],
    problem,
  }))
  const { name, clusterId, bootstrap, commandConfig = null, topics, groups, maxBytesPerSecond = null, forward, paused, createdMs } = link
  return {
    name,
    clusterId,
    bootstrap,
    commandConfig,
    schemaRegistry: link.schemaRegistry ?? null,
    topics,
    groups,
    maxBytesPerSecond,
    forward,
    paused,
    createdAt: createdMs,
    problem: sync === null ? 'the coordinator is not responding' : (sync.problem ?? sync.groupsProblem ?? sync.schemas?.problem ?? null),
    mirrors: [...linked, ...skipped].sort((a, b) => (a.name < b.name ? -1 : 1)),
    copiedGroups: sync?.groups.map(group => ({ ...group, topics: [...group.topics] })) ?? [],
    applications: sync?.applications.map(one => shownApplication(context.journal.state, one)) ?? [],
    warnings: outsideWarnings(name, reports),
    copiedSchemas: sync?.schemas?.counts ? { ...sync.schemas.counts, warnings: [...sync.schemas.warnings] } : null,
  }
}

function outsideWarnings(link: string, reports: readonly LinkReport[]): LinkStatus['warnings'] {
  const refused = Array.from(new Set(reports.flatMap(report => report.refused)), topic => ({
    topic,
    message: `a client tried to create the topic ${topic}, which exists on the source cluster. ${linkOrExclude(link, topic)}`,
  }))
  const twins = reports
    .flatMap(({ sync }) => sync?.twins ?? [])
    .map(topic => ({
      topic,
      message: `the local topic ${topic} is not a mirror of the source topic of that name, so clients of the two clusters see different records. If this is intended, add !${topic} to the topics of the link ${link}.`,
    }))
  return [...refused, ...twins]
}

function problemAfterPromotion({ ends = [] }: Mirror, leftBehind: number | undefined, [group]: readonly string[]): string | null {
  if (leftBehind === undefined)
    return group === undefined ? null : `the group ${group} is still consuming from the source cluster, where no new records arrive`
  const from =
    ends.length > ENDS_SHOWN
      ? ''
      : `. It was replicated up to (partition:offset) ${ends.map((end, partition) => `${partition}:${end}`).join(',')}`
  return `the source has ${leftBehind} offsets that were not replicated to this cluster: a producer is still writing to the source, or the promotion was forced${from}`
}
