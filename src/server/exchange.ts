/** One request and its response: its place in the order of its connection, and the context for the handler. */
import { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Principal } from '../security/principal.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import type { ClientConnection, Endpoint, RequestContext } from './handler.ts'
import type { Place } from './large-requests.ts'
import { slackBytesMax } from './frame-assembler.ts'

/** Frames smaller than this are left to the garbage collector. Those of Java's producer are just below 16 KiB by default. */
const memoryBytesMin = 8 * 1024

/** Estimated memory of a request that waits, besides its frame. */
export const parkedBytes = 4096

/** What an exchange needs of its connection. */
export interface ExchangeOwner {
  readonly connection: ClientConnection | null
  readonly endpoint: Endpoint
  readonly principal: Principal
  readonly authentication: SaslSession | null
  readonly clientHost: string
  readonly connectionId: string
  readonly clientSoftware: { name: string; version: string }
  readonly signal: AbortSignal
  readonly answerBytesMax: number
  holdLater(): () => void
  whenNotHeld(exchange: Exchange, task: () => void): void
  park(exchange: Exchange, bytes: number): void
  /** Starts no later request for this time. */
  pause(ms: number): void
  /** Called when the exchange has its response, which is sent after the earlier ones. */
  answered(exchange: Exchange): void
}

export class Exchange implements RequestContext {
  readonly #owner: ExchangeOwner
  /** Bytes of the frame with its length field. */
  readonly requestBytes: number
  /** Bytes of the request that count in the memory budget, until its response is queued. */
  heldBytes: number
  /** Whether the request is parked (`RequestContext.park`), so that it no longer counts against the limit on requests in flight. */
  isParked = false
  apiVersion = -1
  apiName = 'unknown'
  clientId: string | null = null
  transactionStartMs: number | null = null
  routedAtVersion = Infinity
  placesZone: string | null = null
  leadersBusyMs = 0
  /** Undefined until the answer is there; null when nothing is sent. */
  answer: readonly Uint8Array[] | null | undefined = undefined
  /** Bytes of the response that count in the memory budget, from when it exists until it is sent. */
  answerBytes = 0
  memory: BatchMemory | null = null
  /** The memory that a large request has reserved for being decoded (`large-requests.ts`), until it has its response. */
  place: Place | null = null
  waitMsMax = Infinity
  /** Called when the response has been sent; null if the handler has not asked for it. */
  sent: (() => void) | null = null
  /** The connection ends after this answer. */
  closing = false
  /** Why it ends, for the log; empty when the handler asked for it. */
  closeReason = ''
  /**
   * Whether its frame was received with the *overdraft*: the right of one connection at a time to exceed the memory budget by one frame.
   * The overdraft is returned when the response is sent.
   */
  overdraft = false
  /** Whether the connection ended before its turn, so that the response is dropped. */
  dropped = false

  constructor(owner: ExchangeOwner, requestBytes: number) {
    this.#owner = owner
    this.requestBytes = this.heldBytes = requestBytes
  }

  get connection(): ClientConnection | null {
    return this.#owner.connection
  }

  get endpoint(): Endpoint {
    return this.#owner.endpoint
  }

  get principal(): Principal {
    return this.#owner.principal
  }

  get authentication(): SaslSession | null {
    return this.#owner.authentication
  }

  get clientHost(): string {
    return this.#owner.clientHost
  }

  get connectionId(): string {
    return this.#owner.connectionId
  }

  get clientSoftware(): { name: string; version: string } {
    return this.#owner.clientSoftware
  }

  get signal(): AbortSignal {
    return this.#owner.signal
  }

  get answerBytesMax(): number {
    return this.#owner.answerBytesMax
  }

  holdLater(): () => void {
    return this.#owner.holdLater()
  }

  whenNotHeld(task: () => void): void {
    this.#owner.whenNotHeld(this, task)
  }

  park(extraBytes = 0): void {
    if (!this.isParked && this.answer === undefined) this.#owner.park(this, parkedBytes + extraBytes)
  }

  closeConnection(): void {
    this.closing = true
  }

  /** The client has exceeded a quota: its next request is read after this time. */
  pauseConnection(ms: number): void {
    this.#owner.pause(ms)
  }

  whenSent(callback: () => void): void {
    this.sent = callback
  }

  /** Takes a reference to the memory of the enclosing request, in which the batches of this request arrived. */
  shareMemory(memory: BatchMemory | null): void {
    memory?.hold()
    this.memory = memory
  }

  /** Called for a frame with record batches. If it has memory of its own, that is released when the batches are not needed any more. */
  ownMemory(frame: Uint8Array): void {
    const { buffer } = frame
    if (frame.length < memoryBytesMin || !(buffer instanceof ArrayBuffer) || buffer.byteLength - frame.length > slackBytesMax) return
    this.memory = new BatchMemory(buffer)
  }

  /** Settles the exchange. A second answer is ignored: the first is on its way. */
  finish(answer: readonly Uint8Array[] | null): void {
    if (this.answer !== undefined) return
    this.answer = answer
    this.memory?.release()
    this.memory = null
    this.place?.release()
    this.place = null
    this.#owner.answered(this)
  }

  /** Sends no response. The connection closes after the responses to earlier requests. */
  abandon(reason: string): void {
    this.closing = true
    this.closeReason = reason
    this.finish(null)
  }
}
