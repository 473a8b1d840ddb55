// Produce (0), v0–13.
// One record batch per partition, appended and answered when it is durable (acks 1 and -1 are the same: the object store replicates).
// acks=0 sends nothing; an error closes the connection, as in Kafka. v13 names topics by id. All records of a batch are checked, also in
// compressed batches, so that nothing is acknowledged that consumers or the table could not read. Refusals name the present leader (KIP-951).
// A request waits for space (`waitForRoom`), is appended (`appendAll`), and is answered (`whenDurable`). src/produce/ has the steps for one
// batch, with old message sets (KIP-31, KIP-32), transactions (KIP-890), validation and mirrors.
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import type { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { SLICE_MS, appendRest, appendWithinTurn } from '../produce/append.ts'
import { resultsOf } from '../produce/call.ts'
import type { Answer, Call, Part } from '../produce/call.ts'
import { allFailed, durableError, fail, refuseEmpty } from '../produce/errors.ts'
import { whenForwarded } from '../produce/mirrors.ts'
import { followsRefusal, refuseLaterRequests } from '../produce/order.ts'
import { needsStoring } from '../produce/reused-sequence.ts'
import { addTogether, firstBatches, hasTransactionalBatch } from '../produce/transactions.ts'
import { quirks } from '../server/client-quirks.ts'
import { askCoordinator, mustAsk } from '../transactions/remote-admission.ts'
import type { FirstBatches } from '../transactions/remote-admission.ts'
import type { ApiHandler } from './common/services.ts'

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

/** Appends all batches, and answers when they are durable, or after `timeoutMs`. */
function appendAll(call: Call, timeoutMs: number): Answer {
  const { request, broker, context } = call
  const first = call.admissions === undefined ? firstBatches(call) : null
  if (first !== null && mustAsk(broker, first)) return appendWhenAdmitted(first, call, timeoutMs)
  if (first?.adds === true) addTogether(first, broker)
  const parts: Part[] = []
  const response: ProduceResponse = { responses: request.topicData.map(topic => resultsOf(topic, parts, broker, context)) }
  const timeSlice = new TimeSlice(broker.env.clock, SLICE_MS)
  for (let i = 0; i < parts.length; i++) {
    if (!timeSlice.isOver && appendWithinTurn(parts[i]!, call, broker.decompression.isSpent) === null) continue
    return appendRest(parts.slice(i), timeSlice, call, timeoutMs).then(() => answer(response, parts, call, timeoutMs))
  }
  return answer(response, parts, call, timeoutMs)
}

/** Waits for the coordinator's answer. Meanwhile the later requests of the connection wait, since their batches follow these. */
async function appendWhenAdmitted(first: FirstBatches, call: Call, timeoutMs: number): Promise<ProduceResponse | null> {
  const { broker, context } = call
  const untilMs = broker.env.clock.monotonic() + timeoutMs
  const release = context.holdLater()
  let response: Answer
  try {
    const admissions = await askCoordinator(broker, first, timeoutMs, context.signal)
    response = appendAll({ ...call, admissions }, Math.max(0, untilMs - broker.env.clock.monotonic()))
  } finally {
    release()
  }
  return response
}

/**
 * Returns the response once all batches are durable. Doubtful batches are compared with the stored ones only then, because only durable
 * batches can be read. Those that differ are appended after all.
 */
function answer(response: ProduceResponse, parts: readonly Part[], call: Call, timeoutMs: number): Answer {
  if (parts.some(({ forwarded }) => forwarded !== null)) {
    const local = parts.filter(({ forwarded }) => forwarded === null)
    return whenForwarded(answer(response, local, call, timeoutMs), parts, call)
  }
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

/**
 * Returns the response when all appended batches are durable, or after `timeoutMs`; null for acks=0, where an error closes the connection.
 */
function whenDurable(response: ProduceResponse, parts: readonly Part[], { request, broker, context }: Call, timeoutMs: number): Answer {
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
