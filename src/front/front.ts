/**
 * This broker as the front of its clients: it shows them one node, and passes their requests on to the leaders (docs/internals/CLUSTER.md, "Fronts").
 * It does so for kafkajs, and for all clients of a listener with `one.address`. As a stand-in it passes on what the clients of its zone send
 * for partitions (docs/CLUSTERS.md).
 */
import type { FetchRequest } from '../../protocol/messages/01-fetch.ts'
import type { AddOffsetsToTxnRequest } from '../../protocol/messages/25-add-offsets-to-txn.ts'
import { liveIncarnations } from '../../storage/journal/cluster-state.ts'
import { coordinatedApis, needsCoordinator } from '../api/routing/coordinated.ts'
import { inOwnTransaction } from '../api/common/repeated-request.ts'
import { routed } from '../api/routing/routing.ts'
import type { Forwarding } from '../api/routing/routing.ts'
import { routedApis } from '../api/routing/routing-rules.ts'
import type { Broker } from '../api/common/services.ts'
import { quirks } from '../server/client-quirks.ts'
import type { RegisteredHandler } from '../server/dispatch.ts'
import type { RequestContext } from '../server/handler.ts'
import { forwardingBytes } from '../server/server.ts'
import { ForwardingBudget } from './budget.ts'
import { Client } from './client.ts'
import type { Shared } from './client.ts'
import { isNeverRepeatedByKafkajs, toCoordinator } from './coordinator.ts'
import { forwardFetch } from './fetch.ts'
import { KafkajsDetector } from './workarounds/kafkajs.ts'
import { Leading } from './workarounds/leading.ts'
import { Members } from './workarounds/members.ts'
import type { Forwarder } from './workarounds/members.ts'
import { noteForwarded } from './one-node.ts'
import { ownSoftware } from '../server/own-software.ts'
import { ParcelSender } from './parcels/sender.ts'
import { Parting } from './parting.ts'
import { shapes } from './partitions.ts'
import type { Shape } from './partitions.ts'
import { PlaceReads } from './place-reads.ts'
import { forwardProduce } from './produce.ts'
import { forwardMarkers, forwardQuery } from './queries.ts'
import { forwardShareAcknowledge, forwardShareFetch } from './share-fetch.ts'
import { StaleCoordinators } from './workarounds/stale-coordinator.ts'
import { configViews, views } from './view.ts'
import { withStandIns } from './zone-view.ts'

const query =
  (shape: Shape): Forwarder =>
  (request, call, client) =>
    forwardQuery(shape, request, call, client)

/** The forwarders of the APIs that name partitions. The APIs for coordinators are in `coordinatedApis`. */
const toLeaders: Readonly<Record<string, Forwarder>> = {
  Produce: forwardProduce,
  Fetch: forwardFetch,
  ShareFetch: forwardShareFetch,
  ShareAcknowledge: forwardShareAcknowledge,
  ListOffsets: query(shapes.ListOffsets),
  OffsetForLeaderEpoch: query(shapes.OffsetForLeaderEpoch),
  DeleteRecords: query(shapes.DeleteRecords),
  DescribeProducers: query(shapes.DescribeProducers),
  WriteTxnMarkers: forwardMarkers,
}

export class Front {
  readonly parting: Parting
  readonly budget: ForwardingBudget
  readonly places: PlaceReads
  readonly #broker: Broker
  readonly #shared: Shared
  readonly #kafkajs = new KafkajsDetector()
  readonly #members = new Members()
  readonly #staleCoordinators: StaleCoordinators
  /** By the signal of their connection. */
  readonly #clients = new Map<AbortSignal, Client>()
  /** The signals of kafkajs connections that were told the real broker ids, because this broker was not forwarding yet. */
  readonly #toldRealIds = new WeakSet<AbortSignal>()
  /**
   * Stays true when the other brokers have gone, because each switch between showing clients one node and the real brokers is a risk for
   * kafkajs, and for the order of requests.
   */
  #hasHadPeers = false
  /** Whether this broker has acted as a stand-in. Like `#hasHadPeers`, it stays true. */
  #hasStoodIn = false

  constructor(broker: Broker) {
    const { journal, engine, metrics } = broker
    this.#broker = broker
    const budget = (this.budget = new ForwardingBudget(forwardingBytes(broker.config['queued.max.request.bytes']), broker.env.clock))
    this.places = new PlaceReads(broker)
    this.#staleCoordinators = new StaleCoordinators(broker)
    this.parting = new Parting(broker, () => this.#clients.values())
    const leading = new Leading(broker)
    this.#shared = { broker, budget, leading, served: new Map(), places: this.places, parcels: new ParcelSender(broker, budget) }
    const check = (): void => {
      const peers = engine.isReadOnly ? [] : liveIncarnations(journal.state).filter(({ incarnation }) => incarnation !== engine.incarnation)
      this.#hasHadPeers ||= peers.length > 0
    }
    journal.watch(check)
    check()
    metrics.watch({
      frontClients: () => this.#clients.size,
      frontMemoryBytes: () => budget.usedBytes,
      frontMemoryLimitBytes: () => budget.limitBytes,
    })
  }

  /** Returns the handler for the server. `guard` puts the checks of access in front of a handler. */
  serve(plain: RegisteredHandler, guard: (handler: RegisteredHandler) => RegisteredHandler): RegisteredHandler {
    const guarded = guard(inOwnTransaction(plain))
    return this.#withView(this.#watchingLibrdkafka(routed(guarded, this.#forwarding(routed(guarded)))))
  }

  #watchingLibrdkafka(handler: RegisteredHandler): RegisteredHandler {
    const { name } = handler.api
    if (name !== 'AddOffsetsToTxn' && name !== 'TxnOffsetCommit' && name !== 'EndTxn') return handler
    return {
      ...handler,
      handle: (request, services, context) => {
        const { connection, signal } = context
        const { transactionalId, groupId } = request as AddOffsetsToTxnRequest
        if (name !== 'AddOffsetsToTxn') this.#staleCoordinators.goesOn(transactionalId)
        else if (connection !== null && quirks.waitsForStaleCoordinator(context))
          this.#staleCoordinators.addsOffsets(connection, signal, transactionalId, groupId)
        return handler.handle(request, services, context)
      },
    }
  }

  #withView(handler: RegisteredHandler): RegisteredHandler {
    const { name } = handler.api
    const [view, configView] = [views[name], configViews[name]]
    if (view === undefined && configView === undefined) return handler
    const broker = this.#broker
    const hasView = (context: RequestContext): boolean => {
      if (!isDirect(context) || isOwn(context)) return false
      if (context.endpoint.oneAddress !== undefined) return true
      if (configView !== undefined) return this.#hasHadPeers
      if (!this.#kafkajs.asks(name, context)) return false
      if (!this.#hasHadPeers) this.#toldRealIds.add(context.signal)
      return this.#hasHadPeers
    }
    return {
      ...handler,
      handle: (request, _services, context) => {
        const call = { handler, broker, context }
        if (!hasView(context)) {
          const zone =
            name === 'Metadata' && broker.zones.isRouting && isDirect(context) && !isOwn(context) ? broker.zones.ofClient(context) : null
          return zone === null ? handler.handle(request, broker, context) : withStandIns(request, call, zone)
        }
        if (configView !== undefined) return configView(request as never, call)
        const client = this.#clientOf(context)
        client.isProducer = this.#kafkajs.isProducer(context)
        const response = client.during(view!(request as never, call, client))
        client.backOff?.saw(name, response)
        return response
      },
    }
  }

  /** Returns how an API is forwarded, or null if any broker can answer all its requests. `handler` serves what this broker leads. */
  #forwarding(handler: RegisteredHandler): Forwarding | null {
    const { name } = handler.api
    if (!routedApis.includes(name)) return null
    const forwarder = this.#members.around(name, toLeaders[name] ?? toCoordinator(handler))
    const isFronted = (context: RequestContext): boolean =>
      this.#hasHadPeers && (context.endpoint.oneAddress !== undefined || isOwn(context) || this.#kafkajs.sends(name, context))
    // kafkajs never retries these requests. They need the front even at a single broker, whose coordinator refuses them while it loads.
    const mustSucceed = (context: RequestContext): boolean =>
      quirks.skipsCoordinatorRetries(context) && isNeverRepeatedByKafkajs(handler, context.apiVersion)
    return {
      takes: (request, context) =>
        ((name in toLeaders && this.#standsInFor(name, request, context)) || isFronted(context) || mustSucceed(context)) &&
        isDirect(context) &&
        (name in toLeaders || needsCoordinator(coordinatedApis[name], request)),
      forward: (request, context) => {
        const call = { handler, broker: this.#broker, context }
        const client = this.#clientOf(context)
        noteForwarded(request, call, client)
        // A stopping front sends its clients to other brokers. The HTTP API has no other broker to go to, so its requests are still
        // forwarded, unless the front has already closed its side of the connection.
        const farewell = isOwn(context) && !client.isSentAway ? undefined : this.parting.answer(request, call, client)
        return farewell === undefined ? client.during(forwarder(request as never, call, client)) : farewell
      },
    }
  }

  /** Whether the client is in the zone of this broker, and so may have been sent here for any leader. */
  #standsInFor(api: string, request: unknown, context: RequestContext): boolean {
    const { zones } = this.#broker
    if (zones.own === null) return false
    const rack = api === 'Fetch' ? (request as FetchRequest).rackId : ''
    if (rack !== '') zones.sawRack(context, rack)
    this.#hasStoodIn ||= zones.isRouting
    return this.#hasStoodIn && this.#hasHadPeers && (rack === zones.own || zones.ofClient(context) === zones.own)
  }

  #clientOf(context: RequestContext): Client {
    const { signal } = context
    const client = this.#clients.getOrInsertComputed(signal, () => new Client(this.#shared, context, () => this.#clients.delete(signal)))
    if (this.#toldRealIds.delete(signal)) client.role = 'real'
    return client
  }
}

function isOwn({ clientSoftware }: RequestContext): boolean {
  return clientSoftware.name === ownSoftware
}

/** False for brokers, and for requests that are forwarded already. */
function isDirect({ connection, principal }: RequestContext): boolean {
  return connection !== null && principal.type === 'User'
}
