/** Routes for the cluster as a whole, and for the caller. */
import { z } from 'zod'
import { nothing } from './route.ts'
import type { Routes } from './route.ts'

const broker = z.object({
  id: z.int(),
  host: z.string(),
  port: z.int(),
  rack: z.string().nullable(),
  topics: z.int().describe('Topics of which it leads a partition, among those that the caller may see.'),
  partitions: z.int(),
})
export type BrokerSummary = z.infer<typeof broker>

const histogram = z.object({
  bounds: z.array(z.number()).describe('Upper bounds of the buckets, seconds.'),
  counts: z.array(z.number()).describe('Events up to each bound, and at the end all events.'),
  sum: z.number().describe('Seconds.'),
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
    produceSeconds: histogram.describe('From a Produce request to its response.'),
    storeSeconds: histogram.describe('Writes of the write-ahead log.'),
  })
  .describe(
    'Totals since the start of the broker. Rates are differences between two responses with the same `startedAt`. Deleting a topic may lower its totals.',
  )
export type Counters = z.infer<typeof counters>

const latencyMs = z.number().nullable().describe('Milliseconds; null if nothing happened.')
const rates = z
  .object({
    time: z.number().describe('The end of the interval, Unix milliseconds.'),
    producedRecords: z.number(),
    flushedRecords: z.number(),
    producedBytes: z.number(),
    fetchedBytes: z.number(),
    produceP50: latencyMs,
    produceP99: latencyMs,
    storeP50: latencyMs,
    storeP99: latencyMs,
  })
  .describe('Records and bytes per second, and latencies, over the brokers that run now and answer.')
export type Rates = z.infer<typeof rates>

const brokerStatus = z.object({
  id: z.int(),
  version: z.string(),
  startedAt: z.number(),
  sampledAt: z.number().describe('Unix milliseconds by the clock of that broker.'),
  notReady: z.string().nullable().describe('Why it cannot serve clients.'),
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
    isStoreFull: z.boolean().optional().describe('Present while the object store has no space for writes.'),
  }),
  topics: z.int().describe('Without the internal ones.'),
  partitions: z.int(),
  internal: z.object({ topics: z.int(), partitions: z.int() }).optional().describe('The figures of the brokers include these.'),
  groups: z.int(),
  brokers: z.array(broker.extend({ status: brokerStatus.nullable().describe('Null if the broker does not answer.') })),
  placement: z
    .object({ mode: z.enum(['packed', 'packing', 'spread', 'fixed']), reason: z.string() })
    .optional()
    .describe('Why the leaders are where they are. Absent if there is one broker.'),
  bill: z
    .object({
      seconds: z.number().describe('The time over which the requests were counted.'),
      stores: z.array(z.object({ name: z.string(), total: z.number(), storage: z.number(), byCause: z.record(z.string(), z.number()) })),
    })
    .describe('US dollars for 30 days at the recent rate of requests, at the prices of several stores.'),
})
export type Overview = z.infer<typeof overview>

const brokerUsage = z.object({
  startedAt: z.number(),
  sampledAt: z.number().describe('Unix milliseconds by the clock of that broker.'),
  requests: z
    .array(z.object({ cause: z.string(), operation: z.string(), requests: z.number(), bytes: z.number() }))
    .describe('To the store, since the start.'),
  storedBytes: z.number().describe('Of its tables and current-state tables with their removed files, and of its write-ahead log.'),
  unopenedTables: z.int().describe('Tables that it has not read since its start. Their bytes are missing.'),
  zoneBytes: z.number().describe('Between zones, since the start.'),
  setup: z.object({ profile: z.string(), budgetDollars: z.number(), store: z.string(), laneStore: z.string() }).nullable(),
})
export type BrokerUsage = z.infer<typeof brokerUsage>

const session = z.object({
  principal: z.string().describe('`User:alice`; `User:ANONYMOUS` without a user.'),
  authentication: z.enum(['none', 'basic', 'bearer', 'oauth']),
  hasAuthorizer: z.boolean(),
  mayReadRecords: z.boolean().describe('Whether http.api allows routes that expose records. ACLs count as well.'),
  mayChange: z.boolean(),
  hint: z.string().nullable().describe('How to allow what is not allowed.'),
  clusterOperations: z.array(z.string()).describe('What ACLs allow on the cluster: CREATE, ALTER, DESCRIBE and others.'),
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
    .describe('Where Kafka clients connect.'),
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
  id: z.string().describe('Names the check, such as `store.latency`.'),
  severity: z.enum(['ok', 'info', 'warning', 'error']),
  subject: z.string().describe('What it is about, such as `topic orders`.'),
  message: z.string(),
  advice: z.string().nullable(),
})
export type Finding = z.infer<typeof finding>

const duty = z.object({
  brokerId: z.int(),
  kind: z.string().describe('Such as `backup`, `erasure`, `link`, `purge` or `split`.'),
  subject: z.string().nullable().describe('Tells those of one kind apart: the target, the id, the name, or the topic and its partitions.'),
  state: z.enum(['idle', 'running', 'waiting', 'failing']),
  reason: z.string().nullable().describe('What it waits for, or why it fails.'),
  since: z.number().describe('When the state began, Unix milliseconds.'),
  failures: z.int().describe('In a row.'),
})

export const clusterRoutes = {
  'GET /session': {
    id: 'describeSession',
    summary: 'Who the caller is, what it may do, and where Kafka clients connect',
    exposes: 'view',
    input: nothing,
    output: session,
  },
  'GET /overview': {
    id: 'describeOverview',
    summary: 'Health, counters and the monthly bill of the whole cluster; needs DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: overview,
  },
  'GET /usage': {
    id: 'describeUsage',
    summary: 'What each broker has used of the store, which `bayou cost` prices; needs DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: z.object({
      brokers: z.array(z.object({ id: z.int(), usage: brokerUsage.nullable().describe('Null if the broker does not answer.') })),
    }),
  },
  'GET /history': {
    id: 'describeHistory',
    summary: 'Rates and latencies of the last hour, in steps of ten seconds; needs DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: z.object({ rates: z.array(rates) }),
  },
  'GET /brokers': {
    id: 'listBrokers',
    summary: 'The brokers and how much each leads',
    exposes: 'view',
    input: nothing,
    output: z.object({ clusterId: z.string(), brokers: z.array(broker) }),
  },
  'GET /settings': {
    id: 'listSettings',
    summary: 'The settings of a broker without secrets; needs DESCRIBE_CONFIGS on the cluster',
    exposes: 'records',
    input: z.strictObject({ broker: z.int32().min(0).optional().describe('By default the one that answers.') }),
    output: z.object({ brokerId: z.int(), settings: z.array(setting) }),
  },
  'GET /duties': {
    id: 'listDuties',
    summary: 'The work of the first coordinator, and splits, joins and declarations that are held up; needs DESCRIBE on the cluster',
    exposes: 'records',
    input: nothing,
    output: z.object({
      duties: z.array(duty),
      unanswered: z.array(z.int()).describe('Brokers that do not answer or run an earlier release, so that their work is missing.'),
    }),
  },
  'GET /doctor': {
    id: 'runDoctor',
    summary: 'Findings about the store, addresses, security, tables and clients; needs DESCRIBE on the cluster',
    exposes: 'records',
    input: nothing,
    output: z.object({ findings: z.array(finding) }),
  },
} as const satisfies Routes
