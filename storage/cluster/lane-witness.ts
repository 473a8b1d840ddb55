/**
 * Tells a recovery how far the lane of a dead peer was durable according to its last heartbeat (ADR 14). That counts only if the peer has
 * run together with this process: otherwise the store may be a copy, in which the heartbeat is as outdated as the lane.
 */
import { within } from '../tasks/timeout.ts'
import type { Incarnation, LogVersion } from '../types.ts'
import type { MemberDependencies } from './context.ts'
import { durableIn, readHeartbeat } from './heartbeat-object.ts'

export class LaneWitness {
  readonly #deps: MemberDependencies
  readonly #met = new Set<Incarnation>()

  constructor(deps: MemberDependencies) {
    this.#deps = deps
  }

  /** To be called when a peer has connected to this process. */
  met(peer: Incarnation): void {
    for (const earlier of this.#met) if (!this.#deps.journal.state.incarnations.has(earlier)) this.#met.delete(earlier)
    this.#met.add(peer)
  }

  /** Returns the number below which all segments were durable, or null if it is unknown or cannot be read soon. Never rejects. */
  async durableSeqOf(peer: Incarnation): Promise<LogVersion | null> {
    const { env, store, options } = this.#deps
    if (!this.#met.has(peer)) return null
    return durableIn((await within(env.clock, options.session.intervalMs, readHeartbeat(store, peer))) ?? null)
  }
}
