/**
 * Reads the headers and indexes of the segments of a lane in order, for recovery. It takes one or two ranged GETs per segment and reads no
 * batch.
 */
import { provingAbsence } from '../objects/absence.ts'
import type { ObjectStore } from '../objects/object-store.ts'
import { laneSegmentKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { segmentProbeBytes } from './limits.ts'
import { readSegmentIndex, SegmentCorruptError, segmentHeadBytes } from './segment.ts'
import type { SegmentIndex } from './segment.ts'
import { pastSkips } from './skips.ts'
import type { SeqRange } from './skips.ts'
import type { LaneId } from './types.ts'

/**
 * A segment below the end of the lane is missing. Either its owner, not yet aware of the fence, has written a checkpoint and collected the
 * segments below it, or the lane was damaged. Read the newest checkpoint again: if it is a later one, start again from it; else data is
 * lost.
 */
export class LaneGapError extends Error {
  readonly seq: LogVersion
  constructor(lane: LaneId, seq: LogVersion, toSeq: LogVersion) {
    super(`segment ${seq} of lane ${lane.brokerId}/${lane.incarnation} is missing; the lane ends at ${toSeq}`)
    this.name = 'LaneGapError'
    this.seq = seq
  }
}

export interface ScanOptions {
  /** The number of the fence that ends the lane. A missing segment below it is a LaneGapError. */
  readonly toSeq?: LogVersion
  readonly skips?: readonly SeqRange[] | undefined
  /** GETs at once; default 16. */
  readonly concurrency?: number
  /** Called for each segment below `toSeq` that is missing or damaged, and that the scan then leaves out. Without it, the scan throws. */
  readonly onLost?: (seq: LogVersion, error: LaneGapError | SegmentCorruptError) => void
}

/**
 * Segments from `fromSeq` on, in order. With `toSeq`, exactly those below it. Without it, the scan ends before the first missing
 * number, or with the first fence or wall. Neither is sure to be the end of the lane (fence.ts), so recovery always passes `toSeq`.
 *
 * Throws SegmentCorruptError, LaneGapError and StoreErrors.
 */
export async function* scanSegments(
  store: ObjectStore,
  lane: LaneId,
  fromSeq: LogVersion,
  options: ScanOptions = {},
): AsyncGenerator<SegmentIndex> {
  const { toSeq = Infinity, skips, concurrency = 16, onLost } = options
  const ahead: Promise<SegmentIndex | null>[] = []
  let asked = pastSkips(fromSeq, skips)
  let width = toSeq === Infinity ? 1 : concurrency
  for (let seq = asked; seq < toSeq; seq = pastSkips(seq + 1, skips)) {
    for (; ahead.length < width && asked < toSeq; asked = pastSkips(asked + 1, skips)) {
      const read = readSegmentHead(store, lane, asked)
      // An error is thrown when this read is awaited below, which may never happen.
      read.catch(() => undefined)
      ahead.push(read)
    }
    let index: SegmentIndex | null
    try {
      index = await ahead.shift()!
      // A fence or wall below the end of the lane has taken the place of a collected segment.
      if (toSeq !== Infinity && index?.kind !== 'segment') throw new LaneGapError(lane, seq, toSeq)
    } catch (error) {
      if (onLost === undefined || !(error instanceof LaneGapError || error instanceof SegmentCorruptError)) throw error
      onLost(seq, error)
      continue
    }
    if (index === null) return
    yield index
    if (index.kind !== 'segment') return
    width = Math.min(concurrency, width * 2)
  }
}

/** Header and index of one segment, fence or wall; null if it does not exist. Throws SegmentCorruptError. */
export async function readSegmentHead(store: ObjectStore, lane: LaneId, seq: LogVersion): Promise<SegmentIndex | null> {
  const key = laneSegmentKey(lane.brokerId, lane.incarnation, seq)
  try {
    let bytes = await provingAbsence(store).getRange(key, 0, segmentProbeBytes)
    if (bytes === null) return null
    const isWhole = bytes.byteLength < segmentProbeBytes
    const headBytes = segmentHeadBytes(bytes)
    if (headBytes > bytes.byteLength && !isWhole) {
      const rest = await provingAbsence(store).getRange(key, bytes.byteLength, headBytes)
      bytes = Buffer.concat(rest === null ? [bytes] : [bytes, rest])
    }
    // The batches themselves are checked when they are read.
    return readSegmentIndex(bytes, { lane, seq })
  } catch (error) {
    if (error instanceof SegmentCorruptError) throw new SegmentCorruptError(`${key}: ${error.message}`, { cause: error })
    throw error
  }
}
