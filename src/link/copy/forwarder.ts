/**
 * Forwards the batches that producers send for a mirror to the source, and returns its responses. The records reach the mirror later, when
 * the fetcher copies them.
 */
import { KafkaError, isRetriable } from '../../../protocol/errors.ts'
import { Produce } from '../../../protocol/messages/00-produce.ts'
import type { ProduceResponse } from '../../../protocol/messages/00-produce.ts'
import { readBatchHeader, writeBatchHeader } from '../../../protocol/records/batch.ts'
import type { BatchHeader } from '../../../protocol/records/batch.ts'
import { validateProduceBatch } from '../../../protocol/records/validate.ts'
import { forgetOldest } from '../../../storage/forget-oldest.ts'
import { idAtSource } from '../../../storage/link/producer-ids.ts'
import { within } from '../../../storage/tasks/timeout.ts'
import type { TopicId } from '../../../storage/types.ts'
import { JOURNAL_LEASE_MS } from '../../cluster/journal-lease.ts'
import { MirrorEnds } from '../../fetch/told-ends.ts'
import type { LinkContext } from '../parts.ts'
import { SourceError, refusalText } from '../source/source-error.ts'
import type { Copier } from './copier.ts'
import type { MirrorPartition } from './mirror-partition.ts'

export interface ProducedBatch {
  readonly topicId: TopicId
  readonly partition: number
  /** Only valid during the call. */
  readonly batch: Uint8Array
  readonly connectionId: string
  /**
   * Longest wait for the source's quota. Beyond it the batch is refused, so that the producer does not time out, retry and store it twice.
   */
  readonly waitMsMax: number
}

type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number]

/** The fields of a partition in the response to Produce, and the pause that a quota of the source asks of the producer. */
export type Forwarded = Partial<Omit<PartitionResponse, 'index' | 'currentLeader'> & Pick<ProduceResponse, 'throttleTimeMs'>>

interface Item {
  readonly partition: MirrorPartition
  /** The header as the producer sent it, before its producer id was mapped for the source. */
  readonly header: BatchHeader
  readonly bytes: Uint8Array
  /** Monotonic time by which the batch must be sent, from `ProducedBatch.waitMsMax`. */
  readonly sentByMs: number
  readonly resolve: (answer: Forwarded) => void
}

/** The batches for one connection to a broker of the source, in order. */
interface Line {
  readonly brokerId: number
  readonly channel: string
  readonly waiting: Item[]
  requests: number
  isSleeping: boolean
}

/** Kafka works on one request of a connection at a time, so the producers are spread over several. */
const CHANNELS = 4
const REQUESTS_MAX = 5
/** Limit of the batch bytes in one request. Event Hubs closes the connection above 1,046,528 bytes. */
const REQUEST_BYTES = 1_000_000
/** The most that a topic name and the other fields add to a batch. */
const BATCH_OVERHEAD = 270
/** Before this version of Produce, the source throttles by delaying its response. From it on, the client has to pause. */
const CLIENT_PAUSES_SINCE = 6
const PAUSE_MS_MAX = 30_000
const OPEN_BYTES_MAX = 64 * 1024 * 1024
/** The timeout in the Produce request. Shorter than the time for which the connection waits for the response. */
const SOURCE_TIMEOUT_MS = 25_000
/** How long later batches are refused while a retry is expected. After that, a producer that has given up on the batch can continue. */
const OWED_MS = 30_000
const OWED_MAX = 100_000
/**
 * The error for a batch that was not forwarded. Clients of all versions retry it, and so do fronts. It promises that nothing was written.
 */
const NOT_SENT = KafkaError.NOT_ENOUGH_REPLICAS

export class Forwarder {
  readonly #context: LinkContext
  readonly #copier: Copier
  readonly #lines = new Map<string, Line>()
  /**
   * By producer and partition: the first batch that the producer must retry. Later ones are refused until then, because a source that does
   * not know the producer would accept them out of order.
   */
  readonly #owed = new Map<string, { readonly baseSequence: number; readonly untilMs: number }>()
  /**
   * By source broker, while it throttles the link (KIP-219): the monotonic time at which the pause ends. All lines to that broker share the
   * quota.
   */
  readonly #pausedUntilMs = new Map<number, number>()
  #openBytes = 0

  constructor(context: LinkContext, copier: Copier) {
    this.#context = context
    this.#copier = copier
  }

  /**
   * Forwards a batch to the source, or refuses it. Batches of one client connection keep the order of the calls. The promise never rejects.
   */
  forward({ topicId, partition: number, batch, connectionId, waitMsMax }: ProducedBatch): Forwarded | Promise<Forwarded> {
    const { engine, journal, link, env } = this.#context
    // The CRC is checked here, because the batch gets a new one below. The source checks the rest.
    const verdict = validateProduceBatch(batch, { ignoreTimestamps: true })
    if (verdict.kind !== 'ok')
      return {
        errorCode: verdict.kind === 'corrupt' ? KafkaError.CORRUPT_MESSAGE : KafkaError.INVALID_RECORD,
        errorMessage: verdict.reason,
      }
    const { header } = verdict
    const log = engine.partition(topicId, number)
    const partition = log === null ? undefined : this.#copier.partitionOf(log)
    const state = journal.state.topics.get(topicId)?.mirror?.state
    const key = `${header.producerId}/${header.producerEpoch}/${topicId}/${number}`
    const refuse = (errorMessage: string, errorCode: number = NOT_SENT): Forwarded => this.#noted(key, batch, { errorCode, errorMessage })
    if (partition === undefined || !partition.log.takesCopies)
      return refuse('the topic has another leader', KafkaError.NOT_LEADER_OR_FOLLOWER)
    if (state !== 'copying' && state !== 'stopped') return refuse('the topic is being promoted')
    if (partition.route === null)
      return refuse(partition.supervisor.trouble ?? 'the leader of the partition at the source is not known yet')
    if (this.#isEarly(key, header, partition)) return refuse('an earlier batch has to be sent again first')
    if (this.#openBytes > OPEN_BYTES_MAX) return refuse('too many batches wait for the source')

    const bytes = new Uint8Array(batch)
    writeBatchHeader(bytes, 0, bytes.length, { ...header, producerId: idAtSource(header.producerId, link().producerIdBase) })
    const { promise, resolve } = Promise.withResolvers<Forwarded>()
    const line = this.#lineOf(partition.route.leaderId, connectionId)
    const sentByMs = env.clock.monotonic() + waitMsMax
    if (line.waiting.push({ partition, header, bytes, sentByMs, resolve }) === 1 || line.isSleeping) queueMicrotask(() => this.#send(line))
    this.#openBytes += bytes.length
    partition.writers.open++
    return promise.then(answer => {
      this.#openBytes -= bytes.length
      partition.writers.open--
      writeBatchHeader(bytes, 0, bytes.length, header)
      return this.#noted(key, bytes, answer)
    })
  }

  #isEarly(key: string, header: BatchHeader, { log }: MirrorPartition): boolean {
    const owed = this.#owed.get(key)
    if (owed === undefined) return false
    // The batch may have reached the source by another connection or leader.
    const isMissing = log.producers.expectedSequence(header) <= owed.baseSequence
    if (isMissing && header.baseSequence > owed.baseSequence && this.#context.env.clock.monotonic() < owed.untilMs) return true
    this.#owed.delete(key)
    return false
  }

  /**
   * If `answer` is a retriable error, remembers that the producer will resend the batch: for this forwarder, and for the log in case the
   * mirror is promoted first. Returns `answer`.
   */
  #noted(key: string, batch: Uint8Array, answer: Forwarded): Forwarded {
    const { baseSequence } = readBatchHeader(batch, 0)
    if (baseSequence < 0 || !isRetriable(answer.errorCode ?? KafkaError.NONE)) return answer
    this.#context.engine.refusedBatches.refused(batch)
    if (baseSequence > (this.#owed.get(key)?.baseSequence ?? Infinity)) return answer
    this.#owed.delete(key)
    forgetOldest(this.#owed, OWED_MAX)
    this.#owed.set(key, { baseSequence, untilMs: this.#context.env.clock.monotonic() + OWED_MS })
    return answer
  }

  #lineOf(brokerId: number, connectionId: string): Line {
    const channel = `produce-${Buffer.from(connectionId).reduce((sum, byte) => sum + byte, 0) % CHANNELS}`
    const key = `${brokerId}/${channel}`
    return this.#lines.getOrInsert(key, { brokerId, channel, waiting: [], requests: 0, isSleeping: false })
  }

  #send(line: Line): void {
    const untilMs = this.#pausedUntilMs.get(line.brokerId)
    if (untilMs !== undefined && !this.#hasPaused(line, untilMs)) return
    // While throttled, send one request at a time: further ones would queue at the source, where they cannot be cancelled.
    while (line.requests < (untilMs === undefined ? REQUESTS_MAX : 1) && line.waiting.length > 0) {
      const items = takeRequest(line.waiting)
      line.requests++
      void this.#request(line, items)
        .catch((error: unknown) => {
          if (!(error instanceof SourceError)) this.#context.log.error({ err: error }, 'a bug: a round of a link has failed')
          // Refuse the waiting batches too, or they would overtake the failed ones.
          const errorMessage = (error as Error).message
          for (const item of line.waiting.splice(0)) this.#reroute(item, { errorCode: NOT_SENT, errorMessage })
          for (const item of items) this.#reroute(item, { errorCode: KafkaError.REQUEST_TIMED_OUT, errorMessage })
        })
        .finally(() => {
          line.requests--
          this.#send(line)
        })
    }
  }

  /** Whether the pause for a quota is over. Otherwise `#send` is called again then, and batches that cannot wait are refused. */
  #hasPaused(line: Line, untilMs: number): boolean {
    const { env, scope } = this.#context
    const throttleTimeMs = Math.ceil(untilMs - env.clock.monotonic())
    if (throttleTimeMs <= 0 || scope.isClosed) return true
    // If one batch cannot wait, refuse all that have a deadline, so that later ones do not overtake it.
    if (line.waiting.some(({ sentByMs }) => sentByMs < untilMs)) {
      const { true: patient = [], false: refused = [] } = Object.groupBy(line.waiting.splice(0), item => `${item.sentByMs === Infinity}`)
      for (const item of patient) line.waiting.push(item)
      for (const { resolve } of refused) resolve({ errorCode: NOT_SENT, errorMessage: 'a quota of the source is used up', throttleTimeMs })
    }
    if (line.isSleeping) return false
    line.isSleeping = true
    void scope.sleep(throttleTimeMs).then(() => {
      line.isSleeping = false
      this.#send(line)
    })
    return false
  }

  async #request(line: Line, items: readonly Item[]): Promise<void> {
    const { source, leaders, journal, env, counts, link } = this.#context
    const connection = await source.connection(line.brokerId, line.channel)
    const topicData = Array.from(
      Map.groupBy(items, ({ partition }) => partition.shard.name),
      ([name, batches]) => ({
        name,
        partitionData: batches.map(({ partition, bytes }) => ({ index: partition.log.partition, records: [bytes] })),
      }),
    )
    const request = { acks: -1, timeoutMs: SOURCE_TIMEOUT_MS, topicData }
    const version = connection.versionOf(Produce, [3, 9])
    const { responses, throttleTimeMs: askedMs } = await connection.send(Produce, version, request)
    const throttleTimeMs = version < CLIENT_PAUSES_SINCE ? 0 : Math.max(0, Math.min(askedMs, PAUSE_MS_MAX))
    const untilMs = Math.max(this.#pausedUntilMs.get(line.brokerId) ?? 0, env.clock.monotonic() + throttleTimeMs)
    if (untilMs > env.clock.monotonic()) this.#pausedUntilMs.set(line.brokerId, untilMs)
    else this.#pausedUntilMs.delete(line.brokerId)
    // A new leader may have promoted the topic without these records. So a former leader acknowledges only if no promotion has begun.
    const hasLeft = ({ partition }: Item): boolean => !partition.log.takesCopies
    if (leaders.lease.isOver) await leaders.lease.renew()
    const isCurrent = items.some(hasLeft) && (await within(env.clock, JOURNAL_LEASE_MS, journal.poll())) !== undefined
    const answers = new Map(
      responses.flatMap(({ name, partitionResponses }) => partitionResponses.map(one => [`${one.index}/${name}`, one])),
    )
    for (const item of items) {
      const { shard, log, writers } = item.partition
      const answer = answers.get(`${log.partition}/${shard.name}`)
      if (answer === undefined) throw new SourceError(`the source has not answered for the topic ${shard.name}`)
      const { errorCode, baseOffset, logAppendTimeMs, logStartOffset, recordErrors } = answer
      const errorMessage = answer.errorMessage ?? refusalText(errorCode, 'WRITE', `the topic ${shard.name}`)
      if (
        errorCode === KafkaError.NONE &&
        hasLeft(item) &&
        !(isCurrent && journal.state.topics.get(shard.topicId)?.mirror?.state === 'copying')
      ) {
        item.resolve({ errorCode: KafkaError.REQUEST_TIMED_OUT, errorMessage: 'the topic has moved or was promoted meanwhile' })
      } else if (errorCode === KafkaError.NONE) {
        if (item.header.producerId < 0) writers.acknowledged(baseOffset, log.logEndOffset)
        MirrorEnds.of(log).acknowledged(baseOffset + item.header.recordCount)
        counts.forwardedBytes.inc({ link: link().name }, item.bytes.length)
        item.resolve({ baseOffset, logAppendTimeMs, logStartOffset, throttleTimeMs })
      } else if (errorCode === KafkaError.NOT_LEADER_OR_FOLLOWER || errorCode === KafkaError.UNKNOWN_TOPIC_OR_PARTITION) {
        this.#reroute(item, { errorCode: NOT_SENT, errorMessage })
      } else item.resolve({ errorCode, errorMessage, recordErrors, throttleTimeMs })
    }
  }

  #reroute({ partition, resolve }: Item, answer: Forwarded): void {
    if (partition.route !== null) this.#copier.failed(partition, answer.errorMessage ?? null)
    partition.route = null
    resolve(answer)
  }
}

/** Takes the first batches, as far as they are of different partitions and fit into one request. */
function takeRequest(waiting: Item[]): Item[] {
  const partitions = new Set<MirrorPartition>()
  let bytes = 0
  for (const item of waiting) {
    bytes += item.bytes.length + BATCH_OVERHEAD
    if (partitions.has(item.partition) || (bytes > REQUEST_BYTES && partitions.size > 0)) break
    partitions.add(item.partition)
  }
  return waiting.splice(0, partitions.size)
}
