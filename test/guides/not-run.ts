/**
 * The blocks that no walk runs. An entry covers the blocks of its page that contain `with`, or else those in its `language`. Their commands
 * are still parsed, like those in prose.
 */
import assert from 'node:assert/strict'
import { blocksOf, placeOf } from './pages.ts'
import type { Block } from './pages.ts'

interface Entry {
  readonly page: string
  readonly with?: string
  readonly language?: string
  /** The file that runs these commands. */
  readonly runBy?: string
  readonly reason?: string
}

export const notRun: readonly Entry[] = [
  { page: 'examples/etl/README.md', language: 'sh', runBy: 'examples/etl/run.sh' },
  { page: 'examples/debezium/README.md', language: 'sh', runBy: 'examples/debezium/run.sh' },
  { page: 'examples/tables/README.md', language: 'sh', runBy: 'examples/tables/run.sh' },
  ...['sh', 'sql'].map(language => ({ page: 'examples/telemetry/README.md', language, runBy: 'examples/telemetry/run.sh' })),
  { page: 'examples/spark/README.md', language: 'sh', runBy: 'examples/spark/run.sh' },
  { page: 'docs/CATALOGS.md', language: 'sql', runBy: 'test/living/jobs.py' },
  { page: 'docs/CATALOGS.md', language: 'properties', reason: 'need Spark and Trino; examples/spark has the same settings' },
  { page: 'docs/GETTING-STARTED.md', with: 'docker build', runBy: 'test/package/image.slow.ts', reason: 'needs a container engine' },
  { page: 'docs/KAFKAJS.md', with: 'leavingSilentBrokers', runBy: 'test/front/standbys.slow.ts' },
  { page: 'docs/MINIO.md', with: 'docker compose', runBy: 'test/package/compose.slow.ts', reason: 'needs a container engine' },
  { page: 'docs/MINIO.md', with: ' company', runBy: 'test/stores/administered.slow.ts' },
  { page: 'docs/MINIO.md', with: 'kind load', reason: 'needs a container engine' },
  { page: 'docs/MINIO.md', with: 'helm install', runBy: 'test/helm/first-install.slow.ts' },
  { page: 'docs/MINIO.md', with: 'helm upgrade', runBy: 'test/helm/first-install.slow.ts' },
  { page: 'docs/MINIO.md', with: 'kubectl port-forward', reason: 'needs a kubelet; test/helm/first-install.slow.ts checks the Services' },
  { page: 'docs/CLI.md', with: 'bayou topics create', runBy: 'test/cli/commands.slow.ts' },
  { page: 'docs/CLI.md', with: 'bayou acls create', runBy: 'test/cli/secured.slow.ts' },
  { page: 'docs/SCHEMAS.md', with: 'bayou schemas import', runBy: 'test/schemas/commands.test.ts' },
  { page: 'docs/KAFKAJS.md', with: 'await using', runBy: 'test/package/embedding.slow.ts' },
  { page: 'docs/KUBERNETES.md', with: 'kubectl port-forward', reason: 'needs a kubelet; the walk checks the Service and its port' },
  { page: 'docs/SECURITY.md', with: 'sasl.oauthbearer', runBy: 'test/console/sign-on.slow.ts', reason: 'needs a provider' },
  { page: 'docs/CATALOGS.md', language: 'yaml', runBy: 'test/publishing/clients.slow.ts', reason: 'needs a catalog' },
  { page: 'docs/CDC.md', language: 'json', reason: 'needs Kafka Connect; examples/debezium runs such a connector' },
  { page: 'docs/CDC.md', with: 'execute-snapshot', reason: 'needs Kafka Connect; test/debezium/untold.py takes this step' },
  { page: 'docs/CDC.md', with: '/offsets', reason: 'needs Kafka Connect; test/debezium/equality.py takes these steps' },
  { page: 'docs/CONCEPTS.md', with: 'topic.defaults', runBy: 'test/topics/topic-defaults.test.ts' },
  { page: 'docs/internals/TESTING.md', language: 'sh', reason: 'runs other tests' },
  { page: 'docs/PERFORMANCE.md', with: 'npm run bench', runBy: '.ci/full.ts' },
  { page: 'bench/README.md', with: 'npm run bench', reason: 'need a quiet machine' },
  { page: 'docs/internals/ARCHITECTURE.md', language: '', reason: 'diagrams' },
  { page: 'docs/internals/CLUSTER.md', language: '', reason: 'diagrams' },
  { page: 'examples/etl/README.md', language: '', reason: 'a diagram' },
  { page: 'examples/debezium/README.md', language: '', reason: 'a diagram' },
  { page: 'examples/tables/README.md', language: '', reason: 'a diagram' },
  { page: 'examples/telemetry/README.md', language: '', reason: 'a diagram' },
  { page: 'examples/spark/README.md', language: '', reason: 'a diagram' },
  ...['yaml', 'sh', 'python', 'sql'].map(language => ({ page: 'docs/TABLE-ACCESS.md', language, runBy: 'test/reference/table-access.ts' })),
  { page: 'docs/TABLE-ACCESS.md', language: 'properties', reason: 'needs Spark and Trino' },
  { page: 'docs/TABLE-ACCESS.md', language: 'json', reason: 'needs AWS' },
  { page: 'docs/STORES.md', language: 'json', reason: 'need AWS' },
  { page: 'docs/internals/FORMATS.md', language: 'json', reason: 'stored objects' },
  { page: 'docs/internals/FORMATS.md', with: '{"commitInfo"', reason: 'a stored object' },
]

export function covers(entry: Entry, block: Block): boolean {
  return entry.page === block.page && (entry.with === undefined ? entry.language === block.language : block.text.includes(entry.with))
}

export function assertAllUsed(page: string, used: ReadonlySet<string>): void {
  const left = blocksOf(page).filter(block => !used.has(placeOf(block)) && !notRun.some(entry => covers(entry, block)))
  assert.deepEqual(left.map(placeOf), [], `run these blocks in walks.ts, or list them in not-run.ts: ${left.map(placeOf).join(', ')}`)
}
