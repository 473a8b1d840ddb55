/** Makes a smaller batch of some records of a batch. */
import { BATCH_HEADER_SIZE, makeAttributes, CODEC_NONE, readBatchHeader, writeBatchHeader } from './batch.ts'
import { RecordCursor } from './record.ts'

/**
 * Returns an uncompressed copy with the records from `fromOffset` on that fit into `maxBytes`, and at least one. The base offset stays, as
 * after compaction. The batch ends with its last record, so that a consumer continues behind that.
 *
 * @param batch one valid batch without a producer, with a record at or after `fromOffset`
 */
export function fitBatch(batch: Uint8Array, fromOffset: number, maxBytes: number): Uint8Array {
  const header = readBatchHeader(batch, 0)
  if (header.recordCount <= 1) return batch
  const cursor = new RecordCursor()
  cursor.reset(batch, 0, { maxBytes: 2 ** 30 })
  let start = header.codec === CODEC_NONE ? BATCH_HEADER_SIZE : 0
  let [end, recordCount, lastOffsetDelta, maxTimestamp] = [start, 0, 0, -Infinity]
  while (cursor.next()) {
    if (cursor.offset < fromOffset) {
      start = end = cursor.recordEnd
      continue
    }
    if (recordCount > 0 && BATCH_HEADER_SIZE + cursor.recordEnd - start > maxBytes) break
    end = cursor.recordEnd
    recordCount++
    lastOffsetDelta = cursor.offsetDelta
    maxTimestamp = Math.max(maxTimestamp, cursor.timestamp)
  }
  const fitted = new Uint8Array(BATCH_HEADER_SIZE + end - start)
  fitted.set(cursor.bytes.subarray(start, end), BATCH_HEADER_SIZE)
  const attributes = makeAttributes(CODEC_NONE, header.timestampType, false, false)
  writeBatchHeader(fitted, 0, fitted.length, { ...header, attributes, recordCount, lastOffsetDelta, maxTimestamp })
  return fitted
}
