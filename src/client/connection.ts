/** A client connection to a Kafka port, used between brokers, by links and by the command line. Requests are pipelined. */
import { connect, isIP } from 'node:net'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect as connectWithTls } from 'node:tls'
import type { ConnectionOptions as TlsOptions, TLSSocket } from 'node:tls'
import { decodeResponseFrame, encodeRequestFrame } from '../../protocol/messages/header.ts'
import type { Api } from '../../protocol/schema/api.ts'
import type { Clock, Timer } from '../../storage/env.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Address } from '../config/setting.ts'
import { FrameAssembler } from '../server/frame-assembler.ts'
import { SendQueue } from '../server/send-queue.ts'
import { takeBuffer } from './spare-buffers.ts'

/** `absent`: the address is unknown, refuses connections, or leads to another process. `slow`: it accepts them, but answers too late. */
export type PeerFailure = 'absent' | 'slow' | 'broken'

/** A request got no response. It may have taken effect, or may still do so. `cause` says why the connection has ended. */
export class PeerError extends Error {
  override readonly name = 'PeerError'
  readonly kind: PeerFailure
  /** False if the request is known not to have left this broker. */
  readonly wasSent: boolean

  constructor(message: string, kind: PeerFailure = 'broken', wasSent = true, cause?: Error) {
    super(message, cause && { cause })
    this.kind = kind
    this.wasSent = wasSent
  }
}

/** A handler for `catch` that turns a PeerError (no response) into null and rethrows other errors. */
export function unanswered(error: unknown): null {
  if (error instanceof PeerError) return null
  throw error
}

/** Anything that can send Kafka requests. `send` rejects if there is no response. */
export interface Requests {
  send<In, Out>(api: Api<unknown, In, Out, never>, version: number, request: NoInfer<In>): Promise<Out>
}

export interface ConnectionOptions {
  /** Tried in this order, until one accepts the connection and passes `isWanted`. */
  readonly addresses: readonly Address[]
  /** Null for plain text. */
  readonly tls: TlsOptions | null
  /** Carries the bytes in place of a socket. Needs `tls`, and a single address. */
  readonly carrier?: Duplex | undefined
  /** Checks the peer's identity after the TLS handshake. No request is sent before this check. */
  readonly isWanted?: (socket: TLSSocket) => boolean
  readonly clientId: string
  readonly connectMs: number
  readonly responseBytesMax: number
  readonly clock: Clock
  /**
   * Set for a forwarding connection from a front to a leader: responses come in any order, requests are not copied, and the caller limits
   * their memory.
   */
  readonly isForwarding?: boolean
  /** Counts the bytes in both directions. */
  readonly traffic?: ((bytes: number) => void) | undefined
}

interface Pending {
  readonly bytes: number
  /** Whether the socket has taken all of the request. */
  isWritten: boolean
  readonly timer: Timer
  readonly answered: (frame: Uint8Array) => void
  readonly reject: (error: PeerError) => void
}

/** A request that waits for its turn. Its timeout begins again when it is sent, so that a long wait does not close the connection. */
interface Unsent extends Pick<Pending, 'timer' | 'reject'> {
  readonly start: () => void
}

/** The maximum number of unanswered requests on a connection. Further requests wait unsent, for up to their timeout. */
export const pendingMax = 4096
const pendingBytesMax = 32 * 1024 * 1024
/** Shared read buffer, except for the remainder of a large frame, as in `src/server/connection.ts`. */
const scratch = Buffer.allocUnsafeSlow(64 * 1024)
/**
 * The handshake timeout at the last address. It is long because a busy broker is slow to respond, and a retry would only add another
 * handshake to its load.
 */
const lastHandshakeMs = 10_000
const NOT_KAFKA = 'its answer is not Kafka'

export class Connection {
  readonly #options: ConnectionOptions
  readonly #frames: FrameAssembler
  /** By correlation id. */
  readonly #pending = new Map<number, Pending>()
  #pendingBytes = 0
  readonly #unsent = new Set<Unsent>()
  /** Null until the other end is authenticated. Until then requests wait in `#early`. */
  #queue: SendQueue | null = null
  readonly #early: Parameters<SendQueue['push']>[] = []
  #socket: Socket | null = null
  #nextId = 0
  #isClosed = false
  #receivedMs = -Infinity
  #cause: Error | undefined
  /** Whether the current address has accepted the connection. */
  #isAccepted = false

  /** `options.addresses` must not be empty. */
  constructor(options: ConnectionOptions) {
    this.#options = options
    this.#frames = new FrameAssembler(options.responseBytesMax, true, options.isForwarding === true ? takeBuffer : undefined)
    // The smallest valid response is a correlation id.
    this.#frames.bytesMin = 4
    this.#connect(0)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** The time since bytes last arrived. */
  get silentMs(): number {
    return this.#options.clock.monotonic() - this.#receivedMs
  }

  get hasPending(): boolean {
    return this.#pending.size > 0
  }

  get #hasRoom(): boolean {
    return this.#pending.size < pendingMax && this.#pendingBytes < pendingBytesMax
  }

  /** Rejects with PeerError. `memory` has the batches of the request, and is held until they are written. */
  send<In, Out>(
    api: Api<unknown, In, Out, never>,
    version: number,
    request: In,
    timeoutMs: number,
    memory: BatchMemory | null = null,
  ): Promise<Out> {
    return new Promise((resolve, reject) => {
      const { isForwarding = false, clock, clientId } = this.#options
      if (this.#isClosed) throw new PeerError('the connection is closed', 'broken', false, this.#cause)
      const correlationId = this.#nextId++ | 0
      const encoded = encodeRequestFrame(api, version, { correlationId, clientId }, request)
      const chunks = isForwarding ? encoded : [Buffer.concat(encoded)]
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
      const start = (held: BatchMemory | null): void => {
        held?.hold()
        const timer = clock.schedule(timeoutMs, () => this.#timedOut(correlationId, `no response within ${timeoutMs} ms`))
        const answered = (response: Uint8Array): void => resolve(decodeResponseFrame(api, version, correlationId, response))
        const pending: Pending = { bytes, isWritten: false, timer, answered, reject }
        this.#pending.set(correlationId, pending)
        this.#pendingBytes += bytes
        const written = (): void => {
          pending.isWritten = true
          this.#options.traffic?.(bytes)
          held?.release()
        }
        if (this.#queue === null) return void this.#early.push([chunks, bytes, written])
        this.#queue.push(chunks, bytes, written)
        this.#queue.schedule()
      }
      if (isForwarding || (this.#unsent.size === 0 && this.#hasRoom)) return start(memory)
      const giveUp = (): void => {
        this.#unsent.delete(unsent)
        reject(new PeerError(`no turn within ${timeoutMs} ms`, this.#lateness(), false))
      }
      // The request was copied, so it needs `memory` no longer.
      const unsent: Unsent = { start: () => start(null), timer: clock.schedule(timeoutMs, giveUp), reject }
      this.#unsent.add(unsent)
    })
  }

  /** Fails all requests that wait. */
  close(reason: string, kind?: PeerFailure, cause?: Error): void {
    if (!this.#isClosed) this.#cause = cause
    this.#isClosed = true
    this.#early.length = 0
    this.#queue?.close()
    this.#socket?.destroy()
    for (const { timer, reject } of this.#unsent) {
      timer.cancel()
      reject(new PeerError(reason, kind, false, cause))
    }
    this.#unsent.clear()
    for (const [correlationId, { reject }] of this.#pending) {
      this.#forget(correlationId)
      reject(new PeerError(reason, kind, this.#queue !== null, cause))
    }
  }

  /**
   * Fails a request that timed out. Closes the whole connection, unless it is a forwarding connection and the request was fully written:
   * only then can later requests and responses overtake this one.
   */
  #timedOut(correlationId: number, reason: string): void {
    const { isWritten, reject } = this.#pending.get(correlationId)!
    if (this.#options.isForwarding !== true || !isWritten) return this.close(reason, this.#lateness())
    this.#forget(correlationId)
    reject(new PeerError(reason, 'slow'))
  }

  #lateness(): PeerFailure {
    return this.#isAccepted ? 'slow' : 'broken'
  }

  #forget(correlationId: number): void {
    const { timer, bytes } = this.#pending.get(correlationId)!
    timer.cancel()
    this.#pending.delete(correlationId)
    this.#pendingBytes -= bytes
    for (const unsent of this.#unsent) {
      if (!this.#hasRoom) return
      this.#unsent.delete(unsent)
      unsent.timer.cancel()
      unsent.start()
    }
  }

  #connect(index: number): void {
    const { addresses, tls, carrier, isWanted, connectMs, clock } = this.#options
    const { host, port } = addresses[index]!
    const onread = {
      buffer: () => this.#frames.space() ?? scratch,
      callback: (bytes: number, space: Uint8Array) => this.#received(bytes, space),
    }
    // Node documents the option for TLS, but its types lack it.
    const to = carrier === undefined ? { host, port, onread } : { host, port, socket: carrier }
    const socket = tls === null ? connect(to) : connectWithTls({ ...to, ...tls, ...(isIP(host) === 0 && { servername: host }) })
    this.#socket = socket
    if (carrier !== undefined) socket.on('data', (chunk: Buffer) => this.#receivedChunk(chunk))
    const isLast = index + 1 === addresses.length
    let cause: Error | undefined
    let kind: PeerFailure | undefined
    const fail = (message: string, failure: PeerFailure): void => {
      kind = failure
      socket.destroy(new Error(message))
    }
    let timer = clock.schedule(connectMs, () => fail(`no connection within ${connectMs} ms`, this.#lateness()))
    this.#isAccepted = false
    socket.setNoDelay(true)
    socket.setKeepAlive(true, 60_000)
    socket.on('error', (error: Error) => {
      cause = error
      kind ??= this.#isAccepted ? 'broken' : 'absent'
    })
    socket.on('close', () => {
      timer.cancel()
      if (this.#queue === null && !this.#isClosed && !isLast) return this.#connect(index + 1)
      cause ??= reset('closed by the other end')
      this.close(`${host}:${port}: ${cause.message}`, kind, cause)
    })
    socket.once('connect', () => {
      this.#isAccepted = true
      if (!isLast) return
      timer.cancel()
      timer = clock.schedule(lastHandshakeMs, () => fail(`no handshake within ${lastHandshakeMs} ms`, 'slow'))
    })
    socket.once(tls === null ? 'connect' : 'secureConnect', () => {
      timer.cancel()
      if (isWanted?.(socket as TLSSocket) === false) return fail('another process listens there', 'absent')
      const queue: SendQueue = (this.#queue = new SendQueue(
        socket,
        callback => callback(),
        () => queue.send(),
      ))
      for (const request of this.#early.splice(0)) queue.push(...request)
      queue.send()
    })
  }

  /** A carrier does not read into the buffers of `onread`. */
  #receivedChunk(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.#isClosed;) {
      const space = this.#frames.space() ?? scratch
      const bytes = chunk.copy(space, 0, at)
      at += bytes
      this.#received(bytes, space)
    }
  }

  /** Returns true, so that the socket goes on reading. */
  #received(bytes: number, space: Uint8Array): true {
    if (this.#queue === null) this.close('bytes before the handshake was checked')
    if (this.#isClosed) return true
    this.#receivedMs = this.#options.clock.monotonic()
    this.#options.traffic?.(bytes)
    if (space === scratch) this.#frames.push(scratch.subarray(0, bytes), true)
    else this.#frames.written(bytes)
    this.#takeResponses()
    return true
  }

  #takeResponses(): void {
    try {
      for (let frame = this.#frames.next(); frame !== null; frame = this.#frames.next()) {
        const correlationId = frame.readInt32BE(0)
        const pending = this.#pending.get(correlationId)
        // On a forwarding connection, the response may belong to a request that has timed out.
        if (pending === undefined && this.#options.isForwarding === true) continue
        if (pending === undefined) return this.close('a response without a request', 'broken', reset(NOT_KAFKA))
        pending.answered(frame)
        this.#forget(correlationId)
      }
    } catch (error) {
      this.close(`a malformed response: ${String(error)}`, 'broken', reset(`${NOT_KAFKA}: ${(error as Error).message}`))
    }
  }
}

function reset(message: string): Error {
  return Object.assign(new Error(message), { code: 'ECONNRESET' })
}
