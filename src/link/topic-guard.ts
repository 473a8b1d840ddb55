/**
 * Keeps clients from creating a topic here that the source has. Their records would be in a second topic of that name, and an application
 * would begin with an empty changelog. `!NAME` in the link's topics allows it.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { isCutOff } from '../../storage/journal/links.ts'
import { topicByName } from '../../storage/journal/state.ts'
import type { LinkContext } from './parts.ts'
import { isExcludedBy, matcherOf } from './patterns.ts'
import { SharedQuestions } from './source/shared-questions.ts'
import type { SourceMetadata, SourceTopic } from './source/source.ts'
import { isCopyable } from './sync/topic-sync.ts'

export interface CreationRefusal {
  /** Whether the link is going to create the topic as a mirror. */
  readonly isMirrored: boolean
  readonly message: string
}

/** For `REPEATED_MS` a refusal is repeated without asking the source again. For `SHOWN_MS` it appears in the link's status. */
const REPEATED_MS = 5000
const SHOWN_MS = 600_000
const REFUSED_MAX = 100

export class TopicGuard {
  readonly #context: LinkContext
  readonly #topics: SharedQuestions<string, SourceTopic>
  /** By name: when the source has last said that it has the topic. The oldest comes first. */
  readonly #found = new Map<string, number>()

  constructor(context: LinkContext) {
    this.#context = context
    this.#topics = new SharedQuestions(context, async names => (await context.source.metadata(names)).topics)
  }

  /**
   * Returns why the topic must not be created here, or null. Also null if the source does not answer in time: if the source is lost,
   * clients must be able to create their topics here.
   */
  async refusalOf(name: string): Promise<CreationRefusal | null> {
    const { link, env, log } = this.#context
    const { name: linkName, topics, promoted } = link()
    if (isExcludedBy(topics)(name) || promoted.includes(name) || isCutOff(link())) return null
    const isMirrored = matcherOf(topics)(name)
    if (env.clock.monotonic() - (this.#found.get(name) ?? -Infinity) > REPEATED_MS) {
      const found = await this.#topics.ask(name)
      const wasKnown = this.#found.delete(name)
      if (found?.errorCode !== KafkaError.NONE || !isCopyable(found)) return null
      this.#found.set(name, env.clock.monotonic())
      if (this.#found.size > REFUSED_MAX) this.#found.delete(this.#found.keys().next().value!)
      else if (!wasKnown && !isMirrored)
        log.warn(
          { topic: name, advice: `Add it to the --topics of the link, or exclude it there as !${name}.` },
          'a topic is not created, because the source of a link has it',
        )
    }
    const message = isMirrored
      ? `The source of the link ${linkName} has the topic ${name}, which is about to be mirrored.`
      : `The source of the link ${linkName} has a topic ${name}. ${linkOrExclude(linkName, name)}`
    return { isMirrored, message }
  }

  /** The topics outside the link that clients have lately tried to create. */
  refused(): string[] {
    const { link, env, journal } = this.#context
    const [matches, isExcluded] = [matcherOf(link().topics), isExcludedBy(link().topics)]
    const recent = [...this.#found].filter(([, atMs]) => env.clock.monotonic() - atMs < SHOWN_MS).map(([name]) => name)
    return recent.filter(name => !matches(name) && !isExcluded(name) && topicByName(journal.state, name) === null)
  }
}

/** Returns the topics outside the link that both clusters have: they were here first, or were created while the source was down. */
export function twinTopics({ link, journal }: LinkContext, { topics }: SourceMetadata): string[] {
  const [matches, isExcluded] = [matcherOf(link().topics), isExcludedBy(link().topics)]
  const isOrdinary = (name: string): boolean => {
    const here = topicByName(journal.state, name)
    return here !== null && here.mirror === undefined
  }
  return [...topics.values()]
    .filter(topic => isCopyable(topic) && isOrdinary(topic.name) && !matches(topic.name) && !isExcluded(topic.name))
    .map(({ name }) => name)
}

export function linkOrExclude(link: string, topic: string): string {
  return `Add it to the link's topics with bayou link alter ${link} --topics, or add !${topic} to that list to allow a separate local topic.`
}
