/**
 * One partition of a consumer's fetch: its request, the values that the client received last, and the response in progress. In a session
 * (KIP-227) the object is kept as long as the session, so that a fetch of a thousand partitions allocates nothing for those without news.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/01-fetch.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Places } from '../../storage/partition/places.ts'
import type { ReadSet } from '../../storage/partition/read-set.ts'
import type { AbortedTransaction, PartitionLog, ReadOutcome, ReadRequest, ReadSource } from '../../storage/partition/types.ts'
import type { TopicId } from '../../storage/types.ts'
import { withAbortedAsGaps } from './aborted-as-gaps.ts'
import { offsetAfter } from './offset-after.ts'
import { toldEnds } from './told-ends.ts'

export type Isolation = ReadRequest['isolation']
export type PartitionResult = FetchResponse['responses'][number]['partitions'][number]

export interface AskedPartition {
  readonly partition: number
  readonly fetchOffset: number
  readonly partitionMaxBytes: number
  readonly currentLeaderEpoch: number
  readonly lastFetchedEpoch: number
}

const readErrors: Readonly<Record<Exclude<ReadOutcome['kind'], 'records'>, number>> = {
  outOfRange: KafkaError.OFFSET_OUT_OF_RANGE,
  unavailable: KafkaError.KAFKA_STORAGE_ERROR,
  notLeader: KafkaError.NOT_LEADER_OR_FOLLOWER,
  deleted: KafkaError.UNKNOWN_TOPIC_OR_PARTITION,
}

const NOTHING: readonly Uint8Array[] = []
const NOTHING_HELD: readonly BatchMemory[] = []
const NO_TRANSACTIONS: readonly AbortedTransaction[] = []

export class PartitionFetch {
  /** Its key in the session. */
  readonly key: string
  readonly topicId: TopicId
  readonly topic: string
  readonly partition: number
  /** Whether reads also return where the records are in the store, for a broker in another zone (`ReadRequest.wantsPlaces`). */
  wantsPlaces = false
  /** If set, waiting at the end of the log only rarely causes a poll for rows that other programs appended (see `PartitionLog.placeOf`). */
  isPassive = false
  #fetchOffset = -1
  #maxBytes = 0
  #readBytesMin = 0
  #currentLeaderEpoch = -1
  #lastFetchedEpoch = -1

  // Values that the client received last. If one of them has changed, the partition is part of the next response.
  #toldHighWatermark = -1
  #toldLastStable = -1
  #toldLogStart = -1
  /** Set initially and after a response with an error. The next response then includes the partition in any case. */
  #hadError = true

  // The response in progress.
  #log: PartitionLog | null = null
  #isolation: Isolation = 'readUncommitted'
  /** Set if the client asks for uncommitted records of a derived topic, which shows only committed ones. Aborted records become gaps. */
  #hidesAborted = false
  #errorCode = 0
  #diverging: { epoch: number; endOffset: number } | null = null
  #preferredReplica = -1
  #chunks = NOTHING
  #places: Places | null = null
  #held = NOTHING_HELD
  #bytes = 0
  #source: ReadSource = 'memory'
  #aborted = NO_TRANSACTIONS
  /** The offset at which the readable records ended when the last read began. */
  #endAtRead = -1
  /** Whether the log has changed since it was read. */
  #stale = false
  /** Whether the log had no records for this fetch when it was last asked. */
  #wasAtEnd = false
  #moved: ((read: PartitionFetch) => void) | null = null
  readonly #onAdvance = (): void => {
    this.#stale = true
    this.#wasAtEnd = false
    this.#moved?.(this)
  }

  constructor(key: string, topicId: TopicId, topic: string, asked: AskedPartition) {
    this.key = key
    this.topicId = topicId
    this.topic = topic
    this.partition = asked.partition
    this.ask(asked)
  }

  ask({ fetchOffset, partitionMaxBytes, currentLeaderEpoch, lastFetchedEpoch }: AskedPartition): void {
    this.#fetchOffset = fetchOffset
    this.#maxBytes = Math.max(0, partitionMaxBytes)
    this.#currentLeaderEpoch = currentLeaderEpoch
    this.#lastFetchedEpoch = lastFetchedEpoch
  }

  /** Starts the next response. `log` is the current log of the partition. If it is null, `missing` is the error code. */
  begin(log: PartitionLog | null, missing: number, isolation: Isolation): void {
    this.#wasAtEnd = false
    this.#log = log
    this.#hidesAborted = isolation === 'readUncommitted' && log?.config?.isDerived === true
    this.#isolation = this.#hidesAborted ? 'readCommitted' : isolation
    this.#diverging = null
    this.#preferredReplica = -1
    if (log === null) {
      this.#errorCode = missing
      return
    }
    this.#errorCode = epochProblem(log, this.#currentLeaderEpoch)
    if (this.#errorCode === 0 && this.#lastFetchedEpoch >= 0) this.#checkDivergence(log)
  }

  /** Makes the response name this broker as the preferred read replica, instead of returning records. */
  redirect(brokerId: number): void {
    this.#preferredReplica = brokerId
  }

  /** The log of the response in progress. */
  get log(): PartitionLog | null {
    return this.#log
  }

  get fetchOffset(): number {
    return this.#fetchOffset
  }

  /** The client's limit for this partition, in bytes. */
  get maxBytes(): number {
    return this.#maxBytes
  }

  /** The most that a read returns, unless its first batch is larger. */
  get bytesMax(): number {
    return Math.max(this.#maxBytes, this.#readBytesMin)
  }

  /** The records in the response so far. */
  get chunks(): readonly Uint8Array[] {
    return this.#chunks
  }

  /** Where the records of the response are in the store, if that was asked for. */
  get places(): Places | null {
    return this.#places
  }

  /** Bytes of records in the response so far. */
  get bytes(): number {
    return this.#bytes
  }

  get source(): ReadSource {
    return this.#source
  }

  /** Whether there is an error, a diverging epoch or a preferred replica, which is sent without waiting for records. */
  get finished(): boolean {
    return this.#errorCode !== 0 || this.#diverging !== null || this.#preferredReplica >= 0
  }

  /** Whether `read` would return no records. */
  get isAtEnd(): boolean {
    // A watched log reports its changes, so that it need not be asked again each time that another partition gets records.
    if (this.#moved !== null && this.#wasAtEnd) return true
    this.#wasAtEnd = this.#log === null || this.#log.placeOf(this.#fetchOffset, this.#isolation, this.isPassive) === 'end'
    return this.#wasAtEnd
  }

  /**
   * Whether the response lacks records that the log already had when it was read. Records that only their `places` stand for are no longer
   * in memory, and count as a backlog too.
   */
  get isBehind(): boolean {
    if (this.#bytes === 0) return !this.#stale && !this.isAtEnd
    return (offsetAfter(this.#chunks) ?? -1) < this.#endAtRead
  }

  /** Whether `read` would need requests to the store. */
  get isCold(): boolean {
    if (this.#log === null || this.finished) return false
    const place = this.#log.placeOf(this.#fetchOffset, this.#isolation, this.isPassive)
    return place === 'lane' || place === 'table' || place === 'unchecked' || place === 'beyondEnd'
  }

  /** Whether `read` would decode rows of a table within the memory that all partitions of this fetch share for that (`ReadSet`). */
  get usesReadSet(): boolean {
    if (this.#log?.usesReadSet !== true || this.wantsPlaces) return false
    return this.#log.placeOf(this.#fetchOffset, this.#isolation, this.isPassive) === 'table'
  }

  /** Calls `moved` whenever the log changes. Records that were read before the change are read again. */
  watch(moved: (read: PartitionFetch) => void): void {
    this.#moved = moved
    this.#log?.onAdvance(this.#onAdvance, this.isPassive)
  }

  unwatch(): void {
    this.#log?.offAdvance(this.#onAdvance)
    this.#moved = null
  }

  read(maxBytes: number, atLeastOne: boolean, readSet?: ReadSet): ReadOutcome | Promise<ReadOutcome> | null {
    if (this.#log === null || this.finished) return null
    this.#endAtRead = this.#isolation === 'readCommitted' ? this.#log.lastStableOffset : this.#log.highWatermark
    return this.#log.read({
      fromOffset: this.#fetchOffset,
      maxBytes: Math.max(Math.min(maxBytes, this.#maxBytes), this.#readBytesMin),
      atLeastOne,
      isolation: this.#isolation,
      wantsPlaces: this.wantsPlaces && !this.#hidesAborted,
      readSet,
    })
  }

  accept(outcome: ReadOutcome): void {
    if (outcome.kind !== 'records') {
      this.#errorCode = readErrors[outcome.kind]
      return
    }
    this.#chunks = outcome.chunks
    this.#places = outcome.places ?? null
    this.#held = outcome.held ?? NOTHING_HELD
    this.#aborted = outcome.aborted ?? NO_TRANSACTIONS
    this.#bytes = outcome.bytes
    this.#source = outcome.source
    if (!this.#hidesAborted || this.#aborted.length === 0) return
    this.#chunks = withAbortedAsGaps(outcome.chunks, this.#aborted)
    this.#bytes = this.#chunks.reduce((sum, { length }) => sum + length, 0)
  }

  /** Replaces the records that were read by a conversion of them. */
  replaceRecords(converted: Uint8Array): void {
    this.forget()
    this.#chunks = [converted]
    this.#bytes = converted.length
  }

  /** Continues at a later offset, with reads of at least `readBytesMin`. Only for fetches without a session. */
  skipTo(offset: number, readBytesMin: number): void {
    this.#fetchOffset = offset
    this.#readBytesMin = readBytesMin
  }

  /** Drops records that were read before the log changed. */
  forgetStale(): void {
    if (this.#stale) this.forget()
  }

  /** Drops the records that were read. They are read again or not sent. */
  forget(): void {
    this.#stale = false
    releaseAll(this.#held)
    this.#clear()
  }

  /**
   * Returns the response and clears it here, or null if `onlyNews` is set and there is no news for the client. Memory of the records is
   * added to `held`; the caller releases it when they have been sent.
   */
  take(onlyNews: boolean, held: BatchMemory[]): PartitionResult | null {
    const log = this.#errorCode === 0 || this.#errorCode === KafkaError.OFFSET_OUT_OF_RANGE ? this.#log : null
    const ends = log === null ? null : toldEnds(log)
    const highWatermark = ends?.highWatermark ?? -1
    const lastStableOffset = ends?.lastStableOffset ?? -1
    const logStartOffset = log?.logStartOffset ?? -1
    const { finished } = this
    const isNews =
      this.#bytes > 0 ||
      finished ||
      this.#hadError ||
      highWatermark !== this.#toldHighWatermark ||
      lastStableOffset !== this.#toldLastStable ||
      logStartOffset !== this.#toldLogStart
    if (onlyNews && !isNews) return null
    this.#toldHighWatermark = highWatermark
    this.#toldLastStable = lastStableOffset
    this.#toldLogStart = logStartOffset
    this.#hadError = finished
    const result: PartitionResult = {
      partitionIndex: this.partition,
      errorCode: this.#errorCode,
      highWatermark,
      lastStableOffset,
      logStartOffset,
      abortedTransactions:
        this.#isolation === 'readCommitted' && !this.#hidesAborted && log !== null
          ? this.#aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset }))
          : null,
      preferredReadReplica: this.#preferredReplica,
      records: this.#chunks,
      ...(this.#diverging === null ? {} : { divergingEpoch: this.#diverging }),
    }
    for (const memory of this.#held) held.push(memory)
    this.#clear()
    return result
  }

  #clear(): void {
    this.#chunks = NOTHING
    this.#places = null
    this.#held = NOTHING_HELD
    this.#aborted = NO_TRANSACTIONS
    this.#bytes = 0
  }

  #checkDivergence(log: PartitionLog): void {
    const end = log.endOffsetForEpoch(this.#lastFetchedEpoch)
    if (end === null) this.#errorCode = KafkaError.OFFSET_OUT_OF_RANGE
    else if (end.leaderEpoch < this.#lastFetchedEpoch || end.endOffset < this.#fetchOffset) {
      this.#diverging = { epoch: end.leaderEpoch, endOffset: end.endOffset }
    }
  }
}

/** Returns an error code if the client has another leader epoch (KIP-320). -1 stands for no epoch. */
export function epochProblem(log: PartitionLog, currentLeaderEpoch: number): number {
  if (currentLeaderEpoch < 0) return 0
  if (currentLeaderEpoch < log.leaderEpoch) return KafkaError.FENCED_LEADER_EPOCH
  return currentLeaderEpoch > log.leaderEpoch ? KafkaError.UNKNOWN_LEADER_EPOCH : 0
}
