/** What names and `--quick` choose. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { called } from '../../.ci/choice.ts'
import { changedSince, quickSuites } from '../../.ci/quick.ts'
import { stage } from '../../.ci/stage.ts'

const namesOf = (suites): string[] => suites.flatMap(({ stages }) => stages.map(({ name }) => name))

test('a name is that of a suite, a stage or a folder', () => {
  const suites = [
    { name: 'files', stages: ['test/a/x.slow.ts', 'test/ab/y.slow.ts'].map(name => stage(name)) },
    { name: 'faults', stages: ['faults-1', 'faults-10'].map(name => stage(name)) },
  ]
  assert.deepEqual(namesOf(called(suites, ['faults'])), ['faults-1', 'faults-10'])
  assert.deepEqual(namesOf(called(suites, ['faults-1', 'test/a'])), ['test/a/x.slow.ts', 'faults-1'])
  assert.deepEqual(namesOf(called(suites, ['test/ab/', 'test/ab/y.slow.ts'])), ['test/ab/y.slow.ts'])
  assert.deepEqual(called(suites, ['test/a/x', '']), [])
})

test('--quick has the slow tests of the folders that have changed', () => {
  const foldersFor = (...changed) =>
    [...new Set(namesOf(quickSuites(changed)).map(name => dirname(name)))].filter(folder => folder !== '.').sort()
  assert.deepEqual(namesOf(quickSuites(['README.md', 'docs/SQL.md', 'test/support/broker.ts'])), ['lint', 'types', 'manual', 'npm-test'])
  assert.deepEqual(foldersFor('src/groups/classic/group.ts'), ['test/groups', 'test/groups/consumer'])
  assert.deepEqual(foldersFor('storage/erasure/driver.ts', 'storage/lane/lane.ts'), ['test/erase', 'test/storage/lane'])
  assert.deepEqual(foldersFor('test/storage/flush/support.ts', 'src/sql/sql.ts'), ['test/sql', 'test/storage/flush'])
  assert.deepEqual(foldersFor('console/main.tsx'), ['test/console'])
  assert.ok(namesOf(quickSuites(['helm/bayou/values.yaml'])).includes('test/helm/chart.test.ts'))
})

test('changes are those of commits, of the work tree and of new files', t => {
  const cwd = mkdtempSync(join(tmpdir(), 'bayou-changes-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  const git = (args, input = '') => execFileSync('git', args.split(' '), { cwd, input, stdio: 'pipe' })
  const commit = n => `commit refs/heads/main\ncommitter <test@example.com> ${n} +0000\ndata 0\nM 644 inline ${n}\ndata 2\na\n\n`
  git('init --initial-branch main')
  git('fast-import', [1, 2, 3].map(commit).join(''))
  git('checkout --force main')
  for (const name of ['1', 'new é']) writeFileSync(join(cwd, name), 'b\n')
  assert.deepEqual(changedSince(cwd, 'main~1').sort(), ['1', '3', 'new é'])
})
