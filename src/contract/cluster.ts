/** Routes for the cluster as a whole, and for the caller. */
import { z } from 'zod'
import { nothing } from './route.ts'
import type { Routes } from './route.ts'

const broker = z.object({
  id: z.int(),
  host: z.string(),
  port: z.int(),
  rack: z.string().nullable(),
  topics: z.int().describe('Number of topics visible to the caller in which this broker leads at least one partition.'),
  partitions: z.int(),
})
export type BrokerSummary = z.infer<typeof broker>

const histogram = z.object({
  bounds: z.array(z.number()).describe('Upper bounds of the buckets, in seconds.'),
  counts: z.array(z.number()).describe('Cumulative event count for each bound, followed by the total count.'),
  sum: z.number().describe('Sum of all observed durations, in seconds.'),
})
export type Histogram = z.infer<typeof histogram>

const counters = z
  .object({
    producedRecords: z.number(),
    producedBytes: z.number(),
    fetchedBytes: z.number(),
    requests: z.number(),
    storeRequests: z.number(),
    flushedRecords: z.number(),
    produceSeconds: histogram.describe('Produce latency, from request to response.'),
    storeSeconds: histogram.describe('Latency of write-ahead log writes.'),
  })
  .describe(
    'Totals since broker startup. To compute rates, compare two responses with the same `startedAt`. Deleting a topic may decrease the totals.',
  )
export type Counters = z.infer<typeof counters>

const latencyMs = z.number().nullable().describe('Latency in milliseconds. Null if there were no events in the interval.')
const rates = z
  .object({
    time: z.number().describe('End of the interval, in Unix milliseconds.'),
    producedRecords: z.number(),
    flushedRecords: z.number(),
    producedBytes: z.number(),
    fetchedBytes: z.number(),
    produceP50: latencyMs,
    produceP99: latencyMs,
    storeP50: latencyMs,
    storeP99: latencyMs,
  })
  .describe('Records per second, bytes per second and latencies, across the running brokers that respond.')
export type Rates = z.infer<typeof rates>

const brokerStatus = z.object({
  id: z.int(),
  version: z.string(),
  startedAt: z.number(),
  sampledAt: z.number().describe("Sample time by the broker's clock, in Unix milliseconds."),
  notReady: z.string().nullable().describe('Why the broker cannot serve clients. Null if it is ready.'),
  connections: z.int(),
  memoryBytes: z.number(),
  tableBytes: z.number(),
  unflushedRecords: z.number(),
  flushLagSeconds: z.number(),
  counters,
})
export type BrokerStatus = z.infer<typeof brokerStatus>

const overview = z.object({
  clusterId: z.string(),
  store: z.string(),
  health: z.object({
    status: z.enum(['ok', 'degraded', 'down']),
    reasons: z.array(z.string()),
    isStoreFull: z.boolean().optional().describe('Present while the object store is out of space.'),
  }),
  topics: z.int().describe('Number of topics, excluding internal topics.'),
  partitions: z.int(),
  internal: z
    .object({ topics: z.int(), partitions: z.int() })
    .optional()
    .describe('Number of internal topics and their partitions. The per-broker counts include them.'),
  groups: z.int(),
  brokers: z.array(broker.extend({ status: brokerStatus.nullable().describe('Null if the broker does not respond.') })),
  placement: z
    .object({ mode: z.enum(['packed', 'packing', 'spread', 'fixed']), reason: z.string() })
    .optional()
    .describe('How partition leaders are distributed across brokers, and why. Absent in a single-broker cluster.'),
  bill: z
    .object({
      seconds: z.number().describe('Length of the period in which requests were counted, in seconds.'),
      stores: z.array(z.object({ name: z.string(), total: z.number(), storage: z.number(), byCause: z.record(z.string(), z.number()) })),
    })
    .describe('Estimated cost for 30 days at the recent request rate, in US dollars, at the prices of several object stores.'),
})
export type Overview = z.infer<typeof overview>

const brokerUsage = z.object({
  startedAt: z.number(),
  sampledAt: z.number().describe("Sample time by the broker's clock, in Unix milliseconds."),
  requests: z
    .array(z.object({ cause: z.string(), operation: z.string(), requests: z.number(), bytes: z.number() }))
    .describe('Object store requests since broker startup.'),
  storedBytes: z
    .number()
    .describe("Bytes stored in the broker's tables and current-state tables, including removed files, and in its write-ahead log."),
  unopenedTables: z.int().describe('Number of tables that the broker has not read since startup. `storedBytes` excludes them.'),
  growthBytesPerDay: z.number().describe('Bytes per day by which the topics without a retention limit grow, averaged over up to a week.'),
  zoneBytes: z.number().describe('Bytes transferred between availability zones since broker startup.'),
  setup: z.object({ profile: z.string(), budgetDollars: z.number(), store: z.string(), laneStore: z.string() }).nullable(),
})
export type BrokerUsage = z.infer<typeof brokerUsage>

const session = z.object({
  principal: z.string().describe("The caller's principal, such as `User:alice`. `User:ANONYMOUS` if there is no authenticated user."),
  authentication: z.enum(['none', 'basic', 'bearer', 'oauth']),
  hasAuthorizer: z.boolean(),
  mayReadRecords: z.boolean().describe('Whether http.api allows endpoints that expose records. ACLs also apply.'),
  mayChange: z.boolean(),
  hint: z.string().nullable().describe('How to enable the access that the caller lacks.'),
  clusterOperations: z.array(z.string()).describe('Cluster operations that ACLs allow the caller, such as CREATE, ALTER and DESCRIBE.'),
  mayCreateTopics: z.boolean().describe('Whether ACLs allow the caller to create any topic.'),
  brokerId: z.int(),
  version: z.string(),
  listeners: z
    .array(
      z.object({
        name: z.string(),
        address: z.string().describe('host:port for bootstrap.servers.'),
        protocol: z.enum(['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']),
      }),
    )
    .describe('The listeners that Kafka clients connect to.'),
})
export type Session = z.infer<typeof session>

const setting = z.object({
  name: z.string(),
  value: z.string().nullable().describe('Null for a secret.'),
  default: z.string(),
  isDefault: z.boolean(),
  isSecret: z.boolean(),
  section: z.string(),
  doc: z.string(),
})
export type SettingEntry = z.infer<typeof setting>

export const finding = z.object({
  id: z.string().describe('Id of the check, such as `store.latency`.'),
  severity: z.enum(['ok', 'info', 'warning', 'error']),
  subject: z.string().describe('What the finding refers to, such as `topic orders`.'),
  message: z.string(),
  advice: z.string().nullable(),
})
export type Finding = z.infer<typeof finding>

const duty = z.object({
  brokerId: z.int(),
  kind: z.string().describe('Type of background task, such as `backup`, `erasure`, `link`, `purge` or `split`.'),
  subject: z
    .string()
    .nullable()
    .describe('Identifies the task among those of the same type: a target, an id, a name, or a topic and its partitions.'),
  state: z.enum(['idle', 'running', 'waiting', 'failing']),
  reason: z.string().nullable().describe('What the task is waiting for, or why it is failing.'),
  since: z.number().describe('When the task entered this state, in Unix milliseconds.'),
  failures: z.int().describe('Number of consecutive failures.'),
})

export const clusterRoutes = {
  'GET /session': {
    id: 'describeSession',
    summary: "Get the caller's identity and permissions, and the Kafka listener addresses",
    exposes: 'view',
    input: nothing,
    output: session,
  },
  'GET /overview': {
    id: 'describeOverview',
    summary: 'Get cluster health, counters and estimated monthly cost; requires DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: overview,
  },
  'GET /usage': {
    id: 'describeUsage',
    summary: "Get each broker's object store usage, the input of `bayou cost`; requires DESCRIBE on the cluster",
    exposes: 'view',
    input: nothing,
    output: z.object({
      brokers: z.array(z.object({ id: z.int(), usage: brokerUsage.nullable().describe('Null if the broker does not respond.') })),
    }),
  },
  'GET /history': {
    id: 'describeHistory',
    summary: 'Get rates and latencies for the last hour, at ten-second intervals; requires DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: z.object({ rates: z.array(rates) }),
  },
  'GET /brokers': {
    id: 'listBrokers',
    summary: 'List brokers, with the number of topics and partitions that each leads',
    exposes: 'view',
    input: nothing,
    output: z.object({ clusterId: z.string(), brokers: z.array(broker) }),
  },
  'POST /cluster/upgrade': {
    id: 'upgradeCluster',
    summary: 'Raise the journal to the level of this release, which ends the possibility of a rollback; requires ALTER on the cluster',
    exposes: 'change',
    input: nothing,
    output: z.object({ level: z.int().describe('The level of the journal.') }),
  },
  'GET /settings': {
    id: 'listSettings',
    summary: "List a broker's settings, with secrets hidden; requires DESCRIBE_CONFIGS on the cluster",
    exposes: 'records',
    input: z.strictObject({ broker: z.int32().min(0).optional().describe('Broker id. Defaults to the broker that handles the request.') }),
    output: z.object({ brokerId: z.int(), settings: z.array(setting) }),
  },
  'GET /duties': {
    id: 'listDuties',
    summary:
      'List cluster-wide background tasks (duties), including blocked attempts to split a topic into shards, merge its shards or apply declarative configuration such as declared topics; requires DESCRIBE on the cluster',
    exposes: 'records',
    input: nothing,
    output: z.object({
      duties: z.array(duty),
      unanswered: z.array(z.int()).describe('Ids of brokers whose tasks are missing from the response, because they did not respond.'),
    }),
  },
  'GET /doctor': {
    id: 'runDoctor',
    summary: 'Run diagnostic checks on the object store, addresses, security, tables and clients; requires DESCRIBE on the cluster',
    exposes: 'records',
    input: nothing,
    output: z.object({ findings: z.array(finding) }),
  },
} as const satisfies Routes
