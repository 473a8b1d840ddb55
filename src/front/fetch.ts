/**
 * Forwards Fetch. The front keeps the client's partitions and its session (KIP-227), and has a *leg* for each of their leaders: the part of
 * the client's fetches that goes to that leader (`fetch-leg.ts`). The client is answered as soon as one leg has a result. Partitions whose
 * leader is away just have no records. For a client that is behind, the front fetches the next records in advance (`read-ahead.ts`).
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts'
import type { JournalState } from '../../storage/journal/state.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { nextSessionEpoch, sessionKey } from '../fetch/fetch-sessions.ts'
import type { PartitionResult } from '../fetch/partition-fetch.ts'
import type { ForwardingBudget, Lease } from './budget.ts'
import type { Client } from './client.ts'
import { FINAL_EPOCH, FetchLeg, INITIAL_EPOCH, byTopic, unknownState } from './fetch-leg.ts'
import type { Asked, LegOwner, Wanted } from './fetch-leg.ts'
import { bundleOfPartition, leaderOf } from './leader-lookup.ts'
import { topicKey } from './partitions.ts'
import type { PlaceReads } from './place-reads.ts'
import { ReadAhead } from './read-ahead.ts'
import type { Call } from './stream.ts'

const ACCOUNT = 'fetch sessions'
/** Estimated memory of a partition, besides its name. */
const PARTITION_BYTES = 500
/** If there are several leaders, each returns at most this many bytes, because its result may have to be kept. */
const LEG_BYTES_MAX = 8 * 1024 * 1024
/**
 * How long a response with records waits for a leg that is due (`isDue`): one whose offsets the response would lack, or that would starve.
 */
const DUE_MS = 2000
/** How long a response without records waits for its legs after `maxWaitMs`: `GRACE_MS` with several legs, `SINGLE_GRACE_MS` with one. */
const GRACE_MS = 3000
const SINGLE_GRACE_MS = 10_000
const INT32_MAX = 0x7fff_ffff

/** A connection handles one fetch at a time. */
const relays = new WeakMap<Client, FetchRelay>()

export async function forwardFetch(request: FetchRequest, call: Call, client: Client): Promise<FetchResponse> {
  return await relays.getOrInsertComputed(client, () => new FetchRelay(call.broker, client)).fetch(request, call)
}

/** After this response a client asks for metadata, and kafkajs joins its group again. */
export function refusedFetch({ topics }: FetchRequest): FetchResponse {
  const errorCode = KafkaError.NOT_LEADER_OR_FOLLOWER
  const responses = topics.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map(({ partition }) => ({ partitionIndex: partition, errorCode, highWatermark: -1, records: [] })),
  }))
  // An incremental request may name no partition. Its client then begins anew with all.
  return responses.length > 0 ? { responses } : { errorCode: KafkaError.FETCH_SESSION_ID_NOT_FOUND, responses }
}

class FetchRelay implements LegOwner {
  readonly budget: ForwardingBudget
  readonly places: PlaceReads
  leadersBusyMs = 0
  readonly #broker: Broker
  readonly #signal: AbortSignal
  #wanted = new Map<string, Wanted>()
  readonly #legs = new Map<Incarnation, FetchLeg>()
  /** Partitions without records whose offsets the client has not got yet. */
  readonly #news = new Set<Wanted>()
  readonly #ahead = new ReadAhead()
  #session: { readonly id: number; epoch: number } | null = null
  /** What all results depend on: the version and the isolation level of the requests. */
  #mode = ''
  /** The state of the journal by which the partitions were assigned to legs. */
  #placedBy: JournalState | null = null
  #bytes = 0
  #lease: { readonly lease: Lease; readonly bytes: number } | null = null
  /** Set while a request waits. */
  #wake: (() => void) | null = null
  #isFetching = false
  #failure: { readonly error: unknown } | null = null

  constructor(broker: Broker, { budget, places, signal }: Client) {
    this.places = places
    this.budget = budget
    this.#broker = broker
    this.#signal = signal
    signal.addEventListener('abort', () => (this.#isFetching ? this.#wake?.() : this.#clear()))
  }

  async fetch(request: FetchRequest, call: Call): Promise<FetchResponse> {
    const isFull = request.sessionEpoch === FINAL_EPOCH || request.sessionEpoch === INITIAL_EPOCH
    const mode = `${call.context.apiVersion} ${request.isolationLevel}`
    // When a connection closes, it starts all its waiting requests at once, so another fetch may be running.
    if (this.#isFetching) return { errorCode: KafkaError.NONE, responses: [] }
    if (isFull) this.#replace(request, mode)
    else {
      const errorCode = this.#update(request, mode)
      if (errorCode !== KafkaError.NONE) return { errorCode, sessionId: 0, responses: [] }
    }
    this.#ahead.requested()
    const isAffordable = this.#charge()
    if (!isAffordable && !isFull) {
      this.#clear()
      return { errorCode: KafkaError.FETCH_SESSION_ID_NOT_FOUND, sessionId: 0, responses: [] }
    }
    if (!isAffordable || (!isFull && this.#wanted.size === 0)) this.#session = null
    this.#isFetching = true
    let isSound = false
    try {
      const { config, quotas } = this.#broker
      const { context } = call
      const maxBytes = Math.max(
        0,
        Math.min(request.maxBytes, config['fetch.max.bytes'], context.answerBytesMax, quotas.fetchBytesMax(context)),
      )
      await this.#collect(request, call, maxBytes)
      isSound = isAffordable
      return this.#respond(isFull, request, call, maxBytes)
    } finally {
      this.#isFetching = false
      if (!isSound || this.#signal.aborted) this.#clear()
    }
  }

  changed(wanted: Wanted): void {
    this.#news.add(wanted)
  }

  settled(): void {
    if (this.#isFetching) this.#wake?.()
    else for (const leg of this.#legs.values()) leg.keep()
  }

  failed(error: unknown): void {
    this.#failure = { error }
    this.#wake?.()
  }

  /** Replaces the partitions with those of a full request. Partitions that stay keep their state. */
  #replace({ topics, sessionEpoch }: FetchRequest, mode: string): void {
    if (mode !== this.#mode || this.#session !== null || sessionEpoch === INITIAL_EPOCH) this.#clear()
    this.#mode = mode
    if (sessionEpoch === INITIAL_EPOCH) this.#session = { id: 1 + Math.floor(this.#broker.env.random() * (INT32_MAX - 1)), epoch: 1 }
    const named = new Map<string, Wanted>()
    for (const { topic, topicId, partitions } of topics) {
      for (const asked of partitions) {
        const wanted = this.#ask(topic, topicId, asked)
        named.set(wanted.key, wanted)
        // Clients without a session change the order, so that each partition comes first at some time (KIP-74).
        wanted.leg!.partitions.delete(wanted.key)
        wanted.leg!.partitions.set(wanted.key, wanted)
      }
    }
    if (named.size < this.#wanted.size) for (const key of this.#wanted.keys()) if (!named.has(key)) this.#forget(key)
    this.#wanted = named
    for (const { state, leg } of named.values()) if (state === null) leg!.isDue = true
    const nowMs = this.#broker.env.clock.monotonic()
    for (const leg of this.#legs.values()) leg.isDue ||= leg.isStale(nowMs)
  }

  /** Applies an incremental request, or returns an error code. */
  #update({ sessionId, sessionEpoch, topics, forgottenTopicsData }: FetchRequest, mode: string): number {
    if (this.#session?.id !== sessionId || mode !== this.#mode) return KafkaError.FETCH_SESSION_ID_NOT_FOUND
    if (sessionEpoch !== this.#session.epoch) return KafkaError.INVALID_FETCH_SESSION_EPOCH
    this.#session.epoch = nextSessionEpoch(sessionEpoch)
    for (const { topic, topicId, partitions } of forgottenTopicsData)
      for (const partition of partitions) this.#forget(sessionKey(topicKey(topic, topicId), partition))
    for (const { topic, topicId, partitions } of topics) for (const asked of partitions) this.#ask(topic, topicId, asked)
    return KafkaError.NONE
  }

  #ask(topic: string, topicId: TopicId, asked: Asked): Wanted {
    const key = sessionKey(topicKey(topic, topicId), asked.partition)
    let wanted = this.#wanted.get(key)
    if (wanted === undefined) {
      this.#wanted.set(key, (wanted = { key, topic, topicId, asked, leg: null, state: null }))
      this.#bytes += PARTITION_BYTES + 2 * key.length
      this.#place(wanted)
    } else if (!isSame(wanted.asked, asked)) {
      wanted.asked = asked
      wanted.leg!.change(wanted)
    }
    this.#ahead.named(wanted)
    return wanted
  }

  #forget(key: string): void {
    const wanted = this.#wanted.get(key)
    if (wanted === undefined) return
    this.#wanted.delete(key)
    this.#news.delete(wanted)
    this.#bytes -= PARTITION_BYTES + 2 * key.length
    wanted.leg!.remove(wanted)
  }

  /** Assigns a partition to the leg of its leader. */
  #place(wanted: Wanted): void {
    const to = leaderOf(this.#broker, bundleOfPartition(this.#broker, wanted.topic, wanted.topicId, wanted.asked.partition))
    const leg = this.#legs.getOrInsertComputed(to, () => new FetchLeg(to, this))
    if (wanted.leg === leg) return
    wanted.leg?.remove(wanted)
    leg.change(wanted)
  }

  #followLeaders(): void {
    const { state } = this.#broker.journal
    if (state !== this.#placedBy) for (const wanted of this.#wanted.values()) this.#place(wanted)
    this.#placedBy = state
    for (const [to, leg] of this.#legs) {
      if (leg.partitions.size > 0) continue
      leg.close()
      this.#legs.delete(to)
    }
  }

  /** Returns whether the budget has space to keep the partitions. */
  #charge(): boolean {
    const bytes = this.#bytes
    if (this.#lease?.bytes === bytes) return true
    this.#lease?.lease.release(ACCOUNT)
    const lease = this.budget.covers(bytes) ? this.budget.take(new Set([ACCOUNT]), bytes) : null
    this.#lease = lease === null ? null : { lease, bytes }
    return lease !== null
  }

  #clear(): void {
    for (const leg of this.#legs.values()) leg.close()
    this.#legs.clear()
    this.#wanted.clear()
    this.#news.clear()
    this.#ahead.clear()
    this.#session = null
    this.#failure = null
    this.#bytes = 0
    this.#lease?.lease.release(ACCOUNT)
    this.#lease = null
  }

  /** Resolves when the client is to be answered. */
  async #collect(request: FetchRequest, call: Call, maxBytes: number): Promise<void> {
    const { clock } = this.#broker.env
    const startedMs = clock.monotonic()
    const untilMs = startedMs + (Math.min(request.minBytes, maxBytes) > 0 ? Math.min(request.maxWaitMs, call.context.waitMsMax) : 0)
    const launched = new Set<FetchLeg>()
    const { state } = this.#broker.journal
    while (!this.#signal.aborted) {
      if (this.#failure !== null) throw this.#failure.error
      this.#followLeaders()
      const legs = [...this.#legs.values()]
      const isSingle = legs.length === 1
      const nowMs = clock.monotonic()
      const leftMs = Math.max(0, Math.floor(untilMs - nowMs))
      for (const leg of legs) {
        leg.dropIfBefore(state)
        leg.hurryIfOutdated()
        if (!leg.isIdle || (leftMs === 0 && launched.has(leg))) continue
        launched.add(leg)
        const maxWaitMs = leg.isDue && !isSingle ? 0 : leftMs
        const limit = isSingle ? maxBytes : Math.min(maxBytes, LEG_BYTES_MAX)
        leg.launch({ request, call, maxWaitMs, maxBytes: limit, usesSession: this.#session !== null, isCutShort: maxWaitMs < leftMs })
      }
      const awaited = legs.filter(leg => leg.isHurried || (leg.isFetching && (launched.has(leg) || leg.isAhead)))
      let endMs = awaited.length === 0 ? untilMs : untilMs + (isSingle ? SINGLE_GRACE_MS : GRACE_MS)
      if (legs.some(leg => leg.result !== null))
        endMs = awaited.some(leg => leg.isDue || untilMs <= startedMs) ? startedMs + DUE_MS : -Infinity
      if (legs.length === 0 || endMs - nowMs < 1) break
      await new Promise<void>(resolve => {
        const timer = clock.schedule(Math.min(INT32_MAX, endMs - nowMs), resolve)
        this.#wake = () => {
          timer.cancel()
          resolve()
        }
      })
      this.#wake = null
    }
    // A leader that hangs delays only this response, not later ones.
    for (const leg of this.#legs.values()) leg.missResponse()
  }

  /** Builds the response from the oldest results that fit. */
  #respond(isFull: boolean, request: FetchRequest, call: Call, maxBytes: number): FetchResponse {
    const { context } = call
    const ready = [...this.#legs.values()].filter(leg => leg.result !== null).sort((a, b) => a.result!.arrivedMs - b.result!.arrivedMs)
    const results = new Map<Wanted, PartitionResult>()
    const releases: (() => void)[] = []
    let total = 0
    for (const leg of ready) {
      // Keep the result for a later response if it does not fit, or if memory is short: each consumer has its own copy of the records, and
      // `maxBytes` was computed before other connections took their share of memory.
      if (context.connection!.lacksMemory || (total > 0 && total + leg.result!.bytes > maxBytes)) {
        leg.keep()
        continue
      }
      const { partitions, bytes, release } = leg.take()
      for (const [wanted, result] of partitions) results.set(wanted, result)
      releases.push(release)
      total += bytes
    }
    context.leadersBusyMs += this.leadersBusyMs
    this.leadersBusyMs = 0
    this.#ahead.responded(results)
    if (releases.length > 0) context.whenSent(() => releases.forEach(release => release()))
    const told = isFull ? this.#wanted.values() : new Set([...results.keys(), ...this.#news])
    const responses = byTopic(told, wanted => results.get(wanted) ?? wanted.state ?? unknownState(wanted))
    this.#news.clear()
    this.#readAhead(request, call, total, maxBytes)
    return { errorCode: KafkaError.NONE, sessionId: this.#session?.id ?? 0, responses }
  }

  /**
   * Fetches the records that the client will probably ask for next. Each result will have to be kept, so its maximum size is reserved in
   * the budget now.
   */
  #readAhead(request: FetchRequest, call: Call, lastBytes: number, allowedBytes: number): void {
    if (lastBytes > LEG_BYTES_MAX || this.#signal.aborted) return
    const maxBytes = Math.min(allowedBytes, LEG_BYTES_MAX, 2 * lastBytes)
    const isAble = (leg: FetchLeg): boolean => leg.isIdle && leg.to !== this.#broker.engine.incarnation && leg.reserve(maxBytes)
    for (const leg of this.#ahead.guess(isAble))
      leg.launch({ request, call, maxWaitMs: 0, maxBytes, usesSession: this.#session !== null, isCutShort: true })
  }
}

function isSame(a: Asked, b: Asked): boolean {
  return (
    a.fetchOffset === b.fetchOffset &&
    a.partitionMaxBytes === b.partitionMaxBytes &&
    a.currentLeaderEpoch === b.currentLeaderEpoch &&
    a.lastFetchedEpoch === b.lastFetchedEpoch
  )
}
