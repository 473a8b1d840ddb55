/**
 * The connection of a client of a front, as the leader sees it. It has no socket. Its requests start in order, as those of a `Connection`
 * do, but each response is passed back as soon as it exists.
 */
import { setMaxListeners } from 'node:events'
import type { Clock } from '../../storage/env.ts'
import type { Principal } from '../security/principal.ts'
import type { Exchange, ExchangeOwner } from './exchange.ts'
import type { ClientConnection, Endpoint, RequestContext } from './handler.ts'
import { Holds } from './holds.ts'

/** What handlers need to know of the client. */
export type GuestClient = Pick<RequestContext, 'endpoint' | 'principal' | 'clientHost' | 'connectionId' | 'clientSoftware'>

interface Started {
  readonly position: number
  readonly answered: () => void
}

/** The abort reason of every `signal`. It is shared, to save a stack trace for each guest. */
const guestGone = new Error('the client of the front has gone')

export class Guest implements ExchangeOwner {
  readonly connection: ClientConnection | null = null
  readonly authentication = null
  readonly endpoint: Endpoint
  readonly principal: Principal
  readonly clientHost: string
  readonly connectionId: string
  readonly clientSoftware: { name: string; version: string }
  readonly #carrier: Pick<RequestContext, 'answerBytesMax'>
  readonly #aborter = new AbortController()
  readonly #started = new Map<Exchange, Started>()
  readonly #holds: Holds
  #nextPosition = 0

  /** `carrier` is a request on the forwarding connection that carries the responses back. With a `clock`, a backlog starts in slices. */
  constructor(client: GuestClient, carrier: Pick<RequestContext, 'answerBytesMax'>, clock?: Clock) {
    this.endpoint = client.endpoint
    this.principal = client.principal
    this.clientHost = client.clientHost
    this.connectionId = client.connectionId
    this.clientSoftware = client.clientSoftware
    this.#carrier = carrier
    this.#holds = new Holds({
      positionOf: exchange => this.#started.get(exchange)?.position ?? -1,
      run: task => task(),
      released: () => undefined,
      clock,
    })
    setMaxListeners(0, this.#aborter.signal)
  }

  get signal(): AbortSignal {
    return this.#aborter.signal
  }

  get answerBytesMax(): number {
    return this.#carrier.answerBytesMax
  }

  /** Runs `task` when no earlier request holds it back, and `answered` when the exchange is settled. `task` must not throw. */
  start(exchange: Exchange, task: () => void, answered: () => void = () => undefined): void {
    this.#started.set(exchange, { position: this.#nextPosition++, answered })
    this.whenNotHeld(exchange, task)
  }

  holdLater(): () => void {
    return this.#holds.hold()
  }

  whenNotHeld(exchange: Exchange, task: () => void): void {
    this.#holds.whenNotHeld(exchange, task)
  }

  /** Does nothing: the front limits the requests of its client. */
  park(_exchange: Exchange): void {}

  /** Does nothing: the front enforces quotas. */
  pause(_ms: number): void {}

  answered(exchange: Exchange): void {
    const { answered } = this.#started.get(exchange)!
    this.#started.delete(exchange)
    answered()
  }

  /** Called when the client has gone. Aborts `signal`, so that handlers stop waiting. Their responses are still passed back. */
  end(): void {
    this.#aborter.abort(guestGone)
  }
}
