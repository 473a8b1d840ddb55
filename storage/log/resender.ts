/**
 * Sends a second copy of a slow conditional write, within a budget. A few requests to a bucket take many times longer than usual, or get no
 * answer, and a new request is not affected by that.
 *
 * A write may be slow before it takes effect, or only in its answer. A copy helps in the first case. In the second case the copy only finds
 * that the object exists, so the object is also read at the same time: the first of the three requests to prove the write ends the wait.
 *
 * The copies have the same key and bytes, so at most one creates the object. The other returns `exists`, which `create-once.ts` settles by
 * the commit id. A copy that lands late is like any late write with an unknown outcome: it fails on a fence, and in the place of a
 * collected segment it is below the checkpoints, where no recovery looks (`lane/strays.ts`).
 */
import type { Clock } from '../env.ts'
import { bodyBytes } from '../objects/keys.ts'
import type { ObjectStore, PutOutcome } from '../objects/object-store.ts'

/** A write counts as stuck after this time, plus the time for its size at `STUCK_BYTES_PER_MS`. */
const STUCK_MS = 1000
const STUCK_BYTES_PER_MS = 8 * 1024
/** Larger writes are repeated only when they are stuck: their time depends on the bandwidth, which a copy would take away. */
const EARLY_BYTES_MAX = 1024 * 1024
const EARLY_MS_MIN = 20
/** The share of the budget that the threshold for a copy (`#earlyMs`) aims to use, so that some is left for a run of slow writes. */
const EARLY_SHARE = 0.8
/** The credit, in copies, that only stuck writes may use, and the most credit that can be saved up. */
const RESERVE = 3
const CREDIT_MAX = 10
/** The threshold for a copy is a quantile of the last `SAMPLES` write times, recomputed every `SAMPLES_PER_UPDATE` writes. */
const SAMPLES = 256
const SAMPLES_PER_UPDATE = 32

export class Resender {
  readonly #clock: Clock
  readonly #share: number
  readonly #mayCopy: (bytes: number) => boolean
  #credit = RESERVE
  #earlyMs = Infinity
  readonly #timesMs = new Float64Array(SAMPLES)
  #samples = 0

  /** `share`: the most copies per write, on average. `mayCopy`: whether the uplink has capacity for a copy now. */
  constructor(clock: Clock, share: number, mayCopy: (bytes: number) => boolean = () => true) {
    this.#clock = clock
    this.#share = share
    this.#mayCopy = mayCopy
  }

  /**
   * Like `store.putIfAbsent`, for a bucket. `signal` aborts both copies, because the body's memory may be released after it. It keeps a
   * listener, so it must belong to this object alone.
   * `isThere` reads the key and returns whether it has this body.
   */
  async putIfAbsent(
    store: ObjectStore,
    key: string,
    body: readonly Uint8Array[],
    signal?: AbortSignal,
    isThere = async (): Promise<boolean> => false,
  ): Promise<PutOutcome> {
    const startedMs = this.#clock.monotonic()
    const bytes = bodyBytes(body)
    const isSmall = bytes <= EARLY_BYTES_MAX
    const stuckMs = STUCK_MS + bytes / STUCK_BYTES_PER_MS
    const earlyMs = isSmall ? Math.min(this.#earlyMs, stuckMs) : stuckMs
    this.#credit = Math.min(this.#credit + this.#share, CREDIT_MAX)
    const settled = new AbortController()
    signal?.addEventListener('abort', () => settled.abort())
    const send = (): Promise<PutOutcome> => store.putIfAbsent(key, body, settled.signal)
    const first = send()
    let outcome = await this.#within(earlyMs, first)
    if (this.#credit < RESERVE + 1) outcome ??= await this.#within(stuckMs - earlyMs, first)
    if (this.#credit < 1 || signal?.aborted === true || !this.#mayCopy(bytes)) outcome ??= await first
    if (outcome === undefined) {
      this.#credit--
      const second = send()
      // A write that has failed may have left a part of the object, which a read can find (`objects/s3/torn-writes.ts`).
      let hasFailed = false
      for (const write of [first, second])
        write.then(
          ({ kind }) => (hasFailed ||= kind === 'unknown'),
          () => (hasFailed = true),
        )
      // A read that fails proves nothing. If the cause persists, the caller's own requests run into it.
      const found = (): Promise<PutOutcome | null> =>
        isThere().then(
          isMine => (isMine && !hasFailed ? { kind: 'created' } : null),
          () => null,
        )
      outcome = await Promise.race([this.#either(first, second, found), ifCreated(found())]).finally(() => settled.abort())
    }
    if (isSmall && outcome.kind !== 'unknown') this.#record(this.#clock.monotonic() - startedMs)
    return outcome
  }

  /** The store may refuse one copy because the other one is in progress (409), so an unknown outcome waits a moment for the other. */
  async #either(first: Promise<PutOutcome>, second: Promise<PutOutcome>, found: () => Promise<PutOutcome | null>): Promise<PutOutcome> {
    const { outcome, other } = await Promise.race([
      first.then(outcome => ({ outcome, other: second })),
      second.then(outcome => ({ outcome, other: first })),
    ])
    if (outcome.kind === 'exists') return (await Promise.race([found(), ifCreated(other)])) ?? outcome
    return outcome.kind === 'unknown' ? ((await this.#within(STUCK_MS, other)) ?? outcome) : outcome
  }

  /**
   * Resolves to the outcome of `write`, or to undefined after `ms`. The helper `withTimeout` is not used, because its abort signal would
   * delay each acknowledgement. The write keeps the process alive.
   */
  #within(ms: number, write: Promise<PutOutcome>): Promise<PutOutcome | undefined> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.schedule(ms, () => resolve(undefined))
      void write.then(resolve, reject).then(() => timer.cancel())
    })
  }

  #record(ms: number): void {
    this.#timesMs[this.#samples++ % SAMPLES] = ms
    if (this.#samples % SAMPLES_PER_UPDATE !== 0) return
    const sorted = this.#timesMs.subarray(0, this.#samples).toSorted()
    this.#earlyMs = Math.max(EARLY_MS_MIN, sorted[Math.floor(sorted.length * (1 - this.#share * EARLY_SHARE))]!)
  }
}

/** Stays pending unless the outcome is `created`. */
function ifCreated(request: Promise<PutOutcome | null>): Promise<PutOutcome> {
  const { promise, resolve } = Promise.withResolvers<PutOutcome>()
  request.then(
    outcome => outcome?.kind === 'created' && resolve(outcome),
    () => undefined,
  )
  return promise
}
