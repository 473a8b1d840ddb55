/** What a front keeps for one connection of a client. */
import type { Incarnation } from '../../storage/types.ts'
import type { Broker } from '../api/common/services.ts'
import { parkedBytes } from '../server/exchange.ts'
import type { ClientConnection, RequestContext } from '../server/handler.ts'
import type { BackOff } from './workarounds/back-off.ts'
import type { ForwardingBudget, Lease } from './budget.ts'
import type { Leading } from './workarounds/leading.ts'
import { Lines } from './lines.ts'
import type { ServedEpochs } from './lines.ts'
import type { ParcelSender } from './parcels/sender.ts'
import type { PlaceReads } from './place-reads.ts'
import { Stream } from './stream.ts'

/** What the clients of a front share. */
export interface Shared {
  readonly broker: Broker
  readonly budget: ForwardingBudget
  readonly served: ServedEpochs
  readonly parcels: ParcelSender
  readonly places: PlaceReads
  readonly leading: Leading
}

export class Client {
  readonly connection: ClientConnection
  /** Aborted when the connection closes. */
  readonly signal: AbortSignal
  /** Whether the client's listener has `one.address`. Otherwise the client is assumed to be kafkajs. */
  readonly hasOneAddress: boolean
  readonly sinceMs: number
  readonly budget: ForwardingBudget
  readonly places: PlaceReads
  readonly leading: Leading
  readonly stream: Stream
  readonly lines: Lines
  /**
   * What the client takes this broker for. A front shows the cluster as one node with a fixed id (ADR 16). `one`: this broker is that node.
   * `other`: it is another node beside it. `real`: it is the broker under its real id, as it was shown before the front began to show one
   * node. Null if that is not known.
   */
  role: 'one' | 'other' | 'real' | null = null
  /**
   * `beside` if the client may know this broker by its real id (it was told that id, or has not asked) and has sent nothing to forward
   * since. `forwarding` once it has.
   */
  use: 'beside' | 'forwarding' | null = null
  /** Whether this is the first connection of a kafkajs client. */
  isFirst = false
  /** Whether the client had sent a producer's request when it last asked about the cluster. */
  isProducer = false
  /** Whether the client may be kafkajs, and has asked for a transaction coordinator or sent a transactional request. */
  isTransactional = false
  /** Whether such a client has begun a transaction on this connection, and has not ended it. */
  isInTransaction = false
  /** Whether the last Metadata response has named other brokers, or the client was made to ask for them since. */
  knowsOthers = false
  /** Whether a kafkajs consumer sends the requests for its group on this connection. */
  isMember = false
  /** Whether the client has sent a Produce request with acks=0, whose loss it would not notice. */
  usesNoAcks = false
  /** The client is assumed to know of all brokers that left before this time. */
  remindedMs: number
  /** The brokers that were leading when the client was first told of another one. Later answers on this connection keep to that choice. */
  firstLeading: ReadonlySet<Incarnation> | null = null
  /** The last try to send the client to another front: the brokers that were leading, and when the refusals end. */
  move: { readonly brokers: ReadonlySet<Incarnation>; readonly untilMs: number } | null = null
  /** Whether the front has closed its direction of the connection. */
  isSentAway = false
  /** Set when the front is stopping and has begun to refuse this client's Produce requests. */
  backOff: BackOff | undefined
  /** The number of unfinished requests. `#detached` counts those of them that continue even if the connection closes. */
  #open = 0
  #detached = 0
  readonly #shared: Shared
  readonly #gone: () => void

  /** `gone` is called when the connection has closed and no request is left. */
  constructor(shared: Shared, { connection, signal, endpoint }: RequestContext, gone: () => void) {
    const { broker, budget, served, parcels } = shared
    this.connection = connection!
    this.signal = signal
    this.hasOneAddress = endpoint.oneAddress !== undefined
    this.sinceMs = this.remindedMs = broker.env.clock.monotonic()
    this.budget = budget
    this.stream = new Stream(broker, parcels)
    this.places = shared.places
    this.leading = shared.leading
    this.lines = new Lines(broker, served)
    this.#shared = shared
    this.#gone = gone
    signal.addEventListener('abort', () => this.#endIfClosed())
  }

  /** Whether requests that get no response (acks=0) are still in flight. */
  get hasDetached(): boolean {
    return this.#detached > 0
  }

  sendAway(): void {
    this.isSentAway = true
    this.connection.stopSending()
  }

  /**
   * Counts a request until `work` is done. For a detached request (acks=0), `stream`, which carries the client's requests to the leaders,
   * stays open even after the connection has closed.
   */
  async during<T>(work: Promise<T>, isDetached = false): Promise<T> {
    this.#open++
    if (isDetached) this.#detached++
    try {
      return await work
    } finally {
      this.#open--
      if (isDetached) this.#detached--
      this.#endIfClosed()
    }
  }

  /**
   * Calls `start` when the request has space in these accounts of the budget, or with null if it is refused. Meanwhile the later requests of
   * the connection wait.
   */
  admit<T>(context: RequestContext, accounts: ReadonlySet<string>, start: (lease: Lease | null) => Promise<T>): Promise<T> {
    const bytes = context.requestBytes + parkedBytes
    const lease = this.budget.take(accounts, bytes)
    if (lease !== null) return start(lease)
    const release = context.holdLater()
    return this.budget.wait(accounts, bytes).then(granted => {
      if (granted === null) this.#shared.broker.metrics.cluster.forwardRefused()
      try {
        return start(granted)
      } finally {
        release()
      }
    })
  }

  #endIfClosed(): void {
    if (!this.signal.aborted || this.#detached > 0) return
    this.stream.end()
    if (this.#open === 0) this.#gone()
  }
}
