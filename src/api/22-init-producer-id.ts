// InitProducerId (22), v0–6.
// Idempotent producers (KIP-98): each request without a transactional id gets a new producer id with epoch 0. Ids come in blocks from the
// journal and are never reused. A producer sends both its id and its epoch or neither of them (v3+, KIP-360); without a transactional id
// they are ignored. With a transactional id, the transaction coordinator decides, and a fenced producer gets PRODUCER_FENCED from v4 on
// (KIP-588). Not done: two-phase commit (v6, KIP-939), which is refused as by a Kafka that has it switched off.
import { KafkaError } from '../../protocol/errors.ts'
import { InitProducerId } from '../../protocol/messages/22-init-producer-id.ts'
import type { InitProducerIdRequest, InitProducerIdResponse } from '../../protocol/messages/22-init-producer-id.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { ownerOf } from '../quotas/shares.ts'
import { auditedResource } from '../security/audit-log.ts'
import type { RequestContext } from '../server/handler.ts'
import type { ApiHandler, Broker } from './common/services.ts'
import { knownSince } from './common/producer-fenced.ts'

const NONE = -1
/** Time limit for a new block of ids. Clients retry after it. */
const WAIT_MS = 10_000
const FENCED_SINCE = 4

export const initProducerId: ApiHandler<InitProducerIdRequest, InitProducerIdResponse> = {
  api: InitProducerId,
  versions: [0, 6],

  async handle(request, broker, context) {
    if ((request.producerId === NONE) !== (request.producerEpoch === NONE)) return failed(KafkaError.INVALID_REQUEST)
    if (request.transactionalId !== null) return transactional(request.transactionalId, request, broker, context)
    const producerId = await freshId(broker)
    // Not COORDINATOR_NOT_AVAILABLE: the Java client would look up the coordinator of a transactional id that it lacks, and fail
    // permanently.
    return producerId === null ? failed(KafkaError.COORDINATOR_LOAD_IN_PROGRESS) : { producerId, producerEpoch: 0 }
  },

  onError: (_request, errorCode) => failed(errorCode),
}

async function transactional(
  transactionalId: string,
  request: InitProducerIdRequest,
  broker: Broker,
  context: RequestContext,
): Promise<InitProducerIdResponse> {
  if (transactionalId === '') return failed(KafkaError.INVALID_REQUEST)
  if (request.enable2Pc) return failed(KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  if (request.keepPreparedTxn) return failed(KafkaError.UNSUPPORTED_VERSION)
  if (broker.authorizer !== null && broker.transactions.openSinceMs(transactionalId) !== null) {
    const allowed = [`WRITE ${auditedResource('TRANSACTIONAL_ID', transactionalId)}`]
    broker.audit.changed({ api: InitProducerId.name, allowed, change: 'abort' }, context)
  }
  const { errorCode, producerId, producerEpoch } = await broker.transactions.init({
    owner: ownerOf(context.principal),
    transactionalId,
    timeoutMs: request.transactionTimeoutMs,
    expected: request.producerId === NONE ? null : { producerId: request.producerId, producerEpoch: request.producerEpoch },
  })
  return { errorCode: knownSince(FENCED_SINCE, context.apiVersion, errorCode), producerId, producerEpoch }
}

async function freshId({ producerIds, env }: Broker): Promise<number | null> {
  return (await withTimeout(env.clock, WAIT_MS, producerIds.next())) ?? null
}

function failed(errorCode: number): InitProducerIdResponse {
  return { errorCode, producerId: NONE, producerEpoch: NONE }
}
