/** What CI runs. plan.ts chooses among these stages, and test/ci/stages.test.ts checks that no test is forgotten. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { lastRelease, releases } from '../test/releases/releases.ts'
import { partsOfFiles, partsOfTests } from './parts.ts'

export interface Stage {
  readonly name: string
  /** About how long it takes on two slow cores with everything installed, beside the stages that may run with it. */
  readonly seconds: number
  /** For bash, in the root of the checkout. `$TURN` is the turn of the plan, and `$FRESH_SEED` is the value of `--seed`, or 0. */
  readonly command: string
  /** The command runs another part in each of this many turns. `--all` runs all parts. */
  readonly parts?: number
  /** A folder outside of the repository that the stage reads. Without it, the stage is reported as not run. */
  readonly data?: string
}

/**
 * What runs beside a suite.
 * - `alone`: nothing, because it measures time or memory.
 * - `foreground`: only `background`, because it fills both cores or has deadlines.
 * - `shared`: other such suites.
 * - `background`: anything. It only computes, so it runs at the lowest priority in the idle time of the foreground. What is left then is shared.
 */
export type Mode = 'alone' | 'foreground' | 'shared' | 'background'

/** The stages for one promise. They run one after the other, so they can share ports and builds. */
export interface Suite {
  readonly name: string
  readonly mode: Mode
  /** The short cases, which are in every run. */
  readonly always: readonly Stage[]
  /** The long ones. Each has a place in rounds.ts. */
  readonly more?: readonly Stage[]
  /** The folders whose changes select the long stages. */
  readonly covers?: readonly string[]
  /** Runs with the machine's own Node, and may lack tools. */
  readonly isAsNewcomer?: true
}

export const root = join(import.meta.dirname, '..')

export const stage = (name: string, seconds: number, ...commands: string[]): Stage => ({ name, seconds, command: commands.join('\n') })
export const matching = (pattern: string, ...exclude: string[]): string[] => globSync(pattern, { cwd: root, exclude }).sort()
const withoutTimeout = 'node --test --import ./test/support/whole-report.ts --test-force-exit'
const nodeTest = `${withoutTimeout} --test-timeout=1200000`
/** Runs this many test files at a time. Options may stand before them. */
export const testsAtOnce = (count: number, ...files: string[]): string => `${nodeTest} --test-concurrency=${count} ${files.join(' ')}`
/** The same for files that fill the cores. A broker lowers the priority of its queries and threads, so others would starve them unless all have the lowest. */
export const busyTests = (count: number, ...files: string[]): string => `nice -n 19 ${testsAtOnce(count, ...files)}`
const tests = (...files: string[]): string => testsAtOnce(1, ...files)
/** A stage that runs one of the commands in each turn. */
export function inParts(name: string, seconds: number, commands: readonly string[]): Stage {
  const cases = commands.flatMap((command, part) => [`${part})`, command, ';;'])
  return { ...stage(name, seconds, `case $((TURN % ${commands.length})) in`, ...cases, 'esac'), parts: commands.length }
}
const withData = (folder: string, one: Stage): Stage => ({ ...one, data: `../shared/${folder}` })
/** Three stages, each with a third of the files. */
const thirds = (name: string, seconds: number, files: readonly string[]): Stage[] =>
  partsOfFiles(3, files).map((part, index) => stage(`${name}-${index + 1}`, seconds, tests(...part)))

const robustness = (...parts: string[]): string => `node test/robustness/slow/main.ts '${parts.join("' '")}'`
const failover = (faults: string, ...flags: string[]): string =>
  ['node test/failover/main.ts --fault-seconds 20', ...flags, `--only '${faults}'`].join(' ')
const reference = (scenes: string): string => `node test/reference/main.ts --only '${scenes}'`
const living = (cases: string): string => `node test/living/main.ts --only '${cases}'`
const databases = ['mysql', 'postgresql', 'mariadb']
const equality = (database: string, ...flags: string[]): string =>
  ['test/debezium/run.sh equality --database', database, ...flags].join(' ')
const onMinio = (...files: string[]): string => `.ci/on-minio.sh ${tests(...files)}`
const suitesOf = (clients: string): string => `node test/conformance/run.ts --turn $(((TURN + FRESH_SEED) % 7))/7 ${clients}`

/** Each part has its own seeds, and its own await points of the systematic modes. */
function simulation(): Stage {
  const seeds = {
    random: 50,
    damaged: 9,
    cluster: 5,
    clusterShort: 100,
    clusterRounds: 18,
    clusterReshards: 8,
    clusterCrashes: 8,
    clusterLocks: 6,
    clusterDenials: 8,
    laneStores: 15,
  }
  const runs = Object.entries(seeds).map(
    ([mode, count]) => `--mode ${mode} --seeds ${count} --from $(((FRESH_SEED * 6 + TURN % 6) * ${count} + 1))`,
  )
  runs.push('--seeds 0 --step 66 --from $((TURN % 6 * 11 + 1))')
  return { ...stage('simulation', 170, ...runs.map(flags => `node test/simulation/main.ts ${flags}`)), parts: 6 }
}

const earlierReleases = releases.slice(0, -1).map(({ commit }) => commit)
const releaseTests = (commit: string, ...args: string[]): string =>
  `TEST_RELEASE=${commit} BAYOU_TEST_HELM=$(test/helm/helm.sh) ${busyTests(2, ...args)}`
const releaseFiles = matching('test/releases/*.slow.ts')

const shortReaders = ['test/readers/kill.slow.ts', 'test/readers/transactions.slow.ts']
const longReaders = [
  ...matching('test/readers/{appended-rows,attached-tables,change-data-feed,deletion-vectors,every-version,foreign-commits}.slow.ts'),
  ...matching('test/readers/{json-columns,json-values,key-compaction,nested-columns,upkeep}.slow.ts'),
  ...matching('test/storage/*/foreign-{readers,typed-values}.slow.ts'),
]
/** Some of their tests skip themselves in `npm test`, which has no Python and no other tools. */
const quickWithTools = matching('test/**/*.test.ts', 'test/{ci,protocol}/**').filter(file =>
  /noDeltaReaders|\bunless\(/.test(readFileSync(join(root, file), 'utf8')),
)
const shortClients = ['test/clients/groups.slow.ts', 'test/clients/producers.slow.ts']
/** They see the process of a query lower its priority. */
export const priorityTests = ['test/sql/guards.slow.ts']
/** Seeded searches in virtual time. */
const searches = [
  ...matching('test/groups/**/{*churn,kafka-rules}.slow.ts'),
  ...matching('test/{model/model,transactions/simulation}.slow.ts'),
  ...matching('test/storage/{appended/{simulation,split-topics},attached/rewrites,engine/transactions,flush/replaced-commits}.slow.ts'),
  ...matching('test/storage/{{lane,delta}/simulation,values/{documents,json-forms,sections},partition/producer-model}.slow.ts'),
  ...matching('test/{storage/cluster/{balance,heartbeats},config/yaml-settings,simulation/{quiet-topic,wide/wide,wide/buffered}}.slow.ts'),
]
/** The slow tests of all folders that have no suite of their own. */
export const featureTests = matching(
  'test/!(budgets|clients|console|guides|helm|hostile|monitoring|package|releases|simulation)/**/*.slow.ts',
)
const longDerived = matching('test/derive/{cluster,commands,erasures,forms,idle,shapes}.slow.ts')
const administered = matching('test/stores/administered.slow.ts')
const administeredParts = partsOfTests('at its quota', 'new keys|site replication', 'second pool|is overwritten')
const slowTests = featureTests.filter(
  file => ![priorityTests, longDerived, administered, searches, shortReaders, longReaders].flat().includes(file),
)

/** Precedes all others, also those that are asked for by name. */
export const install = stage('install', 10, '.ci/install.sh')
export const codeChecks = [stage('types', 50, 'npm run --silent typecheck'), stage('lint', 65, 'npm run --silent lint')]

export const suites: readonly Suite[] = [
  {
    name: 'newcomer',
    mode: 'alone',
    isAsNewcomer: true,
    always: [install, stage('npm-cit', 420, 'if [[ $IS_FRESH_INSTALL ]]; then npm test; else npm cit; fi')],
  },
  {
    name: 'speed',
    mode: 'alone',
    always: [stage('bench', 30, "node bench/main.ts --quick --case 'latency|produce-1k' --store dir")],
  },
  {
    name: 'robustness',
    mode: 'alone',
    covers: ['src/server', 'storage/lane', 'storage/erasure', 'test/robustness', 'test/chaos'],
    always: [stage('store-restart', 20, robustness('MinIO is killed')), stage('take-over', 10, robustness('take-over: a second broker'))],
    more: [
      stage('store-trouble', 150, robustness('store trouble', 'cold reads', 'limits')),
      stage('disk', 120, robustness('disk:', 'take-over', 'overload')),
      stage('soak', 120, robustness('soak:', 'hostile clients')),
      stage('chaos', 480, 'node test/chaos/main.ts --minutes 3 --seed $((TURN + FRESH_SEED))'),
    ],
  },
  {
    name: 'hostile',
    mode: 'alone',
    covers: ['protocol', 'src/api', 'src/produce', 'test/hostile'],
    always: [stage('hostile-clients', 10, tests(...matching('test/hostile/*.slow.ts', '**/large-fields.*')))],
    more: [stage('large-fields', 200, tests('test/hostile/large-fields.slow.ts'))],
  },
  {
    name: 'features',
    mode: 'foreground',
    covers: ['src/derive', 'src/sql', 'test/derive'],
    always: [
      inParts(
        'slow-tests',
        390,
        partsOfFiles(4, slowTests).map(files => busyTests(4, ...files)),
      ),
      stage('query-guards', 10, tests(...priorityTests)),
    ],
    more: [stage('derived-topics', 180, tests(...longDerived)), stage('derived-java', 40, tests('test/derive/java/main.ts'))],
  },
  {
    name: 'debezium',
    mode: 'foreground',
    covers: ['src/current', 'storage/current', 'test/debezium'],
    always: [
      inParts(
        'debezium-equality',
        50,
        databases.map(name => equality(name)),
      ),
    ],
    more: [
      stage('debezium-untold', 70, 'test/debezium/run.sh untold'),
      ...databases.map(name => stage(`debezium-${name}`, 150, equality(name, '--tables 20'))),
      stage('debezium-mongodb', 80, equality('mongodb')),
      stage('debezium-snapshots', 200, ...databases.map(name => equality(name, '--no-kills --second-snapshot'))),
    ],
  },
  {
    name: 'failover',
    mode: 'foreground',
    covers: ['src/cluster', 'src/front', 'src/peers', 'storage/cluster', 'test/failover'],
    always: [
      stage('failover-balancer', 60, failover('and restart: coordinator', '--balancer')),
      stage('failover-upgrade', 85, failover('rolling', '--upgrade')),
    ],
    more: [
      stage('faults-1', 200, failover('and restart: coordinator|SIGSTOP: coordinator|moves')),
      stage('faults-2', 200, failover('without restart: coordinator|rolling|hangs: all')),
      stage('faults-3', 200, failover('SIGTERM: coordinator|scaling|hangs: coordinator')),
      stage('faults-4', 160, failover('restart: other|SIGTERM: other', '--defaults')),
      stage('faults-5', 160, failover('SIGSTOP: other|resets')),
      stage('balancer-moves', 150, failover('moves|rolling|splits', '--balancer')),
      stage('failover-zones', 55, failover('and restart: other', '--zones')),
      stage('upgrade-splits', 100, failover('rolling|splits', '--upgrade')),
      stage('failover-ingress', 150, failover('no route|scaling|without restart: coordinator', '--ingress', '--defaults')),
      stage('balancer-parcels', 80, failover('and restart: coordinator', '--balancer', '--parcels')),
    ],
  },

  { name: 'code', mode: 'background', always: codeChecks },
  {
    name: 'simulations',
    mode: 'background',
    always: [
      stage('budgets', 155, tests('test/budgets/budgets.slow.ts')),
      simulation(),
      inParts(
        'searches',
        105,
        partsOfFiles(4, searches).map(files => `${withoutTimeout} --test-concurrency=1 ${files.join(' ')}`),
      ),
    ],
  },
  {
    name: 'scenarios',
    mode: 'shared',
    covers: ['storage/engine', 'storage/journal', 'storage/recovery', 'storage/shard', 'test/simulation'],
    always: [stage('returns', 40, 'node test/simulation/returns/main.ts --step 59')],
    more: [
      stage('more-returns', 90, 'node test/simulation/returns/main.ts --step 29'),
      stage(
        'wide',
        120,
        'node test/simulation/wide/main.ts --from $((FRESH_SEED * 10 + 2)) --seeds 10',
        'node test/simulation/wide/main.ts --brokers 10',
      ),
      ...thirds('simulation-tests', 150, matching('test/simulation/**/*.slow.ts', ...searches)),
      stage('crashes', 90, tests('test/failover/crashes.ts')),
    ],
  },
  {
    name: 'together',
    mode: 'shared',
    always: [stage('model', 130, 'node test/together/main.ts --from $(((TURN + FRESH_SEED) * 100)) --seeds 40 --seconds 120')],
  },
  {
    name: 'readers',
    mode: 'shared',
    covers: ['storage/delta', 'storage/flush', 'storage/parquet', 'storage/values', 'test/readers'],
    always: [stage('readers-kill', 85, tests(...shortReaders))],
    more: [
      ...thirds('readers', 150, [...longReaders, ...quickWithTools]),
      withData('tables', stage('public-tables', 240, '.ci/public-tables.sh')),
    ],
  },
  {
    name: 'living',
    mode: 'shared',
    covers: ['storage/appended', 'storage/attached', 'storage/maintenance', 'test/living'],
    always: [
      inParts('jobs', 285, [living('^json \\S+ (append|DELETE)$'), living('^attached \\S+ (append|DELETE)$')]),
      stage('catalog', 105, 'node test/living/catalog/main.ts --without Spark'),
    ],
    more: [
      stage('paused-stream', 60, 'node test/living/paused-stream.ts'),
      stage('jobs-json', 400, living('^json ')),
      stage('jobs-bytes', 400, living('^bytes ')),
      stage('jobs-attached', 400, living('^(attached|vectors) ')),
    ],
  },
  {
    name: 'minio',
    mode: 'shared',
    covers: ['storage/objects'],
    always: [
      stage('minio-contract', 60, onMinio('test/storage/objects/s3-store.test.ts', ...matching('test/broker/kafkajs*.{test,slow}.ts'))),
      inParts(
        'minio-administered',
        180,
        administeredParts.map(flag => tests(flag, ...administered)),
      ),
    ],
    more: [
      stage('minio-1', 120, onMinio('test/broker/behind.slow.ts', 'test/readers/kill.slow.ts', 'test/readers/appended-rows.slow.ts')),
      stage('minio-2', 120, onMinio('test/broker/split-topics.slow.ts', 'test/readers/foreign-commits.slow.ts')),
      stage('minio-3', 120, onMinio('test/broker/transactions.slow.ts', 'test/readers/attached-tables.slow.ts')),
    ],
  },
  {
    name: 'clients',
    mode: 'shared',
    covers: ['src/fetch', 'src/groups', 'src/transactions', 'test/clients'],
    always: [stage('own-clients', 40, tests(...shortClients)), stage('kafka-streams', 70, tests('test/clients/streams/run.ts'))],
    more: [
      stage('more-clients', 200, tests(...matching('test/clients/**/*.slow.ts', ...shortClients))),
      stage('node-librdkafka', 120, 'node test/clients/librdkafka/run.ts'),
      stage('go-clients', 150, 'node test/clients/go/run.ts'),
      stage('client-options', 360, 'node test/clients/options/main.ts --seed $((TURN + FRESH_SEED))'),
    ],
  },
  {
    name: 'conformance',
    mode: 'shared',
    covers: ['src/api', 'src/produce', 'src/security', 'test/conformance'],
    always: [
      stage(
        'every-version',
        70,
        tests('test/conformance/every-version.ts', 'test/protocol/conformance.test.ts', 'test/protocol/records/golden.test.ts'),
      ),
      stage('secured-java', 30, tests('test/conformance/secured-java.ts')),
      withData('suites', inParts('kcat-or-python', 60, [suitesOf('kafka-python'), suitesOf('kcat')])),
    ],
    more: [
      stage('librdkafka', 600, suitesOf('librdkafka')),
      stage('librdkafka-consumer', 500, suitesOf('librdkafka-consumer')),
      // secured-clients.ts uses the clients that kafka-python and apache-tools have installed.
      stage(
        'secured-clients',
        500,
        suitesOf('kafka-python apache-tools librdkafka-sasl librdkafka-reauth librdkafka-acls librdkafka-acl-admin'),
        tests('test/conformance/secured-clients.ts'),
      ),
    ].map(one => withData('suites', one)),
  },
  {
    name: 'links',
    mode: 'shared',
    covers: ['src/link', 'storage/link', 'test/link'],
    always: [stage('link-kafka', 40, tests('test/link/kafka.ts'))],
    more: [
      stage('link-checker', 180, tests('test/link/checker/main.ts')),
      stage('link-applications', 150, tests('test/link/applications/main.ts')),
      stage('link-followers', 40, tests('test/link/followers.ts')),
      stage('link-old-kafkas', 90, ...['3.9', '2.7'].map(version => `LINK_KAFKA=${version} ${tests('test/link/kafka.ts')}`)),
    ],
  },
  {
    name: 'releases',
    mode: 'shared',
    covers: ['src/config', 'storage/old-formats', 'test/releases'],
    always: [
      stage('last-release', 430, releaseTests(lastRelease.commit, ...releaseFiles)),
      inParts(
        'earlier-release',
        30,
        earlierReleases.map(commit =>
          releaseTests(commit, "--test-name-pattern='after kill|each setting'", ...matching('test/releases/{stores,interface}.slow.ts')),
        ),
      ),
    ],
    more: earlierReleases.map(commit => stage(`release-${commit}`, 170, releaseTests(commit, ...releaseFiles))),
  },
  {
    name: 'kubernetes',
    mode: 'shared',
    covers: ['helm', 'src/metrics', 'test/helm', 'test/monitoring'],
    always: [
      stage('chart', 105, 'test/helm/chart.sh'),
      stage('helm-upgrade', 45, `test/helm/upgrades.sh --test-name-pattern='from ${lastRelease.commit}'`),
      stage(
        'alerts',
        10,
        `BAYOU_TEST_HELM=$(test/helm/helm.sh) ${tests("--test-name-pattern='each alert'", 'test/monitoring/prometheus.slow.ts')}`,
      ),
    ],
    more: [
      stage('helm-upgrades', 230, 'test/helm/upgrades.sh'),
      stage('monitoring', 120, `BAYOU_TEST_HELM=$(test/helm/helm.sh) ${tests(...matching('test/monitoring/*.slow.ts', '**/week.*'))}`),
      stage('ordinary-week', 120, `FUZZ_SEED=$((FRESH_SEED + 1)) ${tests('test/monitoring/week.slow.ts')}`),
      stage('ordinary-minio', 240, '.ci/on-minio.sh node test/monitoring/ordinary/main.ts --minutes 3 --seed $((FRESH_SEED + 1))'),
    ],
  },
  {
    name: 'reference',
    mode: 'foreground',
    covers: ['helm', 'src/declarations', 'src/http/credentials', 'src/peers', 'storage/objects', 'test/reference'],
    always: [inParts('reference-short', 80, ['gateway-forgets', 'store-outage'].map(reference))],
    more: [
      stage('table-access', 50, 'node test/reference/table-access.ts'),
      stage('pod-access', 50, 'node test/reference/pod-access.ts'),
      stage('reference-kills', 210, reference('^kill-(spread|packed)$|container-restarts')),
      stage('reference-starved', 360, reference('^kill-.*-starved')),
      stage('reference-machines', 400, reference('machine-vanishes|^standby-')),
      stage('reference-apart', 230, reference('brokers-apart|rolling-restart')),
      stage('reference-store', 230, reference('^minio-(vanishes|restarts)')),
      stage('reference-locks', 65, reference('minio-crashes')),
      stage('reference-lag', 410, reference('lag-causes')),
      stage('reference-admin', 220, reference('^admin-')),
      stage('reference-load', 320, reference('^saturated-|overload')),
    ],
  },
  {
    name: 'package',
    mode: 'shared',
    covers: ['bin', 'lib', 'scripts', 'site', 'src/start', 'test/package'],
    always: [
      stage('embedding', 45, tests(...matching('test/package/*.slow.ts', '**/{image,install,site}.*'))),
      stage('tarball', 105, tests("--test-name-pattern='from a tarball'", 'test/package/install.slow.ts')),
    ],
    more: [
      stage('installs', 200, tests('test/package/install.slow.ts')),
      stage('image', 400, `BAYOU_TEST_HELM=$(test/helm/helm.sh) ${tests('test/package/image.slow.ts')}`),
      stage('site', 200, tests('test/package/site.slow.ts')),
    ],
  },
  {
    name: 'console',
    mode: 'shared',
    always: [
      stage('browser', 130, tests('test/console/views.slow.ts')),
      inParts(
        'more-pages',
        65,
        partsOfFiles(3, matching('test/console/*.slow.ts', '**/views.*')).map(files => tests(...files)),
      ),
    ],
  },
  {
    name: 'manual',
    mode: 'shared',
    covers: ['examples'],
    always: [stage('guides', 340, 'test/guides/run.sh'), stage('example-etl', 40, 'examples/etl/run.sh')],
    more: [
      stage('examples', 110, 'examples/tables/run.sh', 'examples/debezium/run.sh'),
      stage('example-spark', 120, 'examples/spark/run.sh'),
    ],
  },
]

/** What no stage runs, and why: files, suites of clients, and modes of a program. */
export const notInCi: Readonly<Record<string, string>> = {
  'test/memory/main.ts': 'needs a cgroup with a limit on memory',
  'test/conformance/new-versions.ts': 'checks our tests against Apache Kafka, not Bayou',
  'test/conformance/old-versions.ts': 'needs a broker of Apache Kafka 3.9; every-version.ts sends the same versions',
  'test/model/main.ts': 'searches larger scopes than model.slow.ts',
  'test/simulation/slow/main.ts': 'runs more seeds than slowness.slow.ts',
  'test/simulation/week/main.ts': 'simulates more days and bytes than week.slow.ts',
  'test/stores/all.ts': 'builds further servers; contract.slow.ts and the suite minio have the same contract',
  'librdkafka-share': 'each of its tests takes minutes',
  'test/debezium/run.sh latency': 'needs a quiet machine',
  'test/failover/main.ts --kafka': 'checks the applications against Apache Kafka, not Bayou',
  'test/failover/main.ts --keep': 'changes no test',
  'test/living/main.ts --all-readers': 'repeats the jobs with more readers',
  'test/living/main.ts --all-cases': 'repeats the appends with variations',
  'test/living/main.ts --transactions': 'repeats all jobs beside open transactions',
  'test/living/main.ts --overtaken': 'repeats all jobs with a conflict',
  'test/living/main.ts --overwriting': 'repeats all jobs; replaced-commits.slow.ts imitates this writer',
  'test/living/catalog/main.ts --minio': 'repeats the same on another store',
}
