/** Connections in virtual time. Their frames are the real ones, and go to the dispatcher of a broker. */
import { decodeResponseFrame, encodeRequestFrame } from '../../../protocol/messages/header.ts'
import type { Api } from '../../../protocol/schema/api.ts'
import type { RunningBroker } from '../../../src/broker.ts'
import type { Principal } from '../../../src/security/principal.ts'
import { Exchange } from '../../../src/server/exchange.ts'
import { Guest } from '../../../src/server/guest.ts'
import type { ClientConnection } from '../../../src/server/handler.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { SimEnv, SimProcess } from '../sim-env.ts'

export type Callable<In, Out> = Api<unknown, In, Out, never>

/** A broker that has started. */
export interface Host<Broker extends { readonly process: SimProcess } = SimBroker> {
  readonly broker: Broker
  readonly running: RunningBroker
  readonly connections: Set<SimConnection>
}

export type AnyHost = Host<{ readonly process: SimProcess }>

const LENGTH_BYTES = 4

export class SimConnection extends Guest {
  override readonly connection: ClientConnection = {
    idleMs: 0,
    lacksMemory: false,
    end: () => this.#endAfterAnswers(),
    stopSending: () => this.close(),
  }
  readonly #env: SimEnv
  readonly #host: AnyHost
  /** The same for all its frames, which keeps them in order. */
  readonly #delayMs: number
  readonly #pending = new Set<(response: null) => void>()
  /** Requests that the broker has started and not answered. */
  #running = 0
  #isEnding = false

  constructor(env: SimEnv, host: AnyHost, principal: Principal) {
    const endpoint = host.running.addresses.endpoints[0]!
    const clientSoftware = { name: 'simulation', version: '1' }
    super({ endpoint, principal, clientHost: '/127.0.0.1', connectionId: env.uuid(), clientSoftware }, { answerBytesMax: 1 << 24 })
    this.#env = env
    this.#host = host
    this.#delayMs = env.random() * (env.oneIn(10) ? 100 : 2)
    host.connections.add(this)
  }

  get isOpen(): boolean {
    return this.#host.connections.has(this)
  }

  /** Resolves to null if the connection ends first, which a timeout makes it do. The request may still take effect then. */
  async send<In, Out>(api: Callable<In, Out>, version: number, request: In, timeoutMs: number): Promise<Out | null> {
    const frame = new Uint8Array(Buffer.concat(encodeRequestFrame(api, version, { correlationId: 0, clientId: 'simulation' }, request)))
    const response = await this.exchange(frame, timeoutMs)
    return response === null ? null : decodeResponseFrame(api, version, 0, response.subarray(LENGTH_BYTES))
  }

  /** As `send`, for frames with their lengths. */
  async exchange(frame: Uint8Array, timeoutMs: number): Promise<Buffer | null> {
    const { broker, running } = this.#host
    const { promise, resolve } = Promise.withResolvers<Buffer | null>()
    const exchange = new Exchange(this, frame.length)
    // A real connection does not start the requests behind one that ends it.
    const dispatch = (): void =>
      this.#isEnding
        ? exchange.abandon('it ends')
        : running.dispatcher.dispatch(frame.subarray(LENGTH_BYTES), exchange, broker.process.clock.monotonic())
    const respond = (): void => {
      const answer = exchange.answer && broker.process.alive ? Buffer.concat(exchange.answer) : null
      exchange.sent?.()
      this.#env.setTimer(this.#delayMs, () => (answer === null && !this.#isEnding ? this.close() : resolve(answer)))
      this.#running--
      if (this.#isEnding || exchange.closing) this.#endAfterAnswers()
    }
    this.#pending.add(resolve)
    this.#arrive(() => {
      if (this.#isEnding) return
      this.#running++
      this.start(exchange, dispatch, respond)
    })
    const timer = this.#env.setTimer(timeoutMs, () => this.close())
    const response = await promise
    timer.cancel()
    this.#pending.delete(resolve)
    return response
  }

  close(): void {
    if (!this.#host.connections.delete(this)) return
    for (const resolve of this.#pending) resolve(null)
    this.#arrive(() => this.end())
  }

  /** As a real connection does, it takes no more requests, and answers those in flight. */
  #endAfterAnswers(): void {
    this.#isEnding = true
    this.end()
    if (this.#running === 0) this.#env.setTimer(this.#delayMs + 1, () => this.close())
  }

  #arrive(task: () => void): void {
    this.#env.setTimer(this.#delayMs, () => this.#host.broker.process.step(task))
  }
}
