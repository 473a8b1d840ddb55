import { BATCH_HEADER_SIZE, batchSize, lastOffset } from '../../protocol/records/batch.ts'

/** Returns the offset after the last whole batch of a partition's records, or null if there is none. */
export function offsetAfter(chunks: readonly Uint8Array[] | null | undefined): number | null {
  const batches = chunks?.at(-1)
  let next: number | null = null
  for (let at = 0; batches !== undefined && at + BATCH_HEADER_SIZE <= batches.length;) {
    const size = batchSize(batches, at)
    if (size < BATCH_HEADER_SIZE || at + size > batches.length) break
    next = lastOffset(batches, at) + 1
    at += size
  }
  return next
}
