/**
 * Detects reused sequence numbers. After a Produce request that got no response, kafkajs reuses its sequence numbers for the next records
 * that it sends, which may be different ones. So a batch from kafkajs counts as a duplicate only if the log has the same keys, values and
 * headers. The CRC cannot tell, because kafkajs renews the timestamps with each attempt.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { CREATE_TIME, isTransactional, makeAttributes, readBatchHeader, writeBatchHeader } from '../../protocol/records/batch.ts'
import { releaseAll } from '../../storage/partition/batch-memory.ts'
import type { RecordJobs } from '../../storage/partition/record-jobs.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Offset } from '../../storage/types.ts'
import { attributesOf } from './call.ts'
import type { Call, Part } from './call.ts'
import { fail } from './errors.ts'

const READ_BYTES = 1024 * 1024

/** Whether a doubtful batch has other records than the stored one. If so, the part is ready to be appended again. */
export async function needsStoring(part: Part, { broker }: Call): Promise<boolean> {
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
 * Compares a batch with the durable records from `baseOffset` on. Also returns `other` if some of these are gone, or belong to a
 * transaction that has ended: kafkajs keeps its epoch after an abort. Returns `unknown` if the log cannot be read now.
 */
async function compareWithStored(
  log: PartitionLog,
  batch: Uint8Array,
  baseOffset: Offset,
  jobs: RecordJobs,
): Promise<'same' | 'other' | 'unknown'> {
  const { producerId, producerEpoch, recordCount } = readBatchHeader(batch, 0)
  if (isTransactional(attributesOf(batch)) && baseOffset < (log.openTransaction(producerId, producerEpoch) ?? Infinity)) return 'other'
  for (let fromOffset = baseOffset; fromOffset < baseOffset + recordCount;) {
    const outcome = await log.read({ fromOffset, maxBytes: READ_BYTES, atLeastOne: true, isolation: 'readUncommitted' })
    if (outcome.kind !== 'records') return outcome.kind === 'outOfRange' ? 'other' : 'unknown'
    const stored = Buffer.concat(outcome.chunks)
    releaseAll(outcome.held ?? [])
    const equal = await jobs.run('countEqualRecords', batch, fromOffset - baseOffset, stored, fromOffset)
    if (equal === 0) return 'other'
    fromOffset += equal
  }
  return 'same'
}

/** Returns a copy without producer id and sequence. Appending it leaves the producer's state alone, which has these sequences already. */
function withoutProducer(batch: Uint8Array): Uint8Array {
  const copy = new Uint8Array(batch)
  const header = readBatchHeader(copy, 0)
  // The first check may have marked the batch as LogAppendTime, which clients must not send.
  const attributes = makeAttributes(header.codec, CREATE_TIME, false, false)
  writeBatchHeader(copy, 0, copy.length, { ...header, attributes, producerId: -1, producerEpoch: -1, baseSequence: -1 })
  return copy
}
