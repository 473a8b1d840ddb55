/**
 * Lets a broker that is cut off from the store keep serving as long as no other broker has replaced it, for example when the store is down
 * for all. It checks that by sending a request to each peer: brokers answer only peers that are live in their journal, so any response is a
 * confirmation. A broker that has started since the cut is not asked.
 */
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import { peersOf } from '../../storage/cluster/context.ts'
import type { ClusterMember } from '../../storage/cluster/member.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import { SingleFlight } from '../../storage/tasks/single-flight.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Peers } from './peers.ts'

export interface CutOffGateConfig {
  readonly member: Pick<ClusterMember, 'isCutOff' | 'admit'>
  readonly journal: Pick<Journal, 'state'>
  readonly peers: Pick<Peers, 'send'>
  readonly incarnation: Incarnation
  /** How long a confirmation is valid, from the time at which it was requested. */
  readonly validMs: number
}

const RESPONSE_MS = 3000

export class CutOffGate {
  readonly #deps: CutOffGateConfig
  readonly #asking = new SingleFlight<boolean>()
  #confirmedMs = -Infinity

  constructor(deps: CutOffGateConfig) {
    this.#deps = deps
  }

  /**
   * Called before each request, like `ClusterMember.admit`. Returns null if it can be served at once, or else a promise of whether it can
   * be served. Requests of brokers do not wait for a confirmation, which may depend on them. A passive request, the fetch of a derived
   * topic, does not keep an idle broker polling the journal; the requests that follow from its records are admitted as usual.
   */
  admit(nowMs: number, isOfBroker: boolean, isPassive: boolean): Promise<boolean> | null {
    const { member, validMs } = this.#deps
    if (!member.isCutOff) return isPassive ? null : member.admit(nowMs)
    if (isOfBroker || nowMs - this.#confirmedMs < validMs) return null
    return this.#asking.run(this.#ask.bind(this, nowMs))
  }

  async #ask(nowMs: number): Promise<boolean> {
    const { member, journal, peers, incarnation } = this.#deps
    try {
      await Promise.all(peersOf(journal.state, incarnation).map(peer => peers.send(peer.incarnation, ApiVersions, 0, {}, RESPONSE_MS)))
    } catch {
      return (await member.admit(nowMs)) ?? true
    }
    this.#confirmedMs = nowMs
    return true
  }
}
