/**
 * Limits the bytes in flight to the store. There is no limit until the store or the uplink is overloaded. Then the window is halved
 * repeatedly while the overload lasts, and each write that ends in time raises it a little (ADR 12).
 */

const BYTES_MIN = 256 * 1024
/** `BYTES_FIRST` is the window after the first overload. Once it has grown to `BYTES_OPEN`, the limit is lifted. */
const BYTES_FIRST = 32 * 1024 * 1024
const BYTES_OPEN = 128 * 1024 * 1024
/** A write raises the window by this fraction of its size, and by at least `RAISE_BYTES_MIN`. */
const RAISE_PART = 1 / 4
const RAISE_BYTES_MIN = 16 * 1024
/** A write is late after this time, plus twice the latency of the store, plus a second for each MiB. */
const LATE_MS = 2000
const LATE_BYTES_PER_MS = 1024
const LATENCY_MS_MAX = 10_000
/** A healthy store fails a request now and then. It counts as overloaded if it fails twice within this many writes. */
const FAILURES_WITHIN = 16

/** A write up to this size takes the latency of the store, and hardly any bandwidth. */
export const smallWriteBytes = 64 * 1024

export class UploadWindow {
  #bytes = Infinity
  #latencyMs = 0
  #halvedMs = -Infinity
  #writesSinceFailure = Infinity

  get bytes(): number {
    return this.#bytes
  }

  /**
   * Milliseconds after which a write of this size is late. The store's latency is allowed for, because a smaller window would not reduce
   * it.
   */
  lateMs(bytes = 0): number {
    return LATE_MS + 2 * this.#latencyMs + bytes / LATE_BYTES_PER_MS
  }

  /** Returns whether the write was in time. */
  written(bytes: number, ms: number): boolean {
    const isInTime = ms <= this.lateMs(bytes)
    this.#writesSinceFailure++
    if (bytes <= smallWriteBytes) this.#latencyMs = Math.min(ms, (this.#latencyMs + ms) / 2, LATENCY_MS_MAX)
    if (isInTime) this.#bytes += Math.max(RAISE_BYTES_MIN, bytes * RAISE_PART)
    if (this.#bytes >= BYTES_OPEN) this.#bytes = Infinity
    return isInTime
  }

  /** Writes that were in flight together halve the window once. */
  failed(startedMs: number, nowMs: number): void {
    if (this.#writesSinceFailure < FAILURES_WITHIN && startedMs >= this.#halvedMs) this.halve(nowMs)
    this.#writesSinceFailure = 0
  }

  halve(nowMs: number): void {
    this.#bytes = this.#bytes === Infinity ? BYTES_FIRST : Math.max(BYTES_MIN, this.#bytes / 2)
    this.#halvedMs = nowMs
  }
}
