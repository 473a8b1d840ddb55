/**
 * Detects producers that still write directly to a partition of the source. Batches that this cluster forwarded are recognised by their
 * producer id if the producer is idempotent, and otherwise by the offset in the source's acknowledgement, which may arrive before or after
 * the batch is copied.
 */
import { forgetOldest } from '../../../storage/forget-oldest.ts'
import type { Offset } from '../../../storage/types.ts'

/** A copied batch that matches no acknowledgement within this time counts as written by another producer. */
const CLAIM_MS = 2000
const ACKNOWLEDGED_MAX = 100_000

export class OtherWriters {
  /** The number of forwarded batches that the source has not answered yet. */
  open = 0
  readonly #sinceMs: number
  #lastWriteAt: number | null = null
  #hasCaughtUp = false
  readonly #acknowledged = new Set<Offset>()
  /** Copied batches that match no acknowledgement yet: by base offset, the time at which they were copied. */
  readonly #unclaimed = new Map<Offset, number>()

  /** All times are Unix milliseconds. */
  constructor(nowMs: number) {
    this.#sinceMs = nowMs
  }

  /**
   * Notes that the mirror has caught up, so the time of copying is now the time of writing. Before that, batch timestamps are used instead.
   */
  caughtUp(): void {
    this.#hasCaughtUp = true
  }

  /** Notes that a batch without a producer id was copied. */
  copied(baseOffset: Offset, maxTimestamp: number, nowMs: number): void {
    if (this.#acknowledged.delete(baseOffset)) return
    if (!this.#hasCaughtUp) return this.#written(Math.min(nowMs, maxTimestamp))
    this.#unclaimed.set(baseOffset, nowMs)
    this.#settle(nowMs)
  }

  /** Notes that the source has acknowledged a forwarded batch without a producer id. */
  acknowledged(baseOffset: Offset, logEndOffset: Offset): void {
    if (this.#unclaimed.delete(baseOffset) || baseOffset < logEndOffset) return
    forgetOldest(this.#acknowledged, ACKNOWLEDGED_MAX)
    this.#acknowledged.add(baseOffset)
  }

  seen(nowMs: number): { readonly lastWriteAt: number | null; readonly quietMs: number } {
    this.#settle(nowMs)
    return { lastWriteAt: this.#lastWriteAt, quietMs: nowMs - Math.max(this.#sinceMs, this.#lastWriteAt ?? 0) }
  }

  #settle(nowMs: number): void {
    for (const [baseOffset, atMs] of this.#unclaimed) {
      if (this.open > 0 && nowMs - atMs < CLAIM_MS) return
      this.#unclaimed.delete(baseOffset)
      this.#written(atMs)
    }
  }

  #written(atMs: number): void {
    if (atMs > (this.#lastWriteAt ?? 0)) this.#lastWriteAt = atMs
  }
}
