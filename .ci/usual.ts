/** What `.ci/run` runs for each commit: each test file that is not postponed, an upgrade from the last release, and a scene of the reference deployment. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { keptSeeds } from './search.ts'
import { failover, gate, matching, queuedFile, reference, root, stage, tests } from './stage.ts'
import type { Suite } from './stage.ts'

/** The slow files that do not fit into the hour, and run only with `--all`. None tests the log, the cluster, groups or transactions. */
export const postponed: readonly string[] = [
  'test/releases/round-trip.slow.ts',
  'test/releases/other-stores.slow.ts',
  'test/releases/stopped-plans.slow.ts',
  'test/releases/columns.slow.ts',
  'test/releases/inherited.slow.ts',
  'test/releases/updated-rows.slow.ts',
  'test/helm/upgrades.slow.ts',
  'test/stores/administered.slow.ts',
  'test/package/image.slow.ts',
  'test/package/install.slow.ts',
  'test/package/site.slow.ts',
  'test/monitoring/week.slow.ts',
  'test/clients/old-clients.slow.ts',
  'test/hostile/large-fields.slow.ts',
  'test/helm/first-install.slow.ts',
  'test/budgets/budgets.slow.ts',
  'test/monitoring/alerts.slow.ts',
  'test/backup/checker.slow.ts',
  'test/storage/parquet/optimized-files.slow.ts',
  'test/publishing/clients.slow.ts',
  'test/auto/histories.slow.ts',
  'test/views/histories.slow.ts',
  'test/http/grid.slow.ts',
  'test/schemas/referees.slow.ts',
  'test/sql/published-sets.slow.ts',
  'test/doctor/every-object.slow.ts',
  'test/derive/published.slow.ts',
  'test/derive/real.slow.ts',
  'test/derive/shapes.slow.ts',
  'test/readers/key-compaction.slow.ts',
  'test/readers/upkeep.slow.ts',
]

const aloneFiles: readonly string[] = [
  // They measure how long other clients wait.
  ...matching('test/hostile/*.slow.ts'),
  // It sees the process of a query lower its priority.
  'test/sql/guards.slow.ts',
  // They fill both cores with their own scenes, whose commands have deadlines.
  'test/helm/first-install.slow.ts',
  'test/guides/guides.slow.ts',
]

/** These folders have files that take minutes. They start first, so that no core is idle at the end. */
const longFiles = matching('test/{budgets,monitoring,releases,together}/*.slow.ts')

/** Some of their tests skip themselves in `npm test`, which has no Python and no other tools. */
const quickWithTools = matching('test/!(ci)/**/*.test.ts').filter(file =>
  /\b(noDeltaReaders|noHelm|unless\()/.test(readFileSync(join(root, file), 'utf8')),
)

const files = [...new Set([...longFiles, ...matching('test/**/*.slow.ts'), ...quickWithTools])].filter(file => !postponed.includes(file))

/** Returns a suite for the files that must be alone, and one for the others. */
export function suitesOfFiles(name: string, some: readonly string[]): Suite[] {
  const { alone = [], others = [] } = Object.groupBy(some, file => (aloneFiles.includes(file) ? 'alone' : 'others'))
  return [
    { name, mode: 'alone', stages: alone.map(file => stage(file, tests(file))) },
    { name, mode: 'queued', stages: others.map(queuedFile) },
  ]
}

/** Precedes all others, also those that are asked for by name. */
export const install = gate('install', '.ci/install.sh')

/** They take a minute or two, and a failure of one ends the run. */
export const code: Suite = {
  name: 'code',
  mode: 'first',
  isAsNewcomer: true,
  stages: [
    gate('lint', 'npm run --silent lint'),
    gate('types', 'npm run --silent typecheck'),
    gate('manual', 'npm test -- test/{docs,compatibility,config/print}.test.ts test/guides'),
  ],
}

export const usual: readonly Suite[] = [
  code,
  {
    name: 'newcomer',
    mode: 'alone',
    isAsNewcomer: true,
    stages: [install, stage('npm-cit', 'if [[ $IS_FRESH_INSTALL ]]; then npm test; else npm cit; fi')],
  },
  {
    name: 'programs',
    mode: 'alone',
    stages: [stage('rolling-upgrade', failover('rolling', '--upgrade')), stage('reference-scene', reference('store-outage'))],
  },
  ...suitesOfFiles('slow-tests', files),
  { name: 'slow-tests', mode: 'queued', stages: keptSeeds },
]
