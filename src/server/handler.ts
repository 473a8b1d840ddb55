/**
 * The interface of API handlers. Each API has one file, with its advertised versions beside the code that serves them. ApiVersions is
 * derived from the literal list in `src/api/registry.ts`; there is no second list. `Services` is what the handlers of a server share; the
 * server itself only passes it on.
 */
import type { Api } from '../../protocol/schema/api.ts'
import type { SecurityProtocol } from '../config/listeners.ts'
import type { Address } from '../config/setting.ts'
import type { Principal } from '../security/principal.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import type { BatchMemory } from '../../storage/partition/batch-memory.ts'

export interface Handler<Request, Response, Services> {
  readonly api: Api<Request, never, unknown, Response>
  /** First and last version advertised and served. */
  readonly versions: readonly [first: number, last: number]
  /** Set for APIs with large responses: a connection handles one request of this API at a time, and later ones wait. */
  readonly oneAtATime?: boolean
  /** Limit on the estimated heap bytes of a decoded request, for APIs that need less or more than the default. Beyond it the connection closes. */
  readonly budgetBytes?: number
  /** Returns null if nothing is to be sent (acks=0). If it throws, the client gets UNKNOWN_SERVER_ERROR if the API has an error code. */
  handle(request: Request, services: Services, context: RequestContext): Response | null | Promise<Response | null>
  /** Returns the response to a request that could be parsed but failed unexpectedly. Without it, the connection closes. */
  onError?(request: Request, errorCode: number, context: RequestContext, services: Services): Response | null
}

/**
 * Thrown by a handler if the response would be out of all proportion to the request. The connection closes, as after a request that is too
 * large.
 */
export class RequestLimitError extends Error {}

/** A listener as its clients see it. */
export interface Endpoint {
  readonly name: string
  readonly protocol: SecurityProtocol
  /** The address that clients of this listener are told to connect to. */
  readonly advertised: Address
  /** The setting `one.address`. If it is set, clients are told of a single node at this address instead. */
  readonly oneAddress?: Address
}

/** The connection of a request, for work that outlasts the request. */
export interface ClientConnection {
  /** Milliseconds for which the connection has had no request and nothing to send; 0 while it is busy. */
  readonly idleMs: number
  /** Whether requests and unsent responses have used up the memory for all connections. */
  readonly lacksMemory: boolean
  /** Takes no more requests, sends the responses in flight, and closes. */
  end(reason: string): void
  /** Closes the direction to the client, which then closes the other. Requests that are on their way are handled, but not answered. */
  stopSending(): void
  /**
   * Called when the client has closed its direction. If it returns true, ours stays open for at least `connections.max.idle.ms`, or until
   * the broker stops.
   */
  staysHalfOpen?: () => boolean
}

export interface RequestContext {
  /** Null if a front has passed the request on (docs/internals/CLUSTER.md, "Fronts"). */
  readonly connection: ClientConnection | null
  /** Start time of the transaction for which a front forwarded the request; null if the request is not tied to one. */
  readonly transactionStartMs: number | null
  /** The version of the journal by which a front has chosen this broker; Infinity for a direct client. */
  readonly routedAtVersion: number
  /** The zone of the front that forwarded a fetch, if it accepts locations in the object store instead of records; otherwise null. */
  readonly placesZone: string | null
  /** Bytes of the frame with its length field. */
  readonly requestBytes: number
  /** Processor time that the leaders of a forwarded request have spent, for the quota of the client. */
  leadersBusyMs: number
  /** The listener to which the client is connected. */
  readonly endpoint: Endpoint
  readonly principal: Principal
  /** The authentication of the connection; null if the listener does not use SASL. */
  readonly authentication: SaslSession | null
  readonly apiVersion: number
  readonly clientId: string | null
  /** `/127.0.0.1`, as Kafka prints it. */
  readonly clientHost: string
  readonly connectionId: string
  /** Software name and version from ApiVersions (KIP-511), once known. */
  readonly clientSoftware: { name: string; version: string }
  /** The memory of the batches of a Produce request, held until there is a response. Null for small frames, which are garbage collected. */
  readonly memory: BatchMemory | null
  /** Aborted when the connection closes or the broker stops, so that handlers stop waiting. */
  readonly signal: AbortSignal
  /**
   * Bytes that a response may have now, for APIs that can return less than was requested: half of the free memory, so that there is some
   * for others (P8).
   */
  readonly answerBytesMax: number
  /** How long the response may wait for records, in milliseconds. Large requests wait less, because they hold much memory. */
  readonly waitMsMax: number
  /**
   * Starts no later request of the connection until the returned function is called. This is for work whose order matters and that takes
   * more than one turn of the event loop.
   */
  holdLater(): () => void
  /**
   * Runs the task when no earlier request holds back this one. That is at once, unless this request has waited for something and an earlier
   * one has called `holdLater` meanwhile.
   */
  whenNotHeld(task: () => void): void
  /**
   * Says that the records of the request are on their way, and that it only waits for the outcome. From now on the memory budget limits such
   * requests, not their number: a client may send thousands during one write to the store. `extraBytes` is the memory that
   * the request holds beyond its frame and the usual overhead.
   */
  park(extraBytes?: number): void
  /** Asks the connection to close after the answer, or at once when the handler returns null (acks=0 with an error). */
  closeConnection(): void
  /** Calls back when the response has been sent; never if the connection ends before. */
  whenSent(callback: () => void): void
}
