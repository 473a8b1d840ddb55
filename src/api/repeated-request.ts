/**
 * The coordinator's side of `retried.ts`. A copy of a request may arrive after its client has begun the next transaction with the same epoch.
 * So it names its transaction by the start time, and is refused if another one is open.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { defineApi } from '../../protocol/schema/api.ts'
import type { RequestOf, ResponseOf } from '../../protocol/schema/api.ts'
import { bytes, int16, int64, struct } from '../../protocol/schema/field.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import type { RequestContext } from '../server/handler.ts'
import { compileFirstError } from '../server/response-errors.ts'
import { addOffsetsToTxn } from './25-add-offsets-to-txn.ts'
import { endTxn } from './26-end-txn.ts'
import { txnOffsetCommit } from './28-txn-offset-commit.ts'
import type { ApiHandler, Broker } from './services.ts'

/** Has the version of the request in `body`. The error code is the first of the response in `body`, so that verdicts are confirmed. */
export const RepeatRequest = defineApi({
  key: 1006,
  name: 'RepeatRequest',
  versions: [0, 1],
  flexible: Infinity,
  request: struct({ apiKey: int16, startMs: int64, body: bytes }),
  response: struct({ errorCode: int16, body: bytes }),
})

type Request = RequestOf<typeof RepeatRequest>
type Response = ResponseOf<typeof RepeatRequest>

export interface TransactionRequest {
  readonly transactionalId: string
}

export interface RequestCopy {
  readonly handler: RegisteredHandler
  readonly request: TransactionRequest
  /** Start time of the transaction for which it is meant. */
  readonly startMs: number
}

/** The handlers whose requests can be repeated, by API key. */
export const repeatable: ReadonlyMap<number, RegisteredHandler> = new Map(
  [addOffsetsToTxn, txnOffsetCommit, endTxn].map(handler => [handler.api.key, handler]),
)

const firstErrors = new Map(Array.from(repeatable, ([key, { api }]) => [key, compileFirstError(api.response)]))

/** Returns the response of the handler, or a refusal if the copy might change another transaction. */
export function handleCopy({ handler, request, startMs }: RequestCopy, broker: Broker, context: RequestContext): unknown {
  const { transactions } = broker
  const refuse = (errorCode: number): unknown => handler.onError!(request, errorCode, context, broker)
  if (!transactions.canAdmit(request.transactionalId)) return refuse(KafkaError.NOT_COORDINATOR)
  const isOther = (transactions.openSinceMs(request.transactionalId) ?? startMs) !== startMs
  // An earlier copy of AddOffsetsToTxn may have begun the transaction, and a late one commits nothing.
  if (isOther && handler.api.key !== addOffsetsToTxn.api.key) return refuse(KafkaError.INVALID_TXN_STATE)
  return handler.handle(request, broker, context)
}

export const repeatRequest: ApiHandler<Request, Response> = {
  api: RepeatRequest,
  versions: RepeatRequest.versions,
  async handle(wrapped, broker, context) {
    const copy = unwrap(wrapped, context)
    return wrap(copy.handler, await handleCopy(copy, broker, context), context)
  },
  onError(wrapped, errorCode, context, broker) {
    const { handler, request } = unwrap(wrapped, context)
    return wrap(handler, handler.onError!(request, errorCode, context, broker), context)
  },
}

function unwrap({ apiKey, startMs, body }: Request, { apiVersion }: RequestContext): RequestCopy {
  const handler = repeatable.get(apiKey)!
  return { handler, request: handler.api.decodeRequest(apiVersion, body) as TransactionRequest, startMs }
}

function wrap({ api }: RegisteredHandler, response: unknown, { apiVersion }: RequestContext): Response {
  return { errorCode: firstErrors.get(api.key)!(response), body: Buffer.concat(api.encodeResponse(apiVersion, response as never)) }
}
