/**
 * Forwards ShareFetch and ShareAcknowledge. The front keeps the client's session, and one at each leader, called a *leg* (`share-leg.ts`).
 * Records are locked when they are read, so results should not wait: when one leader has records, the others are *hurried* (told to stop
 * waiting), and all are returned.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ShareFetchRequest } from '../../protocol/messages/78-share-fetch.ts'
import type { ShareAcknowledgeRequest } from '../../protocol/messages/79-share-acknowledge.ts'
import type { Incarnation, TopicId } from '../../storage/types.ts'
import { isValidShareFetch } from '../api/78-share-fetch.ts'
import type { Broker } from '../api/common/services.ts'
import { NO_LEADER, byTopic, memberOf, namedPlaces } from '../api/common/share-requests.ts'
import type { NamedPlace } from '../api/common/share-requests.ts'
import { nextSessionEpoch } from '../fetch/fetch-sessions.ts'
import { placeKey } from '../share/records.ts'
import { CLOSE_EPOCH, OPEN_EPOCH } from '../share/sessions.ts'
import type { Place } from '../share/sessions.ts'
import type { ForwardingBudget, Lease } from './budget.ts'
import type { Client } from './client.ts'
import { LEADER_AWAY, beforeRepeat, bundleOfPartition, leaderOf } from './leader-lookup.ts'
import { ShareLeg } from './share-leg.ts'
import type { Share, ShareResponse } from './share-leg.ts'
import type { Call } from './stream.ts'

type PartitionResult = ShareResponse['responses'][number]['partitions'][number]

const ACCOUNT = 'share sessions'
const RECORD_LIMIT = 1
/** Estimated memory of a session, and of one of its partitions. */
const SESSION_BYTES = 4096
const PLACE_BYTES = 300
/**
 * `PATIENCE_MS`: how long records wait for leaders that were asked not to wait. `GRACE_MS`: how long a response waits for a late leader.
 */
const PATIENCE_MS = 500
const GRACE_MS = 1000
/** If a strict record limit is smaller than the number of leaders, the leaders take turns of this length. */
const TURN_MS = 50
/** After these errors the front opens a new session at that leader. */
const SESSION_LOST: ReadonlySet<number> = new Set([KafkaError.SHARE_SESSION_NOT_FOUND, KafkaError.INVALID_SHARE_SESSION_EPOCH])

/** By client, and by member and group. */
const sessions = new WeakMap<Client, Map<string, Session>>()

export async function forwardShareFetch(request: ShareFetchRequest, call: Call, client: Client): Promise<unknown> {
  if (isDenied(request, call)) return await call.handler.handle(request, call.broker, call.context)
  const session = isValidShareFetch(request) ? sessionOf(request, call, client, true) : KafkaError.INVALID_REQUEST
  if (typeof session === 'number') return call.handler.onError!(request, session, call.context, call.broker)
  return await session.fetch(request, call)
}

export async function forwardShareAcknowledge(request: ShareAcknowledgeRequest, call: Call, client: Client): Promise<unknown> {
  if (isDenied(request, call)) return await call.handler.handle(request, call.broker, call.context)
  const session = sessionOf(request, call, client, false)
  if (typeof session === 'number') return call.handler.onError!(request, session, call.context, call.broker)
  return await session.acknowledge(request, call)
}

/** A client that may not read the group gets no session. The handler refuses it, and writes the audit log. */
function isDenied({ groupId }: ShareAcknowledgeRequest, { broker, context }: Call): boolean {
  return groupId !== null && broker.authorizer?.accessOf(context.principal, context.clientHost).can('READ', 'GROUP', groupId) === false
}

/** Returns the session that the request opens or continues, or an error code. */
function sessionOf(request: ShareAcknowledgeRequest, { broker }: Call, client: Client, mayOpen: boolean): Session | number {
  const member = memberOf(request)
  if (member === null) return KafkaError.INVALID_REQUEST
  if (client.signal.aborted) return KafkaError.SHARE_SESSION_NOT_FOUND
  if (!sessions.has(client)) {
    sessions.set(client, new Map())
    client.signal.addEventListener('abort', () => sessions.get(client)!.forEach(session => session.close()))
  }
  const all = sessions.get(client)!
  const key = `${member.memberId.length} ${member.memberId}${member.groupId}`
  const epoch = request.shareSessionEpoch
  if (epoch === OPEN_EPOCH) {
    if (!mayOpen) return KafkaError.INVALID_SHARE_SESSION_EPOCH
    // The sessions at the leaders go on, because a member that opens a new session keeps its locks.
    return all.getOrInsertComputed(key, () => new Session(broker, client.budget, 2 * key.length, () => all.delete(key))).restart()
  }
  const session = all.get(key)
  if (session === undefined) return KafkaError.SHARE_SESSION_NOT_FOUND
  if (epoch !== session.epoch && epoch !== CLOSE_EPOCH) return KafkaError.INVALID_SHARE_SESSION_EPOCH
  session.epoch = nextSessionEpoch(session.epoch)
  return session
}

class Session {
  epoch = 1
  readonly #broker: Broker
  readonly #budget: ForwardingBudget
  readonly #keyBytes: number
  readonly #closed: () => void
  readonly #places = new Map<string, Place>()
  readonly #legs = new Map<Incarnation, ShareLeg>()
  /** Records that came after their request was answered. At most one result of each leader. */
  readonly #late: { readonly response: ShareResponse; readonly release: () => void; readonly lease: Lease }[] = []
  #lease: Lease | null = null
  #bytes = 0
  #lockMs = 0
  #turn = 0
  #isClosed = false

  constructor(broker: Broker, budget: ForwardingBudget, keyBytes: number, closed: () => void) {
    this.#broker = broker
    this.#budget = budget
    this.#keyBytes = keyBytes
    this.#closed = closed
  }

  restart(): this {
    this.epoch = 1
    this.#places.clear()
    return this
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const leg of this.#legs.values()) leg.reset()
    for (const { lease } of this.#late.splice(0)) lease.release(ACCOUNT)
    this.#lease?.release(ACCOUNT)
    this.#closed()
  }

  async fetch(request: ShareFetchRequest, call: Call): Promise<unknown> {
    const { clock } = this.#broker.env
    const named = namedPlaces(request, this.#broker)
    for (const [key, { topicId, partition }] of named) this.#places.set(key, { topicId, partition })
    for (const { topicId, partitions } of request.forgottenTopicsData)
      for (const partition of partitions) this.#places.delete(placeKey(topicId, partition))
    const answer = new Answer(named)
    if (!this.#charge()) answer.errorCode = KafkaError.SHARE_SESSION_LIMIT_REACHED
    const wantsRecords = request.shareSessionEpoch !== CLOSE_EPOCH && request.maxRecords > 0 && request.maxBytes > 0
    const untilMs = clock.monotonic() + (wantsRecords ? Math.min(request.maxWaitMs, call.context.waitMsMax) : 0)
    for (let round = 0; answer.errorCode === KafkaError.NONE && !this.#isClosed; round++) {
      if (wantsRecords) this.#addLate(answer)
      // A leader that is always hurried before its first read would starve. So in the first round no leader waits or is hurried at once.
      const isProbe = (round === 0 && request.minBytes <= 1) || answer.hasRecords
      await this.#round(request, round === 0 ? named : new Map(), call, answer, isProbe ? 0 : Math.max(0, untilMs - clock.monotonic()))
      if (answer.hasRecords || untilMs - clock.monotonic() < 1 || this.#places.size === 0) break
      if (answer.isRefused) await beforeRepeat(this.#broker, round + 1)
      else if (round > 0) await clock.sleep(Math.min(TURN_MS, untilMs - clock.monotonic()))
      answer.isRefused = false
    }
    if (answer.isRefused) void this.#broker.leaders.refresh()
    call.context.whenSent(() => answer.releases.forEach(release => release()))
    return this.#respond(request, call, answer)
  }

  async acknowledge(request: ShareAcknowledgeRequest, call: Call): Promise<unknown> {
    const named = namedPlaces(request, this.#broker)
    const answer = new Answer(named)
    const isClosing = request.shareSessionEpoch === CLOSE_EPOCH
    const shares = this.#shares(new Map(), named, answer, leg => isClosing && leg.isOpen)
    await Promise.all(
      Array.from(shares, async ([leg, { acknowledged }]) => {
        if (leg.isOpen) answer.add(await leg.acknowledge(request, acknowledged.values(), call), acknowledged, 'errorCode')
      }),
    )
    return this.#respond(request, call, answer, true)
  }

  #respond(request: ShareAcknowledgeRequest, { handler, context }: Call, answer: Answer, isAcknowledge = false): unknown {
    this.#lockMs = answer.lockMs || this.#lockMs || this.#broker.shareLeader.limitsOf(request.groupId!).lockMs
    if (request.shareSessionEpoch === CLOSE_EPOCH || answer.errorCode !== KafkaError.NONE) this.close()
    if (answer.errorCode !== KafkaError.NONE) return handler.onError!(request, answer.errorCode, context, this.#broker)
    const responses = byTopic(answer.results.values(), ({ result }) =>
      isAcknowledge ? { ...result, errorCode: result.acknowledgeErrorCode } : result,
    )
    return { acquisitionLockTimeoutMs: this.#lockMs, responses, nodeEndpoints: [] }
  }

  /** Asks each leader once. */
  async #round(
    request: ShareFetchRequest,
    named: ReadonlyMap<string, NamedPlace>,
    call: Call,
    answer: Answer,
    waitMs: number,
  ): Promise<void> {
    const { clock } = this.#broker.env
    const isClosing = request.shareSessionEpoch === CLOSE_EPOCH
    const shares = this.#shares(this.#places, named, answer, leg => leg.isOpen && (isClosing || leg.hasPlaces))
    // With no leader to ask, ask this broker, so that its handler checks access to the group.
    if (shares.size === 0) shares.set(this.#legOf(this.#broker.engine.incarnation), { places: new Map(), acknowledged: new Map() })
    for (const [leg, { acknowledged }] of shares) {
      if (leg.isFetching) answer.add(null, acknowledged, 'acknowledgeErrorCode')
      if (leg.isFetching || (!leg.isOpen && (isClosing || request.isRenewAck))) shares.delete(leg)
    }
    const readers = [...shares].filter(([, { places }]) => places.size > 0).map(([leg]) => leg)
    const takesTurns = request.shareAcquireMode === RECORD_LIMIT && request.maxRecords < readers.length
    const turn = this.#turn++
    const hasRecords = Promise.withResolvers<void>()
    const onlyAcknowledges = answer.hasRecords
    let isOver = false
    const ask = async (leg: ShareLeg, share: Share): Promise<void> => {
      const index = readers.includes(leg) ? (readers.indexOf(leg) + turn) % readers.length : -1
      const part = (whole: number): number => (index < 0 ? 0 : Math.floor((whole + readers.length - 1 - index) / readers.length))
      const maxRecords = request.shareAcquireMode === RECORD_LIMIT ? part(request.maxRecords) : request.maxRecords
      const maxBytes = maxRecords > 0 && !onlyAcknowledges ? part(Math.min(request.maxBytes, call.context.answerBytesMax)) : 0
      const maxWaitMs = maxBytes > 0 ? Math.floor(Math.min(waitMs, takesTurns ? TURN_MS : Infinity)) : 0
      const own = { ...request, maxRecords, maxBytes, maxWaitMs }
      let release = (): void => undefined
      const response = await leg.fetch(own, share, call, held => (release = held))
      if (isOver) return this.#keepLate(leg, response, release)
      answer.releases.push(release)
      answer.add(response, share.acknowledged, 'acknowledgeErrorCode')
      if (answer.hasRecords) hasRecords.resolve()
    }
    const asked = Array.from(shares, ([leg, share]) => ({ share, done: ask(leg, share) }))
    const all = Promise.all(asked.map(({ done }) => done))
    const over = new AbortController()
    const sleep = (ms: number): Promise<void> => clock.sleep(ms, over.signal)
    try {
      const hurrying = hasRecords.promise.then(() => (waitMs > 0 ? undefined : sleep(PATIENCE_MS)))
      await Promise.race([all, hurrying, ...(shares.size > 1 ? [sleep(waitMs + GRACE_MS)] : [])])
      for (const leg of shares.keys()) leg.hurry()
      await Promise.all(asked.filter(({ share }) => share.acknowledged.size > 0).map(({ done }) => done))
      await Promise.race([all, sleep(GRACE_MS)])
    } finally {
      isOver = true
      over.abort()
    }
  }

  #keepLate(leg: ShareLeg, response: ShareResponse | null, release: () => void): void {
    if (response === null || !hasAcquired(response) || this.#isClosed) return
    const chunks = response.responses.flatMap(({ partitions }) => partitions.flatMap(({ records }) => records ?? []))
    const lease = this.#budget.take(
      new Set([ACCOUNT]),
      chunks.reduce((sum, { length }) => sum + length, 0),
    )
    // If the budget has no space, end the session at the leader, which releases the records.
    if (lease === null) leg.reset()
    else this.#late.push({ response, release, lease })
  }

  #addLate(answer: Answer): void {
    for (const { response, release, lease } of this.#late.splice(0)) {
      answer.add(response, new Map(), 'acknowledgeErrorCode')
      answer.releases.push(release)
      lease.release(ACCOUNT)
    }
  }

  /** Divides partitions and acknowledgements among the leaders. `isAsked`: legs that get a request in any case. */
  #shares(
    places: ReadonlyMap<string, Place>,
    named: ReadonlyMap<string, NamedPlace>,
    answer: Answer,
    isAsked: (leg: ShareLeg) => boolean,
  ): Map<ShareLeg, Share> {
    const shares = new Map<ShareLeg, Share>()
    const shareOf = (leg: ShareLeg): Share => {
      return shares.getOrInsertComputed(leg, () => ({ places: new Map(), acknowledged: new Map() }))
    }
    const legOf = ({ topicId, partition }: Place): ShareLeg =>
      this.#legOf(leaderOf(this.#broker, bundleOfPartition(this.#broker, undefined, topicId, partition)))
    for (const leg of this.#legs.values()) if (isAsked(leg)) shareOf(leg)
    for (const [key, place] of places) shareOf(legOf(place)).places.set(key, place)
    for (const [key, place] of named) {
      if (place.batches.length === 0 || place.errorCode !== KafkaError.NONE) continue
      const leg = legOf(place)
      // If the leg is not open, the record locks have ended with its session or with a move of the topic, so the acknowledgement fails.
      if (leg.isOpen) shareOf(leg).acknowledged.set(key, place)
      else answer.results.get(key)!.result.acknowledgeErrorCode = KafkaError.INVALID_RECORD_STATE
    }
    return shares
  }

  #legOf(to: Incarnation): ShareLeg {
    return this.#legs.getOrInsertComputed(to, () => new ShareLeg(this.#broker, to))
  }

  /** Returns whether the budget has space for the session. */
  #charge(): boolean {
    const bytes = SESSION_BYTES + this.#keyBytes + PLACE_BYTES * this.#places.size
    if (bytes <= this.#bytes) return true
    this.#bytes = bytes
    this.#lease?.release(ACCOUNT)
    this.#lease = this.#budget.covers(bytes) ? this.#budget.take(new Set([ACCOUNT]), bytes) : null
    return this.#lease !== null
  }
}

/** The response in progress. */
class Answer {
  /** By topic id and partition (`placeKey`). */
  readonly results = new Map<string, Place & { readonly result: PartitionResult }>()
  readonly releases: (() => void)[] = []
  errorCode: number = KafkaError.NONE
  lockMs = 0
  hasRecords = false
  /** Whether a leader was away. */
  isRefused = false

  constructor(named: ReadonlyMap<string, NamedPlace>) {
    for (const place of named.values()) this.#resultOf(place.topicId, place.partition).acknowledgeErrorCode = place.errorCode
  }

  /** Adds the response of a leader, if there is one. `outcome` is its field with the outcome of acknowledgements. */
  add(response: ShareResponse | null, acknowledged: ReadonlyMap<string, NamedPlace>, outcome: 'errorCode' | 'acknowledgeErrorCode'): void {
    const errorCode = response?.errorCode ?? KafkaError.NONE
    if (response === null || SESSION_LOST.has(errorCode)) {
      this.isRefused = true
      const lost = response === null ? KafkaError.NOT_LEADER_OR_FOLLOWER : KafkaError.INVALID_RECORD_STATE
      for (const key of acknowledged.keys()) this.results.get(key)!.result.acknowledgeErrorCode = lost
      return
    }
    this.errorCode ||= errorCode
    this.lockMs = response.acquisitionLockTimeoutMs || this.lockMs
    this.hasRecords ||= hasAcquired(response)
    for (const { topicId, partitions } of response.responses) {
      for (const partition of partitions) {
        const result = this.#resultOf(topicId, partition.partitionIndex)
        if (acknowledged.has(placeKey(topicId, partition.partitionIndex)))
          result.acknowledgeErrorCode = partition[outcome] ?? KafkaError.NONE
        if (outcome === 'errorCode') continue
        if (LEADER_AWAY.has(partition.errorCode!)) this.isRefused = true
        else if (result.acquiredRecords.length === 0)
          Object.assign(result, { errorCode: partition.errorCode, records: partition.records, acquiredRecords: partition.acquiredRecords })
      }
    }
  }

  #resultOf(topicId: TopicId, partition: number): PartitionResult {
    const key = placeKey(topicId, partition)
    const result = { partitionIndex: partition, currentLeader: NO_LEADER, records: [], acquiredRecords: [] }
    return this.results.getOrInsert(key, { topicId, partition, result }).result
  }
}

function hasAcquired({ responses }: ShareResponse): boolean {
  return responses.some(({ partitions }) => partitions.some(({ acquiredRecords }) => acquiredRecords?.length > 0))
}
