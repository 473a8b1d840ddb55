/**
 * The composition root: with the files of `wiring/`, the only place where services are made and wired together. `startBroker` resolves when
 * everything acknowledged before can be served and clients can connect.
 */
import type { ClusterMember } from '../storage/cluster/member.ts'
import type { StorageEngine } from '../storage/engine/engine.ts'
import { FreshTables } from '../storage/engine/fresh-tables.ts'
import { within } from '../storage/tasks/timeout.ts'
import { savesWrites } from './cost/saving.ts'
import { Admin } from './http/api/admin.ts'
import { History } from './http/api/broker/history.ts'
import type { BoundEndpoint, Broker } from './api/common/services.ts'
import { configuredAcls } from './metadata/acl-store.ts'
import { startErasures } from './wiring/start-erasures.ts'
import { ScheduledViews } from './wiring/scheduled-views.ts'
import { startStoreMonitor } from './wiring/start-store-monitor.ts'
import { discoverTables } from './topics/table-discovery.ts'
import { ownFiles } from './declarations/own-files.ts'
import { enforceUsers, enforcingCopy, literalsOf } from './wiring/enforce-files.ts'
import { startDeclarations } from './wiring/start-declarations.ts'
import { createMissing, declareTopics } from './topics/declared-topics.ts'
import { watchDisagreements } from './topics/inherited-settings.ts'
import { topicDeclarations } from './topics/topic-declarations.ts'
import type { TopicDeclaration } from './topics/topic-declarations.ts'
import { topicRules } from './topics/topic-defaults.ts'
import { unservedBy } from './api/common/unserved.ts'
import { listenersOf } from './config/listeners.ts'
import type { Address } from './config/setting.ts'
import { CurrentTables } from './current/current-tables.ts'
import { DerivedTopics } from './derive/derived-topics.ts'
import { DerivedErasures } from './derive/erasures.ts'
import { containedEnv } from './runtime/contained-env.ts'
import { Front } from './front/front.ts'
import { parcelSweeps } from './front/parcels/sweeper.ts'
import { FlushTroubles } from './metrics/flush-troubles.ts'
import { brokerSource } from './http/broker-source.ts'
import type { TableAccess } from './topics/table-access.ts'
import { catalogDialect, registryDialect } from './http/gate/dialects.ts'
import type { Service } from './http/gate/route.ts'
import { Catalog } from './http/catalog/catalog.ts'
import { CredentialVendor } from './http/credentials/credential-vendor.ts'
import { Loggers } from './logging/loggers.ts'
import { watchClusterGauges } from './metrics/cluster-gauges.ts'
import { engineObserver } from './metrics/engine-observer.ts'
import { watchGauges } from './metrics/gauges.ts'
import { checkAddresses } from './peers/address-check.ts'
import { sendOffer } from './peers/offer-move.ts'
import type { Schemas } from './http/registry/schemas.ts'
import type { Dispatcher } from './server/dispatch.ts'
import { openHttp } from './wiring/open-http.ts'
import { openLags } from './wiring/open-lags.ts'
import { FoundSilentError, NetworkHealedError, drainBeforeStop } from './wiring/open-member.ts'
import { openListener } from './wiring/open-listener.ts'
import type { OpenListener } from './wiring/open-listener.ts'
import { registrationOf, startCoordinators } from './wiring/open-services.ts'
import { startServer } from './wiring/open-server.ts'
import { SegmentRefusedError, openStorage } from './wiring/open-storage.ts'
import type { BrokerParts, Storage } from './wiring/open-storage.ts'
import { openStoreStack } from './wiring/open-store-stack.ts'
import { Scope } from '../storage/tasks/scope.ts'

export { engineOptions } from './wiring/engine-options.ts'
export type { BrokerParts } from './wiring/open-storage.ts'

/** The longest time for which declared topics keep a broker from being ready. */
const DECLARATIONS_WAIT_MS = 10_000
/** A halted broker shows signs of life for this long, so that others find the same fault before they take over on an unsafe store. */
const HALT_LINGER_MS = 15_000

/** A started broker. */
export interface RunningBroker {
  /** The listeners and the HTTP address, with the actual port in place of 0. */
  readonly addresses: { readonly endpoints: readonly BoundEndpoint[]; readonly http: Address | null }
  readonly nodeId: number
  readonly incarnation: number
  /** The services that its API handlers use. */
  readonly services: Broker
  readonly dispatcher: Dispatcher
  /** What its HTTP port serves. */
  readonly httpServices: readonly Service[]
  /** Resolves when the broker cannot go on: another one took over, the store refuses a segment, or a cut has healed. Never rejects. */
  readonly fatal: Promise<Error>
  /** Moves the broker's topics to others, answers requests in flight, writes the lane and flushes. Does not reject if the store fails. */
  stop(): Promise<void>
}

/** Starts a broker in four steps: the ports, the storage, the services on top of it, and the server that lets clients in. */
export async function startBroker(parts: BrokerParts): Promise<RunningBroker> {
  const { config, env, log, metrics, files = ownFiles(config) } = parts
  const publishing = config['catalog.url'] === '' ? null : await import('./publishing/start-publisher.ts')
  const backups = config['backup.target'] === '' ? null : await import('./backup/schedule.ts')
  backups?.assertTarget(config)
  const stack = openStoreStack(parts)
  const { store, lanes } = stack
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
  const unserved = (): string[] => (started.broker === undefined ? [] : unservedBy(started.broker).map(({ what }) => what))
  const source = brokerSource({ store, clock: env.clock, troubles, state, unserved, started })
  metrics.watch({ isReady: () => Number(source.notReady() === null), storeSilentSeconds: () => store.silentMs / 1000 })
  const admin = new Admin()
  const http = await openHttp({
    config,
    clock: env.clock,
    log,
    metrics,
    source,
    broker: () => started.broker ?? null,
    examine: () => admin.examine(),
    apis: [
      admin,
      { dialect: registryDialect, routes: () => (started.broker && started.schemas?.routes()) ?? null },
      { dialect: catalogDialect, routes: () => started.catalog?.routes() ?? null },
    ],
  })
  const listeners: OpenListener[] = []
  let storage: Storage
  let declarations: readonly TopicDeclaration[]
  try {
    files.users.open(log)
    await files.declarations.open(env.clock)
    // Validate the ACLs and topic rules now: an invalid one must abort the start before this broker takes over from another process.
    configuredAcls(config)
    topicRules(config)
    declarations = topicDeclarations(config)
    // Bind the ports before joining the cluster: a broker that already uses one of them must not lose its lane.
    for (const listener of listenersOf(config)) listeners.push(await openListener(listener, { config, clock: env.clock, loggers, metrics }))
    const bound = listeners.map(({ endpoint }) => endpoint)
    const registration = registrationOf(config, bound)
    storage = await openStorage(parts, stack, registration, engineObserver(env, loggers.of('storage'), metrics, troubles), reason => {
      const refusedBytes = started.engine?.refusedSegmentBytes ?? null
      if (refusedBytes !== null) {
        state.notReady = reason
        const advice = 'Raise the size limit of the store or its proxy, and restart the broker.'
        log.error({ reason, refusedBytes, advice }, 'the store refuses a segment as too large: the broker starts anew with smaller ones')
        return fatal.resolve(new SegmentRefusedError(refusedBytes, reason))
      }
      state.notReady = `fenced: ${reason}`
      const advice = 'If this was not planned, look for a pause of the machine, or for a second broker with this node.id.'
      log.error({ reason, advice }, 'fenced: another broker process took over the topics of this one; nothing is acknowledged any more')
      fatal.resolve(new Error(`fenced: ${reason}`))
    })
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
  const tables = { journal, store: storage.store, checkpoints: storage.checkpoints }
  const reader = new FreshTables({
    ...tables,
    engine,
    placeOf: storage.attached.placeOfAttached,
    flushesOnRead: config['table.flush.on.read'],
  })
  started.tables = { ...tables, attached: storage.attached.topics, reader }

  const endpoints = listeners.map(({ endpoint }) => endpoint)
  const users = await files.users.hash(engine.clusterId)
  const broker = startCoordinators({ ...parts, env: containedEnv(env, log) }, storage, reader, loggers, endpoints)
  enforceUsers(broker, files.users, users)
  const enforceCopy = enforcingCopy(broker, files.declarations)
  started.broker = broker
  const vendor = new CredentialVendor(broker)
  started.catalog = new Catalog({ broker, store: storage.store, reader, parquet: workers, vendor })
  const currentTables = new CurrentTables({
    config,
    env: broker.env,
    log: loggers.of('storage'),
    store: engine.store,
    reader,
    engine,
    journal,
  })
  const front = new Front(broker)
  const { server, dispatcher } = startServer(broker, front, admin, listeners, storage.identity, member)
  member.serves({
    idleMs: () => server.clientsIdleMs,
    sendAway: () => front.parting.begin(),
    rejoin: cuts => fatal.resolve(new NetworkHealedError(cuts)),
    earlierCuts: parts.earlierCuts ?? 0,
  })
  const derived = new DerivedTopics({ broker, dispatcher }, reader)
  watchClusterGauges(metrics, engine, journal)
  metrics.watch({ unserved: () => unserved().length })
  metrics.watch({
    flawedCurrentStates: () => currentTables.flawedCount,
    currentTableBytes: () => currentTables.storedBytes,
    currentTableLagSeconds: () => currentTables.lagMs / 1000,
  })
  const lags = openLags(broker)
  metrics.topics.follow(journal, broker.env.clock)
  watchGauges(metrics, engine, server, broker, () => storage.tableReads()?.cachedBytes ?? 0)

  const background = new Scope(env.clock)
  const stopping = background.signal
  lags.groupLags.keepSampling(background)
  const scheduledBackups = backups?.scheduledBackups(broker, storage.store, stopping) ?? null
  const checks = startStoreMonitor(parts, storage, ({ id: code, message: reason }) => {
    state.notReady = `halted: ${reason}`
    log.error({ code, reason }, 'halted: the store is not safe; nothing is acknowledged until the broker is restarted')
    // The HTTP port stays open, so that the doctor, the console and the metrics tell why.
    engine.halt()
    storage.schemas.refuseWrites()
    background.spawn(() => Promise.all([journal.close(), derived.close(), broker.links.close()]))
    background.schedule(HALT_LINGER_MS, () => {
      member.close()
      void server.stop(0)
    })
  })
  const views = new ScheduledViews(broker, admin, background)
  admin.started = {
    ...lags,
    storeMonitor: checks.monitor,
    broker,
    dispatcher,
    source,
    tables: started.tables,
    vendor,
    parquet: workers,
    history: new History(metrics.registry, env.clock, stopping),
    derivedProblems: () => derived.problems(),
    derivedNotes: () => derived.notes(),
    viewRefreshed: name => views.refreshed(name),
    declarationsDigest: () => files.declarations.current.digest,
    literals: () => literalsOf(broker, files),
    scheduledBackups,
    startedAt,
    stopping,
    background,
  }
  if (parts.refusal === undefined) {
    const { folders, placeOf } = storage.attached
    background.spawn(() => discoverTables({ folders, placeOf, topics: broker.topics, clock: env.clock, log }, stopping))
    const warn = (message: string, fields: object): void => log.warn(fields, message)
    engine.offers.send = (to, offer) => sendOffer(broker.peers, to, offer)
    checkAddresses({ journal, peers: broker.peers, clock: env.clock, incarnation: engine.incarnation, warn, signal: stopping })
    watchDisagreements(journal, log, stopping)
    engine.duties.add(parcelSweeps(broker), background)
    startErasures(broker, new DerivedErasures(admin.started), views, lanes, background)
    engine.duties.add(broker.deletedTopics.purges, background)
    currentTables.start()
    derived.start()
    views.start()
    broker.links.start()
    publishing?.startPublisher(broker, reader, stopping)
    if (scheduledBackups !== null) engine.duties.add(scheduledBackups, background)
    if (declarations.length > 0) await within(env.clock, DECLARATIONS_WAIT_MS, declareTopics(declarations, broker, background))
    const { topics } = files.declarations.current.declarations
    if (topics.length > 0) await within(env.clock, DECLARATIONS_WAIT_MS, createMissing(topics, broker, background))
  }
  await member.listens()
  startDeclarations(broker, files, enforceCopy, admin, background)
  if (state.notReady === 'recovering')
    state.notReady = parts.refusal === undefined ? null : `only reads are served: ${parts.refusal.message}`
  // If there are topics, tables will be written and read soon.
  if (journal.state.topics.size > 0) workers.warm()
  else if (savesWrites(parts.config)) {
    // A standby has no job that would start a thread before a take-over needs it for the offsets of groups.
    const unwatch = journal.watch(() => {
      if (journal.state.topics.size === 0) return
      unwatch()
      workers.warm()
    })
  }
  return {
    addresses: { endpoints, http: http?.address ?? null },
    nodeId: broker.node.id,
    incarnation: engine.incarnation,
    services: broker,
    dispatcher,
    httpServices: http?.services ?? [],
    fatal: fatal.promise.then(async error =>
      !(error instanceof SegmentRefusedError || error instanceof NetworkHealedError) && (await member.wasFoundSilent())
        ? new FoundSilentError()
        : error,
    ),
    async stop() {
      state.notReady = 'stopping'
      background.cancel()
      const startedMs = env.clock.monotonic()
      const leftMs = (): number => Math.max(1000, config['shutdown.timeout.ms'] - (env.clock.monotonic() - startedMs) - 1000)
      const lastCheck = checks.close(leftMs() / 4)
      await within(env.clock, leftMs() / 8, derived.close())
      front.parting.begin()
      if (!checks.monitor.hasHalted) await drainBeforeStop(member, env.clock, config)
      broker.coordinators.stop()
      await within(env.clock, leftMs() / 4, engine.flushShards())
      await front.parting.finish(leftMs() / 2, () => server.closeListeners())
      await server.stop(leftMs() / 2)
      broker.peers.close()
      await within(env.clock, leftMs() / 4, broker.links.close())
      await Promise.all([lastCheck, engine.close(leftMs()), within(env.clock, leftMs(), background.close())])
      member.close()
      await Promise.allSettled([currentTables.close(), storage.close(), http?.close(), started.catalog?.close()])
      reader.close()
      await lanes.close()
    },
  }
}
