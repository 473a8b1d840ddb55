/** The stages of `.ci/run --quick`: `npm test`, types, lint, and the slow tests of the folders in which files have changed. */
import { busyTests, codeChecks, featureTests, install, priorityTests, stage, suites, testsAtOnce } from './stages.ts'
import type { Suite } from './stages.ts'

/** About what a slow test file adds. */
const SECONDS_PER_FILE = 8
/** Folders of tests that are not named as their sources. */
const otherNames: Readonly<Record<string, string>> = {
  topics: 'cluster',
  metadata: 'cluster',
  'resource-configs': 'api',
  telemetry: 'api',
  produce: 'api',
  erasure: 'erase',
  http: 'admin',
  objects: 'stores',
  iceberg: 'publishing',
}

export function quickSuites(changed: readonly string[]): Suite[] {
  const folders = [...new Set(changed.flatMap(testFoldersOf))]
  const files = featureTests.filter(file => testFoldersOf(file).some(folder => folders.includes(folder)))
  const { guards = [], others = [] } = Object.groupBy(files, file => (priorityTests.includes(file) ? 'guards' : 'others'))
  const slow = [
    ...(others.length > 0 ? [stage('slow-tests', others.length * SECONDS_PER_FILE, busyTests(4, ...others))] : []),
    ...(guards.length > 0 ? [stage('query-guards', guards.length * SECONDS_PER_FILE, testsAtOnce(1, ...guards))] : []),
  ]
  // A folder with a suite of its own gets the short stages that name it.
  const withSuite = folders.filter(folder => folder !== 'test/support/' && !featureTests.some(file => file.startsWith(folder)))
  const own = suites
    .map(({ name, mode, always }) => ({ name, mode, always: always.filter(one => withSuite.some(folder => runs(one.command, folder))) }))
    .filter(({ always }) => always.length > 0)
  const first = [...(slow.length + own.length > 0 ? [install] : []), stage('npm-test', 380, 'npm test')]
  return [
    { name: 'newcomer', mode: 'alone', isAsNewcomer: true, always: first },
    // Without the tools, which the checks of the code do not need.
    { name: 'code', mode: 'background', isAsNewcomer: true, always: codeChecks },
    { name: 'features', mode: 'foreground', always: slow },
    ...own,
  ]
}

/** Whether a command runs a file of the folder. */
function runs(command: string, folder: string): boolean {
  return command.split(/\s+/).some(word => word.startsWith(folder))
}

/** The folders that have the tests for a path, each with a final slash. They need not exist. */
function testFoldersOf(path: string): string[] {
  const [top = '', second = '', third = '', ...deeper] = path.split('/')
  const name = second.replace(/\..*/, '')
  if (top === 'test') return third === '' ? [] : [name === 'storage' && deeper.length > 0 ? `test/storage/${third}/` : `test/${name}/`]
  if (top !== 'src' && top !== 'storage') return second === '' ? [] : [`test/${top}/`]
  return [name, otherNames[name] ?? [], top === 'storage' ? `storage/${name}` : []].flat().map(folder => `test/${folder}/`)
}
