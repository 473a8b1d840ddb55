/** Reads a partition of an internal topic from an offset to its end, for a coordinator that loads it. */
import { iterateBatches, lastOffset } from '../../protocol/records/batch.ts'
import type { Clock } from '../../storage/env.ts'
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Offset } from '../../storage/types.ts'

/** Maximum attempts of a read while the store is unavailable, and the pause between them. */
const READ_TRIES_MAX = 20
const READ_RETRY_MS = 250

/**
 * Visits the batches from `fromOffset` up to the high watermark, in order. `visit` gets the batch at `start` of `chunk`, which is valid
 * during the call only, and has to skip records below `from`. Returns the offset up to which everything was read.
 *
 * @throws Error when the partition cannot be read (another leader, a store that stays unavailable)
 */
export async function readLog(
  log: PartitionLog,
  clock: Clock,
  fromOffset: Offset,
  bytesMax: number,
  visit: (chunk: Uint8Array, start: number, from: Offset) => void,
): Promise<Offset> {
  // The coordinator appends as soon as it has loaded the partition.
  if (log.endCheck) await log.endCheck()
  if (log.endCheck) throw new Error(`partition ${log.partition} has not been compared with its table since a crash`)
  let next = Math.max(fromOffset, log.logStartOffset)
  let tries = 0
  while (next < log.highWatermark) {
    const outcome = await log.read({ fromOffset: next, maxBytes: bytesMax, atLeastOne: true, isolation: 'readUncommitted' })
    if (outcome.kind === 'unavailable' && ++tries < READ_TRIES_MAX) {
      await clock.sleep(READ_RETRY_MS)
      continue
    }
    if (outcome.kind === 'outOfRange' && next < log.logStartOffset) {
      next = log.logStartOffset
      continue
    }
    if (outcome.kind !== 'records') throw new Error(`partition ${log.partition} cannot be read at ${next}: ${outcome.kind}`)
    tries = 0
    const before = next
    for (const chunk of outcome.chunks) {
      for (const { start } of iterateBatches(chunk)) {
        visit(chunk, start, next)
        next = Math.max(next, lastOffset(chunk, start) + 1)
      }
    }
    // Only a gap is left up to the high watermark.
    if (next === before) break
  }
  return next
}
