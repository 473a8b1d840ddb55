/** The record of CI, and the keys that say on which code a stage has run. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Tree } from '../../.ci/keys.ts'
import { RunRecord, recordFile } from '../../.ci/record.ts'
import { stage } from '../../.ci/stage.ts'
import { statusOf } from '../../.ci/status.ts'

function folderFor(t): string {
  const folder = mkdtempSync(join(tmpdir(), 'bayou-record-'))
  mkdirSync(join(folder, '.ci'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

test('a key changes with all that its stage can read, and not with a commit', t => {
  const cwd = folderFor(t)
  const git = args => execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args.split(' ')], { cwd })
  const write = (path, text) => (mkdirSync(dirname(join(cwd, path)), { recursive: true }), appendFileSync(join(cwd, path), text))
  write('test/plain.slow.ts', '/** See docs/SQL.md. */\n')
  write('test/reading.slow.ts', "import './pages.ts'\nimport '../src/storage/a.ts'\nrun(join(root, 'test', 'named', name))\n")
  write('test/named/program.ts', "run('../further/run.sh')\nrun(join(root, 'bench'))\nimport '../../storage/a.ts'\n")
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
  for (const path of ['README.md', 'docs/plot.svg', 'bench/main.ts']) {
    assert.equal(
      changedBy(() => write(path, 'a')),
      'reading,lint',
      path,
    )
  }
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
  const reach = { support: 'plain,reading,lint', named: 'reading,lint', further: 'reading,lint', storage: 'lint', other: 'lint' }
  for (const [folder, changed] of Object.entries(reach)) {
    assert.equal(
      changedBy(() => write(`test/${folder}/helper.ts`, 'a')),
      changed,
    )
  }
  commit()
  for (const change of [() => write(recordFile, 'a'), commit, () => write(recordFile, 'a')]) {
    assert.equal(changedBy(change), '')
    assert.match(new Tree(cwd).commit, /^\w{8}$/)
  }
  assert.equal(new Set([...keys(0), ...keys(1)]).size, 6)
})

test('the status lists what has not passed on this code, and what is flaky until its cause is named', t => {
  const record = new RunRecord(folderFor(t))
  const stages = [stage('a')]
  const add = (key, result) => record.add({ stage: 'a', key, result, commit: key, seed: 0 })
  const status = key => statusOf(record.entries(), stages, () => key).join('\n')
  assert.equal(status('k1'), 'not run: a')
  add('k1', 'failed')
  assert.equal(status('k1'), 'failed: a (on k1)')
  // A fix is no sign of a flaky test.
  add('k2', 'passed')
  assert.equal(status('k2'), '')
  assert.equal(status('k3'), 'not run: a (passed on k2, with the seed 0)')
  add('k2', 'failed')
  assert.match(status('k2'), /^failed: a/)
  add('k2', 'passed')
  assert.match(status('k2'), /^flaky: a both failed and passed on k2/)
  add('k3', 'passed')
  assert.match(status('k3'), /^flaky: a both failed and passed on k2/)
  record.nameCause('a', 'the disk was full')
  add('k3', 'passed')
  assert.equal(status('k3'), '')
  assert.equal(record.entries().get('a').cause, 'the disk was full')
  add('k3', 'failed')
  add('k3', 'passed')
  assert.match(status('k3'), /^flaky: a both failed and passed on k3/)
  record.nameCause('a', 'the disk was full again')
  add('k4', 'passed')
  assert.deepEqual(record.entries().get('a'), { stage: 'a', key: 'k4', result: 'passed', commit: 'k4', seed: 0 })
})

test('the file has one line for each stage that exists, in the order of their names, also if two runs share it', t => {
  const clone = folderFor(t)
  const [one, other] = [new RunRecord(clone), new RunRecord(clone)]
  one.add({ stage: 'c', key: 'old' })
  other.add({ stage: 'gone', key: 'k' })
  other.add({ stage: 'a', key: 'k' })
  one.add({ stage: 'c', key: 'k' })
  one.keepOnly(new Set(['a', 'b', 'c']))
  assert.equal(readFileSync(join(clone, recordFile), 'utf8'), '{"stage":"a","key":"k"}\n{"stage":"c","key":"k"}\n')
})

test('a damaged file is refused, and stays as it is', t => {
  const clone = folderFor(t)
  const text = '{"stage":"a","key":"k","result":"passed"}\n<<<<<<< HEAD\n'
  writeFileSync(join(clone, recordFile), text)
  assert.throws(() => new RunRecord(clone).add({ stage: 'c' }), /results\.jsonl has a line that is not JSON: <<<<<<< HEAD\nRestore/)
  assert.equal(readFileSync(join(clone, recordFile), 'utf8'), text)
})
