/**
 * One client connection. Requests are started as they arrive and answered in order, so that a produce request which waits for its PUT does
 * not delay the next one. Reading stops while too many requests are in flight, while the client does not take its responses, and while the
 * memory budget of all connections does not allow more (P8).
 */
import { setMaxListeners } from 'node:events'
import { Buffer } from 'node:buffer'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../storage/env.ts'
import type { Logger, RateLimiter } from '../logging/logging.ts'
import type { Principal } from '../security/principal.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import { ConnectionLogin } from './connection-login.ts'
import { ConnectionMemory } from './connection-memory.ts'
import type { Client, ConnectionLimits } from './connection-options.ts'
import { withDirectReads } from './direct-reads.ts'
import type { Dispatcher } from './dispatch.ts'
import { Exchange } from './exchange.ts'
import type { ExchangeOwner } from './exchange.ts'
import { FrameAssembler, FrameLengthError } from './frame-assembler.ts'
import type { ClientConnection, Endpoint } from './handler.ts'
import { Holds } from './holds.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { explainPrefix } from './not-kafka.ts'
import { Pipeline } from './pipeline.ts'
import { SendQueue } from './send-queue.ts'
import { TurnShare } from './turn-share.ts'

export interface ConnectionDeps {
  /** Called with the monotonic time of each request that does not come from a broker. */
  readonly requested?: (nowMs: number) => void
  readonly limits: ConnectionLimits
  readonly dispatcher: Dispatcher
  readonly budget: MemoryBudget
  readonly clock: Clock
  readonly log: Logger
  readonly logLimiter: RateLimiter
  closed(connection: Connection, reason: string): void
}

/** Unsent answers beyond which no more requests are read. */
const unsentBytesMax = 1024 * 1024
/** How long a connection that ends waits for its client to take the last answer and to close. */
const lingerMs = 2000
/** Shared read buffer, except for the remainder of a large frame. Each connection copies out what it read before the next one reads. */
const scratch = Buffer.allocUnsafeSlow(64 * 1024)
/** The abort reason of every `signal`. All connections share one error, because a stack trace for each would be costly and useless. */
const connectionOver = new Error('the connection is closed or closing')

export class Connection implements ExchangeOwner, ClientConnection {
  readonly ip: string
  readonly endpoint: Endpoint
  readonly authentication: SaslSession | null
  readonly clientHost: string
  readonly connectionId: string
  readonly clientSoftware = { name: '', version: '' }
  staysHalfOpen = (): boolean => false
  readonly #certified: Principal
  readonly #socket: Socket
  readonly #deps: ConnectionDeps
  readonly #frames: FrameAssembler
  readonly #pipeline = new Pipeline()
  /**
   * How many of its requests are *parked*: their batches are on their way to the store, and they only wait for the outcome. The memory
   * budget limits them instead of `inflightMax`.
   */
  #parked = 0
  /** Requests in the pipeline that wait because their API is handled one request at a time, oldest first. */
  readonly #held: { readonly exchange: Exchange; readonly frame: Buffer; readonly startedMs: number }[] = []
  /** The request of a one-at-a-time API that is being handled. */
  #oneAtATime: Exchange | null = null
  readonly #unsent: SendQueue
  readonly #holds = new Holds({
    positionOf: exchange => this.#pipeline.positionOf(exchange),
    run: task => this.#guard(task),
    released: () => this.#guard(() => this.#proceed()),
  })
  readonly #memory: ConnectionMemory
  readonly #login: ConnectionLogin
  readonly #share: TurnShare
  #divert: Client['divert']
  #parsing = false
  #paused = false
  /**
   * - `ending`: takes no more requests and answers those in flight.
   * - `lingering`: everything is sent, and the client may close.
   * - `half-open`: the client has closed its direction, and ours stays open because `staysHalfOpen` returned true.
   */
  #state: 'open' | 'ending' | 'lingering' | 'half-open' | 'closed' = 'open'
  #closeReason = ''
  /** A request of the pipeline will end the connection: what follows it is ignored. */
  #over = false
  /** True once the direction from the client is closed. */
  #hasClientClosed = false
  /** False once the direction to the client is closed. */
  #isSending = true
  #activeMs: number
  /** Bytes of responses that the client had taken at the last check for idleness. */
  #takenBytes = 0
  #aborter: AbortController | null = null
  #lingerTimer: Timer | null = null
  /** Runs while the client has to pause because of a quota, until `#pausedUntilMs`. */
  #pauseTimer: Timer | null = null
  #pausedUntilMs = 0

  constructor(socket: Socket, client: Client, id: number, deps: ConnectionDeps) {
    const { ip, endpoint, principal, divert } = client
    this.ip = ip
    this.endpoint = endpoint
    this.#certified = principal
    this.#divert = divert
    this.#deps = deps
    this.#share = new TurnShare(deps.clock, () => this.#guard(() => this.#proceed()))
    this.#frames = new FrameAssembler(deps.limits.frameBytesMax, principal.type === 'Broker')
    this.#frames.advance = deps.budget.advance
    this.clientHost = `/${ip.replace(/^::ffff:/, '')}`
    this.#login = new ConnectionLogin(client, this.#frames, {
      clientHost: this.clientHost,
      log: deps.log,
      holdLater: () => this.holdLater(),
      refused: reason => {
        this.#complain('authentication', { reason }, 'a request that needs an authenticated client: closed')
        this.#over = true
      },
    })
    this.authentication = this.#login.session
    const direct = withDirectReads(socket, {
      space: () => this.#readSpace(),
      received: (bytes, space) => this.#guard(() => this.#receivedInto(bytes, space)),
    })
    this.#socket = direct ?? socket
    this.#unsent = new SendQueue(
      this.#socket,
      callback => this.#guard(callback),
      bytes => this.#sent(bytes),
    )
    this.connectionId = `${this.#socket.localAddress}:${this.#socket.localPort}-${ip}:${this.#socket.remotePort}-${id}`
    this.#activeMs = deps.clock.monotonic()
    this.#memory = new ConnectionMemory(deps.budget, this.#frames, this.#unsent, {
      waitsForClient: () => this.#waitsForClient(),
      resume: () => this.#guard(() => this.#proceed()),
      evict: () => this.#evict(),
    })
    this.#socket.setNoDelay(true)
    this.#socket.setKeepAlive(true, 60_000)
    if (direct === null) socket.on('data', (chunk: Buffer) => this.#guard(() => this.#received(chunk)))
    this.#socket.on('end', () => {
      this.#hasClientClosed = true
      this.#guard(() => this.#endAfterLastRequest())
    })
    this.#socket.on('error', error => this.destroy(error.message))
    this.#socket.on('close', () => this.destroy('closed by the client'))
    this.#socket.resume()
  }

  /** With SASL, the SASL user takes precedence over the certificate, as in Kafka. */
  get principal(): Principal {
    return this.authentication === null ? this.#certified : this.authentication.principal
  }

  get connection(): ClientConnection {
    return this
  }

  get idleMs(): number {
    const isBusy = this.#pipeline.length > 0 || this.#unsent.bytes > 0 || this.#frames.pendingBytes > 0
    return isBusy ? 0 : this.#deps.clock.monotonic() - this.#activeMs
  }

  get isHalfOpen(): boolean {
    return this.#state === 'half-open'
  }

  get lacksMemory(): boolean {
    return this.#deps.budget.freeBytes <= 0
  }

  stopSending(): void {
    if (this.#state !== 'open' || !this.#isSending) return
    this.#isSending = false
    this.#unsent.whenEmpty(() => this.#socket.end())
  }

  get signal(): AbortSignal {
    if (this.#aborter === null) {
      this.#aborter = new AbortController()
      setMaxListeners(0, this.#aborter.signal)
      if (this.#state !== 'open') this.#aborter.abort(connectionOver)
    }
    return this.#aborter.signal
  }

  get answerBytesMax(): number {
    return this.#memory.answerBytesMax
  }

  holdLater(): () => void {
    return this.#holds.hold()
  }

  whenNotHeld(exchange: Exchange, task: () => void): void {
    this.#holds.whenNotHeld(exchange, task)
  }

  park(exchange: Exchange, bytes: number): void {
    const { inflightMax, countsParked } = this.#deps.limits
    if (countsParked === true || this.#state !== 'open') return
    exchange.isParked = true
    // Only parked requests beyond `inflightMax` are charged more than their frames, so that a small budget still admits that many.
    if (++this.#parked >= inflightMax) {
      exchange.heldBytes += bytes
      this.#memory.acquire(bytes)
    }
    // Resume in a microtask, so that earlier requests that waited together with this one go first.
    if (this.#paused && !this.#parsing) queueMicrotask(() => this.#guard(() => this.#proceed()))
  }

  pause(ms: number): void {
    const { clock } = this.#deps
    const untilMs = clock.monotonic() + ms
    if (this.#state !== 'open' || untilMs <= this.#pausedUntilMs) return
    this.#pausedUntilMs = untilMs
    this.#pauseTimer?.cancel()
    this.#pauseTimer = clock.schedule(ms, () => {
      this.#pauseTimer = null
      this.#guard(() => this.#proceed())
    })
  }

  /**
   * True if for `idleMs` no request was completed, and the client took no bytes of a response. Requests in flight do not count while responses
   * wait for the client. Must be called regularly, because it notices what the client has taken since the last call.
   */
  isIdle(nowMs: number): boolean {
    const { bytes, takenBytes } = this.#unsent
    if (takenBytes !== this.#takenBytes) {
      this.#takenBytes = takenBytes
      this.#activeMs = nowMs
    }
    const waitsForHandler = this.#pipeline.length > 0 && bytes === 0
    return !waitsForHandler && nowMs - this.#activeMs > this.#deps.limits.idleMs
  }

  /** Takes no more requests, tells waiting handlers through the signal, sends the answers in flight, and closes. */
  end(reason: string): void {
    if (this.#state === 'half-open') this.destroy(reason)
    if (this.#state !== 'open') return
    this.#state = 'ending'
    this.#closeReason ||= reason
    this.#memory.withdraw()
    this.#aborter?.abort(connectionOver)
    // Dispatch the held requests now. The aborted signal tells their handlers not to wait.
    for (const { exchange, frame, startedMs } of this.#held.splice(0)) this.#deps.dispatcher.dispatch(frame, exchange, startedMs)
    // What still arrives is read and dropped: unread bytes would turn the close into a reset, and the client might lose its last answers.
    this.#resumeSocket()
    this.#endWhenSent()
  }

  /** Closes at once. Responses that are not finished yet are dropped. */
  destroy(reason: string): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#lingerTimer?.cancel()
    this.#pauseTimer?.cancel()
    this.#memory.leave()
    this.#memory.forgetFrames()
    this.#dropHeld()
    this.#dropAnswered()
    this.#memory.release(this.#unsent.close())
    this.#aborter?.abort(connectionOver)
    this.#socket.destroy()
    this.#deps.closed(this, this.#closeReason || reason)
  }

  answered(exchange: Exchange): void {
    if (exchange === this.#oneAtATime) this.#oneAtATime = null
    if (exchange.closing) this.#over = true
    if (this.#state === 'closed' || exchange.dropped) {
      this.#memory.release(exchange.heldBytes)
      return
    }
    // The response takes memory from now on, also while it waits for earlier ones.
    for (const chunk of exchange.answer ?? []) exchange.answerBytes += chunk.length
    this.#memory.acquire(exchange.answerBytes)
    if (this.#deps.limits.isUnordered === true) this.#pipeline.moveToFront(exchange)
    for (let next = this.#pipeline.first; next?.answer !== undefined; next = this.#pipeline.first) {
      this.#pipeline.removeFirst()
      this.#queue(next)
      if (!next.closing) continue
      // Requests behind one that ends the connection get no answer.
      this.#dropHeld()
      this.#dropAnswered()
      for (const behind of this.#pipeline.remove(() => true)) behind.dropped = true
      if (this.#state === 'open') this.end(next.closeReason || 'asked by the handler')
      else this.#endWhenSent()
      return
    }
    this.#scheduleSend()
    if (this.#state === 'ending') this.#endWhenSent()
    else if (!this.#parsing) this.#proceed()
  }

  #waitsForClient(): boolean {
    // A pause because of a quota also counts as the client's fault.
    if (this.#pauseTimer !== null && (this.#frames.pendingBytes > 0 || this.#pipeline.length > 0)) return true
    return this.#unsent.bytes > 0 || (!this.#paused && this.#frames.pendingBytes > 0)
  }

  #evict(): void {
    this.#complain(
      'evicted',
      { held: this.#memory.heldBytes },
      'memory for requests is short and this client hardly moves what is held for it: closed',
    )
    this.destroy('too slow while memory is short')
  }

  /** Runs a callback of the socket or the budget. An exception in it is a bug that ends this connection, and nothing else. */
  #guard(callback: () => void): void {
    try {
      callback()
    } catch (error) {
      this.#deps.log.error({ err: error, client: this.clientHost }, 'a bug: serving a connection failed; it is closed')
      this.destroy('internal error')
    }
  }

  /** Returns the memory for the next read. Its size keeps the read within the memory budget, but is at least that of `scratch`. */
  #readSpace(): Uint8Array {
    const space = this.#frames.space()
    if (space === null) return scratch
    const allowed = this.#memory.readBytesMax
    return allowed < space.length ? space.subarray(0, Math.max(scratch.length, allowed)) : space
  }

  /** Also counts bytes that are dropped because the connection ends: a client without authentication must not keep the broker reading. */
  #count(bytes: number): void {
    this.#memory.receivedBytes += bytes
    if (!this.#login.received(this.#memory.receivedBytes, 2 * scratch.length)) this.destroy('too many bytes before authentication')
  }

  #isDiverted(first: Buffer): boolean {
    const divert = this.#divert!
    this.#divert = undefined
    if (this.#state !== 'open' || !divert(this.#socket, first)) return false
    this.#state = 'closed'
    this.#memory.leave()
    this.#deps.closed(this, 'it comes from a broker')
    return true
  }

  #received(chunk: Buffer): void {
    if (this.#divert !== undefined && this.#isDiverted(chunk)) return
    this.#count(chunk.length)
    if (this.#state !== 'open' || this.#over) return
    this.#memory.acquire(chunk.length)
    this.#frames.push(chunk)
    this.#proceed()
  }

  /** Handles bytes from a direct read, which are in `scratch` or already in the frame in progress. The counterpart of `#received`. */
  #receivedInto(bytes: number, space: Uint8Array): void {
    if (this.#divert !== undefined && this.#isDiverted(scratch.subarray(0, bytes))) return
    this.#count(bytes)
    if (this.#state !== 'open') return
    this.#memory.acquire(bytes)
    if (space === scratch) this.#frames.push(scratch.subarray(0, bytes), true)
    else this.#frames.written(bytes)
    this.#proceed()
    this.#frames.keep()
  }

  /** Starts the requests that have arrived, as far as the limits allow, and resumes or pauses the socket. */
  #proceed(): void {
    if (this.#state !== 'open' || this.#parsing || this.#memory.isWaiting) return
    this.#parsing = true
    this.#startHeld()
    try {
      while (this.#state === 'open' && !this.#over && this.#mayStart()) {
        const frame = this.#frames.next()
        if (frame === null) break
        this.#start(frame)
      }
    } catch (error) {
      this.#broken(error)
    }
    this.#parsing = false
    if (this.#unsent.bytes > 0) this.#unsent.send()
    else this.#memory.returnOverdraft()
    if (this.#over) this.#memory.forgetFrames()
    this.#endAfterLastRequest()
    if (this.#state !== 'open') return
    if (this.#over || this.#mayStart()) {
      this.#resumeSocket()
      return
    }
    if (!this.#paused) {
      this.#paused = true
      this.#socket.pause()
    }
    if (!this.#memory.allowsMore) this.#memory.wait()
  }

  /**
   * Ends the connection once the client has closed and no complete request is left. With TLS, the end of the stream can arrive while
   * reading is paused. Earlier requests must still be handled, because a client does not resend those with acks=0.
   */
  #endAfterLastRequest(): void {
    if (this.#hasClientClosed && !this.#frames.mayHaveFrame) this.end('closed by the client')
  }

  #mayStart(): boolean {
    return (
      !this.#holds.isHeld &&
      !this.#share.isSpent &&
      this.#pauseTimer === null &&
      this.#pipeline.length - this.#parked < this.#deps.limits.inflightMax &&
      this.#unsent.bytes < unsentBytesMax &&
      this.#memory.allowsMore
    )
  }

  #start(frame: Buffer): void {
    const { dispatcher, clock } = this.#deps
    this.#activeMs = clock.monotonic()
    this.#share.started(this.#activeMs)
    if (this.#certified.type !== 'Broker') this.#deps.requested?.(this.#activeMs)
    const exchange = new Exchange(this, frame.length + 4)
    this.#memory.started(exchange)
    this.#pipeline.push(exchange)
    if (!this.#login.admits(frame, exchange, this.#activeMs)) return
    if (dispatcher.isOneAtATime(frame)) {
      if (this.#oneAtATime !== null || this.#held.length > 0) {
        this.#held.push({ exchange, frame, startedMs: this.#activeMs })
        return
      }
      this.#oneAtATime = exchange
    }
    dispatcher.dispatch(frame, exchange, this.#activeMs)
    if (exchange.closing) this.#over = true
  }

  /** Starts the next request that waited for its turn, once the answer before it is nearly sent. */
  #startHeld(): void {
    while (this.#held.length > 0 && this.#oneAtATime === null && this.#unsent.bytes < unsentBytesMax && this.#memory.allowsMore) {
      if (this.#pauseTimer !== null) return
      const { exchange, frame, startedMs } = this.#held.shift()!
      this.#oneAtATime = exchange
      this.#deps.dispatcher.dispatch(frame, exchange, startedMs)
    }
  }

  /** The stream cannot be cut into frames any more. Earlier requests are answered, then the connection closes. */
  #broken(error: unknown): void {
    const exchange = new Exchange(this, 0)
    this.#pipeline.push(exchange)
    this.#over = true
    if (!(error instanceof FrameLengthError)) {
      this.#deps.log.error({ err: error, client: this.clientHost }, 'reading a connection failed')
      exchange.abandon('internal error')
      return
    }
    const explanation = explainPrefix(error.prefix)
    this.#complain(
      explanation?.kind ?? 'frame-length',
      { cause: error.message },
      explanation?.message ?? 'not a request of the Kafka protocol: closed',
    )
    exchange.abandon(explanation?.kind ?? 'bad frame length')
  }

  #complain(kind: string, fields: object, message: string): void {
    const admitted = this.#deps.logLimiter.admit(`${kind} ${this.clientHost}`)
    if (admitted === null) return
    const more = admitted.suppressed > 0 ? { suppressed: admitted.suppressed } : {}
    this.#deps.log.warn({ client: this.clientHost, connection: this.connectionId, ...fields, ...more }, message)
  }

  /** Queues the answer to be sent, and releases the memory of the request. */
  #queue(exchange: Exchange): void {
    if (this.#isSending) this.#unsent.push(exchange.answer ?? [], exchange.answerBytes, exchange.sent)
    else this.#memory.release(exchange.answerBytes)
    // A front may keep the exchange for longer, so drop its reference to the response.
    exchange.answer = null
    if (exchange.isParked) this.#parked--
    this.#memory.answered(exchange)
  }

  /** Drops the requests that waited for their turn. */
  #dropHeld(): void {
    for (const { exchange } of this.#held.splice(0)) this.#memory.release(exchange.heldBytes)
  }

  /** Drops requests whose answers will not be sent. Those that are still being handled release their memory when they are answered. */
  #dropAnswered(): void {
    const answered = this.#pipeline.remove(exchange => exchange.answer !== undefined)
    for (const exchange of answered) this.#memory.release(exchange.heldBytes + exchange.answerBytes)
  }

  #scheduleSend(): void {
    if (this.#parsing) return
    if (this.#unsent.bytes === 0) this.#memory.returnOverdraft()
    else this.#unsent.schedule()
  }

  /** Called when a write is complete. */
  #sent(bytes: number): void {
    this.#activeMs = this.#deps.clock.monotonic()
    this.#memory.release(bytes)
    if (this.#unsent.bytes === 0) this.#memory.returnOverdraft()
    else this.#unsent.send()
    if (this.#state === 'ending') this.#endWhenSent()
    else if (this.#paused) this.#proceed()
  }

  #endWhenSent(): void {
    if (this.#state !== 'ending' || this.#pipeline.length > 0) return
    if (this.#unsent.bytes > 0) {
      this.#scheduleSend()
      return
    }
    if (this.#hasClientClosed && this.#isSending && this.staysHalfOpen()) {
      this.#state = 'half-open'
      this.#takenBytes = this.#unsent.takenBytes
      this.#activeMs = this.#deps.clock.monotonic()
      return
    }
    this.#state = 'lingering'
    this.#socket.end()
    this.#lingerTimer = this.#deps.clock.schedule(lingerMs, () => this.destroy(this.#closeReason))
  }

  #resumeSocket(): void {
    if (!this.#paused) return
    this.#paused = false
    this.#socket.resume()
  }
}
