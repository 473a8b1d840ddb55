/**
 * A leg is the part of a client's fetches that goes to one leader. At most one fetch waits there. If the client has been answered
 * meanwhile, the result is kept for its next request. A client with a session gets a session at each leader, so that the cost grows with
 * the records and not the partitions.
 */
import type { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts'
import type { Timer } from '../../storage/env.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import { SESSION_ERRORS, nextSessionEpoch, sessionKey } from '../fetch/fetch-sessions.ts'
import { offsetAfter } from '../fetch/offset-after.ts'
import type { PartitionResult } from '../fetch/partition-fetch.ts'
import { PeerError, unanswered } from '../peers/peer-connection.ts'
import type { ForwardingBudget, Lease } from './budget.ts'
import { LEADER_AWAY, beforeRepeat } from './leader-lookup.ts'
import { topicKey } from './partitions.ts'
import type { PlaceReads } from './place-reads.ts'
import { Stream } from './stream.ts'
import type { Call } from './stream.ts'

export type Asked = FetchRequest['topics'][number]['partitions'][number]

/** A partition that the client fetches. */
export interface Wanted {
  readonly key: string
  readonly topic: string
  readonly topicId: TopicId
  asked: Asked
  leg: FetchLeg | null
  /** The leader's last result for this partition, without records. Null before the first response. */
  state: PartitionResult | null
}

/** Records and errors that the client has not got yet. */
export interface Result {
  readonly partitions: Map<Wanted, PartitionResult>
  readonly bytes: number
  readonly arrivedMs: number
  /** The front's journal state when it sent the fetch. The leader knew at least this state. */
  readonly askedIn: JournalState
  /** Frees the records. */
  readonly release: () => void
}

export interface LegOwner {
  readonly budget: ForwardingBudget
  readonly places: PlaceReads
  /** Processor time at the leaders that the client has not been charged for yet. */
  leadersBusyMs: number
  /** Called for a partition without records whose offsets have changed. */
  changed(wanted: Wanted): void
  /** Called when the leg has a result or can fetch again. */
  settled(): void
  failed(error: unknown): void
}

export interface Launch {
  readonly request: FetchRequest
  readonly call: Call
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly usesSession: boolean
  /** Whether the client waits longer than `maxWaitMs`. */
  readonly isCutShort: boolean
}

const ACCOUNT = 'kept results'
export const FINAL_EPOCH = -1
export const INITIAL_EPOCH = 0
const KEPT_MS_MAX = 10_000
const NO_RECORDS: readonly Uint8Array[] = []
const STALE_MS = 1000

export class FetchLeg {
  /** By key, in the order in which they are read. */
  readonly partitions = new Map<string, Wanted>()
  /** Whether the next response to the client should wait for this leg. Otherwise it would lack the leg's offsets, or starve the leg. */
  isDue = false
  result: Result | null = null
  readonly to: Incarnation
  readonly #owner: LegOwner
  /** Partitions that were added, changed and removed since the last fetch was sent. */
  #changed = new Set<Wanted>()
  readonly #removed = new Map<string, Wanted>()
  #session: { readonly id: number; epoch: number } | null = null
  #stream: Stream | null = null
  #last: Launch | null = null
  #state: 'idle' | 'fetching' | 'hurried' | 'late' | 'pausing' = 'idle'
  #isClosed = false
  #failures = 0
  /**
   * Set if the last response had places (locations of batches in the store, sent instead of records) that could not be read. The next fetch
   * then asks for the records themselves.
   */
  #needsBytes = false
  /** Set if a result was dropped. Its records do not wait for `minBytes` again, because other legs could end each such wait first. */
  #hasWaited = false
  #answeredMs = -Infinity
  #kept: { readonly lease: Lease; readonly timer: Timer } | null = null
  /** The budget reserved for the result while the leg reads ahead. */
  #reserved: Lease | null = null
  #isAhead = false

  constructor(to: Incarnation, owner: LegOwner) {
    this.to = to
    this.#owner = owner
  }

  get isIdle(): boolean {
    return this.#state === 'idle' && this.result === null
  }

  get isFetching(): boolean {
    return this.#state === 'fetching'
  }

  /** Whether its fetch was sent since the last response, before the client has asked for it. */
  get isAhead(): boolean {
    return this.#isAhead
  }

  /** Whether its fetch is about to end, so that another one can be sent. */
  get isHurried(): boolean {
    return this.#state === 'hurried'
  }

  /** Called when the client is answered. Later responses do not wait for this fetch, so a leader that hangs delays only one. */
  missResponse(): void {
    this.#isAhead = false
    if (this.#state !== 'hurried' && this.#state !== 'fetching') return
    if (this.#state === 'hurried') this.#state = 'late'
    this.isDue = false
  }

  /** Whether the offsets of its partitions may be old, because the client has paused. */
  isStale(nowMs: number): boolean {
    return this.isIdle && nowMs - this.#answeredMs > STALE_MS
  }

  /** Adds a partition, or notes that the client asks for other records of it. */
  change(wanted: Wanted): void {
    wanted.leg = this
    this.partitions.set(wanted.key, wanted)
    this.#removed.delete(wanted.key)
    this.#changed.add(wanted)
    this.#outdate(wanted)
  }

  remove(wanted: Wanted): void {
    wanted.leg = null
    this.partitions.delete(wanted.key)
    this.#changed.delete(wanted)
    if (this.#last?.usesSession === true) this.#removed.set(wanted.key, wanted)
    this.#outdate(wanted)
  }

  /** Ends the wait of a fetch that lacks changes of the client. */
  hurryIfOutdated(): void {
    if (this.#state !== 'fetching' || this.#changed.size === 0) return
    this.#state = 'hurried'
    this.#endStream()
  }

  /** Returns whether the budget has space to read ahead. If so, `launch` must follow. */
  reserve(bytes: number): boolean {
    const { budget } = this.#owner
    this.#reserved = budget.covers(bytes) ? budget.take(new Set([ACCOUNT]), bytes) : null
    return (this.#isAhead = this.#reserved !== null)
  }

  /** Sends a fetch to the leader. Allowed only while `isIdle`. */
  launch(launch: Launch): void {
    this.#state = 'fetching'
    this.#last = launch
    this.#fetch(launch).then(
      () => this.#settle(),
      (error: unknown) => this.#owner.failed(error),
    )
  }

  /** Hands the result over. The caller releases it. */
  take(): Result {
    const result = this.result!
    this.result = null
    this.#kept?.timer.cancel()
    this.#kept?.lease.release(ACCOUNT)
    this.#kept = null
    return result
  }

  /** Keeps the result for a later request, if the budget allows. Otherwise the result is dropped, and fetched again for that request. */
  keep(): void {
    if (this.result === null || this.#kept !== null) return
    const { budget } = this.#owner
    const lease = budget.covers(this.result.bytes) ? budget.take(new Set([ACCOUNT]), this.result.bytes) : null
    if (lease === null) this.#drop()
    else this.#kept = { lease, timer: this.#last!.call.broker.env.clock.schedule(KEPT_MS_MAX, () => this.#drop()) }
  }

  /** Drops the result if topics or ACLs have changed between its fetch and this state of the journal. */
  dropIfBefore({ version, topics, resources }: JournalState): void {
    const asked = this.result?.askedIn
    if (asked !== undefined && asked.version < version && (asked.topics !== topics || asked.resources !== resources)) this.#drop()
  }

  close(): void {
    this.#isClosed = true
    if (this.result !== null) this.take().release()
    this.#endStream()
    if (this.#state === 'idle') this.#closeSession()
  }

  #drop(): void {
    this.take().release()
    this.isDue = this.#hasWaited = true
  }

  #settle(): void {
    this.#state = 'idle'
    if (this.#isClosed) this.#closeSession()
    else this.#owner.settled()
  }

  #outdate(wanted: Wanted): void {
    if (this.result?.partitions.delete(wanted) === true && this.result.partitions.size === 0) this.take().release()
  }

  #endStream(): void {
    this.#stream?.end()
    this.#stream = null
  }

  #closeSession(): void {
    if (this.#session === null) return
    const { request, call } = this.#last!
    const closing = { ...request, sessionId: this.#session.id, sessionEpoch: FINAL_EPOCH, topics: [], forgottenTopicsData: [] }
    this.#session = null
    const stream = new Stream(call.broker)
    void stream
      .send(this.to, call, closing, { waitMs: 0 })
      .catch(unanswered)
      .catch((error: unknown) => this.#owner.failed(error))
      .finally(() => stream.end())
  }

  async #fetch(launch: Launch): Promise<void> {
    const { call, maxWaitMs } = launch
    const request = this.#nextRequest(launch)
    const askedIn = call.broker.journal.state
    let release = (): void => undefined
    let isAway = true
    try {
      const { places } = this.#owner
      const placesZone = !this.#needsBytes && places.suits(this.to) ? call.broker.zones.own : null
      const options = { waitMs: maxWaitMs, placesZone, charged: this.#owner, onHeld: (held: () => void) => (release = held) }
      const response = await (this.#stream ??= new Stream(call.broker)).send<FetchResponse>(this.to, call, request, options)
      const memories: BatchMemory[] = []
      this.#needsBytes = placesZone !== null && !this.#isClosed && !(await places.resolve(response, this.to, launch.maxBytes, memories))
      isAway = this.#receive(response, launch, askedIn, () => {
        release()
        releaseAll(memories)
      })
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      this.#session = null
      this.#endStream()
    } finally {
      this.#reserved?.release(ACCOUNT)
      this.#reserved = null
    }
    if (this.#needsBytes && !isAway && this.result === null && this.#state === 'fetching' && !this.#isClosed)
      return await this.#fetch({ ...launch, maxWaitMs: 0 })
    this.isDue = false
    this.#answeredMs = call.broker.env.clock.monotonic()
    this.#failures = isAway ? this.#failures + 1 : 0
    if (!isAway || this.#isClosed) return
    this.#state = 'pausing'
    this.#owner.settled()
    call.broker.metrics.cluster.forwardRepeated()
    await beforeRepeat(call.broker, this.#failures)
  }

  #nextRequest({ request, maxWaitMs, maxBytes, usesSession }: Launch): FetchRequest {
    const session = this.#session
    const topics = byTopic(session === null ? this.partitions.values() : this.#changed, ({ asked }) => asked)
    const forgottenTopicsData = session === null ? [] : byTopic(this.#removed.values(), ({ asked }) => asked.partition)
    this.#changed = new Set()
    this.#removed.clear()
    const sessionEpoch = session?.epoch ?? (usesSession ? INITIAL_EPOCH : FINAL_EPOCH)
    return { ...request, maxWaitMs, maxBytes, sessionId: session?.id ?? 0, sessionEpoch, topics, forgottenTopicsData }
  }

  /** Processes a response. Returns whether the leader has refused partitions; such a refusal is hidden from the client. */
  #receive(
    { errorCode = 0, sessionId = 0, responses }: FetchResponse,
    launch: Launch,
    askedIn: JournalState,
    release: () => void,
  ): boolean {
    const epoch = this.#session?.id === sessionId ? nextSessionEpoch(this.#session.epoch) : 1
    this.#session = errorCode === 0 && sessionId !== 0 ? { id: sessionId, epoch } : null
    if (SESSION_ERRORS.has(errorCode)) return this.#failures > 0
    const partitions = new Map<Wanted, PartitionResult>()
    if (errorCode !== 0) for (const wanted of this.partitions.values()) partitions.set(wanted, { ...unknownState(wanted), errorCode })
    let bytes = 0
    let isAway = false
    let hasErrors = errorCode !== 0
    // As at the leader, a result that leaves records behind is not held back for `minBytes`.
    let isBehind = false
    const mayBeTooLittle = !this.#hasWaited && (launch.isCutShort || this.#state !== 'fetching') && launch.request.minBytes > 1
    this.#hasWaited = false
    for (const { topic, topicId, partitions: results } of responses) {
      const name = topicKey(topic, topicId)
      for (const result of results) {
        const wanted = this.partitions.get(sessionKey(name, result.partitionIndex))
        if (wanted === undefined || this.#changed.has(wanted)) continue
        const isFinished = result.errorCode !== 0 || (result.divergingEpoch?.epoch ?? -1) >= 0
        const size = result.records?.reduce((sum, chunk) => sum + chunk.length, 0) ?? 0
        isBehind ||= mayBeTooLittle && leavesRecords(result, wanted.asked, launch.request)
        const before = wanted.state
        wanted.state = isFinished ? unknownState(wanted) : { ...result, records: NO_RECORDS, abortedTransactions: null }
        if (LEADER_AWAY.has(result.errorCode!)) isAway = true
        else if (isFinished || size > 0) {
          partitions.set(wanted, result)
          bytes += size
          hasErrors ||= isFinished
        } else if (!hasSameOffsets(before, result)) this.#owner.changed(wanted)
      }
    }
    const isTooLittle = mayBeTooLittle && !hasErrors && !isBehind && bytes < Math.min(launch.request.minBytes, launch.maxBytes)
    if (partitions.size === 0 || isTooLittle || this.#isClosed) release()
    else this.result = { partitions, bytes, arrivedMs: launch.call.broker.env.clock.monotonic(), askedIn, release }
    return isAway
  }
}

/** Returns the result for a partition whose leader has not answered. Clients ignore offsets of -1. */
export function unknownState({ asked }: Wanted): PartitionResult {
  return { partitionIndex: asked.partition, errorCode: 0, highWatermark: -1, abortedTransactions: null, records: [] }
}

/** Groups partitions as requests and responses list them, in their order. */
export function byTopic<P>(all: Iterable<Wanted>, of: (wanted: Wanted) => P): { topic: string; topicId: TopicId; partitions: P[] }[] {
  const topics: { topic: string; topicId: TopicId; partitions: P[] }[] = []
  for (const wanted of all) {
    const { topic, topicId } = wanted
    const last = topics.at(-1)
    if (last?.topic === topic && last.topicId === topicId) last.partitions.push(of(wanted))
    else topics.push({ topic, topicId, partitions: [of(wanted)] })
  }
  return topics
}

function leavesRecords(result: PartitionResult, { fetchOffset }: Asked, { isolationLevel }: FetchRequest): boolean {
  const endOffset = isolationLevel === 1 ? result.lastStableOffset : result.highWatermark
  return (offsetAfter(result.records) ?? fetchOffset) < (endOffset ?? -1)
}

function hasSameOffsets(a: PartitionResult | null, b: PartitionResult): boolean {
  return a?.highWatermark === b.highWatermark && a.lastStableOffset === b.lastStableOffset && a.logStartOffset === b.logStartOffset
}
