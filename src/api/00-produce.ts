// Produce (0), v0–13.
// One record batch per partition, appended and answered when it is durable (acks 1 and -1 are the same: the object store replicates).
// acks=0 sends nothing; an error closes the connection, as in Kafka. The message sets of v0–2 are converted to one batch each
// (KIP-31, KIP-32). v13 names topics by id. All records of a batch are checked, also in compressed batches, so that nothing is acknowledged
// that consumers or the table could not read. For the first batch of a transaction in a partition, the transaction coordinator is asked
// (KIP-890). From v12 on, it adds the partition to the transaction; for older versions, the batch is refused if the client has not added
// the partition. Refusals name the present leader (KIP-951). With `bayou.value.validate`, a batch waits for the check of its values.
// The batches for a mirror are passed on to its source (ADR 62).
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import type { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts'
import {
  BATCH_HEADER_SIZE,
  CODEC_NONE,
  CODEC_ZSTD,
  attributes,
  baseSequence,
  codecOf,
  isTransactional,
  producerEpoch,
  producerId,
} from '../../protocol/records/batch.ts'
import { DECOMPRESSED_BYTES_MAX_DEFAULT } from '../../protocol/records/compression.ts'
import { isMessageSet, upConvert } from '../../protocol/records/message-set.ts'
import type { UpConverted } from '../../protocol/records/message-set.ts'
import { ZERO_UUID } from '../../protocol/schema/field.ts'
import { bundleOf } from '../../storage/journal/cluster-state.ts'
import type { TopicRecord } from '../../storage/journal/entries.ts'
import { obstacleTo } from '../../storage/journal/obstacles.ts'
import { refusal } from '../../storage/partition/append-rules.ts'
import type { AppendOptions, AppendOutcome, DurableOutcome, PartitionLog } from '../../storage/partition/types.ts'
import type { ValidationRules } from '../../storage/schemas/validation/value-validation.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { assertNever } from '../../storage/types.ts'
import { quirks } from '../server/client-quirks.ts'
import { isInternalTopic } from '../topics/topic-names.ts'
import { codeOf } from '../topics/topic-outcome.ts'
import type { Forwarded } from '../link/copy/forwarder.ts'
import { derivedClientAt } from '../security/derived-clients.ts'
import type { RequestContext } from '../server/handler.ts'
import { askCoordinator, mustAsk } from '../transactions/remote-admission.ts'
import type { Admissions, FirstBatches } from '../transactions/remote-admission.ts'
import type { Producer } from '../transactions/transaction.ts'
import { missingLogError } from './routing/partition-leaders.ts'
import { followsRefusal, mayOvertake, noteRefusal, refuseLaterRequests } from './common/produce-order.ts'
import { compareWithStored, withoutProducer } from './common/reused-sequence.ts'
import type { ApiHandler, Broker } from './common/services.ts'

type TopicResult = ProduceResponse['responses'][number]
type PartitionResult = TopicResult['partitionResponses'][number]

const BATCHES_SINCE = 3
/** Older clients do not know KAFKA_STORAGE_ERROR and would give up; they retry after NOT_LEADER_OR_FOLLOWER. */
const STORAGE_ERROR_SINCE = 4
/** First version whose clients understand zstd (KIP-110). */
const ZSTD_SINCE = 7
const TOPIC_IDS_SINCE = 13
/** First versions of KIP-890: clients that can be told to abort, and clients that leave it to the broker to add partitions. */
const ABORTABLE_SINCE = 11
const ADDS_SINCE = 12
/** How long batches are checked and appended before other connections get a turn, milliseconds. */
const SLICE_MS = 5
/** Compressed batches that expand to at most this size are checked at once, even if this turn's time for decompression is used up. */
const SMALL_RECORD_BYTES_MAX = 32 * 1024
/** Message sets up to this size, with their decompressed content, are converted on the event loop; larger ones in a thread. */
const CONVERTED_PER_TURN_MAX = 128 * 1024
const SMALL_SET_BYTES_MAX = 4096
/** After this wait for the promotion of a mirror, the producer is told to try again. */
const PROMOTION_WAIT_MS = 10_000

export const produce: ApiHandler<ProduceRequest, ProduceResponse> = {
  api: Produce,
  versions: [0, 13],

  handle(request, broker, context) {
    if (request.acks !== 0 && request.acks !== 1 && request.acks !== -1) {
      return allFailed(request, KafkaError.INVALID_REQUIRED_ACKS, context, 'acks must be 0, 1 or -1')
    }
    if (request.topicData.length === 0 && quirks.sendsEmptyProduce(context)) return refuseEmpty(request, context)
    // Transactional batches need a transactional id.
    if (request.transactionalId === null && hasTransactionalBatch(request)) {
      return allFailed(request, KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, context, null)
    }
    // With this error, a front of 0.5.0 also ends the connection of its client in the end.
    if (followsRefusal(context)) return allFailed(request, KafkaError.NOT_LEADER_OR_FOLLOWER, context, null)
    const call = { request, broker, context }
    const timeoutMs = Math.max(request.timeoutMs, 0)
    return broker.engine.appends.isOpen ? appendAll(call, timeoutMs) : waitForRoom(call, timeoutMs)
  },

  onError(request, errorCode, context) {
    return allFailed(request, errorCode, context, null)
  },
}

/**
 * Refuses a request without topics. kafkajs sends one if it has confused two nodes, and reports success unless a partition has an error.
 * NOT_LEADER_OR_FOLLOWER makes it refresh its metadata and repeat the call.
 */
function refuseEmpty(request: ProduceRequest, context: RequestContext): ProduceResponse | null {
  const topicData = [{ name: '', topicId: ZERO_UUID, partitionData: [{ index: 0, records: null }] }]
  return allFailed({ ...request, topicData }, KafkaError.NOT_LEADER_OR_FOLLOWER, context, null)
}

/**
 * Overload slows producers down (P8): the request waits until the lane has space for its batches, at most for its own timeout. A request
 * that expects a response is refused if other requests have held it up for half of its timeout. Under a lasting overload, every request
 * would otherwise time out during its write.
 */
function waitForRoom(call: Call, timeoutMs: number): Promise<ProduceResponse | null> {
  const { request, context } = call
  const { engine, env } = call.broker
  const startedMs = env.clock.monotonic()
  const { promise, resolve, reject } = Promise.withResolvers<ProduceResponse | null>()
  engine.appends.wait(timeoutMs, context.signal, hasRoom => {
    if (!hasRoom || followsRefusal(context) || (request.acks !== 0 && engine.appends.queuedMs(startedMs) > timeoutMs / 2)) {
      refuseLaterRequests(request, context)
      for (const { partitionData } of request.topicData)
        for (const { records } of partitionData) engine.refusedBatches.refused(records?.[0])
      return resolve(allFailed(request, KafkaError.REQUEST_TIMED_OUT, context, 'the broker waits for its object store'))
    }
    context.whenNotHeld(() => {
      try {
        resolve(appendAll(call, Math.max(0, timeoutMs - (env.clock.monotonic() - startedMs))))
      } catch (error) {
        reject(error)
      }
    })
  })
  return promise
}

/** What the functions below share. */
interface Call {
  readonly request: ProduceRequest
  readonly broker: Broker
  readonly context: RequestContext
  /** The transaction coordinator's answer, if the request had to wait for it. */
  readonly admissions?: Admissions
}

/** The batch of one partition on its way into the log. */
interface Part {
  /** Null if the topic does not exist. */
  readonly topic: TopicRecord | null
  readonly log: PartitionLog | null
  records: readonly Uint8Array[] | null
  /** Whether the broker built `records`, so that they do not lie in the request's buffer. */
  isConverted: boolean
  /** Whether its values have passed the validation of the topic. */
  isValidated: boolean
  /** Its entry in the response. */
  readonly result: PartitionResult
  /** Offset of the last record of the batch once it is appended, otherwise -1. */
  lastOffset: number
  /**
   * The batch, if it has the sequence numbers of a stored one but may have other records: kafkajs reuses the numbers after a request that
   * got no response (`reused-sequence.ts`).
   */
  doubtful: Uint8Array | null
  /** Set if the batch was forwarded to a mirror's source. Resolves to the source's throttle time once `result` has its answer. */
  forwarded: Promise<number> | null
}

/** Appends all batches, and answers when they are durable, or after `timeoutMs`. */
function appendAll(call: Call, timeoutMs: number): ProduceResponse | null | Promise<ProduceResponse | null> {
  const { request, broker, context } = call
  const first = call.admissions === undefined ? firstBatches(call) : null
  if (first !== null && mustAsk(broker, first)) return appendWhenAdmitted(first, call, timeoutMs)
  if (first?.adds === true) addTogether(first, broker)
  const parts: Part[] = []
  const response: ProduceResponse = { responses: request.topicData.map(topic => resultsOf(topic, parts, broker, context)) }
  const timeSlice = new TimeSlice(broker.env.clock, SLICE_MS)
  for (let i = 0; i < parts.length; i++) {
    if (!timeSlice.isOver && appendWithinTurn(parts[i]!, call, broker.decompression.isSpent)) continue
    return appendRest(parts.slice(i), timeSlice, call, timeoutMs).then(() => answer(response, parts, call, timeoutMs))
  }
  return answer(response, parts, call, timeoutMs)
}

/** Waits for the coordinator's answer. Meanwhile the later requests of the connection wait, since their batches follow these. */
async function appendWhenAdmitted(first: FirstBatches, call: Call, timeoutMs: number): Promise<ProduceResponse | null> {
  const { broker, context } = call
  const untilMs = broker.env.clock.monotonic() + timeoutMs
  const release = context.holdLater()
  let response: ReturnType<typeof appendAll>
  try {
    const admissions = await askCoordinator(broker, first, timeoutMs, context.signal)
    response = appendAll({ ...call, admissions }, Math.max(0, untilMs - broker.env.clock.monotonic()))
  } finally {
    release()
  }
  return response
}

/** Returns the results of a topic, still without outcomes, and adds a part for each to `parts`. */
function resultsOf(topic: Topic, parts: Part[], broker: Broker, context: RequestContext): TopicResult {
  const found = topicOf(topic, broker, context)
  return {
    name: topic.name,
    topicId: topic.topicId,
    partitionResponses: topic.partitionData.map(({ index, records }) => {
      const result: PartitionResult = { index, baseOffset: -1 }
      const led = found === null ? null : broker.topics.partition(found.id, index)
      // A front pipelines requests within one leader epoch. If the partition has left this broker and returned since the front routed this
      // request, an earlier request may have been refused, so this one is refused too.
      const log = led !== null && led.leaderEpoch > context.routedAtVersion ? null : led
      parts.push({
        topic: found,
        log,
        records,
        isConverted: false,
        isValidated: false,
        result,
        lastOffset: -1,
        doubtful: null,
        forwarded: null,
      })
      return result
    }),
  }
}

/**
 * Appends or refuses one batch. Returns false if checking it would take too long for this turn of the event loop, or if it needs a
 * validation or a wait. A few kilobytes can expand to megabytes, so all requests of a turn share the time for decompression; `isSpent` says
 * that none is left.
 */
function appendWithinTurn(part: Part, call: Call, isSpent = false): boolean {
  const { decompression } = call.broker
  const batch = admittedBatch(part, call)
  if (batch === null) return true
  if (needsConversion(batch, call)) {
    const converted = decompression.spend(() => upConvert(batch, isSpent ? SMALL_SET_BYTES_MAX : CONVERTED_PER_TURN_MAX))
    if (converted.kind === 'expands-too-far') return false
    return !takeConverted(part, converted) || appendWithinTurn(part, call)
  }
  if (!part.isValidated && part.log!.config?.validation !== undefined) return false
  if (takesCopies(part)) return forward(part, batch, call, true)
  const options = appendOptions(part, call)
  const outcome =
    codecOf(attributesOf(batch)) === CODEC_NONE
      ? part.log!.appendWithinTurn(batch, options)
      : decompression.spend(() => part.log!.appendWithinTurn(batch, options, isSpent ? SMALL_RECORD_BYTES_MAX : undefined))
  if (outcome === null) return false
  settle(part, batch, outcome, call)
  return true
}

function takesCopies({ log }: Part): boolean {
  return log!.config?.isMirror === true
}

/** Forwards a batch for a mirror to its source, or refuses it. Returns false if `mayWait` is set and the topic is being promoted. */
function forward(part: Part, batch: Uint8Array, { request, broker, context }: Call, mayWait: boolean): boolean {
  const { topic, result } = part
  // With acks=0 a refused batch is lost, so it may wait without a limit.
  const waitMsMax = request.acks === 0 ? Infinity : request.timeoutMs / 2
  const produced = { topicId: topic!.id, partition: result.index, batch, connectionId: context.connectionId, waitMsMax }
  const answered = broker.links.forward(produced, mayWait)
  if (answered === null) return false
  const take = ({ throttleTimeMs = 0, ...fields }: Forwarded): number => {
    Object.assign(result, fields)
    return throttleTimeMs
  }
  if (answered instanceof Promise) part.forwarded = answered.then(take)
  else take(answered)
  part.records = null
  return true
}

function needsConversion(records: Uint8Array, { context }: Call): boolean {
  return context.apiVersion < BATCHES_SINCE && isMessageSet(records)
}

/** Replaces the message set of a part by its batch. Returns false if the set was refused; the result then has the error. */
function takeConverted(part: Part, converted: UpConverted): boolean {
  if (converted.kind === 'ok') part.records = [converted.bytes]
  else fail(part.result, errorOf(refusal(converted)), converted.reason)
  part.isConverted = converted.kind === 'ok'
  return part.isConverted
}

/**
 * Appends what did not fit into the turn. Meanwhile the later requests of the connection wait, because batches are appended in the order in
 * which they were sent.
 */
async function appendRest(parts: readonly Part[], timeSlice: TimeSlice, call: Call, timeoutMs: number): Promise<void> {
  const { engine, env } = call.broker
  const untilMs = env.clock.monotonic() + timeoutMs
  const release = call.context.holdLater()
  try {
    // Within a time slice, only the slice's own time counts, not the shared time for decompression. Other requests may use that up in every
    // turn of the event loop, and each batch would then need a turn of its own.
    if (call.broker.decompression.isSpent) await timeSlice.next()
    for (const part of parts) {
      if (timeSlice.isOver) await timeSlice.next()
      // Message sets can grow when they are converted, so the lane may no longer have the space that it had when the request arrived.
      if (call.context.apiVersion < BATCHES_SINCE && !engine.hasRoom) {
        const leftMs = Math.max(0, untilMs - env.clock.monotonic())
        if (!(await new Promise<boolean>(resolve => engine.appends.wait(leftMs, call.context.signal, resolve)))) {
          fail(part.result, KafkaError.REQUEST_TIMED_OUT, 'the broker waits for its object store')
          continue
        }
      }
      if (appendWithinTurn(part, call)) continue
      const records = oneBatch(part.records)!
      if (needsConversion(records, call)) {
        const converted = await engine.recordJobs.run('upConvert', records, DECOMPRESSED_BYTES_MAX_DEFAULT)
        if (!takeConverted(part, converted) || appendWithinTurn(part, call)) continue
      }
      const { validation } = part.log!.config ?? {}
      if (validation !== undefined && (!(await validate(part, validation, call, untilMs)) || appendWithinTurn(part, call))) continue
      if (takesCopies(part)) {
        await call.broker.links.whenDecided(part.topic!.id, Math.min(PROMOTION_WAIT_MS, untilMs - env.clock.monotonic()))
        if (takesCopies(part) ? forward(part, oneBatch(part.records)!, call, false) : appendWithinTurn(part, call)) continue
      }
      const judged = await part.log!.judgeLarge(oneBatch(part.records)!, 'client')
      // The batch is admitted again, since its transaction may have ended meanwhile.
      const batch = admittedBatch(part, call)
      if (batch !== null) settle(part, batch, part.log!.appendJudged(judged, appendOptions(part, call)), call)
    }
  } finally {
    release()
  }
}

/** Checks the values of a part against their schemas. Returns false if the batch was refused; the result then has the error. */
async function validate(part: Part, rules: ValidationRules, call: Call, untilMs: number): Promise<boolean> {
  const batch = oneBatch(part.records)!
  const verdict = await call.broker.engine.validation.check(batch, part.topic!.name, rules, untilMs)
  if (verdict.kind === 'valid') return (part.isValidated = true)
  // A damaged batch gets its usual error, after which the producer may send it again.
  const judged = await part.log!.judgeLarge(batch, 'client')
  if (judged.kind !== 'accepted') settle(part, batch, judged, call)
  else if (verdict.kind === 'unavailable') {
    keepOrder(part, batch, call)
    // Clients of all versions retry after this error, and so do fronts.
    fail(part.result, KafkaError.NOT_ENOUGH_REPLICAS, verdict.reason)
  } else {
    settle(part, batch, { kind: 'invalidRecord', reason: verdict.reason }, call)
    part.result.recordErrors = verdict.records.map(({ index, problem }) => ({ batchIndex: index, batchIndexErrorMessage: problem }))
  }
  return false
}

/** Returns the batch of a part, or null if its topic, the version or the transaction do not allow it. The result then has the error. */
function admittedBatch(part: Part, call: Call): Uint8Array | null {
  const { topic, log, records, result } = part
  const { apiVersion, clientId } = call.context
  if (topic === null || log === null) {
    keepOrder(part, records?.[0], call)
    const unknownId = topic === null && apiVersion >= TOPIC_IDS_SINCE
    return fail(result, unknownId ? KafkaError.UNKNOWN_TOPIC_ID : missingLogError(topic, result.index), null)
  }
  if (mayOvertake(topic, result.index, records?.[0], call.context, call.broker.env.clock)) {
    refuseLaterRequests(call.request, call.context)
    return fail(result, KafkaError.NOT_LEADER_OR_FOLLOWER, null)
  }
  if (isInternalTopic(topic.name) && clientId !== '__admin_client') {
    return fail(result, KafkaError.INVALID_TOPIC_EXCEPTION, `clients may not write to ${topic.name}`)
  }
  const { state } = call.broker.journal
  const obstacle = obstacleTo('produce', topic, state)
  const isOfQuery = obstacle?.condition === 'derived' && derivedClientAt(call.context.clientHost)?.topicId === topic.id
  if (obstacle !== null && !isOfQuery) return fail(result, codeOf(obstacle), obstacle.reason)
  const batch = oneBatch(records)
  if (batch === null) return fail(result, KafkaError.INVALID_RECORD, 'one record batch per partition is expected')
  const flags = attributesOf(batch)
  if (apiVersion < ZSTD_SINCE && codecOf(flags) === CODEC_ZSTD) {
    return fail(result, KafkaError.UNSUPPORTED_COMPRESSION_TYPE, 'zstd needs Produce version 7 or later')
  }
  if (!isTransactional(flags)) return batch
  const toTransaction = obstacleTo('transact', topic, state)
  if (toTransaction !== null) return fail(result, codeOf(toTransaction), toTransaction.reason)
  const errorCode = admission(topic.name, result.index, log, batch, call)
  if (errorCode === KafkaError.NONE) return batch
  return fail(result, errorCode, 'the partition could not be made part of the transaction, or is not part of it')
}

/** To be called for a batch that gets a retriable error from its partition, so that no later batch of its producer overtakes it. */
function keepOrder({ topic, result }: Part, batch: Uint8Array | undefined, { request, broker, context }: Call): void {
  const { engine, leaders } = broker
  engine.refusedBatches.refused(batch)
  if (topic === null) return
  noteRefusal(topic, result.index, batch, context, broker.env.clock)
  // Responses are sent in order. Behind slow writes, later batches would be refused when the new leader has long taken newer records.
  const isSlow = context.connection !== null && (!engine.appends.isOpen || broker.wasSaturated())
  const bundle = bundleOf(topic, result.index)
  if (isSlow && (leaders.isElsewhere(bundle) || engine.bundles.statusOf(bundle) === 'leaving')) refuseLaterRequests(request, context)
}

function appendOptions({ isConverted }: Part, { broker, context: { memory, apiVersion } }: Call): AppendOptions {
  const { refusedBatches } = broker.engine
  return { origin: 'client', memory: isConverted ? null : memory, beginsWithZero: apiVersion >= ADDS_SINCE, refusedBatches }
}

/** Writes the outcome of an append into the result of its partition. */
function settle(part: Part, batch: Uint8Array, outcome: AppendOutcome, call: Call): void {
  const { broker, context } = call
  const { topic, log, result } = part
  // Free the batch early: a converted batch may be a hundred times as large as its message set, and no memory budget counts it.
  part.records = null
  if (outcome.kind === 'appended' || outcome.kind === 'duplicate') {
    if (outcome.kind === 'appended') {
      const records = outcome.lastOffset - outcome.baseOffset + 1
      broker.metrics.produced(topic!.name, batch.length, records)
      broker.metrics.clients.batch(
        context,
        batch.length,
        records,
        codecOf(attributesOf(batch)) !== CODEC_NONE,
        broker.env.clock.monotonic(),
      )
    } else if (quirks.reusesSequences(context)) part.doubtful = batch
    result.baseOffset = outcome.baseOffset
    result.logAppendTimeMs = outcome.logAppendTimeMs
    result.logStartOffset = log!.logStartOffset
    part.lastOffset = outcome.lastOffset
    return
  }
  if (outcome.kind === 'notLeader') keepOrder(part, batch, call)
  if (outcome.kind === 'readOnly') broker.engine.refusedBatches.refused(batch)
  const isUnknownError = outcome.kind === 'readOnly' && context.apiVersion < STORAGE_ERROR_SINCE
  fail(result, isUnknownError ? KafkaError.NOT_LEADER_OR_FOLLOWER : errorOf(outcome), 'reason' in outcome ? outcome.reason : null)
  if (!('records' in outcome) || outcome.records === undefined) return
  // KIP-467: which records of the batch are at fault.
  const batchIndexErrorMessage = outcome.reason
  result.recordErrors = outcome.records.map(batchIndex => ({ batchIndex, batchIndexErrorMessage }))
}

/**
 * Returns the response once all batches are durable. Doubtful batches are compared with the stored ones only then, because only durable
 * batches can be read. Those that differ are appended after all.
 */
function answer(response: ProduceResponse, parts: readonly Part[], call: Call, timeoutMs: number): ReturnType<typeof whenDurable> {
  if (parts.some(({ forwarded }) => forwarded !== null)) return answerForwarded(response, parts, call, timeoutMs)
  const answered = whenDurable(response, parts, call, timeoutMs)
  if (answered === null || parts.every(({ doubtful }) => doubtful === null)) return answered
  const { clock } = call.broker.env
  const untilMs = clock.monotonic() + timeoutMs
  return Promise.resolve(answered).then(async () => {
    const others: Part[] = []
    for (const part of parts) if (await needsStoring(part, call)) others.push(part)
    const leftMs = Math.max(0, untilMs - clock.monotonic())
    if (others.length > 0) await appendRest(others, new TimeSlice(clock, SLICE_MS), call, leftMs)
    return await whenDurable(response, others, call, leftMs)
  })
}

/** Like `answer`, if some batches are on their way to the source of a mirror. */
async function answerForwarded(
  response: ProduceResponse,
  parts: readonly Part[],
  call: Call,
  timeoutMs: number,
): Promise<ProduceResponse | null> {
  const others = parts.filter(({ forwarded }) => forwarded === null)
  const [answered, ...pauses] = await Promise.all([
    answer(response, others, call, timeoutMs),
    ...parts.flatMap(({ forwarded }) => forwarded ?? []),
  ])
  if (answered === null && parts.some(({ result }) => result.errorCode !== undefined)) call.context.closeConnection()
  return answered && { ...answered, throttleTimeMs: pauses.reduce((most, ms) => Math.max(most, ms), 0) }
}

/** Whether a doubtful batch has other records than the stored one. If so, the part is ready to be appended again. */
async function needsStoring(part: Part, { broker }: Call): Promise<boolean> {
  const { log, result, doubtful } = part
  if (doubtful === null || result.errorCode !== undefined) return false
  const verdict = await compareWithStored(log!, doubtful, result.baseOffset, broker.engine.recordJobs)
  if (verdict === 'unknown') fail(result, KafkaError.REQUEST_TIMED_OUT, 'the batch could not be compared with the stored one')
  if (verdict !== 'other') return false
  // The stored batch will be sent again and stored twice, which must not happen in a transaction.
  if (isTransactional(attributesOf(doubtful))) {
    fail(result, KafkaError.INVALID_TXN_STATE, 'the sequence numbers were used for other records')
    return false
  }
  part.records = [withoutProducer(doubtful)]
  part.isConverted = true
  part.lastOffset = -1
  return true
}

/**
 * Returns the response when all appended batches are durable, or after `timeoutMs`; null for acks=0, where an error closes the connection.
 */
function whenDurable(
  response: ProduceResponse,
  parts: readonly Part[],
  { request, broker, context }: Call,
  timeoutMs: number,
): ProduceResponse | null | Promise<ProduceResponse | null> {
  if (request.acks === 0) {
    if (parts.some(({ lastOffset }) => lastOffset < 0)) context.closeConnection()
    return null
  }
  let pending = 0
  let records = 0
  for (const { lastOffset, result } of parts) {
    if (lastOffset < 0) continue
    pending++
    records += lastOffset - result.baseOffset + 1
  }
  if (pending === 0) return response
  context.park()
  broker.waitingClients.sent(context, records)
  return new Promise(resolve => {
    const timer = broker.env.clock.schedule(timeoutMs, () => {
      for (const { log, lastOffset, result } of parts) {
        if (lastOffset >= 0 && lastOffset >= log!.highWatermark)
          fail(result, KafkaError.REQUEST_TIMED_OUT, 'the object store did not answer in time; the records may become durable later')
      }
      pending = -1
      resolve(response)
    })
    for (const { log, lastOffset, result } of parts) {
      if (lastOffset < 0) continue
      log!.whenDurable(lastOffset, outcome => {
        if (pending < 0) return
        if (outcome !== 'durable') fail(result, durableError(outcome), null)
        if (--pending === 0) {
          timer.cancel()
          broker.waitingClients.answered(context)
          resolve(response)
        }
      })
    }
  })
}

type Topic = ProduceRequest['topicData'][number]

function topicOf(topic: Topic, broker: Broker, { apiVersion }: RequestContext): TopicRecord | null {
  return apiVersion >= TOPIC_IDS_SINCE ? broker.topics.byId(topic.topicId) : broker.topics.byName(topic.name)
}

/** Returns NONE if a batch may be written within its transaction, otherwise an error code that clients of that version know. */
function admission(topic: string, partition: number, log: PartitionLog, batch: Uint8Array, call: Call): number {
  const { request, broker, context, admissions } = call
  const producer = { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
  if (log.openTransaction(producer.producerId, producer.producerEpoch) !== null) return KafkaError.NONE
  const adds = context.apiVersion >= ADDS_SINCE
  if (!adds && !broker.config['transaction.partition.verification.enable']) return KafkaError.NONE
  // `handle` refuses requests with transactional batches and no id.
  if (request.transactionalId === null) return KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  if (admissions !== undefined) return known(admissions(log, producer), context.apiVersion)
  const { transactionalId } = request
  return known(broker.transactions.admit({ transactionalId, ...producer, topic, partition, adds }), context.apiVersion)
}

/**
 * Adds all new partitions of this request to the transaction with one record, if there are several. `admission` still asks for each one and
 * finds it already added.
 */
function addTogether(first: FirstBatches, broker: Broker): void {
  const added = new Map(Array.from(first.topics, ([name, logs]) => [name, new Set(Array.from(logs.keys(), log => log.partition))]))
  if (added.size > 1 || added.values().next().value!.size > 1) broker.transactions.admitAll(first.transactionalId, first, added)
}

/**
 * Returns the batches that are the first of their transaction in a partition and need the coordinator's consent; null if there are none.
 */
function firstBatches({ request: { transactionalId, topicData }, broker, context }: Call): FirstBatches | null {
  const adds = context.apiVersion >= ADDS_SINCE
  if (transactionalId === null || (!adds && !broker.config['transaction.partition.verification.enable'])) return null
  const topics = new Map<string, Map<PartitionLog, number>>()
  let producer: Producer | null = null
  for (const topic of topicData) {
    const found = topicOf(topic, broker, context)
    if (found === null || isInternalTopic(found.name) || obstacleTo('transact', found, broker.journal.state) !== null) continue
    for (const { index, records } of topic.partitionData) {
      const batch = records?.[0]
      if (batch === undefined || !isTransactional(attributesOf(batch))) continue
      const log = broker.topics.partition(found.id, index)
      if (log === null || log.openTransaction(producerId(batch, 0), producerEpoch(batch, 0)) !== null) continue
      producer ??= { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
      topics.set(found.name, (topics.get(found.name) ?? new Map<PartitionLog, number>()).set(log, baseSequence(batch, 0)))
    }
  }
  return producer === null ? null : { transactionalId, ...producer, adds, topics }
}

/** Translates an error of the transaction coordinator into one that producers of that version know. */
function known(errorCode: number, apiVersion: number): number {
  switch (errorCode) {
    case KafkaError.COORDINATOR_LOAD_IN_PROGRESS:
    case KafkaError.COORDINATOR_NOT_AVAILABLE:
    case KafkaError.NOT_COORDINATOR:
      // Clients do not expect coordinator errors in a Produce response. They retry after NOT_ENOUGH_REPLICAS.
      return KafkaError.NOT_ENOUGH_REPLICAS
    case KafkaError.CONCURRENT_TRANSACTIONS:
      return apiVersion >= ADDS_SINCE ? errorCode : KafkaError.NOT_ENOUGH_REPLICAS
    case KafkaError.TRANSACTION_ABORTABLE:
      return apiVersion >= ABORTABLE_SINCE ? errorCode : KafkaError.INVALID_TXN_STATE
    case KafkaError.PRODUCER_FENCED:
      return KafkaError.INVALID_PRODUCER_EPOCH
    default:
      return errorCode
  }
}

function oneBatch(records: readonly Uint8Array[] | null): Uint8Array | null {
  if (records === null || records.length === 0) return null
  return records.length === 1 ? records[0]! : Buffer.concat(records)
}

/** Attributes of a batch that is not validated yet; 0 if it is too short to have any, or a message set. */
function attributesOf(batch: Uint8Array): number {
  return batch.length >= BATCH_HEADER_SIZE && !isMessageSet(batch) ? attributes(batch, 0) : 0
}

/** Whether the batch of any partition is transactional. */
export function hasTransactionalBatch(request: ProduceRequest): boolean {
  return request.topicData.some(({ partitionData }) =>
    partitionData.some(({ records }) => records !== null && records.length > 0 && isTransactional(attributesOf(records[0]!))),
  )
}

/** Turns the result into an error. Returns null, so that callers can return it as their own result. */
function fail(result: PartitionResult, errorCode: number, message: string | null): null {
  result.errorCode = errorCode
  result.baseOffset = -1
  result.logAppendTimeMs = -1
  result.logStartOffset = -1
  result.errorMessage = message
  return null
}

function allFailed(request: ProduceRequest, errorCode: number, context: RequestContext, message: string | null): ProduceResponse | null {
  if (request.acks === 0) {
    context.closeConnection()
    return null
  }
  return {
    responses: request.topicData.map(topic => ({
      name: topic.name,
      topicId: topic.topicId,
      partitionResponses: topic.partitionData.map(({ index }) => ({ index, errorCode, baseOffset: -1, errorMessage: message })),
    })),
  }
}

function errorOf(outcome: AppendOutcome): number {
  switch (outcome.kind) {
    case 'appended':
    case 'duplicate':
      return KafkaError.NONE
    case 'outOfOrderSequence':
      return KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER
    case 'staleProducerEpoch':
      return KafkaError.INVALID_PRODUCER_EPOCH
    case 'invalidTransactionState':
      return KafkaError.INVALID_TXN_STATE
    case 'corrupt':
      return KafkaError.CORRUPT_MESSAGE
    case 'invalidRecord':
      return KafkaError.INVALID_RECORD
    case 'invalidTimestamp':
      return KafkaError.INVALID_TIMESTAMP
    case 'tooLarge':
      return KafkaError.MESSAGE_TOO_LARGE
    case 'unsupportedCodec':
      return KafkaError.UNSUPPORTED_COMPRESSION_TYPE
    case 'notLeader':
      return KafkaError.NOT_LEADER_OR_FOLLOWER
    case 'readOnly':
      return KafkaError.KAFKA_STORAGE_ERROR
    case 'deleted':
      return KafkaError.UNKNOWN_TOPIC_OR_PARTITION
    default:
      return assertNever(outcome)
  }
}

function durableError(outcome: Exclude<DurableOutcome, 'durable'>): number {
  switch (outcome) {
    case 'notLeader':
      return KafkaError.NOT_LEADER_OR_FOLLOWER
    case 'deleted':
      return KafkaError.UNKNOWN_TOPIC_OR_PARTITION
    default:
      return assertNever(outcome)
  }
}
