/** The stages of `.ci/run --quick`: `npm test`, types, lint, and the slow tests of the folders in which files have changed. */
import { execFileSync } from 'node:child_process'
import { called } from './choice.ts'
import { stage } from './stage.ts'
import type { Suite } from './stage.ts'
import { code, install, usual } from './usual.ts'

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
  const slow = called(usual, changed.flatMap(testFoldersOf))
  const first = [...(slow.length > 0 ? [install] : []), stage('npm-test', 'npm test')]
  return [code, { name: 'newcomer', mode: 'alone', isAsNewcomer: true, stages: first }, ...slow]
}

/** Includes what is not committed. */
export function changedSince(clone: string, base: string): string[] {
  const paths = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: clone, encoding: 'utf8', maxBuffer: 2 ** 26 })
      .split('\0')
      .slice(0, -1)
  return [
    ...paths('ls-files', '-z', '--others', '--exclude-standard'),
    ...paths('diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--'),
  ]
}

/** The folders that have the tests for a path, each with a final slash. They need not exist. */
function testFoldersOf(path: string): string[] {
  const [top = '', second = '', third = '', ...deeper] = path.split('/')
  const name = second.replace(/\..*/, '')
  if (top === 'test') return third === '' ? [] : [name === 'storage' && deeper.length > 0 ? `test/storage/${third}/` : `test/${name}/`]
  if (top !== 'src' && top !== 'storage') return second === '' ? [] : [`test/${top}/`]
  return [name, otherNames[name] ?? [], top === 'storage' ? `storage/${name}` : []].flat().map(folder => `test/${folder}/`)
}
