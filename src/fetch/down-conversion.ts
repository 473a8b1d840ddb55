/** Collects the records of a fetch as message sets, for consumers that predate record batches (Fetch v0–3, ADR 4). */
import type { Slots } from '../../storage/tasks/slots.ts'
import { TimeSlice } from '../../storage/tasks/time-slices.ts'
import { RECORD_BYTES_PER_PARTITION } from './batch-converter.ts'
import type { BatchConverter } from './batch-converter.ts'
import { collect } from './collect.ts'
import type { CollectOptions } from './collect.ts'
import type { PartitionFetch } from './partition-fetch.ts'

export interface DownConversionOptions extends CollectOptions {
  readonly format: 0 | 1
  readonly converter: BatchConverter
  /** Limits the fetches that convert at the same time: no budget counts their messages until the response exists (P8). */
  readonly conversions: Slots
  readonly answerBytesMax: () => number
}

/** The most times that one fetch reads further after batches without messages. */
const ROUNDS_MAX = 64

/**
 * Fills `reads` with message sets. These consumers advance only by the offsets of messages: after a response of nothing but transaction
 * markers or compacted records they would ask for the same offset for ever. So the fetch reads further in such a partition, or waits at its
 * end.
 */
export async function collectMessageSets(reads: readonly PartitionFetch[], options: DownConversionOptions): Promise<void> {
  const { clock, signal, conversions, converter, format } = options
  const untilMs = clock.monotonic() + options.maxWaitMs
  let pending = reads
  let total = 0
  for (let round = 0; round < ROUNDS_MAX && pending.length > 0 && (total === 0 || total < options.maxBytes); round++) {
    await collect(pending, { ...options, maxBytes: options.maxBytes - total, maxWaitMs: total > 0 ? 0 : untilMs - clock.monotonic() })
    const filled = pending.filter(({ bytes }) => bytes > 0)
    if (filled.length === 0) return
    if (!(await conversions.enter(signal))) return filled.forEach(read => read.forget())
    const skipped: PartitionFetch[] = []
    const maxBytes = Math.min(options.maxBytes, options.answerBytesMax())
    const timeSlice = new TimeSlice(clock)
    try {
      // Fetches that wait for a conversion would otherwise all run in one turn.
      await timeSlice.next()
      for (const read of filled) {
        if (timeSlice.isOver) await timeSlice.next()
        if (total > 0 && total >= maxBytes) {
          read.forget()
          continue
        }
        const limits = { fromOffset: read.fetchOffset, maxBytes: Math.min(read.maxBytes, maxBytes - total), atLeastOne: total === 0 }
        const { bytes, nextOffset } = await converter.convert(`${read.topic} ${read.partition}`, read.chunks, { ...limits, format })
        read.replaceRecords(bytes)
        total += bytes.length
        if (bytes.length > 0 || nextOffset === read.fetchOffset) continue
        read.skipTo(nextOffset, RECORD_BYTES_PER_PARTITION)
        skipped.push(read)
      }
    } finally {
      conversions.leave()
    }
    pending = total === 0 && skipped.length > 0 ? reads : skipped
  }
}
