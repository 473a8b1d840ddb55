/** Carries requests of one client to leaders, in order. For each leader a stream is like a connection of that client. */
import { KafkaError } from '../../protocol/errors.ts'
import { encodeRequestFrame } from '../../protocol/messages/header.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'
import type { Incarnation } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { SPARE_BYTES_MIN, returnBuffer } from '../client/spare-buffers.ts'
import { PeerError, unanswered } from '../peers/peer-connection.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import { Exchange } from '../server/exchange.ts'
import { Guest } from '../server/guest.ts'
import { RequestLimitError } from '../server/handler.ts'
import type { RequestContext } from '../server/handler.ts'
import { EndStream, Forward } from './envelope.ts'
import { Outbox } from './parcels/outbox.ts'
import { ForwardFromParcel } from './parcels/requests.ts'
import type { ParcelSender, Pointer } from './parcels/sender.ts'

/** A request of a client at its front. */
export interface Call {
  /** Serves what this broker leads, with its checks of access. */
  readonly handler: RegisteredHandler
  readonly broker: Broker
  readonly context: RequestContext
}

export interface SendOptions {
  /** How long the request allows the leader to wait. */
  readonly waitMs: number
  /** The memory that holds the batches of the request. */
  readonly memory?: BatchMemory | null
  /** Set if the request may wait for a parcel. It is called after that wait, and the request is not sent if it returns false. */
  readonly mayFollow?: () => boolean
  /** The start time of the transaction that the request belongs to (`RequestContext.transactionStartMs`). */
  readonly transactionStartMs?: number | null
  /** The front's zone, if it accepts locations in the store instead of records (`RequestContext.placesZone`). */
  readonly placesZone?: string | null
  /** Receives a function that frees the records of the response. It may be called once, when they have been sent or dropped. */
  readonly onHeld?: (release: () => void) => void
  /** Is charged the leader's processor time instead of the call's context, because the call may be answered first. */
  readonly charged?: Pick<RequestContext, 'leadersBusyMs'>
}

/** The time that a leader gets beyond the request's own wait: for the journal, a move, or a read from the store. */
const GRACE_MS = 15_000
const TIMER_MS_MAX = 0x7fff_ffff
const LENGTH_BYTES = 4
const CORRELATION_ID_BYTES = 4

export class Stream {
  static #lastId = 0
  readonly #id = ++Stream.#lastId
  readonly #broker: Broker
  readonly #reached = new Set<Incarnation>()
  readonly #parcels: ParcelSender | null
  /** Null until a request goes into a parcel. */
  #outbox: Outbox | null = null
  /** Represents the client in requests that this broker serves itself. */
  #guest: Guest | null = null

  /** `parcels` is for streams that carry Produce requests. */
  constructor(broker: Broker, parcels: ParcelSender | null = null) {
    this.#broker = broker
    this.#parcels = parcels
  }

  /** Resolves to the response of that broker, which may be this one. Rejects with PeerError if there is none. Not allowed after `end`. */
  send<Response>(to: Incarnation, call: Call, request: unknown, options: SendOptions): Promise<Response> {
    const isHere = to === this.#broker.engine.incarnation
    return (isHere ? this.#handle(call, request, options) : this.#forward(to, call, request, options)) as Promise<Response>
  }

  /** Tells the leaders that the client has gone. Requests that wait there are answered at once. */
  end(): void {
    const { peers } = this.#broker
    this.#guest?.end()
    for (const to of this.#reached) {
      this.#outbox?.flush(to)
      if (peers.hasForwardingConnection(to)) void peers.sendOnForwardingConnection(to, EndStream, { stream: this.#id }).catch(unanswered)
    }
    this.#reached.clear()
  }

  async #forward(to: Incarnation, { handler: { api }, context }: Call, request: unknown, options: SendOptions): Promise<unknown> {
    const { peers, journal, metrics } = this.#broker
    const { waitMs, memory = null, mayFollow, transactionStartMs = null, charged = context } = options
    const { apiVersion, clientId } = context
    const frame = encodeRequestFrame(api, apiVersion, { correlationId: 0, clientId }, request as never)
    const envelope = {
      journalVersion: journal.state.version,
      stream: this.#id,
      user: context.principal.name,
      clientHost: context.clientHost,
      software: context.clientSoftware.name,
      transactionStartMs: transactionStartMs === null ? null : [transactionStartMs],
      placesZone: options.placesZone ?? '',
    }
    const requestBytes = frame.reduce((sum, chunk) => sum + chunk.length, 0)
    this.#reached.add(to)
    const timeoutMs = Math.min(TIMER_MS_MAX, Math.max(0, waitMs) + GRACE_MS)
    const send = (pointer: Pointer | null) =>
      pointer === null
        ? peers.sendOnForwardingConnection(to, Forward, { ...envelope, frame }, timeoutMs, memory)
        : peers.sendOnForwardingConnection(to, ForwardFromParcel, { ...envelope, ...pointer }, timeoutMs)
    const isParcelled = mayFollow !== undefined && this.#parcels?.takes(to, requestBytes, waitMs) === true
    if (!isParcelled) this.#outbox?.flush(to)
    const reply = await (isParcelled
      ? (this.#outbox ??= new Outbox(this.#parcels)).post(to, { frame, bytes: requestBytes, memory }, pointer =>
          mayFollow() ? send(pointer) : Promise.reject(new PeerError('an earlier request has failed', 'broken', false)),
        )
      : send(null))
    if (reply.errorCode !== KafkaError.NONE) throw new RequestLimitError('its leader has refused it')
    const response = reply.frame![0]!
    // A frame of this size has a buffer of its own.
    if (response.length >= SPARE_BYTES_MIN) options.onHeld?.(() => returnBuffer(response.buffer as ArrayBuffer))
    charged.leadersBusyMs += reply.busyMs
    metrics.cluster.forwarded(api.name, requestBytes, response.length)
    // The leader has already held this response in memory, so its decoded size needs no limit.
    const headerBytes = LENGTH_BYTES + CORRELATION_ID_BYTES + api.responseHeaderVersion(apiVersion)
    return api.decodeResponse(apiVersion, response.subarray(headerBytes), { budgetBytes: Infinity })
  }

  async #handle({ handler, broker, context }: Call, request: unknown, options: SendOptions): Promise<unknown> {
    const guest = (this.#guest ??= new Guest(context, context, broker.env.clock))
    const exchange = new Exchange(guest, context.requestBytes)
    exchange.apiVersion = context.apiVersion
    exchange.clientId = context.clientId
    exchange.waitMsMax = context.waitMsMax
    exchange.transactionStartMs = options.transactionStartMs ?? null
    exchange.routedAtVersion = broker.journal.state.version
    exchange.shareMemory(options.memory ?? null)
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    guest.start(exchange, () => {
      try {
        resolve(handler.handle(request, broker, exchange))
      } catch (error) {
        reject(error)
      }
    })
    try {
      return await promise
    } finally {
      exchange.finish(null)
      if (exchange.sent !== null) options.onHeld?.(exchange.sent)
    }
  }
}
