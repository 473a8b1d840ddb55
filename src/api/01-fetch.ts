// Fetch (1), v0–18.
// Returns stored batches unchanged. The batch that contains the requested offset is returned whole, and the first batch of a response is
// returned even if it exceeds the limits (KIP-74). Waits up to max_wait_ms for min_bytes; partitions with new records wake it. v7
// incremental sessions (KIP-227), v9 leader epochs (KIP-320), v12 diverging epochs, v13 topic ids. If the store does not answer, the
// partition gets KAFKA_STORAGE_ERROR, which clients retry. v0–3 get uncompressed message sets, unless the topic has
// `message.downconversion.enable=false` (KIP-283). v11 preferred read replicas (KIP-392) lead to the consumer's zone. Not done: replica
// fetches.
import { KafkaError } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import type { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { collect } from '../fetch/collect.ts'
import type { CollectOptions } from '../fetch/collect.ts'
import { CurrentEnds } from '../fetch/current-ends.ts'
import { collectMessageSets } from '../fetch/down-conversion.ts'
import { nextSessionEpoch, sessionKey } from '../fetch/fetch-sessions.ts'
import type { FetchSession } from '../fetch/fetch-sessions.ts'
import { showsControlRecords, withHiddenGap } from '../fetch/gap-records.ts'
import { PartitionFetch } from '../fetch/partition-fetch.ts'
import type { Isolation, PartitionResult } from '../fetch/partition-fetch.ts'
import { placeChoiceOf } from '../fetch/places.ts'
import type { Access } from '../security/authorizer.ts'
import { derivedClientAt } from '../security/derived-clients.ts'
import type { RequestContext } from '../server/handler.ts'
import { missingLogError } from '../topics/missing-log.ts'
import { preferReplicas } from './routing/read-replicas.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type TopicResult = FetchResponse['responses'][number]

const TIMESTAMPS_SINCE = 2
/** First version whose clients rotate the order of their partitions, so that each comes first at some time (KIP-74). */
const ROTATES_SINCE = 3
const BATCHES_SINCE = 4
/** Older clients do not know KAFKA_STORAGE_ERROR and would give up; they retry after NOT_LEADER_OR_FOLLOWER. */
const STORAGE_ERROR_SINCE = 6
/** First version with an error for the whole answer. */
const ERROR_SINCE = 7
const TOPIC_IDS_SINCE = 13
const FINAL_EPOCH = -1
const INITIAL_EPOCH = 0
/** A request that names more partitions opens its session, reads, and makes its response in separate turns of the event loop. */
const PARTITIONS_IN_ONE_TURN = 8192

export const fetch: ApiHandler<FetchRequest, FetchResponse> = {
  api: Fetch,
  versions: [0, 18],
  oneAtATime: true,

  handle(request, broker, context) {
    const opened = openSession(request, broker, context)
    if (opened.kind === 'error') return { errorCode: opened.errorCode, sessionId: 0, responses: [] }
    const { reads, session, incremental } = opened
    const quotaBytesMax = broker.quotas.fetchBytesMax(context)
    const maxBytes = Math.max(0, Math.min(request.maxBytes, broker.config['fetch.max.bytes'], context.answerBytesMax, quotaBytesMax))
    const ends = CurrentEnds.of(context.signal, broker.env.clock)
    const finish = inNextTurnIfMany(request, broker, () => {
      ends.answered()
      return respond(reads, session, incremental, broker, context)
    })
    const minBytes = Math.min(request.minBytes, quotaBytesMax)
    const maxWaitMs = Math.min(request.maxWaitMs, context.waitMsMax)
    const { clock } = broker.env
    const isolation = isolationOf(request)
    const admit = (read: PartitionFetch): PartitionFetch => {
      begin([read], isolation, broker, context)
      reads.push(read)
      return read
    }
    const watchOthers: CollectOptions['watchOthers'] = incremental
      ? added => session!.parked.watch(added === null ? null : read => added(admit(read)))
      : undefined
    const give = inNextTurnIfMany(request, broker, () => {
      begin(reads, isolation, broker, context)
      preferReplicas(reads, request.rackId, broker, context)
      const startedMs = clock.monotonic()
      const refreshed = context.signal.aborted ? null : ends.beforeFetch(reads, broker.links)
      return refreshed === null ? gather(maxWaitMs) : refreshed.then(() => gather(maxWaitMs - (clock.monotonic() - startedMs)))
    })
    const answerBytesMax = (): number => context.answerBytesMax
    const gather = (waitMs: number): FetchResponse | Promise<FetchResponse> => {
      // The connection is closing and only sends the responses that it still owes, so nothing is read for this one.
      if (context.signal.aborted) return finish()
      const options = {
        maxBytes,
        minBytes,
        maxWaitMs: waitMs,
        clock,
        storeReads: broker.storeReads,
        signal: context.signal,
        watchOthers,
        answerBytesMax,
      }
      const collected = context.apiVersion >= BATCHES_SINCE ? collect(reads, options) : collectConverted(reads, options, broker, context)
      return collected === null ? finish() : collected.then(finish)
    }
    return session === null ? give() : inSession(session, reads, give)
  },

  onError(request, errorCode, { apiVersion }) {
    if (apiVersion >= ERROR_SINCE) return { errorCode, sessionId: 0, responses: [] }
    const failed = ({ topic, topicId, partitions }: FetchRequest['topics'][number]): TopicResult => ({
      topic,
      topicId,
      partitions: partitions.map(({ partition }) => ({
        partitionIndex: partition,
        errorCode,
        highWatermark: -1,
        abortedTransactions: null,
        // Old clients cannot read null here.
        records: [],
      })),
    })
    return { responses: request.topics.map(failed) }
  },
}

type Answer = () => FetchResponse | Promise<FetchResponse>

function inNextTurnIfMany({ topics }: FetchRequest, { env }: Broker, answer: Answer): Answer {
  let count = 0
  for (const { partitions } of topics) count += partitions.length
  return count <= PARTITIONS_IN_ONE_TURN ? answer : () => new TimeSlice(env.clock).next().then(answer)
}

function isolationOf({ isolationLevel }: FetchRequest): Isolation {
  return isolationLevel === 1 ? 'readCommitted' : 'readUncommitted'
}

/** Returns the client's permissions; null without an authorizer. The object stays the same until the ACLs or the client change. */
function accessOf({ authorizer }: Broker, context: RequestContext): Access | null {
  return authorizer === null ? null : authorizer.accessOf(context.principal, context.clientHost)
}

/** Collects the records of `reads` and converts them to message sets, for the versions before record batches. */
async function collectConverted(
  reads: readonly PartitionFetch[],
  options: CollectOptions,
  broker: Broker,
  context: RequestContext,
): Promise<void> {
  const first = context.apiVersion >= ROTATES_SINCE ? 0 : Math.floor(broker.env.random() * reads.length)
  try {
    await collectMessageSets([...reads.slice(first), ...reads.slice(0, first)], {
      ...options,
      format: context.apiVersion >= TIMESTAMPS_SINCE ? 1 : 0,
      converter: broker.converter,
      conversions: broker.conversions,
      answerBytesMax: () => context.answerBytesMax,
    })
  } catch (error) {
    for (const read of reads) read.forget()
    throw error
  }
}

// ---- sessions and answers -------------------------------------------------------------------------------------------------------

type Opened =
  | { readonly kind: 'error'; readonly errorCode: number }
  | {
      readonly kind: 'open'
      /** The partitions to read, without the idle ones that the session has parked. */
      readonly reads: PartitionFetch[]
      readonly session: FetchSession | null
      readonly incremental: boolean
    }

function openSession(request: FetchRequest, broker: Broker, context: RequestContext): Opened {
  const { fetchSessions } = broker
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_SINCE
  const { sessionId, sessionEpoch } = request
  if (sessionEpoch === FINAL_EPOCH || sessionEpoch === INITIAL_EPOCH) {
    if (sessionId !== 0) fetchSessions.remove(sessionId)
    const partitions = new Map<string, PartitionFetch>()
    addPartitions(partitions, request, usesTopicIds)
    const session = sessionEpoch === INITIAL_EPOCH ? fetchSessions.create(usesTopicIds, partitions) : null
    return { kind: 'open', reads: [...partitions.values()], session, incremental: false }
  }
  const session = fetchSessions.get(sessionId)
  if (session === null) return { kind: 'error', errorCode: KafkaError.FETCH_SESSION_ID_NOT_FOUND }
  if (session.usesTopicIds !== usesTopicIds) return { kind: 'error', errorCode: KafkaError.FETCH_SESSION_TOPIC_ID_ERROR }
  // A session serves one fetch at a time. A client that uses it on a second connection has lost the first one, and opens a new session.
  if (sessionEpoch !== session.epoch || session.busy) return { kind: 'error', errorCode: KafkaError.INVALID_FETCH_SESSION_EPOCH }
  session.epoch = nextSessionEpoch(session.epoch)
  let isOther = false
  if (request.forgottenTopicsData.length > 0) session.parked.wakeAll()
  for (const topic of request.forgottenTopicsData) {
    for (const partition of topic.partitions) {
      if (session.partitions.delete(sessionKey(usesTopicIds ? topic.topicId : topic.topic, partition))) isOther = true
    }
  }
  if (addPartitions(session.partitions, request, usesTopicIds, session.parked.wake)) isOther = true
  // The session has outgrown the cache. The client starts over, without a session if there is no space for one.
  if (isOther && !fetchSessions.resized(session)) return { kind: 'error', errorCode: KafkaError.FETCH_SESSION_ID_NOT_FOUND }
  if (session.partitions.size > 0) {
    return { kind: 'open', reads: session.parked.begin(isolationOf(request), accessOf(broker, context)), session, incremental: true }
  }
  // Forgetting the last partition ends the session.
  fetchSessions.remove(session.id)
  return { kind: 'open', reads: [], session: null, incremental: false }
}

/** Adds the request's partitions to `partitions`, or updates those that it has. Returns whether any was new. */
function addPartitions(
  partitions: Map<string, PartitionFetch>,
  request: FetchRequest,
  usesTopicIds: boolean,
  named?: (read: PartitionFetch) => void,
): boolean {
  const before = partitions.size
  for (const topic of request.topics) {
    for (const asked of topic.partitions) {
      const key = sessionKey(usesTopicIds ? topic.topicId : topic.topic, asked.partition)
      let read = partitions.get(key)
      if (read === undefined) partitions.set(key, (read = new PartitionFetch(key, topic.topicId, topic.topic, asked)))
      else read.ask(asked)
      named?.(read)
    }
  }
  return partitions.size > before
}

/** Looks up the current log of each partition, and whether the client may read it. */
function begin(reads: readonly PartitionFetch[], isolation: Isolation, broker: Broker, context: RequestContext): void {
  const { topics } = broker
  const byId = context.apiVersion >= TOPIC_IDS_SINCE
  let name: string | null = null
  let topic: ReturnType<typeof topics.byId> = null
  const access = accessOf(broker, context)
  let isAllowed = true
  const wantsPlaces = context.placesZone !== null && context.apiVersion >= BATCHES_SINCE
  // The query of a derived topic fetches permanently, so its fetches must not keep tables polled as those of consumers do.
  const isPassive = derivedClientAt(context.clientHost) !== null
  for (const read of reads) {
    read.wantsPlaces = wantsPlaces
    read.isPassive = isPassive
    // Partitions of a topic usually come together.
    const wanted = byId ? read.topicId : read.topic
    if (wanted !== name) {
      name = wanted
      topic = byId ? topics.byId(read.topicId) : topics.byName(wanted)
      isAllowed = access === null || (byId && topic === null) || access.can('READ', 'TOPIC', topic?.name ?? wanted)
      if (!isAllowed) broker.audit.denied({ api: Fetch.name, operation: 'READ', type: 'TOPIC', name: topic?.name ?? wanted }, context)
    }
    if (!isAllowed) {
      read.begin(null, KafkaError.TOPIC_AUTHORIZATION_FAILED, isolation)
      continue
    }
    if (context.apiVersion < BATCHES_SINCE && topic?.configs['message.downconversion.enable']?.trim().toLowerCase() === 'false') {
      read.begin(null, KafkaError.UNSUPPORTED_VERSION, isolation)
      continue
    }
    const log = topic === null ? null : topics.partition(topic.id, read.partition)
    read.begin(log, topic === null && byId ? KafkaError.UNKNOWN_TOPIC_ID : missingLogError(topic, read.partition), isolation)
  }
}

/** Marks the session as busy while `give` runs, so that no other fetch uses its partitions. If `give` fails, `reads` drop their records. */
function inSession(session: FetchSession, reads: readonly PartitionFetch[], give: Answer): FetchResponse | Promise<FetchResponse> {
  const failed = (error: unknown): never => {
    session.parked.wakeAll()
    for (const read of reads) read.forget()
    throw error
  }
  session.busy = true
  try {
    const answer = give()
    if (!(answer instanceof Promise)) {
      session.busy = false
      return answer
    }
    return answer.catch(failed).finally(() => {
      session.busy = false
    })
  } catch (error) {
    session.busy = false
    return failed(error)
  }
}

function respond(
  reads: readonly PartitionFetch[],
  session: FetchSession | null,
  incremental: boolean,
  broker: Broker,
  context: RequestContext,
): FetchResponse {
  const { metrics } = broker
  const { placesZone } = context
  if (placesZone !== null) for (const read of reads) if (read.places !== null) placeChoiceOf(broker).note(placesZone, read.places)
  const responses: TopicResult[] = []
  let last: TopicResult | null = null
  const held: BatchMemory[] = []
  const hidesGaps = showsControlRecords(context)
  for (const read of reads) {
    const { bytes, source, chunks, places, fetchOffset } = read
    const result = read.take(incremental, held)
    if (result === null) continue
    if (places !== null) result.records = placeChoiceOf(broker).records(placesZone!, { places, chunks, fetchOffset, bytes })
    else if (hidesGaps) result.records = withHiddenGap(chunks)
    if (result.errorCode === KafkaError.KAFKA_STORAGE_ERROR && context.apiVersion < STORAGE_ERROR_SINCE) {
      result.errorCode = KafkaError.NOT_LEADER_OR_FOLLOWER
    }
    const { topic, topicId } = read
    if (last === null || last.topic !== topic || last.topicId !== topicId) {
      last = { topic, topicId, partitions: [] }
      responses.push(last)
    }
    ;(last.partitions as PartitionResult[]).push(result)
    if (bytes === 0) continue
    // A partition that had data goes to the end, so that a busy one does not starve the others of a limited answer.
    if (session?.partitions.delete(read.key) === true) session.partitions.set(read.key, read)
    session?.parked.served(read)
    const name = topic === '' ? (broker.topics.byId(topicId)?.name ?? '') : topic
    broker.topics.fetched(name, read.partition, bytes)
    // The response only tells a broker in another zone where these rows are in the table. That broker decodes them, knows their size, and
    // counts them.
    if (places?.kind === 'table') continue
    metrics.fetched(name, bytes)
    metrics.read(source, bytes)
  }
  if (incremental) session!.parked.end(reads)
  if (held.length > 0) context.whenSent(() => releaseAll(held))
  return { errorCode: 0, sessionId: session?.id ?? 0, responses }
}
