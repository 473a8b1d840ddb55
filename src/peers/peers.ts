/** Sends Kafka requests to other brokers (ADR 29). The receiver applies neither ACLs nor quotas to them. */
import type { Api } from '../../protocol/schema/api.ts'
import type { Lifeline, PeerRoute } from '../../storage/cluster/context.ts'
import type { Clock, Timer } from '../../storage/env.ts'
import { isLive } from '../../storage/journal/cluster-state.ts'
import type { IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import type { Journal } from '../../storage/journal/journal.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Incarnation } from '../../storage/types.ts'
import { isStartingOrStopping } from '../cluster/restarts.ts'
import type { Address } from '../config/setting.ts'
import { RateLimiter } from '../logging/logging.ts'
import type { Logger } from '../logging/logging.ts'
import type { PeerIdentity } from './identity.ts'
import { isRefused, openLifeline } from './lifeline.ts'
import { PeerConnection, PeerError } from './peer-connection.ts'
import type { Tunnels } from './tunnels.ts'

export interface PeersOptions {
  readonly identity: PeerIdentity
  readonly journal: Pick<Journal, 'state' | 'watch'>
  /** `inter.broker.listener.name`. If a broker has no such listener, all of its listeners are tried. */
  readonly listenerName: string
  readonly clock: Clock
  readonly log: Pick<Logger, 'info' | 'warn'>
  readonly metrics: { peerRequestFailed(api: string): void }
  /** Returns the counter for the bytes of requests to a broker and of their responses, if they are counted. */
  readonly trafficOf?: (to: IncarnationRecord) => ((bytes: number) => void) | undefined
}

const defaultTimeoutMs = 10_000
const forwardingName = 'forwarding'
/** A connection without requests is closed after one or two of these intervals. */
const idleMs = 30_000
/** When lifelines fall silent, a connection is kept if bytes have arrived within this time: the network may only be congested. */
const flowingMs = 3000
const repeatedWithinMs = 300_000

export class Peers {
  /** Set when this broker accepts connections. */
  tunnels: Tunnels | null = null
  readonly #options: PeersOptions
  /** By API key and channel: responses come in order, and a slow API must not delay the others. */
  readonly #connections = new Map<Incarnation, Map<string, PeerConnection>>()
  /** The connections that had a request since the last sweep. */
  readonly #used = new Set<PeerConnection>()
  /**
   * For each broker whose forwarding connection has had only failures since its last response: when the first failed request was sent, and
   * when the last one failed.
   */
  readonly #failing = new Map<Incarnation, { readonly fromMs: number; readonly toMs: number }>()
  #sweep: Timer | null = null
  readonly #logLimiter: RateLimiter
  readonly #firstFailures: RateLimiter
  readonly #unwatch: () => void
  #isClosed = false

  constructor(options: PeersOptions) {
    this.#options = options
    this.#logLimiter = new RateLimiter(options.clock)
    this.#firstFailures = new RateLimiter(options.clock, repeatedWithinMs)
    this.#unwatch = options.journal.watch(() => {
      for (const to of this.#connections.keys()) if (!isLive(options.journal.state, to)) this.#disconnect(to, 'the broker is gone')
    })
  }

  /**
   * Sends a request that has a response, once. Requests of one API and `channel` to one broker arrive in the order of the calls, unless one
   * fails. Rejects with PeerError after `timeoutMs`, if the connection fails, and as soon as the journal says that
   * `to` is dead.
   */
  async send<In, Out>(
    to: Incarnation,
    api: Api<unknown, In, Out, never>,
    version: number,
    request: NoInfer<In>,
    timeoutMs = defaultTimeoutMs,
    channel = '',
  ): Promise<Out> {
    try {
      return await this.#connection(to, `${api.key}/${channel}`).send(api, version, request, timeoutMs)
    } catch (error) {
      this.#report(to, api.name, error)
      throw error
    }
  }

  /**
   * Like `send`, but on the single forwarding connection to that broker. Requests of all APIs arrive in the order of the calls, and
   * responses come in any order.
   */
  async sendOnForwardingConnection<In, Out>(
    to: Incarnation,
    api: Api<unknown, In, Out, never>,
    request: NoInfer<In>,
    timeoutMs = defaultTimeoutMs,
    memory: BatchMemory | null = null,
  ): Promise<Out> {
    const { clock, journal } = this.#options
    const sentMs = clock.monotonic()
    try {
      const response = await this.#connection(to, forwardingName).send(api, 0, request, timeoutMs, memory)
      this.#failing.delete(to)
      return response
    } catch (error) {
      const hasEnded = !isLive(journal.state, to) || ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
      if (hasEnded) this.#failing.delete(to)
      else this.#failing.set(to, { fromMs: this.#failing.get(to)?.fromMs ?? sentMs, toMs: clock.monotonic() })
      this.#report(to, api.name, error)
      throw error
    }
  }

  /** For how long requests on the forwarding connection to a broker have been failing, although its process may be running. */
  forwardingFailingMs(to: Incarnation): number {
    const failing = this.#failing.get(to)
    return failing === undefined ? 0 : failing.toMs - failing.fromMs
  }

  hasForwardingConnection(to: Incarnation): boolean {
    return this.#connections.get(to)?.get(forwardingName)?.isClosed === false
  }

  /** Sends a request to a process that is dead in the journal, on a connection of its own. Rejects with PeerError. */
  async sendToFenced<In, Out>(
    to: IncarnationRecord,
    api: Api<unknown, In, Out, never>,
    version: number,
    request: NoInfer<In>,
  ): Promise<Out> {
    const connection = this.#open(to)
    return await connection.send(api, version, request, defaultTimeoutMs).finally(() => connection.close('the broker is gone'))
  }

  /**
   * Opens a *lifeline* to a broker: an idle connection whose end shows that a process has ended. Resolves to null if that fails. Implements
   * `PeerNetwork.connect` for the storage engine. The lifeline outlasts `close`, because a broker that stops is live until its last flush.
   */
  async openLifeline(to: IncarnationRecord, signal: AbortSignal): Promise<Lifeline | null> {
    const { identity, clock } = this.#options
    const { key } = to
    for (const address of this.#addressesOf(to)) {
      const lifeline = key === undefined || signal.aborted ? null : await openLifeline({ address, key, identity, clock, signal })
      if (lifeline !== null) return lifeline
    }
    return null
  }

  /** Whether all addresses of a broker refuse a connection, or have a proxy that closes it before the handshake (`PeerNetwork.refuses`). */
  async isRefusedBy(broker: IncarnationRecord): Promise<boolean> {
    const { identity } = this.#options
    const { key } = broker
    if (key === undefined) return false
    const refusals = await Promise.all(this.#addressesOf(broker).map(address => isRefused({ address, key, identity })))
    return refusals.length > 0 && !refusals.includes(false)
  }

  /** Fails the requests that wait on the old route to a broker, so that their senders repeat them on the new one (`PeerNetwork.route`). */
  route(to: IncarnationRecord, route: PeerRoute): void {
    if (this.#isClosed) return
    const reason = 'the network to the broker is cut'
    if (route === 'reconnecting') {
      for (const connection of this.#connections.get(to.incarnation)?.values() ?? [])
        if (connection.silentMs > flowingMs) connection.close(reason)
    } else if (route === 'store') {
      this.tunnels?.open(to)
      this.#disconnect(to.incarnation, reason)
    } else if (this.tunnels?.shut(to.incarnation) === true) this.#disconnect(to.incarnation, 'the network to the broker is back')
  }

  /** Fails all requests, also later ones. */
  close(): void {
    this.#isClosed = true
    this.#unwatch()
    this.#sweep?.cancel()
    this.tunnels?.close()
    for (const to of this.#connections.keys()) this.#disconnect(to, 'this broker stops')
  }

  #report(to: Incarnation, api: string, error: unknown): void {
    const { journal, log, metrics, clock } = this.#options
    metrics.peerRequestFailed(api)
    const admitted = !this.#isClosed && isLive(journal.state, to) ? this.#logLimiter.admit(String(to)) : null
    const fields = { nodeId: journal.state.incarnations.get(to)?.brokerId, api, reason: String(error) }
    if (admitted === null) return
    // Senders repeat their requests or do without them, so only failures that go on are a warning.
    const mayPass = isStartingOrStopping(journal.state, to, clock.now()) || this.#firstFailures.admit(String(to)) !== null
    log[mayPass ? 'info' : 'warn']({ ...fields, ...admitted }, 'a request to another broker failed')
  }

  #connection(to: Incarnation, name: string): PeerConnection {
    let connection = this.#connections.get(to)?.get(name)
    if (connection?.isClosed !== false) {
      const { state } = this.#options.journal
      if (!isLive(state, to)) throw new PeerError('the broker is gone', 'broken', false)
      connection = this.#open(state.incarnations.get(to)!, name === forwardingName)
      this.#connections.set(to, (this.#connections.get(to) ?? new Map<string, PeerConnection>()).set(name, connection))
    }
    this.#used.add(connection)
    this.#scheduleSweep()
    return connection
  }

  #scheduleSweep(): void {
    this.#sweep ??= this.#options.clock.schedule(idleMs, () => this.#closeIdle())
  }

  #closeIdle(): void {
    const all = [...this.#connections.values()].flatMap(byName => [...byName.values()])
    for (const connection of all) if (!this.#used.has(connection) && !connection.hasPending) connection.close('idle')
    this.#used.clear()
    this.#sweep = null
    if (all.some(({ isClosed }) => !isClosed)) this.#scheduleSweep()
  }

  #open(to: IncarnationRecord, isForwarding = false): PeerConnection {
    const { endpoints, key } = to
    const { identity, clock, trafficOf } = this.#options
    if (this.#isClosed) throw new PeerError('this broker stops', 'broken', false)
    if (key === undefined || endpoints.length === 0) throw new PeerError('the broker has registered no key or no address', 'broken', false)
    const carrier = this.tunnels?.connect(to.incarnation)
    if (carrier !== undefined) return new PeerConnection({ addresses: endpoints.slice(0, 1), carrier, key, identity, clock, isForwarding })
    return new PeerConnection({ addresses: this.#addressesOf(to), key, identity, clock, isForwarding, traffic: trafficOf?.(to) })
  }

  #addressesOf({ endpoints }: IncarnationRecord): readonly Address[] {
    const named = endpoints.filter(({ name }) => name === this.#options.listenerName.toUpperCase())
    return named.length > 0 ? named : endpoints
  }

  #disconnect(from: Incarnation, reason: string): void {
    for (const connection of this.#connections.get(from)?.values() ?? []) connection.close(reason)
    this.#connections.delete(from)
    this.#failing.delete(from)
  }
}
