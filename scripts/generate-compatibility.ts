/**
 * Writes docs/COMPATIBILITY.md: the APIs and versions that are served, what is missing in them, the test suites that pass, and the KIPs.
 * The sources are the registry, the header comment of each handler, and the lists of the conformance suites.
 *
 * With `--check` it writes nothing and fails if the file is not up to date.
 */
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { ruleOf } from '../src/api/access/access-rules.ts'
import { registry } from '../src/api/registry.ts'
import { areas, kafkaApis } from './kafka-apis.ts'
import { otherProgramsMatrix } from './other-programs-matrix.ts'
import { registryTable } from './registry-compatibility.ts'
import { wrapMarkdown } from './wrap-markdown.ts'

const root = new URL('../', import.meta.url)
const byKey = registry.toSorted((a, b) => a.api.key - b.api.key)
const target = fileURLToPath(new URL('docs/COMPATIBILITY.md', root))

/**
 * Test suites of clients. `onKafka` is the number of tests that pass against Kafka 4.3.1 in the same setup; null if it was not measured.
 */
const suites = [
  {
    list: 'librdkafka',
    client: 'librdkafka 2.15.1, and with it the clients for Python, Go, .NET, PHP, Rust',
    what: 'its own tests that need a broker, full mode',
    onKafka: 90,
  },
  {
    list: 'librdkafka-consumer',
    client: 'the same, with `group.protocol=consumer`',
    what: 'its own tests that use a consumer group',
    onKafka: null,
  },
  {
    list: 'librdkafka-share',
    client: 'the same, as a share consumer',
    what: 'its tests of share groups',
    onKafka: null,
  },
  { list: 'librdkafka-sasl', client: 'the same, with SASL_SSL', what: 'its tests of certificates and credentials', onKafka: null },
  { list: 'librdkafka-reauth', client: 'the same, with SASL_SSL', what: 'its test of re-authentication, for producers', onKafka: null },
  { list: 'librdkafka-acls', client: 'the same, with an authorizer', what: 'its tests of denied clients', onKafka: null },
  { list: 'librdkafka-acl-admin', client: 'the same, with an authorizer', what: 'its test of the admin APIs, for ACLs', onKafka: null },
  { list: 'apache-tools', client: 'Apache Kafka 4.3.1, Java', what: 'flows with the command-line tools', onKafka: 51 },
  { list: 'kcat', client: 'kcat 1.7.1', what: 'flows', onKafka: 28 },
  { list: 'kafka-python', client: 'kafka-python 3.0.12, confluent-kafka', what: 'its integration tests', onKafka: 70 },
] as const

/**
 * Our own tests with clients in Go (test/clients/go). All of them must pass here; `onKafka` is the number of those that can run against
 * Kafka 4.3.1 and pass.
 */
const goClients = [
  { folder: 'sarama', module: 'github.com/IBM/sarama', client: 'sarama', onKafka: 43 },
  { folder: 'franz', module: 'github.com/twmb/franz-go', client: 'franz-go', onKafka: 38 },
] as const

const oldClients = [
  [
    'Java',
    '0.8.2.2, 0.9.0.1, 0.10.2.2, 0.11.0.3, 1.1.1, 2.0.1, 2.8.2, 3.9.1',
    '0.8.2 has only a producer; transactions and AdminClient from 0.11 on',
  ],
  ['confluent-kafka (librdkafka)', '1.0.1, 1.7.0', '1.7 also with transactions, and with `broker.version.fallback=0.9.0`'],
  [
    'kafka-python',
    '1.4.7',
    '`api_version` 0.8.1, 0.8.2, 0.9, 0.10.2, and not set. From 0.11 on it shows control records as messages: transaction markers, as with Kafka, and the one with which Bayou ends a range of deleted records',
  ],
  ['kafka-node', '5.0.0', ''],
  ['sarama', 'as above', "`Version` 0.8.2 (producer only), 0.10.2 (the default of Telegraf's consumer), 1.0"],
]

/** What programs and administrators can notice although the protocol is the same. */
const differences = [
  'A topic without a retention [keeps its records forever](CONCEPTS.md#retention), where Kafka keeps them for seven days. The age of a record counts from its arrival if that is later than its timestamp, and a topic keeps its retention if a broker setting is removed. A streams group has at most 500 members, where Kafka has no limit; `group.streams.max.size` raises that. The other defaults of topics and groups are those of Kafka.',
  'Brokers do not replicate, because the object store does. A replication factor from 1 to 16 is accepted and shown: a topic with the factor 3 has the replicas `1,2,0` among three brokers and `0,0,0` with one, all in sync. ' +
    '`min.insync.replicas` can have any value.',
  'All partitions of a topic have one leader, unless it is [split](CLUSTERS.md#a-topic-larger-than-one-broker). With several brokers, ' +
    'DescribeQuorum is refused, because there is no quorum.',
  'Records of aborted transactions are visible only for a time. Consumers with `isolation.level=read_uncommitted`, which is the default in Java, see them while the broker has them in memory or in its write-ahead log. ' +
    'The table never has them, so consumers that read from it skip their offsets, like those of compacted records.',
  'Settings of the broker are fixed at its start; `kafka-configs --alter --entity-type brokers` is refused. The `server.properties` of a Kafka broker can be used as it is, except for key stores that are not PEM files and the users of JAAS configurations.',
  'All topic configs of Kafka 4.4 and 3.9 are accepted, kept and shown. [Configuration](CONFIG.md#configs-of-topics) says which of them have no effect here, such as those for index files and tiered storage. Regular expressions of client-metrics ' +
    'subscriptions have the syntax of RE2.',
  'Timeouts of sessions, rebalances and transactions are paused while the object store is unavailable.',
  'In a cluster, [kafkajs](KAFKAJS.md#several-brokers) and the clients of [`one.address`](CLUSTERS.md#one-address) see one node, and their requests are passed on to the leaders.',
  'A [reassignment](CLUSTERS.md#reassignments) moves the whole topic, or each shard of a split one, to one leader.',
  'AlterConfigs resets the configs that a request omits, as in Kafka, but not those named `bayou.*`.',
  'Every member of a share group is assigned all partitions of its topics. `share.partition.max.record.locks` counts unfinished records only, so one slow record does not stop its partition.',
  'If the dead-letter topic of a share group is unavailable, Bayou keeps retrying, whereas Kafka drops the dead letter after five attempts. A record that is too large for that topic is written there without its key and value ([dead-letter topics](GROUPS.md#dead-letter-topics)).',
  'A committed offset [does not expire](GROUPS.md#how-long-offsets-are-kept) while its topic has the next record.',
  'In a streams group, stateful tasks warm up before they move to another instance, and an empty group accepts a new topology.',
  'Partitions, streams groups and the size of a decoded request have [limits](LIMITS.md#records-topics-and-groups) that Kafka lacks.',
]

export function compatibilityDocument(): string {
  const headers = readHeaders()
  const parts = [
    '# Compatibility',
    '<!-- Generated by scripts/generate-compatibility.ts. -->',
    'Where Bayou differs from Apache Kafka 4.4, and which APIs, clients and Delta programs work with it. [Testing](internals/TESTING.md#compatibility) has the methods.',
    '## Intentional differences',
    differences.map(line => `- ${line}`).join('\n'),
    'Authors of clients find further differences in [Details of the Kafka protocol](internals/KAFKA.md).',
    '## Not implemented',
    'These APIs of Kafka 4.4 are not advertised, so clients do not try to use them.',
    missing(),
    'These parts of served APIs are left out:',
    leftOutOfApis(headers),
    '## Authorization',
    'With `authorizer.class.name`, clients need the operations in the [table of APIs](#apis), as in Kafka. Resources on which a client lacks DESCRIBE are hidden from it.',
    '## APIs',
    'Bayou serves the versions of Kafka 4.4, and those that Kafka 4 removed (KIP-896).',
    apiTable(),
    `The handlers implement these KIPs: ${implementedKips(headers).join(', ')}.`,
    '## Clients',
    'The pages for [kafkajs](KAFKAJS.md) and for [other clients](CLIENTS.md) have their settings. The table counts the cases that pass in the suite of each client.',
    clientTable(),
    'The options of kafkajs, librdkafka and Java are [compared with Apache Kafka](internals/TESTING.md#compatibility).',
    'These clients, kafkajs and @platformatic/kafka work with TLS, client certificates, the four SASL mechanisms and ACLs. Kafka Streams 4.4.0 works with `group.protocol=streams` and `exactly_once_v2`. ' +
      'The .NET client (Confluent.Kafka) is built on librdkafka, but has not been tried itself.',
    '## Schema registry',
    'The serializers of Python and Node work with the [registry](SCHEMAS.md), and so do these clients:',
    registryTable(),
    "Karapace's other cases expect its own messages, ids from 1, or [other details](internals/KAFKA.md#the-schema-registry).",
    '## Old clients',
    'These releases have produced, consumed in a group and committed offsets.',
    table(['Client', 'Releases', 'Notes'], oldClients),
    'Clients that keep their groups in ZooKeeper, such as the high-level Scala consumer, cannot work. After a request of an unknown API or version the broker closes the connection, and logs the client, the API and the version.',
    '## Other programs on the tables',
    ...otherProgramsMatrix(table),
  ]
  return wrapMarkdown(`${parts.join('\n\n')}\n`)
}

// ---- header comments of the handlers ----------------------------------------------------------------------------------------------------

interface HandlerHeader {
  readonly key: number
  /** The whole comment as one line. */
  readonly text: string
  /** The text after "Not done:" or "Left out:", or null. */
  readonly leftOut: string | null
}

function readHeaders(): ReadonlyMap<number, HandlerHeader> {
  const folder = new URL('src/api/', root)
  const files = readdirSync(folder).filter(name => /^\d+-.*\.ts$/.test(name))
  return new Map(
    files.map(name => {
      const text = headerComment(readFileSync(new URL(name, folder), 'utf8'))
      const key = Number.parseInt(name, 10)
      const leftOut = /(?:Not done|Left out): (.*)$/.exec(text)?.[1]?.replace(/\.$/, '') ?? null
      return [key, { key, text, leftOut }]
    }),
  )
}

/** The comment at the beginning of a file, as one line. */
function headerComment(source: string): string {
  const lines = source.startsWith('/*')
    ? source
        .slice(3, source.indexOf('*/'))
        .split('\n')
        .map(line => line.replace(/^ *\* ?/, ''))
    : source
        .split('\n')
        .slice(
          0,
          source.split('\n').findIndex(line => !line.startsWith('//')),
        )
        .map(line => line.replace(/^\/\/ ?/, ''))
  return lines.join(' ').replaceAll(/\s+/g, ' ').trim()
}

function apiTable(): string {
  const rows = byKey.map(({ api, versions }) => {
    const needs = ruleOf(api.name).needs.map(({ operation, type, note }) => `${operation} ${type}${note === undefined ? '' : ` (${note})`}`)
    return [`${api.name} (${api.key})`, range(versions), needs.length === 0 ? 'nothing' : needs.join(', ')]
  })
  return table(['API (key)', 'Versions', 'Needs'], rows)
}

function leftOutOfApis(headers: ReadonlyMap<number, HandlerHeader>): string {
  return byKey
    .flatMap(({ api }) => {
      const leftOut = headers.get(api.key)?.leftOut ?? null
      return leftOut === null ? [] : [`- ${api.name}: ${leftOut}.`]
    })
    .join('\n')
}

function missing(): string {
  const served = new Set(registry.map(({ api }) => api.key))
  return Object.entries(areas)
    .map(([area, title]) => ({ title, apis: kafkaApis.filter(api => api.area === area && !served.has(api.key)) }))
    .filter(({ apis }) => apis.length > 0)
    .map(({ title, apis }) => `- ${title}: ${apis.map(({ key, name }) => `${name} (${key})`).join(', ')}.`)
    .join('\n')
}

// ---- clients and KIPs -------------------------------------------------------------------------------------------------------------------

function clientTable(): string {
  return table(
    ['Client', 'Suite', 'Passes here', 'Passes on Kafka 4.3.1'],
    [
      ...suites.map(({ list, client, what, onKafka }) => [
        client,
        what,
        String(allowed(list) ?? 'not run yet'),
        String(onKafka ?? 'not measured'),
      ]),
      ...goClients.map(({ folder, module, client, onKafka }) => [
        `${client} ${goVersion(module)}`,
        'our own tests',
        String(goTests(folder)),
        String(onKafka ?? 'not measured'),
      ]),
    ],
  )
}

function goVersion(module: string): string {
  const [, version] = new RegExp(`${module} v(\\S+)`).exec(readFileSync(new URL('test/clients/go/go.mod', root), 'utf8')) ?? []
  if (version === undefined) throw new Error(`go.mod does not name ${module}`)
  return version
}

function goTests(folder: string): number {
  const files = readdirSync(new URL(`test/clients/go/${folder}/`, root)).filter(name => name.endsWith('_test.go'))
  return files.reduce(
    (count, name) => count + [...readFileSync(new URL(`test/clients/go/${folder}/${name}`, root), 'utf8').matchAll(/^func Test/gm)].length,
    0,
  )
}

/** The number of tests that must pass, or null if there is no list. */
function allowed(list: string): number | null {
  return linesOf(list)?.filter(line => line.replace(/#.*/, '').trim() !== '').length ?? null
}

function linesOf(list: string): readonly string[] | null {
  const file = new URL(`test/conformance/${list}.allow`, root)
  return existsSync(file) ? readFileSync(file, 'utf8').split('\n') : null
}

/** Returns the KIPs that a handler implements and none leaves out. */
function implementedKips(headers: ReadonlyMap<number, HandlerHeader>): number[] {
  const named = [...headers.values()].flatMap(header => [...kipsIn(header)])
  const byKip = Map.groupBy(named, ([kip]) => kip)
  return [...byKip].flatMap(([kip, entries]) => (entries.every(([, done]) => done) ? [kip] : [])).toSorted((a, b) => a - b)
}

/** The KIPs in a header comment, and whether they are implemented. */
function kipsIn({ text, leftOut }: HandlerHeader): Map<number, boolean> {
  const done = new Map<number, boolean>()
  const told = leftOut === null ? text : text.slice(0, text.lastIndexOf(leftOut))
  for (const clause of told.split(/[.;] /)) {
    for (const kip of numbersIn(clause)) done.set(kip, !/not supported|does not exist here/.test(clause))
  }
  for (const kip of numbersIn(leftOut ?? '')) done.set(kip, false)
  return done
}

function numbersIn(text: string): number[] {
  return Array.from(text.matchAll(/KIP-(\d+)/g), ([, number]) => Number(number))
}

// ---- text -------------------------------------------------------------------------------------------------------------------------------

function range([first, last]: readonly [number, number]): string {
  return first === last ? String(first) : `${first}–${last}`
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n')
}

if (import.meta.main) {
  const wanted = compatibilityDocument()
  if (!process.argv.includes('--check')) {
    writeFileSync(target, wanted)
  } else if (!existsSync(target) || readFileSync(target, 'utf8') !== wanted) {
    console.error('docs/COMPATIBILITY.md is not up to date: run node scripts/generate-compatibility.ts')
    process.exitCode = 1
  }
}
