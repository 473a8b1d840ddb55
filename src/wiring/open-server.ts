/** The last step of a start: the dispatcher and the Kafka server. */
import { getHeapStatistics } from 'node:v8'
import type { ClusterMember } from '../../storage/cluster/member.ts'
import type { Admin } from '../http/api/admin.ts'
import { withDerivedIds } from '../api/access/derived-ids.ts'
import { followErasures } from '../api/own/follow-erasures.ts'
import { guarded } from '../api/access/guard.ts'
import { peerHandlers } from '../api/own/peer-handlers.ts'
import { registry } from '../api/registry.ts'
import type { Broker } from '../api/common/services.ts'
import { verdictsOf } from '../api/routing/verdicts.ts'
import { localAddress } from '../config/setting.ts'
import type { Front } from '../front/front.ts'
import { forwardingHandlers } from '../front/guests.ts'
import { RateLimiter } from '../logging/logging.ts'
import { CutOffGate } from '../peers/cut-off-gate.ts'
import type { PeerIdentity } from '../peers/identity.ts'
import { PeerAcceptor } from '../peers/peer-acceptor.ts'
import { Tunnels } from '../peers/tunnels.ts'
import { AddressQuotas } from '../quotas/address-quotas.ts'
import { Dispatcher } from '../server/dispatch.ts'
import { LargeRequests } from '../server/large-requests.ts'
import { KafkaServer, serverLimits } from '../server/server.ts'
import type { OpenListener } from './open-listener.ts'
import { quotaWindows } from './open-services.ts'

/** Large requests may take the JavaScript heap's limit divided by this number. Their handlers and responses take about as much again. */
const LARGE_REQUESTS_SHARE = 8

/** Lets clients in: requests go from the listener through the dispatcher to the handlers, which use `broker`. */
export function startServer(
  broker: Broker,
  front: Front,
  admin: Admin,
  listeners: readonly OpenListener[],
  identity: PeerIdentity,
  member: ClusterMember,
): { server: KafkaServer; dispatcher: Dispatcher } {
  const { config, loggers, metrics } = broker
  const { clock } = broker.env
  const log = loggers.of('server')
  const logLimiter = new RateLimiter(clock)
  const verdicts = verdictsOf(broker.engine)
  const largeRequests = new LargeRequests(clock, getHeapStatistics().heap_size_limit / LARGE_REQUESTS_SHARE)
  const handlers = registry.map(handler =>
    front.serve(withDerivedIds(handler), checked => (broker.authorizer === null ? checked : guarded(checked))),
  )
  const { journal, engine } = broker
  const validMs = config['broker.heartbeat.interval.ms']
  const gate = new CutOffGate({ member, journal, peers: broker.peers, incarnation: engine.incarnation, validMs })
  const { quotas, zones } = broker
  const dispatcher: Dispatcher = new Dispatcher({
    handlers: [...handlers, followErasures, ...peerHandlers, admin.reportHandler, ...forwardingHandlers(() => dispatcher, front)],
    services: broker,
    largeRequests,
    verdicts,
    admit: (nowMs, isOfBroker, isPassive) => gate.admit(nowMs, isOfBroker, isPassive),
    quotas,
    clock,
    log,
    logLimiter,
    observer: metrics.server,
    trafficOf: client => (zones.own !== null && zones.isFarClient(client) ? metrics.zones.withClient : undefined),
  })
  const rateWindows = quotaWindows(config)
  const addressQuotas = new AddressQuotas({ clock, table: () => broker.quotaStore.all(), windows: rateWindows })
  const limits = serverLimits(config, broker.configOrigins)
  const peers = new PeerAcceptor({ identity, journal, clock, onLifeline: (from, lifeline) => member.acceptLifeline(from, lifeline) })
  const address = localAddress(listeners[0]!.endpoint.address)
  const tunnels = (broker.peers.tunnels = new Tunnels({
    store: engine.store,
    clock,
    journal,
    own: engine.lane,
    address,
    acceptor: peers,
    log,
  }))
  metrics.watch({ cutPeers: () => tunnels.nodeIds.length })
  const server = new KafkaServer({
    onAccept: () => member.connected(),
    peers,
    limits,
    dispatcher,
    clock,
    log,
    logLimiter,
    observer: metrics.server,
    rateWindows,
    addressQuotas,
  })
  for (const { listener, endpoint, tls, saslFor, limits: ownLimits, authentication } of listeners) {
    server.serve(listener, endpoint, { tls, sasl: saslFor === null ? null : saslFor(broker.users), limits: ownLimits, authentication })
  }
  return { server, dispatcher }
}
