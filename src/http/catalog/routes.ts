/**
 * The routes of the Iceberg catalog. The namespace `topics` has a table with the records of each topic, `current` has the
 * current-state tables, and `views` the tables of views. Listing a table needs DESCRIBE on its topic or view, and loading it or its
 * credentials READ.
 *
 * Source: Iceberg's `rest-catalog-open-api.yaml`.
 */
import { acceptAdvice, storedFlawsOf } from '../../../storage/current/flaws.ts'
import { currentTableOf } from '../../../storage/current/location.ts'
import { DeltaError } from '../../../storage/delta/errors.ts'
import type { FreshTable, FreshTables } from '../../../storage/engine/fresh-tables.ts'
import { datedBack } from '../../../storage/iceberg/dated-back.ts'
import { NotIcebergError } from '../../../storage/iceberg/errors.ts'
import { hashOf } from '../../../storage/iceberg/file-groups.ts'
import { IcebergTables } from '../../../storage/iceberg/iceberg-tables.ts'
import type { LoadedMetadata } from '../../../storage/iceberg/iceberg-tables.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import { obstacleInRecord } from '../../../storage/journal/obstacles.ts'
import { liveViews } from '../../../storage/journal/views.ts'
import type { ViewRecord } from '../../../storage/journal/views.ts'
import { StoreError } from '../../../storage/objects/object-store.ts'
import type { ObjectStore } from '../../../storage/objects/object-store.ts'
import type { ParquetCodec } from '../../../storage/parquet/parquet-codec.ts'
import { viewLocation } from '../../../storage/paths.ts'
import { withTimeout } from '../../../storage/tasks/timeout.ts'
import { TimeSlice } from '../../../storage/tasks/time-slices.ts'
import type { Broker } from '../../api/common/services.ts'
import { RateLimiter } from '../../logging/logging.ts'
import { FairSlots } from '../../quotas/fair-slots.ts'
import { storedResultOf } from '../../views/outcome.ts'
import { onView, visibleView } from '../../views/rights.ts'
import { ApiError } from '../../contract/api-error.ts'
import { hidingSources, tableLacksOf } from '../../derive/lacks.ts'
import type { CredentialVendor } from '../credentials/credential-vendor.ts'
import { onTopic } from '../../callers/caller.ts'
import type { Call, Reply, Route, Routes, Rule } from '../gate/route.ts'
import { asksForCredentials, storageCredentialOf } from './storage-credentials.ts'
import type { StorageCredential } from './storage-credentials.ts'
import { storeUrlOf } from './store-url.ts'

export interface CatalogParts {
  readonly broker: Broker
  readonly store: ObjectStore
  readonly reader: FreshTables
  readonly parquet: Pick<ParquetCodec, 'countRows'>
  readonly vendor: CredentialVendor
}

export interface CatalogObserver {
  readonly answered: (route: string, status: number) => void
  readonly published: () => void
}

const NAMESPACES = ['topics', 'current', 'views'] as const
type Namespace = (typeof NAMESPACES)[number]

/** Separates the levels of a namespace. */
const SEPARATOR = '\x1f'
/** A stopping broker waits at most this long for a clean-up of old metadata. */
const CLOSE_MS = 1000
/**
 * Limits on concurrent table loads: in total, and per holder (a user or an address). Each may flush a topic and convert its table's
 * metadata.
 */
const LOADS_MAX = 32
const LOADS_OF_HOLDER_MAX = 16
const exists: Reply = { status: 204, body: '' }

/** The catalog shows only where records are. Credentials for their files count as the records themselves. */
const ofNamespaces: Rule = { admits: 'users', exposes: 'schemas', acl: 'none' }
const ofTables: Rule = { ...ofNamespaces, acl: 'each' }

export class CatalogRoutes implements Routes {
  readonly all: readonly Route[] = [
    { key: 'GET /config', rule: ofNamespaces, answer: () => ok({ defaults: {}, overrides: {}, endpoints: this.#endpoints() }) },
    { key: 'GET /namespaces', rule: ofNamespaces, answer: listNamespaces },
    {
      key: 'GET /namespaces/{namespace}',
      rule: ofNamespaces,
      answer: call => ok({ namespace: assertNamespace(namespaceOf(call)), properties: {} }),
    },
    { key: 'HEAD /namespaces/{namespace}', rule: ofNamespaces, answer: call => assertNamespace(namespaceOf(call)) && exists },
    { key: 'GET /namespaces/{namespace}/tables', rule: ofTables, answer: call => this.#list(call) },
    {
      key: 'GET /namespaces/{namespace}/tables/{table}',
      rule: { ...ofTables, auditedAs: 'Iceberg loadTable', slots: new FairSlots(LOADS_MAX, LOADS_OF_HOLDER_MAX) },
      answer: call => this.#load(call),
    },
    { key: 'HEAD /namespaces/{namespace}/tables/{table}', rule: ofTables, answer: call => this.#find(call).then(() => exists) },
    {
      key: 'GET /namespaces/{namespace}/tables/{table}/credentials',
      rule: { ...ofTables, exposes: 'records', auditedAs: 'Iceberg loadCredentials' },
      answer: call => this.#loadCredentials(call),
    },
  ]
  readonly #broker: Broker
  readonly #observer: CatalogObserver
  readonly #reader: FreshTables
  readonly #vendor: CredentialVendor
  readonly #tables: IcebergTables
  readonly #logLimiter: RateLimiter

  constructor({ broker, store, reader, parquet, vendor }: CatalogParts, observer: CatalogObserver) {
    const { env, config, storeLocation } = broker
    this.#broker = broker
    this.#observer = observer
    this.#logLimiter = new RateLimiter(env.clock)
    this.#reader = reader
    this.#vendor = vendor
    this.#tables = new IcebergTables({
      store,
      env,
      parquet,
      checkpoints: reader.checkpoints,
      storeUrl: storeUrlOf(storeLocation, env.variables),
      retentionMs: config['table.deleted.file.retention.ms'],
      published: observer.published,
      historyEnded: (location, reason) =>
        broker.log.warn({ location, reason }, 'the Iceberg history of a table begins anew; incremental readers must start again'),
      cleanUpFailed: (location, err) => broker.log.warn({ location, err }, 'old Iceberg metadata could not be deleted'),
    })
  }

  unmatched(method: string): ApiError {
    if (method === 'GET' || method === 'HEAD')
      return new ApiError(404, 'NO_SUCH_ROUTE', 'the catalog has no such route; /iceberg/v1/config lists its endpoints')
    return new ApiError(403, 'READ_ONLY', 'the catalog is read-only: produce to the topic, or write to its Delta table')
  }

  refusalOf(error: unknown, path: string): ApiError {
    if (!(error instanceof StoreError || error instanceof DeltaError)) throw error
    const admitted = this.#logLimiter.admit(error.kind)
    if (admitted !== null) this.#broker.log.warn({ err: error, path, ...admitted }, 'the Iceberg catalog could not answer')
    return new ApiError(503, 'TABLE_NOT_READABLE', error.message)
  }

  count(key: string, status: number): void {
    this.#observer.answered(key, status)
  }

  async close(): Promise<void> {
    await withTimeout(this.#broker.env.clock, CLOSE_MS, this.#tables.close())
  }

  #endpoints(): string[] {
    return this.all
      .map(({ key }) => key)
      .filter(route => route.includes('/namespaces') && (this.#vendor.isEnabled || !route.endsWith('/credentials')))
      .map(route => route.replace(' ', ' /v1/{prefix}'))
  }

  async #list(call: Call): Promise<Reply> {
    const { journal, env } = this.#broker
    const namespace = assertNamespace(namespaceOf(call))
    await journal.poll()
    if (namespace[0] === 'views') {
      const kept = liveViews(journal.state).filter(
        ({ name, everyMs }) => everyMs !== undefined && call.caller.may(onView('DESCRIBE', name)),
      )
      return ok({
        identifiers: kept
          .map(({ name }) => name)
          .sort()
          .map(name => ({ namespace, name })),
      })
    }
    const timeSlice = new TimeSlice(env.clock)
    const names: string[] = []
    for (const topic of Array.from(journal.state.topics.values())) {
      const hasTable = obstacleInRecord('showAsIceberg', topic) === null && (namespace[0] !== 'current' || currentTableOf(topic) !== null)
      if (hasTable && call.caller.may(onTopic('DESCRIBE', topic.name))) names.push(topic.name)
      if (timeSlice.isOver) await timeSlice.next()
    }
    return ok({ identifiers: names.sort().map(name => ({ namespace, name })) })
  }

  async #find(call: Call): Promise<TopicRecord | ViewRecord> {
    const [first, ...rest] = namespaceOf(call)
    if (first !== 'views') return await topicOf(call)
    const { journal } = this.#broker
    const name = [...rest, call.parameters['table']].join('.')
    await journal.poll()
    const view = visibleView(journal.state, name, call.caller)
    if (view?.everyMs === undefined) throw new ApiError(404, 'NoSuchTableException', `there is no table views.${name}`)
    return view
  }

  async #metadataOfView(view: ViewRecord, { signal, caller }: Call): Promise<LoadedMetadata & { folder: string }> {
    const stored = await storedResultOf(view, caller, { broker: this.#broker, reader: this.#reader })
    if (stored === null) throw new ApiError(503, 'TABLE_NOT_READABLE', `the view ${view.name} has not been refreshed yet`)
    if (stored.problem !== null) throw new NotIcebergError(stored.problem)
    const { location, metadata } = stored.state
    const loaded = await this.#tables.load({ topicId: hashOf(metadata.id), ...this.#reader.openRebuilt(location) }, signal)
    return { ...loaded, folder: location }
  }

  async #metadataOf(topic: TopicRecord, namespace: Namespace, { signal, caller }: Call): Promise<LoadedMetadata & { folder: string }> {
    const maintained = namespace === 'current' ? this.#openCurrent(topic) : null
    const obstacle = obstacleInRecord('showAsIceberg', topic)
    if (obstacle !== null) throw new NotIcebergError(obstacle.reason)
    const lacks = tableLacksOf(topic, this.#broker, maintained !== null)
    if (lacks.length > 0) throw new NotIcebergError(hidingSources([topic], { caller, parts: { broker: this.#broker } })(lacks.join(' ')))
    if (maintained === null) {
      const source = { topicId: topic.id, ...(await this.#reader.open(topic, { flush: true, signal })) }
      return { ...(await this.#tables.load(source, signal)), folder: source.location }
    }
    await this.#reader.awaitUpsert(topic, signal)
    const state = await maintained.readIfExists()
    if (state === null)
      throw new ApiError(503, 'TABLE_NOT_READABLE', `the current-state table of ${topic.name} is made with its first records`)
    const flaws = storedFlawsOf(state)
    if (flaws.length > 0) throw new NotIcebergError(`it differs from its source: ${flaws.join('. Also, ')}. ${acceptAdvice(topic.name)}`)
    const loaded = await this.#tables.load({ topicId: hashOf(topic.id, 'current table'), ...maintained }, signal)
    return { ...loaded, folder: maintained.location }
  }

  #openCurrent(topic: TopicRecord): FreshTable {
    const table = this.#reader.openCurrent(topic)
    if (table !== null) return table
    const reason =
      obstacleInRecord('showCurrentState', topic)?.reason ?? 'it has no current-state table; set bayou.current.table=true on the topic'
    throw new ApiError(400, 'TABLE_NOT_READABLE', `current.${topic.name} cannot be served: ${reason}`)
  }

  async #credentialOf(found: TopicRecord | ViewRecord, folder: string, call: Call): Promise<StorageCredential> {
    const vending = isView(found)
      ? this.#vendor.vendFolder(onView('READ', found.name), folder, call)
      : this.#vendor.vend(found, folder, call)
    return storageCredentialOf(await vending, namespaceOf(call)[0]!, found.name)
  }

  /** Running queries renew their credentials here, so nothing is flushed. */
  async #loadCredentials(call: Call): Promise<Reply> {
    const found = await this.#find(call)
    const folderOf = (topic: TopicRecord): string =>
      namespaceOf(call)[0] === 'current' ? this.#openCurrent(topic).location : this.#reader.locationOf(topic)
    return ok({
      'storage-credentials': [await this.#credentialOf(found, isView(found) ? viewLocation(found.name) : folderOf(found), call)],
    })
  }

  async #load(call: Call): Promise<Reply> {
    const { caller } = call
    const found = await this.#find(call)
    const { name } = found
    const namespace = namespaceOf(call)[0] as Namespace
    const need = (isView(found) ? onView : onTopic)('READ', name)
    if (!caller.isGranted(need))
      throw new ApiError(403, 'TOPIC_AUTHORIZATION_FAILED', `loading the table needs READ on the topic ${need.name}`)
    try {
      if (this.#broker.storeLocation === 'memory') throw new NotIcebergError('other programs cannot read the store memory:')
      const { url, metadata, folder } = await (isView(found) ? this.#metadataOfView(found, call) : this.#metadataOf(found, namespace, call))
      // PyIceberg and DuckDB always ask. A caller who may not have credentials still gets the table, and can read it with its own.
      const isVended = this.#vendor.isEnabled && asksForCredentials(call.headers) && caller.isAllowed('records')
      const credential = isVended ? await this.#credentialOf(found, folder, call) : null
      const isDuckDb = /^duckdb\//i.test(String(call.headers['user-agent']))
      return ok({
        'metadata-location': url,
        metadata: isDuckDb ? datedBack(metadata, this.#broker.env.clock.now()) : metadata,
        // Older clients read only `config`.
        config: credential?.config ?? {},
        ...(credential !== null && { 'storage-credentials': [credential] }),
      })
    } catch (error) {
      const isLasting = error instanceof NotIcebergError || (error instanceof DeltaError && error.kind === 'unsupported')
      throw isLasting
        ? new ApiError(400, 'TABLE_NOT_READABLE', `the table of ${name} cannot be served as Iceberg: ${error.message}`)
        : error
    }
  }
}

function listNamespaces({ query }: Call): Reply {
  const parent = query.get('parent') ?? ''
  if (parent !== '') assertNamespace(parent.split(SEPARATOR))
  return ok({ namespaces: parent === '' ? NAMESPACES.map(name => [name]) : [] })
}

/**
 * Finds the topic of a table. Some clients split a name at its dots, so the parts are joined again. Trino has only lower-case names, so a
 * lower-case name also matches a topic in another case.
 */
async function topicOf(call: Call): Promise<TopicRecord> {
  const [first, ...rest] = namespaceOf(call)
  const name = [...rest, call.parameters['table']].join('.')
  const [topic, other] = (await call.caller.findTopic(name)).filter(found => found.name === name || name === name.toLowerCase())
  if (!isNamespace(first) || topic === undefined || other !== undefined)
    throw new ApiError(404, 'NoSuchTableException', `there is no table ${first}.${name}`)
  return topic
}

function isView(found: TopicRecord | ViewRecord): found is ViewRecord {
  return 'sql' in found
}

function namespaceOf({ parameters: { namespace = '' } }: Call): readonly string[] {
  return namespace.split(SEPARATOR)
}

function ok(body: object): Reply {
  return { status: 200, body }
}

function isNamespace(name: string | undefined): boolean {
  return NAMESPACES.some(known => known === name)
}

function assertNamespace(namespace: readonly string[]): readonly string[] {
  if (namespace.length === 1 && isNamespace(namespace[0])) return namespace
  throw new ApiError(
    404,
    'NoSuchNamespaceException',
    `there is no namespace ${namespace.join('.')}; the tables are in ${NAMESPACES.join(', ')}`,
  )
}
