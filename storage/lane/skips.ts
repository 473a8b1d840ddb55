/**
 * A *skip* is a range of numbers that the owner of a lane has given up, because the store has locked one of their keys (ADR 20). The journal
 * has the skips of each lane. Objects at these numbers may exist or appear, and never count.
 */
import type { LogVersion } from '../types.ts'

/** The numbers [fromSeq, toSeq). Lists of these are in ascending order. */
export interface SeqRange {
  readonly fromSeq: LogVersion
  readonly toSeq: LogVersion
}

export function isSkipped(seq: LogVersion, skips: readonly SeqRange[] = []): boolean {
  return skips.some(({ fromSeq, toSeq }) => fromSeq <= seq && seq < toSeq)
}

/** Returns the first number from `seq` on that is not skipped. */
export function pastSkips(seq: LogVersion, skips: readonly SeqRange[] = []): LogVersion {
  return skips.reduce((next, { fromSeq, toSeq }) => (fromSeq <= next && next < toSeq ? toSeq : next), seq)
}

/** The number after the last skip, or 0. The search for the end of the lane must not begin below it. */
export function endOfSkips(skips: readonly SeqRange[] = []): LogVersion {
  return skips.at(-1)?.toSeq ?? 0
}
