/**
 * The Kafka connection of an HTTP request or a derived topic. It has no socket, but its frames pass the dispatcher as those of any client do:
 * with limits, quotas, ACLs and the audit log, and forwarded to their leaders.
 */
import { decodeResponseFrame, encodeRequestFrame } from '../../protocol/messages/header.ts'
import type { Api } from '../../protocol/schema/api.ts'
import type { Broker } from '../api/common/services.ts'
import { ownSoftware } from '../server/own-software.ts'
import { ApiError } from '../contract/api-error.ts'
import type { Caller } from '../callers/caller.ts'
import type { Dispatcher } from '../server/dispatch.ts'
import { Exchange } from '../server/exchange.ts'
import { Guest } from '../server/guest.ts'
import type { ClientConnection } from '../server/handler.ts'
import type { KafkaCalls } from './calls.ts'

const ANSWER_BYTES_MAX = 8 * 1024 * 1024
const LENGTH_BYTES = 4

export interface LocalParts {
  readonly broker: Broker
  readonly dispatcher: Pick<Dispatcher, 'dispatch'>
}

export type LocalClient = Pick<Caller, 'principal' | 'clientHost'> & { readonly clientId: string }

let lastId = 0

export class LocalConnection extends Guest implements KafkaCalls {
  override readonly connection: ClientConnection = {
    idleMs: 0,
    lacksMemory: false,
    end: () => this.#close(),
    stopSending: () => this.#close(),
  }
  readonly #parts: LocalParts
  readonly #clientId: string
  #isClosing = false
  #isBusy = false
  /** On the monotonic clock. */
  #pausedUntilMs = 0

  constructor(parts: LocalParts, { principal, clientHost, clientId }: LocalClient) {
    const client = {
      endpoint: parts.broker.endpoints[0]!,
      principal,
      clientHost,
      connectionId: `http-${++lastId}`,
      clientSoftware: { name: ownSoftware, version: '' },
    }
    super(client, { answerBytesMax: ANSWER_BYTES_MAX })
    this.#parts = parts
    this.#clientId = clientId
  }

  override pause(ms: number): void {
    this.#pausedUntilMs = this.#parts.broker.env.clock.monotonic() + ms
  }

  async send<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>): Promise<Out> {
    const { dispatcher, broker } = this.#parts
    const { clock } = broker.env
    const pauseMs = this.#pausedUntilMs - clock.monotonic()
    if (pauseMs > 0) await clock.sleep(pauseMs, this.signal)
    if (this.signal.aborted) throw unanswered(api.name, 'the connection has ended')
    const frame = Buffer.concat(encodeRequestFrame(api, version, { correlationId: 0, clientId: this.#clientId }, request))
    const exchange = new Exchange(this, frame.length)
    this.#isBusy = true
    const answer = await new Promise<Buffer | null>(resolve => {
      const dispatch = (): void => dispatcher.dispatch(frame.subarray(LENGTH_BYTES), exchange, clock.monotonic())
      // The chunks are only valid until the response counts as sent.
      this.start(exchange, dispatch, () => resolve(exchange.answer ? Buffer.concat(exchange.answer) : null))
    })
    exchange.sent?.()
    this.#isBusy = false
    if (this.#isClosing) this.end()
    if (answer === null) throw unanswered(api.name, exchange.closeReason)
    return decodeResponseFrame(api, version, 0, answer.subarray(LENGTH_BYTES))
  }

  [Symbol.dispose](): void {
    this.end()
  }

  /** Ends after the response in flight. */
  #close(): void {
    this.#isClosing = true
    if (!this.#isBusy) this.end()
  }
}

function unanswered(api: string, reason: string): ApiError {
  return new ApiError(503, 'NOT_ANSWERED', `the broker has not answered ${api}: ${reason}`, 'Try again, or ask another broker.')
}
