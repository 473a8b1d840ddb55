/**
 * Looks up a share group's position at the source when the group first reads a partition here. Otherwise its config would make it begin at
 * the end, and skip the records that it has not read at the source.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { FindCoordinator } from '../../protocol/messages/10-find-coordinator.ts'
import { DescribeShareGroupOffsets } from '../../protocol/messages/90-describe-share-group-offsets.ts'
import { isCutOff, isMirror } from '../../storage/journal/links.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import type { Offset } from '../../storage/types.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { SourceStart } from '../share/ports.ts'
import { hasDiverged } from './halted-mirrors.ts'
import type { LinkedTopic } from './mirror-changes.ts'
import type { LinkContext } from './parts.ts'
import { matcherOf } from './patterns.ts'
import { SourceError, refusalText } from './source/source-error.ts'
import { isOffset } from './source/source.ts'

const ANSWER_MS = 3000
/** After a failure, the source is not asked about promoted topics for this long: it may be gone for good. */
const PAUSE_MS = 30_000
/** Error codes that mean that the source has no position for the group. */
const ABSENT = new Set<number>([KafkaError.GROUP_ID_NOT_FOUND, KafkaError.UNKNOWN_TOPIC_OR_PARTITION, KafkaError.UNSUPPORTED_VERSION])

export class ShareStarts {
  readonly #context: LinkContext
  readonly #logLimiter: RateLimiter
  #failure = { reason: '', untilMs: -Infinity }

  constructor(context: LinkContext) {
    this.#context = context
    this.#logLimiter = new RateLimiter(context.env.clock)
  }

  /**
   * Returns the group's start offset at the source, within `ANSWER_MS`. If the source fails, the group of a mirror has to wait (`unknown`).
   * Where waiting cannot help, as after a promotion, it begins at the oldest record, so that it skips none.
   */
  async of(groupId: string, topic: LinkedTopic, partition: number): Promise<SourceStart> {
    const { env, link, log } = this.#context
    if (!matcherOf(link().groups)(groupId)) return 'none'
    if (isCutOff(link()) || hasDiverged(topic.mirror)) return 0
    let mayWait = isMirror(topic)
    if (mayWait || env.clock.monotonic() >= this.#failure.untilMs) {
      try {
        const offset = await withTimeout(env.clock, ANSWER_MS, this.#ask(groupId, topic, partition))
        if (offset === undefined) throw new SourceError('the source has not answered in time')
        return offset === null ? 'none' : Math.min(offset, topic.mirror.ends?.[partition] ?? Infinity)
      } catch (error) {
        if (!(error instanceof SourceError)) throw error
        const isHidden = error.errorCode === KafkaError.GROUP_AUTHORIZATION_FAILED
        if (isHidden) mayWait = false
        this.#failure = { reason: error.message, untilMs: env.clock.monotonic() + (isHidden ? 0 : PAUSE_MS) }
      }
    }
    const admitted = this.#logLimiter.admit('start')
    const fields = { group: groupId, topic: topic.name, reason: this.#failure.reason, ...admitted }
    if (admitted !== null) log.warn(fields, 'a link cannot find where a share group is at its source')
    return mayWait ? 'unknown' : 0
  }

  /** Null if the group has not read the partition there. Rejects with SourceError. */
  async #ask(groupId: string, { name, mirror }: LinkedTopic, partition: number): Promise<Offset | null> {
    const { source } = this.#context
    const check = (errorCode: number): void => {
      if (errorCode !== KafkaError.NONE && !ABSENT.has(errorCode))
        throw new SourceError(refusalText(errorCode, 'DESCRIBE', `the group ${groupId}`), errorCode)
    }
    const found = (await source.metadata([name])).topics.get(name)
    if (!source.offers(DescribeShareGroupOffsets) || (found?.id ?? mirror.sourceId) !== mirror.sourceId) return null
    const coordinator = await source.ask(FindCoordinator, [1, 3], { key: groupId })
    check(coordinator.errorCode)
    const connection = await source.connection(coordinator.nodeId)
    const request = { groups: [{ groupId, topics: [{ topicName: name, partitions: [partition] }] }] }
    const version = connection.versionOf(DescribeShareGroupOffsets, [0, 1])
    const [group] = (await connection.send(DescribeShareGroupOffsets, version, request)).groups
    const { errorCode = KafkaError.NONE, startOffset = -1 } = group?.topics[0]?.partitions[0] ?? {}
    check(group?.errorCode || errorCode)
    return errorCode === KafkaError.NONE && isOffset(startOffset) ? startOffset : null
  }
}
