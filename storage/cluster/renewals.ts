/** Tells a starting broker whether another one runs: whether it has written a heartbeat or a spare heartbeat since it was first checked. */
import { SingleFlight } from '../tasks/single-flight.ts'
import { within } from '../tasks/timeout.ts'
import type { Incarnation } from '../types.ts'
import type { MemberContext } from './context.ts'
import { readHeartbeat, spareHeartbeatMs } from './heartbeat-object.ts'

/** What the first successful read and listing have shown of one broker. */
interface FirstSeen {
  heartbeat?: string | null
  spareMs?: number
  readonly listing: SingleFlight
  /** Resolves when a listing has shown a later spare heartbeat. */
  readonly newSpare: PromiseWithResolvers<true>
}

export class Renewals {
  readonly #context: MemberContext
  readonly #signal: AbortSignal
  readonly #seen = new Map<Incarnation, FirstSeen>()

  constructor(context: MemberContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
  }

  /** Returns false if the store does not tell in time. Never rejects. */
  hasRenewed(other: Incarnation): Promise<boolean> {
    const first = this.#seen.getOrInsertComputed(other, () => ({ listing: new SingleFlight(), newSpare: Promise.withResolvers<true>() }))
    // A slow listing must not delay the next read, nor a blocked read the result of a listing.
    if (this.#context.locksKeys?.() === true) void first.listing.run(() => this.#listSpares(other, first))
    return Promise.race([first.newSpare.promise, this.#hasNewHeartbeat(other, first)])
  }

  async #hasNewHeartbeat(other: Incarnation, first: FirstSeen): Promise<boolean> {
    const { env, store, options } = this.#context
    const heartbeat = await within(env.clock, options.session.timeoutMs, readHeartbeat(store, other), this.#signal)
    if (heartbeat === undefined) return false
    if (first.heartbeat === undefined) first.heartbeat = heartbeat
    return heartbeat !== null && heartbeat !== first.heartbeat
  }

  async #listSpares(other: Incarnation, first: FirstSeen): Promise<void> {
    const { env, store, options } = this.#context
    const { intervalMs, timeoutMs } = options.session
    const spareMs = await within(env.clock, timeoutMs, spareHeartbeatMs(store, other, intervalMs), this.#signal)
    // A listing can miss an old spare heartbeat, so only a second one proves a write.
    if (typeof spareMs !== 'number') return
    first.spareMs ??= spareMs
    if (spareMs > first.spareMs) first.newSpare.resolve(true)
  }
}
