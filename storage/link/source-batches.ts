/** Reads the batches that a source has returned to a fetch with `read_committed`. */
import * as header from '../../protocol/records/batch.ts'
import type { Offset } from '../types.ts'

/** The part of a fetch response for one partition. */
export interface Fetched {
  readonly records: Uint8Array
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: Offset }[]
}

export interface SourceBatch {
  readonly bytes: Uint8Array
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly kind: 'committed' | 'aborted' | 'control'
}

/** The source has returned bytes that cannot be copied. */
export class UnreadableError extends Error {
  override readonly name = 'UnreadableError'
}

/** The source has other records than those that were copied from the same offsets. */
export class DivergedError extends UnreadableError {}

/** Leaves out a last batch that is cut off. Throws UnreadableError. */
export function* sourceBatches({ records, aborted }: Fetched): Generator<SourceBatch, void, void> {
  const upcoming = aborted.toSorted((a, b) => b.firstOffset - a.firstOffset)
  const aborting = new Set<number>()
  let previousEnd = 0
  for (let at = 0; at + header.MAGIC_AT < records.length;) {
    const [baseOffset, size, magic] = [header.baseOffset(records, at), header.batchSize(records, at), header.magic(records, at)]
    const refuse = (problem: string): UnreadableError => new UnreadableError(`the batch at offset ${baseOffset} ${problem}`)
    if (magic !== header.MAGIC_V2) throw refuse(`has message format ${magic}; only that of Kafka 0.11 and later is copied`)
    if (size < header.BATCH_HEADER_SIZE) throw refuse(`has ${size} bytes`)
    if (at + size > records.length) return
    const bytes = records.subarray(at, (at += size))
    const endOffset = header.lastOffset(bytes, 0) + 1
    if (baseOffset < previousEnd || endOffset <= baseOffset || !Number.isSafeInteger(endOffset)) throw refuse('has offsets out of order')
    previousEnd = endOffset
    while (upcoming.length > 0 && upcoming.at(-1)!.firstOffset < endOffset) aborting.add(upcoming.pop()!.producerId)
    const [flags, producerId] = [header.attributes(bytes, 0), header.producerId(bytes, 0)]
    if (header.isControl(flags)) aborting.delete(producerId)
    const isAborted = header.isTransactional(flags) && aborting.has(producerId)
    const kind = header.isControl(flags) ? 'control' : isAborted ? 'aborted' : 'committed'
    // Batches that will be skipped are checked here, so that a damaged header cannot hide records. Committed ones are checked when copied.
    if (kind !== 'committed' && header.crc(bytes, 0) !== header.computeCrc(bytes, 0)) throw refuse('has a CRC that does not match')
    yield { bytes, baseOffset, endOffset, kind }
  }
}

/** Yields the batches before the first unreadable one. The error is reported later, when the same response is copied. */
export function* readableBatches(fetched: Fetched): Generator<SourceBatch, void, void> {
  try {
    yield* sourceBatches(fetched)
  } catch (error) {
    if (!(error instanceof UnreadableError)) throw error
  }
}
