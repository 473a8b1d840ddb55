/** Produces records: one batch for each partition and request, in the order of the input. */
import { KafkaError } from '../../../../protocol/errors.ts'
import { Produce } from '../../../../protocol/messages/00-produce.ts'
import { BATCH_HEADER_SIZE } from '../../../../protocol/records/batch.ts'
import { BatchBuilder } from '../../../../protocol/records/encoder.ts'
import { partitionOfKey } from '../../../../storage/parquet/foreign/partitioner.ts'
import { TimeSlice } from '../../../../storage/tasks/time-slices.ts'
import { TIMEOUT_MS, failure } from '../../../calls/calls.ts'
import { ApiError } from '../../../contract/api-error.ts'
import type { Checked, Output } from '../../../contract/routes.ts'
import type { Context } from '../../../calls/context.ts'
import { placesOf, topicOf } from '../../../calls/partitions.ts'
import { bytesOf, withContent } from '../../../display/record-json.ts'

type Key = 'POST /topics/:topic/records'

/** `NewRecord` with bytes in place of JSON. */
export interface OutgoingRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  readonly partition?: number | undefined
  readonly timestamp?: number | undefined
}

interface Waiting {
  readonly record: OutgoingRecord
  /** Its place in the input. */
  readonly index: number
  readonly partition: number
  readonly bytes: number
}

/** Below the default of `max.message.bytes`. A batch that is refused as too large is sent again in halves. */
const BATCH_BYTES = 1_000_000
const RECORD_OVERHEAD = 20
const HEADER_OVERHEAD = 8

export async function produceRecords({ topic, records }: Checked<Key>, context: Context): Promise<Output<Key>> {
  const timeSlice = new TimeSlice(context.clock)
  const outgoing: OutgoingRecord[] = []
  for (const record of records) {
    outgoing.push(withContent(record, bytesOf))
    if (timeSlice.isOver) await timeSlice.next()
  }
  return await sendRecords(topic, outgoing, context)
}

export async function sendRecords(topic: string, records: readonly OutgoingRecord[], context: Context): Promise<Output<Key>> {
  const queues = Map.groupBy(await prepare(topic, records, context), ({ partition }) => partition)
  const nowMs = context.clock.now()
  const results: Output<Key>['records'] = []
  let written = 0
  for (let batchBytes = BATCH_BYTES; queues.size > 0;) {
    const batches = new Map(Array.from(queues, ([partition, queue]) => [partition, firstOf(queue, batchBytes)]))
    const partitionData = Array.from(batches, ([index, batch]) => ({ index, records: [batchOf(batch, nowMs)] }))
    const { responses } = await context.kafka.send(Produce, 12, {
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topicData: [{ name: topic, partitionData }],
    })
    let refusal: ApiError | null = null
    for (const { index: partition, errorCode, errorMessage, baseOffset } of responses.flatMap(answered => answered.partitionResponses)) {
      const batch = batches.get(partition)!
      if (errorCode === KafkaError.NONE) {
        batch.forEach(({ index }, at) => (results[index] = { partition, offset: baseOffset + at }))
        written += batch.length
        const queue = queues.get(partition)!
        queue.splice(0, batch.length)
        if (queue.length === 0) queues.delete(partition)
      } else if (errorCode === KafkaError.MESSAGE_TOO_LARGE && batch.length > 1) {
        batchBytes = Math.min(batchBytes, sizeOf(batch) / 2)
      } else refusal ??= failure(errorCode, `partition ${partition} of ${topic}`, errorMessage)
    }
    if (refusal === null) continue
    const partly = written === 0 ? '' : ` (${written} of the ${records.length} records were written)`
    throw new ApiError(refusal.status, refusal.code, refusal.message + partly, refusal.hint)
  }
  return { records: results }
}

async function prepare(topic: string, records: readonly OutgoingRecord[], context: Context): Promise<Waiting[]> {
  const metadata = await topicOf(context, topic, true)
  const { length: count } = metadata.partitions
  // All keyless records of a request go to one partition, which keeps them in order.
  const forKeyless = Math.floor(context.random() * count)
  return records.map((record, index) => {
    const { key, value, headers } = record
    const partition = record.partition ?? (key === null ? forKeyless : partitionOfKey(key, count))
    if (partition >= count) placesOf(metadata, [partition])
    let bytes = RECORD_OVERHEAD + (key?.length ?? 0) + (value?.length ?? 0)
    for (const header of headers) bytes += HEADER_OVERHEAD + Buffer.byteLength(header.key) + (header.value?.length ?? 0)
    return { record, index, partition, bytes }
  })
}

function batchOf(batch: readonly Waiting[], nowMs: number): Uint8Array {
  const builder = new BatchBuilder({ baseOffset: 0 }, BATCH_HEADER_SIZE + sizeOf(batch))
  for (const { record } of batch) builder.append(builder.recordCount, record.timestamp ?? nowMs, record.key, record.value, record.headers)
  return builder.finishInPlace()
}

function sizeOf(batch: readonly Waiting[]): number {
  return batch.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Returns the first records that fit into `bytesMax`, and at least one. */
function firstOf(queue: readonly Waiting[], bytesMax: number): Waiting[] {
  let total = 0
  const over = queue.findIndex(({ bytes }, index) => (total += bytes) > bytesMax && index > 0)
  return queue.slice(0, over === -1 ? queue.length : over)
}
