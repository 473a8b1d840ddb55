/**
 * Turns the bytes of a request into the bytes of its response: header, version check, decoding, the handler, encoding. In every case the
 * exchange is settled exactly once and nothing is thrown (P9): an unexpected failure is logged and becomes an error code.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { decodeRequestHeader, encodeResponseFrame, encodeResponseFrameInSteps } from '../../protocol/messages/header.ts'
import type { RequestHeader } from '../../protocol/messages/header.ts'
import { Produce } from '../../protocol/messages/00-produce.ts'
import { Fetch } from '../../protocol/messages/01-fetch.ts'
import { ApiVersions } from '../../protocol/messages/18-api-versions.ts'
import type { AnyApi } from '../../protocol/schema/api.ts'
import { BudgetError } from '../../protocol/wire/protocol-error.ts'
import { defaultBudgetBytes } from '../../protocol/wire/reader.ts'
import type { Clock } from '../../storage/env.ts'
import { bodyBytes } from '../../storage/objects/keys.ts'
import { StoreError } from '../../storage/objects/object-store.ts'
import { TimeSlice, yieldThenRun } from '../../storage/tasks/time-slices.ts'
import { RequestLimitError } from './handler.ts'
import type { RequestContext } from './handler.ts'
import type { Logger, RateLimiter } from '../logging/logging.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import { derivedClientAt } from '../security/derived-clients.ts'
import type { Exchange } from './exchange.ts'
import { LargeRequests } from './large-requests.ts'
import { owedMs, quotaUse } from './quota-use.ts'
import { compileFirstError } from './response-errors.ts'
import type { FirstError } from './response-errors.ts'

/** What dispatch needs of a handler; every `Handler` of src/api is one. */
export interface RegisteredHandler {
  readonly api: AnyApi
  readonly versions: readonly [first: number, last: number]
  readonly oneAtATime?: boolean
  readonly budgetBytes?: number
  /** If set, the API is treated as unknown for all clients except other brokers. */
  readonly isForBrokers?: boolean
  /** Set if requests may have record batches, as those of Produce do. */
  readonly carriesBatches?: boolean
  handle(request: unknown, services: unknown, context: RequestContext): unknown
  onError?(request: unknown, errorCode: number, context: RequestContext, services: unknown): unknown
}

/** Called for every answered request; see src/metrics. */
export interface RequestObserver {
  readonly clients?: ClientObserver
  /** `errorCode` is the first that the answer carries, or 0. Bytes are those of the frames. */
  request(api: string, errorCode: number, seconds: number, requestBytes: number, responseBytes: number): void
  /** Called if the client has to pause because of a quota. */
  throttled(api: string, seconds: number): void
}

/** Sees the answered requests of clients. `nowMs` is on the monotonic clock. */
export interface ClientObserver {
  request(client: RequestContext, api: string, seconds: number, responseBytes: number, nowMs: number): void
}

/** Guards "verdicts": responses that are only correct if this broker is still the leader, which must be confirmed before they are sent. */
export interface Verdicts {
  /** Keys of the APIs whose responses are always verdicts. */
  readonly apis: ReadonlySet<number>
  /** Error codes that make a response of any other API a verdict. */
  readonly errorCodes: ReadonlySet<number>
  /** Resolves to 0 if a verdict of this API can be sent, otherwise to the error code that replaces it. */
  confirm(api: AnyApi): Promise<number>
}

export interface DispatcherOptions {
  readonly handlers: readonly RegisteredHandler[]
  /** Passed to every handler. */
  readonly services: unknown
  readonly largeRequests: LargeRequests
  /** Without it, all errors are sent as they are. */
  readonly verdicts?: Verdicts
  /**
   * Holds back or refuses requests while the broker is cut off from the store. Returns null if the request may be handled now, otherwise a
   * promise of whether it may be handled. If absent, all are handled at once.
   */
  readonly admit?: (nowMs: number, isOfBroker: boolean, isPassive: boolean) => Promise<boolean> | null
  /** Without it, no client has to pause. */
  readonly quotas?: Pick<ClientQuotas, 'isActive' | 'charge' | 'owedMs'>
  readonly clock: Clock
  readonly log: Logger
  readonly logLimiter: RateLimiter
  readonly observer: RequestObserver
  /** Returns the counter for the bytes of a client, if they are counted. */
  readonly trafficOf?: (client: RequestContext) => ((bytes: number) => void) | undefined
}

interface Entry {
  readonly handler: RegisteredHandler
  readonly firstError: FirstError
}

/**
 * Estimated heap bytes of an ordinary request, which is decoded and handled when it arrives. A larger one has thousands of elements: it waits
 * for `LargeRequests`, and is decoded, handled and encoded in turns of its own, so that other clients are served in between.
 */
const ordinary = { budgetBytes: 512 * 1024 }
/** Length of one time slice when a large response is encoded. */
const encodingSliceMs = 10
/** How long a large request may wait for records. */
const largeWaitMsMax = 500
/**
 * The decoded size limit for clients; docs/COMPATIBILITY.md states it in partitions. A handler blocks the event loop for up to 10 ms per
 * MiB.
 */
export const largeOfClientBytesMax = 12 * 1024 * 1024
const largeOfPeersBytesMax = 128 * 1024 * 1024
const largeOfGuestsBytesMax = 4 * largeOfClientBytesMax

/** Why a request was not admitted. */
export const cutOffReason = 'the broker is cut off from the store'

const apiVersionsKey = ApiVersions.key
const produceKey = Produce.key

export class Dispatcher {
  readonly #options: DispatcherOptions
  readonly #entries: Entry[] = []
  /**
   * Large requests of brokers have their own queue: those of clients keep their places while they wait for other brokers, so a shared queue
   * could deadlock.
   */
  readonly #largeOfPeers: LargeRequests
  /**
   * Forwarded requests have a third queue, for the same reason: their fronts wait for them, and they wait for other requests of brokers.
   */
  readonly #largeOfGuests: LargeRequests

  constructor(options: DispatcherOptions) {
    this.#options = options
    this.#largeOfPeers = new LargeRequests(options.clock, largeOfPeersBytesMax)
    this.#largeOfGuests = new LargeRequests(options.clock, largeOfGuestsBytesMax)
    for (const handler of options.handlers) {
      const { key, name } = handler.api
      if (this.#entries[key] !== undefined) throw new Error(`two handlers for ${name}`)
      this.#entries[key] = { handler, firstError: compileFirstError(handler.api.response) }
    }
  }

  /** Whether the request in this frame is of an API that a connection handles one request at a time. */
  isOneAtATime(frame: Uint8Array): boolean {
    return this.#entries[(frame[0]! << 8) | frame[1]!]?.handler.oneAtATime === true
  }

  /** Settles the exchange, now or later. `startedMs` is on the monotonic clock. */
  dispatch(frame: Uint8Array, exchange: Exchange, startedMs: number): void {
    let header: RequestHeader
    try {
      header = decodeRequestHeader(frame)
    } catch (error) {
      return this.#refuse(exchange, 'malformed header', error)
    }
    const { apiKey, apiVersion, correlationId, clientId, bodyOffset } = header
    exchange.clientId = clientId
    exchange.apiVersion = apiVersion
    const entry = this.#entries[apiKey]
    const isHidden = entry?.handler.isForBrokers === true && exchange.principal.type !== 'Broker'
    if (entry === undefined || isHidden) return this.#refuse(exchange, `unknown API key ${apiKey}`)
    const { handler } = entry
    const { api } = handler
    exchange.apiName = api.name
    if ((apiKey === produceKey || handler.carriesBatches === true) && exchange.connection !== null) exchange.ownMemory(frame)
    const call: Call = { exchange, entry, correlationId, startedMs, request: undefined, isLarge: false, isCharged: false, busyMs: 0 }
    const [first, last] = handler.versions
    const supported = apiVersion >= first && apiVersion <= last
    if (!supported && apiKey === apiVersionsKey) return this.#downgrade(call)
    if (!supported && !(apiVersion >= api.versions[0] && apiVersion <= api.versions[1])) {
      return this.#refuse(exchange, `unsupported version ${apiVersion}`)
    }
    const body = frame.subarray(bodyOffset)
    const { quotas } = this.#options
    const isCharged = quotas?.isActive === true && exchange.principal.type !== 'Broker' && exchange.connection !== null
    const waitMs = isCharged ? owedMs(quotas, apiKey, exchange) : 0
    if (waitMs === 0) this.#decode(call, body)
    else this.#decodeAfter(waitMs, call, body)
  }

  /**
   * Delays a request of a client that is over its quota (`owedMs`), and pauses the connection. Drops the request if the connection ends
   * meanwhile.
   */
  #decodeAfter(waitMs: number, call: Call, body: Uint8Array): void {
    const { clock, observer } = this.#options
    const { exchange } = call
    const { signal } = exchange
    const drop = (): void => exchange.abandon('the connection is closing')
    if (signal.aborted) return drop()
    observer.throttled(exchange.apiName, waitMs / 1000)
    exchange.pauseConnection(waitMs)
    const resume = holdInOrder(call)
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resume(() => (signal.aborted ? drop() : this.#decode(call, body)))
    }
    const timer = clock.schedule(waitMs, end)
    signal.addEventListener('abort', end)
  }

  #decode(call: Call, body: Uint8Array): void {
    const { exchange, entry } = call
    const busySinceMs = this.#measuredMs()
    try {
      call.request = entry.handler.api.decodeRequest(exchange.apiVersion, body, ordinary)
    } catch (error) {
      if (error instanceof BudgetError) return this.#decodeLarge(call, body)
      return this.#refuse(exchange, 'malformed body', error)
    }
    call.busyMs += this.#measuredMs() - busySinceMs
    this.#decoded(call)
  }

  /** Decodes a large request when it is admitted. Later requests of the connection wait for it, because their order matters. */
  #decodeLarge(call: Call, body: Uint8Array): void {
    const { exchange, entry } = call
    const { clock } = this.#options
    const isOfPeer = exchange.principal.type === 'Broker'
    const largeRequests = isOfPeer ? this.#largeOfPeers : exchange.connection === null ? this.#largeOfGuests : this.#options.largeRequests
    call.isLarge = true
    exchange.waitMsMax = largeWaitMsMax
    const resume = holdInOrder(call)
    const bytesMax = Math.min(defaultBudgetBytes(body.length), entry.handler.budgetBytes ?? (isOfPeer ? Infinity : largeOfClientBytesMax))
    largeRequests.admit(bytesMax, place => {
      exchange.place = place
      yieldThenRun(clock, () => {
        // A connection that has closed needs no response.
        if (exchange.signal.aborted) return resume(() => exchange.abandon('the connection is closing'))
        const busySinceMs = this.#measuredMs()
        try {
          const took = (bytes: number): void => place.resize(bytes)
          call.request = entry.handler.api.decodeRequest(exchange.apiVersion, body, { budgetBytes: bytesMax, took })
        } catch (error) {
          return resume(() => this.#refuse(exchange, error instanceof BudgetError ? 'too large when decoded' : 'malformed body', error))
        }
        call.busyMs += this.#measuredMs() - busySinceMs
        yieldThenRun(clock, () => resume(() => this.#decoded(call)))
      })
    })
  }

  #decoded(call: Call): void {
    const { exchange, entry } = call
    const [first, last] = entry.handler.versions
    const { apiVersion } = exchange
    if (apiVersion >= first && apiVersion <= last) this.#admit(call)
    else this.#answerError(call, KafkaError.UNSUPPORTED_VERSION, `unsupported version ${apiVersion}`)
  }

  /**
   * Calls the handler once `options.admit` allows it; later requests of the connection wait too. If the request is refused, the connection
   * is closed, which makes the client turn to another broker.
   */
  #admit(call: Call): void {
    const { principal, clientHost } = call.exchange
    const isPassive = call.entry.handler.api.key === Fetch.key && derivedClientAt(clientHost) !== null
    const admission = this.#options.admit?.(call.startedMs, principal.type === 'Broker', isPassive) ?? null
    if (admission === null) return this.#call(call)
    const resume = holdInOrder(call)
    admission.then(
      isAdmitted => resume(() => (isAdmitted ? this.#call(call) : call.exchange.abandon(cutOffReason))),
      (error: unknown) => resume(() => this.#failed(call, error)),
    )
  }

  #call(call: Call): void {
    const { handler } = call.entry
    const { services } = this.#options
    const busySinceMs = this.#measuredMs()
    let answer: unknown
    try {
      answer = handler.handle(call.request, services, call.exchange)
    } catch (error) {
      return this.#failed(call, error)
    }
    // What a handler does after it has waited is not counted, as in Kafka.
    call.busyMs += this.#measuredMs() - busySinceMs
    if (isPromise(answer)) {
      call.exchange.place?.waits()
      answer.then(
        value => this.#answer(call, value),
        error => this.#failed(call, error),
      )
    } else {
      this.#answer(call, answer)
    }
  }

  #answer(call: Call, response: unknown): void {
    const { handler, firstError } = call.entry
    const errorCode = firstError(response)
    const { verdicts } = this.#options
    const isVerdict =
      verdicts !== undefined && (verdicts.apis.has(handler.api.key) || (errorCode !== 0 && firstError(response, verdicts.errorCodes) !== 0))
    if (isVerdict) {
      verdicts.confirm(handler.api).then(
        replacement => {
          if (replacement === 0) this.#encode(call, response, errorCode)
          else this.#answerError(call, replacement, 'another broker took over')
        },
        error => this.#failed(call, error),
      )
    } else this.#encode(call, response, errorCode)
  }

  #encode(call: Call, response: unknown, errorCode: number): void {
    const { exchange, entry, correlationId } = call
    if (response === null || response === undefined) {
      this.#observe(call, 0, 0)
      this.#throttle(call, 0)
      return exchange.finish(null)
    }
    if (call.isLarge) return void this.#encodeLarge(call, response, errorCode).catch((error: unknown) => this.#failed(call, error))
    try {
      const busySinceMs = this.#measuredMs()
      const chunks = encode(entry.handler.api, exchange.apiVersion, correlationId, response)
      call.busyMs += this.#measuredMs() - busySinceMs
      this.#send(call, response, errorCode, chunks)
    } catch (error) {
      this.#failed(call, error)
    }
  }

  async #encodeLarge(call: Call, response: object, errorCode: number): Promise<void> {
    const { exchange, entry, correlationId } = call
    const steps = encodeResponseFrameInSteps(entry.handler.api, exchange.apiVersion, correlationId, response as never)
    const timeSlice = new TimeSlice(this.#options.clock, encodingSliceMs)
    await timeSlice.next()
    for (;;) {
      const busySinceMs = this.#measuredMs()
      const { done, value } = steps.next()
      call.busyMs += this.#measuredMs() - busySinceMs
      if (done === true) return this.#send(call, response, errorCode, value)
      if (timeSlice.isOver) await timeSlice.next()
    }
  }

  /** Sends a response. The quota pause depends on its size, so a throttled response is encoded a second time, with `throttleTimeMs` set. */
  #send(call: Call, response: object, errorCode: number, chunks: readonly Uint8Array[]): void {
    const bytes = bodyBytes(chunks)
    const throttleTimeMs = call.isCharged ? 0 : this.#throttle(call, bytes, response)
    call.isCharged = true
    if (throttleTimeMs > 0) return this.#encode(call, { ...response, throttleTimeMs }, errorCode)
    this.#observe(call, errorCode, bytes)
    call.exchange.finish(chunks)
  }

  /** The monotonic time if quotas are active, else 0: processor time is measured only for quotas. */
  #measuredMs(): number {
    const { quotas, clock } = this.#options
    return quotas?.isActive === true ? clock.monotonic() : 0
  }

  /** Counts the request for the quotas of its client, and returns for how many milliseconds the client has to pause. */
  #throttle({ exchange, entry, busyMs }: Call, responseBytes: number, response: object = {}): number {
    const { quotas, observer } = this.#options
    // The handler has set `throttleTimeMs` itself if it refuses changes because of a quota, or if the source of a mirror throttles.
    const { throttleTimeMs = 0 } = response as { readonly throttleTimeMs?: number }
    const isActive = quotas?.isActive === true
    if ((!isActive && throttleTimeMs === 0) || exchange.principal.type === 'Broker') return 0
    // For a forwarded request, the front charges the quota.
    if (exchange.connection === null) {
      exchange.leadersBusyMs = busyMs
      return 0
    }
    const { api } = entry.handler
    const use = quotaUse(api.key, busyMs + exchange.leadersBusyMs, exchange.requestBytes, responseBytes)
    const pauseMs = Math.max(throttleTimeMs, use === null || !isActive ? 0 : quotas.charge(exchange, use))
    if (pauseMs === 0) return 0
    exchange.pauseConnection(pauseMs)
    observer.throttled(api.name, pauseMs / 1000)
    return pauseMs
  }

  /** Called if a handler throws or returns a response that cannot be encoded: a bug, or a failure of a lower layer. */
  #failed(call: Call, error: unknown): void {
    if (error instanceof RequestLimitError) return this.#refuse(call.exchange, 'a request beyond its limits', error)
    if (call.exchange.signal.aborted) return this.#answerError(call, KafkaError.UNKNOWN_SERVER_ERROR, 'the connection is closing')
    const { exchange } = call
    const storeTrouble = error instanceof StoreError && error.retriable
    this.#complain(exchange, 'error', `${exchange.apiName} ${String(error)}`, { err: error }, 'a request failed unexpectedly')
    this.#answerError(call, storeTrouble ? KafkaError.KAFKA_STORAGE_ERROR : KafkaError.UNKNOWN_SERVER_ERROR, 'internal error')
  }

  /** Sends the error response of the API with this code. If the API has none, the connection closes after the earlier responses. */
  #answerError(call: Call, errorCode: number, reason: string): void {
    const { exchange, entry, correlationId, request } = call
    let chunks: Uint8Array[] | null = null
    try {
      const response = entry.handler.onError?.(request, errorCode, exchange, this.#options.services)
      if (response !== null && response !== undefined) {
        chunks = encode(entry.handler.api, exchange.apiVersion, correlationId, response)
      }
    } catch (error) {
      this.#complain(exchange, 'error', `${exchange.apiName} onError`, { err: error }, 'the error answer failed as well')
    }
    this.#observe(call, errorCode, chunks === null ? 0 : bodyBytes(chunks))
    if (chunks === null) exchange.abandon(reason)
    else exchange.finish(chunks)
  }

  /** KIP-511: a version that is not known is answered in version 0, with the range of this one API, so that the client can ask again. */
  #downgrade(call: Call): void {
    const { exchange, entry, correlationId } = call
    const [minVersion, maxVersion] = entry.handler.versions
    const apiKeys = [{ apiKey: apiVersionsKey, minVersion, maxVersion }]
    const chunks = encodeResponseFrame(ApiVersions, 0, correlationId, { errorCode: KafkaError.UNSUPPORTED_VERSION, apiKeys })
    this.#observe(call, KafkaError.UNSUPPORTED_VERSION, bodyBytes(chunks))
    exchange.finish(chunks)
  }

  /** Closes the connection, as Kafka does, after a request that cannot be answered because not even the format of a response is known. */
  #refuse(exchange: Exchange, reason: string, error?: unknown): void {
    const cause = error === undefined ? {} : { cause: error instanceof Error ? error.message : 'unknown' }
    const { apiName, apiVersion } = exchange
    const fields = { api: apiName, version: apiVersion, reason, ...cause }
    // The client chooses API keys and versions, so strip the number: otherwise each value would get its own rate limit in the log.
    this.#complain(exchange, 'warn', `${reason.replace(/ -?\d+$/, '')} ${apiName}`, fields, 'a request that cannot be answered: closed')
    exchange.abandon(reason)
  }

  #complain(exchange: Exchange, level: 'warn' | 'error', kind: string, fields: object, message: string): void {
    const admitted = this.#options.logLimiter.admit(`${kind} ${exchange.clientHost}`)
    if (admitted === null) return
    const more = admitted.suppressed > 0 ? { suppressed: admitted.suppressed } : {}
    const { clientHost, clientId, connectionId } = exchange
    this.#options.log[level]({ client: clientHost, clientId, connection: connectionId, ...fields, ...more }, message)
  }

  #observe({ exchange, startedMs }: Call, errorCode: number, responseBytes: number): void {
    // A forwarded request is counted by its front.
    if (exchange.connection === null) return
    const nowMs = this.#options.clock.monotonic()
    const seconds = (nowMs - startedMs) / 1000
    if (exchange.principal.type !== 'Broker') {
      this.#options.observer.clients?.request(exchange, exchange.apiName, seconds, responseBytes, nowMs)
      this.#options.trafficOf?.(exchange)?.(exchange.requestBytes + responseBytes)
    }
    this.#options.observer.request(exchange.apiName, errorCode, seconds, exchange.requestBytes, responseBytes)
  }
}

interface Call {
  readonly exchange: Exchange
  readonly entry: Entry
  readonly correlationId: number
  readonly startedMs: number
  request: unknown
  /** Whether the decoded request exceeds the budget `ordinary`, so that it goes through `LargeRequests`. */
  isLarge: boolean
  /** Whether it was counted for the quotas. */
  isCharged: boolean
  /** Processor time in milliseconds, if it is measured. */
  busyMs: number
}

function encode(api: AnyApi, version: number, correlationId: number, response: object): Uint8Array[] {
  return encodeResponseFrame(api, version, correlationId, response as never)
}

function isPromise(value: unknown): value is Promise<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
}

/**
 * Holds back the later requests of the connection. The returned function ends the hold and runs `task` before them, but after the earlier
 * requests that have waited for the hold.
 *
 * Requests of one-at-a-time APIs start out of order anyway, and are exempt. Otherwise a large one could deadlock, waiting for the
 * `LargeRequests` memory of a request that waits for it.
 */
function holdInOrder({ exchange, entry }: Call): (task: () => void) => void {
  if (entry.handler.oneAtATime === true) return task => task()
  const release = exchange.holdLater()
  return task => {
    exchange.whenNotHeld(task)
    release()
  }
}
