/** The connections of the broker: accepts them within the limits, closes idle ones, and stops in an orderly way. */
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../storage/env.ts'
import type { Config } from '../config/settings.ts'
import { anonymous, peerBroker } from '../security/principal.ts'
import type { Principal } from '../security/principal.ts'
import type { Logger, RateLimiter } from '../logging/logging.ts'
import type { AddressQuotas } from '../quotas/address-quotas.ts'
import type { Windows } from '../quotas/rates.ts'
import { AdmissionControl } from './admission.ts'
import type { AdmissionLimits, Gate, RefusalReason } from './admission.ts'
import { AuthenticationQueue } from './authentication-queue.ts'
import type { Attempt, AuthenticationLimits } from './authentication-queue.ts'
import { Connection } from './connection.ts'
import type { ConnectionDeps } from './connection.ts'
import type { Client, ConnectionLimits } from './connection-options.ts'
import type { Dispatcher } from './dispatch.ts'
import type { Endpoint } from './handler.ts'
import type { Listener } from './listener.ts'
import { MemoryBudget } from './memory-budget.ts'
import { Overflow } from './overflow.ts'
import type { SaslOptions } from '../security/sasl-session.ts'
import type { TlsAcceptor } from './tls-acceptor.ts'

export interface ServerLimits extends ConnectionLimits, AdmissionLimits {
  readonly connectionsPerIpMax: number
  readonly budgetBytes: number
}

/** Called when connections open and close; see src/metrics. */
export interface ConnectionObserver {
  connectionOpened(): void
  connectionClosed(): void
  connectionRefused(reason: RefusalReason): void
}

/** How the clients of a listener are protected, authenticated and limited. */
export interface ListenerOptions {
  readonly tls: TlsAcceptor | null
  readonly sasl: SaslOptions | null
  /** Limits of this listener, which apply in addition to those of the server. */
  readonly limits: AdmissionLimits
  /** For connections until their TLS handshake and SASL are complete. Without it, they are limited like all others. */
  readonly authentication?: AuthenticationLimits | undefined
}

interface ServedListener extends ListenerOptions {
  readonly endpoint: Endpoint
  readonly gate: Gate
  readonly queue: AuthenticationQueue | null
}

/** A socket that was admitted. */
interface Arrival {
  socket: Socket
  readonly ip: string
  readonly served: ServedListener
  /** Must be called once, when the socket is closed. */
  readonly leave: () => void
  /** Null while the socket waits or makes its TLS handshake. */
  connection: Connection | null
}

export type PeerFailure = { readonly unfinished: string } | null

/** Lets other brokers in on every listener, in place of its TLS and SASL; see src/peers. */
export interface PeerEntrance {
  /** Limit on the requests in flight on a connection from another broker, which acts for many clients. */
  readonly inflightMax: number
  /** Whether other brokers are known. */
  readonly hasPeers: boolean
  /** Whether a connection that begins with these bytes claims to come from a broker. */
  recognises(first: Buffer): boolean
  /** Whether an authenticated socket is the forwarding connection of a front, which carries the requests of its clients. */
  isForwarding(socket: Socket): boolean
  /**
   * Authenticates a broker, and calls `done` once, asynchronously: with the socket to serve requests on, with `kept` if the socket carries
   * no requests and stays with the callee, or, after closing it, with the reason why the handshake did not end, or with null if the other
   * end has failed to prove that it is a broker.
   */
  accept(socket: Socket, first: Buffer, done: (outcome: Socket | 'kept' | PeerFailure) => void): void
  /** Ends the handshakes in progress. */
  close(): void
}

export interface KafkaServerOptions {
  readonly peers?: PeerEntrance
  readonly limits: ServerLimits
  readonly dispatcher: Dispatcher
  readonly clock: Clock
  readonly log: Logger
  readonly logLimiter: RateLimiter
  readonly observer: ConnectionObserver
  /** Called for each new socket, also if it is refused or closed already. */
  readonly onAccept?: () => void
  /** Windows over which the rate of new connections is measured. */
  readonly rateWindows: Windows
  /** Null if addresses have no quotas. */
  readonly addressQuotas: Pick<AddressQuotas, 'admits'> | null
}

const idleSweepMsMax = 10_000
/**
 * Brokers have a memory budget of their own. Requests of clients keep their memory while they wait for other brokers, so with a shared
 * budget brokers could deadlock.
 */
const peerBudgetBytes = 32 * 1024 * 1024
/** The most that the envelope of a forwarded request adds: a few strings and numbers. */
const envelopeBytesMax = 256 * 1024
const int32Max = 2_147_483_647
const unlimited: AdmissionLimits = { connectionsMax: Infinity, creationRate: Infinity }

/** `origins`: where each setting comes from. */
export function serverLimits(config: Config, origins: Readonly<Partial<Record<keyof Config, string>>> = {}): ServerLimits {
  return {
    frameBytesMax: config['socket.request.max.bytes'],
    inflightMax: config['connection.inflight.max'],
    countsParked: (origins['connection.inflight.max'] ?? 'default') !== 'default',
    idleMs: config['connections.max.idle.ms'],
    ...admissionLimits(config),
    connectionsPerIpMax: config['max.connections.per.ip'],
    budgetBytes: config['queued.max.request.bytes'],
  }
}

/** The memory for requests that a broker has passed on as a front, and as much again for those that it has received from fronts. */
export function forwardingBytes(budgetBytes: number): number {
  return Math.floor(budgetBytes / 2)
}

/** The limits of the broker, or those of a listener if `config` has its settings. */
export function admissionLimits(config: Config): AdmissionLimits {
  const rate = config['max.connection.creation.rate']
  return { connectionsMax: config['max.connections'], creationRate: rate === int32Max ? Infinity : rate }
}

export class KafkaServer {
  readonly budget: MemoryBudget
  /** A separate budget for forwarded requests: their batches wait for other requests between brokers, which must not run out of memory. */
  readonly forwardedBudget: MemoryBudget
  readonly #options: KafkaServerOptions
  readonly #admission: AdmissionControl
  /** The open connections, each with the function that frees its slot in the admission control. */
  readonly #connections = new Map<Connection, () => void>()
  /** Connections that wait because there are too many in a second, or too many that fail to authenticate. */
  readonly #delayed = new Set<Socket>()
  readonly #overflow: Overflow
  readonly #peerBudget: MemoryBudget
  readonly #deps: ConnectionDeps
  readonly #listeners: { readonly listener: Listener; readonly tls: TlsAcceptor | null }[] = []
  #nextId = 0
  #requestedMs = -Infinity
  #sweeper: Timer | null = null
  #onEmpty: (() => void) | null = null
  #stopping = false

  constructor(options: KafkaServerOptions) {
    this.#options = options
    const { limits, dispatcher, clock, log, logLimiter } = options
    this.#admission = new AdmissionControl(options)
    this.budget = new MemoryBudget(limits.budgetBytes, clock)
    this.#peerBudget = new MemoryBudget(peerBudgetBytes, clock)
    this.forwardedBudget = new MemoryBudget(forwardingBytes(limits.budgetBytes), clock)
    this.#overflow = new Overflow(clock)
    this.#deps = {
      limits,
      dispatcher,
      budget: this.budget,
      clock,
      log,
      logLimiter,
      requested: nowMs => (this.#requestedMs = nowMs),
      closed: (...args) => this.#closed(...args),
    }
  }

  get connections(): number {
    return this.#connections.size
  }

  /** The time since the last request of a client. */
  get clientsIdleMs(): number {
    return this.#options.clock.monotonic() - this.#requestedMs
  }

  /** Connections of clients together with those that wait or whose TLS handshake is in progress. The limits count all. */
  get admitted(): number {
    return this.#admission.count
  }

  /** Serves the clients of a listener, which may be one of several; the server closes it, and `tls`, when it stops. */
  serve(listener: Listener, endpoint: Endpoint, options: ListenerOptions = { tls: null, sasl: null, limits: unlimited }): void {
    const { log, logLimiter } = this.#options
    this.#listeners.push({ listener, tls: options.tls })
    if (this.#sweeper === null) this.#scheduleSweep()
    const queue = options.authentication === undefined ? null : new AuthenticationQueue(options.authentication, this.#options.clock)
    const served = { ...options, endpoint, gate: this.#admission.gate(options.limits), queue }
    listener.serve(
      socket => this.#accept(socket, served),
      error => {
        if (logLimiter.admit('accept') !== null) log.error({ err: error }, 'accepting connections failed')
      },
    )
  }

  /** Accepts no more connections. Those that are open stay. */
  closeListeners(): void {
    for (const { listener } of this.#listeners) listener.close()
  }

  /**
   * Accepts no more connections and reads no more requests, tells waiting handlers through their signals, and sends the answers that are in
   * flight. What is not done after `graceMs` is cut off.
   */
  async stop(graceMs: number): Promise<void> {
    if (this.#stopping) return
    this.#stopping = true
    this.#sweeper?.cancel()
    this.#options.peers?.close()
    this.#overflow.close()
    this.closeListeners()
    for (const { tls } of this.#listeners) tls?.close()
    for (const socket of this.#delayed) socket.destroy()
    for (const connection of this.#connections.keys()) connection.end('the broker stops')
    if (this.#connections.size === 0) return
    await new Promise<void>(resolve => {
      const timer = this.#options.clock.schedule(graceMs, () => {
        for (const connection of this.#connections.keys()) connection.destroy('the broker stops')
      })
      this.#onEmpty = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  #accept(socket: Socket, served: ServedListener): void {
    this.#options.onAccept?.()
    const ip = socket.remoteAddress
    socket.on('error', () => socket.destroy())
    // The client has already closed the connection.
    if (ip === undefined || this.#stopping) {
      socket.destroy()
      return
    }
    const admission = this.#admission.admit(ip, served.gate)
    if (admission.kind === 'refused') return this.#refuse({ socket, ip, served }, admission.reason, admission.setting)
    const arrival: Arrival = { socket, ip, served, leave: admission.leave, connection: null }
    this.#delayed.add(socket)
    if (admission.delayMs <= 0) this.#enqueue(arrival)
    else this.#options.clock.schedule(admission.delayMs, () => this.#enqueue(arrival))
  }

  /** Closes a socket that has not been read, unless it comes from a broker. */
  #refuse({ socket, ip, served }: Pick<Arrival, 'socket' | 'ip' | 'served'>, reason: RefusalReason, setting: string): void {
    const { peers } = this.#options
    const refused = (): void => this.#noteRefusal(ip, served.endpoint, reason, setting)
    if (peers?.hasPeers !== true || socket.destroyed) {
      socket.destroy()
      return refused()
    }
    const divert = (first: Buffer): boolean => {
      if (!peers.recognises(first)) return false
      this.#beginPeer(peers, { socket, ip, served, leave: () => {}, connection: null }, first, null)
      return true
    }
    this.#overflow.add(socket, divert, refused)
  }

  #noteRefusal(ip: string, { name }: Endpoint, reason: RefusalReason, setting: string): void {
    const { log, logLimiter, observer } = this.#options
    observer.connectionRefused(reason)
    const admitted = logLimiter.admit(`${reason} ${ip}`)
    const advice = 'Raise that setting, or find the client that does not close its connections.'
    if (admitted !== null) log.warn({ listener: name, client: `/${ip}`, setting, ...admitted, advice }, 'too many connections: refused')
  }

  /** Begins the connection when it may try to authenticate. */
  #enqueue(arrival: Arrival): void {
    const { ip, served } = arrival
    if (served.queue === null) return this.#begin(arrival, null)
    served.queue.add({
      ip,
      start: attempt => this.#begin(arrival, attempt),
      evict: () => {
        if (this.#delayed.delete(arrival.socket)) {
          arrival.leave()
          return this.#refuse(arrival, 'not authenticated', 'max.connection.failure.rate')
        }
        this.#noteRefusal(ip, served.endpoint, 'not authenticated', 'max.connection.failure.rate')
        if (arrival.connection !== null) return arrival.connection.destroy('too many clients are not authenticated')
        arrival.socket.destroy()
      },
    })
  }

  /** Makes the TLS handshake if there is one, and serves the client. */
  #begin(arrival: Arrival, attempt: Attempt | null): void {
    const { socket, ip } = arrival
    const { endpoint, tls, sasl } = arrival.served
    const { peers } = this.#options
    let isDiverted = false
    const leave = (): void => {
      if (isDiverted) return
      attempt?.closed()
      arrival.leave()
    }
    const divert = (taken: Socket, first: Buffer): boolean => {
      if (peers?.recognises(first) !== true) return false
      arrival.socket = taken
      arrival.connection = null
      this.#beginPeer(peers, arrival, first, attempt)
      return (isDiverted = true)
    }
    const open = (opened: Socket, principal: Principal): void => {
      const client = { ip, endpoint, principal, sasl, attempt: sasl === null ? null : attempt, ...(tls === null && { divert }) }
      arrival.connection = this.#open(opened, client, leave)
      if (sasl === null) attempt?.succeeded()
    }
    this.#delayed.delete(socket)
    if (socket.destroyed) return leave()
    if (tls === null) return open(socket, anonymous)
    socket.once('close', () => {
      if (arrival.connection === null) leave()
    })
    tls.accept(socket, open, divert)
  }

  /** Authenticates another broker, and serves it outside of the limits for clients. */
  #beginPeer(peers: PeerEntrance, arrival: Arrival, first: Buffer, attempt: Attempt | null): void {
    const { log, logLimiter, limits } = this.#options
    const { ip, served, leave } = arrival
    peers.accept(arrival.socket, first, socket => {
      leave()
      if (socket === 'kept') return attempt?.succeeded()
      if (socket === null || 'unfinished' in socket) {
        const admitted = this.#stopping ? null : logLimiter.admit(`${socket === null ? 'peer' : 'slow peer'} ${ip}`)
        if (admitted !== null) {
          const fields = { client: `/${ip}`, ...admitted }
          if (socket === null) log.warn(fields, 'a client has not proved that it is a broker of this cluster: closed')
          else log.info({ ...fields, reason: socket.unfinished }, 'a handshake between brokers has timed out or was cut short: closed')
        }
        return attempt?.closed()
      }
      const client = { ip, endpoint: served.endpoint, principal: peerBroker, sasl: null, attempt: null }
      // The front limits the requests of each client. A forwarding connection carries those of all clients, and many of them wait for long,
      // so it has no limit on requests in flight.
      const ofForwarding = { frameBytesMax: limits.frameBytesMax + envelopeBytesMax, inflightMax: Infinity, isUnordered: true }
      const own = peers.isForwarding(socket)
        ? { budget: this.forwardedBudget, limits: { ...limits, ...ofForwarding } }
        : { budget: this.#peerBudget, limits: { ...limits, inflightMax: peers.inflightMax } }
      arrival.connection = this.#open(socket, client, () => {}, { ...this.#deps, ...own })
      attempt?.succeeded()
    })
  }

  #open(socket: Socket, client: Client, leave: () => void, deps = this.#deps): Connection {
    const { log, observer } = this.#options
    observer.connectionOpened()
    const connection = new Connection(socket, client, this.#nextId++, deps)
    this.#connections.set(connection, leave)
    log.debug({ connection: connection.connectionId }, 'connection opened')
    return connection
  }

  #closed(connection: Connection, reason: string): void {
    const leave = this.#connections.get(connection)
    if (leave === undefined) return
    this.#connections.delete(connection)
    leave()
    this.#options.observer.connectionClosed()
    this.#options.log.debug({ connection: connection.connectionId, reason }, 'connection closed')
    if (this.#connections.size === 0) this.#onEmpty?.()
  }

  #scheduleSweep(): void {
    const { clock, limits } = this.#options
    this.#sweeper = clock.schedule(Math.min(idleSweepMsMax, limits.idleMs / 4), () => {
      const now = clock.monotonic()
      const halfOpen: Connection[] = []
      for (const connection of this.#connections.keys()) {
        const problem = connection.authentication?.problem(now) ?? null
        if (problem !== null) connection.destroy(problem)
        else if (!connection.isIdle(now)) continue
        else if (connection.isHalfOpen) halfOpen.push(connection)
        else connection.destroy('idle')
      }
      if (halfOpen.length > 0) this.#endHalfOpen(halfOpen)
      if (!this.#stopping) this.#scheduleSweep()
    })
  }

  /**
   * Closes idle half-open connections. A client may mistake the close of an old connection for that of its current one, so one half-open
   * connection is spared for each open connection from the same address.
   */
  #endHalfOpen(idle: readonly Connection[]): void {
    const open = Map.groupBy(
      this.#connections.keys().filter(({ isHalfOpen }) => !isHalfOpen),
      ({ ip }) => ip,
    )
    for (const connection of idle) if (open.get(connection.ip)?.pop() === undefined) connection.destroy('idle')
  }
}
