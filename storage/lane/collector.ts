/**
 * Deletes lane objects that are no longer needed (P5). The rules:
 * - a segment is deleted when no recovery can need it (it is below the oldest checkpoint from which one may start) and none of its
 *   batches is still to be flushed;
 * - a segment beyond a fence does not count and is deleted;
 * - a fence or wall is never deleted, so that an owner that was suspended all the time still runs into it.
 *
 * The collector remembers which segments are left. So the cost of a run depends on new segments and on those that must stay, and a
 * lane is listed only once, and now and then for strays (`strays.ts`).
 */
import type { ObjectStore } from '../objects/object-store.ts'
import { lanePrefix, laneSegmentKey } from '../paths.ts'
import type { LogVersion } from '../types.ts'
import { listSegments } from './listing.ts'
import { keyBefore, writeMark } from './mark.ts'
import { deleteStrays } from './strays.ts'
import type { LaneId } from './types.ts'

/** Most keys in one delete call. */
const deleteBatch = 500
/** Deleted segments between two searches for *strays*: segments that a late write has created again after their deletion. */
const sweepEvery = 1024
/** Most collections between two marks (`mark.ts`). About one checkpoint is deleted before each. */
const markEvery = 100

export interface CollectionRequest {
  /**
   * No recovery needs a segment below this seq. For a live lane: the seq of the oldest checkpoint that is kept. For a dead lane whose state
   * is in a durable checkpoint of its successor: the seq of its fence.
   */
  readonly belowSeq: LogVersion
  /** True if a batch of this segment is not yet in its table, or if a running read can get it only from this segment. */
  readonly isNeeded: (seq: LogVersion) => boolean
}

export interface Collection {
  readonly deleted: readonly LogVersion[]
  readonly held: readonly LogVersion[]
}

/**
 * Decides which of the segments `candidates` to delete. Pure. The caller must leave fences and walls out of the candidates; `fenceSeq`
 * itself is skipped.
 */
export function planCollection(candidates: readonly LogVersion[], request: CollectionRequest, fenceSeq: LogVersion = Infinity): Collection {
  const deleted: LogVersion[] = []
  const held: LogVersion[] = []
  for (const seq of candidates) {
    if (seq === fenceSeq) continue
    if (seq > fenceSeq || (seq < request.belowSeq && !request.isNeeded(seq))) deleted.push(seq)
    else held.push(seq)
  }
  return { deleted, held }
}

export interface LaneCollectorConfig {
  readonly store: ObjectStore
  readonly lane: LaneId
  /** A live lane (its writer is in this process): `firstSeq` of the writer. A dead one: the result of `fenceLane`. */
  readonly of: { readonly kind: 'live'; readonly firstSeq: LogVersion } | { readonly kind: 'dead'; readonly fenceSeq: LogVersion }
}

/** Collects one lane. Only one `collect` may run at a time. */
export class LaneCollector {
  readonly #store: ObjectStore
  readonly #lane: LaneId
  readonly #fenceSeq: LogVersion
  /** Segments below `#seenTo` that exist. */
  #held: LogVersion[] = []
  /** Every segment below this number is in `#held` or deleted. Null until a dead lane is listed. */
  #seenTo: LogVersion | null
  #running = false
  #deletedSinceSweep = 0
  /** Whether a listing of the store has to pass deleted keys. Each number is then searched for strays only twice. */
  #keepsDeleted = false
  /** The numbers below which sweeps have searched. */
  #swept = { once: 0, twice: 0 }
  #runsUntilMark = 0

  constructor(config: LaneCollectorConfig) {
    this.#store = config.store
    this.#lane = config.lane
    this.#fenceSeq = config.of.kind === 'dead' ? config.of.fenceSeq : Infinity
    this.#seenTo = config.of.kind === 'live' ? config.of.firstSeq : null
  }

  /** True for a dead lane of which only fences and walls are left: `collect` will never find anything to delete. */
  get isFinished(): boolean {
    return this.#fenceSeq !== Infinity && this.#seenTo !== null && this.#held.length === 0
  }

  /** Whether all segments below `seq` are deleted. */
  isClearBelow(seq: LogVersion): boolean {
    return (this.#seenTo ?? -1) >= seq && this.#held.every(held => held >= seq)
  }

  /**
   * Deletes segments that are no longer needed, in batches; returns their number. Throws StoreErrors; the next call tries the remaining
   * ones again.
   */
  async collect(request: CollectionRequest, signal?: AbortSignal): Promise<number> {
    if (this.#running) throw new Error('a collection of this lane is running')
    this.#running = true
    try {
      const { deleted, held } = planCollection(await this.#candidates(request), request, this.#fenceSeq)
      for (let i = 0; i < deleted.length; i += deleteBatch) {
        if (signal?.aborted === true) return i
        const seqs = deleted.slice(i, i + deleteBatch)
        await this.#store.delete(seqs.map(seq => laneSegmentKey(this.#lane.brokerId, this.#lane.incarnation, seq)))
        // Only after the call, so that the segments of a failed one are tried again.
        this.#held = [...deleted.slice(i + deleteBatch), ...held]
      }
      this.#deletedSinceSweep += deleted.length
      if (this.#deletedSinceSweep >= sweepEvery && this.#fenceSeq === Infinity) await this.#sweep()
      if (this.#keepsDeleted && --this.#runsUntilMark <= 0) await this.#mark(request.belowSeq)
      return deleted.length
    } finally {
      this.#running = false
    }
  }

  async #sweep(): Promise<void> {
    const clearBelow = this.#held.reduce((first, seq) => Math.min(first, seq), this.#seenTo!)
    const folder = lanePrefix(this.#lane.brokerId, this.#lane.incarnation)
    // A held segment may keep the range empty for days.
    if (!this.#keepsDeleted || this.#swept.twice < clearBelow)
      await deleteStrays(this.#store, folder, clearBelow, async () => {
        this.#keepsDeleted = true
        return keyBefore(folder, this.#swept.twice)
      })
    this.#swept = { once: clearBelow, twice: this.#swept.once }
    this.#deletedSinceSweep = 0
    this.#runsUntilMark = 0
  }

  async #mark(checkpoints: LogVersion): Promise<void> {
    // This comes first, so that a full store fails only one collection.
    this.#runsUntilMark = markEvery
    await writeMark(this.#store, this.#lane, { segments: this.#swept.twice, checkpoints })
  }

  async #candidates(request: CollectionRequest): Promise<readonly LogVersion[]> {
    if (this.#seenTo === null) {
      const found: LogVersion[] = []
      for await (const { seq, kind } of listSegments(this.#store, this.#lane, 'mark')) if (kind === 'segment') found.push(seq)
      this.#held = found
      this.#seenTo = Infinity
    }
    for (; this.#seenTo < request.belowSeq; this.#seenTo++) this.#held.push(this.#seenTo)
    return this.#held
  }
}
