/**
 * Writes the answers of routes: JSON, in pieces if it is large, and server-sent events. It tells the request's `Hold`, the account of the
 * memory that the request uses, when a client does not read.
 */
import { once } from 'node:events'
import type { OutgoingHttpHeaders, ServerResponse } from 'node:http'
import type { Clock } from '../../../storage/env.ts'
import { EncodedObject, PIECE_SIZE, jsonPieces, sizeOf } from '../json-pieces.ts'
import { UNREAD_MS } from '../../callers/holdings.ts'
import type { Hold } from '../../callers/holdings.ts'
import type { Reply, StreamEvent } from './route.ts'

/** A comment at this interval keeps proxies from closing an idle stream. */
const KEEP_ALIVE_MS = 5000
/** The size of one write. It is small enough for a slow client to read it before the response is closed as unread. */
const WRITE_SIZE = 128 * 1024

export class ResponseWriter {
  /** Aborted when the response is complete or its connection has closed. */
  readonly signal: AbortSignal
  /** Null until the request is admitted. */
  hold: Hold | null = null
  readonly #response: ServerResponse
  readonly #headers: OutgoingHttpHeaders
  readonly #clock: Clock

  /** `headers` are the defaults for every answer. */
  constructor(response: ServerResponse, headers: OutgoingHttpHeaders, clock: Clock) {
    this.#response = response
    this.#headers = headers
    this.#clock = clock
    this.signal = whenClosed(response)
  }

  /** Resolves when the earlier responses on the connection are sent; rejects if it closes first. */
  async turn(): Promise<void> {
    if (this.#response.socket === null) await once(this.#response, 'socket', { signal: this.signal })
  }

  /**
   * Sends a reply. Throws ApiError, before anything is written, if the user or address that the request is charged to may not take the
   * memory for the body.
   */
  async reply({ status, body, headers }: Reply): Promise<void> {
    const size = Buffer.isBuffer(body) ? 0 : sizeOf(body)
    const whole = typeof body === 'string' || Buffer.isBuffer(body) ? body : size <= PIECE_SIZE ? JSON.stringify(body) : null
    this.hold?.settle(typeof whole === 'string' ? whole.length : size)
    const length = whole === null || status === 204 ? {} : { 'content-length': Buffer.byteLength(whole) }
    this.#response.writeHead(status, { ...this.#headers, ...headers, ...length })
    if (whole === null) for await (const piece of jsonPieces(body, this.#clock, WRITE_SIZE)) await this.#write(piece, UNREAD_MS)
    this.#end(whole ?? '')
  }

  /** `failed` returns the data of the last event if the events end with an error. */
  async stream(events: AsyncIterable<StreamEvent>, failed: (error: unknown) => object): Promise<void> {
    const response = this.#response
    response.writeHead(200, { ...this.#headers, 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' })
    let isWithinEvent = false
    const keepAlive = (): void => {
      if (!isWithinEvent && !response.writableNeedDrain) response.write(':\n\n')
      timer = this.#clock.schedule(KEEP_ALIVE_MS, keepAlive)
    }
    let timer = this.#clock.schedule(KEEP_ALIVE_MS, keepAlive)
    try {
      for await (const event of events) {
        isWithinEvent = true
        await this.#event(event)
        isWithinEvent = false
      }
      this.#end('')
    } catch (error) {
      if (!this.signal.aborted) this.#end(`event: error\ndata: ${JSON.stringify(failed(error))}\n\n`)
    } finally {
      timer.cancel()
    }
  }

  async #event({ name, data }: StreamEvent): Promise<void> {
    const head = `${name === undefined ? '' : `event: ${name}\n`}data: `
    const size = sizeOf(data)
    const lease = this.hold?.count(size)
    if (size <= PIECE_SIZE) await this.#write(`${head}${data instanceof EncodedObject ? data.text : JSON.stringify(data)}\n\n`, Infinity)
    else {
      await this.#write(head, Infinity)
      for await (const piece of jsonPieces(data, this.#clock, WRITE_SIZE)) await this.#write(piece, Infinity)
      await this.#write('\n\n', Infinity)
    }
    lease?.shrink(0)
  }

  async #write(text: string, withinMs: number): Promise<void> {
    const { signal } = this
    signal.throwIfAborted()
    if (this.#response.write(text)) return
    this.hold?.awaitClient(withinMs)
    await once(this.#response, 'drain', { signal })
    this.hold?.awaitClient(null)
  }

  #end(rest: string | Buffer): void {
    this.hold?.awaitClient(UNREAD_MS)
    this.#response.end(rest)
  }
}

/**
 * Returns a signal that aborts when the response or its socket closes. The response of a pipelined request emits no events while it waits
 * for its turn, so the socket is watched too.
 */
function whenClosed(response: ServerResponse): AbortSignal {
  const { socket } = response.req
  const controller = new AbortController()
  const close = (): void => {
    socket.off('close', close)
    response.off('close', close)
    controller.abort()
  }
  socket.setMaxListeners(0).on('close', close)
  response.on('close', close)
  if (socket.destroyed) close()
  return controller.signal
}
