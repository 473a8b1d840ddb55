/**
 * Repeats requests of transactions for kafkajs, which hands every refusal of them to its application. If the coordinator has moved, they are
 * passed on to it (docs/CLUSTER.md, "Clients").
 *
 * A client that repeats an EndTxn itself could be in its next transaction when the broker's copy arrives. So this is done only for clients
 * that look like kafkajs, and ends well before the default request timeout of the old clients that do so, too.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { internalBundle } from '../../storage/journal/cluster-changes.ts'
import { backoffMs } from '../../storage/log/create-once.ts'
import { unanswered } from '../peers/peer-connection.ts'
import { peerBroker } from '../security/principal.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import type { RequestContext } from '../server/handler.ts'
import { compileFirstError } from '../server/response-errors.ts'
import type { Broker } from './services.ts'

const APIS: ReadonlySet<string> = new Set(['AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn'])
const LAST_VERSION = 1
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
  if (!APIS.has(handler.api.name)) return handler
  const firstError = compileFirstError(handler.api.response)
  const retry = async (request: unknown, broker: Broker, context: RequestContext): Promise<unknown> => {
    const { env, engine, leaders } = broker
    const untilMs = env.clock.monotonic() + Math.min(RETRY_FOR_MS, context.waitMsMax)
    let response = await handler.handle(request, broker, context)
    for (let attempt = 1; firstError(response, RETRIABLE) !== 0; attempt++) {
      await env.clock.sleep(backoffMs(env, attempt, BACKOFF_MS, BACKOFF_MS_MAX), context.signal)
      // The other brokers no longer answer this one.
      if (engine.isFenced) return handler.onError!(request, KafkaError.NOT_COORDINATOR, context, broker)
      if (context.signal.aborted || engine.isReadOnly || env.clock.monotonic() >= untilMs) break
      const next = await (leaders.isElsewhere(internalBundle)
        ? passOn(handler, request, broker, context)
        : handler.handle(request, broker, context))
      if (next === null) break
      response = next
    }
    return response
  }
  return {
    ...handler,
    handle: (request, services, context) =>
      isLikeKafkajs(context) ? retry(request, services as Broker, context) : handler.handle(request, services, context),
  }
}

/** librdkafka uses the same versions, but names itself (KIP-511). */
function isLikeKafkajs({ apiVersion, clientSoftware, principal }: RequestContext): boolean {
  return apiVersion <= LAST_VERSION && clientSoftware.name === '' && principal !== peerBroker
}

/** Resolves to null without a response. The request may still take effect then, so it must not be sent again. */
function passOn({ api }: RegisteredHandler, request: unknown, { peers, leaders }: Broker, context: RequestContext): Promise<unknown> {
  return peers.send(leaders.coordinator!.broker.incarnation, api, context.apiVersion, request as never).catch(unanswered)
}
