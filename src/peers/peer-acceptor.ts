/** Authenticates connections from other brokers, on any listener: TLS 1.3 with the keys that the journal lists for live incarnations. */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import type { Lifeline } from '../../storage/cluster/context.ts'
import type { Clock } from '../../storage/env.ts'
import { isLive, liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { Incarnation } from '../../storage/types.ts'
import { AuthenticationQueue } from '../server/authentication-queue.ts'
import type { Attempt } from '../server/authentication-queue.ts'
import type { PeerEntrance, PeerFailure } from '../server/server.ts'
import { addresseeOf, lifelineProtocol, forwardingProtocol, peerProtocol, provenKey } from './identity.ts'
import type { PeerIdentity } from './identity.ts'
import { acceptLifeline } from './lifeline.ts'
import { pendingMax } from './peer-connection.ts'

export interface PeerAcceptorOptions {
  readonly identity: PeerIdentity
  readonly journal: Pick<Journal, 'state' | 'watch' | 'poll'>
  readonly clock: Clock
  readonly onLifeline: (from: Incarnation, lifeline: Lifeline) => void
}

/**
 * Handshakes have their own rate limit, because nothing else paces them on listeners without TLS and SASL, or on connections beyond the
 * connection limits.
 */
const handshakeLimits = { failureRate: 20, attemptsMax: 250 }
const handshakeMs = 10_000
/** Minimum time between two journal reads that unknown keys cause. */
const pollIntervalMs = 1000
const tlsHandshakeRecord = 0x16
const timedOut = { unfinished: `timeout after ${handshakeMs / 1000} s` }
const abandoned = { unfinished: 'the other end has closed the connection, as after its own timeout' }
const evicted = { unfinished: 'too many handshakes at once' }
const unchecked = { unfinished: 'the journal could not be read' }

export class PeerAcceptor implements PeerEntrance {
  readonly inflightMax = pendingMax
  readonly #options: PeerAcceptorOptions
  readonly #addressee: string
  readonly #queue: AuthenticationQueue
  /** Functions that end the handshakes which wait or are in progress. */
  readonly #handshakes = new Set<(failure: PeerFailure) => void>()
  readonly #accepted = new Map<TLSSocket, Incarnation>()
  readonly #unwatch: () => void
  #nextPoll: Promise<void> | null = null
  #polledMs = -Infinity

  constructor(options: PeerAcceptorOptions) {
    this.#options = options
    this.#addressee = addresseeOf(options.identity.key)
    this.#queue = new AuthenticationQueue(handshakeLimits, options.clock)
    this.#unwatch = options.journal.watch(() => {
      for (const [socket, incarnation] of this.#accepted) if (!isLive(options.journal.state, incarnation)) socket.destroy()
    })
  }

  get hasPeers(): boolean {
    return liveIncarnations(this.#options.journal.state).length > 1
  }

  recognises(first: Buffer): boolean {
    return first[0] === tlsHandshakeRecord && first[1] === 3 && first.includes(peerProtocol)
  }

  isForwarding(socket: Socket): boolean {
    return socket instanceof TLSSocket && socket.alpnProtocol === forwardingProtocol
  }

  accept(socket: Socket, first: Buffer, done: (outcome: Socket | 'kept' | PeerFailure) => void): void {
    let secure: TLSSocket | null = null
    let attempt: Attempt | null = null
    const refuse = (failure: PeerFailure): void => {
      if (!this.#handshakes.delete(refuse)) return
      secure?.destroy()
      socket.destroy()
      attempt?.closed()
      queueMicrotask(() => done(failure))
    }
    const identified = (incarnation: Incarnation | PeerFailure): void => {
      if (typeof incarnation === 'object') return refuse(incarnation)
      if (secure?.destroyed !== false) return refuse(abandoned)
      this.#handshakes.delete(refuse)
      attempt?.succeeded()
      const isLifeline = secure.alpnProtocol === lifelineProtocol
      if (isLifeline) this.#options.onLifeline(incarnation, acceptLifeline(secure))
      else this.#accepted.set(secure, incarnation)
      done(isLifeline ? 'kept' : secure)
    }
    const start = (started: Attempt): void => {
      attempt = started
      if (socket.destroyed) return refuse(abandoned)
      secure = this.#handshake(socket, identified)
    }
    this.#handshakes.add(refuse)
    if (!first.includes(this.#addressee)) return refuse(null)
    socket.pause()
    socket.unshift(Buffer.from(first))
    socket.allowHalfOpen = false
    this.#queue.add({ ip: socket.remoteAddress ?? '', start, evict: () => refuse(evicted) })
  }

  /** Closes the connections for requests that a broker has opened. */
  disconnect(from: Incarnation): void {
    for (const [socket, incarnation] of this.#accepted) if (incarnation === from) socket.destroy()
  }

  close(): void {
    this.#unwatch()
    for (const refuse of this.#handshakes) refuse({ unfinished: 'this broker stops' })
  }

  /** Calls `identified` once. */
  #handshake(socket: Socket, identified: (incarnation: Incarnation | PeerFailure) => void): TLSSocket {
    const { identity, clock } = this.#options
    // The key is checked below, in place of a chain of certificates.
    const tls = {
      secureContext: identity.secureContext,
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: [lifelineProtocol, forwardingProtocol, peerProtocol],
    }
    const secure = new TLSSocket(socket, { isServer: true, ...tls })
    const { promise, resolve } = Promise.withResolvers<Incarnation | PeerFailure>()
    const timer = clock.schedule(handshakeMs, () => resolve(timedOut))
    secure.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code?.startsWith('ERR_SSL') === true) resolve(null)
      secure.destroy()
    })
    secure.once('close', () => {
      this.#accepted.delete(secure)
      resolve(abandoned)
    })
    secure.once('secure', () => void this.#identify(secure).then(resolve, () => resolve(unchecked)))
    void promise.finally(() => timer.cancel()).then(identified)
    return secure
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
