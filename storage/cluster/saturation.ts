/**
 * Finds the *capacity* of a broker: the traffic at which its threads or its line to the store were saturated (ADR 15). Traffic alone does not
 * show saturation, because it counts only the bytes that the broker achieves, and these as producers have compressed them.
 */
import type { MemberContext } from './context.ts'

/** The part of `StorageEngine` that shows whether writes queue up. */
export interface WriteQueues {
  readonly appends: { readonly waiting: number }
  readonly pendingBytes: number
  readonly oldestInflightMs: number
  readonly committedSeq: number
}

export interface SaturationConfig extends Pick<MemberContext, 'env' | 'observer' | 'areThreadsBusy'> {
  /** The time that a small write takes at present. It grows during an outage. */
  readonly latencyMs: () => number
  /** The monotonic time at which the newest successful heartbeat began. */
  readonly renewedMs: () => number
  /** The traffic of this broker, in bytes per second. */
  readonly rate: () => number
}

export const SAMPLE_MS = 500
/** The most that one sample counts, so that a pause of the process is not taken for pressure. */
const SAMPLE_MS_MAX = 2000
/** A broker is saturated after this time under pressure. Time without pressure is deducted `RELIEF` times. */
const SATURATED_MS = 8000
const RELIEF = 2
/** For this long after a start, busy threads say nothing of the load: the code is not compiled yet, and all clients connect at once. */
export const WARM_UP_MS = 30_000
/** A write to the lane waits for the line if it takes this much longer than two small ones, and at least so many bytes are pending. */
const QUEUED = { ms: 500, bytes: 256 * 1024 } as const
/** A store that needs this long for a small write is the cause of waiting appends, and would be for other brokers too. */
const SLOW_STORE_MS = 2000
/** Below this traffic, clients are not the cause of the pressure. */
const RATE_MIN = 32 * 1024
/** The capacity is this share of the traffic at saturation, so that a dip of the traffic does not revoke the verdict. */
const CAPACITY_SHARE = 0.8
/** How long a verdict is kept. The first is short, because its cause may pass, like a busy neighbour on the machine. */
const KEPT = { firstMs: 3_600_000, growth: 4, maxMs: 24 * 3_600_000 } as const

export class Saturation {
  readonly #deps: SaturationConfig
  readonly #warmMs: number
  #sampledMs: number
  #committedSeq = 0
  #pressedMs = 0
  /** When the lane last advanced under the present pressure; Infinity if it has not. */
  #advancedMs = Infinity
  #found: { readonly capacity: number; readonly atMs: number; readonly keptMs: number } | null = null

  constructor(deps: SaturationConfig) {
    this.#deps = deps
    this.#sampledMs = deps.env.clock.monotonic()
    this.#warmMs = this.#sampledMs + WARM_UP_MS
  }

  /** Bytes per second. Undefined unless this broker was saturated recently. */
  get capacity(): number | undefined {
    const found = this.#found
    return found !== null && this.#deps.env.clock.monotonic() - found.atMs < found.keptMs ? found.capacity : undefined
  }

  /** To be called every `SAMPLE_MS`. */
  sample(queues: WriteQueues): void {
    const { env, areThreadsBusy } = this.#deps
    const nowMs = env.clock.monotonic()
    const elapsedMs = Math.min(nowMs - this.#sampledMs, SAMPLE_MS_MAX)
    const cause = areThreadsBusy?.() === true && nowMs >= this.#warmMs ? 'threads' : this.#doWritesQueue(queues) ? 'writes' : null
    if (this.#pressedMs === 0) this.#advancedMs = Infinity
    else if (queues.committedSeq !== this.#committedSeq) this.#advancedMs = nowMs
    // A lane that stands still is not saturated but broken, and a move could not end. But on a saturated line, one write can hold it up
    // for many seconds. So an earlier advance counts too, if a heartbeat has shown since then that the store is not out.
    const isMoving = queues.pendingBytes === 0 || this.#advancedMs === nowMs || this.#advancedMs < this.#deps.renewedMs()
    this.#sampledMs = nowMs
    this.#committedSeq = queues.committedSeq
    this.#pressedMs =
      cause === null ? Math.max(0, this.#pressedMs - RELIEF * elapsedMs) : Math.min(SATURATED_MS, this.#pressedMs + elapsedMs)
    if (cause !== null && isMoving && this.#pressedMs === SATURATED_MS) this.#saturated(cause, nowMs)
  }

  #doWritesQueue({ appends, pendingBytes, oldestInflightMs }: WriteQueues): boolean {
    const latencyMs = this.#deps.latencyMs()
    if (appends.waiting > 0 && latencyMs < SLOW_STORE_MS) return true
    return pendingBytes >= QUEUED.bytes && oldestInflightMs > QUEUED.ms + 2 * latencyMs
  }

  #saturated(cause: 'threads' | 'writes', atMs: number): void {
    const rate = this.#deps.rate()
    if (rate < RATE_MIN) return
    if (this.capacity === undefined)
      this.#deps.observer.info('this broker is saturated; the cluster is not packed at this load', {
        cause,
        bytesPerSecond: Math.round(rate),
      })
    this.#found = { capacity: Math.round(CAPACITY_SHARE * rate), atMs, keptMs: this.#keptMs(atMs) }
    this.#pressedMs = 0
  }

  /** A verdict is a repeat if the last one has expired, and less time has passed since then than it was kept. */
  #keptMs(nowMs: number): number {
    if (this.#found === null) return KEPT.firstMs
    const { atMs, keptMs } = this.#found
    if (nowMs - atMs < keptMs) return keptMs
    return nowMs - atMs < 2 * keptMs ? Math.min(KEPT.maxMs, KEPT.growth * keptMs) : KEPT.firstMs
  }
}
