/**
 * The composition root: the only place where services are made and wired together. `startBroker` resolves when everything acknowledged
 * before can be served and clients can connect.
 */
import { hostname } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { within } from '../storage/cluster/context.ts'
import type { ClusterMember } from '../storage/cluster/member.ts'
import { CurrentRows } from '../storage/current/current-rows.ts'
import { ThreadedCheckpointEngine } from '../storage/delta/checkpoint-engine.ts'
import { StorageEngine } from '../storage/engine/engine.ts'
import type { EngineDependencies, EngineObserver, EngineOptions } from '../storage/engine/engine-dependencies.ts'
import { isBucketAddress } from '../storage/objects/bucket/address.ts'
import { SupersededError } from '../storage/recovery/recovery.ts'
import type { Env } from '../storage/env.ts'
import type { Registration } from '../storage/journal/cluster-changes.ts'
import { Journal } from '../storage/journal/journal.ts'
import { topicOfShard } from '../storage/journal/shards.ts'
import type { LaneBudget } from '../storage/lane/types.ts'
import type { ObjectStore, StoreError } from '../storage/objects/object-store.ts'
import { MeteredStore } from '../storage/objects/metered-store.ts'
import { WatchedStore } from '../storage/objects/watched-store.ts'
import type { LaneRetentionOptions } from '../storage/recovery/lane-retention.ts'
import type { LaneStores } from '../storage/recovery/lane-stores.ts'
import { ParquetWorkers } from '../storage/parquet/threads/parquet-workers.ts'
import { ThreadedRecordJobs } from '../storage/partition/record-jobs.ts'
import type { TopicLogConfig } from '../storage/partition/types.ts'
import { TableReads } from '../storage/partition/table-reads.ts'
import { Slots } from '../storage/tasks/slots.ts'
import { Admin } from './admin/admin.ts'
import { guarded } from './api/guard.ts'
import { peerHandlers } from './api/peer-handlers.ts'
import { registry } from './api/registry.ts'
import type { BoundEndpoint, Broker } from './api/services.ts'
import { verdictsOf } from './api/verdicts.ts'
import { AclStore, configuredAcls } from './cluster/acl-store.ts'
import { Attachments } from './cluster/attachments.ts'
import { ClientTelemetry } from './cluster/client-telemetry.ts'
import { storeOptions } from './config/store-settings.ts'
import { FetchSessions } from './fetch/fetch-sessions.ts'
import { BatchConverter } from './fetch/batch-converter.ts'
import { Leaders } from './cluster/leaders.ts'
import { ProducerIds } from './cluster/producer-ids.ts'
import { ResourceConfigs } from './cluster/resource-configs.ts'
import { discoverTables } from './cluster/table-discovery.ts'
import { internalFormats, logConfigOf } from './cluster/topic-log-config.ts'
import { isInternalTopic } from './cluster/topic-names.ts'
import { Topics } from './cluster/topics.ts'
import { Users, configuredUsers } from './cluster/users.ts'
import type { ConfiguredUsers } from './cluster/users.ts'
import { Zones, routesByZone } from './cluster/zones.ts'
import { QuotaStore } from './cluster/quota-store.ts'
import { listenersOf } from './config/listeners.ts'
import type { Address } from './config/setting.ts'
import type { LoadedConfig } from './config/load.ts'
import type { Config } from './config/settings.ts'
import { containedEnv } from './contained-env.ts'
import { Coordinators } from './coordinators.ts'
import { writeBudget } from './cost/budget.ts'
import { noProviders } from './cost/providers.ts'
import type { Providers } from './cost/providers.ts'
import { Front } from './front/front.ts'
import { linkHandlers } from './front/guests.ts'
import { sweepParcels } from './front/parcels/sweeper.ts'
import { FlushTroubles } from './http/flush-troubles.ts'
import { brokerSource, storeLocation } from './http/broker-source.ts'
import type { TableAccess } from './http/broker-source.ts'
import { Catalog } from './iceberg/catalog.ts'
import { Loggers } from './loggers.ts'
import { RateLimiter } from './logging.ts'
import type { Logger } from './logging.ts'
import { watchClusterGauges } from './metrics/cluster-gauges.ts'
import { watchCostGauges } from './metrics/cost-gauges.ts'
import { engineObserver } from './metrics/engine-observer.ts'
import { watchGauges } from './metrics/gauges.ts'
import { watchGroupLag } from './metrics/group-lag.ts'
import type { Metrics } from './metrics/metrics.ts'
import { checkAddresses } from './peers/address-check.ts'
import { Announcer } from './peers/announcer.ts'
import { CutOffGate } from './peers/cut-off-gate.ts'
import { PeerIdentity } from './peers/identity.ts'
import { sendOffer } from './peers/offer-move.ts'
import { PeerAcceptor } from './peers/peer-acceptor.ts'
import { Peers } from './peers/peers.ts'
import { callShard } from './peers/shard-calls.ts'
import { AddressQuotas } from './quotas/address-quotas.ts'
import { ClientQuotas } from './quotas/client-quotas.ts'
import type { Windows } from './quotas/rates.ts'
import { Schemas } from './schemas/schemas.ts'
import { warnOfIdleAcls } from './security/acl-warnings.ts'
import type { Acl } from './security/acls.ts'
import { Authorizer } from './security/authorizer.ts'
import { Dispatcher } from './server/dispatch.ts'
import { LargeRequests } from './server/large-requests.ts'
import { KafkaServer, serverLimits } from './server/server.ts'
import { openHttp } from './open-http.ts'
import { openForeignStore } from '../storage/objects/open-store.ts'
import { TurnAllowance } from '../storage/turns.ts'
import { FoundSilentError, drainBeforeStop, openMember } from './open-member.ts'
import { openLaneStores } from './open-lane-stores.ts'
import { openListener } from './open-listener.ts'
import type { OpenListener } from './open-listener.ts'

/** A started broker. */
export interface RunningBroker {
  /** The listeners and the HTTP address, with the actual port in place of 0. */
  readonly addresses: { readonly endpoints: readonly BoundEndpoint[]; readonly http: Address | null }
  readonly nodeId: number
  readonly incarnation: number
  /** What its handlers work with. */
  readonly services: Broker
  /** Resolves when the broker cannot go on: another one took over. Never rejects. */
  readonly fatal: Promise<Error>
  /** Gives its topics to other brokers, answers requests in flight, writes the lane and flushes. A failing store does not make it reject. */
  stop(): Promise<void>
}

export interface BrokerParts {
  readonly config: Config
  /** Source of each setting. DescribeConfigs uses it to distinguish set values from defaults. */
  readonly origins: LoadedConfig['origins']
  readonly env: Env
  readonly log: Logger
  readonly store: ObjectStore
  readonly metrics: Metrics
  /** Default: no store charges for requests. */
  readonly providers?: Providers
  /** Set if the store refuses writes. The broker then only serves reads, and does not take over from another broker. */
  readonly refusal?: StoreError
}

const GIB = 1024 ** 3
/** Fetches of old consumers that convert records at the same time. */
const CONVERSIONS_AT_ONCE = 4
/** Estimated memory of a fetch that reads from the store, beside the cache. */
const COLD_BYTES_PER_FETCH = 16 * 1024 * 1024
const JOURNAL_POLL_MS = 2000
/** For `journal.retention.ms=auto`. A cluster with few changes keeps its way back to the last release. */
const AUTO_JOURNAL_TRIM = { retentionMs: 600_000, raiseAfterEntries: 1000 }
/** Large requests may take this fraction of the JavaScript heap. Their handlers and responses take about as much again. */
const LARGE_REQUESTS_SHARE = 8
/** A start is given up after the store has refused all writes for this long. Otherwise it would wait, and clients could not even read. */
const REFUSED_START_MS = 3000
const FLUSH_RETRY_MS = 2000
/** Queries soon after the first records of a topic find them, whatever `table.flush.interval.ms` is. */
const FLUSH_INTERVAL_MIN_MS = 1000
/** Files that nothing refers to are spared for a week, so looking for them more often finds little. */
const TABLES_SWEPT_EVERY_MS = 7 * 86_400_000
const TOPICS_FLUSHED_AT_ONCE = 8

/** Starts a broker in four steps: the ports, the storage, the services on top of it, and the server that lets clients in. */
export async function startBroker(parts: BrokerParts): Promise<RunningBroker> {
  const { config, env, log, metrics } = parts
  const lanes = openLaneStores(parts.store, config, env)
  const store = new WatchedStore(lanes, env.clock, () => lanes.own?.silentMs ?? 0)
  const startedAt = env.clock.now()
  const loggers = new Loggers(log)
  const state: { notReady: string | null } = { notReady: 'recovering' }
  const started: {
    engine?: StorageEngine
    member?: ClusterMember
    tables?: TableAccess
    broker?: Broker
    schemas?: Schemas
    catalog?: Catalog
  } = {}
  const troubles = new FlushTroubles()
  const fatal = Promise.withResolvers<Error>()
  // Health is served while recovery runs: an orchestrator must see that the process lives.
  const source = brokerSource({ store, clock: env.clock, troubles, state, started })
  metrics.watch({ isReady: () => Number(source.notReady() === null), storeSilentSeconds: () => store.silentMs / 1000 })
  const admin = new Admin()
  const http = await openHttp({
    config,
    clock: env.clock,
    log,
    metrics,
    source,
    broker: () => started.broker ?? null,
    api: admin.serve,
    schemas: request => Schemas.serve(started, request),
    catalog: request => Catalog.serve(started.catalog, request),
  })
  const listeners: OpenListener[] = []
  let storage: Storage
  let hashUsers: ReturnType<typeof configuredUsers>
  let acls: readonly Acl[]
  try {
    hashUsers = configuredUsers(config, log)
    acls = configuredAcls(config)
    // Bind the ports before joining the cluster: a broker that already uses one of them must not lose its lane.
    for (const listener of listenersOf(config)) listeners.push(await openListener(listener, { config, clock: env.clock, loggers, metrics }))
    const bound = listeners.map(({ endpoint }) => endpoint)
    const registration = registrationOf(config, bound)
    storage = await openStorage(
      parts,
      { watched: store, lanes },
      registration,
      engineObserver(env, loggers.of('storage'), metrics, troubles),
      reason => {
        state.notReady = `fenced: ${reason}`
        log.error({ reason }, 'fenced: another broker process took over the topics of this one; nothing is acknowledged any more')
        fatal.resolve(new Error(`fenced: ${reason}`))
      },
    )
  } catch (error) {
    for (const { listener, tls } of listeners) {
      listener.close()
      tls?.close()
    }
    await Promise.allSettled([http?.close(), lanes.close()])
    throw error
  }
  const { engine, member, journal, workers } = storage
  started.member = member
  started.engine = engine
  started.schemas = storage.schemas
  troubles.follow(engine.bundles, journal)
  started.tables = { journal, store: storage.store, checkpoints: storage.checkpoints, attached: storage.attached.topics }

  const endpoints = listeners.map(({ endpoint }) => endpoint)
  const configured = { users: await hashUsers(engine.clusterId), acls }
  const broker = startCoordinators({ ...parts, env: containedEnv(env, log) }, storage, loggers, endpoints, configured)
  started.broker = broker
  const keyBytesMax = config['log.cleaner.dedupe.buffer.size']
  const currentRows = new CurrentRows({ store: storage.store, clock: env.clock, parquet: workers, keyBytesMax })
  started.catalog = new Catalog({ broker, store: storage.store, checkpoints: storage.checkpoints, parquet: workers, currentRows })
  warnOfIdleAcls(broker.acls.all(), broker.authorizer !== null, log)
  const front = new Front(broker)
  const { server, dispatcher } = startServer(broker, front, admin, listeners, storage.identity, member)
  watchClusterGauges(metrics, engine, journal)
  watchGroupLag(metrics.registry, broker)
  metrics.topics.follow(journal)
  watchGauges(metrics, engine, server, broker, () => storage.tableReads()?.cachedBytes ?? 0)
  if (state.notReady === 'recovering')
    state.notReady = parts.refusal === undefined ? null : `only reads are served: ${parts.refusal.message}`

  const stopping = new AbortController()
  admin.parts = {
    broker,
    dispatcher,
    source,
    tables: started.tables,
    currentRows,
    placeOf: storage.attached.placeOf,
    startedAt,
    stopping: stopping.signal,
  }
  if (parts.refusal === undefined) {
    const { folders, placeOf } = storage.attached
    void discoverTables({ folders, placeOf, topics: broker.topics, clock: env.clock, log }, stopping.signal)
    const warn = (message: string, fields: object): void => log.warn(fields, message)
    engine.offers.send = (to, offer) => sendOffer(broker.peers, to, offer)
    checkAddresses({ journal, peers: broker.peers, clock: env.clock, incarnation: engine.incarnation, warn, signal: stopping.signal })
    sweepParcels(broker, stopping.signal)
  }
  // If there are topics, tables will be written and read soon.
  if (journal.state.topics.size > 0) workers.warm()
  return {
    addresses: { endpoints, http: http?.address ?? null },
    nodeId: broker.node.id,
    incarnation: engine.incarnation,
    services: broker,
    fatal: fatal.promise.then(async error => ((await member.wasFoundSilent()) ? new FoundSilentError() : error)),
    async stop() {
      state.notReady = 'stopping'
      stopping.abort()
      const startedMs = env.clock.monotonic()
      const leftMs = (): number => Math.max(1000, config['shutdown.timeout.ms'] - (env.clock.monotonic() - startedMs) - 1000)
      front.parting.begin()
      await drainBeforeStop(member, env.clock, config)
      broker.coordinators.stop()
      await within(env.clock, leftMs() / 4, engine.flushShards())
      await front.parting.finish(leftMs() / 2, () => server.closeListeners())
      await server.stop(leftMs() / 2)
      broker.peers.close()
      await engine.close(leftMs())
      member.close()
      await Promise.allSettled([storage.close(), http?.close(), started.catalog?.close()])
      await lanes.close()
    },
  }
}

function registrationOf(config: Config, endpoints: readonly BoundEndpoint[]): Registration {
  const rack = config['broker.rack']
  return {
    endpoints: endpoints.map(({ name, advertised }) => ({ name, ...advertised })),
    ...(rack !== '' && { rack }),
    ...(routesByZone(config) && { standsIn: true }),
  }
}

/** The storage engine with the journal and the threads that it works with. */
interface Storage {
  readonly store: ObjectStore
  readonly engine: StorageEngine
  readonly member: ClusterMember
  readonly journal: Journal
  readonly identity: PeerIdentity
  readonly peers: Peers
  readonly watched: WatchedStore
  readonly workers: ParquetWorkers
  readonly checkpoints: ThreadedCheckpointEngine
  readonly attached: Attachments
  readonly schemas: Schemas
  /** Null until a record was read from a table. */
  tableReads(): TableReads | null
  /** Ends the threads; to be called after `engine.close`. */
  close(): Promise<void>
}

/** Joins the cluster and recovers the topics that this broker leads. `onFenced` is called when this process is replaced. */
async function openStorage(
  { config, env, log, metrics, refusal, providers = noProviders }: BrokerParts,
  { watched, lanes }: { readonly watched: WatchedStore; readonly lanes: LaneStores },
  registration: Registration,
  observer: EngineObserver,
  onFenced: (reason: string) => void,
): Promise<Storage> {
  const budget = writeBudget(config, providers)
  watchCostGauges(metrics, config, providers)
  const store = new MeteredStore(watched, env.clock, observation => {
    metrics.storeOperation(observation)
    budget?.count(observation)
  })
  const schemas = new Schemas({ config, store, env, log, metrics, isReadOnly: refusal !== undefined })
  const journal = await Journal.open(store, env, { isReadOnly: refusal !== undefined })
  const workers = new ParquetWorkers({ threads: config['table.worker.threads'], separatesForeignFiles: true, clock: env.clock })
  const checkpoints = new ThreadedCheckpointEngine(env.clock)
  const recordJobs = new ThreadedRecordJobs(env.clock)
  const identity = new PeerIdentity()
  const peers = new Peers({
    identity,
    journal,
    listenerName: config['inter.broker.listener.name'],
    clock: containedEnv(env, log).clock,
    log,
    metrics,
    trafficOf: ({ rack }) => (rack === undefined || [rack, ''].includes(config['broker.rack']) ? undefined : metrics.zones.withBroker),
  })
  let attached: Attachments | null = null
  const close = async (): Promise<void> => {
    await Promise.allSettled([
      attached?.close(),
      journal.close(),
      workers.close(),
      checkpoints.close(),
      recordJobs.close(),
      schemas.close(),
    ])
  }
  let member: ClusterMember | null = null
  let tableReads: TableReads | null = null
  try {
    const laneStore = await lanes.start(journal, refusal !== undefined)
    const deps: EngineDependencies = {
      env,
      store,
      maintenanceStore: store.for('maintenance'),
      journal,
      workers,
      checkpoints,
      recordJobs,
      schemas,
      coldReads: tableOf => {
        const options = { cacheBytes: config['cold.cache.bytes'] / 2, compressionOf: (id: string) => rebuiltCodec(journal, id, config) }
        tableReads = new TableReads({ store: store.for('reads'), parquet: workers, recordJobs, tableOf, options })
        return tableReads
      },
      configOf: ({ name, configs }) => logConfigOf(isInternalTopic(name) ? { ...configs, ...internalFormats } : configs, config),
      options: engineOptions(config, budget),
      registration: { ...registration, key: identity.key, ...(laneStore !== undefined && { laneStore }) },
      observer,
      onFenced,
    }
    const host = { host: hostname(), pid: String(process.pid) }
    member = openMember(deps, config, metrics, peers)
    const engine =
      refusal === undefined
        ? await unlessRefused(watched, env, signal => member!.join(deps, host, signal))
        : await StorageEngine.startReadOnly(deps)
    engine.shards.send = (to, request) => callShard(peers, to, request)
    attached = new Attachments({
      env,
      store,
      parquet: workers,
      checkpoints,
      engine,
      journal,
      isReadOnly: refusal !== undefined,
      cacheBytes: config['cold.cache.bytes'] / 2,
      config,
      openStore: address => openForeignStore(address, env, storeOptions(config)),
      warn: (message, fields) => log.warn(fields, message),
    })
    await attached.start()
    return {
      store,
      engine,
      member,
      journal,
      identity,
      peers,
      watched,
      workers,
      checkpoints,
      attached,
      schemas,
      tableReads: () => tableReads,
      close,
    }
  } catch (error) {
    member?.close()
    await close()
    throw error instanceof SupersededError && (await member?.wasFoundSilent()) === true ? new FoundSilentError() : error
  }
}

/** Runs `start`, but aborts it and throws the store's refusal once the store has refused writes for `REFUSED_START_MS`. */
async function unlessRefused<T>(store: WatchedStore, { clock }: Env, start: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const [giveUp, over] = [new AbortController(), new AbortController()]
  const watch = async (): Promise<void> => {
    while (!over.signal.aborted && !giveUp.signal.aborted) {
      await clock.sleep(REFUSED_START_MS / 10, over.signal)
      if (store.refusal !== null && clock.monotonic() - store.refusal.sinceMs > REFUSED_START_MS) giveUp.abort()
    }
  }
  void watch()
  try {
    return await start(giveUp.signal)
  } catch (error) {
    throw giveUp.signal.aborted && store.refusal !== null ? store.refusal.error : error
  } finally {
    over.abort()
  }
}

/** A request to a remote store costs money and time, and is worth it only if it brings enough. */
function laneRetention(config: Config): LaneRetentionOptions {
  const bytes = config['lane.retention.bytes']
  const store = config['lane.store'] || config.store
  const isRemote = isBucketAddress(store)
  const isMemory = store.startsWith('memory:')
  return {
    bytesMax: bytes === 'auto' ? (isRemote ? 4 * GIB : isMemory ? 0 : GIB) : bytes,
    ageMaxMs: config['lane.retention.ms'],
    requestBytesMin: isRemote ? 64 * 1024 : 4 * 1024,
    cacheBytes: config['cold.cache.bytes'] / 2,
  }
}

/** Time without writes to the write-ahead log that later ones can make up for, despite `lane.interval.ms`. */
const LANE_SAVED_MS_MAX = 60_000

/** The settings of the broker as the storage engine needs them. */
export function engineOptions(config: Config, budget?: LaneBudget): EngineOptions {
  const parquetCompression = config['table.parquet.compression']
  const retention = laneRetention(config)
  const journalMs = config['journal.retention.ms']
  return {
    nodeId: config['node.id'],
    lane: {
      lingerMs: config['lane.linger.ms'],
      intervalMs: config['lane.interval.ms'],
      savedMsMax: LANE_SAVED_MS_MAX,
      ...(budget !== undefined && { budget }),
      resendShare: isBucketAddress(config['lane.store'] || config.store) ? config['lane.resend.percent'] / 100 : 0,
      inflightMax: config['lane.inflight.max'],
      segmentBytesMax: config['lane.segment.bytes'],
      bufferBytesMax: config['lane.buffer.bytes'],
    },
    ...(retention.bytesMax > 0 ? { laneRetention: retention } : {}),
    checkpointIntervalMs: config['lane.checkpoint.interval.ms'],
    journalPollMs: JOURNAL_POLL_MS,
    journalTrim: journalMs === 'auto' ? AUTO_JOURNAL_TRIM : { retentionMs: journalMs, raiseAfterEntries: 0 },
    cacheBytes: config['cache.bytes'],
    producerExpirationMs: config['producer.id.expiration.ms'],
    retentionCheckIntervalMs: config['log.retention.check.interval.ms'],
    cleanerBackoffMs: config['log.cleaner.backoff.ms'],
    tablePollsPerSecond: config['table.polls.per.second'],
    flush: { parquetCompression, topicsAtOnce: TOPICS_FLUSHED_AT_ONCE, retryMs: FLUSH_RETRY_MS, intervalMinMs: FLUSH_INTERVAL_MIN_MS },
    maintenance: {
      compaction: config['table.compaction.enable'],
      ...(config['log.cleaner.enable'] ? { keyBytesMax: config['log.cleaner.dedupe.buffer.size'] } : {}),
      parquetCompression,
      logRetentionMs: config['table.log.retention.ms'],
      deletedFileRetentionMs: config['table.deleted.file.retention.ms'],
      sweepEveryMs: TABLES_SWEPT_EVERY_MS,
    },
  }
}

/** Makes the services that handlers use, and starts the coordinators of groups and transactions. */
function startCoordinators(
  { config, origins, env, log, metrics }: BrokerParts,
  { store, engine, journal, peers, watched, attached, member, schemas }: Storage,
  loggers: Loggers,
  endpoints: readonly BoundEndpoint[],
  configured: { readonly users: ConfiguredUsers; readonly acls: readonly Acl[] },
): Broker & { readonly coordinators: Coordinators } {
  const topics = new Topics({ journal, engine, member, attached, config, env, log })
  const resourceConfigs = new ResourceConfigs({ journal, clock: env.clock, config, origins })
  const acls = new AclStore(journal, env.clock, configured.acls)
  const quotaStore = new QuotaStore(journal, env.clock)
  const producerIds = new ProducerIds(journal, engine.incarnation)
  const self = { ...engine.lane, ...registrationOf(config, endpoints) }
  const leaders = new Leaders({ journal, bundles: engine.bundles, clock: env.clock, self, isReadOnly: engine.isReadOnly })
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
  })
  return {
    config: { ...config, 'node.id': engine.lane.brokerId },
    configOrigins: origins,
    env,
    log,
    loggers,
    metrics,
    engine,
    journal,
    topics,
    schemas,
    resourceConfigs,
    peers,
    users: new Users(journal, env.clock, configured.users),
    acls,
    quotaStore,
    quotas: new ClientQuotas({
      clock: env.clock,
      table: () => quotaStore.all(),
      windows: quotaWindows(config),
      mutationWindows: { count: config['controller.quota.window.num'], ms: config['controller.quota.window.size.seconds'] * 1000 },
    }),
    authorizer: config['authorizer.class.name'] === '' ? null : authorizerOf(config, acls),
    telemetry: new ClientTelemetry({ env, resourceConfigs, pushed: (clientId, points) => metrics.clientMetrics(clientId, points) }),
    leaders,
    zones: new Zones({ config, journal, leaders }),
    announcer: new Announcer({ peers, leaders, clock: env.clock, incarnation: engine.incarnation, pollMs: JOURNAL_POLL_MS }),
    coordinators,
    shareLeader: coordinators.shareLeader,
    get groups() {
      return coordinators.current.groups
    },
    get shares() {
      return coordinators.current.shares
    },
    get transactions() {
      return coordinators.current.transactions
    },
    // A fetch that reads from the store holds one or two chunks per partition outside of the cache.
    storeReads: new Slots(Math.max(2, Math.floor(config['cold.cache.bytes'] / COLD_BYTES_PER_FETCH))),
    conversions: new Slots(CONVERSIONS_AT_ONCE),
    converter: new BatchConverter(env.clock, engine.recordJobs),
    decompression: new TurnAllowance(env.clock),
    fetchSessions: new FetchSessions(env, config['max.incremental.fetch.session.cache.slots']),
    producerIds,
    handlers: registry,
    clusterId: engine.clusterId,
    storeLocation: storeLocation(store.description),
    node: { id: engine.lane.brokerId },
    endpoints,
  }
}

function authorizerOf(config: Config, acls: AclStore): Authorizer {
  return new Authorizer({
    superUsers: new Set(config['super.users'].split(';').map(user => user.trim())),
    allowIfNoAcl: config['allow.everyone.if.no.acl.found'],
    acls: () => acls.all(),
  })
}

/** Lets clients in: requests go from the listener through the dispatcher to the handlers, which use `broker`. */
function startServer(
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
  const handlers = registry.map(handler => front.serve(handler, checked => (broker.authorizer === null ? checked : guarded(checked))))
  const { journal, engine } = broker
  const validMs = config['broker.heartbeat.interval.ms']
  const gate = new CutOffGate({ member, journal, peers: broker.peers, incarnation: engine.incarnation, validMs })
  const { quotas, zones } = broker
  const dispatcher: Dispatcher = new Dispatcher({
    handlers: [...handlers, ...peerHandlers, admin.reportHandler, ...linkHandlers(() => dispatcher)],
    services: broker,
    largeRequests,
    verdicts,
    admit: (nowMs, isOfBroker) => gate.admit(nowMs, isOfBroker),
    quotas,
    clock,
    log,
    logLimiter,
    observer: metrics,
    trafficOf: client => (zones.own !== null && zones.isFarClient(client) ? metrics.zones.withClient : undefined),
  })
  const rateWindows = quotaWindows(config)
  const addressQuotas = new AddressQuotas({ clock, table: () => broker.quotaStore.all(), windows: rateWindows })
  const limits = serverLimits(config)
  const peers = new PeerAcceptor({ identity, journal, clock })
  const server = new KafkaServer({
    onAccept: () => member.connected(),
    peers,
    limits,
    dispatcher,
    clock,
    log,
    logLimiter,
    observer: metrics,
    rateWindows,
    addressQuotas,
  })
  for (const { listener, endpoint, tls, saslFor, limits: ownLimits, authentication } of listeners) {
    server.serve(listener, endpoint, { tls, sasl: saslFor === null ? null : saslFor(broker.users), limits: ownLimits, authentication })
  }
  return { server, dispatcher }
}

function quotaWindows(config: Config): Windows {
  return { count: config['quota.window.num'], ms: config['quota.window.size.seconds'] * 1000 }
}

/** The codec of batches that are rebuilt from the table: `compression.type` of the topic. */
function rebuiltCodec(journal: Journal, shardId: string, config: Config): TopicLogConfig['compression'] {
  const topic = topicOfShard(journal.state.topics, shardId)
  return topic === undefined ? 'producer' : logConfigOf(topic.configs, config).compression
}
