/**
 * Copies the offsets that groups have committed at a link's source. The coordinator of each group decides whether they replace the offsets
 * in this cluster.
 */
import { KafkaError, errorName } from '../../../protocol/errors.ts'
import { isMirror } from '../../../storage/journal/links.ts'
import { Slots } from '../../../storage/tasks/slots.ts'
import type { TopicId } from '../../../storage/types.ts'
import { OFFSETS_TOPIC } from '../../topics/topic-names.ts'
import type { CopiedOffset, FetchTopic } from '../../groups/offset-requests.ts'
import { applicationsOf } from '../applications.ts'
import type { Application } from '../applications.ts'
import { copyOffsets, limitCopies } from '../group-calls.ts'
import { topicsOfLink } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { matcherOf } from '../patterns.ts'
import type { GroupReport } from '../reports.ts'
import { SourceError } from '../source/source-error.ts'
import { mayDescribe, readGroups, stableOffsets } from '../source/source-groups.ts'
import type { AskedTopic, ListedGroup, SourceOffset } from '../source/source-groups.ts'
import type { SourceMetadata } from '../source/source.ts'
import { copyableNames, isSameTopic } from './topic-sync.ts'

/** How long a consumer's offset request is retried at the source, whose coordinator may be loading or ending a transaction. */
export const ASK_MS = 3000
const RETRY_MS = 100
/** Limit of concurrent copies. Well below the number of requests that may be pending for another broker. */
const COPIES_AT_ONCE = 500
const DENIED_MAX = 100

type Seen = CopiedOffset & { readonly question: number }

export class GroupSync {
  reports: readonly GroupReport[] = []
  /** The source's applications (consumer groups, Kafka Streams applications and Connect clusters) that have a topic of the link. */
  applications: readonly Application[] = []
  readonly #context: LinkContext
  /** By group and partition: the source's newest offset, and the sequence number of the request (`question`) that returned it. */
  readonly #seen = new Map<string, Map<string, Seen>>()
  /** The topics that the source still had in the last round. */
  #topics: ReadonlySet<string> = new Set()
  #questions = 0
  /** Groups that have asked for offsets here, and that the source hides from the link. */
  readonly #denied = new Set<string>()
  readonly #copying = new Slots(COPIES_AT_ONCE)
  readonly #limited = new Set<TopicId>()

  constructor(context: LinkContext) {
    this.#context = context
  }

  /** Copies the offsets of all groups of the link. Returns the first problem, or null. */
  async copyAll(metadata: SourceMetadata): Promise<string | null> {
    const { source, link, journal } = this.#context
    const ofLink = new Set(topicsOfLink(journal.state, link().name).map(({ name }) => name))
    // Skip stopped mirrors: the source's offsets may refer to other records there.
    const linked = topicsOfLink(journal.state, link().name).filter(
      one => one.mirror.state !== 'stopped' && isSameTopic(one, metadata.topics.get(one.name)),
    )
    const names = (this.#topics = new Set(linked.map(({ name }) => name)))
    const matches = matcherOf(link().groups)
    const reports: GroupReport[] = []
    const problems: string[] = []
    const copies: Promise<string | null>[] = []
    const question = ++this.#questions
    const copy = ({ name, state, topics }: ListedGroup, all: readonly SourceOffset[]): void => {
      const offsets = all.filter(({ topic }) => names.has(topic))
      if (offsets.length === 0) return
      reports.push({ name, sourceState: state, topics: topics.filter(topic => names.has(topic)) })
      const copied = this.#copying.run(() => this.#copy(name, offsets, question, false))
      // A rejection is reported below; until then it must not count as unhandled.
      copied.catch(() => undefined)
      copies.push(copied)
    }
    const brokerIds = link().groups === '' || ofLink.size === 0 ? [] : metadata.brokerIds
    const groups = await readGroups(source, brokerIds, matches, error => problems.push(error.message), copy)
    problems.push(...(await Promise.all(copies)).filter(problem => problem !== null))
    this.reports = [...new Map(reports.map(one => [one.name, one])).values()].sort((a, b) => (a.name < b.name ? -1 : 1))
    this.applications = applicationsOf(groups, copyableNames(metadata)).filter(
      ({ name, topics }) => matches(name) && topics.some(topic => ofLink.has(topic)),
    )
    if (problems.length === 0) problems.push(...(await this.#followDeletions(question)))
    for (const name of this.#denied) {
      if (matches(name) && !(await mayDescribe(source, name)))
        return `the link's user lacks DESCRIBE on the group ${name} at the source, so the group started here without its offsets: grant the permission, or remove the group from the link's groups`
      this.#denied.delete(name)
    }
    return problems[0] ?? null
  }

  /** Copies a group's offsets at once, because one of its consumers is asking for them. Returns the problem, or null. */
  async copyAsked(groupId: string, asked: readonly FetchTopic[]): Promise<string | null> {
    const { link, topics, env, scope } = this.#context
    const mirrored = asked.flatMap(({ name, topicId, partitionIndexes }) => {
      const topic = name === '' ? topics.byId(topicId) : topics.byName(name)
      if (topic?.mirror?.link !== link().name || topic.mirror.state === 'stopped') return []
      if (!isMirror(topic) && !this.#topics.has(topic.name)) return []
      return [{ name: topic.name, partitionIndexes: partitionIndexes.filter(partition => partition >= 0 && partition < topic.partitions) }]
    })
    if (mirrored.length === 0 || groupId === '' || !matcherOf(link().groups)(groupId)) return null
    const untilMs = env.clock.monotonic() + ASK_MS
    for (;;) {
      try {
        const question = ++this.#questions
        return await this.#copy(groupId, await this.#offsetsOrNone(groupId, mirrored), question, true)
      } catch (error) {
        const problem = messageOf(error)
        const { errorCode, mayPass } = error as SourceError
        if (errorCode === KafkaError.GROUP_AUTHORIZATION_FAILED && this.#denied.size < DENIED_MAX) this.#denied.add(groupId)
        if (!mayPass || env.clock.monotonic() >= untilMs || !(await scope.sleep(RETRY_MS))) return problem
      }
    }
  }

  /**
   * Caps copied offsets at the ends of promoted topics: after a forced promotion, one may lie beyond the copied records. Makes no request
   * to the source.
   */
  async limitToPromotions(): Promise<void> {
    const { journal, link } = this.#context
    for (const { id, name, mirror } of topicsOfLink(journal.state, link().name))
      if (mirror.ends !== undefined && !this.#limited.has(id) && (await limitCopies(this.#context, name, mirror.ends)))
        this.#limited.add(id)
  }

  /**
   * Detects offsets that were deleted at the source. An offset that this round has not found again is looked up at the group's coordinator.
   * Only that answer counts, because the list of groups also omits groups that are hidden from the link or are changing their coordinator.
   * Returns the problems.
   */
  async #followDeletions(firstQuestion: number): Promise<string[]> {
    const matches = matcherOf(this.#context.link().groups)
    const follow = async (groupId: string, seen: Map<string, Seen>): Promise<string | null> => {
      const missing = [...seen].filter(([, { question }]) => question < firstQuestion)
      const places = missing.map(([, one]) => one).filter(({ topic, offset }) => offset >= 0 && this.#followsDeletions(topic))
      const asked = Array.from(
        Map.groupBy(places, ({ topic }) => topic),
        ([name, some]) => ({ name, partitionIndexes: some.map(({ partition }) => partition) }),
      )
      if (asked.length > 0 && matches(groupId)) {
        const question = ++this.#questions
        const offsets = await this.#offsetsOrNone(groupId, asked).catch((error: unknown) => {
          if (error instanceof SourceError && error.errorCode === KafkaError.GROUP_AUTHORIZATION_FAILED) return []
          throw error
        })
        const problem = await this.#copy(groupId, offsets, question, false)
        if (problem !== null) {
          for (const [key, one] of missing) seen.set(key, one)
          return problem
        }
      }
      for (const [key, one] of missing) if (seen.get(key) === one) seen.delete(key)
      if (seen.size === 0) this.#seen.delete(groupId)
      return null
    }
    const followed = Array.from(this.#seen, ([groupId, seen]) => this.#copying.run(() => follow(groupId, seen).catch(messageOf)))
    return (await Promise.all(followed)).filter(problem => problem !== null)
  }

  /**
   * Whether offset deletions at the source apply to this topic. Not after a promotion, or if the source has deleted the topic: then the
   * copies are all that a group has.
   */
  #followsDeletions(name: string): boolean {
    const topic = this.#context.topics.byName(name)
    return topic !== null && isMirror(topic) && this.#topics.has(name)
  }

  /**
   * Returns the group's offsets at the source, with -1 for a partition that has none if deletions apply to its topic. Rejects with
   * SourceError.
   */
  async #offsetsOrNone(groupId: string, asked: readonly AskedTopic[]): Promise<SourceOffset[]> {
    const offsets = await stableOffsets(this.#context.source, groupId, asked)
    const found = new Set(offsets.map(keyOf))
    const none = asked
      .filter(({ name }) => this.#followsDeletions(name))
      .flatMap(({ name: topic, partitionIndexes }) => partitionIndexes.map(partition => ({ topic, partition, offset: -1, metadata: '' })))
    return [...offsets, ...none.filter(one => !found.has(keyOf(one)))]
  }

  async #copy(groupId: string, offsets: readonly SourceOffset[], question: number, isAsked: boolean): Promise<string | null> {
    const { topics, env } = this.#context
    if (offsets.length === 0) return null
    await topics.autoCreate(OFFSETS_TOPIC)
    const seen = this.#seen.getOrInsertComputed(groupId, () => new Map())
    const copies = offsets.map(answered => {
      const key = keyOf(answered)
      const before = seen.get(key)
      const movedMs = before === undefined ? 0 : before.offset === answered.offset ? before.movedMs : env.clock.now()
      const newest = before !== undefined && before.question > question ? before : { ...answered, question, movedMs }
      seen.set(key, newest)
      const end = topics.byName(newest.topic)?.mirror?.ends?.[newest.partition] ?? Infinity
      return { ...newest, offset: Math.min(newest.offset, end) }
    })
    const errorCode = await copyOffsets(this.#context, groupId, copies, isAsked)
    return errorCode === KafkaError.NONE ? null : `the offsets of the group ${groupId} cannot be stored here: ${errorName(errorCode)}`
  }
}

function keyOf({ topic, partition }: SourceOffset): string {
  return `${partition}/${topic}`
}

/** Returns the message of a SourceError, and rethrows any other error. */
function messageOf(error: unknown): string {
  if (error instanceof SourceError) return error.message
  throw error
}
