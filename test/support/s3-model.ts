/**
 * How long S3 Standard takes to answer, and how often it fails. The store of the simulations and the proxy of the bench both ask this model.
 * bench/README.md has the origin of each figure, and `src/cost/prices.ts` the prices.
 */
export type RequestKind = 'GET' | 'HEAD' | 'PUT' | 'LIST' | 'DELETE'

/** `slow-down` is a 503. A 500 comes before the effect of the request, or after it. */
export type Failure = 'slow-down' | 'error-before' | 'error-after'

export interface S3ModelOptions {
  /** Without it, each request takes the median time of its kind, and none fails. */
  readonly random?: () => number
  /** What all connections carry together, in each direction. */
  readonly lineBytesPerSecond?: number
}

const MEDIAN_MS: Readonly<Record<RequestKind, number>> = { GET: 26, HEAD: 20, PUT: 45, LIST: 50, DELETE: 50 }
/** A PUT of this size or more takes that much longer than a tiny one, besides the time for its bytes. */
const LARGE_PUT = { bytes: 500_000, extraMs: 19 }
const CONNECTION_BYTES_PER_MS = 80_000
/** The network of a small instance: 5 Gbit/s. */
const LINE_BYTES_PER_SECOND = 625e6

export class S3Model {
  readonly #random: (() => number) | undefined
  readonly #lineBytesPerMs: number
  readonly #lineIsFreeAtMs = { up: 0, down: 0 }

  constructor({ random, lineBytesPerSecond = LINE_BYTES_PER_SECOND }: S3ModelOptions = {}) {
    this.#random = random
    this.#lineBytesPerMs = lineBytesPerSecond / 1000
  }

  /** Returns the time from the last byte of a request to the first byte of its response. */
  waitMs(kind: RequestKind, sentBytes: number): number {
    const medianMs = MEDIAN_MS[kind] + (kind === 'PUT' ? LARGE_PUT.extraMs * Math.min(1, sentBytes / LARGE_PUT.bytes) : 0)
    const random = this.#random
    if (random === undefined) return medianMs
    const normal = Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random())
    const tail = random()
    const stallMs = tail < 0.001 ? 500 + 1500 * random() : tail < 0.021 ? 30 + 80 * random() : 0
    return medianMs * Math.exp(0.22 * normal) + stallMs
  }

  /** Reserves the line for a body that begins now, and returns the time until its last byte has arrived. */
  transferMs(direction: 'up' | 'down', bytes: number, nowMs: number): number {
    if (bytes === 0) return 0
    const doneAtMs = Math.max(nowMs, this.#lineIsFreeAtMs[direction]) + bytes / this.#lineBytesPerMs
    this.#lineIsFreeAtMs[direction] = doneAtMs
    return Math.max(doneAtMs - nowMs, bytes / CONNECTION_BYTES_PER_MS)
  }

  drawFailure(): Failure | null {
    const drawn = this.#random?.() ?? 1
    return drawn < 0.001 ? 'slow-down' : drawn < 0.0011 ? 'error-before' : drawn < 0.0012 ? 'error-after' : null
  }
}
