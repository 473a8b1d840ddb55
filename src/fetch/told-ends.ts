/**
 * The end offsets of a partition as they are reported to clients. A mirror reports those of its source, however far the copy has got (ADR
 * 71), because programs restore their state by reading to the end.
 */
import type { PartitionLog } from '../../storage/partition/types.ts'
import type { Offset } from '../../storage/types.ts'

export type Ends = Pick<PartitionLog, 'highWatermark' | 'lastStableOffset'>

/** An end that is not known. */
export const NO_END = -1

/** The replica id with which Kafka's tools ask a replica for its own offsets. A mirror then answers for its copy. */
export const OWN_REPLICA = -2

const ofMirrors = new WeakMap<PartitionLog, MirrorEnds>()

export function isMirrorLog(log: PartitionLog): boolean {
  return log.config?.isMirror === true
}

export function toldEnds(log: PartitionLog): Ends {
  return isMirrorLog(log) ? MirrorEnds.of(log) : log
}

/**
 * The highest end offsets that the leader of a mirror has learned in its term. They are NO_END until the source has answered, because an
 * earlier leader may have reported higher ones than the copy has.
 */
export class MirrorEnds implements Ends {
  readonly #log: PartitionLog
  #isKnown = false
  #high: Offset = 0
  #stable: Offset = 0
  #acknowledged: Offset = 0
  /** The monotonic time since which the source fails for this partition; null if it does not. */
  #failingSinceMs: number | null = null

  private constructor(log: PartitionLog) {
    this.#log = log
  }

  static of(log: PartitionLog): MirrorEnds {
    return ofMirrors.getOrInsertComputed(log, () => new MirrorEnds(log))
  }

  get highWatermark(): Offset {
    return this.#isKnown ? Math.max(this.#high, this.#acknowledged, this.lastStableOffset) : NO_END
  }

  get lastStableOffset(): Offset {
    return this.#isKnown ? Math.max(this.#stable, this.#log.logEndOffset) : NO_END
  }

  heard(highWatermark: Offset, lastStableOffset: Offset): void {
    this.#isKnown = true
    this.#high = Math.max(this.#high, highWatermark)
    this.#stable = Math.max(this.#stable, lastStableOffset)
    this.#failingSinceMs = null
  }

  /** Notes that the source has records up to `end`, for example because it has accepted them from a producer of this cluster. */
  acknowledged(end: Offset): void {
    this.#acknowledged = Math.max(this.#acknowledged, end)
  }

  /** Notes that the source has not answered. Returns for how many milliseconds it has been failing. */
  failed(nowMs: number): number {
    return nowMs - (this.#failingSinceMs ??= nowMs)
  }

  /**
   * Falls back on the known ends when the source cannot be asked. Both ends then cover the records acknowledged to producers. Returns false
   * if no end is known, unless `isFinal`, which means that the source will not be asked later either.
   */
  settle(isFinal: boolean): boolean {
    this.#stable = Math.max(this.#stable, this.#acknowledged)
    return (this.#isKnown ||= isFinal)
  }
}
