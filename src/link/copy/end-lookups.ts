/**
 * Asks the source for the ends of partitions when a client asks for them here. The answer must include what the source had acknowledged
 * before the client's request, so it comes from a lookup that begins later. All partitions and clients that wait share that lookup.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { ListOffsets } from '../../../protocol/messages/02-list-offsets.ts'
import { isCutOff } from '../../../storage/journal/links.ts'
import type { PartitionLog } from '../../../storage/partition/types.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import type { Offset } from '../../../storage/types.ts'
import { MirrorEnds } from '../../fetch/told-ends.ts'
import { topicOfLog } from '../mirror-changes.ts'
import type { LinkContext } from '../parts.ts'
import { SharedQuestions } from '../source/shared-questions.ts'
import { isOffset } from '../source/source.ts'
import type { SourceTopic } from '../source/source.ts'
import { isSameTopic } from '../sync/topic-sync.ts'

/** How long one request waits for lookups. Shorter than the time that brokers wait for each other when they measure the lag of groups. */
const REPEAT_MS = 3000
/**
 * A source that has failed for this long counts as down, and clients get the last end offsets that it reported. A leader election takes
 * less time.
 */
const AWAY_MS = 5000
const RETRY_MS = 100
const LATEST = -1

interface Question {
  readonly log: PartitionLog
  readonly name: string
  readonly leaderEpoch: number
}

export class EndLookups {
  readonly #context: LinkContext
  /** Caches each partition's leader at the source, until a lookup fails. */
  readonly #known = new WeakMap<PartitionLog, SourceTopic['partitions'][number]>()
  readonly #topics: SharedQuestions<string, SourceTopic>
  readonly #byBroker = new Map<number, SharedQuestions<PartitionLog, true>>()

  constructor(context: LinkContext) {
    this.#context = context
    this.#topics = new SharedQuestions(context, async names => (await context.source.metadata(names)).topics)
  }

  /**
   * Updates the source's end offsets that are kept for a mirror's log (`MirrorEnds`). Resolves to false if they must not be reported to the
   * client. Never rejects, and takes at most `REPEAT_MS`.
   */
  async refresh(log: PartitionLog): Promise<boolean> {
    const { env, scope, link, journal } = this.#context
    const ends = MirrorEnds.of(log)
    if (isCutOff(link())) {
      ends.acknowledged(topicOfLog(journal.state, log)?.mirror.told?.[log.partition] ?? 0)
      return ends.settle(true)
    }
    const untilMs = env.clock.monotonic() + REPEAT_MS
    do {
      const outcome = (await withTimeout(env.clock, untilMs - env.clock.monotonic(), this.#lookUp(log))) ?? 'failed'
      if (outcome !== 'failed') return outcome === 'heard' || ends.settle(true)
      if (ends.failed(env.clock.monotonic()) >= AWAY_MS) return ends.settle(false)
    } while (env.clock.monotonic() + RETRY_MS < untilMs && (await scope.sleep(RETRY_MS)))
    return false
  }

  /** `gone`: the source no longer has the topic that was copied. */
  async #lookUp(log: PartitionLog): Promise<'heard' | 'gone' | 'failed'> {
    let place = this.#known.get(log)
    if (place === undefined) {
      const topic = topicOfLog(this.#context.journal.state, log)
      const found = topic && (await this.#topics.ask(topic.name))
      if (found?.errorCode === KafkaError.UNKNOWN_TOPIC_OR_PARTITION) return 'gone'
      if (topic === undefined || found?.errorCode !== KafkaError.NONE) return 'failed'
      place = found.partitions[log.partition]
      if (place === undefined || !isSameTopic(topic, found)) return 'gone'
      this.#known.set(log, place)
    }
    if (await this.#questionsTo(place.leaderId).ask(log)) return 'heard'
    this.#known.delete(log)
    return 'failed'
  }

  #questionsTo(brokerId: number): SharedQuestions<PartitionLog, true> {
    return this.#byBroker.getOrInsertComputed(brokerId, () => new SharedQuestions(this.#context, logs => this.#ask(brokerId, logs)))
  }

  /** Asks one source broker for end offsets, and returns the logs for which it answered. Rejects with SourceError. */
  async #ask(brokerId: number, logs: readonly PartitionLog[]): Promise<Map<PartitionLog, true>> {
    const { source, journal } = this.#context
    const questions = logs.flatMap((log): Question[] => {
      const [name, place] = [topicOfLog(journal.state, log)?.name, this.#known.get(log)]
      return name === undefined || place === undefined ? [] : [{ log, name, leaderEpoch: place.leaderEpoch }]
    })
    const topics = Array.from(
      Map.groupBy(questions, ({ name }) => name),
      ([name, some]) => ({
        name,
        partitions: some.map(one => ({ partitionIndex: one.log.partition, currentLeaderEpoch: one.leaderEpoch, timestamp: LATEST })),
      }),
    )
    const connection = await source.connection(brokerId, 'ends')
    const version = connection.versionOf(ListOffsets, [2, 7])
    const endsWith = async (isolationLevel: number): Promise<Map<string, Offset>> => {
      const response = await connection.send(ListOffsets, version, { replicaId: -1, isolationLevel, topics })
      return new Map(
        response.topics.flatMap(({ name, partitions }) =>
          partitions
            .filter(({ errorCode, offset }) => errorCode === KafkaError.NONE && isOffset(offset))
            .map(({ partitionIndex, offset }) => [`${partitionIndex}/${name}`, offset]),
        ),
      )
    }
    const [stables, highs] = await Promise.all([endsWith(1), endsWith(0)])
    const heard = new Map<PartitionLog, true>()
    for (const { log, name } of questions) {
      const [high, stable] = [highs, stables].map(ends => ends.get(`${log.partition}/${name}`))
      if (high === undefined || stable === undefined) continue
      MirrorEnds.of(log).heard(high, stable)
      heard.set(log, true)
    }
    return heard
  }
}
