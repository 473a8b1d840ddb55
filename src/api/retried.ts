/**
 * Repeats requests of transactions for kafkajs, which hands every refusal of them to its application. If the coordinator has moved, they are
 * passed on to it (docs/CLUSTER.md, "Clients").
 *
 * Old Java clients and sarama look the same, but repeat requests themselves, and may be in their next transaction when the broker's copy
 * arrives. So the broker first learns which transaction is meant (`repeated-request.ts`), and stops well before their default request timeout.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { DescribeTransactions } from '../../protocol/messages/65-describe-transactions.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { backoffMs } from '../../storage/log/create-once.ts'
import { PeerError } from '../peers/peer-connection.ts'
import { peerBroker } from '../security/principal.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import type { RequestContext } from '../server/handler.ts'
import { compileFirstError } from '../server/response-errors.ts'
import { describeTransactions } from './65-describe-transactions.ts'
import { RepeatRequest, handleCopy, repeatable } from './repeated-request.ts'
import type { RequestCopy, TransactionRequest } from './repeated-request.ts'
import type { Broker } from './services.ts'

const [, LAST_VERSION] = RepeatRequest.versions
const RETRIABLE: ReadonlySet<number> = new Set([
  KafkaError.NOT_COORDINATOR,
  KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
  KafkaError.COORDINATOR_NOT_AVAILABLE,
  KafkaError.CONCURRENT_TRANSACTIONS,
])
/** No attempt begins after this time. */
const RETRY_FOR_MS = 15_000
const BACKOFF_MS = 20
const BACKOFF_MS_MAX = 500

/** Access must be checked in front of the returned handler, because the coordinator allows other brokers everything. */
export function retried(handler: RegisteredHandler): RegisteredHandler {
  if (!repeatable.has(handler.api.key)) return handler
  const firstError = compileFirstError(handler.api.response)
  const retry = async (request: TransactionRequest, broker: Broker, context: RequestContext): Promise<unknown> => {
    const { env, engine } = broker
    const untilMs = env.clock.monotonic() + RETRY_FOR_MS
    const isOver = (): boolean => context.signal.aborted || engine.isFenced || engine.isReadOnly || env.clock.monotonic() >= untilMs
    let response = await handler.handle(request, broker, context)
    let startMs: number | null = null
    try {
      for (let attempt = 1; firstError(response, RETRIABLE) !== 0 && !isOver(); attempt++) {
        startMs ??= await startOf(request, broker, context)
        await env.clock.sleep(backoffMs(env, attempt, BACKOFF_MS, BACKOFF_MS_MAX), context.signal)
        if (startMs !== null && !isOver()) response = await repeat({ handler, request, startMs }, broker, context)
      }
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
    }
    // The other brokers no longer answer a fenced one.
    const isStranded = engine.isFenced && firstError(response, RETRIABLE) !== 0
    return isStranded ? handler.onError!(request, KafkaError.NOT_COORDINATOR, context, broker) : response
  }
  return {
    ...handler,
    handle: (request, services, context) =>
      isLikeKafkajs(context) && !isLarge(context)
        ? retry(request as TransactionRequest, services as Broker, context)
        : handler.handle(request, services, context),
  }
}

/** librdkafka uses the same versions, but names itself (KIP-511). */
function isLikeKafkajs({ apiVersion, clientSoftware, principal }: RequestContext): boolean {
  return apiVersion <= LAST_VERSION && clientSoftware.name === '' && principal !== peerBroker
}

/** Large requests must not wait, and the coordinator decodes a copy in one turn of the event loop. */
function isLarge({ waitMsMax }: RequestContext): boolean {
  return waitMsMax < RETRY_FOR_MS
}

/** The start time of the newest transaction of the id; null if the coordinator cannot tell yet. Rejects with PeerError. */
async function startOf({ transactionalId }: TransactionRequest, broker: Broker, context: RequestContext): Promise<number | null> {
  const { leaders, peers } = broker
  const request = { transactionalIds: [transactionalId] }
  const response = leaders.isElsewhere(internalBundle)
    ? await peers.send(leaders.coordinator!.broker.incarnation, DescribeTransactions, 0, request)
    : await describeTransactions.handle(request, broker, context)
  const { errorCode = KafkaError.NONE, transactionStartTimeMs } = response!.transactionStates[0]!
  return RETRIABLE.has(errorCode) ? null : transactionStartTimeMs
}

/** Resolves to the response of the coordinator. Rejects with PeerError. */
async function repeat(copy: RequestCopy, broker: Broker, context: RequestContext): Promise<unknown> {
  const { leaders, peers } = broker
  if (!leaders.isElsewhere(internalBundle)) return await handleCopy(copy, broker, context)
  const { api } = copy.handler
  const { apiVersion } = context
  const wrapped = { apiKey: api.key, startMs: copy.startMs, body: Buffer.concat(api.encodeRequest(apiVersion, copy.request as never)) }
  const { body } = await peers.send(leaders.coordinator!.broker.incarnation, RepeatRequest, apiVersion, wrapped)
  return api.decodeResponse(apiVersion, body)
}
