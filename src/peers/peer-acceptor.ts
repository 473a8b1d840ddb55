/** Authenticates connections from other brokers, on any listener: TLS 1.3 with the keys that the journal lists for live incarnations. */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Clock } from '../../storage/env.ts'
import { isLive, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { PeerEntrance } from '../server/server.ts'
import { peerProtocol, provenKey } from './identity.ts'
import type { PeerIdentity } from './identity.ts'
import { pendingMax } from './peer-connection.ts'

export interface PeerAcceptorOptions {
  readonly identity: PeerIdentity
  readonly journal: Pick<Journal, 'state' | 'watch' | 'poll'>
  readonly clock: Clock
}

/** Beyond it, the handshake that began first ends. */
const handshakesMax = 250
const handshakeMs = 10_000
/** Anybody can show an unknown key, so the journal is read for such keys only once in this time. */
const pollIntervalMs = 1000
const tlsHandshakeRecord = 0x16

export class PeerAcceptor implements PeerEntrance {
  readonly inflightMax = pendingMax
  readonly #options: PeerAcceptorOptions
  readonly #handshakes = new Set<TLSSocket>()
  readonly #accepted = new Map<TLSSocket, Incarnation>()
  readonly #unwatch: () => void
  #nextPoll: Promise<void> | null = null
  #polledMs = -Infinity

  constructor(options: PeerAcceptorOptions) {
    this.#options = options
    this.#unwatch = options.journal.watch(() => {
      for (const [socket, incarnation] of this.#accepted) if (!isLive(options.journal.state, incarnation)) socket.destroy()
    })
  }

  recognises(first: Buffer): boolean {
    return first[0] === tlsHandshakeRecord && first[1] === 3 && first.includes(peerProtocol)
  }

  accept(socket: Socket, first: Buffer, done: (authenticated: Socket | null) => void): void {
    const { identity, clock } = this.#options
    socket.pause()
    socket.unshift(Buffer.from(first))
    socket.allowHalfOpen = false
    // The key is checked below, in place of a chain of certificates.
    const tls = { secureContext: identity.secureContext, requestCert: true, rejectUnauthorized: false, ALPNProtocols: [peerProtocol] }
    const secure = new TLSSocket(socket, { isServer: true, ...tls })
    const timer = clock.schedule(handshakeMs, () => secure.destroy())
    if (this.#handshakes.add(secure).size > handshakesMax) this.#refuse(this.#handshakes.values().next().value!)
    secure.on('error', () => secure.destroy())
    secure.once('close', () => {
      timer.cancel()
      this.#handshakes.delete(secure)
      if (!this.#accepted.delete(secure)) done(null)
    })
    const identified = (incarnation: Incarnation | null): void => {
      if (incarnation === null || secure.destroyed) return this.#refuse(secure)
      timer.cancel()
      this.#handshakes.delete(secure)
      this.#accepted.set(secure, incarnation)
      done(secure)
    }
    secure.once('secure', () => void this.#identify(secure).then(identified, () => identified(null)))
  }

  close(): void {
    this.#unwatch()
    for (const socket of this.#handshakes) this.#refuse(socket)
  }

  #refuse(socket: TLSSocket): void {
    this.#handshakes.delete(socket)
    socket.destroy()
  }

  /** Rejects if the journal cannot be read. */
  async #identify(socket: TLSSocket): Promise<Incarnation | null> {
    const proven = provenKey(socket)
    if (proven === null) return null
    const owner = (): Incarnation | null =>
      liveIncarnations(this.#options.journal.state).find(({ key }) => key === proven)?.incarnation ?? null
    if (owner() === null) await (this.#nextPoll ??= this.#poll())
    return owner()
  }

  async #poll(): Promise<void> {
    const { journal, clock } = this.#options
    await clock.sleep(Math.max(0, this.#polledMs + pollIntervalMs - clock.monotonic()))
    this.#polledMs = clock.monotonic()
    this.#nextPoll = null
    await journal.poll()
  }
}
