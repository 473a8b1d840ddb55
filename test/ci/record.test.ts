/** The record of CI, and the keys that say on which code a stage has run. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Tree } from '../../.ci/keys.ts'
import { RunRecord } from '../../.ci/record.ts'
import { stage } from '../../.ci/stage.ts'
import { lacking, unsteady } from '../../.ci/status.ts'

function folderFor(t): string {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-record-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

test('a key changes with all that its stage can read, and not with a commit', t => {
  const cwd = folderFor(t)
  const git = args => execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args.split(' ')], { cwd })
  const write = (path, text) => (mkdirSync(dirname(join(cwd, path)), { recursive: true }), appendFileSync(join(cwd, path), text))
  write('test/plain.slow.ts', '/** See docs/SQL.md. */\n')
  write('test/reading.slow.ts', "import './pages.ts'\n")
  write('test/pages.ts', "read('README.md')\n")
  git('init --quiet')
  const commit = () => (git('add --all'), git('commit --quiet --no-gpg-sign --message some'))
  commit()
  const stages = [stage('plain', 'node test/plain.slow.ts'), stage('reading', 'node test/reading.slow.ts'), stage('lint', 'npm run lint')]
  const keys = (seed = 0, tree = new Tree(cwd)) => stages.map(one => tree.keyOf(one, seed))
  const changedBy = change => {
    const before = keys()
    change()
    return keys()
      .flatMap((key, at) => (key === before[at] ? [] : stages[at].name))
      .join()
  }
  assert.equal(
    changedBy(() => write('src/new é.ts', 'a')),
    'plain,reading,lint',
  )
  assert.match(new Tree(cwd).commit, /^\w{8}\+$/)
  assert.equal(changedBy(commit), '')
  assert.equal(
    changedBy(() => write('README.md', 'a')),
    'reading,lint',
  )
  assert.equal(
    changedBy(() => write('test/plain.slow.ts', 'a')),
    'plain,lint',
  )
  assert.equal(
    changedBy(() => write('test/pages.ts', 'a')),
    'plain,reading,lint',
  )
  assert.equal(
    changedBy(() => rmSync(join(cwd, 'src/new é.ts'))),
    'plain,reading,lint',
  )
  assert.equal(new Set([...keys(0), ...keys(1)]).size, 6)
})

test('the status lists what has not passed on this code, and what is unsteady until its cause is named', t => {
  const file = join(folderFor(t), 'record.jsonl')
  const stages = [stage('a')]
  const add = (key, result) => new RunRecord(file).add({ stage: 'a', key, result, commit: key, seed: 0, log: 'a.log' })
  const status = key => [...lacking(new RunRecord(file), stages, () => key), ...unsteady(new RunRecord(file), stages)].join('\n')
  assert.equal(status('k1'), 'not run: a')
  add('k1', 'failed')
  assert.equal(status('k1'), 'failed: a (a.log)')
  // A mend is no sign of an unsteady test.
  add('k2', 'passed')
  assert.equal(status('k2'), '')
  assert.equal(status('k3'), 'not run: a (passed on k2, with the seed 0)')
  add('k2', 'failed')
  assert.match(status('k2'), /^failed: a/)
  add('k2', 'passed')
  add('k3', 'passed')
  for (const key of ['k2', 'k3']) assert.match(status(key), /^unsteady: a both failed and passed on k2/)
  new RunRecord(file).add({ stage: 'a', cause: 'the disk was full' })
  assert.equal(status('k3'), '')
  add('k3', 'failed')
  add('k3', 'passed')
  assert.match(status('k3'), /^unsteady: a both failed and passed on k3/)
})

test('a line that a crash has cut off costs no other line', t => {
  const file = join(folderFor(t), 'record.jsonl')
  writeFileSync(file, '\n{"stage":"a","key":"k","result":"passed"}\n{"stage":"b","ke')
  new RunRecord(file).add({ stage: 'c', key: 'k', result: 'passed' })
  assert.deepEqual(
    ['a', 'b', 'c'].map(name => new RunRecord(file).last(name, 'k')?.result),
    ['passed', undefined, 'passed'],
  )
})
