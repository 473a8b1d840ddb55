/**
 * Persistent HTTP/1.1 connections to one origin, with one request at a time on each. Most requests are one vectored write, and the body of
 * a response is read into its final place (docs/internals/adr/0018-store-client.md). Nothing is repeated or redirected.
 */
import type { OnReadOpts, Socket } from 'node:net'
import type { Clock, Timer } from '../../env.ts'
import { bodyBytes } from '../keys.ts'
import { smallWriteBytes } from '../upload-window.ts'
import type { Addresses } from './addresses.ts'
import { ClosedError, ResponseReader } from './http-response.ts'
import type { HttpResponse } from './http-response.ts'
import { LingeringSockets } from './lingering-sockets.ts'
import type { Patience } from './patience.ts'
import type { Route } from './route.ts'
import type { SilenceWatch, WatchedConnection } from './silence-watch.ts'
import { openSocket, openTunnel } from './sockets.ts'

export interface HttpPoolOptions extends Route {
  /** `http://127.0.0.1:9000`, `https://bucket.s3.eu-central-1.amazonaws.com`. */
  readonly origin: string
  readonly clock: Clock
  readonly connectionsMax: number
  /**
   * A request fails with {@link HttpTimeoutError} if it makes no progress for longer than this allows. Pools on the same network path share
   * it.
   */
  readonly patience: Patience
  /** Pools to the same server share these two. */
  readonly addresses?: Addresses
  readonly silence?: SilenceWatch
  /** Set if the server may work on a request for seconds, as on a listing. A late response then says nothing about its connection. */
  readonly hasSlowRequests?: boolean
}

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'HEAD' | 'POST' | 'DELETE'
  /** Percent-encoded, with the query. */
  readonly path: string
  /** With `host`, and without `content-length`. */
  readonly headers: Readonly<Record<string, string>>
  /** The pool stops using these bytes once the request has settled. */
  readonly body: readonly Uint8Array[]
  /**
   * After an abort, the body is no longer used. A fully sent request still waits briefly for its response, so that its connection can be
   * kept.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * If set, a request whose response has not begun stays open when its connection seems dead. It also outlasts its timeout, up to
   * `EXTENSIONS_MAX` times, while the server answers other requests. Called once, when it would have failed.
   */
  readonly onOverdue?: () => void
  /** Called when the response begins. If it returns false, the request fails, and the body is not downloaded. */
  readonly wantsResponse?: (status: number) => boolean
}

export class HttpTimeoutError extends Error {
  override readonly name = 'HttpTimeoutError'
}

/** A connection that was idle for longer is not used again, because the server may be closing it just then. S3 does so after 20 s. */
const IDLE_MS_MAX = 10_000
/** Subtracted from the time that a server announces in `Keep-Alive`. */
const IDLE_MARGIN_MS = 2000
/** How long an aborted request still waits for its response. */
const GIVEN_UP_MS = 1000
/** With the default timeout, a request may then take 40 s, which is more than the 30 s for which MinIO waits for a drive. */
const EXTENSIONS_MAX = 3
/** The share of its connections that a pool spends on such requests at most. */
const OVERDUE_SHARE = 1 / 4
/** How often the connection of a late request is checked. */
const LATE_CHECK_MS = 200
/**
 * A TLS handshake takes as much CPU time as many requests. So a pool with this many connections begins only as many more in a turn of the
 * event loop. If CPU is short, responses free connections between the turns, and a burst of requests needs few new ones.
 */
const HANDSHAKES_PER_TURN = 4
/** A larger body is sent in several writes, one after the other: TLS copies and encrypts a whole write in one turn of the event loop. */
const WRITE_BYTES_MAX = 2 * 1024 * 1024
/** A response counts as stalled if fewer bytes than this arrive within the deadline, so that a trickle times out too. */
const MOVED_BYTES_MIN = 16 * 1024
/** Receives heads and the first and last bytes of bodies. Each connection copies out what it read before the next one reads. */
const scratch = Buffer.allocUnsafeSlow(16 * 1024)

interface Exchange {
  readonly head: string
  readonly body: readonly Uint8Array[]
  readonly bytes: number
  /** Bytes of the body that were written to the socket. */
  sentBytes: number
  /** When the request got its connection. */
  sentAtMs: number
  /** When the request began or last made progress. `arrivedBytes` counts the bytes received since. */
  movedAtMs: number
  arrivedBytes: number
  /** Whether its connection seemed dead at the last check. */
  isSuspect: boolean
  /** Whether its socket stays open after a timeout (`lingering-sockets.ts`). */
  mayLinger: boolean
  extensions: number
  isOverdue: boolean
  onOverdue: HttpRequest['onOverdue']
  readonly wantsResponse: HttpRequest['wantsResponse']
  readonly response: ResponseReader
  readonly resolve: (response: HttpResponse) => void
  readonly reject: (error: unknown) => void
  timer: Timer | null
  connection: Connection | null
}

interface Connection extends WatchedConnection {
  address: string | undefined
  heardMs: number
  /** With a proxy, it is replaced when the tunnel is open. */
  socket: Socket
  isTunneling: boolean
  exchange: Exchange | null
  usableUntilMs: number
}

export class HttpPool {
  readonly #options: HttpPoolOptions
  readonly #connections = new Set<Connection>()
  /** The connections of overdue requests whose response has not begun, the oldest first. */
  readonly #overdue = new Set<Connection>()
  /** The most recently used one is the last, and is used first. */
  #idle: Connection[] = []
  /** Requests without a connection, in order. */
  readonly #waiting = new Set<Exchange>()
  readonly #lingering: LingeringSockets
  /** Runs while there are idle connections. */
  #idleTimer: Timer | null = null
  #handshakesInTurn = 0
  /** No request becomes overdue before this time, because others have recently waited for a connection. */
  #crowdedUntilMs = -Infinity
  #isClosed = false

  constructor(options: HttpPoolOptions) {
    this.#options = options
    this.#lingering = new LingeringSockets(options.clock)
  }

  /** Sends a request once. Rejects with HttpTimeoutError, the error of the socket, or an Error for a malformed response. */
  request(request: HttpRequest): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw closedError()
      const { body, method, signal } = request
      if (signal?.aborted === true) throw givenUpError()
      const bytes = bodyBytes(body)
      const response = new ResponseReader(method)
      const nowMs = this.#options.clock.monotonic()
      const exchange: Exchange = {
        head: headOf(request, bytes),
        body,
        bytes,
        sentBytes: 0,
        sentAtMs: nowMs,
        movedAtMs: nowMs,
        arrivedBytes: 0,
        isSuspect: false,
        mayLinger: method === 'POST' || method === 'DELETE' || bytes > smallWriteBytes,
        extensions: 0,
        isOverdue: false,
        onOverdue: request.onOverdue,
        wantsResponse: request.wantsResponse,
        response,
        resolve,
        reject,
        timer: null,
        connection: null,
      }
      this.#checkIn(exchange)
      signal?.addEventListener('abort', () => this.#giveUp(exchange), { once: true })
      this.#waiting.add(exchange)
      this.#proceed()
    })
  }

  /** Closes all connections. Requests in progress and later ones are rejected. */
  close(): void {
    this.#isClosed = true
    this.#idleTimer?.cancel()
    for (const exchange of this.#waiting) this.#fail(exchange, closedError())
    for (const connection of this.#connections) this.#drop(connection, closedError())
    this.#lingering.close()
  }

  /** Null if the requests of this pool give no sign of dead connections. */
  get #silence(): SilenceWatch | null {
    return this.#options.hasSlowRequests === true ? null : (this.#options.silence ?? null)
  }

  #checkIn(exchange: Exchange, ms = this.#silence?.silenceMs ?? Infinity): void {
    const { clock, patience } = this.#options
    exchange.timer?.cancel()
    exchange.timer = clock.schedule(Math.min(ms, patience.deadlineMs), () => this.#check(exchange))
  }

  /** Ends a request that has stalled. Progress only updates fields that this check reads, which is cheaper than resetting a timer. */
  #check(exchange: Exchange): void {
    const { clock, patience, addresses } = this.#options
    const nowMs = clock.monotonic()
    if (exchange.arrivedBytes >= MOVED_BYTES_MIN) {
      exchange.movedAtMs = nowMs
      exchange.arrivedBytes = 0
    }
    const { sentBytes, sentAtMs, movedAtMs, response, connection } = exchange
    const stillMs = patience.stillMs(response.status === 0 ? sentBytes : 0, movedAtMs - sentAtMs)
    const leftMs = movedAtMs + stillMs - nowMs
    if (leftMs < 1) {
      if (connection !== null) patience.timedOut(sentBytes)
      addresses?.failed(connection?.address)
      if (!this.#extend(exchange)) this.#end(exchange, timeoutError(stillMs * (exchange.extensions + 1)))
      return
    }
    const silence = this.#silence
    if (silence === null || connection === null || exchange.isOverdue) return this.#checkIn(exchange, leftMs)
    const silentMs = nowMs - Math.max(movedAtMs, sentAtMs)
    const uploadMs = stillMs - patience.deadlineMs
    const wasSuspect = exchange.isSuspect
    exchange.isSuspect = silentMs >= silence.silenceMs + uploadMs && silence.isDead(connection)
    // Two checks must agree: if this process has stood still, its timers fire before it reads what has arrived.
    if (!wasSuspect || !exchange.isSuspect) return this.#checkIn(exchange, Math.min(leftMs, LATE_CHECK_MS))
    // The upload may only have been slow. Without more time, each repetition would end here too.
    if (sentBytes > smallWriteBytes) patience.timedOut(sentBytes)
    addresses?.failed(connection.address)
    silence.closeWith(connection, new HttpTimeoutError(`no answer within ${Math.round(silentMs)} ms, nor on other connections`))
  }

  /** Returns whether a request that has timed out gets more time. */
  #extend(exchange: Exchange): boolean {
    const { clock, patience, silence } = this.#options
    if (exchange.extensions === EXTENSIONS_MAX || silence?.hasAnswerWithin(patience.deadlineMs / 2) !== true) return false
    exchange.movedAtMs = clock.monotonic()
    if (!this.#keepOpen(exchange)) return false
    exchange.extensions++
    return true
  }

  /** Returns whether a request that would fail now stays open, because its caller repeats it meanwhile. */
  #keepOpen(exchange: Exchange): boolean {
    const { onOverdue, connection, response } = exchange
    if (onOverdue === undefined || connection === null || response.status !== 0) return false
    if (!exchange.isOverdue) {
      const { clock, connectionsMax } = this.#options
      if (clock.monotonic() < this.#crowdedUntilMs || this.#overdue.size + 1 > OVERDUE_SHARE * connectionsMax) return false
      exchange.isOverdue = true
      this.#overdue.add(connection)
      // The repetition must not take a dead connection that is about to be closed.
      queueMicrotask(onOverdue)
    }
    this.#checkIn(exchange, LATE_CHECK_MS)
    return true
  }

  #giveUp(exchange: Exchange): void {
    const { connection } = exchange
    if (connection !== null && connection.exchange !== exchange) return
    if (connection === null || !isSent(exchange, connection)) return this.#end(exchange, givenUpError())
    exchange.mayLinger = false
    exchange.onOverdue = undefined
    exchange.timer?.cancel()
    exchange.timer = this.#options.clock.schedule(GIVEN_UP_MS, () => this.#end(exchange, timeoutError(GIVEN_UP_MS)))
  }

  #end(exchange: Exchange, error: Error): void {
    if (exchange.connection === null) this.#fail(exchange, error)
    else this.#drop(exchange.connection, error)
  }

  #proceed(): void {
    const { clock, connectionsMax } = this.#options
    const nowMs = clock.monotonic()
    for (const connection of this.#idle) if (connection.usableUntilMs <= nowMs) this.#remove(connection)
    for (const exchange of this.#waiting) {
      if (this.#idle.length === 0 && this.#connections.size >= connectionsMax) return this.#dropOverdue()
      if (this.#idle.length === 0 && this.#handshakesInTurn >= HANDSHAKES_PER_TURN) return
      this.#waiting.delete(exchange)
      if (isIntact(exchange)) this.#send(exchange, this.#idle.pop() ?? this.#connect())
      else this.#fail(exchange, releasedError())
    }
    if (this.#idle.length === 0 || this.#isClosed) return
    this.#idleTimer ??= clock.schedule(IDLE_MS_MAX, () => {
      this.#idleTimer = null
      this.#proceed()
    })
  }

  /** Frees a connection for a waiting request. The newest overdue request is the furthest from its answer, and its repetition goes on. */
  #dropOverdue(): void {
    this.#crowdedUntilMs = this.#options.clock.monotonic() + this.#options.patience.deadlineMs
    const newest = [...this.#overdue].at(-1)
    if (newest !== undefined) this.#drop(newest, givenUpError())
  }

  #send(exchange: Exchange, connection: Connection): void {
    const { socket } = connection
    connection.exchange = exchange
    exchange.connection = connection
    exchange.sentAtMs = this.#options.clock.monotonic()
    if (connection.isTunneling) return
    socket.ref()
    socket.cork()
    socket.write(exchange.head, 'latin1')
    this.#sendBody(exchange, connection)
    socket.uncork()
  }

  /** Writes the next part of the body, and the one after it when the socket has taken that. */
  #sendBody(exchange: Exchange, connection: Connection): void {
    const { socket } = connection
    const pieces = rangeOf(exchange.body, exchange.sentBytes, exchange.sentBytes + WRITE_BYTES_MAX)
    exchange.sentBytes += bodyBytes(pieces)
    const sendMore = (error?: Error | null): void => {
      if (error instanceof Error || connection.exchange !== exchange) return
      exchange.movedAtMs = this.#options.clock.monotonic()
      if (isIntact(exchange)) this.#sendBody(exchange, connection)
      else this.#drop(connection, releasedError())
    }
    const last = exchange.sentBytes < exchange.bytes ? pieces.at(-1) : null
    socket.cork()
    for (const piece of pieces) socket.write(piece, piece === last ? sendMore : undefined)
    socket.uncork()
  }

  #connect(): Connection {
    const isPaced = this.#connections.size >= HANDSHAKES_PER_TURN && this.#options.origin.startsWith('https:')
    if (isPaced && this.#handshakesInTurn++ === 0)
      this.#options.clock.schedule(0, () => {
        this.#handshakesInTurn = 0
        this.#proceed()
      })
    const connection = this.#options.proxy === undefined ? this.#connectDirectly() : this.#connectThrough(this.#options.proxy)
    this.#connections.add(connection)
    this.#options.silence?.add(connection, error => {
      if (connection.exchange !== null && this.#keepOpen(connection.exchange)) return
      // An upload is silent while it works, so only its own check can tell.
      const { bytes = 0, isSuspect = false } = connection.exchange ?? {}
      if (isSuspect || bytes <= smallWriteBytes) this.#drop(connection, error)
    })
    return connection
  }

  #connectionOn(socket: Socket, isTunneling: boolean): Connection {
    const openedMs = this.#options.clock.monotonic()
    return { socket, isTunneling, exchange: null, usableUntilMs: 0, address: undefined, openedMs, heardMs: -Infinity }
  }

  #connectDirectly(): Connection {
    let next: Uint8Array = scratch
    const { origin, addresses } = this.#options
    const onread: OnReadOpts = {
      buffer: () => next,
      callback: (bytes, space) => {
        this.#received(connection, space === scratch ? scratch.subarray(0, bytes) : bytes)
        next = connection.exchange?.response.space() ?? scratch
        return true
      },
    }
    const socket = openSocket(new URL(origin), this.#options, { onread, lookup: addresses?.lookup })
    const connection = this.#connectionOn(socket, false)
    socket.on('connect', () => (connection.address = socket.remoteAddress))
    socket.on('connectionAttemptTimeout', address => addresses?.failed(address))
    socket.on('error', () => addresses?.failed(connection.address))
    this.#watch(connection)
    return connection
  }

  /** Connects through a proxy. Node cannot read TLS inside a tunnel into a supplied buffer, so bodies are copied once. */
  #connectThrough(proxy: URL): Connection {
    const socket = openTunnel(proxy, new URL(this.#options.origin), this.#options, {
      onError: error => this.#drop(connection, error),
      onOpen: inner => {
        connection.socket = inner.on('data', (bytes: Buffer) => this.#received(connection, bytes))
        connection.isTunneling = false
        this.#watch(connection)
        const exchange = connection.exchange!
        if (isIntact(exchange)) this.#send(exchange, connection)
        else this.#drop(connection, releasedError())
      },
    })
    const connection: Connection = this.#connectionOn(socket, true)
    return connection
  }

  #watch(connection: Connection): void {
    const { socket } = connection
    socket.on('error', error => this.#drop(connection, error))
    socket.on('end', () => {
      connection.exchange?.response.end()
      if (connection.exchange?.response.isComplete === true) this.#complete(connection, connection.exchange)
      else this.#drop(connection, new ClosedError('the other side closed the connection'))
    })
    socket.on('close', () => this.#drop(connection, new Error('the connection was closed')))
  }

  /** `bytes`: what has arrived, or only its length if it was read into the response. */
  #received(connection: Connection, bytes: Buffer | number): void {
    const { exchange } = connection
    if (exchange === null) return this.#remove(connection)
    const { response } = exchange
    const hadHead = response.status !== 0
    connection.heardMs = this.#options.clock.monotonic()
    try {
      if (typeof bytes === 'number') response.written(bytes)
      else response.push(bytes)
    } catch (error) {
      return this.#drop(connection, error)
    }
    // A read that has outlasted its timeout says nothing about the usual latency.
    if (!hadHead && exchange.bytes <= smallWriteBytes && exchange.extensions === 0)
      this.#silence?.answered(connection.heardMs - exchange.sentAtMs)
    if (!hadHead && response.status !== 0 && exchange.wantsResponse?.(response.status) === false)
      return this.#drop(connection, givenUpError())
    if (exchange.isOverdue && response.status !== 0) this.#overdue.delete(connection)
    if (response.isComplete) return this.#complete(connection, exchange)
    if (hadHead) exchange.arrivedBytes += typeof bytes === 'number' ? bytes : bytes.length
    else if (response.status !== 0) {
      exchange.movedAtMs = this.#options.clock.monotonic()
      this.#checkIn(exchange)
    }
  }

  #complete(connection: Connection, exchange: Exchange): void {
    const { bytes, sentBytes, response, timer, resolve } = exchange
    if (response.status < 300 && sentBytes < bytes) return this.#drop(connection, new Error('the body was accepted before it was sent'))
    timer?.cancel()
    if (response.status < 300) this.#options.patience.answered(bytes, this.#options.clock.monotonic() - exchange.sentAtMs)
    connection.exchange = null
    // The next attempt goes to another host of the server, which may be well.
    const leavesHost = response.status >= 500 && this.#options.addresses?.areSeveral === true
    if (leavesHost) this.#options.addresses.failed(connection.address)
    const idleMs = leavesHost ? 0 : idleMsAfter(response)
    // A server may refuse a request before it has read the body.
    if (response.keepsConnection && idleMs > 0 && isSent(exchange, connection)) {
      connection.usableUntilMs = this.#options.clock.monotonic() + idleMs
      connection.socket.unref()
      this.#idle.push(connection)
    } else this.#remove(connection)
    resolve(response)
    this.#proceed()
  }

  /** Gives up a connection, and rejects its request. */
  #drop(connection: Connection, error: unknown): void {
    const { exchange } = connection
    connection.exchange = null
    if (error instanceof HttpTimeoutError && exchange?.mayLinger === true && isSent(exchange, connection)) {
      this.#forget(connection)
      this.#lingering.add(connection.socket)
    } else this.#remove(connection)
    if (exchange !== null) this.#fail(exchange, error)
    this.#proceed()
  }

  #remove(connection: Connection): void {
    this.#forget(connection)
    connection.socket.destroy()
  }

  #forget(connection: Connection): void {
    if (!this.#connections.delete(connection)) return
    this.#overdue.delete(connection)
    this.#options.silence?.delete(connection)
    this.#idle = this.#idle.filter(other => other !== connection)
  }

  #fail(exchange: Exchange, error: unknown): void {
    this.#waiting.delete(exchange)
    exchange.timer?.cancel()
    exchange.reject(error)
  }
}

function headOf({ method, path, headers }: HttpRequest, bytes: number): string {
  let head = `${method} ${path} HTTP/1.1\r\n`
  for (const name in headers) {
    if (/[^\t -~]/.test(headers[name]!)) throw new Error(`the header ${name} has a character that HTTP does not allow`)
    head += `${name}: ${headers[name]}\r\n`
  }
  return method === 'PUT' || method === 'POST' ? `${head}content-length: ${bytes}\r\n\r\n` : `${head}\r\n`
}

/** Whether the operating system has taken the whole request. */
function isSent({ bytes, sentBytes }: Exchange, { isTunneling, socket }: Connection): boolean {
  return !isTunneling && sentBytes === bytes && socket.writableLength === 0
}

/**
 * Whether the body still has its length. A view on released memory is empty, and the server would take the next request for the rest of the
 * body.
 */
function isIntact({ body, bytes }: Exchange): boolean {
  return bodyBytes(body) === bytes
}

/** Views on the bytes [start, end) of a body, none of them empty. */
function rangeOf(body: readonly Uint8Array[], start: number, end: number): Uint8Array[] {
  const pieces: Uint8Array[] = []
  let at = 0
  for (const chunk of body) {
    const from = Math.max(start - at, 0)
    const to = Math.min(end - at, chunk.length)
    if (from < to) pieces.push(chunk.subarray(from, to))
    at += chunk.length
  }
  return pieces
}

function idleMsAfter(response: HttpResponse): number {
  const seconds = /timeout=(\d+)/.exec(response.header('keep-alive') ?? '')?.[1]
  return seconds === undefined ? IDLE_MS_MAX : Math.min(IDLE_MS_MAX, Number(seconds) * 1000 - IDLE_MARGIN_MS)
}

export function releasedError(): Error {
  return new Error('the memory of the body was released before it was sent')
}

function timeoutError(ms: number): Error {
  return new HttpTimeoutError(`no answer within ${Math.round(ms)} ms`)
}

function givenUpError(): Error {
  return new Error('the request was given up')
}

function closedError(): Error {
  return new Error('the store is closed')
}
