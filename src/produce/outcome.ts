/** Reports what a log has done with a batch, in the response and in the metrics. */
import { KafkaError } from '../../protocol/errors.ts'
import { CODEC_NONE, codecOf } from '../../protocol/records/batch.ts'
import type { AppendOutcome } from '../../storage/partition/types.ts'
import { quirks } from '../server/client-quirks.ts'
import { attributesOf } from './call.ts'
import type { Call, Part } from './call.ts'
import { errorOf, fail } from './errors.ts'
import { keepOrder } from './order.ts'

/** Older clients do not know KAFKA_STORAGE_ERROR and would give up; they retry after NOT_LEADER_OR_FOLLOWER. */
const STORAGE_ERROR_SINCE = 4

/** Writes the outcome of an append into the result of its partition. */
export function settle(part: Part, batch: Uint8Array, outcome: AppendOutcome, call: Call): void {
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
