/**
 * Confirms that this broker is still the leader before it sends a verdict: an error that makes a client give up, and that follows from what
 * the broker remembers of earlier requests. A broker that has been replaced and does not know it yet remembers too little: a sequence that
 * it considers out of order may follow one that its successor has accepted. So a verdict is sent only if the journal shows no successor.
 * The journal is read after the request has arrived, with one GET for all waiting requests. Fetches do the same for offsets beyond the end
 * (`storage/partition/log-reads.ts`).
 *
 * Success needs no confirmation: it is durable in the lane, which a successor would have fenced. Committed offsets are the exception, since
 * they are read from memory. Planned moves need no check either: a leader seals its logs and stops its coordinators before the next leader
 * can begin.
 */
import { KafkaError } from '../../../protocol/errors.ts'
import { Produce } from '../../../protocol/messages/00-produce.ts'
import { OffsetFetch } from '../../../protocol/messages/09-offset-fetch.ts'
import type { StorageEngine } from '../../../storage/engine/engine.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { Verdicts } from '../../server/dispatch.ts'

/**
 * APIs whose successes are confirmed too. A consumer that gets a stale offset reads records again; one that gets none may skip them all.
 */
const APIS: ReadonlySet<number> = new Set([OffsetFetch.key])

const ERROR_CODES: ReadonlySet<number> = new Set([
  KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER,
  KafkaError.INVALID_PRODUCER_EPOCH,
  KafkaError.INVALID_PRODUCER_ID_MAPPING,
  KafkaError.INVALID_TXN_STATE,
  KafkaError.TRANSACTION_ABORTABLE,
  KafkaError.PRODUCER_FENCED,
  KafkaError.FENCED_INSTANCE_ID,
])

export function verdictsOf(engine: Pick<StorageEngine, 'confirmLeadership' | 'isReadOnly'>): Verdicts {
  return {
    apis: APIS,
    errorCodes: ERROR_CODES,
    async confirm({ key }) {
      // A read-only broker has no other broker to send the client to.
      if (engine.isReadOnly) return KafkaError.NONE
      try {
        // Monitors of lag ask for offsets all the time, and a listing costs as much as twelve reads.
        if (await engine.confirmLeadership({ provesEnd: false })) return KafkaError.NONE
      } catch (error) {
        // The store does not answer, so leadership cannot be confirmed. Clients retry after the errors below.
        if (!(error instanceof StoreError)) throw error
        // No other coordinator is known, and librdkafka retries OffsetFetch only after this error.
        if (key === OffsetFetch.key) return KafkaError.COORDINATOR_LOAD_IN_PROGRESS
      }
      // All other APIs with these errors are for coordinators.
      return key === Produce.key ? KafkaError.NOT_LEADER_OR_FOLLOWER : KafkaError.NOT_COORDINATOR
    },
  }
}
