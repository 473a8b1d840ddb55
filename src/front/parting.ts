/**
 * How a stopping front sends its clients to other brokers. kafkajs repeats a Produce or Fetch whose connection closes, but not a
 * FindCoordinator or EndTxn. So the front keeps forwarding, and sends each client away at its next Produce or Fetch, or when it is idle.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ProduceRequest } from '../../protocol/messages/00-produce.ts'
import type { FetchRequest } from '../../protocol/messages/01-fetch.ts'
import { hasSuccessor } from '../../storage/cluster/drain.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import type { IncarnationRecord } from '../../storage/journal/cluster-state.ts'
import { hasProducerIds } from '../produce/order.ts'
import type { Broker } from '../api/common/services.ts'
import { quirks } from '../server/client-quirks.ts'
import type { RequestContext } from '../server/handler.ts'
import { BackOff } from './workarounds/back-off.ts'
import type { Client } from './client.ts'
import { notCoordinator } from './coordinator.ts'
import { refusedFetch } from './fetch.ts'
import { mustMove } from './workarounds/moving.ts'
import type { Call } from './stream.ts'

/** A client without a request for this time is probably not about to send one. */
const IDLE_MS = 1000
/**
 * The idle time for group members and transactional clients. A member without partitions sends only a heartbeat every 5 s, and must get its
 * refusal. A kafkajs transaction fails if the connection closes during one of its steps.
 */
const LONG_IDLE_MS = 6000
/**
 * A load balancer sends clients here until it sees that this broker is not ready. Such clients may stay this long, to save their retries.
 */
const NEW_CLIENT_MS = 2000
/** The time in which a client that was sent away comes back, if it does. */
const RETURN_MS = 500
/** The last part of the timeout of `finish`. It is reserved for clients that leave only when they cannot reconnect. */
const LAST_MS = 3000
/** A broker that leads everything keeps its clients until another one leads, but at most this long. They then need to move only once. */
const SUCCESSOR_MS = 5000
const CHECK_MS = 50
const STEPS_OF_TRANSACTIONS = new Set(['AddPartitionsToTxn', 'AddOffsetsToTxn', 'TxnOffsetCommit'])

export class Parting {
  readonly #broker: Broker
  readonly #clients: () => Iterable<Client>
  #beganMs = Infinity
  /** When this broker last saw a broker stop serving. */
  #departureMs = -Infinity

  constructor(broker: Broker, clients: () => Iterable<Client>) {
    this.#broker = broker
    this.#clients = clients
    const { journal, env } = broker
    const serving = (): IncarnationRecord[] => liveIncarnations(journal.state).filter(({ status }) => status === 'serving')
    let before = serving()
    journal.watch(() => {
      if (before.some(({ incarnation }) => journal.state.incarnations.get(incarnation)?.status !== 'serving'))
        this.#departureMs = env.clock.monotonic()
      before = serving()
    })
  }

  /** Whether this broker is stopping, and clients have another one to go to. */
  get isOn(): boolean {
    if (this.#beganMs === Infinity) return false
    const { journal, engine } = this.#broker
    return journal.state.incarnations.get(engine.incarnation)?.status === 'draining' && hasSuccessor(journal.state, engine.incarnation)
  }

  begin(): void {
    this.#beganMs = this.#broker.env.clock.monotonic()
  }

  /**
   * Returns the response that makes the client look for other brokers; null to send no response; or undefined if the request is to be
   * forwarded.
   */
  answer(request: unknown, call: Call, client: Client): unknown {
    if (!client.isSentAway && !this.isOn)
      return mustMove(request, call, client) ? refusal(request, call) : this.#remind(request, call, client)
    const { handler, broker, context } = call
    const { name } = handler.api
    client.backOff?.saw(name)
    if (name === 'Produce' && (request as ProduceRequest).acks === 0) return undefined
    if (client.isSentAway) return null
    if (client.hasOneAddress) {
      const isNew = client.sinceMs > this.#beganMs && broker.env.clock.monotonic() - client.sinceMs < NEW_CLIENT_MS
      if (isNew || !isRepeated(name, context)) return undefined
      if (name === 'Produce' && quirks.forgetsNodeOnClose(context) && client.backOff?.isGivenUp !== true) {
        client.backOff ??= new BackOff(broker.env.clock, () => client.sendAway())
        return client.backOff.refuse(refusedProduce(request, call), hasProducerIds((request as ProduceRequest).topicData))
      }
      context.closeConnection()
      return null
    }
    const awaitsSuccessor = client.leading.isOnlyHere && broker.env.clock.monotonic() - this.#beganMs < SUCCESSOR_MS
    return awaitsSuccessor ? undefined : refusal(request, call)
  }

  /** Resolves when the clients have left and their last requests are forwarded, or after `timeoutMs`. */
  async finish(timeoutMs: number, closeListeners: () => void): Promise<void> {
    const { clock } = this.#broker.env
    const untilMs = clock.monotonic() + timeoutMs
    if (this.isOn && this.#some(() => true)) {
      // A client with acks=0 gets no error, so it would come back.
      await this.#sendAway(client => !client.usesNoAcks, untilMs - Math.min(LAST_MS, timeoutMs / 2))
      closeListeners()
      await this.#sendAway(() => true, untilMs)
    }
    while (this.#some(client => client.hasDetached) && clock.monotonic() < untilMs) await clock.sleep(CHECK_MS)
  }

  /**
   * kafkajs asks a random broker from its metadata for the coordinator, twice in each transaction, and refreshes that metadata only after a
   * Produce error. Without an error it would keep trying brokers that have gone. So it gets one refusal after each departure of a broker.
   */
  #remind(request: unknown, call: Call, client: Client): unknown {
    if (client.hasOneAddress || client.remindedMs >= this.#departureMs || call.handler.api.name !== 'Produce') return undefined
    if ((request as ProduceRequest).transactionalId === null || !quirks.keepsStaleMetadata(call.context)) return undefined
    client.remindedMs = this.#departureMs
    return refusedProduce(request, call)
  }

  /** Sends the matching clients away once they are idle. Ends at `untilMs`, or when none of them has been seen for `RETURN_MS`. */
  async #sendAway(isMeant: (client: Client) => boolean, untilMs: number): Promise<void> {
    const { clock } = this.#broker.env
    for (let seenMs = clock.monotonic(); this.isOn && clock.monotonic() < Math.min(untilMs, seenMs + RETURN_MS);) {
      for (const client of this.#clients()) {
        if (!isMeant(client) || client.signal.aborted) continue
        const { idleMs } = client.connection
        // A client that was sent away and stays silent without closing its side has nothing more to send.
        if (client.isSentAway && idleMs >= 2 * IDLE_MS) continue
        seenMs = clock.monotonic()
        // Without this connection, kafkajs finds another front for its commit only by chance, within its retries.
        if (client.isInTransaction && !client.hasOneAddress) continue
        const needsTime = client.isMember || (client.isTransactional && client.use === 'forwarding')
        if (client.usesNoAcks || idleMs >= (needsTime ? LONG_IDLE_MS : IDLE_MS)) client.sendAway()
      }
      await clock.sleep(CHECK_MS)
    }
  }

  #some(predicate: (client: Client) => boolean): boolean {
    return Iterator.from(this.#clients()).some(predicate)
  }
}

/**
 * Whether a client repeats this request if its connection closes. Steps of transactions are included because a connection that carries only
 * those may never be idle.
 */
function isRepeated(api: string, context: RequestContext): boolean {
  return api === 'Produce' || api === 'Fetch' || (!quirks.failsTransactionOnClose(context) && STEPS_OF_TRANSACTIONS.has(api))
}

/** After these errors kafkajs asks for metadata, which names another broker, and for its coordinator. Undefined for other requests. */
function refusal(request: unknown, call: Call): unknown {
  const { name } = call.handler.api
  if (name === 'Produce') return refusedProduce(request, call)
  if (name === 'Fetch') return refusedFetch(request as FetchRequest)
  return name === 'Heartbeat' ? notCoordinator(request, call) : undefined
}

function refusedProduce(request: unknown, { handler, broker, context }: Call): unknown {
  return handler.onError!(request, KafkaError.NOT_LEADER_OR_FOLLOWER, context, broker)
}
