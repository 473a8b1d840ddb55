/** The services of the broker that the API handlers use. */
import type { Env } from '../../../storage/env.ts'
import type { Packing } from '../../../storage/cluster/packing.ts'
import type { StorageEngine } from '../../../storage/engine/engine.ts'
import type { TopicRecord } from '../../../storage/journal/entries.ts'
import type { Journal } from '../../../storage/journal/journal.ts'
import type { SchemaRegistry } from '../../../storage/schemas/registry.ts'
import type { SchemaLookup } from '../../../storage/schemas/schema-lookup.ts'
import type { Slots } from '../../../storage/tasks/slots.ts'
import type { TurnAllowance } from '../../../storage/tasks/time-slices.ts'
import type { AclStore } from '../../metadata/acl-store.ts'
import type { ClientTelemetry } from '../../telemetry/client-telemetry.ts'
import type { Leaders } from '../../cluster/leaders.ts'
import type { ProducerIds } from '../../metadata/producer-ids.ts'
import type { QuotaStore } from '../../metadata/quota-store.ts'
import type { ResourceConfigs } from '../../resource-configs/resource-configs.ts'
import type { DeletedTopics } from '../../topics/deleted-topics.ts'
import type { EmptyBounds } from '../../topics/loss-guard.ts'
import type { Topics } from '../../topics/topics.ts'
import type { Users } from '../../metadata/users.ts'
import type { Zones } from '../../cluster/zones.ts'
import type { Address } from '../../config/setting.ts'
import type { WaitingClients } from '../../cost/waiting-clients.ts'
import type { WaitingConsumers } from '../../cost/waiting-consumers.ts'
import type { Config, SettingName } from '../../config/settings.ts'
import type { FetchSessions } from '../../fetch/fetch-sessions.ts'
import type { BatchConverter } from '../../fetch/batch-converter.ts'
import type { GroupCoordinator } from '../../groups/coordinator.ts'
import type { Links } from '../../link/links.ts'
import type { LinkedRegistries } from '../../link/schemas/linked-registry.ts'
import type { Loggers } from '../../logging/loggers.ts'
import type { Logger } from '../../logging/logging.ts'
import type { Metrics } from '../../metrics/metrics.ts'
import type { Announcer } from '../../peers/announcer.ts'
import type { Peers } from '../../peers/peers.ts'
import type { ClientQuotas } from '../../quotas/client-quotas.ts'
import type { AuditLog } from '../../security/audit-log.ts'
import type { Authorizer } from '../../security/authorizer.ts'
import type { RegisteredHandler } from '../../server/dispatch.ts'
import type { Endpoint, Handler } from '../../server/handler.ts'
import type { ShareCoordinator } from '../../share/coordinator.ts'
import type { ShareLeader } from '../../share/leader.ts'
import type { TransactionCoordinator } from '../../transactions/coordinator.ts'

/** A handler of src/api/. It receives the services of the broker with each request. */
export type ApiHandler<Request, Response> = Handler<Request, Response, Broker>

/** A listener that is open. */
export interface BoundEndpoint extends Endpoint {
  /** The address that is bound, with the actual port. */
  readonly address: Address
}

/** The broker as its API handlers see it. `startBroker` creates it. */
export interface Broker {
  readonly config: Config
  readonly configOrigins: Readonly<Partial<Record<SettingName, string>>>
  readonly env: Env
  readonly log: Logger
  readonly loggers: Loggers
  readonly metrics: Metrics
  readonly engine: StorageEngine
  readonly journal: Journal
  readonly topics: Topics
  /** Asks the leaders of a topic and reads its table. Null unless both show that it has no record. */
  readonly proveEmpty: (topic: TopicRecord) => Promise<EmptyBounds | null>
  readonly deletedTopics: DeletedTopics
  readonly links: Links
  readonly schemas: SchemaLookup &
    LinkedRegistries & {
      /** Answers a GET of Confluent's REST API, without checking access. Returns null if the resource does not exist. */
      read(path: string): Promise<unknown>
      /** Null if `schema.registry.url` names another registry. */
      builtIn(): Promise<SchemaRegistry | null>
      /** Why the log of the registry could not be read, or null. `check` reads it. */
      damage(): string | null
      check(): Promise<void>
    }
  /** Configs of groups and of subscriptions to metrics of clients. */
  readonly resourceConfigs: ResourceConfigs
  /** Requests to other brokers. */
  readonly peers: Peers
  readonly users: Users
  readonly acls: AclStore
  readonly quotaStore: QuotaStore
  readonly quotas: ClientQuotas
  /** Null if every client may do everything. */
  readonly authorizer: Authorizer | null
  readonly audit: AuditLog
  readonly telemetry: ClientTelemetry
  readonly leaders: Leaders
  /** Returns whether the cluster's leaders are packed onto one home broker or spread over all brokers (`ClusterMember.packing`). */
  readonly packing: () => Packing
  /** Returns whether this broker's threads or its line to the store were saturated recently (ADR 15). */
  readonly wasSaturated: () => boolean
  readonly zones: Zones
  readonly announcer: Announcer
  /** The three coordinators are replaced whenever the internal topics move to this broker, so callers must not keep references to them. */
  readonly groups: GroupCoordinator
  readonly shares: ShareCoordinator
  readonly transactions: TransactionCoordinator
  readonly shareLeader: ShareLeader
  /** Time on the event loop for checking the compressed batches of producers. */
  readonly decompression: TurnAllowance
  readonly waitingClients: WaitingClients
  readonly waitingConsumers: WaitingConsumers
  readonly fetchSessions: FetchSessions
  /**
   * Limits the fetches that read from the store at the same time. No budget counts the records that they read at first: without this limit,
   * a thousand consumers that start at offset 0 would each hold megabytes (P8).
   */
  readonly storeReads: Slots
  /** The same kind of limit, for fetches that convert batches to message sets. */
  readonly conversions: Slots
  readonly converter: BatchConverter
  readonly producerIds: ProducerIds
  readonly handlers: readonly RegisteredHandler[]
  readonly clusterId: string
  /** The URL or path of the object store, which is the only log directory. */
  readonly storeLocation: string
  readonly node: { readonly id: number }
  /** The listeners in the order of the setting. */
  readonly endpoints: readonly BoundEndpoint[]
}
