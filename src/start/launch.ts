/**
 * The life of a broker, for `bayou serve` and for `start` of the package: opens and probes the store, starts the broker, starts it again
 * after a fence or a refused segment and when a store that refused writes accepts them, and stops it.
 * Signals, exit codes and the tuning of the process are left to the caller.
 */
import { once } from 'node:events'
import type { ObjectStore, StoreError } from '../../storage/objects/object-store.ts'
import { openStoreAtStart } from '../../storage/objects/open-store.ts'
import { probeStore } from '../../storage/objects/probe.ts'
import { isRefusal } from '../../storage/objects/watched-store.ts'
import { journalPrefix } from '../../storage/paths.ts'
import { SupersededError } from '../../storage/recovery/recovery.ts'
import { withTimeout } from '../../storage/tasks/timeout.ts'
import { startBroker } from '../broker.ts'
import type { BrokerParts, RunningBroker } from '../broker.ts'
import { withContainerDefaults, withQueryDefault, withThreadDefault } from '../config/container-memory.ts'
import type { LoadedConfig } from '../config/load.ts'
import { formatAddress } from '../config/setting.ts'
import type { Config, SettingName } from '../config/settings.ts'
import { storeOptions } from '../config/store-settings.ts'
import { slowLaneWarnings } from '../cost/budget.ts'
import { costCeiling } from '../cost/ceiling.ts'
import { withStoreDefaults } from '../cost/providers.ts'
import type { Providers } from '../cost/providers.ts'
import { ownFiles } from '../declarations/own-files.ts'
import type { OwnFiles } from '../declarations/own-files.ts'
import { withDeadPorts } from '../doctor/addresses.ts'
import type { Logger } from '../logging/logging.ts'
import { Metrics } from '../metrics/metrics.ts'
import { brokerLimit, brokerRoom } from '../runtime/container-use.ts'
import { realEnv } from '../runtime/real-env.ts'
import { FoundSilentError, NetworkHealedError } from '../wiring/open-member.ts'
import { SegmentRefusedError } from '../wiring/open-storage.ts'
import { httpUrl } from './reachable.ts'
import { NodeIdCheck, Pauses, openWaitingPort } from './rejoin.ts'
import { StartError, explain } from './start-error.ts'

/** How often a write is tried while the store refuses writes, and how many bytes must fit on a disk that was full. */
const WRITE_TRY_MS = 3000
const ROOM_BYTES = 8 * 1024 * 1024

/** What differs between a process of its own and a broker inside another program. */
export interface Host extends Pick<BrokerParts, 'openWorkers'> {
  readonly log: Logger
  /** Whether the metrics include those of the process. Their observers cannot be removed again. */
  readonly hasProcessMetrics: boolean
  /** Returns the name under which the user sets a setting, for messages. */
  readonly nameOf: (setting: SettingName) => string
  /** Called when the store has passed its probe, before the broker joins its cluster. */
  readonly beforeJoin?: () => void
  /** Called after each start, before it is logged. */
  readonly onStarted?: (isWritable: boolean) => void
}

export interface Ending {
  /** Null if the broker was asked to stop. A StartError if it could not start again. Otherwise another process took its node id. */
  readonly error: Error | null
  /** False if `shutdown.timeout.ms` passed before everything was written. */
  readonly isInTime: boolean
}

interface Settings extends LoadedConfig {
  readonly providers: Providers
  readonly files: OwnFiles
  readonly hasServed?: boolean
  /** The size of the smallest segment that the store has refused, in an earlier incarnation of this broker. */
  readonly refusedSegmentBytes?: number
  /** The `cuts` of the last NetworkHealedError of this process. */
  readonly earlierCuts?: number
}

interface Started {
  readonly broker: RunningBroker
  readonly store: ObjectStore
  /** Why the broker only serves reads; null if it does everything. */
  readonly refusal: StoreError | null
}

/** Resolves when clients can connect. Logs a failure, and rejects with StartError. */
export async function launch(read: LoadedConfig, host: Host): Promise<LaunchedBroker> {
  const room = brokerRoom()
  const given = withThreadDefault(withQueryDefault(withContainerDefaults(read, brokerLimit()), room), room)
  for (const { settings, message } of given.warnings) host.log.warn({ settings }, message)
  const { loaded: withDefaults, providers } = await withStoreDefaults(given, realEnv.variables)
  const loaded = { ...withDefaults, providers, files: ownFiles(withDefaults.config) }
  const ceiling = costCeiling(loaded, providers)
  if (ceiling !== null) host.log.info(ceiling.fields, ceiling.message)
  for (const { settings, message } of slowLaneWarnings(loaded.config, providers)) host.log.warn({ settings }, message)
  const started = await openOrRejoin(loaded, host).catch((error: unknown) => Promise.reject(failed(error, loaded.config, host)))
  void warnOfDeadPorts(started.broker, host)
  return new LaunchedBroker(started, loaded, host)
}

async function warnOfDeadPorts({ addresses }: RunningBroker, { log, nameOf }: Host): Promise<void> {
  for (const { address, advertised } of await withDeadPorts(addresses.endpoints)) {
    const remedy = `put the port ${address.port} into ${nameOf('advertise')} or advertised.listeners`
    log.warn(`clients are sent to ${formatAddress(advertised)}, where nothing listens: unless a proxy or a tunnel will, ${remedy}`)
  }
}

export class LaunchedBroker {
  /** The addresses stay the same when the broker starts again. */
  readonly addresses: RunningBroker['addresses']
  /** Resolves when the broker has stopped, for whatever reason. */
  readonly ended: Promise<Ending>
  readonly #host: Host
  readonly #stopping = new AbortController()
  readonly #pauses = new Pauses()
  readonly #stopMs: number
  #stopSignal: string | undefined
  #settings: Settings
  #roomBytes = ROOM_BYTES
  /** Null while the broker starts again. */
  #started: Started | null

  constructor(started: Started, loaded: Settings, host: Host) {
    this.addresses = started.broker.addresses
    this.#host = host
    this.#stopMs = loaded.config['shutdown.timeout.ms']
    this.#started = started
    this.#settings = { ...loaded, hasServed: true, config: withPortsOf(started.broker, loaded.config) }
    this.ended = this.#run()
  }

  get isStarting(): boolean {
    return this.#started === null
  }

  /** Can be called any number of times. `signal` is for the log. */
  async stop(signal?: string): Promise<Ending> {
    this.#stopSignal ??= signal
    this.#stopping.abort()
    if (!this.isStarting) return await this.ended
    // A start waits for as long as the store is unavailable, so the wait for it needs a time limit.
    return (await withTimeout(realEnv.clock, this.#stopMs, this.ended)) ?? { error: null, isInTime: false }
  }

  /** A function that waits keeps its variables. This one lasts as long as the process, so it must have none that lead to a broker. */
  async #run(): Promise<Ending> {
    for (;;) {
      const ending = await this.#runIncarnation()
      if (ending !== null) return ending
    }
  }

  /** Serves until the broker stops. Resolves to null if it has then started again. */
  async #runIncarnation(): Promise<Ending | null> {
    const { log } = this.#host
    const { signal } = this.#stopping
    const started = this.#started!
    const end = await this.#serve(started)
    const done = started.broker.stop().then(() => true)
    const isInTime = (await withTimeout(realEnv.clock, this.#stopMs, done)) ?? false
    await started.store.close().catch((error: unknown) => log.warn({ err: error }, 'closing the store failed'))
    const mayGoOn = end === 'writable' || endsOnlyIncarnation(end)
    if (!mayGoOn || signal.aborted) {
      if (isInTime) log.info('stopped')
      else log.error({ setting: 'shutdown.timeout.ms' }, 'not everything was written in time; the next start recovers it')
      return { error: mayGoOn ? null : end, isInTime }
    }
    if (end === 'writable') this.#roomBytes *= 2
    if (end instanceof NetworkHealedError) this.#settings = { ...this.#settings, earlierCuts: end.cuts }
    if (end instanceof SegmentRefusedError)
      this.#settings = { ...this.#settings, refusedSegmentBytes: Math.min(end.bytes, this.#settings.refusedSegmentBytes ?? Infinity) }
    this.#started = null
    try {
      this.#started = await (end === 'writable'
        ? openOrRejoin(this.#settings, this.#host)
        : rejoin(this.#settings, this.#host, { reason: end, pauses: this.#pauses, check: new NodeIdCheck(started.broker), signal }))
    } catch (error) {
      return { error: failed(error, this.#settings.config, this.#host), isInTime }
    }
    return this.#started === null ? { error: null, isInTime: true } : null
  }

  /** Resolves when the broker must stop: on request, when another broker took over, or when the store accepts writes again. */
  async #serve(started: Started): Promise<Error | 'writable' | null> {
    const { broker, store, refusal } = started
    const { log, onStarted } = this.#host
    onStarted?.(refusal === null)
    const fields = fieldsOf(started, this.#settings.config)
    if (refusal === null) log.info(fields, 'ready')
    else
      log.error(
        { ...fields, reason: refusal.message, advice: 'Free space in the store, or permit writes.' },
        'the store takes no writes: only reads are served until it does',
      )
    const over = new AbortController()
    const writable = refusal === null ? [] : [untilWritable(store, refusal, this.#roomBytes, over.signal)]
    // A promise that outlives this incarnation would keep the result of the race, and through an error's stack the whole broker.
    const { signal } = this.#stopping
    const stopped = signal.aborted ? Promise.resolve() : once(signal, 'abort', { signal: over.signal })
    const end = await Promise.race([stopped, broker.fatal, ...writable])
    over.abort()
    if (end instanceof Error) {
      if (!endsOnlyIncarnation(end)) log.fatal({ reason: end.message }, 'cannot go on: stopping')
      return end
    }
    if (end === true) {
      log.info('the store takes writes again: starting anew')
      return 'writable'
    }
    log.info({ signal: this.#stopSignal }, 'stopping')
    return null
  }
}

function endsOnlyIncarnation(end: unknown): end is Absence['reason'] {
  return end instanceof FoundSilentError || end instanceof NetworkHealedError || end instanceof SegmentRefusedError
}

/** Starts the broker, and joins again if it is fenced during that start. */
async function openOrRejoin(settings: Settings, host: Host): Promise<Started> {
  try {
    return await open(settings, host)
  } catch (error) {
    if (!(error instanceof FoundSilentError)) throw error
    return (await rejoin(settings, host, { reason: error, pauses: new Pauses(), check: null, signal: new AbortController().signal }))!
  }
}

interface Absence {
  readonly reason: FoundSilentError | NetworkHealedError | SegmentRefusedError
  readonly pauses: Pauses
  /** Null for a broker that was fenced during its first start. */
  readonly check: NodeIdCheck | null
  readonly signal: AbortSignal
}

/** Tries until the broker has started as a new incarnation. Null if the signal aborts first. Rejects with SupersededError only. */
async function rejoin(settings: Settings, host: Host, { reason, pauses, check, signal }: Absence): Promise<Started | null> {
  const { config } = settings
  const { log, hasProcessMetrics, nameOf } = host
  let pauseMs = pauses.next()
  if (reason instanceof FoundSilentError)
    log.warn({ reason: reason.message, pauseMs }, 'this broker was fenced, and joins the cluster again')
  for (let why = reason.message; ;) {
    const port = await openWaitingPort(config, log, new Metrics({ process: hasProcessMetrics }), why)
    let closed: Promise<void> | undefined
    const closePort = async (): Promise<void> => await (closed ??= port?.close())
    try {
      await realEnv.clock.sleep(pauseMs, signal)
      signal.throwIfAborted()
      return await open(settings, host, async store => {
        await check?.assertFree(store, signal)
        signal.throwIfAborted()
        await closePort()
      })
    } catch (error) {
      if (signal.aborted) return null
      if (error instanceof SupersededError) throw error
      const known = explain(error, config, nameOf)
      why = known ?? String(error)
      pauseMs = pauses.next()
      log.error({ ...(known === null ? { err: error } : { reason: known }), pauseMs }, 'joining the cluster failed, and is tried again')
    } finally {
      await closePort()
    }
  }
}

/**
 * Opens the store and starts a broker on it, which only serves reads if the store refuses writes. `beforeStart` is called before any
 * port is opened.
 */
async function open(settings: Settings, host: Host, beforeStart?: (store: ObjectStore) => Promise<void>): Promise<Started> {
  const { config, origins, providers, files, hasServed = false, refusedSegmentBytes = Infinity, earlierCuts = 0 } = settings
  const { log, hasProcessMetrics, beforeJoin, openWorkers } = host
  const onWait = (err: unknown): void => log.warn({ err }, 'the start waits for credentials for the store')
  const store = await openStoreAtStart(config.store, realEnv, storeOptions(config), onWait)
  const start = (how: Pick<BrokerParts, 'probe' | 'refusal'>): Promise<RunningBroker> =>
    startBroker({
      config,
      origins,
      providers,
      files,
      hasServed,
      refusedSegmentBytes,
      earlierCuts,
      openWorkers,
      env: realEnv,
      log,
      store,
      ...how,
      metrics: new Metrics({ process: hasProcessMetrics }),
    })
  const probe = (): Promise<void> => probeStore(store, realEnv).then(beforeJoin)
  try {
    await beforeStart?.(store)
    try {
      return { broker: await start({ probe }), store, refusal: null }
    } catch (error) {
      if (!isRefusal(error) || !(await hasJournal(store))) throw error
      return { broker: await start({ refusal: error }), store, refusal: error }
    }
  } catch (error) {
    await store.close().catch(() => {})
    throw error
  }
}

/** Logs why a start has failed for good. */
function failed(error: unknown, config: Config, { log, nameOf }: Host): StartError {
  const known = explain(error, config, nameOf)
  if (known === null) log.fatal({ err: error }, 'the start failed')
  else log.fatal(known)
  return new StartError(known ?? `the start failed: ${String(error)}`, { cause: error })
}

/** Whether the store has a journal, so that there is data to serve. False if the store does not permit reads either. */
async function hasJournal(store: ObjectStore): Promise<boolean> {
  return (await store.list(journalPrefix, { limit: 1 }).catch(() => [])).length > 0
}

/** Tries writes until one succeeds. On a full disk, the object has the size that a start may need. */
async function untilWritable(store: ObjectStore, { kind }: StoreError, roomBytes: number, signal: AbortSignal): Promise<true> {
  const key = `probe/${realEnv.uuid()}`
  const body = new Uint8Array(kind === 'full' ? roomBytes : 1)
  for (;;) {
    await realEnv.clock.sleep(WRITE_TRY_MS, signal)
    if (signal.aborted) return new Promise(() => undefined)
    try {
      await store.put(key, [body])
      return true
    } catch {
      // The reason was logged when the broker started.
    } finally {
      await store.delete([key]).catch(() => undefined)
    }
  }
}

/** The next start keeps the ports, because clients know them. */
function withPortsOf({ addresses: { endpoints, http } }: RunningBroker, config: Config): Config {
  if (config.listeners === '') return { ...config, http, listen: endpoints[0]!.address }
  return { ...config, http, listeners: endpoints.map(({ name, address }) => `${name}://${formatAddress(address)}`).join(',') }
}

function fieldsOf({ broker: { addresses, nodeId, incarnation }, store }: Started, config: Config): object {
  return {
    kafka: formatAddress(addresses.endpoints[0]!.address),
    advertised: formatAddress(addresses.endpoints[0]!.advertised),
    ...(addresses.endpoints.length === 1 && addresses.endpoints[0]!.protocol === 'PLAINTEXT'
      ? {}
      : { listeners: addresses.endpoints.map(({ name, protocol, address }) => `${name}://${formatAddress(address)} (${protocol})`) }),
    http: addresses.http === null ? 'off' : formatAddress(addresses.http),
    ...(addresses.http !== null && config['http.api'] !== 'off' && { console: httpUrl(addresses.http, config) }),
    store: store.description,
    ...(config['lane.store'] !== '' && { laneStore: config['lane.store'] }),
    nodeId,
    incarnation,
  }
}
