/** What `.ci/run --all` adds before a release. test/ci/lists.test.ts checks that no test is forgotten. */
import { dataFolder } from '../test/support/outside-data.ts'
import { only } from './choice.ts'
import { search } from './search.ts'
import { failover, matching, reference, stage, tests } from './stage.ts'
import type { Stage, Suite } from './stage.ts'
import { postponed, suitesOfFiles, usual } from './usual.ts'

const withData = (name: 'suites' | 'tables', one: Stage): Stage => ({ ...one, data: dataFolder(name) })
const robustness = (...parts: string[]): string => `node test/robustness/slow/main.ts '${parts.join("' '")}'`
const compared = (scenes: string): string => reference(scenes, '--compare')
const living = (cases: string): string => `node test/living/main.ts --only '${cases}'`
const databases = ['mysql', 'postgresql', 'mariadb']
const equality = (database: string, ...flags: string[]): string =>
  ['test/debezium/run.sh equality --database', database, ...flags].join(' ')
const onMinio = (...files: string[]): string => `.ci/on-minio.sh ${tests(...files)}`
const suitesOf = (clients: string): string => `node test/conformance/run.ts --with-slow ${clients}`

const seedsByMode = {
  random: 300,
  damaged: 54,
  cluster: 30,
  clusterShort: 600,
  clusterRounds: 108,
  clusterReshards: 48,
  clusterCrashes: 48,
  clusterLocks: 36,
  clusterDenials: 48,
  laneStores: 90,
}
const simulations = Object.entries(seedsByMode).map(([mode, count]) =>
  stage(`simulation-${mode}`, `node test/simulation/main.ts --mode ${mode} --seeds ${count} --from $((FRESH_SEED * ${count} + 1))`),
)

/** The longest of each mode come first. */
export const full: readonly Suite[] = [
  { name: 'speed', mode: 'alone', stages: [stage('bench', "node bench/main.ts --quick --case 'latency|produce-1k' --store dir")] },
  {
    name: 'robustness',
    mode: 'alone',
    stages: [
      stage('store-trouble', robustness('MinIO is killed', 'store trouble', 'cold reads', 'limits')),
      stage('disk', robustness('disk:', 'take-over', 'overload')),
      stage('soak', robustness('soak:', 'hostile clients')),
      stage('chaos', 'node test/chaos/main.ts --minutes 3 --seed $((FRESH_SEED + 1))'),
    ],
  },
  {
    name: 'debezium',
    mode: 'alone',
    stages: [
      stage('debezium-untold', 'test/debezium/run.sh untold'),
      ...databases.map(name => stage(`debezium-${name}`, equality(name, '--tables 20'))),
      stage('debezium-mongodb', equality('mongodb')),
      stage('debezium-snapshots', ...databases.map(name => equality(name, '--no-kills --second-snapshot'))),
    ],
  },
  {
    name: 'failover',
    mode: 'alone',
    stages: [
      stage('faults-1', failover('and restart: coordinator|SIGSTOP: coordinator|moves')),
      stage('faults-2', failover('without restart: coordinator|rolling|hangs: all')),
      stage('faults-3', failover('SIGTERM: coordinator|scaling|hangs: coordinator')),
      stage('faults-4', failover('restart: other|SIGTERM: other', '--defaults')),
      stage('faults-5', failover('SIGSTOP: other|resets')),
      stage('failover-balancer', failover('and restart: coordinator', '--balancer')),
      stage('balancer-moves', failover('moves|rolling|splits', '--balancer')),
      stage('balancer-parcels', failover('and restart: coordinator', '--balancer', '--parcels')),
      stage('failover-zones', failover('and restart: other', '--zones')),
      stage('failover-ingress', failover('no route|scaling|without restart: coordinator', '--ingress', '--defaults')),
      stage('upgrade-splits', failover('rolling|splits', '--upgrade')),
    ],
  },
  {
    name: 'stores',
    mode: 'alone',
    stages: [
      // Ceph is downloaded by this stage, and its servers fill both cores.
      stage('ceph', tests('test/stores/ceph/run.ts')),
      stage('minio-hosts', 'node test/minio-hosts/main.ts kill:3 roll drained-roll freeze'),
    ],
  },
  {
    name: 'reference',
    mode: 'alone',
    stages: [
      stage('table-access', 'node test/reference/table-access.ts'),
      stage('pod-access', 'node test/reference/pod-access.ts'),
      stage('reference-kills', compared('^kill-(spread|packed)$|container-restarts')),
      stage('reference-starved', compared('^kill-.*-starved')),
      stage('reference-machines', compared('machine-vanishes|^standby-')),
      stage('reference-apart', compared('brokers-apart|rolling-restart')),
      stage('reference-outages', compared('gateway-forgets|store-outage')),
      stage('reference-minio', compared('^minio-')),
      stage('reference-lag', compared('lag-causes')),
      stage('reference-admin', compared('^admin-')),
      stage('reference-load', compared('^saturated-|overload')),
    ],
  },

  ...suitesOfFiles('postponed', postponed),
  {
    name: 'simulations',
    mode: 'queued',
    stages: [
      search,
      stage('await-points', 'node test/simulation/main.ts --seeds 0 --step 11 --from $((FRESH_SEED % 11 + 1))'),
      ...simulations,
      stage('returns', 'node test/simulation/returns/main.ts --step 59', 'node test/simulation/returns/main.ts --step 29'),
      stage(
        'wide',
        'node test/simulation/wide/main.ts --from $((FRESH_SEED * 10 + 2)) --seeds 10',
        'node test/simulation/wide/main.ts --brokers 10',
      ),
      stage('model', 'node test/together/main.ts --from $((FRESH_SEED * 100 + 1)) --seeds 40 --seconds 120'),
    ],
  },

  {
    name: 'conformance',
    mode: 'shared',
    stages: [
      stage('every-version', tests('test/conformance/every-version.ts')),
      stage('secured-java', tests('test/conformance/secured-java.ts')),
      ...[
        stage('kcat', suitesOf('kcat')),
        stage('librdkafka', suitesOf('librdkafka')),
        stage('librdkafka-consumer', suitesOf('librdkafka-consumer')),
        // secured-clients.ts uses the clients that kafka-python and apache-tools have installed.
        stage(
          'secured-clients',
          suitesOf('kafka-python apache-tools librdkafka-sasl librdkafka-reauth librdkafka-acls librdkafka-acl-admin'),
          tests('test/conformance/secured-clients.ts'),
        ),
      ].map(one => withData('suites', one)),
    ],
  },
  {
    name: 'living',
    mode: 'shared',
    stages: [
      stage('jobs-json', living('^json ')),
      stage('jobs-bytes', living('^bytes ')),
      stage('jobs-attached', living('^(attached|vectors) ')),
      stage('paused-stream', 'node test/living/paused-stream.ts'),
      stage('write-serializable', 'node test/living/write-serializable.ts'),
      stage('catalog', 'node test/living/catalog/main.ts --without Spark'),
      withData('tables', stage('public-tables', '.ci/public-tables.sh')),
    ],
  },
  {
    name: 'clients',
    mode: 'shared',
    stages: [
      stage('kafka-streams', tests('test/clients/streams/run.ts')),
      stage('node-librdkafka', 'node test/clients/librdkafka/run.ts'),
      stage('go-clients', 'node test/clients/go/run.ts'),
      stage('client-options', 'node test/clients/options/main.ts --seed $((FRESH_SEED + 1))'),
      stage('derived-java', tests('test/derive/java/main.ts')),
      stage('crashes', tests('test/failover/crashes.ts')),
    ],
  },
  {
    name: 'minio',
    mode: 'shared',
    stages: [
      stage('minio-contract', onMinio('test/storage/objects/s3-store.test.ts', ...matching('test/broker/kafkajs*.{test,slow}.ts'))),
      stage('minio-1', onMinio('test/broker/behind.slow.ts', 'test/readers/kill.slow.ts', 'test/readers/appended-rows.slow.ts')),
      stage('minio-2', onMinio('test/broker/split-topics.slow.ts', 'test/readers/foreign-commits.slow.ts')),
      stage('minio-3', onMinio('test/broker/transactions.slow.ts', 'test/readers/attached-tables.slow.ts')),
      stage('ordinary-minio', '.ci/on-minio.sh node test/monitoring/ordinary/main.ts --minutes 3 --seed $((FRESH_SEED + 1))'),
    ],
  },
  {
    name: 'links',
    mode: 'shared',
    stages: [
      stage('link-kafka', tests('test/link/kafka.ts')),
      stage('link-checker', tests('test/link/checker/main.ts')),
      stage('link-applications', tests('test/link/applications/main.ts')),
      stage('link-followers', tests('test/link/followers.ts')),
      stage('link-old-kafkas', ...['3.9', '2.7'].map(version => `LINK_KAFKA=${version} ${tests('test/link/kafka.ts')}`)),
    ],
  },
  {
    name: 'examples',
    mode: 'shared',
    stages: matching('examples/*/run.sh').map(script => stage(`example-${script.split('/')[1]}`, script)),
  },
]

/** Stages of the usual list that `--all` leaves out, each with the stage that does the same and more. */
const coveredBy: Readonly<Record<string, string>> = { 'rolling-upgrade': 'upgrade-splits', 'reference-scene': 'reference-outages' }

/** What `--all` runs, and a release needs. */
export const beforeRelease: readonly Suite[] = only([...usual, ...full], ({ name }) => !(name in coveredBy))

/** What no stage runs, and why: files, suites of clients, and modes of a program. */
export const notInCi: Readonly<Record<string, string>> = {
  'test/memory/main.ts': 'needs a cgroup with a limit on memory',
  'test/conformance/new-versions.ts': 'checks our tests against Apache Kafka, not Bayou',
  'test/conformance/old-versions.ts': 'needs a broker of Apache Kafka 3.9; every-version.ts sends the same versions',
  'test/model/main.ts': 'searches larger scopes than model.slow.ts',
  'test/simulation/slow/main.ts': 'runs more seeds than slowness.slow.ts',
  'test/simulation/week/main.ts': 'simulates more days and bytes than week.slow.ts',
  'test/stores/all.ts': 'builds further servers; contract.slow.ts, the suite minio and the stage ceph have the same contract',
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
