/**
 * Guards transactions against requests that a front has sent again. Such a copy may arrive after the client has begun its next transaction
 * with the same epoch. So the front identifies the transaction by its start time, and the copy is refused if another transaction is open.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import type { RegisteredHandler } from '../../server/dispatch.ts'
import { addOffsetsToTxn } from '../25-add-offsets-to-txn.ts'
import { endTxn } from '../26-end-txn.ts'
import { txnOffsetCommit } from '../28-txn-offset-commit.ts'
import type { Broker } from './services.ts'

export interface TransactionRequest {
  readonly transactionalId: string
}

/** The keys of the APIs whose requests can be repeated. */
export const repeatable: ReadonlySet<number> = new Set([addOffsetsToTxn, txnOffsetCommit, endTxn].map(({ api }) => api.key))

/** Wraps the handler, so that a request with a transaction's start time is refused if another transaction is open. */
export function inOwnTransaction(handler: RegisteredHandler): RegisteredHandler {
  const { key } = handler.api
  if (!repeatable.has(key)) return handler
  return {
    ...handler,
    handle(request, services, context) {
      const startMs = context.transactionStartMs
      if (startMs === null) return handler.handle(request, services, context)
      const { transactions } = services as Broker
      const { transactionalId } = request as TransactionRequest
      const refuse = (errorCode: number): unknown => handler.onError!(request, errorCode, context, services)
      // For TxnOffsetCommit, the group coordinator asks the transaction coordinator to check the start time.
      if (key !== txnOffsetCommit.api.key && !transactions.canAdmit(transactionalId)) return refuse(KafkaError.NOT_COORDINATOR)
      // AddOffsetsToTxn passes anyway: an earlier copy of it may have begun the open transaction, and a late copy commits nothing.
      if (key !== addOffsetsToTxn.api.key && transactions.hasOtherOpen(transactionalId, startMs))
        return refuse(KafkaError.INVALID_TXN_STATE)
      return handler.handle(request, services, context)
    },
  }
}
