/** The third step of a start: the services on top of the storage. */
import type { FreshTables } from '../../storage/engine/fresh-tables.ts'
import type { Registration } from '../../storage/journal/cluster-changes.ts'
import { metered } from '../../storage/objects/metered-store.ts'
import { Slots } from '../../storage/tasks/slots.ts'
import { registry } from '../api/registry.ts'
import type { BoundEndpoint, Broker } from '../api/common/services.ts'
import { isFullForPeers } from '../http/api/broker/report-request.ts'
import { AclStore } from '../metadata/acl-store.ts'
import { ClientTelemetry } from '../telemetry/client-telemetry.ts'
import { DeletedTopics } from '../topics/deleted-topics.ts'
import { FetchSessions } from '../fetch/fetch-sessions.ts'
import { BatchConverter } from '../fetch/batch-converter.ts'
import { Leaders } from '../cluster/leaders.ts'
import { ProducerIds } from '../metadata/producer-ids.ts'
import { ResourceConfigs } from '../resource-configs/resource-configs.ts'
import { proveEmpty } from '../topics/loss-guard.ts'
import { watchRetentions } from '../topics/full-store-retention.ts'
import { Topics } from '../topics/topics.ts'
import { Users } from '../metadata/users.ts'
import { Zones, routesByZone } from '../cluster/zones.ts'
import { QuotaStore } from '../metadata/quota-store.ts'
import type { Config } from '../config/settings.ts'
import { noProviders } from '../cost/providers.ts'
import { WaitingClients } from '../cost/waiting-clients.ts'
import { WaitingConsumers } from '../cost/waiting-consumers.ts'
import { ownSoftware } from '../server/own-software.ts'
import { watchHeldBack } from '../metrics/cost-gauges.ts'
import { Coordinators } from './coordinators.ts'
import { Links } from '../link/links.ts'
import type { Loggers } from '../logging/loggers.ts'
import { Announcer } from '../peers/announcer.ts'
import { ClientQuotas } from '../quotas/client-quotas.ts'
import type { Windows } from '../quotas/rates.ts'
import type { TopicId } from '../../storage/types.ts'
import { Authorizer } from '../security/authorizer.ts'
import { LogBounds } from '../share/log-bounds.ts'
import { TurnAllowance } from '../../storage/tasks/time-slices.ts'
import { AuditLog } from '../security/audit-log.ts'
import { JOURNAL_POLL_MS } from './engine-options.ts'
import type { BrokerParts, Storage } from './open-storage.ts'

/** Maximum number of fetches that convert records for old consumers at the same time. */
const CONVERSIONS_AT_ONCE = 4
/** Estimated memory of a fetch that reads from the store, beside the cache. */
const COLD_BYTES_PER_FETCH = 16 * 1024 * 1024

/** Makes the services that handlers use, and starts the coordinators of groups and transactions. */
export function startCoordinators(
  { config, origins, env, log, metrics, store: main, providers = noProviders }: BrokerParts,
  { store, engine, journal, peers, watched, attached, member, schemas, budget }: Storage,
  tables: FreshTables,
  loggers: Loggers,
  endpoints: readonly BoundEndpoint[],
): Broker & { readonly coordinators: Coordinators } {
  const plainStore = metered(main, env.clock, metrics.store.operation)
  const isFull = async (): Promise<boolean> =>
    journal.isStoreFull || watched.isFull || (await isFullForPeers(leaders, peers, engine.incarnation))
  const fullStore = { store: plainStore, checkpoints: tables.checkpoints, config, env, log, isFull }
  watchRetentions(journal, engine, fullStore)
  const topics = new Topics({ journal, engine, member, attached, fullStore, config, env, log })
  const resourceConfigs = new ResourceConfigs({ journal, clock: env.clock, config, origins })
  const acls = new AclStore(journal, env.clock)
  const quotaStore = new QuotaStore(journal, env.clock)
  const producerIds = new ProducerIds(journal, engine.incarnation)
  const self = { ...engine.lane, ...registrationOf(config, endpoints) }
  metrics.watch({ lifelines: () => member.lifelineCount })
  const leaders = new Leaders({
    journal,
    bundles: engine.bundles,
    clock: env.clock,
    idleMs: env.idleMs,
    self,
    isReadOnly: engine.isReadOnly,
    expectedFences: () => member.expectedFences,
  })
  const coordinators = new Coordinators({
    config,
    env,
    loggers,
    metrics,
    store,
    engine,
    journal,
    topics,
    resourceConfigs,
    producerIds,
    leaders,
    peers,
    member,
    watched,
    links: () => links,
  })
  const links: Links = new Links({
    config,
    env,
    log,
    metrics,
    engine,
    journal,
    topics,
    leaders,
    schemas,
    peers,
    groups: coordinators.groups,
  })
  const waitingClients = new WaitingClients({ config, providers, budget, clock: env.clock, lane: engine, log, ownSoftware })
  const { offsets } = coordinators.groups
  const waitingConsumers = new WaitingConsumers({
    clock: env.clock,
    log,
    ownSoftware,
    lagOf: groupId => offsets.lagOf(groupId),
    isBuffered: groupId => offsets.isBuffered(groupId),
  })
  watchHeldBack(metrics, waitingClients, waitingConsumers)
  return {
    config: { ...config, 'node.id': engine.lane.brokerId },
    configOrigins: origins,
    packing: () => member.packing,
    wasSaturated: () => member.wasSaturated,
    env,
    log,
    loggers,
    metrics,
    engine,
    journal,
    topics,
    proveEmpty: async topic =>
      proveEmpty(topic, await new LogBounds({ env, journal, topics, leaders, peers }).ofTopic(topic), tables, env.clock),
    deletedTopics: new DeletedTopics({
      fullStore,
      store: plainStore,
      journal,
      engine,
      attached,
      config,
      env,
      log,
    }),
    links,
    schemas,
    resourceConfigs,
    peers,
    users: new Users(journal, env.clock, new Map()),
    acls,
    quotaStore,
    quotas: new ClientQuotas({
      clock: env.clock,
      table: () => quotaStore.all(),
      windows: quotaWindows(config),
      mutationWindows: { count: config['controller.quota.window.num'], ms: config['controller.quota.window.size.seconds'] * 1000 },
    }),
    authorizer: config['authorizer.class.name'] === '' ? null : authorizerOf(config, acls, id => journal.state.topics.get(id)?.name),
    audit: new AuditLog(loggers.of('audit'), env.clock),
    telemetry: new ClientTelemetry({ env, resourceConfigs, pushed: (clientId, points) => metrics.pushed.set(clientId, points) }),
    leaders,
    zones: new Zones({ config, journal, leaders }),
    announcer: new Announcer({ peers, journal, leaders, clock: env.clock, incarnation: engine.incarnation, pollMs: JOURNAL_POLL_MS }),
    coordinators,
    shareLeader: coordinators.shareLeader,
    groups: coordinators.groups,
    shares: coordinators.shares,
    transactions: coordinators.transactions,
    // A fetch that reads from the store holds one or two chunks (ranges of decoded records) per partition outside of the cache.
    storeReads: new Slots(Math.max(2, Math.floor(config['cold.cache.bytes'] / COLD_BYTES_PER_FETCH))),
    conversions: new Slots(CONVERSIONS_AT_ONCE),
    converter: new BatchConverter(env.clock, engine.recordJobs),
    decompression: new TurnAllowance(env.clock),
    waitingClients,
    waitingConsumers,
    fetchSessions: new FetchSessions(env, config['max.incremental.fetch.session.cache.slots']),
    producerIds,
    handlers: registry,
    clusterId: engine.clusterId,
    storeLocation: store.url,
    node: { id: engine.lane.brokerId },
    endpoints,
  }
}

function authorizerOf(config: Config, acls: AclStore, topicNameOf: (id: TopicId) => string | undefined): Authorizer {
  return new Authorizer({
    superUsers: new Set(config['super.users'].split(';').map(user => user.trim())),
    allowIfNoAcl: config['allow.everyone.if.no.acl.found'],
    acls: () => acls.all(),
    topicNameOf,
  })
}

export function registrationOf(config: Config, endpoints: readonly BoundEndpoint[]): Registration {
  const rack = config['broker.rack']
  return {
    endpoints: endpoints.map(({ name, advertised }) => ({ name, ...advertised })),
    ...(rack !== '' && { rack }),
    ...(routesByZone(config) && { standsIn: true }),
  }
}

export function quotaWindows(config: Config): Windows {
  return { count: config['quota.window.num'], ms: config['quota.window.size.seconds'] * 1000 }
}
