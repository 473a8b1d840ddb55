/** Translates between the record batches of a log and the ranges of offsets that share groups acquire. */
import {
  CODEC_NONE,
  attributes,
  baseOffset,
  codecOf,
  isControl,
  isTransactional,
  iterateBatches,
  lastOffset,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import { cutBatch } from '../../protocol/records/cut-batch.ts'
import { DecompressionError } from '../../protocol/records/errors.ts'
import { RecordCursor } from '../../protocol/records/record.ts'
import { RECORD_BYTES_PER_TURN } from '../../storage/partition/record-jobs.ts'
import type { AbortedTransaction } from '../../storage/partition/types.ts'
import type { Acquired, Range, Span } from './deliveries.ts'

/** Smaller batches are sent whole, even if few of their records are acquired. */
const CUT_BYTES_MIN = 4096
/** Maximum number of batches with offset gaps that one read decodes. */
const DECODED_MAX = 4

export interface AcquiredRecords {
  readonly firstOffset: number
  lastOffset: number
  readonly deliveryCount: number
}

/**
 * Yields the offsets of a read without omission, from `fromOffset` on. Gaps, markers and aborted records have no batch: share consumers do
 * not filter, and they need memory for each offset that they acquire.
 */
export function* spansOf(
  chunks: readonly Uint8Array[],
  fromOffset: number,
  aborted: readonly Pick<AbortedTransaction, 'producerId' | 'firstOffset'>[],
): Generator<Span, void> {
  const aborting = new Set<number>()
  let [next, nextAborted, decoded] = [fromOffset, 0, 0]
  for (const chunk of chunks) {
    for (const { start, end: stop } of iterateBatches(chunk)) {
      const batch = chunk.subarray(start, stop)
      const whole = { first: baseOffset(batch, 0), end: lastOffset(batch, 0) + 1 }
      const flags = attributes(batch, 0)
      while ((aborted[nextAborted]?.firstOffset ?? Infinity) < whole.end) aborting.add(aborted[nextAborted++]!.producerId)
      if (isControl(flags)) aborting.delete(producerId(batch, 0))
      const isHidden = isControl(flags) || (isTransactional(flags) && aborting.has(producerId(batch, 0)))
      const hasGaps = !isHidden && recordCount(batch, 0) < whole.end - whole.first
      if (hasGaps && ++decoded > DECODED_MAX) return
      for (const { first, end } of isHidden ? [] : hasGaps ? rangesIn(batch, whole) : [whole]) {
        if (end <= next) continue
        if (first > next) yield { first: next, end: first, batch: null }
        yield { first: Math.max(first, next), end, batch }
        next = end
      }
      if (whole.end > next) yield { first: next, end: whole.end, batch: null }
      next = Math.max(next, whole.end)
    }
  }
}

/**
 * Yields the offset ranges that have records. If the batch is too large to decode here, yields its whole range: the consumer then reports
 * the gaps.
 */
function* rangesIn(batch: Uint8Array, whole: Range): Generator<Range, void> {
  const cursor = new RecordCursor()
  try {
    cursor.reset(batch, 0, { maxBytes: RECORD_BYTES_PER_TURN })
  } catch (error) {
    if (!(error instanceof DecompressionError) || error.reason !== 'too-large') throw error
    yield whole
    return
  }
  let [first, end] = [whole.first, whole.first]
  while (cursor.next()) {
    if (cursor.offset > end) {
      if (end > first) yield { first, end }
      first = cursor.offset
    }
    end = cursor.offset + 1
  }
  if (end > first) yield { first, end }
}

/** Returns the batches that contain acquired records. A batch is cut if most of it is not needed, unless it is compressed. */
export function chunksOf(acquired: readonly Acquired[]): Uint8Array[] {
  const chunks: Uint8Array[] = []
  let first = Infinity
  for (const [index, { batch, end, first: own }] of acquired.entries()) {
    first = Math.min(first, own)
    if (acquired[index + 1]?.batch === batch) continue
    const isSmallPart = batch.length >= CUT_BYTES_MIN && 2 * (end - first) <= lastOffset(batch, 0) - baseOffset(batch, 0)
    if (isSmallPart && codecOf(attributes(batch, 0)) === CODEC_NONE) chunks.push(...cutBatch(batch, first, end))
    else chunks.push(batch)
    first = Infinity
  }
  return chunks
}

/** Returns the ranges as the protocol has them, with neighbours joined. */
export function acquiredRecordsOf(acquired: readonly Acquired[]): AcquiredRecords[] {
  const ranges: AcquiredRecords[] = []
  for (const { first, end, deliveries } of acquired) {
    const last = ranges.at(-1)
    if (last?.lastOffset === first - 1 && last.deliveryCount === deliveries) last.lastOffset = end - 1
    else ranges.push({ firstOffset: first, lastOffset: end - 1, deliveryCount: deliveries })
  }
  return ranges
}
