/** The tunnels of a broker: one to each peer that it reaches only through the store. */
import { connect } from 'node:net'
import type { Duplex } from 'node:stream'
import { isLive } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { LaneId } from '../../storage/lane/types.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Address } from '../config/setting.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import type { PeerAcceptor } from './peer-acceptor.ts'
import { Tunnel } from './tunnel.ts'
import type { TunnelConfig } from './tunnel.ts'

export interface TunnelsConfig extends Pick<TunnelConfig, 'store' | 'clock' | 'own'> {
  readonly journal: Pick<Journal, 'state' | 'watch'>
  /** Where this process reaches one of its own listeners. */
  readonly address: Address
  readonly acceptor: Pick<PeerAcceptor, 'disconnect'>
  readonly log: Pick<Logger, 'warn'>
}

export class Tunnels {
  readonly #deps: TunnelsConfig
  /** A tunnel is kept while its peer lives, because it counts the messages. */
  readonly #tunnels = new Map<Incarnation, Tunnel>()
  readonly #logLimiter: RateLimiter
  readonly #unwatch: () => void

  constructor(deps: TunnelsConfig) {
    const { journal, clock, own } = (this.#deps = deps)
    this.#logLimiter = new RateLimiter(clock)
    this.#unwatch = journal.watch(() => this.#end(peer => !isLive(journal.state, peer) || !isLive(journal.state, own.incarnation)))
  }

  /** The node ids of the peers to which a tunnel is open. */
  get nodeIds(): number[] {
    const { incarnations } = this.#deps.journal.state
    return [...this.#tunnels].flatMap(([peer, { isOpen }]) => (isOpen ? [incarnations.get(peer)!.brokerId] : []))
  }

  open(peer: LaneId): void {
    const { address, acceptor, log } = this.#deps
    const failed = (err: unknown): void => {
      const admitted = this.#logLimiter.admit(String(peer.incarnation))
      if (admitted !== null) log.warn({ nodeId: peer.brokerId, err, ...admitted }, 'a request to another broker failed')
    }
    const connectHere = (): Duplex => connect({ ...address, noDelay: true })
    const tunnel = this.#tunnels.getOrInsertComputed(peer.incarnation, () => new Tunnel({ ...this.#deps, peer, failed, connectHere }))
    // When the network heals, the old connections could deliver requests that were repeated long ago.
    acceptor.disconnect(peer.incarnation)
    tunnel.setOpen(true)
  }

  /** Returns whether the tunnel to the peer was open. */
  shut(peer: Incarnation): boolean {
    const tunnel = this.#tunnels.get(peer)
    if (tunnel?.isOpen !== true) return false
    tunnel.setOpen(false)
    return true
  }

  /** Returns a connection to the peer, if a tunnel to it is open. */
  connect(peer: Incarnation): Duplex | undefined {
    const tunnel = this.#tunnels.get(peer)
    return tunnel?.isOpen === true ? tunnel.connect() : undefined
  }

  close(): void {
    this.#unwatch()
    this.#end(() => true)
  }

  #end(isOver: (peer: Incarnation) => boolean): void {
    for (const [peer, tunnel] of this.#tunnels) if (isOver(peer) && this.#tunnels.delete(peer)) tunnel.end()
  }
}
