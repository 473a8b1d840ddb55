/**
 * Sits between a socket and the HTTP server, and passes the server one request at a time. By itself the server parses all that a client has
 * sent, which can be thousands of pipelined requests in one turn of the event loop.
 *
 * A scheduler lets the *holders* take turns. A connection's holder is the account that it is charged to: the user, or the address of a
 * client that has not authenticated.
 */
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import type { FairScheduler } from './fair-scheduler.ts'

const HEAD_END = Buffer.from('\r\n\r\n')
/** A body in tiny chunks takes a millisecond to parse at this size. */
const SLICE_BYTES = 16 * 1024
/** How long a refused client may pause while it sends the rest of its body. */
const LINGER_MS = 5000

export class PacedSocket extends Duplex {
  readonly remoteAddress: string | undefined
  readonly remotePort: number | undefined
  readonly localAddress: string | undefined
  readonly #socket: Socket
  readonly #scheduler: FairScheduler
  /** The open requests. There may be two, because a slice can contain the end of one body and the head of the next request. */
  readonly #open = new Set<IncomingMessage>()
  #last: IncomingMessage | undefined
  /** The holder of the connection's last request, or the client's address until a request has shown one. */
  #holder: string
  #unparsed: Buffer | null = null
  #hasClientEnded = false
  #isWanted = false
  /** The number of this connection's tasks that wait in the scheduler. */
  #tasks = 0

  constructor(socket: Socket, scheduler: FairScheduler) {
    super({ readableHighWaterMark: 1, decodeStrings: false })
    this.remoteAddress = socket.remoteAddress
    this.remotePort = socket.remotePort
    this.localAddress = socket.localAddress
    this.#socket = socket
    this.#scheduler = scheduler
    this.#holder = socket.remoteAddress ?? ''
    socket.on('data', (bytes: Buffer) => {
      socket.pause()
      this.#unparsed = bytes
      this.#proceed()
    })
    socket.on('end', () => {
      this.#hasClientEnded = true
      this.#proceed()
    })
    socket.on('timeout', () => this.emit('timeout'))
    socket.on('error', error => this.destroy(error))
    socket.on('close', () => this.destroy())
  }

  /** No later request is read until the signal aborts. */
  serve(request: IncomingMessage, until: AbortSignal): void {
    if (until.aborted) return
    this.#last = request
    this.#open.add(request)
    until.addEventListener('abort', () => {
      this.#open.delete(request)
      this.#proceed()
    })
  }

  /** Charges the connection to `holder` from now on, and resolves in that holder's turn. */
  turnOf(holder: string): Promise<void> {
    this.#holder = holder
    return new Promise(resolve => this.#inTurn(holder, resolve))
  }

  /** The HTTP server calls this to time out idle connections. */
  setTimeout(ms: number): this {
    this.#socket.setTimeout(ms)
    return this
  }

  /**
   * The server calls this after the last response. If the request was refused before its body had arrived, the rest is read and dropped,
   * within the server's time limit for a request. Closing at once would reset the connection, and the client would not see the response.
   */
  destroySoon(): void {
    if (this.#last?.complete !== false || this.#hasClientEnded) return void this.end(() => this.destroy())
    this.#unparsed = null
    // The socket closes by itself once both sides have ended.
    this.#socket.removeAllListeners('data').setTimeout(LINGER_MS).resume()
    this.end()
  }

  override _read(): void {
    this.#isWanted = true
    this.#proceed()
  }

  override _writev(chunks: { chunk: string | Buffer; encoding: BufferEncoding }[], written: (error?: Error | null) => void): void {
    const socket = this.#socket
    socket.cork()
    for (const [at, { chunk, encoding }] of chunks.entries()) socket.write(chunk, encoding, at === chunks.length - 1 ? written : undefined)
    socket.uncork()
  }

  override _final(ended: () => void): void {
    this.#socket.end(ended)
  }

  override _destroy(error: Error | null, destroyed: (error: Error | null) => void): void {
    this.#socket.destroy()
    destroyed(error)
  }

  #inTurn(line: string, task: () => void): void {
    this.#tasks++
    this.#scheduler.add(line, () => {
      this.#tasks--
      task()
      this.#proceed()
    })
  }

  /**
   * Parsing has its own queue in the scheduler: a proxy may send another user's request on this connection, and that should not wait for
   * the previous holder's work.
   */
  #proceed(): void {
    if (this.#tasks === 0 && this.#canPush()) this.#inTurn(`parse ${this.#holder}`, () => this.#pushSlice())
  }

  #canPush(): boolean {
    if (!this.#isWanted || this.destroyed) return false
    if (this.#unparsed === null) return this.#hasClientEnded
    const [first] = this.#open
    return first === undefined || !first.complete
  }

  #pushSlice(): void {
    // The end of the stream closes the connection, so a request that waits for its turn goes first.
    if (this.#tasks > 0 || !this.#canPush()) return
    this.#isWanted = false
    const bytes = this.#unparsed
    if (bytes === null) return void this.push(null)
    const most = bytes.subarray(0, SLICE_BYTES)
    const at = most.indexOf(HEAD_END)
    const end = at < 0 ? most.length : at + HEAD_END.length
    this.#unparsed = end === bytes.length ? null : bytes.subarray(end)
    if (this.#unparsed === null) this.#socket.resume()
    this.push(bytes.subarray(0, end))
  }
}
