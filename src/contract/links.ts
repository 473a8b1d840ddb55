/** Routes for links to other clusters. */
import { z } from 'zod'
import { done, nothing, offset, topicName } from './route.ts'
import type { Routes } from './route.ts'
import { aclList } from './security.ts'

const linkName = z.string().regex(/^\w[\w-]{0,63}$/, { error: 'a link name must be 1 to 64 letters, digits, "_" or "-"' })
export const PATTERNS_LENGTH_MAX = 16_384
const patterns = z.string().max(PATTERNS_LENGTH_MAX)
const ofLink = z.strictObject({ link: linkName })
const topics = z.array(topicName).min(1).max(10_000)

const settings = {
  bootstrap: z.string().min(1).max(4096).describe('Bootstrap servers of the source cluster, as a comma-separated list of host:port.'),
  commandConfig: z
    .string()
    .regex(/^[\w.-]{1,200}\.properties$/, {
      error: "must be the name of a .properties file in the brokers' link.config.dir, without a directory",
    })
    .describe('Name of the client.properties file with the TLS and SASL settings. Every broker must have it in link.config.dir.'),
  schemaRegistry: z
    .string()
    .max(4096)
    .regex(/^(?:https?:\/\/[^\s@?#,]+(?:,\s*(?=h)|$))*$/, {
      error: 'must have the form http://host:port; put credentials in the --command-config file',
    })
    .describe(
      'Comma-separated URLs of the source schema registry to copy, or empty for none. Defaults to schema.registry.url in the `commandConfig` file.',
    ),
  topics: patterns
    .min(1)
    .describe(
      'Topics to mirror, as comma-separated regular expressions that match whole names. The last match wins, and a leading ! excludes topics.',
    ),
  groups: patterns.describe('Groups whose offsets are copied, in the same syntax as `topics`. Empty for none.'),
  maxBytesPerSecond: z
    .int()
    .min(1024)
    .describe('Maximum fetch rate from the source cluster, in bytes per second, for all brokers combined.'),
  forward: z
    .boolean()
    .describe('Whether produce requests for mirror topics are forwarded to the source cluster. If false, they are rejected.'),
}

const applications = z
  .array(z.string().min(1).max(1000))
  .max(1000)
  .describe('Groups in the source cluster. These groups and all their topics are added to the `groups` and `topics` patterns.')

const newLink = z.strictObject({
  ...settings,
  topics: settings.topics.optional(),
  applications: applications.optional(),
  commandConfig: settings.commandConfig.optional(),
  schemaRegistry: settings.schemaRegistry.optional(),
  groups: settings.groups.default('.*'),
  maxBytesPerSecond: settings.maxBytesPerSecond.optional(),
  forward: settings.forward.default(true),
})

const mirror = z.object({
  name: z.string(),
  state: z
    .enum(['copying', 'paused', 'stopped', 'promoting', 'promoted', 'skipped'])
    .describe('State of the mirror topic. `skipped` means that the source topic is not mirrored.'),
  partitions: z.int(),
  lag: z
    .int()
    .nullable()
    .describe(
      "Number of offsets behind the source's end offsets, including records after open transactions. Null if the end offsets are unknown.",
    ),
  lastWriteAt: z
    .int()
    .nullable()
    .describe('When a producer last wrote directly to the source topic, as observed by the current leaders, in Unix milliseconds.'),
  groupsAtSource: z.array(z.string()).describe('Groups that have offsets for this topic and still have members in the source cluster.'),
  problem: z.string().nullable(),
})

const application = z.object({
  name: z.string().describe("The application's group id."),
  kind: z.enum(['consumer', 'streams', 'connect']),
  topics: z.array(z.string()).describe('Topics that the application reads, plus its internal Kafka Streams or Connect topics.'),
  missing: z.array(z.string()).describe("The application's topics that no link mirrors."),
  halted: z.array(z.string()).describe("The application's topics whose mirror is stopped or paused."),
  isReady: z
    .boolean()
    .describe(
      'Whether the application can be migrated: `missing` and `halted` are empty. Mirror lag does not count, because the application waits for its mirrors to catch up.',
    ),
})

const linkStatus = z.object({
  name: z.string(),
  clusterId: z.string().describe('Id of the source cluster.'),
  ...settings,
  commandConfig: settings.commandConfig.nullable(),
  schemaRegistry: z.string().nullable(),
  maxBytesPerSecond: settings.maxBytesPerSecond.nullable(),
  paused: z.boolean(),
  createdAt: z.int(),
  problem: z.string().nullable().describe('Why new topics, schemas or group offsets are not being copied.'),
  mirrors: z.array(mirror),
  copiedGroups: z.array(z.object({ name: z.string(), sourceState: z.string().nullable(), topics: z.array(z.string()) })),
  applications: z.array(application).describe("Applications in the source cluster that use at least one of the link's topics."),
  warnings: z
    .array(z.object({ topic: z.string(), message: z.string() }))
    .describe('Warnings about source topics that the link does not include.'),
  copiedSchemas: z
    .object({
      subjects: z.int(),
      versions: z.int(),
      warnings: z.array(z.string()).describe('Warnings about registry settings and other items that are not copied.'),
    })
    .nullable()
    .describe('Contents of the source schema registry. Null until the first full comparison has finished.'),
})
export type LinkStatus = z.infer<typeof linkStatus>

const promoted = z.array(
  z.object({
    name: z.string(),
    ends: z.array(offset).describe('For each partition, the offset up to which the source was copied.'),
    missing: z.int().describe('Number of offsets known to exist in the source beyond `ends`.'),
    isSourceKnown: z.boolean().describe('False if the source cluster did not respond, in which case more records may be missing.'),
    mayCutTransactions: z.boolean().describe('Whether the topic may contain a partial transaction whose other records are missing.'),
  }),
)

export const linkRoutes = {
  'GET /links': {
    id: 'listLinks',
    summary: 'List links to other clusters; requires DESCRIBE on the cluster',
    exposes: 'view',
    input: nothing,
    output: z.object({ links: z.array(linkStatus) }),
  },
  'POST /links': {
    id: 'createLink',
    summary:
      'Create a link that mirrors topics from another cluster, preserving offsets; like all link changes, requires ALTER on the cluster',
    exposes: 'change',
    input: newLink.extend({ name: linkName }),
    output: linkStatus,
  },
  'POST /link-checks': {
    id: 'checkLink',
    summary:
      'Preview what a link would and would not copy, with time and cost estimates; changes nothing, but requires the same permissions as creating a link',
    exposes: 'change',
    input: newLink,
    output: z.object({
      clusterId: z.string(),
      brokers: z.int(),
      topics: z.array(z.object({ name: z.string(), partitions: z.int(), offsets: z.number().nullable(), bytes: z.number().nullable() })),
      groups: z.int(),
      applications: z.array(application).describe('Applications that use at least one of these topics.'),
      schemaRegistry: z.string().nullable(),
      subjects: z.int().nullable().describe('Number of subjects in the source schema registry.'),
      findings: z.array(z.object({ topic: z.string().nullable(), severity: z.enum(['error', 'warning']), message: z.string() })),
      bytes: z
        .number()
        .nullable()
        .describe('Total size of the leader replicas in the source, in bytes. Null without DESCRIBE on the source cluster.'),
      copySeconds: z
        .number()
        .nullable()
        .describe('Estimated copy time in seconds, assuming 50 MB/s per broker, limited by maxBytesPerSecond, and no new writes.'),
      storage: z
        .array(z.object({ store: z.string(), monthlyDollars: z.number() }))
        .describe('Estimated monthly storage cost per object store, assuming that the tables are as large as the source logs.'),
    }),
  },
  'GET /links/:link/acls': {
    id: 'listSourceAcls',
    summary: "List the source cluster's ACLs for the link's topics and groups, and for transactional ids, in the format of POST /acls",
    exposes: 'records',
    input: ofLink,
    output: aclList,
  },
  'GET /links/:link': {
    id: 'describeLink',
    summary: 'Describe a link, with its mirror lag and its groups',
    exposes: 'view',
    input: ofLink,
    output: linkStatus,
  },
  'PATCH /links/:link': {
    id: 'alterLink',
    summary: 'Change, pause or resume a link; null removes a setting',
    exposes: 'change',
    input: z
      .strictObject({
        ...settings,
        commandConfig: settings.commandConfig.nullable(),
        schemaRegistry: settings.schemaRegistry.nullable(),
        maxBytesPerSecond: settings.maxBytesPerSecond.nullable(),
        paused: z.boolean(),
        applications,
      })
      .partial()
      .extend(ofLink.shape),
    output: linkStatus,
  },
  'POST /links/:link/restart': {
    id: 'restartMirrors',
    summary: 'Restart stopped mirrors',
    exposes: 'change',
    input: ofLink.extend({
      topics,
      skipLost: z.boolean().default(false).describe('Skip records that the source has deleted or that cannot be copied.'),
    }),
    output: done,
  },
  'POST /links/:link/promote': {
    id: 'promoteMirrors',
    summary: 'Promote mirrors to regular topics, either all of them or none',
    exposes: 'change',
    input: ofLink.extend({
      topics,
      force: z
        .boolean()
        .default(false)
        .describe(
          "Promote even if the source is unreachable, is ahead or still has other producers, or if some of an application's topics would remain at the source.",
        ),
    }),
    output: z.object({ topics: promoted }),
  },
  'DELETE /links/:link': {
    id: 'deleteLink',
    summary: 'Delete a link and keep its topics',
    exposes: 'change',
    input: ofLink.extend({ force: z.boolean().default(false).describe("Force-promote the link's mirrors first.") }),
    output: z.object({ promoted }),
  },
} as const satisfies Routes
